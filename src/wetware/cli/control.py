"""`ww kill`, `pause`, `resume` and `wait`: control processes anywhere in the cluster."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Literal

import click

from wetware.admin.nodes import parse_target
from wetware.cli.app import json_option
from wetware.cli.completing import complete_process
from wetware.cli.connection_options import client_options
from wetware.cli.exit_codes import ExitCode
from wetware.cli.options import TextParamType
from wetware.cli.results import Block, Table, Text
from wetware.errors import LocalError, OutcomeUnknownError, WetwareError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Sequence

    from wetware.admin.fleet import Fleet
    from wetware.admin.nodes import Target
    from wetware.client.remote import RemoteProcess
    from wetware.process.reasons import ExitReason

__all__ = ["TARGET_TYPE", "ControlResult", "WaitResult", "kill", "pause", "resume", "wait"]


class _TargetParamType(TextParamType):
    name = "pid[@node]"

    def read(self, text: str) -> Target:
        """Parse `PID` or `PID@NODE`."""
        try:
            return parse_target(text)
        except LocalError as error:
            raise ValueError(str(error)) from None


TARGET_TYPE = _TargetParamType()

_targets_argument = click.argument(
    "targets",
    metavar="PID[@NODE]...",
    nargs=-1,
    required=True,
    type=TARGET_TYPE,
    shell_complete=complete_process,
)


@dataclass(frozen=True, slots=True)
class ControlResult:
    """The processes that a command changed, and those for which it failed.

    Attributes:
        verb: the action, such as "killed".
        done: the changed processes, as `pid@peer id`.
        failed: (target, reason) for each failure.
        code: the exit code of the first failure.
    """

    verb: str
    done: Sequence[str]
    failed: Sequence[tuple[str, str]] = ()
    code: int = ExitCode.OK
    output_stream: Literal["stdout", "stderr"] = "stdout"

    @property
    def exit_code(self) -> int:
        """0 if all processes were changed."""
        return self.code

    def output_blocks(self) -> Sequence[Block]:
        """Return no output, because success prints nothing and errors have already been printed."""
        return []

    def to_json(self) -> dict[str, object]:
        """Return the changed processes, and the failures."""
        return {
            self.verb: list(self.done),
            "failed": [{"process": name, "error": why} for name, why in self.failed],
        }


def _apply_to_targets(
    verb: str,
    targets: Sequence[Target],
    options: dict[str, Any],
    action: Callable[[Fleet, Target], Awaitable[str]],
) -> ControlResult:
    from wetware.cli.app import as_command_error
    from wetware.cli.fleet_connection import fleet
    from wetware.cli.render import error

    async def run_operation() -> ControlResult:
        done: list[str] = []
        failed: list[tuple[str, str]] = []
        code = 0
        async with fleet(**options) as cluster:
            for target in targets:
                try:
                    address = await action(cluster, target)
                except WetwareError as problem:
                    failure = as_command_error(problem)
                    error(str(failure), hint=failure.hint)
                    failed.append((str(target), str(failure)))
                    code = code or failure.exit_code
                else:
                    done.append(address)
        return ControlResult(verb, done, failed, code)

    return asyncio.run(run_operation())


def _without_retry(
    change: Callable[[RemoteProcess], Awaitable[None]],
) -> Callable[[Fleet, Target], Awaitable[str]]:
    """Wrap an operation so that it is not retried after a lost connection.

    A retry could override another user who has reversed the operation in the meantime.
    """

    async def query(cluster: Fleet, target: Target) -> str:
        process = await cluster.process(target)
        try:
            await change(process)
        except OutcomeUnknownError as error:
            raise OutcomeUnknownError(f"{process.address}: {error}; `ww ps` shows its state") from None
        return process.address

    return query


@click.command(short_help="Kill processes and their descendants.", epilog="Example: ww kill 7@k3fWq9")
@_targets_argument
@client_options
@json_option
def kill(*, targets: tuple[Target, ...], **options: Any) -> ControlResult:
    """Kill processes and their descendants.

    Identify a process by its pid, or by PID@NODE if several nodes have a process with that pid.
    """

    async def end(cluster: Fleet, target: Target) -> str:
        process = await cluster.reconnecting_process(target)
        await process.kill()
        return process.address

    return _apply_to_targets("killed", targets, options, end)


@click.command(short_help="Pause processes until `ww resume`.", epilog="Example: ww pause 7@k3fWq9")
@_targets_argument
@click.option("--force", is_flag=True, help="Pause immediately, without notifying the program.")
@client_options
@json_option
def pause(*, targets: tuple[Target, ...], force: bool, **options: Any) -> ControlResult:
    """Pause processes until `ww resume`.

    A program that handles the pause event pauses itself; any other is stopped between two instructions.
    """
    return _apply_to_targets(
        "paused", targets, options, _without_retry(lambda process: process.pause(force=force))
    )


@click.command(short_help="Resume paused processes.", epilog="Example: ww resume 7@k3fWq9")
@_targets_argument
@client_options
@json_option
def resume(*, targets: tuple[Target, ...], **options: Any) -> ControlResult:
    """Resume paused processes."""
    return _apply_to_targets("resumed", targets, options, _without_retry(lambda process: process.resume()))


@dataclass(frozen=True, slots=True)
class WaitResult:
    """The exit reasons of processes.

    Attributes:
        ends: the address and exit reason of each process, in command-line order.
    """

    ends: Sequence[tuple[str, ExitReason]]
    output_stream: Literal["stdout", "stderr"] = "stdout"

    @property
    def exit_code(self) -> int:
        """The first non-zero exit code of a process, or 0."""
        return next((code for _, reason in self.ends if (code := reason.exit_status)), 0)

    def output_blocks(self) -> Sequence[Block]:
        """Return one line of text for a single process, or a table for several processes."""
        if len(self.ends) == 1:
            return [Text(str(self.ends[0][1]))]
        return [Table("ended", ("process", "reason"), [(name, str(reason)) for name, reason in self.ends])]

    def to_json(self) -> dict[str, object]:
        """Return each process with its exit reason."""
        return {
            "ended": [
                {
                    "process": name,
                    "code": reason.wait_code,
                    "reason": {**reason.to_dict(), "text": str(reason)},
                }
                for name, reason in self.ends
            ]
        }


@click.command(short_help="Wait for processes to exit.", epilog="Example: ww wait 7@k3fWq9")
@_targets_argument
@client_options
@json_option
def wait(*, targets: tuple[Target, ...], **options: Any) -> WaitResult:
    """Wait for processes to exit, however long that takes.

    --timeout limits only the time to reach them. The exit code is the first non-zero exit code among the
    processes, or 0.
    """
    from wetware.cli.fleet_connection import fleet

    async def watch() -> WaitResult:
        async with fleet(**options) as cluster:
            processes = [await cluster.reconnecting_process(target, ended=True) for target in targets]
            reasons = await asyncio.gather(*(process.monitor() for process in processes))
            return WaitResult([(p.address, reason) for p, reason in zip(processes, reasons, strict=True)])

    return asyncio.run(watch())
