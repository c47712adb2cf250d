"""The file system interface that the log needs, and its implementation on the operating system.

Invariants:

1. A `FileSystem` is one flat directory. Names never contain a separator.
2. Writes have an explicit offset, and either write everything or raise.
3. Nothing is durable before `sync`: the file's for contents, and the directory's for names. A directory's
   first `sync` also makes its own name and those of its ancestors durable.
4. Only what a WASI guest has is required. `fdatasync`, `flock` and `fallocate` have fallbacks.
5. Errors are raised as `OSError`. The log decides what a failed write means.

Tests substitute a file system that loses, tears and corrupts writes (`wetware.raft.testing.disk`).
"""

from __future__ import annotations

import errno
import os
import sys
from pathlib import Path
from typing import Protocol

from wetware.raft.log.errors import LogLockedError

try:
    import fcntl
except ImportError:  # on WASI and Windows, `_FencingLock` replaces its locks
    _FLOCK = False
    _FULL_SYNC: int | None = None
else:
    _FLOCK = sys.platform != "wasi"  # guests of earlier versions share the log, and know only `_Fence`
    _FULL_SYNC = getattr(fcntl, "F_FULLFSYNC", None)  # on macOS, fsync does not flush the drive's cache

__all__ = ["File", "FileSystem", "Lock", "OsFileSystem"]

LOCK_FILE_NAME = "lock"
TOKEN_SIZE = 16


class File(Protocol):
    """An open file of the log."""

    def read_at(self, offset: int, size: int) -> bytes:
        """Read up to `size` bytes at `offset`; fewer only at the end of the file."""

    def write_at(self, offset: int, data: bytes | bytearray | memoryview) -> None:
        """Write the whole of `data` at `offset`. Raises `OSError` if only a part can be written."""

    def reserve(self, size: int) -> None:
        """Extend the file to at least `size` bytes with zeros, if preallocation makes syncs cheaper."""

    def truncate(self, size: int) -> None:
        """Truncate the file to `size` bytes."""

    def sync(self) -> None:
        """Flush the file's contents and length to disk, and wait until they are durable."""

    def size(self) -> int:
        """Return the file's length in bytes."""

    def close(self) -> None:
        """Close the file without a sync. Idempotent."""


class Lock(Protocol):
    """An exclusive lock for writing to a directory."""

    def check(self) -> None:
        """Raise `LogLockedError` if another writer has taken over."""

    def release(self) -> None:
        """Release the lock. Idempotent."""


class FileSystem(Protocol):
    """The file operations on a single directory that has no subdirectories."""

    def names(self) -> list[str]:
        """Return the sorted names in the directory."""

    def create(self, name: str) -> File:
        """Create an empty file that only its owner can access, replacing any file of this name."""

    def open(self, name: str) -> File:
        """Open an existing file for reading and writing."""

    def rename(self, old: str, new: str) -> None:
        """Rename a file, atomically replacing any file of the new name."""

    def remove(self, name: str) -> None:
        """Remove a file. Raises `FileNotFoundError` if there is none."""

    def sync(self) -> None:
        """Flush the directory's entries to disk, as well as the entry for this directory in its parent."""

    def lock(self) -> Lock:
        """Take the directory's writer lock. Raises `LogLockedError` if another writer has it."""

    def token(self, size: int) -> bytes:
        """Return `size` bytes that are globally unique."""


class OsFile:
    """A `File` of the operating system."""

    def __init__(self, path: Path, flags: int = 0) -> None:
        self._fd = os.open(
            path, flags | os.O_RDWR | getattr(os, "O_CLOEXEC", 0) | getattr(os, "O_BINARY", 0), 0o600
        )

    def read_at(self, offset: int, size: int) -> bytes:
        parts = []
        while size > 0:
            part = self._read(offset, size)
            if not part:
                break
            parts.append(part)
            offset += len(part)
            size -= len(part)
        return parts[0] if len(parts) == 1 else b"".join(parts)

    def write_at(self, offset: int, data: bytes | bytearray | memoryview) -> None:
        view = memoryview(data)
        while view:
            written = self._write(offset, view)
            if written == 0:
                raise OSError(errno.EIO, "the write returned 0 bytes without an error")
            offset += written
            view = view[written:]

    if hasattr(os, "pread"):

        def _read(self, offset: int, size: int) -> bytes:
            return os.pread(self._fd, size, offset)

        def _write(self, offset: int, data: memoryview) -> int:
            return os.pwrite(self._fd, data, offset)

    else:

        def _read(self, offset: int, size: int) -> bytes:
            os.lseek(self._fd, offset, os.SEEK_SET)
            return os.read(self._fd, size)

        def _write(self, offset: int, data: memoryview) -> int:
            os.lseek(self._fd, offset, os.SEEK_SET)
            return os.write(self._fd, data)

    def reserve(self, size: int) -> None:
        # Measured on ext4: a sync takes 76 µs after an append into preallocated space, and 115 µs after one
        # that grows the file.
        if hasattr(os, "posix_fallocate"):
            try:
                os.posix_fallocate(self._fd, 0, size)
            except OSError as error:
                if error.errno not in _UNSUPPORTED_ERRNOS:
                    raise

    def truncate(self, size: int) -> None:
        os.ftruncate(self._fd, size)

    def sync(self) -> None:
        _sync(self._fd)

    def size(self) -> int:
        return os.fstat(self._fd).st_size

    def fileno(self) -> int:
        return self._fd

    def close(self) -> None:
        if self._fd >= 0:
            fd, self._fd = self._fd, -1
            os.close(fd)


# These errors mean that the file system lacks the operation, not that it failed.
_UNSUPPORTED_ERRNOS = {errno.EINVAL, errno.ENOSYS, errno.ENOTSUP, errno.EOPNOTSUPP, errno.ENODEV}


def _sync(fd: int) -> None:
    """Flush a file's content and length to disk. Its timestamps may stay unflushed."""
    if _FULL_SYNC is not None:
        try:
            fcntl.fcntl(fd, _FULL_SYNC)
        except OSError as error:
            if error.errno not in _UNSUPPORTED_ERRNOS:
                raise
        else:
            return
    if hasattr(os, "fdatasync"):
        os.fdatasync(fd)
    else:
        os.fsync(fd)


class OsFileSystem:
    """An operating-system directory, created if it is missing (mode 0700; its files get 0600)."""

    def __init__(self, directory: str | os.PathLike[str]) -> None:
        self.directory = Path(directory)
        self.directory.mkdir(mode=0o700, parents=True, exist_ok=True)
        self._name_is_durable = False

    def names(self) -> list[str]:
        """See `FileSystem.names`."""
        return sorted(os.listdir(self.directory))  # noqa: PTH208 - names are wanted, not paths

    def create(self, name: str) -> OsFile:
        """See `FileSystem.create`."""
        return OsFile(self.directory / name, os.O_CREAT | os.O_TRUNC)

    def open(self, name: str) -> OsFile:
        """See `FileSystem.open`."""
        return OsFile(self.directory / name)

    def rename(self, old: str, new: str) -> None:
        """See `FileSystem.rename`."""
        (self.directory / old).replace(self.directory / new)

    def remove(self, name: str) -> None:
        """See `FileSystem.remove`."""
        (self.directory / name).unlink()

    def sync(self) -> None:
        """See `FileSystem.sync`."""
        if not self._name_is_durable:
            for parent in _ancestors_on_same_filesystem(self.directory):
                _sync_directory(parent)
            self._name_is_durable = True
        _sync_directory(self.directory)

    def lock(self) -> Lock:
        """See `FileSystem.lock`."""
        file = OsFile(self.directory / LOCK_FILE_NAME, os.O_CREAT)
        if _flock(file, self.directory):
            return _Flock(file)
        return _FencingLock(file, self.token(TOKEN_SIZE))

    def token(self, size: int) -> bytes:
        """See `FileSystem.token`."""
        return os.urandom(size)


def _ancestors_on_same_filesystem(directory: Path) -> list[Path]:
    """Return this directory's ancestors on the same file system, outermost first.

    Any ancestor may not be durable yet, because this process, a killed process or the user may have just
    created it.
    """
    found: list[Path] = []
    try:
        directory = directory.resolve()
        device = directory.stat().st_dev
        for parent in directory.parents:
            if parent.stat().st_dev != device:
                break
            found.append(parent)
    except OSError:
        pass  # a guest cannot see above its granted directories
    return found[::-1]


def _sync_directory(directory: Path) -> None:
    try:
        fd = os.open(directory, os.O_RDONLY | getattr(os, "O_DIRECTORY", 0))
    except PermissionError:
        return  # Windows cannot open directories and needs no sync; elsewhere it may be unreadable
    try:
        os.fsync(fd)
    except OSError as error:
        # EBADF and EISDIR come from WASI hosts that cannot sync a directory. There is no alternative.
        if error.errno not in _UNSUPPORTED_ERRNOS | {errno.EBADF, errno.EISDIR}:
            raise
    finally:
        os.close(fd)


def _flock(file: OsFile, directory: Path) -> bool:
    """Take the lock and return True, or return False if this system or mount does not support `flock`."""
    if not _FLOCK:
        return False
    try:
        fcntl.flock(file.fileno(), fcntl.LOCK_EX | fcntl.LOCK_NB)
    except OSError as error:
        if error.errno in _UNSUPPORTED_ERRNOS | {errno.ENOLCK}:
            return False
        file.close()
        if error.errno in {errno.EWOULDBLOCK, errno.EACCES}:
            raise LogLockedError(
                f"another writer holds the log in {str(directory)!r}: stop it first, or use another directory"
            ) from None
        raise
    return True


class _Flock:
    """A lock based on `flock`.

    The kernel releases the lock when its holder dies, so a crash leaves nothing to clean up.
    """

    def __init__(self, file: OsFile) -> None:
        self._file = file

    def check(self) -> None:
        """Do nothing: the kernel enforces the lock."""

    def release(self) -> None:
        self._file.close()


class _FencingLock:
    """A lock for systems without `flock`.

    The most recent process to open the log gets the lock. The previous holder notices at its next append. A
    plain lock file would outlive a crash and need manual removal. Two writers can still overlap between the
    check and the write, so `flock` is preferred wherever it exists.
    """

    def __init__(self, file: OsFile, token: bytes) -> None:
        self._file = file
        self._token = token
        file.write_at(0, token)

    def check(self) -> None:
        if self._file.read_at(0, TOKEN_SIZE) != self._token:
            raise LogLockedError(
                "another writer has taken over this log: let only one process use the directory"
            )

    def release(self) -> None:
        self._file.close()
