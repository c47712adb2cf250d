"""The index of work records, and the problems, metrics and lists that are derived from it."""

import asyncio
import gc
import json
import math
import sys
from dataclasses import replace
from unittest.mock import AsyncMock

import pytest

from wetware.base.values import plain_data
from wetware.errors import LocalError
from wetware.kv.core.transaction import Event
from wetware.process.reasons import Exited, Killed, Limit
from wetware.work.core.functions import Function, FunctionOutcome
from wetware.work.core.records import AttemptHistory, Job, QueueConfig
from wetware.work.core.replicas import Replica, Run, Service, Version
from wetware.work.core.timetable import Timetable
from wetware.work.core.waiting import WaitingReason
from wetware.work.monitor import follower
from wetware.work.monitor.index import Counters, WorkIndex
from wetware.work.monitor.problems import find_problems
from wetware.work.monitor.reports import PAGE_SIZE, Query, list_page, overview, work_metrics
from wetware.work.results import pack

NOW = 1_800_000_000.0
DONE = pack(Exited(0), None, begun=1, seconds=0.3)
FAILED = pack(Exited(1), None, begun=2, stderr=b"Traceback\nKeyError: 'price'\n")


class Records:
    def __init__(self):
        self.index, self.version = WorkIndex(), 0
        self.index.finish_loading(Counters())
        self.index.apply("holder/7", b"anna", 0, NOW)

    def put(self, key, record, now=NOW, account="ada"):
        self.version += 1
        value = record.content() if hasattr(record, "content") else record
        self.index.apply(f"work/{account}/{key}", value, self.version, now)

    def problems(self, now=NOW):
        return {each.kind: each for each in find_problems(self.index, "ada", now)}

    def metric(self, name, now=NOW):
        return next(each.value for each in work_metrics(self.index, now) if each.name == f"cluster_{name}")

    def names(self, kind="jobs", **query):
        return [row["name"] for row in list_page(self.index, Query(kind, "ada", "q", **query), NOW)["rows"]]


@pytest.fixture
def records():
    return Records()


@pytest.mark.parametrize("order", [1, -1], ids=["write first", "delete first"])
def test_job_that_fails_and_is_retried_is_counted_only_once_in_the_metrics(records, order):
    records.put("q/use", QueueConfig("1"))
    records.put("q/job/a", Job(holder=7, begun=1))
    for change in [("q/done/a", FAILED), ("q/job/a", None)][::order]:
        records.put(*change)
    assert records.metric("jobs") == {"waiting": 0, "running": 0, "done": 0, "failed": 1, "cancelled": 0}
    problem = records.problems()["failed_jobs"]
    assert (problem.detail, problem.target) == ("a: KeyError: 'price'", ("job", "ada", "q", "a"))
    for change in [("q/job/a", Job()), ("q/done/a", None)][::order]:
        records.put(*change)
    assert (records.names(state="waiting"), records.problems()) == (["a"], {})
    assert records.metric("jobs_finished_total")["failed"] == 1


def test_pauses_are_listed_and_raise_no_alerts(records):
    later = NOW + 86400
    records.put("q/program", QueueConfig("1", paused=True))
    records.put("q/job/a", Job())
    records.put("q/every/beat", Timetable(due=NOW, every=60, paused=True))
    assert (records.problems(later), records.metric("oldest_waiting_job_age_seconds", later)) == ({}, 0)
    for kind in ("queues", "schedules"):
        assert list_page(records.index, Query(kind, "ada"), later)["rows"][0]["paused"]
    page = list_page(records.index, Query("jobs", "ada", "q"), later)
    assert page["paused"]
    assert "paused" in page["rows"][0]["detail"]
    records.put("q/program", QueueConfig("1", at_once=1), later)
    records.put("q/every/beat", Timetable(due=later + 60, every=60), later)
    assert (records.problems(later), records.metric("schedule_runs_missed_total")) == ({}, 0)
    assert "blocked" in records.problems(later + 1000)


def test_cancelled_job_is_not_reported_as_a_problem(records):
    records.put("q/done/a", pack(Killed(), None, begun=0))
    assert (records.problems(), records.metric("jobs")["cancelled"]) == ({}, 1)


def test_job_that_hits_a_limit_is_reported_with_the_limit_instead_of_its_output(records):
    records.put("q/done/a", pack(Limit("deadline", 30, 30), None, begun=1, stderr=b"step 3"))
    assert str(Limit("deadline", 30, 30)) in records.problems()["failed_jobs"].detail


def test_job_results_that_existed_at_startup_are_not_counted_in_the_metrics():
    index = WorkIndex()
    index.apply("work/ada/q/done/a", FAILED, 1, NOW)
    index.finish_loading(Counters())
    assert index.counters.jobs["failed"] == 0


def test_age_of_a_delayed_job_starts_when_it_is_due(records):
    records.put("q/job/a", Job(due=NOW + 100))
    assert [records.metric("oldest_waiting_job_age_seconds", NOW + at) for at in (50, 130)] == [0, 30]
    assert not records.problems()
    assert "has no program" in records.problems(NOW + 101)["blocked"].detail


def test_job_refused_by_one_node_is_a_problem_only_while_no_job_of_its_queue_is_running(records):
    records.put("q/use", QueueConfig("1"))
    records.put("q/job/a", Job())
    records.put("q/waiting/boris/1", WaitingReason("job/", "boris", "too much memory", NOW - 60))
    assert records.problems()["blocked"][2:5] == (
        "node boris: too much memory",
        ("job", "ada", "q", "a"),
        NOW - 60,
    )
    records.put("q/job/b", Job(holder=7, begun=1))
    assert not records.problems()


def test_queue_is_reported_as_blocked_if_a_job_waits_for_long_without_a_recorded_reason(records):
    records.put("q/use", QueueConfig("1"))
    records.put("q/job/a", Job())
    assert (list(records.problems(NOW + 800)), list(records.problems(NOW + 1000))) == ([], ["blocked"])


def test_crash_loop_is_still_reported_while_the_replica_is_briefly_ready(records):
    records.put("api/service", Service())
    for exits in range(3):
        records.put("api/copy/0", Replica(holder=7, ends=exits))
        records.put(
            "api/copy/0", Replica(ends=exits + 1, why="exited with code 1", said="no database\n", due=NOW)
        )
    assert records.metric("replica_restarts_total") == 3
    assert records.problems()["crash_loop"].detail.endswith("exited with code 1: no database")
    records.put("api/copy/0", Replica(holder=7, ready=True, ends=3, why="exited with code 1"))
    assert (list(records.problems(NOW + 5)), list(records.problems(NOW + 200))) == (["crash_loop"], [])


def test_replica_on_a_lost_node_is_not_ready(records):
    records.put("api/service", Service())
    records.put("api/version/1", Version(where=["gpu=yes"]))
    records.put("api/copy/0", Replica(holder=7, ready=True))
    assert (records.metric("replicas_ready"), records.problems()) == (1, {})
    records.index.apply("holder/7", None, 9, NOW)
    assert (records.metric("replicas_ready"), records.metric("replicas_desired")) == (0, 1)
    assert "gpu=yes" in records.problems()["unavailable"].detail


def test_stopping_replica_is_not_ready(records):
    records.put("api/service", Service())
    records.put("api/copy/0", Replica(holder=7, ready=True, fence=5))
    records.put("api/worker/0/4", Run(stopping="an earlier run"))
    records.put("api/worker/0/5", Run())
    assert records.metric("replicas_ready") == 1
    records.put("api/worker/0/5", Run(stopping="its node is shutting down"))
    assert records.metric("replicas_ready") == 0


def test_approval_request_for_an_unknown_account_is_reported_with_a_warning(records):
    asks = {"1": ["adda", "Refund?", NOW], "2": ["bob", "Colour?", NOW]}
    warning = "node anna knows no account 'adda' that may answer this function"
    records.put("functions/function/f", Function(turn=1, due=math.inf, asks=asks, warnings=[warning]))
    assert [(each.title, each.detail) for each in find_problems(records.index, "ada", NOW)] == [
        ("1 approval request for adda, who is unknown or may not answer", warning),
        ("1 approval request for bob", "Colour?"),
    ]


def test_approval_is_open_until_it_has_an_answer(records):
    asks = {"1": ["bob", "Refund?", NOW - 90], "2": ["", "a webhook", NOW - 500]}
    records.put("functions/function/f", Function(turn=1, due=math.inf, asks=asks, lines=["line 3"]))
    assert (records.metric("approvals_open"), records.metric("oldest_approval_age_seconds")) == (1, 90)
    assert records.metric("functions")["suspended"] == 1
    assert records.problems()["approval"].title == "1 approval request for bob"
    records.put("functions/answer/f/1", b"true")
    assert not records.problems()
    records.put("functions/ended/f", FunctionOutcome(FAILED, NOW))
    records.put("functions/function/f", None)
    assert list(records.problems()) == ["failed_functions"]


@pytest.mark.parametrize("schedule", [Timetable(every=60, due=NOW), Timetable(cron="* * * * *", due=NOW)])
def test_schedule_counts_its_missed_runs(records, schedule):
    records.put("q/every/s", schedule)
    assert "overdue_schedule" in records.problems(NOW + 100)
    for now, missed in ((NOW + 1, 0), (NOW + 200, 2)):
        stamp, job, schedule = schedule.fire(now)
        records.put("q/every/s", schedule)
        records.put(f"q/job/s {stamp}", job)
        assert records.metric("schedule_runs_missed_total") == missed
    records.put("q/every/s", replace(schedule, every=3600, cron="", due=NOW + 4000))
    records.put("q/job/sx 2027-01-01T00:00:00Z", Job())
    assert records.metric("schedule_runs_missed_total") == 2
    assert list_page(records.index, Query("schedules", "ada"), NOW)["rows"][0]["last"]["name"] == f"s {stamp}"
    assert len(records.names("runs", search="s")) == 2


def test_jobs_are_filtered_and_paged_newest_first(records):
    for number in range(60):
        records.put(f"q/done/Job{number}", FAILED if number % 2 else DONE)
    assert records.names() == [f"Job{number}" for number in range(59, 59 - PAGE_SIZE, -1)]
    assert records.names(state="failed", offset=PAGE_SIZE) == ["Job9", "Job7", "Job5", "Job3", "Job1"]
    assert records.names(state="done", search="job5") == [f"Job{number}" for number in range(58, 49, -2)]
    assert records.names(offset=1000) == records.names(state="no such state") == []
    with pytest.raises(LocalError, match="unknown kind of record"):
        records.names("cars")


def test_account_is_dropped_from_the_index_when_its_last_record_is_removed(records):
    keys = {
        "q/use": QueueConfig("1"),
        "q/done/a": DONE,
        "q/runs/a": AttemptHistory(),
        "s/service": Service(),
        "q/turn": b"",
    }
    for value in (keys, dict.fromkeys(keys)):
        for key, record in value.items():
            records.put(key, record)
    assert records.index.accounts == {}


ODD = [
    b"\xff",
    b"[]",
    *(
        plain_data.encode({"form": 1, **fields}, large_numbers=True)
        for fields in (
            {"due": math.nan},
            {"due": 10**400},
            {"since": 10**400, "task": "job/"},
            {"copies": 10**400},
            {"every": math.inf, "due": -math.inf},
            {"turn": 1, "asks": {"1": ["bob", "?", 10**400]}},
            {"begun": 1, "attempts": [[1, None, "x", math.nan, 5]]},
            {"new_field": 1},
        )
    ),
]


@pytest.mark.parametrize("value", ODD)
def test_damaged_records_do_not_break_reports(records, value):
    records.put("q/done/a", FAILED, account="bob")
    for kind in ("use", "job/a", "runs/b", "done/b", "every/s", "waiting/n/1", "service", "copy/0", "copy/x"):
        records.put(f"q/{kind}", value)
        records.put(f"q/{kind}", value)
    for kind in ("function/f", "ended/g"):
        records.put(f"functions/{kind}", value)
    reports = [overview(records.index, None, NOW)]
    kinds = ("queues", "jobs", "services", "functions", "schedules", "problems")
    reports += [list_page(records.index, Query(kind, None, "q"), NOW) for kind in kinds]
    json.dumps(reports, allow_nan=False)
    assert any(row["account"] == "bob" for row in reports[0]["rows"])
    for metric in work_metrics(records.index, NOW):
        assert not isinstance(metric.value, int | float) or math.isfinite(metric.value), metric.name


def test_cost_of_a_refresh_does_not_depend_on_the_number_of_jobs():
    def calls(jobs):
        records, events = Records(), []
        for number in range(jobs):
            records.put(f"q/job/{number}", Job())
            records.put(f"q/done/x{number}", FAILED)
        gc.disable()  # a collection would add the finalizers of other tests' objects to the count
        sys.setprofile(lambda *_: events.append(None))
        try:
            overview(records.index, None, NOW)
            work_metrics(records.index, NOW)
            records.names(state="failed")
        finally:
            sys.setprofile(None)
            gc.enable()
        return len(events)

    assert calls(900) == calls(30)


async def test_job_that_ends_during_the_load_keeps_its_last_attempt(records, monkeypatch):
    runs = AttemptHistory([[2, "anna", 1.0, 2.0, ""]]).content()
    changes = {"runs/a": runs, "done/a": FAILED, "job/a": None}  # the load has not seen the job
    events = [Event(f"work/ada/q/{key}", value, 5) for key, value in changes.items()]
    monkeypatch.setattr(follower, "changes_of_work", AsyncMock(side_effect=[(events, 5), LocalError("end")]))
    with pytest.raises(LocalError):
        await follower._watch(None, records.index, asyncio.Lock())
    assert records.index.accounts["ada"]["q"].last_attempt("a") == ("anna", 2.0, "")
