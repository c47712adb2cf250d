"""Runs schedules. The transaction that claims a schedule also adds its job."""

from __future__ import annotations

import logging
import time
from dataclasses import replace
from typing import TYPE_CHECKING, ClassVar

from wetware.errors import LimitError
from wetware.kv.core.transaction import Space
from wetware.work.core.records import ATTEMPT_HISTORY_PREFIX, JOB_PREFIX, AttemptHistory
from wetware.work.core.schedule import QueueLimits
from wetware.work.core.timetable import SCHEDULE_PREFIX, Timetable
from wetware.work.node.task_runner import Claim, TaskRunner

if TYPE_CHECKING:
    from wetware.work.core.records import RecordKey
    from wetware.work.core.schedule import ClaimCandidate
    from wetware.work.node.claimer import Claimer

__all__ = ["ScheduleRunner"]

MAX_TIMERS_PER_CLAIM = 32

_log = logging.getLogger("wetware.jobs")


class ScheduleRunner(TaskRunner[Timetable]):
    """Adds a job to a queue whenever one of the queue's schedules is due."""

    kind: ClassVar[str] = SCHEDULE_PREFIX
    record: ClassVar[type[Timetable]] = Timetable
    claim_space: ClassVar[Space] = Space.NEW_DATA  # the claim adds a job

    def __init__(self, claimer: Claimer) -> None:
        super().__init__(claimer, MAX_TIMERS_PER_CLAIM)

    def on_task(self, place: RecordKey, task: Timetable | None, version: int) -> None:
        task = None if task is None or task.paused else task
        if task is not None and not self.schedule.has_queue_limits(place.queue):
            self.schedule.set_queue_limits(place.queue, QueueLimits())
        super().on_task(place, task, version)

    async def run_task(self, place: RecordKey, task: Timetable, version: int) -> None:
        """Do nothing, because schedules are never assigned to a node."""

    async def fail_after_last_attempt(self, choice: ClaimCandidate, task: Timetable) -> None:
        """Do nothing: a schedule has no limit on its attempts."""

    async def prepare_claim(self, place: RecordKey, task: Timetable) -> Claim:
        if task.skip_if_running and task.last:
            previous = place._replace(kind=JOB_PREFIX, key=f"{place.key} {task.last}")
            if await self.claimer.read_record(str(previous)) is not None:
                _log.info("the schedule %s skips a run: its previous job has not ended", place.key)
                return Claim({str(place): replace(task, due=task.next_run_after(time.time())).content()}, [])
        run_time, job, then = task.fire(time.time())
        added = place._replace(kind=JOB_PREFIX, key=f"{place.key} {run_time}")
        # Its key has the time, so a run that a restored schedule repeats can keep its idempotency keys.
        runs = AttemptHistory(instance="scheduled")
        put = {str(added): job.content(), added.sibling(ATTEMPT_HISTORY_PREFIX): runs.content()}
        try:
            await self.claimer.quota.admit(place.account, put, promptly=True)
        except LimitError as error:
            _log.warning("the schedule %s adds no job for %s: %s", place.key, run_time, error)
            put = {}
        return Claim({str(place): then.content(), **put}, [])
