"""`ww stack`: show where the threads and asyncio tasks of a Python process are."""

from __future__ import annotations

import asyncio
from dataclasses import asdict, dataclass
from typing import TYPE_CHECKING, Any, Literal

import click

from wetware.cli.app import json_option
from wetware.cli.completing import complete_process
from wetware.cli.connection_options import client_options
from wetware.cli.control import TARGET_TYPE
from wetware.cli.results import SilentResult, Text

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.admin.nodes import Target
    from wetware.cli.results import Block
    from wetware.process.call_stacks import ProcessStack

__all__ = ["stack"]


@dataclass(frozen=True, slots=True)
class StackResult(SilentResult):
    """The stack of the process with the address `process`."""

    process: str
    stack: ProcessStack
    all_frames: bool = False
    output_stream: Literal["stdout", "stderr"] = "stdout"

    def output_blocks(self) -> Sequence[Block]:
        """Return each thread and task, with one line for each call."""
        return [Text(self.stack.format(all_frames=self.all_frames))]

    def to_json(self) -> dict[str, object]:
        """Return the process's address, and the attributes of `ProcessStack`."""
        return {"process": self.process, **asdict(self.stack)}


@click.command(short_help="Show where a Python process is.", epilog="Example: ww stack 7@k3fWq9")
@click.argument("target", metavar="PID[@NODE]", type=TARGET_TYPE, shell_complete=complete_process)
@click.option(
    "--all", "-a", "all_frames", is_flag=True, help="Also show the calls of wetware and of asyncio's loop."
)
@client_options
@json_option
def stack(*, target: Target, all_frames: bool, **options: Any) -> StackResult:
    """Show the calls of each thread and asyncio task of a Python process, starting with the innermost.

    The process keeps running, and does not have to respond. No variables are shown. This needs the same
    rights as `ww logs`. `--json` always has all calls.
    """
    from wetware.cli.fleet_connection import fleet

    async def read() -> StackResult:
        async with fleet(**options) as cluster:
            process = await cluster.reconnecting_process(target, ended=True)
            return StackResult(process.address, await process.stack(), all_frames)

    return asyncio.run(read())
