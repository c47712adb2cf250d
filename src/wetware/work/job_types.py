"""The arguments, results and states of jobs."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Literal, NamedTuple

from wetware.sandbox.result import Result
from wetware.work.stored_spec import NamedSpec

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from wetware.process.reasons import ExitReason
    from wetware.wasm.limits import Limits
    from wetware.work.core.waiting import Waiting

__all__ = ["Attempt", "JobResult", "JobSpec", "JobState"]


class JobSpec(NamedSpec, total=False):
    """The inputs, rights and limits of each job: those of `RunSpec` for which nobody has to be there.

    Attributes:
        stdin: the content of standard input.
        values: variables of source, by name.
        files: files in the memory of source, by name.
        packages: the packages that source may import.
        imports: modules that are imported already.
        limits: the limits of each job.
        env: all environment variables.
        secrets: further environment variables, each with the name of the secret that has its value.
        isolation: "process" for an operating-system process of its own.
    """

    stdin: str | bytes
    values: Mapping[str, object]
    files: Mapping[str, bytes | str]
    packages: Sequence[str]
    imports: Sequence[str]
    limits: Limits | Mapping[str, Any]
    env: Mapping[str, str]
    secrets: Mapping[str, str]
    isolation: Literal["shared", "process"]


class Attempt(NamedTuple):
    """One attempt at a job.

    Attributes:
        number: its number, from 1.
        node: the peer id of the node that ran it.
        started: its start, in seconds since the epoch.
        ended: its end; None while it runs, or if its node was lost.
        error: why it failed; empty if it has not.
    """

    number: int
    node: str
    started: float
    ended: float | None
    error: str


@dataclass(frozen=True, slots=True, kw_only=True)
class JobResult(Result):
    """The result of a job: that of its last try.

    Attributes:
        key: the key of the job.
        version: the number of the result: later ones are larger.
        begun: the number of attempts.
        attempts: the last 20 attempts; empty if a node of an earlier version ran the job.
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
        key: the key of the job.
        state: `waiting`, `running`, `done` or `failed`.
        begun: how often it was begun.
        reason: how its last attempt ended; None for a job without a result.
        waiting: for a waiting job, the nodes that do not start it, with why and since when.
        attempts: its attempts so far.
    """

    # These are not fields of the tuple, so that programs that unpack its four fields keep working.
    waiting: tuple[Waiting, ...] = ()
    attempts: tuple[Attempt, ...] = ()

    def __repr__(self) -> str:
        fields = super().__repr__()
        return f"{fields[:-1]}, waiting={self.waiting!r})" if self.waiting else fields
