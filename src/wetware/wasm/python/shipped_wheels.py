"""The folder `/usr/share/python-wheels`: pip and the build back ends, if the shell package is installed.

Its files are stored in one pack: the length of an index, the index, and the contents. The pack is mapped, so
all sandboxes and workers share its memory. `native/python_wheels.py` builds it.
"""

from __future__ import annotations

import itertools
import json
import mmap
from functools import cache
from typing import TYPE_CHECKING, Final

from wetware.wasm.common import abi
from wetware.wasm.files.file_nodes import PROGRAM_MTIME_NS, SYSTEM_FILES_SPACE, LazyEntries, Node

if TYPE_CHECKING:
    from collections.abc import Mapping

__all__ = ["PACK_NAME", "WHEELS_FOLDER", "encode_pack", "mapped_pack"]

PACK_NAME: Final = "python-wheels.pack"
_LENGTH_BYTES: Final = 8
_FOLDER_INODE: Final = 3 << 38


def encode_pack(files: Mapping[str, bytes]) -> bytes:
    """Return the pack of these files, by path."""
    index = json.dumps({path: len(content) for path, content in files.items()}).encode()
    return b"".join([len(index).to_bytes(_LENGTH_BYTES, "little"), index, *files.values()])


@cache
def mapped_pack() -> memoryview:
    """Return the installed pack, or an empty one. A worker calls this before it is confined."""
    from wetware.wasm.python.data_package import installed_folders  # most runs never look into the folder

    for folder in installed_folders("shell"):
        try:
            with (folder / PACK_NAME).open("rb") as file:
                return memoryview(mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ))
        except (OSError, ValueError):  # the built-in pip then says what is missing
            continue
    return memoryview(encode_pack({}))


def _load_entries() -> dict[str, Node]:
    pack, inodes = mapped_pack(), itertools.count(_FOLDER_INODE + 1)
    offset = _LENGTH_BYTES + int.from_bytes(pack[:_LENGTH_BYTES], "little")
    top: dict[str, Node] = {}
    for path, size in json.loads(bytes(pack[_LENGTH_BYTES:offset])).items():
        *folders, name = path.split("/")
        entries = top
        for each in folders:
            if each not in entries:
                entries[each] = _node(next(inodes), abi.FILETYPE_DIRECTORY, {})
            entries = entries[each].content
        entries[name] = _node(next(inodes), abi.FILETYPE_REGULAR, pack[offset : offset + size])
        offset += size
    return top


def _node(inode: int, kind: int, content: object) -> Node:
    return Node(SYSTEM_FILES_SPACE, inode, kind, content, PROGRAM_MTIME_NS)


WHEELS_FOLDER: Final = _node(_FOLDER_INODE, abi.FILETYPE_DIRECTORY, LazyEntries(_load_entries))
