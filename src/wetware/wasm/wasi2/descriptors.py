"""The resources of `wasi:filesystem` (`filesystem.py`): the streams of files, and directory listings."""

from __future__ import annotations

from abc import ABC, abstractmethod
from typing import TYPE_CHECKING, Final

from wetware.wasm.common import abi
from wetware.wasm.files.confined_paths import escape_name
from wetware.wasm.files.file_tree import FileTree
from wetware.wasm.files.file_types import FILETYPE_FIFO, FileError
from wetware.wasm.files.listing import DIRENT_HEADER
from wetware.wasm.files.mounts import Mounts
from wetware.wasm.files.open_files import Descriptor
from wetware.wasm.wasi2.io import InputStream, OutputStream
from wetware.wasm.wasi2.path_view import PathView
from wetware.wasm.wasi2.pipe_streams import PipeInput, PipeOutput

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from wetware.wasm.files.file_types import Stat
    from wetware.wasm.files.open_files import Cursor
    from wetware.wasm.memory.host_memory import HostMemory
    from wetware.wasm.runtime.caller import Caller
    from wetware.wasm.runtime.wasi_setup import OpenDirectory
    from wetware.wasm.streams.waker import Waker

__all__ = [
    "TYPE_NAMES",
    "Entries",
    "ForeignDescriptor",
    "file_input_stream",
    "file_output_stream",
    "granted_directories",
    "tree_of",
]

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
                new.lock = handles.lock
                directories = granted_directories(caller)
                handles.view = PathView(Mounts(new, handles.files, directories), directories, is_root=True)
                handles.tree = new
            tree = handles.tree
    return tree


def granted_directories(caller: Caller) -> Sequence[OpenDirectory]:
    """Return the directories of a process's file store, which for a subprocess are its sandbox's."""
    holder = caller.handles.view or caller.wasi
    return () if holder is None else holder.directories


class ForeignDescriptor(Descriptor, ABC):
    """A descriptor whose streams may be those of something other than its file."""

    __slots__ = ()

    @abstractmethod
    def input_stream(self, offset: int) -> InputStream:
        """Like `file_input_stream`."""

    @abstractmethod
    def output_stream(self, offset: int | None) -> OutputStream:
        """Like `file_output_stream`."""


def file_input_stream(descriptor: Descriptor, offset: int) -> InputStream:
    """Return a stream that reads the file, starting at an offset."""
    files = descriptor.files
    if (
        isinstance(files, FileTree)
        and (opened := files.get_open_file(descriptor.number)).node.kind == FILETYPE_FIFO
    ):
        return PipeInput(descriptor.add_reference(), files.pipes, opened)
    if descriptor.is_folder:
        raise FileError(abi.EISDIR)
    if "read" not in descriptor.flags and "write" in descriptor.flags:
        raise FileError(abi.EBADF)
    return InputStream(_FileInput(descriptor.add_reference(), descriptor.cursor_at(offset)), owned=True)


def file_output_stream(descriptor: Descriptor, offset: int | None) -> OutputStream:
    """Return a stream that writes starting at an offset, or that appends if the offset is None."""
    files = descriptor.files
    if (
        isinstance(files, FileTree)
        and (opened := files.get_open_file(descriptor.number)).node.kind == FILETYPE_FIFO
    ):
        return PipeOutput(descriptor.add_reference(), files.pipes, opened)
    if "write" not in descriptor.flags:
        raise FileError(abi.EBADF)
    cursor = None if offset is None else descriptor.cursor_at(offset)
    kind = OutputStream if descriptor.cursor is None else _PythonFileStream
    return kind(_FileOutput(descriptor.add_reference(), cursor), owned=True)


class _FileInput:
    filetype = abi.FILETYPE_REGULAR
    __slots__ = ("_cursor", "_descriptor")

    def __init__(self, descriptor: Descriptor, cursor: Cursor) -> None:
        self._descriptor = descriptor
        self._cursor = cursor

    def read(self, _waker: Waker, limit: int) -> bytes | None:
        return self._descriptor.read_next(self._cursor, limit)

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
        self._descriptor.write_whole(self._cursor, content)
        return len(content)

    def writable(self, _waker: Waker) -> bool:
        return True

    def suspend(self) -> None:
        pass

    def close(self) -> None:
        self._descriptor.drop()


class Entries:
    """The entries of a directory, read in chunks. The current chunk is charged to `memory`."""

    __slots__ = ("_at", "_complete", "_cookie", "_descriptor", "_memory", "_mount_points", "_raw")

    def __init__(
        self, descriptor: Descriptor, memory: HostMemory, mount_points: Mapping[bytes, Stat] | None = None
    ) -> None:
        self._mount_points = dict(mount_points or {})
        self._memory = memory
        self._descriptor = descriptor
        self._raw = b""
        self._at = 0
        self._cookie = 0
        self._complete = False

    def next(self) -> tuple[int, bytes, int, int] | None:
        """Return the next entry's preview 1 type, its name in UTF-8, `Stat.device` and `Stat.number`."""
        while True:
            raw = self._raw
            while (begin := self._at + DIRENT_HEADER.size) <= len(raw):
                following, number, length, kind = DIRENT_HEADER.unpack_from(raw, self._at)
                if begin + length > len(raw):  # the next chunk starts with this entry
                    break
                self._at = begin + length
                self._cookie = following
                name = raw[begin : self._at]
                if self._mount_points and (mounted := self._mount_points.pop(name, None)):
                    return kind, name, mounted.device, mounted.number
                if not (name.isascii() or isinstance(self._descriptor.files, FileTree)):
                    name = escape_name(name.decode(errors="surrogateescape")).encode()
                if name not in (b".", b".."):
                    return kind, name, self._descriptor.files.device, number
            self._raw = b""
            self._at = 0
            self._memory.hold(self, 0)
            if self._complete:
                if not self._mount_points:
                    return None
                name, mounted = self._mount_points.popitem()
                return mounted.filetype, name, mounted.device, mounted.number
            raw, complete = self._descriptor.files.entries(self._descriptor.number, self._cookie)
            if not self._memory.hold(self, len(raw)):
                raise FileError(abi.ENOMEM)
            self._raw = raw
            self._complete = complete

    def drop(self) -> None:
        self._memory.hold(self, 0)
        self._descriptor.drop()
