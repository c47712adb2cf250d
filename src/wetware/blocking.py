"""Provides `wetware.run` for synchronous programs and notebooks, using a node in a background thread.

Ctrl-C can raise `KeyboardInterrupt` almost anywhere in the calling thread, so callers wait only on a
`SimpleQueue`. `threading.Condition`, `Event` and `concurrent.futures.Future` are written in Python: an
interrupt inside them can turn into a `RuntimeError`, or leave a lock held that then blocks the node's thread.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import sys
import threading
from concurrent.futures import CancelledError
from queue import Empty, SimpleQueue
from typing import TYPE_CHECKING, Any, Final, TypeVar, Unpack

from wetware.errors import ClosedError, LocalError
from wetware.node import Node
from wetware.sandbox.call_places import WAITER, BlockedThread

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine
    from pathlib import Path

    from wetware.sandbox.result import Result
    from wetware.sandbox.run import RunSpec
    from wetware.wasm.program import Program

__all__ = ["close", "run", "run_on_background_node"]

T = TypeVar("T")

CLOSE_TIMEOUT_SECONDS: Final = 5.0
"""How long to wait for the node to shut down when the program exits."""
SIGNAL_POLL_INTERVAL_SECONDS: Final = 0.1
"""How often a waiting caller lets Python run pending signal handlers."""


def _serve_calls(calls: SimpleQueue[Callable[[], None] | None]) -> None:
    """Run the functions that arrive, until None does."""
    while True:
        try:
            # A signal does not wake this thread if it arrives just before the wait, or in another thread.
            call = calls.get(timeout=SIGNAL_POLL_INTERVAL_SECONDS)
        except Empty:
            continue
        if call is None:
            return
        call()


class _BackgroundLoop(asyncio.SelectorEventLoop):
    """An event loop that can be closed while the program exits."""

    async def shutdown_default_executor(self, timeout: float | None = None) -> None:  # noqa: ASYNC109 - overrides
        """Do nothing: the default starts a thread, which Python 3.12 forbids in an `atexit` handler.

        By then Python has already joined the executor's threads.
        """


class _BackgroundNode:
    """A node with its own thread and event loop."""

    def __init__(self) -> None:
        if (monkey := sys.modules.get("gevent.monkey")) and monkey.is_module_patched("threading"):
            raise LocalError(
                "wetware needs real threads, but gevent has replaced them: use it in a process without "
                "monkey patching, such as a worker of `gunicorn -k gthread`"
            )
        self.pid = os.getpid()
        self.closed = False
        self._running: tuple[Node, asyncio.AbstractEventLoop] | None = None
        self._start_error: BaseException | None = None
        self._started: SimpleQueue[Callable[[], None] | None] = SimpleQueue()
        self._ended = asyncio.Event()
        self._thread = threading.Thread(target=self._run, name="wetware", daemon=True)
        try:
            self._thread.start()
            _serve_calls(self._started)
        except BaseException:  # such as Ctrl-C; nothing else would ever close this node
            self._request_shutdown()
            raise
        if self._start_error is not None:
            raise self._start_error

    def _run(self) -> None:
        try:
            with asyncio.Runner(loop_factory=_BackgroundLoop) as runner:
                runner.run(self._serve())
        except BaseException as error:
            if self._running is not None:
                raise
            self._start_error = error
            self._started.put(None)

    async def _serve(self) -> None:
        async with Node() as node:
            self._running = node, asyncio.get_running_loop()
            self._started.put(None)
            if not self.closed:  # an earlier shutdown request had no event loop to notify
                await self._ended.wait()

    def call(self, work: Callable[[Node], Coroutine[Any, Any, T]]) -> T:
        """Run `work(node)` as a task and return its result. Cancel the task if the caller is interrupted."""
        if threading.get_ident() == self._thread.ident:
            raise LocalError(
                "a blocking call such as wetware.run would deadlock in the node's own thread: pass "
                'call_in="caller", or in an async function use `await asyncio.to_thread(wetware.run, source)`'
            )
        assert self._running is not None  # the constructor waited for it
        node, loop = self._running
        task: asyncio.Task[T] | None = None
        results: list[T] = []
        errors: list[BaseException] = []
        caller = BlockedThread(loop)

        async def run_work() -> T:
            WAITER.set(caller)
            return await work(node)  # inside the task, so that the caller also gets errors in arguments

        def start() -> None:
            nonlocal task
            task = loop.create_task(run_work())
            task.add_done_callback(finish)

        def finish(done: asyncio.Task[T]) -> None:
            nonlocal task
            task = None  # freeing it in the caller would run a weakref callback, which can swallow Ctrl-C
            caller.has_left = True
            if done.cancelled():
                errors.append(CancelledError())  # asyncio's would look as if the caller were cancelled
            elif (error := done.exception()) is not None:
                errors.append(error)
            else:
                results.append(done.result())
            caller.calls.put(None)

        def cancel() -> None:
            if task is not None:  # callbacks run in order, so `start` cannot still be pending
                task.cancel()
            caller.has_left = True
            caller.calls.put(None)
            _serve_calls(caller.calls)  # the waiting calls now only fail

        try:
            loop.call_soon_threadsafe(start)
            _serve_calls(caller.calls)
        except BaseException:  # such as Ctrl-C; the process must not keep running
            self._schedule_if_running(cancel)
            raise
        if errors:
            raise errors.pop()
        return results.pop()

    def close(self) -> None:
        """Kill all processes and stop the thread."""
        if os.getpid() == self.pid:  # the thread does not exist in a forked child
            self._request_shutdown()
            self._thread.join(CLOSE_TIMEOUT_SECONDS)

    def _request_shutdown(self) -> None:
        self.closed = True
        self._schedule_if_running(self._ended.set)

    def _schedule_if_running(self, callback: Callable[[], None]) -> None:
        if self._running is not None:
            _node, loop = self._running
            with contextlib.suppress(RuntimeError):  # the event loop is already closed
                loop.call_soon_threadsafe(callback)


_lock = threading.Lock()
_background: _BackgroundNode | None = None


def _get_background_node() -> _BackgroundNode:
    global _background  # noqa: PLW0603 - one node per program
    with _lock:
        if _background is None or _background.pid != os.getpid():
            _background = _BackgroundNode()
        if _background.closed:
            raise ClosedError(
                "wetware.run cannot be used after its node has shut down at exit: register your atexit "
                "handler after `import wetware`"
            )
        return _background


def close() -> None:
    """Shut down the background node, if it was started. Called at exit by `wetware/__init__.py`."""
    if _background is not None:
        _background.close()


def run_on_background_node(work: Callable[[Node], Coroutine[Any, Any, T]]) -> T:
    """Run `work(node)` on the background node's event loop, and wait for the result.

    The node starts on the first call, and shuts down when the program exits.
    """
    return _get_background_node().call(work)


def run(source: str | Path | Program | bytes, **spec: Unpack[RunSpec]) -> Result:
    """Run Python source or a program to completion: the blocking form of `Node.run`.

    Functions passed as `capabilities` are called in the node's background thread, unless `call_in` is given.
    """
    return run_on_background_node(lambda node: node.run(source, **spec))
