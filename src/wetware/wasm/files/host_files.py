"""The host's descriptors for the files that one sandbox has opened in its granted directories.

Invariants:

1. Only regular files and directories are opened, because a FIFO or device could block the thread. The type is
   checked first, since merely opening those has effects.
2. At most `limits.descriptors` are open at a time, including streams, and files that had to stay open
   (`host_locks.py`). Further opens are refused and counted, and are then reported as the cause of an abnormal
   exit.
3. A file that the embedding program is known to have locked is borrowed from `spare_descriptors.py`. A guest
   has at most `MAX_BORROWED` descriptors for one such file, since they outlive it.
"""

from __future__ import annotations

import os
import stat
import threading
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

from wetware.wasm.common import abi
from wetware.wasm.files.confined_paths import is_entry, open_beneath
from wetware.wasm.files.delayed_closes import DELAYED_CLOSES
from wetware.wasm.files.file_types import FileError, file_error
from wetware.wasm.files.host_locks import HOST_LOCKS
from wetware.wasm.files.kernel_stat import file_number
from wetware.wasm.files.limit_reports import report_limit
from wetware.wasm.files.spare_descriptors import SPARE_DESCRIPTORS

if TYPE_CHECKING:
    from wetware.wasm.files.file_types import FileUser
    from wetware.wasm.runtime.wasi_setup import OpenDirectory

__all__ = ["HostFile", "HostFiles", "stat_beneath"]

MAX_BORROWED: Final = 64
_TEMPORARY_FILES: Final = 2
"""How many files one call may open for itself, beyond the guest's limit."""
_LEASE_ATTEMPTS: Final = 250
_LEASE_POLL_SECONDS: Final = 0.02
_OPENED_TYPES: Final = (stat.S_IFREG, stat.S_IFDIR)
_ALWAYS: Final = os.O_NONBLOCK | os.O_NOCTTY
"""Without O_NONBLOCK, a FIFO that has just replaced the file would block this thread."""


@dataclass(slots=True, eq=False)
class HostFile:
    """An open file or folder.

    Attributes:
        descriptor: The host's descriptor. If the guest may write, it also allows reading, for locks.
        grant: The granted directory in which the file was opened.
        number: Its `file_number`.
        mode, size: Its mode and size at that time.
        reads, writes: What the guest may do with its content.
        created: Whether opening it created the file.
        is_borrowed: See invariant 3.
        is_changed: Whether its content was changed through this descriptor.
        syncs_writes: Whether each write waits for the disk. A borrowed descriptor could not have `O_SYNC`.
        user: The process that opened it.
        flocked: Whether it may hold a lock on the whole file.
        ranges: The most recent kind of lock on each byte range (start, length), in the order of the locking
            calls.
    """

    descriptor: int
    grant: OpenDirectory
    number: int
    mode: int
    size: int
    reads: bool = True
    writes: bool = False
    created: bool = False
    is_borrowed: bool = False
    is_changed: bool = False
    syncs_writes: bool = False
    user: FileUser | None = None
    flocked: bool = False
    ranges: dict[tuple[int, int], int] = field(default_factory=dict)


def stat_beneath(folder: int, path: bytes, *, follow: bool) -> os.stat_result:
    """Return the metadata of the file at a path below an open folder. Raises `FileError`."""
    try:
        if is_entry(path):
            found = os.lstat(path, dir_fd=folder)
            if not (follow and stat.S_ISLNK(found.st_mode)):
                return found
        located = open_beneath(folder, path, os.O_PATH if follow else os.O_PATH | os.O_NOFOLLOW)
        try:
            return os.fstat(located)
        finally:
            os.close(located)  # unlike others, such a descriptor releases no locks
    except OSError as error:
        raise file_error(error) from None


def _open_after_lease(folder: int, path: bytes, flags: int) -> int:
    """Open a file. If a program such as Samba has a lease on it, wait a while for that to be given up."""
    for _ in range(_LEASE_ATTEMPTS):
        try:
            return open_beneath(folder, path, flags | _ALWAYS)
        except FileError as error:
            if error.number != abi.EAGAIN:
                raise
        threading.Event().wait(_LEASE_POLL_SECONDS)  # a worker may not make the system call of `time.sleep`
    raise FileError(abi.EAGAIN)


class HostFiles:
    """Opens and closes the host's descriptors of one sandbox.

    Attributes:
        free: How many more files may be opened.
        refused: The number of opens that failed because of the descriptor limit.
    """

    __slots__ = ("_borrowed", "_left_open", "free", "refused")

    def __init__(self, limit: int) -> None:
        self.free = limit
        self.refused = 0
        self._borrowed: list[int] = []  # their `file_number`
        self._left_open: list[HostFile] = []

    def open_grant(self, grant: OpenDirectory) -> HostFile:
        """Open a granted directory. Raises `OSError`."""
        try:
            opened = os.open(".", os.O_RDONLY | os.O_DIRECTORY, dir_fd=grant.descriptor)
        except PermissionError:  # its files may be accessible although it cannot be listed
            opened = os.open(".", os.O_PATH, dir_fd=grant.descriptor)
        self.free -= 1
        return self._checked(opened, grant)

    def check_free(self) -> None:
        """Raise `FileError` if no further file may be opened."""
        for at_risk in False, True:
            if self.free > 0:
                return
            self._left_open = [each for each in self._left_open if not self._close_guarded(each, at_risk)]
        if self.free <= 0:
            self.refused += 1
            report_limit("descriptors")
            raise FileError(abi.EMFILE)

    def open(self, folder: int, grant: OpenDirectory, path: bytes, flags: int) -> HostFile:
        """Open a path below an open folder of a grant, with the flags of `os.open`. Raises `FileError`."""
        if self.free <= -_TEMPORARY_FILES:
            self.check_free()
        found = None
        if not flags & os.O_DIRECTORY:
            try:
                found = stat_beneath(folder, path, follow=not flags & os.O_NOFOLLOW)
            except FileError as error:
                # With a final slash, creating fails whatever is there.
                if not (flags & os.O_CREAT and (error.number == abi.ENOENT or path.endswith(b"/"))):
                    raise
        if found is not None and not flags & os.O_EXCL:
            if stat.S_IFMT(found.st_mode) not in (*_OPENED_TYPES, stat.S_IFLNK):
                raise FileError(abi.EACCES)
            if SPARE_DESCRIPTORS.files and file_number(found) in SPARE_DESCRIPTORS.files:
                borrowed = self._borrow(folder, grant, path, flags)
                if borrowed is not None:
                    return borrowed
        try:
            # Locks that are taken through any of a process's descriptors can need both kinds of access.
            both = flags & ~os.O_WRONLY | os.O_RDWR if flags & os.O_WRONLY else flags
            opened = _open_after_lease(folder, path, both)
        except FileError as error:
            if error.number != abi.EACCES or not flags & os.O_WRONLY:
                raise
            opened = _open_after_lease(folder, path, flags)
        self.free -= 1
        file = self._checked(opened, grant)
        file.created = found is None and bool(flags & os.O_CREAT)
        return file

    def _checked(self, opened: int, grant: OpenDirectory) -> HostFile:
        """Take over a new descriptor. Its file may have been replaced since its type was checked."""
        try:
            found = os.fstat(opened)
            if stat.S_IFMT(found.st_mode) not in _OPENED_TYPES:
                raise FileError(abi.EACCES)
        except OSError as error:
            self.free += 1
            os.close(opened)
            raise file_error(error) from None
        return HostFile(opened, grant, file_number(found), found.st_mode, found.st_size)

    def _borrow(self, folder: int, grant: OpenDirectory, path: bytes, flags: int) -> HostFile | None:
        """Open a file that is known to be locked. Return None if another file has taken its name."""
        located = open_beneath(folder, path, os.O_PATH | flags & os.O_NOFOLLOW)
        try:
            found = os.fstat(located)
            number = file_number(found)
            if number not in SPARE_DESCRIPTORS.files or not stat.S_ISREG(found.st_mode):
                return None
            if self._borrowed.count(number) >= MAX_BORROWED:
                raise FileError(abi.EMFILE)
            opened = SPARE_DESCRIPTORS.borrow(located, write=bool(flags & (os.O_ACCMODE | os.O_TRUNC)))
        except OSError as error:
            raise file_error(error) from None
        finally:
            os.close(located)
        self.free -= 1
        self._borrowed.append(number)
        file = HostFile(opened, grant, number, found.st_mode, found.st_size, is_borrowed=True)
        try:
            if flags & os.O_TRUNC:
                os.ftruncate(opened, 0)
        except OSError as error:
            self.close(file)
            raise file_error(error) from None
        return file

    def close(self, file: HostFile) -> None:
        """Close a file, or keep it open while that could release a lock of the embedding program.

        Raises `FileError` if the file system reports a failed write only now. The file is closed even then.
        """
        if file.is_borrowed:
            self._borrowed.remove(file.number)
        if not (stat.S_ISREG(file.mode) and HOST_LOCKS.may_be_locked(file.descriptor, file.size)):
            self.free += 1
            try:
                os.close(file.descriptor)
            except OSError as error:
                if file.writes:
                    raise file_error(error) from None
        elif self._close_guarded(file, at_risk=False):
            pass
        elif file.is_borrowed:
            self.free += 1
            SPARE_DESCRIPTORS.give_back(file.descriptor)
        else:
            self._left_open.append(file)
            SPARE_DESCRIPTORS.note_if_locked(file.descriptor)

    def _close_guarded(self, file: HostFile, at_risk: bool) -> bool:
        is_closed = HOST_LOCKS.close([file.descriptor], at_risk=at_risk)
        self.free += is_closed
        return is_closed

    def release(self) -> None:
        """Hand over the files that had to stay open, because the process has ended."""
        left_open = [each.descriptor for each in self._left_open]
        self._left_open = []
        if left_open:
            DELAYED_CLOSES.add(left_open)
