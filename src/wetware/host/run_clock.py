"""A timeout that does not count the time in which a process waits for its node: for a core, or for memory.

A run's own time is its CPU time plus the time in which it sleeps. The first is measured, and the second is
sampled, which works for fibers and workers alike. A guest that hides from the samples gains at most
`elapsed_cap`, and no CPU time.
"""

from __future__ import annotations

import asyncio
import contextlib
from typing import TYPE_CHECKING, Final

from wetware.capnp.rpc.membrane import deciding
from wetware.process.reasons import NODE_CPU, Limit, deadline_reached
from wetware.spawn.options import capability_of

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from wetware.host.process import Process

__all__ = ["RunClock", "elapsed_cap", "own_time"]

_SAMPLES_PER_TIMEOUT: Final = 50
_MIN_INTERVAL_SECONDS: Final = 0.05
_MAX_INTERVAL_SECONDS: Final = 1.0
_PRECISION_SECONDS: Final = 0.01
_STALL_SECONDS: Final = 0.25
"""A later sample than this shows a stall of the node, for which the process may have been waiting."""
_FAIR_SHARE: Final = 0.9
"""A run that has had this much of its time has not starved."""


def elapsed_cap(seconds: float) -> float:
    """Return the wall-clock time after which a run with this timeout ends in any case."""
    return 10 * seconds + 60


class RunClock:
    """Calls `on_expiry` once a process has had `seconds` from now, unless it is closed first.

    A wait for the approval of a call on one of the objects in `granted` does not count either. `on_sample`
    gets the seconds that are left.

    Attributes:
        waited: The seconds that have not counted, as of the last sample.
    """

    def __init__(
        self,
        process: Process,
        seconds: float,
        on_expiry: Callable[[Limit], object],
        granted: Iterable[object] = (),
        on_sample: Callable[[float], object] | None = None,
    ) -> None:
        self._on_sample = on_sample
        self._process, self._seconds, self._on_expiry = process, seconds, on_expiry
        self._loop, self._approvals = asyncio.get_running_loop(), deciding(map(capability_of, granted))
        self._began = self._sampled = self._now()
        self._cpu_before = process.cpu_and_memory()[0]
        self._asleep = self.waited = 0.0
        self._interval = min(
            max(seconds / _SAMPLES_PER_TIMEOUT, _MIN_INTERVAL_SECONDS), _MAX_INTERVAL_SECONDS
        )
        self._timer = self._loop.call_later(min(self._interval, seconds), self._sample)

    def _now(self) -> float:
        return self._loop.time() - sum(each.seconds for each in self._approvals)

    def _sample(self) -> None:
        process, now = self._process, self._now()
        is_late = now - self._sampled > self._interval + _STALL_SECONDS
        if not (is_late or process.wants_core or process.is_held or not process.has_started):
            self._asleep += max(now - self._sampled, 0)
        self._sampled, elapsed = now, now - self._began
        cpu = process.cpu_and_memory()[0] - self._cpu_before
        self.waited = max(0.0, elapsed - cpu - self._asleep)
        # Without the CPU time, a guest could compute for free while one of its calls awaits approval.
        left = self._seconds - max(elapsed - self.waited, cpu if self._approvals else 0)
        if self._on_sample is not None:
            self._on_sample(left)
        if left <= 0:
            self._on_expiry(deadline_reached(self._seconds))
        elif elapsed >= elapsed_cap(self._seconds):
            self._on_expiry(self.verdict())
        else:
            delay = min(self._interval, max(left, _PRECISION_SECONDS))
            self._timer = self._loop.call_later(delay, self._sample)

    def verdict(self) -> Limit:
        """Return the reason for a run that has reached a time limit: its own, or a cap on elapsed time."""
        had = self._process.cpu_and_memory()[0] - self._cpu_before + self._asleep + self._interval
        is_starved = had < _FAIR_SHARE * self._seconds
        return Limit(NODE_CPU) if is_starved else deadline_reached(self._seconds)

    def close(self) -> None:
        """Stop the clock."""
        self._timer.cancel()


async def own_time(
    process: Process,
    seconds: float,
    granted: Iterable[object] = (),
    on_sample: Callable[[float], object] | None = None,
) -> Limit:
    """Like `asyncio.sleep`, by a `RunClock`. Return the reason of its expiry."""
    expiry: asyncio.Queue[Limit] = asyncio.Queue()
    with contextlib.closing(RunClock(process, seconds, expiry.put_nowait, granted, on_sample)):
        return await expiry.get()
