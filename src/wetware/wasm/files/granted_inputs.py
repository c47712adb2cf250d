"""Moves an input file, or a folder of such files, from memory into the writable grant that covers its path.

An input stays in memory, where `Mounts` finds it because the grant lacks that name. But whatever a program
creates below a writable grant must reach the host, and must not hide an input.

Invariants:

1. A file moves as a whole, or stays where it is.
2. A file that is open for writing stays, because its descriptors could not follow. So does one that is only
   data: in the grant, it could be imported.
3. A folder that is only in memory moves with its files before anything is created in it.
4. When a name on the host is removed or renamed, so is what it has hidden in memory.
"""

from __future__ import annotations

import contextlib
import posixpath
import stat
from itertools import accumulate
from typing import TYPE_CHECKING, Final

from wetware.wasm.common import abi
from wetware.wasm.common.buffers import copy_range
from wetware.wasm.files.file_types import CREATE, EXCLUSIVE, MAX_TRANSFER_BYTES, FileError
from wetware.wasm.files.tree_paths import walk

if TYPE_CHECKING:
    from wetware.wasm.files.file_nodes import Node
    from wetware.wasm.files.mounts import Mounts, Place

__all__ = [
    "discard_hidden",
    "follow_rename",
    "is_unchanged_input",
    "make_folder",
    "place_for_file",
    "place_for_new_name",
    "places_for_link",
    "places_for_rename",
    "replace_moved_input",
]

_CANNOT_CREATE: Final = frozenset({abi.EACCES, abi.EEXIST, abi.ENOENT, abi.EPERM, abi.EROFS})
"""The errors of a folder on the host that is read-only, or has a dangling link in the new entry's place."""
_MAX_REMEMBERED_INPUTS: Final = 1024
_GIVEN_TIMES: Final = 0b0101
"""WASI's flags for setting the times of access and of modification."""


def place_for_new_name(mounts: Mounts, place: Place) -> Place:
    """Return the place for a call that fails if its name exists. Raises `FileError`."""
    return place if place.node is not None else _with_folder_on_host(mounts, place) or place


def place_for_file(mounts: Mounts, place: Place, *, truncates: bool) -> Place:
    """Return the place for an open that may create a file. Raises `FileError`."""
    node = place.node
    if node is None:
        return place_for_new_name(mounts, place)
    truncates = truncates and bool(node.mode & stat.S_IWUSR)  # otherwise the host may refuse the open
    # Without `truncates`, the descriptors that are open expect to see the changes.
    if node.kind != abi.FILETYPE_REGULAR or (not truncates and (node.users or node.data_only)):
        return place
    if mounts.tree.is_open_for_writing(node) or (granted := _with_folder_on_host(mounts, place)) is None:
        return place
    has_moved = not node.names or _move_file(mounts, granted, node, with_content=not truncates)
    return granted if has_moved else place


def make_folder(mounts: Mounts, place: Place) -> Place | None:
    """Return the place for a new folder, or None if one of inputs has moved there. Raises `FileError`.

    A program that makes such a folder itself does not expect it to exist.
    """
    if place.node is not None and place.node.is_folder and _moved_to_host(mounts, place) is not place:
        return None
    return place_for_new_name(mounts, place)


def places_for_link(mounts: Mounts, source: Place, target: Place) -> tuple[Place, Place]:
    """Return the places of a new hard link, in one store. Raises `FileError`."""
    if target.node is not None and (source.node is None or target.node.original is not source.node):
        raise FileError(abi.EEXIST)  # but the tree may replace an input's copy
    target = place_for_new_name(mounts, target)
    if target.files is not mounts.tree:
        source = place_for_file(mounts, source, truncates=False)
    return _in_one_store(source, target)


def places_for_rename(mounts: Mounts, source: Place, target: Place) -> tuple[Place, Place]:
    """Return the places of a rename, in one store. Raises `FileError`.

    If the target is below a writable grant, both are on the host. Call `follow_rename` afterwards.
    """
    is_same = source.node is not None and source.node is target.node
    if is_same or (target.files is mounts.tree and mounts.place_on_disk(target) is None):
        return _in_one_store(source, target)
    if mounts.tree not in (source.files, target.files):
        return source, target
    is_folder = source.files.stat_at(source.directory, 0, source.path).filetype == abi.FILETYPE_DIRECTORY
    if target.node is not None and target.node.is_folder != is_folder:
        raise FileError(abi.ENOTDIR if is_folder else abi.EISDIR)
    if target.node is not None and is_folder and target.node.content:
        raise FileError(abi.ENOTEMPTY)
    if (source := _moved_to_host(mounts, source)).files is mounts.tree:
        raise FileError(abi.EXDEV)
    return _in_one_store(source, _with_folder_on_host(mounts, target) or target)


def follow_rename(mounts: Mounts, source: Place, target: Place) -> None:
    """After a rename, apply invariant 4 to the results of `places_for_rename`."""
    if source.files is mounts.tree or source.absolute == target.absolute:
        return
    hidden = mounts.tree.node_at(source.absolute)
    replaced = mounts.tree.node_at(target.absolute)
    if replaced is not None and not replaced.is_folder:  # the inputs in a folder are still found
        discard_hidden(mounts, target)
    if hidden is not None and not hidden.is_folder:
        discard_hidden(mounts, source)
    elif hidden is not None and target.absolute:
        with contextlib.suppress(FileError):  # the rename has succeeded, and the inputs keep their paths
            mounts.tree.move(source.absolute, target.absolute)


def discard_hidden(mounts: Mounts, place: Place) -> None:
    """After a name was removed or replaced, apply invariant 4."""
    if place.files is not mounts.tree:
        with contextlib.suppress(FileError):  # the call has succeeded
            mounts.tree.discard(place.absolute)


def is_unchanged_input(mounts: Mounts, granted: Place) -> bool:
    """Return whether a file on the host was moved there from memory, and has not changed since."""
    try:
        return _version_of(granted) in mounts.moved_inputs
    except FileError:
        return False


def replace_moved_input(mounts: Mounts, granted: Place) -> None:
    """Replace a file for which `is_unchanged_input` holds by the input that it hides. Raises `FileError`."""
    granted.files.create_or_remove("path_unlink_file", granted.directory, granted.path)
    if (node := mounts.tree.node_at(granted.absolute)) is not None:
        with contextlib.suppress(FileError):  # it is found in memory instead
            _move_file(mounts, granted, node)


def _version_of(granted: Place) -> tuple[int, ...]:
    found = granted.files.stat_at(granted.directory, 0, granted.path)
    return hash(granted.absolute), found.number, found.size, found.modified, found.changed


def _in_one_store(source: Place, target: Place) -> tuple[Place, Place]:
    if source.files is not target.files:
        raise FileError(abi.EXDEV)
    return source, target


def _with_folder_on_host(mounts: Mounts, place: Place) -> Place | None:
    """Return the place in a writable grant for one in memory, if there is one, after invariant 3."""
    if (granted := mounts.place_on_disk(place)) is None:
        return None
    grant = granted.absolute.removesuffix(granted.path)
    for parent in accumulate(granted.path.split("/")[:-1], posixpath.join):
        folder = granted._replace(path=parent, absolute=grant + parent)
        try:
            folder.files.stat_at(folder.directory, 1, parent)
        except FileError:
            node = mounts.tree.node_at(folder.absolute)
            if node is None or not _move_folder(mounts, folder, node):
                return None
    return granted


def _moved_to_host(mounts: Mounts, place: Place) -> Place:
    """Move a file or folder into its grant, and return its new place. If it must stay, return `place`."""
    node = place.node
    if node is None or not (node.is_folder or _can_move(mounts, node)):
        return place
    if (granted := _with_folder_on_host(mounts, place)) is None:
        return place
    move = _move_folder if node.is_folder else _move_file
    return granted if not node.names or move(mounts, granted, node) or _exists(granted) else place


def _exists(place: Place) -> bool:
    try:
        place.files.stat_at(place.directory, 1, place.path)
    except FileError:
        return False
    return True


def _can_move(mounts: Mounts, node: Node) -> bool:
    return node.kind == abi.FILETYPE_REGULAR and not (node.data_only or mounts.tree.is_open_for_writing(node))


def _move_folder(mounts: Mounts, granted: Place, folder: Node) -> bool:
    """Create a folder on the host, and move what can move. Return False if the host forbids that folder."""
    try:
        granted.files.create_or_remove("path_create_directory", granted.directory, granted.path)
    except FileError as error:
        if error.number in _CANNOT_CREATE:
            return False
        raise
    folders = [(granted.absolute, folder)]
    for suffix, node in walk("/", folder, copies_entries=True):
        _check_running(mounts)
        inner = granted._replace(path=granted.path + suffix, absolute=granted.absolute + suffix)
        if mounts.grant_above(inner.absolute) != mounts.grant_above(granted.absolute):
            continue
        if node.is_folder:
            inner.files.create_or_remove("path_create_directory", inner.directory, inner.path)
            folders.append((inner.absolute, node))
        elif node.names and _can_move(mounts, node):
            _move_file(mounts, inner, node)
    for path, node in reversed(folders):
        if not node.content:
            mounts.tree.discard(path)
    return True


def _move_file(mounts: Mounts, granted: Place, node: Node, *, with_content: bool = True) -> bool:
    """Create a file on the host, and remove it from memory. Return False if the host forbids that file."""
    files = granted.files
    try:
        number = files.open(granted.directory, 0, granted.path, CREATE | EXCLUSIVE, read=False, write=True)
    except FileError as error:
        if error.number in _CANNOT_CREATE:
            return False
        raise
    try:
        try:
            files.set_creation_mode(number, node.mode)
            done = 0
            while with_content and (chunk := copy_range(node.content, done, done + MAX_TRANSFER_BYTES)):
                _check_running(mounts)
                done += files.write(number, chunk, done)
            with contextlib.suppress(FileError):  # some file systems cannot set times
                files.set_times(number, node.accessed, node.modified, _GIVEN_TIMES)
        finally:
            files.close(number)
        version = _version_of(granted)
        mounts.tree.discard(granted.absolute, has_moved=True)
    except FileError:
        files.create_or_remove("path_unlink_file", granted.directory, granted.path)
        raise
    if with_content:
        mounts.moved_inputs[version] = None
        if len(mounts.moved_inputs) > _MAX_REMEMBERED_INPUTS:
            del mounts.moved_inputs[next(iter(mounts.moved_inputs))]
    return True


def _check_running(mounts: Mounts) -> None:
    if mounts.is_ending():
        raise FileError(abi.EIO)
