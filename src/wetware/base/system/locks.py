"""File locks. The operating system releases a lock when its holder exits, even after a crash.

Some file systems (FUSE, some NFS setups) have no locks. There, locking always succeeds and `is_locked`
returns None.
"""

from __future__ import annotations

import contextlib
import os
import sys
from typing import IO, TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

__all__ = ["CAN_LOCK", "directory_lock", "is_locked", "lock", "lock_shared"]

CAN_LOCK = sys.platform != "win32"
"""Whether this platform supports file locks."""


def lock(file: IO[bytes] | int) -> bool:
    """Lock an open file until it is closed. Return False if another process holds the lock.

    To lock a directory, pass its file descriptor.
    """
    return _try_lock(file, shared=False)


def lock_shared(file: IO[bytes] | int) -> bool:
    """Like `lock`, but take a shared lock, which conflicts only with exclusive locks."""
    return _try_lock(file, shared=True)


def _try_lock(file: IO[bytes] | int, *, shared: bool) -> bool:
    if sys.platform == "win32":  # pragma: no cover - not on this system
        return True
    import fcntl

    try:
        fcntl.flock(file, (fcntl.LOCK_SH if shared else fcntl.LOCK_EX) | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    except OSError:
        return True
    return True


def is_locked(file: IO[bytes]) -> bool | None:
    """Return whether another process holds a file's lock, or None if locks are not supported."""
    if sys.platform == "win32":  # pragma: no cover - not on this system
        return None
    import fcntl

    try:
        fcntl.flock(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
    except BlockingIOError:
        return True
    except OSError:
        return None
    return False


@contextlib.contextmanager
def directory_lock(directory: Path) -> Iterator[None]:
    """Hold an exclusive lock on a directory for the block, waiting for it if necessary.

    No effect if locks are not supported.
    """
    if sys.platform == "win32":  # pragma: no cover - not on this system
        yield
        return
    import fcntl

    descriptor = os.open(directory, os.O_RDONLY | os.O_CLOEXEC)
    try:
        with contextlib.suppress(OSError):
            fcntl.flock(descriptor, fcntl.LOCK_EX)
        yield
    finally:
        os.close(descriptor)
