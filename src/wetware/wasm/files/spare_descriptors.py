"""Reuses the descriptors of files that the embedding program has locked, since they cannot be closed.

A connection to an SQLite database in WAL mode holds a lock for its whole life (`host_locks.py`). Without
reuse, each guest that opens the database would leave another descriptor behind.

Invariants:

1. A file is known here from a guest's first close that had to be delayed, until it is found unlocked.
2. A descriptor has one borrower at a time, and keeps none of its locks. So a file has no more descriptors
   of each kind than guests once had open together.
3. A reused descriptor allows no more than a new one would.
"""

from __future__ import annotations

import contextlib
import errno
import fcntl
import os
import threading
from typing import Final

from wetware.base.system.range_locks import F_OFD_SETLK, UNLOCKED, range_lock_request
from wetware.wasm.files.host_locks import HOST_LOCKS, is_locked, reopen
from wetware.wasm.files.kernel_stat import file_number

__all__ = ["SPARE_DESCRIPTORS", "SpareDescriptors"]

_NEVER_LENT: Final = -1, 0


def _kind(descriptor: int, access: int) -> tuple[int, int]:
    return access, os.fstatvfs(descriptor).f_flag  # only some of a file's mounts may be read-only


class SpareDescriptors:
    """The idle descriptors of locked files. Thread-safe.

    Attributes:
        files: By `file_number`, the descriptors of each kind. Only this class changes it.
    """

    def __init__(self) -> None:
        self._forget()
        os.register_at_fork(after_in_child=self._forget)

    def _forget(self) -> None:
        self.files: dict[int, dict[tuple[int, int], list[int]]] = {}
        self._lock = threading.Lock()

    def note_if_locked(self, descriptor: int) -> None:
        """Make an open file known, if the embedding program has locked it."""
        with self._lock, contextlib.suppress(OSError):
            if (number := file_number(os.fstat(descriptor))) not in self.files and is_locked(descriptor):
                # It shows when the lock has ended, even while all others are lent.
                self.files[number] = {_NEVER_LENT: [reopen(descriptor, os.O_RDONLY)]}

    def borrow(self, located: int, *, write: bool) -> int:
        """Open the regular file of an `O_PATH` descriptor, which is safe to close. Raises `OSError`."""
        access = os.O_RDWR if write else os.O_RDONLY
        if not os.access(f"/proc/self/fd/{located}", os.R_OK | os.W_OK * write, effective_ids=True):
            raise OSError(errno.EACCES, os.strerror(errno.EACCES))
        number, kind = file_number(os.fstat(located)), _kind(located, access)
        with self._lock:
            if idle := self.files.get(number, {}).get(kind):
                return idle.pop()
        return reopen(located, access)

    def give_back(self, descriptor: int) -> None:
        """Take over a descriptor from `borrow` that cannot be closed."""
        number, kind = file_number(os.fstat(descriptor)), _NEVER_LENT
        with contextlib.suppress(OSError):
            range_lock_request(descriptor, F_OFD_SETLK, UNLOCKED, 0, 0)
            fcntl.flock(descriptor, fcntl.LOCK_UN)
            kind = _kind(descriptor, fcntl.fcntl(descriptor, fcntl.F_GETFL) & os.O_ACCMODE)
        with self._lock:
            self.files.setdefault(number, {}).setdefault(kind, []).append(descriptor)

    def close_unlocked(self) -> None:
        """Close the descriptors of the files that are no longer locked."""
        with self._lock:
            for number, kinds in list(self.files.items()):
                idle = [each for descriptors in kinds.values() for each in descriptors]
                if HOST_LOCKS.close(idle, at_risk=False):
                    del self.files[number]


SPARE_DESCRIPTORS: Final = SpareDescriptors()
