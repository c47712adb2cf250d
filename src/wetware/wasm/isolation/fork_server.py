"""The fork server, from which workers are forked. It has loaded the engine, but runs no guest itself.

A new Python takes 20 ms to start and 200 ms to load the engine, whereas a fork takes 1 ms. The node itself
cannot be forked, because it has threads and secrets.

Invariants:

1. The server has one thread, and holds only the node's own code or the one interpreter that all its workers
   run (`dedicated_workers.py`), so a worker inherits no secret. It never receives a task, and never
   instantiates the interpreter that it preloads: that would also seed wasmtime's random generator, whose
   state all workers would then share.
2. Each byte received is one request (`records.py`). The response to a request for a worker is a
   `WORKER_STATUS_RECORD` with two descriptors: the node's end of the worker's socket, and a pidfd. If no
   worker could be forked, it has no descriptors. Another record reports each worker's exit.
3. When the node closes its socket, the server kills its workers and exits. If the server or the node is
   killed, the kernel kills them.
"""

from __future__ import annotations

import contextlib
import gc
import os
import pickle
import select
import signal
import socket
import sys
from typing import TYPE_CHECKING

from wetware.base.system.linux import adopt_orphans, die_with_parent, pidfd_open
from wetware.errors import LocalError
from wetware.wasm.isolation.records import (
    FORK_FOR_COMPONENTS,
    NO_SECCOMP,
    PRELOAD,
    STILL_RUNNING,
    WORKER_STATUS_RECORD,
)

if TYPE_CHECKING:
    from wetware.wasm.isolation.recipes import Engines

__all__ = ["main"]


def main() -> None:
    """Fork workers until the node is gone."""
    gc.disable()  # until `_freeze_heap`: what it loads stays in use
    from wetware.wasm.isolation import worker  # noqa: F401 - for the workers
    from wetware.wasm.isolation.messages import MAX_DESCRIPTORS
    from wetware.wasm.isolation.recipes import Engines
    from wetware.wasm.system.system_calls import can_apply_seccomp

    if not can_apply_seccomp():  # the node does not ask, because a service's filter may kill the caller
        os._exit(NO_SECCOMP)
    node = socket.socket(fileno=int(sys.argv[1]))
    node.setblocking(True)  # it is not, if the embedding program has set a default timeout
    engines = Engines(interpreted=sys.argv[2:] == ["interpreted"])
    reads, writes = os.pipe()
    os.set_blocking(writes, False)
    signal.set_wakeup_fd(writes, warn_on_full_buffer=False)
    signal.signal(signal.SIGCHLD, lambda *_: None)
    adopt_orphans()  # the file helpers of workers that have ended
    _warm_up()
    if sys.argv[2:] == ["ahead"]:
        engines.commands()
    _freeze_heap()
    numbers: dict[int, int] = {}
    count, complete = 0, False
    poller = select.poll()
    poller.register(node, select.POLLIN)
    poller.register(reads, select.POLLIN)
    while True:
        ready = dict(poller.poll())
        if reads in ready:
            os.read(reads, 4096)
            _reap_workers(node, numbers)
        if node.fileno() not in ready:
            continue
        try:
            asked, files, _, _ = socket.recv_fds(node, 64, MAX_DESCRIPTORS)
        except ConnectionResetError:  # the node exited with unread records
            break
        if not asked:
            break
        if files:  # first, or the workers that were requested earlier would inherit these descriptors
            _preload(engines, files)
        for kind in asked:
            if kind == PRELOAD:
                continue
            if kind == FORK_FOR_COMPONENTS and not complete:
                gc.disable()
                engines.commands()  # and with them, the engine for components
                _freeze_heap()
                complete = True
            count += 1
            try:
                _fork_worker(engines, node, (reads, writes), count, numbers)
            except OSError:  # exiting instead would end every running guest
                with contextlib.suppress(OSError):
                    node.send(WORKER_STATUS_RECORD.pack(count, 0, STILL_RUNNING))
    for pid in numbers:
        os.kill(pid, signal.SIGKILL)
    with contextlib.suppress(ChildProcessError):
        while True:
            os.wait()
    os._exit(0)  # skip interpreter shutdown, which is slow and has nothing to close


def _fork_worker(
    engines: Engines, node: socket.socket, pipe: tuple[int, int], number: int, numbers: dict[int, int]
) -> None:
    """Fork a worker, add it to `numbers`, and send it to the node. Raises `OSError`."""
    theirs, own = socket.socketpair()
    server = os.getpid()
    with theirs, own:  # a worker that the node never receives exits at the end of its socket
        pid = os.fork()
        if not pid:
            for ours in (node.detach(), theirs.detach(), *pipe):
                os.close(ours)
            _become_worker(engines, own, server)
        numbers[pid] = number
        process = pidfd_open(pid)
        try:
            record = WORKER_STATUS_RECORD.pack(number, pid, STILL_RUNNING)
            socket.send_fds(node, [record], [theirs.fileno(), process])
        finally:
            os.close(process)


def _warm_up() -> None:
    """Do once what each worker would otherwise do on first use."""
    from wetware.process.reasons import Exited
    from wetware.wasm.isolation import confinement
    from wetware.wasm.memory.memory_budget import memory_budget

    confinement.prepare()
    Exited(0).to_dict()  # a record's constructor is compiled by its first call
    memory_budget([], [], 0)


def _preload(engines: Engines, files: list[int]) -> None:
    """Load the interpreter that came with a `PRELOAD` request, and close the request's descriptors."""
    with os.fdopen(files.pop(0), "rb") as file:
        recipe = pickle.load(file)  # noqa: S301 - of the node that has started this process
    with contextlib.suppress(LocalError, OSError):  # each worker then tries for itself, and reports the error
        engines.preload(recipe, *(f"/proc/self/fd/{descriptor}" for descriptor in files))
    for descriptor in files:
        os.close(descriptor)
    _freeze_heap()


def _freeze_heap() -> None:
    """Exclude existing objects from garbage collection.

    Otherwise the garbage collector would write to their memory pages in every worker.
    """
    gc.freeze()
    gc.enable()


def _reap_workers(node: socket.socket, numbers: dict[int, int]) -> None:
    """Reap the workers that have exited, and report them to the node."""
    while True:
        try:
            pid, status = os.waitpid(-1, os.WNOHANG)
        except ChildProcessError:
            break
        if not pid:
            break
        if pid not in numbers:  # a file helper
            continue
        with contextlib.suppress(OSError):
            node.send(WORKER_STATUS_RECORD.pack(numbers.pop(pid), pid, os.waitstatus_to_exitcode(status)))


def _become_worker(engines: Engines, own: socket.socket, server: int) -> None:
    """Become a worker, and never return. `server` is the pid of the fork server."""
    from wetware.wasm.isolation import worker

    status = 1
    try:
        signal.set_wakeup_fd(-1)
        signal.signal(signal.SIGCHLD, signal.SIG_DFL)
        die_with_parent(server)
        worker.run(engines, own)
        status = 0
    finally:
        os._exit(status)
