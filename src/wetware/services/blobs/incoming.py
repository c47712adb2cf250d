"""The staging folder of a blob that is being received: `ROOT/incoming/DIGEST/`.

    manifest    the blob's manifest
    room        a sparse file whose size is the space that the transfer has reserved (`space.py`)
    KEY         each content that is partly or fully written

Invariants:

1. One transfer at a time locks the folder. Pieces left by a killed transfer are verified and reused.
2. Only pieces that match the manifest are written.
3. Files, and pieces of large files, that any blob in the store already has are not fetched. Neither are
   all-zero pieces, which also take no disk space.
4. The contents and the manifest are moved into the store only when the whole blob is on disk.
5. Contents that the sending account cannot read are fetched again. Otherwise it could confirm a guess at
   another account's data, or obtain that data by knowing only its hashes.

All methods block on disk I/O, and may be called from any thread. Tested in
`tests/services/test_blob_store.py`.
"""

from __future__ import annotations

import contextlib
import os
import shutil
import threading
from typing import TYPE_CHECKING, Final

from wetware.base.system.locks import lock
from wetware.base.system.secret_files import write_private
from wetware.errors import LimitError, RemoteError
from wetware.services.blobs.core.access import NODE_PRINCIPAL, BlobReadAccess, Hold, Principal
from wetware.services.blobs.core.blob_cid import DIGEST_SIZE, digest_of
from wetware.services.blobs.core.manifest import PIECE_BYTES
from wetware.services.blobs.full_disk import full_disk_as_limit, full_disk_error, is_disk_full
from wetware.services.blobs.space import RESERVATION_FILE, size_on_disk

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from wetware.services.blobs.core.blob_cid import BlobCid
    from wetware.services.blobs.core.manifest import Manifest, Piece
    from wetware.services.blobs.store import BlobStore

__all__ = ["BusyError", "IncomingBlob", "WrongPieceError", "checked_pieces"]

_ZERO_PIECE_DIGEST: Final = digest_of(bytes(PIECE_BYTES))
_MIN_FILES_FOR_GLOBAL_SYNC: Final = 64
"""With this many new files or more, one `sync` of all file systems replaces an `fsync` per file."""


class BusyError(RemoteError):
    """Another process is fetching the same blob."""


class WrongPieceError(RemoteError):
    """The received data does not match the requested piece."""


class IncomingBlob:
    """A blob that is being received into a blob store. Call `close` even if the transfer did not finish.

    Args:
        store: the store.
        cid: the blob's CID.
        manifest: the blob's manifest.
        private: whether the node itself is fetching an account's blob, and so may reuse any content.
        viewer: the account that sends or fetches the blob. It is recorded as a user of the blob (see `Hold`).

    Attributes:
        present_pieces: one byte per piece: 1 if the piece need not be fetched.
        access: who can read the pieces during the transfer.

    Raises:
        BusyError: another process is fetching the blob.
        LimitError: the store has no space for the blob.
    """

    def __init__(
        self,
        store: BlobStore,
        cid: BlobCid,
        manifest: Manifest,
        *,
        private: bool = False,
        viewer: Principal = NODE_PRINCIPAL,
    ) -> None:
        self.manifest = manifest
        self._store = store
        self._private = private
        self._viewer = viewer
        self._hidden: set[str] = set()
        holders = frozenset(() if manifest.session else (viewer.account,))
        self.access = BlobReadAccess(holders, private or viewer.private or manifest.session, manifest.session)
        self._cid = cid
        self._folder = store.root / "incoming" / cid.hex
        self._contents = manifest.contents()
        self._lock = threading.Lock()
        self.present_pieces = bytearray(manifest.count)
        self._missing: dict[str, int] = {}  # content key -> number of missing pieces
        self._sparse: set[str] = set()  # contents with all-zero pieces, which are not written
        self._descriptor = -1
        with store.locked():
            self._lock_and_reserve_space()
        try:
            self._mark_available_pieces()
        except BaseException:
            self.close()
            raise
        store.incoming[cid] = self

    def _lock_and_reserve_space(self) -> None:
        """Lock the transfer's directory and reserve disk space.

        The caller must hold the blob store's lock.
        """
        self._folder.mkdir(mode=0o700, exist_ok=True)
        self._descriptor = os.open(self._folder, os.O_RDONLY | os.O_CLOEXEC)
        try:
            if not lock(self._descriptor):
                raise BusyError(f"another process is fetching the blob {self._cid}")
            write_private(self._folder / "manifest", self.manifest.encode(), replace=True)
            contents = str(self._store.root / "contents")
            self._hidden = set() if self._private else self._store.digests_hidden_from(self._viewer)
            hidden = self._store.space.contents_unique_to(self._hidden)
            self._missing = {
                key: len(self.manifest.pieces_of(entry))
                for key, entry in self._contents.items()
                if key in hidden or not os.path.exists(f"{contents}/{key}")  # noqa: PTH110 - there may be many
            }
            needed = sum(
                size_on_disk(self.manifest.entries[self._contents[key]].size) for key in self._missing
            )
            self._reserve(0)
            self._store.space.ensure_free_space(needed)
            self._reserve(needed)
        except BaseException as error:
            os.close(self._descriptor)
            self._descriptor = -1
            if isinstance(error, LimitError):
                shutil.rmtree(self._folder, ignore_errors=True)
            raise

    def _reserve(self, size: int) -> None:
        with (self._folder / RESERVATION_FILE).open("ab") as file:
            file.truncate(size)

    # --- reusing local data ---
    def _mark_available_pieces(self) -> None:
        """Mark the pieces that need not be fetched."""
        for number, entry in enumerate(self.manifest.entries):
            pieces = self.manifest.pieces_of(number)
            key = self.manifest.key(number) if entry.size else ""
            if key not in self._missing or self._contents[key] != number:
                self.present_pieces[pieces.start : pieces.stop] = b"\1" * len(pieces)
        begun = set(os.listdir(self._folder))  # noqa: PTH208 - as above
        for key in self._missing:
            number = self._contents[key]
            entry, first = self.manifest.entries[number], self.manifest.pieces_of(number).start
            for at in _digest_indexes(entry.pieces, _ZERO_PIECE_DIGEST):
                self._sparse.add(key)
                self._mark_piece_written(key, first + at)
            if key in begun:
                self._resume(key)
        self._copy_pieces_from_store()

    def _resume(self, key: str) -> None:
        """Verify the pieces that an earlier transfer wrote to a file, and mark the valid ones as present."""
        entry = self.manifest.entries[self._contents[key]]
        numbers = self.manifest.pieces_of(self._contents[key])
        with (self._folder / key).open("rb") as file:
            for piece in self.manifest.consecutive_pieces(numbers.start, len(numbers)):
                number = numbers.start + piece.number
                if not self.present_pieces[number] and digest_of(
                    file.read(piece.size)
                ) == entry.content.digest(piece.number):
                    self._mark_piece_written(key, number)
                file.seek(piece.offset + piece.size)

    def _copy_pieces_from_store(self) -> None:
        """Copy missing pieces from other blobs in the store that contain the same data."""
        wanted: dict[bytes, int] = {}
        for key in self._missing:
            numbers = self.manifest.pieces_of(self._contents[key])
            content = self.manifest.entries[self._contents[key]].content
            if len(numbers) > 1:
                for piece in self.manifest.consecutive_pieces(numbers.start, len(numbers)):
                    if not self.present_pieces[numbers.start + piece.number]:
                        wanted[content.digest(piece.number)] = numbers.start + piece.number
        if not wanted:
            return
        seen = set()
        with self._store.locked():
            others = self._store.space.blobs_with_reusable_pieces(self._hidden)
        for cid in others:
            other = self._store.read_manifest(cid, self._store.root / "manifests" / cid.hex)
            for key, entry in {} if other is None else other.contents().items():
                pieces = other.entries[entry].pieces  # type: ignore[union-attr]  # the loop is empty for None
                if key in seen or len(pieces) <= DIGEST_SIZE:
                    continue
                seen.add(key)
                for at in range(len(pieces) // DIGEST_SIZE):
                    digest = pieces[at * DIGEST_SIZE : (at + 1) * DIGEST_SIZE]
                    if digest in wanted:
                        with (
                            contextlib.suppress(OSError, WrongPieceError),
                            open(  # noqa: PTH123
                                self._store.content_path(key), "rb"
                            ) as file,
                        ):
                            file.seek(at * PIECE_BYTES)
                            self.write(wanted[digest], 1, file.read(PIECE_BYTES))
                            del wanted[digest]

    # --- receiving ---
    def has_piece(self, piece: Piece) -> bool:
        """Return whether a piece has been received."""
        key = self.manifest.key(piece.entry)
        first = self.manifest.pieces_of(self._contents[key]).start
        return bool(self.present_pieces[first + piece.number])

    def path(self, key: str) -> Path:
        """Return the temporary path of a file's content. The path is valid until the blob is complete."""
        return self._folder / key

    def write(self, first: int, count: int, content: bytes | memoryview) -> None:
        """Verify and write consecutive pieces.

        Raises:
            WrongPieceError: a piece is corrupt. The pieces before it were written.
            LimitError: the disk is full. The transfer is aborted, and its space is freed.
        """
        descriptor, opened, folder = -1, "", str(self._folder)
        try:
            for number, piece, part in checked_pieces(self.manifest, first, count, content):
                key = self.manifest.key(piece.entry)
                if self.present_pieces[number]:
                    continue
                if key != opened:
                    if descriptor >= 0:
                        os.close(descriptor)
                        descriptor = -1
                    flags = os.O_WRONLY | os.O_CREAT | os.O_CLOEXEC
                    descriptor, opened = os.open(f"{folder}/{key}", flags, 0o600), key
                _write(descriptor, part, piece.offset)
                self._mark_piece_written(key, number)
        except OSError as error:
            # If the folder is gone, another thread has already found the disk full and removed it.
            if not is_disk_full(error) and self._folder.exists():
                raise
            shutil.rmtree(self._folder, ignore_errors=True)
            raise full_disk_error() from None
        finally:
            if descriptor >= 0:
                os.close(descriptor)

    def _mark_piece_written(self, key: str, number: int) -> None:
        with self._lock:  # two threads that write the same piece must count it once
            if not self.present_pieces[number]:
                self.present_pieces[number] = 1
                self._missing[key] -= 1

    # --- finishing ---
    @full_disk_as_limit()
    def finish(self) -> None:
        """Move the blob into the store. All its pieces must be present."""
        assert all(self.present_pieces)
        for key in self._sparse:
            with (self._folder / key).open("ab") as file:  # trailing zeros were not written
                file.truncate(self.manifest.entries[self._contents[key]].size)
        folder, contents = str(self._folder), str(self._store.root / "contents")
        # Sync the contents before writing the manifest. Otherwise a power failure could leave a manifest
        # without its contents: a blob that counts as complete but cannot be read.
        for key in self._missing if len(self._missing) < _MIN_FILES_FOR_GLOBAL_SYNC else ():
            _flush_to_disk(f"{folder}/{key}")
        if len(self._missing) >= _MIN_FILES_FOR_GLOBAL_SYNC:
            os.sync()
        manifest = self._store.root / "manifests" / self._cid.hex
        with self._store.locked():
            with self._store.space.tracking_disk_usage() as changes:
                for key in self._missing:
                    if not os.path.exists(f"{contents}/{key}"):  # noqa: PTH110 - as above
                        changes.append(size_on_disk(self.manifest.entries[self._contents[key]].size))
                    os.replace(f"{folder}/{key}", f"{contents}/{key}")  # noqa: PTH105 - as above
                _flush_to_disk(self._store.root / "contents")
                if self._viewer.account:  # before the manifest: a blob without holds is not private
                    hold = Hold(self._viewer.account, "cached", self._viewer.private)
                    self._store.add_hold(self._cid, hold)
                encoded = self.manifest.encode()
                if not manifest.exists():
                    changes.append(size_on_disk(len(encoded)))
                write_private(manifest, encoded, replace=True)
                _flush_to_disk(self._store.root / "manifests")
                self._store.space.index_manifest(manifest.name, self.manifest)
            shutil.rmtree(self._folder, ignore_errors=True)

    def close(self) -> None:
        """Unlock the transfer's directory, so that a later transfer can resume the download."""
        if self._store.incoming.get(self._cid) is self:
            del self._store.incoming[self._cid]
        if self._descriptor >= 0:
            os.close(self._descriptor)
            self._descriptor = -1


def checked_pieces(
    manifest: Manifest, first: int, count: int, content: bytes | memoryview
) -> Iterator[tuple[int, Piece, memoryview]]:
    """Verify consecutive pieces against a manifest, and yield the index, location and bytes of each.

    Raises:
        WrongPieceError: a piece is corrupt. The pieces before it were yielded.
    """
    view, at = memoryview(content), 0
    for number, piece in enumerate(manifest.consecutive_pieces(first, count), first):
        part = view[at : at + piece.size]
        at += piece.size
        if digest_of(part) != manifest.entries[piece.entry].content.digest(piece.number):
            raise WrongPieceError("sent corrupt data")
        yield number, piece, part
    if at != len(view):
        raise WrongPieceError("sent more bytes than were requested")


def _write(descriptor: int, content: memoryview, offset: int) -> None:
    while content:
        written = os.pwrite(descriptor, content, offset)
        content = content[written:]
        offset += written


def _digest_indexes(digests: bytes, wanted: bytes) -> Iterator[int]:
    at = digests.find(wanted)
    while at >= 0:
        if at % DIGEST_SIZE == 0:
            yield at // DIGEST_SIZE
        at = digests.find(wanted, at + 1)


def _flush_to_disk(path: Path | str) -> None:
    """Flush a file, or the entries of a folder, to disk."""
    descriptor = os.open(path, os.O_RDONLY | os.O_CLOEXEC)
    try:
        with contextlib.suppress(OSError):  # some file systems do not support it
            os.fsync(descriptor)
    finally:
        os.close(descriptor)
