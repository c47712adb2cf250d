"""Distinguishes a node whose process has ended from one that is only unreachable.

The membership removes both kinds, and forgets their addresses. Invariants:

1. Routers and firewalls reset and refuse connections too. So a refusal proves an exit only if the node has
   closed its last direct connection, the address has accepted a direct connection from this node, and the
   node's heartbeats ended when the connection did. A later run at its address proves an exit by itself.
2. Only addresses that the membership knew for a connected node are dialled.

Tests: `tests/kv/test_lease_times.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

from wetware.cluster.net.dialer import RefusedError
from wetware.errors import WetwareError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Sequence

    from wetware.cluster.core.gossip import Gossip
    from wetware.cluster.core.handshake import PeerIdentity
    from wetware.cluster.keys.identity import PeerId
    from wetware.cluster.net.addresses import Address
    from wetware.cluster.net.secure_connection import TlsConnection

__all__ = ["Liveness"]

MAX_REMEMBERED_NODES: Final = 4096
MAX_LATE_HEARTBEATS: Final = 3
"""The number of heartbeats that may have been lost or in transit when a watched node's connection closed."""


@dataclass(slots=True)
class _Run:
    """The latest run of a node."""

    peer: PeerId
    instance: int
    addresses: Sequence[Address]
    accepted_at: Address | None = None
    last_heartbeat: tuple[int, int] | None = None
    """Once it has disconnected: the highest version that its heartbeats can have if it exited then."""
    tried: set[Address] = field(default_factory=set)


class Liveness:
    """Probes nodes over new direct connections.

    Args:
        dial: opens an authenticated connection.
        identify: returns the node that responds at an address, more cheaply.
        gossip: the membership's state.
    """

    def __init__(
        self,
        dial: Callable[[PeerId, Address], Awaitable[TlsConnection]],
        identify: Callable[[Address], Awaitable[PeerIdentity]],
        gossip: Gossip,
    ) -> None:
        self._dial = dial
        self._identify = identify
        self._gossip = gossip
        self._runs: dict[str, _Run] = {}
        self.tasks: set[asyncio.Task[None]] = set()
        """The probes in the background, which the owner cancels when it closes."""

    def on_connected(self, peer: PeerId, instance: int, addresses: Sequence[Address]) -> None:
        """Record a direct connection to a node, and the node's addresses, the most likely reachable first."""
        run = self._find(peer.text, instance) or _Run(peer, instance, addresses)
        if run.last_heartbeat is not None:  # it has outlived a connection, so the network may have changed
            run = _Run(peer, instance, addresses)
        run.addresses = addresses
        self._runs.pop(peer.text, None)
        self._runs[peer.text] = run
        if len(self._runs) > MAX_REMEMBERED_NODES:
            del self._runs[next(iter(self._runs))]

    def on_accepted(self, peer: PeerId, instance: int, address: Address) -> None:
        """Record that a node has accepted a direct connection at an address."""
        if run := self._find(peer.text, instance):
            run.accepted_at = address

    def watch(self, peer: PeerId) -> None:
        """Prepare for `has_exited`: if the node has only ever called this one, try each of its addresses."""
        if (run := self._runs.get(peer.text)) and run.accepted_at is None:
            for address in set(run.addresses) - run.tried:
                self.tasks.add(task := asyncio.create_task(self._try_address(run, address)))
                task.add_done_callback(self.tasks.discard)
            run.tried = set(run.addresses)

    async def _try_address(self, run: _Run, address: Address) -> None:
        with contextlib.suppress(WetwareError):
            found = await self._identify(address)
            if (found.peer, found.instance) == (run.peer, run.instance):
                run.accepted_at = run.accepted_at or address

    def on_disconnected(self, peer: PeerId, instance: int) -> None:
        """Record that a node has closed its last connection, or has announced that it will."""
        if run := self._find(peer.text, instance):
            gossip, late = self._gossip, MAX_LATE_HEARTBEATS
            epoch, seq = gossip.member_list.version(peer) or (0, 0)
            if peer not in gossip.detector.watched and (record := gossip.table.get(peer)):
                # Only observers get every heartbeat. This node's copy may be as old as its time to live.
                late += int(record.beat.ttl / 1000 / gossip.settings.interval)
            run.last_heartbeat = epoch, seq + late

    def _find(self, peer: str, instance: int) -> _Run | None:
        run = self._runs.get(peer)
        return run if run is not None and run.instance == instance else None

    async def _instance_at(self, peer: PeerId, address: Address) -> int | None:
        """Return the id of the run that listens at an address: 0 if none does, None if that is unknown."""
        try:
            secured = await self._dial(peer, address)
        except RefusedError:
            return 0
        except WetwareError:
            return None
        secured.transport.abort()
        return secured.peer.instance

    async def is_running(self, peer: str, instance: int) -> bool:
        """Return whether this run of a node completes a handshake at one of its addresses."""
        if (run := self._find(peer, instance)) is None:
            return False
        probes = [asyncio.create_task(self._instance_at(run.peer, each)) for each in run.addresses]
        try:
            for probe in asyncio.as_completed(probes):
                if await probe == instance:
                    return True
            return False
        finally:
            for task in probes:
                task.cancel()

    def instance(self, peer: PeerId) -> int:
        """Return the id of a node's latest run with a direct connection; 0 if there was none."""
        return run.instance if (run := self._runs.get(peer.text)) else 0

    async def has_exited(self, peer: str, instance: int) -> bool:
        """Return whether this run of a node is known to have ended."""
        run = self._find(peer, instance)
        if run is None or run.last_heartbeat is None or not run.addresses:
            return False
        found = await self._instance_at(run.peer, run.accepted_at or run.addresses[0])
        if found != 0:
            return found not in (None, instance)
        # The lost connection has made the membership probe the node, also through others. Await its verdict.
        if run.accepted_at is None or run.peer in self._gossip.table:
            return False
        heard = self._gossip.member_list.version(run.peer)
        return heard is not None and heard <= run.last_heartbeat
