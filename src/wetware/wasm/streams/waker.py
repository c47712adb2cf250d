"""The interface by which a stream wakes the process that waits for it."""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from collections.abc import Callable

__all__ = ["GroupWaker", "Waker", "waker_to_keep"]


class Waker(Protocol):
    """Resumes one waiting process."""

    def wake(self) -> None:
        """Resume the process, because the event that it waits for may have occurred. Thread-safe."""

    def call_on_loop(self, callback: Callable[[], object]) -> None:
        """Schedule a callback on the event loop. Called by the thread that polls the process."""


class GroupWaker:
    """The base of a waker that resumes all processes that share a stream."""

    __slots__ = ()


def waker_to_keep(old: Waker | None, new: Waker) -> Waker:
    """Choose the waker for a stream that remembers only one. Replacing a group's would leave it waiting."""
    return old if old is not None and issubclass(type(old), GroupWaker) else new
