"""The program of the process that imports another program's modules in advance (`preloading.py`)."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.process.reasons import Exited, ExitReason, Limit
from wetware.wasm.python.import_inputs import ALL_FOLDERS, MAX_NAME_BYTES, MISSED, join_names
from wetware.wasm.python.program import PythonProgram

if TYPE_CHECKING:
    from collections.abc import Callable, ItemsView

    from wetware.wasm.files.file_nodes import Node
    from wetware.wasm.files.file_tree import FileTree
    from wetware.wasm.runtime.caller import Caller, Guest
    from wetware.wasm.streams.waker import Waker
    from wetware.wasm.unsafe.store import Store

__all__ = ["IMPORTS_FILE", "UNUSABLE_MEMORY", "PreloaderProgram"]

IMPORTS_FILE: Final = ".imports"
"""The file in a bundle that lists the modules to preload, one per line."""
UNUSABLE_MEMORY: Final = (
    "its modules keep a stream or the network open, create files, or leave a thread running"
)
"""The causes of the exit code 1, apart from a failed import."""
_UNNEEDED_FOLDERS: Final = ("mnt/data", "tmp/matplotlib")
"""What the importing process may leave behind: a standard folder, and one that matplotlib makes again."""
_READ_LATER: Final = ("matplotlibrc", "tmp/matplotlib")
"""See `guest/runner/plot_settings.py`."""


class _SeenNames(set[bytes]):
    """The names for `ImportInputs`. A module cannot make it grow far beyond what `join_names` keeps."""

    _bytes = 0

    def note(self, name: bytes) -> None:
        if name not in self and self._bytes <= MAX_NAME_BYTES:
            self._bytes += len(name) + 1
            self.add(name[:MAX_NAME_BYTES])


class _WatchedEntries(dict[str, "Node"]):
    """The entries of the folder `/` or `/tmp`. Adds those that are looked up to `seen`."""

    seen: _SeenNames
    folder = "/"

    def get(self, name: str, default: None = None) -> Node | None:  # type: ignore[override]  # as the tree calls it
        self.seen.note(f"{self.folder}{name}".encode(errors="replace"))
        return super().get(name, default)

    def items(self) -> ItemsView[str, Node]:  # type: ignore[override]  # the exact type has no public name
        if self.folder == "/":
            self.seen.note(ALL_FOLDERS)
        return super().items()


class PreloaderProgram(PythonProgram):
    """Loads `program` with `imports`. It exits with 0 if its memory is usable and `save` returns True."""

    has_loopback = False  # libc would keep its network handle, for example after urllib3's test for IPv6
    has_subprocesses = False
    __slots__ = ("_entries", "_home", "_imports", "_is_saved", "_save", "_seen", "_temporary")

    def __init__(
        self, program: PythonProgram, imports: bytes, save: Callable[[Guest], bool], home: str = ""
    ) -> None:
        super().__init__(program.bytecode, program.runner, program.cid, program.size, {})
        self.reuse_files_of(program)
        self._imports, self._save, self._is_saved = imports, save, False
        self._home, self._seen, self._entries = home, _SeenNames(), _WatchedEntries()
        self._temporary = _WatchedEntries()

    @property
    def input_names(self) -> bytes:
        """What the imports have read, as `ImportInputs.names`."""
        return join_names(self._seen)

    def module_code(self, asker: Waker, path: str) -> bytes | None:
        """Also handle the two requests of `guest/runner/preload.py`, whose names no module has."""
        if path == "\0HOME":
            return self._home.encode()
        if path.startswith("\0\0"):
            # A report that is cut off here is still too long for `join_names`, and so stands for all names.
            for name in path[2 : 2 * MAX_NAME_BYTES].encode(errors="replace").split(b"\0"):
                self._seen.note(name)
            return b"\0".join(self._note_missed_entries())
        return super().module_code(asker, path)

    def _note_missed_entries(self) -> list[bytes]:
        """Record and return the entries that were looked up and do not exist."""
        existing = {*self._entries, *(f"tmp/{name}" for name in self._temporary), *_READ_LATER}
        looked_up = [name[1:] for name in self._seen if name.startswith(b"/") and name != ALL_FOLDERS]
        missed = [name for name in looked_up if name.decode(errors="replace") not in existing]
        for name in missed:
            self._seen.note(MISSED + name)
        return missed

    def file_tree(self, caller: Caller) -> FileTree:
        tree = super().file_tree(caller)
        top = tree._top  # noqa: SLF001 - no other process needs to observe it
        tree._standard.clear()  # noqa: SLF001 - the tree's own checks of these folders would count as lookups
        tmp = top.content["tmp"]
        top.content = self._entries = _WatchedEntries(top.content)
        tmp.content = self._temporary = _WatchedEntries(tmp.content)
        self._entries.seen = self._temporary.seen = self._seen
        self._temporary.folder = "/tmp/"  # noqa: S108 - in the sandbox
        return tree

    def start_next_phase(self, fiber: Guest, store: Store, phase: int) -> bool:
        if phase == 0:
            self.begin_load(fiber, store, (IMPORTS_FILE.encode(), self._imports))
        elif fiber.refused_memory:
            pass  # a module may have caught the `MemoryError`, and be incomplete for all other accounts
        # Otherwise the image would refer to handles or threads that later processes lack.
        elif not fiber.handles and not (fiber.threads is not None and fiber.threads.count):
            self._is_saved = not self._has_left_files(fiber) and self._save(fiber)
        return phase == 0

    def _has_left_files(self, fiber: Guest) -> bool:
        """Return whether later processes would lack a file. Hidden folders hold only caches."""
        if (tree := fiber.handles.tree) is None:
            return False
        self._entries.seen = self._temporary.seen = _SeenNames()  # the host's own listing is not an input
        folders = [f"{each}/" for each in (self._home.strip("/"), *_UNNEEDED_FOLDERS)]
        return any(
            "/." not in f"/{file.path}" and not any(each.startswith(f"{file.path}/") for each in folders)
            for file in tree.saved_files(snapshot=True).paths()
        )

    def outcome(self, fiber: Guest, _store: Store) -> ExitReason:
        return self.abnormal_exit_reason(fiber, Exited(0 if self._is_saved else 1))

    def abnormal_exit_reason(self, fiber: Guest, reason: ExitReason) -> ExitReason:
        return Limit("memory", None, fiber.limits.memory) if fiber.refused_memory else reason
