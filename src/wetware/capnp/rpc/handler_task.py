"""Runs a suspended call handler in a task, and settles the call when the handler ends.

The invariants are in `runner`, which starts the handlers. The hooks for running code as a task are documented
at https://docs.python.org/3/library/asyncio-extending.html#task-lifetime-support.
"""

from __future__ import annotations

import asyncio
import contextvars
import threading
import types
from typing import TYPE_CHECKING, Any, Final

from wetware.base.in_guest import IS_GUEST
from wetware.capnp import hooks
from wetware.capnp.rpc.core.capability import Answer
from wetware.capnp.rpc.exceptions import CallCancelledError, call_error, encode_error_for_peer
from wetware.capnp.wire.message import MessageBuilder
from wetware.errors import LocalError, WetwareError

if TYPE_CHECKING:
    from collections.abc import Coroutine, Generator

    from wetware.capnp.rpc.core.local import LocalCall
    from wetware.capnp.rpc.failures import FailureLog
    from wetware.capnp.rpc.streaming_order import StreamingOrder

__all__ = ["UNINHERITED", "HandlerTask", "ends_program", "settle_with_error", "settle_with_result"]

_EMPTY_RESULTS: Final = MessageBuilder()
"""Empty results; never written to."""
UNINHERITED: Final[list[contextvars.ContextVar[tuple[Any, ...]]]] = []
"""Variables that are empty in a handler. It serves its caller, not the code that was running by chance."""


class HandlerTask:
    """An asyncio task that is created ahead of time, ready to run the handler of the next call.

    Args:
        loop: the event loop.
        failures: the log for handlers that fail.
    """

    __slots__ = (
        "_failures",
        "base",
        "call",
        "context",
        "first",
        "handler",
        "started",
        "streaming",
        "task",
        "wakeup",
    )

    def __init__(self, loop: asyncio.AbstractEventLoop, failures: FailureLog) -> None:
        self._failures = failures
        self.context = contextvars.copy_context()
        for variable in UNINHERITED:
            if variable.get(()):
                self.context.run(variable.set, ())
        self.base = self.context.copy()
        self.wakeup: asyncio.Future[None] = loop.create_future()
        self.handler: Coroutine[Any, Any, Any] | None = None
        self.first: Any = None
        self.call: LocalCall | None = None
        self.started = False
        self.streaming: StreamingOrder | None = None  # set if other calls wait for this one
        self.task = asyncio.Task(self._run(), loop=loop, context=self.context)
        self.task.add_done_callback(self._on_task_done)
        # the spare task may still be pending when the loop closes
        self.task._log_destroy_pending = False  # type: ignore[attr-defined]  # noqa: SLF001 - as asyncio does

    def _on_task_done(self, _task: asyncio.Task[None]) -> None:
        """Cancel the call's handler if this task was cancelled before the task could run."""
        if self.started or self.handler is None or self.call is None:
            return
        try:
            self.handler.throw(asyncio.CancelledError())
        except BaseException as failure:  # noqa: BLE001 - rule 3
            self._fail_call(
                self.call, asyncio.CancelledError() if isinstance(failure, StopIteration) else failure
            )
        else:
            self.handler.close()
            self._fail_call(self.call, asyncio.CancelledError())

    async def _run(self) -> None:
        self.started = True
        error: BaseException | None = None
        try:
            await self.wakeup
        except asyncio.CancelledError as cancelled:
            if self.handler is None:
                return
            error = cancelled
        handler, call = self.handler, self.call
        if handler is None or call is None:
            return
        try:
            result = await _resume(handler, self.first, error)
        except GeneratorExit:  # the loop was closed while the handler ran
            raise
        except BaseException as failure:  # noqa: BLE001 - rule 3
            self._fail_call(call, failure)
        else:
            settle_with_result(call, result)
            if self.streaming is not None:
                self.streaming.end(None)
        finally:
            error = None  # as in `_resume`
            self.call = None  # or its results would stay until the next loop iteration, with all others

    def _fail_call(self, call: LocalCall, failure: BaseException) -> None:
        """Fail a call. If it is an uncancelled streaming call, later calls to the same object fail too."""
        cancelled = call.done
        settle_with_error(call, failure, self._failures)
        if self.streaming is not None:
            self.streaming.end(None if cancelled else call.failure)

    def take_over_handler(self, handler: Coroutine[Any, Any, Any], first: Any, call: LocalCall) -> None:
        """Continue running a suspended handler in this task."""
        self.handler = handler
        self.first = first
        self.call = call
        call.stop = self.task.cancel
        if not self.wakeup.done():
            self.wakeup.set_result(None)


@types.coroutine
def _resume(
    handler: Coroutine[Any, Any, Any], waits_for: Any, error: BaseException | None
) -> Generator[Any, None, Any]:
    """Continue a coroutine that was started outside this task. `waits_for` is what it last yielded.

    An exception references its traceback's frames, which reference the call's arguments. No frame may keep
    the exception, or that cycle would keep the arguments alive until the next garbage collection.

    `handler` must be the first parameter, where `stack_reader.py` looks for it.
    """
    thrown_in: BaseException | None = None
    try:
        while True:
            if error is None:
                try:
                    if getattr(waits_for, "_asyncio_future_blocking", None) is not None:
                        waits_for._asyncio_future_blocking = True  # noqa: SLF001 - yielded once more
                    yield waits_for
                except BaseException as thrown:  # noqa: BLE001 - it is the handler's
                    error = thrown
                    continue
                return (yield from handler)
            thrown_in, error = error, None
            waits_for = handler.throw(thrown_in)
    except StopIteration as stop:
        return stop.value
    finally:
        error = thrown_in = None


def settle_with_result(call: LocalCall, result: Any) -> None:
    """Complete a call whose handler has returned."""
    if result is None:
        if not call.is_tail_call:
            call.finish(_EMPTY_RESULTS, None)
    elif result is hooks.LATER:
        if call.cancel_requested:
            call.cancel_if_unused()
    elif isinstance(result, Answer):
        call.link(result)
    elif isinstance(result, hooks.Answer):
        call.finish(None, LocalError("cannot make a tail call through an unsupported hook type"))
    else:
        call.finish(result, None)


def settle_with_error(call: LocalCall, error: BaseException, failures: FailureLog) -> None:
    """Fail a call whose handler has raised an exception."""
    if isinstance(error, asyncio.CancelledError):
        call.finish(None, CallCancelledError("the callee cancelled the call"))
        return
    if isinstance(error, SystemExit) and ends_program(error):
        asyncio.get_running_loop().call_soon(_raise, error)  # the code above this frame expects no exception
    elif not isinstance(error, WetwareError | NotImplementedError):
        server = call.cap.server if call.cap is not None else None
        failures.record(f"a handler of {type(server).__qualname__}", error)
    # local and remote callers get the same error, without this one's traceback
    call.finish(None, call_error(*encode_error_for_peer(error)))


def ends_program(end: SystemExit) -> bool:
    """Return whether a host's signal handler has raised an exception in this thread."""
    if IS_GUEST or threading.current_thread() is not threading.main_thread():
        return False
    from wetware.base.signal_exits import is_from_signal_handler  # most programs never get here

    return is_from_signal_handler(end)


def _raise(end: SystemExit) -> None:
    raise end
