"""Finds a node that lets an account in: at first, and again when that one is lost.

Rules that hold here:

1. Tried are the nodes that were named, or else those of the run-time directory; after them the members of
   which a node has told. The directory is left out where nodes were named: it may list another cluster's.
2. A member is dialled by its own key, so that nobody else is taken for it, and a loopback address only where
   it is known to be one of this machine.
3. What a node tells is bounded: `MOST_MEMBERS`, drawn at random, so that many clients that lose one
   node do not all go to the same other one.
"""

from __future__ import annotations

import asyncio
import os
import random
from functools import partial
from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.base.backoff import ExponentialBackoff
from wetware.cluster.keys.cluster_key import KeyRing
from wetware.cluster.keys.identity import PeerId
from wetware.cluster.keys.key_paths import account_key, cluster_key_path, load_ring
from wetware.cluster.net.account_login import log_in
from wetware.cluster.net.addresses import Address, stated_addresses
from wetware.cluster.net.dialer import UnreachableError, WrongPeerError, dial
from wetware.cluster.net.happy_eyeballs import race
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.cluster.net.tls import Tls
from wetware.errors import BrokenError, WetwareError

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.capnp.rpc.vat import Connection, Vat
    from wetware.cluster.keys.identity import NodeKey
    from wetware.schema.cluster_capnp import View_Record
    from wetware.schema.core_capnp import Session

__all__ = ["MOST_MEMBERS", "NodeSearch", "Reached", "member_addresses"]

MOST_MEMBERS: Final = 64
"""Members that are remembered."""
MOST_ADDRESSES: Final = 4
"""Addresses of each that are tried."""


class Reached(NamedTuple):
    """A node that has let the account in."""

    session: Session
    node: PeerId
    address: Address
    connection: Connection


class NodeSearch:
    """Tries one node after the other.

    Args:
        vat: makes the connections.
        peers: the nodes that were named.
        ns: the namespace.
        key: the account; by default this user's.
        ring: the cluster key; by default this user's, and that of the run-time directory.
        runtime: the run-time directory, if it is not this user's usual one.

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
    ) -> None:
        self.key = account_key() if key is None else key
        self._vat = vat
        self._peers = peers
        self._ns = ns
        self._tls = Tls(self.key)
        self._directory = RuntimeDirectory() if runtime is None else runtime
        self._ring = ring
        self._members: dict[PeerId, list[Address]] = {}
        self._tried: dict[str, str] = {}

    def learn(self, records: Sequence[View_Record], through: Address) -> None:
        """Remember members of which the node at `through` has told, in place of those known before."""
        found = {}
        for record in random.sample(records, min(len(records), MOST_MEMBERS)):
            try:
                peer = PeerId.parse(record.peer)
            except WetwareError:
                continue
            found[peer] = member_addresses(record.heartbeat.meta, local=through.is_loopback)
        self._members = found

    async def find(self, timeout: float, *, lost: PeerId | None = None) -> Reached:  # noqa: ASYNC109 - whoever waits is told what was tried
        """The first node that lets this account in.

        Args:
            timeout: seconds until one is to be reached.
            lost: the member that was lost just now: it is tried only where it was named, or runs here.

        Raises:
            UnreachableError: there is none to try, or none was reached; the message says what was tried.
            RemoteError: a node was reached, and does not let this account in.
        """
        self._tried.clear()
        try:
            async with asyncio.timeout(timeout):
                return await self._find(lost)
        except TimeoutError:
            story = "; ".join(self._tried.values()) or "nothing was tried"
            raise UnreachableError(f"could not reach any node within {timeout:g} s: {story}") from None

    async def _find(self, lost: PeerId | None) -> Reached:
        backoff = ExponentialBackoff(0.05, 1.0)
        while True:
            tries = self._tries(lost)
            if not tries:
                raise UnreachableError(
                    f"no node of the namespace {self._ns!r} is running on this machine (searched "
                    f"{self._directory.path}): start one with `ww start`, or specify one with --peer"
                )
            for address, _, _ in tries:
                self._tried.setdefault(str(address), f"{address} has not answered yet")
            found, errors = await self._first_of(tries)
            if found is not None:
                return found
            for error in errors:
                if not isinstance(error, BrokenError | WrongPeerError):
                    raise error
            await asyncio.sleep(backoff.wait())

    def knows(self, peer: PeerId) -> bool:
        """Whether a node has told where a member is."""
        return peer in self._members

    async def reach(self, peer: PeerId) -> Reached:
        """A member by its own connection.

        Raises:
            UnreachableError: it cannot be reached from here, or nobody has told of it.
            RemoteError: it does not let this account in.
        """
        own = KeyRing([self._directory.key()])
        addresses = self._members.get(peer, ())
        found, errors = await self._first_of(
            [(address, peer, ring) for address in addresses for ring in self._rings(address, own)]
        )
        if found is None:
            raise errors[-1] if errors else UnreachableError(f"no known address for {peer}")
        return found

    async def _first_of(
        self, tries: list[tuple[Address, PeerId | None, KeyRing]]
    ) -> tuple[Reached | None, list[WetwareError]]:
        """Whoever lets this account in first, and what went wrong with others before."""
        errors: list[WetwareError] = []
        found = await race(
            [partial(self._try, *one) for one in tries],
            discard=lambda late: late.connection.kill(),
            failed=errors.append,
        )
        return found, errors

    def _tries(self, lost: PeerId | None) -> list[tuple[Address, PeerId | None, KeyRing]]:
        """Where to try, who is to be there, and with which keys."""
        own = KeyRing([self._directory.key()])
        tries: list[tuple[Address, PeerId | None, KeyRing]]
        if self._peers:
            tries = [(address, None, ring) for address in self._peers for ring in self._rings(address, own)]
        else:
            tries = [(entry.address, entry.peer, own) for entry in self._directory.entries(self._ns)]
        known = {address for address, _, _ in tries}
        return tries + [
            (address, peer, ring)
            for peer, addresses in self._members.items()
            if peer != lost
            for address in addresses
            if address not in known
            for ring in self._rings(address, own)
        ]

    def _rings(self, address: Address, own: KeyRing) -> list[KeyRing]:
        """The keys to try at an address: the cluster's, and this user's own on this machine."""
        path = cluster_key_path()
        if self._ring is None and (path.exists() or os.environ.get("WW_CLUSTER_KEY")):
            self._ring = load_ring(path)
        if self._ring is None:
            return [own]
        return [self._ring, own] if address.is_loopback else [self._ring]

    async def _try(self, address: Address, expected: PeerId | None, ring: KeyRing) -> Reached:
        """Try one node.

        Raises:
            WetwareError: it does not let this account in; where it was not reached, the story tells it.
        """
        try:
            secured = await dial(address, self._tls, ring, self._ns, expected=expected)
            connection = self._vat.adopt(secured.transport)
            try:
                session = await log_in(connection, self.key)
            except BaseException:
                connection.kill()
                raise
        except (BrokenError, WrongPeerError) as error:
            self._tried[str(address)] = str(error)
            raise
        return Reached(session, secured.peer.peer, address, connection)


def member_addresses(meta: Sequence[str], *, local: bool) -> list[Address]:
    """Where a member says that it listens, as far as a client can use it.

    Args:
        meta: of its heartbeat.
        local: whether it was told by a node of this machine, whose loopback addresses are this machine's.
    """
    usable = [
        address
        for address in stated_addresses(meta)
        if address.port and not address.is_wildcard and (local or not address.is_loopback)
    ]
    return usable[:MOST_ADDRESSES]
