"""Performs a member's log writes: on the event loop while the disk is fast, otherwise in a thread.

Invariants:

1. There is one write at a time. `core.write_latency` decides where it runs.
2. An in-memory store is always written inline, as is any store on a platform without threads.
3. A write that takes longer than `SLOW_WRITE_SECONDS` is logged, even before it finishes, but at most once
   per `WARNING_INTERVAL_SECONDS`.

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

_HAS_THREADS: Final = sys.platform not in {"wasi", "emscripten"}
SLOW_WRITE_SECONDS: Final = 1.0
"""A small write counts as slow after this many seconds.

A large write gets one extra second for every `_MIN_BYTES_PER_SECOND` bytes.
"""
_MIN_BYTES_PER_SECOND: Final = 10 << 20
WARNING_INTERVAL_SECONDS: Final = 60.0

log: Final = logging.getLogger("wetware.raft")


class Writer:
    """Performs writes to the log, one at a time.

    Args:
        loop: the member's event loop.
        done: called with each write that ran in the thread, and its error or None.
        name: the name of the thread.
        in_memory: whether the store does no I/O.

    Attributes:
        busy: whether a write is in progress.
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
        self._slow_write_timer: asyncio.TimerHandle | None = None
        self._last_warning = -math.inf
        if _HAS_THREADS and not in_memory:
            from wetware.raft.node.log_thread import LogThread  # guests write inline

            self._thread = LogThread(loop, self._on_thread_write_done, name)

    def write(self, job: WriteJob) -> bool:
        """Perform a write job on the event loop and return True, or pass it to the thread and return False.

        Raises:
            DiskError, CorruptLogError, LogLockedError: the member cannot continue.
        """
        if self._thread is None:
            job.run()
            return True
        if self._latency.can_write_inline(job.size):
            began = time.perf_counter()
            job.run()
            seconds = time.perf_counter() - began
            self._latency.record_duration(seconds)
            if seconds > SLOW_WRITE_SECONDS:
                self._warn_slow_disk(SLOW_WRITE_SECONDS)
            return True
        self.busy = True
        if job.size < math.inf:
            seconds = SLOW_WRITE_SECONDS + job.size // _MIN_BYTES_PER_SECOND
            self._slow_write_timer = self._loop.call_later(seconds, self._warn_slow_disk, seconds)
        self._thread.submit(job)
        return False

    def _warn_slow_disk(self, seconds: float) -> None:
        if (now := self._loop.time()) - self._last_warning >= WARNING_INTERVAL_SECONDS:
            self._last_warning = now
            log.warning(
                "the disk is slow: a write to the Raft log takes more than %g s. Nothing is lost, but "
                "changes wait for it: check what else uses the disk, or move the data to a faster one",
                seconds,
            )

    def _on_thread_write_done(self, job: WriteJob, seconds: float, error: Exception | None) -> None:
        self._latency.record_duration(seconds)
        if self._slow_write_timer is not None:
            self._slow_write_timer.cancel()
        self.busy = False
        self._done(job, error)

    def close(self) -> None:
        """Wait for the thread's last write."""
        if self._slow_write_timer is not None:
            self._slow_write_timer.cancel()
        if self._thread is not None:
            self._thread.close()
