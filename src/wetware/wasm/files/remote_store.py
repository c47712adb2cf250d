"""The granted directories of a worker whose file helper has the real store (`store_server.py`).

The worker reads and writes regular files itself, through descriptors that the helper sends. Every other
operation is a round trip. Nothing here is a check: the helper decides what is allowed.
"""

from __future__ import annotations

import contextlib
import json
import marshal
import os
import socket
import stat
import threading
from typing import TYPE_CHECKING, Final, cast

from wetware.errors import LocalError
from wetware.wasm.common import abi
from wetware.wasm.files.file_store import FIRST_DIRECTORY_FD, FileStore
from wetware.wasm.files.file_types import (
    HELPER_LOST_STATUS,
    MAX_PATH_BYTES,
    FileError,
    FileUser,
    OutsideLinkError,
    Stat,
    as_file_error,
)
from wetware.wasm.files.host_files import HostFile
from wetware.wasm.files.limit_reports import report_limit
from wetware.wasm.files.store_server import OUTSIDE_LINK, REPLY_HEADER
from wetware.wasm.runtime.deferred_warnings import replace_warning

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.wasm.runtime.wasi_setup import OpenDirectory

__all__ = ["RemoteStore"]

_NO_DESCRIPTOR: Final = -1
_RECEIVE_BYTES: Final = 64 * 1024


class RemoteStore(FileStore):
    """A `FileStore` at the other end of a socket. If that end closes, this process exits."""

    __slots__ = ("_free", "_helper", "_received", "_refused")

    def __init__(self, helper: socket.socket, limit: int, directories: Sequence[OpenDirectory]) -> None:
        self._helper, self._free, self._refused = helper, 0, 0
        self._received: list[int] = []
        self.user, self.lock, self.folders = FileUser(), threading.RLock(), set()
        self.roots = range(FIRST_DIRECTORY_FD, FIRST_DIRECTORY_FD + len(directories))
        self._files = {
            root: HostFile(_NO_DESCRIPTOR, grant, 0, stat.S_IFDIR, 0)
            for root, grant in zip(self.roots, directories, strict=True)
        }
        if problem := self._exchange(limit):
            raise LocalError(str(problem))

    def _call(self, name: str, *arguments: int | str | None) -> object:
        self._check_locked()
        # A path that is too long stays so, but its request is not.
        bounded = [each[: MAX_PATH_BYTES + 1] if isinstance(each, str) else each for each in arguments]
        return self._exchange([name, id(self.user), self.user.umask, *bounded])

    def _exchange(self, request: object) -> object:
        try:
            self._helper.sendall(json.dumps(request).encode() + b"\n")
            first, self._received, _, _ = socket.recv_fds(self._helper, _RECEIVE_BYTES, 1)
            reply, size = bytearray(first), REPLY_HEADER.size
            while len(reply) < size or len(reply) < size + REPLY_HEADER.unpack_from(reply)[0]:
                if not (more := self._helper.recv(_RECEIVE_BYTES)):
                    os._exit(HELPER_LOST_STATUS)
                reply += more
        except OSError:  # an exception would end only the calling subprocess, or reach it as an errno
            os._exit(HELPER_LOST_STATUS)
        errno, result, warnings, self._free, refused = marshal.loads(reply[size:])  # noqa: S302 - it trusts the helper
        for subject, problem in warnings.items():
            replace_warning(subject, problem)
        if refused > self._refused:
            self._refused = refused
            report_limit("descriptors")
        if errno:
            raise OutsideLinkError if errno == OUTSIDE_LINK else FileError(errno)
        return result

    @property
    def refused(self) -> int:
        return self._refused

    @property
    def free(self) -> int:
        return self._free

    # --- descriptors and content
    def open(self, directory: int, lookup: int, path: str, flags: int, *, read: bool, write: bool) -> int:
        grant = self._file(directory).grant
        opened = self._call("open", directory, lookup, path, flags, read, write)
        number, inode, mode, size = cast("tuple[int, int, int, int]", opened)
        if stat.S_ISDIR(mode):
            self.folders.add(number)
        elif not self._received:  # the kernel has dropped the descriptor, for lack of room
            self._call("close", number)
            raise FileError(abi.EMFILE)
        descriptor = self._received[0] if self._received else _NO_DESCRIPTOR
        # The file keeps its user alive, whose `id` the helper knows it by.
        self._files[number] = HostFile(
            descriptor, grant, inode, mode, size, reads=read or not write, writes=write, user=self.user
        )
        return number

    def close(self, descriptor: int) -> None:
        self._check_locked()
        if descriptor not in self.roots and (file := self._files.pop(descriptor, None)) is not None:
            self.folders.discard(descriptor)
            try:
                _close(file)
            finally:
                self._call("close", descriptor)

    def release(self) -> None:
        self._call("release")
        while self._files:
            with contextlib.suppress(FileError):
                _close(self._files.popitem()[1])

    def read(self, descriptor: int, length: int, offset: int) -> bytes:
        if stat.S_ISDIR(self._file(descriptor).mode):
            raise FileError(abi.EISDIR)
        return super().read(descriptor, length, offset)

    def prepare_change(self, descriptor: int) -> None:
        file = self._file(descriptor)
        # If the bits are set after the opening, the kernel clears them, because a worker lacks CAP_FSETID.
        if file.mode & (stat.S_ISUID | stat.S_ISGID) and not file.is_changed:
            self._call("prepare_change", descriptor)
            file.is_changed = True

    # --- the operations that are only passed on
    def check_writable(self, root: int, path: str) -> None:
        self._call("check_writable", root, path)

    def stat(self, descriptor: int) -> Stat:
        return Stat(cast("tuple[int, ...]", self._call("stat", descriptor)))

    def stat_at(self, directory: int, lookup: int, path: str) -> Stat:
        return Stat(cast("tuple[int, ...]", self._call("stat_at", directory, lookup, path)))

    def set_size(self, descriptor: int, size: int) -> None:
        self._call("set_size", descriptor, size)

    def sync(self, descriptor: int, *, data_only: bool) -> None:
        self._call("sync", descriptor, data_only)

    def disk_space(self, descriptor: int) -> tuple[int, int]:
        return cast("tuple[int, int]", self._call("disk_space", descriptor))

    def set_times(self, descriptor: int, accessed: int, modified: int, flags: int) -> None:
        self._call("set_times", descriptor, accessed, modified, flags)

    def set_times_at(
        self, directory: int, lookup: int, path: str, accessed: int, modified: int, flags: int
    ) -> None:
        self._call("set_times_at", directory, lookup, path, accessed, modified, flags)

    def set_mode(self, descriptor: int, mode: int, path: str | None = None) -> None:
        self._call("set_mode", descriptor, mode, path)

    def set_creation_mode(self, descriptor: int, mode: int, path: str | None = None) -> None:
        self._call("set_creation_mode", descriptor, mode, path)

    def lock_file(self, descriptor: int, kind: int) -> None:
        self._call("lock_file", descriptor, kind)

    def lock_range(self, descriptor: int, kind: int, start: int, length: int) -> None:
        self._call("lock_range", descriptor, kind, start, length)

    def conflicting_lock(self, descriptor: int, kind: int, start: int, length: int) -> int:
        return cast("int", self._call("conflicting_lock", descriptor, kind, start, length))

    def entries(self, descriptor: int, cookie: int) -> tuple[bytes, bool]:
        return cast("tuple[bytes, bool]", self._call("entries", descriptor, cookie))

    def create_or_remove(self, name: str, directory: int, path: str) -> None:
        self._call("create_or_remove", name, directory, path)

    def read_link(self, directory: int, path: str) -> str:
        return cast("str", self._call("read_link", directory, path))

    def link(self, directory: int, lookup: int, path: str, other: int, new: str) -> None:
        self._call("link", directory, lookup, path, other, new)

    def rename(self, directory: int, path: str, other: int, new: str) -> None:
        self._call("rename", directory, path, other, new)

    def symlink(self, target: str, directory: int, path: str) -> None:
        self._call("symlink", target, directory, path)


def _close(file: HostFile) -> None:
    """Close the worker's own descriptor. Raises `FileError` if a failed write is reported only now."""
    if file.descriptor != _NO_DESCRIPTOR:
        with as_file_error() if file.writes else contextlib.suppress(OSError):
            os.close(file.descriptor)
