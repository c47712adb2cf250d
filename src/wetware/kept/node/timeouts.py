"""Decides when the timeout of a kept sandbox has ended, without relying on any node's wall clock.

Invariants:

1. A timeout starts before its record is written. So it has ended once a node has known that record for the
   timeout's duration, by its monotonic clock. This is exact on each node that saw the write.
2. Restarts must not postpone a timeout for ever. So the store counts the cluster's *uptime*, and a timeout
   has also ended once both that count and the wall clock say so.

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
    """

    def __init__(self, store: Store) -> None:
        self.seen: dict[Address, tuple[float, float]] = {}
        self._store, self._uptime = store, 0

    def observe(self, address: Address, expires: float) -> None:
        """Note the `expires` of a stored record; 0 if it has none, or was deleted."""
        if not expires:
            self.seen.pop(address, None)
        elif address not in self.seen or self.seen[address][0] != expires:
            self.seen[address] = expires, asyncio.get_running_loop().time()

    def seconds_left(self, address: Address, record: Record) -> float:
        """Return the time until a record is due: 0 if it is, and infinity if it has no timeout."""
        if not record.expires:
            return math.inf
        now, timeout = asyncio.get_running_loop().time(), record.timeout or 0.0
        expires, since = self.seen.get(address, (0.0, now))
        by_this_node = timeout - (now - since if expires == record.expires else 0.0)
        # Earlier versions wrote their records before the count began.
        ticks = math.ceil(((record.expires_at_uptime or timeout) - self._uptime) / TICK_SECONDS)
        return max(0.0, min(by_this_node, max(ticks * TICK_SECONDS, record.expires - time.time())))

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
                version = await self.read_uptime() if self.seen else None
            await asyncio.sleep(TICK_SECONDS)
            if version is not None:
                with contextlib.suppress(WetwareError):
                    count = min(self._uptime + TICK_SECONDS, 1 << 62).to_bytes(8)
                    await self._store.commit(expect={UPTIME_KEY: version}, put={UPTIME_KEY: count})
