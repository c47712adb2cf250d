"""The implementation of `Pool.map`: starts a run per item, and yields results in item or completion order.

Invariants:

1. The number of items that are in progress or unread is bounded, so a slow consumer applies backpressure to
   the input (test_map_starts_no_further_items_while_its_results_are_not_read).
2. If the consumer stops, or the work for an item raises, the other runs are cancelled
   (test_failure_cancels_pending_runs).

The named tests are in `tests/pool/test_mapping.py`.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterable
from typing import TYPE_CHECKING, Any, TypeVar

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable, Iterable

__all__ = ["map_concurrently"]

T = TypeVar("T")


async def map_concurrently(
    items: Iterable[Any] | AsyncIterable[Any],
    work: Callable[[Any], Awaitable[T]],
    *,
    at_once: int,
    ordered: bool,
) -> AsyncIterator[T]:
    """Run `work` for each item concurrently, and yield the results.

    Args:
        items: the items, which may be produced lazily.
        work: does the work for one item.
        at_once: the maximum number of items that are in progress or unread.
        ordered: whether to yield results in item order rather than as they complete.
    """
    room = asyncio.Semaphore(at_once)
    begun: set[asyncio.Future[T]] = set()
    ready: asyncio.Queue[asyncio.Future[T] | None] = asyncio.Queue()

    async def feed() -> None:
        await room.acquire()
        async for item in _as_async_iterator(items):
            task = asyncio.ensure_future(work(item))
            begun.add(task)
            if ordered:
                ready.put_nowait(task)
            else:
                task.add_done_callback(ready.put_nowait)
            await room.acquire()

    feeding = asyncio.create_task(feed())
    feeding.add_done_callback(lambda _: ready.put_nowait(None))
    try:
        while begun or not feeding.done():
            task = await ready.get()
            if task is None:
                feeding.result()  # raises if iterating over the items failed
                continue
            try:
                yield await task
            finally:
                begun.discard(task)
                room.release()
        feeding.result()
    finally:
        left: list[asyncio.Future[Any]] = [feeding, *begun]
        for each in left:
            each.cancel()
        await asyncio.gather(*left, return_exceptions=True)


async def _as_async_iterator(items: Iterable[Any] | AsyncIterable[Any]) -> AsyncIterator[Any]:
    if isinstance(items, AsyncIterable):
        async for item in items:
            yield item
    else:
        for item in items:
            yield item
