"""The engine's timer thread: it ends time slices, wakes sleeping fibers, and enforces deadlines.

Invariants:

1. While any thread is polling a fiber, the epoch advances every `TICK_SECONDS`. When none has for a while,
   ticking stops. A tick is postponed until some fiber has run for `MIN_SLICE_SECONDS`, so no slice lasts
   longer than `TICK_SECONDS` because of that.
2. A fiber has at most one live heap entry for sleeping and one for its deadline. Entries are numbered, which
   distinguishes them from older ones for the same time. Stale entries are counted, and swept once they
   outnumber the rest, so no pattern of sleeps can grow the heap without bound.
3. The thread runs no guest code, and calls no callbacks while it holds its lock.
4. Times come from guests and may be centuries away. The operating system rejects such timeouts, so the thread
   never waits longer than `MAX_WAIT_SECONDS` at a time.
"""

from __future__ import annotations

import heapq
import threading
import time
from collections.abc import Callable
from itertools import count
from typing import Final, Generic, Protocol, TypeVar

__all__ = ["Clock"]

TICK_SECONDS: Final = 0.005
"""The time slice: how long a fiber computes before another fiber on its thread gets a turn."""
MIN_SLICE_SECONDS: Final = 0.0018
"""How long a fiber must have run before a tick is due. Preempting a short run moves it to another thread,
which doubles its latency. This is below every `Thresholds.long`, so the delay causes no penalty."""
MAX_IDLE_TICKS: Final = 20
"""The number of idle ticks after which ticking stops."""
MAX_WAIT_SECONDS: Final = 3600.0
"""The longest that the thread waits before checking its timers again."""

_WAKE_TIMER: Final = 0
_EXPIRY_TIMER: Final = 1


class TimerState(Protocol):
    """The timer state of a fiber.

    Attributes:
        armed: The heap entry that wakes the fiber, as (time in ns, entry number).
        expires: The heap entry for the fiber's deadline, in the same form.
        wanted: The time at which the fiber wants to be woken.
    """

    armed: tuple[int, int] | None
    expires: tuple[int, int] | None
    wanted: int


_FiberT = TypeVar("_FiberT", bound=TimerState)
_Entry = tuple[int, int, int, _FiberT]  # time (ns), number, kind, fiber


class Clock(Generic[_FiberT]):
    """The timer thread and its heap of timers.

    Args:
        running: Returns whether any thread is polling a fiber.
        tick: Ends the current time slices.
        wake: Makes a sleeping fiber runnable.
        expire: Ends a fiber whose deadline has passed.
        running_since: Returns the `time.monotonic` time at which the longest-running fiber got its thread.
    """

    def __init__(
        self,
        running: Callable[[], bool],
        tick: Callable[[], None],
        wake: Callable[[_FiberT], None],
        expire: Callable[[_FiberT], None],
        running_since: Callable[[], float] = lambda: 0.0,
    ) -> None:
        self._running = running
        self._running_since = running_since
        self._tick = tick
        self._actions = (wake, expire)
        self._condition = threading.Condition(threading.Lock())
        self._heap: list[_Entry[_FiberT]] = []
        self._stale_count = 0
        self._numbers = count()
        self._closing = False
        self.resting = False
        self._thread = threading.Thread(target=self._run, name="ww-clock")

    def start(self) -> None:
        self._thread.start()

    def stop(self) -> None:
        """Ask the thread to exit."""
        with self._condition:
            self._closing = True
            self._condition.notify()

    def join(self) -> None:
        """Wait until the thread has ended."""
        self._thread.join()

    def resume_ticking(self) -> None:
        """Resume the periodic timer that ends time slices, because a thread has started running a fiber."""
        with self._condition:
            self._condition.notify()

    def wake_at(self, fiber: _FiberT, deadline: int) -> None:
        """Wake a fiber at a `time.monotonic_ns` time, or somewhat earlier.

        A fiber that is woken early checks the time and sleeps again.
        """
        with self._condition:
            fiber.wanted = deadline
            if fiber.armed is not None:
                # `_pop_due_entries` reschedules an earlier entry. An entry per sleep would fill the heap.
                if fiber.armed[0] <= deadline:
                    return
                self._stale_count += 1
            self._push_timer(deadline, _WAKE_TIMER, fiber)

    def set_fiber_deadline(self, fiber: _FiberT, deadline: int) -> None:
        """End a fiber at a `time.monotonic_ns` time."""
        with self._condition:
            self._push_timer(deadline, _EXPIRY_TIMER, fiber)

    def cancel_timers(self, fiber: _FiberT) -> None:
        """Mark the timers of an ended fiber as stale."""
        if fiber.armed is None and fiber.expires is None:
            return
        with self._condition:
            self._stale_count += (fiber.armed is not None) + (fiber.expires is not None)
            fiber.armed = fiber.expires = None
            if self._stale_count > 64 + len(self._heap) // 2:
                self._remove_stale_timers()

    def _push_timer(self, deadline: int, kind: int, fiber: _FiberT) -> None:
        if self._stale_count > 64 + len(self._heap) // 2:
            self._remove_stale_timers()
        entry = deadline, next(self._numbers)
        if kind == _WAKE_TIMER:
            fiber.armed = entry
        else:
            fiber.expires = entry
        heapq.heappush(self._heap, (*entry, kind, fiber))
        if self._heap[0][3] is fiber:
            self._condition.notify()

    @staticmethod
    def _is_timer_still_armed(entry: _Entry[_FiberT]) -> bool:
        deadline, number, kind, fiber = entry
        return (deadline, number) == (fiber.armed if kind == _WAKE_TIMER else fiber.expires)

    def _remove_stale_timers(self) -> None:
        self._heap = [entry for entry in self._heap if self._is_timer_still_armed(entry)]
        heapq.heapify(self._heap)
        self._stale_count = 0

    def _pop_due_entries(self) -> list[tuple[int, _FiberT]]:
        now = time.monotonic_ns()
        due = []
        while self._heap and self._heap[0][0] <= now:
            entry = heapq.heappop(self._heap)
            _, _, kind, fiber = entry
            if not self._is_timer_still_armed(entry):
                self._stale_count = max(0, self._stale_count - 1)
            elif kind == _EXPIRY_TIMER:
                fiber.expires = None
                due.append((kind, fiber))
            elif fiber.wanted > now:  # the fiber has since started a later sleep
                self._push_timer(fiber.wanted, _WAKE_TIMER, fiber)
            else:
                fiber.armed = None
                due.append((kind, fiber))
        return due

    def _run(self) -> None:
        idle = 0
        next_tick = time.monotonic() + TICK_SECONDS
        while True:
            with self._condition:
                due = self._pop_due_entries()
                if self._closing and not self._running():  # a running fiber still needs ticks to stop
                    return
                if not due:
                    now = time.monotonic()
                    # Set the flag before checking, so that a thread that starts polling later sees it and
                    # calls `resume_ticking`. In the other order both could miss each other, and no tick would
                    # end that slice.
                    self.resting = idle >= MAX_IDLE_TICKS
                    if self.resting and self._running():
                        self.resting = False
                        idle = 0
                    wait = None if self.resting else max(0.0, next_tick - now)
                    if self._heap:
                        until_timer = max(0.0, self._heap[0][0] / 1e9 - now)
                        wait = until_timer if wait is None else min(wait, until_timer)
                        wait = min(wait, MAX_WAIT_SECONDS)
                    self._condition.wait(wait)
                    if self.resting:
                        self.resting = False
                        if self._running():
                            idle = 0
                            next_tick = time.monotonic() + TICK_SECONDS
                    due = self._pop_due_entries()
            # Outside the lock: `expire` may call `set_fiber_deadline`, which would deadlock on it.
            for kind, fiber in due:
                self._actions[kind](fiber)
            now = time.monotonic()
            if now >= next_tick:
                next_tick = now + TICK_SECONDS
                if not self._running():
                    idle += 1
                    continue
                idle = 0
                if (earliest := self._running_since() + MIN_SLICE_SECONDS) > now:
                    next_tick = earliest
                else:
                    self._tick()
