"""Downloads a blob to ordinary local files, as `ww blob get` does.

Invariants:

1. A download never overwrites anything. It is built next to its target, in `.NAME.DIGEST`, and renamed when
   it is complete.
2. An interrupted download is resumed, after its existing pieces have been verified.
3. All files are created in a private folder, and no path in a manifest can escape it (`core/manifest.py`).

All methods block on disk I/O. Tested in `tests/services/test_blob_files.py`.
"""

from __future__ import annotations

import contextlib
import os
import shutil
from pathlib import Path
from typing import TYPE_CHECKING

from wetware.base.system.host_paths import open_host_path, resolve_host_path
from wetware.errors import LocalError
from wetware.services.blobs.core.blob_cid import digest_of
from wetware.services.blobs.incoming import checked_pieces

if TYPE_CHECKING:
    from wetware.services.blobs.core.blob_cid import BlobCid
    from wetware.services.blobs.core.manifest import Manifest

__all__ = ["LocalDownload"]


class LocalDownload:
    """A download in progress.

    Args:
        cid: the blob's CID.
        manifest: the blob's manifest.
        target: the destination path, which must not exist yet.

    Attributes:
        manifest: the blob's manifest.
        present_pieces: one byte per piece: 1 if the piece has been written.

    Raises:
        LocalError: the target exists, or cannot be created.
    """

    def __init__(self, cid: BlobCid, manifest: Manifest, target: Path) -> None:
        self.manifest = manifest
        self.present_pieces = bytearray(manifest.count)
        self._target = target
        if os.path.lexists(target):
            raise LocalError(f"{target} already exists: choose another path, or remove it")
        if not target.parent.is_dir():
            raise LocalError(f"{target.parent} is not a directory: create it, or choose another path")
        self._staging_dir = target.with_name(f".{target.name}.{cid.hex[:16]}")
        # The name is predictable, so a program that could write here may have left links under it.
        resolve_host_path(self._staging_dir).mkdir(mode=0o700, exist_ok=True)
        for number, entry in enumerate(manifest.entries):
            if os.altsep and os.sep in entry.path:  # an ordinary character in the blob, but a separator here
                raise LocalError(f"this system does not allow the file name {entry.path[:60]!r}")
            path = resolve_host_path(self._path(number))
            (path if entry.directory else path.parent).mkdir(parents=True, exist_ok=True)
            if not entry.directory:
                self._create_or_verify_file(path, number)

    def _path(self, number: int) -> Path:
        return self._staging_dir / "blob" / self.manifest.entries[number].path

    def _create_or_verify_file(self, path: Path, number: int) -> None:
        """Create a file at its full size, or verify the pieces left by an interrupted download."""
        entry, numbers = self.manifest.entries[number], self.manifest.pieces_of(number)
        try:
            with open(path, "xb", opener=open_host_path) as file:
                file.truncate(entry.size)
        except FileExistsError:
            if path.stat().st_size != entry.size:
                raise LocalError(
                    f"{entry.path!r} collides with another of the blob's paths on this file system"
                ) from None
            with path.open("rb") as file:
                for piece in self.manifest.consecutive_pieces(numbers.start, len(numbers)):
                    if digest_of(file.read(piece.size)) == entry.content.digest(piece.number):
                        self.present_pieces[numbers.start + piece.number] = 1

    def write(self, first: int, count: int, content: bytes | memoryview) -> None:
        """Verify and write consecutive pieces. Raises `WrongPieceError` if one is corrupt."""
        for number, piece, part in checked_pieces(self.manifest, first, count, content):
            with open(self._path(piece.entry), "r+b", buffering=0, opener=open_host_path) as file:
                file.seek(piece.offset)
                rest = part
                while rest:
                    rest = rest[file.write(rest) :]
            self.present_pieces[number] = 1

    def finish(self) -> None:
        """Move the finished download to its target. Raises `LocalError` if the target now exists."""
        for number, entry in enumerate(self.manifest.entries):
            if entry.executable:
                path = self._path(number)
                path.chmod(path.stat().st_mode | 0o111 & (path.stat().st_mode >> 2))
        made = self._staging_dir / "blob"
        if os.path.lexists(self._target):
            raise LocalError(f"{self._target} was created during the download; the copy is at {made}")
        made.rename(self._target)
        with contextlib.suppress(OSError):
            shutil.rmtree(self._staging_dir)
