"""The thread that writes a durable log, so that a slow disk never blocks the event loop.

It has its own queue and makes one callback per write, which costs about half as much as an executor.
"""

from __future__ import annotations

import contextlib
import threading
import time
from queue import SimpleQueue
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    import asyncio
    from collections.abc import Callable

    from wetware.raft.node.core.snapshots import WriteJob

__all__ = ["LogThread"]


class LogThread:
    """A thread that runs write jobs in order.

    Args:
        loop: the event loop on which `done` is called.
        done: called with each finished job, its duration in seconds, and its error or None.
        name: the name of the thread.
    """

    def __init__(
        self,
        loop: asyncio.AbstractEventLoop,
        done: Callable[[WriteJob, float, Exception | None], None],
        name: str,
    ) -> None:
        self._loop = loop
        self._done = done
        self._queue: SimpleQueue[WriteJob | None] = SimpleQueue()
        self._thread = threading.Thread(target=self._run, name=name)
        self._thread.start()

    def submit(self, job: WriteJob) -> None:
        """Queue a write."""
        self._queue.put(job)

    def _run(self) -> None:
        while (job := self._queue.get()) is not None:
            error = None
            began = time.perf_counter()
            try:
                job.run()
            except Exception as failure:  # noqa: BLE001 - handed to the loop
                error = failure
            with contextlib.suppress(RuntimeError):  # the loop is closed, and with it the member
                self._loop.call_soon_threadsafe(self._done, job, time.perf_counter() - began, error)

    def close(self) -> None:
        """Wait for the queued writes to finish, and stop the thread."""
        self._queue.put(None)
        self._thread.join()
