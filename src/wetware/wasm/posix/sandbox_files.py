"""The files that the processes of a sandbox share.

They are the root process's own tree and file store. So they are charged to the root, whichever process wrote
them, and are freed when the root ends. After that, calls fail with EIO.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.errors import LocalError
from wetware.wasm.files.open_files import Descriptor
from wetware.wasm.memory.host_memory import HostMemory
from wetware.wasm.posix.descriptions import access_flags
from wetware.wasm.posix.host_streams import HostStream, Waiters
from wetware.wasm.posix.paged_listings import PagedListings
from wetware.wasm.wasi2.descriptors import granted_directories, tree_of

if TYPE_CHECKING:
    from wetware.wasm.files.file_store import FileStore
    from wetware.wasm.files.mounts import Mounts
    from wetware.wasm.posix.descriptions import Description
    from wetware.wasm.runtime.caller import Caller
    from wetware.wasm.streams.inputs import Input
    from wetware.wasm.streams.outputs import Output

__all__ = ["SandboxFiles"]

_OPEN_FILE_BYTES: Final = 2 << 10
_OPEN_FILES_PER_CHARGE: Final = 8


class SandboxFiles:
    """The files of one sandbox, given its live root process. Raises `LocalError` if that has no tree.

    Attributes:
        lock: The sandbox's re-entrant lock.
        store: The store of the granted directories and volumes, if there are any.
        grants: Their absolute paths.
    """

    __slots__ = (
        *("_charged_files", "_memory", "_waiters", "directories", "grants", "listings"),
        *("lock", "mounts", "root", "store", "tree"),
    )

    def __init__(self, root: Caller) -> None:
        if (tree := tree_of(root)) is None:
            raise LocalError("only a Python program can have subprocesses; run the command in a sandbox")
        self.root, self.tree, self.lock = root, tree, tree.lock
        self.store: FileStore | None = root.handles.files
        self.directories = granted_directories(root)
        self.mounts: Mounts = root.handles.view.mounts
        self.grants = [path or "/" for path in self.mounts.grants]
        self._memory, self._charged_files = HostMemory(root), 0
        self.listings = PagedListings(self._memory)
        self._waiters = Waiters(root)
        root.handles.view.is_shared = True

    def charge_open_files(self) -> bool:
        """Update the charge for open pipes and in-memory files, under the lock. Return False if refused."""
        # In steps, because a charge takes longer than opening a file.
        if (count := self.tree.count_open_files() | _OPEN_FILES_PER_CHARGE - 1) != self._charged_files:
            if not self._memory.hold("open files", _OPEN_FILE_BYTES * count):
                return False
            self._charged_files = count
        return True

    def open_pipe(self) -> int:
        """Create a pipe, and return the tree's descriptor for its read end. Requires the lock."""
        self.tree.get_open_file(self.tree.roots[0])  # this fails once the root, which would pay, has ended
        return self.tree.open_pipe(watched=False)

    def stream(
        self, source: Input | None, output: Output | None, *, owned: bool = False, counted: bool = True
    ) -> Description:
        """Return a description for streams of the engine. Raises `FileError`.

        Args:
            source: The input, if any.
            output: The output, if any.
            owned: Whether the streams are closed with the description.
            counted: Whether the root's output limit applies. A write beyond it raises `EndOfProcess`.
        """
        flags = access_flags(read=source is not None, write=output is not None)
        with self.lock:
            descriptor = Descriptor(self.tree, self.open_pipe(), flags)
            payer = self.root if counted else None
            return HostStream(descriptor, source, output, waiters=self._waiters, payer=payer, owned=owned)
