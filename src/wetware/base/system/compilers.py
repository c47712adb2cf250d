"""Finds the compilers installed on this machine. Nothing is downloaded."""

from __future__ import annotations

import os
import shutil
import sys
from importlib.util import find_spec
from pathlib import Path

__all__ = ["find_go", "find_zig"]


def find_go() -> str | None:
    """Return the path of `go`, searching PATH, this Python's directory and `/usr/local/go/bin`."""
    places = os.pathsep.join([str(Path(sys.executable).parent), "/usr/local/go/bin"])
    return shutil.which("go") or shutil.which("go", path=places)


def find_zig() -> list[str]:
    """Return the command that runs the Zig compiler, which can also compile C.

    The result is empty if Zig is not installed.
    """
    if find_spec("ziglang") is not None:
        return [sys.executable, "-P", "-m", "ziglang"]
    zig = shutil.which("zig")
    return [] if zig is None else [zig]
