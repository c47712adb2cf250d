"""The host functions that take a path.

In a sandbox, a directory descriptor is only the start of a relative path, as in POSIX. It confines nothing:
each process may reach all files of its sandbox.
"""

from __future__ import annotations

import contextlib
from itertools import islice
from typing import TYPE_CHECKING, Final

from wetware.wasm.common import abi
from wetware.wasm.common.abi import SUCCESS
from wetware.wasm.files.file_types import DIRECTORY, FileError
from wetware.wasm.posix.calls.descriptors import encode_stat, time_flags
from wetware.wasm.posix.calls.invocation import directory

if TYPE_CHECKING:
    from wetware.wasm.posix.calls.invocation import FileCaller, Invocation
    from wetware.wasm.runtime.hostcall import Attempt

__all__ = ["HANDLERS", "preopen_directories"]

MAX_PREOPENS: Final = 32
_FIRST_PREOPEN: Final = 3
_ERANGE: Final = 68
_FOLLOW: Final = 1

# The flags of `file_open` are those of Linux on x86-64, whatever the host is.
_ACCESS, _READ_ONLY, _WRITE_ONLY, _READ_WRITE = 3, 0, 1, 2
_APPEND, _NONBLOCK, _NOFOLLOW, _CLOEXEC = 0o2000, 0o4000, 0o400000, 0o2000000
_DSYNC: Final = 0o10000
"""`O_SYNC` includes this flag."""
_FLAGS_BY_OFLAGS: Final = [
    sum(flag for bit, flag in enumerate((0o100, 0o200000, 0o200, 0o1000)) if oflags >> bit & 1)
    for oflags in range(16)  # create, directory, exclusive, truncate
]
_OFLAGS_BY_FLAGS: Final = {flags: oflags for oflags, flags in enumerate(_FLAGS_BY_OFLAGS)}


def preopen_directories(call: Invocation) -> None:
    """Give a plain WASI program its directories, from descriptor 3 on.

    wasi-libc treats "." and "/" as the same directory. So in any other working directory than the root,
    absolute paths work only because each folder of the root is preopened too.
    """
    files, names = call.files, ["/"]
    if files.cwd != "/":
        # A listing of the root leaves out its mounts.
        names = [".", "/dev", "/tmp", *(path for path in files.sandbox.grants if path != "/")]  # noqa: S108
        with contextlib.suppress(FileError):
            folders = (name for name, kind in files.list_folder("/") if kind == abi.FILETYPE_DIRECTORY)
            names += [f"/{name}" for name in islice(folders, MAX_PREOPENS)]
    for name in dict.fromkeys(names):
        fd = _FIRST_PREOPEN + len(call.preopens)
        with contextlib.suppress(FileError):  # the program reports the paths that it then cannot reach
            files.put(fd, files.open(name, DIRECTORY))
            call.preopens[fd] = name.encode()


def file_open(
    call: Invocation, at: int, path: int, length: int, flags: int, mode: int, result: int
) -> int | None:
    """Open a file like `openat`."""
    errno = _open(call, at, path, length, flags, mode, result)
    if errno == SUCCESS and flags & _CLOEXEC:
        call.files.set_cloexec(call.memory.read_u32(result), True)
    return errno


def _open(
    call: FileCaller, at: int, path: int, length: int, flags: int, mode: int, result: int
) -> int | None:
    call.memory.check(result, 4)
    fd = call.files.open_descriptor(
        call.fiber,
        call.path(path, length),
        _OFLAGS_BY_FLAGS[flags & _FLAGS_BY_OFLAGS[-1]],
        at=directory(at),
        read=flags & _ACCESS != _WRITE_ONLY,
        write=flags & _ACCESS != _READ_ONLY,
        append=bool(flags & _APPEND),
        blocking=not flags & _NONBLOCK,
        follow=not flags & _NOFOLLOW,
        mode=mode,
    )
    if fd is None:
        return call.wait()
    if flags & _DSYNC:
        call.files.get(fd).sync_writes()
    call.memory.write_u32(result, fd)
    return SUCCESS


def path_open(call: FileCaller, *arguments: int) -> int | None:
    at, lookup, path, length, oflags, rights, _inherited, fdflags, result = arguments
    if oflags >= len(_FLAGS_BY_OFLAGS):
        return abi.EINVAL
    flags = _FLAGS_BY_OFLAGS[oflags]
    if rights & abi.RIGHT_FD_WRITE:
        flags |= _READ_WRITE if rights & abi.RIGHT_FD_READ else _WRITE_ONLY
    flags |= _APPEND if fdflags & abi.FDFLAGS_APPEND else 0
    flags |= _NONBLOCK if fdflags & abi.FDFLAGS_NONBLOCK else 0
    flags |= _DSYNC if fdflags & (abi.FDFLAGS_DSYNC | abi.FDFLAGS_SYNC) else 0
    flags |= 0 if lookup & _FOLLOW else _NOFOLLOW
    return _open(call, at, path, length, flags, 0o666, result)


def path_filestat_get(call: FileCaller, at: int, lookup: int, path: int, length: int, result: int) -> int:
    found = call.files.stat(call.path(path, length), at=directory(at), follow=bool(lookup & _FOLLOW))
    call.memory.write(result, encode_stat(found))
    return SUCCESS


def path_filestat_set_times(
    call: FileCaller, at: int, lookup: int, path: int, length: int, accessed: int, modified: int, flags: int
) -> int:
    name, follow = call.path(path, length), bool(lookup & _FOLLOW)
    call.files.set_times(name, accessed, modified, time_flags(flags), at=directory(at), follow=follow)
    return SUCCESS


def path_create_directory(call: FileCaller, at: int, path: int, length: int) -> int:
    call.files.mkdir(call.path(path, length), at=directory(at))
    return SUCCESS


def path_remove_directory(call: FileCaller, at: int, path: int, length: int) -> int:
    call.files.rmdir(call.path(path, length), at=directory(at))
    return SUCCESS


def path_unlink_file(call: FileCaller, at: int, path: int, length: int) -> int:
    call.files.unlink(call.path(path, length), at=directory(at))
    return SUCCESS


def path_rename(
    call: FileCaller, at: int, old: int, length: int, new_at: int, new: int, new_length: int
) -> int:
    names = call.path(old, length), call.path(new, new_length)
    call.files.rename(*names, at=directory(at), new_at=directory(new_at))
    return SUCCESS


def path_link(
    call: FileCaller, at: int, lookup: int, old: int, length: int, new_at: int, new: int, new_length: int
) -> int:
    names = call.path(old, length), call.path(new, new_length)
    call.files.link(*names, at=directory(at), new_at=directory(new_at), follow=bool(lookup & _FOLLOW))
    return SUCCESS


def path_symlink(call: FileCaller, target: int, target_length: int, at: int, path: int, length: int) -> int:
    call.files.symlink(call.path(target, target_length), call.path(path, length), at=directory(at))
    return SUCCESS


def path_readlink(
    call: FileCaller, at: int, path: int, length: int, buffer: int, size: int, used: int
) -> int:
    text = call.files.readlink(call.path(path, length), at=directory(at))
    target = text.encode(errors="surrogateescape")[:size]
    call.memory.write(buffer, target)
    call.memory.write_u32(used, len(target))
    return SUCCESS


def file_chmod(call: Invocation, at: int, path: int, length: int, mode: int) -> int:
    """Set the permission bits of a path, or of the descriptor itself if the path is empty."""
    if length:
        call.files.chmod(call.path(path, length), mode, at=directory(at))
    else:
        call.files.get(at).chmod(mode)
    return SUCCESS


def file_check_mount(call: Invocation, at: int, path: int, length: int) -> int:
    """Fail if a file or folder is on a read-only mount."""
    call.files.check_mount(call.path(path, length), at=directory(at))
    return SUCCESS


def file_mkfifo(call: Invocation, at: int, path: int, length: int, mode: int) -> int:
    """Create a named pipe."""
    call.files.mkfifo(call.path(path, length), mode, at=directory(at))
    return SUCCESS


def cwd_set(call: Invocation, at: int, path: int, length: int) -> int:
    """Change the working directory to a path, or to the descriptor itself if the path is empty."""
    call.files.chdir(call.path(path, length) or ".", at=directory(at))
    return SUCCESS


def cwd_get(call: Invocation, buffer: int, size: int, used: int) -> int:
    """Store the working directory, without a terminator."""
    path = call.files.cwd.encode(errors="surrogateescape")
    if len(path) > size:
        return _ERANGE
    call.memory.write(buffer, path)
    call.memory.write_u32(used, len(path))
    return SUCCESS


_NAMED: Final[tuple[Attempt, ...]] = (
    *(file_open, path_open, path_filestat_get, path_filestat_set_times, path_create_directory),
    *(path_remove_directory, path_unlink_file, path_rename, path_link, path_symlink, path_readlink),
    *(file_check_mount, file_chmod, file_mkfifo, cwd_set, cwd_get),
)
HANDLERS: Final = {each.__name__: each for each in _NAMED}
