"""Schedules, each of which adds a job to its queue at every time that it names. No I/O.

    work/ACCOUNT/NAME/every/KEY     a schedule, due at its next time

A schedule is a task that takes no time: whoever claims it writes the job, and the next time, in the same
transaction. So each time has one job, whichever nodes are there.

Rules that hold here:

1. Of the times that have passed while no node was there, the last one alone gets a job (test_missed_times).
2. Cron lines follow the clock of their zone: a time that it skips in spring comes right after, and one that
   it has twice in autumn comes once (test_clock_changes).

The named tests are in `tests/work/test_timetable.py`.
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

__all__ = ["EVERY", "SHORTEST", "Times", "begin", "standard_cron"]

EVERY: Final = "every/"
SHORTEST: Final = 1.0
"""The fewest seconds between two times."""
_ALIASES: Final = {
    "@hourly": "0 * * * *",
    "@daily": "0 0 * * *",
    "@midnight": "0 0 * * *",
    "@weekly": "0 0 * * 0",
    "@monthly": "0 0 1 * *",
    "@yearly": "0 0 1 1 *",
    "@annually": "0 0 1 1 *",
}


def standard_cron(line: str) -> str:
    """Return a cron line without aliases and without ranges that end on `sun`, which older nodes reject."""
    return _ALIASES.get(line.strip().lower()) or re.sub(
        r"(?<!sun)(?<!0)-sun\b", "-7", line, flags=re.IGNORECASE
    )


@dataclass(frozen=True, slots=True)
class Times(Task):
    """A schedule.

    Attributes:
        every: the seconds between two times; 0 for a cron line.
        cron: the cron line.
        zone: the time zone of the cron line, such as `Europe/Berlin`.
        item: what each job is given.
        skip_if_running: whether a time is skipped while the previous job has not ended.
        last: the time in the key of the previous job, if `skip_if_running` is set.
    """

    every: float = 0.0
    cron: str = ""
    zone: str = "UTC"
    item: Any = None
    skip_if_running: bool = False
    last: str = ""

    def after(self, now: float) -> float:
        """The first time after `now`, in seconds from the epoch."""
        if self.every:
            return self.due + (math.floor((now - self.due) / self.every) + 1) * self.every
        # In the hour that is repeated in autumn, the next wall-clock time may have passed already.
        return next(time for time in self._times(now) if time > now)

    def _until(self, now: float) -> float:
        """The last time that is not after `now`, from the one that is due on."""
        if self.every:
            return self.due + math.floor((now - self.due) / self.every) * self.every
        earlier = self._times(now + 1, reverse=True)
        return max(next(time for time in earlier if time <= now), self.due)  # a later one would come twice

    def _times(self, now: float, *, reverse: bool = False) -> Iterator[float]:
        """Yield the times of the cron line, from about `now` on."""
        from cronsim import CronSim

        try:
            zone = dt.UTC if self.zone == "UTC" else ZoneInfo(self.zone)
        except (KeyError, ValueError, OSError):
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

    def continuing(self, before: Times) -> Times:
        """Return this schedule with the next time of the one it replaces, if their times are the same."""
        if (self.every, self.cron, self.zone) != (before.every, before.cron, before.zone):
            return self
        return replace(self, due=before.due, begun=before.begun, last=before.last * self.skip_if_running)

    def take(self, now: float) -> tuple[str, Job, Times]:
        """The outcome of a schedule that is due: the time of a job as text, the job, and the schedule."""
        at = dt.datetime.fromtimestamp(self._until(now), dt.UTC)
        told = at.isoformat(timespec="seconds").replace("+00:00", "Z")
        job = Job(item=self.item, priority=self.priority)
        last = told if self.skip_if_running else ""
        return told, job, replace(self, begun=self.begun + 1, due=self.after(now), last=last)


def begin(times: Times, now: float) -> Times:
    """A new schedule with its first time. Raises `LocalError` where it names none."""
    if bool(times.every) == bool(times.cron):
        raise LocalError(
            'a schedule has a time between two jobs, or a cron line: every="5m", cron="0 3 * * *"'
        )
    if times.every:
        if not SHORTEST <= times.every < math.inf:
            raise LocalError(f"between two times of a schedule is at least a second, not {times.every:g}")
        return replace(times, due=now + times.every)
    from cronsim import CronSimError

    try:
        return replace(times, due=times.after(now))
    except CronSimError as error:
        raise LocalError(
            f"{times.cron!r} is no cron line: {error}; write minute, hour, day, month and weekday, as in "
            "'0 3 * * *'"
        ) from None
    except StopIteration:
        raise LocalError(f"{times.cron!r} names no time that ever comes") from None
