"""Linux's byte-range locks that belong to an open file, rather than to a process."""

from __future__ import annotations

import os
import struct
from typing import Final

__all__ = ["F_OFD_GETLK", "F_OFD_SETLK", "READ_LOCK", "UNLOCKED", "WRITE_LOCK"]
__all__ += ["lock_holder", "range_lock_request"]

F_OFD_GETLK, F_OFD_SETLK = 36, 37
READ_LOCK, WRITE_LOCK, UNLOCKED = range(3)
_FLOCK_LAYOUT: Final = struct.Struct("@hhqqi4x")


def range_lock_request(descriptor: int, command: int, kind: int, start: int, length: int) -> int:
    """Set or query a lock without waiting, and return the kind in the reply. Raises `OSError`."""
    return _request(descriptor, command, kind, start, length)[0]


def lock_holder(descriptor: int, kind: int) -> int | None:
    """Return the pid of a process whose lock conflicts with `kind` on the whole file, or None.

    The pid is -1 if the lock belongs to an open file. Raises `OSError`.
    """
    found, *_, pid = _request(descriptor, F_OFD_GETLK, kind, 0, 0)
    return None if found == UNLOCKED else pid


def _request(descriptor: int, command: int, kind: int, start: int, length: int) -> tuple[int, ...]:
    import fcntl  # clients import this module on systems that have none

    reply = fcntl.fcntl(descriptor, command, _FLOCK_LAYOUT.pack(kind, os.SEEK_SET, start, length, 0))
    return _FLOCK_LAYOUT.unpack(reply)
