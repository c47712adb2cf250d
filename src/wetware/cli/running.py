"""The running of a program by `ww run`, without the parser of command lines (see `plain_run.py`)."""

from __future__ import annotations

import asyncio
from pathlib import Path
from typing import TYPE_CHECKING

from wetware.cli import embedded
from wetware.cli.logs import show_warnings
from wetware.cli.script_packages import with_packages
from wetware.cli.waiting import Waiting

if TYPE_CHECKING:
    from wetware.cli.embedded import RunRequest, RunResult

__all__ = ["run_to_its_end"]


def run_to_its_end(request: RunRequest) -> RunResult:
    """Run a program, and tell the user the reason for a long wait. Raises as `run_embedded`."""
    show_warnings()
    if request.fetch and (program := with_packages(request.program, request.name)) is not request.program:
        from dataclasses import replace

        request = replace(request, program=program)
    with Waiting() as waiting:
        return asyncio.run(
            embedded.run_embedded(
                request,
                on_slow=lambda progress: waiting.begin(
                    lambda: _what_takes_long(request.program, request.name), progress=progress
                ),
                on_loaded=waiting.end,
            )
        )


def _what_takes_long(program: Path | bytes, name: str) -> str:
    """The reason for which loading a program takes long; empty where there is no particular one."""
    if isinstance(program, Path) and (program.suffix in {".py", ".pyz"} or program.is_dir()):
        from wetware.wasm.python.runner import is_building

        if not is_building():
            return ""
        return (
            "building the interpreter for Python programs; this takes about a minute, and the result is "
            "cached"
        )
    return f"compiling {name}; the result is cached"
