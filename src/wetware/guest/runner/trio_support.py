"""Makes trio run, which takes a system without `epoll` for a BSD, and expects `sendmsg` outside Windows.

Only trio gets substitutes. Other libraries test for the same names, and would choose code that cannot work.
"""

from __future__ import annotations

import contextlib
import errno
import os
import select
import socket
import sys
from functools import partial
from types import SimpleNamespace
from typing import TYPE_CHECKING, Final

from wetware.guest import host
from wetware.guest.runner.file_control import open_descriptor_by_command

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator
    from types import ModuleType

__all__ = ["IMPORT_CONTEXTS", "MODULE_PATCHES"]

_ONE_SHOT: Final = 1 << 30
_KQUEUE_NAMES: Final = ("current_kqueue", "monitor_kevent", "wait_kevent")
_MESSAGE_METHODS: Final = ("sendmsg", "recvmsg", "recvmsg_into")


class _Epoll:
    """The part of `select.epoll` that trio uses, on top of `select.poll`."""

    def __init__(self) -> None:
        self._masks: dict[int, int] = {}

    def register(self, file: int | socket.socket, mask: int) -> None:
        descriptor = file if isinstance(file, int) else file.fileno()
        if mask == _ONE_SHOT:
            self.unregister(descriptor)
        else:
            os.get_blocking(descriptor)  # it fails for a closed descriptor
            self._masks[descriptor] = mask

    modify = register

    def unregister(self, descriptor: int) -> None:
        self._masks.pop(descriptor, None)

    def close(self) -> None:
        self._masks.clear()

    def poll(self, timeout: float, _max_events: int) -> list[tuple[int, int]]:
        poller = select.poll()
        for descriptor, mask in self._masks.items():
            poller.register(descriptor, mask & ~_ONE_SHOT)
        try:
            ready = poller.poll(timeout * 1000)
        except KeyboardInterrupt:  # a snippet's timeout bypasses trio's handler, and would abandon the tasks
            sys.modules["trio._core._run"].GLOBAL_RUN_CONTEXT.runner.deliver_ki()
            return []
        except OSError:  # one closed descriptor fails the whole call; only its task should get the error
            if not (ready := [(each, select.POLLNVAL) for each in self._masks if _is_closed(each)]):
                raise
        for descriptor, _ in ready:
            if self._masks.get(descriptor, 0) & _ONE_SHOT:
                del self._masks[descriptor]
        return ready


def _is_closed(descriptor: int) -> bool:
    with contextlib.suppress(OSError):
        os.fstat(descriptor)
        return False
    return True


def _unsupported(*_arguments: object) -> None:
    raise OSError(errno.ENOTSUP, os.strerror(errno.ENOTSUP))


@contextlib.contextmanager
def _pretending(owner: object, names: Iterable[str]) -> Iterator[None]:
    """Give an object the attributes that it lacks, for the duration of the block."""
    missing = [name for name in names if not hasattr(owner, name)]
    for name in missing:
        setattr(owner, name, _unsupported)
    try:
        yield
    finally:
        _remove(owner, missing)


def _remove(owner: object, names: Iterable[str]) -> None:
    for name in vars(owner).keys() & names:
        delattr(owner, name)


def _use_poll(module: ModuleType) -> None:
    vars(module)["select"] = SimpleNamespace(
        epoll=_Epoll, EPOLLIN=select.POLLIN, EPOLLOUT=select.POLLOUT, EPOLLONESHOT=_ONE_SHOT
    )


def _wait_through_pipes(module: ModuleType) -> None:
    """Let trio wait for a child as on Linux, with a descriptor that becomes readable when the child ends."""

    def pidfd_open(pid: int, _flags: int) -> int:
        return open_descriptor_by_command(f"exit {pid:x}", os.O_RDONLY | os.O_APPEND)

    vars(module).update(pidfd_open=pidfd_open, can_try_pidfd_open=True)


class _NoIdleWorkers(dict[object, None]):
    def __setitem__(self, _worker: object, _value: None) -> None:
        pass


def _end_threads_after_their_jobs(module: ModuleType) -> None:
    """Keep no idle threads, because they would prevent saving the session. A subprocess is never saved."""

    def work(worker: SimpleNamespace) -> None:
        worker._worker_lock.acquire()  # noqa: SLF001 - trio has no public way
        worker._handle_job()  # noqa: SLF001 - as above

    if not host.IN_SUBPROCESS:
        module.WorkerThread._work, module.THREAD_CACHE._idle_workers = work, _NoIdleWorkers()  # noqa: SLF001 - as above


def _add_kqueue_names(module: ModuleType) -> None:
    """Add the names that the package `trio._core` imports outside Linux. Its own patch removes them."""
    vars(module).update(dict.fromkeys(_KQUEUE_NAMES))


def _remove_message_methods(module: ModuleType) -> None:
    for name in ("SocketType", "_SocketType"):
        _remove(vars(module)[name], _MESSAGE_METHODS)


IMPORT_CONTEXTS: Final = {
    "trio._core._run": partial(_pretending, select, ["epoll"]),
    "trio._socket": partial(_pretending, socket.socket, _MESSAGE_METHODS),
    "trio.lowlevel": partial(_pretending, select, ["epoll"]),
}
"""The context in which each module is executed, by name."""

MODULE_PATCHES: Final[dict[str, Callable[[ModuleType], None]]] = {
    "trio._core": partial(_remove, names=_KQUEUE_NAMES),
    "trio._core._io_epoll": _use_poll,
    "trio._core._run": _add_kqueue_names,
    "trio._core._thread_cache": _end_threads_after_their_jobs,
    "trio._socket": _remove_message_methods,
    "trio._subprocess": _wait_through_pipes,
}
"""The patch for each module, by name."""
