"""Runs the callbacks that a blocking call has passed to an actor, which may keep them for any time.

Invariants:

1. Until that call returns, they run in its thread, as those of a local object would. Later, they run in one
   background thread. No callback is refused at the change.
2. They start in order and do not overlap, except that one can be called again while it waits for an actor.
   That call runs in the waiting thread, like recursion. In a queue, it would wait for itself.

Tests: `tests/api/test_blocking_actors.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import threading
from concurrent.futures import Executor, Future, ThreadPoolExecutor
from contextvars import ContextVar
from functools import cached_property, partial
from typing import TYPE_CHECKING, Final, ParamSpec, TypeVar, cast

from wetware.blocking import run_in_background
from wetware.sandbox.call_places import WAITER, BlockedThread
from wetware.spawn.calls.callers import ThreadCaller
from wetware.spawn.calls.object_server import MAX_CONCURRENT_CALLS, called_in_threads

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from wetware.capnp.client import Client
    from wetware.capnp.runtime import Server

__all__ = ["adopt_callback", "wait_with_callbacks"]

_T = TypeVar("_T")
_P = ParamSpec("_P")


class _Callbacks(Executor):
    """Runs the plain functions that one blocking call has sent.

    Attributes:
        returned: Released once that call has returned, and so has run all that was submitted to its thread.
    """

    def __init__(self) -> None:
        self.returned = threading.Lock()  # a plain lock, because Ctrl-C can interrupt its holder
        self.returned.acquire()
        self._waiters: list[BlockedThread] = []

    def add_waiter(self, waiter: BlockedThread) -> None:
        """Let a thread run the callbacks for as long as it waits."""
        self._waiters = [*(each for each in self._waiters if not each.has_left), waiter]

    def submit(self, function: Callable[_P, _T], /, *args: _P.args, **kwargs: _P.kwargs) -> Future[_T]:
        loop = asyncio.get_running_loop()
        outcome: Future[_T] = Future()

        def run() -> None:
            if asyncio._get_running_loop() is loop:  # noqa: SLF001 - it empties the queue of an interrupted thread
                self._dispatch(run)
                return
            settle = partial(outcome.set_exception, PermissionError("the callback was interrupted"))
            _running.callbacks += (self,)
            try:
                settle = partial(outcome.set_result, function(*args, **kwargs))
            finally:
                _running.callbacks = _running.callbacks[:-1]
                with contextlib.suppress(RuntimeError):  # the program has ended, and so has the loop
                    loop.call_soon_threadsafe(settle)

        self._dispatch(run)
        return outcome

    def _dispatch(self, run: Callable[[], None]) -> None:
        for waiter in reversed(self._waiters):
            if not waiter.has_left:
                waiter.submit(run)
                return
        self._background.submit(run)

    @cached_property
    def _background(self) -> ThreadPoolExecutor:
        return ThreadPoolExecutor(1, "wetware-callback", initializer=self.returned.acquire)


class _Running(threading.local):
    callbacks: tuple[_Callbacks, ...] = ()
    """Those of which this thread is running one, with the innermost last."""


_running: Final = _Running()
_CURRENT: Final[ContextVar[_Callbacks]] = ContextVar("callbacks")


def wait_with_callbacks(work: Callable[[], Awaitable[_T]]) -> _T:
    """Like `run_in_background`, for work whose proxies have `adopt_callback` as their `adopt`."""
    own = _Callbacks()
    served = (*_running.callbacks, own)

    async def run() -> _T:
        _CURRENT.set(own)
        for callbacks in served:
            callbacks.add_waiter(cast("BlockedThread", WAITER.get()))
        return await work()

    try:
        return run_in_background(run)
    finally:
        own.returned.release()


def adopt_callback(held: Client | Server) -> Client | Server:
    """Return a capability whose plain functions run as this file says, unless it has its own threads."""
    return called_in_threads(held, ThreadCaller(MAX_CONCURRENT_CALLS, _CURRENT.get()))
