"""Waits for the response to a request without a time limit, as long as the node is still alive.

Every spawn is such a request, and most are answered at once. So the request is awaited in the caller's task,
and a task that checks the node starts only after the first interval.
"""

from __future__ import annotations

import asyncio
import itertools
from typing import TYPE_CHECKING, TypeVar

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

__all__ = ["wait_while_alive"]

T = TypeVar("T")


async def wait_while_alive(
    request: Awaitable[T], interval: float, check: Callable[[float], Awaitable[None]]
) -> T:
    """Await a request, and call `check` with the seconds waited after each `interval`.

    If `check` raises, the request is cancelled, and that error is raised.
    """
    failure: Exception | None = None
    checking: asyncio.Task[None] | None = None

    async def keep_checking() -> None:
        nonlocal failure
        try:
            for count in itertools.count(1):
                await check(count * interval)
                await asyncio.sleep(interval)
        except Exception as error:  # noqa: BLE001 - raised to the caller
            failure = error
            limit.reschedule(0)

    def start_checking() -> None:
        nonlocal checking
        checking = asyncio.create_task(keep_checking(), name="checks of a slow request")

    timer = asyncio.get_running_loop().call_later(interval, start_checking)
    try:
        async with asyncio.timeout(None) as limit:
            return await request
    except TimeoutError:
        if failure is None or not limit.expired():
            raise
        raise failure from None
    finally:
        timer.cancel()
        if checking is not None:
            checking.cancel()
