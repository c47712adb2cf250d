"""A timeout that can ignore some periods, such as time spent waiting for a person's approval."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Callable

__all__ = ["Deadline", "on_this_clock"]

POLL_INTERVAL_SECONDS: Final = 0.25
"""The polling interval in seconds for a nearly expired deadline whose clock is paused."""


def on_this_clock(until: float, senders_time: float) -> float:
    """Convert an expiry time from its sender's wall clock. An `until` of 0 means never."""
    return max(1.0, until - senders_time + time.time()) if until and senders_time else until


class Deadline:
    """A timeout that starts when it is created. Some periods can be excluded from the elapsed time.

    Args:
        seconds: the limit.
        excluded_seconds: returns a running total of the seconds to exclude. Only its increase since the
            creation of the deadline is excluded.
        clock: returns the time in seconds.
    """

    __slots__ = ("_clock", "_excluded_seconds", "_initial_excluded_seconds", "_seconds", "_started")

    def __init__(
        self,
        seconds: float,
        excluded_seconds: Callable[[], float],
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        self._seconds = seconds
        self._excluded_seconds = excluded_seconds
        self._clock = clock
        self.restart()

    def restart(self) -> None:
        """Count the time from now on."""
        self._started = self._clock()
        self._initial_excluded_seconds = self._excluded_seconds()

    def seconds_left(self, cpu_seconds: float = 0.0) -> float:
        """Return the seconds until the deadline should be checked again; 0 if it has expired.

        `cpu_seconds` is CPU time in seconds, which always counts, even during an excluded period.
        """
        counted = self._clock() - self._started - (self._excluded_seconds() - self._initial_excluded_seconds)
        left = self._seconds - max(counted, cpu_seconds)
        return max(left, POLL_INTERVAL_SECONDS) if left > 0 else 0.0
