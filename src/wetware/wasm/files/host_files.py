"""Permission bits and locks of files in granted directories, which WASI does not have.

The engine does not reveal its descriptors. So each file that it opens is opened a second time here.
A file that `kernel_stat.py` has opened for reading has only the descriptor here.

Invariants:

1. A second descriptor is used only if it refers to the same inode as the engine's, which is confined to the
   granted directory.
2. Locks are the kernel's, and belong to these descriptors rather than to the node's process. They exclude
   other guests and native programs alike, and end with the guest, even if the node crashes.
3. A guest cannot set the setuid or setgid bit, give write permission to the group or others, or change the
   granted directory itself. The node's user keeps the access that it needs to read and remove the files.
   A file that a guest changes loses those two bits, and a directory keeps its sticky bit.
4. A file that replaces another can take over its write permissions, if they apply to the same users.
   The guest could also have overwritten that one, and given it any name.
5. A mode that is not set in full gives a warning. An error would stop `tar`, `cp -p` and `shutil.copytree`.
"""

from __future__ import annotations

import contextlib
import errno
import fcntl
import os
import stat
import struct
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

from wetware.base.range_locks import F_OFD_GETLK, F_OFD_SETLK, range_lock_request
from wetware.wasm.deferred_warnings import defer_warning, withdraw_warning
from wetware.wasm.files.file_types import ENOLCK, READ_LOCK, UNLOCKED, WRITE_LOCK, FileError, FileUser
from wetware.wasm.files.host_locks import HOST_LOCKS
from wetware.wasm.files.kernel_stat import (
    VISIBLE_MODE_BITS,
    file_number,
    open_beneath,
    read_entries,
    stat_fields,
    wasmtime_inode_number,
)
from wetware.wasm.wasi import abi

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from wetware.wasm.wasi.setup import OpenDirectory

__all__ = ["HostFiles", "as_file_error"]

MAX_LOCKED_RANGES: Final = 256
"""The maximum number of byte ranges per file. Each takes kernel memory that no other limit counts."""

_SET_ID_BITS: Final = stat.S_ISUID | stat.S_ISGID
_SHARED_WRITE_BITS: Final = stat.S_IWGRP | stat.S_IWOTH
_MAX_WITHHELD_MODES: Final = 32
_ACL_ENTRY: Final = struct.Struct("<HHI")  # tag, permissions, id
_ACL_MASKED_TAGS: Final = (2, 4, 8)  # a named user, the file's group, a named group
_FLOCK_OPERATIONS: Final = {READ_LOCK: fcntl.LOCK_SH, WRITE_LOCK: fcntl.LOCK_EX, UNLOCKED: fcntl.LOCK_UN}
_WASI_ERRNO_BY_HOST_ERRNO: Final = {
    errno.EAGAIN: abi.EAGAIN,
    errno.EACCES: abi.EACCES,
    errno.EBADF: abi.EBADF,
    errno.EDQUOT: 19,
    errno.EINVAL: abi.EINVAL,
    errno.ENAMETOOLONG: abi.ENAMETOOLONG,
    errno.ENOSPC: abi.ENOSPC,
    errno.ENOTDIR: abi.ENOTDIR,
    errno.ENOLCK: ENOLCK,
    errno.EOVERFLOW: abi.EINVAL,
    errno.EPERM: abi.EPERM,
    errno.EROFS: abi.EROFS,
}


@dataclass(slots=True)
class _HostFileDescriptor:
    """The host's own descriptor for a file that the engine has also opened.

    Attributes:
        descriptor: The node's descriptor.
        number: Its `file_number`.
        grant: The granted directory in which the file was opened.
        writes: Whether it is open for writing.
        user: The process that opened it.
        mode, size: Its mode and size at that time.
        flocked: Whether it may hold a lock on the whole file.
        ranges: The most recent kind of lock on each byte range (start, length), in the order of the locking
            calls.
    """

    descriptor: int
    number: int
    grant: OpenDirectory
    writes: bool = False
    user: FileUser | None = None
    mode: int = 0
    size: int = 0
    flocked: bool = False
    ranges: dict[tuple[int, int], int] = field(default_factory=dict)


@contextlib.contextmanager
def as_file_error() -> Iterator[None]:
    """Convert an `OSError` of the host to a `FileError`."""
    try:
        yield
    except FileError:
        raise
    except OSError as error:
        raise FileError(_WASI_ERRNO_BY_HOST_ERRNO.get(error.errno or 0, abi.EIO)) from None


def _engine_number_of(found: os.stat_result) -> int:
    return wasmtime_inode_number(found.st_dev, found.st_ino)


def _access_list(descriptor: int) -> list[tuple[int, ...]]:
    """Return the entries of a file's ACL that its mode does not show. Raises `OSError`."""
    try:
        entries = _ACL_ENTRY.iter_unpack(os.getxattr(descriptor, "system.posix_acl_access")[4:])
    except OSError as error:
        if error.errno in (errno.ENODATA, errno.EOPNOTSUPP):
            return []
        raise
    return [each for each in entries if each[0] in _ACL_MASKED_TAGS]


def _may_be_locked(file: _HostFileDescriptor) -> bool:
    return stat.S_ISREG(file.mode) and HOST_LOCKS.may_be_locked(file.descriptor, file.size)


def _set_range_lock(file: _HostFileDescriptor, kind: int, start: int, length: int) -> None:
    range_lock_request(file.descriptor, F_OFD_SETLK, kind, start, length)


class HostFiles:
    """The host's own descriptors for one sandbox's open files, keyed by the engine's descriptors.

    They provide permission bits and locks, which WASI lacks.

    Args:
        roots: The granted directories, by the engine's descriptor.

    Attributes:
        withheld: The write permissions that the latest changes of modes left out, by `file_number`.
    """

    __slots__ = ("_files", "_range_holders", "_roots", "_verified", "withheld")

    def __init__(self, roots: Mapping[int, OpenDirectory]) -> None:
        self._roots = roots
        self._files: dict[int, _HostFileDescriptor] = {}
        self._verified: set[int] = set()
        self.withheld: dict[int, int] = {}
        # As POSIX requires, all of a process's descriptors for a file share their range locks. SQLite
        # locks through one connection's descriptor, and unlocks through another's.
        self._range_holders: dict[tuple[FileUser | None, int], _HostFileDescriptor] = {}

    def _find_host_descriptor(self, descriptor: int) -> _HostFileDescriptor | None:
        if descriptor in self._roots and descriptor not in self._files:
            grant = self._roots[descriptor]
            with contextlib.suppress(OSError):
                opened = os.open(".", os.O_RDONLY | os.O_DIRECTORY, dir_fd=grant.descriptor)
                self._files[descriptor] = _HostFileDescriptor(opened, file_number(os.fstat(opened)), grant)
        return self._files.get(descriptor)

    def open(self, descriptor: int, directory: int, path: str, user: FileUser, *, write: bool) -> None:
        """Open a second descriptor for the file that the engine has just opened.

        If opening fails, permission bits and locks are unavailable for that file.
        """
        base = self._find_host_descriptor(directory)
        if base is None:
            return
        for access in (os.O_RDWR, os.O_WRONLY) if write else (os.O_RDONLY,):
            with contextlib.suppress(OSError):
                # Without O_NONBLOCK, a FIFO that has just replaced the file would block this thread.
                opened = open_beneath(base.descriptor, path, access | os.O_NONBLOCK | os.O_NOCTTY)
                found = os.fstat(opened)
                self._files[descriptor] = _HostFileDescriptor(
                    opened, file_number(found), base.grant, write, user, found.st_mode, found.st_size
                )
                return

    def adopt(
        self,
        descriptor: int,
        grant: OpenDirectory,
        opened: int,
        found: os.stat_result,
        user: FileUser,
        *,
        write: bool = False,
    ) -> None:
        """Take over a descriptor that the engine does not have, for a file that is confined to a grant."""
        self._files[descriptor] = _HostFileDescriptor(
            opened, file_number(found), grant, write, user, found.st_mode, found.st_size
        )
        self._verified.add(descriptor)

    def close(self, descriptor: int, *, keep_locks: bool = False) -> int | None:
        """Close a file. As on Linux, that releases all of the process's range locks on it.

        If `may_be_locked` holds, leave it open and return the host's descriptor, which the caller then owns.
        """
        self._verified.discard(descriptor)
        file = self._files.pop(descriptor, None)
        if file is None:
            return None
        # Closing alone would keep the locks while a child that the node is starting shares the descriptor.
        if self._range_holders or file.flocked:
            with contextlib.suppress(OSError):
                if not keep_locks and (holder := self._range_holders.pop((file.user, file.number), None)):
                    holder.ranges.clear()
                    _set_range_lock(holder, UNLOCKED, 0, 0)
                if file.flocked:
                    fcntl.flock(file.descriptor, fcntl.LOCK_UN)
        if _may_be_locked(file):
            return file.descriptor
        try:  # noqa: SIM105 - `suppress` would double the time
            os.close(file.descriptor)
        except OSError:
            pass
        return None

    def may_be_locked(self, descriptor: int) -> bool:
        """Return whether closing a file could release a lock of the embedding program (`host_locks.py`)."""
        return descriptor in self._files and _may_be_locked(self._files[descriptor])

    def has_file_to_delay(self) -> bool:
        """Return whether `close` would have to leave any of the files open."""
        return any(map(self.may_be_locked, self._files))

    def release(self) -> list[int]:
        """Close all files, because the process has ended. Return those that must stay open, like `close`."""
        return [each for each in map(self.close, list(self._files)) if each is not None]

    def read(self, descriptor: int, length: int, offset: int) -> bytes | None:
        """Read a file that is open only for reading, or return None to leave the call to the engine.

        The engine hands each read to another thread, which takes several times as long.
        """
        if descriptor in self._verified and not (file := self._files[descriptor]).writes:
            try:
                return os.pread(file.descriptor, length, offset)
            except (OSError, OverflowError):
                pass
        return None

    def write(self, descriptor: int, content: bytes, offset: int) -> int | None:
        """Write to a file, or return None to leave the call to the engine."""
        if descriptor in self._verified and (file := self._files[descriptor]).writes:
            with contextlib.suppress(OSError, OverflowError):
                return os.pwrite(file.descriptor, content, offset)
        return None

    def entries(self, descriptor: int, cookie: int, limit: int) -> bytes | None:
        """List a directory, or return None to leave the call to the engine."""
        try:
            return read_entries(self._files[descriptor].descriptor, cookie, limit)
        except OSError:
            return None

    def host_descriptor(self, descriptor: int) -> int:
        """Return the host's descriptor for a verified file."""
        return self._files[descriptor].descriptor

    def stat(self, descriptor: int) -> tuple[int, ...] | None:
        """Return a verified file's `stat_fields`, or None to leave the call to the engine."""
        try:
            return (
                stat_fields(os.fstat(self._files[descriptor].descriptor))
                if descriptor in self._verified
                else None
            )
        except OSError:
            return None

    def verify_same_file(self, descriptor: int, number: int) -> os.stat_result | None:
        """Check that the host and the engine have opened the same file, and return its metadata.

        `number` is the engine's `wasmtime_inode_number` for the file. Return None if the files differ.
        """
        file = self._find_host_descriptor(descriptor)
        with contextlib.suppress(OSError):
            if file is not None and _engine_number_of(found := os.fstat(file.descriptor)) == number:
                self._verified.add(descriptor)
                return found
        return None

    def is_verified(self, descriptor: int) -> bool:
        """Return whether `verify_same_file` has succeeded. Changing a file's mode or locks requires that."""
        return descriptor in self._verified

    def grant_of(self, descriptor: int) -> OpenDirectory:
        """Return the granted directory in which a verified file was opened."""
        return self._files[descriptor].grant

    def is_writable_grant(self, root: int) -> bool:
        """Return whether a directory was granted for writing."""
        return self._roots[root].writable

    # --- modes
    def stat_at(self, directory: int, path: str, number: int, *, follow: bool) -> os.stat_result | None:
        """Return the metadata of the file at a path, which unlike the engine's has the permission bits.

        Return None if it is not the expected file, that is, if its `wasmtime_inode_number` differs from
        `number`.
        """
        base = self._find_host_descriptor(directory)
        if base is None:
            return None
        try:
            opened = open_beneath(base.descriptor, path, os.O_PATH | (0 if follow else os.O_NOFOLLOW))
            try:
                found = os.fstat(opened)
            finally:
                os.close(opened)
        except (OSError, ValueError):
            return None
        return found if _engine_number_of(found) == number else None

    def set_mode(self, descriptor: int, mode: int) -> int:
        """Change a file's permission bits, except for changes that are unsafe for the host.

        See invariant 3 in the module docstring. Return the bits that the file then has. Raises `FileError`.
        """
        file = self._files[descriptor]
        if not file.grant.writable or mode & _SET_ID_BITS:
            raise FileError(abi.EPERM)
        with as_file_error():
            before = os.fstat(file.descriptor).st_mode
            # No error, because `shutil.copytree` sets the mode of its destination.
            roots = map(self._find_host_descriptor, self._roots)
            if any(root and root.number == file.number for root in roots):
                return before & VISIBLE_MODE_BITS
            self.withheld.pop(file.number, None)
            if (withheld := mode & ~before & _SHARED_WRITE_BITS) and stat.S_ISREG(before):
                if len(self.withheld) >= _MAX_WITHHELD_MODES:
                    del self.withheld[next(iter(self.withheld))]
                self.withheld[file.number] = withheld
            mode &= ~withheld
            mode |= stat.S_IRWXU if stat.S_ISDIR(before) else stat.S_IRUSR
            # On a directory, the setgid bit only selects the group of new files. Shared volumes rely on it.
            # Without the sticky bit, the host's users could remove each other's files.
            kept = stat.S_ISGID | stat.S_ISVTX if stat.S_ISDIR(before) else 0
            os.fchmod(file.descriptor, mode | before & kept)
            return (mode | before & kept) & VISIBLE_MODE_BITS

    def check_mode(self, descriptor: int, result: int, expected: int | None, path: str) -> None:
        """Warn the calling process if it expects another mode than `set_mode` has set (invariant 5)."""
        withdraw_warning(number := self._files[descriptor].number)
        if expected not in (None, result):
            defer_warning(
                number,
                f"{path!r:.200} got the mode {result:03o} instead of {expected:03o}, because it is in a "
                "granted directory; set such a mode on the host, or use a file in memory",
            )

    def take_over_write_bits(self, new: int, replaced: int) -> None:
        """Give a file the `withheld` permissions that the file which it has replaced had (invariant 4).

        Editors such as `sed -i` write a new file, copy the mode, and rename it. Raises `FileError`.
        """
        file = self._files[new]
        with as_file_error():
            found, old = os.fstat(file.descriptor), os.fstat(self.host_descriptor(replaced))
            bits = (withheld := self.withheld.pop(file.number, 0)) & old.st_mode
            # The names may have led elsewhere by the time that they were opened, even to a directory.
            if not (bits and stat.S_ISREG(found.st_mode) and stat.S_ISREG(old.st_mode)):
                return
            # With other names or another group, more files or more users would be affected than before.
            if (found.st_nlink, old.st_nlink, found.st_gid) != (1, 0, old.st_gid):
                return
            # With an ACL, the group's bits are a mask for the users and groups that it lists.
            if _access_list(file.descriptor) != _access_list(self.host_descriptor(replaced)):
                bits &= ~stat.S_IWGRP
            os.fchmod(file.descriptor, found.st_mode & 0o777 | bits)
            if bits == withheld:
                withdraw_warning(file.number)

    def had_set_id_bits(self, descriptor: int) -> bool:
        """Return whether a file had the setuid or setgid bit when it was opened."""
        return descriptor in self._files and bool(self._files[descriptor].mode & _SET_ID_BITS)

    def clear_set_id_bits(self, descriptor: int) -> None:
        """Clear a file's setuid and setgid bits. Raises `FileError`."""
        with as_file_error():
            mode = os.fstat(opened := self.host_descriptor(descriptor)).st_mode
            if mode & _SET_ID_BITS:
                os.fchmod(opened, stat.S_IMODE(mode) & ~_SET_ID_BITS)

    # --- locks
    def lock_file(self, descriptor: int, kind: int) -> None:
        """Take or release a lock like `flock`, without waiting. Raises `FileError`."""
        file = self._files[descriptor]
        file.flocked = True
        with as_file_error():
            fcntl.flock(file.descriptor, _FLOCK_OPERATIONS[kind] | fcntl.LOCK_NB)

    def lock_range(self, descriptor: int, kind: int, start: int, length: int) -> None:
        """Lock or unlock bytes like `F_SETLK`. Length 0 means an unbounded range. Raises `FileError`."""
        file = self._files[descriptor]
        # A real lock would make the directory private (`base/private_paths.py`), and block others' grants.
        # None is needed: nobody can open a directory for writing, and so take a conflicting lock.
        if kind == READ_LOCK and not file.writes and stat.S_ISDIR(os.fstat(file.descriptor).st_mode):
            return
        holder = self._range_holders.setdefault((file.user, file.number), file)
        unlocks_all = (kind, start, length) == (UNLOCKED, 0, 0)
        if (
            len(holder.ranges) >= MAX_LOCKED_RANGES
            and (start, length) not in holder.ranges
            and not unlocks_all
        ):
            raise FileError(ENOLCK)
        with as_file_error():
            if kind == WRITE_LOCK and file.writes and not holder.writes:
                _move_read_locks(holder, file)
                holder = self._range_holders[file.user, file.number] = file
            _set_range_lock(holder, kind, start, length)
        if kind == UNLOCKED:  # forget the ranges that it covers
            holder.ranges = {
                (at, size): each
                for (at, size), each in holder.ranges.items()
                if at < start or (length and (not size or at + size > start + length))
            }
            if not any(
                (not length or at < start + length) and (not size or start < at + size)
                for at, size in holder.ranges
            ):
                return
        holder.ranges.pop((start, length), None)
        holder.ranges[start, length] = kind

    def conflicting_lock(self, descriptor: int, kind: int, start: int, length: int) -> int:
        """Return the kind of another process's conflicting lock, or `UNLOCKED`. Raises `FileError`."""
        file = self._files[descriptor]
        holder = self._range_holders.get((file.user, file.number), file)
        with as_file_error():
            return range_lock_request(holder.descriptor, F_OFD_GETLK, kind, start, length)


def _move_read_locks(old: _HostFileDescriptor, new: _HostFileDescriptor) -> None:
    """Move byte-range locks to a descriptor that can also take write locks.

    The locks stay held during the move.
    """
    try:
        for (start, length), kind in old.ranges.items():
            _set_range_lock(new, kind, start, length)
    except OSError:
        _set_range_lock(new, UNLOCKED, 0, 0)
        raise
    _set_range_lock(old, UNLOCKED, 0, 0)
    new.ranges, old.ranges = old.ranges, {}
