"""Keeps what the host has fetched for sandboxes: the index's files, and the results of resolutions.

Invariants:

1. Each account and each set of pip's variables has its own folder, so nobody learns what another installed.
2. A resolution is reused only by this process, for `RESOLUTION_SECONDS`, and while pip's configuration files
   and local folders of wheels are unchanged. So new releases appear.
3. All folders share one bound, beyond which the least recently used files are removed.
4. The cache only saves time: without a usable directory, nothing is cached.
"""

from __future__ import annotations

import contextlib
import hashlib
import json
import os
import secrets
import time
import zipfile
from pathlib import Path
from typing import TYPE_CHECKING, Final

from wetware.base.system.private_directory import UnsafeDirectoryError, cache_root, private_directory

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

__all__ = ["DownloadCache", "stamp_of"]

MAX_CACHE_BYTES: Final = 512 << 20
MAX_CACHED_FILES: Final = 5000
DOWNLOAD_SECONDS: Final = 24 * 3600.0
RESOLUTION_SECONDS: Final = 300.0

_PROCESS: Final = secrets.token_hex()
_RESOLUTION_SUFFIX: Final = ".resolution"
_RECORD: Final = "record.json"


def stamp_of(path: str) -> str:
    """Return a text that changes if a file or a folder does."""
    try:
        found = Path(path).stat()
    except OSError:
        return ""
    return f"{found.st_ino} {found.st_size} {found.st_mtime_ns}"


def _digest(value: object) -> str:
    return hashlib.sha256(json.dumps(value, sort_keys=True).encode()).hexdigest()


class DownloadCache:
    """One folder of the cache."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder

    @classmethod
    def of(cls, account: str, variables: Mapping[str, str]) -> DownloadCache | None:
        """Return the cache of an account, for a pip that has these environment variables."""
        try:
            root = private_directory(cache_root() / "downloads", readable=False)
            (folder := root / _digest([account, variables])).mkdir(exist_ok=True)
            os.utime(folder)
        except UnsafeDirectoryError, OSError:
            return None
        return cls(folder)

    def _path(self, request: object) -> Path:
        return self.folder / f"{_digest([_PROCESS, request])}{_RESOLUTION_SUFFIX}"

    def load(self, request: object, into: Path) -> tuple[list[Path], list[str]] | None:
        """Copy the files of a resolution into a directory. Return them, and its notes."""
        with (
            contextlib.suppress(OSError, zipfile.BadZipFile),
            zipfile.ZipFile(self._path(request)) as archive,
        ):
            stored, stamps, notes = json.loads(archive.read(_RECORD))
            is_recent = time.monotonic() - stored < RESOLUTION_SECONDS
            if is_recent and all(stamp_of(path) == stamp for path, stamp in stamps.items()):
                return [Path(archive.extract(each, into)) for each in archive.namelist()[1:]], notes
        return None

    def store(
        self, request: object, files: Iterable[Path], notes: list[str], stamps: Mapping[str, str]
    ) -> None:
        """Keep a resolution, for as long as the paths in `stamps` have these values of `stamp_of`."""
        partial = self.folder / secrets.token_hex()
        with contextlib.suppress(OSError):
            with zipfile.ZipFile(partial, "w", strict_timestamps=False) as archive:
                archive.writestr(_RECORD, json.dumps([time.monotonic(), stamps, notes]))
                for path in files:
                    archive.write(path, path.name)
            partial.replace(self._path(request))

    def prune(self) -> None:
        """Remove what has expired or exceeds the bounds, from all folders."""
        found, total, now = [], 0, time.time()
        for path in self.folder.parent.glob("*/*"):
            with contextlib.suppress(OSError):
                found.append((path.stat(), path))
        for count, (status, path) in enumerate(sorted(found, key=lambda each: -each[0].st_mtime)):
            seconds = RESOLUTION_SECONDS if path.suffix == _RESOLUTION_SUFFIX else DOWNLOAD_SECONDS
            fits = total + status.st_size <= MAX_CACHE_BYTES and count < MAX_CACHED_FILES
            if fits and now - status.st_mtime < seconds:
                total += status.st_size
            else:
                with contextlib.suppress(OSError):
                    path.unlink()
        for folder in self.folder.parent.glob("*"):
            with contextlib.suppress(OSError):  # it is not empty
                if now - folder.stat().st_mtime > DOWNLOAD_SECONDS:
                    folder.rmdir()
