"""Builds the shell command that installs a package into the running Python environment."""

from __future__ import annotations

import shlex
import shutil
import sys
from importlib.util import find_spec
from pathlib import Path

__all__ = ["install_command"]


def install_command(*packages: str) -> str:
    """Return the command that installs packages into the running Python environment.

    A plain `pip` often belongs to another Python, and environments created by uv have no pip.
    """
    python, wanted = shlex.quote(sys.executable or "python3"), shlex.join(packages)
    if "--no-deps" not in packages and (Path(sys.prefix).parent / "uv.lock").is_file():
        return f"uv add {wanted}"  # `uv sync` would remove what pip installs
    if find_spec("pip") is None and shutil.which("uv"):
        return f"uv pip install --python {python} {wanted}"
    missing = "" if find_spec("pip") is not None else f"{python} -m ensurepip && "
    return f"{missing}{python} -m pip install {wanted}"
