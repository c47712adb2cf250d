"""An in-memory index of the work records, updated one change at a time. No I/O.

Counts and pages of jobs cost the same however many jobs there are. Items, values and output are not indexed.
The index lists all unfinished work, and at least the latest `MAX_LISTED_RESULTS` results. It only counts the
others, with the help of `recount.py`.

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
    JOB_PREFIX,
    LEASE_HOLDER_PREFIX,
    PROGRAM_KEY,
    QUEUE_CONFIG_KEY,
    WORK_PREFIX,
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
from wetware.work.results import SUCCESS_PREFIX

if TYPE_CHECKING:
    from collections.abc import Iterator

    from wetware.kv.core.transaction import Item
    from wetware.work.core.functions import AwaitedAnswer
    from wetware.work.job_types import JobResult

__all__ = ["FUNCTION_STATES", "JOB_STATES", "Counters", "Entry", "Table", "WorkGroup", "WorkIndex"]
__all__ += ["LOADED_KINDS", "MAX_DETAIL_LENGTH", "MAX_LISTED_RESULTS", "OUTCOMES", "SPARE_RESULTS"]
__all__ += ["result_state", "schedule_of"]

OUTCOMES: Final = ("done", "failed", "cancelled")
JOB_STATES: Final = ("waiting", "running", *OUTCOMES)
FUNCTION_STATES: Final = ("waiting", "running", "suspended", *OUTCOMES)
DURATION_BUCKETS: Final = (0.01, 0.05, 0.1, 0.5, 1.0, 5.0, 15.0, 60.0, 300.0, 900.0, 3600.0)
MAX_DETAIL_LENGTH: Final = 300
MAX_LISTED_RESULTS: Final = 10_000
SPARE_RESULTS: Final = 2_000
"""How many more are listed, because filling the list up again reads all results."""
MAX_COUNTED_MISSED_RUNS: Final = 100
"""The maximum number of missed runs counted for one gap: those of a cron line take time to compute."""
_SCHEDULED_JOB_KEY_PATTERN: Final = re.compile(r"(.*) \d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ", re.DOTALL)
_READ_ERRORS: Final = (WetwareError, ArithmeticError, AttributeError, LookupError, TypeError, ValueError)
"""Accounts can write anything into their records, and no record may stop the index."""
_NON_TASK_KINDS: Final = (
    *(QUEUE_CONFIG_KEY, PROGRAM_KEY, ANSWER_PREFIX, SCHEDULE_PREFIX, WAITING_REASON_PREFIX),
    *(SERVICE_KEY, VERSION_PREFIX, REPLICA_PREFIX, RUN_PREFIX, HEALTH_PREFIX),
)
_RESULT_KINDS: Final = (DONE_PREFIX, RESULT_PREFIX)
LOADED_KINDS: Final = (JOB_PREFIX, FUNCTION_PREFIX, *_NON_TASK_KINDS)
"""The kinds of records that a new index needs before it counts results."""


def _state_of(result: JobResult) -> str:
    return "done" if result.ok else "cancelled" if isinstance(result.reason, Killed) else "failed"


def result_state(kind: str, value: bytes) -> str:
    """Return which of `OUTCOMES` a stored result has."""
    try:
        content = FunctionOutcome.read(value).result if kind == RESULT_PREFIX else value
        return "done" if content.startswith(SUCCESS_PREFIX) else _state_of(read_result("", 0, content))
    except _READ_ERRORS:
        return "failed"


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
    """The jobs of a queue, or the functions of an account, ordered by their last change.

    Attributes:
        result_kind: the key prefix of its results.
        entries: the listed jobs or functions.
        results: the number of stored results in each state, listed or not.
        needs_count: whether those numbers are unknown or may be wrong.
        is_counting: whether they still lack the results from before the watch.
        counted_until: the revision at which the last count ended; infinite during a count.
        retried: the key and version of the last task that has replaced a listed result.
    """

    def __init__(self, result_kind: str) -> None:
        self.result_kind = result_kind
        self.entries: dict[str, Entry] = {}
        self.results = Counter[str]()
        self.needs_count = self.is_counting = False
        self.counted_until = 0.0
        self.retried = "", 0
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

    @property
    def has_work(self) -> bool:
        """Whether it may have any task or result."""
        return (
            bool(self.entries or self.results.total() or self.needs_count) or self.counted_until == math.inf
        )

    def count(self, state: str) -> int:
        """Return the number of tasks or results in a state, listed or not."""
        return max(self.results[state], self.count_listed(state))

    def unlisted_states(self) -> list[str]:
        """Return the states of the results that are only counted."""
        return [state for state in OUTCOMES if self.results[state] > self.count_listed(state)]

    def uncount(self, state: str | None, version: int) -> None:
        """Subtract a result that was deleted at this version. Its state is None if it was not listed."""
        states = self.unlisted_states() if state is None else [state]
        if states and self.results[states[0]] > 0:
            self.results[states[0]] -= 1
        self.needs_count |= len(states) > 1 or version <= self.counted_until

    def count_listed(self, state: str) -> int:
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
        self.prefix = f"{WORK_PREFIX}{account}/{name}/"
        self.records = set[tuple[str, str]]()
        self.jobs = Table(DONE_PREFIX)
        self.functions = Table(RESULT_PREFIX)
        self.attempts: dict[str, bytes] = {}  # of the listed jobs; decoded only for those that are shown
        self.with_keep = set[str]()  # the kinds of its program records that let results expire
        self.last_activity = 0.0
        self.paused = False
        self.schedules: dict[str, Timetable] = {}
        self.last_runs: dict[str, tuple[str, str]] = {}  # the key and state of each schedule's latest job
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
        return self.jobs.has_work or bool(self.schedules) or self.has_program

    @property
    def unexpiring_results(self) -> int:
        """The number of results that never expire. A queue's `keep` applies to all of its results."""
        return 0 if self.with_keep else sum(map(self.jobs.count, OUTCOMES))

    def table_of(self, kind: str) -> Table:
        """Return the table for a kind of task or result."""
        return self.jobs if kind in (JOB_PREFIX, DONE_PREFIX) else self.functions

    def note_run(self, key: str, state: str) -> None:
        """Note the state of a job, if it is the latest of a schedule."""
        if (schedule := schedule_of(key)) in self.schedules and key >= self.last_runs.get(schedule, ("",))[0]:
            self.last_runs[schedule] = key, state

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
        revision: the revision up to which changes have been applied.
    """

    def __init__(self) -> None:
        self.accounts: dict[str, dict[str, WorkGroup]] = {}
        self.holders: dict[int, str] = {}
        self.counters: Counters | None = None
        self.revision = 0
        self._listed = SortedList()  # the version and the `RecordKey` of each listed result
        self._is_filling = False  # whether a count lists results of any age, until the list is full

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
        group = self._group_of(place)
        if place.kind in (JOB_PREFIX, FUNCTION_PREFIX, *_RESULT_KINDS):
            self._apply_task_record(group, place, value, version, now)
        elif place.kind == ATTEMPT_HISTORY_PREFIX:
            _set_or_remove(group.attempts, place.key, value if place.key in group.jobs.entries else None)
        elif place.kind in _NON_TASK_KINDS:
            (group.records.discard if value is None else group.records.add)((place.kind, place.key))
            with contextlib.suppress(*_READ_ERRORS):
                self._apply_non_task_record(group, place, value, now)
        self._drop_if_empty(group)

    def _group_of(self, place: RecordKey) -> WorkGroup:
        groups = self.accounts.setdefault(place.account, {})
        if (group := groups.get(place.name)) is None:
            group = groups[place.name] = WorkGroup(place.account, place.name)
        return group

    def _drop_if_empty(self, group: WorkGroup) -> None:
        if not (group.records or group.jobs.has_work or group.functions.has_work):
            del self.accounts[group.account][group.name]
            if not self.accounts[group.account]:
                del self.accounts[group.account]

    def _put(self, group: WorkGroup, place: RecordKey, entry: Entry | None) -> None:
        """Change a table's entry, and stop listing the oldest result if there are too many."""
        table = group.table_of(place.kind)
        result = RecordKey(group.prefix, table.result_kind, place.key)
        if (old := table.entries.get(place.key)) is not None and old.state in OUTCOMES:
            self._listed.remove((old.version, result))
        table.put(place.key, entry)
        if entry is None and table is group.jobs:
            group.attempts.pop(place.key, None)
        elif entry is not None and entry.state in OUTCOMES:
            self._listed.add((entry.version, result))
            self._is_filling &= len(self._listed) < MAX_LISTED_RESULTS + SPARE_RESULTS
            if len(self._listed) > MAX_LISTED_RESULTS + SPARE_RESULTS:
                _, oldest = self._listed[0]
                self._put(self._group_of(oldest), oldest, None)

    # --- results that the watch has not delivered
    def on_unread(self, place: RecordKey) -> None:
        """Note that a queue has records of this kind, which were not loaded."""
        if place.kind in _RESULT_KINDS:
            table = self._group_of(place).table_of(place.kind)
            table.needs_count = table.is_counting = True

    def tables_to_count(self) -> list[tuple[WorkGroup, Table]]:
        """Return the tables whose counts may be wrong, or that have results that the list lacks."""
        self._is_filling = len(self._listed) < MAX_LISTED_RESULTS
        tables = [(group, table) for group in self.groups(None) for table in (group.jobs, group.functions)]
        for _, table in tables:
            table.needs_count |= self._is_filling and bool(table.results) and bool(table.unlisted_states())
        return [(group, table) for group, table in tables if table.needs_count]

    def finish_count(self, group: WorkGroup, table: Table, correction: Counter[str], revision: int) -> None:
        """Correct the numbers of a table's results, after a count that has ended at this revision."""
        table.results += correction
        table.counted_until, table.is_counting = revision, False
        self._drop_if_empty(group)

    def would_list(self, version: int) -> bool:
        """Return whether a result with this version is one of the latest."""
        return self._is_filling or (bool(self._listed) and version > self._listed[0][0])

    def has(self, place: RecordKey) -> bool:
        """Return whether a job or function is listed."""
        group = self.accounts.get(place.account, {}).get(place.name)
        return group is not None and place.key in group.table_of(place.kind).entries

    def list_result(self, place: RecordKey, result: Item, attempts: Item | None) -> None:
        """List a result that has been counted, unless its job has a newer entry."""
        if not self.has(place):
            group = self._group_of(place)
            if attempts is not None and place.kind == DONE_PREFIX:
                group.attempts[place.key] = attempts.value
            self._put(group, place, _result_entry(place.kind, result.value, result.version, None))

    # --- changes
    def _apply_task_record(
        self, group: WorkGroup, place: RecordKey, value: bytes | None, version: int, now: float
    ) -> None:
        table = group.table_of(place.kind)
        is_result, old = place.kind in _RESULT_KINDS, table.entries.get(place.key)
        was_result = old is not None and old.state in OUTCOMES
        if place.kind == FUNCTION_PREFIX:
            group.waits.pop(place.key, None)
            group.warnings.pop(place.key, None)
        if old is not None and was_result and (is_result or value is not None):
            table.uncount(old.state, version)
            table.retried = place.key, 0 if is_result else version
        elif is_result and value is None and table.retried != (place.key, version):
            table.uncount(None, version)
        if value is None:
            # One transaction writes the result and deletes the task, or the reverse for a retry. The deletion
            # must not remove the entry that the write has just made.
            if old is None or was_result == is_result:
                self._put(group, place, None)
                if group.last_runs.get(schedule := schedule_of(place.key), ("",))[0] == place.key:
                    del group.last_runs[schedule]
            return
        if is_result:
            entry = _result_entry(place.kind, value, version, self.counters)
            table.results[entry.state] += 1
        else:
            entry = _task_entry(group, place, value, version, now)
        self._put(group, place, entry)
        if entry.state != "waiting":
            group.last_activity = now
        if group.schedules:
            group.note_run(place.key, entry.state)

    def _apply_non_task_record(
        self, group: WorkGroup, place: RecordKey, value: bytes | None, now: float
    ) -> None:
        if place.kind == PROGRAM_KEY:  # a paused queue always has this key
            if group.paused:  # the pause does not count as a stall
                group.paused, group.last_activity = False, now
            group.paused = value is not None and QueueConfig.read(value).paused
        if place.kind in (QUEUE_CONFIG_KEY, PROGRAM_KEY):
            has_keep = value is not None and QueueConfig.read(value).keep
            (group.with_keep.add if has_keep else group.with_keep.discard)(place.kind)
        elif place.kind == SERVICE_KEY:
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


def _set_or_remove(mapping: dict[Any, Any], key: object, value: object) -> None:
    if value is None:
        mapping.pop(key, None)
    else:
        mapping[key] = value


def _finite_or_zero(number: float) -> float:
    """Return the number, or 0 if it is not finite: NaN would corrupt a sorted list."""
    return float(number) if math.isfinite(number) else 0.0


def _result_entry(kind: str, value: bytes, version: int, counters: Counters | None) -> Entry:
    try:
        ended = FunctionOutcome.read(value) if kind == RESULT_PREFIX else FunctionOutcome(value)
        result = read_result("", version, ended.result)
        state, detail = _state_of(result), ""
        if counters is not None:
            (counters.functions if kind == RESULT_PREFIX else counters.jobs)[state] += 1
            if kind == DONE_PREFIX and 0 < result.seconds < math.inf:
                counters.job_seconds.observe(result.seconds)
        if state == "failed":
            # After a limit or a trap, the last output is not the cause.
            said = request_line(result.reason, result.stderr) or result.stderr
            cause = failure_cause(said, max_length=MAX_DETAIL_LENGTH) if result.exit_code else ""
            detail = cause or str(result.reason)[:MAX_DETAIL_LENGTH]
        return Entry(state, version, int(result.begun), _finite_or_zero(ended.at), detail)
    except _READ_ERRORS as error:
        return Entry("failed", version, detail=f"cannot read the record: {error}"[:MAX_DETAIL_LENGTH])


def _task_entry(group: WorkGroup, place: RecordKey, value: bytes, version: int, now: float) -> Entry:
    try:
        if place.kind == JOB_PREFIX:
            return _job_entry(Job.read(value), group.jobs.entries.get(place.key), version, now)
        return _function_entry(group, place, Function.read(value), version, now)
    except _READ_ERRORS as error:
        detail = f"cannot read the record: {error}"[:MAX_DETAIL_LENGTH]
        return Entry("waiting", version, time=now, detail=detail)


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
    awaited = [
        f"{wait.to}: {wait.what}" if wait.to else wait.what or f"an answer to {wait.address}"
        for wait in waits[:3]
    ]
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
