"""`ww top`: a live list of the cluster's busiest processes."""

from __future__ import annotations

import asyncio
import sys
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Literal

import click

from wetware.admin.plurals import pluralize
from wetware.admin.processes import Usage, compute_cpu_usage
from wetware.base.units import format_size
from wetware.cli.app import JSON_FLAG_KEY, json_option
from wetware.cli.completing import complete_process
from wetware.cli.connection_options import client_options, where_option
from wetware.cli.control import TARGET_TYPE
from wetware.cli.exit_codes import ExitCode
from wetware.cli.options import DURATION_TYPE
from wetware.cli.results import Block, Table, Text

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

    from wetware.admin.fleet import Fleet, UnreachableNode
    from wetware.admin.nodes import NodeRow, Target
    from wetware.spawn.process_info import ProcessInfo

__all__ = ["CpuSample", "process_subtree", "top"]

MIN_INTERVAL_SECONDS = 0.1
MAX_ROWS = 20


@dataclass(frozen=True, slots=True)
class CpuSample:
    """A snapshot of the cluster's CPU usage.

    Attributes:
        usages: the processes, busiest first.
        short: the nodes' short names.
        nodes: the number of nodes that were queried.
        silent: the nodes that did not respond.
    """

    usages: Sequence[Usage]
    short: Mapping[str, str]
    nodes: int
    silent: Sequence[UnreachableNode]
    output_stream: Literal["stdout", "stderr"] = "stdout"

    @property
    def exit_code(self) -> int:
        """1 if a node did not respond, since the list is then incomplete; else 0."""
        return ExitCode.FAILED if self.silent else ExitCode.OK

    def output_blocks(self) -> Sequence[Block]:
        """Return a summary line and the busiest processes."""
        total = sum(usage.share for usage in self.usages)
        memory = sum(usage.info.memory for usage in self.usages)
        head = (
            f"{pluralize(len(self.usages), 'process', 'processes')} on "
            f"{pluralize(self.nodes - len(self.silent), 'node', 'nodes')}, "
            f"{total * 100:.0f} % of a processor, {format_size(memory)}"
        )
        if self.silent:
            head += "; no answer from " + ", ".join(self.short[s.row.peer] for s in self.silent)
        rows = [
            (
                self.short[usage.row.peer],
                str(usage.info.pid),
                usage.info.state,
                f"{usage.share * 100:.1f}",
                f"{usage.info.cpu:.2f}",
                format_size(usage.info.memory),
                " ".join((usage.info.name, *usage.info.args)),
            )
            for usage in self.usages[:MAX_ROWS]
        ]
        columns = ("Executor", "PID", "State", "CPU %", "CPU s", "Memory", "Command")
        return [Text(head), Table("busiest", columns, rows)]

    def to_json(self) -> dict[str, object]:
        """Return all processes with their CPU usage, and the nodes that did not respond."""
        from wetware.cli.ps import process_json

        return {
            "processes": [
                {**process_json(usage.row, usage.info), "share": usage.share} for usage in self.usages
            ],
            "unreachable": [{"peer": item.row.peer, "why": item.why} for item in self.silent],
        }


def process_subtree(infos: Iterable[ProcessInfo], pid: int) -> list[ProcessInfo]:
    """Return a process and all its descendants."""
    infos = list(infos)
    within = {pid}
    grown = True
    while grown:
        more = {info.pid for info in infos if info.ppid in within} - within
        within |= more
        grown = bool(more)
    return [info for info in infos if info.pid in within]


@click.command(short_help="Show the processes that use the most CPU.", epilog="Example: ww top 7@k3fWq9")
@click.argument(
    "target", metavar="[PID[@NODE]]", required=False, type=TARGET_TYPE, shell_complete=complete_process
)
@click.option("--interval", type=DURATION_TYPE, default=2.0, show_default="2s", help="Time between updates.")
@click.option(
    "--once", is_flag=True, help="Print once and exit; the default if the output is not a terminal."
)
@where_option
@client_options
@json_option
@click.pass_context
def top(
    ctx: click.Context,
    /,
    *,
    target: Target | None,
    interval: float,
    once: bool,
    where: tuple[str, ...],
    **options: Any,
) -> CpuSample:
    """Show the busiest processes of the cluster, or PID and its descendants, until Ctrl-C."""
    once = once or bool(ctx.meta.get(JSON_FLAG_KEY)) or not sys.stdout.isatty()
    return asyncio.run(_watch(target, max(interval, MIN_INTERVAL_SECONDS), once, where, options))


async def _watch(
    target: Target | None, interval: float, once: bool, where: tuple[str, ...], options: dict[str, Any]
) -> CpuSample:
    from wetware.cli.fleet_connection import fleet
    from wetware.cli.render import show

    async with fleet(**options) as cluster:
        rows = cluster.select_nodes([], where)
        if target is not None:
            process = await cluster.process(target)
            rows = [row for row in cluster.rows if row.peer == process.node.peer]
        before, _ = await cluster.processes(rows)
        while True:
            started = asyncio.get_running_loop().time()
            await asyncio.sleep(interval)
            after, silent = await cluster.processes(rows)
            passed = asyncio.get_running_loop().time() - started
            sample = _sample(cluster, rows, target, before, after, passed, silent)
            if once:
                return sample
            sys.stdout.write("\x1b[H\x1b[2J")  # clear the screen
            show(sample, as_json=False)
            before = after


def _sample(
    cluster: Fleet,
    rows: Sequence[NodeRow],
    target: Target | None,
    before: Mapping[str, Sequence[ProcessInfo]],
    after: Mapping[str, Sequence[ProcessInfo]],
    passed: float,
    silent: Sequence[UnreachableNode],
) -> CpuSample:
    if target is not None:
        after = {peer: process_subtree(infos, target.pid) for peer, infos in after.items()}
    return CpuSample(compute_cpu_usage(rows, before, after, passed), cluster.names, len(rows), silent)
