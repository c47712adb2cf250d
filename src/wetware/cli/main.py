"""The entry point of `ww`: turns a command line into an exit code, and never shows a traceback.

Invariants:

1. On any failure, the user sees one message with the cause and the remedy, and gets a documented exit code
   (`exit_codes.py`). Ctrl-C gives 130 and SIGTERM 143 even during startup, because all other imports happen
   inside `main`.
2. Startup must be fast: a command imports what it needs when it runs, and `--help` imports no command.
3. Descriptors 0, 1 and 2 are open even if the caller closed them. Otherwise the next file opened would
   receive a guest's output.
4. Commands must close their nodes, threads and files, because interpreter finalization is skipped.
"""

from __future__ import annotations

import gc
import io
import os
import sys

from wetware.cli.termination import acknowledge_interrupt, exit_code, install

__all__ = ["main"]

GC_THRESHOLD = 50_000
"""The number of allocations between garbage collections.

It is high because imports create several hundred thousand objects and almost no garbage.
"""


def main(arguments: list[str] | None = None) -> None:
    """Run the command line and exit the process with its exit code.

    Args:
        arguments: the arguments after `ww`; by default `sys.argv[1:]`.
    """
    gc.set_threshold(GC_THRESHOLD)
    os.environ["WW_HINTS_FOR"] = "shell"
    try:
        install()
        prepare_streams()
        fix_umask()
        from wetware.cli.plain_run import run_fast_path

        given = sys.argv[1:] if arguments is None else arguments
        code = run_fast_path(given)
        if code is None:
            from wetware.cli.app import run_command_line

            code = run_command_line(given)
    except BaseException as problem:
        if not acknowledge_interrupt(problem):
            raise
        code = 130
    try:
        if code == 130:
            code = exit_code(code)
        sys.stdout.flush()
        sys.stderr.flush()
    except OSError, KeyboardInterrupt:
        code = code or 1  # the reader closed the pipe, so only the exit code can report the error
    # Interpreter finalization would add a tenth to the time of a short run.
    os._exit(code)


def fix_umask() -> None:
    """Clear the owner bits of the umask. Otherwise wetware could not read the files that it creates."""
    mask = os.umask(0o077)
    os.umask(mask & 0o077)


def prepare_streams() -> None:
    """Make the standard streams open and blocking, and make stdout escape unencodable text."""
    from wetware.cli.blocking_streams import blocking_stream

    for descriptor, name in enumerate(("stdin", "stdout", "stderr")):
        if getattr(sys, name) is None:
            null = os.open(os.devnull, os.O_RDWR)
            if null != descriptor:
                os.dup2(null, descriptor)
                os.close(null)
            # stays open until exit
            stream = open(descriptor, "w" if descriptor else "r", encoding="utf-8")  # noqa: PTH123, SIM115
            setattr(sys, name, stream)
            setattr(sys, f"__{name}__", stream)  # nodes take the streams that guests inherit from there
        elif getattr(sys, name) is getattr(sys, f"__{name}__"):  # unless the caller has redirected it
            setattr(sys, name, blocking_stream(getattr(sys, name)))
    if isinstance(sys.stdout, io.TextIOWrapper):
        sys.stdout.reconfigure(errors="backslashreplace")
