"""`ww service logs`: the output of a service's replicas."""

from __future__ import annotations

import asyncio
import contextlib
import datetime as dt
import heapq
import json
import sys
import time
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final, Literal

import click

from wetware.base.units import parse_duration
from wetware.cli.app import JSON_FLAG_KEY, json_option
from wetware.cli.completing import complete_service
from wetware.cli.connection_options import client_options, cluster_connection
from wetware.cli.render import escape_controls, note
from wetware.cli.results import Block, SilentResult, Text
from wetware.cli.streams import write_and_flush
from wetware.cli.work.service import MAX_REPLICAS
from wetware.errors import WetwareError

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from wetware.cluster_client import ClusterClient
    from wetware.work.node.last_output import Line, OutputReader
    from wetware.work.services import CopyState

__all__ = ["Output", "ReplicaLogs", "logs"]

MAX_LOG_BYTES: Final = 1 << 20
"""The maximum size of each output stream that `logs` shows. Nodes retain no more than this."""
FOLLOW_INTERVAL_SECONDS: Final = 0.5


@dataclass(frozen=True, slots=True)
class Output(SilentResult):
    """The captured output of a service's replicas, keyed by replica number."""

    texts: Mapping[int, str]
    output_stream: Literal["stdout", "stderr"] = "stdout"

    def output_blocks(self) -> Sequence[Block]:
        """Return the lines, prefixed with the replica's number if there are several."""
        several = len(self.texts) > 1
        lines = [line for each in self.texts.items() for line in _labelled(*each, several=several)]
        return [Text("\n".join(lines))] if lines else []

    def to_json(self) -> dict[str, object]:
        """Return the output of each replica."""
        return {"copies": {str(number): text for number, text in self.texts.items()}}


def _labelled(number: int, text: str, *, several: bool) -> list[str]:
    return [f"{number}: {line}" if several else line for line in text.splitlines()]


def _seconds(line: Line) -> float:
    """Return a line's time as precisely as it is printed, so that `--since` with that time includes it."""
    return line.time_ns // 1000 / 1e6


def _with_timestamp(line: Line) -> Line:
    moment = dt.datetime.fromtimestamp(_seconds(line), dt.UTC)
    stamp = f"{moment:%Y-%m-%dT%H:%M:%S.%fZ}" if line.time_ns else "-"
    return line._replace(text=f"{stamp} {line.text}")


class ReplicaLogs:
    """Returns each line of a service's replicas once, across restarts and updates."""

    def __init__(self, client: ClusterClient, *, follow: bool) -> None:
        self._client, self._follow = client, follow
        self._readers: dict[tuple[int, str, int], OutputReader] = {}  # by replica, process and fencing token
        self._unreadable: set[tuple[int, str, int]] = set()
        self._exits: set[tuple[int, int, str]] = set()

    async def read(self, replicas: Sequence[CopyState]) -> dict[int, list[Line]]:
        """Return the new lines by replica number, including the last ones of processes that are gone."""
        from wetware.work.node.last_output import Line, merge_by_time

        current = [(each.number, each.process, each.fence) for each in replicas if each.process]
        runs = list(dict.fromkeys([*self._readers, *current]))
        found: dict[int, list[Line]] = {each.number: [] for each in replicas}
        for run, lines in zip(runs, await asyncio.gather(*map(self._read_run, runs)), strict=True):
            found[run[0]] = merge_by_time(found.get(run[0], ()), lines)
        read_directly = {number for number, _, _ in self._readers.keys() - self._unreadable}
        for each in replicas:
            if each.number not in read_directly and (each.number, each.ends, each.said) not in self._exits:
                found[each.number] += [Line(0, text) for text in each.said.splitlines(keepends=True)]
        self._exits = {(each.number, each.ends, each.said) for each in replicas}
        for run in self._readers.keys() - current:
            if self._readers[run].ended or run in self._unreadable:  # otherwise it is draining
                del self._readers[run]
        self._unreadable &= set(current)
        return found

    async def _read_run(self, run: tuple[int, str, int]) -> list[Line]:
        from wetware.work.node.last_output import OutputReader

        number, process, _ = run
        try:
            if run not in self._readers:
                self._readers[run] = OutputReader(await self._client.process(process), MAX_LOG_BYTES)
            lines = await self._readers[run].read(final=not self._follow)
        except WetwareError as error:
            if run not in self._unreadable:
                note(f"cannot read the output of replica {number}: {error}")
            self._unreadable.add(run)
            return []
        self._unreadable.discard(run)
        if skipped := self._readers[run].skipped:
            note(f"replica {number}: {skipped} bytes of older output were discarded")
        return lines


def _parse_since(_ctx: click.Context, _parameter: click.Parameter, text: str | None) -> float:
    """Convert a duration before now, or a date and time, to seconds since the epoch."""
    if text is None:
        return 0.0
    with contextlib.suppress(ValueError):
        return time.time() - parse_duration(text)
    try:
        return dt.datetime.fromisoformat(text).timestamp()
    except ValueError, OverflowError:
        raise click.BadParameter(
            f"invalid time {text!r}: use a duration such as 10m, or a time such as 2026-01-31T09:30:00Z"
        ) from None


def _print_in_order(found: Mapping[int, list[Line]]) -> None:
    numbered = ([(number, line) for line in lines] for number, lines in found.items())
    text = "".join(
        f"{each}\n"
        for number, line in heapq.merge(*numbered, key=lambda pair: pair[1].time_ns)
        for each in _labelled(number, line.text, several=len(found) > 1)
    )
    write_and_flush(sys.stdout.buffer, escape_controls(text).encode(sys.stdout.encoding, "backslashreplace"))


@click.command(short_help="Show the output of the replicas.", epilog="Example: ww service logs --follow web")
@click.argument("name", shell_complete=complete_service)
@click.option(
    "--replica", "--copy", "copy", type=click.IntRange(0, MAX_REPLICAS), help="Show only this replica."
)
@click.option("--timestamps", "-t", is_flag=True, help="Show when each line was written, in UTC.")
@click.option("--follow", "-f", is_flag=True, help="Keep printing output, also after restarts and updates.")
@click.option(
    "--since",
    metavar="TIME",
    callback=_parse_since,
    help="Omit older lines: a duration such as 10m, or a time such as 2026-01-31T09:30:00Z.",
)
@client_options
@json_option
@click.pass_context
def logs(
    ctx: click.Context,
    /,
    *,
    name: str,
    copy: int | None,
    timestamps: bool,
    follow: bool,
    since: float,
    **options: Any,
) -> Output:
    """Show stdout and stderr of the replicas of service NAME, in the order in which they were written.

    For a replica that has exited, show its last output. With --follow, --json prints one object per line.
    """
    from wetware.work.node.last_output import text_of

    def selected(lines: list[Line]) -> list[Line]:
        recent = [line for line in lines if not line.time_ns or _seconds(line) >= since]
        return [_with_timestamp(line) for line in recent] if timestamps else recent

    async def fetch() -> Output:
        async with cluster_connection(reconnect=True, **options) as client:
            handle, source = await client.service(name), ReplicaLogs(client, follow=follow)
            while True:
                replicas = [each for each in (await handle.state()).copies if copy in (None, each.number)]
                found = {number: selected(lines) for number, lines in (await source.read(replicas)).items()}
                output = Output({number: text_of(lines) for number, lines in found.items()})
                if not follow:
                    return output
                if not ctx.meta.get(JSON_FLAG_KEY):
                    _print_in_order(found)
                elif any(found.values()):
                    write_and_flush(sys.stdout.buffer, f"{json.dumps(output.to_json())}\n".encode())
                await asyncio.sleep(FOLLOW_INTERVAL_SECONDS)

    return asyncio.run(fetch())
