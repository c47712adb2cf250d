"""The resource table of one process, which maps handles to host objects.

Invariants:

1. A component refers to a resource by a number that it was given, and the engine rejects any other number.
   Each number maps to one object here. An interpreter with threads passes these numbers directly
   (`numbered_handles.py`), so `get_of_type` verifies each number and its type instead.
2. A process holds at most `MAX_HANDLES` resources. One more ends it with `limit(handles)`.
3. A component drops a resource while its own code is running. So the number is only recorded, and the object
   is closed at the next host call, or at exit.
"""

from __future__ import annotations

import contextlib
from typing import TYPE_CHECKING, Any, Final

from wetware.process.reasons import Limit, Trapped
from wetware.wasm.wasi.functions import EndOfProcess

if TYPE_CHECKING:
    from collections.abc import Iterator

    from wetware.wasm.wasi2.file_store import FileStore
    from wetware.wasm.wasi2.file_tree import FileTree

__all__ = ["MAX_HANDLES", "Handles"]

MAX_HANDLES: Final = 10_000
MAX_HANDLE_NUMBER: Final = (1 << 28) - 1
"""The largest handle in the component model. Guests use 0 and negative numbers to mean no handle."""


class Handles:
    """A table of the host objects that implement a process's resources, keyed by resource number.

    Attributes:
        files: The file store of the granted directories; None if there are none.
        tree: The process's in-memory files; None until it first accesses a file.
        changed_content: The content of the tree's changed files, while the process is printing it.
        numbered: Whether the guest passes plain numbers instead of the engine's handles.
    """

    __slots__ = ("_dropped", "_next", "_objects", "_types", "changed_content", "files", "numbered", "tree")

    def __init__(self, files: FileStore | None = None) -> None:
        self.files = files
        self.tree: FileTree | None = None
        self.changed_content = b""
        self.numbered = False
        self._objects: dict[int, Any] = {}
        self._types: dict[int, int] = {}  # of the numbers that the guest may use, if `numbered`
        self._next = 1
        self._dropped: list[int] = []

    def add(self, resource: Any) -> int:
        """Store an object, and return its new resource number.

        Raises `EndOfProcess` if the process would exceed its limit on resources.
        """
        if len(self._objects) >= MAX_HANDLES:
            self.close_dropped_resources()
            if len(self._objects) >= MAX_HANDLES:
                raise EndOfProcess(Limit("handles", MAX_HANDLES + 1, MAX_HANDLES))
        number = self._next
        self._next = number % MAX_HANDLE_NUMBER + 1
        while self._next in self._objects:
            self._next = self._next % MAX_HANDLE_NUMBER + 1
        self._objects[number] = resource
        return number

    def add_with_plain_handle(self, resource: Any, kind: int) -> int:
        """Like `add`, for a resource that the guest receives as a plain number.

        `kind` is the resource type.
        """
        number = self.add(resource)
        self._types[number] = kind
        return number

    def get_of_type(self, number: Any, kind: int) -> Any:
        """Return the object for a resource number from the guest.

        Raises `EndOfProcess` unless the object has the resource type `kind`.
        """
        if type(number) is not int or self._types.get(number) != kind:
            raise EndOfProcess(
                Trapped("the program used a handle that is unknown, closed or of another type")
            )
        return self._objects[number]

    def drop_plain_handle(self, number: int) -> None:
        """Like `drop`, for a resource number that the guest has passed.

        Raises `EndOfProcess` if the guest does not hold that resource.
        """
        if self._types.pop(number, None) is None:
            raise EndOfProcess(Trapped("the program closed a handle that is unknown or already closed"))
        self._dropped.append(number)

    @property
    def has_ever_held_a_resource(self) -> bool:
        """Whether the process has ever held a resource."""
        return self._next != 1

    def get(self, number: int) -> Any:
        return self._objects[number]

    def __iter__(self) -> Iterator[Any]:
        """Yield the objects of the resources that the guest has not dropped."""
        self.close_dropped_resources()
        return iter(self._objects.values())

    def drop(self, number: int) -> None:
        """Record that the guest has dropped a resource.

        This runs on the guest's stack (invariant 3 in the module docstring).
        """
        self._dropped.append(number)

    def __len__(self) -> int:
        """The number of resources that the guest has not dropped."""
        self.close_dropped_resources()
        return len(self._objects)

    def close_dropped_resources(self) -> None:
        """Close the objects of dropped resources."""
        dropped = self._dropped
        while dropped:
            _close_resource(self._objects.pop(dropped.pop(), None))

    def close(self) -> None:
        """Close all objects and files, because the process has ended."""
        self._dropped.clear()
        for resource in self._objects.values():
            _close_resource(resource)
        self._objects.clear()
        self._types.clear()
        if self.files is not None:
            self.files.release()
        if self.tree is not None:  # this object may outlive the run, and must not keep the files alive
            self.tree.release()
            self.tree = None


def _close_resource(resource: Any) -> None:
    closing = getattr(resource, "drop", None)
    if closing is not None:
        with contextlib.suppress(OSError):
            closing()
