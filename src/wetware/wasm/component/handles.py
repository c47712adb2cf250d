"""The resource table of one process, which maps handles to host objects.

Invariants:

1. Each number maps to one object and its resource type. `get` checks both, because an interpreter with
   threads passes these numbers directly (`python/patches/numbered_handles.py`). For other components, the
   engine checks them first.
2. A process holds at most `MAX_HANDLES` resources. One more ends it with `limit(handles)`. It is charged
   `HANDLE_BYTES` for the largest number that it has held, because the tables do not shrink.
3. A component drops a resource while its own code is running. So the number is only recorded, and the object
   is closed at the next host call, or at exit. An interpreter's drop is itself a host call.
"""

from __future__ import annotations

import threading
from typing import TYPE_CHECKING, Any, Final

from wetware.process.reasons import Limit
from wetware.wasm.common.traps import EndOfProcess, trap
from wetware.wasm.files.file_types import FileError, FileUser
from wetware.wasm.runtime.deferred_warnings import defer_warning

if TYPE_CHECKING:
    from collections.abc import Callable, Generator, Iterator

    from wetware.wasm.files.file_store import FileStore
    from wetware.wasm.files.file_tree import FileTree
    from wetware.wasm.memory.host_memory import HostMemory
    from wetware.wasm.streams.inputs import BytesInput
    from wetware.wasm.wasi2.loopback import Loopback, SocketEvents
    from wetware.wasm.wasi2.path_view import PathView

__all__ = ["MAX_HANDLES", "Handles"]

MAX_HANDLES: Final = 10_000
HANDLE_BYTES: Final = 2048
"""The memory for a handle and the objects that it can keep alive, apart from buffers."""
_HANDLES_PER_CHARGE: Final = 100
MAX_HANDLE_NUMBER: Final = (1 << 28) - 1
"""The largest handle in the component model. Guests use 0 and negative numbers to mean no handle."""


class Handles:
    """A table of the host objects that implement a process's resources, keyed by resource number.

    Attributes:
        files: The file store of the granted directories; None if there are none.
        tree: The process's in-memory files; None until it first accesses a file.
        lock: Guards `files` and `tree`. All processes of a sandbox have the same.
        user: The process's identity in `files` and `tree`.
        view: Resolves its paths over `files` and `tree`; None while it has no tree.
        snippet_input: See `wasi2/snippet_input.py`.
        loopback: The ports of the sandbox whose root this process is; None until they are needed.
        socket_events: The changes to its sockets on the loopback; None until it has one.
        memory: The charges for the resources and their buffers.
        on_files: If the files outlive the process, this gets the tree before each reply, and at the end.
        on_result: If the node takes a result's files from those, this gets the tree once a reply has
            listed them, and whether there are any.
        upload: The unfinished call of `wasi2/input_files.py`, if any.
    """

    __slots__ = (
        "_capacity",
        "_dropped",
        "_next",
        "_objects",
        "_types",
        "files",
        "lock",
        "loopback",
        "memory",
        "on_files",
        "on_result",
        "snippet_input",
        "socket_events",
        "tree",
        "upload",
        "user",
        "view",
    )

    def __init__(self, memory: HostMemory, files: FileStore | None = None) -> None:
        self.memory = memory
        self.files = files
        self.lock = threading.RLock() if files is None else files.lock
        self.user = FileUser()
        self.view: PathView | None = None
        self.tree: FileTree | None = None
        self.on_files: Callable[[FileTree], object] | None = None
        self.on_result: Callable[[FileTree, bool], object] | None = None
        self.snippet_input: BytesInput | None = None
        self.upload: Generator[None, None, str] | None = None
        self.loopback: Loopback | None = None
        self.socket_events: SocketEvents | None = None
        self._capacity = 0
        self._objects: dict[int, Any] = {}
        self._types: dict[int, str] = {}  # of the numbers that the guest may still use
        self._next = 1
        self._dropped: list[int] = []

    def add(self, resource: object, kind: str) -> int:
        """Store an object of a resource type, and return its new resource number.

        Raises `EndOfProcess` if the process would exceed its limit on resources or memory.
        """
        if len(self._objects) >= self._capacity:
            self.close_dropped_resources()
            if len(self._objects) >= MAX_HANDLES:
                raise EndOfProcess(Limit("handles", MAX_HANDLES + 1, MAX_HANDLES))
            self._capacity = min(len(self._objects) + _HANDLES_PER_CHARGE, MAX_HANDLES)
            self.memory.require(Handles, self._capacity * HANDLE_BYTES, "open handles")
        number = self._next
        self._next = number % MAX_HANDLE_NUMBER + 1
        while self._next in self._objects:
            self._next = self._next % MAX_HANDLE_NUMBER + 1
        self._objects[number], self._types[number] = resource, kind
        return number

    def get(self, number: int, kind: str) -> object:
        """Return the object for a resource number. Raises `EndOfProcess` unless it has the type `kind`."""
        if self._types.get(number) != kind:
            raise trap("the program used a handle that is unknown, closed or of another type")
        return self._objects[number]

    def take(self, number: int, kind: str) -> object:
        """Like `get`, for a handle that the guest gives away. The object is not closed."""
        resource = self.get(number, kind)
        del self._objects[number], self._types[number]
        return resource

    def drop(self, number: int) -> None:
        """Record that the guest has dropped a resource. Raises `EndOfProcess` unless the guest holds it."""
        if self._types.pop(number, None) is None:
            raise trap("the program closed a handle that is unknown or already closed")
        self._dropped.append(number)

    def close_now(self, number: int) -> None:
        """Like `drop`, in a host call. Otherwise a closed file would keep its locks until the next one."""
        self.drop(number)
        self.close_dropped_resources()

    @property
    def umask(self) -> int:
        return self.user.umask

    @property
    def has_ever_held_a_resource(self) -> bool:
        """Whether the process has ever held a resource."""
        return self._next != 1

    def __iter__(self) -> Iterator[Any]:
        """Yield the objects of the resources that the guest has not dropped."""
        self.close_dropped_resources()
        return iter(self._objects.values())

    def __len__(self) -> int:
        """The number of resources that the guest has not dropped."""
        self.close_dropped_resources()
        return len(self._objects)

    def close_dropped_resources(self) -> None:
        """Close the objects of dropped resources."""
        dropped = self._dropped
        while dropped:
            _close_resource(self._objects.pop(dropped.pop(), None))

    def report_files(self) -> None:
        """Call `on_files`."""
        with self.lock:
            if self.on_files is not None and self.tree is not None:
                self.on_files(self.tree)

    def close(self) -> None:
        """Close all objects and files, because the process has ended."""
        self.memory.close()
        for each in (self.loopback, self.socket_events):
            if each is not None:
                each.close()
        self._dropped.clear()
        for resource in self._objects.values():
            _close_resource(resource)
        self._objects.clear()
        self._types.clear()
        self.snippet_input = self.upload = None
        with self.lock:
            if keep := self.on_files is not None:
                self.report_files()
                self.on_files = self.on_result = None
            # This object may outlive the run, and must not keep the files alive.
            view, tree, self.view, self.tree = self.view, self.tree, None, None
            if view is not None and not view.is_root and tree is not None:
                tree.pipes.forget(self.user)
                self.files = None
                return
            if self.files is not None:
                self.files.release()
            if tree is not None:
                tree.release(keep=keep)


def _close_resource(resource: Any) -> None:
    closing = getattr(resource, "drop", None)
    if closing is not None:
        try:
            closing()
        except FileError as error:  # dropping a resource has no result
            defer_warning(0, f"closing a file has failed ({error.code}): its last writes may be lost")
        except OSError:
            pass
