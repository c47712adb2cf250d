"""The WASI functions that this host implements: streams, exit, and every function that could block.

Invariants:

1. Each function is an attempt: it returns an errno, or None after arranging for the fiber to be woken, in
   which case it is retried.
2. The descriptors here are the standard streams and the channel to the host. A process without a granted
   directory has no others, so any other descriptor gives EBADF. A process with directories reaches these
   functions only for its streams (`core_module/granted_files.py`).
3. Counts and lengths are capped (`common/abi.py`), as POSIX allows.
"""

from __future__ import annotations

import errno as host_errno
import os
import struct
from functools import cache
from typing import TYPE_CHECKING, Final

from wetware.process.reasons import Exited, Limit
from wetware.wasm.common import abi
from wetware.wasm.common.abi import MAX_TRANSFER_BYTES
from wetware.wasm.common.traps import EndOfProcess
from wetware.wasm.runtime.hostcall import Attempt, host_function
from wetware.wasm.streams.channel import Listener, Writer
from wetware.wasm.wasi.poll import poll_oneoff

if TYPE_CHECKING:
    from wetware.wasm.runtime.caller import Caller
    from wetware.wasm.streams.outputs import Output
    from wetware.wasm.streams.waker import Waker
    from wetware.wasm.unsafe.store import CoreCallback

__all__ = ["errno_of", "host_functions", "stream_handler", "write_within_output_limit"]

MAX_SHORT_WRITE_BYTES: Final = 4096
"""The size of the longest write that is made without suspending the fiber."""
_VECTOR: Final = struct.Struct("<II")

CHANNEL_NAME: Final = b"ww:host"
"""The name reported to programs that mistake the channel for a preopened directory."""

_WASI_ERRNO_BY_HOST_ERRNO: Final = {
    host_errno.EPIPE: abi.EPIPE,
    host_errno.ENOSPC: abi.ENOSPC,
    host_errno.EDQUOT: abi.ENOSPC,
    host_errno.EAGAIN: abi.EAGAIN,
    host_errno.ENOTCONN: abi.ENOTCONN,
}


def errno_of(error: OSError) -> int:
    """Convert a host error to a WASI errno. Unlisted errors become EIO."""
    return _WASI_ERRNO_BY_HOST_ERRNO.get(error.errno or 0, abi.EIO)


def proc_exit(_caller: Caller, code: int) -> int | None:
    raise EndOfProcess(Exited(code))


def proc_raise(_caller: Caller, _signal: int) -> int | None:
    return abi.ENOTSUP


def sched_yield(caller: Caller) -> int | None:
    caller.yield_now = True
    return abi.SUCCESS


def random_get(caller: Caller, pointer: int, length: int) -> int | None:
    """Fill a buffer in chunks. wasmtime's own function would not stop for a kill, nor between calls."""
    caller.memory.check(pointer, length)
    size = min(length, MAX_TRANSFER_BYTES)
    caller.memory.write(pointer, os.urandom(size))
    if size == length:
        return abi.SUCCESS
    caller.arguments = pointer + size, length - size
    caller.wake()
    return None


def _read_io_vectors(caller: Caller, pointer: int, count: int) -> list[tuple[int, int]]:
    return list(_VECTOR.iter_unpack(caller.memory.read(pointer, 8 * count)))


def write_within_output_limit(
    caller: Caller, output: Output, content: bytes, waker: Waker | None = None
) -> int | None:
    """Write to an output like `Output.write`, enforcing the process's output limit.

    `waker` is given if the writer is one of its subprocesses. Raises `EndOfProcess` if the limit is exceeded.
    """
    if type(output) is Writer:  # the channel to the host does not count towards the limit
        return output.write(caller, content)
    limit = caller.limits.output
    over = limit is not None and caller.output_used + len(content) > limit
    if over and limit is not None:
        content = content[: max(0, limit - caller.output_used)]
    taken = output.write(waker or caller, content) if content else 0
    if taken is not None:
        caller.output_used += taken
        if over and taken == len(content):
            raise EndOfProcess(Limit("output", caller.output_used, limit))
    return taken


def fd_write(caller: Caller, fd: int, vectors: int, count: int, written: int) -> int | None:
    output = caller.outputs.get(fd)
    if output is None and caller.open_channel(fd):
        output = caller.outputs.get(fd)
    if output is None:
        return abi.EBADF
    if count == 1:  # the usual case, which needs no list
        pointer, length = _VECTOR.unpack(caller.memory.read(vectors, 8))
        content = caller.memory.read(pointer, min(length, MAX_TRANSFER_BYTES))
    else:
        parts, left = [], MAX_TRANSFER_BYTES
        for pointer, length in _read_io_vectors(caller, vectors, count):
            parts.append(caller.memory.read(pointer, min(length, left)))
            left -= len(parts[-1])
            if not left:
                break
        content = b"".join(parts)
    return _write_content(caller, fd, output, content, written)


def _write_content(caller: Caller, fd: int, output: Output, content: bytes, written: int) -> int | None:
    if caller.gathered is not None and caller.gathered.lost is not None:
        # An earlier buffered write failed after its call had returned, so this write reports it.
        error, caller.gathered.lost = caller.gathered.lost, None
        return errno_of(error)
    try:
        taken = write_within_output_limit(caller, output, content)
    except OSError as error:
        return errno_of(error)
    if taken is None:
        return abi.EAGAIN if fd in caller.nonblocking else None
    caller.memory.write_u32(written, taken)
    return abi.SUCCESS


def _short_write(caller: Caller, fd: int, vectors: int, count: int, written: int) -> int | None:
    """Perform `fd_write` at once for one short buffer to stdout or stderr, the most frequent call."""
    output = caller.outputs.get(fd)
    if (
        count != 1
        or not 0 < fd < abi.CHANNEL_DESCRIPTOR
        or output is None
        or caller.limits.output is not None
        or caller.ending is not None
    ):
        return None
    pointer, length = _VECTOR.unpack(caller.memory.read(vectors, 8))
    if length > MAX_SHORT_WRITE_BYTES:
        return None
    errno = _write_content(caller, fd, output, caller.memory.read(pointer, length), written)
    if errno == abi.SUCCESS:
        if caller.gathered is None:
            caller.count_short_write()
        else:
            caller.gathered.allow_buffering(fd, output)
    return errno


def fd_read(caller: Caller, fd: int, vectors: int, count: int, taken: int) -> int | None:
    source = caller.inputs.get(fd)
    if source is None and caller.open_channel(fd):
        source = caller.inputs.get(fd)
    if source is None:
        return abi.EBADF
    buffers = _read_io_vectors(caller, vectors, count)
    wanted = min(sum(length for _, length in buffers), MAX_TRANSFER_BYTES)
    for pointer, length in buffers:
        caller.memory.check(pointer, length)  # before the bytes are taken from the stream
    if wanted:
        try:
            content = source.read(caller, wanted)
        except OSError as error:
            return errno_of(error)
        if content is None:
            return abi.EAGAIN if fd in caller.nonblocking else None
    else:
        content = b""
    caller.memory.write_u32(taken, len(content))
    view = memoryview(content)
    for pointer, length in buffers:
        if not view:
            break
        caller.memory.write(pointer, bytes(view[:length]))
        view = view[length:]
    return abi.SUCCESS


def fd_close(caller: Caller, fd: int) -> int | None:
    if not _is_open(caller, fd):
        return abi.EBADF
    caller.nonblocking -= {fd}
    caller.bind_descriptor(fd, None, None)
    return abi.SUCCESS


def _is_open(caller: Caller, fd: int) -> bool:
    return fd in caller.inputs or fd in caller.outputs


def fd_renumber(caller: Caller, source: int, target: int) -> int | None:
    # the target may be a file: `granted_files.py` has checked that, and closed it
    if not _is_open(caller, source) or not (_is_open(caller, target) or caller.has_files):
        return abi.EBADF
    if source != target:
        fd_close(caller, target)
        caller.bind_descriptor(target, caller.inputs.pop(source, None), caller.outputs.pop(source, None))
        if source in caller.nonblocking:
            caller.nonblocking = caller.nonblocking - {source} | {target}
    return abi.SUCCESS


def fd_fdstat_get(caller: Caller, fd: int, pointer: int) -> int | None:
    if caller.deferred_channel is not None and caller.deferred_channel[1]:
        caller.open_channel(fd)  # Go's guests call this function before they accept
    stream = caller.inputs.get(fd) or caller.outputs.get(fd)
    if stream is None:
        return abi.EBADF
    rights = abi.RIGHT_POLL_FD_READWRITE | abi.RIGHT_FD_FDSTAT_SET_FLAGS | abi.RIGHT_FD_FILESTAT_GET
    if fd in caller.inputs:
        rights |= abi.RIGHT_FD_READ
    if fd in caller.outputs:
        rights |= abi.RIGHT_FD_WRITE
    if stream.filetype == abi.FILETYPE_SOCKET_STREAM:
        rights |= abi.RIGHT_SOCK_ACCEPT if type(stream) is Listener else abi.RIGHT_SOCK_SHUTDOWN
    flags = abi.FDFLAGS_NONBLOCK if fd in caller.nonblocking else 0
    caller.memory.write(pointer, struct.pack("<BxHxxxxQQ", stream.filetype, flags, rights, rights))
    return abi.SUCCESS


def fd_fdstat_set_flags(caller: Caller, fd: int, flags: int) -> int | None:
    if not _is_open(caller, fd) and not caller.open_channel(fd):
        return abi.EBADF
    if flags & abi.FDFLAGS_NONBLOCK:
        caller.nonblocking |= {fd}
    else:
        caller.nonblocking -= {fd}
    return abi.SUCCESS


def fd_filestat_get(caller: Caller, fd: int, pointer: int) -> int | None:
    stream = caller.inputs.get(fd) or caller.outputs.get(fd)
    if stream is None:
        return abi.EBADF
    caller.memory.write(pointer, struct.pack("<QQBxxxxxxxQQQQQ", 0, fd, stream.filetype, 1, 0, 0, 0, 0))
    return abi.SUCCESS


def fd_prestat_get(caller: Caller, fd: int, pointer: int) -> int | None:
    if fd != abi.CHANNEL_DESCRIPTOR or not _is_open(caller, fd) or not caller.has_files:
        return abi.EBADF
    # EBADF would end the guest's search for granted directories, which have higher numbers. C and Go see from
    # the type that the channel is not a directory, but Zig ignores the type and asks for a name.
    caller.memory.write(pointer, struct.pack("<B3xI", abi.PREOPENTYPE_DIR + 1, len(CHANNEL_NAME)))
    return abi.SUCCESS


def fd_prestat_dir_name(caller: Caller, fd: int, pointer: int, length: int) -> int | None:
    if fd != abi.CHANNEL_DESCRIPTOR or not _is_open(caller, fd) or not caller.has_files:
        return abi.EBADF
    if length < len(CHANNEL_NAME):
        return abi.ENAMETOOLONG
    caller.memory.write(pointer, CHANNEL_NAME)
    return abi.SUCCESS


def sock_accept(caller: Caller, fd: int, flags: int, accepted: int) -> int | None:
    if fd not in caller.inputs:
        caller.open_channel(fd)
    listener = caller.inputs.get(fd)
    if type(listener) is not Listener:
        return abi.EINVAL if fd in caller.inputs or fd in caller.outputs else abi.EBADF
    caller.memory.check(accepted, 4)
    channel = listener.accept()
    if channel is None:  # there is only one connection, so nothing will wake the fiber
        return abi.EAGAIN if fd in caller.nonblocking else None
    caller.bind_descriptor(abi.ACCEPTED_CONNECTION, channel.reader, channel.writer)
    if flags & abi.FDFLAGS_NONBLOCK:
        caller.nonblocking |= {abi.ACCEPTED_CONNECTION}
    caller.memory.write_u32(accepted, abi.ACCEPTED_CONNECTION)
    return abi.SUCCESS


def sock_recv(
    caller: Caller, fd: int, vectors: int, count: int, flags: int, taken: int, flags_out: int
) -> int | None:
    if fd not in caller.inputs:
        caller.open_channel(fd)
    if (problem := _connection_errno(caller, fd)) is not None:
        return problem
    if flags:
        return abi.ENOTSUP
    errno = fd_read(caller, fd, vectors, count, taken)
    if errno == abi.SUCCESS:
        caller.memory.write(flags_out, bytes(2))
    return errno


def sock_send(caller: Caller, fd: int, vectors: int, count: int, flags: int, written: int) -> int | None:
    if fd not in caller.outputs:
        caller.open_channel(fd)
    if (problem := _connection_errno(caller, fd)) is not None:
        return problem
    return abi.ENOTSUP if flags else fd_write(caller, fd, vectors, count, written)


def sock_shutdown(caller: Caller, fd: int, how: int) -> int | None:
    if (problem := _connection_errno(caller, fd)) is not None:
        return problem
    if not 0 < how <= abi.SDFLAGS_RD | abi.SDFLAGS_WR:
        return abi.EINVAL
    if how & abi.SDFLAGS_RD:
        caller.inputs[fd].close()
    if how & abi.SDFLAGS_WR:
        caller.outputs[fd].close()
    return abi.SUCCESS


def _connection_errno(caller: Caller, fd: int) -> int | None:
    """Return None if a descriptor is a connected socket. Otherwise return the errno to report."""
    stream = caller.inputs.get(fd) or caller.outputs.get(fd)
    if stream is None:
        return abi.EBADF
    if type(stream) is Listener:
        return abi.ENOTCONN
    return None if stream.filetype == abi.FILETYPE_SOCKET_STREAM else abi.ENOTSOCK


def _unsupported_on_streams(answer: int) -> Attempt:
    """Return a stub for an operation that streams do not support.

    The stub returns the errno `answer` for a stream, and EBADF for any other descriptor.
    """

    def attempt(caller: Caller, fd: int = -1, *_arguments: int) -> int | None:
        return answer if fd in caller.inputs or fd in caller.outputs else abi.EBADF

    return attempt


_IMPLEMENTATIONS: Final[dict[str, Attempt]] = {
    "fd_close": fd_close,
    "fd_fdstat_get": fd_fdstat_get,
    "fd_fdstat_set_flags": fd_fdstat_set_flags,
    "fd_filestat_get": fd_filestat_get,
    "fd_prestat_dir_name": fd_prestat_dir_name,
    "fd_prestat_get": fd_prestat_get,
    "fd_read": fd_read,
    "fd_renumber": fd_renumber,
    "fd_write": fd_write,
    "poll_oneoff": poll_oneoff,
    "proc_exit": proc_exit,
    "proc_raise": proc_raise,
    "random_get": random_get,
    "sched_yield": sched_yield,
    "fd_seek": _unsupported_on_streams(abi.ESPIPE),
    "fd_tell": _unsupported_on_streams(abi.ESPIPE),
    "fd_pread": _unsupported_on_streams(abi.ESPIPE),
    "fd_pwrite": _unsupported_on_streams(abi.ESPIPE),
    "fd_sync": _unsupported_on_streams(abi.EINVAL),
    "fd_datasync": _unsupported_on_streams(abi.EINVAL),
    "sock_accept": sock_accept,
    "sock_recv": sock_recv,
    "sock_send": sock_send,
    "sock_shutdown": sock_shutdown,
}


def stream_handler(name: str) -> Attempt:
    """Return the handler of a function for a process without files, or for a stream."""
    return _IMPLEMENTATIONS.get(name) or _unsupported_on_streams(abi.ENOTSUP)


@cache
def host_functions(*, inline: bool) -> dict[str, CoreCallback]:
    """Return a host function for each preview 1 function that wasmtime does not handle natively."""
    return {
        name: host_function(
            name,
            stream_handler(name),
            inline=inline,
            shortcut=_short_write if name == "fd_write" else None,
        )
        for name in abi.SIGNATURES
        if name not in abi.FUNCTIONS_PROVIDED_BY_WASMTIME
    }
