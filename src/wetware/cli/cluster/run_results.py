"""The results of `ww cluster run`: the detached processes, or how the processes exited."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Literal

from wetware.cli.exit_codes import ExitCode
from wetware.cli.results import Block, Text
from wetware.process.reasons import NodeLost, with_backtrace

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.admin.nodes import NodeRow
    from wetware.process.reasons import ExitReason

__all__ = ["DetachedProcesses", "ExitedProcesses"]


@dataclass(frozen=True, slots=True)
class DetachedProcesses:
    """Detached processes, by full address (`pid@peer id`) and by short address."""

    cid: str
    processes: Sequence[str]
    short: Sequence[str]
    output_stream: Literal["stdout", "stderr"] = "stdout"

    @property
    def exit_code(self) -> int:
        """Always 0: all processes have started."""
        return ExitCode.OK

    def output_blocks(self) -> Sequence[Block]:
        """Return the abbreviated address of each process, one per line."""
        return [Text("\n".join(self.short))]

    def to_json(self) -> dict[str, object]:
        """Return the program's CID and the full addresses of the processes."""
        return {"cid": self.cid, "processes": list(self.processes)}


@dataclass(frozen=True, slots=True)
class ExitedProcesses:
    """The outcome of processes that ran to completion.

    Attributes:
        name: the program's name.
        cid: the program's CID.
        ends: the address, node, duration in seconds, and exit reason of each process.
        interrupted: the exit code for the signal that interrupted the command, or 0.
    """

    name: str
    cid: str
    ends: Sequence[tuple[str, NodeRow, float, ExitReason]]
    interrupted: int = 0
    output_stream: Literal["stdout", "stderr"] = "stderr"

    @property
    def exit_code(self) -> int:
        """The exit code for the interrupting signal, if any, or else the first non-zero process exit code."""
        return self.interrupted or next((code for *_, end in self.ends if (code := end.exit_status)), 0)

    def output_blocks(self) -> Sequence[Block]:
        """Return one line for each process whose exit reason is not evident from the exit code."""
        if self.interrupted:
            return []
        several = len(self.ends) > 1
        lines = [
            f"ww: {process if several else self.name}: {with_backtrace(reason)}"
            for process, _, _, reason in self.ends
            if reason.wait_code != reason.exit_status or (several and reason.wait_code)
        ]
        lost = {(end.node, row.peer) for _, row, _, end in self.ends if isinstance(end, NodeLost)}
        if between := next((node for node, own in lost if node != own), ""):
            lines.append(
                f"ww: hint: a node was reachable only through {between}, so its processes ended when that "
                "connection was lost; use --detach to keep a program running"
            )
        return [Text("\n".join(lines))] if lines else []

    def to_json(self) -> dict[str, object]:
        """Return the summary; its keys are listed in docs/reference/cluster.md."""
        return {
            "program": self.name,
            "cid": self.cid,
            "exit_code": self.exit_code,
            "processes": [
                {
                    "process": process,
                    "node": row.peer,
                    "host": row.host,
                    "exit_code": reason.exit_status,
                    "code": reason.wait_code,
                    "reason": {**reason.to_dict(), "text": str(reason)},
                    "seconds": seconds,
                }
                for process, row, seconds, reason in self.ends
            ],
        }
