"""Passes the files of a Python program to workers as one sealed file, which the node writes once.

Each folder is a listing of (name, inode, file type, begin, end) that points to other parts of the file. So
a worker reads only the folders and files that its guest uses, however large the packages are.
"""

from __future__ import annotations

import marshal
import mmap
import struct
from functools import cached_property
from typing import TYPE_CHECKING, Final

from wetware.base.system.linux import memfd_create, seal_content
from wetware.wasm.common import abi
from wetware.wasm.files.file_nodes import PROGRAM_FILES_SPACE, PROGRAM_MTIME_NS, Node
from wetware.wasm.memory.dirty_pages import OwnedFile
from wetware.wasm.python.program_files import ProgramFiles

if TYPE_CHECKING:
    from collections.abc import Sequence

__all__ = ["SealedFiles", "seal_files"]

_TRAILER: Final = struct.Struct("<3Q")
"""The top folder's inode, and where its listing begins and ends. `to_load` follows that listing."""


def seal_files(encoded: Sequence[tuple[bytes, bytes]]) -> OwnedFile:
    """Write a program's files, given as for `ProgramFiles`, to a new sealed file. Raises `OSError`."""
    files = ProgramFiles(encoded)
    nodes = [files.folder]
    for node in nodes:  # the list grows; recursion would fail for the deepest folders
        nodes += node.content.values() if node.is_folder else ()
    sealed = OwnedFile(memfd_create("ww-program", sealable=True))
    places: dict[Node, tuple[int, int]] = {}
    end = 0
    with open(sealed.descriptor, "wb", 1 << 20, closefd=False) as out:
        for node in reversed(nodes):
            content = node.packed
            if content is None:
                entries = node.content.items()
                content = marshal.dumps(
                    [(name, each.inode, each.kind, *places[each]) for name, each in entries]
                )
            places[node] = end, (end := end + out.write(content))
        out.write(marshal.dumps(files.to_load))
        out.write(_TRAILER.pack(files.folder.inode, *places[files.folder]))
    seal_content(sealed.descriptor)  # workers of other accounts read the same file
    return sealed


class _SealedNode(Node):
    """A file or folder whose content is read on first use."""

    __slots__ = ("_place", "_sealed")

    def __init__(self, sealed: mmap.mmap, inode: int, kind: int, begin: int, end: int) -> None:
        super().__init__(PROGRAM_FILES_SPACE, inode, kind, None, PROGRAM_MTIME_NS)
        self._sealed, self._place = sealed, slice(begin, end)
        del self.content

    def read(self) -> bytes:
        return self._sealed[self._place].decode().encode("latin-1")

    def __getattr__(self, name: str) -> object:
        if name != "content":
            raise AttributeError(name)
        if self.is_folder:
            listing = marshal.loads(self._sealed[self._place])  # noqa: S302 - the node has written it
            self.content = {entry: _SealedNode(self._sealed, *fields) for entry, *fields in listing}
        else:
            self.content = self.read()
        return self.content


class SealedFiles(ProgramFiles):
    """A worker's view of a file from `seal_files`. Create it before confinement. Raises `OSError`."""

    def __init__(self, path: str) -> None:
        super().__init__(())
        with open(path, "rb", buffering=0) as file:  # noqa: PTH123 - on the path of every isolated run
            self._sealed = mmap.mmap(file.fileno(), 0, mmap.MAP_PRIVATE, mmap.PROT_READ)
        self._inode, self._begin, self._end = _TRAILER.unpack(self._sealed[-_TRAILER.size :])

    @cached_property
    def folder(self) -> Node:
        return _SealedNode(self._sealed, self._inode, abi.FILETYPE_DIRECTORY, self._begin, self._end)

    @cached_property
    def to_load(self) -> list[tuple[bytes, bytes]]:
        listed: list[tuple[bytes, bytes]] = marshal.loads(self._sealed[self._end : -_TRAILER.size])  # noqa: S302 - as above
        return listed

    def read(self, path: str) -> bytes:
        node: Node | None = self.folder
        for name in path.split("/"):
            node = node.content.get(name) if node is not None and node.is_folder else None
        return node.read() if isinstance(node, _SealedNode) and not node.is_folder else b""
