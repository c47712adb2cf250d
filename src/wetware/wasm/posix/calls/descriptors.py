"""The host functions that work on a descriptor."""

from __future__ import annotations

import stat
import struct
import time
from typing import TYPE_CHECKING, Final

from wetware.wasm.common import abi
from wetware.wasm.common.abi import MAX_TRANSFER_BYTES, SUCCESS
from wetware.wasm.files.file_types import FILETYPE_FIFO, READ_LOCK, UNLOCKED, WRITE_LOCK, FileError
from wetware.wasm.files.limit_reports import report_limit
from wetware.wasm.files.listing import Listing
from wetware.wasm.posix.calls.invocation import signed
from wetware.wasm.posix.core.signals import SIGPIPE
from wetware.wasm.posix.descriptions import PipeEnd
from wetware.wasm.posix.host_streams import is_keyboard
from wetware.wasm.runtime.deferred_warnings import print_warnings
from wetware.wasm.wasi.poll import EVENT_LAYOUT, NO_CLOCK, REPORTED_WRITABLE_BYTES, parse_subscriptions

if TYPE_CHECKING:
    from wetware.wasm.files.file_types import Stat
    from wetware.wasm.posix.calls.invocation import FileCaller, Invocation
    from wetware.wasm.runtime.hostcall import Attempt

__all__ = ["HANDLERS", "encode_stat", "time_flags"]

_VECTOR: Final = struct.Struct("<II")
_FILESTAT: Final = struct.Struct("<QQB3xIQQQQQ")
_FDSTAT: Final = struct.Struct("<BxH4xQQ")
_ALL_RIGHTS: Final = (1 << 28) - 1
_RIGHT_FD_READDIR: Final = 1 << 14
_RIGHTS_OF_FILES_ONLY: Final = 1 << 2 | 1 << 5 | 1 << 8 | 1 << 19 | 1 << 22
"""The rights to seek, to tell, to allocate, and to set a size by path and by descriptor."""
_MAX_TIME_NS: Final = (1 << 64) - 1
_ALL_TIME_FLAGS: Final = 15
_MAX_UNCACHED_LISTING_BYTES: Final = 4096
_DUP_EXACTLY, _DUP_CLOSE_ON_EXEC = 1, 2
_FIFO_MODE: Final = stat.S_IFIFO | 0o600
_MODE_BY_FILETYPE: Final = {
    abi.FILETYPE_CHARACTER_DEVICE: stat.S_IFCHR | 0o666,
    abi.FILETYPE_DIRECTORY: stat.S_IFDIR | 0o755,
    abi.FILETYPE_REGULAR: stat.S_IFREG | 0o644,
    abi.FILETYPE_SOCKET_STREAM: stat.S_IFSOCK | 0o600,
    abi.FILETYPE_SYMBOLIC_LINK: stat.S_IFLNK | 0o777,
}


def _wasi_filetype(filetype: int) -> int:
    return abi.FILETYPE_UNKNOWN if filetype == FILETYPE_FIFO else filetype


def encode_stat(found: Stat) -> bytes:
    """Encode a `filestat`. The padding after its type holds Linux's `st_mode`."""
    mode = _MODE_BY_FILETYPE.get(found.filetype, _FIFO_MODE)
    if found.mode is not None:
        mode = mode & ~0o7777 | found.mode
    accessed, modified, changed = found.accessed, found.modified, found.changed
    if (accessed | modified | changed) >> 64:  # a file on disk can be dated before 1970, unlike in WASI
        accessed, modified, changed = (
            min(max(each, 0), _MAX_TIME_NS) for each in (accessed, modified, changed)
        )
    kind = _wasi_filetype(found.filetype)
    return _FILESTAT.pack(
        found.device, found.number, kind, mode, found.links, found.size, accessed, modified, changed
    )


def time_flags(flags: int) -> int:
    """Check WASI's `fstflags`. The stores would ignore an unknown one."""
    if flags & ~_ALL_TIME_FLAGS:
        raise FileError(abi.EINVAL)
    return flags


# --- reading and writing ---
def _buffers(call: FileCaller, vectors: int, count: int, done: int) -> tuple[list[tuple[int, int]], int]:
    """Return a call's buffers, cut to `MAX_TRANSFER_BYTES`, and their size.

    All pointers are checked now, or a fault would lose bytes that were already taken from a pipe.
    """
    memory, buffers, total = call.memory, [], 0
    memory.check(done, 4)
    for pointer, length in _VECTOR.iter_unpack(memory.read(vectors, 8 * count)):
        if size := min(length, MAX_TRANSFER_BYTES - total):
            memory.check(pointer, size)
            buffers.append((pointer, size))
            total += size
    return buffers, total


def _scatter(call: FileCaller, content: bytes, buffers: list[tuple[int, int]], done: int) -> int:
    at = 0
    for pointer, length in buffers:
        call.memory.write(pointer, content[at : at + length])
        at += length
    call.memory.write_u32(done, len(content))
    return SUCCESS


def _gather(call: FileCaller, vectors: int, count: int, done: int) -> bytes:
    return b"".join([call.memory.read(*buffer) for buffer in _buffers(call, vectors, count, done)[0]])


def _file_offset(value: int) -> int:
    if value >> 63:
        raise FileError(abi.EINVAL)
    return value


def _signal_comes_first(call: FileCaller, description: object) -> bool:
    """Return whether a pending signal must interrupt a reader, even if there is input.

    Otherwise, bash would add the keys that follow a Ctrl-C to the line that it is to discard.
    """
    return call.process is not None and bool(call.process.pending) and is_keyboard(description)


def fd_read(call: FileCaller, fd: int, vectors: int, count: int, done: int) -> int | None:
    description, memory = call.files.get(fd), call.memory
    if _signal_comes_first(call, description):
        return call.wait()
    if count == 1:  # the usual case, with the checks of `_buffers`
        pointer, size = _VECTOR.unpack(memory.read(vectors, 8))
        if 0 < size <= MAX_TRANSFER_BYTES and max(pointer + size, done + 4) <= memory.size:
            if (content := description.read(call.fiber, size)) is None:
                return call.wait()
            memory.write(pointer, content)
            memory.write_u32(done, len(content))
            return SUCCESS
    buffers, size = _buffers(call, vectors, count, done)
    content = description.read(call.fiber, size) if size else b""
    return call.wait() if content is None else _scatter(call, content, buffers, done)


def fd_read_line(
    call: Invocation, fd: int, pointer: int, length: int, delimiter: int, done: int
) -> int | None:
    """Read some bytes, but none beyond the first delimiter. A shell would otherwise need a call per byte."""
    description, size = call.files.get(fd), 1
    call.memory.check(pointer, length)
    call.memory.check(done, 4)
    if _signal_comes_first(call, description):
        return call.wait()
    with call.files.sandbox.lock:  # or another reader could take the line in between
        if isinstance(description, PipeEnd):
            size = description.opened.node.content.find(delimiter & 0xFF) + 1 or MAX_TRANSFER_BYTES
        content = description.read(call.fiber, min(size, length))
    return call.wait() if content is None else _scatter(call, content, [(pointer, length)], done)


def fd_pread(call: FileCaller, fd: int, vectors: int, count: int, offset: int, done: int) -> int:
    buffers, size = _buffers(call, vectors, count, done)
    return _scatter(call, call.files.get(fd).read_at(size, _file_offset(offset)), buffers, done)


def fd_write(call: FileCaller, fd: int, vectors: int, count: int, done: int) -> int | None:
    call.has_used_stderr |= fd == 2
    try:
        taken = call.files.get(fd).write(call.fiber, _gather(call, vectors, count, done))
    except FileError as error:
        if error.number == abi.EPIPE and call.process is not None:
            call.process.raise_signal(SIGPIPE)
        raise
    if taken is None:
        return call.wait()
    call.memory.write_u32(done, taken)
    return SUCCESS


def fd_pwrite(call: FileCaller, fd: int, vectors: int, count: int, offset: int, done: int) -> int:
    content = _gather(call, vectors, count, done)
    call.memory.write_u32(done, call.files.get(fd).write_at(content, _file_offset(offset)))
    return SUCCESS


def fd_seek(call: FileCaller, fd: int, offset: int, whence: int, result: int) -> int:
    if (description := call.files.get(fd)).filetype == abi.FILETYPE_DIRECTORY:
        return abi.EISDIR
    call.memory.write(result, description.seek(signed(offset, 64), whence).to_bytes(8, "little"))
    return SUCCESS


def fd_tell(call: FileCaller, fd: int, result: int) -> int:
    return fd_seek(call, fd, 0, 1, result)


def fd_readdir(call: FileCaller, fd: int, pointer: int, length: int, cookie: int, used: int) -> int:
    description = call.files.get(fd)
    call.memory.check(pointer, length)
    chunk = call.listings.read_chunk(fd, cookie, length) if cookie else None
    if chunk is None:
        raw, complete = description.entries(cookie, call.files.mount_points(description))
        if complete and not cookie and len(raw) < min(length, _MAX_UNCACHED_LISTING_BYTES):
            call.listings.forget(fd)
            chunk = raw
        else:
            call.listings.cache_listing(fd, Listing(cookie, raw, complete=complete))
            chunk = call.listings.read_chunk(fd, cookie, length)
    if chunk is None:  # the buffer is larger than any listing, and a short result would mean the end
        return abi.EINVAL
    call.memory.write(pointer, chunk)
    call.memory.write_u32(used, len(chunk))
    return SUCCESS


# --- waiting ---
def _event(call: Invocation, tag: int, target: int) -> tuple[int, int, int, int] | None:
    """Return the errno, type, size and flags of a subscription's event, or None if it is not ready."""
    try:
        if tag == abi.EVENTTYPE_FD_READ:
            description = call.files.get(target)
            size = description.available(call.fiber)
            if _signal_comes_first(call, description):
                return None
            return None if size is None else (SUCCESS, tag, size, 0 if size else abi.EVENT_HANGUP)
        if tag == abi.EVENTTYPE_FD_WRITE:
            is_ready = call.files.get(target).writable(call.fiber)
            return (SUCCESS, tag, REPORTED_WRITABLE_BYTES, 0) if is_ready else None
    except FileError as error:
        return error.number, tag, 0, 0
    if tag != abi.EVENTTYPE_CLOCK or target == NO_CLOCK:
        return abi.EINVAL, tag, 0, 0
    return (SUCCESS, tag, 0, 0) if target <= time.monotonic_ns() else None


def poll_oneoff(call: Invocation, pointer: int, results: int, count: int, done: int) -> int | None:
    if not 0 < count <= abi.MAX_SUBSCRIPTIONS:
        return abi.EINVAL
    fiber = call.fiber
    if fiber.waiting_for is None:  # or each attempt would restart the relative timeouts
        fiber.waiting_for = parse_subscriptions(fiber, pointer, count)
    events = [
        EVENT_LAYOUT.pack(userdata, *event)
        for userdata, tag, target in fiber.waiting_for
        if (event := _event(call, tag, target)) is not None
    ]
    if not events:
        if deadlines := [target for _, tag, target in fiber.waiting_for if tag == abi.EVENTTYPE_CLOCK]:
            fiber.wake_at(min(deadlines))
        return call.wait()
    call.memory.write(results, b"".join(events))
    call.memory.write_u32(done, len(events))
    return SUCCESS


# --- metadata ---
def fd_fdstat_get(call: FileCaller, fd: int, pointer: int) -> int:
    description, rights = call.files.get(fd), _ALL_RIGHTS  # with the right to seek, `isatty` is false
    if not description.reads:
        rights &= ~(abi.RIGHT_FD_READ | _RIGHT_FD_READDIR)
    if not description.writes:
        rights &= ~abi.RIGHT_FD_WRITE
    if description.filetype == abi.FILETYPE_DIRECTORY:
        rights &= ~_RIGHTS_OF_FILES_ONLY
    flags = abi.FDFLAGS_APPEND * description.append | abi.FDFLAGS_NONBLOCK * (not description.blocking)
    flags |= abi.FDFLAGS_SYNC * description.syncs_writes
    call.memory.write(pointer, _FDSTAT.pack(_wasi_filetype(description.filetype), flags, rights, _ALL_RIGHTS))
    return SUCCESS


def fd_fdstat_set_flags(call: FileCaller, fd: int, flags: int) -> int:
    description = call.files.get(fd)
    description.append = bool(flags & abi.FDFLAGS_APPEND)
    description.blocking = not flags & abi.FDFLAGS_NONBLOCK
    return SUCCESS


def fd_filestat_get(call: FileCaller, fd: int, pointer: int) -> int:
    call.memory.write(pointer, encode_stat(call.files.get(fd).stat()))
    return SUCCESS


def fd_filestat_set_size(call: FileCaller, fd: int, size: int) -> int:
    call.files.get(fd).truncate(_file_offset(size))
    return SUCCESS


def fd_filestat_set_times(call: FileCaller, fd: int, accessed: int, modified: int, flags: int) -> int:
    call.files.get(fd).set_times(accessed, modified, time_flags(flags))
    return SUCCESS


def fd_allocate(call: FileCaller, fd: int, _offset: int, _length: int) -> int:
    return abi.EISDIR if call.files.get(fd).filetype == abi.FILETYPE_DIRECTORY else abi.ENOTSUP


def fd_sync(call: FileCaller, fd: int) -> int:
    call.files.get(fd).sync()
    return SUCCESS


def fd_prestat_get(call: FileCaller, fd: int, pointer: int) -> int:
    if fd not in call.preopens:
        return abi.EBADF
    call.memory.write(pointer, _VECTOR.pack(abi.PREOPENTYPE_DIR, len(call.preopens[fd])))
    return SUCCESS


def fd_prestat_dir_name(call: FileCaller, fd: int, pointer: int, length: int) -> int:
    if fd not in call.preopens:
        return abi.EBADF
    if length < len(call.preopens[fd]):
        return abi.ENAMETOOLONG
    call.memory.write(pointer, call.preopens[fd])
    return SUCCESS


# --- locks ---
def _lock_request(kind: int, start: int, length: int) -> tuple[int, int, int]:
    if kind not in (READ_LOCK, WRITE_LOCK, UNLOCKED):
        raise FileError(abi.EINVAL)
    return kind, _file_offset(start), _file_offset(length)


def fd_lock(call: Invocation, fd: int, kind: int, start: int, length: int) -> int:
    """Lock or unlock bytes like `F_SETLK`."""
    call.files.get(fd).lock_range(*_lock_request(kind, start, length))
    return SUCCESS


def fd_test_lock(call: Invocation, fd: int, kind: int, start: int, length: int, result: int) -> int:
    """Store the kind of another process's conflicting lock, like `F_GETLK`."""
    call.memory.write_u32(result, call.files.get(fd).conflicting_lock(*_lock_request(kind, start, length)))
    return SUCCESS


# --- the table of descriptors ---
def fd_close(call: Invocation, fd: int) -> int:
    # GNU's tools close stderr as they exit, which is before their exit reason could be printed there.
    if fd == 2 and call.has_used_stderr and call.fiber.refused_memory:
        report_limit("memory")
    if fd == 2:
        print_warnings(call.fiber)
    call.preopens.pop(fd, None)
    return call.files.close(fd)


def fd_renumber(call: Invocation, fd: int, target: int) -> int:
    call.files.get(target)
    if fd == target:
        return SUCCESS
    call.files.dup2(fd, target)
    call.preopens.pop(target, None)
    return fd_close(call, fd)


def fd_pipe(call: Invocation, close_on_exec: int, ends: int) -> int:
    """Create a pipe, and store its descriptors for reading and for writing."""
    call.memory.check(ends, _VECTOR.size)
    call.memory.write(ends, _VECTOR.pack(*call.files.pipe(cloexec=bool(close_on_exec))))
    return SUCCESS


def fd_dup(call: Invocation, fd: int, target: int, flags: int, result: int) -> int:
    """Duplicate a descriptor to `target`, or to the lowest free number from there on."""
    call.memory.check(result, 4)
    cloexec = bool(flags & _DUP_CLOSE_ON_EXEC)
    if not flags & _DUP_EXACTLY:
        target = call.files.dup(fd, target, cloexec=cloexec)
    elif fd != target:
        call.files.dup2(fd, target, cloexec=cloexec)
    else:
        call.files.get(fd)
    call.memory.write_u32(result, target)
    return SUCCESS


def fd_cloexec(call: Invocation, fd: int, value: int, previous: int) -> int:
    """Store a descriptor's close-on-exec flag, and then set it unless `value` is negative."""
    call.memory.write_u32(previous, call.files.cloexec(fd))
    if signed(value) >= 0:
        call.files.set_cloexec(fd, bool(value))
    return SUCCESS


def _always(errno: int) -> Attempt:
    """Return a handler that gives one result for every open descriptor."""

    def handler(call: FileCaller, fd: int, *_arguments: int) -> int:
        call.files.get(fd)
        return errno

    return handler


_NAMED: Final[tuple[Attempt, ...]] = (
    *(fd_read, fd_pread, fd_write, fd_pwrite, fd_seek, fd_tell, fd_readdir, poll_oneoff, fd_fdstat_get),
    *(
        fd_fdstat_set_flags,
        fd_filestat_get,
        fd_filestat_set_size,
        fd_filestat_set_times,
        fd_sync,
        fd_read_line,
    ),
    *(fd_prestat_get, fd_prestat_dir_name, fd_close, fd_renumber, fd_pipe, fd_dup, fd_cloexec),
    *(fd_allocate, fd_lock, fd_test_lock),
)
HANDLERS: Final[dict[str, Attempt]] = {
    **{each.__name__: each for each in _NAMED},
    "fd_advise": _always(SUCCESS),
    "fd_datasync": fd_sync,
    "fd_fdstat_set_rights": _always(abi.ENOTSUP),
    **dict.fromkeys(("sock_accept", "sock_recv", "sock_send", "sock_shutdown"), _always(abi.ENOTSOCK)),
}
