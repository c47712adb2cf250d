"""A saved session in this process's memory. Unlike a stored one (`session_store.py`), it needs no blobs."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from wetware.sandbox.snapshots.saved import SavedSession
from wetware.wasm.files.saved_files import SavedFiles

if TYPE_CHECKING:
    from wetware.base.limit_table import Values
    from wetware.sandbox.snapshots.session_store import SessionBlob
    from wetware.services.blobs.core.blob_cid import BlobCid
    from wetware.wasm.limits import Limits
    from wetware.wasm.python.resumed import ProcessSnapshot

__all__ = ["LoadedSession", "with_files"]


class LoadedSession(SavedSession):
    """A saved session whose state is loaded in this process.

    Attributes:
        state: The interpreter state; None if it has only files.
        files: Its files.
        blob: Its blob, if it has been stored.
    """

    __slots__ = ("__weakref__", "blob", "files", "state")

    def __init__(
        self,
        state: ProcessSnapshot | SavedFiles,
        limits: Limits,
        blob: SessionBlob | None = None,
        cid: BlobCid | None = None,
        *,
        files_are_newer: bool = False,
        step_limits: Values | None = None,
    ) -> None:
        self.state = None if isinstance(state, SavedFiles) else state
        self.files: SavedFiles = state if isinstance(state, SavedFiles) else state.files
        super().__init__(limits, self.state.image.size if self.state else 0, blob.cid if blob else cid)
        self.blob, self.files_are_newer = blob, files_are_newer or self.state is None
        self.step_limits = step_limits

    @property
    def may_have_modules(self) -> bool:
        from wetware.wasm.python.installed_modules import saved_package_names  # slow to import

        return bool(saved_package_names(self.files))


def with_files(saved: SavedSession | None, files: SavedFiles, limits: Limits) -> LoadedSession:
    """Return a snapshot of newer files, with the unchanged memory of `saved` or without any."""
    assert saved is None or isinstance(saved, LoadedSession)  # it was captured or opened on this node
    state = files if saved is None or saved.state is None else replace(saved.state, files=files)
    return LoadedSession(state, limits, files_are_newer=True)
