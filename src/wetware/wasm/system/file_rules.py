"""Landlock rules that restrict a worker's file access, regardless of the code that it runs.

Invariants:
1. Only files below a granted directory can be opened, and they can be written only if that directory is
   writable. On kernels that support it, binding, connecting, and signalling outside processes are denied too.
2. Nothing can be executed, and no device, socket or FIFO can be created.
"""

from __future__ import annotations

import contextlib
import errno
import os
import struct
import threading
from dataclasses import dataclass
from functools import cache
from typing import TYPE_CHECKING, Final

from wetware.wasm.system.system_calls import syscall

if TYPE_CHECKING:
    from collections.abc import Sequence


__all__ = ["Directory", "can_restrict_to", "has_good_landlock", "landlock_version", "restrict_files"]


@dataclass(frozen=True, slots=True)
class Directory:
    """A granted directory: its paths in the worker (set when its descriptor arrives) and for the guest.

    `host_code` is that of `OpenDirectory`. Landlock cannot enforce it.
    """

    host: str
    guest: str
    writable: bool
    host_code: Sequence[str] = ()


_CREATE, _ADD, _RESTRICT = 444, 445, 446  # the system call numbers, on every architecture
_CREATE_RULESET_VERSION_FLAG: Final = 1
_FIRST_GOOD_VERSION: Final = 2
"""Version 1 (Linux 5.13 to 5.18) refuses every rename and link between two folders."""
_RULE_PATH_BENEATH: Final = 1

# File access rights, by bit.
_WRITE_FILE, _READ_FILE, _READ_DIR = 1 << 1, 1 << 2, 1 << 3
_REMOVE_DIR, _REMOVE_FILE, _MAKE_DIR, _MAKE_REG, _MAKE_SYM = 1 << 4, 1 << 5, 1 << 7, 1 << 8, 1 << 12
_REFER, _TRUNCATE = 1 << 13, 1 << 14
_READ_RIGHTS: Final = _READ_FILE | _READ_DIR
_WRITE_RIGHTS: Final = (
    _WRITE_FILE | _REMOVE_DIR | _REMOVE_FILE | _MAKE_DIR | _MAKE_REG | _MAKE_SYM | _REFER | _TRUNCATE
)
_ACCESS_BITS_BY_VERSION: Final = {1: 13, 2: 14, 3: 15, 4: 15}
"""The number of access bits in each Landlock ABI version; 16 from version 5 on."""
_NETWORK_RIGHTS: Final = 0b11  # to bind TCP and to connect, from version 4 on
_SCOPE_FLAGS: Final = 0b11  # abstract sockets and signals, from version 6 on


@cache
def landlock_version() -> int:
    """Return this kernel's Landlock ABI version, or 0 if it has none or refuses it."""
    try:
        return syscall(_CREATE, 0, 0, _CREATE_RULESET_VERSION_FLAG)
    except OSError:
        return 0


def has_good_landlock() -> bool:
    """Return whether this kernel's Landlock allows all that a writable directory needs."""
    return landlock_version() >= _FIRST_GOOD_VERSION


def can_restrict_to(directories: Sequence[Directory]) -> bool:
    """Return whether `restrict_files` would confine this process, and leave these directories usable.

    On some file systems, such as Docker Desktop's shared folders, Landlock denies what its rules allow. A
    restriction cannot be undone, so a thread tries it. Raises `OSError` if none can be started.
    """
    if not has_good_landlock():
        return False
    passed = threading.Event()

    def trial() -> None:
        with contextlib.suppress(OSError):
            restrict_files(directories)
            for each in directories:
                os.close(os.open(each.host, os.O_RDONLY | os.O_DIRECTORY))
            passed.set()

    try:
        (thread := threading.Thread(target=trial)).start()
    except RuntimeError as error:
        raise OSError(errno.EAGAIN, str(error)) from None
    thread.join()
    return passed.is_set()


def restrict_files(directories: Sequence[Directory], readable: Sequence[str] = ()) -> None:
    """Restrict this thread, and the threads that it starts later, to the given directories.

    The files and directories in `readable` can be read too, if they exist.

    The process must have set `no_new_privs` first, or else the kernel rejects the restriction. Raises
    `OSError` for a missing directory, or if the kernel refuses. Does nothing if it has no Landlock.
    """
    if not (version := landlock_version()):
        return
    handled = (1 << _ACCESS_BITS_BY_VERSION.get(version, 16)) - 1
    rules = struct.pack("<QQQ", handled, _NETWORK_RIGHTS * (version >= 4), _SCOPE_FLAGS * (version >= 6))
    size = 8 if version < 4 else 16 if version < 6 else 24
    ruleset = syscall(_CREATE, rules, size, 0)
    try:
        for directory in directories:
            allowed = _READ_RIGHTS | _WRITE_RIGHTS if directory.writable else _READ_RIGHTS
            _allow(ruleset, directory.host, allowed & handled)
        for path in readable:
            with contextlib.suppress(OSError):
                _allow(ruleset, path, _READ_RIGHTS if os.path.isdir(path) else _READ_FILE)  # noqa: PTH112 - a string
        syscall(_RESTRICT, ruleset, 0)
    finally:
        os.close(ruleset)


def _allow(ruleset: int, path: str, rights: int) -> None:
    place = os.open(path, os.O_PATH | os.O_CLOEXEC | (os.O_DIRECTORY if rights & _READ_DIR else 0))
    try:
        syscall(_ADD, ruleset, _RULE_PATH_BENEATH, struct.pack("<Qi", rights, place), 0)
    finally:
        os.close(place)
