"""An awaitable return value for synchronous methods whose callers may still await the result."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    from collections.abc import Generator

__all__ = ["COMPLETED", "CompletedAwaitable"]


class CompletedAwaitable:
    """An awaitable that returns None immediately. Unlike a coroutine, it need not be awaited."""

    __slots__ = ()

    def __await__(self) -> Generator[Any, None, None]:
        yield from ()

    # With these three methods it counts as a coroutine, which `asyncio.create_task` requires.
    def send(self, _value: None) -> None:
        """Complete immediately, as a finished coroutine does."""
        raise StopIteration

    def throw(self, error: BaseException | type[BaseException], *_details: object) -> None:
        """Raise the error that a task throws into this awaitable, such as a cancellation."""
        raise error

    def close(self) -> None:
        """Do nothing."""


COMPLETED: Final = CompletedAwaitable()
