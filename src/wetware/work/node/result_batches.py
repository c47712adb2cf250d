"""Briefly delays storing the results of short jobs, so that one Raft log write covers several results.

Each write costs a disk sync, a round of Raft messages and a wakeup of every watcher, however small it is.
Results that are released together, and the claim that refills their slots, are proposed in the same event
loop iteration, so Raft commits them with one write. Invariants:

1. Each result remains a transaction of its own. So one job's conflict cannot fail another job, and each
   result has its own version, which `Jobs.results` uses as a cursor.
2. A result waits only while other jobs are running and more are ready to start, and at most
   `MAX_DELAY_SECONDS`.
3. A batch is released when it has half of the node's jobs, so that the other half keeps the CPUs busy.

Tests: `tests/work/test_job_rules.py`.
"""

from __future__ import annotations

import asyncio
from typing import Final

__all__ = ["ResultBatches"]

MAX_DELAY_SECONDS: Final = 0.01
MIN_BATCH_JOBS: Final = 4
"""The size below which the cost of a write outweighs the time for which CPUs would be idle."""


class ResultBatches:
    """Gathers the jobs of one node that have ended and not yet written their results."""

    def __init__(self) -> None:
        self._waiting: list[asyncio.Future[None]] = []
        self._timer: asyncio.TimerHandle | None = None

    async def wait_for_batch(self, unwritten: int, *, backlog: bool) -> None:
        """Join the current batch, and return when it is time for the calling job to write its result.

        Args:
            unwritten: the number of this node's jobs that have not started to write a result, including this
                one and those that already wait here.
            backlog: whether more jobs are ready to start.
        """
        size = len(self._waiting) + 1
        if not backlog or size >= min(unwritten, max(MIN_BATCH_JOBS, unwritten / 2)):
            if self._waiting:
                self._release()
                await asyncio.sleep(0)  # the jobs that ended earlier write first
            return
        loop = asyncio.get_running_loop()
        self._timer = self._timer or loop.call_later(MAX_DELAY_SECONDS, self._release)
        self._waiting.append(released := loop.create_future())
        await released

    def _release(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
        waiting, self._waiting, self._timer = self._waiting, [], None
        for released in waiting:
            if not released.done():  # its job was cancelled
                released.set_result(None)
