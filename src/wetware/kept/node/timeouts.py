"""Decides when the timeout of a kept sandbox has ended, without relying on any node's wall clock.

Invariants:

1. A timeout starts before its record is written. So it has ended once a node has known that record for the
   timeout's duration, by its monotonic clock. This is exact on each node that saw the write.
2. Restarts must not postpone a timeout for ever. So the store counts the cluster's *uptime*, and a timeout
   has also ended once both that count and the wall clock say so.
3. A lifetime is timed in the same way, but never paused or renewed.

Tests: `tests/kept/test_timeouts.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import math
import time
from typing import TYPE_CHECKING, Final

from wetware.errors import WetwareError

if TYPE_CHECKING:
    from wetware.kept.node.ledger import Address, Record
    from wetware.kv.client import Store

__all__ = ["Timeouts"]

UPTIME_KEY: Final = "kept/uptime"
TICK_SECONDS: Final = 20


class Timeouts:
    """The running timeouts, as one node has seen them.

    Attributes:
        seen: Each record's `expires`, and when this node first saw that value.
        lifetimes: Likewise for its `lifetime_ends`.
    """

    def __init__(self, store: Store) -> None:
        self.seen: dict[Address, tuple[float, float]] = {}
        self.lifetimes: dict[Address, tuple[float, float]] = {}
        self._store, self._uptime = store, 0

    def observe(self, address: Address, record: Record | None) -> None:
        """Note a stored record, or with None that it was deleted."""
        ends = (record.expires, record.lifetime_ends) if record else (0.0, 0.0)
        for seen, end in zip((self.seen, self.lifetimes), ends, strict=True):
            if not end:
                seen.pop(address, None)
            elif address not in seen or seen[address][0] != end:
                seen[address] = end, asyncio.get_running_loop().time()

    def seconds_left(self, address: Address, record: Record) -> float:
        """Return the time until a record is due: 0 if it is, and infinity if it has no timeout."""
        timeout = record.timeout or 0.0
        # Earlier formats have written their records before the count began.
        return self._left(
            self.seen.get(address), timeout, record.expires, record.expires_at_uptime or timeout
        )

    def lifetime_left(self, address: Address, record: Record) -> float:
        """Like `seconds_left`, for its lifetime."""
        seen = self.lifetimes.get(address)
        return self._left(seen, record.lifetime, record.lifetime_ends, record.lifetime_ends_at_uptime)

    def _left(self, seen: tuple[float, float] | None, duration: float, end: float, uptime: float) -> float:
        if not end:
            return math.inf
        known_for = asyncio.get_running_loop().time() - seen[1] if seen and seen[0] == end else 0.0
        ticks = math.ceil((uptime - self._uptime) / TICK_SECONDS)
        return max(0.0, min(duration - known_for, max(ticks * TICK_SECONDS, end - time.time())))

    async def uptime_after(self, seconds: float) -> float:
        """Return an uptime that the count cannot reach within this time."""
        await self.read_uptime()
        return self._uptime + seconds + TICK_SECONDS

    async def read_uptime(self) -> int:
        """Update the count from the store, and return its version."""
        item = await self._store.get(UPTIME_KEY)
        self._uptime = int.from_bytes(item.value[:8]) if item else 0
        return item.version if item else 0

    async def count_uptime(self) -> None:
        """Advance the count while any timeout runs. Of several nodes, only one succeeds in each tick."""
        while True:
            version = None
            with contextlib.suppress(WetwareError):
                version = await self.read_uptime() if self.seen or self.lifetimes else None
            await asyncio.sleep(TICK_SECONDS)
            if version is not None:
                with contextlib.suppress(WetwareError):
                    count = min(self._uptime + TICK_SECONDS, 1 << 62).to_bytes(8)
                    await self._store.commit(expect={UPTIME_KEY: version}, put={UPTIME_KEY: count})
