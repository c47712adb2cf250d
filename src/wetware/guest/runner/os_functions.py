"""Emulates `os` functions that WASI lacks, but that packages such as numpy and pytest call."""

from __future__ import annotations

import errno
import importlib
import os
import stat
import sys
from typing import Any, Final

from wetware.guest import host

__all__ = ["ADAPTED", "install"]

ITSELF: Final = "./."
"""The special path, relative to an open file, that makes the host reopen it (`wasi2/filesystem.py`)."""
_BLOCK_BYTES: Final = 512


def _duplicate(fd: int, /) -> int:
    """Emulate `os.dup` for files. The new descriptor starts at the same offset, but does not share it."""
    if not stat.S_ISREG(os.fstat(fd).st_mode):
        raise OSError(errno.ENOTSUP, "a guest can duplicate only the descriptors of regular files")
    offset = os.lseek(fd, 0, os.SEEK_CUR)
    new = os.open(ITSELF, os.O_RDWR, dir_fd=fd)
    os.lseek(new, offset, os.SEEK_SET)
    return new


def _root_id() -> int:
    """Return 0, the user id and group id that own all of a program's files."""
    return 0


_mask = 0o022


def _umask(mask: int, /) -> int:
    """Emulate `os.umask`. It has no effect, because permission bits are fixed (`libc_corrections.py`)."""
    global _mask
    before, _mask = _mask, mask & 0o777
    return before


def _statvfs(path: str | bytes | os.PathLike[str]) -> os.statvfs_result:
    """Emulate `os.statvfs` for a granted directory's disk, or for the in-memory files."""
    sizes = host.disk_space(os.path.realpath(os.fsdecode(path), strict=True))
    if sizes is None:
        raise OSError(errno.ENOTSUP, "the size of this directory's disk is not available", path)
    total, free = (size // _BLOCK_BYTES for size in sizes)
    return os.statvfs_result((_BLOCK_BYTES, _BLOCK_BYTES, total, free, free, 0, 0, 0, 0, 255))


def _default_user(module: Any) -> None:
    """Make `getpass.getuser` fall back to "root", because a guest has no password database."""
    from_environment = module.getuser

    def getuser() -> str:
        try:
            return str(from_environment())
        except OSError:
            return "root"

    module.getuser = getuser


ADAPTED: Final = {"getpass": _default_user}
"""Changes to standard modules that are applied when they are imported, by module name."""


def install() -> None:
    """Add the functions to `os`."""
    system: Any = os
    system.dup = _duplicate
    system.getuid = system.geteuid = system.getgid = system.getegid = _root_id
    system.statvfs = _statvfs
    if "shutil" in sys.modules:  # it defines `disk_usage` only if it finds `os.statvfs` at its import
        importlib.reload(sys.modules["shutil"])
    system.umask = _umask
