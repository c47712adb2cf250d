"""Builds a blob from the bytes that a program uploads. The blob's CID is known only at the end.

An upload has a randomly named folder next to those of transfers, and reserves space as it grows. When it
finishes, it becomes a transfer. The folder of a killed process is cleaned up like that of a transfer.
"""

from __future__ import annotations

import os
import secrets
import shutil
import threading
from typing import TYPE_CHECKING, Final

from wetware.base.system.locks import lock
from wetware.errors import ClosedError, LimitError, LocalError
from wetware.services.blobs.core.access import NODE_PRINCIPAL, Hold, Principal
from wetware.services.blobs.core.blob_cid import DIGEST_SIZE, digest_of
from wetware.services.blobs.core.manifest import (
    MAX_FILES,
    MAX_MANIFEST_BYTES,
    MAX_PATH_LENGTH,
    PIECE_BYTES,
    Entry,
    Manifest,
)
from wetware.services.blobs.full_disk import full_disk_as_limit
from wetware.services.blobs.incoming import IncomingBlob
from wetware.services.blobs.space import RESERVATION_FILE, size_on_disk

if TYPE_CHECKING:
    from wetware.services.blobs.core.blob_cid import BlobCid
    from wetware.services.blobs.store import BlobStore

__all__ = ["Upload"]

_MAX_RESERVATION_BYTES: Final = 64 << 20
"""The maximum size of one reservation. Reservations start small, since they evict other blobs."""


class Upload:
    """An upload in progress, which must be closed. Its methods block on disk I/O, and run one at a time.

    Args:
        store: the store that receives the blob.
        viewer: the account that uploads the blob. It is recorded as a user of the blob (see `Hold`).
        limit: the maximum bytes that the account may store; None for no limit.
    """

    def __init__(
        self, store: BlobStore, viewer: Principal = NODE_PRINCIPAL, limit: int | None = None
    ) -> None:
        self._viewer = viewer
        self._limit = limit
        self._store = store
        self._folder = store.root / "incoming" / secrets.token_hex(DIGEST_SIZE)
        self._lock = threading.Lock()
        self._entries: list[Entry] = []
        self._path: str | None = None  # of the current file; None before the first one
        self._executable = False
        self._hashes: list[bytes] = []
        self._partial_piece = bytearray()  # the incomplete next piece
        self._size = self._used = self._reserved = self._path_bytes = 0
        self._descriptor = -1
        with store.locked():
            self._folder.mkdir(mode=0o700)
            self._descriptor = os.open(self._folder, os.O_RDONLY | os.O_CLOEXEC)
            lock(self._descriptor)

    def start_file(self, path: str, *, executable: bool = False) -> None:
        """Start the next file of a directory. Subsequent calls of `write` append to this file.

        Raises:
            LocalError: the path is empty, or the blob was started as a single file.
            LimitError: there are too many files, or their paths are too long.
        """
        with self._lock:
            self._check()
            if not path:
                raise LocalError("cannot add a file with an empty path: give its path within the directory")
            # The manifest checks these too, but only at the end, and the paths stay in memory until then.
            if len(path) > MAX_PATH_LENGTH or self._path_bytes > MAX_MANIFEST_BYTES:
                raise LimitError(
                    f"the path {path[:80]!r} is too long (maximum {MAX_PATH_LENGTH} characters, and "
                    f"{MAX_MANIFEST_BYTES} bytes for all paths of a blob)",
                    limit="manifest",
                )
            self._path_bytes += len(path.encode(errors="replace"))
            if self._path == "":
                raise LocalError(
                    f"cannot add {path!r} to a single-file upload: to upload a directory, give the path of "
                    "the first file before writing any content"
                )
            self._end_file()
            if len(self._entries) >= MAX_FILES:
                raise LimitError(
                    f"a blob can have at most {MAX_FILES} files", limit="files", allowed=MAX_FILES
                )
            self._path, self._executable = path, executable

    def write(self, content: bytes | memoryview) -> None:
        """Append bytes to the current file. Raises `LimitError` if there is no space."""
        with self._lock:
            self._check()
            self._path = self._path or ""
            self._partial_piece += content
            while len(self._partial_piece) >= PIECE_BYTES:
                self._write_piece(bytes(self._partial_piece[:PIECE_BYTES]))
                del self._partial_piece[:PIECE_BYTES]

    def finish(self) -> BlobCid:
        """Move the blob into the store and return its CID.

        Raises the same errors as `Manifest` and `IncomingBlob`.
        """
        with self._lock:
            self._check()
            directory = bool(self._path)
            self._path = self._path or ""
            self._end_file()
            manifest = Manifest(self._entries, directory=directory)
            cid = manifest.cid
            if self._limit is not None:
                self._store.check_limit(self._viewer.account, cid, manifest, self._limit)
            if not self._claim_existing_blob(cid):
                for number, entry in enumerate(self._entries):
                    if entry.size:
                        (self._folder / f"-{number}").replace(self._folder / entry.content.key)
                place = self._store.root / "incoming" / cid.hex
                with self._store.locked():
                    self._store.space.remove_unlocked_folder(
                        place
                    )  # left by a killed transfer of the same blob
                    if not place.exists():
                        self._folder.rename(place)
                    os.close(self._descriptor)
                    self._descriptor = -1
                incoming = IncomingBlob(self._store, cid, manifest, viewer=self._viewer)
                try:
                    if not all(incoming.present_pieces):
                        raise LimitError(
                            "the uploaded data was evicted to make room for other transfers: "
                            "the store is too full"
                        )
                    incoming.finish()
                finally:
                    incoming.close()
        self.close()
        return cid

    def _claim_existing_blob(self, cid: BlobCid) -> bool:
        """If the store already has the blob, record the account as one of its users and return True."""
        with self._store.locked():
            manifest = self._store.manifest(cid)
            if manifest is not None and self._viewer.account:
                self._store.add_hold(cid, Hold(self._viewer.account, "cached", self._viewer.private))
            return manifest is not None

    def close(self) -> None:
        """Remove the files of an unfinished upload."""
        if self._descriptor >= 0:
            os.close(self._descriptor)
            self._descriptor = -1
        shutil.rmtree(self._folder, ignore_errors=True)

    def _check(self) -> None:
        if self._descriptor < 0:
            raise ClosedError("this upload is finished: start a new one")

    def _end_file(self) -> None:
        if self._path is None:
            return
        if self._partial_piece:
            self._write_piece(bytes(self._partial_piece))
            self._partial_piece.clear()
        self._entries.append(Entry(self._path, self._size, b"".join(self._hashes), self._executable))
        self._hashes, self._size = [], 0

    def _write_piece(self, piece: bytes) -> None:
        self._used += size_on_disk(len(piece))
        if self._used > self._reserved:
            with self._store.locked():
                step = min(_MAX_RESERVATION_BYTES, self._used)
                self._store.space.ensure_free_space(step)
                self._reserved += step
                with (self._folder / RESERVATION_FILE).open("ab") as file:
                    file.truncate(self._reserved)
        self._hashes.append(digest_of(piece))
        with full_disk_as_limit(), (self._folder / f"-{len(self._entries)}").open("ab") as file:
            file.write(piece)
        self._size += len(piece)
