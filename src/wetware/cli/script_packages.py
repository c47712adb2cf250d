"""Downloads the packages in a Python file's script block (PEP 723) before the program is run or uploaded.

Only `ww run` and `ww cluster run` do this, for their user's own files. A node never downloads packages for a
program that was sent to it.
"""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Sequence

__all__ = ["bundle_script_packages"]


def bundle_script_packages(
    program: Path | bytes, name: str, packages: Sequence[str] = (), *, fetch: bool = True
) -> Path | bytes:
    """Bundle a Python file with the packages that its `# /// script` header lists.

    Any other program is returned unchanged.

    Args:
        program: the program's path, or the bytes that `read_program` returned.
        name: the program's name in messages.
        packages: further requirements, from `--package`.
        fetch: whether to include the header's packages.

    Raises:
        CommandError: the packages cannot be downloaded.
    """
    source = _script_source(program) if fetch or packages else None
    if source is None:
        if packages and (isinstance(program, bytes) or program.suffix != ".py"):
            import click

            raise click.UsageError("--package needs one Python file; add a folder's packages with `ww build`")
        return program
    from wetware.wasm.python.compression import mentions_compression

    has_header = b"///" in source and b"script" in source
    if not (packages or has_header or mentions_compression(source.decode("latin-1"))):
        return program
    from wetware.admin.command_error import CommandError
    from wetware.cli.exit_codes import ExitCode
    from wetware.cli.waiting import WaitIndicator
    from wetware.errors import WetwareError
    from wetware.sandbox.packages import script_with_packages

    try:
        with WaitIndicator() as waiting:
            waiting.begin(f"fetching the packages that {name} requires; they will be cached", after=0.5)
            return script_with_packages(source, _print_pip_line, packages, declared=fetch) or program
    except WetwareError as problem:
        raise CommandError(
            f"{name}: {problem}",
            exit_code=ExitCode.NOT_RUNNABLE,
            hint="" if packages else "--no-fetch runs it without the packages listed in its script block",
        ) from None


def _print_pip_line(line: str) -> None:
    """Print a line of pip's output, unless it only reports progress."""
    from wetware.cli.render import note

    if not line.startswith(("Collecting", "Downloading", "Processing", "processing", "Using cached")):
        note(line)


def _script_source(program: Path | bytes) -> bytes | None:
    """Return the source of a program that is a single Python file, or None for any other program."""
    if isinstance(program, Path) and program.suffix != ".py":  # the common case needs no imports
        return None
    from wetware.base.system.host_paths import open_host_path
    from wetware.base.text import to_utf8
    from wetware.errors import LocalError

    if isinstance(program, Path):
        try:
            with open(program, "rb", opener=open_host_path) as file:
                return to_utf8(file.read())
        except OSError, LocalError:  # loading the file reports the error
            return None
    from wetware.wasm.python.bundle import MAIN_FILE_NAME, is_bundle, unbundle

    files = unbundle(program) if is_bundle(program) else {}
    return files.get(MAIN_FILE_NAME) if len(files) == 1 else None
