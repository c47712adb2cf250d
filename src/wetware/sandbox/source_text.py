"""Detects a file name or a path that was passed where Python source is expected."""

from __future__ import annotations

import keyword
import os
import re
from typing import Final

from wetware.errors import LocalError

__all__ = ["mark_as_source", "reject_file_name", "require_text"]

_PROGRAM_FILE_SUFFIXES: Final = (".py", ".pyz", ".wasm", ".wat")
_MAX_PATH_LENGTH: Final = 4096
_PATH_PATTERN: Final = r"[\w.~/\\@+-]+"


def require_text(source: object) -> None:
    """Raise `LocalError` if the source of a session's snippet is not a string."""
    if not isinstance(source, str):
        raise LocalError(
            f"the source must be text, not {type(source).__name__}: to run a file, pass its `read_text()`"
        )


def reject_file_name(source: str, *, accepts_path: bool = True) -> None:
    """Raise `LocalError` if `source` is just the file name of a program.

    Run as Python, `hello.wat` is an attribute lookup, and would fail with a `NameError` that hides the
    mistake. `accepts_path` says whether the caller can take a `Path` instead.
    """
    if len(source) > _MAX_PATH_LENGTH or not (name := source.strip()).lower().endswith(
        _PROGRAM_FILE_SUFFIXES
    ):
        return
    exists = os.path.isfile(name)  # noqa: PTH113 - unlike `Path.is_file`, it never raises
    if not exists and not _looks_like_path(name):
        return
    if accepts_path:
        advice = f"pass pathlib.Path({name!r}) to run the file"
    elif name.lower().endswith(".py"):
        advice = f"pass pathlib.Path({name!r}).read_text() to run the file"
    else:
        advice = "use `run` or a job queue, because this method takes only Python source"
    if exists:
        raise LocalError(f"{name!r} looks like a file name, but a string is run as Python source: {advice}")
    raise LocalError(
        f"{name!r} looks like a file name, but there is no such file: check the name, and {advice}"
    )


def mark_as_source(source: str) -> str:
    """Return equivalent source for which `reject_file_name` does not reveal whether a file exists."""
    text = source.rstrip()
    return f"{text} #" if text[-8:].lower().endswith(_PROGRAM_FILE_SUFFIXES) else source


def _looks_like_path(text: str) -> bool:
    # Text with spaces may be real source, such as `import pkg.py` or `a + b.py`. But Python allows two
    # adjacent words only if one of them is a keyword.
    if re.search(r"\w \w", text) and not any(map(keyword.iskeyword, re.findall(r"\w+", text))):
        text = text.replace(" ", "")
    return re.fullmatch(_PATH_PATTERN, text) is not None
