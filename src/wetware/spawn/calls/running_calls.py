"""Decides when a call of an actor or a worker that has begun is cancelled.

Invariants:

1. A cancellation stays pending. It is delivered while the method waits to receive, if it has so far waited
   only to receive or for locks (`waits.py`).
2. A call that still runs `ABANDONED_CALL_SECONDS` after its caller has left is cancelled, and logged.
3. Neither applies to a shielded method. One with `shielded(False)` is cancelled at once.
4. A call stays open until its method has ended, so it still counts towards the limits.

Tests: `tests/spawn/test_running_calls.py`.
"""

from __future__ import annotations

import asyncio
import logging
from functools import partial
from types import CoroutineType
from typing import TYPE_CHECKING, Final, TypeVar

from wetware.capnp.rpc.core.local import LocalCall
from wetware.spawn.calls.actor_role import THIS_ACTOR
from wetware.spawn.calls.callers import run_in_context
from wetware.spawn.calls.waits import Wait, line_of, wait_of

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

__all__ = ["ABANDONED_CALL_SECONDS", "RunningCall"]

ABANDONED_CALL_SECONDS: Final = 60.0

_T = TypeVar("_T")
_log: Final = logging.getLogger(__name__)


class RunningCall:
    """The awaitable result of a method, in the task of its call.

    Args:
        function: The method.
        result: What it has returned.
        mark: The argument of its `shielded`, if any.

    Attributes:
        is_abandoned: Whether its caller has left.
        task: The task of the call; None once the method has ended.
    """

    __slots__ = ("_function", "_handler", "_is_pending", "_mark", "_timer", "_wait", "is_abandoned", "task")

    def __init__(self, function: object, result: Awaitable[object], *, mark: bool | None) -> None:
        while isinstance(function, partial):
            function = function.func
        self._function = function
        self._handler = result if isinstance(result, CoroutineType) else _awaiting(result)
        self._mark = mark
        self.task = asyncio.current_task()
        self._wait = Wait.LOCK if mark is None else Wait.OTHER  # OTHER is final
        self._is_pending = False
        self._timer: asyncio.TimerHandle | None = None
        self.is_abandoned = False

    async def finish(self, call: object) -> object:
        """Run the method, and return its result."""
        if self._mark is not False and isinstance(call, LocalCall):
            call.shield(self._abandon)
        if (gate := THIS_ACTOR.gate) is not None:
            gate.running.add(self)
            self._is_pending = gate.is_stopping
        try:
            return await run_in_context(self._handler, self)
        finally:
            self.task = None
            if self._timer is not None:
                self._timer.cancel()
            if gate is not None:
                gate.running.discard(self)

    def run(self, step: Callable[[_T], object], value: _T, /) -> object:
        """Let the method run until it waits. `run_in_context` calls this for each step."""
        is_watched = self._wait is not Wait.OTHER
        if is_watched:
            self._wait = Wait.LOCK  # the method itself may cause a cancellation, as by revoking its leash
        try:
            awaited = step(value)
        finally:
            del value  # an exception's traceback refers to this frame
        if is_watched:
            self._wait = wait_of(self._handler, self._function)
        if self._is_pending:
            self.request_cancellation()
        return awaited

    def request_cancellation(self) -> None:
        """Cancel the method as soon as invariants 1 and 3 allow it."""
        self._is_pending = True
        if self._wait is Wait.RECEIVE or self._mark is False:
            self._cancel()

    def cancel_overdue(self, when: str) -> None:
        """Cancel the method wherever it waits, and log that."""
        name = getattr(self._function, "__qualname__", type(self._function).__qualname__)
        _log.warning("%s is cancelled at %s, %s", name, line_of(self._handler, self._function), when)
        self._cancel()

    def _cancel(self) -> None:
        # The method's cleanup may wait too, and must not be cancelled in turn.
        self._is_pending = False
        self._wait = Wait.OTHER
        self._mark = True
        if self.task is not None:
            self.task.cancel()

    def _abandon(self) -> None:
        was_abandoned, self.is_abandoned = self.is_abandoned, True
        if not was_abandoned and self.task is not None and self._mark is None:
            self._timer = self.task.get_loop().call_later(
                ABANDONED_CALL_SECONDS,
                self.cancel_overdue,
                f"{ABANDONED_CALL_SECONDS:g} s after its caller has left: give its waits timeouts, or "
                "decorate it with `@wetware.shielded` if it must finish",
            )
            self.request_cancellation()


async def _awaiting(result: Awaitable[object]) -> object:
    return await result
