"""The arguments, results and states of jobs."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Literal, NamedTuple

from wetware.sandbox.result import Result
from wetware.work.specs import JobSpec

if TYPE_CHECKING:
    from wetware.process.reasons import ExitReason
    from wetware.work.core.waiting import WaitingReason

__all__ = ["Attempt", "JobResult", "JobSpec", "JobState"]


class Attempt(NamedTuple):
    """An attempt to run a job, or to run a durable function until its next suspension.

    Attributes:
        number: its number, from 1.
        node: the peer id of the node that ran it.
        started: the start time, in seconds since the epoch.
        ended: the end time; None while the attempt is running, or if its node was lost.
        error: why it failed; empty if it did not.
    """

    number: int
    node: str
    started: float
    ended: float | None
    error: str


@dataclass(frozen=True, slots=True, kw_only=True, repr=False, eq=False)
class JobResult(Result):
    """The result of a job's last attempt, or of a durable function.

    Attributes:
        key: the job's key, or the function's name.
        version: a cursor for `results`. Later results have higher versions.
        begun: the number of attempts; for a function, the number of times that it was started or resumed.
        attempts: the last 20 attempts; empty if a node of an earlier version wrote the result.
    """

    key: str
    version: int
    begun: int
    attempts: tuple[Attempt, ...] = ()


class _JobFields(NamedTuple):
    key: str
    state: Literal["waiting", "running", "done", "failed"]
    begun: int
    reason: ExitReason | None = None


class JobState(_JobFields):
    """The state of a job.

    Attributes:
        key: the job's key.
        state: `waiting`, `running`, `done` or `failed`.
        begun: the number of attempts so far.
        reason: the exit reason of its last attempt; None if it has no result yet.
        waiting: for a waiting job, the nodes that decline to start the job. Each entry gives the node's
            reason and the time at which the problem began.
        attempts: its attempts so far.
        due: the earliest start time of a job that was delayed or will be retried, in seconds since the epoch.
        group: the group of the job; empty if it has none.
    """

    # These are not fields of the tuple, so that programs that unpack its four fields keep working.
    waiting: tuple[WaitingReason, ...] = ()
    attempts: tuple[Attempt, ...] = ()
    due: float = 0.0
    group: str = ""

    def __repr__(self) -> str:
        fields = super().__repr__()
        return f"{fields[:-1]}, waiting={self.waiting!r})" if self.waiting else fields
