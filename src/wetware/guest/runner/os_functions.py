"""Functions of `os` that WASI does not have, and that packages call, such as numpy and pytest."""

from __future__ import annotations

import errno
import os
import stat
from typing import Any, Final

__all__ = ["install"]

ITSELF: Final = "./."
"""The path by which the host opens a file once more, seen from the file itself (`wasi2/filesystem.py`)."""


def _duplicate(fd: int, /) -> int:
    """`os.dup` of a file; the new descriptor begins at the same place, and then has a place of its own."""
    if not stat.S_ISREG(os.fstat(fd).st_mode):
        raise OSError(errno.ENOTSUP, "a guest duplicates the descriptors of files, and no others")
    place = os.lseek(fd, 0, os.SEEK_CUR)
    new = os.open(ITSELF, os.O_RDWR, dir_fd=fd)
    os.lseek(new, place, os.SEEK_SET)
    return new


def _user() -> int:
    """`os.getuid`: the owner of all files that a program sees."""
    return 0


_mask = 0o022


def _umask(mask: int, /) -> int:
    """`os.umask`, which changes nothing: files of a program have no permissions."""
    global _mask
    before, _mask = _mask, mask & 0o777
    return before


def install() -> None:
    """Add the functions to `os`."""
    system: Any = os
    system.dup = _duplicate
    system.getuid = _user
    system.umask = _umask
