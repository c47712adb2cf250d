"""Sends all requests that have arrived during a round trip together in the next one."""

from __future__ import annotations

import asyncio
import copy
from collections import deque
from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.errors import WetwareError
from wetware.kv.postgres.connection import UnreachableError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Sequence

__all__ = ["Batches"]

MAX_BATCH_BYTES: Final = 4 << 20
MAX_BATCH_KEYS: Final = 2000


class _Waiting[Request, Response](NamedTuple):
    request: Request
    share: float
    """The part of a full batch that the request takes."""
    response: asyncio.Future[Response]


class Batches[Request, Response]:
    """A queue of requests. `send` returns a response for each request of a batch."""

    def __init__(self, send: Callable[[Sequence[Request]], Awaitable[Sequence[Response]]]) -> None:
        self._send = send
        self._waiting: deque[_Waiting[Request, Response]] = deque()
        self._task: asyncio.Task[None] | None = None

    def ask(
        self, request: Request, keys: int, size: int = 0, *, is_urgent: bool = False
    ) -> asyncio.Future[Response]:
        """Queue a request that has a number of keys and bytes. If it is cancelled in time, it is not sent."""
        loop = asyncio.get_running_loop()
        response: asyncio.Future[Response] = loop.create_future()
        waiting = _Waiting(request, max(keys / MAX_BATCH_KEYS, size / MAX_BATCH_BYTES), response)
        (self._waiting.appendleft if is_urgent else self._waiting.append)(waiting)
        if self._task is None or self._task.done():
            self._task = loop.create_task(self._run(), name="requests to PostgreSQL")
        return response

    async def wait_until_idle(self) -> None:
        """Wait until all requests are answered."""
        if self._task is not None:
            await asyncio.wait([self._task])

    async def _run(self) -> None:
        while self._waiting:
            batch, share = [], 0.0
            while self._waiting and share < 1:
                if not (waiting := self._waiting.popleft()).response.done():
                    batch.append(waiting)
                    share += waiting.share
            if batch:
                await self._answer(batch)
            await asyncio.sleep(0)  # the callers that were just answered can join the next batch

    async def _answer(self, batch: list[_Waiting[Request, Response]]) -> None:
        try:
            responses = await self._send([each.request for each in batch])
        except Exception as error:  # noqa: BLE001 - the callers raise it
            if isinstance(error, UnreachableError):  # otherwise each batch would add its own timeout
                batch += self._waiting
                self._waiting.clear()
            for each in batch:
                if not each.response.done():
                    each.response.set_exception(
                        copy.copy(error) if isinstance(error, WetwareError) else error
                    )
        else:
            for each, response in zip(batch, responses, strict=True):
                if not each.response.done():
                    each.response.set_result(response)
