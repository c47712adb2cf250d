"""Reads and writes backup files, which have the following format.

    header          the line `wetware backup 1`
    frames          kind (1 byte), length (8 bytes, little-endian), payload
    checksum        SHA-256 of everything before it

    C   a file of a blob: the 32 bytes of its content key, then its bytes. Blobs share equal files.
    M   the manifest of a blob
    I   a chunk of items (`chunks.py`)
    S   the summary, as JSON; the last frame

All methods block on the disk, and raise `OSError` if it fails.
"""

from __future__ import annotations

import functools
import hashlib
import json
import os
import struct
from dataclasses import asdict, dataclass, fields
from typing import TYPE_CHECKING, BinaryIO, Final

from wetware.errors import LocalError
from wetware.services.blobs.core.blob_cid import DIGEST_SIZE, BlobCid
from wetware.services.blobs.core.manifest import MAX_BATCH_BYTES, Manifest

if TYPE_CHECKING:
    from collections.abc import Callable

__all__ = ["CONTENT", "ITEMS", "MANIFEST", "BackupReader", "BackupWriter", "Summary"]

FORMAT_VERSION: Final = 1
CONTENT, MANIFEST, ITEMS, _SUMMARY = b"C", b"M", b"I", b"S"
_MAGIC: Final = b"wetware backup "
_HEADER: Final = _MAGIC + b"%d\n" % FORMAT_VERSION
_FRAME_HEADER: Final = struct.Struct("<cQ")
_CHECKSUM_BYTES: Final = 32
_BLOCK_BYTES: Final = 1 << 20


@dataclass(frozen=True, slots=True)
class Summary:
    """A summary of a backup's contents.

    Attributes:
        revision: the store's version at the time of the backup.
        keys: the number of keys, including wetware's own records.
        blobs: the number of blobs in the backup. These are blobs that the keys refer to.
        missing_blobs: the CIDs of the blobs that keys refer to, but that no node had.
        time: when the backup was taken, in ISO 8601.
        omitted_pins, omitted_sessions: the numbers of pinned blobs and saved sessions that the nodes had,
            but that no key refers to.
        unsaved_sandboxes: the number of awake sandboxes whose latest changes it may lack.
    """

    revision: int
    keys: int
    blobs: int
    missing_blobs: list[str]
    time: str
    omitted_pins: int = 0
    omitted_sessions: int = 0
    unsaved_sandboxes: int = 0

    def warnings(self) -> list[str]:
        """Describe the data that the nodes had, but that the backup lacks."""
        counts = {"pinned blobs": self.omitted_pins, "saved sessions": self.omitted_sessions}
        omitted = " and ".join(f"{what} ({count})" for what, count in counts.items() if count)
        warning = (
            f"the backup omits the {omitted} that no entry of the store references: only the folder blobs/ "
            "of each node's data directory has them"
        )
        unsaved = (
            f"the backup lacks the latest changes of the sandboxes ({self.unsaved_sandboxes}) that were "
            "busy, or could not be saved: to include them, end their work, and repeat the backup"
        )
        return [warning] * bool(omitted) + [unsaved] * bool(self.unsaved_sandboxes)


class BackupWriter:
    """Writes a backup to an empty, seekable file."""

    def __init__(self, file: BinaryIO) -> None:
        self._file = file
        self._hash = hashlib.sha256()
        self.write(_HEADER)
        self.set_rewind_point()

    def write(self, content: bytes) -> None:
        """Append bytes to the payload of the current frame."""
        self._file.write(content)
        self._hash.update(content)

    def frame(self, kind: bytes, payload: bytes, following: int = 0) -> None:
        """Start a frame with `payload`. The caller then appends `following` more bytes with `write`."""
        self.write(_FRAME_HEADER.pack(kind, len(payload) + following) + payload)

    def set_rewind_point(self) -> None:
        """Remember the current file position, so that `rewind` can return to it."""
        self._mark = self._file.tell(), self._hash.copy()

    def rewind(self) -> None:
        """Discard everything written since `set_rewind_point`."""
        self._file.truncate(self._file.seek(self._mark[0]))
        self._hash = self._mark[1].copy()

    def finish(self, summary: Summary) -> None:
        """Write the summary and the checksum, and flush the file to disk."""
        self.frame(_SUMMARY, json.dumps(asdict(summary)).encode())
        self._file.write(self._hash.digest())
        self._file.flush()
        os.fsync(self._file.fileno())


class BackupReader:
    """A backup whose checksum has been verified.

    Args:
        file: the open file.
        name: the file's name, for error messages.
        progress: called with the bytes verified so far, and their total.

    Attributes:
        chunks: the position and length of each chunk of items.
        blobs: the position and length of each blob's manifest.

    Raises:
        LocalError: the file is not a backup, is damaged, or has a newer format.
    """

    def __init__(self, file: BinaryIO, name: str, progress: Callable[[int, int], None]) -> None:
        self._descriptor = file.fileno()
        self.chunks: list[tuple[int, int]] = []
        self.blobs: dict[BlobCid, tuple[int, int]] = {}
        self._contents: dict[str, int] = {}
        self.manifest = functools.lru_cache(4)(self._read_manifest)
        header = self.read(0, 32).partition(b"\n")[0] + b"\n"
        if not header.startswith(_MAGIC):
            raise LocalError(
                f"{name} is not a backup from `ww kv backup`; if it is compressed, unpack it first"
            )
        if header != _HEADER and header[len(_MAGIC) : -1].isdigit():
            raise LocalError(
                f"{name} has backup format {int(header[len(_MAGIC) :])}: upgrade wetware to read it"
            )
        end = os.fstat(self._descriptor).st_size - _CHECKSUM_BYTES
        digest = hashlib.sha256()
        for at in range(0, end, _BLOCK_BYTES):
            digest.update(self.read(at, min(_BLOCK_BYTES, end - at)))
            progress(at, end)
        if end <= 0 or digest.digest() != self.read(end, _CHECKSUM_BYTES):
            raise LocalError(f"{name} is damaged or incomplete: its checksum is wrong; use another backup")
        try:
            self.summary = self._index_frames(end)
        except struct.error, ValueError, KeyError, TypeError:
            raise LocalError(f"{name} is damaged: its frames are invalid; use another backup") from None

    def _index_frames(self, end: int) -> Summary:
        at = len(_HEADER)
        while True:
            kind, size = _FRAME_HEADER.unpack(self.read(at, _FRAME_HEADER.size))
            at += _FRAME_HEADER.size
            if at + size > end:
                raise ValueError(size)
            if kind == ITEMS:
                self.chunks.append((at, size))
            elif kind == MANIFEST:
                self.blobs[BlobCid.of(self.read(at, size))] = at, size
            elif kind == CONTENT:
                self._contents[self.read(at, DIGEST_SIZE).hex()] = at + DIGEST_SIZE
            else:
                summary = json.loads(self.read(at, size))
                return Summary(
                    **{each.name: summary[each.name] for each in fields(Summary) if each.name in summary}
                )
            at += size

    def read(self, at: int, size: int) -> bytes:
        """Return a part of the file."""
        return os.pread(self._descriptor, size, at)

    def _read_manifest(self, cid: BlobCid) -> Manifest:
        if cid not in self.blobs:
            raise LocalError(f"the backup does not have the blob {cid}")
        return Manifest.parse(self.read(*self.blobs[cid]))

    def pieces(self, cid: BlobCid, first: int, count: int) -> bytes:
        """Return `count` consecutive chunks of a blob. Their total size is at most `MAX_BATCH_BYTES`."""
        manifest = self.manifest(cid)
        pieces = (
            list(manifest.consecutive_pieces(first, count)) if 0 < count <= manifest.count - first else []
        )
        keys = [manifest.key(piece.entry) for piece in pieces]
        if (
            not pieces
            or sum(each.size for each in pieces) > MAX_BATCH_BYTES
            or {*keys} - self._contents.keys()
        ):
            raise LocalError(f"cannot read {count} chunks at index {first} of the blob {cid}")
        parts = zip(keys, pieces, strict=True)
        return b"".join(self.read(self._contents[key] + piece.offset, piece.size) for key, piece in parts)
