"""Maintains the stored attempts of a job or a durable function (`AttemptHistory`)."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

from wetware.process.reasons import Exited, NodeLost
from wetware.work.core.failure_cause import failure_cause
from wetware.work.core.records import AttemptHistory, ignoring_damage

if TYPE_CHECKING:
    from wetware.kv.core.transaction import Item
    from wetware.process.reasons import ExitReason

__all__ = [
    "current_attempt_node",
    "describe_run_failure",
    "drop_last_attempt",
    "end_attempt",
    "mark_lost_attempts",
    "read_stored_attempts",
    "seconds_since_last_success",
    "start_attempt",
]

MAX_STORED_ATTEMPTS: Final = 20
MAX_ERROR_LENGTH: Final = 500
MAX_CAUSE_LENGTH: Final = 400
"""Leaves room for the exit reason."""
MAX_AGE_SECONDS: Final = 10 * 365 * 86400.0


def read_stored_attempts(item: Item | None) -> AttemptHistory:
    """Return the well-formed attempts in a record.

    Validation is needed because accounts can write records.
    """
    runs = AttemptHistory()
    with ignoring_damage():
        runs = runs if item is None else AttemptHistory.read(item.value)
    attempts = [a for a in runs.attempts if isinstance(a, list) and len(a) == 5 and isinstance(a[0], int)]
    return AttemptHistory(attempts, trace=runs.trace, instance=runs.instance, uses_frames=runs.uses_frames)


def mark_lost_attempts(runs: AttemptHistory) -> AttemptHistory:
    """Mark each unfinished attempt as failed because its node was lost."""
    return replace(runs, attempts=[a if a[3] else [*a[:4], str(NodeLost(a[1]))] for a in runs.attempts])


def start_attempt(runs: AttemptHistory, number: int, node: str, now: float) -> AttemptHistory:
    """Append a new attempt, and drop the oldest ones beyond the limit."""
    return replace(runs, attempts=[*runs.attempts, [number, node, now, 0.0, ""]][-MAX_STORED_ATTEMPTS:])


def end_attempt(runs: AttemptHistory, error: str, now: float) -> AttemptHistory:
    """End the last attempt; `error` is empty if it succeeded."""
    last = [[*attempt[:3], now, error[:MAX_ERROR_LENGTH]] for attempt in runs.attempts[-1:]]
    return replace(runs, attempts=[*runs.attempts[:-1], *last])


def drop_last_attempt(runs: AttemptHistory) -> AttemptHistory:
    """Remove the last attempt from the history, because its program never started."""
    return replace(runs, attempts=runs.attempts[:-1])


def current_attempt_node(runs: AttemptHistory) -> str:
    """Return the node that is running the last attempt; empty if it is unknown or the attempt has ended."""
    return str(runs.attempts[-1][1]) if runs.attempts and not runs.attempts[-1][3] else ""


def seconds_since_last_success(runs: AttemptHistory, now: float) -> float:
    """Return the time since an attempt last ended without an error; 0 if that is unknown."""
    ended = next((each[3] for each in reversed(runs.attempts) if each[3] and not each[4]), None)
    return now - ended if isinstance(ended, float) and 0 < now - ended < MAX_AGE_SECONDS else 0.0


def describe_run_failure(reason: ExitReason, stderr: str) -> str:
    """Return why a run failed, with its exception."""
    if not isinstance(reason, Exited):  # it was stopped, so it has survived any traceback
        stderr = stderr[-MAX_ERROR_LENGTH:].strip().rpartition("\n")[2]
    return ": ".join(filter(None, [str(reason), failure_cause(stderr, max_length=MAX_CAUSE_LENGTH)]))
