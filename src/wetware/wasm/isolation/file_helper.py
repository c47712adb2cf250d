"""Starts a worker's file helper, which uses the granted directories for it where Landlock cannot confine it.

The node cannot do that itself: closing a file would release the embedding program's POSIX locks on it.

Invariants:

1. The worker forks the helper before any code of the guest has run. The helper never runs such code.
2. It keeps only the granted directories, its socket, and the worker's socket to the node. It never uses the
   last, whose end thus tells the node that both processes have gone, with their locks and pending changes.
3. It has the worker's resource limits, and a filter like that of a worker with Landlock.
4. The kernel kills it when its worker ends, and the fork server then reaps it.
"""

from __future__ import annotations

import array  # noqa: F401 - `socket` imports it to pass a descriptor, when the worker can no longer import
import contextlib
import os
import socket
from functools import partial
from typing import TYPE_CHECKING

from wetware.base.system.linux import die_with_parent
from wetware.wasm.files.file_store import OPEN_STORE
from wetware.wasm.files.remote_store import RemoteStore
from wetware.wasm.files.store_server import serve_store
from wetware.wasm.runtime.wasi_setup import OpenDirectory

if TYPE_CHECKING:
    from collections.abc import Callable, Container

    from wetware.wasm.isolation.messages import Task

__all__ = ["start_file_helper"]


def start_file_helper(task: Task, node: int | None, restrict: Callable[[], None]) -> int:
    """Fork the helper, which calls `restrict` first, and return its pid. Raises `OSError`.

    `node` is the worker's socket to the node. The worker's one store will be that of the helper.
    """
    worker = os.getpid()
    ours, theirs = socket.socketpair()
    if pid := os.fork():
        theirs.close()
        OPEN_STORE[0] = partial(RemoteStore, ours)
        return pid
    try:
        die_with_parent(worker)
        directories = [
            OpenDirectory(os.open(each.host, os.O_PATH), each.guest, each.host_code, writable=each.writable)
            for each in task.directories
        ]
        _close_all_except({0, 1, 2, node, theirs.fileno(), *(each.descriptor for each in directories)})
        restrict()
        serve_store(theirs, task.limits.descriptors, directories)
    finally:
        os._exit(0)  # whatever the cause, the worker reports the loss


def _close_all_except(kept: Container[int | None]) -> None:
    for descriptor in map(int, os.listdir("/proc/self/fd")):  # noqa: PTH208 - only the names are wanted
        if descriptor not in kept:
            with contextlib.suppress(OSError):  # the listing's own descriptor
                os.close(descriptor)
