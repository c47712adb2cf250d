"""The part of a job or a turn in retries of its calls to durable actors (`base/guest_protocol/attempts.py`).

It repeats a call that the node has withheld, for as long as the program can still do anything else. And it
notes which calls are made while an exception is being handled, since those may undo earlier ones.

Tests: `tests/durable_actors/test_retries.py`.
"""

from __future__ import annotations

import asyncio
import sys
from collections import deque
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from typing import TYPE_CHECKING, Final

from wetware.base.guest_protocol.attempts import (
    ATTEMPT_GRANT,
    MAX_HANDLED_ERRORS,
    MAX_HANDLER_CALLS,
)
from wetware.errors import LocalError, WetwareError
from wetware.guest import threads
from wetware.guest.blocking_calls import call_and_block
from wetware.guest.loop import GuestLoop

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterator
    from contextlib import AbstractContextManager

__all__ = ["IS_WATCHED", "chain_of", "finish", "handled_errors", "note_failure", "noting_call"]
__all__ += ["passing_on_handled_error", "repeat_withheld", "watch"]

IS_WATCHED: Final = [False]
_FIRST_PAUSE_SECONDS: Final = 0.01
_MAX_PAUSE_SECONDS: Final = 1.0
_RAISING_CALL: Final = "_call_checksum"
"""The attribute of an exception that a call has raised."""
_INHERITED: Final[ContextVar[BaseException | None]] = ContextVar("handled exception", default=None)
"""The exception that was being handled when the running task was created, as for `gather` or `shield`."""


class _Attempt:
    """What the running job or turn has done.

    Attributes:
        handlers: the latest exceptions by their ids, each with the calls that were made while handling it.
        causes: the calls of those that have led to the failure.
        failed_calls: the calls that have raised one of those.
        withheld: the tasks whose calls are withheld.
        round: resolves when they try again, with whether the program was idle.
        passed: how many withheld calls have run or were cancelled.
    """

    def __init__(self) -> None:
        self.handlers: dict[int, tuple[BaseException, deque[int]]] = {}
        self.causes: list[deque[int]] = []
        self.failed_calls: list[int] = []
        self.has_given_up = False
        self.withheld: set[object] = set()
        self.round: asyncio.Future[bool] | None = None
        self.pause = _FIRST_PAUSE_SECONDS
        self.passed = 0


class _StillWithheldError(Exception):
    """Returns from a repetition to the loop in `repeat_withheld`."""


_current: Final = [_Attempt()]


def watch() -> None:
    """Start noting calls. Other programs do not pay for it."""
    IS_WATCHED[0] = True
    create_task: Callable[..., object] = GuestLoop.create_task

    def create_inheriting_task(*args: object, **options: object) -> object:
        if sys.exception() is None:
            return create_task(*args, **options)
        with passing_on_handled_error():
            return create_task(*args, **options)

    setattr(GuestLoop, "create_task", create_inheriting_task)  # noqa: B010 - mypy refuses to assign a method


# --- calls in exception handlers
def passing_on_handled_error() -> AbstractContextManager[object]:
    """Return a context whose new tasks count as part of the running exception handler, if there is one."""
    return _INHERITED.set(sys.exception() or _INHERITED.get())


def chain_of(*errors: BaseException | None) -> Iterator[BaseException]:
    """Yield exceptions, and those that have led to them."""
    found: dict[int, BaseException] = {}
    unvisited = list(errors)
    while unvisited:
        if (error := unvisited.pop()) is not None and id(error) not in found:
            found[id(error)] = error
            unvisited += error.__cause__, error.__context__
            unvisited += error.exceptions if isinstance(error, BaseExceptionGroup) else ()
            yield error


def handled_errors() -> Iterator[BaseException]:
    """Yield the exceptions that the running task is handling, and those that have led to them."""
    return chain_of(sys.exception(), _INHERITED.get())


@contextmanager
def noting_call(checksum: Callable[[], int], log: AbstractContextManager[object]) -> Iterator[None]:
    """Note the call that is made in this context, and mark its exception. Also enter its `log`."""
    handlers = _current[0].handlers
    for error in handled_errors():
        entry = handlers.pop(id(error), None) or (error, deque(maxlen=MAX_HANDLER_CALLS))
        entry[1].append(checksum())
        handlers[id(error)] = entry
        if len(handlers) > MAX_HANDLED_ERRORS:  # an exception keeps its frames alive
            del handlers[next(iter(handlers))]
    try:
        with log:
            yield
    except Exception as raised:
        vars(raised)[_RAISING_CALL] = checksum()
        raise


def note_failure(error: BaseException) -> None:
    """Note the exception that ends the job or the turn."""
    attempt = _current[0]
    fatal = attempt.handlers.keys() & map(id, chain_of(error)) if attempt.handlers else ()
    attempt.causes += [attempt.handlers.pop(each)[1] for each in fatal]
    attempt.failed_calls += [
        vars(each)[_RAISING_CALL] for each in chain_of(error) if _RAISING_CALL in vars(each)
    ]


def finish(*, has_failed: bool) -> None:
    """End the job or the turn, and tell the node if its failure, of any kind, may rule out a retry."""
    if not IS_WATCHED[0]:
        return
    attempt, _current[0] = _current[0], _Attempt()
    if not has_failed:
        return
    # The failure has cancelled the other tasks, whose handlers may undo their work too.
    cancelled = [calls for error, calls in attempt.handlers.values() if type(error) is asyncio.CancelledError]
    handlers = [list(calls) for calls in (*attempt.causes, *cancelled)][:MAX_HANDLED_ERRORS]
    report = [handlers, attempt.failed_calls[:MAX_HANDLER_CALLS], attempt.has_given_up]
    if any(report):
        with suppress(WetwareError):  # it may not be granted
            call_and_block(ATTEMPT_GRANT, *report)


# --- withheld calls
async def repeat_withheld(call: Callable[[], Awaitable[object]], problem: str) -> object:
    """Repeat a withheld call until it runs. Raises `LocalError` once nothing else can happen."""
    attempt, task = _current[0], asyncio.current_task()
    if task in attempt.withheld:
        raise _StillWithheldError
    attempt.withheld.add(task)
    idle_at = None
    is_stuck = False
    try:
        while True:
            is_idle = await asyncio.shield(_next_round(attempt, problem))
            # Only the second idle round is final: since the first, every call has been withheld again.
            if is_stuck := is_idle and idle_at == attempt.passed:
                attempt.has_given_up = True
                raise LocalError(problem)
            idle_at = attempt.passed if is_idle else None
            with suppress(_StillWithheldError):
                return await call()
    finally:
        attempt.withheld.remove(task)
        if not is_stuck:  # or the other withheld calls would give up one round after another
            attempt.passed += 1
            attempt.pause = _FIRST_PAUSE_SECONDS


def _next_round(attempt: _Attempt, problem: str) -> asyncio.Future[bool]:
    loop = asyncio.get_running_loop()
    if attempt.round is None or attempt.round.done() or attempt.round.get_loop() is not loop:
        ended = attempt.round = loop.create_future()
        loop.call_later(attempt.pause, lambda: ended.set_result(_is_idle(loop, attempt.withheld)))
        if attempt.pause < _MAX_PAUSE_SECONDS <= 2 * attempt.pause:  # a time limit would not name the cause
            sys.stderr.write(f"warning: a call is waiting: {problem}\n")
        attempt.pause = min(2 * attempt.pause, _MAX_PAUSE_SECONDS)
    return attempt.round


def _is_idle(loop: asyncio.AbstractEventLoop, withheld: set[object]) -> bool:
    """Return whether nothing but the withheld calls, or their own timeouts, can wake the program."""
    from wetware.guest.http_connections import describe_idle_connection  # most programs never need it

    if not isinstance(loop, GuestLoop) or loop.has_open_questions:
        return False
    timers: list[asyncio.TimerHandle] = vars(loop)["_scheduled"]
    owners = [getattr(each._callback, "__self__", None) for each in timers if not each.cancelled()]  # type: ignore[attr-defined]  # noqa: SLF001 - private to asyncio
    return not (
        (threads.has_other_threads() and threads.busy_thread_names())
        or vars(loop)["_ready"]
        or not all(isinstance(each, asyncio.Timeout) and vars(each)["_task"] in withheld for each in owners)
        or not all(map(describe_idle_connection, loop.watched_sockets))
    )
