"""Does a member's writes: in the loop while its disk is fast, otherwise in a thread (`core.write_latency`).

Rules that hold here:

1. One write at a time.
2. A store that does no I/O is written to at once, and where there are no threads, so is any other.
3. A write that takes longer than `SLOW` is logged, also while it has not ended; once in `QUIET` seconds.

Tests: `tests/raft/test_node_writer.py`.
"""

from __future__ import annotations

import logging
import math
import sys
import time
from typing import TYPE_CHECKING, Final

from wetware.raft.node.core.write_latency import WriteLatency

if TYPE_CHECKING:
    import asyncio
    from collections.abc import Callable

    from wetware.raft.node.core.snapshots import WriteJob
    from wetware.raft.node.log_thread import LogThread

__all__ = ["Writer"]

_THREADS: Final = sys.platform not in {"wasi", "emscripten"}
SLOW: Final = 1.0
"""Seconds for a small write; a large one has a second more for each `_BYTES_A_SECOND`."""
_BYTES_A_SECOND: Final = 10 << 20
QUIET: Final = 60.0

log: Final = logging.getLogger("wetware.raft")


class Writer:
    """Does one write to the log after the other.

    Args:
        loop: the event loop of the member.
        done: called with a write that `write` did not do at once, and its error if it failed.
        name: the name of the thread.
        in_memory: whether the store does no I/O.

    Attributes:
        busy: whether a write is under way.
    """

    def __init__(
        self,
        loop: asyncio.AbstractEventLoop,
        done: Callable[[WriteJob, Exception | None], None],
        name: str,
        *,
        in_memory: bool,
    ) -> None:
        self._loop = loop
        self._done = done
        self._latency = WriteLatency()
        self._thread: LogThread | None = None
        self.busy = False
        self._overdue: asyncio.TimerHandle | None = None
        self._told = -math.inf
        if _THREADS and not in_memory:
            from wetware.raft.node.log_thread import LogThread  # there are no threads in guests

            self._thread = LogThread(loop, self._thread_has_written, name)

    def write(self, job: WriteJob) -> bool:
        """Do a write; False where the thread does it.

        Raises:
            DiskError, CorruptLogError, LogLockedError: the member cannot go on.
        """
        if self._thread is None:
            job.run()
            return True
        if self._latency.here(job.size):
            began = time.perf_counter()
            job.run()
            seconds = time.perf_counter() - began
            self._latency.took(seconds)
            if seconds > SLOW:
                self._tell_slow(SLOW)
            return True
        self.busy = True
        if job.size < math.inf:
            seconds = SLOW + job.size // _BYTES_A_SECOND
            self._overdue = self._loop.call_later(seconds, self._tell_slow, seconds)
        self._thread.submit(job)
        return False

    def _tell_slow(self, seconds: float) -> None:
        if (now := self._loop.time()) - self._told >= QUIET:
            self._told = now
            log.warning(
                "the disk is slow: a write to the Raft log takes more than %g s. Nothing is lost, but "
                "changes wait for it: look what else uses the disk, or move the data to a faster one",
                seconds,
            )

    def _thread_has_written(self, job: WriteJob, seconds: float, error: Exception | None) -> None:
        self._latency.took(seconds)
        if self._overdue is not None:
            self._overdue.cancel()
        self.busy = False
        self._done(job, error)

    def close(self) -> None:
        """Wait for the thread's last write."""
        if self._overdue is not None:
            self._overdue.cancel()
        if self._thread is not None:
            self._thread.close()
