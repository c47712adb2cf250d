"""The current files of a session, which can be read while its code runs and after its process has ended."""

from __future__ import annotations

import asyncio
import weakref
from typing import TYPE_CHECKING, cast

from wetware.errors import LocalError
from wetware.process.reasons import RESTART
from wetware.sandbox.snapshots.loaded_session import with_files
from wetware.wasm.common.traps import EndOfProcess
from wetware.wasm.files.saved_files import NO_FILES, UNLINKED
from wetware.wasm.memory.memory_budget import without_allowance
from wetware.wasm.python.program import PythonProgram
from wetware.wasm.python.resumed import ResumedProgram, initial_files, replace_files
from wetware.wasm.runtime.fiber import Fiber

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from wetware.host.process import Process
    from wetware.process.entry import Entry
    from wetware.sandbox.snapshots.loaded_session import LoadedSession
    from wetware.sandbox.snapshots.saved import SavedSession, SessionLimits
    from wetware.wasm.component.handles import Handles
    from wetware.wasm.files.file_tree import FileTree
    from wetware.wasm.files.saved_files import SavedFiles
    from wetware.wasm.isolation.file_mirror import FileMirror

__all__ = ["LocalFiles", "reader_of_files"]


class _SharedFiles:
    """Holds the tree of a guest that runs in the node's process. Its methods are those of `FileMirror`."""

    def __init__(self, fiber: Fiber, replacement: SavedFiles | None) -> None:
        self._handles: Handles = fiber.handles
        self._initial = initial_files(fiber.program)
        self._tree: FileTree | None = None
        self._result = NO_FILES
        with self._handles.lock:
            if self._handles.memory.is_closed:  # its tree is gone, which must not look like an empty one
                raise LocalError("cannot keep the session's files: its interpreter has ended")
            if self._handles.on_files is not None:  # replacing the first reader would free the files
                raise LocalError("the session's files are already kept: use the result of the first call")
            try:
                if replacement is not None:
                    replace_files(fiber, replacement)
            except EndOfProcess as end:
                raise LocalError(f"cannot restart the session: it {end.reason}; check its limits") from None
            self._handles.on_files = self._hold

    def _hold(self, tree: FileTree) -> None:
        if self._tree is None:  # an ended process that had subprocesses still refers to its tree
            weakref.finalize(self, tree.free_files).atexit = False
        self._tree = tree

    def serve_results(self) -> None:
        if not self._handles.memory.is_closed:
            self._handles.on_result = self._mark_result

    def _mark_result(self, tree: FileTree, has_files: bool) -> None:
        files = tree.saved_files()  # after each step, or the last value would keep removed files in memory
        if has_files:
            self._result = files

    async def take_result(self) -> SavedFiles:
        files, self._result = self._result, NO_FILES
        return files

    async def read(self) -> SavedFiles:
        return await asyncio.to_thread(self._read)

    def _read(self) -> SavedFiles:
        with self._handles.lock:
            self._handles.report_files()
            return self._initial if self._tree is None else self._tree.saved_files()


async def reader_of_files(process: Process, replacement: SavedFiles | None) -> FileMirror | _SharedFiles:
    """Make a started interpreter's files outlive it, after replacing them. Raises `LocalError`."""
    guest = process.fiber
    if not isinstance(guest.program, PythonProgram) or (isinstance(guest, Fiber) and guest.handles is None):
        raise LocalError("cannot keep the files of this process: use an interpreter that has started")
    if replacement is not None and isinstance(guest.program, ResumedProgram):
        raise LocalError("cannot replace the files of a resumed session: start a new interpreter")
    if not isinstance(guest, Fiber):
        return guest.keep_files(replacement)
    return await asyncio.to_thread(_SharedFiles, guest, replacement)


class LocalFiles:
    """The `CurrentFiles` of a process on this node.

    Attributes:
        saved: The session's last save, if it has one.
    """

    def __init__(
        self,
        reader: FileMirror | _SharedFiles,
        saved: LoadedSession | None,
        limits: SessionLimits,
        process: Entry,
    ) -> None:
        self._process = process
        self._reader, self.saved, self._limits = reader, saved, limits

    async def snapshot(self) -> LoadedSession:
        """See `CurrentFiles`. This also works while the process runs."""
        saved, files = self.saved, await self._reader.read()
        if self._process.reason == RESTART:  # the saved interpreter lacks the new modules
            saved = None
        if saved is not None and saved.files.names_in(UNLINKED):
            whole = files.with_unlinked_of(saved.files)
            # Newer files may have taken the place of the unlinked ones, and the session must still start.
            needed = without_allowance(saved.size) + await asyncio.to_thread(whole.weight)
            if needed <= self._limits.whole.memory * 3 // 4:
                files = whole
        snapshot = with_files(saved, files, self._limits.whole)
        snapshot.step_limits = self._limits.step
        return snapshot

    def serve_results(self) -> Callable[[], Awaitable[SavedFiles]]:
        """See `CurrentFiles`."""
        self._reader.serve_results()
        return self._reader.take_result

    def mark_saved(self, snapshot: SavedSession) -> None:
        """See `CurrentFiles`."""
        self.saved = cast("LoadedSession", snapshot)

    def is_saved(self, snapshot: SavedSession) -> bool:
        """Return whether a snapshot has the files of the last save."""
        if self.saved is not None and self.saved.has_memory != snapshot.has_memory:
            return False
        before = NO_FILES if self.saved is None else self.saved.files
        return cast("LoadedSession", snapshot).files.with_unlinked_of(NO_FILES) == before.with_unlinked_of(
            NO_FILES
        )
