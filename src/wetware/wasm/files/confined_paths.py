"""Opens a guest's path below a folder. This is what confines a guest to its granted directories.

The kernel resolves the path (`openat2` with `RESOLVE_BENEATH`). A walker takes its place if the kernel lacks
that call, or gives up because any rename on the machine has raced with a `..`.

Invariants:

1. A path that is absolute, or that leaves the folder at any step, fails with EPERM. If a link's target
   is the cause, it fails with ENOENT, whatever is there.
2. Every other system call gets one name (`is_entry`) in a folder that was opened here, and follows no link.
3. The walker never lets the kernel follow a link or open `..`. It returns to descriptors that it still holds,
   so no concurrent rename can lead it above the folder.
"""

from __future__ import annotations

import ctypes
import errno
import os
import posixpath
import re
import struct
from functools import cache
from typing import TYPE_CHECKING, Final

from wetware.wasm.common import abi
from wetware.wasm.files.file_types import MAX_PATH_BYTES, FileError, OutsideLinkError, file_error
from wetware.wasm.files.tree_paths import MAX_LINKS

if TYPE_CHECKING:
    from collections.abc import Callable

__all__ = ["encode_path", "escape_name", "is_entry", "open_beneath", "split_entry", "unescape_path"]

MAX_WALKED_DEPTH: Final = 200
"""The deepest folder that the walker enters. It holds a descriptor for each level."""
_NEW_FILE_MODE: Final = 0o666
_OPENAT2: Final = 437  # the same on all supported architectures
_RESOLVE_NO_MAGICLINKS: Final = 0x02
_RESOLVE_BENEATH: Final = 0x08
_OPEN_HOW: Final = struct.Struct("=QQQ")  # the flags, the mode and the restrictions
_WALKER_ERRNOS: Final = frozenset({errno.EAGAIN, errno.EINTR, errno.ENOSYS, errno.EPERM})
"""A container's filter refuses unknown calls with EPERM. If a file is the cause, the walker fails too."""
_FIRST_ESCAPE: Final = 0x10FE00
"""Plus a byte from 128 on, this is the private-use character that stands for the byte in a path."""
_SURROGATE_BY_ESCAPE: Final = {_FIRST_ESCAPE + byte: 0xDC00 + byte for byte in range(0x80, 0x100)}
_NEEDS_ESCAPES: Final = "[\udc80-\udcff\U0010fe80-\U0010feff]"
_syscall: Final[Callable[..., int]] = ctypes.CDLL(None, use_errno=True).syscall


def escape_name(name: str) -> str:
    """Return a file's name as valid Unicode, which WASI 0.2 requires. `unescape_path` undoes this."""

    def escapes(found: re.Match[str]) -> str:
        return "".join(chr(_FIRST_ESCAPE + byte) for byte in found[0].encode(errors="surrogateescape"))

    return re.sub(_NEEDS_ESCAPES, escapes, name)


def unescape_path(path: str) -> str:
    """Return the path on disk that a component means, whose listings have the names of `escape_name`."""
    return path if path.isascii() else path.translate(_SURROGATE_BY_ESCAPE)


def encode_path(path: str) -> bytes:
    """Return a path for the kernel. Raises `FileError`."""
    if "\0" in path:  # the kernel would see only the part before it
        raise FileError(abi.EINVAL)
    encoded = path.encode(errors="surrogateescape")
    if len(encoded) > MAX_PATH_BYTES:
        raise FileError(abi.ENAMETOOLONG)
    return encoded


def is_entry(path: bytes) -> bool:
    """Return whether a path can only name its folder or an entry of it, provided that no link is followed."""
    return b"/" not in path and path != b".."


def split_entry(path: bytes) -> tuple[bytes, bytes]:
    """Split a path into its folder, which is empty for a single name, and a name for which `is_entry` holds.

    A final slash is dropped, because it makes several system calls follow a link.
    """
    folder, slash, name = path.rstrip(b"/").rpartition(b"/")
    if name == b".." or (path and not name):
        return path, b"."
    return folder + slash, name


@cache
def _open_how(flags: int) -> bytes:
    mode = _NEW_FILE_MODE if flags & os.O_CREAT else 0
    # Without RESOLVE_BENEATH, `..` and symbolic links would lead out of the granted directory.
    return _OPEN_HOW.pack(flags | os.O_CLOEXEC, mode, _RESOLVE_BENEATH | _RESOLVE_NO_MAGICLINKS)


def open_beneath(folder: int, path: bytes, flags: int) -> int:
    """Like `os.open` with `dir_fd`, for a result of `encode_path`. Raises `FileError`."""
    opened = _syscall(_OPENAT2, folder, path, _open_how(flags), _OPEN_HOW.size)
    if opened >= 0:
        return opened
    code = ctypes.get_errno()
    if code not in _WALKER_ERRNOS:
        raise _refusal(path) if code == errno.EXDEV else file_error(OSError(code, ""))
    folders = [folder]
    try:
        return _walk(folders, path, flags)
    except OutsideLinkError:
        raise _refusal(path) from None
    except OSError as error:
        raise file_error(error) from None
    finally:
        for each in folders[1:]:
            os.close(each)


def _refusal(path: bytes) -> FileError:
    """Return the error for a path that has left its folder (invariant 1)."""
    leaves_by_itself = (posixpath.normpath(path) + b"/").startswith((b"/", b"../"))
    return FileError(abi.EPERM) if leaves_by_itself else OutsideLinkError()


def _walk(folders: list[int], path: bytes, flags: int) -> int:
    """Open a path one name at a time. `folders` gets the open folders that lead to the current one."""
    is_exclusive = flags & os.O_CREAT and flags & os.O_EXCL
    follows_last = not (flags & os.O_NOFOLLOW or is_exclusive)
    pending = _reversed_names(path)
    os.lstat(b".", dir_fd=folders[0])  # like the kernel, refuse a start that is not a searchable folder
    links = 0
    while True:
        name = pending.pop()
        if name == b"..":
            if len(folders) == 1:
                raise OutsideLinkError
            os.close(folders.pop())
            name = b"."
        if name in (b"", b"."):
            if pending:
                continue
            return os.open(b".", flags, _NEW_FILE_MODE, dir_fd=folders[-1])
        ends_with_slash = pending == [b""]
        if ends_with_slash and flags & os.O_CREAT:
            raise FileError(abi.EISDIR)
        target = _target_of(folders[-1], name) if pending or follows_last else None
        if target is not None:
            links += 1
            if links > MAX_LINKS:  # the kernel's bound: with a lower one, a valid path would fail at random
                raise FileError(abi.ELOOP)
            pending += _reversed_names(target)
        elif not pending:
            # Without O_NOFOLLOW, a link that has replaced the entry since `_target_of` could lead anywhere.
            return os.open(name, flags | os.O_NOFOLLOW, _NEW_FILE_MODE, dir_fd=folders[-1])
        elif len(folders) > MAX_WALKED_DEPTH:
            raise FileError(abi.ENAMETOOLONG)
        else:
            folders.append(os.open(name, os.O_PATH | os.O_DIRECTORY | os.O_NOFOLLOW, dir_fd=folders[-1]))


def _reversed_names(path: bytes) -> list[bytes]:
    """Return the names of a relative path, the last one first. A final slash becomes an empty name."""
    if not path:
        raise FileError(abi.ENOENT)
    if path.startswith(b"/"):
        raise OutsideLinkError
    names = [name for name in path.split(b"/") if name]
    if path.endswith(b"/"):
        names.append(b"")
    return names[::-1]


def _target_of(folder: int, name: bytes) -> bytes | None:
    """Return the target of a link, or None for any other entry. Opening that reports its errors."""
    try:
        return os.readlink(name, dir_fd=folder)
    except OSError:
        return None
