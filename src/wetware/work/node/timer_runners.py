"""Runs timer tasks, which add a scheduled job or delete an expired result.

The transaction that claims a timer task also performs its action.
"""

from __future__ import annotations

import logging
import time
from dataclasses import replace
from typing import TYPE_CHECKING, ClassVar, TypeVar

from wetware.errors import LimitError
from wetware.kv.core.transaction import Space
from wetware.work.core.job_logs import LOGS_PREFIX
from wetware.work.core.records import (
    ATTEMPT_HISTORY_PREFIX,
    DONE_PREFIX,
    EXPIRY_PREFIX,
    JOB_PREFIX,
    AttemptHistory,
    Task,
    check_not_too_new,
)
from wetware.work.core.schedule import QueueLimits
from wetware.work.core.timetable import SCHEDULE_PREFIX, Timetable
from wetware.work.node.task_runner import Claim, TaskRunner

if TYPE_CHECKING:
    from wetware.work.core.records import RecordKey
    from wetware.work.core.schedule import ClaimCandidate
    from wetware.work.node.claimer import Claimer

__all__ = ["ExpiryRunner", "ScheduleRunner"]

T = TypeVar("T", bound=Task)

MAX_TIMERS_PER_CLAIM = 32

_log = logging.getLogger("wetware.jobs")


class _TimerRunner(TaskRunner[T]):
    def __init__(self, claimer: Claimer) -> None:
        super().__init__(claimer, MAX_TIMERS_PER_CLAIM)

    def on_task(self, place: RecordKey, task: T | None, version: int) -> None:
        if task is not None and not self.schedule.has_queue_limits(place.queue):
            self.schedule.set_queue_limits(place.queue, QueueLimits())
        super().on_task(place, task, version)

    async def run_task(self, place: RecordKey, task: T, version: int) -> None:
        """Do nothing, because timer tasks are never assigned to a node."""

    async def fail_after_last_attempt(self, choice: ClaimCandidate, task: T) -> None:
        """Do nothing: a timer has no limit on its attempts."""


class ScheduleRunner(_TimerRunner[Timetable]):
    """Adds a job to a queue whenever one of the queue's schedules is due."""

    kind: ClassVar[str] = SCHEDULE_PREFIX
    record: ClassVar[type[Timetable]] = Timetable
    claim_space: ClassVar[Space] = Space.NEW_DATA  # the claim adds a job

    def on_task(self, place: RecordKey, task: Timetable | None, version: int) -> None:
        super().on_task(place, None if task is None or task.paused else task, version)

    async def prepare_claim(self, place: RecordKey, task: Timetable) -> Claim:
        if task.skip_if_running and task.last:
            previous = place._replace(kind=JOB_PREFIX, key=f"{place.key} {task.last}")
            if await self.claimer.read_record(str(previous)) is not None:
                _log.info("the schedule %s skips a run: its previous job has not ended", place.key)
                return Claim({str(place): replace(task, due=task.next_run_after(time.time())).content()}, [])
        return await super().prepare_claim(place, task)

    def claim(self, place: RecordKey, task: Timetable) -> tuple[dict[str, bytes], list[str]]:
        run_time, job, then = task.fire(time.time())
        added = place._replace(kind=JOB_PREFIX, key=f"{place.key} {run_time}")
        # Its key has the time, so a run that a restored schedule repeats can keep its idempotency keys.
        runs = AttemptHistory(instance="scheduled")
        put = {str(added): job.content(), added.sibling(ATTEMPT_HISTORY_PREFIX): runs.content()}
        try:
            self.claimer.quota.admit(place.account, put)
        except LimitError as error:
            _log.warning("the schedule %s adds no job for %s: %s", place.key, run_time, error)
            put = {}
        return {str(place): then.content(), **put}, []


class ExpiryRunner(_TimerRunner[Task]):
    """Deletes expired results."""

    kind: ClassVar[str] = EXPIRY_PREFIX
    record: ClassVar[type[Task]] = Task

    def check_queue(self, queue: str) -> None:
        """Accept every queue, so that results expire even if their owner may no longer run work here."""

    async def check_task(self, place: RecordKey, task: Task) -> None:
        check_not_too_new(await self.claimer.read_record(place.sibling(DONE_PREFIX)))

    def claim(self, place: RecordKey, task: Task) -> tuple[dict[str, bytes], list[str]]:
        return {}, [
            str(place),
            *(place.sibling(kind) for kind in (DONE_PREFIX, ATTEMPT_HISTORY_PREFIX, LOGS_PREFIX)),
        ]
