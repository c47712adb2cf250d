"""Lets an account's concurrent requests share one task, which is cancelled when none is waiting any more."""

from __future__ import annotations

import asyncio
import contextlib
from typing import TYPE_CHECKING, Generic, TypeVar

from wetware.wasm.compiling.turns import current_account

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Hashable, Iterator

__all__ = ["SharedLoads"]

_T = TypeVar("_T")


class SharedLoads(Generic[_T]):
    """The loads or compilations that are in progress."""

    def __init__(self) -> None:
        self._by_key: dict[Hashable, asyncio.Future[_T]] = {}
        self._waiting: dict[asyncio.Future[_T], int] = {}  # also cancelled tasks, until they have ended

    @contextlib.contextmanager
    def join(self, key: Hashable, start: Callable[[], Awaitable[_T]]) -> Iterator[asyncio.Future[_T]]:
        """Yield the task for `key`, starting it if necessary. Await it through `asyncio.shield`."""
        # If accounts shared a task, one could make it wait at the end of a long queue.
        key = key, current_account()
        task = self._by_key.get(key)
        if task is None or task.done():
            task = self._by_key[key] = asyncio.ensure_future(start())
            task.add_done_callback(lambda done: self._on_done(key, done))
        self._waiting[task] = self._waiting.get(task, 0) + 1
        try:
            yield task
        finally:
            if not task.done():
                self._waiting[task] -= 1
                if not self._waiting[task]:
                    del self._by_key[key]  # the next caller starts over
                    task.cancel()

    def _on_done(self, key: Hashable, task: asyncio.Future[_T]) -> None:
        self._waiting.pop(task, None)
        if self._by_key.get(key) is task:
            del self._by_key[key]
        if not task.cancelled():
            task.exception()  # marks the error as seen: all callers may be gone, and asyncio would log it

    async def close(self) -> None:
        """Cancel all tasks, and wait until they have ended."""
        for task in self._waiting:
            task.cancel()
        await asyncio.gather(*self._waiting, return_exceptions=True)
