"""The run times of schedules."""

import datetime as dt

import pytest

from wetware.errors import LocalError
from wetware.work.core.timetable import Timetable, normalize_cron_expression, start_timetable


def at(text):
    return dt.datetime.fromisoformat(text).timestamp()


def taken(times, until):
    """Return the jobs that a schedule adds if no run time is missed."""
    found = []
    while times.due <= at(until):
        label, job, times = times.fire(times.due)
        found.append((label, job.item))
    return found


def test_each_scheduled_time_adds_one_job():
    times = start_timetable(Timetable(every=300.0, item="x"), at("2026-01-01T00:00:01Z"))
    assert taken(times, "2026-01-01T00:11Z") == [("2026-01-01T00:05:01Z", "x"), ("2026-01-01T00:10:01Z", "x")]
    times = start_timetable(Timetable(cron="30 3 * * mon"), at("2026-01-01T00:00Z"))
    assert [label for label, _ in taken(times, "2026-01-12T04:00Z")] == [
        "2026-01-05T03:30:00Z",
        "2026-01-12T03:30:00Z",
    ]


@pytest.mark.parametrize("times", [Timetable(every=60.0), Timetable(cron="* * * * *")])
def test_only_the_last_missed_scheduled_time_adds_a_job(times):
    times = start_timetable(times, at("2026-01-01T00:00Z"))
    label, _, times = times.fire(at("2026-03-01T12:00:30Z"))
    assert (label, times.due) == ("2026-03-01T12:00:00Z", at("2026-03-01T12:01Z"))


@pytest.mark.parametrize("line", ["30 2 * * *", "0 30 2 * * *"])
def test_cron_fires_once_across_daylight_saving_changes(line):
    """In Berlin, 2026-03-29 has no 2:30, and 2026-10-25 has it twice."""
    times = Timetable(cron=line, zone="Europe/Berlin")
    spring = taken(start_timetable(times, at("2026-03-28T00:00Z")), "2026-03-30T12:00Z")
    assert [label for label, _ in spring] == [
        "2026-03-28T01:30:00Z",
        "2026-03-29T01:00:00Z",
        "2026-03-30T00:30:00Z",
    ]
    autumn = taken(start_timetable(times, at("2026-10-24T12:00Z")), "2026-10-26T12:00Z")
    assert len(autumn) == 2
    in_the_repeated_hour = start_timetable(times, at("2026-10-25T01:10Z"))
    assert in_the_repeated_hour.due == at("2026-10-26T01:30Z")


def test_aliases_and_weekend_ranges_become_standard_cron_expressions():
    lines = [normalize_cron_expression(each) for each in ("@Daily", "0 9 * * sat-sun", "0 9 * * sun-sun")]
    assert lines == ["0 0 * * *", "0 9 * * sat-7", "0 9 * * sun-sun"]


@pytest.mark.parametrize(
    ("times", "why"),
    [
        (Timetable(), "every="),
        (Timetable(every=5.0, cron="* * * * *"), "every="),
        (Timetable(every=0.1), "a second"),
        (Timetable(cron="daily"), "invalid cron expression"),
        (Timetable(cron="0 0 * * *", zone="Mars/Olympus"), "time zone"),
        (Timetable(cron="0 0 31 2 *"), "invalid cron expression"),
    ],
)
def test_invalid_schedule_is_rejected(times, why):
    with pytest.raises(LocalError, match=why):
        start_timetable(times, 0.0)
