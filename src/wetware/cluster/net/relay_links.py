"""Relay links: control connections that carry membership datagrams and requests for relayed streams.

Invariants:

1. A link carries no other calls, so a transfer cannot delay it. Its silence therefore indicates a dead path.
2. A stream ends with the link on which it was requested, at the relay and at both ends.
3. Each end grants `peering` to the other. Two nodes use at most one link in each direction. A replaced link
   that still works stays open until its streams end.
4. A link opens on demand, and closes when it is unused. A node without links runs no timer.

Tests: `tests/cluster/test_relaying.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import time
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

from wetware.base.backoff import ExponentialBackoff
from wetware.capnp.client import hook_of
from wetware.cluster.core.datagrams import TokenBucket
from wetware.cluster.core.messages import Joined, Left, Updated
from wetware.cluster.net.account_login import log_in
from wetware.cluster.net.connection_checks import ConnectionChecks
from wetware.cluster.net.dialer import STEP_TIMEOUT_SECONDS, UnreachableError
from wetware.errors import RemoteError, WetwareError
from wetware.schema.peering_capnp import Peering

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine

    from wetware.capnp.rpc.vat import Connection
    from wetware.cluster.keys.identity import NodeKey, PeerId
    from wetware.cluster.net.addresses import Address
    from wetware.cluster.net.membership import Event, Membership
    from wetware.cluster.net.peers import Peers
    from wetware.cluster.net.secure_connection import TlsConnection
    from wetware.schema.peering_capnp import RelayLink, RelayLink_Server

__all__ = ["Link", "RelayLinks"]

IDLE_LINK_SECONDS: Final = 15.0
_LAST_MESSAGES_SECONDS: Final = 0.25
"""How long streams outlive a closed link, since a stopping node closes all its connections together."""

log: Final = logging.getLogger("wetware.cluster")


@dataclass(slots=True, eq=False)
class Link:
    """This node's end of a relay link.

    Attributes:
        address: the address that this node dialled; None if the peer opened the link.
        streams: for each stream that depends on this link, a function that ends it.
        datagrams: limits the datagrams that the peer sends.
        requests: limits the connections that the peer requests.
        dial_backs: limits the dial-backs among them.
        unconfirmed: the number of sent datagrams that the peer has not confirmed.
    """

    peer: PeerId
    connection: Connection
    address: Address | None
    remote: RelayLink = field(init=False)
    streams: set[Callable[[], None]] = field(default_factory=set)
    datagrams: TokenBucket = field(default_factory=lambda: TokenBucket(500, 500))
    requests: TokenBucket = field(default_factory=lambda: TokenBucket(100, 200))
    dial_backs: TokenBucket = field(default_factory=lambda: TokenBucket(1, 8))
    unconfirmed: int = 0
    messages_seen: int = 0
    silent_seconds: float = 0.0
    idle_seconds: float = 0.0


def _peer_host(link: Link) -> str | None:
    name = link.connection.extra("peername")  # noqa: S610 - no Django here
    return name[0] if isinstance(name, tuple) else None


class RelayLinks:
    """Opens, watches and closes the relay links of a node. `serve` creates this node's end of a link.

    Attributes:
        failing: the retry schedule of each member to which the last attempt at a link has failed.
    """

    def __init__(
        self,
        key: NodeKey,
        peers: Peers,
        membership: Membership,
        accepts: Callable[[PeerId], bool],
        serve: Callable[[Link], RelayLink_Server],
    ) -> None:
        self._key = key
        self._peers = peers
        self._membership = membership
        self._accepts = accepts
        self._serve = serve
        self._links: dict[tuple[PeerId, bool], Link] = {}  # by peer, and whether the peer opened it
        self._opening: dict[PeerId, asyncio.Event] = {}
        self._tasks: set[asyncio.Task[None]] = set()
        self._closed = False
        self._checks = ConnectionChecks()
        self.failing: dict[PeerId, ExponentialBackoff] = {}
        membership.subscribe(self._on_membership_event)

    def _on_membership_event(self, event: Event) -> None:
        if isinstance(event, Joined | Left | Updated):
            self.failing.pop(event.peer, None)

    def on_own_address_changed(self) -> None:
        """Replace broken links now. Without UDP, waiting for their silence would get members removed."""
        self.failing.clear()
        for link in list(self._links.values()):
            self._checks.start(link.connection)
            if link.address and link.connection.is_closed:
                self._start_opening(link.peer)

    @property
    def is_empty(self) -> bool:
        """Whether this node has no links."""
        return not self._links

    def get(self, peer: PeerId) -> Link | None:
        """Return the open link to a node, if there is one, and count that as a use."""
        both = self._links.get((peer, False)), self._links.get((peer, True))
        alive = [link for link in both if link and not link.connection.is_closed]
        if link := min(alive, key=self._is_in_doubt, default=None):
            link.idle_seconds = 0.0
        return link

    def get_or_request(self, peer: PeerId) -> Link | None:
        """Return the open link to a member. If there is none, open one in the background, with backoff."""
        link, retry = self.get(peer), self.failing.get(peer)
        if link is None and (retry is None or retry.is_due(time.monotonic())):
            self._start_opening(peer)
        return link

    async def open(self, peer: PeerId) -> Link:
        """Return a link to a member, or raise `UnreachableError`."""
        if self.get(peer) is None:
            await self._start_opening(peer).wait()
        if (link := self.get(peer)) is None:
            raise UnreachableError(f"no relay link to {peer}")
        return link

    async def open_to_seed(self, address: Address) -> PeerId:
        """Open a link to the node at an address, unless that is this node. Return the node's id."""
        secured = await self._peers.dial_seed(address)
        await self._set_up(address, secured)
        return secured.peer.peer

    def _start_opening(self, peer: PeerId) -> asyncio.Event:
        if peer not in self._opening:
            self._opening[peer] = asyncio.Event()
            self.run_in_background(self._open(peer)).add_done_callback(
                lambda _: self._opening.pop(peer).set()
            )
        return self._opening[peer]

    async def _open(self, peer: PeerId) -> None:
        try:
            await self._set_up(*await self._peers.dial_directly(peer))
        except WetwareError as error:
            log.debug("cannot open a relay link to %s: %s", peer, error)
            if self._peers.is_member(peer):
                retry = self.failing.setdefault(peer, ExponentialBackoff(0.25, 30.0))
                retry.start_attempt_if_due(time.monotonic())

    async def _set_up(self, address: Address, secured: TlsConnection) -> None:
        peer = secured.peer.peer
        with contextlib.ExitStack() as on_failure:
            on_failure.callback(secured.transport.abort)
            if peer == self._key.peer:
                return
            if not self._accepts(peer):
                raise RemoteError(f"this node's policy does not grant 'peering' to {peer} at {address}")
            link = Link(peer, self._peers.admit_link(secured), address)
            session = await log_in(link.connection, self._key)
            old = self._links.get((peer, False))
            if old and not old.connection.is_closed and not self._is_in_doubt(old):
                return  # the peer was only slow
            granted = [extra.client for extra in session.extra if extra.name == "peering"]
            if not granted:
                raise RemoteError(f"the policy of {peer} at {address} does not grant 'peering' to this node")
            try:
                async with asyncio.timeout(STEP_TIMEOUT_SECONDS):
                    reply = await Peering(hook_of(granted[0])).relay_link(caller=self._serve(link))
            except TimeoutError:
                raise UnreachableError(f"{address} did not answer the request for a relay link") from None
            self._add(link, reply.callee)
            on_failure.pop_all()

    def accept(self, peer: PeerId, remote: RelayLink) -> RelayLink_Server:
        """Register a link that another node has opened, and return this node's end."""
        link = Link(peer, self._peers.link_connection(peer, remote), None)
        self._add(link, remote)
        return self._serve(link)

    def _add(self, link: Link, remote: RelayLink) -> None:
        link.remote = remote
        key = link.peer, link.address is None
        if old := self._links.get(key):
            if old.streams and _peer_host(old) == _peer_host(link):
                self._checks.start(old.connection)  # after a short outage, TCP resumes with a delay
            else:
                old.connection.kill("the relay link was replaced")
            self._check_connections_beside(link)
        self._links[key] = link
        self.failing.pop(link.peer, None)
        if opening := self._opening.get(link.peer):
            opening.set()
        self.run_in_background(self._watch(link))

    def _check_connections_beside(self, link: Link) -> None:
        # If only a router's address has changed, a silent link is the only sign of that.
        self._peers.check_connections(None if link.address else link.peer)

    def _is_in_doubt(self, link: Link) -> bool:
        settings = self._membership.core.settings
        return (
            link.silent_seconds >= settings.suspect_after - settings.interval
            and link.messages_seen == link.connection.link.peer.messages_in
        )

    def _is_dead(self, link: Link) -> bool:
        gossip = self._membership.core
        if link.silent_seconds < gossip.settings.dead_after - gossip.settings.interval / 2:
            return False
        # TCP's backoff can double the length of an outage, so wait longer unless heartbeats are missing too.
        return link.peer in gossip.detector.suspects or link.silent_seconds >= 2 * gossip.settings.dead_after

    async def _watch(self, link: Link) -> None:
        """Ping a link until it ends. Time is counted in ticks, so that a stall of this node ends no link."""
        settings, connection = self._membership.core.settings, link.connection
        rpc, tick = connection.link.peer, settings.interval / 2
        key = link.peer, link.address is None
        try:
            # A change of policy disconnects only nodes that have logged in here, which a callee need not do.
            while self._accepts(link.peer) and not self._is_dead(link):
                await asyncio.wait([connection.link.closed], timeout=tick)
                link.idle_seconds = 0.0 if link.streams else link.idle_seconds + tick
                is_current = self._links.get(key) is link
                max_idle = IDLE_LINK_SECONDS if is_current else 0.0
                if connection.is_closed or (link.address and link.idle_seconds > max_idle):
                    break
                if link.messages_seen != rpc.messages_in:
                    link.messages_seen, link.silent_seconds = rpc.messages_in, 0.0
                    continue
                record = self._membership.record(link.peer)
                link.silent_seconds += tick / (1 + (record.beat.lag if record else 0))
                rpc.encoder.ping()
                if link.address and is_current and self._is_in_doubt(link):
                    self._start_opening(link.peer)  # after a change of address, only a new connection works
            if connection.is_closed and link.streams and not self._is_in_doubt(link):
                await asyncio.sleep(_LAST_MESSAGES_SECONDS)
        finally:
            if self._links.get(key) is link:
                del self._links[key]
            connection.kill("the relay link is closed")
            while link.streams:
                link.streams.pop()()
            if self._is_in_doubt(link) and not self._closed:
                self._check_connections_beside(link)

    def run_in_background(self, work: Coroutine[object, None, None]) -> asyncio.Task[None]:
        """Start a task that `close` cancels."""
        task = asyncio.create_task(work, name="relaying")
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        if self._closed:
            task.cancel()
        return task

    async def close(self) -> None:
        """End all links, streams and background tasks."""
        self._closed = True
        for task in self._tasks:
            task.cancel()
        if self._tasks:
            await asyncio.wait(self._tasks)
