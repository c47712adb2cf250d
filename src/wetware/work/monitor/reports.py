"""Turns the work index into metrics, and into the JSON of `accounts.capnp:Monitor`. No I/O."""

from __future__ import annotations

from collections import Counter
from functools import partial
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from wetware.base.metrics import Metric
from wetware.errors import LocalError
from wetware.work.core.functions import FUNCTION_PREFIX
from wetware.work.core.records import JOB_PREFIX
from wetware.work.monitor.index import FUNCTION_STATES, JOB_STATES, MAX_LISTED_RESULTS, OUTCOMES, schedule_of
from wetware.work.monitor.ordering import first_in_order, has_words
from wetware.work.monitor.problems import PROBLEM_KINDS, find_problems, service_problems, waiting_reason

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping, Sequence

    from wetware.work.monitor.index import Table, WorkGroup, WorkIndex
    from wetware.work.monitor.problems import Problem

__all__ = ["PAGE_SIZE", "Query", "list_page", "overview", "work_metrics"]

PAGE_SIZE: Final = 25
MAX_PROBLEMS_PER_KIND: Final = 10
MAX_TEXT_LENGTH: Final = 1000

Row = dict[str, Any]


class Query(NamedTuple):
    """A request for one page of a list.

    Attributes:
        kind: "queues", "jobs", "services", "functions", "schedules", "runs", "problems", "classes" of
            durable actors, "unexpiring" for the queues with results that never expire, or "shared" for the
            services with that isolation mode.
        account: list only this account's work; None lists the work of all accounts.
        name: the name of the queue, when listing jobs or runs.
        state: only jobs or functions in this state, or problems of this kind.
        search: list only rows whose name contains this text. When listing runs, this selects the schedule
            instead.
        offset: the number of rows to skip.
        sort: see `first_in_order`. With it, `state` may list several states, separated by spaces.
    """

    kind: str
    account: str | None
    name: str = ""
    state: str = ""
    search: str = ""
    offset: int = 0
    sort: str = ""


def _count_tasks_by_state(tables: Iterable[Table], states: Sequence[str]) -> dict[str, int]:
    filled = [table for table in tables if table.has_work]
    return {state: sum(table.count(state) for table in filled) for state in states}


def _work_totals_row(index: WorkIndex, account: str | None) -> Row:
    groups = index.groups(account)
    services = [(group, group.service) for group in groups if group.service is not None]
    return {
        "queues": sum(group.is_queue for group in groups),
        "jobs": _count_tasks_by_state((group.jobs for group in groups), JOB_STATES),
        "functions": _count_tasks_by_state((group.functions for group in groups), FUNCTION_STATES),
        "services": len(services),
        "desired": sum(service.copies for _, service in services),
        # During an update with `max_surge`, a spare replica must not hide a missing one of another service.
        "ready": sum(min(index.count_ready_replicas(group), service.copies) for group, service in services),
        "schedules": sum(len(group.schedules) for group in groups),
    }


def work_metrics(index: WorkIndex, now: float) -> list[Metric]:
    """Return the metrics of all accounts' work."""
    totals, groups, counters = _work_totals_row(index, None), index.groups(None), index.counters
    assert counters is not None, "the index is loaded"
    due = [
        oldest[0]
        for group in groups
        if not group.paused and (oldest := group.jobs.longest_waiting_entry(now))
    ]
    asked = [wait.since for group in groups for wait in group.approvals()]
    found = Counter(problem.kind for problem in find_problems(index, None, now))
    if any(group.jobs.is_counting or group.functions.is_counting for group in groups):
        for name in ("jobs", "functions"):  # their numbers of results would be too low
            totals[name] = {state: count for state, count in totals[name].items() if state not in OUTCOMES}
    metrics = [
        Metric(
            "problems", "Problems that `ww ui` lists.", {kind: found[kind] for kind in PROBLEM_KINDS}, "kind"
        ),
        Metric("jobs", "Jobs, including stored results.", totals["jobs"], "state"),
        Metric("oldest_waiting_job_age_seconds", "Wait of the oldest due job.", now - min(due, default=now)),
        Metric("jobs_finished_total", "Jobs that got a result.", counters.jobs, "outcome"),
        Metric("job_duration_seconds", "Duration of the last attempt of each job.", counters.job_seconds),
        Metric("replicas_desired", "Replicas that all services should have.", totals["desired"]),
        Metric("replicas_ready", "Replicas that are ready.", totals["ready"]),
        Metric("replica_restarts_total", "Replicas that exited or failed to start.", counters.restarts),
        Metric("functions", "Durable functions, including stored results.", totals["functions"], "state"),
        Metric("functions_finished_total", "Functions that got a result.", counters.functions, "outcome"),
        Metric("approvals_open", "Unanswered requests of functions to people.", len(asked)),
        Metric("oldest_approval_age_seconds", "Age of the oldest of those.", now - min([now, *asked])),
        Metric("schedules", "Schedules.", totals["schedules"]),
        Metric("schedule_runs_missed_total", "Scheduled times that got no job.", counters.missed_runs),
    ]
    return [metric._replace(name=f"cluster_{metric.name}") for metric in metrics]


def _problem_row(index: WorkIndex, problem: Problem) -> Row:
    row: Row = problem._asdict()
    if problem.kind == "failed_jobs" and problem.target[0] == "job":  # decoded only if the problem is shown
        _, account, queue, key = problem.target
        row["since"] = index.accounts[account][queue].last_attempt(key)[1]
    texts = {name: row[name][:MAX_TEXT_LENGTH] for name in ("title", "detail")}
    return row | texts | {"account": problem.target[1], "since": _finite_time_or_zero(row["since"])}


def _finite_time_or_zero(seconds: object) -> float:
    """Return a time from a record, or 0 if it is not a finite number, which JSON could not represent."""
    if isinstance(seconds, int | float) and abs(seconds) < 1e12:
        return seconds
    return 0.0


def overview(index: WorkIndex, account: str | None, now: float) -> Row:
    """Return the totals, the number of problems of each kind, and the first few problems of each kind."""
    counts, rows = Counter[str](), []
    for problem in find_problems(index, account, now):
        counts[problem.kind] += 1
        if counts[problem.kind] <= MAX_PROBLEMS_PER_KIND:
            rows.append(_problem_row(index, problem))
    tables = [table for group in index.groups(account) for table in (group.jobs, group.functions)]
    return {"totals": _work_totals_row(index, account), "rows": rows, "counts": counts} | _coverage(tables)


def _coverage(tables: Sequence[Table]) -> Row:
    """Return `counting` while the counts lack results, and the limit `latest` if the lists lack some."""
    is_counting = any(table.is_counting for table in tables)
    has_unlisted = is_counting or any(table.results and table.unlisted_states() for table in tables)
    return {"counting": is_counting, "latest": MAX_LISTED_RESULTS if has_unlisted else None}


def list_page(index: WorkIndex, query: Query, now: float) -> Row:
    """Return one page of `rows`, and the `total` number of matching rows.

    Raises `LocalError` for an unknown kind.
    """
    search = query.search

    def page(matches: Sequence[Any], row: Callable[[Any], Row]) -> Row:
        columns = _sort_columns(index, now).get(query.kind, {})
        shown = first_in_order(matches, query.offset + PAGE_SIZE, query.sort, columns)[query.offset :]
        return {"rows": [row(each) for each in shown], "total": len(matches)}

    if query.kind == "problems":
        problems = find_problems(index, query.account, now)
        return page(
            [each for each in problems if query.state in ("", each.kind)], partial(_problem_row, index)
        )
    groups = sorted(index.groups(query.account), key=lambda group: (group.name, group.account))
    match query.kind:
        case "queues":
            queues = [group for group in groups if group.is_queue and has_words(group.name, search)]
            counting = any(group.jobs.is_counting for group in queues)
            return page(queues, lambda group: _queue_row(group, now)) | {"counting": counting}
        case "unexpiring":
            kept = [
                each
                for each in groups
                if each.unexpiring_results or (each.jobs.is_counting and not each.with_keep)
            ]
            kept.sort(key=lambda group: (not group.jobs.is_counting, -group.unexpiring_results))
            return page(kept, _unexpiring_row)
        case "services" | "classes":
            services = [group for group in groups if group.service and has_words(group.name, search)]
            services = [group for group in services if query.kind == "services" or group.is_actor_class]
            return page(services, lambda group: _service_row(index, group, now))
        case "shared":
            shared = [
                each for each in groups if each.service and each.service.version in each.shared_versions
            ]
            return page(shared, lambda group: {"account": group.account, "name": group.name})
        case "schedules":
            keys = [(group, key) for group in groups for key in sorted(group.schedules)]
            return page([each for each in keys if has_words(each[1], search)], _schedule_row)
        case "jobs" | "runs":
            tables = [(group, group.jobs) for group in groups if group.name == query.name]
            paused = next((group.paused for group, _ in tables if group.has_program), None)
            return _task_page(index, tables, query, JOB_STATES) | {
                "paused": paused,
                "revision": index.revision,
            }
        case "functions":
            tables = [(group, group.functions) for group in groups if group.functions.has_work]
            return _task_page(index, tables, query, FUNCTION_STATES)
    raise LocalError(f"cannot list {query.kind[:40]!r}: unknown kind of record").with_code("unknown-report")


def _sort_columns(index: WorkIndex, now: float) -> Mapping[str, Mapping[str, Callable[[Any], str | float]]]:
    """Return the columns by which each kind of list can be sorted. None of them decodes a record."""

    def count_jobs(state: str, group: WorkGroup) -> int:
        return group.jobs.count(state)

    return {
        "queues": {
            "name": lambda group: group.name,
            "oldest": lambda group: (group.jobs.longest_waiting_entry(now) or (now,))[0],
            **{state: partial(count_jobs, state) for state in JOB_STATES},
        },
        **{
            kind: {"name": lambda group: group.name, "ready": index.count_ready_replicas}
            for kind in ("services", "classes")
        },
        "schedules": {
            "name": lambda each: each[1],
            "queue": lambda each: each[0].name,
            "next": lambda each: _finite_time_or_zero(each[0].schedules[each[1]].due),
        },
    }


_TASK_COLUMNS: Final[Mapping[str, Callable[[tuple[WorkGroup, Table, str]], str | float]]] = {
    "name": lambda each: each[2],
    "state": lambda each: each[1].entries[each[2]].state,
    "attempts": lambda each: _finite_time_or_zero(each[1].entries[each[2]].attempts),
}


def _sorted_task_page(index: WorkIndex, tables: Sequence[tuple[WorkGroup, Table]], query: Query) -> Row:
    """Return `rows` and `total`. As with a search, the cost grows with the number of jobs."""
    search = query.search
    states = {*query.state.split()}
    matches = [
        (group, table, key)
        for group, table in tables
        for key, entry in table.entries.items()
        if (not states or entry.state in states) and has_words(key, search)
    ]
    shown = first_in_order(matches, query.offset + PAGE_SIZE, query.sort, _TASK_COLUMNS)[query.offset :]
    return {"rows": [_task_row(index, *each) for each in shown], "total": len(matches)}


def _task_page(
    index: WorkIndex, tables: Sequence[tuple[WorkGroup, Table]], query: Query, states: Sequence[str]
) -> Row:
    plain = [table for _, table in tables]
    summary = {"counts": _count_tasks_by_state(plain, states)} | _coverage(plain)
    if query.sort and query.kind != "runs":
        return _sorted_task_page(index, tables, query) | summary
    rows: list[Row] = []
    total, search = 0, query.search
    for group, table in tables:
        start = max(query.offset - total, 0)
        stop = start + PAGE_SIZE - len(rows)
        if search:  # its cost grows with the number of jobs
            matches = [key for key in table.keys(query.state) if has_words(key, search)]
            if query.kind == "runs":
                matches = [key for key in matches if schedule_of(key) == query.search]
            keys, count = matches[start:stop], len(matches)
        else:
            keys, count = table.keys(query.state, start, stop), table.count_listed(query.state)
        rows += [_task_row(index, group, table, key) for key in keys]
        total += count
    return {"rows": rows, "total": total} | summary


def _task_row(index: WorkIndex, group: WorkGroup, table: Table, key: str) -> Row:
    entry, kind = table.entries[key], JOB_PREFIX if table is group.jobs else FUNCTION_PREFIX
    row = {
        "account": group.account,
        "name": key,
        "state": entry.state,
        "attempts": entry.attempts,
        "time": _finite_time_or_zero(entry.time),
        "detail": entry.detail,
        "node": index.holders.get(entry.holder, ""),
    }
    if entry.state == "waiting" and not entry.detail:
        row["detail"] = waiting_reason(group, kind, key)[:MAX_TEXT_LENGTH]
    elif entry.state == "running":
        reasons = (each for each in group.reasons.values() if each.applies_to(kind, key, running=True))
        row["detail"] = str(next(reasons, entry.detail))[:MAX_TEXT_LENGTH]
    if kind == JOB_PREFIX and entry.attempts:
        node, time, error = group.last_attempt(key)
        row["detail"] = row["detail"] or error
        if entry.state != "waiting":
            row |= {"node": node or row["node"], "time": time}
    return row


def _queue_row(group: WorkGroup, now: float) -> Row:
    oldest = group.jobs.longest_waiting_entry(now)
    return {
        "account": group.account,
        "name": group.name,
        "counts": _count_tasks_by_state([group.jobs], JOB_STATES),
        "paused": group.paused,
        "oldest": 0.0 if oldest is None else oldest[0],
    }


def _unexpiring_row(group: WorkGroup) -> Row:
    counts = {"results": group.unexpiring_results, "counting": group.jobs.is_counting}
    return {"account": group.account, "name": group.name} | counts


def _service_row(index: WorkIndex, group: WorkGroup, now: float) -> Row:
    service = group.service
    assert service is not None
    problems = list(service_problems(index, group, now))
    return {
        "account": group.account,
        "name": group.name,
        "ready": index.count_ready_replicas(group),
        "desired": service.copies,
        "version": service.version,
        "detail": problems[0].detail[:MAX_TEXT_LENGTH] if problems else "",
        "is_actor_class": group.is_actor_class,
        "failing": any(each.kind != "rollback" for each in problems),
    }


def _schedule_row(found: tuple[WorkGroup, str]) -> Row:
    group, key = found
    schedule, last = group.schedules[key], group.last_runs.get(key)
    return {
        "account": group.account,
        "queue": group.name,
        "name": key,
        "every": _finite_time_or_zero(schedule.every),
        "cron": f"{schedule.cron} ({schedule.zone})"[:MAX_TEXT_LENGTH],
        "next": _finite_time_or_zero(schedule.due),
        "paused": schedule.paused,
        "last": None if last is None else {"name": last[0], "state": last[1]},
    }
