"""The open files of a plain module, and the host functions that tell them from its streams.

Calls on files go to the handlers of subprocesses (`posix/calls/`), and so to the same store.

Invariants:

1. A path is confined below its directory descriptor, as WASI specifies.
2. Files and streams share one range of numbers, and a new file gets the lowest free one.
3. A process without granted capabilities finds its first directory on descriptor 3, as on any other host.
   Once it reads, writes or accepts there, 3 is its channel until it closes that. Functions that only a
   directory has always reach the directory.
"""

from __future__ import annotations

from functools import cache
from typing import TYPE_CHECKING, Final, Unpack

from wetware.wasm.common import abi
from wetware.wasm.files.file_store import OPEN_STORE, FileStore
from wetware.wasm.files.file_types import CREATE, TRUNCATE, FileError, refusing_outside_links
from wetware.wasm.files.open_files import Descriptor
from wetware.wasm.posix.calls import descriptors, paths
from wetware.wasm.posix.calls.invocation import FileCaller, attempt_of
from wetware.wasm.posix.descriptions import Description, access_flags
from wetware.wasm.runtime.hostcall import host_function
from wetware.wasm.wasi import functions

if TYPE_CHECKING:
    from wetware.wasm.files.file_types import Stat
    from wetware.wasm.posix.calls.invocation import OpenOptions
    from wetware.wasm.runtime.caller import Caller
    from wetware.wasm.runtime.hostcall import Attempt
    from wetware.wasm.streams.waker import Waker
    from wetware.wasm.unsafe.store import CoreCallback

__all__ = ["GrantedFiles", "ModuleCaller", "file_functions"]

# Directories have no flags, so a guest that sets flags on descriptor 3 is about to accept there, as Go does.
_CHANNEL_FUNCTIONS: Final = frozenset(
    {"fd_fdstat_set_flags", "fd_read", "fd_write", "sock_accept", "sock_recv", "sock_send"}
)
_DIRECTORY_FUNCTIONS: Final = frozenset({"fd_prestat_dir_name", "fd_prestat_get", "fd_readdir"})


def _has_stream(fiber: Caller, fd: int) -> bool:
    return fd in fiber.inputs or fd in fiber.outputs


class GrantedFiles:
    """The `OpenFiles` of a plain module. Calls with a path need the store's lock.

    Attributes:
        store: The granted directories.
        table: The open files and folders, by descriptor.
        lowest_free: No lower descriptor is free.
    """

    __slots__ = ("_fiber", "lowest_free", "store", "table")

    def __init__(self, fiber: Caller, store: FileStore) -> None:
        self._fiber = fiber
        self.store = store
        self.table = {
            fd: Description(Descriptor(store, root, access_flags(read=True, write=False)))
            for fd, root in enumerate(store.roots, fiber.streams)
        }
        self.lowest_free = 0

    def get(self, number: int) -> Description:
        if (description := self.table.get(number)) is None:
            raise FileError(abi.EBADF)
        return description

    def close(self, number: int) -> int:
        description = self.get(number)
        del self.table[number]
        description.release()
        return description.close_errno

    def _folder(self, at: int | None) -> int:
        """Return the store's number for a directory descriptor. A module has no working directory."""
        if at is None:
            raise FileError(abi.EBADF)
        return self.get(at).descriptor.number

    @refusing_outside_links
    def open_descriptor(
        self, _waker: Waker, path: str, oflags: int, /, **options: Unpack[OpenOptions]
    ) -> int:
        fd = self.lowest_free
        while fd in self.table or _has_stream(self._fiber, fd):
            fd += 1
        if fd >= abi.ACCEPTED_CONNECTION:
            raise FileError(abi.EMFILE)
        read = options["read"]
        write = options["write"] or bool(oflags & (CREATE | TRUNCATE))  # as modules expect from wasmtime
        folder = self._folder(options["at"])
        number = self.store.open(folder, options["follow"], path, oflags, read=read, write=write)
        new = self.table[fd] = Description(
            Descriptor(self.store, number, access_flags(read=read, write=write))
        )
        new.append = options["append"]
        new.blocking = options["blocking"]
        self.lowest_free = fd + 1
        return fd

    def mount_points(self, _folder: Description, /) -> dict[bytes, Stat]:
        return {}

    def stat(self, path: str, *, at: int | None, follow: bool) -> Stat:
        return self.store.stat_at(self._folder(at), follow, path)

    def set_times(
        self, path: str, accessed: int, modified: int, flags: int, *, at: int | None, follow: bool
    ) -> None:
        self.store.set_times_at(self._folder(at), follow, path, accessed, modified, flags)

    def readlink(self, path: str, *, at: int | None) -> str:
        return self.store.read_link(self._folder(at), path)

    def mkdir(self, path: str, *, at: int | None) -> None:
        self.store.create_or_remove("path_create_directory", self._folder(at), path)

    def rmdir(self, path: str, *, at: int | None) -> None:
        self.store.create_or_remove("path_remove_directory", self._folder(at), path)

    def unlink(self, path: str, *, at: int | None) -> None:
        self.store.create_or_remove("path_unlink_file", self._folder(at), path)

    def rename(self, old: str, new: str, *, at: int | None, new_at: int | None) -> None:
        self.store.rename(self._folder(at), old, self._folder(new_at), new)

    def link(self, old: str, new: str, *, at: int | None, new_at: int | None, follow: bool) -> None:
        self.store.link(self._folder(at), follow, old, self._folder(new_at), new)

    def symlink(self, target: str, path: str, *, at: int | None) -> None:
        self.store.symlink(target, self._folder(at), path)


class ModuleCaller(FileCaller):
    """A running plain module with granted directories. Raises `LocalError` if one cannot be opened.

    Attributes:
        shares_channel_number: Whether descriptor 3 is a directory and may become the channel (invariant 3).
    """

    __slots__ = ("shares_channel_number",)
    files: GrantedFiles

    def __init__(self, fiber: Caller) -> None:
        assert fiber.wasi is not None
        grants = fiber.wasi.directories
        channels = fiber.streams - abi.CHANNEL_DESCRIPTOR  # the store counts only the standard streams
        store = OPEN_STORE[0](fiber.limits.descriptors - channels, grants)
        super().__init__(fiber, GrantedFiles(fiber, store))
        self.preopens = {fd: grant.guest.encode() for fd, grant in enumerate(grants, fiber.streams)}
        self.shares_channel_number = fiber.deferred_channel is not None

    def forget_number(self, fd: int) -> None:
        """Note that a descriptor's file or stream has been closed or moved."""
        self.files.lowest_free = min(self.files.lowest_free, fd)
        if fd == abi.CHANNEL_DESCRIPTOR:
            self.shares_channel_number = False


def _locked(handler: Attempt) -> Attempt:
    """Return a handler that holds the store's lock. A `Description` takes that by itself."""

    def locked(call: ModuleCaller, *arguments: int) -> int | None:
        with call.files.store.lock:
            return handler(call, *arguments)

    return locked


def _close_file(call: ModuleCaller, fd: int) -> int:
    errno = call.files.close(fd)
    call.preopens.pop(fd, None)
    call.listings.forget(fd)
    call.forget_number(fd)
    return errno


def _close_stream(fiber: Caller, fd: int) -> int | None:
    fiber.keep.forget_number(fd)
    return functions.fd_close(fiber, fd)


def _renumber(call: ModuleCaller, source: int, target: int) -> int | None:
    fiber = call.fiber
    table = call.files.table
    moves_stream = _has_stream(fiber, source)
    is_target_open = target in table or (
        fiber.is_stream(target) if moves_stream else _has_stream(fiber, target)
    )
    if not (is_target_open and (moves_stream or source in table)):
        return abi.EBADF
    if source == target:
        return abi.SUCCESS
    if target in table and not (moves_stream and _has_stream(fiber, target)):
        _close_file(call, target)
    call.forget_number(source)
    if moves_stream:
        return functions.fd_renumber(fiber, source, target)
    functions.fd_close(fiber, target)
    call.listings.forget(source)
    table[target] = table.pop(source)
    if source in call.preopens:
        call.preopens[target] = call.preopens.pop(source)
    return abi.SUCCESS


def _attempt(name: str, *, quick: bool) -> Attempt:
    """Return the attempt of a function, which serves either a stream or a file."""
    if name in paths.HANDLERS or name == "fd_renumber":
        return attempt_of(_locked(paths.HANDLERS.get(name, _renumber)), quick=quick)
    on_file = attempt_of(_close_file if name == "fd_close" else descriptors.HANDLERS[name], quick=quick)
    on_stream = _close_stream if name == "fd_close" else functions.stream_handler(name)

    def attempt(fiber: Caller, fd: int, *arguments: int) -> int | None:
        call: ModuleCaller = fiber.keep
        if fd in call.files.table and (fd != abi.CHANNEL_DESCRIPTOR or name in _DIRECTORY_FUNCTIONS):
            return on_file(fiber, fd, *arguments)
        if name in _CHANNEL_FUNCTIONS and call.shares_channel_number:
            fiber.open_channel(fd)
        if not _has_stream(fiber, fd):
            return on_file(fiber, fd, *arguments)
        return None if quick else on_stream(fiber, fd, *arguments)

    return attempt


@cache
def file_functions(*, inline: bool) -> dict[str, CoreCallback]:
    """Return the host functions that a process with directories has in place of those for streams."""
    return {
        name: host_function(
            name,
            _attempt(name, quick=False),
            inline=inline,
            shortcut=None if inline else _attempt(name, quick=True),
        )
        for name in abi.SIGNATURES
        if name.startswith(("fd_", "path_", "sock_"))
    }
