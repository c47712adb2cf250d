"""Moves an input file, or a folder of such files, from memory into the grant that covers its path.

An input stays in memory, where `Mounts` finds it because the grant lacks that name. A call that would create
the name in the grant must not hide the input behind an empty file.

Invariants:

1. A file moves as a whole, or stays where it is.
2. A file that is open stays, because its descriptors could not follow. So does one that is only data: in the
   grant, it could be imported.
"""

from __future__ import annotations

import contextlib
from itertools import accumulate
from typing import TYPE_CHECKING, Final

from wetware.wasm.common import abi
from wetware.wasm.common.buffers import copy_range
from wetware.wasm.files.file_types import CREATE, EXCLUSIVE, MAX_TRANSFER_BYTES, FileError

if TYPE_CHECKING:
    from wetware.wasm.files.file_nodes import Node
    from wetware.wasm.files.mounts import Mounts, Place

__all__ = ["place_for_file", "place_for_folder"]

_CANNOT_CREATE: Final = frozenset({abi.EACCES, abi.EEXIST, abi.ENOENT, abi.EPERM, abi.EROFS})
"""The errors of a grant that is read-only, lacks the file's folder, or has a dangling link in its place."""


def place_for_file(mounts: Mounts, place: Place) -> Place:
    """Return the place for a call that may create a file. Raises `FileError`."""
    node = place.node
    if node is None or node.kind != abi.FILETYPE_REGULAR or node.users or node.data_only:
        return place
    if (granted := mounts.place_on_disk(place)) is None:
        return place
    try:
        number = granted.files.open(
            granted.directory, 0, granted.path, CREATE | EXCLUSIVE, read=False, write=True
        )
    except FileError as error:
        if error.number in _CANNOT_CREATE:
            return place
        raise
    try:
        _fill_and_close(granted, number, node)
        place.files.create_or_remove("path_unlink_file", place.directory, place.path)
    except FileError:
        granted.files.create_or_remove("path_unlink_file", granted.directory, granted.path)
        raise
    return granted


def _fill_and_close(granted: Place, number: int, node: Node) -> None:
    try:
        granted.files.set_creation_mode(number, node.mode)
        done = 0
        while chunk := copy_range(node.content, done, done + MAX_TRANSFER_BYTES):
            done += granted.files.write(number, chunk, done)
    finally:
        granted.files.close(number)


def place_for_folder(mounts: Mounts, place: Place) -> Place:
    """Return the place for a new folder. In a writable grant, create its parents. Raises `FileError`.

    Otherwise, the files that a program writes into a folder that it has made would never reach the host.
    """
    if (place.node is not None and not place.node.is_folder) or not (granted := mounts.place_on_disk(place)):
        return place
    for parent in accumulate(f"{name}/" for name in granted.path.split("/")[:-1]):
        with contextlib.suppress(FileError):  # it exists, or the caller gets the same error
            granted.files.create_or_remove("path_create_directory", granted.directory, parent)
    return granted
