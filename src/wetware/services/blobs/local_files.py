"""Hashes local files and directories as blobs, and reads them piece by piece.

Invariants:

1. Memory use does not depend on the size of a file.
2. A symbolic link is followed if it stays inside the directory. One that leads outside is rejected, since it
   would upload files that the user did not name.
3. Only regular files and directories are accepted, and the error names anything else. Names that are not
   valid Unicode are rejected too, because a program could not open them.
4. A file that has changed since it was hashed is rejected.
5. A directory's files are opened without following links, because a running program may add one.
6. A directory that cannot be granted is rejected, because its blob could be.

Tested in `tests/services/test_blob_files.py`.
"""

from __future__ import annotations

import asyncio
import io
import os
import stat
import threading
from itertools import groupby
from pathlib import Path
from typing import TYPE_CHECKING, Final

from wetware.base.system.host_paths import open_host_path, open_without_links, resolve_host_path
from wetware.base.system.private_paths import check_grantable
from wetware.errors import ClosedError, LimitError, LocalError
from wetware.services.blobs.core.blob_cid import digest_of
from wetware.services.blobs.core.manifest import (
    MAX_BATCH_BYTES,
    MAX_BLOB_BYTES,
    MAX_DEPTH,
    MAX_FILES,
    PIECE_BYTES,
    Entry,
    Manifest,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping

__all__ = ["LocalBlob", "scan", "scan_in_thread"]

_OWNER_EXECUTE_BIT: Final = 0o100


class LocalBlob:
    """A hashed file or directory.

    Attributes:
        manifest: the blob's manifest.
        name: the name of the file or directory.
        cid: the blob's CID.
        root: the real path that was hashed, if there is a single one.
    """

    def __init__(
        self,
        name: str,
        manifest: Manifest,
        files: Mapping[str, tuple[Path, bool, tuple[int, int] | None]],
        root: Path | None = None,
    ) -> None:
        self.root = root
        self.name = name
        self.manifest = manifest
        self.cid = manifest.cid
        self._files = files

    @classmethod
    def of_open_files(cls, name: str, files: Mapping[str, tuple[Entry, int]]) -> LocalBlob:
        """Combine files that never change, given as hashes and a descriptor by path, into a directory."""
        entries = [entry._replace(path=path) for path, (entry, _) in files.items()]
        places = {path: (Path(f"/proc/self/fd/{each}"), False, None) for path, (_, each) in files.items()}
        return cls(name, Manifest(entries, directory=True), places)

    def read_pieces(self, first: int, count: int) -> bytes:
        """Read consecutive pieces.

        Raises:
            LocalError: a file has changed or was removed.
        """
        if not 0 < count <= self.manifest.count - first:
            raise LocalError("the requested chunks are out of range for this blob")
        pieces = list(self.manifest.consecutive_pieces(first, count))
        if sum(piece.size for piece in pieces) > MAX_BATCH_BYTES:
            raise LocalError("the requested chunks do not fit in one message: request fewer")
        read = []
        for entry, within in groupby(pieces, key=lambda piece: piece.entry):
            together = list(within)
            size = together[-1].offset + together[-1].size - together[0].offset
            read.append(self._read_range(self.manifest.entries[entry].path, together[0].offset, size))
        return read[0] if len(read) == 1 else b"".join(read)

    def _read_range(self, name: str, offset: int, size: int) -> bytes:
        path, resolved, version = self._files[name]
        try:
            with _open_file(path, resolved=resolved) as file:
                content = os.pread(file.fileno(), size, offset)
                changed = version not in (None, _size_and_mtime(os.fstat(file.fileno())))
        except OSError as error:
            raise LocalError(f"{path} cannot be read any more: {error.strerror}") from None
        if changed or len(content) != size:
            raise LocalError(f"{path} changed during the upload: send it again")
        return content


def scan(path: str | os.PathLike[str], on_progress: Callable[[int], object] | None = None) -> LocalBlob:
    """Hash a file or a directory, at a few GB per second.

    Args:
        path: the path of the file or directory.
        on_progress: called periodically with the number of bytes hashed since the last call.

    Raises:
        LocalError: the path does not exist, cannot be read, is private, or has files that blobs cannot store.
        LimitError: the content is too large for a blob.
    """
    root = resolve_host_path(path)
    directory = root.is_dir()
    if directory:
        check_grantable([root])
    entries, files = [], {}
    try:
        for name, found in _walk_files(root, (root,)) if directory else ((("", Path(path))),):
            if found is None:
                entries.append(Entry(name, directory=True))
                continue
            if len(entries) >= MAX_FILES:
                raise LimitError(f"{path} has more than {MAX_FILES} files", limit="files", allowed=MAX_FILES)
            state, pieces = _hash(found, on_progress, resolved=directory)
            executable = directory and bool(state.st_mode & _OWNER_EXECUTE_BIT)
            entries.append(Entry(name, state.st_size, pieces, executable))
            files[name] = found, directory, _size_and_mtime(state)
    except OSError as error:
        raise LocalError(f"{error.filename or path} cannot be read: {error.strerror}") from None
    return LocalBlob(root.name, Manifest(entries, directory=directory), files, root)


async def scan_in_thread(
    path: str | os.PathLike[str], on_progress: Callable[[int], object] | None = None
) -> LocalBlob:
    """Run `scan` in a thread. Hashing stops if the caller is cancelled."""
    cancelled = threading.Event()

    def report(size: int) -> None:
        if cancelled.is_set():
            raise ClosedError("hashing was cancelled")
        if on_progress is not None:
            on_progress(size)

    try:
        return await asyncio.to_thread(scan, path, report)
    finally:
        cancelled.set()


def _walk_files(folder: Path, above: tuple[Path, ...]) -> Iterator[tuple[str, Path | None]]:
    """Yield (relative name, path) for each file below a folder. The path is None for an empty folder.

    `above` has the real paths of the folders from the blob's root down to this one.
    """
    if len(above) > MAX_DEPTH:
        raise LimitError(f"{folder} is too deeply nested", limit="path")
    descriptor = open_without_links(above[-1], os.O_RDONLY | os.O_DIRECTORY)
    try:
        with os.scandir(descriptor) as listing:
            found = sorted(
                (each.name, each.is_symlink(), each.is_dir(follow_symlinks=False)) for each in listing
            )
    finally:
        os.close(descriptor)
    for child, is_link, is_folder in found:
        path = folder / child
        target = Path(os.path.realpath(path)) if is_link else above[-1] / child
        if is_link:
            where = "nowhere" if not target.exists() else "in a circle" if target in above else ""
            if where or not target.is_relative_to(above[0]):
                raise LocalError(
                    f"{path} is a link that leads {where or 'out of the directory'}: remove it, or "
                    "replace it with a copy of its target"
                )
        if not (target.is_dir() if is_link else is_folder):
            yield child, target
            continue
        empty = True
        for name, below in _walk_files(path, (*above, target)):
            empty = False
            yield f"{child}/{name}", below
        if empty:
            yield child, None


def _open_file(path: Path, *, resolved: bool) -> io.FileIO:
    # A single file may have no real path, like the in-memory files of a saved session.
    opener = open_without_links if resolved else open_host_path
    # Without O_NONBLOCK, opening a named pipe would wait for a writer.
    return io.FileIO(path, opener=lambda name, flags: opener(name, flags | os.O_NONBLOCK))


def _hash(
    path: Path, on_progress: Callable[[int], object] | None, *, resolved: bool
) -> tuple[os.stat_result, bytes]:
    """Return a file's `stat` result and the hashes of its pieces."""
    with _open_file(path, resolved=resolved) as file:
        state = os.fstat(file.fileno())
        if not stat.S_ISREG(state.st_mode):
            raise LocalError(f"{path} is neither a file nor a directory, so it cannot be part of a blob")
        if state.st_size > MAX_BLOB_BYTES:
            raise LimitError(f"{path} exceeds the maximum blob size", limit="blob", allowed=MAX_BLOB_BYTES)
        hashes = []
        buffer = memoryview(bytearray(min(PIECE_BYTES, state.st_size)))
        for offset in range(0, state.st_size, PIECE_BYTES):
            size = min(PIECE_BYTES, state.st_size - offset)
            if file.readinto(buffer[:size]) != size:
                raise LocalError(
                    f"{path} changed while it was being read: try again when the file has stopped changing"
                )
            hashes.append(digest_of(buffer[:size]))
            if on_progress is not None:
                on_progress(size)
        if _size_and_mtime(os.fstat(file.fileno())) != _size_and_mtime(state):
            raise LocalError(
                f"{path} changed while it was being read: try again when the file has stopped changing"
            )
        return state, b"".join(hashes)


def _size_and_mtime(state: os.stat_result) -> tuple[int, int]:
    return state.st_size, state.st_mtime_ns
