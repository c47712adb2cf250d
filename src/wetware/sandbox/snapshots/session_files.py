"""Reads the files of a saved session from a blob store, and exports and imports them as an archive."""

from __future__ import annotations

import os
import tarfile
from functools import partial
from typing import TYPE_CHECKING, Final

from wetware.errors import LimitError, LocalError
from wetware.sandbox.snapshots.file_packs import unpack_files
from wetware.services.blobs.store import NoBlobError
from wetware.services.blobs.upload import Upload
from wetware.wasm.files.saved_files import SavedFiles
from wetware.wasm.memory.dirty_pages import OwnedFile
from wetware.wasm.python import session_format as layout
from wetware.wasm.python.session_format import InvalidSessionError

if TYPE_CHECKING:
    from pathlib import Path

    from wetware.services.blobs.core.blob_cid import BlobCid
    from wetware.services.blobs.core.manifest import Entry
    from wetware.services.blobs.store import BlobStore
    from wetware.wasm.python.session_format import SessionDescription

__all__ = ["SessionFiles", "read_archive"]

_REQUIRED_FILES: Final = {
    layout.DESCRIPTION_PATH: layout.MAX_DESCRIPTION_BYTES,
    layout.PROGRAM_PATH: 256 << 20,
    layout.COMPONENT_PATH: 320 << 20,
    layout.IMAGE_PATH: 1 << 30,
    layout.FILE_CONTENTS_PATH: layout.MAX_CONTENT_BYTES,
}
"""The files that every session must have, with the maximum size of each in bytes."""
_MAX_FILES: Final = 256
"""Each file of a session stays open. A real session has fewer than 80."""
_READ_CHUNK_BYTES: Final = 1 << 20


class SessionFiles:
    """The files of one session, which stay open for the lifetime of this object.

    Args:
        store: The blob store that has the session.
        cid: The CID of the blob.

    Attributes:
        entries: The manifest entry and the open file, by path.

    Raises:
        NoBlobError: The blob is not in the store.
        InvalidSessionError: The blob is not a saved session.
    """

    def __init__(self, store: BlobStore, cid: BlobCid) -> None:
        manifest = store.manifest(cid)
        if manifest is None:
            raise NoBlobError(f"the session {cid} is not on this node")
        if len(manifest.entries) > _MAX_FILES:
            raise InvalidSessionError(f"the blob {cid} is not a saved session: it has too many files")
        self.entries: dict[str, tuple[Entry, OwnedFile]] = {}
        for number, entry in enumerate(manifest.entries):
            try:
                file = OwnedFile(store.content_path(manifest.key(number)) if entry.size else os.devnull)
            except OSError:
                raise NoBlobError(f"the session {cid} is no longer on this node") from None
            self.entries[entry.path] = entry, file
        for path, max_bytes in _REQUIRED_FILES.items():
            if path not in self.entries or self.entries[path][0].size > max_bytes:
                raise InvalidSessionError(f"the blob {cid} is not a saved session: it has no file {path}")

    def file(self, path: str) -> OwnedFile:
        """Return the open file at `path`."""
        return self.entries[path][1]

    def content(self, path: str) -> bytes:
        """Read a small file completely."""
        return os.pread(self.file(path).descriptor, self.entries[path][0].size, 0)

    def describe(self) -> SessionDescription:
        """Return the validated description of the session. See `session_format.decode` for errors."""
        return self.description_decoder()()

    def description_decoder(self) -> partial[SessionDescription]:
        """Read the description, and return the call that decodes it, which can run in another process."""
        sizes = {path: entry.size for path, (entry, _) in self.entries.items()}
        base = sizes[layout.IMAGE_PATH]
        return partial(
            layout.decode,
            self.content(layout.DESCRIPTION_PATH),
            self.content(layout.FILE_CONTENTS_PATH),
            base,
            sizes,
        )

    def saved_files(self, description: SessionDescription) -> SavedFiles:
        """Read the files of the session's sandbox. Raises `InvalidSessionError`."""
        if (packed := description.packed) is None:
            return SavedFiles.of_paths(description.files)
        return unpack_files(packed, [self.file(layout.pack_path(each)) for each in range(len(packed.packs))])

    def write_archive(self, target: Path) -> None:
        """Write all files to an archive, for `read_archive`. Raises `OSError`."""
        with tarfile.open(target, "x:gz", compresslevel=1) as archive:
            for path, (entry, file) in self.entries.items():
                member = tarfile.TarInfo(path)
                member.size = entry.size
                with open(file.descriptor, "rb", closefd=False) as content:
                    content.seek(0)
                    archive.addfile(member, content)


def read_archive(store: BlobStore, source: Path) -> BlobCid:
    """Import a session archive into a blob store, and return its CID.

    Raises:
        InvalidSessionError: The file is not a session archive, or is corrupt.
        LimitError: The store is full.
    """
    upload = Upload(store)
    try:
        with tarfile.open(source, "r:gz") as archive:
            for member in archive:
                content = archive.extractfile(member) if member.isreg() else None
                if content is None:
                    raise InvalidSessionError(f"{source} is not a session archive")
                upload.start_file(member.name)
                while chunk := content.read(_READ_CHUNK_BYTES):
                    upload.write(chunk)
        cid = upload.finish()
        SessionFiles(store, cid).describe()
    except (tarfile.TarError, EOFError, OSError) as error:
        raise InvalidSessionError(f"{source} cannot be read as a session: {error}") from None
    except LimitError:
        raise
    except LocalError as error:
        raise InvalidSessionError(f"{source} is not a session archive: {error}") from None
    finally:
        upload.close()
    return cid
