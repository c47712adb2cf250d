"""Lets a Python process follow the paths that its libc cannot: links into other mounts, and `/dev/fd/N`.

libc selects a mount by the beginning of a path. If the call fails there, it is repeated where the path leads.
A process that has the commands' view (`guest/runner/command_view.py`) also lists mount points, as they do.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.wasm.files.mounts import Mounts
from wetware.wasm.files.open_files import Descriptor
from wetware.wasm.wasi2.descriptors import granted_directories
from wetware.wasm.wasi2.file_control import COMMAND_PREFIX
from wetware.wasm.wasi2.filesystem import PATH_OF_OPEN_FILE

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from wetware.wasm.files.file_tree import FileTree
    from wetware.wasm.files.file_types import Stat
    from wetware.wasm.runtime.caller import Caller
    from wetware.wasm.runtime.wasi_setup import OpenDirectory

__all__ = ["ComponentView", "list_mounts"]


class ComponentView:
    """A Python process's `Handles.shared`.

    Attributes:
        inherited: The descriptors from its parent that it still has open, by number.
        lists_mounts: Whether it has the commands' view.
    """

    __slots__ = ("_mounts", "_tree", "directories", "inherited", "is_root", "lists_mounts")

    def __init__(
        self, tree: FileTree, mounts: Mounts, directories: Sequence[OpenDirectory], *, is_root: bool
    ) -> None:
        self._tree, self._mounts, self.directories, self.is_root = tree, mounts, directories, is_root
        self.inherited: dict[int, Descriptor] = {}
        self.lists_mounts = not is_root

    def mount_points(self, folder: Descriptor) -> Mapping[bytes, Stat]:
        """Return the entries that the process sees in a folder, in addition to its own."""
        return self._mounts.points_in(path) if (path := self._path_above_mount(folder)) else {}

    def _path_above_mount(self, folder: Descriptor) -> str:
        if not self.lists_mounts or folder.files is not self._tree:
            return ""
        return self._mounts.path_if_above_mount(self._tree.get_open_file(folder.number).node)

    def redirect(self, arguments: tuple[object, ...]) -> tuple[object, ...] | None:
        """Return other arguments for a failed call, or None if they would be the same. Raises `FileError`."""
        if not (self.directories or self.inherited or (self.lists_mounts and any(map(_is_bin, arguments)))):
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
        if COMMAND_PREFIX in path:
            return at, path
        if at.is_root:
            index = at.files.roots.index(at.number)
            base = self._tree.places[index][0] if at.files is self._tree else self.directories[index].guest
        elif not path or not (base := self._path_above_mount(at)):
            return at, path
        place = self._mounts.locate(f"/{base}/{path}", follow=follow)
        if self.lists_mounts:
            place = self._mounts.existing(place, follow=follow or path.endswith("/"))
        if place.descriptor is not None and place.descriptor in self.inherited:
            return self.inherited[place.descriptor], PATH_OF_OPEN_FILE
        if place[:3] == (at.files, at.number, path):
            return at, path
        return Descriptor(place.files, place.directory, at.flags), place.path


def _is_bin(argument: object) -> bool:
    return isinstance(argument, str) and argument.strip("./") == "bin"


def list_mounts(caller: Caller) -> None:
    """Give a Python process the commands' view. The caller holds the lock of its files."""
    handles = caller.handles
    if handles.shared is None:
        directories = granted_directories(caller)
        mounts = Mounts(handles.tree, handles.files, directories)
        handles.shared = ComponentView(handles.tree, mounts, directories, is_root=True)
    handles.shared.lists_mounts = True
