"""The seccomp filter for workers: an allowlist of Linux system calls.

Invariants:

1. Unlisted calls fail with EPERM, which the engine handles like any other error.
2. No more memory can become executable, so an attacker in a worker is limited to the loaded code.
3. No process can be created. Only guests with directories can create threads, which wasmtime uses for files.
4. Only such guests can open and modify files, and Landlock decides which (`files.py`).
5. No permitted call allocates memory that the kernel's resource limits do not count.
"""

from __future__ import annotations

import ctypes
import os
import platform
import struct
from typing import Final

__all__ = ["build_seccomp_filter", "has_seccomp_filter", "restrict_system_calls"]

# The numbers on x86_64 and aarch64, or None if the call does not exist. The most frequent come first.
_BASE_SYSCALLS: Final = {
    "sendto": (44, 206),
    "recvfrom": (45, 207),
    "recvmsg": (47, 212),  # for receiving sockets from the node
    "futex": (202, 98),
    "clock_gettime": (228, 113),
    "poll": (7, None),
    "ppoll": (271, 73),
    "write": (1, 64),
    "read": (0, 63),
    "munmap": (11, 215),
    "madvise": (28, 233),
    "mincore": (27, 232),  # for measuring native stacks
    "mremap": (25, 216),
    "brk": (12, 214),
    "clock_nanosleep": (230, 115),
    "nanosleep": (35, 101),
    "gettimeofday": (96, 169),
    "shutdown": (48, 210),
    "select": (23, None),
    "pselect6": (270, 72),
    "close": (3, 57),
    "rt_sigaction": (13, 134),
    "rt_sigprocmask": (14, 135),
    "rt_sigreturn": (15, 139),
    "sigaltstack": (131, 132),
    "restart_syscall": (219, 128),
    "sched_yield": (24, 124),
    "getpid": (39, 172),
    "gettid": (186, 178),
    "exit": (60, 93),
    "exit_group": (231, 94),
    "getrandom": (318, 278),
    "fstat": (5, 80),
    "lseek": (8, 62),
    "dup": (32, 23),
    "pread64": (17, 67),
    "pwrite64": (18, 68),
    "readv": (19, 65),
    "writev": (20, 66),
    "clock_getres": (229, 114),
    "sched_getaffinity": (204, 123),
    "set_robust_list": (273, 99),
    "rseq": (334, 293),
    "membarrier": (324, 283),
    "epoll_create1": (291, 20),
    "epoll_ctl": (233, 21),
    "epoll_wait": (232, None),
    "epoll_pwait": (281, 22),
    "eventfd2": (290, 19),
}
_FILE_SYSCALLS: Final = {
    "ftruncate": (77, 46),
    "openat": (257, 56),
    "openat2": (437, 437),
    "newfstatat": (262, 79),
    "statx": (332, 291),
    "readlinkat": (267, 78),
    "mkdirat": (258, 34),
    "unlinkat": (263, 35),
    "renameat": (264, 38),
    "renameat2": (316, 276),
    "symlinkat": (266, 36),
    "linkat": (265, 37),
    "utimensat": (280, 88),
    "getdents64": (217, 61),
    "fsync": (74, 82),
    "fdatasync": (75, 83),
    "fallocate": (285, 47),
    "fadvise64": (221, 223),
    "preadv": (295, 69),
    "pwritev": (296, 70),
    "preadv2": (327, 286),
    "pwritev2": (328, 287),  # wasmtime uses it to append
    "flock": (73, 32),
    "faccessat": (269, 48),
    "faccessat2": (439, 439),
}
_FCHMOD_SYSCALL: Final = (91, 52)
"""Allowed only with a writable directory, because Landlock does not restrict changes of modes.

For the same reason `fchmodat` is never allowed: it would reach every file.
"""
_MMAP_SYSCALL: Final = (9, 222)
_MPROTECT_SYSCALL: Final = (10, 226)
_CLONE_SYSCALL: Final = (56, 220)
_CLONE3_SYSCALL: Final = (435, 435)
_TGKILL_SYSCALL: Final = (234, 131)
_FCNTL_SYSCALL: Final = (72, 25)

_ARCHITECTURES: Final = {"x86_64": (0, 0xC000003E), "aarch64": (1, 0xC00000B7)}

# BPF instructions and seccomp return values.
_LOAD, _EQUAL, _GREATER, _ANY_BIT, _RETURN = 0x20, 0x15, 0x25, 0x45, 0x06
_ALLOW, _KILL, _ERROR = 0x7FFF0000, 0x80000000, 0x00050000
_EPERM, _ENOSYS = 1, 38
_NUMBER, _MACHINE = 0, 4
_ARGUMENT_OFFSETS: Final = (16, 24, 32)  # their lower halves

_PROT_EXEC: Final = 4
_CLONE_THREAD: Final = 0x10000
_F_SETFL: Final = 4
_F_OFD_GETLK, _F_OFD_SETLK = 36, 37
_F_DUPFD_CLOEXEC: Final = 1030
_SECCOMP_SYSCALL: Final = (317, 277)
_SECCOMP_SET_MODE_FILTER: Final = 1
_SECCOMP_FILTER_FLAG_TSYNC: Final = 1


def build_seccomp_filter(machine: str, pid: int, *, files: bool, writable: bool = False) -> bytes:
    """Return the filter for an architecture and process. Raises `KeyError` for an unknown architecture."""
    column, audit = _ARCHITECTURES[machine]
    allowed = [numbers[column] for numbers in (_BASE_SYSCALLS | (_FILE_SYSCALLS if files else {})).values()]
    if writable:
        allowed.append(_FCHMOD_SYSCALL[column])
    allow, refuse = (_RETURN, 0, 0, _ALLOW), (_RETURN, 0, 0, _ERROR | _EPERM)
    # The calls whose arguments are checked: their numbers, and the instructions that decide them.
    closer = [
        (
            (_MMAP_SYSCALL, _MPROTECT_SYSCALL),
            [(_LOAD, 0, 0, _ARGUMENT_OFFSETS[2]), (_ANY_BIT, 0, 1, _PROT_EXEC), refuse, allow],
        ),
        ((_TGKILL_SYSCALL,), [(_LOAD, 0, 0, _ARGUMENT_OFFSETS[0]), (_EQUAL, 0, 1, pid), allow, refuse]),
        (  # except the commands that cause signals to be sent
            (_FCNTL_SYSCALL,),
            [
                (_LOAD, 0, 0, _ARGUMENT_OFFSETS[1]),
                (_EQUAL, 3, 0, _F_OFD_GETLK),
                (_EQUAL, 2, 0, _F_OFD_SETLK),
                (_EQUAL, 1, 0, _F_DUPFD_CLOEXEC),
                (_GREATER, 1, 0, _F_SETFL),
                allow,
                refuse,
            ],
        ),
    ]
    if files:
        threads = [(_LOAD, 0, 0, _ARGUMENT_OFFSETS[0]), (_ANY_BIT, 0, 1, _CLONE_THREAD), allow, refuse]
        closer.append(((_CLONE_SYSCALL,), threads))
    code: list[tuple[int, int, int, int]] = [
        (_LOAD, 0, 0, _MACHINE),
        (_EQUAL, 1, 0, audit),
        (_RETURN, 0, 0, _KILL),
        (_LOAD, 0, 0, _NUMBER),
        (_EQUAL, 0, 1, _CLONE3_SYSCALL[column]),  # its flags cannot be inspected; libc falls back to `clone`
        (_RETURN, 0, 0, _ERROR | _ENOSYS),
    ]
    for calls, answer in closer:
        for numbers in calls:
            code += [(_EQUAL, 0, len(answer), numbers[column]), *answer]
    known = [number for number in allowed if number is not None]
    code += [(_EQUAL, len(known) - place, 0, number) for place, number in enumerate(known)]
    return b"".join(struct.pack("<HBBI", *instruction) for instruction in (*code, refuse, allow))


def has_seccomp_filter() -> bool:
    """Return whether there is a filter for this architecture."""
    return platform.machine() in _ARCHITECTURES


def restrict_system_calls(*, files: bool, writable: bool = False) -> bool:
    """Restrict all threads of this process to the listed calls. Return False if unsupported.

    `files` permits opening and modifying files, and `writable` permits changing file modes. The process must
    have set `no_new_privs` first.
    """
    try:
        program = build_seccomp_filter(platform.machine(), os.getpid(), files=files, writable=writable)
    except KeyError:
        return False
    code = ctypes.create_string_buffer(program, len(program))
    header = struct.pack("@HP", len(program) // 8, ctypes.addressof(code))
    filter_ = ctypes.create_string_buffer(header, len(header))
    number = _SECCOMP_SYSCALL[_ARCHITECTURES[platform.machine()][0]]
    return not ctypes.CDLL(None).syscall(
        number,
        _SECCOMP_SET_MODE_FILTER,
        _SECCOMP_FILTER_FLAG_TSYNC,
        ctypes.c_void_p(ctypes.addressof(filter_)),
    )
