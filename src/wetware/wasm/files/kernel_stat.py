"""A fast path for `stat`, reading and listings in granted directories, which asks the kernel directly.

The engine runs each file operation on another thread, which takes ten times as long as `stat` itself. Here,
Linux's `RESOLVE_BENEATH` confines a path to its directory, which is also the engine's first choice.
An entry of an open folder is confined by its name, which has no slash and is not followed.

Invariants:

1. Only successful lookups and missing files are answered here. Special files and all other errors are left
   to the engine (`file_store.py`).
2. Guests know a file by its `file_number`, whichever way it was looked up.
"""

from __future__ import annotations

import ctypes
import errno
import os
import platform
import stat
import struct
from functools import lru_cache
from typing import TYPE_CHECKING, Final, cast

from wetware.wasm.wasi import abi
from wetware.wasm.wasi.listing import DIRENT_HEADER

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from wetware.wasm.wasi.setup import OpenDirectory

__all__ = ["VISIBLE_MODE_BITS", "KernelStatLookup", "file_number", "open_beneath", "read_entries"]
__all__ += ["open_entry", "stat_entry", "stat_fields", "wasmtime_inode_number"]

VISIBLE_MODE_BITS: Final = 0o1777
"""The permission bits that guests see. `shutil.copy` would try to copy setuid and setgid bits, and fail."""

_OPENAT2: Final = 437
"""The system call number of `openat2`, which is the same on all supported architectures."""
_HAS_OPENAT2: Final = platform.machine() in {"x86_64", "aarch64"}
_GETDENTS64: Final = {"x86_64": 217, "aarch64": 61}.get(platform.machine())
_KERNEL_DIRENT: Final = struct.Struct("=Q8xHB")
"""An entry's inode, length and type. Its name follows."""
_NAME_OFFSET: Final = _KERNEL_DIRENT.size
_DIRENT_BUFFER_BYTES: Final = 8 << 10
_DirentBuffer: Final = type(ctypes.create_string_buffer(_DIRENT_BUFFER_BYTES))
_O_PATH: Final = getattr(os, "O_PATH", 0)
_RESOLVE_BENEATH: Final = 0x08
_RESOLVE_NO_MAGICLINKS: Final = 0x02
_OPEN_HOW_LAYOUT: Final = struct.Struct("=QQQ")

_FILETYPE_BY_MODE: Final = {
    stat.S_IFDIR: abi.FILETYPE_DIRECTORY,
    stat.S_IFREG: abi.FILETYPE_REGULAR,
    stat.S_IFLNK: abi.FILETYPE_SYMBOLIC_LINK,
}
_LISTED_FILETYPES: Final = {**_FILETYPE_BY_MODE, stat.S_IFBLK: 1, stat.S_IFCHR: abi.FILETYPE_CHARACTER_DEVICE}
_UINT64_MASK: Final = (1 << 64) - 1
_DEVICE_FACTOR: Final = 0x9E3779B97F4A7C15
"""Spreads a device number over all bits, so that the files of two devices get different numbers."""
_TYPE_BITS: Final = 0o170000
_syscall: Final[Callable[..., int]] = ctypes.CDLL(None, use_errno=True).syscall


def _open_how(flags: int) -> bytes:
    # Without RESOLVE_BENEATH, `..` and symbolic links would lead out of the granted directory.
    return _OPEN_HOW_LAYOUT.pack(flags | os.O_CLOEXEC, 0, _RESOLVE_BENEATH | _RESOLVE_NO_MAGICLINKS)


_FOLLOW, _NO_FOLLOW = _open_how(_O_PATH), _open_how(_O_PATH | os.O_NOFOLLOW)
_READ_FLAGS: Final = os.O_RDONLY | os.O_NONBLOCK | os.O_NOCTTY
"""Without O_NONBLOCK, a FIFO that has just replaced the file would block this thread."""
_READ: Final = {
    (follow, folder): _open_how(_READ_FLAGS | os.O_NOFOLLOW * (not follow) | os.O_DIRECTORY * folder)
    for follow in (False, True)
    for folder in (False, True)
}


def file_number(found: os.stat_result) -> int:
    """Return the inode number that guests see. They have one device for all granted directories."""
    return (found.st_ino ^ found.st_dev * _DEVICE_FACTOR) & _UINT64_MASK


def stat_fields(found: os.stat_result) -> tuple[int, ...] | None:
    """Return metadata in the field order of `Stat`, or None for a special file."""
    kind = _FILETYPE_BY_MODE.get(found.st_mode & _TYPE_BITS)
    if kind is None:
        return None
    number, mode = file_number(found), found.st_mode & VISIBLE_MODE_BITS
    accessed, modified, changed = found.st_atime_ns, found.st_mtime_ns, found.st_ctime_ns
    return 1, number, kind, found.st_nlink, found.st_size, accessed, modified, changed, mode


class KernelStatLookup:
    """Looks up and opens files in the granted directories of one process.

    Each method takes the index of a directory and a path below it, and returns None if it has no result.

    Attributes:
        followed: Whether the last lookup followed a symbolic link.
        is_missing: Whether it failed because the file does not exist. Otherwise the engine must be asked.
    """

    __slots__ = ("_directories", "followed", "is_missing")

    def __init__(self, directories: Sequence[OpenDirectory]) -> None:
        self._directories = directories if _O_PATH and _HAS_OPENAT2 else ()
        self.followed = self.is_missing = False

    def stat_at(self, directory: int, path: str, *, follow: bool) -> tuple[int, ...] | None:
        """Return a file's `stat_fields`."""
        found = self._stat_beneath(directory, path, _NO_FOLLOW)
        self.followed = follow and found is not None and stat.S_ISLNK(found.st_mode)
        if self.followed:
            found = self._stat_beneath(directory, path, _FOLLOW)
        return None if found is None else stat_fields(found)

    def open_to_read(
        self, directory: int, path: str, *, follow: bool, folder: bool
    ) -> tuple[int, os.stat_result] | None:
        """Open a folder or else a regular file, and return the host's descriptor and the metadata."""
        if not folder:  # merely opening a FIFO or a device has effects
            found = self._stat_beneath(directory, path, _FOLLOW if follow else _NO_FOLLOW)
            if found is None or not stat.S_ISREG(found.st_mode):
                return None
        opened = self._open_beneath(directory, path, _READ[follow, folder])
        return None if opened < 0 else _with_metadata(opened, folder=folder)

    def _open_beneath(self, directory: int, path: str, how: bytes) -> int:
        self.is_missing = False
        if directory >= len(self._directories) or "\0" in path:
            return -1
        encoded = path.encode(errors="surrogateescape")
        opened = _syscall(_OPENAT2, self._directories[directory].descriptor, encoded, how, len(how))
        self.is_missing = opened < 0 and ctypes.get_errno() == errno.ENOENT
        return opened

    def _stat_beneath(self, directory: int, path: str, how: bytes) -> os.stat_result | None:
        if (opened := self._open_beneath(directory, path, how)) < 0:
            return None
        try:
            return os.fstat(opened)
        finally:
            os.close(opened)


def _with_metadata(opened: int, *, folder: bool) -> tuple[int, os.stat_result] | None:
    try:
        found = os.fstat(opened)
        if folder or stat.S_ISREG(found.st_mode):  # the file may have been replaced since its check
            return opened, found
    except OSError:
        pass
    os.close(opened)
    return None


def _is_entry(name: str) -> bool:
    """Return whether a path can only name an entry of its folder, provided that no link is followed."""
    return "/" not in name and name != ".."


def stat_entry(folder: int, name: str) -> os.stat_result | None:
    """Return the metadata of an open folder's entry, without following a link. Return None for any error."""
    try:
        return os.lstat(name.encode(errors="surrogateescape"), dir_fd=folder) if _is_entry(name) else None
    except (OSError, ValueError):
        return None


def open_entry(directory: int, name: str, *, folder: bool) -> tuple[int, os.stat_result] | None:
    """Like `KernelStatLookup.open_to_read`, for an open folder's entry that is not a link."""
    if not _is_entry(name):
        return None
    if not folder and ((found := stat_entry(directory, name)) is None or not stat.S_ISREG(found.st_mode)):
        return None
    flags = _READ_FLAGS | os.O_NOFOLLOW | os.O_DIRECTORY * folder
    try:
        opened = os.open(name.encode(errors="surrogateescape"), flags, dir_fd=directory)
    except (OSError, ValueError):
        return None
    return _with_metadata(opened, folder=folder)


def open_beneath(directory: int, path: str, flags: int) -> int:
    """Open an existing file below an open directory. Raises `OSError`.

    A kernel without `openat2` does not confine the path. So pass only paths that the engine has just opened,
    and compare the `wasmtime_inode_number` with the engine's before using the descriptor.
    """
    encoded = path.encode(errors="replace")
    if _HAS_OPENAT2:
        how = _open_how(flags)
        opened: int = _syscall(_OPENAT2, directory, encoded, how, len(how))
        if opened >= 0:
            return opened
        if (code := ctypes.get_errno()) not in (errno.ENOSYS, errno.EPERM):  # EPERM: a container's filter
            raise OSError(code, os.strerror(code))
    return os.open(encoded, flags, dir_fd=directory)


def read_entries(folder: int, cookie: int, limit: int) -> bytes | None:
    """List an open folder like the engine's `fd_readdir`, or return None if the engine must be asked.

    `os.scandir` would give up the GIL for every entry. Raises `OSError`.
    """
    if _GETDENTS64 is None:
        return None
    own, pack, unpack = os.fstat(folder), DIRENT_HEADER.pack, _KERNEL_DIRENT.unpack_from
    listing, count, device = bytearray(), 2, own.st_dev * _DEVICE_FACTOR & _UINT64_MASK
    for name in (b".", b"..")[cookie:]:
        listing += pack(len(name), own.st_ino ^ device, len(name), abi.FILETYPE_DIRECTORY) + name
    os.lseek(folder, 0, os.SEEK_SET)
    buffer = _DirentBuffer()
    while len(listing) < limit and (size := _syscall(_GETDENTS64, folder, buffer, _DIRENT_BUFFER_BYTES)):
        if size < 0:
            return None
        raw, at = cast("bytes", buffer[:size]), 0
        while at < size:
            inode, length, kind = unpack(raw, at)
            name = raw[(begin := at + _NAME_OFFSET) : raw.index(0, begin)]
            at += length
            if name not in (b".", b"..") and (count := count + 1) > cookie:
                mode = kind << 12 or stat.S_IFMT(os.lstat(name, dir_fd=folder).st_mode)
                kind = _LISTED_FILETYPES.get(mode, abi.FILETYPE_UNKNOWN)
                listing += pack(count, inode ^ device, len(name), kind) + name
    return bytes(listing[:limit])


@lru_cache(maxsize=4096)
def wasmtime_inode_number(device: int, inode: int) -> int:
    """Return the inode number that wasmtime reports for a file.

    That is the unkeyed SipHash-1-3 of the file's real device and inode numbers.
    """
    v0, v1, v2, v3 = 0x736F6D6570736575, 0x646F72616E646F6D, 0x6C7967656E657261, 0x7465646279746573
    for word in (device & _UINT64_MASK, inode & _UINT64_MASK, 16 << 56, None, None, None):
        if word is not None:
            v3 ^= word
        v0 = v0 + v1 & _UINT64_MASK
        v1 = (v1 << 13 | v1 >> 51) & _UINT64_MASK ^ v0
        v0 = (v0 << 32 | v0 >> 32) & _UINT64_MASK
        v2 = v2 + v3 & _UINT64_MASK
        v3 = (v3 << 16 | v3 >> 48) & _UINT64_MASK ^ v2
        v0 = v0 + v3 & _UINT64_MASK
        v3 = (v3 << 21 | v3 >> 43) & _UINT64_MASK ^ v0
        v2 = v2 + v1 & _UINT64_MASK
        v1 = (v1 << 17 | v1 >> 47) & _UINT64_MASK ^ v2
        v2 = (v2 << 32 | v2 >> 32) & _UINT64_MASK
        if word is not None:
            v0 ^= word
        if word == 16 << 56:  # the last word; the finalization rounds follow
            v2 ^= 0xFF
    return v0 ^ v1 ^ v2 ^ v3
