"""Adds, removes and resizes the nodes of an in-memory file tree (`file_tree.py`), and charges for them.

Invariants:

1. Every entry that a process or a saved session adds goes through `link`, which bounds its name and its
   target, and the depth of a new one.
2. An entry costs `ENTRY_BYTES`, plus a long name and a link's target. Content is charged once per node.
3. Files leave some of a sandbox's memory free, or `rm` could not start once they have filled it.
4. A save of format 14 can have an input and its copy in the working directory, which may not fit twice. They
   are twins: two nodes that share their content and its charge, until either changes.
"""

from __future__ import annotations

import time
from collections import Counter
from typing import TYPE_CHECKING, Final

from wetware.wasm.common import abi
from wetware.wasm.common.buffers import CHUNK_BYTES, Chunks
from wetware.wasm.files.changed_files import ChangedFiles
from wetware.wasm.files.file_nodes import Node, StorageSpace
from wetware.wasm.files.file_types import DEFAULT_UMASK, FILETYPE_FIFO, MAX_PATH_BYTES, FileError
from wetware.wasm.files.limit_reports import report_limit
from wetware.wasm.files.tree_paths import MAX_DEPTH

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from wetware.wasm.files.tree_changes import TreeJournal

__all__ = ["ENTRY_BYTES", "TreeStorage", "check_writable", "copy_of"]

ENTRY_BYTES: Final = 512
"""The memory charged for each directory entry, including `_INCLUDED_TEXT_BYTES` of its name and target."""
_INCLUDED_TEXT_BYTES: Final = 64
MAX_NAME_BYTES: Final = 255
_MAX_SAVED_TARGET_BYTES: Final = 4 << 16
"""The size of the longest target that earlier releases could save."""


def check_writable(node: Node) -> None:
    """Raise `FileError` if a node is read-only."""
    if not node.space.writable:
        raise FileError(abi.EROFS)


def _target_of(node: Node) -> str:
    return node.content if node.kind == abi.FILETYPE_SYMBOLIC_LINK else ""


def _entry_bytes(name: str, node: Node) -> int:
    text = name + _target_of(node)
    if len(text) <= _INCLUDED_TEXT_BYTES // 4:
        return ENTRY_BYTES
    size = len(text) if text.isascii() else 4 * len(text)  # one character can widen all others
    return ENTRY_BYTES + max(0, size - _INCLUDED_TEXT_BYTES)


def copy_of(content: Chunks | bytearray) -> Chunks | bytearray:
    """Return a copy of a file's content."""
    if isinstance(content, bytearray):
        return content.copy()
    copy = Chunks()
    for at in range(0, len(content), CHUNK_BYTES):
        copy.write(at, content.read(at, at + CHUNK_BYTES))
    return copy


def _fits(space: StorageSpace, more: int) -> bool:
    return more <= 0 or space.size is None or space.used + more <= space.size


class TreeStorage:
    """The nodes of one process's tree. The arguments are those of `FileTree`.

    Attributes:
        top: The root folder.
        inodes: The highest inode number in use.
        changed: The files that the process has written.
        has_room: Given the files' bytes and their growth, returns whether that keeps invariant 3.
        journal: The changes since the files were last saved or restored; None before that.
    """

    __slots__ = ("_charged", "_reserve", "_twins", "changed", "has_room", "inodes", "journal", "top")

    def __init__(self, space: StorageSpace, reserve: Callable[[int], bool]) -> None:
        self._reserve = reserve
        self.inodes = self._charged = 0
        self.has_room: Callable[[int, int], bool] | None = None
        self.journal: TreeJournal | None = None
        self._twins: dict[Node, tuple[Node, Node]] = {}  # with the node's own folder
        self.top = self.new_node(space, abi.FILETYPE_DIRECTORY)
        self.top.names = 1
        self.changed = ChangedFiles(self.top, reserve)

    def new_node(self, space: StorageSpace, kind: int, target: str = "") -> Node:
        """Create an empty node, or a symbolic link to `target`, that has no name yet."""
        self.inodes += 1
        content: object = (
            target
            if kind == abi.FILETYPE_SYMBOLIC_LINK
            else {}
            if kind == abi.FILETYPE_DIRECTORY
            else bytearray()
        )
        node = Node(space, self.inodes, kind, content, time.time_ns())
        node.names = 0
        return node

    def charge(self, size: int) -> None:
        """Charge bytes to the process's memory, or release them if negative. Raises `FileError`."""
        if size and not self._reserve(size):
            raise FileError(abi.ENOSPC)
        self._charged += size

    def _grow(self, size: int) -> None:
        if size > 0 and self.has_room is not None and not self.has_room(self._charged, size):
            report_limit("memory")
            raise FileError(abi.ENOSPC)
        self.charge(size)

    # --- twins (invariant 4)
    def share(self, original: Node, copy: Node, folders: tuple[Node, Node]) -> None:
        """Give an empty file the content of another, given the folders of both."""
        if copy.space is not original.space:  # only the memory is shared
            copy.space.used += len(original.content)
        copy.content = original.content
        copy.original = original
        original.has_copy = True
        self._twins |= {original: (copy, folders[0]), copy: (original, folders[1])}

    def forget_twins(self) -> None:
        """Drop all references to twins, because the tree is freed."""
        self._twins.clear()

    def _separate(self, node: Node) -> None:
        """Give a file its own content if it has a twin. Raises `FileError`."""
        if node in self._twins:
            size = len(node.content)
            if self._twins[node][0].space is node.space and not _fits(node.space, size):
                raise FileError(abi.ENOSPC)
            self._grow(size)
            self._unshare(node)
            node.space.used += size
            node.content = copy_of(node.content)

    def _give_up_content(self, node: Node) -> None:
        """Empty a file if it has a twin, which needs no space. Raises `FileError`."""
        if node in self._twins:
            if node in self.changed.unsent:
                self.changed.preserve(node)
            self._unshare(node)
            node.content = bytearray()

    def _unshare(self, node: Node) -> None:
        """Leave the shared content and its charge to the twin. The caller gives `node` other content."""
        original = node.original or node
        copy = self._twins.pop(original)[0]
        folder = self._twins.pop(copy)[1]
        copy.original = None
        original.has_copy = False
        if copy.space is not original.space:
            node.space.used -= len(node.content)
        if self.journal is not None:
            self.journal.edit(original)
            self.journal.add(copy)
            self.journal.relink(folder, copy.name)

    # --- entries
    def create(self, above: list[Node], name: str, kind: int, umask: int = DEFAULT_UMASK) -> Node:
        """Add an empty file or folder, like `link`."""
        node = self.new_node(above[-1].space, kind)
        node.mode = (0o777 if node.is_folder else 0o666) & ~umask
        self.link(above, name, node)
        return node

    def link(
        self,
        above: list[Node],
        name: str,
        node: Node,
        *,
        moved: tuple[Node, str] | None = None,
        saved: bool = False,
    ) -> None:
        """Add or replace an entry. If this raises `FileError`, nothing has changed.

        Args:
            above: The folders from the root to the one that gets the entry.
            name: The entry's name.
            node: The node that it refers to.
            moved: For a rename, the folder and the name that the node leaves.
            saved: Whether the entry comes from a saved session.
        """
        check_writable(folder := above[-1])
        if not folder.names:  # it was removed while it was open
            raise FileError(abi.ENOENT)
        if (
            len(name.encode(errors="replace")) > MAX_NAME_BYTES
            or len(_target_of(node).encode(errors="replace"))
            > (_MAX_SAVED_TARGET_BYTES if saved else MAX_PATH_BYTES)
            or len(above) > MAX_DEPTH
        ):
            raise FileError(abi.ENAMETOOLONG)
        if name in folder.content and folder.content[name].space is not folder.space:  # a mount point
            raise FileError(abi.EBUSY)
        if not moved:  # a hard link
            self._separate(node)
        # Charging only the difference lets a process rename files when its memory is full.
        growth = _entry_bytes(name, node) - (_entry_bytes(moved[1], node) if moved else 0)
        self._grow(growth)
        if name in folder.content:
            try:
                self.unlink(folder, name)
            except FileError:  # an open twin does not fit twice
                self.charge(-growth)
                raise
        if node in self._twins:
            self._twins[node] = self._twins[node][0], folder
        if moved:
            self._pop(*moved, is_moved=True)
        if self.journal is not None:
            self.journal.rename(folder, name, removed=False)
            if not moved and not node.names:
                self.journal.add(node)
        self.changed.note_name(folder, name, node, is_new=not moved and not node.names)
        folder.content[name] = node
        node.names += 1
        self._touch(folder)

    def unlink(self, folder: Node, name: str) -> None:
        """Remove an entry. A file without other names is freed once it is closed. Raises `FileError`."""
        if (node := folder.content[name]).users:
            self._separate(node)
        self._give_up_content(node)
        self._pop(folder, name)
        if self.journal is not None and not node.names:
            self.journal.drop(node)
        self.charge(-_entry_bytes(name, node))
        self.free_if_unused(node)

    def _pop(self, folder: Node, name: str, *, is_moved: bool = False) -> None:
        node: Node = folder.content.pop(name)
        node.names -= 1
        self.changed.note_lost_name(folder, name, node, is_moved=is_moved)
        if self.journal is not None:
            self.journal.rename(folder, name, removed=True)
        folder.trim()
        self._touch(folder)

    def _touch(self, node: Node) -> None:
        node.modified = node.changed = time.time_ns()
        self.changed.possible = True

    def touch_status(self, node: Node) -> None:
        """Record a change of a node's mode or times. Raises `FileError`."""
        check_writable(node)
        self._separate(node)
        node.changed = time.time_ns()
        if self.journal is not None:
            self.journal.edit(node)

    def empty(self, top: Node) -> None:
        """Remove everything below a folder, except mounts."""
        pending = [top]
        while pending:
            for name, node in list((folder := pending.pop()).content.items()):
                if node.space is folder.space:
                    self.unlink(folder, name)
                    pending += [node] * node.is_folder

    # --- content
    def free_if_unused(self, node: Node) -> None:
        """Free the content of a file that is unlinked and not open."""
        if not node.names and not node.users and node.kind in (abi.FILETYPE_REGULAR, FILETYPE_FIFO):
            node.space.used -= len(node.content)
            self.charge(-len(node.content))
            if node in self.changed.unsent:  # the copy fits, because as much has just been released
                self.changed.preserve(node)
            node.content = bytearray()

    def prepare_write(self, node: Node, more: int, start: int, end: int) -> None:
        """Account for a change of a range, which makes a file `more` bytes longer. Raises `FileError`."""
        space = node.space
        if self._twins:
            self._separate(node)
        if more > 0 and not _fits(space, more):
            if space is self.top.space:
                report_limit("files")
            raise FileError(abi.ENOSPC)
        if node in self.changed.unsent:
            self.changed.preserve(node)
        if more:
            self._grow(more)
            space.used += more
        if self.journal is not None:
            self.journal.edit(node, start, end)
        self.changed.note_write(node)
        self._touch(node)

    def replace_contents(self, contents: Mapping[Node, Chunks | bytearray]) -> None:
        """Give all files their new content, or raise `FileError`: `EFBIG` if a space is too small."""
        growth = Counter[StorageSpace]()
        for node, content in contents.items():
            if node in self._twins and (self._twins[node][0] not in contents or node.has_copy):
                growth[node.space] += len(node.content)  # the twin keeps the old content
            growth[node.space] += len(content) - len(node.content)
            if node in self.changed.unsent:
                self.changed.preserve(node)
        if not all(_fits(space, more) for space, more in growth.items()):
            raise FileError(abi.EFBIG)
        self._grow(growth.total())
        for node, content in contents.items():
            self._give_up_content(node)
            node.space.used += len(content) - len(node.content)
            self.prepare_write(node, 0, 0, len(content))
            node.content = content

    def resize(self, node: Node, size: int) -> None:
        """Truncate a file, or extend it with zeros. Raises `FileError`."""
        if not size:
            self._give_up_content(node)
        self.prepare_write(node, size - len(node.content), min(size, len(node.content)), size)
        node.resize(size)
