"""A component's access to granted directories, through wasmtime's preview 1 in a separate wasmtime store.

Wasmtime's path resolution confines a guest to its directories. The `wasi:filesystem` host functions call it
through a small module of wrappers in that store. `direct_reads.py` adds the reads that bypass it,
and `borrowed_files.py` the files that the embedding program has locked.

Invariants:

1. No guest code runs in this store. Subprocesses share it, so every caller holds `lock`. Each use of the
   store checks that, because two threads in one store would corrupt the host's memory.
2. Only regular files and directories are opened, because a FIFO or device could block the thread. The type is
   checked first.
3. At most `limits.descriptors` are open at a time, including streams. Further opens are refused and counted,
   and are then reported as the cause of an abnormal exit.
4. One call transfers at most `MAX_TRANSFER_BYTES`, which the store converts to or from text, or reads at most
   `MAX_LISTING_BYTES` bytes of directory entries. Unused memory costs only address space.
5. Every change by path passes `_changing`, and every change of metadata by descriptor `_check_unprotected`.
"""

from __future__ import annotations

import contextlib
import os
import struct
import threading
import time
from abc import ABC, abstractmethod
from typing import TYPE_CHECKING, Final

from wetware.errors import InternalError
from wetware.wasm.component.bytes_as_text import bytes_of, text_of
from wetware.wasm.file_threads import FILE_THREADS
from wetware.wasm.files.delayed_closes import DELAYED_CLOSES
from wetware.wasm.files.file_store_wrappers import (
    DATA_ADDRESS,
    IO_VECTOR_ADDRESS,
    PATH_ADDRESS,
    RESULT_ADDRESS,
    SECOND_PATH_ADDRESS,
    TEXT_ADDRESS,
    wrapper_function,
)
from wetware.wasm.files.file_types import (
    DEFAULT_UMASK,
    EILSEQ,
    ENOLCK,
    MAX_PATH_BYTES,
    MAX_TRANSFER_BYTES,
    FileError,
    FileUser,
    Stat,
)
from wetware.wasm.files.host_files import HostFiles, as_file_error
from wetware.wasm.files.host_locks import HOST_LOCKS
from wetware.wasm.files.kernel_stat import VISIBLE_MODE_BITS, file_number
from wetware.wasm.files.limit_reports import report_limit
from wetware.wasm.files.lock_directories import LockDirectories
from wetware.wasm.files.nested_grants import NestedGrants
from wetware.wasm.files.tree_paths import MAX_LINKS
from wetware.wasm.hostcall import CURRENT_FIBERS
from wetware.wasm.wasi import abi
from wetware.wasm.wasi.listing import MAX_LISTING_BYTES

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from wetware.wasm.unsafe.memory import Region
    from wetware.wasm.unsafe.store import HelperFunction, Instance
    from wetware.wasm.wasi.setup import OpenDirectory

__all__ = ["CREATE_FLAG", "TRUNCATE_FLAG", "FileStore"]

CREATE_FLAG, _DIRECTORY_FLAG, _EXCLUSIVE_FLAG, TRUNCATE_FLAG = 1, 2, 4, 8
_IS_ROOT: Final = os.geteuid() == 0
_FIRST_DIRECTORY_FD: Final = 3  # the descriptor of the first granted directory

_STAT_LAYOUT: Final = struct.Struct("<QQBxxxxxxxQQQQQ")
_STAT_REUSE_NS: Final = 1_000_000
"""How long `stat_for_identity` may reuse the metadata from the previous call."""


class FileStore(ABC):
    """The open files of a process and its subprocesses.

    Attributes:
        roots: The descriptors of the granted directories, in order.
        folders: The other descriptors that are directories.
        refused: The number of opens that failed because of the descriptor limit.
        user: The process for which files are opened and created. The node's own umask also applies.
    """

    __slots__ = (
        "_created",
        "_free",
        "_functions",
        "_grants",
        "_host",
        "_instance",
        "_last_stat",
        "_left_open",
        "_locks",
        "_nested",
        "_paths",
        "_region",
        "_unwritten",
        "folders",
        "lock",
        "refused",
        "roots",
        "user",
    )

    def __init__(self, instance: Instance, limit: int, directories: Sequence[OpenDirectory]) -> None:
        self._instance = instance
        self._left_open: dict[int, int] = {}  # closed files that stay open, by the host's descriptor
        self._region: Region | None = instance.memory(b"memory")
        self._functions: dict[str, HelperFunction] = {}
        self._free = limit - _FIRST_DIRECTORY_FD - len(directories)
        self._paths: dict[int, tuple[int, str]] = {}  # of open files: directory and path
        self._locks = LockDirectories(self._paths)
        self._created: set[int] = set()  # the descriptors whose `open` created the file
        self._unwritten: set[int] = set()  # those that are open for writing, until their first change
        self._nested = NestedGrants(directories)
        self.user, self.lock = FileUser(), threading.RLock()
        self.folders: set[int] = set()
        self.refused = 0
        self.roots = range(_FIRST_DIRECTORY_FD, _FIRST_DIRECTORY_FD + len(directories))
        self._grants = dict(zip(self.roots, directories, strict=True))
        self._host = HostFiles(self._grants)
        self._last_stat: tuple[int, tuple[int, int | None, str | None], Stat] | None = None

    def _check_locked(self) -> None:
        if not self.lock._is_owned():  # type: ignore[attr-defined]  # noqa: SLF001 - it has no public form
            raise InternalError("a file store was used without its lock")

    @property
    def _memory(self) -> Region:
        self._check_locked()
        if self._region is None:  # a subprocess can make a last call after the store has been released
            raise FileError(abi.EIO)
        return self._region

    def _call(self, name: str, *arguments: int) -> None:
        self._check_locked()
        if self._region is None:
            raise FileError(abi.EIO)
        self._last_stat = None
        function = self._functions.get(name)
        if function is None:
            function = self._functions[name] = wrapper_function(self._instance, name)
        FILE_THREADS.enter()
        try:
            errno = function(*arguments)
        finally:
            spent = FILE_THREADS.leave()
        if (fiber := CURRENT_FIBERS.get(threading.get_ident())) is not None:
            fiber.host_ns -= spent
        if errno:
            raise FileError(errno)

    def _copy_path_in(self, path: str, at: int = PATH_ADDRESS) -> tuple[int, int]:
        try:
            encoded = path.encode()
        except UnicodeError:  # the engine accepts only UTF-8
            raise FileError(EILSEQ) from None
        if len(encoded) > MAX_PATH_BYTES:
            raise FileError(37)
        self._memory.write(at, encoded)
        return at, len(encoded)

    def _read_integer_result(self) -> int:
        return self._memory.read_u32(RESULT_ADDRESS)

    # --- read-only grants inside writable ones ---
    @contextlib.contextmanager
    def _changing(
        self, directory: int, lookup: int, path: str, *, content: bool = False, place: bool = False
    ) -> Iterator[tuple[int, int, str]]:
        """Refuse a change to a protected entry, or else yield the arguments with which to make it.

        With nested grants, those are the open folder that was checked, and a name that is not followed. If
        the engine resolved the path again, another sandbox could replace a link in between.
        """
        directory = self._in_engine(directory)
        if not self._nested.protected:
            yield directory, lookup, path
            return
        if "\0" in path:
            raise FileError(abi.EINVAL)
        for _ in range(MAX_LINKS + 1):
            if not path or path.startswith("/"):
                raise FileError(abi.EPERM if path else abi.ENOENT)
            parent, slash, name = path.rstrip("/").rpartition("/")
            if name in (".", ".."):
                parent, name = path, "."
                break
            kind = self._type_at(directory, 0, path.rstrip("/")) if lookup or path.endswith("/") else None
            if not lookup or kind != abi.FILETYPE_SYMBOLIC_LINK:
                if path.endswith("/") and kind not in (None, abi.FILETYPE_DIRECTORY):
                    raise FileError(abi.ENOTDIR)
                break
            target = self.read_link(directory, path.rstrip("/"))
            path = target if target.startswith("/") else parent + slash + target + "/" * path.endswith("/")
        else:
            raise FileError(abi.ELOOP)
        with self._open_temporarily(directory, parent or None, _DIRECTORY_FLAG) as folder:
            opened = self._host_file(folder, abi.EPERM).host_descriptor(folder)
            with as_file_error():
                if self._nested.protects_entry(opened, name, content=content, place=place):
                    raise FileError(abi.EPERM)
            yield folder, 0, name

    def _check_unprotected(self, descriptor: int) -> None:
        """Refuse a change to a protected file's metadata, for which it need not be open for writing."""
        if self._nested.protected:
            opened = self._host_file(descriptor, abi.EPERM).host_descriptor(descriptor)
            with as_file_error():
                if self._nested.protects_open_file(opened):
                    raise FileError(abi.EPERM)

    def check_writable(self, root: int, path: str) -> None:
        """Raise `FileError` unless the grants allow changes to the file at a path in a granted directory."""
        if not self._host.is_writable_grant(root):
            raise FileError(abi.EROFS)
        with self._changing(root, 1, path, content=True):
            pass

    # --- what the fast paths of `direct_reads.py` provide ---
    @abstractmethod
    def open_to_read(self, directory: int, lookup: int, path: str, *, folder: bool) -> int | None:
        """Open a folder or else a regular file without the engine, or return None if that is not possible."""

    @abstractmethod
    def stat_entry(self, folder: int, name: str) -> Stat | None:
        """Describe a regular file or a folder in an open folder without the engine. Otherwise return None."""

    @abstractmethod
    def _in_engine(self, descriptor: int) -> int:
        """Return the engine's descriptor for an open file."""

    # --- descriptors ---
    def _check_free(self) -> None:
        if self._free <= 0:
            self._close_unlocked()
        if self._free <= 0:
            self.refused += 1
            report_limit("descriptors")
            raise FileError(abi.EMFILE)

    def open(self, directory: int, lookup: int, path: str, flags: int, *, read: bool, write: bool) -> int:
        """Open a file or directory by its path below an open directory; the flags are WASI's `oflags`."""
        if self._free <= 0:
            self._check_free()
        kind = self._type_of_openable_file(directory, lookup, path)
        if flags == _DIRECTORY_FLAG and kind == abi.FILETYPE_REGULAR:
            raise FileError(abi.ENOTDIR)  # the engine would open and close it first (`host_locks.py`)
        rights = (abi.RIGHT_FD_READ if read else 0) | (abi.RIGHT_FD_WRITE if write else 0)
        if write or flags & (CREATE_FLAG | TRUNCATE_FLAG):
            if flags & CREATE_FLAG and path.endswith("/") and self._nested.protected:
                raise FileError(abi.EISDIR)
            is_exclusive = flags & CREATE_FLAG and flags & _EXCLUSIVE_FLAG
            with self._changing(directory, 0 if is_exclusive else lookup, path, content=True) as entry:
                number = self._open_via_engine(*entry, flags, rights)
            self._unwritten.add(number)
            if flags & TRUNCATE_FLAG and self._host.had_set_id_bits(number):
                with contextlib.suppress(FileError):  # the first write tries again
                    self._prepare_write(number)
        else:
            number = self._open_via_engine(directory, lookup, path, flags, rights)
        self._paths[number] = directory, path
        if kind == abi.FILETYPE_DIRECTORY:
            self.folders.add(number)
        if kind is None and flags & CREATE_FLAG:
            self._created.add(number)
            if self.user.umask != DEFAULT_UMASK:
                self.set_creation_mode(number, 0o666)
        return number

    def _open_via_engine(self, directory: int, lookup: int, path: str, flags: int, rights: int) -> int:
        self._call(
            "path_open",
            directory,
            lookup,
            *self._copy_path_in(path),
            flags,
            rights,
            rights,
            0,
            RESULT_ADDRESS,
        )
        self._free -= 1
        number = self._read_integer_result()
        self._host.open(number, directory, path, self.user, write=bool(rights & abi.RIGHT_FD_WRITE))
        return number

    def _type_at(self, directory: int, lookup: int, path: str) -> int | None:
        try:
            return int(self.stat_at(directory, lookup, path).filetype)
        except FileError:
            return None  # the engine creates the file, or reports the error

    def _type_of_openable_file(self, directory: int, lookup: int, path: str) -> int | None:
        """Return the type of a file that the engine is about to open, or None if there is no such file.

        Raises `FileError` for a special file (invariant 2).
        """
        kind = self._type_at(directory, lookup, path)
        if kind not in (None, abi.FILETYPE_DIRECTORY, abi.FILETYPE_REGULAR, abi.FILETYPE_SYMBOLIC_LINK):
            raise FileError(abi.EACCES)
        return kind

    def close(self, descriptor: int, *, keep_locks: bool = False) -> None:
        if descriptor not in self.roots and self._region is not None:
            self._paths.pop(descriptor, None)
            self._created.discard(descriptor)
            self._unwritten.discard(descriptor)
            self.folders.discard(descriptor)
            if (left_open := self._host.close(descriptor, keep_locks=keep_locks)) is None:
                self._finish_close(descriptor)
            else:
                self._left_open[left_open] = descriptor
                self._close_unless_locked(left_open, at_risk=False)

    def _finish_close(self, descriptor: int) -> None:
        self._free += 1
        self._call("fd_close", descriptor)

    def _close_unless_locked(self, opened: int, *, at_risk: bool) -> None:
        HOST_LOCKS.close([opened], lambda: self._finish_close(self._left_open.pop(opened)), at_risk=at_risk)

    def _close_unlocked(self) -> None:
        """Close the files that had to stay open, but no longer do (`host_locks.py`)."""
        for at_risk in False, True:
            for each in list(self._left_open) if self._free <= 0 else ():
                self._close_unless_locked(each, at_risk=at_risk)

    def stat(self, descriptor: int) -> Stat:
        self._check_locked()
        if (fields := self._host.stat(descriptor)) is not None:
            return self._cache_stat(Stat(fields), descriptor, 0, None)
        self._call("fd_filestat_get", descriptor, RESULT_ADDRESS)
        return self._read_stat_result(descriptor, 0, None)

    def stat_at(self, directory: int, lookup: int, path: str) -> Stat:
        self._call("path_filestat_get", directory, lookup, *self._copy_path_in(path), RESULT_ADDRESS)
        return self._read_stat_result(directory, lookup, path)

    def _read_stat_result(self, descriptor: int, lookup: int, path: str | None) -> Stat:
        device, number, *fields = _STAT_LAYOUT.unpack(self._memory.read(RESULT_ADDRESS, 64))
        if path is None:
            found = self._host.verify_same_file(descriptor, number)
        else:
            found = self._host.stat_at(descriptor, path, number, follow=bool(lookup))
        mode = None
        if found is not None:  # the engine reports the time of creation as that of the last status change
            number, mode = file_number(found), found.st_mode & VISIBLE_MODE_BITS
            fields[-1] = found.st_ctime_ns
        return self._cache_stat(Stat((device, number, *fields, mode)), descriptor, lookup, path)

    def _cache_stat(self, found: Stat, descriptor: int, lookup: int | None, path: str | None) -> Stat:
        """Cache a file's metadata for `stat_for_identity`.

        `lookup` is None unless a symbolic link was followed.
        """
        self._last_stat = time.monotonic_ns(), (descriptor, lookup, path), found
        return found

    def stat_for_identity(self, descriptor: int, lookup: int = 0, path: str | None = None) -> Stat:
        """Return a file's metadata, for a caller that needs only the device and inode.

        libc's `stat` asks for the device and inode right after the other fields. The metadata from that
        earlier call is reused if the process has made no other file call since, and at most `_STAT_REUSE_NS`
        have passed.
        """
        if self._last_stat is not None:
            when, what, found = self._last_stat
            same = what in ((descriptor, None, path), (descriptor, lookup, path))
            if same and time.monotonic_ns() - when < _STAT_REUSE_NS:
                return found
        return self.stat(descriptor) if path is None else self.stat_at(descriptor, lookup, path)

    # --- content ---
    def _prepare_write(self, descriptor: int) -> None:
        """Clear the setuid and setgid bits before a file's first change. Linux does so, except for root."""
        if descriptor in self._unwritten:
            try:
                self._host_file(descriptor, abi.EIO).clear_set_id_bits(descriptor)
            except FileError:
                if _IS_ROOT and self.stat(descriptor).links:
                    raise
            self._unwritten.discard(descriptor)
        self._last_stat = None

    def _write_io_vector(self, length: int) -> tuple[int, int]:
        self._memory.write(IO_VECTOR_ADDRESS, struct.pack("<II", DATA_ADDRESS, length))
        return IO_VECTOR_ADDRESS, 1

    def read(self, descriptor: int, length: int, offset: int) -> bytes:
        """Read at most `length` bytes at an offset. Return b"" at EOF."""
        length = min(length, MAX_TRANSFER_BYTES)
        if (content := self._host.read(descriptor, length, offset)) is not None:
            return content
        self._call("fd_pread", descriptor, *self._write_io_vector(length), offset, RESULT_ADDRESS)
        return self._memory.read(DATA_ADDRESS, self._read_integer_result())

    def write(self, descriptor: int, content: bytes, offset: int) -> int:
        """Write at an offset, and return the number of bytes written."""
        self._prepare_write(descriptor)
        count = self._host.write(descriptor, content[:MAX_TRANSFER_BYTES], offset)
        return self._write_via_engine(descriptor, content, offset) if count is None else count

    def _write_via_engine(self, descriptor: int, content: bytes, offset: int) -> int:
        length = min(len(content), MAX_TRANSFER_BYTES)
        self._memory.write(DATA_ADDRESS, content[:length])
        self._call("fd_pwrite", descriptor, *self._write_io_vector(length), offset, RESULT_ADDRESS)
        return self._read_integer_result()

    def read_text(self, descriptor: int, length: int, offset: int) -> bytes:
        """Like `read`, but return the bytes encoded as text."""
        length = min(length, MAX_TRANSFER_BYTES)
        if (content := self._host.read(descriptor, length, offset)) is not None:
            return text_of(content)
        self._call("read_text", self._in_engine(descriptor), length, offset)
        length = self._memory.read_u32(RESULT_ADDRESS + 4)
        return self._memory.read(TEXT_ADDRESS, length)

    def write_text(self, descriptor: int, text: bytes, offset: int) -> int:
        """Like `write`, for bytes encoded as text."""
        if self._host.is_verified(descriptor):
            return self.write(descriptor, bytes_of(text), offset)
        self._prepare_write(descriptor)
        return self._write_text_via_engine(descriptor, text, offset)

    def _write_text_via_engine(self, descriptor: int, text: bytes, offset: int) -> int:
        self._memory.write(TEXT_ADDRESS, text)
        self._call("write_text", self._in_engine(descriptor), len(text), offset)
        return self._read_integer_result()

    def append(self, descriptor: int, content: bytes, *, as_text: bool) -> int:
        """Like `write` or `write_text`, but at the file's end, even with concurrent writers."""
        self._prepare_write(descriptor)
        self._call("fd_fdstat_set_flags", descriptor, abi.FDFLAGS_APPEND)
        try:
            write = self._write_text_via_engine if as_text else self._write_via_engine
            return write(descriptor, content, 0)
        finally:
            self._call("fd_fdstat_set_flags", descriptor, 0)

    def set_size(self, descriptor: int, size: int) -> None:
        self._prepare_write(descriptor)
        self._call("fd_filestat_set_size", descriptor, size)

    def sync(self, descriptor: int, *, data_only: bool) -> None:
        if not self._has_host_file(descriptor):
            self._call("fd_datasync" if data_only else "fd_sync", descriptor)
            return
        with as_file_error():
            (os.fdatasync if data_only else os.fsync)(self._host.host_descriptor(descriptor))

    def set_times(self, descriptor: int, accessed: int, modified: int, flags: int) -> None:
        self._check_unprotected(descriptor)
        self._call("fd_filestat_set_times", descriptor, accessed, modified, flags)

    # --- modes and locks (`host_files.py`) ---
    def _has_host_file(self, descriptor: int) -> bool:
        return self._host.is_verified(descriptor) or self.stat(descriptor).mode is not None

    def _host_file(self, descriptor: int, errno: int) -> HostFiles:
        """Return the `HostFiles`, or raise `FileError` with `errno` if it has no descriptor for the file."""
        if not self._has_host_file(descriptor):
            raise FileError(errno)
        self._last_stat = None
        return self._host

    @contextlib.contextmanager
    def _open_temporarily(self, directory: int, path: str | None, flags: int = 0) -> Iterator[int]:
        """Open the file at a path for the duration of one call. Without a path, yield `directory` itself."""
        if path is None:
            yield directory
            return
        self._free += 1  # it does not count against the guest's limit
        try:
            descriptor = self.open(directory, 1, path, flags, read=True, write=False)
            try:
                yield descriptor
            finally:
                self.close(descriptor, keep_locks=True)
        finally:
            self._free -= 1

    def set_mode(self, descriptor: int, mode: int, path: str | None = None) -> None:
        """Change the permission bits of an open file, or of a file at a path relative to it."""
        with self._open_temporarily(descriptor, path) as file:
            self._set_mode(file, mode, mode)

    def set_creation_mode(self, descriptor: int, mode: int, path: str | None = None) -> None:
        """Set the mode of a file that `open` has just created. With `path`, set that of a new directory."""
        if path is None and descriptor not in self._created:
            return
        # As on Linux, creating a file succeeds on a file system without permission bits.
        with contextlib.suppress(FileError), self._open_temporarily(descriptor, path) as file:
            allowed = self.stat(file).mode or 0  # what the node's umask left of 666 or 777
            allowed |= (allowed & 0o444) >> 2
            if self.user.umask == DEFAULT_UMASK:
                self._set_mode(file, mode & allowed, None)
            else:  # `tar -p` and `mkdir -m` clear the umask, and then rely on the mode
                self._set_mode(file, (wanted := mode & ~self.user.umask) & allowed, wanted)

    def _set_mode(self, file: int, mode: int, expected: int | None) -> None:
        self._check_unprotected(file)
        result = self._host_file(file, abi.ENOTSUP).set_mode(file, mode)
        self._host.check_mode(file, result, expected, self._paths.get(file, (file, "."))[1])

    def lock_file(self, descriptor: int, kind: int) -> None:
        """Take or release a lock like `flock`, without waiting."""
        self._host_file(descriptor, ENOLCK).lock_file(descriptor, kind)

    def lock_range(self, descriptor: int, kind: int, start: int, length: int) -> None:
        """Lock or unlock bytes like `F_SETLK`."""
        # This SQLite makes no lock directories, so any directory with such a name is the program's own.
        self._locks.disable(self)
        self.lock_host_range(descriptor, kind, start, length)

    def lock_host_range(self, descriptor: int, kind: int, start: int, length: int) -> None:
        """Like `lock_range`, for a lock that the host takes on the program's behalf."""
        self._host_file(descriptor, ENOLCK).lock_range(descriptor, kind, start, length)

    def conflicting_lock(self, descriptor: int, kind: int, start: int, length: int) -> int:
        """Return the kind of another process's conflicting lock, or `UNLOCKED`."""
        return self._host_file(descriptor, ENOLCK).conflicting_lock(descriptor, kind, start, length)

    # --- directories ---
    def entries(self, descriptor: int, cookie: int) -> tuple[bytes, bool]:
        """Return a directory's entries starting at `cookie` (`listing.py`).

        Also return whether the entries reach the end of the directory.
        """
        raw = None
        if self._has_host_file(descriptor):
            raw = self._host.entries(descriptor, cookie, MAX_LISTING_BYTES)
        if raw is None:
            self._call("fd_readdir", descriptor, DATA_ADDRESS, MAX_LISTING_BYTES, cookie, RESULT_ADDRESS)
            raw = self._memory.read(DATA_ADDRESS, self._read_integer_result())
        return raw, len(raw) < MAX_LISTING_BYTES

    def set_times_at(
        self, directory: int, lookup: int, path: str, accessed: int, modified: int, flags: int
    ) -> None:
        kind = self._type_of_openable_file(directory, lookup, path)
        with self._changing(directory, lookup, path, content=True) as (folder, follow, name):
            if follow and kind == abi.FILETYPE_REGULAR:
                # The engine would open and close the file, and so release its locks (`host_locks.py`).
                with contextlib.ExitStack() as stack:
                    file = None
                    with contextlib.suppress(FileError):
                        file = stack.enter_context(self._open_temporarily(directory, path))
                    if file is not None and self._host.may_be_locked(file):
                        self.set_times(file, accessed, modified, flags)
                        return
            self._call(
                "path_filestat_set_times",
                folder,
                follow,
                *self._copy_path_in(name),
                accessed,
                modified,
                flags,
            )

    def create_or_remove(self, name: str, directory: int, path: str) -> None:
        """Call `path_create_directory`, `path_remove_directory` or `path_unlink_file`."""
        with self._changing(directory, 0, path, place=name != "path_create_directory") as (folder, _, entry):
            self._call(name, folder, *self._copy_path_in(entry))
        self._locks.release(self, directory, path)
        if name != "path_create_directory":
            return
        database = self._locks.database_of(self, directory, path) if directory in self.roots else None
        if database is not None:
            if not self._locks.acquire(self, directory, path, database):
                self.create_or_remove("path_remove_directory", directory, path)
                raise FileError(abi.EEXIST)
        elif self.user.umask != DEFAULT_UMASK:
            self.set_creation_mode(directory, 0o777, path)

    def read_link(self, directory: int, path: str) -> str:
        self._call(
            "path_readlink",
            self._in_engine(directory),
            *self._copy_path_in(path),
            DATA_ADDRESS,
            MAX_PATH_BYTES,
            RESULT_ADDRESS,
        )
        return self._memory.read(DATA_ADDRESS, self._read_integer_result()).decode(errors="replace")

    def link(self, directory: int, lookup: int, path: str, other: int, new: str) -> None:
        with (
            self._changing(directory, path.endswith("/"), path, content=True) as (source, _, old_name),
            self._changing(other, 0, new) as (target, _, new_name),
        ):
            if lookup:  # as in the engine; the link's target has not been checked
                raise FileError(abi.EINVAL)
            second = self._copy_path_in(new_name, SECOND_PATH_ADDRESS)
            self._call("path_link", source, 0, *self._copy_path_in(old_name), target, *second)

    def rename(self, directory: int, path: str, other: int, new: str) -> None:
        if needs_folder := bool(self._nested.protected) and "/" in (path[-1:], new[-1:]):
            path, new = path.rstrip("/") or path, new.rstrip("/") or new
        with (
            self._changing(directory, 0, path, content=True, place=True) as (source, _, old_name),
            self._changing(other, 0, new, place=True) as (target, _, new_name),
        ):
            if needs_folder and self._type_at(source, 0, old_name) not in (None, abi.FILETYPE_DIRECTORY):
                raise FileError(abi.ENOTDIR)
            with self._keeping_write_bits(source, old_name, target, new_name):
                second = self._copy_path_in(new_name, SECOND_PATH_ADDRESS)
                self._call("path_rename", source, *self._copy_path_in(old_name), target, *second)

    @contextlib.contextmanager
    def _keeping_write_bits(self, source: int, old: str, target: int, new: str) -> Iterator[None]:
        """Let a renamed file take over the write permissions of the one that it replaces."""
        with contextlib.ExitStack() as stack:
            files: list[int] = []
            with contextlib.suppress(FileError):
                if (
                    self._host.withheld
                    and (found := self.stat_at(source, 0, old)).number in self._host.withheld
                    # A link can have the number of a deleted file, and would be followed.
                    and found.filetype == self._type_at(target, 0, new) == abi.FILETYPE_REGULAR
                ):
                    places = (source, old), (target, new)
                    files = [stack.enter_context(self._open_temporarily(*each)) for each in places]
            yield
            if files and all(map(self._has_host_file, files)):
                with contextlib.suppress(FileError):  # the rename has succeeded
                    self._check_unprotected(files[0])
                    self._host_file(files[0], abi.EIO).take_over_write_bits(*files)

    def symlink(self, target: str, directory: int, path: str) -> None:
        with self._changing(directory, 0, path) as (folder, _, name):
            second = self._copy_path_in(name, SECOND_PATH_ADDRESS)
            self._call("path_symlink", *self._copy_path_in(target), folder, *second)

    def make_named_pipe(self, _directory: int, _path: str, _mode: int) -> None:
        """Refuse, because a pipe on disk would block the host's programs that read the directory."""
        raise FileError(abi.EPERM)

    def release(self) -> None:
        """Delete the store, because the process has ended."""
        self._check_locked()
        while self._locks.held:  # or a process that ends in a transaction would leave its database locked
            with contextlib.suppress(FileError):
                self.create_or_remove("path_remove_directory", *self._locks.held.popitem()[0])
        if self._region is None:
            return
        if self._left_open or self._host.has_file_to_delay():  # then the store must keep no other file open
            while self._paths:  # in order, because closing a file can close a later copy of it
                with contextlib.suppress(FileError):
                    self.close(next(iter(self._paths)))
        left_open = [*self._left_open, *self._host.release()]
        self._left_open.clear()
        self._region = None
        if left_open:
            DELAYED_CLOSES.add(left_open, self._instance.store.close)
        else:
            self._instance.store.close()
