"""An open file of either store, which components and subprocesses share, and its position."""

from __future__ import annotations

import os
from typing import TYPE_CHECKING

from wetware.base.guest_protocol.process_calls import is_shared_offset
from wetware.wasm.common import abi
from wetware.wasm.files.file_nodes import STANDARD_DEVICES
from wetware.wasm.files.file_tree import FileTree
from wetware.wasm.files.file_types import FILETYPE_FIFO, FileError

if TYPE_CHECKING:
    from wetware.wasm.files.file_store import FileStore

__all__ = ["Cursor", "Descriptor"]


class Cursor:
    """The position of a stream in its file."""

    __slots__ = ("offset",)

    def __init__(self, offset: int = 0) -> None:
        self.offset = offset


class Descriptor:
    """An open file or directory.

    Attributes:
        path: For a Python process's folder, the absolute path at which it was opened, or "" if unknown.
        partly_written: The bytes that the last failed `write_whole` has written before its error.
        failed: The error of a failed stream, which is kept until `sync` reports it.
        blocking: Whether reading from or writing to a pipe blocks. libc ignores `O_NONBLOCK` for everything
            but sockets.
        cursor: The position that all streams of the descriptor share; None if each stream has its own
            position, as WASI specifies. libc has one offset per descriptor, but does not synchronize the
            positions of its read stream and its write stream. Without a shared position, a write after a read
            would overwrite the wrong bytes.
    """

    __slots__ = (
        "_users",
        "blocking",
        "cursor",
        "failed",
        "files",
        "flags",
        "number",
        "partly_written",
        "path",
    )

    def __init__(self, files: FileStore | FileTree, number: int, flags: frozenset[str]) -> None:
        self.files = files
        self.number = number
        self.flags = flags
        self.path = ""
        self.partly_written = 0
        self.failed: FileError | None = None
        self.blocking = True
        self.cursor: Cursor | None = None
        self._users = 1

    @property
    def is_root(self) -> bool:
        """Whether this is a preopened descriptor."""
        return self.number in self.files.roots

    @property
    def is_folder(self) -> bool:
        if isinstance(self.files, FileTree):
            return self.files.get_open_file(self.number).node.is_folder
        return self.number in self.files.folders

    @property
    def standard_number(self) -> int | None:
        """0, 1 or 2 if the file is `/dev/stdin`, `/dev/stdout` or `/dev/stderr`."""
        if not isinstance(self.files, FileTree):
            return None
        return STANDARD_DEVICES.get(self.files.get_open_file(self.number).node)

    def read_next(self, cursor: Cursor, limit: int) -> bytes:
        """Read at a position, and advance it. Return b"" at EOF. Raises `FileError`, and keeps it."""
        files = self.files
        with files.lock:
            try:
                content = files.read(self.number, limit, cursor.offset)
            except FileError as error:
                self.failed = error.copy()
                raise
            cursor.offset += len(content)
        return content

    def write_whole(self, cursor: Cursor | None, content: bytes) -> None:
        """Like `read_next`, but write all bytes, as a stream must. Without a position, append.

        A stream's error has no count, so the position stays before the bytes that were written. The guest
        can ask for `partly_written`, and move it.
        """
        files = self.files
        moved = cursor or self.cursor or Cursor()
        done = 0
        with files.lock:
            try:
                while done < len(content):
                    if cursor is not None:
                        done += files.write(self.number, content[done:], cursor.offset + done)
                    else:
                        done += files.append(self.number, content[done:])
                        moved.offset = files.stat(self.number).size - done
            except FileError as error:
                self.failed = error.copy()
                self.partly_written = done
                raise
            moved.offset += done

    def seek(self, offset: int, whence: int) -> int:
        """Move `cursor` as `lseek` does. Raises `FileError`."""
        if self.cursor is None or whence not in (os.SEEK_SET, os.SEEK_CUR, os.SEEK_END):
            raise FileError(abi.EINVAL)
        with self.files.lock:
            if whence != os.SEEK_SET:
                offset += self.cursor.offset if whence == os.SEEK_CUR else self.files.stat(self.number).size
            if not 0 <= offset < 1 << 63:
                raise FileError(abi.EINVAL)
            self.cursor.offset = offset
            return offset

    def cursor_at(self, offset: int) -> Cursor:
        """Return the position of a new stream. An offset that stands for the host's leaves it unchanged."""
        cursor = self.cursor or Cursor()
        if not is_shared_offset(offset):
            cursor.offset = offset
        return cursor

    def duplicate(self) -> Descriptor:
        """Return another descriptor for the same open file, for `/dev/fd`, and `dup` in format 4."""
        files = self.files
        if isinstance(files, FileTree) and files.get_open_file(self.number).node.kind == FILETYPE_FIFO:
            return self.add_reference()  # so that both have the same `blocking`
        return _DuplicatedDescriptor(self.add_reference())

    def add_reference(self) -> Descriptor:
        """Add a reference to the descriptor, for example from a stream."""
        self._users += 1
        return self

    def drop(self) -> None:
        """Drop a reference, and close the file if no reference remains."""
        with self.files.lock:
            self._users -= 1
            if not self._users:
                self._close()

    def _close(self) -> None:
        self.files.close(self.number)


class _DuplicatedDescriptor(Descriptor):
    """A descriptor that shares another's open file, but has its own position."""

    __slots__ = ("_original",)

    def __init__(self, original: Descriptor) -> None:
        super().__init__(original.files, original.number, original.flags)
        self.cursor = original.cursor and Cursor()
        self._original = original

    def duplicate(self) -> Descriptor:
        return self._original.duplicate()  # a chain of duplicates could grow without limit

    def _close(self) -> None:
        self._original.drop()
