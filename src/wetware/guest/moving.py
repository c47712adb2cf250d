"""Restores an interpreter's open files, and invalidates its connections, after resuming from a snapshot.

The snapshot's memory refers to handles that the host gave to the original process. The resumed process has
none of them, and would trap on first use.

Invariants:

1. `note` records what is open without changing anything, so the original process can continue.
2. `take_over` runs in the resumed process before anything else. It reopens in-memory files with the same
   descriptors and offsets.
3. Connections and files in granted directories cannot be restored. Using one raises an error that names it.
"""

from __future__ import annotations

import contextlib
import gc
import io
import os
import stat
import sys
from typing import TYPE_CHECKING, Any, Final, NamedTuple, NoReturn

from wetware.guest import host
from wetware.guest.loop import CONNECTION_LOST_MESSAGE
from wetware.guest.session import forget_host

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable

    from wetware.guest.loop import GuestLoop

__all__ = ["note", "take_over"]

_MAX_DESCRIPTORS: Final = 1100
"""An upper bound on a process's file descriptors (`wasm/wasi2/file_tree.py`)."""
_BUFFERS: Final = (io.BufferedReader, io.BufferedWriter, io.BufferedRandom)
_SOCKET_CALLS: Final = (
    *("accept", "connect", "recv", "recv_into", "recvfrom", "send", "sendall", "sendto", "getpeername"),
    *("getsockname", "getsockopt", "setsockopt", "shutdown"),
)


class _File(NamedTuple):
    """An open file in the process's in-memory file tree."""

    descriptor: int
    path: str
    flags: int
    offset: int


_files: Final[list[_File]] = []
_lost: Final[dict[int, str]] = {}
"""The names of the resources that cannot be restored, by descriptor, for use in error messages."""


def note() -> Collection[str]:
    """Record what is open, and return the names of the resources that cannot be restored."""
    _files.clear()
    _lost.clear()
    own = {inode: (path, reads, writes) for inode, path, reads, writes in host.prepare_rest()}
    if not host.files() & ~host.FILES:
        return ()
    named = {each.fileno(): each for each in gc.get_objects() if type(each) is io.FileIO and not each.closed}
    for descriptor in range(3, _MAX_DESCRIPTORS):
        try:
            state = os.fstat(descriptor)
        except OSError:
            continue
        object_ = named.get(descriptor)
        if state.st_ino in own and not stat.S_ISSOCK(state.st_mode):
            path, reads, writes = own[state.st_ino]
            flags = os.O_RDWR if reads and writes else os.O_WRONLY if writes else os.O_RDONLY
            if object_ is not None and "a" in object_.mode:
                flags |= os.O_APPEND
            _files.append(_File(descriptor, f"/{path}", flags, os.lseek(descriptor, 0, os.SEEK_CUR)))
        elif not stat.S_ISDIR(state.st_mode):
            _lost[descriptor] = "a connection" if object_ is None else str(object_.name)
    return _lost.values()


def take_over(loop: GuestLoop | None) -> None:
    """Reopen the resources that the snapshot refers to. Those that cannot be reopened fail on use."""
    host.disown()
    forget_host("this session was resumed in another process")
    if _files or _lost:
        lost = _lost | {file.descriptor: file.path for file in _reopen(_files)}
        _invalidate(lost, gc.get_objects(), loop)


def _reopen(files: Iterable[_File]) -> list[_File]:
    """Reopen files with their former descriptors, and return those that could not be reopened."""
    missing, others = [], []
    for file in files:
        try:
            descriptor = os.open(file.path, file.flags)
            while descriptor < file.descriptor:  # dup returns the lowest free number
                others.append(descriptor)
                descriptor = os.dup(descriptor)
            if descriptor != file.descriptor:
                others.append(descriptor)
                missing.append(file)
            elif not file.flags & os.O_APPEND:
                os.lseek(descriptor, file.offset, os.SEEK_SET)
            if file.path.startswith("/tmp/.open-"):  # noqa: S108 - the host's name for an unlinked file
                os.unlink(file.path)  # noqa: PTH108 - avoids importing pathlib
        except OSError:
            missing.append(file)
    for descriptor in others:
        os.close(descriptor)
    return missing


# --- resources that cannot be restored
class _LostFile(io.RawIOBase):
    """A raw file that raises on use, in place of one that could not be restored."""

    def __init__(self, name: str) -> None:
        self.name = name

    def _fail(self, *_arguments: object) -> NoReturn:
        raise OSError(
            f"{self.name} was open when this session was saved, and could not be restored: open it again"
        )

    def readable(self) -> bool:
        return True

    def tell(self) -> int:
        return 0  # buffered wrappers call this when they are created

    writable = seekable = readable
    readinto = write = seek = truncate = _fail


def _invalidate(lost: dict[int, str], objects: list[Any], loop: GuestLoop | None) -> None:
    """Make all objects that use the lost descriptors fail, because new files will reuse the numbers."""
    for each in objects:
        if type(each) in _BUFFERS:
            with contextlib.suppress(ValueError, OSError):  # closed or detached
                if type(each.raw) is io.FileIO and each.raw.fileno() in lost:
                    each.__init__(_LostFile(lost[each.raw.fileno()]))
    for each in objects:
        if type(each) is io.TextIOWrapper:  # it caches a reference to the old raw file
            with contextlib.suppress(ValueError, OSError, AttributeError):
                if type(each.buffer.raw) is _LostFile:
                    io.TextIOWrapper.__init__(each, each.buffer, each.encoding)
    for each in objects:
        if type(each) is io.FileIO and not each.closed and each.fileno() in lost:
            with contextlib.suppress(OSError):  # the descriptor no longer exists
                each.close()
    module: Any = sys.modules.get("socket")
    if module is not None:
        for each in objects:
            if isinstance(each, module.socket) and each.fileno() in lost:
                _invalidate_socket(module, each)
    if loop is not None:
        loop.lose(lost)


def _invalidate_socket(module: Any, connection: Any) -> None:
    def fail(_self: object, *_arguments: object, **_named: object) -> NoReturn:
        raise ConnectionResetError(CONNECTION_LOST_MESSAGE)

    connection.detach()
    kind = type("socket", (module.socket,), {"__slots__": (), **dict.fromkeys(_SOCKET_CALLS, fail)})
    with contextlib.suppress(TypeError):  # an incompatible subclass; it is detached anyway
        connection.__class__ = kind
