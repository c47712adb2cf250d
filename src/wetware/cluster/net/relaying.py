"""Sends datagrams and opens connections through relays, and acts as a relay for other members.

Invariants:

1. A relay serves only members to which its policy grants `peering`, and only towards such members. A caller
   names a node, never an address.
2. A path has at most one relay.

Tests: `tests/cluster/test_relaying.py`.
"""

# ruff: noqa: ARG002 - a server's methods take what their schema names

from __future__ import annotations

import asyncio
import contextlib
import time
from functools import partial
from typing import TYPE_CHECKING, Final

from wetware.cluster.core.datagrams import TokenBucket
from wetware.cluster.core.handshake import CHALLENGE_BYTES
from wetware.cluster.core.heartbeat import MAX_RELAYS, Reach
from wetware.cluster.core.reachability import can_help, distance, rank_helpers
from wetware.cluster.keys.identity import PeerId
from wetware.cluster.net.detour import Detour
from wetware.cluster.net.dialer import STEP_TIMEOUT_SECONDS, UnreachableError, first_success, present_ticket
from wetware.cluster.net.membership import addresses_of
from wetware.cluster.net.relay_links import Link, RelayLinks
from wetware.cluster.net.relay_streams import RelayStreams
from wetware.errors import LimitError, RemoteError, WetwareError
from wetware.schema.peering_capnp import RelayLink_Server

if TYPE_CHECKING:
    import socket
    from collections.abc import Awaitable, Callable, Iterable

    from wetware.cluster.core.heartbeat import Heartbeat
    from wetware.cluster.keys.identity import NodeKey
    from wetware.cluster.net.listener import Listener
    from wetware.cluster.net.membership import Membership
    from wetware.cluster.net.peers import Peers
    from wetware.schema.peering_capnp import RelayLink_ConnectResults_Fields, RelayLink_DialBackResults_Fields

__all__ = ["Relaying"]

MAX_DATAGRAM_BYTES: Final = 1 << 16
MAX_UNCONFIRMED_DATAGRAMS: Final = 64
MAX_FORWARDS_PER_SECOND: Final = 2000


class Relaying:
    """A node's use of relays, and its service as one. `accepts` says whether a node has `peering` here.

    Attributes:
        seeds: returns the nodes at the addresses that this node was given.
    """

    def __init__(
        self,
        key: NodeKey,
        peers: Peers,
        membership: Membership,
        listener: Listener,
        accepts: Callable[[PeerId], bool],
    ) -> None:
        self.me = key.peer
        self.peers = peers
        self.membership = membership
        self.listener = listener
        self.links = RelayLinks(key, peers, membership, accepts, partial(_LinkServer, self))
        self.streams = RelayStreams()
        self.seeds: Callable[[], Iterable[PeerId]] = tuple
        self.forwards = TokenBucket(MAX_FORWARDS_PER_SECOND, MAX_FORWARDS_PER_SECOND / 4)
        self._accepts = accepts
        self._recent_helpers: tuple[float, list[PeerId]] = (float("-inf"), [])
        listener.redeem = self.streams.redeem

    def member(self, peer: PeerId) -> Heartbeat | None:
        """Return the heartbeat of another member, if it has `peering` here."""
        record = self.membership.record(peer)
        return record.beat if record and peer != self.me and self._accepts(peer) else None

    def is_helper(self, peer: PeerId) -> bool:
        """Return whether this node may open a link to `peer`."""
        return (beat := self.member(peer)) is not None and can_help(beat)

    def own_hosts(self) -> list[str]:
        """Return the IP addresses that this node advertises."""
        record = self.membership.record(self.me)
        return [address.host for address in addresses_of(record)] if record else []

    def distance_to(self, peer: PeerId) -> int:
        """Return the `distance` of a member."""
        addresses = self.membership.addresses(peer)
        return distance(addresses[0].host, self.own_hosts()) if addresses else 0

    def helpers(self) -> list[PeerId]:
        """Return members that can dial back or relay, the best first."""
        others = [record.beat for record in self.membership.core.table if self.member(record.beat.peer)]
        found = rank_helpers(self.me, others, self.seeds(), self.links.failing, self.distance_to)
        self._recent_helpers = time.monotonic(), found
        return found

    def _relays_for(self, peer: PeerId, *, rank_again: bool = False) -> list[PeerId]:
        """Return the members that may reach `peer`: its relays, then this node's, then any."""
        theirs, mine = self.membership.record(peer), self.membership.record(self.me)
        if not self._accepts(peer):
            return []
        found = [relay for record in (theirs, mine) if record for relay in record.beat.relays]
        # Ranking takes a pass over all members, which is too slow for each datagram.
        ranked_at, helpers = self._recent_helpers
        is_recent = time.monotonic() - ranked_at < self.membership.core.settings.interval
        found += (helpers if is_recent and not rank_again else self.helpers())[: MAX_RELAYS + 1]
        usable = [relay for relay in dict.fromkeys(found) if relay != peer and self.is_helper(relay)]
        return sorted(usable, key=self.links.failing.__contains__)

    # --- datagrams ---
    def send_datagram(self, to: PeerId, datagram: bytes) -> bool:
        """Send a sealed datagram over links. Return False if no suitable link is open yet."""
        # A brief doubt about UDP is common, and must not make a cluster without NAT open connections.
        may_open = (beat := self.member(to)) is not None and (
            beat.reach is Reach.RELAYED or self.membership.is_relayed(to)
        )
        if not may_open and self.links.is_empty:
            return False
        if self.deliver(to, datagram, may_open=may_open):
            return True
        # Use two relays at once. By the time that the loss of one is noticed, a node would be declared dead.
        find = self.links.get_or_request if may_open else self.links.get
        links = [link for relay in self._relays_for(to)[:MAX_RELAYS] if (link := find(relay))]
        for link in links:
            self._send(link, to.binary, datagram)
        return bool(links)

    def deliver(self, to: PeerId, datagram: bytes, *, may_open: bool = True) -> bool:
        """Send a datagram over a link to its destination. Return False if there is none."""
        link = self.links.get_or_request(to) if may_open and self.is_helper(to) else self.links.get(to)
        if link is not None:
            self._send(link, b"", datagram)
        return link is not None

    def _send(self, link: Link, to: bytes, datagram: bytes) -> None:
        async def confirm(sent: Awaitable[object]) -> None:
            with contextlib.suppress(WetwareError):
                await sent
            link.unconfirmed -= 1

        if link.unconfirmed < MAX_UNCONFIRMED_DATAGRAMS:
            link.unconfirmed += 1
            self.links.run_in_background(confirm(link.remote.forward(to=to, datagram=datagram)))

    # --- streams ---
    async def open_stream(self, peer: PeerId) -> tuple[socket.socket, Detour] | None:
        """Open a stream to a node without dialling it. Return None if there is nothing to try.

        Raises:
            UnreachableError: all attempts have failed.
        """
        # The last ranking may predate the only member that can relay.
        relays = self._relays_for(peer) or self._relays_for(peer, rank_again=True)
        ways = [partial(self._open_through, relay, peer) for relay in relays]
        if link := self.links.get(peer):
            ways.insert(0, partial(self._open_reversed, link))
        if not ways:
            return None
        stream, detour = await first_success(ways, lambda late: late[0].close())
        return stream, detour

    async def _open_reversed(self, link: Link) -> tuple[socket.socket, Detour]:
        return await self.streams.call_back(link, relayed=False), Detour(False, link.streams)

    async def _open_through(self, relay: PeerId, peer: PeerId) -> tuple[socket.socket, Detour]:
        link = await self.links.open(relay)
        try:
            async with asyncio.timeout(2 * STEP_TIMEOUT_SECONDS):
                ticket = (await link.remote.connect(to=peer.binary)).ticket
            return await self.present(link, ticket), Detour(True, link.streams)
        except (WetwareError, TimeoutError) as error:
            raise UnreachableError(f"through the relay {relay}: {str(error) or 'no answer'}") from None

    async def present(self, link: Link, ticket: memoryview) -> socket.socket:
        """Connect to the other end of a link, and present its ticket."""
        if len(ticket) != CHALLENGE_BYTES:
            raise RemoteError(f"invalid relay ticket: {len(ticket)} bytes instead of {CHALLENGE_BYTES}")
        ways = [
            partial(present_ticket, address, bytes(ticket), self.me, self.peers.ring, self.listener.ns)
            for address in ([link.address] if link.address else self.membership.addresses(link.peer))
        ]
        return await first_success(ways, lambda late: late.close())


class _LinkServer(RelayLink_Server):
    """Serves the node at the other end of one link."""

    def __init__(self, relaying: Relaying, link: Link) -> None:
        self._relaying = relaying
        self._link = link

    def _admit_request(self, *members: PeerId) -> None:
        self._link.idle_seconds = 0.0
        for peer in members:
            if self._relaying.member(peer) is None:
                raise RemoteError(f"{peer} is not a member to which the relay's policy grants 'peering'")
        if not self._link.requests.try_acquire(time.monotonic()):
            raise LimitError("too many requests on a relay link: try again later", limit="connections")

    async def dial_back(self, *, context: object) -> RelayLink_DialBackResults_Fields:
        self._admit_request(self._link.peer)
        # The caller chooses its addresses, and these dials queue with those for this node's own sessions.
        if not self._link.dial_backs.try_acquire(time.monotonic()):
            raise LimitError("too many requests to dial back: try again later", limit="connections")
        return {"reached": not await self._relaying.peers.dial_problem(self._link.peer)}

    async def forward(self, *, to: memoryview, datagram: memoryview, context: object) -> None:
        relaying, link = self._relaying, self._link
        link.idle_seconds = 0.0
        if len(datagram) > MAX_DATAGRAM_BYTES or not link.datagrams.try_acquire(time.monotonic()):
            return
        if not to:  # also from a node that is still joining
            relaying.membership.receive_relayed(bytes(datagram))
        elif (
            relaying.member(link.peer)
            and relaying.member(target := PeerId(bytes(to)))
            and relaying.forwards.try_acquire(time.monotonic())
        ):
            relaying.deliver(target, bytes(datagram))

    async def connect(self, *, to: memoryview, context: object) -> RelayLink_ConnectResults_Fields:
        relaying, target = self._relaying, PeerId(bytes(to))
        self._admit_request(self._link.peer, target)
        callee = await relaying.links.open(target)
        issued: asyncio.Future[bytes] = asyncio.get_running_loop().create_future()

        async def relay() -> None:
            try:
                await relaying.streams.relay(self._link, callee, issued)
            except (WetwareError, TimeoutError) as error:
                if not issued.done():
                    issued.set_exception(error)
            finally:
                issued.cancel()

        relaying.links.run_in_background(relay())
        return {"ticket": await issued}

    async def call_back(self, *, ticket: memoryview, relayed: bool, context: object) -> None:
        self._admit_request()
        sock = await self._relaying.present(self._link, ticket)
        admit = partial(self._relaying.peers.admit, detour=Detour(relayed, self._link.streams))
        await self._relaying.listener.adopt(sock, admit)
