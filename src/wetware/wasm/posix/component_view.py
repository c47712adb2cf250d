"""Lets a Python process follow the paths that its libc cannot: links into other mounts, and `/dev/fd/N`.

libc selects a mount by the beginning of a path. If the call fails there, it is repeated where the path leads.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.wasm.wasi2.descriptors import Descriptor
from wetware.wasm.wasi2.file_control import COMMAND_PREFIX
from wetware.wasm.wasi2.filesystem import PATH_OF_OPEN_FILE

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.wasm.posix.mounts import Mounts
    from wetware.wasm.wasi.setup import OpenDirectory
    from wetware.wasm.wasi2.file_tree import FileTree

__all__ = ["ComponentView"]


class ComponentView:
    """A Python process's `Handles.shared`.

    Attributes:
        inherited: The descriptors from its parent that it still has open, by number.
    """

    __slots__ = ("_mounts", "_tree", "directories", "inherited", "is_root")

    def __init__(
        self, tree: FileTree, mounts: Mounts, directories: Sequence[OpenDirectory], *, is_root: bool
    ) -> None:
        self._tree, self._mounts, self.directories, self.is_root = tree, mounts, directories, is_root
        self.inherited: dict[int, Descriptor] = {}

    def redirect(self, arguments: tuple[object, ...]) -> tuple[object, ...] | None:
        """Return other arguments for a failed call, or None if they would be the same. Raises `FileError`."""
        if not self.directories and not self.inherited:
            return None
        found: tuple[object, ...] = arguments
        match arguments:
            case Descriptor() as at, str(path):
                found = self._locate(at, path, follow=False)
            case Descriptor() as at, str(path), Descriptor() as other, str(new):
                found = *self._locate(at, path, follow=False), *self._locate(other, new, follow=False)
            case Descriptor() as at, flags, str(path), *rest:  # for a new link, its target instead of flags
                at, path = self._locate(at, path, follow=bool(flags) and not isinstance(flags, str))
                found = at, flags, path, *rest
        return None if found == arguments else found

    def _locate(self, at: Descriptor, path: str, *, follow: bool) -> tuple[Descriptor, str]:
        if not at.is_root or COMMAND_PREFIX in path:
            return at, path
        index = at.files.roots.index(at.number)
        base = self._tree.places[index][0] if at.files is self._tree else self.directories[index].guest
        place = self._mounts.locate(f"/{base}/{path}", follow=follow)
        if place.descriptor is not None and place.descriptor in self.inherited:
            return self.inherited[place.descriptor], PATH_OF_OPEN_FILE
        if place[:3] == (at.files, at.number, path):
            return at, path
        return Descriptor(place.files, place.directory, at.flags), place.path
