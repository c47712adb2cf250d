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
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any, Final
from zoneinfo import ZoneInfo

from wetware.errors import LocalError
from wetware.work.core.records import Job, Task

if TYPE_CHECKING:
    from cronsim import CronSim

__all__ = ["EVERY", "SHORTEST", "Times", "begin"]

EVERY: Final = "every/"
SHORTEST: Final = 1.0
"""The fewest seconds between two times."""


@dataclass(frozen=True, slots=True)
class Times(Task):
    """A schedule.

    Attributes:
        every: the seconds between two times; 0 for a cron line.
        cron: the cron line.
        zone: the time zone of the cron line, such as `Europe/Berlin`.
        item: what each job is given.
    """

    every: float = 0.0
    cron: str = ""
    zone: str = "UTC"
    item: Any = None

    def after(self, now: float) -> float:
        """The first time after `now`, in seconds from the epoch."""
        if self.every:
            return self.due + (math.floor((now - self.due) / self.every) + 1) * self.every
        return next(self._line(now)).timestamp()

    def _until(self, now: float) -> float:
        """The last time that is not after `now`, from the one that is due on."""
        if self.every:
            return self.due + math.floor((now - self.due) / self.every) * self.every
        earlier = (time.timestamp() for time in self._line(now + 1, reverse=True))
        return max(next(time for time in earlier if time <= now), self.due)  # a later one would come twice

    def _line(self, now: float, *, reverse: bool = False) -> CronSim:
        from cronsim import CronSim

        return CronSim(self.cron, dt.datetime.fromtimestamp(now, ZoneInfo(self.zone)), reverse=reverse)

    def take(self, now: float) -> tuple[str, Job, Times]:
        """The outcome of a schedule that is due: the time of a job as text, the job, and the schedule."""
        at = dt.datetime.fromtimestamp(self._until(now), dt.UTC)
        told = at.isoformat(timespec="seconds").replace("+00:00", "Z")
        job = Job(item=self.item, priority=self.priority)
        return told, job, replace(self, begun=self.begun + 1, due=self.after(now))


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
    except (KeyError, ValueError, OSError):
        raise LocalError(f"there is no time zone {times.zone!r}: write one such as Europe/Berlin") from None
    except StopIteration:
        raise LocalError(f"{times.cron!r} names no time that ever comes") from None
