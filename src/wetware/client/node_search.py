"""Finds a node that accepts the client's login, both initially and after the current node is lost.

Invariants:

1. The explicitly given nodes are tried first, or else those in the runtime directory; then the members
   learned from a node. If nodes were given, the runtime directory is skipped, because it may list another
   cluster's nodes.
2. A member must prove its own key, so that no other node is mistaken for it. A loopback address is used only
   if it is known to belong to this machine.
3. At most `MAX_MEMBERS` members are remembered. They are sampled at random, so that the clients of a lost
   node do not all fail over to the same one.
4. A node without the built-in features is chosen only if no candidate that has them responds in time.
5. The client logs in only to nodes that its `NodeTrust` allows. A node that is cut off lists no others, so
   `find_other` also tries the members that it accepted while it had a quorum.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import random
from functools import partial
from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.base.backoff import ExponentialBackoff
from wetware.base.versions import OutdatedNodesError
from wetware.capnp.rpc.giver_network import GiverOnlyNetwork
from wetware.client.own_pauses import watch_own_pauses
from wetware.cluster.keys.cluster_key import KeyRing
from wetware.cluster.keys.identity import PeerId
from wetware.cluster.keys.key_paths import account_key, cluster_key_path, load_ring
from wetware.cluster.net.account_login import log_in
from wetware.cluster.net.addresses import Address, advertised_addresses
from wetware.cluster.net.dialer import UnreachableError, WrongPeerError, dial
from wetware.cluster.net.happy_eyeballs import race
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.cluster.net.tls import Tls
from wetware.errors import BrokenError, WetwareError
from wetware.spawn.calls import json_calls as _json_calls  # noqa: F401 - a reader of frames needs it
from wetware.spawn.node_support import check_node_version

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Container, Sequence

    from wetware.capnp.rpc.vat import Connection, Vat
    from wetware.client.node_trust import NodeTrust
    from wetware.cluster.keys.identity import NodeKey
    from wetware.schema.cluster_capnp import View_Record
    from wetware.schema.core_capnp import Session

__all__ = ["MAX_MEMBERS", "NodeLogin", "NodeSearch", "member_addresses"]

MAX_MEMBERS: Final = 64
"""The maximum number of members to remember."""
MAX_ADDRESSES: Final = 4
"""The maximum number of addresses to try per member."""
FEATURE_SEARCH_TIMEOUT_SECONDS: Final = 3.0
"""How long to look for a node with the built-in features after logging in to a node without them."""


class NodeLogin(NamedTuple):
    """A node at which the account has logged in."""

    session: Session
    node: PeerId
    address: Address
    connection: Connection


class NodeSearch:
    """Tries candidate nodes until one accepts the login.

    Args:
        vat: makes the connections.
        peers: the explicitly given nodes.
        ns: the namespace.
        key: the account; by default this user's.
        ring: the cluster key; by default this user's cluster key and the key in the run-time directory.
        runtime: the run-time directory, if it is not this user's usual one.
        trust: the nodes that may be chosen.

    Attributes:
        key: the account.
    """

    def __init__(
        self,
        vat: Vat,
        peers: tuple[Address, ...],
        ns: str,
        key: NodeKey | None,
        ring: KeyRing | None,
        runtime: RuntimeDirectory | None,
        trust: NodeTrust,
    ) -> None:
        self.key = account_key() if key is None else key
        self._vat = vat
        self._trust = trust
        self._peers = peers
        self._ns = ns
        self._tls = Tls(self.key)
        self._handoffs = GiverOnlyNetwork(self.key.peer.binary)
        self._directory = RuntimeDirectory() if runtime is None else runtime
        self._ring = ring
        self._members: dict[PeerId, list[Address]] = {}
        self._remembered: dict[PeerId, list[Address]] = {}
        self._attempt_errors: dict[str, str] = {}
        self._outdated: set[Address] = set()

    def update_members(self, records: Sequence[View_Record], through: Address) -> None:
        """Replace the known members with those reported by the node at `through`."""
        found = {}
        for record in random.sample(records, min(len(records), MAX_MEMBERS)):
            try:
                peer = PeerId.parse(record.peer)
            except WetwareError:
                continue
            found[peer] = member_addresses(record.heartbeat.meta, local=through.is_loopback)
        self._members = found

    def remember_members(self) -> None:
        """Keep the current members for `find_other`, until the next call."""
        self._remembered = self._members

    async def find_other(
        self, current: PeerId, check: Callable[[Session], Awaitable[None]], seconds: float
    ) -> NodeLogin | None:
        """Try each node except `current` once, and return the first login that passes `check`."""

        async def attempt(address: Address, expected: PeerId | None, ring: KeyRing) -> NodeLogin:
            found = await self._try_node(address, expected, ring, accepted=self._remembered)
            try:
                if found.node == current:
                    raise WrongPeerError(f"the node at {address} is the connected one")
                await check(found.session)
            except BaseException:
                found.connection.kill()
                raise
            return found

        tries = self._candidate_addresses(current, self._remembered | self._members)
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                attempts = [partial(attempt, *each) for each in tries if each[1] != current]
                return await race(
                    attempts, discard=lambda late: late.connection.kill(), failed=lambda _: None
                )
        return None

    async def find(self, timeout: float, *, lost: PeerId | None = None) -> NodeLogin:  # noqa: ASYNC109 - the error lists what was tried
        """Try the candidate nodes, and return a session on the first one that accepts this account's login.

        Args:
            timeout: the overall timeout in seconds.
            lost: the node whose connection was just lost. That node is tried only if it was given explicitly
                or runs on this machine.

        Raises:
            UnreachableError: there is no node to try, or no node was reached; the message says what was
                tried.
            RemoteError: a node was reached, but rejected this account.
        """
        self._attempt_errors.clear()
        loop = asyncio.get_running_loop()
        deadline = loop.time() + timeout
        try:
            async with asyncio.timeout_at(deadline):
                found = await self._find(lost)
        except TimeoutError:
            story = "; ".join(self._attempt_errors.values()) or "nothing was tried"
            raise UnreachableError(f"could not reach any node within {timeout:g} s: {story}") from None
        if found.session.local.core_only:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout_at(min(deadline, loop.time() + FEATURE_SEARCH_TIMEOUT_SECONDS)):
                    return await self._prefer_node_with_features(found, lost)
        return found

    async def _prefer_node_with_features(self, fallback: NodeLogin, lost: PeerId | None) -> NodeLogin:
        """Try each other candidate once. Return the first that has the built-in features, or `fallback`."""
        candidates, last = self._candidate_addresses(lost, self._members), fallback
        while True:
            candidates = [each for each in candidates if each[0] != last.address and each[1] != last.node]
            found, _ = await self._first_successful_login(candidates)
            if found is None:
                return fallback
            if not found.session.local.core_only:
                fallback.connection.kill()
                return found
            found.connection.kill()
            last = found

    async def _find(self, lost: PeerId | None) -> NodeLogin:
        backoff = ExponentialBackoff(0.05, 1.0)
        while True:
            tries = self._candidate_addresses(lost, self._members)
            if not tries and self._trust.is_restricted and self._directory.entries(self._ns):
                raise UnreachableError(
                    f"no node of the namespace {self._ns!r} on this machine is pinned (WW_TRUSTED_NODES) or "
                    "accepted by a trusted node: start a trusted node, or specify one with --peer"
                )
            if not tries:
                others = sorted({entry.ns for entry in self._directory.entries()} - {self._ns})
                hint = f"; to use the running nodes, pass --ns or set WW_NS to one of {others}" * bool(others)
                raise UnreachableError(
                    f"no node of the namespace {self._ns!r} is running on this machine (searched "
                    f"{self._directory.path}): start one with `ww start`, or specify one with --peer{hint}"
                )
            for address, _, _ in tries:
                self._attempt_errors.setdefault(str(address), f"{address} has not answered yet")
            self._outdated.clear()
            found, errors = await self._first_successful_login(tries)
            if found is not None:
                return found
            for error in errors:
                if isinstance(error, OutdatedNodesError) and {each[0] for each in tries} - self._outdated:
                    continue  # another node may only be restarting
                if not isinstance(error, BrokenError | WrongPeerError):
                    raise error
            await asyncio.sleep(backoff.wait())

    def has_address(self, peer: PeerId) -> bool:
        """Return whether a member's address is known."""
        return peer in self._members

    async def connect_to(self, peer: PeerId) -> NodeLogin:
        """Connect directly to a member and log in.

        Raises:
            UnreachableError: it cannot be reached from here, or its address is unknown.
            RemoteError: it rejected this account.
        """
        own = KeyRing([self._directory.key()])
        addresses = self._members.get(peer, ())
        found, errors = await self._first_successful_login(
            [(address, peer, ring) for address in addresses for ring in self._key_rings(address, own)]
        )
        if found is None:
            raise errors[-1] if errors else UnreachableError(f"no known address for {peer}")
        return found

    async def _first_successful_login(
        self, tries: list[tuple[Address, PeerId | None, KeyRing]]
    ) -> tuple[NodeLogin | None, list[WetwareError]]:
        """Return the first successful login, and the errors of the earlier attempts."""
        errors: list[WetwareError] = []
        found = await race(
            [partial(self._try_node, *one) for one in tries],
            discard=lambda late: late.connection.kill(),
            failed=errors.append,
        )
        return found, errors

    def _candidate_addresses(
        self, lost: PeerId | None, members: dict[PeerId, list[Address]]
    ) -> list[tuple[Address, PeerId | None, KeyRing]]:
        """Return the addresses to try, each with its expected peer id and keys."""
        own = KeyRing([self._directory.key()])
        tries: list[tuple[Address, PeerId | None, KeyRing]]
        if self._peers:
            tries = [
                (address, None, ring) for address in self._peers for ring in self._key_rings(address, own)
            ]
        else:
            tries = [
                (entry.address, entry.peer, own)
                for entry in self._directory.entries(self._ns)
                if self._trust.allows(entry.peer)
            ]
        known = {address for address, _, _ in tries}
        return tries + [
            (address, peer, ring)
            for peer, addresses in members.items()
            if peer != lost
            for address in addresses
            if address not in known
            for ring in self._key_rings(address, own)
        ]

    def _key_rings(self, address: Address, own: KeyRing) -> list[KeyRing]:
        """Return the key rings to try at an address: the cluster's keys and this user's local key."""
        path = cluster_key_path()
        if self._ring is None and (path.exists() or os.environ.get("WW_CLUSTER_KEY")):
            self._ring = load_ring(path)
        if self._ring is None:
            return [own]
        return [self._ring, own] if address.is_loopback else [self._ring]

    async def _try_node(
        self, address: Address, expected: PeerId | None, ring: KeyRing, *, accepted: Container[PeerId] = ()
    ) -> NodeLogin:
        """Connect to the node at one address, and try to log in. The nodes in `accepted` need no pin.

        Raises:
            WetwareError: the node rejected this account. A failure to reach it is recorded for the final
                error instead.
        """
        try:
            secured = await dial(address, self._tls, ring, self._ns, expected=expected)
            connection = self._vat.connect_transport(secured.transport)
            self._handoffs.attach(connection, secured.peer.peer.binary, peer_accepts=True)
            try:
                if secured.peer.peer not in accepted:
                    self._check_pins(address, secured.peer.peer)
                session = await log_in(connection, self.key)
                check_node_version(session)
                watch_own_pauses(connection, session)
            except BaseException:
                connection.kill()
                raise
        except (BrokenError, WrongPeerError, OutdatedNodesError) as error:
            if address not in self._outdated:  # an attempt with another key must not hide that
                self._attempt_errors[str(address)] = str(error)
            if isinstance(error, OutdatedNodesError):
                self._outdated.add(address)
            raise
        return NodeLogin(session, secured.peer.peer, address, connection)

    def _check_pins(self, address: Address, peer: PeerId) -> None:
        if self._trust.pinned and not self._trust.allows(peer):
            raise WrongPeerError(
                f"the node at {address} is {peer}, which is not trusted: "
                "use another address, or add this id to WW_TRUSTED_NODES or trusted_nodes"
            )


def member_addresses(meta: Sequence[str], *, local: bool) -> list[Address]:
    """Return the published addresses of a member that a client can use.

    Args:
        meta: the metadata of its heartbeat.
        local: whether a node on this machine reported the member, in which case loopback addresses are
            usable.
    """
    usable = [
        address
        for address in advertised_addresses(meta)
        if address.port and not address.is_wildcard and (local or not address.is_loopback)
    ]
    return usable[:MAX_ADDRESSES]
