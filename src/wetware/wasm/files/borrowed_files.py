"""Serves the files that the embedding program has locked from `spare_descriptors.py`.

Invariants:

1. The engine never opens such a file, because its descriptors can be neither closed nor reused.
2. An open has the same checks as one by the engine. The path is resolved by `stat_at`, which is confined.
3. A guest has at most `MAX_BORROWED` descriptors for one file, since they outlive it.
"""

from __future__ import annotations

import contextlib
import os
import time
from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.base.linux import append_to_file
from wetware.wasm.component.bytes_as_text import bytes_of, text_of
from wetware.wasm.files.direct_reads import FIRST_KERNEL_FD, DirectReadStore
from wetware.wasm.files.file_store import CREATE_FLAG, TRUNCATE_FLAG
from wetware.wasm.files.file_types import MAX_TRANSFER_BYTES, FileError
from wetware.wasm.files.host_files import as_file_error
from wetware.wasm.files.kernel_stat import file_number, open_beneath
from wetware.wasm.files.spare_descriptors import SPARE_DESCRIPTORS
from wetware.wasm.wasi import abi

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from wetware.wasm.unsafe.store import Instance
    from wetware.wasm.wasi.setup import OpenDirectory

__all__ = ["BorrowingStore"]

MAX_BORROWED: Final = 64
_GIVEN_TIME, _CURRENT_TIME = 1, 2  # WASI's flags for the time of access; those for modification follow


class _Borrowed(NamedTuple):
    """A file's `file_number`, and whether the guest may read it and change its times."""

    number: int
    reads: bool
    is_in_writable_grant: bool


def _new_time(flags: int, given: int, old: int) -> int:
    if flags & _GIVEN_TIME and flags & _CURRENT_TIME:
        raise FileError(abi.EINVAL)
    return given if flags & _GIVEN_TIME else time.time_ns() if flags & _CURRENT_TIME else old


class BorrowingStore(DirectReadStore):
    """A file store that leaves no descriptor behind for a file that is known to be locked."""

    __slots__ = ("_borrowed",)

    def __init__(self, instance: Instance, limit: int, directories: Sequence[OpenDirectory]) -> None:
        super().__init__(instance, limit, directories)
        self._borrowed: dict[int, _Borrowed] = {}

    def open(self, directory: int, lookup: int, path: str, flags: int, *, read: bool, write: bool) -> int:
        if (
            SPARE_DESCRIPTORS.files
            and not flags & ~(CREATE_FLAG | TRUNCATE_FLAG)
            and (number := self._borrow(directory, lookup, path, flags, read=read, write=write))
        ):
            return number
        return super().open(directory, lookup, path, flags, read=read, write=write)

    def open_to_read(self, directory: int, lookup: int, path: str, *, folder: bool) -> int | None:
        if SPARE_DESCRIPTORS.files and not folder and self._locked_number(directory, lookup, path):
            return None  # the caller then uses `open`
        return super().open_to_read(directory, lookup, path, folder=folder)

    def _locked_number(self, directory: int, lookup: int, path: str) -> int | None:
        """Return the `file_number` of the file at a path, if it is known to be locked."""
        self._check_locked()
        try:
            found = self.stat_at(directory, lookup, path)
        except FileError:
            return None
        is_file = found.filetype == abi.FILETYPE_REGULAR and found.mode is not None
        return found.number if is_file and found.number in SPARE_DESCRIPTORS.files else None

    def _borrow(
        self, directory: int, lookup: int, path: str, flags: int, *, read: bool, write: bool
    ) -> int | None:
        """Open a file that is known to be locked. Return None to leave the call to the engine."""
        if (number := self._locked_number(directory, lookup, path)) is None:
            return None
        self._check_free()
        if sum(each.number == number for each in self._borrowed.values()) >= MAX_BORROWED:
            raise FileError(abi.EMFILE)
        grant = self._host_file(directory, abi.EIO).grant_of(directory)
        if (write or flags) and not grant.writable:
            return None
        writes, entry = write or bool(flags & TRUNCATE_FLAG), (directory, lookup, path)
        checked = self._changing(*entry, content=True) if write or flags else contextlib.nullcontext(entry)
        with checked as (folder, follow, name), as_file_error():
            base = self._host_file(folder, abi.EIO).host_descriptor(folder)
            try:
                located = open_beneath(base, name, os.O_PATH | (0 if follow else os.O_NOFOLLOW))
            except OSError:
                return None
            try:
                if file_number(found := os.fstat(located)) != number:  # another file has taken its name
                    return None
                opened = SPARE_DESCRIPTORS.borrow(located, write=writes)
            finally:
                os.close(located)
        self._free -= 1
        self._host.adopt(
            descriptor := FIRST_KERNEL_FD + opened, grant, opened, found, self.user, write=writes
        )
        self._paths[descriptor] = directory, path
        self._borrowed[descriptor] = _Borrowed(number, read or not write, grant.writable)
        if writes:
            self._unwritten.add(descriptor)
        if flags & TRUNCATE_FLAG:
            try:
                self.set_size(descriptor, 0)
            except FileError:
                self.close(descriptor, keep_locks=True)
                raise
        return descriptor

    def _in_engine(self, descriptor: int) -> int:
        if descriptor in self._borrowed:  # all calls that are valid for a regular file are made here
            raise FileError(abi.ENOTDIR)
        return super()._in_engine(descriptor)

    def _close_unless_locked(self, opened: int, *, at_risk: bool) -> None:
        super()._close_unless_locked(opened, at_risk=at_risk)
        if (descriptor := self._left_open.get(opened)) in self._borrowed:
            self._finish_close(self._left_open.pop(opened))
            SPARE_DESCRIPTORS.give_back(opened)
        elif descriptor is not None:
            SPARE_DESCRIPTORS.note_if_locked(opened)

    def _finish_close(self, descriptor: int) -> None:
        self._borrowed.pop(descriptor, None)
        super()._finish_close(descriptor)

    @contextlib.contextmanager
    def _using(self, descriptor: int) -> Iterator[int]:
        """Yield the host's descriptor for a borrowed file, and convert the errors of its use."""
        try:
            with as_file_error():
                yield self._host_file(descriptor, abi.EIO).host_descriptor(descriptor)
        except OverflowError:
            raise FileError(abi.EINVAL) from None

    def read(self, descriptor: int, length: int, offset: int) -> bytes:
        if descriptor not in self._borrowed:
            return super().read(descriptor, length, offset)
        if not self._borrowed[descriptor].reads:
            raise FileError(abi.EBADF)
        with self._using(descriptor) as opened:
            return os.pread(opened, min(length, MAX_TRANSFER_BYTES), offset)

    def read_text(self, descriptor: int, length: int, offset: int) -> bytes:
        if descriptor not in self._borrowed:
            return super().read_text(descriptor, length, offset)
        return text_of(self.read(descriptor, length, offset))

    def _write_borrowed(self, descriptor: int, content: bytes, offset: int | None) -> int:
        self._prepare_write(descriptor)
        with self._using(descriptor) as opened:
            part = content[:MAX_TRANSFER_BYTES]
            return append_to_file(opened, part) if offset is None else os.pwrite(opened, part, offset)

    def _write_via_engine(self, descriptor: int, content: bytes, offset: int) -> int:
        if descriptor not in self._borrowed:
            return super()._write_via_engine(descriptor, content, offset)
        return self._write_borrowed(descriptor, content, offset)

    def append(self, descriptor: int, content: bytes, *, as_text: bool) -> int:
        if descriptor not in self._borrowed:
            return super().append(descriptor, content, as_text=as_text)
        return self._write_borrowed(descriptor, bytes_of(content) if as_text else content, None)

    def set_size(self, descriptor: int, size: int) -> None:
        if descriptor not in self._borrowed:
            super().set_size(descriptor, size)
            return
        self._prepare_write(descriptor)
        with self._using(descriptor) as opened:
            os.ftruncate(opened, size)

    def set_times(self, descriptor: int, accessed: int, modified: int, flags: int) -> None:
        if descriptor not in self._borrowed:
            super().set_times(descriptor, accessed, modified, flags)
            return
        if not self._borrowed[descriptor].is_in_writable_grant:
            raise FileError(abi.EPERM)
        self._check_unprotected(descriptor)
        with self._using(descriptor) as opened:
            old = os.fstat(opened)
            times = (
                _new_time(flags, accessed, old.st_atime_ns),
                _new_time(flags >> 2, modified, old.st_mtime_ns),
            )
            os.utime(opened, ns=times)

    def release(self) -> None:
        super().release()
        self._borrowed.clear()
