"""Open file descriptions, which descriptors of any number of processes refer to.

Invariants:

1. A description is closed with its last reference. Its position and flags are common to all references.
2. Methods take the sandbox's lock, raise `FileError`, and never wait: they return None, and wake later.
"""

from __future__ import annotations

import contextlib
import stat
from typing import TYPE_CHECKING, Final, Self

from wetware.wasm.common import abi
from wetware.wasm.files.file_tree import FileTree
from wetware.wasm.files.file_types import (
    DIRECTORY,
    FILETYPE_FIFO,
    READ_LOCK,
    WRITE_LOCK,
    FileError,
)
from wetware.wasm.files.listing import DIRENT_HEADER, entries
from wetware.wasm.files.open_files import Cursor, Descriptor
from wetware.wasm.files.pipes import CAPACITY_BYTES

if TYPE_CHECKING:
    from wetware.wasm.files.file_nodes import Node
    from wetware.wasm.files.file_types import Stat
    from wetware.wasm.streams.waker import Waker

__all__ = ["Description", "PipeEnd", "access_flags", "describe"]

_MAX_OFFSET: Final = (1 << 63) - 1
_PLAIN_TYPES: Final = (abi.FILETYPE_REGULAR, abi.FILETYPE_DIRECTORY)
_ACCESS_FLAGS: Final = tuple(map(frozenset[str], ((), ("read",), ("write",), ("read", "write"))))


def access_flags(*, read: bool, write: bool) -> frozenset[str]:
    """Return the flags of a `Descriptor`."""
    return _ACCESS_FLAGS[read + 2 * write]


def describe(descriptor: Descriptor, path: str = "") -> Description:
    """Return a description that takes over one reference to a descriptor. Requires the lock."""
    files = descriptor.files
    if isinstance(files, FileTree) and files.get_open_file(descriptor.number).node.kind == FILETYPE_FIFO:
        return PipeEnd(descriptor, files, path)
    return Description(descriptor, path)


def _checked_offset(offset: int) -> int:
    if not 0 <= offset <= _MAX_OFFSET:
        raise FileError(abi.EINVAL)
    return offset


class Description:
    """An open file, folder or device, in memory or in a granted directory.

    Attributes:
        descriptor: The open file in its store. A component may hold it too.
        path: The absolute path at which it was opened, or "".
        node: Its node, if it is in memory.
        is_plain: Whether it is a folder for which `Mounts.is_plain_folder` holds; None until that is needed.
        syncs_writes: Whether each write waits for the disk.
        close_errno: The error of closing it, such as that of a delayed write, or 0.
    """

    __slots__ = (
        *("_cursor", "_files", "_number", "_references", "append", "blocking", "descriptor", "filetype"),
        *("close_errno", "is_plain", "node", "path", "reads", "syncs_writes", "writes"),
    )

    def __init__(self, descriptor: Descriptor, path: str = "") -> None:
        self.descriptor, self.path = descriptor, path
        self._files, self._number = files, number = descriptor.files, descriptor.number
        self._cursor = descriptor.cursor = descriptor.cursor or Cursor()
        self._references = 1
        self.reads, self.writes = "read" in descriptor.flags, "write" in descriptor.flags
        self.append, self.blocking = False, descriptor.blocking
        self.syncs_writes = False
        self.close_errno = 0
        self.node = None
        self.is_plain: bool | None = None
        if isinstance(files, FileTree):
            self.node = files.get_open_file(number).node
            self.filetype = self.node.kind
        else:
            is_folder = number in files.folders or descriptor.is_root
            self.filetype = abi.FILETYPE_DIRECTORY if is_folder else abi.FILETYPE_REGULAR

    def __enter__(self) -> Self:
        return self

    def __exit__(self, failure: type[BaseException] | None, *_details: object) -> None:
        self.release()
        if self.close_errno and failure is None:
            raise FileError(self.close_errno)

    def retain(self) -> Self:
        """Add a reference."""
        with self._files.lock:
            self._references += 1
        return self

    def release(self) -> None:
        """Drop a reference."""
        with self._files.lock:
            self._references -= 1
            self._released(last=not self._references)

    def _released(self, *, last: bool) -> None:
        if last:
            try:
                self.descriptor.drop()
            except FileError as error:  # the process's other files must still be closed
                self.close_errno = error.number

    # --- content
    def _check_access(self, *, allowed: bool) -> None:
        if not allowed:
            raise FileError(abi.EBADF)
        if self.filetype == abi.FILETYPE_DIRECTORY:
            raise FileError(abi.EISDIR)

    def _check_may_wait(self) -> None:
        if not self.blocking:
            raise FileError(abi.EAGAIN)

    def read(self, _waker: Waker, limit: int, /) -> bytes | None:
        """Read at most `limit` bytes. Return b"" at EOF."""
        if not (self.reads and limit) or self.filetype == abi.FILETYPE_DIRECTORY:
            return self.read_at(limit, 0)
        with self._files.lock:
            content = self._files.read(self._number, limit, _checked_offset(self._cursor.offset))
            self._cursor.offset += len(content)
            return content

    def write(self, _waker: Waker, content: bytes, /) -> int | None:
        """Write some of the bytes, and return their number."""
        with self._files.lock:
            taken = self.write_at(content, self._cursor.offset)
            self._cursor.offset = self.stat().size if self.append and taken else self._cursor.offset + taken
            return taken

    def available(self, _waker: Waker, /) -> int | None:
        """Return a positive number if a read would not wait, or 0 at the end of a pipe."""
        return 1

    def writable(self, _waker: Waker, /) -> bool:
        """Return whether a write would not wait."""
        return True

    def read_at(self, limit: int, offset: int) -> bytes:
        self._check_access(allowed=self.reads)
        if not limit:
            return b""
        with self._files.lock:
            return self._files.read(self._number, limit, _checked_offset(offset))

    def write_at(self, content: bytes, offset: int) -> int:
        """Write like `pwrite`, which on Linux ignores the offset if the file is open for appending."""
        self._check_access(allowed=self.writes)
        if not content:  # it must not extend the file up to the offset
            return 0
        with self._files.lock:
            if self.append:
                return self._files.append(self._number, content)
            return self._files.write(self._number, content, _checked_offset(offset))

    def seek(self, offset: int, whence: int) -> int:
        if self.filetype == FILETYPE_FIFO:
            raise FileError(abi.ESPIPE)
        return self.descriptor.seek(offset, whence)

    def truncate(self, size: int) -> None:
        if not self.writes or self.filetype != abi.FILETYPE_REGULAR:
            raise FileError(abi.EINVAL)
        with self._files.lock:
            self._files.set_size(self._number, _checked_offset(size))

    def entries(self, cookie: int, mount_points: dict[bytes, Stat] | None = None) -> tuple[bytes, bool]:
        """Return a folder's entries from a cookie on (`files/listing.py`), and whether they are the last."""
        if self.filetype != abi.FILETYPE_DIRECTORY:
            raise FileError(abi.ENOTDIR)
        with self._files.lock:
            if not isinstance(self._files, FileTree):
                return self._files.entries(self._number, cookie)
            opened = self._files.get_open_file(self._number)
            parent, pack = opened.above[-1] if opened.above else opened.node, DIRENT_HEADER.pack
            raw = pack(1, opened.node.inode, 1, self.filetype) + b"." + pack(2, parent.inode, 2, parent.kind)
            raw += b".." + self._files.entries(self._number, 2)[0]
            if mount_points:
                own = {raw[begin:end] for _, _, begin, end in entries(raw)}
                numbered = enumerate(mount_points.items(), len(opened.node.content) + 3)
                raw += b"".join(
                    DIRENT_HEADER.pack(number, found.number, len(name), found.filetype) + name
                    for number, (name, found) in numbered
                    if name not in own
                )
        start = cookie and next((end for number, _, _, end in entries(raw) if number == cookie), len(raw))
        return raw[start:], True

    # --- metadata
    def stat(self) -> Stat:
        with self._files.lock:
            return self._files.stat(self._number)

    def stat_entry(self, name: str) -> Stat:
        """Return the metadata of a folder's entry, without resolving the folder's path again."""
        with self._files.lock:
            return self._files.stat_at(self._number, 0, name)

    def stat_plain_entry(self, name: str) -> Stat | None:
        """Like `stat_entry`, for a regular file or a folder. Otherwise return None. Requires the lock."""
        if not isinstance(self._files, FileTree):
            try:
                found = self._files.stat_at(self._number, 0, name)
            except FileError:
                return None
            return found if found.filetype in _PLAIN_TYPES else None
        return None if (node := self._plain_node(name)) is None else node.stat()

    def open_plain_entry(self, name: str, *, folder: bool) -> Description | None:
        """Open a folder or else a regular file for reading, or return None. Requires the lock."""
        files, number = self._files, None
        if not isinstance(files, FileTree):
            with contextlib.suppress(FileError):
                number = files.open(self._number, 0, name, DIRECTORY if folder else 0, read=True, write=False)
        elif (node := self._plain_node(name)) and node.is_folder == folder and node.mode & stat.S_IRUSR:
            number = files.open(self._number, 0, name, 0, read=True, write=False)
        if number is None:
            return None
        new = Description(Descriptor(files, number, _ACCESS_FLAGS[1]), f"{self.path}/{name}")
        new.is_plain = folder
        return new

    def _plain_node(self, name: str) -> Node | None:
        assert self.node is not None
        node: Node | None = self.node.content.get(name) if self.node.mode & stat.S_IXUSR else None
        return node if node is not None and node.kind in _PLAIN_TYPES else None

    def sync(self) -> None:
        with self._files.lock:
            self._files.sync(self._number, data_only=False)

    def sync_writes(self) -> None:
        """Apply `O_SYNC`."""
        with self._files.lock:
            self._files.sync_writes(self._number)
        self.syncs_writes = True

    def set_times(self, accessed: int, modified: int, flags: int) -> None:
        with self._files.lock:
            self._files.set_times(self._number, accessed, modified, flags)

    def chmod(self, mode: int) -> None:
        with self._files.lock:
            self._files.set_mode(self._number, mode & 0o7777)

    def flock(self, kind: int) -> None:
        with self._files.lock:
            self._files.lock_file(self._number, kind)

    def lock_range(self, kind: int, start: int, length: int) -> None:
        self._check_access(allowed={READ_LOCK: self.reads, WRITE_LOCK: self.writes}.get(kind, True))
        with self._files.lock:
            self._files.lock_range(self._number, kind, start, length)

    def conflicting_lock(self, kind: int, start: int, length: int) -> int:
        self._check_access(allowed=True)
        with self._files.lock:
            return self._files.conflicting_lock(self._number, kind, start, length)


class PipeEnd(Description):
    """An end of a pipe. A named pipe can be open for both reading and writing."""

    __slots__ = ("_pipes", "opened")

    def __init__(self, descriptor: Descriptor, tree: FileTree, path: str) -> None:
        super().__init__(descriptor, path)
        self._pipes, self.opened = tree.pipes, tree.get_open_file(descriptor.number)

    def _released(self, *, last: bool) -> None:
        self._pipes.prune(self.opened.node)
        super()._released(last=last)

    def read(self, waker: Waker, limit: int, /) -> bytes | None:
        self._check_access(allowed=self.reads)
        with self._files.lock:
            if not limit or self._pipes.is_ready(waker, self.opened, writes=False):
                return self._pipes.take(self.opened.node, limit)
        self._check_may_wait()
        return None

    def write(self, waker: Waker, content: bytes, /) -> int | None:
        self._check_access(allowed=self.writes)
        if not content:
            return 0
        with self._files.lock:
            if not self._pipes.is_connected(self.opened):
                raise FileError(abi.EPIPE)
            if self._pipes.is_ready(waker, self.opened, writes=True):
                content = content[: CAPACITY_BYTES - len(self.opened.node.content)]
                if not self._pipes.put(self.opened.node, content):
                    raise FileError(abi.ENOSPC)
                return len(content)
        self._check_may_wait()
        return None

    def available(self, waker: Waker, /) -> int | None:
        with self._files.lock:
            ready = self._pipes.is_ready(waker, self.opened, writes=False)
            return len(self.opened.node.content) if ready else None

    def writable(self, waker: Waker, /) -> bool:
        with self._files.lock:
            return self._pipes.is_ready(waker, self.opened, writes=True)
