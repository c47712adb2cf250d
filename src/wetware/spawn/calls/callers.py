"""Where a granted function runs: in which thread, and with which context variables."""

from __future__ import annotations

import asyncio
import inspect
import threading
from contextlib import ExitStack, suppress
from contextvars import Context, copy_context
from functools import partial
from types import coroutine
from typing import TYPE_CHECKING, Any, NamedTuple, Protocol, TypeVar

from wetware.base.in_guest import IS_GUEST
from wetware.base.uninterrupted import shield
from wetware.capnp.client import Client
from wetware.capnp.runtime import Server

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Coroutine, Generator
    from concurrent.futures import Executor

    from wetware.capnp.wire.message_reader import Sender
    from wetware.spawn.calls.generators import GeneratorSource
    from wetware.spawn.calls.open_streams import OpenStreams

    Outcome = tuple[object, BaseException | None]
    OnDone = Callable[[object, BaseException | None], None]


__all__ = ["CallDetails", "Caller", "ThreadCaller", "is_interruption", "run_and_report", "run_in_context"]

_T = TypeVar("_T")


class CallDetails(NamedTuple):
    """What a `Caller` needs to read a generator ahead. The fields are those of `ExportedObject.invoke`."""

    function: object
    accepts_parts: bool
    sender: Sender | None
    stream_limits: tuple[OpenStreams, ...]


class Caller(Protocol):
    """Calls functions where the option `call_in` says (`sandbox/call_places.py`)."""

    context: Context
    is_default: bool
    """Whether the option was not given, so that an object's own threads take precedence."""

    async def count_stream(self, source: GeneratorSource, limits: Collection[OpenStreams]) -> None:
        """Count a stream towards `limits`, or without any towards that of the run or session."""

    async def call(
        self,
        function: Callable[[], object],
        source: GeneratorSource | None = None,
        details: CallDetails | None = None,
    ) -> object:
        """Call a function with the current context variables, and await its result if it is awaitable.

        `source` is the generator that the function reads or closes, if any. A plain generator that the
        function returns may arrive as a `GeneratorSource`. Without `details`, nothing will read it.
        """

    def view_of(self, held: Server) -> Client | Server:
        """Return the result of `called_by` for this caller, which is the same each time."""

    def adopt(self, held: Client | Server) -> Client | Server:
        """Return a capability whose functions are called like those of this caller's run or session."""


class ThreadCaller:
    """Calls one object's plain functions in threads. The node needs the loop's own few threads.

    Args:
        max_threads: The maximum number of running calls. A stream has a thread of its own.
        executor: Runs the calls in place of those threads.
    """

    call_in = "thread"

    def __init__(self, max_threads: int, executor: Executor | None = None) -> None:
        from wetware.spawn.calls.call_threads import CallThreads  # most programs never need it

        self._threads = CallThreads("wetware-exported", executor=executor)
        self._slots = asyncio.Semaphore(max_threads)
        self._abandoned: set[asyncio.Future[Outcome]] = set()
        self.for_another_loop: Callable[[], ThreadCaller] = partial(ThreadCaller, max_threads, executor)

    @property
    def blocking_calls(self) -> int:
        """The number of cancelled calls that still run, as Python cannot stop a thread; 0 if one is free."""
        return len(self._abandoned) if self._slots.locked() else 0

    async def call(
        self, function: Callable[[], object], charge: ExitStack, source: GeneratorSource | None = None
    ) -> object:
        """Like `Caller.call`, but the result may be awaitable. If cancelled, leave `charge` to the thread."""
        if inspect.iscoroutinefunction(function):
            return function()
        running: asyncio.Future[Outcome] = asyncio.get_running_loop().create_future()
        # A cancelled call keeps its slot. Otherwise a caller could start any number of threads, or of reads.
        slots = self._slots if source is None else source.slot
        await slots.acquire()
        running.add_done_callback(lambda _: slots.release())
        # `set_exception` would refuse `StopIteration`.
        self._threads.submit(
            partial(copy_context().run, function), source, lambda *end: running.set_result(end)
        )
        try:
            result, error = await shield(running)
        except asyncio.CancelledError:
            kept = charge.pop_all()
            running.add_done_callback(lambda _: kept.close())
            if source is None:
                self._abandoned.add(running)
                running.add_done_callback(self._abandoned.discard)
            raise
        if error is not None:
            raise error
        return result


def run_and_report(function: Callable[[], object], loop: asyncio.AbstractEventLoop, on_done: OnDone) -> None:
    """Call a function in this thread, and then `on_done` on the loop, with its result or its exception.

    An interruption, such as Ctrl-C, fails the call and is also raised here. A host function's own
    `SystemExit` only fails the call: argparse raises one for any wrong argument that a snippet passes.
    """
    result = None
    failure: BaseException | None = None
    try:
        result = function()
    except Exception as error:  # noqa: BLE001 - it is for the guest
        failure = error
    except BaseException as error:
        problem = f"the function raised {type(error).__name__}"
        # First, because the check can be interrupted too. Unlike a `RuntimeError`, it is not logged.
        failure = PermissionError(problem)
        if IS_GUEST:  # `sys.exit` ends an actor
            failure = error
        elif is_interruption(error):
            raise
        else:
            failure = RuntimeError(problem)
            failure.__cause__ = error
    finally:
        with suppress(RuntimeError):  # the loop is closed
            loop.call_soon_threadsafe(on_done, result, failure)


def is_interruption(error: BaseException) -> bool:
    """Return whether an exception in a host function is meant for the program that waits in that thread."""
    if isinstance(error, Exception) or threading.current_thread().name.startswith("wetware-"):
        return False
    from wetware.base.signal_exits import is_from_signal_handler  # most programs never get here

    return not isinstance(error, SystemExit) or is_from_signal_handler(error)


class _Stepper(Protocol):
    def run(self, step: Callable[[_T], object], value: _T, /) -> object: ...


@coroutine
def run_in_context(handler: Coroutine[Any, Any, Any], context: _Stepper) -> Generator[Any, None, Any]:
    """Run each step of `handler` in `context`. A task would do the same, but takes two loop iterations.

    `handler` must be the first parameter, where `stack_reader.py` looks for it.
    """
    try:
        awaited = context.run(handler.send, None)
        while True:
            thrown = None
            try:
                yield awaited
            except BaseException as error:  # noqa: BLE001 - it is for the handler
                thrown = error
            awaited = (
                context.run(handler.send, None) if thrown is None else context.run(handler.throw, thrown)
            )
    except StopIteration as stop:
        return stop.value
    finally:
        thrown = None  # its traceback refers to this frame, and the cycle would keep the arguments alive
