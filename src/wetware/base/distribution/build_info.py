"""Finds the commit of this build, which tells two builds of one version apart."""

from __future__ import annotations

import os
import re
from functools import cache
from pathlib import Path
from typing import Final

__all__ = ["COMMIT_FILE", "current_commit", "describe_build", "find_commit"]

COMMIT_FILE: Final = "COMMIT"
"""The file in the package to which a build of a wheel or a source archive writes its commit."""
_GIT_TIMEOUT_SECONDS: Final = 30.0


def describe_build(version: str, commit: str) -> str:
    """Return a version, with its commit if that is known."""
    return f"{version} (commit {commit})" if version and commit else version


@cache
def current_commit() -> str:
    """Return the commit of the running code, as `find_commit` does."""
    return find_commit(Path(__file__).parents[2])


def find_commit(package: Path) -> str:
    """Return the abbreviated commit of the package in this folder, or "" if it is unknown.

    It ends in `-modified` if tracked files differ from the commit.
    """
    try:
        return (package / COMMIT_FILE).read_text(encoding="ascii", errors="replace").strip()
    except OSError:
        checkout = package.parent.parent
    # Git searches upwards, and would report the commit of any project that contains an installation.
    if package.parent.name != "src" or not os.path.exists(checkout / ".git"):  # noqa: PTH110 - never raises
        return ""
    import subprocess

    try:
        status = subprocess.run(
            ["git", "--no-optional-locks", "status", "--porcelain=v2", "--branch", "--untracked-files=no"],  # noqa: S607 - the user's git
            cwd=checkout,
            # Inside a git hook, GIT_DIR names the hook's repository.
            env={name: value for name, value in os.environ.items() if not name.startswith("GIT_")},
            stdin=subprocess.DEVNULL,
            capture_output=True,
            timeout=_GIT_TIMEOUT_SECONDS,
            check=True,
        ).stdout
    except OSError, subprocess.SubprocessError:
        return ""
    head = re.search(rb"(?m)^# branch\.oid ([0-9a-f]{8})", status)
    if head is None:
        return ""
    return head[1].decode() + ("-modified" if re.search(rb"(?m)^[^#]", status) else "")
