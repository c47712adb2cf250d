"""Reports a program's uncaught exception on standard error: a trimmed traceback, and a hint.

Invariants:

1. A traceback shows the frames of the program and its libraries, but not those of the runner or the import
   system.
2. If the program has set `sys.excepthook`, only that hook reports, unless it fails.
3. A program that has run out of memory can still report it, because some memory is held in reserve.
"""

from __future__ import annotations

import contextlib
import sys
import traceback
import warnings
from collections.abc import Collection
from types import TracebackType

from wetware.guest import host
from wetware.guest.runner.hints import AWAIT_HINT, hint, is_parser_overflow

__all__ = [
    "is_out_of_memory",
    "report",
    "restore_emergency_memory_reserve",
    "trim_tracebacks",
    "watch_warnings",
]

_IMPORTLIB_PREFIX = "<frozen importlib"
_HIDDEN_FILES = (
    *("guest/interruption.py", "guest/snapshot_resources.py", "wetware/guest/loop.py"),
    *(
        "wetware/base/steps.py",
        "wetware/guest/attempt.py",
        "wetware/guest/blocking_calls.py",
        "wetware/guest/host_objects.py",
        "wetware/guest/unstarted.py",
        "wetware/spawn/calls/exports.py",
        "wetware/spawn/calls/proxy_method.py",
    ),
    *(f"guest/multiprocess/{name}.py" for name in ("contexts", "launching", "process_pools")),
    "wetware/base/wrapping.py",
    *("wetware/guest/script.py", "wetware/guest/wide_maxsize.py", "guest/runner/listings.py"),
    *("guest/runner/file_control.py", "guest/runner/os_functions.py", "guest/runner/package_patches.py"),
    *(
        f"guest/processes/{name}.py"
        for name in ("descriptors", "import_order", "python_command", "signals", "spawning", "waiting")
    ),
    *(f"guest/notebook/{name}.py" for name in ("commands", "hooks", "ipython_display", "magics")),
)
"""Modules of wetware that raise errors on behalf of a snippet."""
_MEMORY_RESERVE_BYTES = 2 << 20
"""The size of the memory reserve. CPython needs half of it for one arena of small objects."""

_reserve = [bytes(_MEMORY_RESERVE_BYTES)]


def is_out_of_memory(error: BaseException) -> bool:
    """Return whether an exception means that an allocation failed."""
    return isinstance(error, MemoryError) and not is_parser_overflow(error)


def report(
    error: BaseException, files: Collection[str], runner: str, *, advise: bool = True, quiet: bool = False
) -> str:
    """Print the exception that ended a program, and return its traceback.

    Args:
        error: The exception.
        files: The names of the program's files; empty for a snippet.
        runner: The file whose frames are hidden.
        advise: Whether to print a hint, if there is one.
        quiet: Whether to print nothing but what the program's `sys.excepthook` prints.
    """
    if is_out_of_memory(error):
        _reserve.clear()
    trim_tracebacks(error, runner, set())
    text = "".join(traceback.format_exception(error))
    if sys.stderr is None:  # Python prints nothing then, but `traceback` would use stdout
        return text
    with contextlib.suppress(OSError, ValueError):  # the program or the reader has closed standard error
        if sys.excepthook is not sys.__excepthook__:
            try:
                sys.excepthook(type(error), error, error.__traceback__)
            except Exception as second:  # noqa: BLE001 - the original error must still be reported
                traceback.print_exception(second)
            else:
                return text
        advice = hint(error, files, in_subprocess=bool(host.IN_SUBPROCESS)) if advise else None
        text += "" if advice is None else f"hint: {advice}\n"
        if not quiet:
            sys.stderr.write(text)
    return text


def restore_emergency_memory_reserve() -> None:
    """Allocate the emergency memory reserve again, when an interpreter continues after a `MemoryError`."""
    if not _reserve:
        with contextlib.suppress(MemoryError):
            _reserve.append(bytes(_MEMORY_RESERVE_BYTES))


def trim_tracebacks(error: BaseException | None, runner: str, seen: set[int]) -> None:
    """Remove runner and import frames from the tracebacks of an error and its causes."""
    if error is None or id(error) in seen:
        return
    seen.add(id(error))
    kept: list[TracebackType] = []
    trace: TracebackType | None = error.__traceback__
    while trace is not None:
        file = trace.tb_frame.f_code.co_filename
        if file != runner and not file.startswith(_IMPORTLIB_PREFIX) and not file.endswith(_HIDDEN_FILES):
            kept.append(trace)
        trace = trace.tb_next
    following: TracebackType | None = None
    for each in reversed(kept):
        each.tb_next = following
        following = each
    error.__traceback__ = following
    if isinstance(error, BaseExceptionGroup):
        for inner in error.exceptions:
            trim_tracebacks(inner, runner, seen)
    trim_tracebacks(error.__cause__, runner, seen)
    trim_tracebacks(error.__context__, runner, seen)


def watch_warnings() -> None:
    """Print a hint after the first warning about a coroutine that was never awaited."""
    shown = warnings.showwarning
    hinted = False

    def show(message: Warning | str, *place: object, **more: object) -> None:
        nonlocal hinted
        shown(message, *place, **more)  # type: ignore[arg-type]  # passed through unchanged
        if not hinted and "was never awaited" in str(message) and sys.stderr is not None:
            hinted = True
            print(f"hint: {AWAIT_HINT}", file=sys.stderr)  # noqa: T201 - it belongs to the warning

    warnings.showwarning = show
