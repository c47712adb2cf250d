"""Command results for durable functions: their list, and their output so far."""

from __future__ import annotations

import time
from dataclasses import asdict, dataclass
from typing import TYPE_CHECKING, Literal

from wetware.base.units import format_duration
from wetware.cli.exit_codes import ExitCode
from wetware.cli.results import Block, Table, Text

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.work.functions import FunctionState

__all__ = ["FunctionTable", "PartialOutput"]


@dataclass(frozen=True, slots=True)
class FunctionTable:
    """The functions of this account."""

    functions: Sequence[FunctionState]
    output_stream: Literal["stdout", "stderr"] = "stdout"

    @property
    def exit_code(self) -> int:
        """Always 0, even if there are no functions."""
        return ExitCode.OK

    def output_blocks(self) -> Sequence[Block]:
        """Return a table of the functions."""
        rows = [
            (
                each.name,
                each.state,
                _describe_waiting_reasons(each),
                "; ".join(each.lines or map(str, [each.reason or ""])),
            )
            for each in self.functions
        ]
        return [Table("functions", ("name", "state", "waits for", "at"), rows)]

    def to_json(self) -> dict[str, object]:
        """Return the state of each function."""
        return {
            "functions": [
                {
                    **{name: value for name, value in asdict(each).items() if name != "reason"},
                    "reason": each.reason and {**each.reason.to_dict(), "text": str(each.reason)},
                }
                for each in self.functions
            ]
        }


@dataclass(frozen=True, slots=True)
class PartialOutput:
    """The output of an unfinished function."""

    stdout: str
    stderr: str
    output_stream: Literal["stdout", "stderr"] = "stdout"

    @property
    def exit_code(self) -> int:
        """Always 0."""
        return ExitCode.OK

    def output_blocks(self) -> Sequence[Block]:
        """Return the function's stdout and stderr for display."""
        return [Text(text.removesuffix("\n")) for text in (self.stdout, self.stderr) if text]

    def to_json(self) -> dict[str, object]:
        """Return the function's stdout and stderr as JSON."""
        return {"stdout": self.stdout, "stderr": self.stderr, "reason": None}


def _describe_waiting_reasons(function: FunctionState) -> str:
    found = [
        f"{to}: {what}" if to else f"an answer to {at}" for at, (to, what) in (function.asks or {}).items()
    ]
    if function.until is not None and (function.until > time.time() or not function.stays):
        found.append(format_duration(max(0.0, function.until - time.time())))
    where = ", in its process" if function.state == "running" else ""
    return "; ".join(
        [
            *found,
            *(what + where for what in function.stays),
            *(f"warning: {each}" for each in function.warnings),
        ]
    )
