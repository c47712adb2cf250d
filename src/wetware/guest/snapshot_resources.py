"""Restores an interpreter's open files, and invalidates its connections, after resuming from a snapshot.

The snapshot's memory refers to handles that the host gave to the original process. The resumed process has
none of them, and would trap on first use.

Invariants:

1. `record_open_resources` records what is open without changing anything, so the original process can
   continue.
2. `restore_resources` runs in the resumed process before anything else. It reopens in-memory files with the
   same descriptors, offsets and locks, pipes with their unread bytes, and listening sockets.
3. Connections, and files and folders in granted directories, cannot be restored. Using one raises an error.
   Only a durable function's idle HTTP connections are opened again (`http_connections.py`).
4. The number of a lost file stays reserved until its owner closes it. Native code would otherwise write to
   the next file that is opened.
5. The files can be newer than the snapshot. One that has changed is lost, unless it is open for appending:
   the old offset and buffers would overwrite its newer content. So is one whose path names another by now.
"""

from __future__ import annotations

import contextlib
import errno
import gc
import io
import json
import os
import stat
import sys
from typing import TYPE_CHECKING, Any, Final, NamedTuple, NoReturn

from wetware.guest import host
from wetware.guest.http_connections import IdleConnection, describe_idle_connection, put_connection
from wetware.guest.loop import CONNECTION_LOST_MESSAGE
from wetware.guest.processes import descriptors, signals, waiting
from wetware.guest.processes.listeners import Listener, describe_listener, put_listener
from wetware.guest.runner import command_view, file_control, listings, os_functions
from wetware.guest.session import forget_host

if TYPE_CHECKING:
    from collections.abc import Collection

    from wetware.guest.loop import GuestLoop

__all__ = ["KEEPS_HTTP_CONNECTIONS", "RESUMPTIONS", "record_open_resources", "restore_resources"]

KEEPS_HTTP_CONNECTIONS: Final = [False]
"""Whether idle connections of the HTTP grant are restored."""
RESUMPTIONS: Final = [0]
"""How often this interpreter was resumed from a snapshot."""

_UNLINKED_FILE_PREFIX: Final = "/tmp/.open-"  # noqa: S108 - the host's name for an unlinked file
_SEMAPHORES_MODULE: Final = "wetware.guest.multiprocess.semaphores"
_BUFFERED_FILE_TYPES: Final = (io.BufferedReader, io.BufferedWriter, io.BufferedRandom)
_SOCKET_CALLS: Final = (
    *("accept", "connect", "recv", "recv_into", "recvfrom", "send", "sendall", "sendto", "getpeername"),
    *("getsockname", "getsockopt", "setsockopt", "shutdown", "bind", "listen"),
)


class _File(NamedTuple):
    """An open file in the process's in-memory file tree."""

    descriptor: int
    path: str
    flags: int
    offset: int
    inode: int
    lock: int
    blocking: bool
    number: int  # the host's number for the open file, which duplicates share
    version: tuple[int, int]  # its modification time and its size
    ranges: tuple[tuple[int, ...], ...]  # the kind, start and length of the process's record locks on it


_files: Final[list[_File]] = []
_listeners: Final[dict[int, Listener]] = {}
_connections: Final[dict[int, IdleConnection]] = {}
_lost: Final[dict[int, str]] = {}
"""The names of the resources that cannot be restored, by descriptor, for use in error messages."""
_lost_files: Final[set[int]] = set()
"""The descriptors of lost files, including those that are still reserved from an earlier snapshot."""


def record_open_resources() -> Collection[str]:
    """Record the open files before a snapshot. Return the names of resources that cannot be restored."""
    _files.clear()
    _listeners.clear()
    _connections.clear()
    _lost.clear()
    _lost_files.clear()
    waiting.collect_exit_codes()
    if _SEMAPHORES_MODULE in sys.modules:
        sys.modules[_SEMAPHORES_MODULE].record_values()
    host.prepare_for_snapshot()
    if not host.file_usage_flags() & ~host.FILES_ACCESSED_FLAG and not descriptors.has_duplicated_streams():
        return ()
    objects = gc.get_objects()
    for each in objects:
        if type(each) is listings.ScandirIterator:
            each.read_ahead()
    named = {each.fileno(): each for each in objects if type(each) is io.FileIO and not each.closed}
    for descriptor in range(3, descriptors.descriptor_upper_bound()):
        try:
            state = os.fstat(descriptor)
        except OSError as error:
            if error.errno == errno.ENXIO:
                _lost_files.add(descriptor)
            continue
        object_ = named.get(descriptor)
        is_socket = stat.S_ISSOCK(state.st_mode)
        if descriptors.is_standard_stream(state):
            _lost[descriptor] = "a duplicate of a standard stream"
            _lost_files.add(descriptor)
        elif not is_socket and (found := json.loads(file_control.run_command(descriptor, "describe"))):
            path, reads, writes, lock, blocking = found
            flags = os.O_RDWR if reads and writes else os.O_WRONLY if writes else os.O_RDONLY
            if host.is_in_append_mode(descriptor):
                flags |= os.O_APPEND
            offset = 0 if stat.S_ISFIFO(state.st_mode) else os.lseek(descriptor, 0, os.SEEK_CUR)
            number = int(file_control.run_command(descriptor, "number"))
            details = state.st_ino, lock, blocking, number, (state.st_mtime_ns, state.st_size)
            _files.append(_File(descriptor, f"/{path}", flags, offset, *details, _locked_ranges(descriptor)))
        elif is_socket and (listener := describe_listener(descriptor)) and listener.is_listening:
            _listeners[descriptor] = listener
        elif is_socket and KEEPS_HTTP_CONNECTIONS[0] and (idle := describe_idle_connection(descriptor)):
            _connections[descriptor] = idle
        elif is_socket:
            _lost[descriptor] = "a connection"
        elif not stat.S_ISDIR(state.st_mode):
            _lost[descriptor] = "a file in a granted directory" if object_ is None else str(object_.name)
            _lost_files.add(descriptor)
        elif not _is_preopened(descriptor):
            _lost[descriptor] = "a folder in a granted directory"
            _lost_files.add(descriptor)
    return _lost.values()


def _locked_ranges(descriptor: int) -> tuple[tuple[int, ...], ...]:
    ranges: list[tuple[int, ...]] = []
    while page := json.loads(file_control.run_command(descriptor, "ranges", len(ranges))):
        ranges += map(tuple, page)
    return tuple(ranges)


def _is_preopened(descriptor: int) -> bool:
    """Return whether a folder is one of libc's own, which a resumed process opens by itself."""
    return file_control.run_command(descriptor, "preopened") == "1"


def _listen_again(descriptor: int, restored: dict[Listener, int]) -> bool:
    """Put a listener in the place of a reserved descriptor. Return False if that is impossible."""
    listener = _listeners[descriptor]
    with contextlib.suppress(OSError):
        if listener in restored:
            copy = host.duplicate_descriptor(restored[listener])
            host.swap_descriptors(copy, descriptor)
            os.close(copy)
        elif put_listener(descriptor, listener):
            restored[listener] = descriptor
        return listener in restored
    return False


def restore_resources(loop: GuestLoop | None) -> None:
    """Reopen the resources that were open when the snapshot was taken.

    A resource that cannot be reopened raises an error when it is used.
    """
    RESUMPTIONS[0] += 1
    host.forget_inherited_handles()
    if numbers := _former_descriptors():
        descriptors.open_directories_apart_from(numbers)
    forget_host("this session was resumed in another process")
    os_functions.restore_umask()
    command_view.restore()
    signals.CONNECTED.clear()
    descriptors.reset_standard_streams()
    if _SEMAPHORES_MODULE in sys.modules:
        sys.modules[_SEMAPHORES_MODULE].restore_values()
    if _files or _lost or _lost_files or _listeners or _connections:
        spare, missing = _reopen(_files)
        restored: dict[Listener, int] = {}
        for descriptor in _listeners:
            if descriptor in spare and _listen_again(descriptor, restored):
                spare.remove(descriptor)
            else:
                _lost[descriptor] = "a listening socket"
        for descriptor, connection in _connections.items():
            if descriptor in spare and put_connection(descriptor, connection):
                spare.remove(descriptor)
            else:
                _lost[descriptor] = "a connection"
        lost_files = _lost_files | {file.descriptor for file in missing}
        for descriptor in spare - lost_files:
            os.close(descriptor)
        objects = gc.get_objects()
        if lost_files:
            _close_lost_databases(objects, {file.inode for file in _files if file not in missing})
        _invalidate_lost_descriptors(_lost | {file.descriptor: file.path for file in missing}, objects, loop)


def _former_descriptors() -> set[int]:
    """Return the numbers that a resumed process must restore or reserve."""
    return {*(file.descriptor for file in _files), *_lost_files, *_listeners, *_connections}


def _reopen(files: Collection[_File]) -> tuple[set[int], list[_File]]:
    """Reopen files under their former descriptor numbers, and reserve the unused numbers in between.

    Returns:
        The reserved numbers, and the files that could not be reopened.
    """
    wanted = {file.descriptor: file for file in files}
    last = max(_former_descriptors(), default=0)
    descriptor = 0
    spare: set[int] = set()
    reopened: dict[int, int] = {}  # a descriptor for each open file, by its former number in the host
    while descriptor < last:
        descriptor = file_control.open_descriptor_by_command("lost")  # this takes the lowest free number
        if (file := wanted.get(descriptor)) is not None:
            os.close(descriptor)
            if _try_reopen(file, reopened.get(file.number)):
                reopened[file.number] = descriptor
                del wanted[descriptor]
                continue
            file_control.open_descriptor_by_command("lost")
        spare.add(descriptor)
    for path in {file.path for file in files if file.path.startswith(_UNLINKED_FILE_PREFIX)}:
        with contextlib.suppress(OSError):
            os.unlink(path)  # noqa: PTH108 - avoids importing pathlib
    for file in files:  # only now, because closing any descriptor of a file releases its record locks
        if file.descriptor not in wanted:
            _lock_again(file)
    return spare, list(wanted.values())


def _lock_again(file: _File) -> None:
    """Take the record locks for which a descriptor has the access. Another descriptor takes the others."""
    for each in file.ranges:
        try:
            file_control.run_command(file.descriptor, "lock", *each)
        except OSError as error:
            if error.errno != errno.EBADF:  # continuing without the lock could destroy a database
                raise


def _try_reopen(file: _File, duplicate_of: int | None) -> bool:
    try:
        if duplicate_of is not None:
            host.duplicate_descriptor(duplicate_of)
            return True
        state = os.stat(file.path)  # noqa: PTH116 - avoids importing pathlib
        may_change = not stat.S_ISREG(state.st_mode) or file.flags & os.O_APPEND
        is_unchanged = (state.st_mtime_ns, state.st_size) == file.version
        if not (is_unchanged or (may_change and state.st_ino == file.inode)):
            return False
        descriptor = os.open(file.path, file.flags)
    except OSError:
        return False
    if file.offset:
        os.lseek(descriptor, file.offset, os.SEEK_SET)
    if not file.blocking:
        os.set_blocking(descriptor, False)
    if file.lock != file_control.UNLOCKED:
        file_control.run_command(descriptor, "flock", file.lock)
    return True


def _close_lost_databases(objects: list[Any], restored_inodes: set[int]) -> None:
    """Close the SQLite connections whose files were not restored.

    SQLite would still believe that it holds their locks. It would then keep new connections waiting, or let
    them write without a lock.
    """
    module: Any = sys.modules.get("_sqlite3")
    if module is None:
        return
    cursors = [each for each in objects if issubclass(type(each), module.Cursor)]
    for connection in (each for each in objects if issubclass(type(each), module.Connection)):
        with contextlib.suppress(module.Error):  # it is closed already
            rows = module.Cursor(connection).execute("pragma database_list").fetchall()
            if any(path and _inode_of(path) not in restored_inodes for _, _, path in rows):
                for cursor in cursors:  # an unfinished query would keep the file open
                    if cursor.connection is connection:
                        cursor.close()
                module.Connection.close(connection)


def _inode_of(path: Any) -> int | None:
    try:
        return os.stat(path).st_ino  # noqa: PTH116 - avoids importing pathlib
    except OSError, TypeError:
        return None


# --- resources that cannot be restored
class _LostFile(io.RawIOBase):
    """A placeholder for a raw file that could not be restored. Using it raises an error."""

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


def _invalidate_lost_descriptors(lost: dict[int, str], objects: list[Any], loop: GuestLoop | None) -> None:
    """Disable every object whose descriptor could not be restored, so that using the object raises an error.

    Otherwise such an object would access a new file that reuses the descriptor's number.
    """
    for each in objects:
        if type(each) in _BUFFERED_FILE_TYPES:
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
        loop.invalidate_descriptors(lost)


def _invalidate_socket(module: Any, connection: Any) -> None:
    def fail(_self: object, *_arguments: object, **_named: object) -> NoReturn:
        raise ConnectionResetError(CONNECTION_LOST_MESSAGE)

    connection.detach()
    kind = type("socket", (module.socket,), {"__slots__": (), **dict.fromkeys(_SOCKET_CALLS, fail)})
    with contextlib.suppress(TypeError):  # an incompatible subclass; it is detached anyway
        connection.__class__ = kind
