"""The program that workers are forked from: it has loaded the engine, and runs nothing itself.

A fresh Python takes 20 ms to start and 200 ms to load the engine; a fork of a process that has done both
takes 1 ms. A node itself cannot be forked: it has threads, and secrets.

Rules that hold here:

1. The server has one thread, and its memory holds nothing but code: a worker inherits no secret.
2. Each byte that the server receives asks for one worker. From the first byte of 1 on, workers begin with
   the engine of components. The answer is a record (`RECORD`) with two descriptors: the node's end of the
   worker's socket, and a pidfd. Another record tells how each worker has ended.
3. The server ends when the node's end of its socket is closed, and ends its workers; where the server is
   killed itself, the system ends them.
"""

from __future__ import annotations

import contextlib
import ctypes
import gc
import os
import select
import signal
import socket
import sys
from typing import TYPE_CHECKING, Final

from wetware.wasm.isolation.records import LIVES, RECORD
from wetware.wasm.linux import pidfd_open
from wetware.wasm.quick_asyncio import import_without_tls

if TYPE_CHECKING:
    from wetware.wasm.isolation.recipes import Engines

__all__ = ["main"]

_PR_SET_PDEATHSIG: Final = 1


def main() -> None:
    """Fork workers until the node is gone."""
    import_without_tls()
    from wetware.wasm.isolation import worker  # noqa: F401 - for the workers
    from wetware.wasm.isolation.recipes import Engines

    node = socket.socket(fileno=int(sys.argv[1]))
    engines = Engines(interpreted=sys.argv[2:] == ["interpreted"])
    reads, writes = os.pipe()
    os.set_blocking(writes, False)
    signal.set_wakeup_fd(writes, warn_on_full_buffer=False)
    signal.signal(signal.SIGCHLD, lambda *_: None)
    _settle()
    numbers: dict[int, int] = {}
    count, complete = 0, False
    poller = select.poll()
    poller.register(node, select.POLLIN)
    poller.register(reads, select.POLLIN)
    while True:
        poller.poll()
        _reap(node, reads, numbers)
        try:
            asked = node.recv(64, socket.MSG_DONTWAIT)
        except BlockingIOError:
            continue
        except ConnectionResetError:  # the node is gone, and has not read all records
            break
        if not asked:
            break
        for kind in asked:
            if kind and not complete:
                engines.components()
                _settle()
                complete = True
            count += 1
            theirs, own = socket.socketpair()
            server = os.getpid()
            pid = os.fork()
            if not pid:
                for ours in (node.detach(), theirs.detach(), reads, writes):
                    os.close(ours)
                _begin(engines, own, server)
            own.close()
            numbers[pid] = count
            with contextlib.suppress(OSError), theirs:
                process = pidfd_open(pid)
                socket.send_fds(node, [RECORD.pack(count, pid, LIVES)], [theirs.fileno(), process])
                os.close(process)
    for pid in numbers:
        os.kill(pid, signal.SIGKILL)
    for pid in numbers:
        os.waitpid(pid, 0)
    os._exit(0)  # nothing is left to be closed, which would take longer than all else


def _settle() -> None:
    """Exempt all present objects from garbage collection, which would copy every page in each worker."""
    gc.collect()
    gc.freeze()


def _reap(node: socket.socket, reads: int, numbers: dict[int, int]) -> None:
    """Tell the node of the workers that have ended."""
    if select.select([reads], [], [], 0)[0]:
        os.read(reads, 4096)
    while numbers:
        pid, status = os.waitpid(-1, os.WNOHANG)
        if not pid:
            break
        with contextlib.suppress(OSError):
            node.send(RECORD.pack(numbers.pop(pid), pid, os.waitstatus_to_exitcode(status)))


def _begin(engines: Engines, own: socket.socket, server: int) -> None:
    """Become a worker; this does not return. `server` is the process that has forked it."""
    from wetware.wasm.isolation import worker

    status = 1
    try:
        signal.set_wakeup_fd(-1)
        signal.signal(signal.SIGCHLD, signal.SIG_DFL)
        ctypes.CDLL(None).prctl(_PR_SET_PDEATHSIG, signal.SIGKILL, 0, 0, 0)
        # a server that was gone before the line above sends no signal: this worker would stay for ever
        if os.getppid() == server:
            worker.run(engines, own, *worker.receive_task(own))
            status = 0
    finally:
        os._exit(status)


if __name__ == "__main__":
    main()
