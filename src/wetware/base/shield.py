"""Awaits work that goes on if its caller is cancelled."""

import asyncio
from collections.abc import Awaitable

__all__ = ["shield"]


def shield[T](awaitable: Awaitable[T]) -> asyncio.Future[T]:
    """Return a future for the outcome of some work, which can be cancelled without cancelling the work.

    `asyncio.shield` logs a traceback if the work fails after one waiter has left, even if another waiter
    handles the error. Here, asyncio logs only an error that nobody has retrieved.
    """
    work = asyncio.ensure_future(awaitable)
    if work.done():
        return work
    waiter: asyncio.Future[T] = work.get_loop().create_future()

    def pass_on(ended: asyncio.Future[T]) -> None:
        if ended.cancelled():
            waiter.cancel()
        elif (error := ended.exception()) is not None and not waiter.done():
            waiter.set_exception(error)
        elif not waiter.done():
            waiter.set_result(ended.result())

    work.add_done_callback(pass_on)
    waiter.add_done_callback(lambda _: work.remove_done_callback(pass_on))
    return waiter
