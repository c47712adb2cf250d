"""Closes a guest's files without releasing the POSIX locks of the program that embeds the node.

Closing any descriptor of a file releases all such locks of an operating-system process. A guest could thus
unlock a database in the middle of that program's transaction, and the next writer would damage it.

Invariants:

1. A file that this process has locked is not closed.
2. While an SQLite database is checked and closed, a *guard* locks the byte that SQLite locks first, so no
   other thread can start a transaction in between. That thread sees a busy database for a moment. Other files
   get no guard, because their users need not expect such a conflict.
3. A guard ends only with its descriptor, since it must outlast every close. So no forked child keeps one.
"""

from __future__ import annotations

import contextlib
import fcntl
import os
import re
import threading
from pathlib import Path
from typing import TYPE_CHECKING, Final

from wetware.base.system.range_locks import (
    F_OFD_SETLK,
    READ_LOCK,
    UNLOCKED,
    WRITE_LOCK,
    lock_holder,
    range_lock_request,
)
from wetware.wasm.files.kernel_stat import file_number
from wetware.wasm.files.lock_directories import SQLITE_LOCK_BYTES, SQLITE_MAGIC

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

__all__ = ["HOST_LOCKS", "HostLocks", "is_locked", "reopen"]

_MIN_PAGE_BYTES: Final = 512
_POSIX_LOCK: Final = re.compile(rb"^lock:\s+\d+: POSIX ", re.MULTILINE)


def _all_descriptors() -> list[int]:
    try:
        return list(map(int, os.listdir("/proc/self/fd")))  # noqa: PTH208 - paths would triple the time
    except OSError:
        return []


def _descriptors_of(descriptor: int) -> Iterator[int]:
    """Yield all of this process's descriptors for an open file."""
    found = os.fstat(descriptor)
    for each in _all_descriptors():
        try:
            if os.path.samestat(os.fstat(each), found):
                yield each
        except OSError:
            pass


def _has_lock(descriptor: int) -> bool:
    """Return whether this process holds a POSIX lock that it took through this very descriptor."""
    try:
        return bool(_POSIX_LOCK.search(Path(f"/proc/self/fdinfo/{descriptor}").read_bytes()))
    except OSError:
        return False


def is_locked(descriptor: int) -> bool:
    """Return whether this process has a POSIX lock on an open file."""
    try:
        if (holder := lock_holder(descriptor, WRITE_LOCK)) is None:
            return False
        # The kernel names only one lock, so another holder's could hide ours.
        return holder == os.getpid() or any(map(_has_lock, _descriptors_of(descriptor)))
    except OSError:
        return False


def reopen(descriptor: int, access: int) -> int:
    """Return a descriptor for the same file that has its own locks. Raises `OSError`."""
    return os.open(f"/proc/self/fd/{descriptor}", access | os.O_NONBLOCK)


def _is_database(descriptor: int) -> bool:
    try:
        return os.pread(descriptor, len(SQLITE_MAGIC), 0) == SQLITE_MAGIC
    except OSError:
        return False


def _is_writable(descriptor: int) -> bool:
    try:
        return fcntl.fcntl(descriptor, fcntl.F_GETFL) & os.O_ACCMODE != os.O_RDONLY
    except OSError:
        return False


def _raise_guard(guard: int) -> bool:
    """Keep SQLite from taking a first lock, or else at least a write lock. Return False on a conflict."""
    kind, length = (WRITE_LOCK, 1) if _is_writable(guard) else (READ_LOCK, 2)
    try:
        range_lock_request(guard, F_OFD_SETLK, kind, SQLITE_LOCK_BYTES[0], length)
    except OSError as error:  # any other error means a file system without locks
        return not isinstance(error, BlockingIOError | PermissionError)
    return True


class HostLocks:
    """The POSIX locks of this operating-system process. Thread-safe.

    Attributes:
        can_exist: False in an isolated worker, which runs no code of the embedding program.
    """

    def __init__(self) -> None:
        self.can_exist = True
        self._guards: dict[int, int] = {}  # by `file_number`; each is closed together with its file
        self._lock = threading.RLock()
        os.register_at_fork(
            before=self._lock.acquire, after_in_parent=self._lock.release, after_in_child=self._drop_guards
        )

    def _drop_guards(self) -> None:
        while self._guards:
            with contextlib.suppress(OSError):
                os.close(self._guards.popitem()[1])
        self._lock.release()

    def may_be_locked(self, descriptor: int, size: int) -> bool:
        """Return whether a regular file, which has had this size, must be closed with `close`."""
        return self.can_exist and (
            (not size % _MIN_PAGE_BYTES and _is_database(descriptor)) or is_locked(descriptor)
        )

    def close(self, descriptors: Sequence[int], *, at_risk: bool) -> bool:
        """Close descriptors. Return False if they must stay open.

        They also must while another process's lock prevents a guard, unless the caller accepts that risk.
        """
        if any(map(is_locked, descriptors)):
            return False
        with self._lock:
            guards = self._guards_for(descriptors)
            is_safe = all([*map(_raise_guard, guards.values())])
            if not (is_safe or at_risk) or any(map(is_locked, guards.values())):
                for guard in guards.values():
                    with contextlib.suppress(OSError):
                        range_lock_request(guard, F_OFD_SETLK, UNLOCKED, 0, 0)
                return False
            for each in (*descriptors, *map(self._guards.pop, guards)):
                with contextlib.suppress(OSError):
                    os.close(each)
        return True

    def _guards_for(self, descriptors: Sequence[int]) -> dict[int, int]:
        """Open the databases among some files once more, and return those descriptors by `file_number`."""
        guards = {}
        for each in descriptors:
            with contextlib.suppress(OSError):
                if (number := file_number(os.fstat(each))) not in self._guards and _is_database(each):
                    # Opening for writing has effects, such as an overlay's copy, unless it was done before.
                    writes = _is_writable(each) or any(map(_is_writable, _descriptors_of(each)))
                    access = os.O_RDWR if writes else os.O_RDONLY
                    self._guards[number] = reopen(each, access)
                if number in self._guards:
                    guards[number] = self._guards[number]
        return guards


HOST_LOCKS: Final = HostLocks()
