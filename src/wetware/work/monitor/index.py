"""An in-memory index of the work records, updated one change at a time. No I/O.

Counts and pages of jobs cost the same however many jobs there are. Items, values and output are not indexed.
Tests: `tests/work/test_work_index.py`.
"""

from __future__ import annotations

import contextlib
import math
import re
from collections import Counter
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from sortedcontainers import SortedList  # type: ignore[import-untyped]

from wetware.base.metrics import Histogram
from wetware.errors import WetwareError
from wetware.process.reasons import Killed
from wetware.work.core.failure_cause import failure_cause
from wetware.work.core.functions import (
    ANSWER_PREFIX,
    FUNCTION_PREFIX,
    RESULT_PREFIX,
    Function,
    FunctionOutcome,
    awaited_answers,
)
from wetware.work.core.records import (
    ATTEMPT_HISTORY_PREFIX,
    DONE_PREFIX,
    EXPIRY_PREFIX,
    JOB_PREFIX,
    LEASE_HOLDER_PREFIX,
    PROGRAM_KEY,
    QUEUE_CONFIG_KEY,
    AttemptHistory,
    Job,
    QueueConfig,
    RecordKey,
)
from wetware.work.core.replicas import (
    HEALTH_PREFIX,
    REPLICA_PREFIX,
    RUN_PREFIX,
    SERVICE_KEY,
    SURGE_SLOT_OFFSET,
    VERSION_PREFIX,
    Health,
    Replica,
    Run,
    Service,
    Version,
    parse_run_key,
)
from wetware.work.core.retries import request_line
from wetware.work.core.timetable import SCHEDULE_PREFIX, Timetable
from wetware.work.core.waiting import WAITING_REASON_PREFIX, WaitingReason
from wetware.work.job_records import read_result

if TYPE_CHECKING:
    from collections.abc import Iterator

    from wetware.work.core.functions import AwaitedAnswer

__all__ = ["FUNCTION_STATES", "JOB_STATES", "Counters", "Entry", "Table", "WorkGroup", "WorkIndex"]
__all__ += ["MAX_DETAIL_LENGTH", "schedule_of"]

OUTCOMES: Final = ("done", "failed", "cancelled")
JOB_STATES: Final = ("waiting", "running", *OUTCOMES)
FUNCTION_STATES: Final = ("waiting", "running", "suspended", *OUTCOMES)
DURATION_BUCKETS: Final = (0.01, 0.05, 0.1, 0.5, 1.0, 5.0, 15.0, 60.0, 300.0, 900.0, 3600.0)
MAX_DETAIL_LENGTH: Final = 300
MAX_COUNTED_MISSED_RUNS: Final = 100
"""The maximum number of missed runs counted for one gap: those of a cron line take time to compute."""
_SCHEDULED_JOB_KEY_PATTERN: Final = re.compile(r"(.*) \d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ", re.DOTALL)
_READ_ERRORS: Final = (WetwareError, ArithmeticError, AttributeError, LookupError, TypeError, ValueError)
"""Accounts can write anything into their records, and no record may stop the index."""


def schedule_of(key: str) -> str:
    """Return the key of the schedule that added a job, or "" if the job is not from a schedule.

    The key of a scheduled job is the schedule's key followed by a timestamp.
    """
    match = _SCHEDULED_JOB_KEY_PATTERN.fullmatch(key)
    return match[1] if match else ""


class Entry(NamedTuple):
    """The monitoring summary of one job or durable function.

    Attributes:
        state: one of `JOB_STATES` or `FUNCTION_STATES`.
        version: the version of its record.
        attempts: the number of times that it has been started.
        time: a Unix timestamp whose meaning depends on the state. For a waiting entry, it is the time when
            the wait began, or the due time if that is later. For a suspended function, it is the time of the
            next timer. For a finished function, it is the end time. Otherwise it is 0.
        detail: the error message, or a description of what the entry is waiting for.
        holder: the lease of the node that runs it, or 0.
    """

    state: str
    version: int
    attempts: int = 0
    time: float = 0.0
    detail: str = ""
    holder: int = 0


class Table:
    """The jobs of a queue, or the functions of an account, ordered by their last change."""

    def __init__(self) -> None:
        self.entries: dict[str, Entry] = {}
        self._order: dict[str, Any] = {}  # (-version, key) by state; "" has all states
        self._waiting = SortedList()  # (time, key)

    def put(self, key: str, entry: Entry | None) -> None:
        """Add or replace an entry, or remove it if `entry` is None."""
        if (old := self.entries.pop(key, None)) is not None:
            for state in ("", old.state):
                self._order[state].remove((-old.version, key))
            if old.state == "waiting":
                self._waiting.remove((old.time, key))
        if entry is not None:
            self.entries[key] = entry
            position = -entry.version, key
            for state in ("", entry.state):
                if state not in self._order:
                    self._order[state] = SortedList()
                self._order[state].add(position)
            if entry.state == "waiting":
                self._waiting.add((entry.time, key))

    def count(self, state: str) -> int:
        """Return the number of entries in a state, or of all entries if `state` is empty."""
        return len(self._order.get(state, ()))

    def keys(self, state: str, start: int = 0, stop: int | None = None) -> list[str]:
        """Return a slice of the keys in a state, most recently changed first."""
        return [key for _, key in self._order.get(state, [])[start:stop]]

    def longest_waiting_entry(self, now: float) -> tuple[float, str] | None:
        """Return the due time and key of the longest-waiting entry, or None if no entry is due."""
        return self._waiting[0] if self._waiting and self._waiting[0][0] <= now else None


class WorkGroup:
    """The records of one queue, of one service, or of all durable functions of one account."""

    def __init__(self, account: str, name: str) -> None:
        self.account = account
        self.name = name
        self.records = set[tuple[str, str]]()
        self.jobs = Table()
        self.functions = Table()
        self.attempts: dict[str, bytes] = {}  # decoded only for the jobs that are listed
        self.expiring = set[str]()  # the keys of the results that have an expiry
        self.last_activity = 0.0
        self.paused = False
        self.schedules: dict[str, Timetable] = {}
        self.last_runs: dict[str, str] = {}  # the key of each schedule's latest job
        self.reasons: dict[str, WaitingReason] = {}
        self.waits: dict[str, list[AwaitedAnswer]] = {}  # the requests of each function to people
        self.warnings: dict[str, list[str]] = {}  # why a function's requests may never be answered
        self.service: Service | None = None
        self.service_changed = 0.0
        self.placement: dict[int, list[str]] = {}  # the `where` of each version
        self.class_versions = set[int]()  # the versions that are classes of durable actors
        self.shared_versions = set[int]()  # those that are stored with `isolation="shared"`
        self.replicas: dict[int, Replica] = {}
        self.stopping: dict[tuple[int, int], str] = {}  # the reasons, by slot and fencing token
        self.unhealthy: dict[tuple[int, int], str] = {}  # the problems, likewise
        self.exit_times: dict[int, float] = {}

    @property
    def has_program(self) -> bool:
        """True if the queue has a program."""
        return (QUEUE_CONFIG_KEY, "") in self.records or (PROGRAM_KEY, "") in self.records

    @property
    def is_actor_class(self) -> bool:
        """True if this is the service of a class of durable actors."""
        return self.service is not None and self.service.version in self.class_versions

    @property
    def is_queue(self) -> bool:
        """True if this is a job queue."""
        return bool(self.jobs.entries or self.schedules) or self.has_program

    @property
    def unexpiring_results(self) -> int:
        """The number of results that were stored without `keep`."""
        return sum(map(self.jobs.count, OUTCOMES)) - len(self.expiring)

    def last_attempt(self, key: str) -> tuple[str, float, str]:
        """Return the node, time and error of a job's last attempt, if known.

        The time is the attempt's end time, or its start time if no end was recorded.
        """
        with contextlib.suppress(*_READ_ERRORS):
            _, node, started, ended, error = AttemptHistory.read(self.attempts[key]).attempts[-1]
            return (
                str(node)[:MAX_DETAIL_LENGTH],
                _finite_or_zero(ended or started),
                str(error)[:MAX_DETAIL_LENGTH],
            )
        return "", 0.0, ""

    def approvals(self) -> Iterator[AwaitedAnswer]:
        """Yield the questions that durable functions have asked people, and that have no answer yet."""
        for name, waits in self.waits.items():
            yield from (
                wait for wait in waits if (ANSWER_PREFIX, f"{name}/{wait.number}") not in self.records
            )


class Counters:
    """Counts outcomes, restarts and missed runs since this node started watching the work records.

    Reloading the records does not reset the counts.
    """

    def __init__(self) -> None:
        self.jobs = Counter(dict.fromkeys(OUTCOMES, 0))
        self.functions = Counter(dict.fromkeys(OUTCOMES, 0))
        self.job_seconds = Histogram(DURATION_BUCKETS)
        self.restarts = 0
        self.missed_runs = 0


class WorkIndex:
    """An in-memory index of the jobs, services and durable functions of all accounts.

    Attributes:
        accounts: the groups of each account, by name.
        holders: the peer id of each node that holds a lease, by the lease's number.
        counters: counts events; None while existing records are loaded, since those are not new events.
    """

    def __init__(self) -> None:
        self.accounts: dict[str, dict[str, WorkGroup]] = {}
        self.holders: dict[int, str] = {}
        self.counters: Counters | None = None

    def groups(self, account: str | None) -> list[WorkGroup]:
        """Return the `WorkGroup` objects of one account, or of all accounts if `account` is None."""
        accounts = self.accounts.values() if account is None else [self.accounts.get(account, {})]
        return [group for groups in accounts for group in groups.values()]

    def count_ready_replicas(self, group: WorkGroup) -> int:
        """Return the number of a service's replicas that are ready on a live node."""
        return sum(
            replica.ready and replica.holder in self.holders and (slot, replica.fence) not in group.stopping
            for slot, replica in group.replicas.items()
        )

    def apply(self, key: str, value: bytes | None, version: int, now: float) -> None:
        """Apply a change of a record. A `value` of None is a deletion."""
        if key.startswith(LEASE_HOLDER_PREFIX):
            number = int(key.removeprefix(LEASE_HOLDER_PREFIX))
            if value is None:
                self.holders.pop(number, None)
            else:
                self.holders[number] = value.decode(errors="replace")
            return
        if (place := RecordKey.parse(key)) is None:
            return
        groups = self.accounts.setdefault(place.account, {})
        if (group := groups.get(place.name)) is None:
            group = groups[place.name] = WorkGroup(place.account, place.name)
        if place.kind in (JOB_PREFIX, DONE_PREFIX, FUNCTION_PREFIX, RESULT_PREFIX):
            self._apply_task_record(group, place, value, version, now)
        elif place.kind == EXPIRY_PREFIX:
            (group.expiring.discard if value is None else group.expiring.add)(place.key)
        elif place.kind == ATTEMPT_HISTORY_PREFIX:
            _set_or_remove(group.attempts, place.key, value)
        elif place.kind in (
            QUEUE_CONFIG_KEY,
            PROGRAM_KEY,
            ANSWER_PREFIX,
            SERVICE_KEY,
            VERSION_PREFIX,
            REPLICA_PREFIX,
            RUN_PREFIX,
            HEALTH_PREFIX,
            SCHEDULE_PREFIX,
            WAITING_REASON_PREFIX,
        ):
            (group.records.discard if value is None else group.records.add)((place.kind, place.key))
            with contextlib.suppress(*_READ_ERRORS):
                self._apply_non_task_record(group, place, value, now)
        if not (group.records or group.jobs.entries or group.functions.entries or group.attempts):
            del groups[place.name]
            if not groups:
                del self.accounts[place.account]

    def _apply_task_record(
        self, group: WorkGroup, place: RecordKey, value: bytes | None, version: int, now: float
    ) -> None:
        table = group.jobs if place.kind in (JOB_PREFIX, DONE_PREFIX) else group.functions
        is_result, old = place.kind in (DONE_PREFIX, RESULT_PREFIX), table.entries.get(place.key)
        if place.kind == FUNCTION_PREFIX:
            group.waits.pop(place.key, None)
            group.warnings.pop(place.key, None)
        if value is None:
            # One transaction writes the result and deletes the task, or the reverse for a retry. The deletion
            # must not remove the entry that the write has just made.
            if old is not None and (old.state in OUTCOMES) == is_result:
                table.put(place.key, None)
            return
        try:
            if is_result:
                entry = self._result_entry(place, value, version)
            elif place.kind == JOB_PREFIX:
                entry = _job_entry(Job.read(value), old, version, now)
            else:
                entry = _function_entry(group, place, Function.read(value), version, now)
        except _READ_ERRORS as error:
            detail = f"cannot read the record: {error}"[:MAX_DETAIL_LENGTH]
            entry = Entry("failed" if is_result else "waiting", version, time=now, detail=detail)
        table.put(place.key, entry)
        if entry.state != "waiting":
            group.last_activity = now
        if group.schedules and (schedule := schedule_of(place.key)) in group.schedules:
            group.last_runs[schedule] = max(group.last_runs.get(schedule, ""), place.key)

    def _result_entry(self, place: RecordKey, value: bytes, version: int) -> Entry:
        ended = FunctionOutcome.read(value) if place.kind == RESULT_PREFIX else FunctionOutcome(value)
        result = read_result("", version, ended.result)
        state = "done" if result.ok else "cancelled" if isinstance(result.reason, Killed) else "failed"
        if self.counters is not None:
            (self.counters.functions if place.kind == RESULT_PREFIX else self.counters.jobs)[state] += 1
            if place.kind == DONE_PREFIX and 0 < result.seconds < math.inf:
                self.counters.job_seconds.observe(result.seconds)
        detail = ""
        if state == "failed":
            # After a limit or a trap, the last output is not the cause.
            said = request_line(result.reason, result.stderr) or result.stderr
            cause = failure_cause(said, max_length=MAX_DETAIL_LENGTH) if result.exit_code else ""
            detail = cause or str(result.reason)[:MAX_DETAIL_LENGTH]
        return Entry(state, version, int(result.begun), _finite_or_zero(ended.at), detail)

    def _apply_non_task_record(
        self, group: WorkGroup, place: RecordKey, value: bytes | None, now: float
    ) -> None:
        if place.kind == PROGRAM_KEY:  # a paused queue always has this key
            if group.paused:  # the pause does not count as a stall
                group.paused, group.last_activity = False, now
            group.paused = value is not None and QueueConfig.read(value).paused
        if place.kind == SERVICE_KEY:
            service = None if value is None else Service.read(value)
            # The numbers of all accounts are added up, so an absurd one would break everybody's metrics.
            valid = service is not None and 0 <= service.copies <= SURGE_SLOT_OFFSET
            group.service, group.service_changed = service if valid else None, now
        elif place.kind == VERSION_PREFIX:
            version = None if value is None else Version.read(value)
            where = None if version is None else [str(each) for each in version.where]
            is_class = version is not None and version.actor
            (group.class_versions.add if is_class else group.class_versions.discard)(place.key_as_int)
            spec = {} if version is None else version.spec
            is_shared = spec.get("isolation") == "shared" and not spec.get("isolation_label")
            (group.shared_versions.add if is_shared else group.shared_versions.discard)(place.key_as_int)
            _set_or_remove(group.placement, place.key_as_int, where)
        elif place.kind == WAITING_REASON_PREFIX:
            _set_or_remove(group.reasons, place.key, None if value is None else WaitingReason.read(value))
        elif place.kind == RUN_PREFIX:
            reason = None if value is None else Run.read(value).stopping or None
            _set_or_remove(group.stopping, parse_run_key(place.key), reason)
        elif place.kind == HEALTH_PREFIX:
            problem = None if value is None else str(Health.read(value))
            _set_or_remove(group.unhealthy, parse_run_key(place.key), problem)
        elif place.kind == REPLICA_PREFIX:
            old, new = group.replicas.get(place.key_as_int), None if value is None else Replica.read(value)
            _set_or_remove(group.replicas, place.key_as_int, new)
            if new is None:
                group.exit_times.pop(place.key_as_int, None)
            # A replica that exits is released with a backoff; one that is handed over is due at once.
            elif old is not None and old.holder and not new.holder and new.ends and new.due:
                group.exit_times[place.key_as_int] = now
                if self.counters is not None:
                    self.counters.restarts += 1
        elif place.kind == SCHEDULE_PREFIX:
            before = group.schedules.pop(place.key, None)
            if value is None:
                group.last_runs.pop(place.key, None)
                return
            after = group.schedules[place.key] = Timetable.read(value)
            if before is not None and not before.paused and self.counters is not None:
                self.counters.missed_runs += _count_missed_runs(before, after)

    def finish_loading(self, counters: Counters) -> None:
        """Start counting outcomes, restarts and missed runs. Call this once all records are loaded."""
        self.counters = counters
        for group in self.groups(None):
            # Results sort before schedules, so they were loaded while their schedule was unknown.
            for key in group.jobs.entries if group.schedules else ():
                if (schedule := schedule_of(key)) in group.schedules:
                    group.last_runs[schedule] = max(group.last_runs.get(schedule, ""), key)


def _set_or_remove(mapping: dict[Any, Any], key: object, value: object) -> None:
    if value is None:
        mapping.pop(key, None)
    else:
        mapping[key] = value


def _finite_or_zero(number: float) -> float:
    """Return the number, or 0 if it is not finite: NaN would corrupt a sorted list."""
    return float(number) if math.isfinite(number) else 0.0


def _job_entry(job: Job, old: Entry | None, version: int, now: float) -> Entry:
    if job.holder:
        return Entry("running", version, job.begun, holder=job.holder)
    # Records have no creation time, so a job counts as waiting from when this node first saw it.
    since = old.time if old is not None and old.state == "waiting" else now
    return Entry("waiting", version, job.begun, max(since, _finite_or_zero(job.due)))


def _function_entry(
    group: WorkGroup, place: RecordKey, function: Function, version: int, now: float
) -> Entry:
    waits = awaited_answers(place, function)
    if to_people := [wait for wait in waits if wait.to and math.isfinite(wait.since)]:
        group.waits[place.key] = to_people
        if function.warnings:
            group.warnings[place.key] = [str(each) for each in function.warnings]
    awaited = [f"{wait.to}: {wait.what}" if wait.to else f"an answer to {wait.address}" for wait in waits[:3]]
    detail = "; ".join([*awaited, *map(str, function.lines[:1])])[:MAX_DETAIL_LENGTH]
    if function.holder:
        return Entry("running", version, function.turn, detail=detail, holder=function.holder)
    if function.turn:
        return Entry("suspended", version, function.turn, _finite_or_zero(function.due), detail)
    return Entry("waiting", version, time=now)


def _count_missed_runs(before: Timetable, after: Timetable) -> int:
    """Return how many scheduled run times were skipped between two versions of a schedule's record."""
    if (before.every, before.cron, before.zone) != (after.every, after.cron, after.zone):
        return 0
    if before.every:
        passed = round((after.due - before.due) / before.every)
    else:
        passed, due = 0, before.due
        with contextlib.suppress(Exception):  # the cron library has its own errors for a damaged line
            while due < after.due and passed < MAX_COUNTED_MISSED_RUNS:
                passed, due = passed + 1, before.next_run_after(due)
    return min(max(passed - max(after.begun - before.begun, 0), 0), MAX_COUNTED_MISSED_RUNS)
