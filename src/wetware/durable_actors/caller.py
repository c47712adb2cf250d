"""Repeats a call until its outcome is known, and follows events. Clients and nodes use the same code.

Invariants:

1. All attempts of a call have one id, and each says whether an earlier one may have run (`core/turn.py`).
   The id changes only if none has.
2. An error that is not an `OutcomeUnknownError` means that the call has changed nothing in its key.
3. A receipt is released only once no attempt can need it: the reply has arrived, no other attempt may have
   run, and no other run of the caller can make the call.
4. A stream yields consecutive events, whichever nodes serve it.

Tests: `tests/durable_actors/test_durable_simulation.py`.
"""

from __future__ import annotations

import asyncio
import itertools
import os
import time
from collections import deque
from contextlib import AbstractContextManager, nullcontext
from typing import TYPE_CHECKING, Final, Protocol

from wetware.base.backoff import ExponentialBackoff
from wetware.durable_actors.core.turn import Response, Status
from wetware.errors import BrokenError, ClosedError, NodeStoppingError, OutcomeUnknownError, WetwareError

if TYPE_CHECKING:
    from collections.abc import AsyncGenerator, Callable, Sequence

    from wetware.durable_actors.core.turn import Reply, Request

__all__ = ["OUTAGE_SECONDS", "Caller", "Outage", "Transport", "new_call_id"]

OUTAGE_SECONDS: Final = 60.0
"""How long a call waits while its class has no replica, or the store has no quorum."""
_FIRST_DELAY_SECONDS: Final = 0.02
_MAX_DELAY_SECONDS: Final = 0.5
_MAX_COUNTED_SECONDS: Final = 10.0
"""What one attempt adds to an outage at most. It may have waited for other turns, or been paused."""

_attempt_numbers: Final = itertools.count(1)
"""For all calls, because a function may repeat a call with the same id, as a new one."""


class Transport(Protocol):
    """The way to an account's actors."""

    async def send(self, next_attempt: Callable[[], Request]) -> Response:
        """Send what `next_attempt` returns. It may be called again to fail over to another node."""

    def release(self, receipts: Sequence[str], size: int) -> None:
        """Have the `Response.receipts` of a reply with so many bytes deleted, in the background."""

    async def read_events(
        self, name: str, key: str, after: int, *, wait: bool
    ) -> tuple[int, Sequence[bytes]]:
        """See `Actors.events` in `actors.capnp`."""


def new_call_id() -> str:
    """Return the id of a call that only its own attempts repeat."""
    return os.urandom(16).hex()


class _Attempts:
    """The attempts of one call."""

    def __init__(self, request: Request) -> None:
        self.latest = request
        self.may_have_run = False

    def next(self) -> Request:
        self.latest = self.latest._replace(attempt=next(_attempt_numbers), is_repeated=self.may_have_run)
        self.may_have_run = True
        return self.latest

    def error(self, reason: object) -> BrokenError:
        call = f"{self.latest.name}[{self.latest.key!r}].{self.latest.method}"
        if self.may_have_run:
            return OutcomeUnknownError(f"the call of {call} may or may not have taken effect: {reason}")
        return BrokenError(f"cannot call {call}: {reason}")


class Outage:
    """Paces the repetitions of a request, and says when to give up."""

    def __init__(self, seconds: float) -> None:
        self._left = seconds
        self._backoff = ExponentialBackoff(_FIRST_DELAY_SECONDS, _MAX_DELAY_SECONDS)

    async def pause(self, began: float) -> bool:
        """Wait before the next attempt, given the start of the last. Return False if the time is over."""
        delay = self._backoff.wait()
        self._left -= delay + min(asyncio.get_running_loop().time() - began, _MAX_COUNTED_SECONDS)
        if self._left > 0:
            await asyncio.sleep(delay)
        return self._left > 0


class Caller:
    """Makes the calls of one account.

    Args:
        transport: sends each attempt.
        clock: returns the time in seconds since the epoch. It may be wrong: the nodes correct it.
    """

    def __init__(self, transport: Transport, clock: Callable[[], float] = time.time) -> None:
        self._transport = transport
        self._clock = clock
        self._clock_error = 0.0

    def stamp(self) -> int:
        """Return the stamp for a new call."""
        return max(int(self._clock() - self._clock_error), 1)

    async def call(self, request: Request, outage_seconds: float = OUTAGE_SECONDS) -> Reply:
        """Return the reply to a call.

        Raises:
            OutcomeUnknownError: it may have been committed.
            BrokenError: no node has run it within `outage_seconds`.
            LimitError: the store or the account's quota is full, or no process can start.
        """
        response = await self.response_to(request, outage_seconds)
        if response.receipts and not request.is_durable:
            self.release(response.receipts, len(response.reply.result))
        return response.reply

    def release(self, receipts: Sequence[str], size: int = 0) -> None:
        """See `Transport`."""
        self._transport.release(receipts, size)

    async def response_to(self, request: Request, outage_seconds: float) -> Response:
        """Like `call`, but leave the receipts to a caller that knows when it can no longer run again."""
        attempts = _Attempts(request)
        outage = None
        loop = asyncio.get_running_loop()
        while True:
            began = loop.time()
            is_open = attempts.may_have_run  # the transport can fail before it makes an attempt
            try:
                response = await self._send(attempts)
            except WetwareError as error:
                is_lost = attempts.may_have_run and isinstance(error, BrokenError | ClosedError)
                if is_open or is_lost or attempts.latest.is_repeated:
                    raise attempts.error(error) from None
                raise
            if response.status in (Status.DONE, Status.OUTDATED):
                # An earlier attempt may arrive at any time. Only the end of a claim would stop it.
                is_open = attempts.latest.is_repeated and request.origin.claim is None
                return response._replace(receipts=()) if is_open else response
            if response.status in (Status.NOT_RUN, Status.RENEW):
                attempts.may_have_run = is_open or attempts.latest.is_repeated
            if response.status is Status.RENEW and not attempts.may_have_run:
                self._clock_error = self._clock() - response.time
                attempts.latest = attempts.latest._replace(id=new_call_id(), stamp=response.time)
                # Its stamp has aged in a queue. That is not an outage, and a pause would reorder the queue.
                if loop.time() - began > _MAX_COUNTED_SECONDS:
                    continue
            outage = outage or Outage(outage_seconds)
            if response.status is Status.EXPIRED or not await outage.pause(began):
                raise attempts.error(response.reason)

    async def _send(self, attempts: _Attempts) -> Response:
        try:
            return await self._transport.send(attempts.next)
        except NodeStoppingError:  # the caller's own node, so there is no other way
            raise
        except BrokenError as error:
            if error.error_code != NodeStoppingError.error_code:
                raise
            # The client fails over once that node has closed the connection.
            return Response(Status.NOT_RUN, reason=str(error))

    async def events(
        self,
        name: str,
        key: str,
        after: int | None,
        *,
        follow: bool,
        holding: Callable[[int], AbstractContextManager[object]] = nullcontext,
    ) -> AsyncGenerator[tuple[int, bytes], None]:
        """Yield the numbers and the encoded values of a key's events.

        `holding` returns a context that accounts for a page of so many bytes, until it has been read.
        """
        cursor = -1 if after is None else after
        outage = Outage(OUTAGE_SECONDS)
        while True:
            began = asyncio.get_running_loop().time()
            try:
                # A first request that waited could not tell what was trimmed meanwhile.
                wait = follow and cursor >= 0
                first, values = await self._transport.read_events(name, key, cursor, wait=wait)
            except BrokenError:
                if await outage.pause(began):
                    continue
                raise
            outage = Outage(OUTAGE_SECONDS)
            cursor = first + len(values) - 1
            if not (values or follow):
                return
            unread = deque(values)
            del values  # or the page would stay, uncounted, during the wait for the next one
            with holding(sum(map(len, unread))):
                for number in range(first, cursor + 1):
                    yield number, unread.popleft()
