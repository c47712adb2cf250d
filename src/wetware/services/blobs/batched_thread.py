"""Runs blocking calls in a thread, in order and in batches.

Each round trip to a thread hands over the GIL twice, which is slow on a busy machine. So calls that arrive
while the thread is working are queued, and then run together in one round trip.
"""

from __future__ import annotations

import asyncio
from itertools import islice
from typing import TYPE_CHECKING, Any, Final, TypeVar

if TYPE_CHECKING:
    from collections.abc import Callable

__all__ = ["BatchedThreadRunner"]

T = TypeVar("T")

MAX_BATCH_CALLS: Final = 8
"""The maximum number of calls per batch. Their results are all in memory at the same time."""


class BatchedThreadRunner:
    """Runs blocking calls in submission order.

    Args:
        drop_cancelled: whether a queued call is dropped if its caller is cancelled. By default it still runs.
    """

    def __init__(self, *, drop_cancelled: bool = False) -> None:
        self._drop_cancelled = drop_cancelled
        self._waiting: dict[asyncio.Future[Any], Callable[[], Any]] = {}
        self._batch_task: asyncio.Task[None] | None = None

    async def run(self, call: Callable[[], T]) -> T:
        """Run a call, and return its result or raise its error."""
        loop = asyncio.get_running_loop()
        future: asyncio.Future[T] = loop.create_future()
        self._waiting[future] = call
        if self._batch_task is None:
            self._batch_task = loop.create_task(self._run_batches(), name="blocking calls")
        try:
            return await future
        finally:
            if self._drop_cancelled:
                self._waiting.pop(future, None)

    async def _run_batches(self) -> None:
        try:
            while self._waiting:
                futures = list(islice(self._waiting, MAX_BATCH_CALLS))
                batch = {each: self._waiting.pop(each) for each in futures}
                if self._drop_cancelled:  # `run` removes them only once its task has woken
                    batch = {future: call for future, call in batch.items() if not future.cancelled()}
                outcomes = await asyncio.to_thread(_run_batch, list(batch.values()))
                for future, (result, error) in zip(batch, outcomes, strict=True):
                    if future.done():
                        continue
                    if error is None:
                        future.set_result(result)
                    else:
                        future.set_exception(error)
        finally:
            self._batch_task = None
            for future in self._waiting:  # only if this task was cancelled, at loop shutdown
                future.cancel()


def _run_batch(calls: list[Callable[[], Any]]) -> list[tuple[Any, Exception | None]]:
    outcomes: list[tuple[Any, Exception | None]] = []
    for call in calls:
        try:
            outcomes.append((call(), None))
        except Exception as error:  # noqa: BLE001 - raised again where `run` was called
            outcomes.append((None, error))
    return outcomes
