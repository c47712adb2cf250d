"""Names the remedy for a timeout that process isolation has contributed to."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.process.reasons import DEADLINE, ExitReason, Limit

if TYPE_CHECKING:
    from wetware.spawn.process_info import ProcessInfo

__all__ = ["is_timeout", "timeout_note"]

_NOTE: Final = (
    b"ww: an isolated sandbox uses one core and interprets its own WASI programs, which slowed this code: "
    b'allow more time, or run trusted code with isolation="shared"\n'
)


def is_timeout(reason: ExitReason) -> bool:
    """Return whether a run or a step has reached its deadline or its CPU limit."""
    return isinstance(reason, Limit) and reason.which in (DEADLINE, "cpu")


def timeout_note(info: ProcessInfo, cpu_before: float) -> bytes:
    """Return a line for standard error if isolation slowed the second half of a step; otherwise nothing."""
    return _NOTE if info.slowed_at > (cpu_before + info.cpu) / 2 else b""
