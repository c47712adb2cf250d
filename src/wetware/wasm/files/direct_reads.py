"""Opens files for reading, and describes them, without the engine, which takes ten times as long.

Invariants:

1. A file that is only read is opened here if the kernel can confine its path (`kernel_stat.py`). Every other
   case, and every error but a missing file, is left to the engine.
2. The engine opens such a file too once a call needs that, and must find the same file.
3. Nothing here enters the engine's store, except through the methods of `FileStore`.
"""

from __future__ import annotations

import contextlib
from typing import TYPE_CHECKING, Final

from wetware.wasm.files.file_store import FileStore
from wetware.wasm.files.file_types import FileError, Stat
from wetware.wasm.files.kernel_stat import KernelStatLookup, open_entry, stat_entry, stat_fields
from wetware.wasm.wasi import abi

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.wasm.unsafe.store import Instance
    from wetware.wasm.wasi.setup import OpenDirectory

__all__ = ["FIRST_KERNEL_FD", "DirectReadStore"]

FIRST_KERNEL_FD: Final = 1 << 30  # the descriptors from here on are unknown to the engine


class DirectReadStore(FileStore):
    """A file store with fast paths for reading."""

    __slots__ = ("_engine_copies", "_kernel_stat")

    def __init__(self, instance: Instance, limit: int, directories: Sequence[OpenDirectory]) -> None:
        super().__init__(instance, limit, directories)
        self._kernel_stat: KernelStatLookup | None = KernelStatLookup(directories)
        self._engine_copies: dict[int, int] = {}  # see invariant 2

    def _call(self, name: str, *arguments: int) -> None:
        if name.startswith("fd_") and arguments[0] >= FIRST_KERNEL_FD:
            arguments = self._in_engine(arguments[0]), *arguments[1:]
        super()._call(name, *arguments)

    def open(self, directory: int, lookup: int, path: str, flags: int, *, read: bool, write: bool) -> int:
        if (
            read
            and not (write or flags)
            and (number := self.open_to_read(directory, lookup, path, folder=False))
        ):
            return number
        return super().open(self._in_engine(directory), lookup, path, flags, read=read, write=write)

    def open_to_read(self, directory: int, lookup: int, path: str, *, folder: bool) -> int | None:
        """Open a folder or else a regular file without the engine, or return None if that is not possible.

        Once someone else has renamed such a folder, paths that start at its descriptor may not be found.
        """
        self._check_locked()
        if self._free <= 0 or (kernel := self._kernel_stat) is None:
            return None
        self._last_stat = found = None
        if directory >= FIRST_KERNEL_FD:
            found = open_entry(self._host.host_descriptor(directory), path, folder=folder)
            directory, parent = self._paths[directory]
            path = f"{parent}/{path}"
        elif directory in self.roots:
            found = kernel.open_to_read(
                directory - self.roots.start, path, follow=bool(lookup), folder=folder
            )
            if found is None and kernel.is_missing:
                raise FileError(abi.ENOENT)
        if found is None:
            return None
        self._free -= 1
        self._host.adopt(number := FIRST_KERNEL_FD + found[0], self._grants[directory], *found, self.user)
        self._paths[number] = directory, path
        if folder:
            self.folders.add(number)
        return number

    def _in_engine(self, descriptor: int) -> int:
        if descriptor < FIRST_KERNEL_FD:
            return descriptor
        if self._region is None:
            raise FileError(abi.EIO)
        if descriptor not in self._engine_copies:
            directory, path = self._paths[descriptor]
            self._free += 1  # it does not count against the guest's limit
            try:
                copy = super().open(directory, 1, path, 0, read=True, write=False)
            except FileError:
                self._free -= 1
                raise
            self._engine_copies[descriptor] = copy
        if self.stat(copy := self._engine_copies[descriptor]).number != self.stat(descriptor).number:
            raise FileError(abi.ENOENT)  # another file has taken its name
        return copy

    def close(self, descriptor: int, *, keep_locks: bool = False) -> None:
        super().close(descriptor, keep_locks=keep_locks)
        if (copy := self._engine_copies.pop(descriptor, None)) is not None:
            self._free -= 1
            super().close(copy, keep_locks=True)

    def _finish_close(self, descriptor: int) -> None:
        if descriptor < FIRST_KERNEL_FD:
            super()._finish_close(descriptor)
        else:
            self._free += 1

    def stat_entry(self, folder: int, name: str) -> Stat | None:
        """Describe a regular file or a folder in an open folder without the engine. Otherwise return None."""
        self._check_locked()
        if self._region is None or not self._host.is_verified(folder):
            return None
        found = stat_entry(self._host.host_descriptor(folder), name)
        fields = None if found is None else stat_fields(found)
        return None if fields is None or fields[2] == abi.FILETYPE_SYMBOLIC_LINK else Stat(fields)

    def stat_at(self, directory: int, lookup: int, path: str) -> Stat:
        if directory in self.folders and (found := self.stat_entry(directory, path)) is not None:
            return self._cache_stat(found, directory, None, path)
        if directory in self.roots and (kernel := self._kernel_stat):
            fields = kernel.stat_at(directory - self.roots.start, path, follow=bool(lookup))
            if fields is not None:
                return self._cache_stat(Stat(fields), directory, lookup if kernel.followed else None, path)
            if kernel.is_missing:
                self._last_stat = None
                raise FileError(abi.ENOENT)
        return super().stat_at(self._in_engine(directory), lookup, path)

    def rename(self, directory: int, path: str, other: int, new: str) -> None:
        for descriptor in [each for each in self._paths if each >= FIRST_KERNEL_FD]:
            if descriptor not in self._engine_copies:  # afterwards, its path may no longer lead to it
                with contextlib.suppress(FileError):
                    self._in_engine(descriptor)
        super().rename(directory, path, other, new)

    def release(self) -> None:
        super().release()
        self._kernel_stat = None
