"""Tracks the jobs that have given up their slots to wait for other work, and reports stalled queues."""

from __future__ import annotations

import logging
import time
from collections import defaultdict
from typing import TYPE_CHECKING, Final

from wetware.errors import LimitError
from wetware.work.core.records import JOB_PREFIX, WORK_PREFIX, RecordKey
from wetware.work.core.stalls import CAPACITY_DEADLOCK, LIMIT_DEADLOCK, SteadyReasons, waits_for_itself
from wetware.work.core.waiting import NO_FREE_SLOT, WaitingReason

if TYPE_CHECKING:
    from wetware.work.core.records import Job
    from wetware.work.node.task_runner import TaskRunner

__all__ = ["JobSlots"]

MAX_PARENTS_PER_SLOT: Final = 8
"""Bounds the jobs of one queue that wait for other queues, or a backlog of parents would fill the memory."""

_log: Final = logging.getLogger("wetware.jobs")


class JobSlots:
    """The use of one node's job slots.

    Attributes:
        waiting: the jobs that take no slot, each with the key prefixes of the queues that it waits for.
    """

    def __init__(self, runner: TaskRunner[Job], slots: int) -> None:
        self.waiting: dict[RecordKey, set[str]] = {}
        self._runner = runner
        self._slots = slots
        self._reasons = SteadyReasons()

    def set_awaited(self, job: RecordKey, names: frozenset[str]) -> None:
        """Record the queues that a job waits for. With none, it counts as having a slot again."""
        if names:
            self.waiting[job] = {f"{WORK_PREFIX}{job.account}/{name}/" for name in names}
            self._runner.wakeup.set()
        else:
            self.waiting.pop(job, None)

    def check_parents(self, queue: str) -> None:
        """Raise `LimitError` if so many jobs of a queue wait that no further one should start here."""
        allowed = MAX_PARENTS_PER_SLOT * self._slots
        if (
            len(self.waiting) >= allowed
            and sum(job.queue == queue for job in self.waiting) >= allowed
            and not waits_for_itself(queue, self._awaited_queues())  # its next job may be a child
        ):
            raise LimitError(f"{NO_FREE_SLOT}: {allowed} jobs of this queue already wait for other work")

    def _awaited_queues(self) -> dict[str, set[str]]:
        awaited = defaultdict[str, set[str]](set)
        for job, queues in self.waiting.items():
            awaited[job.queue] |= queues
        return awaited

    def report_stalls(self) -> None:
        """Store why ready jobs do not start. Call this about once a second."""
        claimer = self._runner.claimer
        for queue, reason in self._reasons.changes(self._current_reasons()).items():
            waiting = WaitingReason(JOB_PREFIX, claimer.name, reason, time.time()) if reason else None
            if waiting is not None and not waiting.is_routine:
                _log.warning("%s: %s", queue, reason)
            # A kind of its own keeps this record apart from that of a postponed queue.
            claimer.set_waiting_reason(RecordKey(queue, "slots"), waiting)

    def _current_reasons(self) -> dict[str, str]:
        runner, reasons = self._runner, {}
        if runner.free_slots <= 0:
            full = f"{NO_FREE_SLOT}: the node runs {self._slots} jobs at a time"
            reasons = dict.fromkeys(runner.schedule.ready_queues, full)
        active = {job.queue for job, _ in runner.running if job not in self.waiting}
        busy_accounts = {RecordKey(queue, "").account for queue in active}
        awaited = self._awaited_queues()
        for queue in set[str]().union(*awaited.values()) - active:
            if runner.schedule.is_at_concurrency_limit(queue) and waits_for_itself(queue, awaited):
                reasons[queue] = LIMIT_DEADLOCK
            elif RecordKey(queue, "").account not in busy_accounts and runner.lacks_capacity_for(queue):
                reasons[queue] = CAPACITY_DEADLOCK
        return reasons
