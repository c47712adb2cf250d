"""`ww job pause` and `ww job resume`."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Literal

import click

from wetware.admin.command_error import CommandError
from wetware.cli.app import json_option
from wetware.cli.connection_options import client_options
from wetware.cli.exit_codes import ExitCode
from wetware.cli.results import Block, SilentResult, Text
from wetware.cli.work.commands import queue_argument
from wetware.cli.work.job import call_with_queue

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from wetware.work.jobs import Jobs

__all__ = ["pause", "resume"]

_schedule_option = click.option("--schedule", metavar="KEY", help="Only this schedule of the queue.")


@dataclass(frozen=True, slots=True)
class PauseResult(SilentResult):
    """Whether a queue or a schedule is paused now, and whether the command changed that."""

    subject: str
    paused: bool
    changed: bool
    output_stream: Literal["stdout", "stderr"] = "stdout"

    def output_blocks(self) -> Sequence[Block]:
        """Return a one-line summary."""
        if self.changed:
            return [Text(f"{'paused' if self.paused else 'resumed'} {self.subject}")]
        return [Text(f"{self.subject} is {'already' if self.paused else 'not'} paused")]

    def to_json(self) -> dict[str, object]:
        """Return the state, and whether it changed."""
        return {"paused": self.paused, "changed": self.changed}


def _set_paused(
    queue: str, schedule: str | None, options: Mapping[str, object], *, paused: bool
) -> PauseResult:
    async def change(jobs: Jobs) -> bool:
        if schedule is None and not await jobs.has_program():
            hint = "`ww job ls` lists the queues, and `ww job use` sets a program"
            raise CommandError(
                f"{queue} is not a job queue with a program", exit_code=ExitCode.NOT_FOUND, hint=hint
            )
        if schedule is not None and schedule not in await jobs.schedules(packed=True):
            hint = f"`ww job ls {queue}` lists its schedules"
            raise CommandError(
                f"{queue} has no schedule {schedule!r}", exit_code=ExitCode.NOT_FOUND, hint=hint
            )
        return await (jobs.pause if paused else jobs.resume)(schedule=schedule)

    subject = f"the queue {queue}" if schedule is None else f"the schedule {schedule} of {queue}"
    return PauseResult(subject, paused, call_with_queue(queue, options, change, is_short=True))


@click.command(short_help="Pause a queue or a schedule.", epilog="Example: ww job pause mails")
@queue_argument
@_schedule_option
@client_options
@json_option
def pause(*, queue: str, schedule: str | None, **options: object) -> PauseResult:
    """Start no more jobs of QUEUE until `ww job resume`. Running jobs finish, and jobs can still be added.

    With --schedule, the queue keeps running, and that schedule adds no jobs.
    """
    return _set_paused(queue, schedule, options, paused=True)


@click.command(short_help="Resume a paused queue or schedule.", epilog="Example: ww job resume mails")
@queue_argument
@_schedule_option
@client_options
@json_option
def resume(*, queue: str, schedule: str | None, **options: object) -> PauseResult:
    """Resume QUEUE, or one of its schedules. A schedule skips the runs that it missed during the pause."""
    return _set_paused(queue, schedule, options, paused=False)
