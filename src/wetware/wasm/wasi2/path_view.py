"""Resolves a Python process's paths with `Mounts`, as those of commands and of the host are.

libc selects a mount by the beginning of a path, which is wrong if the rest has `..` or a link. So a call is
moved to where the whole path leads. A process that has the commands' view (`guest/runner/command_view.py`)
also lists mount points, as they do.
"""

from __future__ import annotations

import posixpath
from typing import TYPE_CHECKING, Final, Literal

from wetware.wasm.files.confined_paths import unescape_path
from wetware.wasm.files.file_types import FileError
from wetware.wasm.files.granted_inputs import place_for_file, place_for_new_name
from wetware.wasm.files.mounts import Place, mount_path
from wetware.wasm.files.open_files import Descriptor

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from wetware.wasm.files.file_types import Stat
    from wetware.wasm.files.mounts import Mounts
    from wetware.wasm.runtime.caller import Caller
    from wetware.wasm.runtime.wasi_setup import OpenDirectory

__all__ = ["PATH_OF_OPEN_FILE", "PathView", "Purpose", "located", "resolved"]

PATH_OF_OPEN_FILE: Final = "./."
"""The special path, relative to an open file, that reopens it: for `/dev/fd`, and older sessions' `dup`."""
_MAX_NOTED_CHARACTERS: Final = 384
"""The longest `Descriptor.path`, which the charge for a handle must cover."""

Purpose = Literal["content", "overwrite", "entry", "new", "file", "empty file"]
"""What a call does with a path.

It uses or truncates an existing file, uses or creates a name, or opens a file that it may create, without or
with truncating it.
"""


def located(caller: Caller, at: Descriptor, path: str, *, follow: bool = False) -> Place:
    """Return where a component's path leads. `Place.absolute` may be "" if no mount matters."""
    view: PathView | None = caller.handles.view
    if view is None:  # without files in memory, a path is confined below its descriptor, as WASI specifies
        return Place(at.files, at.number, unescape_path(path), "")
    view.mounts.tree.user = caller.handles.user  # the owner of the folders that are made in a grant
    return view.locate(at, path, follow=follow) or Place(at.files, at.number, view.spelling(at, path), "")


def resolved(
    caller: Caller, at: Descriptor, path: str, purpose: Purpose, *, follow: bool = False
) -> tuple[Descriptor, str]:
    """Return the folder and the path to use for a component's call. Raises `FileError`."""
    view: PathView | None = caller.handles.view
    if view is None:
        return at, unescape_path(path)
    view.mounts.tree.user = caller.handles.user  # as in `located`
    return view.resolve(at, path, purpose, follow=follow)


class PathView:
    """A Python process's `Handles.view`. Callers hold the lock of its files.

    Attributes:
        mounts: The mounts of its sandbox.
        directories: The sandbox's granted directories.
        is_root: Whether it is the sandbox's first process.
        is_shared: Whether subprocesses or the host may use the files too.
        inherited: The descriptors from its parent that it still has open, by number.
        lists_mounts: Whether it has the commands' view.
        input_directory: Where the relative names of its inputs start (`input_files.py`).
    """

    __slots__ = (
        *("_grant_paths", "directories", "inherited", "input_directory"),
        *("is_root", "is_shared", "lists_mounts", "mounts"),
    )

    def __init__(self, mounts: Mounts, directories: Sequence[OpenDirectory], *, is_root: bool) -> None:
        self.mounts = mounts
        self.directories = directories
        self.is_root = is_root
        self.is_shared = not is_root
        self.inherited: dict[int, Descriptor] = {}
        self.lists_mounts = not is_root
        self.input_directory = "/"
        self._grant_paths = [mount_path(each.guest) or "/" for each in directories]

    def mount_points(self, folder: Descriptor) -> Mapping[bytes, Stat]:
        """Return the entries that the process sees in a folder, in addition to its own."""
        tree = self.mounts.tree
        if not self.lists_mounts or folder.files is not tree:
            return {}
        return self.mounts.points_in(self.mounts.path_if_above_mount(tree.get_open_file(folder.number).node))

    def note_path(self, folder: Descriptor, at: Descriptor, path: str) -> None:
        """Set the `path` of a folder that was just opened with a result of `resolve`."""
        if (start := self._path_of(at)) and len(start) + len(path) < _MAX_NOTED_CHARACTERS:
            folder.path = posixpath.normpath(posixpath.join(start, path))

    def resolve(self, at: Descriptor, path: str, purpose: Purpose, *, follow: bool) -> tuple[Descriptor, str]:
        """See `resolved`. The result's descriptor is borrowed: it must not be dropped."""
        if path.endswith("/"):
            follow = purpose in ("content", "overwrite")
        if (place := self.locate(at, path, follow=follow)) is None:
            return at, self.spelling(at, path)
        if place.node is None and place.descriptor in self.inherited:
            return self.inherited[place.descriptor], PATH_OF_OPEN_FILE
        if purpose in ("file", "empty file"):
            place = place_for_file(self.mounts, place, truncates=purpose == "empty file")
        elif purpose == "overwrite" and place.node is not None:
            place = place_for_file(self.mounts, place, truncates=True)
        elif purpose == "new":
            place = place_for_new_name(self.mounts, place)
        elif purpose == "content" and self.lists_mounts:
            place = self.mounts.existing(place, follow=follow)
        if place.files is at.files and place.directory == at.number:
            return at, place.path
        return Descriptor(place.files, place.directory, at.flags), place.path

    def spelling(self, at: Descriptor, path: str) -> str:
        """Return a path as the store of a folder spells it. Only the names on disk are escaped."""
        return path if at.files is self.mounts.tree else unescape_path(path)

    def locate(self, at: Descriptor, path: str, *, follow: bool) -> Place | None:
        """Return where a path leads, or None if the folder's store can resolve it. Raises `FileError`."""
        if not (self.directories or self._may_leave_tree(path)) or path == "." or path[:1] in ("", "/"):
            return None
        start = self._path_of(at).rstrip("/")
        if not at.is_root:
            if not (at.path and self._needs_mounts(at, path, follow=follow)):
                return None
        elif at.files is not self.mounts.tree and self.mounts.is_only_on_disk(start, path):
            # libc has chosen the deepest grant. If not, the store still confines the path.
            inside = unescape_path(path)
            return Place(at.files, at.number, inside, f"{start}/{inside}")
        # The modes of folders in memory restrict only commands (`files/tree_permissions.py`).
        unescaped = unescape_path(path)
        try:
            return self.mounts.locate(f"{start}/{unescaped}", follow=follow, checks_modes=False)
        except FileError:
            if unescaped != path:  # in memory, the characters stand for themselves
                place = self.mounts.locate(f"{start}/{path}", follow=follow, checks_modes=False)
                if place.files is self.mounts.tree:
                    return place
            raise

    def _may_leave_tree(self, path: str) -> bool:
        """Return whether a path may name `/bin` or `/dev/fd/N`, which are not entries of the tree."""
        return (self.lists_mounts and path.strip("./") == "bin") or (
            bool(self.inherited) and max(self.inherited) > 2
        )

    def _path_of(self, at: Descriptor) -> str:
        if not at.is_root:
            return at.path
        index = at.number - at.files.roots.start
        return self.mounts.tree.places[index][0] if at.files is self.mounts.tree else self._grant_paths[index]

    def _needs_mounts(self, folder: Descriptor, path: str, *, follow: bool) -> bool:
        """Return whether a path below an open folder may leave its store, and `folder.path` still holds."""
        if not (follow or "/" in path or path == "..") and self.mounts.is_plain_folder(folder.path):
            return False
        try:
            place = self.mounts.locate(folder.path, follow=True, checks_modes=False)
            found = place.files.stat_at(place.directory, 1, place.path)
        except FileError:
            return False
        tree = self.mounts.tree
        if folder.files is tree and place.files is not tree:  # it now exists in its grant
            return True
        return place.files is folder.files and found.number == folder.files.stat(folder.number).number
