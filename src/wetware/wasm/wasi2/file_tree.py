"""A process's in-memory file system, with the same interface as the files on disk (`file_store.py`).

Invariants:

1. Each part of the tree belongs to a `StorageSpace`, which has a write permission and a size limit. Read-only
   parts are shared between processes.
2. Everything that a process writes counts as its memory: the content, and `ENTRY_BYTES` per name. A write
   beyond the limit fails as on a full disk.
3. Other spaces are mounted, so files cannot be renamed or linked across them. A mount point can be opened but
   is not listed, so a program that lists its folders finds only its own files.
4. As on Unix, an unlinked file keeps its content while it is open.
"""

from __future__ import annotations

import contextlib
import posixpath
import stat
import time
from typing import TYPE_CHECKING, Any, Final

from wetware.wasm.buffers import copy_range
from wetware.wasm.component.bytes_as_text import bytes_of, text_of
from wetware.wasm.wasi import abi
from wetware.wasm.wasi.listing import DIRENT_HEADER
from wetware.wasm.wasi2.file_nodes import Node, OpenFile, SavedFile, StorageSpace
from wetware.wasm.wasi2.file_types import (
    DEFAULT_UMASK,
    FILETYPE_FIFO,
    MAX_TRANSFER_BYTES,
    UNLOCKED,
    WRITE_LOCK,
    FileError,
)
from wetware.wasm.wasi2.pipes import Pipes
from wetware.wasm.wasi2.tree_paths import check_move, current_path, resolve, walk

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from wetware.wasm.wasi2.file_types import Stat

__all__ = ["FileTree", "SavedFile"]

ENTRY_BYTES: Final = 512
"""The memory charged for each directory entry, in addition to the file's content."""
MAX_OPEN_FILES: Final = 1024
"""The maximum number of descriptors that a process can have open in its tree."""
MAX_NAME_BYTES: Final = 255

_ROOT_FD: Final = 3
_CREATE, _DIRECTORY, _EXCLUSIVE, _TRUNCATE = 1, 2, 4, 8
_ATIM, _ATIM_NOW, _MTIM, _MTIM_NOW = 1, 2, 4, 8

_UNLINKED_PREFIX: Final = "tmp/.open-"
"""The path prefix in snapshots for files that are open but unlinked."""


class FileTree:
    """The in-memory file tree of one process.

    Args:
        space: The `StorageSpace` (size limit and write permission) of the root folder.
        reserve: Charges bytes to the process's memory, or releases them if negative. Returns False if
            refused.

    Attributes:
        roots: The preopened descriptors.
        places: The path of each root, and whether it is writable.
        umask: The permission bits that are cleared on new files.
        pipes: The state of the process's pipes.
    """

    __slots__ = (
        *("_changes", "_inodes", "_next", "_open", "_reported_versions", "_reserve", "_top"),
        *("pipes", "places", "roots", "umask"),
    )

    def __init__(self, space: StorageSpace, reserve: Callable[[int], bool]) -> None:
        self.roots = range(_ROOT_FD, _ROOT_FD + 1)
        self.places = [("/", space.writable)]
        self.umask = DEFAULT_UMASK
        self.pipes = Pipes(reserve)
        self._reserve = reserve
        self._inodes = 1
        self._next = _ROOT_FD + 1
        self._changes = 0
        self._reported_versions: dict[str, tuple[int, int]] = {}
        self._top = Node(space, 1, abi.FILETYPE_DIRECTORY, {}, time.time_ns())
        self._open = {_ROOT_FD: OpenFile(self._top, [])}

    # --- the whole tree
    def new_folder(self, space: StorageSpace) -> Node:
        """Create an empty folder that belongs to the given `StorageSpace`, to be passed to `mount`."""
        self._inodes += 1
        return Node(space, self._inodes, abi.FILETYPE_DIRECTORY, {}, time.time_ns())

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
        if node.space.writable:
            self.roots = range(_ROOT_FD, self.open(_ROOT_FD, 0, path, 0, read=True, write=False) + 1)
            self.places.append((f"/{path}", True))

    def add_initial_file(self, path: str, content: bytes) -> None:
        """Write a file and any missing parents, without marking it as changed. Raises `FileError`."""
        self._put_entry_at_path(path, time.time_ns(), content)

    def take_changed_files(self) -> dict[str, bytes]:
        """Return the root mount's files that the process has written since the last call, by path."""
        if not self._changes:
            return {}
        self._changes = 0
        before, self._reported_versions = self._reported_versions, {}
        found = {}
        for path, node in walk("", self._top):
            if node.kind == abi.FILETYPE_REGULAR:
                self._reported_versions[path] = state = node.inode, node.version
                if before.get(path) != state:
                    found[path] = bytes(node.content)
        return found

    def saved_files(self) -> list[SavedFile]:
        """Return the writable files and folders, parents first, in the form that `restore` takes."""
        found: list[SavedFile] = []
        for number, (place, writable) in zip(self.roots, self.places, strict=True):
            top = f"{place.strip('/')}/".lstrip("/")
            if writable:
                found += [node.to_saved_file(path) for path, node in walk(top, self._open[number].node)]
        nameless = {each.node.inode: each.node for each in self._open.values() if not each.node.names}
        files = [node for node in nameless.values() if not node.is_folder]
        return found + [node.to_saved_file(f"{_UNLINKED_PREFIX}{node.inode}") for node in files]

    def restore(self, saved: Sequence[SavedFile]) -> None:
        """Recreate the files from `saved`, without marking them as changed. Raises `FileError`."""
        # Hard links share an inode. Earlier versions restored them as copies, which may differ by now.
        paths: dict[tuple[int, object], str] = {}
        for each in saved:
            first = paths.setdefault((each.inode, each.content), each.path)
            with contextlib.suppress(FileError):  # a forged snapshot gets a separate file
                if first != each.path and each.content is not None:
                    self.link(_ROOT_FD, 0, first, _ROOT_FD, each.path)
                    continue
            self._put_entry_at_path(each.path, each.modified, each.content)
        for each in saved:  # set the times again: adding files changed those of the folders
            node = self._existing_node(_ROOT_FD, each.path, 0)
            if not node.space.writable:  # a forged path must not change what all processes share
                continue
            node.inode, node.modified = each.inode, each.modified
            self._reported_versions[each.path] = node.inode, node.version
            self._inodes = max(self._inodes, each.inode)
            if each.mode is not None:
                node.mode = stat.S_IMODE(each.mode)
                if stat.S_ISFIFO(each.mode) and node.kind == abi.FILETYPE_REGULAR:
                    node.kind = FILETYPE_FIFO

    def storage_space_containing(self, path: str) -> StorageSpace:
        """Return the `StorageSpace` (mounted part of the tree) that contains a path. Raises `FileError`."""
        return self._existing_node(_ROOT_FD, path, 1).space

    def path_of(self, descriptor: int) -> str:
        """Return the path of an open file, or "" if the file is not in this tree.

        The path has the same form as the paths that `saved_files` returns.
        """
        opened = self._open[descriptor]
        path = current_path(opened)
        if path is None:
            return "" if opened.node.names else f"{_UNLINKED_PREFIX}{opened.node.inode}"
        return path

    def _put_entry_at_path(self, path: str, modified: int, content: bytes | str | None) -> None:
        *folders, name = [part for part in path.split("/") if part not in ("", ".")] or [".."]
        if ".." in (*folders, name):
            raise FileError(abi.EINVAL)
        above = self._top
        for each in folders:
            above = above.content.get(each) or self._add(above, each, abi.FILETYPE_DIRECTORY, {})
            if not above.is_folder:
                raise FileError(abi.ENOTDIR)
        node = above.content.get(name)
        if content is None:
            node = node or self._add(above, name, abi.FILETYPE_DIRECTORY, {})
        elif isinstance(content, str):
            node = self._add(above, name, abi.FILETYPE_SYMBOLIC_LINK, content)
        else:
            if node is None:
                node = self._add(above, name, abi.FILETYPE_REGULAR, bytearray())
            elif node.kind != abi.FILETYPE_REGULAR:
                raise FileError(abi.EISDIR)
            _check_writable(node)
            self._resize(node, len(content))
            node.content[:] = content
            self._reported_versions["/".join((*folders, name))] = node.inode, node.version
        if node.space.writable:  # all processes share the other nodes
            node.modified = modified

    # --- space
    def _charge_storage(self, space: StorageSpace, content: int, entries: int = 0) -> None:
        """Charge bytes of content and a number of entries to the process. Negative values release them.

        Raises `FileError` if the size limit of the `StorageSpace` or the process's memory limit would be
        exceeded.
        """
        if content > 0 and space.size is not None and space.used + content > space.size:
            raise FileError(abi.ENOSPC)
        if not self._reserve(content + entries * ENTRY_BYTES):
            raise FileError(abi.ENOSPC)
        space.used += content

    def _add(self, above: Node, name: str, kind: int, content: Any) -> Node:
        _check_writable(above)
        if len(name.encode(errors="replace")) > MAX_NAME_BYTES:
            raise FileError(abi.ENAMETOOLONG)
        self._charge_storage(above.space, 0, 1)
        self._inodes += 1
        node = above.content[name] = Node(above.space, self._inodes, kind, content, time.time_ns())
        if kind != abi.FILETYPE_SYMBOLIC_LINK:
            node.mode = (0o777 if node.is_folder else 0o666) & ~self.umask
        above.touch()
        self._changes += 1
        return node

    def _remove(self, above: Node, name: str) -> None:
        """Unlink a name. A file without other links is freed once it is closed."""
        node = above.content.pop(name)
        node.names -= 1
        self._charge_storage(above.space, 0, -1)
        self._free_if_unused(node)
        above.touch()
        self._changes += 1

    def _free_if_unused(self, node: Node) -> None:
        """Free the content of a file that is unlinked and not open."""
        if not node.names and not node.users and node.kind in (abi.FILETYPE_REGULAR, FILETYPE_FIFO):
            self._charge_storage(node.space, -len(node.content))
            node.content = bytearray()

    def _resize(self, node: Node, size: int) -> None:
        content: bytearray = node.content
        more = size - len(content)
        self._charge_storage(node.space, more)
        if more > 0:
            content.extend(bytes(more))
        else:
            del content[size:]
        node.touch()
        self._changes += 1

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
        if flags & _CREATE and path.endswith("/") and self._find_entry(directory, path)[1]:
            raise FileError(abi.EISDIR)  # or "backup/" would become a file
        exclusive = flags & _CREATE and flags & _EXCLUSIVE  # it must not create the target of a link
        above, name, node = self._find(directory, path, follow=bool(lookup) and not exclusive)
        created = node is None
        if node is None:
            if not flags & _CREATE:
                raise FileError(abi.ENOENT)
            if flags & _DIRECTORY:
                raise FileError(abi.EINVAL)
            node = self._add(above[-1], name, abi.FILETYPE_REGULAR, bytearray())
        elif exclusive:
            raise FileError(abi.EEXIST)
        if node.kind == abi.FILETYPE_SYMBOLIC_LINK:
            raise FileError(abi.ELOOP)
        if flags & _DIRECTORY and not node.is_folder:
            raise FileError(abi.ENOTDIR)
        if write or flags & _TRUNCATE:
            if node.is_folder:
                raise FileError(abi.EISDIR)
            if node.kind == abi.FILETYPE_REGULAR:
                _check_writable(node)
                if flags & _TRUNCATE:
                    self._resize(node, 0)
        return self._allocate_descriptor(OpenFile(node, above, reads=read, writes=write, created=created))

    def open_pipe(self, read_end: int | None = None) -> int:
        """Create a pipe and return its read end. Given `read_end`, open that pipe's write end instead."""
        self._check_free_descriptor()
        if read_end is not None:
            if (node := self._open[read_end].node).kind != FILETYPE_FIFO:
                raise FileError(abi.EINVAL)
            return self._allocate_descriptor(OpenFile(node, [], reads=False, writes=True))
        self._inodes += 1
        node = Node(StorageSpace(), self._inodes, FILETYPE_FIFO, bytearray(), time.time_ns())
        node.names = 0
        return self._allocate_descriptor(OpenFile(node, []))

    def _check_free_descriptor(self) -> None:
        if len(self._open) > MAX_OPEN_FILES:
            raise FileError(abi.EMFILE)

    def _allocate_descriptor(self, opened: OpenFile) -> int:
        number = self._next
        self._next += 1
        self._open[number] = opened
        if opened.node.space.writable:  # a read-only node is shared by processes, and never freed
            opened.node.users += 1
        self.pipes.count(opened, 1)
        return number

    def get_open_file(self, descriptor: int) -> OpenFile:
        """Return the state of an open file."""
        return self._open[descriptor]

    def close(self, descriptor: int) -> None:
        if descriptor not in self.roots:
            opened = self._open.pop(descriptor)
            self.pipes.count(opened, -1)
            if (node := opened.node).space.writable:
                node.users -= 1
                self._free_if_unused(node)

    def stat(self, descriptor: int) -> Stat:
        return self._open[descriptor].node.stat()

    def stat_at(self, directory: int, lookup: int, path: str) -> Stat:
        return self._existing_node(directory, path, lookup).stat()

    def stat_for_identity(self, descriptor: int, lookup: int = 0, path: str | None = None) -> Stat:
        """Return a file's metadata, like `stat` or, with a path, `stat_at`."""
        return self.stat(descriptor) if path is None else self.stat_at(descriptor, lookup, path)

    # --- content
    def _accessible_file_node(self, descriptor: int, *, writes: bool = False) -> Node:
        found = self._open[descriptor]
        if found.node.is_folder:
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
        if node.kind == abi.FILETYPE_CHARACTER_DEVICE:
            return len(content)
        kept, end = node.content, offset + len(content)
        if offset > len(kept):
            self._resize(node, offset)
        self._charge_storage(node.space, max(0, end - len(kept)))
        kept[offset:end] = content
        node.touch()
        self._changes += 1
        return len(content)

    def read_text(self, descriptor: int, length: int, offset: int) -> bytes:
        """Like `read`, but return the bytes encoded as text."""
        return text_of(self.read(descriptor, length, offset))

    def write_text(self, descriptor: int, text: bytes, offset: int) -> int:
        """Like `write`, for bytes encoded as text."""
        return self.write(descriptor, bytes_of(text), offset)

    def append(self, descriptor: int, content: bytes, *, as_text: bool) -> int:
        """Like `write` or `write_text`, but at the file's end."""
        return (self.write_text if as_text else self.write)(
            descriptor, content, self._open[descriptor].node.size
        )

    def set_size(self, descriptor: int, size: int) -> None:
        node = self._accessible_file_node(descriptor, writes=True)
        if node.kind == abi.FILETYPE_REGULAR:
            self._resize(node, size)

    def sync(self, descriptor: int, *, data_only: bool) -> None:
        """Do nothing: there is no disk."""

    def set_times(self, descriptor: int, accessed: int, modified: int, flags: int) -> None:
        self._set_times(self._open[descriptor].node, accessed, modified, flags)

    def set_times_at(
        self, directory: int, lookup: int, path: str, accessed: int, modified: int, flags: int
    ) -> None:
        self._set_times(self._existing_node(directory, path, lookup), accessed, modified, flags)

    def _set_times(self, node: Node, accessed: int, modified: int, flags: int) -> None:
        _check_writable(node)
        node.changed = now = time.time_ns()
        if flags & (_ATIM | _ATIM_NOW):
            node.accessed = now if flags & _ATIM_NOW else accessed
        if flags & (_MTIM | _MTIM_NOW):
            node.modified = now if flags & _MTIM_NOW else modified

    # --- modes and locks
    def set_mode(self, descriptor: int, mode: int, path: str | None = None) -> None:
        """Change the permission bits of an open file, or of the file at `path` below an open folder."""
        node = self._open[descriptor].node if path is None else self._existing_node(descriptor, path, 1)
        _check_writable(node)
        node.mode, node.changed = mode, time.time_ns()

    def set_creation_mode(self, descriptor: int, mode: int, path: str | None = None) -> None:
        """Set the mode of a file that `open` has just created. With `path`, set that of a new directory."""
        if path is not None or self._open[descriptor].created:
            self.set_mode(descriptor, mode & ~self.umask, path)

    def lock_file(self, descriptor: int, kind: int) -> None:
        """Take or release a lock like `flock`, without waiting."""
        opened = self._open[descriptor]
        opened.lock = UNLOCKED  # as on Linux, a failed conversion loses the old lock
        held = {each.lock for each in self._open.values() if each.node is opened.node} - {UNLOCKED}
        if kind != UNLOCKED and held and WRITE_LOCK in (kind, *held):
            raise FileError(abi.EAGAIN)
        opened.lock = kind

    def lock_range(self, descriptor: int, kind: int, start: int, length: int) -> None:
        """Do nothing: range locks exclude only other processes, and those cannot see this tree."""

    def conflicting_lock(self, _descriptor: int, _kind: int, _start: int, _length: int) -> int:
        """Return `UNLOCKED`; see `lock_range`."""
        return UNLOCKED

    # --- folders
    def entries(self, descriptor: int, _cookie: int) -> tuple[bytes, bool]:
        """Return a folder's entries (`listing.py`), omitting mount points, and an always-true end flag."""
        folder = self._open[descriptor].node
        if not folder.is_folder:
            raise FileError(abi.ENOTDIR)
        out = []
        for number, (name, node) in enumerate(folder.content.items(), 1):
            if node.space is folder.space:
                encoded = name.encode(errors="replace")
                out.append(DIRENT_HEADER.pack(number, node.inode, len(encoded), node.kind) + encoded)
        return b"".join(out), True

    def create_or_remove(self, name: str, directory: int, path: str) -> None:
        """Perform `path_create_directory`, `path_remove_directory` or `path_unlink_file`."""
        above, last, node = self._find_entry(directory, path)
        if name == "path_create_directory":
            if node is not None:
                raise FileError(abi.EEXIST)
            self._add(above[-1], last, abi.FILETYPE_DIRECTORY, {})
            return
        if node is None:
            raise FileError(abi.ENOENT)
        if name == "path_unlink_file":
            if node.is_folder or path.endswith("/"):
                raise FileError(abi.EISDIR if node.is_folder else abi.ENOTDIR)
        elif not node.is_folder:
            raise FileError(abi.ENOTDIR)
        elif node.content:
            raise FileError(abi.ENOTEMPTY)
        if not last or above[-1].space is not node.space:
            raise FileError(abi.EBUSY)
        _check_writable(node)
        self._remove(above[-1], last)

    def rename(self, directory: int, path: str, other: int, new: str) -> None:
        above, name, node = self._find_entry(directory, path)
        there, last, replaced = self._find_entry(other, new)
        if node is None:
            raise FileError(abi.ENOENT)
        if not name or not last:
            raise FileError(abi.EBUSY)
        if "/" in (path[-1:], new[-1:]) and not node.is_folder:
            raise FileError(abi.ENOTDIR)
        if node is replaced:
            return
        if node.space is not there[-1].space or node.space is not above[-1].space:
            raise FileError(abi.EXDEV)
        _check_writable(node)
        check_move(node, above, replaced, there)
        if replaced is not None:
            self._remove(there[-1], last)
        del above[-1].content[name]
        there[-1].content[last] = node
        above[-1].touch()
        there[-1].touch()
        self._changes += 1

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
        _check_writable(node)
        self._charge_storage(node.space, 0, 1)
        above[-1].content[name] = node
        node.names += 1
        above[-1].touch()
        self._changes += 1

    def symlink(self, target: str, directory: int, path: str) -> None:
        above, name = self._resolve_new_link(directory, path)
        self._add(above[-1], name, abi.FILETYPE_SYMBOLIC_LINK, target)

    def _resolve_new_link(self, directory: int, path: str) -> tuple[list[Node], str]:
        """Resolve the path of a link that is to be created, and return its parent folders and its name."""
        above, name, node = self._find_entry(directory, path)
        if node is not None or path.endswith("/"):
            raise FileError(abi.ENOENT if node is None else abi.EEXIST)
        return above, name

    def release(self) -> None:
        """Free the files, because the process has ended."""
        self._open.clear()
        self._top.content = {}


def _check_writable(node: Node) -> None:
    if not node.space.writable:
        raise FileError(abi.EROFS)
