"""Names the limit behind a subprocess's error on its stderr. "No space left on device" would not say it."""

from __future__ import annotations

from threading import get_ident
from typing import Final

from wetware.process.reasons import amount
from wetware.wasm.runtime.hostcall import CURRENT_FIBERS

__all__ = ["report_limit", "report_once"]

_REMEDIES: Final = {
    "files": "remove files, or raise it",
    "memory": "end processes, remove files, or raise it",
    "descriptors": "close files in granted directories, or raise it",
}


def report_limit(name: str) -> None:
    """Report that a limit has refused the host call that this thread is performing, if any."""
    if (fiber := CURRENT_FIBERS.get(get_ident())) is not None:
        value = amount(name, fiber.limits.file_bytes if name == "files" else getattr(fiber.limits, name))
        report_once(name, f"the sandbox has reached its limit `{name}` of {value}; {_REMEDIES[name]}")


def report_once(cause: str, problem: str) -> None:
    """Print a hint for the calling subprocess, unless it has had one for this cause. Never waits."""
    fiber = CURRENT_FIBERS.get(get_ident())
    if fiber is None or (process := fiber.posix) is None or cause in process.files.reported:
        return
    process.files.reported.add(cause)  # first, because stderr may be a file that cannot grow
    process.report(f"hint: {problem}")
