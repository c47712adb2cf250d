"""Pauses and resumes a queue or one of its schedules.

A pause is a field of the queue's or the schedule's own record. A node sees changes in order: if its claim
was committed after the pause, it releases the job.

Tests: `tests/work/test_paused_queues.py` and `test_limits_simulation.py`.
"""

from __future__ import annotations

import time
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

from wetware.base.versions import TooNewError
from wetware.errors import LocalError
from wetware.kv.client import Store
from wetware.work.core.records import (
    JOB_PREFIX,
    PAUSED_REASON,
    PROGRAM_KEY,
    QUEUE_CONFIG_KEY,
    QueueConfig,
    ignoring_damage,
)
from wetware.work.core.replicas import SERVICE_KEY
from wetware.work.core.timetable import SCHEDULE_PREFIX, Timetable
from wetware.work.core.waiting import WaitingReason
from wetware.work.job_checks import check_key
from wetware.work.queue_records import QueueRecords
from wetware.work.stored_spec import referenced_blobs

if TYPE_CHECKING:
    from collections.abc import Mapping

    from wetware.kv.core.transaction import Item

__all__ = ["PausableQueue", "is_paused"]


def is_paused(records: Mapping[str, Item]) -> bool:
    """Return whether a queue is paused, given the records of its program by key."""
    if item := records.get(QUEUE_CONFIG_KEY) or records.get(PROGRAM_KEY):
        with ignoring_damage():
            return QueueConfig.read(item.value).paused
    return False


class PausableQueue(QueueRecords):
    """The part of `Jobs` that pauses and resumes."""

    async def pause(self, *, schedule: str | None = None) -> bool:
        """Start no more jobs until `resume`. Running jobs finish, and jobs can still be added.

        Args:
            schedule: pause only the schedule with this key, which then adds no jobs.

        Returns:
            False if it was already paused.

        Raises:
            LocalError: the queue has no program, or there is no such schedule.
        """
        if schedule is None:
            return await self._set_queue_paused(paused=True)
        return await self._set_schedule_paused(schedule, paused=True)

    async def resume(self, *, schedule: str | None = None) -> bool:
        """Undo `pause`, and return False if there was no pause. A schedule skips the runs that it missed."""
        if schedule is None:
            return await self._set_queue_paused(paused=False)
        return await self._set_schedule_paused(schedule, paused=False)

    async def is_paused(self) -> bool:
        """Return whether the queue is paused. Each of the `schedules` has its own attribute `paused`."""
        try:
            return is_paused(await self._get(QUEUE_CONFIG_KEY, PROGRAM_KEY))
        except TooNewError as error:  # one queue must not fail a listing
            self.warn(str(error))
            return False

    async def waiting(self) -> list[WaitingReason]:
        """Return why this queue's jobs or schedules do not start: a pause, and what nodes have reported."""
        pause = [WaitingReason(JOB_PREFIX, "", PAUSED_REASON)] if await self.is_paused() else []
        return pause + await super().waiting()

    async def _set_queue_paused(self, *, paused: bool) -> bool:
        while before := await self._get(QUEUE_CONFIG_KEY, PROGRAM_KEY):
            config = QueueConfig.read((before.get(QUEUE_CONFIG_KEY) or before[PROGRAM_KEY]).value)
            if config.paused == paused:
                return False
            # Resuming shrinks the record under the same key, so it works however full the store is.
            if await self._replace_config(before, replace(config, paused=paused), PROGRAM_KEY):
                return True
        raise LocalError(
            f"cannot {'pause' if paused else 'resume'} {self.name!r}, which is not a job queue with a "
            "program: check the name, or set a program with `use`"
        )

    async def _replace_config(self, before: Mapping[str, Item], config: QueueConfig, kind: str = "") -> bool:
        """Store the queue's program and settings. Return False if their records are no longer `before`."""
        kind = kind or config.kind
        versions = {
            key: before[key].version if key in before else 0 for key in (QUEUE_CONFIG_KEY, PROGRAM_KEY)
        }
        outcome = await self._send_request(
            partial(
                Store.commit,
                expect={SERVICE_KEY: 0, **versions},
                put={kind: config.content()},
                delete=[key for key in versions if key != kind],
                blobs=[*filter(None, [config.blob]), *referenced_blobs(config.spec)],
            )
        )
        if any(item.key == SERVICE_KEY for item in outcome.found):
            raise LocalError(f"{self.name!r} is the name of a service: choose another name for the queue")
        return bool(outcome)

    async def _set_schedule_paused(self, key: str, *, paused: bool) -> bool:
        check_key(self.name, key)
        at = f"{SCHEDULE_PREFIX}{key}"
        while item := (await self._get(at)).get(at):
            times = Timetable.read(item.value)
            if times.paused == paused:
                return False
            times = replace(times, paused=True) if paused else times.resumed(time.time())
            change = partial(Store.commit, expect={at: item.version}, put={at: times.content()})
            if await self._send_request(change):
                return True
        raise LocalError(f"the queue {self.name!r} has no schedule {key!r}: check the key")
