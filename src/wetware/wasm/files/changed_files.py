"""Finds the in-memory files that a snippet has written, and serves their content for its result.

The tree reports each change, so finding them takes time only for the changed files and their folders.

The content is read from the files themselves. A file is copied only if it changes before it has been sent:
once for all of its names, and at the process's expense.
"""

from __future__ import annotations

import sys
from bisect import bisect_right
from typing import TYPE_CHECKING

from wetware.wasm.common import abi
from wetware.wasm.common.buffers import copy_range
from wetware.wasm.files.file_types import MAX_TRANSFER_BYTES, FileError
from wetware.wasm.files.tree_paths import MAX_DEPTH, walk

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from wetware.wasm.files.file_nodes import Node

__all__ = ["ChangedFiles"]

_Place = tuple[int, str]
"""A folder's inode number, and a name in it. A reference to the folder would form a cycle."""


class ChangedFiles:
    """The changes to the files below `top`. `reserve` is that of `FileTree`.

    Attributes:
        possible: Whether the tree has been modified since the last `take`.
        unsent: The files for which `preserve` must be called before their content changes.
        is_by_host: Whether the host is making the current changes, which are not returned to it.
        source_changes: Grows whenever a path that ends in ".py" may get other content, in any mount.
        has_linked_source: Whether a symbolic link has had such a name, which that count cannot follow.
    """

    __slots__ = (
        *("_copies", "_files", "_folders", "_further", "_named", "_reserve", "_starts", "_top", "_written"),
        *("has_linked_source", "is_by_host", "possible", "source_changes", "unsent"),
    )

    def __init__(self, top: Node, reserve: Callable[[int], bool]) -> None:
        self._top, self._reserve = top, reserve
        self.possible = self.is_by_host = self.has_linked_source = False
        self.source_changes = 1
        self.unsent: set[Node] = set()
        self._folders = {top.inode: top}  # of all mounts
        self._further: dict[Node, set[_Place]] = {}  # the hard links besides `Node.name`
        self._written: dict[Node, None] = {}  # and the new ones, in order
        self._named: dict[_Place, None] = {}  # the names that existing nodes have got
        self._files: list[Node] = []
        self._starts = [0]  # of each file in the concatenated content, and then its end
        self._copies: dict[Node, bytes] = {}

    @property
    def is_empty(self) -> bool:
        """Whether the tree is unmodified, so that `take` is cheap and yields nothing."""
        return not (self.possible or self._written or self._named)

    def note_name(self, folder: Node, name: str, node: Node, *, is_new: bool) -> None:
        """Record that a node has got a name."""
        if node.name:
            self._further.setdefault(node, set()).add((folder.inode, name))
        else:
            node.folder_inode, node.name = folder.inode, name
        is_link = node.kind == abi.FILETYPE_SYMBOLIC_LINK
        if name.endswith(".py") or is_link or (node.is_folder and not is_new):
            self.source_changes += 1
            self.has_linked_source |= is_link and name.endswith(".py")
        if node.is_folder:
            self._folders[node.inode] = node
        if node.space is self._top.space:
            if self.is_by_host:
                return
            if is_new:
                self._written[node] = None
            else:
                self._named[folder.inode, name] = None

    def note_lost_name(self, folder: Node, name: str, node: Node, *, is_moved: bool) -> None:
        """Record that a node has lost a name."""
        self._named.pop(place := (folder.inode, name), None)
        if further := self._further.get(node):
            if place in further:
                further.remove(place)
            else:
                node.folder_inode, node.name = further.pop()
            if not further:
                del self._further[node]
            elif sys.getsizeof(further) > 256 + 160 * len(further):  # its spare capacity is not charged
                self._further[node] = {*further}
        else:
            node.name = ""
            if not is_moved:
                self._written.pop(node, None)
                if self._folders.get(node.inode) is node:
                    del self._folders[node.inode]

    def renumber(self, node: Node, inode: int) -> None:
        """Give a mount or a removed node another inode. The entries of a folder know it only by that."""
        old, node.inode = node.inode, inode
        if not node.is_folder:
            return
        for name, each in node.content.items():
            further = self._further.get(each, set())
            if (old, name) in further:
                further.remove((old, name))
                further.add((inode, name))
            elif each.space.writable and (each.folder_inode, each.name) == (old, name):  # others are shared
                each.folder_inode = inode

    def is_at_or_below(self, folder: Node, outer: Node) -> bool:
        """Return whether a folder is another, or is inside it. Raises `FileError` if it lies too deep."""
        current: Node | None = folder
        for _ in range(MAX_DEPTH + 1):
            if current is None or current is outer or not current.name:
                return current is outer
            current = self._folders.get(current.folder_inode)
        raise FileError(abi.ENAMETOOLONG)

    def note_write(self, node: Node) -> None:
        """Record a change of a file's content."""
        if node.name.endswith(".py") or node.names > 1:
            self.source_changes += 1
        if self.is_by_host:
            self.mark_unchanged(node)
        elif node.name and node.space is self._top.space:
            self._written[node] = None

    def mark_unchanged(self, node: Node) -> None:
        """Leave a file out of the next result, unless it changes."""
        self._written.pop(node, None)
        self._named.pop((node.folder_inode, node.name), None)

    def mark_all_unchanged(self) -> None:
        """Like `mark_unchanged`, for all files."""
        self._written, self._named, self.possible = {}, {}, False

    def clear(self) -> None:
        """Drop all references to nodes, because the tree is freed."""
        self.mark_all_unchanged()
        self._folders, self._further = {}, {}

    def take(self, *, with_content: bool = True) -> Iterator[tuple[str, int]]:
        """Yield the path and size of each file written since the last call. Raises `FileError`.

        Without `with_content`, each file counts as empty.
        """
        self.mark_sent(self.size)
        entries = self._changed_entries()
        self.mark_all_unchanged()
        # A path that is too long raises, because a restored one would end each later interpreter too.
        for path, node in walk("", self._top, only=entries):
            if node.kind == abi.FILETYPE_REGULAR:
                size = len(node.content) if with_content else 0
                if size:
                    self.unsent.add(node)
                    self._files.append(node)
                    self._starts.append(self.size + size)
                yield path, size

    def _changed_entries(self) -> dict[Node, dict[str, Node]]:
        """Return the entries by folder that have changed or moved, and those of the folders above them."""
        entries: dict[Node, dict[str, Node]] = {}
        for node in self._written:
            for place in ((node.folder_inode, node.name), *self._further.get(node, ())):
                self._add_entry(entries, *place)
        moved = [self._add_entry(entries, *place) for place in self._named]
        while moved:
            if (node := moved.pop()).is_folder and entries.get(node) is not node.content:
                entries[node] = node.content
                moved += [each for each in node.content.values() if each.space is node.space]
        return entries

    def _add_entry(self, entries: dict[Node, dict[str, Node]], folder_inode: int, name: str) -> Node:
        folder = self._folders[folder_inode]
        node: Node = folder.content[name]
        while True:
            is_reached = folder in entries or folder is self._top
            entries.setdefault(folder, {})[name] = folder.content[name]
            if is_reached:
                return node
            folder, name = self._folders[folder.folder_inode], folder.name

    @property
    def size(self) -> int:
        """The size of the concatenated content."""
        return self._starts[-1]

    def preserve(self, node: Node) -> None:
        """Copy a file of `unsent`. Raises `FileError` if the copy exceeds the memory limit."""
        if not self._reserve(len(node.content)):
            raise FileError(abi.ENOSPC)
        self.unsent.remove(node)
        self._copies[node] = bytes(node.content)

    def read(self, start: int) -> bytes:
        """Return a chunk of the concatenated content of the files that `take` has listed."""
        parts, at, end = [], bisect_right(self._starts, start) - 1, start + MAX_TRANSFER_BYTES
        while at < len(self._files) and (first := self._starts[at]) < end:
            node = self._files[at]
            parts.append(copy_range(self._copies.get(node, node.content), max(0, start - first), end - first))
            at += 1
        return b"".join(parts)

    def mark_sent(self, end: int) -> None:
        """Record that the content has been sent up to an offset, and release it if that is its end."""
        if self._files and end >= self.size:
            self._reserve(-sum(map(len, self._copies.values())))
            self.unsent, self._files, self._starts, self._copies = set(), [], [0], {}
