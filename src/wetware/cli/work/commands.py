"""`ww work`: list, inspect, retry and remove jobs. These commands are also available in `ww job`."""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections import Counter
from dataclasses import asdict, dataclass
from typing import TYPE_CHECKING, Any, ClassVar, Literal

import click

from wetware.admin.command_error import CommandError
from wetware.admin.plurals import pluralize
from wetware.base.units import format_duration
from wetware.cli.account_options import account_options
from wetware.cli.app import JSON_FLAG_KEY, LazyGroup, json_option
from wetware.cli.completing import complete_queue
from wetware.cli.connection_options import client_options, cluster_connection
from wetware.cli.exit_codes import ExitCode
from wetware.cli.ps import format_timestamp
from wetware.cli.removal import Removal
from wetware.cli.render import note
from wetware.cli.results import Block, Result, SilentResult, Table, Text
from wetware.cli.work.function_reruns import RerunFunctions, retry_functions
from wetware.cli.work.function_table import FunctionTable, PartialOutput
from wetware.cli.work.job_logs import AttemptLog, existing_state, follow_output
from wetware.cli.work.listing import list_work
from wetware.process.reasons import Killed, with_backtrace
from wetware.work.core.functions import FUNCTIONS_QUEUE
from wetware.work.core.job_logs import JobOutput
from wetware.work.core.records import PAUSED_REASON
from wetware.work.core.timetable import SCHEDULE_PREFIX

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Mapping, Sequence

    from wetware.cluster_client import ClusterClient
    from wetware.work.core.timetable import Timetable
    from wetware.work.core.waiting import WaitingReason
    from wetware.work.jobs import JobResult, Jobs, JobState
    from wetware.work_methods import WorkMethods

__all__ = [
    "JobList",
    "Output",
    "QueueList",
    "RetryResult",
    "describe_why_waiting",
    "logs",
    "ls",
    "retry",
    "rm",
    "work",
]


class _Commands(LazyGroup):
    table: ClassVar[Mapping[str, tuple[str, str, str]]] = {  # type: ignore[misc]  # each group has its own
        "ls": ("wetware.cli.work.commands", "ls", "List queues, or the jobs of one."),
        "logs": ("wetware.cli.work.commands", "logs", "Show the output of a job."),
        "retry": ("wetware.cli.work.commands", "retry", "Retry failed jobs."),
        "rm": ("wetware.cli.work.commands", "rm", "Remove jobs and their results."),
    }


class _WorkOrJobCommand(click.Command):
    """A command that `ww work` and `ww job` share. Its help example uses the group that the user typed."""

    def format_epilog(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        group = ctx.parent.info_name if ctx.parent else "work"
        formatter.write_paragraph()
        with formatter.indentation():
            formatter.write_text(str(self.epilog).replace("ww work", f"ww {group}"))


@click.group(cls=_Commands, epilog="Example: ww work ls summaries")
def work() -> None:
    """List, inspect, retry and remove durable jobs; `ww job` has further commands (docs/guides/jobs.md)."""


queue_argument = click.argument("queue", shell_complete=complete_queue)


@contextlib.asynccontextmanager
async def _open_job_queue(queue: str, options: dict[str, Any]) -> AsyncIterator[Jobs]:
    async with cluster_connection(reconnect=True, **options) as client:
        yield await client.jobs(queue)


async def _warn_if_queue_is_missing(client: WorkMethods, queue: str) -> None:
    if queue not in await client.queues():
        note(f"there is no queue {queue!r}; `ww job ls` lists the queues")


def _percent_finished(count: Counter[str]) -> str:
    """Return the percentage of jobs that have finished."""
    return f"{100 * (count['done'] + count['failed']) // count.total()} %" if count.total() else ""


@dataclass(frozen=True, slots=True)
class QueueList:
    """The queues of this account, with the number of jobs in each state, and a reason why they wait."""

    queues: Mapping[str, Counter[str]]
    paused: Sequence[str] = ()
    reasons: Sequence[tuple[str, str]] = ()
    output_stream: Literal["stdout", "stderr"] = "stdout"

    @property
    def exit_code(self) -> int:
        """Always 0, even if there are no queues."""
        return ExitCode.OK

    def output_blocks(self) -> Sequence[Block]:
        """Return a table of the queues."""
        states = ("waiting", "running", "done", "failed")
        rows = [
            (
                f"{name} (paused)" if name in self.paused else name,
                *(str(count[state]) for state in states),
                _percent_finished(count),
            )
            for name, count in self.queues.items()
        ]
        reasons = [Text(f"{name}: {reason}") for name, reason in self.reasons]
        return [Table("queues", ("queue", *states, "progress"), rows), *reasons]

    def to_json(self) -> dict[str, object]:
        """Return the number of jobs by queue and state."""
        return {
            "queues": {name: dict(count) for name, count in self.queues.items()},
            "paused": list(self.paused),
            **({"waiting": dict(self.reasons)} if self.reasons else {}),
        }


def describe_why_waiting(job: JobState) -> str:
    """Return why a job has not started, and since when it has been waiting."""
    reasons = [
        f"{each} (since {format_timestamp(each.since)})" if each.since else str(each) for each in job.waiting
    ]
    if time.time() < job.due < time.time() + 1e10:  # a later date could not be formatted
        reasons.insert(0, f"{'next attempt' if job.begun else 'not before'} {format_timestamp(job.due)}")
    return "; ".join(reasons)


def _describe_timetable(times: Timetable) -> str:
    return f"every {format_duration(times.every)}" if times.every else f"{times.cron} ({times.zone})"


@dataclass(frozen=True, slots=True)
class JobList:
    """The jobs of a queue, and its schedules."""

    jobs: Sequence[JobState]
    schedules: Mapping[str, Timetable]
    waiting: Sequence[WaitingReason] = ()
    paused: bool = False
    output_stream: Literal["stdout", "stderr"] = "stdout"

    @property
    def exit_code(self) -> int:
        """Always 0, even if there are no jobs."""
        return ExitCode.OK

    def output_blocks(self) -> Sequence[Block]:
        """Return a table of the jobs."""
        rows = [
            (
                job.key,
                job.state,
                str(job.begun),
                describe_why_waiting(job) if job.reason is None else str(job.reason),
            )
            for job in self.jobs
        ]
        jobs = Table("jobs", ("key", "state", "tries", "end"), rows)
        pause = [Text(PAUSED_REASON)] if self.paused else []
        if not self.schedules:
            return [jobs, *pause]
        times = [
            (key, _describe_timetable(each), "paused" if each.paused else format_timestamp(each.due))
            for key, each in self.schedules.items()
        ]
        held = [
            Text(f"{each.task} waits: {each}")
            for each in self.waiting
            if each.task.startswith(SCHEDULE_PREFIX)
        ]
        return [jobs, Table("schedules", ("key", "times", "next"), times), *held, *pause]

    def to_json(self) -> dict[str, object]:
        """Return the jobs and the schedules."""
        return {
            "paused": self.paused,
            "jobs": [
                {
                    "key": job.key,
                    "group": job.group or None,
                    "state": job.state,
                    "tries": job.begun,
                    "waiting": [asdict(each) for each in job.waiting],
                    "reason": job.reason and {**job.reason.to_dict(), "text": str(job.reason)},
                }
                for job in self.jobs
            ],
            "schedules": [
                {"key": key, "times": _describe_timetable(each), "next": each.due, "paused": each.paused}
                for key, each in self.schedules.items()
            ],
        }


@click.command(
    cls=_WorkOrJobCommand,
    short_help="List queues, or the jobs of one.",
    epilog="Example: ww work ls summaries",
)
@click.argument("queue", required=False, shell_complete=complete_queue)
@account_options
@client_options
@json_option
def ls(*, queue: str | None, **options: Any) -> Result:
    """List the queues of this account, or the jobs of QUEUE.

    The queue `functions` lists durable functions.
    """

    async def fetch(client: WorkMethods) -> Result:
        if queue == FUNCTIONS_QUEUE and (functions := [each async for each in client.functions.states()]):
            return FunctionTable(functions)
        if queue is not None:
            jobs = await client.jobs(queue)
            await _warn_if_queue_is_missing(client, queue)
            return JobList(
                [state async for state in jobs.states()],
                await jobs.schedules(packed=True),
                await jobs.waiting(),
                await jobs.is_paused(),
            )
        found = {}
        reasons = []
        for name in await client.queues():
            states = [state.state async for state in (await client.jobs(name)).states()]
            if name == FUNCTIONS_QUEUE:
                states += [each.state async for each in client.functions.states()]
            found[name] = Counter[str](states)
            waiting = await (await client.jobs(name)).waiting() if "waiting" in states else []
            reasons += [(name, each.reason) for each in waiting if each.node and not each.is_routine][:1]
        paused = [name for name in found if await (await client.jobs(name)).is_paused()]
        return QueueList(found, paused, reasons)

    return list_work(fetch, options, queue=queue)


@dataclass(frozen=True, slots=True)
class Output:
    """The output and the exit reason of a durable function."""

    result: JobResult
    output_stream: Literal["stdout", "stderr"] = "stdout"

    @property
    def exit_code(self) -> int:
        """Always 0, even if the job failed."""
        return ExitCode.OK

    def output_blocks(self) -> Sequence[Block]:
        """Return the output and the exit reason."""
        texts = (self.result.stdout, self.result.stderr, with_backtrace(self.result.reason))
        return [Text(text.removesuffix("\n")) for text in texts if text]

    def to_json(self) -> dict[str, object]:
        """Return the job's stdout, stderr and exit reason as JSON."""
        reason = self.result.reason
        return {
            "stdout": self.result.stdout,
            "stderr": self.result.stderr,
            "reason": {**reason.to_dict(), "text": str(reason)},
        }


@click.command(
    cls=_WorkOrJobCommand,
    short_help="Show the output of a job.",
    epilog="Example: ww work logs summaries ada",
)
@queue_argument
@click.argument("key")
@click.option("--attempt", type=click.IntRange(1), help="Show this attempt instead of the latest.")
@click.option("--follow", "-f", is_flag=True, help="Keep printing output until the job has finished.")
@client_options
@json_option
def logs(
    *, queue: str, key: str, attempt: int | None, follow: bool, **options: Any
) -> Output | PartialOutput | SilentResult:
    """Show the last 64 KiB of stdout and of stderr of job KEY, which may still be running."""
    if follow and click.get_current_context().meta.get(JSON_FLAG_KEY):
        raise click.UsageError("--follow prints plain output: omit it or --json")

    async def fetch() -> Output | PartialOutput | SilentResult:
        async with cluster_connection(reconnect=True, **options) as client:
            if queue == FUNCTIONS_QUEUE and (found := await _function_output(client, key)) is not None:
                if follow or attempt:
                    raise click.UsageError(f"{key!r} is a durable function: omit --follow and --attempt")
                return found
            jobs = await client.jobs(queue)
            state = await existing_state(jobs, key)
            if follow:
                if state.state == "waiting":
                    note(_describe_state(state))
                await follow_output(jobs, state, attempt)
                return SilentResult()
            output = await jobs.output(key, attempt=attempt)
            if output is None and state.reason is None:
                hint = "--follow waits for its output"
                raise CommandError(_describe_state(state), exit_code=ExitCode.NOT_FOUND, hint=hint)
            return AttemptLog(state, output or JobOutput(0, 0.0))

    return asyncio.run(fetch())


async def _function_output(client: ClusterClient, name: str) -> Output | PartialOutput | None:
    if (written := await client.functions.output(name)) is not None:
        return PartialOutput(*written)
    result = await client.functions.result(name)
    return None if result is None else Output(result)


def _describe_state(job: JobState) -> str:
    return ": ".join(filter(None, [f"the job {job.key!r} is {job.state}", describe_why_waiting(job)]))


@dataclass(frozen=True, slots=True)
class RetryResult:
    """The number of failed jobs that were requeued, and how many of them had been cancelled."""

    count: int
    output_stream: Literal["stdout", "stderr"] = "stdout"
    cancelled: int = 0

    @property
    def exit_code(self) -> int:
        """Always 0, even if no job was retried."""
        return ExitCode.OK

    def output_blocks(self) -> Sequence[Block]:
        """Return a one-line summary."""
        cancelled = f", of which {self.cancelled} had been cancelled" if self.cancelled else ""
        return [Text(f"{pluralize(self.count, 'job', 'jobs')} again{cancelled}")]

    def to_json(self) -> dict[str, object]:
        """Return the number of retried jobs as JSON."""
        return {"again": self.count, "cancelled": self.cancelled}


@click.command(
    cls=_WorkOrJobCommand, short_help="Retry failed jobs.", epilog="Example: ww work retry summaries"
)
@queue_argument
@click.argument("keys", metavar="[KEY]...", nargs=-1)
@click.option(
    "--fresh", is_flag=True, allow_from_autoenv=False, help="Let the jobs' calls take effect again."
)
@client_options
@json_option
def retry(*, queue: str, keys: tuple[str, ...], fresh: bool, **options: Any) -> RetryResult | RerunFunctions:
    """Retry the failed jobs with these keys, or all failed jobs. This resets their attempt counts.

    A cancelled job runs again only if you give its key.

    For the queue `functions`, this works like `ww function retry`.
    """

    async def fetch() -> RetryResult | RerunFunctions:
        if queue == FUNCTIONS_QUEUE:
            async with cluster_connection(reconnect=True, **options) as client:
                # An ordinary queue may have this name too.
                if await anext((await client.jobs(queue)).states(), None) is None:
                    if fresh:
                        raise click.UsageError("--fresh is for jobs: use `ww function restart`")
                    return await retry_functions(client, keys)
        async with _open_job_queue(queue, options) as jobs:
            await _note_jobs_that_have_not_failed(jobs, keys)
            reasons = await jobs._requeue(keys, fresh=fresh)  # noqa: SLF001 - `retry` returns only their number
            return RetryResult(len(reasons), cancelled=sum(isinstance(each, Killed) for each in reasons))

    return asyncio.run(fetch())


async def _note_jobs_that_have_not_failed(jobs: Jobs, keys: Sequence[str]) -> None:
    for key in keys:
        if (state := await jobs.state(key)) is None:
            note(f"{jobs.name} has no job {key!r}")
        elif state.state != "failed":
            note(f"the job {key!r} is {state.state}: only failed jobs are retried")
            if state.due > time.time():
                note("to skip its delay, use `ww job cancel` first")
    if not await jobs.has_program():
        note(f"the queue {jobs.name} has no program; `ww job ls` lists the queues")


class RemovedJobs(Removal):
    """The result of `ww job rm`: the removed jobs, and the keys that were not found."""

    JSON_KEY = "removed"


@click.command(
    cls=_WorkOrJobCommand,
    short_help="Remove jobs and their results.",
    epilog="Example: ww work rm summaries ada",
)
@queue_argument
@click.argument("keys", metavar="[KEY]...", nargs=-1)
@click.option(
    "--all", "everything", is_flag=True, help="Remove the whole queue, with its program and schedules."
)
@client_options
@json_option
def rm(*, queue: str, keys: tuple[str, ...], everything: bool, **options: Any) -> RemovedJobs:
    """Remove jobs and their results. Running jobs are stopped."""
    if bool(keys) == everything:
        raise click.UsageError("specify either job keys or --all, but not both")

    async def remove() -> RemovedJobs:
        async with cluster_connection(reconnect=True, **options) as client:
            jobs: Any = await client.jobs(queue)
            await _warn_if_queue_is_missing(client, queue)
            existing = {state.key async for state in jobs.states()}
            functions = None
            # An ordinary queue may have this name too, even while it has no jobs.
            if queue == FUNCTIONS_QUEUE and not (
                existing or await jobs.has_program() or await jobs.schedules(packed=True)
            ):
                jobs = functions = client.functions
                existing = {state.name async for state in jobs.states()}
            if everything:
                await (jobs.clear() if functions is None else functions.remove(*existing))
                return RemovedJobs(sorted(existing), [])
            await jobs.remove(*keys)
            return RemovedJobs(
                [key for key in keys if key in existing], [key for key in keys if key not in existing]
            )

    return asyncio.run(remove())
