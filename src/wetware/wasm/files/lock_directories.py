"""Turns SQLite's lock directories into the byte-range locks that native SQLite processes respect.

SQLite locks the database `NAME` by creating the directory `NAME.lock` in other WASI programs, and in sessions
saved by earlier versions.
"""

from __future__ import annotations

import contextlib
from typing import TYPE_CHECKING, Final, Protocol

from wetware.wasm.files.file_types import UNLOCKED, WRITE_LOCK, FileError

if TYPE_CHECKING:
    from collections.abc import Mapping

__all__ = ["SQLITE_LOCK_BYTES", "SQLITE_MAGIC", "LockDirectories"]

_SUFFIX: Final = ".lock"
_MAX_LOCKS: Final = 1024
SQLITE_MAGIC: Final = b"SQLite format 3\0"
SQLITE_LOCK_BYTES: Final = 1 << 30, 512
"""The start and length of the range that SQLite locks."""


class _Files(Protocol):
    def read(self, descriptor: int, length: int, offset: int) -> bytes: ...

    def lock_host_range(self, descriptor: int, kind: int, start: int, length: int) -> None: ...


class LockDirectories:
    """The lock directories of one file store. `paths` has the directory and path of each of its open files.

    The store is an argument of each method, because a reference cycle would delay its release.
    """

    __slots__ = ("_enabled", "_paths", "held")

    def __init__(self, paths: Mapping[int, tuple[int, str]]) -> None:
        self._paths = paths
        self._enabled = True
        self.held: dict[tuple[int, str], int] = {}  # the descriptor of each lock directory's database

    def database_of(self, files: _Files, directory: int, path: str) -> int | None:
        """Return the open database for which `path` is the lock directory, if any."""
        if self._enabled and path.endswith(_SUFFIX) and len(self.held) < _MAX_LOCKS:
            for descriptor, opened in self._paths.items():
                if opened == (directory, path.removesuffix(_SUFFIX)):
                    with contextlib.suppress(FileError):
                        if files.read(descriptor, len(SQLITE_MAGIC), 0) in (SQLITE_MAGIC, b""):
                            return descriptor
        return None

    def acquire(self, files: _Files, directory: int, path: str, database: int) -> bool:
        """Lock the database of a new lock directory. Return False if another process holds the lock."""
        if acquired := self._lock(files, database, WRITE_LOCK):
            self.held[directory, path] = database
        return acquired

    def release(self, files: _Files, directory: int, path: str) -> None:
        """Unlock the database of a directory, if it is a lock directory."""
        if (database := self.held.pop((directory, path), None)) is not None:
            self._lock(files, database, UNLOCKED)

    def disable(self, files: _Files) -> None:
        """Treat every directory as an ordinary one from now on."""
        self._enabled = False
        while self.held:
            self._lock(files, self.held.popitem()[1], UNLOCKED)

    def _lock(self, files: _Files, descriptor: int, kind: int) -> bool:
        try:
            if descriptor in self._paths:
                files.lock_host_range(descriptor, kind, *SQLITE_LOCK_BYTES)
        except FileError as error:
            return error.code != "would-block"
        return True
