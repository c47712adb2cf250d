"""`ww logs`: show the output of a process, which its node retains."""

from __future__ import annotations

import asyncio
import sys
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Literal

import click

from wetware.cli.completing import complete_process
from wetware.cli.connection_options import client_options
from wetware.cli.control import TARGET_TYPE
from wetware.cli.node_logs import find_log, show_file
from wetware.cli.results import SilentResult
from wetware.cli.streams import escape_filter_for, write_and_flush

if TYPE_CHECKING:
    from wetware.admin.nodes import Target
    from wetware.client.reconnecting import ReconnectingProcess

__all__ = ["logs"]


@dataclass(frozen=True, slots=True)
class LogsResult(SilentResult):
    """An empty result: the output was already written."""

    output_stream: Literal["stdout", "stderr"] = "stderr"

    def to_json(self) -> dict[str, object]:
        """Return an empty object."""
        return {}


@click.command(short_help="Show the output of a process.", epilog="Example: ww logs --follow 7@k3fWq9")
@click.argument("target", metavar="PID[@NODE]", shell_complete=complete_process)
@click.option(
    "--node",
    is_flag=True,
    help="Show the log of a local node started with --detach; identify it as for `ww stop`.",
)
@click.option("--follow", "-f", is_flag=True, help="Keep printing output until the process exits.")
@click.option("--raw-output", is_flag=True, help="Pass escape sequences through to the terminal.")
@client_options
@click.pass_context
def logs(
    ctx: click.Context, /, *, target: str, node: bool, follow: bool, raw_output: bool, **options: Any
) -> LogsResult:
    """Show the end of a process's stdout and stderr, and its exit reason if it crashed.

    The node retains the output while the process runs, and for a while afterwards. Reading does not consume
    it. `ww ps -a` lists the processes that have exited.
    """
    if node:
        show_file(find_log(target), follow=follow, raw=raw_output)
        return LogsResult()
    if target[:1].isalpha() and "@" not in target:
        raise click.UsageError(
            f"invalid process {target!r}: use PID or PID@NODE; for a service, use `ww service logs {target}`"
        )
    meant: Target = TARGET_TYPE.convert(target, None, ctx)
    from wetware.cli.fleet_connection import fleet

    async def show() -> LogsResult:
        async with fleet(**options) as cluster:
            process = await cluster.reconnecting_process(meant, ended=True)
            await _print_logs(process, follow=follow, raw=raw_output)
        return LogsResult()

    try:
        return asyncio.run(show())
    except BaseExceptionGroup as group:
        raise group.exceptions[0] from None


async def _print_logs(process: ReconnectingProcess, *, follow: bool, raw: bool) -> None:
    """Print the streams that are retained, and the exit reason. Raises `RemoteError` if neither stream is."""
    from wetware.cli.render import note
    from wetware.errors import RemoteError
    from wetware.process.reasons import with_backtrace
    from wetware.spawn.last_lines import END_OFFSET
    from wetware.spawn.process_info import is_crash

    info = await (await process.resolve()).info()
    lengths: dict[bool, int] = {}
    refusal: RemoteError | None = None
    for stderr in (False, True):
        try:
            lengths[stderr], _, _ = await process.log(stderr=stderr, offset=END_OFFSET)
        except RemoteError as error:
            refusal = error
    if refusal is not None and lengths:
        note(str(refusal))
    async with asyncio.TaskGroup() as tasks:
        printing = [
            tasks.create_task(
                _print_stream(process, stderr=stderr, until=None if follow else length, raw=raw)
            )
            for stderr, length in lengths.items()
        ]
    reason = await process.monitor() if follow and lengths else info.reason
    if reason is not None and is_crash(reason):
        if any(task.result() for task in printing):
            sys.stderr.write("\n")
        note(f"process {info.pid} has ended: {with_backtrace(reason)}")
    if refusal is not None and not lengths:
        raise refusal


async def _print_stream(process: ReconnectingProcess, *, stderr: bool, until: int | None, raw: bool) -> bool:
    """Print a stream up to the offset `until`, or else to its end. Return whether a line is unfinished."""
    stream = (sys.stderr if stderr else sys.stdout).buffer
    clean = None if raw else escape_filter_for(stream)
    at, last_byte = 0, b"\n"
    while True:
        start, content, ended = await process.log(stderr=stderr, offset=at, wait=until is None)
        if start > at:
            sys.stderr.write(f"ww: {start - at} bytes of older output were discarded\n")
        at, last_byte = start + len(content), content[-1:] or last_byte
        write_and_flush(stream, content if clean is None else clean.feed(content))
        if ended or (until is not None and (at >= until or not content)):
            break
    if clean is not None:
        write_and_flush(stream, clean.close())
    return last_byte != b"\n"
