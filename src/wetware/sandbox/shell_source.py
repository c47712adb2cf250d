"""The Python program with which a single run executes a shell command."""

from __future__ import annotations

from typing import Final

from wetware.errors import LocalError

__all__ = ["shell_source"]

_PROGRAM: Final = """\
import os
try:
    os.chdir({cwd!r})
    pid = os.posix_spawn("/bin/bash", ["bash", "-c", {command!r}], os.environ, setsigdef=[13])  # SIGPIPE
    status = os.waitpid(pid, 0)[1]
except OSError as error:
    os.write(2, f"{{error}}\\n".encode(errors="replace"))
    status = 126 << 8
raise SystemExit(128 + (status & 127) if status & 127 else status >> 8)
"""


def shell_source(command: object, cwd: object = None) -> str:
    """Return source that runs `command`, and exits with its code. Raises `LocalError`."""
    cwd = "." if cwd is None else cwd
    for name, given in (("a shell command", command), ("cwd", cwd)):
        if not isinstance(given, str) or "\0" in given:
            raise LocalError(f"{name} must be text without NUL characters, not {given!r:.80}")
    return _PROGRAM.format(command=str(command), cwd=str(cwd))
