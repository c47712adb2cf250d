"""Linux system calls that Python lacks, at least if it was built against an old C library, as conda's is."""

from __future__ import annotations

import ctypes
import errno
import fcntl
import os
import platform
import signal
import time
from typing import Final

__all__ = [
    "adopt_orphans",
    "append_to_file",
    "die_with_parent",
    "fill_holes",
    "memfd_create",
    "pidfd_open",
    "pidfd_send_signal",
    "process_cpu_ns",
    "seal_content",
    "seal_size",
]

_MEMFD_CREATE_SYSCALLS: Final = {"x86_64": 319, "aarch64": 279}
_PIDFD_SEND_SIGNAL, _PIDFD_OPEN = 424, 434  # the same on all architectures
_PR_SET_PDEATHSIG: Final = 1
_PR_SET_CHILD_SUBREAPER: Final = 36
_MFD_CLOEXEC, _MFD_ALLOW_SEALING = 1, 2
_F_ADD_SEALS: Final = 1033
_F_GET_SEALS: Final = 1034
_F_SEAL_SEAL, _F_SEAL_SHRINK, _F_SEAL_GROW, _F_SEAL_WRITE = 1, 2, 4, 8

_libc: Final = ctypes.CDLL(None, use_errno=True)


def _syscall(*arguments: int | bytes) -> int:
    result: int = _libc.syscall(
        *(ctypes.c_long(each) if isinstance(each, int) else each for each in arguments)
    )
    if result < 0:
        number = ctypes.get_errno()
        raise OSError(number, os.strerror(number))
    return result


def append_to_file(descriptor: int, content: bytes) -> int:
    """Like `os.pwritev` with `RWF_APPEND`, for a descriptor that no other thread uses. Raises `OSError`."""
    flags = fcntl.fcntl(descriptor, fcntl.F_GETFL)
    fcntl.fcntl(descriptor, fcntl.F_SETFL, flags | os.O_APPEND)
    try:
        return os.pwrite(descriptor, content, 0)  # Linux now ignores the offset
    finally:
        fcntl.fcntl(descriptor, fcntl.F_SETFL, flags)


def die_with_parent(parent: int) -> None:
    """Make the kernel kill this process when its parent ends. Exit at once if that has happened."""
    _libc.prctl(_PR_SET_PDEATHSIG, signal.SIGKILL, 0, 0, 0)
    if os.getppid() != parent:  # no signal will come, so this process would never end
        os._exit(1)


def adopt_orphans() -> None:
    """Become the parent of the descendants whose parents end. A container's first process may reap none."""
    _libc.prctl(_PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)


def process_cpu_ns(pid: int) -> int:
    """Return the CPU time of all threads of a process in nanoseconds, or 0 if it is gone or `pid` is 0."""
    try:  # the clock that `clock_getcpuclockid` would return
        return pid and time.clock_gettime_ns((~pid << 3) | 2)
    except OSError:
        return 0


def memfd_create(name: str, *, sealable: bool = False) -> int:
    """Create an anonymous file in memory, and return its descriptor. Raises `OSError`."""
    flags = _MFD_CLOEXEC | (_MFD_ALLOW_SEALING if sealable else 0)
    if hasattr(os, "memfd_create"):
        return os.memfd_create(name, flags)
    if platform.system() != "Linux":  # the numbers mean other calls there
        raise OSError(errno.ENOSYS, os.strerror(errno.ENOSYS))
    return _syscall(
        _MEMFD_CREATE_SYSCALLS.get(platform.machine(), -1), name.encode(), flags
    )  # -1 gives ENOSYS


def seal_size(descriptor: int) -> None:
    """Seal an in-memory file so that its size can no longer change. Raises `OSError`."""
    fcntl.fcntl(descriptor, _F_ADD_SEALS, _F_SEAL_GROW | _F_SEAL_SHRINK | _F_SEAL_SEAL)


def seal_content(descriptor: int) -> None:
    """Seal an in-memory file against all changes, even through a new descriptor. Raises `OSError`."""
    fcntl.fcntl(descriptor, _F_ADD_SEALS, _F_SEAL_WRITE | _F_SEAL_GROW | _F_SEAL_SHRINK | _F_SEAL_SEAL)


def pidfd_open(pid: int) -> int:
    """Return a descriptor that refers to a process. Raises `OSError`."""
    return _syscall(_PIDFD_OPEN, pid, 0)


def pidfd_send_signal(descriptor: int, signal: int) -> None:
    """Send a signal to the process that a pidfd refers to. Raises `OSError`."""
    _syscall(_PIDFD_SEND_SIGNAL, descriptor, signal, 0, 0)


def fill_holes(descriptor: int) -> None:
    """Make a file safe to map, or raise `OSError`. On a full tmpfs, reading a mapped hole raises SIGBUS."""
    try:
        fcntl.fcntl(descriptor, _F_GET_SEALS)
    except OSError:  # only files in memory have seals
        return
    if (state := os.fstat(descriptor)).st_blocks * 512 < state.st_size:
        with open(f"/proc/self/fd/{descriptor}", "r+b") as file:  # noqa: PTH123 - pathlib is slow to import
            os.posix_fallocate(file.fileno(), 0, state.st_size)
