"""A fast path for `ww run FILE ARGUMENTS…` without options, the most common command line.

Importing click takes as long as running a small program, so this path avoids it. All other command lines go
through `app.py`, which would give the same result for this one.
"""

from __future__ import annotations

import os
from pathlib import Path

__all__ = ["run_fast_path"]

_MIN_CID_LENGTH = 60
_OPTION_VARIABLE_PREFIXES = ("WW_RUN_", "_WW_")
"""Prefixes of the variables that set options or request shell completion."""


def run_fast_path(arguments: list[str]) -> int | None:
    """Run the program and return the exit code, or return None if the command line needs the full parser."""
    if len(arguments) < 2 or arguments[0] != "run":
        return None
    file = arguments[1]
    if not file or file[0] == "-" or (len(file) >= _MIN_CID_LENGTH and file.isalnum()):
        return None
    if any(name.startswith(_OPTION_VARIABLE_PREFIXES) for name in os.environ):
        return None
    try:
        from wetware.wasm.system.asyncio_without_tls import import_asyncio_without_tls

        import_asyncio_without_tls()
        from wetware.cli.embedded import RunRequest
        from wetware.cli.render import show
        from wetware.cli.running import run_to_completion

        program = Path(file)
        name = program.name or program.absolute().name
        result = run_to_completion(RunRequest(program=program, name=name, arguments=tuple(arguments[2:])))
        show(result, as_json=False)
    except Exception as problem:  # noqa: BLE001  # as in run_command_line
        from wetware.cli.app import report_error

        return report_error(problem, as_json=False)
    return result.exit_code
