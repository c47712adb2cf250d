"""The runs of `Pool.map`: begun for one item after the other, and given back in order or as they end.

Rules that hold here:

1. At most `at_once` items are taken before the result of the first one is: who reads slowly has the items
   wait, however many there are (test_items_wait_for_their_reader).
2. When the reader stops, or the work for an item raises, the others are ended (test_a_reader_that_stops).

The named tests are in `tests/pool/test_mapping.py`.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterable
from typing import TYPE_CHECKING, Any, TypeVar

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable, Iterable

__all__ = ["each_of"]

T = TypeVar("T")


async def each_of(
    items: Iterable[Any] | AsyncIterable[Any],
    work: Callable[[Any], Awaitable[T]],
    *,
    at_once: int,
    ordered: bool,
) -> AsyncIterator[T]:
    """The results of some work for each item.

    Args:
        items: the items, which may come slowly.
        work: does the work for one item.
        at_once: the most items that are under way, or done and not read.
        ordered: whether the results come in the order of the items, or each as soon as it is there.
    """
    room = asyncio.Semaphore(at_once)
    begun: set[asyncio.Future[T]] = set()
    ready: asyncio.Queue[asyncio.Future[T] | None] = asyncio.Queue()

    async def feed() -> None:
        await room.acquire()
        async for item in _slowly(items):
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
                feeding.result()  # taking the items may have failed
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


async def _slowly(items: Iterable[Any] | AsyncIterable[Any]) -> AsyncIterator[Any]:
    if isinstance(items, AsyncIterable):
        async for item in items:
            yield item
    else:
        for item in items:
            yield item
