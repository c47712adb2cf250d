"""A fast path for `stat` and listings in granted directories, which queries the kernel directly.

The engine runs each file operation on another thread, which takes ten times as long as `stat` itself. Here,
Linux's `RESOLVE_BENEATH` confines a path to its directory, which is also the engine's first choice.

Invariants:

1. Only successful lookups are answered here. Other paths and all errors are left to the engine
   (`file_store.py`).
2. A file's number is the one that the engine would give it, a hash of its device and inode. `FileStore`
   verifies that before using the first result.
"""

from __future__ import annotations

import ctypes
import errno
import os
import platform
import stat
import struct
from functools import lru_cache
from typing import TYPE_CHECKING, Any, Final

from wetware.wasm.wasi import abi
from wetware.wasm.wasi.listing import DIRENT_HEADER

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from wetware.wasm.wasi.setup import OpenDirectory

__all__ = ["VISIBLE_MODE_BITS", "KernelStatLookup", "open_beneath", "read_entries", "wasmtime_inode_number"]

VISIBLE_MODE_BITS: Final = 0o1777
"""The permission bits that guests see. `shutil.copy` would try to copy setuid and setgid bits, and fail."""

_OPENAT2: Final = 437
"""The system call number of `openat2`, which is the same on all `_SUPPORTED_ARCHITECTURES`."""
_SUPPORTED_ARCHITECTURES: Final = {"x86_64", "aarch64"}
_GETDENTS64: Final = {"x86_64": 217, "aarch64": 61}.get(platform.machine())
_KERNEL_DIRENT: Final = struct.Struct("=Q8xHB")
"""An entry's inode, length and type. Its name follows."""
_DIRENT_BUFFER_BYTES: Final = 32 << 10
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
_syscall: Final[Callable[..., int]] = ctypes.CDLL(None, use_errno=True).syscall


class KernelStatLookup:
    """Looks up file metadata in the granted directories of one process.

    Args:
        directories: The directories.

    Attributes:
        followed: Whether the last lookup followed a symbolic link.
    """

    __slots__ = ("_directories", "_follow", "_link", "followed")

    def __init__(self, directories: Sequence[OpenDirectory]) -> None:
        self._directories = directories if _O_PATH and platform.machine() in _SUPPORTED_ARCHITECTURES else ()
        flags = _O_PATH | os.O_CLOEXEC
        # Without RESOLVE_BENEATH, `..` and symbolic links would lead out of the granted directory.
        resolve = _RESOLVE_BENEATH | _RESOLVE_NO_MAGICLINKS
        self._follow = _OPEN_HOW_LAYOUT.pack(flags, 0, resolve)
        self._link = _OPEN_HOW_LAYOUT.pack(flags | os.O_NOFOLLOW, 0, resolve)
        self.followed = False

    def stat_at(self, directory: int, path: str, *, follow: bool) -> tuple[Any, ...] | None:
        """Return a file's metadata in the field order of `Stat`, or None if the engine must be asked.

        Args:
            directory: The index of the granted directory.
            path: The file's path below the directory.
            follow: Whether to follow a symbolic link at the end of the path.
        """
        if directory >= len(self._directories) or "\0" in path:
            return None
        encoded = path.encode(errors="replace")
        found = self._stat_beneath(directory, encoded, self._link)
        self.followed = follow and found is not None and stat.S_ISLNK(found.st_mode)
        if self.followed:
            found = self._stat_beneath(directory, encoded, self._follow)
        if found is None:
            return None
        kind = _FILETYPE_BY_MODE.get(stat.S_IFMT(found.st_mode))
        if kind is None:
            return None
        return (
            *(1, wasmtime_inode_number(found.st_dev, found.st_ino), kind, found.st_nlink, found.st_size),
            *(found.st_atime_ns, found.st_mtime_ns, found.st_ctime_ns, found.st_mode & VISIBLE_MODE_BITS),
        )

    def _stat_beneath(self, directory: int, path: bytes, how: bytes) -> os.stat_result | None:
        opened = _syscall(_OPENAT2, self._directories[directory].descriptor, path, how, len(how))
        if opened < 0:
            return None
        try:
            return os.fstat(opened)
        finally:
            os.close(opened)


def open_beneath(directory: int, path: str, flags: int) -> int:
    """Open an existing file below an open directory. Raises `OSError`.

    A kernel without `openat2` does not confine the path. So pass only paths that the engine has just opened,
    and compare the `wasmtime_inode_number` with the engine's before using the descriptor.
    """
    encoded = path.encode(errors="replace")
    if platform.machine() in _SUPPORTED_ARCHITECTURES:
        how = _OPEN_HOW_LAYOUT.pack(flags | os.O_CLOEXEC, 0, _RESOLVE_BENEATH | _RESOLVE_NO_MAGICLINKS)
        opened: int = _syscall(_OPENAT2, directory, encoded, how, len(how))
        if opened >= 0:
            return opened
        if (code := ctypes.get_errno()) not in (errno.ENOSYS, errno.EPERM):  # EPERM: a container's filter
            raise OSError(code, os.strerror(code))
    return os.open(encoded, flags, dir_fd=directory)


def read_entries(folder: int, cookie: int, limit: int) -> bytes | None:
    """List an open folder like the engine's `fd_readdir`, or return None if the engine must be asked.

    `os.scandir` would give up the GIL for every entry. Raises `OSError`, or `UnicodeError` for a name.
    """
    if _GETDENTS64 is None:
        return None
    own, listing, count = os.fstat(folder), bytearray(), 0

    def add(name: bytes, inode: int, kind: int) -> None:
        nonlocal count
        if (count := count + 1) > cookie:
            number = wasmtime_inode_number(own.st_dev, inode)
            listing.extend(DIRENT_HEADER.pack(count, number, len(name), kind) + name)

    for name in b".", b"..":
        add(name, own.st_ino, abi.FILETYPE_DIRECTORY)
    os.lseek(folder, 0, os.SEEK_SET)
    buffer = ctypes.create_string_buffer(_DIRENT_BUFFER_BYTES)
    while len(listing) < limit and (size := _syscall(_GETDENTS64, folder, buffer, len(buffer))):
        if size < 0:
            return None
        raw, at = buffer.raw, 0
        while at < size:
            inode, length, kind = _KERNEL_DIRENT.unpack_from(raw, at)
            name = raw[at + _KERNEL_DIRENT.size : at + length].partition(b"\0")[0]
            at += length
            if name.decode() not in (".", ".."):
                mode = kind << 12 or stat.S_IFMT(os.lstat(name, dir_fd=folder).st_mode)
                add(name, inode, _LISTED_FILETYPES.get(mode, abi.FILETYPE_UNKNOWN))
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
