"""Where a granted function runs: in which thread, and with which context variables."""

from __future__ import annotations

import asyncio
import inspect
from contextlib import ExitStack
from contextvars import Context, copy_context
from types import coroutine
from typing import TYPE_CHECKING, Any, Protocol

from wetware.capnp.client import Client
from wetware.capnp.runtime import Server

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine, Generator
    from concurrent.futures import Executor


__all__ = ["Caller", "ThreadCaller", "run_in_context"]


class Caller(Protocol):
    """Calls functions where the option `call_in` says (`sandbox/call_places.py`)."""

    context: Context

    async def call(self, function: Callable[[], object]) -> object:
        """Call a function with the current context variables, and await its result if it is awaitable."""

    def view_of(self, held: Server) -> Client | Server:
        """Return the result of `called_by` for this caller, which is the same each time."""

    def adopt(self, held: Client | Server) -> Client | Server:
        """Return a capability whose functions are called like those of this caller's run or session."""


class ThreadCaller:
    """Calls one object's plain functions in threads. The node needs the loop's own few threads.

    Args:
        max_threads: The maximum number of running calls.
        pool: Runs the calls; by default a new pool of that many threads.
    """

    call_in = "thread"

    def __init__(self, max_threads: int, pool: Executor | None = None) -> None:
        from concurrent.futures import ThreadPoolExecutor

        self._pool = pool or ThreadPoolExecutor(max_threads, "wetware-exported")
        self._slots = asyncio.Semaphore(max_threads)
        self._abandoned: set[asyncio.Future[tuple[object, Exception | None]]] = set()

    @property
    def blocking_calls(self) -> int:
        """The number of cancelled calls that still run, as Python cannot stop a thread; 0 if one is free."""
        return len(self._abandoned) if self._slots.locked() else 0

    async def call(self, function: Callable[[], object], charge: ExitStack) -> object:
        """Return a function's result, which may be awaitable. If cancelled, leave `charge` to its thread."""
        if inspect.iscoroutinefunction(function):
            return function()

        def work() -> tuple[object, Exception | None]:
            try:
                return function(), None
            except Exception as error:  # noqa: BLE001 - a future cannot hold `StopIteration`
                return None, error

        # A cancelled call keeps its slot. Otherwise a caller could fill the pool's queue with arguments.
        await self._slots.acquire()
        running = asyncio.wrap_future(self._pool.submit(copy_context().run, work))
        running.add_done_callback(lambda _: self._slots.release())
        try:
            result, error = await asyncio.shield(running)
        except asyncio.CancelledError:
            kept = charge.pop_all()
            running.add_done_callback(lambda _: kept.close())
            self._abandoned.add(running)
            running.add_done_callback(self._abandoned.discard)
            raise
        if error is not None:
            raise error
        return result


@coroutine
def run_in_context(handler: Coroutine[Any, Any, Any], context: Context) -> Generator[Any, None, Any]:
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
