"""A reference-counted stopwatch, which runs until every `start` call is matched by a `stop` call."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable

__all__ = ["Stopwatch"]


class Stopwatch:
    """Measures the total time during which at least one `start` call is not yet matched by a `stop`.

    Attributes:
        watchers: callbacks that are called when the stopwatch starts or stops.
    """

    __slots__ = ("_clock", "_holders", "_since", "_total_seconds", "watchers")

    def __init__(self, clock: Callable[[], float] = time.monotonic) -> None:
        self._clock = clock
        self._holders = 0
        self._since = 0.0
        self._total_seconds = 0.0
        self.watchers: list[Callable[[], object]] = []

    def start(self) -> None:
        """Start the stopwatch. It runs until every `start` is matched by a `stop`."""
        if not self._holders:
            self._since = self._clock()
        self._holders += 1
        if self._holders == 1:
            self._notify_watchers()

    def stop(self) -> None:
        """Undo one `start`."""
        self._holders -= 1
        if not self._holders:
            self._total_seconds += self._clock() - self._since
            self._notify_watchers()

    def _notify_watchers(self) -> None:
        for watcher in list(self.watchers):
            watcher()

    @property
    def is_running(self) -> bool:
        """Whether the stopwatch is running."""
        return self._holders > 0

    @property
    def seconds(self) -> float:
        """The total number of seconds measured so far."""
        return self._total_seconds + (self._clock() - self._since if self._holders else 0.0)
