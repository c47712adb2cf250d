"""A sandbox's in-memory file system, with the same interface as the files on disk (`file_store.py`).

Invariants:

1. Each part of the tree belongs to a `StorageSpace`, which has a write permission and a size limit. Read-only
   parts are shared between processes.
2. Everything that is written counts as the root process's memory (`tree_storage.py`). A write beyond the
   limit fails as on a full disk.
3. Other spaces are mounted, so files cannot be renamed or linked across them. A mount point can be opened but
   is not listed, so a program that lists its folders finds only its own files.
4. As on Unix, an unlinked file keeps its content while it is open.
5. A standard folder such as `/mnt/data` is ordinary, but its parent is neither listed nor saved while unused.
6. The folders above granted directories cannot be removed or moved, and are not listed while empty.
7. Subprocesses share the tree and its open files, so every caller holds `lock`.
"""

from __future__ import annotations

import contextlib
import posixpath
import stat
import threading
from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.wasm.common import abi
from wetware.wasm.common.buffers import copy_range
from wetware.wasm.files.file_nodes import Node, OpenFile, SavedFile, StorageSpace
from wetware.wasm.files.file_types import (
    CREATE,
    DIRECTORY,
    EXCLUSIVE,
    FILETYPE_FIFO,
    IN_MEMORY_DEVICE,
    MAX_TRANSFER_BYTES,
    OWN_INPUTS_PATH,
    TRUNCATE,
    FileError,
    FileUser,
)
from wetware.wasm.files.listing import DIRENT_HEADER
from wetware.wasm.files.pipes import Pipes
from wetware.wasm.files.saved_files import (
    ROOT,
    TMP,
    UNLINKED,
    UNLINKED_PREFIX,
    SavedEntry,
    SavedFiles,
    is_valid_name,
)
from wetware.wasm.files.tree_changes import (
    KINDS,
    MARK_MASK,
    MAX_NUMBER,
    TWIN_MARKS,
    Change,
    FilesBuilder,
    TreeJournal,
)
from wetware.wasm.files.tree_locks import TreeLocks
from wetware.wasm.files.tree_paths import PathFinder, check_move, resolve, walk
from wetware.wasm.files.tree_storage import ENTRY_BYTES, TreeStorage, check_writable

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Sequence

    from wetware.wasm.common.buffers import Chunks
    from wetware.wasm.files.file_types import Stat

__all__ = ["FileTree", "InitialFile", "RefusedFileError", "SavedFile"]

MAX_OPEN_FILES: Final = 1024
"""The maximum number of open files in a tree."""
_FREE_ANCESTORS: Final = 8

_ROOT_FD: Final = 3
_ATIM, _ATIM_NOW, _MTIM, _MTIM_NOW = 1, 2, 4, 8


class InitialFile(NamedTuple):
    """One of a request's files. With `is_data`, it replaces nothing and must never be found as code."""

    path: str
    content: Chunks | bytearray
    is_data: bool = False


class _RestoredInput(NamedTuple):
    """One name of a saved file that has a mark of `tree_changes.py`."""

    depth: int
    node: Node
    folder: Node


class RefusedFileError(FileError):
    """The `InitialFile` at `path` cannot be written."""

    def __init__(self, errno: int, path: str) -> None:
        super().__init__(errno)
        self.path = path


class FileTree(TreeLocks):
    """The in-memory file tree of a process and its subprocesses.

    Args:
        space: The `StorageSpace` (size limit and write permission) of the root folder.
        reserve: Charges bytes to the process's memory, or releases them if negative. Returns False if
            refused.

    Attributes:
        device: The `Stat.device` of its files.
        roots: The preopened descriptors.
        places: The path of each root, and whether it is writable.
        user: The process for which files are opened and created.
        pipes: The state of the process's pipes.
        changed: The root mount's files that the process has written.
    """

    __slots__ = (
        *("_next", "_storage", "_top", "changed", "has_data_files", "lock", "pipes", "places"),
        *("_above_grants", "_grants", "_mount_folders", "_saved", "_standard", "roots", "user"),
    )
    device = IN_MEMORY_DEVICE

    def __init__(self, space: StorageSpace, reserve: Callable[[int], bool]) -> None:
        super().__init__(reserve)
        self.roots = range(_ROOT_FD, _ROOT_FD + 1)
        self.places = [("/", space.writable)]
        self.user, self.lock = FileUser(), threading.RLock()
        self.pipes = Pipes(reserve)
        self._storage = TreeStorage(space, reserve)
        self._top, self.changed = self._storage.top, self._storage.changed
        self._next = _ROOT_FD + 1
        self.has_data_files = False
        self._standard: dict[str, Node | None] = {}  # with its parent, if that was made for it
        self._grants: Sequence[str] = ()
        self._above_grants: dict[Node, None] = {}  # each folder comes after its parent
        self._mount_folders: list[Node] = []
        self._saved: FilesBuilder | None = None
        self._open[_ROOT_FD] = OpenFile(self._top, [])

    # --- the whole tree
    @property
    def limited_bytes(self) -> int:
        """The size of the files that count towards the limit `files`."""
        return self._top.space.used if self._top.space.writable else 0

    def limit_growth(self, has_room: Callable[[int, int], bool]) -> None:
        """Set `TreeStorage.has_room`."""
        self._storage.has_room = has_room

    def new_folder(self, space: StorageSpace) -> Node:
        """Create an empty folder that belongs to the given `StorageSpace`, to be passed to `mount`."""
        folder = self._storage.new_node(space, abi.FILETYPE_DIRECTORY)
        folder.names = 1
        self._mount_folders.append(folder)
        return folder

    def mount(self, path: str, node: Node) -> None:
        """Mount a node at a path, creating missing parent folders in the node's `StorageSpace`."""
        *folders, name = posixpath.normpath(f"/{path}").strip("/").split("/")
        above = self._top
        for each in folders:
            found = above.content.get(each)
            if found is None or not found.space.writable:  # other processes may share it, so use a copy
                old, found = found, self.new_folder(node.space)
                found.modified = found.accessed = found.changed = node.modified
                if old is not None and old.is_folder:
                    found.space, found.content = old.space, dict(old.content)
                above.content[each] = found
            above = found
        above.content[name] = node
        if node.space.writable and not node.space.is_cache:
            self.roots = range(_ROOT_FD, self.open(_ROOT_FD, 0, path, 0, read=True, write=False) + 1)
            self.places.append((f"/{path}", True))

    def add_standard_folder(self, path: str) -> None:
        """Create a folder that programs expect, and its parent, which is in the root of a mount."""
        possible, self._standard[path] = self.changed.possible, None
        with contextlib.suppress(FileError):  # the memory is full, or a file has one of the names
            existing = self._storage.inodes
            above, name = self._make_parents(path)
            self._get_or_create(above, name, abi.FILETYPE_DIRECTORY)
            self._standard[path] = above[-1] if above[-1].inode > existing else None
        self.changed.possible = possible

    def add_folders_above(self, grants: Iterable[str]) -> None:
        """Create the folders above the paths of granted directories, now and after each `restore`."""
        possible = self.changed.possible
        self._grants = [*grants]
        self._above_grants = {}
        for path in self._grants:
            with contextlib.suppress(FileError):  # see invariant 5 of `mounts.py`
                self._above_grants |= dict.fromkeys(self._make_parents(path)[0][1:])
        self.changed.possible = possible

    def _unlisted_folders(self) -> set[Node]:
        """Return the folders that exist only for invariants 5 and 6."""
        unlisted = {nodes[0] for *_, nodes in self._unused_folders() if nodes}
        for folder in reversed(self._above_grants):
            is_mounted = not folder.name  # such as `/tmp`
            if not is_mounted and all(each in unlisted for each in folder.content.values()):
                unlisted.add(folder)
        return unlisted

    def _unused_folders(self) -> Iterator[tuple[Node, str, tuple[Node, ...]]]:
        """Yield the entry of each standard folder's parent, with both nodes if they are as they were made."""
        for path, outer in self._standard.items():
            *mount, name, last = path.split("/")
            if (top := self._top.content.get(mount[0]) if mount else self._top) is not None:
                is_intact = outer is not None and top.content.get(name) is outer and len(outer.content) == 1
                inner = outer.content.get(last) if outer is not None and is_intact else None
                yield (
                    top,
                    name,
                    (outer, inner) if outer and inner and inner.is_folder and not inner.content else (),
                )

    def add_initial_files(self, files: Sequence[InitialFile]) -> None:
        """Write files and any missing parents, without marking them as changed.

        If this raises `RefusedFileError`, no file has changed.
        """
        existing, paths = self._storage.inodes, list[str]()
        contents: dict[Node, Chunks | bytearray] = {}
        try:
            for path, content, is_data in files:
                paths.append(path)
                contents[self._file_to_replace(path, is_data=is_data)] = content
            self._storage.replace_contents(contents)
        except FileError as error:
            for path in reversed(paths):
                self._remove_new_entries(path, existing)
            raise RefusedFileError(error.number, paths[-1]) from None
        for node in contents:
            self.changed.mark_unchanged(node)

    def node_at(self, path: str) -> Node | None:
        """Return the writable node at a normalized, absolute path, without following any link."""
        node: Node | None = self._top
        for name in path.split("/")[1:]:
            node = node.content.get(name) if node is not None and node.is_folder else None
        return node if node is not None and node.name and node.space.writable else None

    def discard(self, path: str) -> None:
        """Remove what `node_at` finds, with its content."""
        if (node := self.node_at(path)) is None or node in self._above_grants:
            return
        if node.is_folder:
            self._storage.empty(node)
        above, name = self._make_parents(path)
        self._storage.unlink(above[-1], name)

    def move(self, path: str, new: str) -> None:
        """Rename by absolute paths, and create the missing parents. Raises `FileError`."""
        self._make_parents(new)
        self.rename(_ROOT_FD, path, _ROOT_FD, new)

    def _file_to_replace(self, path: str, *, is_data: bool) -> Node:
        existing = self._storage.inodes
        above, name = self._make_parents(path)
        if is_data and name in above[-1].content:
            raise FileError(abi.EEXIST)
        file = self._get_or_create(above, name, abi.FILETYPE_REGULAR)
        if file.kind != abi.FILETYPE_REGULAR:
            raise FileError(abi.EISDIR)
        check_writable(file)
        for node in (*above, file) if is_data else ():
            # Also new folders: even an empty one can be imported, as a namespace package.
            if node.space.writable and node.inode > existing:
                node.data_only = self.has_data_files = True
        return file

    def _remove_new_entries(self, path: str, existing: int) -> None:
        """Remove the file and the empty folders on a path whose inode numbers are above `existing`."""
        entries, folder = [], self._top
        for name in (part for part in path.split("/") if part not in ("", ".")):
            if not folder.is_folder or (node := folder.content.get(name)) is None:
                break
            entries.append((folder, name, node))
            folder = node
        for folder, name, node in reversed(entries):
            if node.space.writable and node.inode > existing and not node.content:
                self._storage.unlink(folder, name)

    def is_data_only(self, descriptor: int) -> bool:
        """Return whether `InitialFile.is_data` marks an open file, or an open folder and everything in it."""
        node = self._open[descriptor].node
        return node.data_only and (not node.is_folder or all(each.data_only for _, each in walk("", node)))

    def _tops(self) -> dict[Node, int]:
        tops = {self._top: ROOT}
        if (tmp := self._top.content.get("tmp")) is not None and tmp.space is not self._top.space:
            tops[tmp] = TMP
        return {node: number for node, number in tops.items() if node.space.writable}

    def take_changes(self, *, snapshot: bool = False) -> Iterator[Change]:
        """Yield the changes since the last call or `restore`, and with `snapshot` those of open files."""
        if (journal := self._storage.journal) is None:
            journal = self._storage.journal = TreeJournal(self._tops())
            journal.add_all()
        for folder, name, nodes in self._unused_folders():
            is_open = any(each.users for each in nodes)  # a resumed process knows it by its inode
            journal.hide(folder, name, () if is_open else nodes)
        yield from journal.take()
        if snapshot:
            yield from journal.open_files(dict.fromkeys(each.node for each in self._open.values()))

    def saved_files(self, *, snapshot: bool = False) -> SavedFiles:
        """Return the writable files and folders, for `restore`. This uses up `take_changes`."""
        saved = self._saved = self._saved or FilesBuilder()
        for change in self.take_changes(snapshot=snapshot):
            saved.apply(*change)
        files, saved.snapshot = saved.snapshot or saved.files, None
        return files

    def restore(self, saved: SavedFiles, entries: Iterable[SavedEntry] | None = None) -> None:
        """Replace all files, without marking them as changed. Raises `FileError`.

        `entries` takes the place of `saved.walk()`.
        """
        storage, tops = self._storage, self._tops()
        storage.journal, journal = None, TreeJournal(tops)
        for top in tops:
            storage.empty(top)
        nodes, times = {number: top for top, number in tops.items()}, {}
        depths = {ROOT: 0, TMP: 1, UNLINKED: 1}
        inputs: dict[int, list[_RestoredInput]] = {}
        marked: set[Node] = set()
        for entry in saved.walk() if entries is None else entries:
            folder = nodes.get(TMP if entry.folder == UNLINKED else entry.folder)
            if folder is None:
                raise FileError(abi.EROFS)
            mounted = folder.content.get(entry.name)
            if mounted is not None and mounted.is_folder and stat.S_ISDIR(entry.mode):
                nodes[entry.inode] = mounted  # all processes may share it, so it stays as it is
                continue
            depth = depths[entry.inode] = depths.get(entry.folder, 0) + 1
            mark = entry.mode & MARK_MASK if stat.S_ISREG(entry.mode) else 0
            if entry.folder == UNLINKED and (mounted in marked or entry.inode in inputs):
                raise FileError(abi.EINVAL)  # a forged save: an input would lose its name, or get another
            if len(inputs.get(entry.inode, ())) == 2:  # format 13 has added a hard link
                node = self._restore_entry(folder, entry, nodes[entry.inode])
            elif mark in TWIN_MARKS:  # each name gets its own node, and the first the content
                names = inputs.setdefault(entry.inode, [])
                node = self._restore_entry(folder, entry._replace(mode=entry.mode & ~MARK_MASK), None)
                names.append(_RestoredInput(depth, node, folder))
                nodes.setdefault(entry.inode, node)
                marked.add(node)
            else:
                node = nodes[entry.inode] = self._restore_entry(folder, entry, nodes.get(entry.inode))
            times[node] = entry.modified
            if entry.folder == UNLINKED:  # it has a name until the interpreter has reopened it
                journal.rename(folder, entry.name, removed=False)
                journal.add(node)
            elif node.kind == FILETYPE_FIFO:  # its bytes belong only to this snapshot
                journal.edit(node)
        for node, modified in times.items():  # only now, because adding files changes the times of folders
            node.modified = modified
        storage.inodes = max([storage.inodes, *nodes])
        storage.inodes += bool(inputs)  # the highest may be that of a copy
        for inode, names in inputs.items():
            if len(names) == 1:  # without its mark, or a new hard link would look like its twin
                journal.edit(names[0].node)
            else:
                self._restore_input(names, is_next_inode_free=inode + 1 not in nodes)
        # A restored file may have the number of a node that stays: another release has other mounts.
        restored = {node.inode for node in times}
        renumbered = [folder for folder in self._mount_folders if folder.inode in restored]
        renumbered += [opened.node for opened in self._open.values() if not opened.node.names]
        for node in renumbered:
            storage.inodes += 1
            self.changed.renumber(node, storage.inodes)
        if unreachable := saved.nodes.keys() - nodes.keys() - {UNLINKED}:  # nothing would ever remove them
            saved = saved.branch().followed_by(
                {inode: each for inode, each in saved.nodes.items() if inode not in unreachable}
            )
        storage.journal, self._saved = journal, FilesBuilder(saved)
        self.changed.mark_all_unchanged()
        for path in self._standard:
            self.add_standard_folder(path)
        self.add_folders_above(self._grants)

    def _restore_input(self, names: list[_RestoredInput], *, is_next_inode_free: bool) -> None:
        """Make the nodes for the names of a marked file share their content again. Raises `FileError`."""
        first = names[0]
        if first.node.names > 1:  # all names are hard links, as they were for the release that saved them
            second = names[1]
            self._storage.link([second.folder], second.node.name, first.node, saved=True)
            return
        original, copy = sorted(names, key=lambda each: each.depth)
        if copy is first:
            original.node.content, copy.node.content = copy.node.content, original.node.content
            copy.node.space.used -= original.node.size
            original.node.space.used += original.node.size
        if is_next_inode_free:  # as before the save: SQLite cannot write to a file whose inode has changed
            copy.node.inode += 1
        else:  # format 13 has used it
            copy.node.inode = self._storage.inodes = self._storage.inodes + 1
        self._storage.share(original.node, copy.node, (original.folder, copy.folder))

    def _restore_entry(self, folder: Node, entry: SavedEntry, node: Node | None) -> Node:
        """Add an entry. `node` is given if it is a further name of a file."""
        kind = KINDS.get(stat.S_IFMT(entry.mode))
        if kind is None or not is_valid_name(entry.name) or entry.inode > MAX_NUMBER:
            raise FileError(abi.EINVAL)
        check_writable(folder)  # `link` checks too late: the content would count in a space that all share
        if node is None:
            node = self._storage.new_node(folder.space, kind)
            node.inode, node.mode = entry.inode, stat.S_IMODE(entry.mode)
            if kind == abi.FILETYPE_SYMBOLIC_LINK:
                node.content = b"".join(entry.chunks).decode(errors="surrogateescape")
            elif not node.is_folder:
                for chunk in entry.chunks:
                    self._storage.prepare_write(node, len(chunk), 0, 0)
                    if kind == FILETYPE_FIFO:
                        node.content += chunk
                    else:
                        node.write(len(node.content), chunk)
        elif node.space is not folder.space:
            raise FileError(abi.EXDEV)
        self._storage.link([folder], entry.name, node, saved=True)
        return node

    def storage_space_containing(self, path: str) -> StorageSpace:
        """Return the `StorageSpace` (mounted part of the tree) that contains a path. Raises `FileError`."""
        return self._existing_node(_ROOT_FD, path, 1).space

    def paths_of(self, *descriptors: int) -> Iterator[str]:
        """Yield the path of each open file as in `saved_files`, or "" if the file is not in this tree."""
        finder = PathFinder(self._top)
        for descriptor in descriptors:
            opened = self._open[descriptor]
            yield finder.path_of(opened) if opened.node.names else f"tmp/{UNLINKED_PREFIX}{opened.node.inode}"

    def _make_parents(self, path: str) -> tuple[list[Node], str]:
        """Create the missing folders above a path. Return all folders above it, and its last component."""
        *folders, name = [part for part in path.split("/") if part not in ("", ".")] or [".."]
        if ".." in (*folders, name):
            raise FileError(abi.EINVAL)
        above = [self._top]
        for each in folders:
            above.append(
                above[-1].content.get(each)
                or self._storage.create(above, each, abi.FILETYPE_DIRECTORY, self.user.umask)
            )
            if not above[-1].is_folder:
                raise FileError(abi.ENOTDIR)
        return above, name

    def _get_or_create(self, above: list[Node], name: str, kind: int) -> Node:
        """Return an entry, which is created with this kind if it is missing."""
        return above[-1].content.get(name) or self._storage.create(above, name, kind, self.user.umask)

    # --- names
    def _find(self, at: int, path: str, *, follow: bool) -> tuple[list[Node], str, Node | None]:
        return resolve(self._open[at], path, follow=follow)

    def _find_entry(self, at: int, path: str) -> tuple[list[Node], str, Node | None]:
        """Like `_find`, but never follow a final link. Otherwise `rmdir("link/")` would remove its target."""
        return self._find(at, path.rstrip("/"), follow=False)

    def _existing_node(self, at: int, path: str, lookup: int) -> Node:
        node = self._find(at, path, follow=bool(lookup))[2]
        if node is None:
            raise FileError(abi.ENOENT)
        return node

    # --- descriptors
    def open(self, directory: int, lookup: int, path: str, flags: int, *, read: bool, write: bool) -> int:
        """Open a file or folder by its path below an open folder; the flags are WASI's `oflags`."""
        self._check_free_descriptor()
        if flags & CREATE and path.endswith("/") and self._find_entry(directory, path)[1]:
            raise FileError(abi.EISDIR)  # or "backup/" would become a file
        exclusive = flags & CREATE and flags & EXCLUSIVE  # it must not create the target of a link
        above, name, node = self._find(directory, path, follow=bool(lookup) and not exclusive)
        created = node is None
        if node is None:
            if not flags & CREATE:
                raise FileError(abi.ENOENT)
            if flags & DIRECTORY:
                raise FileError(abi.EINVAL)
            node = self._storage.create(above, name, abi.FILETYPE_REGULAR, self.user.umask)
        elif exclusive:
            raise FileError(abi.EEXIST)
        if node.kind == abi.FILETYPE_SYMBOLIC_LINK:
            raise FileError(abi.ELOOP)
        if flags & DIRECTORY and not node.is_folder:
            raise FileError(abi.ENOTDIR)
        if write or flags & TRUNCATE:
            if node.is_folder:
                raise FileError(abi.EISDIR)
            if node.kind == abi.FILETYPE_REGULAR:
                check_writable(node)
                if flags & TRUNCATE and not created:
                    self._storage.resize(node, 0)
        opened = OpenFile(node, above, reads=read, writes=write, created=created)
        # A resumed session reopens its unnamed pipes by path, and their other end may be closed for good.
        opened.awaits_peer = node.kind == FILETYPE_FIFO and not name.startswith(UNLINKED_PREFIX)
        return self.add_open_file(opened)

    def count_open_files(self) -> int:
        return len(self._open)

    def open_pipe(self, read_end: int | None = None, *, watched: bool = True) -> int:
        """Create a pipe and return its read end. Given `read_end`, open that pipe's write end instead."""
        if read_end is not None:
            if (node := self._open[read_end].node).kind != FILETYPE_FIFO:
                raise FileError(abi.EINVAL)
            return self.add_open_file(OpenFile(node, [], reads=False, writes=True))
        self._check_free_descriptor()
        node = self._storage.new_node(StorageSpace(), FILETYPE_FIFO)
        if not watched:
            self.pipes.unwatched.add(node)
        return self.add_open_file(OpenFile(node, []))

    def _check_free_descriptor(self) -> None:
        if len(self._open) > MAX_OPEN_FILES:
            raise FileError(abi.EMFILE)

    def add_open_file(self, opened: OpenFile) -> int:
        """Return a new descriptor for an open file."""
        self._check_free_descriptor()
        if len(opened.above) > _FREE_ANCESTORS:
            self._storage.charge(_ancestor_bytes(opened))
        number = self._next
        self._next += 1
        self._open[number], opened.user = opened, self.user
        if opened.node.space.writable:  # a read-only node is shared by processes, and never freed
            opened.node.users += 1
        if opened.node.kind == FILETYPE_FIFO:
            self.pipes.count(opened, 1)
        return number

    def get_open_file(self, descriptor: int) -> OpenFile:
        """Return the state of an open file."""
        return self._open[descriptor]

    def close(self, descriptor: int) -> None:
        if descriptor not in self.roots and (opened := self._open.pop(descriptor, None)):
            node = opened.node
            if self._ranges:
                self._unlock_ranges(opened)
            if len(opened.above) > _FREE_ANCESTORS:
                self._storage.charge(-_ancestor_bytes(opened))
            if node.kind == FILETYPE_FIFO:
                self.pipes.count(opened, -1)
            if node.space.writable:
                node.users -= 1
                if not node.names:
                    self._storage.free_if_unused(node)

    def stat(self, descriptor: int) -> Stat:
        return self._open[descriptor].node.stat()

    def stat_at(self, directory: int, lookup: int, path: str) -> Stat:
        return self._existing_node(directory, path, lookup).stat()

    # --- content
    def _accessible_file_node(self, descriptor: int, *, writes: bool = False) -> Node:
        found = self._open[descriptor]
        if found.node.kind == abi.FILETYPE_DIRECTORY:
            raise FileError(abi.EISDIR)
        if found.node.kind == FILETYPE_FIFO:  # it has only streams
            raise FileError(abi.ESPIPE)
        if not (found.writes if writes else found.reads):
            raise FileError(abi.EBADF)
        return found.node

    def read(self, descriptor: int, length: int, offset: int) -> bytes:
        """Read at most `length` bytes at an offset. Return b"" at EOF."""
        node = self._accessible_file_node(descriptor)
        length = min(length, MAX_TRANSFER_BYTES)
        if node.kind == abi.FILETYPE_CHARACTER_DEVICE:
            content: bytes = node.content(length)
            return content
        return copy_range(node.decoded_content(), offset, offset + length)

    def write(self, descriptor: int, content: bytes, offset: int) -> int:
        """Write all of the content at an offset, and return its length."""
        node = self._accessible_file_node(descriptor, writes=True)
        if node.kind == abi.FILETYPE_CHARACTER_DEVICE or not content:
            return len(content)
        size = len(node.content)
        end = offset + len(content)
        if offset > size:
            self._storage.resize(node, end)  # in one step, or a refused write would leave the gap behind
            size = end
        self._storage.prepare_write(node, end - size if end > size else 0, offset, end)
        node.write(offset, content)
        return len(content)

    def append(self, descriptor: int, content: bytes) -> int:
        """Like `write`, but at the file's end."""
        return self.write(descriptor, content, self._open[descriptor].node.size)

    def set_size(self, descriptor: int, size: int) -> None:
        node = self._accessible_file_node(descriptor, writes=True)
        if node.kind == abi.FILETYPE_REGULAR:
            self._storage.resize(node, size)

    def sync(self, descriptor: int, *, data_only: bool) -> None:
        """Do nothing: there is no disk."""

    def sync_writes(self, descriptor: int) -> None:
        """Do nothing: there is no disk."""

    def set_times(self, descriptor: int, accessed: int, modified: int, flags: int) -> None:
        self._set_times(self._open[descriptor].node, accessed, modified, flags)

    def set_times_at(
        self, directory: int, lookup: int, path: str, accessed: int, modified: int, flags: int
    ) -> None:
        self._set_times(self._existing_node(directory, path, lookup), accessed, modified, flags)

    def _set_times(self, node: Node, accessed: int, modified: int, flags: int) -> None:
        self._storage.touch_status(node)
        now = node.changed
        if flags & (_ATIM | _ATIM_NOW):
            node.accessed = now if flags & _ATIM_NOW else accessed
        if flags & (_MTIM | _MTIM_NOW):
            node.modified = now if flags & _MTIM_NOW else modified

    # --- modes
    def set_mode(self, descriptor: int, mode: int, path: str | None = None) -> None:
        """Change the permission bits of an open file, or of the file at `path` below an open folder."""
        node = self._open[descriptor].node if path is None else self._existing_node(descriptor, path, 1)
        self._storage.touch_status(node)
        node.mode = mode

    def set_creation_mode(self, descriptor: int, mode: int, path: str | None = None) -> None:
        """Set the mode of a file that `open` has just created. With `path`, set that of a new directory."""
        if path is not None or self._open[descriptor].created:
            self.set_mode(descriptor, mode & ~self.user.umask, path)

    # --- folders
    def entries(self, descriptor: int, cookie: int) -> tuple[bytes, bool]:
        """Return all entries (`listing.py`) but mount points, numbered after `cookie`, and the end flag."""
        folder = self._open[descriptor].node
        if not folder.is_folder:
            raise FileError(abi.ENOTDIR)
        out = []
        hidden = {*self._unlisted_folders(), self.node_at(OWN_INPUTS_PATH)}
        for number, (name, node) in enumerate(folder.content.items(), cookie + 1):
            if node.space is folder.space and node not in hidden:
                encoded = name.encode(errors="replace")
                out.append(DIRENT_HEADER.pack(number, node.inode, len(encoded), node.kind) + encoded)
        return b"".join(out), True

    def create_or_remove(self, name: str, directory: int, path: str) -> None:
        """Perform `path_create_directory`, `path_remove_directory` or `path_unlink_file`."""
        above, last, node = self._find_entry(directory, path)
        if name == "path_create_directory":
            if node is None:
                self._storage.create(above, last, abi.FILETYPE_DIRECTORY, self.user.umask)
                return
            # Programs that create `/mnt/data` or a grant's parent themselves do not expect it to exist.
            for standard, outer in self._standard.items():
                is_inner = outer is not None and outer.content.get(standard.rpartition("/")[2]) is node
                if is_inner and node.is_folder and not node.content:
                    self._standard[standard] = None
                    return
            is_unused = any(node in nodes for *_, nodes in self._unused_folders())
            if not (is_unused or node in self._unlisted_folders()):
                raise FileError(abi.EEXIST)
            return
        if node is None:
            raise FileError(abi.ENOENT)
        if name == "path_unlink_file":
            if node.is_folder or path.endswith("/"):
                raise FileError(abi.EISDIR if node.is_folder else abi.ENOTDIR)
        elif not node.is_folder:
            raise FileError(abi.ENOTDIR)
        elif node.content or node in self._above_grants:
            raise FileError(abi.ENOTEMPTY)
        if not last or above[-1].space is not node.space:
            raise FileError(abi.EBUSY)
        check_writable(node)
        self._storage.unlink(above[-1], last)

    def rename(self, directory: int, path: str, other: int, new: str) -> None:
        above, name, node = self._find_entry(directory, path)
        there, last, replaced = self._find_entry(other, new)
        if node is None:
            raise FileError(abi.ENOENT)
        if not name or not last or node in self._above_grants or replaced in self._above_grants:
            raise FileError(abi.EBUSY)
        if "/" in (path[-1:], new[-1:]) and not node.is_folder:
            raise FileError(abi.ENOTDIR)
        if node is replaced:
            return
        if node.space is not there[-1].space or node.space is not above[-1].space:
            raise FileError(abi.EXDEV)
        check_writable(node)
        if node.is_folder and self.changed.is_at_or_below(there[-1], node):
            raise FileError(abi.EINVAL)
        check_move(node, above, replaced)
        self._storage.link(there, last, node, moved=(above[-1], name))

    def read_link(self, directory: int, path: str) -> str:
        node = self._existing_node(directory, path, 0)
        if node.kind != abi.FILETYPE_SYMBOLIC_LINK:
            raise FileError(abi.EINVAL)
        target: str = node.content
        return target

    def link(self, directory: int, lookup: int, path: str, other: int, new: str) -> None:
        node = self._existing_node(directory, path, lookup)
        above, name = self._resolve_new_link(other, new)
        if node.is_folder:
            raise FileError(abi.EPERM)
        if node.space is not above[-1].space:
            raise FileError(abi.EXDEV)
        self._storage.link(above, name, node)

    def symlink(self, target: str, directory: int, path: str) -> None:
        above, name = self._resolve_new_link(directory, path)
        self._storage.link(
            above, name, self._storage.new_node(above[-1].space, abi.FILETYPE_SYMBOLIC_LINK, target)
        )

    def make_named_pipe(self, directory: int, path: str, mode: int) -> None:
        above, name = self._resolve_new_link(directory, path)
        self._storage.create(above, name, FILETYPE_FIFO).mode = mode & ~self.user.umask

    def _resolve_new_link(self, directory: int, path: str) -> tuple[list[Node], str]:
        """Return the parent folders and the name of a new link."""
        above, name, node = self._find_entry(directory, path)
        if node is not None or path.endswith("/"):
            raise FileError(abi.ENOENT if node is None else abi.EEXIST)
        return above, name

    def release(self, *, keep: bool = False) -> None:
        """Close the files, and free them unless they are kept, because the process has ended."""
        self._open.clear()
        self._ranges.clear()
        self.pipes.release()
        self._storage.has_room = None
        if not keep:
            self.free_files()

    def free_files(self) -> None:
        """Free the files of a process that has ended."""
        self._top.content, self._standard, self._saved, self._storage.journal = {}, {}, None, None
        self._above_grants = {}
        self._storage.forget_twins()
        self.changed.clear()


def _ancestor_bytes(opened: OpenFile) -> int:
    """Return the charge for the folders that an open file keeps alive, even after they are removed."""
    return (len(opened.above) - _FREE_ANCESTORS) * ENTRY_BYTES
