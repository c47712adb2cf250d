"""Detects a file name that was passed where Python source is expected."""

from __future__ import annotations

import os
import re
from typing import Final

from wetware.errors import LocalError

__all__ = ["reject_file_name"]

_PROGRAM_FILE_SUFFIXES: Final = (".py", ".pyz", ".wasm", ".wat")
_MAX_PATH_LENGTH: Final = 4096
_PATH_PATTERN: Final = r"[\w.~/\\@+-]+"


def reject_file_name(source: str) -> None:
    """Raise `LocalError` if `source` is just the file name of a program.

    Run as Python, `hello.wat` is an attribute lookup, and would fail with a `NameError` that hides the
    mistake.
    """
    if len(source) > _MAX_PATH_LENGTH or not (name := source.strip()).lower().endswith(
        _PROGRAM_FILE_SUFFIXES
    ):
        return
    exists = os.path.isfile(name)  # noqa: PTH113 - unlike `Path.is_file`, it never raises
    # Text with spaces or operators may be real source, such as `import pkg.py`, unless there is such a file.
    if exists or re.fullmatch(_PATH_PATTERN, name):
        missing = "" if exists else "; note that there is no such file"
        raise LocalError(
            f"{name!r} looks like a file name, but a string is run as Python source: "
            f"pass pathlib.Path({name!r}) to run the file{missing}"
        )
