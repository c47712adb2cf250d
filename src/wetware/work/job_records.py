"""Decodes the stored records of jobs into results and states. An unreadable record never fails a listing."""

from __future__ import annotations

import contextlib
import time
from typing import TYPE_CHECKING

from wetware.errors import LocalError, WetwareError
from wetware.process.reasons import Trapped
from wetware.work.core.records import (
    DONE_PREFIX,
    JOB_PREFIX,
    AttemptHistory,
    Job,
    QueueConfig,
    ignoring_damage,
)
from wetware.work.core.waiting import WaitingReason
from wetware.work.job_types import Attempt, JobResult, JobState
from wetware.work.results import unpack

if TYPE_CHECKING:
    from collections.abc import Iterable

    from wetware.kv.core.transaction import Item

__all__ = [
    "read_attempt_history",
    "read_attempts",
    "read_group_limits",
    "read_job_state",
    "read_result",
    "read_result_and_blob",
    "read_retention",
]


def read_retention(use: Item | None) -> float | None:
    """Return a queue's result retention time (`keep`), or None if its configuration cannot be read."""
    with ignoring_damage():
        return QueueConfig.read(use.value).keep if use else None
    return None


def read_group_limits(use: Item) -> str:
    """Describe a queue's limits for each group; empty if it has none, or they cannot be read."""
    limits = []
    with contextlib.suppress(LocalError, ValueError):
        config = QueueConfig.read(use.value)
        if config.group_at_once > 0:
            limits.append(f"{config.group_at_once} at a time")
        if config.group_rate > 0:
            limits.append(f"one start every {1 / config.group_rate:g} s")
    return " and ".join(limits)


def read_attempt_history(item: Item | None, version: int | None = None) -> AttemptHistory:
    """Decode a job's attempt history.

    If `version` is given, ignore a history that was written for a different version of the result. That
    happens because earlier releases write a result without updating the history.
    """
    with contextlib.suppress(LocalError):
        if item is not None and version in (None, item.version):
            return AttemptHistory.read(item.value)
    return AttemptHistory()


def read_attempts(item: Item | None, version: int | None = None) -> tuple[Attempt, ...]:
    """Return the attempts of a job.

    If `version` is given, attempts that were recorded for another version of the result are ignored.
    """
    found = [
        each
        for each in read_attempt_history(item, version).attempts
        if isinstance(each, list) and len(each) == 5
    ]
    return tuple(
        Attempt(number, node, start, end or None, error) for number, node, start, end, error in found
    )


def read_job_state(
    item: Item, runs: Item | None, reasons: Iterable[WaitingReason], group_limits: str = ""
) -> JobState:
    """Return the state of a job from its record or its result. An unreadable record raises no error."""
    key = item.key.partition("/")[2]
    if item.key.startswith(DONE_PREFIX):
        done = read_result(item.key, item.version, item.value)
        state = JobState(key, "done" if done.ok else "failed", done.begun, done.reason)
        state.attempts = read_attempts(runs, item.version)
        state.group = read_attempt_history(runs, item.version).group
        return state
    try:
        job = Job.read(item.value)
    except LocalError as error:
        job, reasons = Job(), [WaitingReason(JOB_PREFIX, "", str(error))]
    state = JobState(key, "running" if job.holder else "waiting", job.begun)
    state.attempts = read_attempts(runs)[: job.begun]
    state.group = job.group
    state.due = job.due if job.due >= 1 else 0.0  # smaller values only store the order of jobs
    if job.due > time.time():  # it needs no slot yet
        reasons = [each for each in reasons if not each.is_routine]
    state.waiting = tuple(
        each for each in reasons if each.applies_to(JOB_PREFIX, key, running=bool(job.holder))
    )
    if job.group and group_limits and not (job.holder or state.waiting) and job.due <= time.time():
        reason = f"its group {job.group!r} is limited to {group_limits}"
        state.waiting = (WaitingReason(f"{JOB_PREFIX}{key}", "", reason),)
    return state


def read_result(key: str, version: int, content: bytes) -> JobResult:
    """Decode a result, without the parts that are stored as a blob."""
    return read_result_and_blob(key, version, content)[0]


def read_result_and_blob(
    key: str, version: int, content: bytes, attempts: tuple[Attempt, ...] = ()
) -> tuple[JobResult, str]:
    """Decode a result. Also return the CID of the blob that holds its large fields, or "" if none."""
    key = key.partition("/")[2]
    try:
        fields = unpack(content)
        large = fields.pop("large", "")
        return JobResult(key=key, version=version, attempts=attempts, **fields), large
    except (WetwareError, ValueError, TypeError, LookupError, AttributeError) as error:
        reason = Trapped(f"the result cannot be read: {error}")  # one record must not fail a whole listing
        return JobResult(
            key=key,
            version=version,
            begun=0,
            stdout_bytes=b"",
            stderr_bytes=b"",
            reason=reason,
            attempts=attempts,
        ), ""
