"""`resource` for guests. The constants are Linux's.

Only the sandbox's limits are enforced. So `setrlimit` accepts a value only if those limits are at least as
strict, and a program can never use more than it has asked for.
"""

from __future__ import annotations

import operator
import time
from typing import Final, NamedTuple

RLIMIT_CPU, RLIMIT_FSIZE, RLIMIT_DATA, RLIMIT_STACK, RLIMIT_CORE = range(5)
RLIMIT_RSS, RLIMIT_NPROC, RLIMIT_NOFILE, RLIMIT_MEMLOCK, RLIMIT_AS = range(5, 10)
RLIMIT_OFILE: Final = RLIMIT_NOFILE
RLIM_INFINITY: Final = -1
RUSAGE_CHILDREN, RUSAGE_SELF, RUSAGE_THREAD = -1, 0, 1
error = OSError

_STACK_BYTES: Final = 4 << 20
_OPEN_FILES: Final = 1024
_REMEDIES: Final = {
    RLIMIT_CPU: "use signal.alarm, or the sandbox's limit `cpu`",
    RLIMIT_FSIZE: "use the sandbox's limit `files`",
    RLIMIT_NPROC: "use the sandbox's limit `subprocesses`",
    RLIMIT_STACK: f"use sys.setrecursionlimit, or at least {_STACK_BYTES}",
    RLIMIT_NOFILE: f"leave it at {_OPEN_FILES}",
}
_limits: Final = {
    **dict.fromkeys(range(RLIMIT_AS + 1), (RLIM_INFINITY, RLIM_INFINITY)),
    RLIMIT_STACK: (_STACK_BYTES, RLIM_INFINITY),
    RLIMIT_CORE: (0, RLIM_INFINITY),
    RLIMIT_NOFILE: (_OPEN_FILES, _OPEN_FILES),
}


class struct_rusage(NamedTuple):  # noqa: N801 - its name in Python
    """Resource usage. All CPU time is user time, and the counters are not maintained."""

    ru_utime: float
    ru_stime: float = 0.0
    ru_maxrss: int = 0
    ru_ixrss: int = 0
    ru_idrss: int = 0
    ru_isrss: int = 0
    ru_minflt: int = 0
    ru_majflt: int = 0
    ru_nswap: int = 0
    ru_inblock: int = 0
    ru_oublock: int = 0
    ru_msgsnd: int = 0
    ru_msgrcv: int = 0
    ru_nsignals: int = 0
    ru_nvcsw: int = 0
    ru_nivcsw: int = 0


class _Usage(NamedTuple):
    memory_bytes: int
    memory_limit: int
    children_cpu_ns: int


def _usage() -> _Usage:
    from wetware.guest.runner.file_control import run_command  # as in `fcntl`

    return _Usage(*map(int, run_command("/", "usage").split()))


def getpagesize() -> int:
    """Return the size of a page of WebAssembly memory."""
    return 65_536


def getrusage(who: int, /) -> struct_rusage:
    """Return the usage of this process, of this thread, or of the children that were waited for."""
    if who == RUSAGE_CHILDREN:
        return struct_rusage(_usage().children_cpu_ns / 1e9)
    if who not in (RUSAGE_SELF, RUSAGE_THREAD):
        raise ValueError("invalid who parameter")
    seconds = time.process_time() if who == RUSAGE_SELF else time.thread_time()
    return struct_rusage(seconds, ru_maxrss=_usage().memory_bytes >> 10)  # the memory never shrinks


def getrlimit(resource: int, /) -> tuple[int, int]:
    """Return the soft and the hard limit."""
    if operator.index(resource) not in _limits:
        raise ValueError("invalid resource specified")
    return _limits[resource]


def _size(limit: int) -> float:
    return float("inf") if limit < 0 else limit


def _enforced_limit(resource: int) -> float:
    if resource in (RLIMIT_AS, RLIMIT_DATA, RLIMIT_RSS):
        return _usage().memory_limit
    fixed = {RLIMIT_CORE: 0, RLIMIT_MEMLOCK: 0, RLIMIT_STACK: _STACK_BYTES, RLIMIT_NOFILE: _OPEN_FILES}
    return _size(fixed.get(resource, RLIM_INFINITY))


def setrlimit(resource: int, limits: tuple[int, int], /) -> None:
    """Set the soft and the hard limit. Raises `ValueError` for a limit that would not be enforced."""
    before = getrlimit(resource)
    if len(values := [*map(operator.index, limits)]) != len(before):
        raise ValueError("expected a tuple of 2 integers")
    soft, hard = values
    if _size(soft) > _size(hard):
        raise ValueError("current limit exceeds maximum limit")
    if _size(hard) > _size(before[1]):
        raise ValueError("not allowed to raise maximum limit")
    if _size(soft) < (enforced := _enforced_limit(resource)):
        remedy = _REMEDIES.get(resource, f"lower the sandbox's limit `memory`, which is {enforced}")
        raise ValueError(f"a guest cannot enforce a limit of {soft} on itself: {remedy}")
    _limits[resource] = soft, hard
