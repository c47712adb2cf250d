"""The output of a job for `ww job logs`: one attempt, or all further output as it is printed."""

from __future__ import annotations

import asyncio
import sys
from dataclasses import dataclass
from typing import TYPE_CHECKING, BinaryIO, Final, Literal

from wetware.admin.command_error import CommandError
from wetware.cli.exit_codes import ExitCode
from wetware.cli.render import note
from wetware.cli.results import Block, SilentResult, Text
from wetware.cli.streams import escape_filter_for, write_and_flush
from wetware.process.reasons import with_backtrace

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.work.jobs import JobOutput, Jobs, JobState

__all__ = ["AttemptLog", "existing_state", "follow_output"]

FOLLOW_INTERVAL_SECONDS: Final = 1.0


async def existing_state(jobs: Jobs, key: str) -> JobState:
    """Return the state of a job. Raises `CommandError` if there is no such job."""
    if (state := await jobs.state(key)) is None:
        raise CommandError(
            f"{jobs.name} has no job and no result for {key!r}",
            exit_code=ExitCode.NOT_FOUND,
            hint=f"`ww job ls {jobs.name}` lists its jobs",
        )
    return state


def _outcome(state: JobState, attempt: int) -> str:
    if attempt == state.begun and state.reason is not None:
        return with_backtrace(state.reason)
    error = next((each.error for each in state.attempts if each.number == attempt), "")
    return f"attempt {attempt} failed: {error}" if error else f"attempt {attempt} is running"


@dataclass(frozen=True, slots=True)
class AttemptLog(SilentResult):
    """The output of one attempt, and how the attempt has ended."""

    state: JobState
    output: JobOutput
    output_stream: Literal["stdout", "stderr"] = "stdout"

    def output_blocks(self) -> Sequence[Block]:
        """Return the output and the outcome."""
        output = self.output
        texts = [output.stdout, output.stderr, _outcome(self.state, output.attempt)]
        if omitted := output.stdout_omitted + output.stderr_omitted:
            texts.insert(0, f"[{omitted} bytes of output were not stored]")
        return [Text(text.removesuffix("\n")) for text in texts if text]

    def to_json(self) -> dict[str, object]:
        """Return the output as JSON. Only the attempt that gave the job's result has a `reason`."""
        output = self.output
        reason = self.state.reason if output.attempt == self.state.begun else None
        return {
            "stdout": output.stdout,
            "stderr": output.stderr,
            "reason": reason and {**reason.to_dict(), "text": str(reason)},
            "attempt": output.attempt,
            "state": self.state.state,
            "omitted": output.stdout_omitted + output.stderr_omitted,
        }


class _Follower:
    """Prints each byte of one stream once, given overlapping tails of it."""

    def __init__(self, stream: BinaryIO) -> None:
        self._stream, self._filter, self._printed = stream, escape_filter_for(stream), 0

    def show(self, tail: bytes, start: int) -> None:
        if start > self._printed:
            note(f"{start - self._printed} bytes of output were not stored")
        new = tail[max(self._printed - start, 0) :]
        self._printed = max(self._printed, start + len(tail))
        write_and_flush(self._stream, new if self._filter is None else self._filter.feed(new))


async def follow_output(jobs: Jobs, state: JobState, attempt: int | None) -> None:
    """Print the output of one attempt as it appears; by default, of the latest and all further ones."""
    number = attempt or max(state.begun, 1)
    while True:
        stdout, stderr = _Follower(sys.stdout.buffer), _Follower(sys.stderr.buffer)
        while True:
            state = await existing_state(jobs, state.key)  # first, so that the last output is not missed
            is_due = state.begun >= number or state.reason is not None  # raises if it never came
            if is_due and (output := await jobs.output(state.key, attempt=number)):
                stdout.show(output.stdout_bytes, output.stdout_omitted)
                stderr.show(output.stderr_bytes, output.stderr_omitted)
            if state.reason is not None or state.begun - (state.state == "running") >= number:
                break
            await asyncio.sleep(FOLLOW_INTERVAL_SECONDS)
        note(_outcome(state, min(number, state.begun)))
        if attempt or (state.reason is not None and number >= state.begun):
            return
        number += 1
