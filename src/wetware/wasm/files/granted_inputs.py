"""Keeps the files that are in memory below a writable grant from catching what a program writes there.

They are the files that a program has added to a job, which could be imported if they were in the grant, and
the inputs in saves up to format 14. `Mounts` finds them because the grant lacks their names.

Invariants:

1. Their content never moves to the host.
2. Whatever a program creates or replaces below a writable grant reaches the host, with its folders.
3. When a name on the host is removed or renamed, so is what it has hidden in memory.
"""

from __future__ import annotations

import contextlib
import posixpath
from itertools import accumulate
from typing import TYPE_CHECKING

from wetware.wasm.common import abi
from wetware.wasm.files.file_types import CREATE, FileError

if TYPE_CHECKING:
    from collections.abc import Iterator

    from wetware.wasm.files.mounts import Mounts, Place

__all__ = [
    "discard_hidden",
    "follow_rename",
    "make_folders_above",
    "place_for_file",
    "place_for_folder",
    "place_for_new_name",
    "places_for_link",
    "places_for_rename",
]


def place_for_new_name(mounts: Mounts, place: Place) -> Place:
    """Return the place for a call that fails if its name exists. Raises `FileError`."""
    return place if place.node is not None else _on_host(mounts, place)


def place_for_folder(mounts: Mounts, place: Place) -> Place:
    """Return the place for a new folder, which may be in memory already. Raises `FileError`."""
    return _on_host(mounts, place) if place.node is None or place.node.is_folder else place


def place_for_file(mounts: Mounts, place: Place, *, truncates: bool) -> Place:
    """Return the place for an open that may create a file. Raises `FileError`."""
    if place.node is None or not truncates or place.node.kind != abi.FILETYPE_REGULAR:
        return place_for_new_name(mounts, place)
    if (granted := _on_host(mounts, place)) is not place:
        files = granted.files
        files.close(files.open(granted.directory, 0, granted.path, CREATE, read=False, write=True))
        discard_hidden(mounts, granted)
    return granted


def places_for_link(mounts: Mounts, source: Place, target: Place) -> tuple[Place, Place]:
    """Return the places of a new hard link, in one store. Raises `FileError`."""
    if target.node is not None:
        raise FileError(abi.EEXIST)
    return places_for_rename(mounts, source, target)


def places_for_rename(mounts: Mounts, source: Place, target: Place) -> tuple[Place, Place]:
    """Return the places of a rename, in one store. Raises `FileError`. Call `follow_rename` afterwards."""
    if source.node is not None and source.node is target.node:
        return source, target
    if source.files is not (mounts.place_on_disk(target) or target).files:
        source.files.stat_at(source.directory, 0, source.path)  # it may be missing
        raise FileError(abi.EXDEV)
    if target.node is not None and target.node.is_folder and source.files is not mounts.tree:
        raise FileError(abi.ENOTEMPTY)
    return source, _on_host(mounts, target)


def follow_rename(mounts: Mounts, source: Place, target: Place) -> None:
    """After a rename, apply invariant 3 to the results of `places_for_rename`."""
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
    """After a name was removed or replaced, apply invariant 3."""
    if place.files is not mounts.tree:
        with contextlib.suppress(FileError):  # the call has succeeded
            mounts.tree.discard(place.absolute)


def make_folders_above(granted: Place) -> Iterator[str]:
    """Create the missing folders above a place in a grant, and yield each one's path. Raises `FileError`."""
    for parent in accumulate(granted.path.split("/")[:-1], posixpath.join):
        try:
            granted.files.stat_at(granted.directory, 1, parent)
        except FileError:
            try:
                granted.files.create_or_remove("path_create_directory", granted.directory, parent)
                yield parent
            except FileError as error:
                if error.number != abi.EEXIST:  # another sandbox may have been faster
                    raise


def _on_host(mounts: Mounts, place: Place) -> Place:
    """Return the place in a writable grant for one in memory, after creating its folders; else `place`."""
    if (granted := mounts.place_on_disk(place)) is None:
        return place
    list(make_folders_above(granted))
    return granted
