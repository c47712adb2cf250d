"""Confines a worker before its guest runs. This is the second isolation layer, after the engine.

An attacker who escapes the engine ends up in a process that has no network, can reach only the guest's own
directories, cannot start programs, and can neither signal nor inspect other processes.

Invariants:

1. Every file and module that the worker still needs is opened and loaded first.
2. The worker has a single thread when it restricts its files. Landlock applies to the calling thread and
   those that it creates later, so any other thread could still open everything that the node's user can.
3. A layer that the system lacks is skipped, and `ww doctor` reports that. The guest still runs.
"""

from __future__ import annotations

import contextlib
import ctypes
import math
import os
import resource
from pathlib import Path
from typing import TYPE_CHECKING, Final

from wetware.errors import InternalError
from wetware.wasm.isolation.files import landlock_version, restrict_files
from wetware.wasm.isolation.system_calls import has_seccomp_filter, restrict_system_calls

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.wasm.isolation.messages import Task
    from wetware.wasm.limits import Limits

__all__ = ["confine", "max_worker_bytes", "missing_isolation_layers"]

_PR_SET_NO_NEW_PRIVS: Final = 38
_WORKER_OVERHEAD_BYTES: Final = 1024 * 1024 * 1024
"""The memory that a worker may use besides the guest's, for its interpreter and thread stacks."""
_MAX_RLIMIT: Final = 1 << 60
"""Resource limits at or above this value are not set, because they could overflow the kernel's 64 bits."""
_CPU_GRACE_SECONDS: Final = 2
"""How long a guest may exceed its CPU limit before the kernel kills it, in case the node fails to."""


def missing_isolation_layers() -> list[str]:
    """Return the names of the isolation layers that this system lacks."""
    missing = []
    if not landlock_version():
        missing.append("Landlock")
    if not (has_seccomp_filter() and Path("/proc/sys/kernel/seccomp").exists()):
        missing.append("seccomp")
    return missing


def max_worker_bytes(limits: Limits) -> int:
    """Return the maximum memory of a whole worker whose guest has these limits."""
    return _WORKER_OVERHEAD_BYTES + 2 * limits.memory


def confine(task: Task, make_threads: Callable[[], object] = lambda: None) -> None:
    """Drop every privilege that the task does not need, before the guest's first instruction.

    `make_threads` starts the worker's own threads, which are confined too.
    """
    _set_rlimits(task)
    os.dup2(0, 2)  # keep a crashing engine's messages off the node's terminal
    ctypes.CDLL(None).prctl(_PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)
    if (threads := len(os.listdir("/proc/self/task"))) > 1:  # noqa: PTH208 - a count is all that is wanted
        raise InternalError(f"cannot restrict file access: the worker has {threads} threads instead of one")
    # The order matters: earlier threads would keep their file access, and later none can be created.
    restrict_files(task.directories)
    make_threads()
    restrict_system_calls(
        files=bool(task.directories), writable=any(each.writable for each in task.directories)
    )


def _set_rlimits(task: Task) -> None:
    """Set kernel resource limits, as a backstop for the limits that the engine and the node enforce."""
    limits = task.limits
    wanted = {resource.RLIMIT_CORE: 0}
    if limits.memory < _MAX_RLIMIT:
        wanted[resource.RLIMIT_DATA] = max_worker_bytes(limits)
    if limits.cpu is not None and limits.cpu < _MAX_RLIMIT:
        wanted[resource.RLIMIT_CPU] = math.ceil(limits.cpu) + _CPU_GRACE_SECONDS
    for what, most in wanted.items():
        _, hard = resource.getrlimit(what)
        least = most if hard == resource.RLIM_INFINITY else min(most, hard)
        # The soft limit sends SIGXCPU, from which the node learns the cause. The hard limit sends SIGKILL.
        last = least + 1 if what == resource.RLIMIT_CPU and least != hard else least
        with contextlib.suppress(ValueError, OSError):
            resource.setrlimit(what, (least, last))
    with contextlib.suppress(OSError):  # make the OOM killer prefer guests to their node
        Path("/proc/self/oom_score_adj").write_text("500", encoding="ascii")
