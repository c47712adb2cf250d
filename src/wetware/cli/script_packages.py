"""The packages that the head of a Python file names (PEP 723), fetched before the program is run or sent.

Only `ww run` and `ww cluster run` fetch them, for files of their user. A node never fetches packages for a
program that was sent to it.
"""

from __future__ import annotations

from pathlib import Path

__all__ = ["with_packages"]


def with_packages(program: Path | bytes, name: str) -> Path | bytes:
    """Add the packages that the head of a Python file names; any other program is returned as it is.

    Args:
        program: the path of the program, or the bytes that `read_program` returned.
        name: the program's name in messages.

    Raises:
        CommandError: the packages cannot be fetched.
    """
    if isinstance(program, Path) and program.suffix != ".py":  # most programs: they cost no import here
        return program
    source = _source(program)
    if b"///" not in source or b"script" not in source:
        return program
    from wetware.cli.command_error import CommandError
    from wetware.cli.exit_codes import ExitCode
    from wetware.cli.waiting import Waiting
    from wetware.errors import WetwareError
    from wetware.sandbox.packages import script_with_packages

    try:
        with Waiting() as waiting:
            waiting.begin(f"fetching the packages that {name} requires; they will be cached", after=0.5)
            return script_with_packages(source, _note) or program
    except WetwareError as problem:
        raise CommandError(
            f"{name}: {problem}",
            exit_code=ExitCode.NOT_RUNNABLE,
            hint="--no-fetch runs it without the packages listed in its script block",
        ) from None


def _note(line: str) -> None:
    """Print a line of pip's output, unless it only reports progress."""
    from wetware.cli.render import note

    if not line.startswith(("Collecting", "Downloading", "Processing", "processing", "Using cached")):
        note(line)


def _source(program: Path | bytes) -> bytes:
    """The text of a program that is a single Python file; empty for any other program."""
    from wetware.base.text import without_mark

    if isinstance(program, Path):
        try:
            return without_mark(program.read_bytes())
        except OSError:  # loading the file reports the error
            return b""
    from wetware.wasm.python.bundle import MAIN, is_bundle, unbundle

    files = unbundle(program) if is_bundle(program) else {}
    return files[MAIN] if len(files) == 1 else b""
