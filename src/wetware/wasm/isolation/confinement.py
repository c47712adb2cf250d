"""Confines a worker before its guest runs. This is the second isolation layer, after the engine.

An attacker who escapes the engine ends up in a process that has no network, can reach only the guest's own
directories, cannot start programs, and can neither signal nor inspect other processes.

Invariants:

1. Every file and module that the worker still needs is opened and loaded first.
2. The worker has a single thread when it restricts its files. Landlock applies to the calling thread and
   those that it creates later, so any other thread could still open everything that the node's user can.
3. Seccomp is applied, or else the guest does not run.
4. Afterwards, no ctypes callback is created or freed: either would write to a page of code. Only a worker
   with `Task.loads_late` can still change its code.
5. A worker can make system calls with paths only if Landlock confines it to its directories. If Landlock
   cannot, the worker gets the filter of one without directories, and a helper (`file_helper.py`).
"""

from __future__ import annotations

import contextlib
import gc
import math
import os
import resource
from functools import partial
from importlib import import_module
from typing import TYPE_CHECKING, Final

from wetware.errors import InternalError, LocalError
from wetware.wasm.files.host_locks import HOST_LOCKS
from wetware.wasm.files.host_modes import MAY_HAVE_FSETID
from wetware.wasm.isolation.descriptors import revoke_descriptors
from wetware.wasm.isolation.messages import MAX_CONNECTIONS
from wetware.wasm.memory.dirty_pages import DIRTY_PAGE_SCANNER
from wetware.wasm.system.file_rules import can_restrict_to, has_good_landlock, restrict_files
from wetware.wasm.system.linux_capabilities import forbid_new_privileges, read_capabilities, set_capabilities
from wetware.wasm.system.system_calls import (
    MACHINE,
    build_seccomp_filter,
    restrict_file_helper_system_calls,
    restrict_system_calls,
)
from wetware.wasm.unsafe.memory import make_code_read_only

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from wetware.wasm.isolation.messages import Task
    from wetware.wasm.limits import Limits

__all__ = ["MAX_REUSED_CPU_SECONDS", "confine", "max_worker_bytes", "prepare"]

_WORKER_OVERHEAD_BYTES: Final = 1024 * 1024 * 1024
"""The memory that a worker may use besides the guest's, for its interpreter and thread stacks."""
_MAX_RLIMIT: Final = 1 << 60
"""Resource limits at or above this value are not set, because they could overflow the kernel's 64 bits."""
_CPU_GRACE_SECONDS: Final = 2
"""How long a guest may exceed its CPU limit before the kernel kills it, in case the node fails to."""
MAX_REUSED_CPU_SECONDS: Final = 30
"""A worker that has used this much CPU time gets no further run, because `RLIMIT_CPU` counts them all."""
_SPARE_DESCRIPTORS: Final = 256
"""For resolving a path, which can take one descriptor for each of its components."""
_HOST_DESCRIPTORS_PER_FILE: Final = 4
_MAX_PENDING_SIGNALS: Final = 64

_CAP_DAC_OVERRIDE, _CAP_DAC_READ_SEARCH, _CAP_FOWNER = 1 << 1, 1 << 2, 1 << 3


def max_worker_bytes(limits: Limits) -> int:
    """Return the maximum memory of a whole worker whose guest has these limits."""
    return _WORKER_OVERHEAD_BYTES + 2 * limits.memory


def prepare() -> None:
    """Compute what all workers have in common, so that those forked afterwards start faster."""
    if not has_good_landlock():
        import_module("wetware.wasm.isolation.file_helper")
    for files, writable in ((False, False), (True, False), (True, True)):
        build_seccomp_filter(MACHINE, 0, files=files, writable=writable)


def confine(
    task: Task,
    make_threads: Callable[[], object] = lambda: None,
    *,
    interpreted: bool = False,
    node: int | None = None,
) -> int:
    """Drop every privilege that the task does not need, before the guest's first instruction.

    `make_threads` starts the worker's own threads, which are confined too. `node` is the worker's socket.
    Returns the pid of its file helper, or else 0. Raises `LocalError` if the kernel refuses a step.
    """
    if (threads := len(os.listdir("/proc/self/task"))) > 1:  # noqa: PTH208 - a count is all that is wanted
        raise InternalError(f"cannot restrict file access: the worker has {threads} threads instead of one")
    files, writable = bool(task.directories), any(each.writable for each in task.directories)
    HOST_LOCKS.can_exist = False
    gc.freeze()  # existing garbage may contain callbacks (invariant 4)
    with _step("write-protecting its code"):
        make_code_read_only(only_shared=task.loads_late)  # a later interpreter can need new callbacks
    with _step("limiting its resources"):
        images = revoke_descriptors()
        _set_rlimits(task, interpreted=interpreted)
        forbid_new_privileges()
    pagemap, helper_pid = None, 0
    with _step("starting a helper for its directories"):
        if files and not can_restrict_to(task.directories):
            from wetware.wasm.isolation.file_helper import start_file_helper  # most systems never need it

            helper_pid = start_file_helper(task, node, partial(_confine_file_helper, writable=writable))
            files = writable = False
    if task.scans_pages:
        with _step("dropping its Linux capabilities"):  # first, or the map would show physical addresses
            _drop_capabilities(files=files, writable=writable)
        pagemap = DIRTY_PAGE_SCANNER.descriptor()
    # The order matters: earlier threads would keep their privileges, and later none can be created.
    if files:
        with _step("applying Landlock"):
            restrict_files(task.directories)
    elif not helper_pid:  # Landlock would hold back the signal that kills a helper when its worker ends
        with contextlib.suppress(OSError):  # seccomp alone keeps this worker from all files
            restrict_files(())
    with _step("dropping its Linux capabilities"):
        _drop_capabilities(files=files, writable=writable)
    make_threads()
    with _step("applying seccomp"):
        restrict_system_calls(
            files=files, writable=writable, images=images, pagemap=pagemap, loads_code=task.loads_late
        )
    return helper_pid


def _confine_file_helper(*, writable: bool) -> None:
    _drop_capabilities(files=True, writable=writable)
    restrict_file_helper_system_calls(writable=writable)


@contextlib.contextmanager
def _step(action: str) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        raise LocalError(
            f"the program was not started, because its worker could not be confined: {action} failed "
            f"({error}); check the restrictions of the container or service that runs the node, "
            "or run trusted code without confinement, with WW_ISOLATION=shared"
        ) from error


def _drop_capabilities(*, files: bool, writable: bool) -> None:
    """Keep only the Linux capabilities with which root uses granted directories of other users."""
    MAY_HAVE_FSETID[0] = False
    if not any(sets := read_capabilities()):  # a service's own filter may forbid `capset`
        return
    held, kept = sets[0], 0
    if files:  # containers usually have only the second
        kept = held & _CAP_DAC_READ_SEARCH or held & _CAP_DAC_OVERRIDE
    if writable:
        kept = (held & _CAP_DAC_OVERRIDE or kept) | held & _CAP_FOWNER
    set_capabilities((kept, kept, 0, 0, 0, 0))


def _set_rlimits(task: Task, *, interpreted: bool = False) -> None:
    """Set kernel resource limits, as a backstop for the limits that the engine and the node enforce."""
    limits = task.limits
    wanted = {resource.RLIMIT_CORE: 0, resource.RLIMIT_SIGPENDING: _MAX_PENDING_SIGNALS}
    # Each descriptor can hold kernel memory, such as a socket's buffer.
    wanted[resource.RLIMIT_NOFILE] = (
        len(os.listdir("/proc/self/fd"))  # noqa: PTH208 - a count is all that is wanted
        + _HOST_DESCRIPTORS_PER_FILE * limits.descriptors
        + MAX_CONNECTIONS
        + _SPARE_DESCRIPTORS
    )
    # Pulley reserves 128 MiB for each Python thread, and aborts if refused. The node measures what is used.
    if limits.memory < _MAX_RLIMIT and not interpreted:
        wanted[resource.RLIMIT_DATA] = max_worker_bytes(limits)
    if limits.cpu is not None and limits.cpu < _MAX_RLIMIT:
        earlier_runs = MAX_REUSED_CPU_SECONDS if task.reusable else 0
        wanted[resource.RLIMIT_CPU] = earlier_runs + math.ceil(limits.cpu) + _CPU_GRACE_SECONDS
    for what, most in wanted.items():
        soft, hard = resource.getrlimit(what)
        if what == resource.RLIMIT_NOFILE:  # raising it could give descriptors that are too high for `select`
            hard = soft
        least = most if hard == resource.RLIM_INFINITY else min(most, hard)
        # The soft limit sends SIGXCPU, from which the node learns the cause. The hard limit sends SIGKILL.
        last = least + 1 if what == resource.RLIMIT_CPU and least != hard else least
        with contextlib.suppress(ValueError, OSError):
            resource.setrlimit(what, (least, last))
    with contextlib.suppress(OSError), open("/proc/self/oom_score_adj", "wb", buffering=0) as score:  # noqa: PTH123
        score.write(b"500")  # make the OOM killer prefer guests to their node
