"""The Python program with which a single run executes a shell command."""

from __future__ import annotations

from typing import Final

from wetware.errors import LocalError
from wetware.wasm.python.bundle import SHELL_SOURCE_PREFIX

__all__ = ["shell_source"]

_PROGRAM: Final = SHELL_SOURCE_PREFIX + "{command!r}, {cwd!r})"


def shell_source(command: object, cwd: object = None) -> str:
    """Return source that runs `command`, and exits with its code. Raises `LocalError`."""
    cwd = "." if cwd is None else cwd
    for name, given in (("a shell command", command), ("cwd", cwd)):
        if not isinstance(given, str) or "\0" in given:
            raise LocalError(f"{name} must be text without NUL characters, not {given!r:.80}")
    return _PROGRAM.format(command=str(command), cwd=None if cwd == "." else str(cwd))
