"""Runs the callbacks that a blocking call has passed to an actor, which may keep them for any time.

Invariants:

1. Until that call returns, they run in its thread, as those of a local object would. Later, they run in a
   background thread. No callback is refused at the change.
2. They start in order, one at a time. If one has waited `STALL_SECONDS` for an actor, the next starts in
   another thread, because that actor may be waiting for it.
3. An exported object that is passed twice arrives as the same object.

Tests: `tests/api/test_blocking_actors.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import threading
from collections import deque
from concurrent.futures import Executor, Future, ThreadPoolExecutor
from contextvars import ContextVar
from functools import cached_property, partial
from typing import TYPE_CHECKING, Final, ParamSpec, TypeVar, cast
from weakref import WeakKeyDictionary

from wetware.blocking import run_in_background
from wetware.sandbox.call_places import WAITER, BlockedThread
from wetware.spawn.calls.callers import ThreadCaller
from wetware.spawn.calls.object_server import ExportedObject, called_in_threads

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from wetware.capnp.client import Client
    from wetware.capnp.runtime import Server

__all__ = ["adopt_callback", "wait_with_callbacks"]

_T = TypeVar("_T")
_P = ParamSpec("_P")

STALL_SECONDS: Final = 0.1
MAX_WAITING_CALLBACKS: Final = 1024
"""More than one actor can have in progress, so the call that a running callback needs is among them."""


class _Callbacks(Executor):
    """The queue of the plain functions that one blocking call has sent. Only the event loop uses it."""

    def __init__(self, waiter: BlockedThread) -> None:
        self._waiter = waiter
        self._queue: deque[Callable[[], None]] = deque()
        self._blocking: object = None  # the running call that holds up the queue
        self._in_waiter: object = None

    def submit(self, function: Callable[_P, _T], /, *args: _P.args, **kwargs: _P.kwargs) -> Future[_T]:
        loop = self._waiter.loop
        outcome: Future[_T] = Future()

        def run() -> None:
            if asyncio._get_running_loop() is loop:  # noqa: SLF001 - it empties an interrupted thread's queue
                self._background.submit(run)
                return
            settle = partial(outcome.set_exception, PermissionError("the callback was interrupted"))
            outer = _running.on_stall
            _running.on_stall = partial(self._let_next_start, run)
            try:
                settle = partial(outcome.set_result, function(*args, **kwargs))
            finally:
                _running.on_stall = outer
                with contextlib.suppress(RuntimeError):  # the program has ended, and so has the loop
                    loop.call_soon_threadsafe(self._finish, run, settle)

        self._queue.append(run)
        self._start_next()
        return outcome

    def _start_next(self) -> None:
        if self._blocking is None and self._queue:
            run = self._blocking = self._queue.popleft()
            if self._waiter.has_left or self._in_waiter is not None:
                self._background.submit(run)
            else:
                self._in_waiter = run
                self._waiter.submit(run)

    def _finish(self, run: object, settle: Callable[[], None]) -> None:
        if self._in_waiter is run:
            self._in_waiter = None
        settle()
        self._let_next_start(run)

    def _let_next_start(self, run: object) -> None:
        if self._blocking is run:
            self._blocking = None
            self._start_next()

    @cached_property
    def _background(self) -> ThreadPoolExecutor:
        return ThreadPoolExecutor(MAX_WAITING_CALLBACKS, "wetware-callback")


class _Running(threading.local):
    on_stall: Callable[[], None] | None = None
    """If this thread is running a callback, lets the next one start."""


_running: Final = _Running()
_CURRENT: Final[ContextVar[_Callbacks]] = ContextVar("callbacks")
_adopted: Final[WeakKeyDictionary[ExportedObject, Client | Server]] = WeakKeyDictionary()


def wait_with_callbacks(work: Callable[[], Awaitable[_T]]) -> _T:
    """Like `run_in_background`, for work whose proxies have `adopt_callback` as their `adopt`."""
    on_stall = _running.on_stall

    async def run() -> _T:
        waiter = cast("BlockedThread", WAITER.get())
        _CURRENT.set(_Callbacks(waiter))
        with contextlib.ExitStack() as timers:
            if on_stall is not None:
                timers.callback(waiter.loop.call_later(STALL_SECONDS, on_stall).cancel)
            return await work()

    return run_in_background(run)


def adopt_callback(held: Client | Server) -> Client | Server:
    """Return a capability whose plain functions run as this file says, unless it has its own threads."""
    if isinstance(held, ExportedObject) and (held.threads or held in _adopted):
        return _adopted.get(held, held)
    threads = ThreadCaller(MAX_WAITING_CALLBACKS, executor=_CURRENT.get())
    adopted = called_in_threads(held, threads, MAX_WAITING_CALLBACKS)
    if isinstance(held, ExportedObject):
        _adopted[held] = adopted
    return adopted
