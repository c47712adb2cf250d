"""Adds, removes and resizes the nodes of an in-memory file tree (`file_tree.py`), and charges for them.

Invariants:

1. Every entry that a process or a saved session adds goes through `link`, which bounds its name and its
   target, and the depth of a new one.
2. An entry costs `ENTRY_BYTES`, plus a long name and a link's target. Content is charged once per node.
3. Files leave some of a sandbox's memory free, or `rm` could not start once they have filled it.
4. An input and its copy in the working directory are two nodes with one name each. They share their content,
   its charge, their mode and their times. `separate` ends that before either changes.
5. If one of them is removed while both are spare, and the other is not open, that is a leftover until it is
   opened. The program probably meant to free the space, so leftovers are removed when space is needed.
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
    from collections.abc import Callable, Iterator, Mapping

    from wetware.wasm.files.tree_changes import TreeJournal

__all__ = ["ENTRY_BYTES", "TreeStorage", "check_writable", "copy_of", "unchanged_copies"]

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


def unchanged_copies(top: Node, source: Node | None = None) -> list[Node]:
    """Return the files at or below a node if all are spare, closed copies: of those in `source`, if given."""
    found: list[Node] = []
    pending: list[Iterator[tuple[Node, Node | None]]] = [iter([(top, source)])]
    while pending:
        node, original = next(pending[-1], (None, None))
        if node is None:
            pending.pop()
        elif node.is_folder and node.content and node.space is top.space:
            inner = original.content if original is not None and original.is_folder else {}
            pending.append(zip(node.content.values(), map(inner.get, node.content), strict=True))
        elif node.is_spare and node.original and not node.users and (not source or node.original is original):
            found.append(node)
        else:
            return []
    return found


class TreeStorage:
    """The nodes of one process's tree. The arguments are those of `FileTree`.

    Attributes:
        top: The root folder.
        inodes: The highest inode number in use.
        changed: The files that the process has written.
        has_room: Given the files' bytes and their growth, returns whether that keeps invariant 3.
        journal: The changes since the files were last saved or restored; None before that.
    """

    __slots__ = (
        *("_charged", "_copies", "_has_spares", "_input_folders", "_leftovers", "_reserve"),
        *("changed", "has_room", "inodes", "journal", "top"),
    )

    def __init__(self, space: StorageSpace, reserve: Callable[[int], bool]) -> None:
        self._reserve = reserve
        self.inodes = self._charged = 0
        self.has_room: Callable[[int, int], bool] | None = None
        self.journal: TreeJournal | None = None
        self._has_spares = False
        self._copies: dict[Node, Node] = {}  # by original
        self._input_folders: dict[Node, Node] = {}  # the folder of each node that is shared or spare
        self._leftovers: dict[Node, None] = {}  # oldest first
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
        while size > 0 and self._leftovers and not self._can_grow(size):
            self._remove_input(next(iter(self._leftovers)))
        if size > 0 and self.has_room is not None and not self.has_room(self._charged, size):
            report_limit("memory")
            raise FileError(abi.ENOSPC)
        self.charge(size)

    def _can_grow(self, size: int) -> bool:
        if (self.has_room is not None and not self.has_room(self._charged, size)) or not self._reserve(size):
            return False
        self._reserve(-size)
        return True

    def _fits(self, space: StorageSpace, more: int) -> bool:
        """Return whether a space's size allows more content, if necessary without its leftovers."""
        if more <= 0 or space.size is None or space.used + more <= space.size:
            return True
        for node in [each for each in self._leftovers if each.space is space]:
            self._remove_input(node)
            if space.used + more <= space.size:
                return True
        return False

    # --- inputs (invariants 4 and 5)
    def share(self, original: Node, copy: Node, folders: tuple[Node, Node], *, is_spare: bool) -> None:
        """Give an empty file the content of an input, given the folders of both. Raises `FileError`."""
        if copy.space is not original.space:  # only the memory is shared
            if not self._fits(copy.space, len(original.content)):
                raise FileError(abi.EFBIG)
            copy.space.used += len(original.content)
        copy.content = original.content
        copy.mode = original.mode
        copy.modified = original.modified
        copy.original = original
        original.has_copy = True
        original.is_spare = copy.is_spare = is_spare
        self._has_spares |= is_spare
        self._copies[original] = copy
        self._input_folders.update(zip((original, copy), folders, strict=True))
        if self.journal is not None:
            self.journal.edit(original)
            self.journal.drop(copy)
            self.journal.relink(folders[1], copy.name)

    def number_consecutively(self, original: Node, copy: Node, folder: Node) -> None:
        """Give a copy the inode after that of its original in `folder`, before `share`.

        A save has only the original's. SQLite refuses to write to an open file whose inode has changed.
        """
        if copy.inode == original.inode + 1:
            return
        if self.journal is not None:
            for node in copy, original:
                self.journal.drop(node)
                self.journal.add(node)
            self.journal.relink(folder, original.name)
        original.inode = self.inodes + 1
        copy.inode = self.inodes = self.inodes + 2

    def add_leftover(self, node: Node, folder: Node) -> None:
        """Make a file a leftover."""
        node.is_spare = self._has_spares = True
        self._input_folders[node] = folder
        self._leftovers[node] = None
        if self.journal is not None:
            self.journal.edit(node)

    def remove_leftovers(self, kept_bytes: int) -> None:
        """Remove the oldest leftovers, until the others have at most this size."""
        size = sum(len(each.content) for each in self._leftovers)
        for node in [*self._leftovers]:
            if size > kept_bytes:
                size -= len(node.content)
                self._remove_input(node)

    def remove_copy(self, folder: Node, name: str, source: Node) -> None:
        """Remove an entry if it is the unchanged copy of `source`, so that a program can put that there."""
        node = folder.content.get(name)
        if (
            node is not None
            and node.space is folder.space is source.space
            and (copies := unchanged_copies(node, source))
        ):
            for each in copies:
                self.keep(each)  # or its original would become a leftover
            if node.is_folder:
                self.empty(node)
            self.unlink(folder, name)

    def keep(self, node: Node) -> None:
        """Record that the program relies on a file, so that neither it nor its twin is spare."""
        twin = self._twin_of(node)
        for each in (node, twin or node) if node.is_spare else ():
            each.is_spare = False
            if self.journal is not None:
                self.journal.edit(each)
        if twin is None:
            self._leftovers.pop(node, None)
            self._input_folders.pop(node, None)

    def keep_all(self) -> None:
        """Like `keep`, for all files."""
        for node in [*self._input_folders] if self._has_spares else ():
            self.keep(node)
        self._has_spares = False

    def forget_inputs(self) -> None:
        """Drop all references to inputs, because the tree is freed."""
        self._copies.clear()
        self._input_folders.clear()
        self._leftovers.clear()

    def note_open(self, node: Node) -> None:
        """Record that a file was opened, after which it is not a leftover."""
        if node in self._leftovers:
            self.keep(node)

    def separate(self, node: Node, *, may_remove_twin: bool = False) -> None:
        """Give a file its own content, and `keep` it. Raises `FileError`.

        If the content does not fit twice, a spare copy is removed, and with `may_remove_twin` an original.
        """
        if (twin := self._twin_of(node)) is not None:
            size = len(node.content)
            more = size if twin.space is node.space else 0
            if self._fits(node.space, more) and self._can_grow(size):
                self.charge(size)
                self._unshare(node, twin)
                node.space.used += size
                node.content = copy_of(node.content)
            elif twin.is_spare and not twin.users and (node.has_copy or may_remove_twin):
                self._remove_input(twin)
            else:
                raise FileError(abi.ENOSPC)
        self.keep(node)

    def _twin_of(self, node: Node) -> Node | None:
        """Return the other node that has a file's content."""
        return node.original or self._copies.get(node)

    def _unshare(self, node: Node, twin: Node) -> None:
        """Leave the shared content and its charge to `twin`. The caller gives `node` other content."""
        original = node.original or node
        copy = self._copies.pop(original)
        copy.original = None
        original.has_copy = False
        if node.space is not twin.space:
            node.space.used -= len(node.content)
        if self.journal is not None:
            self.journal.edit(original)
            self.journal.add(copy)
            self.journal.relink(self._input_folders[copy], copy.name)
        self.keep(node)
        self.keep(twin)

    def _give_up_content(self, node: Node) -> None:
        """Empty a file if it shares its content, which needs no space. Raises `FileError`."""
        if (twin := self._twin_of(node)) is not None:
            if node in self.changed.unsent:
                self.changed.preserve(node)
            self._unshare(node, twin)
            node.content = bytearray()

    def _prepare_unlink(self, node: Node) -> None:
        """End the sharing of a file that is about to lose its name. Raises `FileError`."""
        twin = self._twin_of(node)
        folder = self._input_folders[twin] if twin is not None and twin.is_spare and not twin.users else None
        if node.users:
            self.separate(node, may_remove_twin=True)
        else:
            self._give_up_content(node)
        self.keep(node)
        if twin is not None and folder is not None and twin.names:
            self.add_leftover(twin, folder)

    def _remove_input(self, node: Node) -> None:
        folder = self._input_folders[node]
        self.keep(node)
        self.unlink(folder, node.name)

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
        if moved and node.is_folder and node.space is self.top.space:
            self.keep_all()  # finding those below it would need a walk
        elif moved:
            self.keep(node)
        elif node in self._input_folders:  # a hard link
            self.separate(node)
        # Charging only the difference lets a process rename files when its memory is full.
        growth = _entry_bytes(name, node) - (_entry_bytes(moved[1], node) if moved else 0)
        self._grow(growth)
        if name in folder.content:
            try:
                self.unlink(folder, name)
            except FileError:  # an open input does not fit twice
                self.charge(-growth)
                raise
        if node in self._input_folders:
            self._input_folders[node] = folder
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
        if folder.content[name] in self._input_folders:
            self._prepare_unlink(folder.content[name])
        node = self._pop(folder, name)
        if self.journal is not None and not node.names:
            self.journal.drop(node)
        self.charge(-_entry_bytes(name, node))
        self.free_if_unused(node)

    def _pop(self, folder: Node, name: str, *, is_moved: bool = False) -> Node:
        node: Node = folder.content.pop(name)
        node.names -= 1
        self.changed.note_lost_name(folder, name, node, is_moved=is_moved)
        if self.journal is not None:
            self.journal.rename(folder, name, removed=True)
        folder.trim()
        self._touch(folder)
        return node

    def _touch(self, node: Node) -> None:
        node.modified = node.changed = time.time_ns()
        self.changed.possible = True

    def touch_status(self, node: Node) -> None:
        """Record a change of a node's mode or times. Raises `FileError`."""
        check_writable(node)
        self.separate(node)
        node.changed = time.time_ns()
        if self.journal is not None:
            self.journal.edit(node)

    def empty(self, top: Node) -> None:
        """Remove everything below a folder, except mounts."""
        pending = [top]
        while pending:
            for name, node in list((folder := pending.pop()).content.items()):
                if node.space is folder.space and node.names:  # it may have gone with its twin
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
        if node in self._input_folders:
            self.separate(node)
        if more > 0 and not self._fits(space, more):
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
        outdated: list[Node] = []  # the spare copies of the old contents
        for node, content in contents.items():
            if (twin := self._twin_of(node)) is None:
                self.keep(node)
            elif node.has_copy and twin.is_spare and not twin.users and twin not in contents:
                outdated.append(twin)
            elif twin not in contents or node.has_copy:
                growth[node.space] += len(node.content)  # the twin keeps the old content
            growth[node.space] += len(content) - len(node.content)
            if node in self.changed.unsent:
                self.changed.preserve(node)
        if not all(self._fits(space, more) for space, more in growth.items()):
            raise FileError(abi.EFBIG)
        self._grow(growth.total())
        for node in outdated:
            self._remove_input(node)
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
