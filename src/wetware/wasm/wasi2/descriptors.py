"""The resources of `wasi:filesystem` (`filesystem.py`): descriptors, streams and directory listings."""

from __future__ import annotations

import os
from typing import TYPE_CHECKING, Final

from wetware.base.process_calls import is_shared_offset
from wetware.wasm.component.bytes_as_text import decoded_byte_count
from wetware.wasm.files.file_nodes import STANDARD_DEVICES
from wetware.wasm.files.file_tree import FileTree
from wetware.wasm.files.file_types import FILETYPE_FIFO, FileError
from wetware.wasm.wasi import abi
from wetware.wasm.wasi.listing import entries
from wetware.wasm.wasi2.io import InputStream, OutputStream
from wetware.wasm.wasi2.pipe_streams import PipeInput, PipeOutput

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from wetware.wasm.caller import Caller
    from wetware.wasm.files.file_store import FileStore
    from wetware.wasm.files.file_types import Stat
    from wetware.wasm.memory.host_memory import HostMemory
    from wetware.wasm.streams.waker import Waker
    from wetware.wasm.wasi.setup import OpenDirectory

__all__ = ["TYPE_NAMES", "Cursor", "Descriptor", "Entries", "granted_directories", "tree_of"]

TYPE_NAMES: Final = {
    1: "block-device",
    2: "character-device",
    3: "directory",
    4: "regular-file",
    5: "socket",
    6: "socket",
    7: "symbolic-link",
}
"""The `descriptor-type` name for each WASI preview 1 file type."""


def tree_of(caller: Caller) -> FileTree | None:
    """Return the process's in-memory file tree, creating it on first use, or None if it cannot have one."""
    handles = caller.handles
    tree: FileTree | None = handles.tree
    if tree is None:
        with handles.lock:  # the host may be starting a command in the sandbox
            if handles.tree is None and (new := caller.program.file_tree(caller)) is not None:
                new.lock, handles.tree = handles.lock, new
            tree = handles.tree
    return tree


def granted_directories(caller: Caller) -> Sequence[OpenDirectory]:
    """Return the directories of a process's file store, which for a subprocess are its sandbox's."""
    holder = caller.handles.shared or caller.wasi
    return () if holder is None else holder.directories


class Cursor:
    """The position of a stream in its file."""

    __slots__ = ("offset",)

    def __init__(self, offset: int = 0) -> None:
        self.offset = offset


class Descriptor:
    """An open file or directory.

    Attributes:
        behind: For a granted directory, the descriptor of the same path in the in-memory tree, if any.
        failed: The error of a failed stream, which is kept until `sync` reports it.
        blocking: Whether reading from or writing to a pipe blocks. libc ignores `O_NONBLOCK` for everything
            but sockets.
        cursor: The position that all streams of the descriptor share; None if each stream has its own
            position, as WASI specifies. libc has one offset per descriptor, but does not synchronize the
            positions of its read stream and its write stream. Without a shared position, a write after a read
            would overwrite the wrong bytes.
    """

    __slots__ = ("_users", "behind", "blocking", "cursor", "failed", "files", "flags", "number")

    def __init__(self, files: FileStore | FileTree, number: int, flags: frozenset[str]) -> None:
        self.files = files
        self.number = number
        self.flags = flags
        self.behind: Descriptor | None = None
        self.failed: FileError | None = None
        self.blocking = True
        self.cursor: Cursor | None = None
        self._users = 1

    @property
    def is_root(self) -> bool:
        """Whether this is a preopened descriptor."""
        return self.number in self.files.roots

    @property
    def standard_number(self) -> int | None:
        """0, 1 or 2 if the file is `/dev/stdin`, `/dev/stdout` or `/dev/stderr`."""
        if not isinstance(self.files, FileTree):
            return None
        return STANDARD_DEVICES.get(self.files.get_open_file(self.number).node)

    def input_stream(self, offset: int) -> InputStream:
        """Return a stream that reads the file, starting at an offset."""
        files = self.files
        if (
            isinstance(files, FileTree)
            and (opened := files.get_open_file(self.number)).node.kind == FILETYPE_FIFO
        ):
            return PipeInput(self.add_reference(), files.pipes, opened)
        if opened.node.is_folder if isinstance(files, FileTree) else self.number in files.folders:
            raise FileError(abi.EISDIR)
        if "read" not in self.flags and "write" in self.flags:
            raise FileError(abi.EBADF)
        return InputStream(_FileInput(self.add_reference(), self._cursor_at(offset)), owned=True)

    def output_stream(self, offset: int | None) -> OutputStream:
        """Return a stream that writes starting at an offset, or that appends if the offset is None."""
        files = self.files
        if (
            isinstance(files, FileTree)
            and (opened := files.get_open_file(self.number)).node.kind == FILETYPE_FIFO
        ):
            return PipeOutput(self.add_reference(), files.pipes, opened)
        if "write" not in self.flags:
            raise FileError(abi.EBADF)
        cursor = None if offset is None else self._cursor_at(offset)
        kind = OutputStream if self.cursor is None else _PythonFileStream
        return kind(_FileOutput(self.add_reference(), cursor), owned=True)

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

    def _cursor_at(self, offset: int) -> Cursor:
        cursor = self.cursor or Cursor()
        if not is_shared_offset(offset):
            cursor.offset = offset
        return cursor

    def duplicate(self) -> Descriptor:
        """Return another descriptor for the same open file, for `os.dup` in older saved sessions."""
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
        if self.behind is not None:
            self.behind.drop()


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


class _FileInput:
    filetype = abi.FILETYPE_REGULAR
    __slots__ = ("_cursor", "_descriptor")

    def __init__(self, descriptor: Descriptor, cursor: Cursor) -> None:
        self._descriptor = descriptor
        self._cursor = cursor

    def read(self, _waker: Waker, limit: int) -> bytes | None:
        with self._descriptor.files.lock:
            content = self._read_and_record_error(self._descriptor.files.read, limit)
            self._cursor.offset += len(content)
        return content

    def read_text(self, limit: int) -> bytes:
        """Like `read`, but return the bytes encoded as text."""
        with self._descriptor.files.lock:
            text = self._read_and_record_error(self._descriptor.files.read_text, limit)
            self._cursor.offset += decoded_byte_count(text)
        return text

    def _read_and_record_error(self, read: Callable[[int, int, int], bytes], limit: int) -> bytes:
        try:
            return read(self._descriptor.number, limit, self._cursor.offset)
        except FileError as error:
            self._descriptor.failed = error.copy()
            raise

    def available(self, _waker: Waker) -> int | None:
        return 1

    def close(self) -> None:
        self._descriptor.drop()


class _PythonFileStream(OutputStream):
    """Stays open after an error, as a file does on Linux. libc would report each later write as EPIPE."""

    __slots__ = ()
    closes_on_error = False


class _FileOutput:
    filetype = abi.FILETYPE_REGULAR
    __slots__ = ("_cursor", "_descriptor")

    def __init__(self, descriptor: Descriptor, cursor: Cursor | None) -> None:
        self._descriptor = descriptor
        self._cursor = cursor  # None means append

    def write(self, _waker: Waker, content: bytes) -> int | None:
        return self._write_content(content, as_text=False)

    def write_text(self, text: bytes) -> int:
        """Like `write`, for bytes encoded as text."""
        return self._write_content(text, as_text=True)

    def _write_content(self, content: bytes, *, as_text: bool) -> int:
        files, number = self._descriptor.files, self._descriptor.number
        with files.lock:
            try:
                if self._cursor is None:
                    taken = files.append(number, content, as_text=as_text)
                    if taken and self._descriptor.cursor is not None:
                        self._descriptor.seek(0, os.SEEK_END)
                    return taken
                taken = (files.write_text if as_text else files.write)(number, content, self._cursor.offset)
            except FileError as error:
                self._descriptor.failed = error.copy()
                raise
            self._cursor.offset += taken
        return taken

    def writable(self, _waker: Waker) -> bool:
        return True

    def suspend(self) -> None:
        pass

    def close(self) -> None:
        self._descriptor.drop()


class Entries:
    """The entries of a directory, read in chunks. The current chunk is charged to `memory`."""

    __slots__ = ("_complete", "_cookie", "_descriptor", "_found", "_memory", "_mount_points", "_raw")

    def __init__(
        self, descriptor: Descriptor, memory: HostMemory, mount_points: Mapping[bytes, Stat] | None = None
    ) -> None:
        self._mount_points = {name: found.filetype for name, found in (mount_points or {}).items()}
        self._memory = memory
        self._descriptor = descriptor
        self._raw = b""
        self._found = entries(b"")
        self._cookie = 0
        self._complete = False

    def next(self) -> tuple[str, str] | None:
        while True:
            for following, kind, begin, end in self._found:
                self._cookie = following
                self._mount_points.pop(encoded := self._raw[begin:end], None)
                name = encoded.decode(errors="replace")
                if name not in {".", ".."}:
                    return TYPE_NAMES.get(kind, "unknown"), name
            self._raw = b""
            self._memory.hold(self, 0)
            if self._complete:
                if not self._mount_points:
                    return None
                encoded, kind = self._mount_points.popitem()
                return TYPE_NAMES.get(kind, "unknown"), encoded.decode()
            files, number = self._descriptor.files, self._descriptor.number
            raw, complete = files.entries(number, self._cookie)
            if not self._memory.hold(self, len(raw)):
                raise FileError(abi.ENOMEM)
            self._raw, self._complete, self._found = raw, complete, entries(raw)

    def drop(self) -> None:
        self._memory.hold(self, 0)
        self._descriptor.drop()
