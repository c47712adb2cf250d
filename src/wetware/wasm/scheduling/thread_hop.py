"""Measures the cost of handing work to another thread (a "hop"), and derives the scheduler's thresholds.

Whether a guest should run on the event loop's thread depends on a ratio: its time between two calls against
the two hops that this saves. On a slow machine both take longer.

Invariants:

1. Thresholds are multiples of a hop, which is the median of several samples taken when a scheduler starts.
   That takes a few hundred microseconds, or little more than `MAX_MEASUREMENT_NS` on a busy machine.
2. No slice lasts much longer than a clock tick, so the threshold for a long slice is below one tick.
3. The hop is clamped to `MIN_THREAD_SWITCH_NS`..`MAX_THREAD_SWITCH_NS`, which bounds the effect of a load
   spike on all samples.
"""

from __future__ import annotations

import threading
import time
from queue import SimpleQueue
from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.wasm.runtime.preemption import TICK_SECONDS

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

__all__ = ["LoopThreadThresholds", "measure_thread_switches", "median_thread_switch_ns"]

MIN_THREAD_SWITCH_NS: Final = 6_000
"""The duration of a hop on a typical machine of 2024."""
MAX_THREAD_SWITCH_NS: Final = 100_000
SAMPLE_COUNT: Final = 9
MAX_MEASUREMENT_NS: Final = 3_000_000
"""The time after which no more samples are taken."""

_TICK_NS: Final = int(TICK_SECONDS * 1e9)


class LoopThreadThresholds(NamedTuple):
    """The time limits, in nanoseconds, for running fibers on the event loop's thread.

    Attributes:
        tiny: A slice so short that the two thread switches would be a large part of its cost.
        short: The longest time slice that still helps a fiber qualify for running on the event loop's thread.
        long: The shortest time slice for which a program is penalized for blocking the event loop.
        quantum: How long fibers and their callbacks may occupy the loop before other tasks get to run.
        first: A program may start on the event loop's thread only if its first time slice is at most this
            long.
        gil_yield: How long a busy loop sleeps to let another thread take the GIL.
    """

    tiny: int
    short: int
    long: int
    quantum: int
    first: int
    gil_yield: int

    @classmethod
    def from_thread_switch_time(cls, hop: int) -> LoopThreadThresholds:
        """Return the thresholds for a machine on which a thread switch takes `hop` nanoseconds."""
        return cls(
            tiny=10 * hop,
            short=min(133 * hop, _TICK_NS * 3 // 5),
            long=min(333 * hop, _TICK_NS * 4 // 5),
            quantum=166 * hop,
            first=166 * hop,
            gil_yield=8 * hop,
        )


def median_thread_switch_ns(samples: Iterable[int]) -> int:
    """Return the median of measured thread switch times in nanoseconds, clamped to a fixed range.

    See invariants 1 and 3 in the module docstring.
    """
    in_order = sorted(samples)
    return min(max(in_order[(len(in_order) - 1) // 2], MIN_THREAD_SWITCH_NS), MAX_THREAD_SWITCH_NS)


def measure_thread_switches(now: Callable[[], int] = time.monotonic_ns) -> list[int]:
    """Time several round trips to another thread, and return the one-way times in nanoseconds."""
    there: SimpleQueue[bool] = SimpleQueue()
    back: SimpleQueue[bool] = SimpleQueue()

    def answer() -> None:
        while there.get():
            back.put(True)

    other = threading.Thread(target=answer, name="ww-hop")
    other.start()
    samples: list[int] = []
    try:
        while len(samples) < SAMPLE_COUNT and 2 * sum(samples) < MAX_MEASUREMENT_NS:
            begun = now()
            there.put(True)
            back.get()
            samples.append((now() - begun) // 2)
    finally:
        there.put(False)
        other.join()
    return samples
