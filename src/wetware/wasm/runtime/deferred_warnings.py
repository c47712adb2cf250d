"""Warns a process of calls that succeeded only in part, when its snippet or the process itself ends.

Until then, a later call can make up for the missing part, and withdraw the warning.
"""

from __future__ import annotations

import contextlib
from threading import get_ident
from typing import TYPE_CHECKING, Final

from wetware.wasm.runtime.hostcall import CURRENT_FIBERS

if TYPE_CHECKING:
    from wetware.wasm.runtime.caller import Caller

__all__ = ["defer_warning", "print_warnings", "replace_warning"]

_MAX_WARNINGS: Final = 32


def defer_warning(subject: int, problem: str) -> None:
    """Note a warning for the process whose host call this thread is performing, if any."""
    if (fiber := CURRENT_FIBERS.get(get_ident())) is not None:
        fiber.warnings = fiber.warnings or {}
        if len(fiber.warnings) < _MAX_WARNINGS:
            fiber.warnings[subject] = problem


def replace_warning(subject: int, problem: str | None) -> None:
    """Withdraw the warning about a subject, and defer another unless `problem` is None."""
    if (fiber := CURRENT_FIBERS.get(get_ident())) is not None and fiber.warnings:
        fiber.warnings.pop(subject, None)
    if problem is not None:
        defer_warning(subject, problem)


def print_warnings(caller: Caller) -> None:
    """Print the first of a process's warnings on its stderr, if that is possible without waiting."""
    warnings, caller.warnings = caller.warnings, None
    if not warnings:
        return
    first, *others = warnings.values()
    line = f"warning: {first}{' (other files too)' if others else ''}"
    if (process := caller.posix) is not None and process is not process.sandbox.root:
        with process.sandbox.lock:
            process.report(line)
        return
    content, limit = f"{line}\n".encode(errors="replace"), caller.limits.output
    if 2 in caller.outputs and (limit is None or caller.output_used + len(content) <= limit):
        with contextlib.suppress(OSError):
            caller.output_used += caller.outputs[2].write(caller, content) or 0
