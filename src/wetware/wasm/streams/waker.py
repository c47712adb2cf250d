"""The interface by which a stream wakes the process that waits for it."""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from collections.abc import Callable

__all__ = ["Waker"]


class Waker(Protocol):
    """Resumes one waiting process."""

    def wake(self) -> None:
        """Resume the process, because the event that it waits for may have occurred. Thread-safe."""

    def call_on_loop(self, callback: Callable[[], object]) -> None:
        """Schedule a callback on the event loop. Called by the thread that polls the process."""
