"""Notices that a job waits for other work, from the calls on its queue and function capabilities.

A job waits during a blocking call. It also waits from the second time that it finds the same work unfinished
until it finds that work finished or stops looking; a single look, as into a cache, is not waiting.
"""

from __future__ import annotations

import contextlib
from typing import TYPE_CHECKING, Final, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

__all__ = ["JobWaits"]

MAX_POLLED_KEYS: Final = 1000
"""All further keys of a queue count as one."""
MAX_MISSED_POLLS: Final = 3
_SLACK_TICKS: Final = 2


class _Poll(NamedTuple):
    """The tick of the latest look at some work, and the tick until which the job counts as waiting for it."""

    seen: int
    until: int


class JobWaits:
    """The work that one job waits for.

    Args:
        on_change: called with the names of the awaited queues whenever they change.
    """

    def __init__(self, on_change: Callable[[frozenset[str]], None] | None = None) -> None:
        self._on_change = on_change
        self._blocked: list[str] = []
        self._polled: dict[tuple[str, int], _Poll] = {}
        self._ticks = 0
        self._queues: frozenset[str] = frozenset()

    @contextlib.contextmanager
    def blocked_on(self, queue: str) -> Iterator[None]:
        """Count the job as waiting during a `with` block."""
        self._blocked.append(queue)
        self._update()
        try:
            yield
        finally:
            self._blocked.remove(queue)
            self._update()

    def on_poll(self, queue: str, key: object, *, finished: bool) -> None:
        """Record that the job has looked at other work."""
        target = queue, hash(str(key))
        if finished:
            self._polled.pop(target, None)
        else:
            if target not in self._polled and len(self._polled) >= MAX_POLLED_KEYS:
                target = queue, 0
            now, until = self._ticks, 0
            if (last := self._polled.get(target)) is not None:
                until = max(last.until, now + MAX_MISSED_POLLS * (now - last.seen) + _SLACK_TICKS)
            self._polled[target] = _Poll(now, until)
        self._update()

    def tick(self) -> None:
        """End the waits for which the job no longer polls. Call this about once a second."""
        self._ticks += 1
        if self._queues:
            self._update()

    def close(self) -> None:
        """Record that the job has ended. Calls that are still in progress no longer count."""
        if self._queues and self._on_change is not None:
            self._on_change(frozenset())
        self._on_change = None

    def _update(self) -> None:
        if self._on_change is not None:
            polled = (queue for (queue, _), poll in self._polled.items() if poll.until > self._ticks)
            queues = frozenset((*self._blocked, *polled))
            if queues != self._queues:
                self._queues = queues
                self._on_change(queues)
