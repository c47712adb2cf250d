"""Serves a `FileStore` to a worker that may make no system call with a path (`remote_store.py`).

This runs in the worker's file helper (`isolation/file_helper.py`). The worker is hostile.

Invariants:

1. The grants, their rights and the limit on descriptors were set before the guest ran. A request names an
   open file only by the store's number for it.
2. A request is one line of JSON, of bounded length, with an operation of `_OPERATIONS` and arguments of its
   types. Anything else ends the helper, and so the guest.
3. Only the descriptors of regular files are sent, and they allow writing only where the grants do. With the
   worker's system calls, such a descriptor can only read and write the file's content.
4. Whatever is kept for the worker belongs to one of its open files, so their limit bounds it.
"""

from __future__ import annotations

import json
import marshal
import socket
import stat
import struct
from functools import partial
from typing import TYPE_CHECKING, Final
from weakref import WeakValueDictionary

from wetware.errors import LocalError
from wetware.wasm.files.file_store import FileStore
from wetware.wasm.files.file_types import MAX_PATH_BYTES, FileError, FileUser, OutsideLinkError, Stat

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from types import UnionType

    from wetware.wasm.runtime.wasi_setup import OpenDirectory

__all__ = ["OUTSIDE_LINK", "REPLY_HEADER", "serve_store"]

REPLY_HEADER: Final = struct.Struct("<I")
"""The length of the marshalled reply: errno, result, warnings, and the store's `free` and `refused`."""
OUTSIDE_LINK: Final = -1
"""In place of an errno, this stands for `OutsideLinkError`."""
_MAX_REQUEST_BYTES: Final = 32 * MAX_PATH_BYTES
"""Enough for two paths, in which JSON takes up to 12 bytes for a character."""

_OPERATIONS: Final[dict[str, tuple[type | UnionType, ...]]] = {
    "check_writable": (int, str),
    "close": (int,),
    "conflicting_lock": (int, int, int, int),
    "create_or_remove": (str, int, str),
    "disk_space": (int,),
    "entries": (int, int),
    "link": (int, int, str, int, str),
    "lock_file": (int, int),
    "lock_range": (int, int, int, int),
    "open": (int, int, str, int, int, int),
    "prepare_change": (int,),
    "read_link": (int, str),
    "release": (),
    "rename": (int, str, int, str),
    "set_creation_mode": (int, int, str | None),
    "set_mode": (int, int, str | None),
    "set_size": (int, int),
    "set_times": (int, int, int, int),
    "set_times_at": (int, int, str, int, int, int),
    "stat": (int,),
    "stat_at": (int, int, str),
    "symlink": (str, int, str),
    "sync": (int, int),
}
"""The methods of `FileStore` that a worker may call, with the types of their arguments."""


class _User(FileUser):
    """One of the worker's processes. It is forgotten with its last open file (invariant 4)."""

    __slots__ = ("__weakref__",)


def serve_store(connection: socket.socket, limit: int, directories: Sequence[OpenDirectory]) -> None:
    """Answer requests until the worker has gone. Raises an exception if it violates the protocol."""
    read_line = partial(connection.makefile("rb").readline, _MAX_REQUEST_BYTES)
    warnings: dict[int, str | None] = {}
    users: WeakValueDictionary[int, _User] = WeakValueDictionary()
    try:  # a module's channels take some of its descriptors, so the worker may lower the limit
        store = FileStore(min(limit, int(read_line())), directories, warnings.__setitem__)
    except LocalError as error:
        _reply(connection, (0, str(error), {}, 0, 0), [])
        return
    _reply(connection, (0, None, {}, store.free, 0), [])
    with store.lock:
        while line := read_line():
            name, user, umask, *arguments = json.loads(line)
            given = zip((user, umask, *arguments), (int, int, *_OPERATIONS[name]), strict=True)
            if not all(isinstance(value, kind) for value, kind in given):
                raise TypeError(f"the arguments of {name} have the wrong types")
            store.user = users.setdefault(user, _User())
            store.user.umask = umask & 0o777
            errno, result, files = 0, None, list[int]()
            try:
                result = _perform(store, name, arguments, files)
            except FileError as error:
                errno = OUTSIDE_LINK if isinstance(error, OutsideLinkError) else error.number
            _reply(connection, (errno, result, warnings, store.free, store.refused), files)
            warnings.clear()


def _perform(store: FileStore, name: str, arguments: list[object], files: list[int]) -> object:
    """Return an operation's result as plain data, and add the descriptor that goes with it to `files`."""
    method: Callable[..., object] = getattr(store, name)
    if name == "sync":
        return method(arguments[0], data_only=bool(arguments[1]))
    if name == "open":
        number = method(*arguments[:4], read=bool(arguments[4]), write=bool(arguments[5]))
        assert isinstance(number, int)
        file = store.host_file(number)
        if stat.S_ISREG(file.mode):
            files.append(file.descriptor)
        return number, file.number, file.mode, file.size
    result = method(*arguments)
    return result.fields() if isinstance(result, Stat) else result


def _reply(connection: socket.socket, reply: tuple[object, ...], files: list[int]) -> None:
    content = marshal.dumps(reply)  # type: ignore[arg-type]  # it is plain data
    message = REPLY_HEADER.pack(len(content)) + content
    sent = socket.send_fds(connection, [message], files) if files else 0
    if sent < len(message):
        connection.sendall(message[sent:])
