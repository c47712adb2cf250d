"""Makes a busy event loop sleep briefly, so that runner threads can acquire the GIL.

CPython forces a thread to release the GIL only after it has held it for 5 ms without interruption. An event
loop with many short iterations releases and reacquires it within microseconds, so a waiting thread always
wakes too late. A runner could starve for as long as the loop is busy.

Invariants:

1. If a runner has work and the loop has been busy since the last check, the loop sleeps for as long as a
   thread needs to wake up and take the GIL. This costs at most a twentieth of its time.
2. An idle loop is checked a hundred times a second, and only while runners have work.
"""

from __future__ import annotations

import time
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from asyncio import AbstractEventLoop, TimerHandle
    from collections.abc import Callable

__all__ = ["GilYield"]

PAUSE_SECONDS: Final = 0.000_05
"""The minimum time that a thread needs to wake up and acquire the GIL."""
WORK_TO_PAUSE_RATIO: Final = 20
"""How long a busy loop works between two pauses, as a multiple of the pause."""
IDLE_CHECK_SECONDS: Final = 0.01
_BUSY_FRACTION: Final = 0.8
"""A loop counts as busy if it uses at least this fraction of a CPU."""


class GilYield:
    """Briefly pauses a busy event loop, so that other threads can take the GIL. Runs on the loop's thread.

    Args:
        loop: The event loop.
        wanted: Returns whether another thread has work.
        seconds: The length of a pause.
        now: Returns the monotonic time in nanoseconds.
        worked: Returns this thread's CPU time in nanoseconds.
        rest: Sleeps for a number of seconds, letting other threads run.

    Attributes:
        handle: The timer for the next check.
    """

    __slots__ = (
        *(
            "_busy_check_seconds",
            "_checked_at",
            "_loop",
            "_now",
            "_sleep",
            "_seconds",
            "_others_have_work",
            "_watching",
        ),
        *("_thread_cpu_ns", "_cpu_at_check"),
        "handle",
    )

    def __init__(
        self,
        loop: AbstractEventLoop,
        wanted: Callable[[], bool],
        *,
        seconds: float = PAUSE_SECONDS,
        now: Callable[[], int] = time.monotonic_ns,
        worked: Callable[[], int] = time.thread_time_ns,
        rest: Callable[[float], None] = time.sleep,
    ) -> None:
        self._loop = loop
        self._others_have_work = wanted
        self._seconds = seconds
        self._busy_check_seconds = WORK_TO_PAUSE_RATIO * seconds
        self._now = now
        self._thread_cpu_ns = worked
        self._sleep = rest
        self._watching = False
        self._checked_at = self._cpu_at_check = 0
        self.handle: TimerHandle | None = None

    def start_monitoring(self) -> None:
        """Start checking how busy the event loop is, because a runner thread has work and needs the GIL.

        Monitoring stops when all runner threads are idle.
        """
        if not self._watching:
            self._watching = True
            self._schedule_check(self._busy_check_seconds)

    def _schedule_check(self, seconds: float) -> None:
        self._checked_at, self._cpu_at_check = self._now(), self._thread_cpu_ns()
        self.handle = self._loop.call_later(seconds, self.pause_loop_if_busy)

    def pause_loop_if_busy(self) -> None:
        """Pause the loop if it has been busy since the last check."""
        if not self._others_have_work():
            self._watching = False
            return
        busy = self._thread_cpu_ns() - self._cpu_at_check >= _BUSY_FRACTION * (self._now() - self._checked_at)
        if busy:
            self._sleep(self._seconds)
        self._schedule_check(
            self._busy_check_seconds if busy else max(IDLE_CHECK_SECONDS, self._busy_check_seconds)
        )
