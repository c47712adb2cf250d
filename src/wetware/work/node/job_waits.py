"""Notices that a job waits for other work, from the calls on its queue and function capabilities.

A job waits during a blocking call. It also waits from the second time that it finds the same work unfinished
until it finds that work finished; a single look, as into a cache, is not waiting.
"""

from __future__ import annotations

import contextlib
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

__all__ = ["JobWaits"]

MAX_POLLED_KEYS: Final = 1000


class JobWaits:
    """The work that one job waits for.

    Args:
        on_change: called with the names of the awaited queues whenever they change.
    """

    def __init__(self, on_change: Callable[[frozenset[str]], None] | None = None) -> None:
        self._on_change = on_change
        self._blocked: list[str] = []
        self._polled: dict[tuple[str, int], bool] = {}  # True from the second look on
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
        elif target in self._polled or len(self._polled) < MAX_POLLED_KEYS:
            self._polled[target] = target in self._polled
        self._update()

    def close(self) -> None:
        """Record that the job has ended. Calls that are still in progress no longer count."""
        if self._queues and self._on_change is not None:
            self._on_change(frozenset())
        self._on_change = None

    def _update(self) -> None:
        if self._on_change is not None:
            queues = frozenset(
                (*self._blocked, *(queue for (queue, _), again in self._polled.items() if again))
            )
            if queues != self._queues:
                self._queues = queues
                self._on_change(queues)
