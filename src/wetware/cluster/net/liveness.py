"""Distinguishes a node whose process has ended from one that is only unreachable.

The membership removes both kinds, and forgets their addresses. Invariants:

1. A node has exited if it has closed its last connection to this node, and then refuses a new one. A refusal
   alone is not enough, because firewalls refuse connections too.
2. Only addresses that the membership knew for a connected node are dialled.

Tests: `tests/kv/test_lease_times.py`.
"""

from __future__ import annotations

import asyncio
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from wetware.cluster.net.dialer import RefusedError
from wetware.errors import WetwareError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Sequence

    from wetware.cluster.keys.identity import PeerId
    from wetware.cluster.net.addresses import Address
    from wetware.cluster.net.secure_connection import TlsConnection

__all__ = ["Liveness"]

MAX_REMEMBERED_NODES: Final = 4096


@dataclass(slots=True)
class _Run:
    """The latest run of a node."""

    peer: PeerId
    instance: int
    addresses: Sequence[Address]
    has_disconnected: bool = False


class Liveness:
    """Probes nodes over new connections, which `dial` opens."""

    def __init__(self, dial: Callable[[PeerId, Address], Awaitable[TlsConnection]]) -> None:
        self._dial = dial
        self._runs: dict[str, _Run] = {}

    def on_connected(self, peer: PeerId, instance: int, addresses: Sequence[Address]) -> None:
        """Record a connection to a node, and the node's addresses, the most likely reachable first."""
        self._runs.pop(peer.text, None)
        if addresses:
            self._runs[peer.text] = _Run(peer, instance, addresses)
        if len(self._runs) > MAX_REMEMBERED_NODES:
            del self._runs[next(iter(self._runs))]

    def on_disconnected(self, peer: PeerId, instance: int) -> None:
        """Record that a node has closed its last connection, or has announced that it will."""
        if run := self._find(peer.text, instance):
            run.has_disconnected = True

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

    async def has_exited(self, peer: str, instance: int) -> bool:
        """Return whether this run of a node is known to have ended."""
        if (run := self._find(peer, instance)) is None or not run.has_disconnected:
            return False
        return await self._instance_at(run.peer, run.addresses[0]) not in (None, instance)
