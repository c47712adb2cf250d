"""Schedules, which add a job to their queue at fixed intervals or by a cron expression. No I/O.

    work/ACCOUNT/NAME/every/KEY     a schedule, due at its next run time

A schedule is a task that finishes with its claim: the node writes the job and the next run time in one
transaction. So each run time adds exactly one job, however many nodes there are. Invariants:

1. Of the run times that were missed while no node was up, only the last one adds a job.
2. Cron expressions follow the wall clock of their zone. A time that is skipped in spring runs right after the
   change, and a time that occurs twice in autumn runs once.

Tests: `tests/work/test_timetable.py`.
"""

from __future__ import annotations

import datetime as dt
import math
import re
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any, Final
from zoneinfo import ZoneInfo

from wetware.errors import LocalError
from wetware.work.core.records import Job, Task

if TYPE_CHECKING:
    from collections.abc import Iterator

__all__ = [
    "MIN_INTERVAL_SECONDS",
    "SCHEDULE_PREFIX",
    "Timetable",
    "normalize_cron_expression",
    "start_timetable",
]

SCHEDULE_PREFIX: Final = "every/"
MIN_INTERVAL_SECONDS: Final = 1.0
_CRON_ALIASES: Final = {
    "@hourly": "0 * * * *",
    "@daily": "0 0 * * *",
    "@midnight": "0 0 * * *",
    "@weekly": "0 0 * * 0",
    "@monthly": "0 0 1 * *",
    "@yearly": "0 0 1 1 *",
    "@annually": "0 0 1 1 *",
}


def normalize_cron_expression(line: str) -> str:
    """Rewrite a cron expression without aliases such as `@daily`, and weekday ranges that end in `sun`."""
    return _CRON_ALIASES.get(line.strip().lower()) or re.sub(
        r"(?<!sun)(?<!0)-sun\b", "-7", line, flags=re.IGNORECASE
    )


@dataclass(frozen=True, slots=True)
class Timetable(Task):
    """A schedule that adds a job to a queue at a fixed interval or according to a cron expression.

    Attributes:
        every: the interval in seconds; 0 if `cron` is set.
        cron: the cron expression.
        zone: the time zone of the cron expression, such as `Europe/Berlin`.
        item: the item of each job.
        skip_if_running: whether a run is skipped while the previous job has not finished.
        last: the run time of the previous job, as written in that job's key, if `skip_if_running` is set.
        group: the group of each job.
        paused: True if the schedule adds no jobs until it is resumed.
    """

    every: float = 0.0
    cron: str = ""
    zone: str = "UTC"
    item: Any = None
    skip_if_running: bool = False
    last: str = ""
    group: str = ""
    paused: bool = False

    def resumed(self, now: float) -> Timetable:
        """Return this schedule without its pause, and without the run times that have passed."""
        return replace(self, paused=False, due=self.due if self.due > now else self.next_run_after(now))

    def next_run_after(self, now: float) -> float:
        """Return the first scheduled time after `now`, in seconds since the epoch."""
        if self.every:
            return self.due + (math.floor((now - self.due) / self.every) + 1) * self.every
        # In the hour that is repeated in autumn, the next wall-clock time may have passed already.
        return next(time for time in self._cron_times(now) if time > now)

    def _latest_run_time(self, now: float) -> float:
        """Return the most recent scheduled run time between `self.due` and `now`."""
        if self.every:
            return self.due + math.floor((now - self.due) / self.every) * self.every
        earlier = self._cron_times(now + 1, reverse=True)
        # a run time after `now` would fire twice
        return max(next(time for time in earlier if time <= now), self.due)

    def _cron_times(self, now: float, *, reverse: bool = False) -> Iterator[float]:
        """Yield the times that match the cron expression, starting near `now`."""
        from cronsim import CronSim

        try:
            zone = dt.UTC if self.zone == "UTC" else ZoneInfo(self.zone)
        except KeyError, ValueError, OSError:
            raise LocalError(f"unknown time zone {self.zone!r}: use one such as Europe/Berlin") from None
        fields = self.cron.split()
        if len(fields) != 6 or any(each.startswith("*") for each in fields[1:3]):
            start = dt.datetime.fromtimestamp(now, zone)
            yield from (time.timestamp() for time in CronSim(self.cron, start, reverse=reverse))
            return
        # cronsim follows daylight saving time only in lines without seconds, so the seconds are added here.
        seconds = sorted(CronSim(self.cron, dt.datetime.fromtimestamp(now, zone)).seconds, reverse=reverse)
        start = dt.datetime.fromtimestamp(now if reverse else now - 60, zone)
        for minute in CronSim(" ".join(fields[1:]), start, reverse=reverse):
            yield from (minute.timestamp() + second for second in seconds)

    def keeping_next_run_of(self, before: Timetable) -> Timetable:
        """Return this schedule, with the progress of the schedule that it replaces (`before`) copied over.

        If both have the same interval, cron expression and time zone, the next run time is kept. A pause is
        always kept.
        """
        times = replace(self, paused=before.paused)
        if (self.every, self.cron, self.zone) != (before.every, before.cron, before.zone):
            return times
        return replace(times, due=before.due, begun=before.begun, last=before.last * self.skip_if_running)

    def fire(self, now: float) -> tuple[str, Job, Timetable]:
        """Trigger a schedule that is due.

        Return the scheduled time as text, the new job, and the updated schedule.
        """
        at = dt.datetime.fromtimestamp(self._latest_run_time(now), dt.UTC)
        label = at.isoformat(timespec="seconds").replace("+00:00", "Z")
        job = Job(item=self.item, priority=self.priority, group=self.group)
        last = label if self.skip_if_running else ""
        return label, job, replace(self, begun=self.begun + 1, due=self.next_run_after(now), last=last)


def start_timetable(times: Timetable, now: float) -> Timetable:
    """Return a new schedule with its first run time. Raises `LocalError` if it is invalid."""
    if bool(times.every) == bool(times.cron):
        raise LocalError(
            'a schedule needs either an interval or a cron expression: every="5m" or cron="0 3 * * *"'
        )
    if times.every:
        if not MIN_INTERVAL_SECONDS <= times.every < math.inf:
            raise LocalError(f"invalid interval of {times.every:g} s: use at least a second")
        return replace(times, due=now + times.every)
    from cronsim import CronSimError

    try:
        return replace(times, due=times.next_run_after(now))
    except CronSimError as error:
        raise LocalError(
            f"invalid cron expression {times.cron!r}: {error}; write minute, hour, day, month and "
            "weekday, as in '0 3 * * *'"
        ) from None
    except StopIteration:
        raise LocalError(f"the cron expression {times.cron!r} never matches") from None
