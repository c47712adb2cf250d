"""The C layer of `multiprocessing.shared_memory`. A block is a file (`multiprocess/shared_blocks.py`)."""

from __future__ import annotations

import errno
import os
from pathlib import Path

__all__ = ["shm_open", "shm_unlink"]


def _file_of(name: str) -> Path:
    if not (plain := name.lstrip("/")) or "/" in plain:
        raise OSError(errno.EINVAL, os.strerror(errno.EINVAL), name)
    return Path(f"/tmp/.shm-{plain}")  # noqa: S108 - the sandbox's own; processes may differ in TMPDIR


def shm_open(path: str, flags: int, mode: int = 0o777) -> int:
    """Open a block, and return its descriptor."""
    return os.open(_file_of(path), flags, mode)


def shm_unlink(path: str, /) -> None:
    """Remove a block's name."""
    _file_of(path).unlink()
