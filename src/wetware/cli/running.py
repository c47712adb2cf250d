"""The part of `ww run` that executes the program.

It does not need the command-line parser, so the fast path in `plain_run.py` can use it too.
"""

from __future__ import annotations

import asyncio
from contextlib import ExitStack
from pathlib import Path
from typing import TYPE_CHECKING

from wetware.cli import embedded
from wetware.cli.logs import show_warnings
from wetware.cli.script_packages import bundle_script_packages
from wetware.cli.waiting import WaitIndicator
from wetware.spawn.options import Options

if TYPE_CHECKING:
    from wetware.cli.embedded import RunRequest, RunResult

__all__ = ["run_to_completion"]


def run_to_completion(request: RunRequest) -> RunResult:
    """Run a program, explaining any long wait to the user. Raises the same errors as `run_embedded`."""
    show_warnings()
    program = bundle_script_packages(request.program, request.name, request.packages, fetch=request.fetch)
    if program is not request.program:
        from dataclasses import replace

        request = replace(request, program=program)
    with WaitIndicator() as waiting, ExitStack() as ahead:
        if Options(**request.isolation).is_isolated:
            from wetware.wasm.isolation.fork_server_start import starting_ahead  # a shared run never needs it

            ahead.enter_context(starting_ahead())
        return asyncio.run(
            embedded.run_embedded(
                request,
                on_slow=lambda progress: waiting.begin(
                    lambda: _slow_load_reason(request.program, request.name), progress=progress
                ),
                on_loaded=waiting.end,
            )
        )


def _slow_load_reason(program: Path | bytes, name: str) -> str:
    """Return why loading the program is slow, or "" if there is no specific reason."""
    if isinstance(program, Path):
        is_python = program.suffix in {".py", ".pyz"} or program.is_dir()
    else:
        is_python = program.startswith(b"PK")  # an archive: a shell command, or a script with its packages
    if is_python:
        from wetware.wasm.python.runner import is_interpreter_building

        if not is_interpreter_building():
            return ""
        return (
            "building the interpreter for Python programs; this takes about a minute, and the result is "
            "cached"
        )
    return f"loading {name}; it is compiled unless it is already cached"  # a cached one can be slow too
