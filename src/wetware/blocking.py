"""Provides `wetware.run` for synchronous programs and notebooks, using a node in a background thread."""

from __future__ import annotations

import asyncio
import os
import threading
from concurrent.futures import Future
from typing import TYPE_CHECKING, Any, Final, TypeVar, Unpack

from wetware.errors import ClosedError
from wetware.node import Node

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


class _BackgroundLoop(asyncio.SelectorEventLoop):
    """An event loop that can be closed while the program exits."""

    async def shutdown_default_executor(self, timeout: float | None = None) -> None:  # noqa: ASYNC109 - overrides
        """Do nothing: the default starts a thread, which Python 3.12 forbids in an `atexit` handler.

        By then Python has already joined the executor's threads.
        """


class _BackgroundNode:
    """A node with its own thread and event loop."""

    def __init__(self) -> None:
        started: Future[tuple[Node, asyncio.AbstractEventLoop]] = Future()
        self._ended = asyncio.Event()
        self._thread = threading.Thread(target=self._run, args=(started,), name="wetware", daemon=True)
        self._thread.start()
        self.node, self.loop = started.result()
        self.pid = os.getpid()
        self.closed = False

    def _run(self, started: Future[tuple[Node, asyncio.AbstractEventLoop]]) -> None:
        with asyncio.Runner(loop_factory=_BackgroundLoop) as runner:
            runner.run(self._serve(started))

    async def _serve(self, started: Future[tuple[Node, asyncio.AbstractEventLoop]]) -> None:
        try:
            async with Node() as node:
                started.set_result((node, asyncio.get_running_loop()))
                await self._ended.wait()
        except BaseException as error:
            if started.done():
                raise
            started.set_exception(error)

    def close(self) -> None:
        """Kill all processes and stop the thread."""
        self.closed = True
        if os.getpid() == self.pid:  # the thread does not exist in a forked child
            self.loop.call_soon_threadsafe(self._ended.set)
            self._thread.join(CLOSE_TIMEOUT_SECONDS)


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
    background = _get_background_node()
    running = asyncio.run_coroutine_threadsafe(work(background.node), background.loop)
    try:
        return running.result()
    except BaseException:  # such as Ctrl-C; the process must not keep running
        running.cancel()
        raise


def run(source: str | Path | Program | bytes, **spec: Unpack[RunSpec]) -> Result:
    """Run Python source or a program to completion: the blocking form of `Node.run`.

    Functions passed as `capabilities` are called in the node's background thread.
    """
    return run_on_background_node(lambda node: node.run(source, **spec))
