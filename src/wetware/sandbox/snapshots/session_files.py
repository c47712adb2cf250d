"""The files of a saved session, as they lie in a store of blobs; and as an archive, for other machines."""

from __future__ import annotations

import os
import tarfile
from typing import TYPE_CHECKING, Final

from wetware.errors import LimitError, LocalError
from wetware.services.blobs.store import NoBlobError
from wetware.services.blobs.upload import Upload
from wetware.wasm.python import session_format as layout
from wetware.wasm.python.session_format import InvalidSessionError
from wetware.wasm.written_pages import HeldFile

if TYPE_CHECKING:
    from pathlib import Path

    from wetware.services.blobs.core.blob_cid import BlobCid
    from wetware.services.blobs.core.manifest import Entry
    from wetware.services.blobs.store import BlobStore
    from wetware.wasm.python.session_format import Description

__all__ = ["SessionFiles", "read_archive"]

_NEEDED: Final = {
    layout.DESCRIPTION: layout.MAX_DESCRIPTION,
    layout.PROGRAM: 1 << 30,
    layout.COMPONENT: 1 << 30,
    layout.IMAGE: layout.MOST_MEMORY,
    layout.FILES: layout.MAX_CONTENT,
}
"""The files that each session has, with the most bytes of each."""
_READ: Final = 1 << 20


class SessionFiles:
    """The files of one session, held open: they last as long as this object.

    Args:
        store: the store that has the session's blob.
        cid: the CID of the blob.

    Attributes:
        entries: the entry in the blob's manifest, and the file, by path.

    Raises:
        NoBlobError: the blob is not here.
        InvalidSessionError: the blob is no saved session.
    """

    def __init__(self, store: BlobStore, cid: BlobCid) -> None:
        manifest = store.manifest(cid)
        if manifest is None:
            raise NoBlobError(f"the session {cid} is not here")
        self.entries: dict[str, tuple[Entry, HeldFile]] = {}
        for number, entry in enumerate(manifest.entries):
            try:
                file = HeldFile(store.content_path(manifest.key(number)) if entry.size else os.devnull)
            except OSError:
                raise NoBlobError(f"the session {cid} is not here any more") from None
            self.entries[entry.path] = entry, file
        for path, most in _NEEDED.items():
            if path not in self.entries or self.entries[path][0].size > most:
                raise InvalidSessionError(f"the blob {cid} is no saved session: it has no file {path}")

    def file(self, path: str) -> HeldFile:
        """One of the files."""
        return self.entries[path][1]

    def content(self, path: str) -> bytes:
        """The content of a file that is not large."""
        return os.pread(self.file(path).descriptor, self.entries[path][0].size, 0)

    def describe(self) -> Description:
        """The description of the session, checked. Raises as `session_format.decode`."""
        sizes = {path: entry.size for path, (entry, _) in self.entries.items()}
        base = sizes[layout.IMAGE]
        return layout.decode(self.content(layout.DESCRIPTION), self.content(layout.FILES), base, sizes)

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
    """Put the session of an archive into a store; returns its CID.

    Raises:
        InvalidSessionError: the file is no such archive, or a damaged one.
        LimitError: the store has no room for it.
    """
    upload = Upload(store)
    try:
        with tarfile.open(source, "r:gz") as archive:
            for member in archive:
                content = archive.extractfile(member) if member.isreg() else None
                if content is None:
                    raise InvalidSessionError(f"{source} is no archive of a session")
                upload.file(member.name)
                while piece := content.read(_READ):
                    upload.write(piece)
        cid = upload.finish()
        SessionFiles(store, cid).describe()
    except (tarfile.TarError, EOFError, OSError) as error:
        raise InvalidSessionError(f"{source} cannot be read as a session: {error}") from None
    except LimitError:
        raise
    except LocalError as error:
        raise InvalidSessionError(f"{source} is no archive of a session: {error}") from None
    finally:
        upload.close()
    return cid
