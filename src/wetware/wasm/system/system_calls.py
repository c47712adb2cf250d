"""The seccomp filter for workers: an allowlist of Linux system calls.

Invariants:

1. Unlisted calls fail with EPERM, which the engine handles like any other error.
2. No more memory can become executable, so an attacker in a worker is limited to the loaded code. The
   exception is a worker with `loads_code`, whose sandbox may install native modules.
3. No process or thread can be created.
4. Only with `files` does any call take a path. That is for a worker whose directories Landlock confines
   (`file_rules.py`), and for a file helper. Changing metadata, which Landlock does not cover, needs a
   writable directory.
5. New mappings are private, so the node's measurement includes their pages (`Worker.measure`).
6. The only `ioctl` is `PAGEMAP_SCAN`, on the descriptor of a reused worker's own page map.

The compiler process has the filter of a worker without directories, after the rules of `_compiler_rules`.
"""

from __future__ import annotations

import ctypes
import errno
import os
import platform
import stat
import struct
from functools import cache
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Sequence

from wetware.base.system.range_locks import F_OFD_GETLK, F_OFD_SETLK

__all__ = [
    "MACHINE",
    "build_seccomp_filter",
    "can_apply_seccomp",
    "has_seccomp",
    "restrict_compiler_system_calls",
    "restrict_file_helper_system_calls",
    "restrict_system_calls",
    "syscall",
]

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
    "brk": (12, 214),
    "clock_nanosleep": (230, 115),
    "nanosleep": (35, 101),
    "setitimer": (38, 103),  # for deadlines; it signals only the caller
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
}
_OPENAT_SYSCALL: Final = (257, 56)
_FILE_SYSCALLS: Final = {
    "openat": _OPENAT_SYSCALL,
    "openat2": (437, 437),
    "newfstatat": (262, 79),
    "statx": (332, 291),
    "fstatfs": (138, 44),  # not `statfs`, whose path Landlock does not check
    "readlinkat": (267, 78),
    "getdents64": (217, 61),
    "fsync": (74, 82),
    "fdatasync": (75, 83),
    "preadv": (295, 69),
    "pwritev": (296, 70),
    "preadv2": (327, 286),
    "pwritev2": (328, 287),  # for appending
    "flock": (73, 32),
    "faccessat": (269, 48),
    "faccessat2": (439, 439),
}
_WRITING_SYSCALLS: Final = {
    "ftruncate": (77, 46),
    "mkdirat": (258, 34),
    "unlinkat": (263, 35),
    "renameat": (264, 38),
    "renameat2": (316, 276),
    "symlinkat": (266, 36),
    "linkat": (265, 37),
    "utimensat": (280, 88),
    "fgetxattr": (193, 10),  # reads the ACL of a file that is being replaced
}
_COMPILER_SYSCALLS: Final = {
    **{name: _FILE_SYSCALLS[name] for name in ("newfstatat", "statx", "readlinkat", "getdents64")},
    "stat": (4, None),  # these three are for older C libraries
    "lstat": (6, None),
    "readlink": (89, None),
    "getcwd": (79, 17),
    "uname": (63, 160),
}
_SENDMSG_SYSCALL: Final = (46, 211)
_PRLIMIT_SYSCALL: Final = (302, 261)
_FCHMOD_SYSCALL: Final = (91, 52)
"""Allowed only with a writable directory, because Landlock does not restrict changes of modes.

For the same reason `fchmodat` is never allowed: it would reach every file.
"""
_MMAP_SYSCALL: Final = (9, 222)
_MPROTECT_SYSCALL: Final = (10, 226)
_MREMAP_SYSCALL: Final = (25, 216)
_PRCTL_SYSCALL: Final = (157, 167)
_CLONE_SYSCALL: Final = (56, 220)
_CLONE3_SYSCALL: Final = (435, 435)
_TGKILL_SYSCALL: Final = (234, 131)
_FCNTL_SYSCALL: Final = (72, 25)
_IOCTL_SYSCALL: Final = (16, 29)
_SYSCALLS_REFUSED_FOR_IMAGES: Final = (
    _FCHMOD_SYSCALL,
    _FCNTL_SYSCALL,
    _FILE_SYSCALLS["flock"],
    _BASE_SYSCALLS["dup"],
    _BASE_SYSCALLS["close"],  # or another file would get the number, and these restrictions with it
)

MACHINE: Final = platform.machine()  # this also fills its cache: a confined worker may not call `uname`
_ARCHITECTURES: Final = {"x86_64": (0, 0xC000003E), "aarch64": (1, 0xC00000B7)}

# BPF instructions and seccomp return values.
_LOAD, _EQUAL, _GREATER, _ANY_BIT, _RETURN = 0x20, 0x15, 0x25, 0x45, 0x06
_AND, _COPY_TO_X, _WITH_X = 0x54, 0x07, 0x08
_KILL, _ERROR = 0x80000000, 0x00050000
_ALLOW, _REFUSE = (_RETURN, 0, 0, 0x7FFF0000), (_RETURN, 0, 0, _ERROR | errno.EPERM)
_LOAD_NUMBER, _LOAD_MACHINE = (_LOAD, 0, 0, 0), (_LOAD, 0, 0, 4)
_INSTRUCTION: Final = struct.Struct("<HBBI")
_Instruction = tuple[int, int, int, int]
"""An operation, the instructions to skip if it is true and if it is false, and its operand."""

_PROT_EXEC: Final = 4
_MAP_SHARED_ANONYMOUS: Final = 0x21
_PRIVATE_MAP_FLAGS: Final = 0x2 | 0x10 | 0x20 | 0x100 | 0x4000 | 0x8000 | 0x20000
"""PRIVATE, FIXED, ANONYMOUS, GROWSDOWN, NORESERVE, POPULATE and STACK."""
_CLONE_THREAD_AND_FILES: Final = 0x10400
"""A thread with a descriptor table of its own would multiply the limit on descriptors."""
_PAGEMAP_SCAN: Final = 0xC060_6610
_F_SETFL: Final = 4
_F_DUPFD_CLOEXEC: Final = 1030
_PR_SET_SECCOMP, _SECCOMP_MODE_FILTER = 22, 2
_SECCOMP_SYSCALL: Final = (317, 277)
_SECCOMP_SET_MODE_FILTER: Final = 1
_SECCOMP_FILTER_FLAG_TSYNC: Final = 1

_syscall: Final = ctypes.CDLL(None, use_errno=True).syscall


def syscall(*arguments: int | bytes) -> int:
    """Make a system call by its number. Raises `OSError`."""
    result: int = _syscall(*[ctypes.c_long(each) if isinstance(each, int) else each for each in arguments])
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result


def _argument(index: int, *, upper: bool = False) -> _Instruction:
    """Return the instruction that loads one half of an argument."""
    return _LOAD, 0, 0, 16 + 8 * index + 4 * upper


def _refuse_bits(index: int, bits: int) -> list[_Instruction]:
    return [_argument(index), (_ANY_BIT, 0, 1, bits & 0xFFFF_FFFF), _REFUSE]


def _if_any(values: Sequence[int], *then: _Instruction) -> list[_Instruction]:
    """Return instructions that skip `then` unless the loaded word is one of `values`."""
    *first, last = values
    tests = [(_EQUAL, len(first) - place, 0, value) for place, value in enumerate(first)]
    return [*tests, (_EQUAL, 0, len(then), last), *then]


def _assemble(code: Sequence[_Instruction]) -> bytes:
    return b"".join([_INSTRUCTION.pack(*instruction) for instruction in code])


def _only_threads() -> list[_Instruction]:
    flags = _CLONE_THREAD_AND_FILES
    return [_argument(0), (_AND, 0, 0, flags), *_if_any([flags], _ALLOW), _REFUSE]


def _compiler_rules(column: int) -> list[_Instruction]:
    """Return the rules that let the compiler import modules, start threads, and map code."""
    calls = *_COMPILER_SYSCALLS.values(), _MPROTECT_SYSCALL, _MREMAP_SYSCALL
    # Without Landlock, or for a file in memory, only this rule keeps it from writing.
    reading = os.O_CLOEXEC | os.O_DIRECTORY | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_LARGEFILE
    # The pages of such a mapping would outlast it, beyond the limit on address space.
    shared_memory = (
        _argument(3),
        (_AND, 0, 0, _MAP_SHARED_ANONYMOUS),
        *_if_any([_MAP_SHARED_ANONYMOUS], _REFUSE),
    )
    no_new_limit = *_refuse_bits(2, -1), _argument(2, upper=True), *_if_any([0], _ALLOW), _REFUSE
    return [
        *_if_any([number for each in calls if (number := each[column]) is not None], _ALLOW),
        *_if_any([_MMAP_SYSCALL[column]], *shared_memory, _ALLOW),
        *_if_any([_OPENAT_SYSCALL[column]], *_refuse_bits(2, ~reading), _ALLOW),
        *_if_any([_CLONE_SYSCALL[column]], *_only_threads()),
        *_if_any([_PRLIMIT_SYSCALL[column]], *_refuse_bits(0, -1), *no_new_limit),
    ]


@cache
def _common_rules(column: int, files: bool, writable: bool, loads_code: bool) -> bytes:
    """Return the end of the filter, which does not depend on the process."""
    no_code = [] if loads_code else _refuse_bits(2, _PROT_EXEC)
    # The calls whose arguments are checked: their numbers, and the instructions that decide them.
    checked: dict[tuple[int, int], list[_Instruction]] = {
        # Its flags cannot be inspected; libc falls back to `clone`.
        _CLONE3_SYSCALL: [(_RETURN, 0, 0, _ERROR | errno.ENOSYS)],
        _MMAP_SYSCALL: [*no_code, *_refuse_bits(3, ~_PRIVATE_MAP_FLAGS), _ALLOW],
        _MPROTECT_SYSCALL: [*no_code, _ALLOW],
        # Growing a mapping of code would make the guest's data, which follows in the file, executable.
        # `realloc` falls back to copying.
        _MREMAP_SYSCALL: [
            *(_argument(1, upper=True), (_COPY_TO_X, 0, 0, 0), _argument(2, upper=True)),
            *((_GREATER | _WITH_X, 0, 1, 0), _REFUSE),
            *(_argument(1), (_COPY_TO_X, 0, 0, 0), _argument(2)),
            *((_GREATER | _WITH_X, 0, 1, 0), _REFUSE, _ALLOW),
        ],
        _FCNTL_SYSCALL: [  # except the commands that cause signals to be sent
            _argument(1),
            *_if_any([_F_DUPFD_CLOEXEC, *[F_OFD_GETLK, F_OFD_SETLK] * files], _ALLOW),
            *((_GREATER, 0, 1, _F_SETFL), _REFUSE, _ALLOW),
        ],
    }
    allowed = list(_BASE_SYSCALLS.values())
    if files:
        allowed += _FILE_SYSCALLS.values()
    if writable:
        allowed += _WRITING_SYSCALLS.values()
        checked[_FCHMOD_SYSCALL] = [*_refuse_bits(1, stat.S_ISUID), _ALLOW]
    code = [each for numbers, decision in checked.items() for each in _if_any([numbers[column]], *decision)]
    known = [number for numbers in allowed if (number := numbers[column]) is not None]
    return _assemble([*code, *_if_any(known, _ALLOW), _REFUSE])


def build_seccomp_filter(
    machine: str,
    pid: int,
    *,
    files: bool,
    writable: bool = False,
    images: Sequence[int] = (),
    pagemap: int | None = None,
    compiler: bool = False,
    sends_files: bool = False,
    loads_code: bool = False,
) -> bytes:
    """Return the filter for an architecture and process. Raises `KeyError` for an unknown architecture."""
    column, audit = _ARCHITECTURES[machine]
    code = [_LOAD_MACHINE, (_EQUAL, 1, 0, audit), (_RETURN, 0, 0, _KILL), _LOAD_NUMBER]
    code += _if_any([_TGKILL_SYSCALL[column]], _argument(0), *_if_any([pid], _ALLOW), _REFUSE)
    if compiler:
        code += _compiler_rules(column)
    if sends_files:
        code += _if_any([_SENDMSG_SYSCALL[column]], _ALLOW)
    if sends_files and not writable:  # no Landlock keeps such a helper from writing
        changing = os.O_WRONLY | os.O_RDWR | os.O_CREAT | os.O_TRUNC
        code += _if_any([_OPENAT_SYSCALL[column]], *_refuse_bits(2, changing), _ALLOW)
        code += _if_any([_FILE_SYSCALLS["openat2"][column]], _REFUSE)  # its flags cannot be inspected
    if pagemap is not None:
        scan = _argument(1), *_if_any([_PAGEMAP_SCAN], _ALLOW)
        code += _if_any([_IOCTL_SYSCALL[column]], _argument(0), *_if_any([pagemap], *scan), _REFUSE)
    if files and images:
        calls = [number for each in _SYSCALLS_REFUSED_FOR_IMAGES if (number := each[column]) is not None]
        code += _if_any(calls, _argument(0), *_if_any(images, _REFUSE), _LOAD_NUMBER)
    return _assemble(code) + _common_rules(column, files, writable, loads_code)


@cache
def has_seccomp() -> bool:
    """Return whether the kernel supports filters, and there is one for this architecture."""
    if MACHINE not in _ARCHITECTURES:
        return False
    try:  # no filter is given, so a kernel that supports them reports EFAULT
        syscall(_PRCTL_SYSCALL[_ARCHITECTURES[MACHINE][0]], _PR_SET_SECCOMP, _SECCOMP_MODE_FILTER, 0, 0, 0)
    except OSError as error:
        return error.errno not in {errno.EINVAL, errno.ENOSYS}
    return True


def can_apply_seccomp() -> bool:
    """Return whether the kernel supports filters, and lets this process install one."""
    if not has_seccomp():
        return False
    number = _SECCOMP_SYSCALL[_ARCHITECTURES[MACHINE][0]]
    try:
        syscall(number, _SECCOMP_SET_MODE_FILTER, _SECCOMP_FILTER_FLAG_TSYNC, 0)
    except OSError as error:
        return error.errno == errno.EFAULT
    return False  # an outer filter only pretends that the call succeeds


def restrict_system_calls(
    *,
    files: bool,
    writable: bool = False,
    images: Sequence[int] = (),
    pagemap: int | None = None,
    loads_code: bool = False,
) -> None:
    """Restrict all threads of this process to the listed calls. Raises `OSError` if the kernel refuses.

    `files` permits opening files, and `writable` permits changing them. `images` are the descriptors of files
    that other processes use too, and `pagemap` is the one that may be scanned. `loads_code` permits making
    memory executable. The process must have set `no_new_privs` first.
    """
    program = build_seccomp_filter(
        MACHINE,
        os.getpid(),
        files=files,
        writable=writable,
        images=images,
        pagemap=pagemap,
        loads_code=loads_code,
    )
    _install(program)


def restrict_compiler_system_calls() -> None:
    """Like `restrict_system_calls`, for the compiler process."""
    _install(build_seccomp_filter(MACHINE, os.getpid(), files=False, compiler=True))


def restrict_file_helper_system_calls(*, writable: bool) -> None:
    """Like `restrict_system_calls`, for a worker's file helper, which also sends descriptors."""
    _install(build_seccomp_filter(MACHINE, os.getpid(), files=True, writable=writable, sends_files=True))


def _install(program: bytes) -> None:
    code = ctypes.create_string_buffer(program, len(program))
    header = struct.pack("@HP", len(program) // _INSTRUCTION.size, ctypes.addressof(code))
    number = _SECCOMP_SYSCALL[_ARCHITECTURES[MACHINE][0]]
    if thread := syscall(number, _SECCOMP_SET_MODE_FILTER, _SECCOMP_FILTER_FLAG_TSYNC, header):
        raise OSError(errno.ESRCH, f"the thread {thread} has another filter")
