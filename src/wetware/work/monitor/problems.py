"""Finds the work that needs attention. Metrics, `ww ui` and `ww doctor` all report these problems. No I/O."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.work.core.failure_cause import failure_cause
from wetware.work.core.functions import FUNCTION_PREFIX
from wetware.work.core.records import JOB_PREFIX, PAUSED_REASON
from wetware.work.core.replicas import REPLICA_PREFIX, replica_of
from wetware.work.core.stalls import DEADLOCKS
from wetware.work.core.timetable import SCHEDULE_PREFIX
from wetware.work.monitor.index import MAX_DETAIL_LENGTH, MAX_LISTED_RESULTS
from wetware.work.placement import describe_needed_node

if TYPE_CHECKING:
    from collections.abc import Iterator

    from wetware.work.core.functions import AwaitedAnswer
    from wetware.work.monitor.index import WorkGroup, WorkIndex

__all__ = ["PROBLEM_KINDS", "Problem", "find_problems", "service_problems", "waiting_reason"]

PROBLEM_KINDS: Final = (
    *("crash_loop", "unavailable", "unhealthy", "blocked", "overdue_schedule"),
    *("failed_jobs", "failed_functions", "rollback", "approval"),
)
"""The kinds of problems, most urgent first."""
CRASH_LOOP_EXITS: Final = 3
STABLE_AFTER_SECONDS: Final = 120.0
"""How long after its last exit a ready replica still counts as crash-looping: a backoff and a stable run."""
SERVICE_STARTUP_GRACE_SECONDS: Final = 60.0
STALLED_AFTER_SECONDS: Final = 900.0
OVERDUE_AFTER_SECONDS: Final = 60.0
_UNLISTED: Final = f"not among the latest {MAX_LISTED_RESULTS:,} results: see `ww {{}} ls`"


class Problem(NamedTuple):
    """A problem with a job, service or function that needs an operator's attention.

    Attributes:
        kind: one of `PROBLEM_KINDS`.
        title: what is wrong.
        detail: the cause.
        target: the object to inspect in order to find the cause, given as its type, its account, and its name
            or names.
        since: when the problem started, in seconds since the epoch; 0 if that is unknown.
        request: for an approval, the id of the oldest request.
    """

    kind: str
    title: str
    detail: str
    target: tuple[str, ...]
    since: float = 0.0
    request: str = ""


def find_problems(index: WorkIndex, account: str | None, now: float) -> list[Problem]:
    """Return the problems of one account, or of all if `account` is None, most urgent first."""
    problems: list[Problem] = []
    for group in index.groups(account):
        if group.service is not None:
            problems += service_problems(index, group, now)
        if group.jobs.has_work:
            problems += _queue_problems(group, now)
        if group.functions.has_work:
            problems += _function_problems(group)
        for key, schedule in group.schedules.items():
            if not schedule.paused and schedule.due < now - OVERDUE_AFTER_SECONDS:
                reason = _refusal_reason(group, SCHEDULE_PREFIX, key) or "no node has added its job"
                target = "schedule", group.account, group.name, key
                problems.append(Problem("overdue_schedule", f"Schedule {key} is overdue", reason, target))
    return sorted(problems, key=lambda problem: PROBLEM_KINDS.index(problem.kind))


def _refusal_reason(group: WorkGroup, kind: str, key: str, *, routine: bool = True) -> str:
    reasons = [each for each in group.reasons.values() if each.applies_to(kind, key)]
    reasons.sort(key=lambda each: each.is_routine)
    return next((str(each) for each in reasons if routine or not each.is_routine), "")


def waiting_reason(group: WorkGroup, kind: str, key: str, *, routine: bool = True) -> str:
    """Return why a waiting job or function does not start, or "" if no reason is known."""
    if kind == JOB_PREFIX and not group.has_program:
        return "the queue has no program: set one with `ww job use`"
    if kind == JOB_PREFIX and group.paused:
        return PAUSED_REASON
    return _refusal_reason(group, kind, key, routine=routine)


def _plural(count: int, noun: str) -> str:
    return f"{count:,} {noun}{'' if count == 1 else 's'}"


def service_problems(index: WorkIndex, group: WorkGroup, now: float) -> Iterator[Problem]:
    """Yield the problems of a service, the most serious first."""
    service, target = group.service, ("service", group.account, group.name)
    assert service is not None
    ready = index.count_ready_replicas(group)
    crashing = [
        replica
        for slot, replica in group.replicas.items()
        if replica.ends >= CRASH_LOOP_EXITS
        and (not replica.ready or now < group.exit_times.get(slot, 0.0) + STABLE_AFTER_SECONDS)
    ]
    if crashing:
        worst = max(crashing, key=lambda replica: replica.ends)
        cause = ": ".join(filter(None, [worst.why, failure_cause(worst.said, max_length=MAX_DETAIL_LENGTH)]))
        title = f"Service {group.name} is in a crash loop"
        yield Problem("crash_loop", title, f"{worst.ends} exits in a row; last: {cause}", target)
    elif ready < service.copies:
        causes = [_refusal_reason(group, REPLICA_PREFIX, str(slot)) for slot in group.replicas]
        causes += [replica.why for replica in group.replicas.values() if not replica.ready]
        if where := group.placement.get(service.version):
            causes.append(f"it needs {describe_needed_node(where)}")
        cause = next(filter(None, causes), "")
        if cause or now > group.service_changed + SERVICE_STARTUP_GRACE_SECONDS:
            title = f"Service {group.name} has {ready} of {_plural(service.copies, 'replica')} ready"
            yield Problem("unavailable", title, cause or "the others are starting or wait for a node", target)
    for slot, replica in group.replicas.items():
        if replica.ready and (problem := group.unhealthy.get((slot, replica.fence))):
            detail = f"replica {replica_of(slot)}: {problem}"
            yield Problem("unhealthy", f"Service {group.name} is unhealthy", detail, target)
            break
    if service.trouble:
        yield Problem("rollback", f"An update of service {group.name} failed", service.trouble, target)


def _queue_problems(group: WorkGroup, now: float) -> Iterator[Problem]:
    jobs, prefix = group.jobs, ("job", group.account, group.name)
    if failed := jobs.count("failed"):
        title = f"{_plural(failed, 'job')} failed in {group.name}"
        if key := next(iter(jobs.keys("failed", 0, 1)), None):
            yield Problem("failed_jobs", title, f"{key}: {jobs.entries[key].detail}", (*prefix, key))
        else:
            yield Problem("failed_jobs", title, _UNLISTED.format("job"), ("queue", group.account, group.name))
    if group.paused:  # its jobs wait on purpose
        return
    # If jobs are running, a refusal by one node only means that the others do the work.
    stuck = not jobs.count("running") or any(each.reason in DEADLOCKS for each in group.reasons.values())
    if (oldest := jobs.longest_waiting_entry(now)) is not None and stuck:
        since, key = oldest
        reason = jobs.entries[key].detail or waiting_reason(group, JOB_PREFIX, key, routine=False)
        if not reason and now > max(since, group.last_activity) + STALLED_AFTER_SECONDS:
            reason = "no node has started a job for 15 minutes: check the queue's rate and the nodes' load"
        if reason:
            since = min([since, *(each.since for each in group.reasons.values() if each.since > 0)])
            title = f"{_plural(jobs.count('waiting'), 'job')} cannot start in {group.name}"
            yield Problem("blocked", title, reason, (*prefix, key), since)


def _function_problems(group: WorkGroup) -> Iterator[Problem]:
    functions, prefix = group.functions, ("function", group.account)
    if failed := functions.count("failed"):
        title = f"{_plural(failed, 'function')} failed"
        if name := next(iter(functions.keys("failed", 0, 1)), None):
            entry = functions.entries[name]
            yield Problem("failed_functions", title, f"{name}: {entry.detail}", (*prefix, name), entry.time)
        else:
            target = "functions", group.account
            yield Problem("failed_functions", title, _UNLISTED.format("function"), target)
    blocked = {}
    for reason in group.reasons.values():
        if reason.task.startswith(FUNCTION_PREFIX):
            # A reason without a name applies to all functions of the account.
            for name in (
                [key] if (key := reason.task.removeprefix(FUNCTION_PREFIX)) else functions.keys("waiting")
            ):
                if name in functions.entries and functions.entries[name].state in ("waiting", "suspended"):
                    blocked[name] = reason
    if blocked:
        name, reason = next(iter(blocked.items()))
        title = f"{_plural(len(blocked), 'function')} cannot start"
        yield Problem("blocked", title, f"{name}: {reason}", (*prefix, name), reason.since)
    by_person: dict[str, list[AwaitedAnswer]] = {}
    for wait in group.approvals():
        by_person.setdefault(wait.to, []).append(wait)
    for person, waits in by_person.items():
        title = f"{_plural(len(waits), 'approval request')} for {person}"
        doubtful = [wait for wait in waits if _cannot_answer_warning(group, wait)]
        oldest = min(doubtful or waits, key=lambda wait: wait.since)
        if doubtful:
            title += ", who is unknown or may not answer"
        detail = _cannot_answer_warning(group, oldest) or oldest.what
        yield Problem("approval", title, detail, (*prefix, oldest.place.key), oldest.since, oldest.id)


def _cannot_answer_warning(group: WorkGroup, wait: AwaitedAnswer) -> str:
    """Return the stored warning that a question's recipient may not answer it, or "" if there is none."""
    # A function can ask several people, and each warning quotes one of them (`function_turn.py`).
    warnings = group.warnings.get(wait.place.key, ())
    return next((each for each in warnings if f"account {wait.to[:100]!r}" in each), "")
