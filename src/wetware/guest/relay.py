"""Lets a snippet's other threads call granted objects, by relaying the calls to the snippet's event loop.

The call runs as a task on that loop. If the main thread is not running the loop, for example because it is
waiting in `ThreadPoolExecutor.map`, the calling threads take turns to run it.
"""

from __future__ import annotations

import asyncio
import threading
from typing import TYPE_CHECKING, Any, Final

from wetware.guest import threads

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine

__all__ = ["ACTIVE_RELAYS", "Relay"]

LOOP_TIME_SLICE_SECONDS: Final = 0.02
"""The longest that a thread runs the loop, or waits, before it lets another thread take the loop."""


class Relay:
    """Runs coroutines from other threads on the snippet's event loop.

    Args:
        open_loop: Returns that loop, creating it if necessary.

    Attributes:
        lock: Held by the thread that runs the loop.
        tasks: The relayed calls in progress. They must outlive the main thread's `asyncio.run`.
    """

    def __init__(self, open_loop: Callable[[], asyncio.AbstractEventLoop]) -> None:
        self._open_loop = open_loop
        self._opening = threading.Lock()
        self._is_borrowed = False
        self.lock = threading.RLock()
        self.tasks: set[asyncio.Task[Any]] = set()

    def is_needed(self) -> bool:
        """Return whether the running coroutine must be relayed to the snippet's event loop.

        That is the case if it runs in another thread and is not already being relayed.
        """
        return not threads.is_main() and asyncio.get_running_loop() is not self._loop()

    def _loop(self) -> asyncio.AbstractEventLoop:
        with self._opening:
            return self._open_loop()

    def run(self, work: Coroutine[Any, Any, Any]) -> Any:
        """Run a coroutine on the snippet's event loop, and return its result.

        This blocks the calling thread, and any event loop that runs in that thread.
        """
        loop, is_done, finished = self._loop(), threading.Event(), []

        def finish(task: asyncio.Task[Any]) -> None:
            self.tasks.discard(task)
            finished.append(task)
            is_done.set()
            if self._is_borrowed:
                loop.stop()

        def start() -> None:
            self.tasks.add(task := loop.create_task(work))
            task.add_done_callback(finish)

        loop.call_soon_threadsafe(start)
        while not is_done.is_set():
            if not self._run_loop_briefly(loop):
                is_done.wait(LOOP_TIME_SLICE_SECONDS)
        return finished[0].result()

    def _run_loop_briefly(self, loop: asyncio.AbstractEventLoop) -> bool:
        """Run the snippet's event loop briefly.

        Return False if another thread is already running the loop.
        """
        if not self.lock.acquire(blocking=False):
            return False
        # A thread can run only one loop and one task at a time.
        own_loop, own_task = asyncio.get_running_loop(), asyncio.current_task()
        assert own_task is not None
        asyncio._leave_task(own_loop, own_task)  # noqa: SLF001 - for extensions of asyncio
        asyncio._set_running_loop(None)  # noqa: SLF001 - as above
        timer = loop.call_later(LOOP_TIME_SLICE_SECONDS, loop.stop)
        self._is_borrowed = True
        try:
            loop.run_forever()
        finally:
            self._is_borrowed = False
            timer.cancel()
            asyncio._set_running_loop(own_loop)  # noqa: SLF001 - as above
            asyncio._enter_task(own_loop, own_task)  # noqa: SLF001 - as above
            self.lock.release()
        return True


ACTIVE_RELAYS: Final[list[Relay]] = []
"""The relay of this process, if it runs snippets."""
