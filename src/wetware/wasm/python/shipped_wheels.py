"""The read-only folders of Python sources that all sandboxes have.

- `/usr/share/python-wheels` has pip and the build back ends, if the shell package is installed.
  `native/python_wheels.py` builds it.
- `/usr/lib/python3.14` has the standard library's sources, for tools that read them. Imports never use it.
  The interpreter's build copies them (`guest/runner/app.py`).

The files of each are stored in one pack: the length of an index, the index, and the contents. A pack is
mapped, so all sandboxes and workers share its memory.
"""

from __future__ import annotations

import contextlib
import itertools
import json
import mmap
from functools import cache, partial
from pathlib import Path
from typing import TYPE_CHECKING, Final

from wetware.base.system.private_directory import UnsafeDirectoryError, cache_root
from wetware.wasm.common import abi
from wetware.wasm.files.file_nodes import PROGRAM_MTIME_NS, SYSTEM_FILES_SPACE, LazyEntries, Node

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping

__all__ = [
    "LIBRARY_FOLDER",
    "LIBRARY_PACK_NAME",
    "PACKAGED_INTERPRETER_DIRECTORY",
    "PACK_NAME",
    "WHEELS_FOLDER",
    "encode_pack",
    "mapped_library",
    "mapped_pack",
    "pack_library",
]

PACK_NAME: Final = "python-wheels.pack"
PACKAGED_INTERPRETER_DIRECTORY: Final = Path(__file__).parent / "packaged_interpreter"
"""The folder in an installed package that holds the files from `packaged.build_packaged_files`."""
LIBRARY_PACK_NAME: Final = "python-3.14-library.pack"
_LIBRARY_INODE: Final = 5 << 38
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

    return _map_first_pack(folder / PACK_NAME for folder in installed_folders("shell"))


def pack_library(source: Path) -> bytes:
    """Return the pack of the library and its stubs, given the builder's source folder after a build."""
    stubs = (source / "wetware/guest/runner/stubs").glob("*.py")
    files = {path.name: path.read_bytes() for path in sorted(stubs) if path.stem != "__init__"}
    copies = source / "library-sources"
    files |= {str(path.relative_to(copies)): path.read_bytes() for path in sorted(copies.rglob("*.py"))}
    return encode_pack(files)


@cache
def mapped_library() -> memoryview:
    """Return the library's pack, or an empty one. A worker calls this before it is confined."""
    folders = [PACKAGED_INTERPRETER_DIRECTORY]
    with contextlib.suppress(UnsafeDirectoryError):
        folders.append(cache_root() / "runners")
    return _map_first_pack(folder / LIBRARY_PACK_NAME for folder in folders)


def _map_first_pack(paths: Iterable[Path]) -> memoryview:
    """Map the first pack that can be read. Return an empty one if there is none."""
    for path in paths:
        try:
            with path.open("rb") as file:
                return memoryview(mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ))
        except OSError, ValueError:
            continue
    return memoryview(encode_pack({}))


def _folder_of_pack(mapped: Callable[[], memoryview], inode: int) -> Node:
    """Return a read-only folder that calls `mapped` on first use. Its files have the inodes after `inode`."""
    return _node(inode, abi.FILETYPE_DIRECTORY, LazyEntries(partial(_load_entries, mapped, inode)))


def _load_entries(mapped: Callable[[], memoryview], inode: int) -> dict[str, Node]:
    pack, inodes = mapped(), itertools.count(inode + 1)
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


WHEELS_FOLDER: Final = _folder_of_pack(mapped_pack, _FOLDER_INODE)
LIBRARY_FOLDER: Final = _folder_of_pack(mapped_library, _LIBRARY_INODE)
