"""A deadline that excludes some periods, such as time spent waiting for a person's approval."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Callable

__all__ = ["Deadline"]

POLL_INTERVAL_SECONDS: Final = 0.25
"""The polling interval in seconds for a nearly expired deadline whose clock is paused."""


class Deadline:
    """A timeout that starts when it is created. Some periods can be excluded from the elapsed time.

    Args:
        seconds: the limit.
        uncounted: returns the total excluded seconds so far; its initial value is ignored.
        clock: returns the time in seconds.
    """

    __slots__ = ("_began", "_clock", "_initial_uncounted", "_seconds", "_uncounted")

    def __init__(
        self, seconds: float, uncounted: Callable[[], float], clock: Callable[[], float] = time.monotonic
    ) -> None:
        self._seconds = seconds
        self._uncounted = uncounted
        self._clock = clock
        self._began = clock()
        self._initial_uncounted = uncounted()

    def seconds_left(self, worked: float = 0.0) -> float:
        """Return the seconds until the deadline should be checked again; 0 if it has expired.

        `worked` is CPU time in seconds, which always counts, even during an excluded period.
        """
        counted = self._clock() - self._began - (self._uncounted() - self._initial_uncounted)
        left = self._seconds - max(counted, worked)
        return max(left, POLL_INTERVAL_SECONDS) if left > 0 else 0.0
