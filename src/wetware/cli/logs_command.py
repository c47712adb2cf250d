"""`ww logs`: show the output of a process, which its node retains."""

from __future__ import annotations

import asyncio
import os
import sys
from dataclasses import dataclass
from itertools import groupby
from typing import TYPE_CHECKING, Any, BinaryIO, Final, Literal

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

FOLLOW_INTERVAL_SECONDS: Final = 0.2
STDERR_MARK: Final = b"stderr: "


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

    Lines appear in the order in which they were written. If the process has used both streams and they go to
    one terminal, those of stderr start with `stderr:`.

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

    return asyncio.run(show())


async def _print_logs(process: ReconnectingProcess, *, follow: bool, raw: bool) -> None:
    """Print the streams that are retained, and the exit reason. Raises `RemoteError` if neither stream is."""
    from wetware.cli.render import note
    from wetware.errors import RemoteError
    from wetware.process.reasons import with_backtrace
    from wetware.spawn.last_lines import END_OFFSET
    from wetware.spawn.process_info import is_crash

    info = await (await process.resolve()).info()
    retained: list[bool] = []
    refusal: RemoteError | None = None
    for stderr in (False, True):
        try:
            await process.log(stderr=stderr, offset=END_OFFSET)
            retained.append(stderr)
        except RemoteError as error:
            refusal = error
    if refusal is not None and retained:
        note(str(refusal))
    is_unfinished = await _print_output(_RetainedStreams(process, retained), follow=follow, raw=raw)
    reason = await process.monitor() if follow and retained else info.reason
    if reason is not None and is_crash(reason):
        if is_unfinished:
            sys.stderr.write("\n")
        note(f"process {info.pid} has ended: {with_backtrace(reason)}")
    if refusal is not None and not retained:
        raise refusal


@dataclass(frozen=True, slots=True)
class _RetainedStreams:
    """A process's output, in which a stream that is not retained is empty."""

    process: ReconnectingProcess
    retained: list[bool]

    async def log(self, *, stderr: bool, offset: int) -> tuple[int, bytes, bool]:
        if stderr not in self.retained:
            return 0, b"", True
        return await self.process.log(stderr=stderr, offset=offset)


async def _print_output(process: _RetainedStreams, *, follow: bool, raw: bool) -> bool:
    """Print each line to the stream that it was written to, in order. Return whether one is unfinished."""
    from wetware.spawn.last_lines import END_OFFSET
    from wetware.work.node.last_output import OutputReader

    reader, streams = OutputReader(process, END_OFFSET), (sys.stdout.buffer, sys.stderr.buffer)
    filters = [None if raw else escape_filter_for(stream) for stream in streams]
    is_shared, has_stdout = _share_a_file(*streams), False
    is_marked = is_shared and streams[True].isatty()  # programs get the lines as they were written
    may_warn = is_shared
    unfinished: list[bool] = [False, False]
    while True:
        # An unfinished line, such as a prompt, is printed once nothing else follows.
        lines = (follow and await reader.read(final=False)) or await reader.read(final=True)
        if reader.skipped:
            write_and_flush(streams[True], b"ww: %d bytes of older output were discarded\n" % reader.skipped)
        if may_warn and reader.is_approximate:
            write_and_flush(streams[True], b"ww: the order between stdout and stderr is approximate\n")
            may_warn = False
        has_stdout = has_stdout or not all(line.stderr for line in lines)
        for stderr, run in groupby(lines, lambda line: line.stderr):
            mark = STDERR_MARK if stderr and is_marked and has_stdout else b""
            content = b"".join(mark + line.content for line in run)
            if unfinished[stderr]:
                content = content.removeprefix(mark)
            if is_shared and unfinished[not stderr]:
                content, unfinished[not stderr] = b"\n" + content, False
            unfinished[stderr] = not content.endswith(b"\n")
            clean = filters[stderr]
            write_and_flush(streams[stderr], content if clean is None else clean.feed(content))
        if reader.ended or not follow:
            break
        if not lines:
            await asyncio.sleep(FOLLOW_INTERVAL_SECONDS)
    for stream, clean in zip(streams, filters, strict=True):
        if clean is not None:
            write_and_flush(stream, clean.close())
    return any(unfinished)


def _share_a_file(first: BinaryIO, second: BinaryIO) -> bool:
    try:
        return os.path.sameopenfile(first.fileno(), second.fileno())
    except OSError:
        return False
