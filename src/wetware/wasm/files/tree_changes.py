"""Records the changes of a file tree, and applies them to its last `SavedFiles`, possibly in another process.

Invariants:

1. The journal forgets what is created and removed between two calls of `take`, so the tree bounds its size.
2. Changes are untrusted, and take effect together, at `COMMIT`.
3. Twins (`tree_storage.py`) are saved as hard links. Mode bits that mean nothing on a file without execute
   permission distinguish them from real ones (`TWIN_MARKS`).
"""

from __future__ import annotations

import stat
import struct
from typing import TYPE_CHECKING, Final

from wetware.wasm.common import abi
from wetware.wasm.common.buffers import copy_range
from wetware.wasm.files.file_types import FILETYPE_FIFO
from wetware.wasm.files.saved_files import (
    CHUNK_BYTES,
    ITEM_BYTES,
    NO_FILES,
    UNLINKED,
    UNLINKED_PREFIX,
    SavedFiles,
    SavedNode,
    is_valid_name,
)

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from wetware.wasm.files.file_nodes import Node

__all__ = [
    "KINDS",
    "MARK_MASK",
    "MAX_NUMBER",
    "RESULT",
    "SNAPSHOT",
    "TWIN_MARKS",
    "Change",
    "FilesBuilder",
    "TreeJournal",
]

Change = tuple[int, int, bytes]
"""A kind, a number and data."""
NEW, EDIT, DROP = 1, 2, 3
"""The number is an inode. Unless that is dropped, the data is its `_STATUS`, and its content follows."""
CHUNK, NAME = 4, 5
"""A chunk with its index; a name with its inode, or with 0 if it is removed."""
COMMIT, SNAPSHOT = 6, 7
"""The end of a set of changes. Those before `SNAPSHOT` apply only to one snapshot of the interpreter."""
RESULT: Final = 8
"""Follows a `COMMIT` of the files that a reply lists. Only `FileMirror` handles it."""
MAX_NUMBER: Final = 1 << 62
MARK_MASK: Final = 0o7111
TWIN_MARKS: Final = (0o5000, 0o7000)
"""In a saved file's mode under `MARK_MASK`: its two names are twins. In format 14, one may be missing."""
KINDS: Final = {
    stat.S_IFREG: abi.FILETYPE_REGULAR,
    stat.S_IFDIR: abi.FILETYPE_DIRECTORY,
    stat.S_IFLNK: abi.FILETYPE_SYMBOLIC_LINK,
    stat.S_IFIFO: FILETYPE_FIFO,
}
_TYPE_BITS: Final = {kind: bits for bits, kind in KINDS.items()}
_STATUS: Final = struct.Struct("<HQQ")  # the mode, the modification time and the size
_TOP: Final = SavedNode(stat.S_IFDIR | 0o755, 0)
_TOP_STATUS: Final = _STATUS.pack(_TOP.mode, 0, 0)


class TreeJournal:
    """The changes below the folders `tops`, which are given with their numbers in `SavedFiles`."""

    def __init__(self, tops: dict[Node, int]) -> None:
        self._tops = tops
        self._new: set[Node] = set()
        self._edited: dict[Node, set[int]] = {}  # with the chunks that were written
        self._names: dict[Node, dict[str, bool]] = {}  # with whether the name existed before
        self._dropped: list[int] = []
        self._hidden: dict[str, tuple[Node, ...]] = {}

    def add(self, node: Node) -> None:
        """Record a node whose whole content is new."""
        if not node.space.is_cache:
            self._new.add(node)

    def add_all(self) -> None:
        """Record everything as new."""
        pending = list(self._tops)
        while pending:
            self.add(node := pending.pop())
            if node.is_folder:
                pending += [each for each in node.content.values() if each.space is node.space]

    def edit(self, node: Node, start: int = 0, end: int = 0) -> None:
        """Record a change of a node's status, and of a range of its content."""
        if node.names and node not in self._new and not node.space.is_cache:
            self._edited.setdefault(node, set()).update(range(start // CHUNK_BYTES, -(-end // CHUNK_BYTES)))

    def rename(self, folder: Node, name: str, *, removed: bool) -> None:
        """Record that a name was added to a folder, or removed from it."""
        if folder not in self._new and not folder.space.is_cache:
            self.edit(folder)
            names = self._names.setdefault(folder, {})
            if (existed := names.pop(name, removed)) or not removed:
                names[name] = existed

    def relink(self, folder: Node, name: str) -> None:
        """Record that a name of a folder is now saved with another inode."""
        if folder not in self._new and not folder.space.is_cache:
            self.edit(folder)
            self._names.setdefault(folder, {}).setdefault(name, True)

    def drop(self, node: Node) -> None:
        """Record that a node has lost its last name."""
        if node not in self._new and not node.space.is_cache:
            self._dropped.append(node.inode)
        self._new.discard(node)
        self._edited.pop(node, None)
        self._names.pop(node, None)

    def hide(self, folder: Node, name: str, nodes: tuple[Node, ...]) -> None:
        """Leave out one entry, which consists of `nodes`. If there are none, include it again."""
        if nodes != (hidden := self._hidden.get(name, ())):
            self.rename(folder, name, removed=True)
            self._new.update(each for each in hidden if each.names)
        for node in nodes:
            if node not in hidden or node in self._edited:
                self.drop(node)
        self._hidden[name] = nodes

    def take(self) -> Iterator[Change]:
        """Yield the changes since the last call. The tree must not change meanwhile."""
        if self._new or self._edited or self._dropped:
            yield from ((DROP, inode, b"") for inode in self._dropped)
            for node in sorted({*self._new, *self._edited}, key=lambda each: each.inode):
                if node.original is None:
                    yield from self._describe(node, None if node in self._new else self._edited[node])
            self._new, self._edited, self._names, self._dropped = set(), {}, {}, []
            yield COMMIT, 0, b""

    def open_files(self, nodes: Iterable[Node]) -> Iterator[Change]:
        """Yield what a snapshot has besides, given the open nodes: unlinked files, and the bytes in pipes."""
        own = [each for each in nodes if each.kind == FILETYPE_FIFO or not (each.names or each.is_folder)]
        for node in own:
            yield from self._describe(node, None, is_open=True)
        yield NEW, UNLINKED, _TOP_STATUS
        for inode in (each.inode for each in own if not each.names):
            yield NAME, inode, f"{UNLINKED_PREFIX}{inode}".encode()
        yield SNAPSHOT, 0, b""

    def _describe(self, node: Node, chunks: set[int] | None, *, is_open: bool = False) -> Iterator[Change]:
        content = node.content if node.kind == abi.FILETYPE_REGULAR or is_open else b""
        if node.kind == abi.FILETYPE_SYMBOLIC_LINK:
            content = node.content.encode(errors="surrogateescape")
        mode = _TYPE_BITS[node.kind] | _saved_mode_bits(node)
        modified = max(0, min(node.modified, MAX_NUMBER))
        status = _TOP_STATUS if node in self._tops else _STATUS.pack(mode, modified, len(content))
        yield NEW if chunks is None else EDIT, self._tops.get(node, node.inode), status
        for index in range(len(content) // CHUNK_BYTES + 1) if chunks is None else sorted(chunks):
            if chunk := copy_range(content, index * CHUNK_BYTES, (index + 1) * CHUNK_BYTES):
                yield CHUNK, index, chunk
        for name in node.content if node.is_folder and chunks is None else self._names.get(node, ()):
            found = node.content.get(name)
            is_saved = (
                found is not None and found.space is node.space and found not in self._hidden.get(name, ())
            )
            inode = (found.original or found).inode if is_saved else 0
            yield NAME, inode, name.encode(errors="surrogatepass")


def _saved_mode_bits(node: Node) -> int:
    """Return a node's permission bits, with the marks of invariant 3."""
    bits = node.mode & 0o7777
    if node.has_copy:
        return bits | TWIN_MARKS[0]
    if node.kind == abi.FILETYPE_REGULAR and bits & MARK_MASK in TWIN_MARKS:
        return bits & ~stat.S_ISVTX  # or it would look like a mark
    return bits


class FilesBuilder:
    """Applies changes to the files with which a tree has started.

    Attributes:
        files: The files at the last `COMMIT`. They stay the same object until they differ.
        snapshot: The files at the last `SNAPSHOT`, until its user resets this.
        growth: How much `SavedFiles.weight` has grown.
        pending: The weight of the changes that have not taken effect.
    """

    def __init__(self, start: SavedFiles = NO_FILES) -> None:
        self.files = start.with_unlinked_of(NO_FILES).branch()
        self.snapshot: SavedFiles | None = None
        self.growth = self.pending = self._more = 0
        self._changed: dict[int, SavedNode] = {}
        self._dropped: set[int] = set()
        self._inode: int | None = None  # the node that the following attributes describe
        self._mode = self._modified = self._size = 0
        self._chunks: list[bytes] = []
        self._names: dict[str, int] = {}

    def apply(self, kind: int, number: int, data: bytes) -> None:
        """Apply one `Change`. Raises `ValueError`."""
        self.pending += ITEM_BYTES + len(data)
        if number > MAX_NUMBER:
            raise ValueError("an inode number is out of range")
        if kind == CHUNK and self._inode is not None:
            if number > len(self._chunks) or not 0 < len(data) <= CHUNK_BYTES:
                raise ValueError("a chunk of a file is out of place")
            if self._chunks[number : number + 1] != [data]:
                self._chunks[number : number + 1] = [data]
        elif kind == NAME and self._inode is not None and stat.S_ISDIR(self._mode):
            if not is_valid_name(name := data.decode(errors="surrogatepass")):
                raise ValueError("a file name is invalid")
            self._names.pop(name, None)  # as in the tree, it moves to the end of listings
            if number:
                self._names[name] = number
        else:
            self._finish_node()
            if kind in (NEW, EDIT) and len(data) == _STATUS.size and number not in self._changed:
                self._start_node(number, data, _TOP if kind == NEW else self._old(number) or _TOP)
            elif kind == DROP and not self._changed:
                if (old := self._old(number)) is not None:
                    self._dropped.add(number)
                    self._more -= old.weight
            elif kind in (COMMIT, SNAPSHOT):
                self._commit(kind)
            else:
                raise ValueError(f"a change of kind {kind} is unknown, malformed or out of turn")

    def _old(self, inode: int) -> SavedNode | None:
        return None if inode in self._dropped else self.files.nodes.get(inode)

    def _start_node(self, inode: int, status: bytes, old: SavedNode) -> None:
        self._inode, (self._mode, self._modified, self._size) = inode, _STATUS.unpack(status)
        if stat.S_IFMT(self._mode) not in KINDS or self._modified > MAX_NUMBER:
            raise ValueError("the type or the time of a file is invalid")
        self._chunks, self._names = list(old.chunks[: -(-self._size // CHUNK_BYTES)]), old.names.copy()

    def _finish_node(self) -> None:
        inode, self._inode = self._inode, None
        if inode is not None:
            old = self._old(inode)
            node = SavedNode(self._mode, self._modified, tuple(self._chunks), self._names)
            is_mixed = node.chunks if stat.S_ISDIR(node.mode) else node.names
            if is_mixed or not node.size == self._size == sum(map(len, node.chunks)):
                raise ValueError("the content of a file does not match its size or type")
            if node != (old or (_TOP if inode <= UNLINKED else None)):
                self._changed[inode] = node
                self._more += node.weight - (old.weight if old else 0)

    def _commit(self, kind: int) -> None:
        files = self.files
        if self._changed or self._dropped:
            files = files.followed_by(nodes := files.nodes.copy())
            for inode in self._dropped:
                del nodes[inode]
            nodes.update(self._changed)
        if kind == COMMIT:
            self.files, self.growth = files, self.growth + self._more
        else:
            self.snapshot = files
        self._changed, self._dropped, self._chunks, self.pending, self._more = {}, set(), [], 0, 0
