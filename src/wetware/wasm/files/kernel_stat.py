"""The metadata and listings of granted directories, in the form that guests see.

Guests know a file by its `file_number`, whichever way it was looked up.
"""

from __future__ import annotations

import ctypes
import errno
import os
import platform
import stat
import struct
from typing import TYPE_CHECKING, Final, cast

from wetware.wasm.common import abi
from wetware.wasm.files.file_types import GRANTED_DEVICE, FileError, Stat
from wetware.wasm.files.listing import DIRENT_HEADER

if TYPE_CHECKING:
    from collections.abc import Callable

__all__ = ["VISIBLE_MODE_BITS", "file_number", "guest_stat", "read_entries"]

VISIBLE_MODE_BITS: Final = 0o1777
"""The permission bits that guests see. `shutil.copy` would try to copy setuid and setgid bits, and fail."""

_GETDENTS64: Final = {"x86_64": 217, "aarch64": 61, "riscv64": 61, "s390x": 220}.get(platform.machine())
"""The system call's number on each architecture that wasmtime supports."""
_KERNEL_DIRENT: Final = struct.Struct("=Q8xHB")
"""An entry's inode, length and type. Its name follows."""
_NAME_OFFSET: Final = _KERNEL_DIRENT.size
_DIRENT_BUFFER_BYTES: Final = 8 << 10
_DirentBuffer: Final = type(ctypes.create_string_buffer(_DIRENT_BUFFER_BYTES))

_FILETYPE_BY_MODE: Final = {
    stat.S_IFBLK: 1,
    stat.S_IFCHR: abi.FILETYPE_CHARACTER_DEVICE,
    stat.S_IFDIR: abi.FILETYPE_DIRECTORY,
    stat.S_IFREG: abi.FILETYPE_REGULAR,
    stat.S_IFLNK: abi.FILETYPE_SYMBOLIC_LINK,
}
_UINT64_MASK: Final = (1 << 64) - 1
_DEVICE_FACTOR: Final = 0x9E3779B97F4A7C15
"""Spreads a device number over all bits, so that the files of two devices get different numbers."""
_TYPE_BITS: Final = 0o170000
_syscall: Final[Callable[..., int]] = ctypes.CDLL(None, use_errno=True).syscall


def file_number(found: os.stat_result) -> int:
    """Return the inode number that guests see. They have one device for all granted directories."""
    return (found.st_ino ^ found.st_dev * _DEVICE_FACTOR) & _UINT64_MASK


def guest_stat(found: os.stat_result) -> Stat:
    """Convert the kernel's metadata. Pipes and sockets have an unknown type."""
    mode = found.st_mode
    kind = _FILETYPE_BY_MODE.get(mode & _TYPE_BITS, abi.FILETYPE_UNKNOWN)
    times = found.st_atime_ns, found.st_mtime_ns, found.st_ctime_ns
    return Stat(
        (
            GRANTED_DEVICE,
            file_number(found),
            kind,
            found.st_nlink,
            found.st_size,
            *times,
            mode & VISIBLE_MODE_BITS,
        )
    )


def read_entries(folder: int, cookie: int, limit: int) -> bytes:
    """List an open folder like WASI's `fd_readdir`.

    `os.scandir` would give up the GIL for every entry. Raises `OSError`.
    """
    if _GETDENTS64 is None:
        raise FileError(abi.ENOTSUP)
    own, pack, unpack = os.fstat(folder), DIRENT_HEADER.pack, _KERNEL_DIRENT.unpack_from
    listing, count, device = bytearray(), 2, own.st_dev * _DEVICE_FACTOR & _UINT64_MASK
    for name in (b".", b"..")[cookie:]:
        listing += pack(len(name), own.st_ino ^ device, len(name), abi.FILETYPE_DIRECTORY) + name
    os.lseek(folder, 0, os.SEEK_SET)
    buffer = _DirentBuffer()
    while len(listing) < limit and (size := _syscall(_GETDENTS64, folder, buffer, _DIRENT_BUFFER_BYTES)):
        if size < 0:
            if ctypes.get_errno() == errno.ENOENT:  # the folder was removed, and so is empty
                break
            raise OSError(ctypes.get_errno(), "")
        raw, at = cast("bytes", buffer[:size]), 0
        while at < size:
            inode, length, kind = unpack(raw, at)
            name = raw[(begin := at + _NAME_OFFSET) : raw.index(0, begin)]
            at += length
            if name not in (b".", b"..") and (count := count + 1) > cookie:
                kind = _FILETYPE_BY_MODE.get(kind << 12 or _type_bits(folder, name), abi.FILETYPE_UNKNOWN)
                listing += pack(count, inode ^ device, len(name), kind) + name
    return bytes(listing[:limit])


def _type_bits(folder: int, name: bytes) -> int:
    """Look up an entry's type, on a file system whose listings have none."""
    try:
        return os.lstat(name, dir_fd=folder).st_mode & _TYPE_BITS
    except OSError:
        return 0
