"""Ends the leases of nodes that have died or stay unreachable. The Raft leader runs this.

Invariants:

1. A lease ends early only on evidence that the process of its home has ended: the home says that it stops or
   has restarted, or `cluster/net/liveness.py` proves its exit. The failure detector's verdict alone is not
   evidence, since it also removes nodes that are frozen or partitioned.
2. Otherwise, `core/lease_times.py` decides. A call that hangs delays no timer.
3. A new leader restarts the timers, because it does not know when its predecessor last reached the home.

Tests: `tests/kv/test_lease_times.py` and `test_cluster_store.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
from typing import TYPE_CHECKING, Final, Protocol

from wetware.errors import WetwareError
from wetware.kv.core.lease_times import LeaseTimers

if TYPE_CHECKING:
    from wetware.kv.embedded import EmbeddedEngine
    from wetware.schema.store_capnp import Member

__all__ = ["Homes", "LeaseExpiry"]

PING_INTERVAL_SECONDS: Final = 0.5
CHECK_INTERVAL_SECONDS: Final = 0.25
"""The interval between checks of the timers, and between attempts to reconnect."""
PROBE_TIMEOUT_SECONDS: Final = 0.75


class Homes(Protocol):
    """The nodes that serve the holders of leases. `start` is a node's boot id."""

    me: str

    async def member(self, peer: str) -> Member:
        """Connect to a node's `Member`. Raises `BrokenError` if the node is unreachable."""

    async def is_running(self, peer: str, start: int) -> bool:
        """Return whether a node accepts a new connection, even if the membership has removed it."""

    async def has_exited(self, peer: str, start: int) -> bool:
        """Return whether a node's process is known to have ended."""


class LeaseExpiry:
    """Monitors every node that has leases."""

    def __init__(self, engine: EmbeddedEngine, homes: Homes) -> None:
        self._engine = engine
        self._homes = homes
        self._monitors: dict[str, _HomeMonitor] = {}

    def update(self) -> None:
        """Follow the store's current leases. The leader calls this periodically."""
        by_home: dict[str, dict[int, float]] = {}
        for number, lease in self._engine.keyspace.leases.items():
            by_home.setdefault(lease.home, {})[number] = lease.seconds
        for home in self._monitors.keys() - by_home.keys():
            self._monitors.pop(home).task.cancel()
        now = asyncio.get_running_loop().time()
        for home, leases in by_home.items():
            if home not in self._monitors or self._monitors[home].task.done():
                self._monitors[home] = _HomeMonitor(home, self._engine, self._homes)
            self._monitors[home].timers.set_leases(leases, now)

    def stop(self) -> None:
        """Stop monitoring until the next `update`, and forget all timers."""
        while self._monitors:
            self._monitors.popitem()[1].task.cancel()


class _HomeMonitor:
    """Pings one run of a node, and ends its leases."""

    def __init__(self, home: str, engine: EmbeddedEngine, homes: Homes) -> None:
        self._peer, _, start = home.partition("/")
        self._start = int(start or "0", 16)
        self._engine = engine
        self._homes = homes
        self._clock = asyncio.get_running_loop().time
        self.timers = LeaseTimers()
        self.task = asyncio.create_task(self._run(), name=f"leases of {home}")

    async def _run(self) -> None:
        if self._peer == self._homes.me:  # always reachable, so an idle node need not wake up
            await (await self._homes.member(self._peer)).alive(start=self._start)
        else:
            async with asyncio.TaskGroup() as tasks:
                expiring = tasks.create_task(self._expire_overdue_leases())
                await self._wait_for_exit()
                expiring.cancel()
        self.timers.on_death()
        await self._revoke_overdue(self._clock())

    async def _wait_for_exit(self) -> None:
        while True:
            self.timers.on_ping(self._clock())
            with contextlib.suppress(WetwareError):
                member = await self._homes.member(self._peer)
                pinging = asyncio.create_task(self._ping(member))
                try:
                    await member.alive(start=self._start)
                finally:
                    pinging.cancel()
                return
            self.timers.on_ping(self._clock())
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(PROBE_TIMEOUT_SECONDS):
                    if await self._homes.has_exited(self._peer, self._start):
                        return
            await asyncio.sleep(CHECK_INTERVAL_SECONDS)

    async def _ping(self, member: Member) -> None:
        while True:
            self.timers.on_ping(self._clock())
            with contextlib.suppress(WetwareError):
                await member.copy()  # the cheapest call that every release has
                self.timers.on_response()
            await asyncio.sleep(PING_INTERVAL_SECONDS)

    async def _expire_overdue_leases(self) -> None:
        while True:
            await asyncio.sleep(CHECK_INTERVAL_SECONDS)
            if self.timers.overdue(now := self._clock()):
                is_rejoining = False
                with contextlib.suppress(TimeoutError):
                    async with asyncio.timeout(PROBE_TIMEOUT_SECONDS):
                        is_rejoining = await self._homes.is_running(self._peer, self._start)
                await self._revoke_overdue(now, is_rejoining=is_rejoining)

    async def _revoke_overdue(self, at: float, *, is_rejoining: bool = False) -> None:
        with contextlib.suppress(WetwareError):  # the leases stay overdue, so this is retried
            # If this node is the one that is cut off, it must not send its verdict to the next leader.
            await self._engine.node.barrier()
            overdue = self.timers.overdue(at, is_rejoining=is_rejoining)
            leases = [number for number in overdue if number in self._engine.keyspace.leases]
            if leases and self._engine.node.member.is_leader():
                await self._engine.revoke_leases(leases)
