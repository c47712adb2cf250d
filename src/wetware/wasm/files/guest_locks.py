"""The locks that guests take on files in granted directories, which WASI does not have.

They are the kernel's, and belong to descriptors rather than to the node's process. They exclude other guests
and native programs alike, and end with the guest, even if the node crashes.
"""

from __future__ import annotations

import contextlib
import fcntl
import os
import stat
from typing import TYPE_CHECKING, Final

from wetware.base.system.range_locks import F_OFD_GETLK, F_OFD_SETLK, range_lock_request
from wetware.wasm.files.file_types import ENOLCK, READ_LOCK, UNLOCKED, WRITE_LOCK, FileError, as_file_error

if TYPE_CHECKING:
    from wetware.wasm.files.file_types import FileUser
    from wetware.wasm.files.host_files import HostFile

__all__ = ["GuestLocks"]

MAX_LOCKED_RANGES: Final = 256
"""The maximum number of byte ranges per file. Each takes kernel memory that no other limit counts."""
_FLOCK_OPERATIONS: Final = {READ_LOCK: fcntl.LOCK_SH, WRITE_LOCK: fcntl.LOCK_EX, UNLOCKED: fcntl.LOCK_UN}


def _set_range_lock(file: HostFile, kind: int, start: int, length: int) -> None:
    range_lock_request(file.descriptor, F_OFD_SETLK, kind, start, length)


class GuestLocks:
    """The locks of one sandbox's processes."""

    __slots__ = ("_range_holders",)

    def __init__(self) -> None:
        # As POSIX requires, all of a process's descriptors for a file share their range locks. SQLite
        # locks through one connection's descriptor, and unlocks through another's.
        self._range_holders: dict[tuple[FileUser | None, int], HostFile] = {}

    def unlock(self, file: HostFile) -> None:
        """Release the locks that end when a file is closed: its own, and the process's on its bytes."""
        # Closing alone would keep the locks while a child that the node is starting shares the descriptor.
        if self._range_holders or file.flocked:
            with contextlib.suppress(OSError):
                if holder := self._range_holders.pop((file.user, file.number), None):
                    holder.ranges.clear()
                    _set_range_lock(holder, UNLOCKED, 0, 0)
                if file.flocked:
                    fcntl.flock(file.descriptor, fcntl.LOCK_UN)

    def lock_file(self, file: HostFile, kind: int) -> None:
        """Take or release a lock like `flock`, without waiting. Raises `FileError`."""
        file.flocked = True
        with as_file_error():
            fcntl.flock(file.descriptor, _FLOCK_OPERATIONS[kind] | fcntl.LOCK_NB)

    def lock_range(self, file: HostFile, kind: int, start: int, length: int) -> None:
        """Lock or unlock bytes like `F_SETLK`. Length 0 means an unbounded range. Raises `FileError`."""
        # A real lock would make the directory private (`base/system/private_paths.py`), and block others'
        # grants. None is needed: nobody can open a directory for writing, and so take a conflicting lock.
        if kind == READ_LOCK and not file.writes and stat.S_ISDIR(os.fstat(file.descriptor).st_mode):
            return
        holder = self._range_holders.setdefault((file.user, file.number), file)
        unlocks_all = (kind, start, length) == (UNLOCKED, 0, 0)
        if (
            len(holder.ranges) >= MAX_LOCKED_RANGES
            and (start, length) not in holder.ranges
            and not unlocks_all
        ):
            raise FileError(ENOLCK)
        with as_file_error():
            if kind == WRITE_LOCK and file.writes and not holder.writes:
                _move_read_locks(holder, file)
                holder = self._range_holders[file.user, file.number] = file
            _set_range_lock(holder, kind, start, length)
        if kind == UNLOCKED:  # forget the ranges that it covers
            holder.ranges = {
                (at, size): each
                for (at, size), each in holder.ranges.items()
                if at < start or (length and (not size or at + size > start + length))
            }
            if not any(
                (not length or at < start + length) and (not size or start < at + size)
                for at, size in holder.ranges
            ):
                return
        holder.ranges.pop((start, length), None)
        holder.ranges[start, length] = kind

    def conflicting_lock(self, file: HostFile, kind: int, start: int, length: int) -> int:
        """Return the kind of another process's conflicting lock, or `UNLOCKED`. Raises `FileError`."""
        holder = self._range_holders.get((file.user, file.number), file)
        with as_file_error():
            return range_lock_request(holder.descriptor, F_OFD_GETLK, kind, start, length)


def _move_read_locks(old: HostFile, new: HostFile) -> None:
    """Move byte-range locks to a descriptor that can also take write locks.

    The locks stay held during the move.
    """
    try:
        for (start, length), kind in old.ranges.items():
            _set_range_lock(new, kind, start, length)
    except OSError:
        _set_range_lock(new, UNLOCKED, 0, 0)
        raise
    _set_range_lock(old, UNLOCKED, 0, 0)
    new.ranges, old.ranges = old.ranges, {}
