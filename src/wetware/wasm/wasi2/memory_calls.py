"""`memory-call`: an interpreter's calls for files, clocks, streams and its channel, passed in its own memory.

The engine's conversion of arguments and results takes longer than most calls. Here, the guest passes only the
address of a request (`REQUEST`), and results have the layout that libc expects from the ordinary functions.
The guest's half is `python/patches/libc_calls.py`, and `guest/host.py` for the channel.

Invariants:

1. Each operation calls the handler of the ordinary function, and so has the same checks and charges. A file's
   content goes through the methods behind its streams, and its store checks the rights as for `read` and
   `write` of a descriptor.
2. A call that would wait, or whose argument exceeds its limit or is malformed, is declined before it has any
   effect. The guest then makes the ordinary call, which waits or reports the problem. Too large a write to a
   file ends the process, as it does with a stream. Only `exchange` waits, in an otherwise idle worker.
3. Addresses are only offsets into the guest's `Region`.
4. Saved sessions keep their interpreters, so an operation never changes its number or its meaning.

Source: the component model's canonical ABI, "Storing".
"""

from __future__ import annotations

import struct
from collections.abc import Callable
from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.wasm.common import abi
from wetware.wasm.common.traps import trap
from wetware.wasm.files.file_types import MAX_TRANSFER_BYTES, FileError
from wetware.wasm.files.open_files import Descriptor
from wetware.wasm.limits import CHANNEL_BUFFER_BYTES
from wetware.wasm.runtime.typed_hostcall import BLOCKED, guest_memory
from wetware.wasm.unsafe.memory import MemoryFaultError, Region
from wetware.wasm.wasi2 import filesystem, io
from wetware.wasm.wasi2.clocks import wall_clock_now
from wetware.wasm.wasi2.guest import READABLE, STDIN, ready_events, write_channel
from wetware.wasm.wasi2.signatures import (
    FILE_ERROR,
    MAX_PATH_ARGUMENT_BYTES,
    MAX_READ_BYTES,
    RIGHTS,
    WRITE_PERMIT_BYTES,
)

if TYPE_CHECKING:
    from wetware.wasm.files.file_types import Stat
    from wetware.wasm.runtime.caller import Caller
    from wetware.wasm.wasi2.descriptors import Entries

__all__ = [
    "CLOSE_ERROR_TAG",
    "ENTRY_HEADER",
    "HASH_WORDS",
    "MAX_LISTED_BYTES",
    "MAX_TARGET_BYTES",
    "OPERATIONS",
    "REQUEST",
    "STATUS_WORDS",
    "confirm_memory_calls",
    "perform_memory_call",
]

_NO_TIMEOUT: Final = 0xFFFF_FFFF
REQUEST: Final = struct.Struct("<8IQ")
"""The operation, the address of its result, a handle, five further arguments, and a file offset."""
STATUS_WORDS, HASH_WORDS = 13, 3
"""The 64-bit words of the results of `stat` and `metadata-hash`. A *description* is both, in this order."""
ENTRY_HEADER: Final = struct.Struct("<QHH")
"""The lower half of a listed file's hash, its type, and the length of its name, which follows."""
CLOSE_ERROR_TAG: Final = 1 << 16
"""Marks the errno of a failed `close`, whose result goes straight into libc's `errno`."""
MAX_LISTED_BYTES: Final = 8 << 10
MAX_TARGET_BYTES: Final = 4 << 10
_MAX_ENTRY_BYTES: Final = ENTRY_HEADER.size + (4 << 10)
"""Room for any entry. Some file systems have names of 1,024 bytes, and each invalid byte becomes four."""

_OK: Final = b"\0"
_FAILED: Final = b"\1"
_ERROR_NUMBERS: Final = {name: number for number, name in enumerate(FILE_ERROR.names)}
_RIGHTS_BY_BITS: Final = tuple(
    frozenset(name for at, name in enumerate(RIGHTS.names) if bits >> at & 1)
    for bits in range(1 << len(RIGHTS.names))
)
_pack_words: Final = struct.Struct("<III").pack
_pack_two_words: Final = struct.Struct("<II").pack
_pack_wide_words: Final = struct.Struct("<QQ").pack
_pack_description: Final = struct.Struct(f"<{STATUS_WORDS + HASH_WORDS}Q").pack
_unpack_request: Final = REQUEST.unpack
_END_OF_STREAM: Final = _pack_words(1, 1, 0)

Request = tuple[int, ...]


def _path(memory: Region, address: int, size: int) -> str | None:
    if size > MAX_PATH_ARGUMENT_BYTES:
        return None
    try:
        return memory.read(address, size).decode()
    except UnicodeDecodeError:
        return None


def _description(caller: Caller, found: Stat) -> bytes:
    status = filesystem.stat_as_u64_values(found)
    return _pack_description(0, *status, 0, *filesystem.metadata_hash_value(caller, found))


def _stream_error(caller: Caller, failure: tuple[str, OSError | None]) -> bytes:
    error = failure[1]
    return _END_OF_STREAM if error is None else _pack_words(1, 0, caller.handles.add(error, "error"))


def _bytes_result(memory: Region, buffer: int, content: bytes) -> bytes:
    memory.write(buffer, content)
    return _pack_words(0, buffer, len(content))


# --- files
def _open(caller: Caller, memory: Region, at: Descriptor, request: Request) -> bytes | None:
    """Also describe the file, if its content can be reached without streams. Otherwise that part fails."""
    _, _, _, lookup, address, size, flags, rights, description = request
    if (path := _path(memory, address, size)) is None:
        return None
    wanted = _RIGHTS_BY_BITS[rights % len(_RIGHTS_BY_BITS)]
    with caller.handles.lock:
        new = filesystem.open_at(caller, at, lookup & 1, path, flags & 15, wanted)
        handle = caller.handles.add(new, "descriptor")  # first, so that it is closed whatever follows
        memory.write(description, _description_if_regular(caller, new))
    return _pack_two_words(0, handle)


def _description_if_regular(caller: Caller, file: Descriptor) -> bytes:
    if type(file) is Descriptor and file.cursor is not None:
        try:
            found = file.files.stat(file.number)
        except FileError:  # the file is open all the same
            return _FAILED
        if found.filetype == abi.FILETYPE_REGULAR:
            return _description(caller, found)
    return _FAILED


def _describe(caller: Caller, _memory: Region, file: Descriptor, _request: Request) -> bytes:
    with caller.handles.lock:
        return _description(caller, file.files.stat(file.number))


def _describe_at(caller: Caller, memory: Region, at: Descriptor, request: Request) -> bytes | None:
    if (path := _path(memory, request[4], request[5])) is None:
        return None
    with caller.handles.lock:
        return _description(caller, filesystem.stat_at(caller, at, request[3] & 1, path))


def _seek(_caller: Caller, _memory: Region, file: Descriptor, request: Request) -> bytes:
    file.cursor_at(request[8])
    return b""


def _read_file(caller: Caller, memory: Region, file: Descriptor, request: Request) -> bytes:
    """Read as from a stream that was just created at the request's offset."""
    limit = min(request[4], MAX_READ_BYTES)
    try:
        content = file.read_next(file.cursor_at(request[8]), limit)
    except FileError as error:
        return _stream_error(caller, io.failure_result(error)[1])
    return _bytes_result(memory, request[3], content) if content or not limit else _END_OF_STREAM


def _write_file(caller: Caller, memory: Region, file: Descriptor, request: Request) -> bytes:
    """Write and flush as with a stream that was just created at the request's offset, or for appending."""
    _, _, _, address, size, appends, _, _, offset = request
    if size > MAX_TRANSFER_BYTES:
        raise trap("the program wrote more bytes than check-write permitted")
    content = memory.read(address, size)
    cursor = file.cursor_at(offset)
    try:
        file.write_whole(None if appends else cursor, content)
    except FileError as error:
        return _stream_error(caller, io.failure_result(error)[1])
    return _OK


def _unlink(caller: Caller, memory: Region, at: Descriptor, request: Request) -> bytes | None:
    if (path := _path(memory, request[3], request[4])) is None:
        return None
    with caller.handles.lock:
        filesystem.unlink_file_at(caller, at, path)
    return _OK


def _sync(caller: Caller, _memory: Region, file: Descriptor, _request: Request) -> bytes:
    with caller.handles.lock:
        filesystem.sync(caller, file)
    return _OK


def _close(caller: Caller, _memory: Region, file: Descriptor, request: Request) -> bytes:
    """Drop a descriptor. There is a result only if that fails."""
    caller.handles.close_dropped_resources()  # its streams
    caller.handles.take(request[2], "descriptor")
    try:
        file.drop()
    except FileError as error:
        return (CLOSE_ERROR_TAG | error.number).to_bytes(4, "little")
    return b""


def _read_link(caller: Caller, memory: Region, at: Descriptor, request: Request) -> bytes | None:
    if (path := _path(memory, request[3], request[4])) is None:
        return None
    with caller.handles.lock:
        text = filesystem.read_link_at(caller, at, path).encode(errors="replace")
    # Only links and descriptions have long results, and reading those again has no effect.
    return None if len(text) > MAX_TARGET_BYTES else _bytes_result(memory, request[5], text)


def _list(caller: Caller, memory: Region, entries: Entries, request: Request) -> bytes:
    """Write the next entries into a buffer of `MAX_LISTED_BYTES`. An empty result means the end."""
    listed = bytearray()
    with caller.handles.lock:
        try:
            while len(listed) <= MAX_LISTED_BYTES - _MAX_ENTRY_BYTES and (entry := entries.next()):
                kind, name, device, number = entry
                lower = filesystem.hash_inode(device, number)[0]
                listed += ENTRY_HEADER.pack(lower, filesystem.TYPE_NUMBERS.get(kind, 0), len(name)) + name
        except FileError:
            if not listed:  # otherwise the next call reports it, and no entry is lost
                raise
    return _bytes_result(memory, request[3], bytes(listed))


# --- streams, such as those of sockets and pipes
def _read_stream(caller: Caller, memory: Region, stream: io.InputStream, request: Request) -> bytes | None:
    _, _, _, buffer, limit, blocks, *_ = request
    got = io.blocking_read(caller, stream, min(limit, MAX_READ_BYTES))
    if got is BLOCKED:
        return None if blocks else _pack_words(0, buffer, 0)
    is_ok, value = got
    return _bytes_result(memory, buffer, value) if is_ok else _stream_error(caller, value)


def _check_write(caller: Caller, _memory: Region, stream: io.OutputStream, _request: Request) -> bytes:
    is_ok, value = io.check_write(caller, stream)
    return _pack_wide_words(0, value) if is_ok else _pack_two_words(1, 0) + _stream_error(caller, value)[4:]


def _write_stream(caller: Caller, memory: Region, stream: io.OutputStream, request: Request) -> bytes | None:
    if request[4] > WRITE_PERMIT_BYTES:
        return None
    is_ok, failure = io.write(caller, stream, memory.read(request[3], request[4]))
    return _OK if is_ok else _stream_error(caller, failure)


def _flush(caller: Caller, _memory: Region, stream: io.OutputStream, _request: Request) -> bytes | None:
    got = io.blocking_flush(caller, stream)
    if got is BLOCKED:  # what it has written stays written, so the ordinary call continues from there
        return None
    return _OK if got[0] else _stream_error(caller, got[1])


# --- without a resource type
def _drop(caller: Caller, _memory: Region, _nothing: None, request: Request) -> bytes:
    caller.handles.close_now(request[2])
    return b""


def _now(caller: Caller, _memory: Region, _nothing: None, _request: Request) -> bytes:
    return _pack_wide_words(*wall_clock_now(caller))


def _read_channel(caller: Caller, memory: Region, _nothing: None, request: Request) -> bytes:
    """Read what is available. The ordinary call reports the end of the channel."""
    source = caller.inputs.get(abi.CHANNEL_DESCRIPTOR)
    limit = min(request[4], MAX_READ_BYTES)
    content = source.read(caller, limit) if source is not None and limit else None
    return _bytes_result(memory, request[3], content or b"")


def _write_channel(caller: Caller, memory: Region, _nothing: None, request: Request) -> bytes | None:
    taken = write_channel(caller, memory.read(request[3], min(request[4], CHANNEL_BUFFER_BYTES)))
    return None if taken < 0 else _pack_words(0, request[3], taken)


def _exchange(caller: Caller, memory: Region, _nothing: None, request: Request) -> bytes | None:
    """In a worker, write to the channel, wait, and read. The handle is the timeout in microseconds."""
    _, _, timeout, address, size, buffer, limit, interest = request[:8]
    if (exchange := caller.waiting_exchange) is None:
        return None
    content: bytes | None = b""  # a request without a buffer only asks whether this is a worker
    if limit:
        if size > CHANNEL_BUFFER_BYTES or interest & ~STDIN != READABLE:
            return None
        is_stdin_watched = interest & STDIN or caller.interrupt is not None
        if is_stdin_watched and ready_events(caller, STDIN):
            return None
        milliseconds = None if timeout == _NO_TIMEOUT else timeout / 1e3
        content = exchange(caller, memory.read(address, size), min(limit, MAX_READ_BYTES), milliseconds)
    if content is None:
        return None
    memory.write(buffer, content)
    return len(content).to_bytes(4, "little")


class Operation(NamedTuple):
    """An operation of `memory-call`.

    Attributes:
        handler: Returns the bytes of the result, or None to decline the call. Raises `FileError`.
        resource: The type of the request's handle, if it has one type.
        arguments: What the five further arguments are, for the fuzzer. "path" and "bytes" take two each.
        error_offset: The offset of the error code in the result.
    """

    handler: Callable[..., bytes | None]
    resource: str | None
    arguments: tuple[str, ...] = ()
    error_offset: int = 1


OPERATIONS: Final = {
    "open": Operation(_open, "descriptor", ("flags", "path", "flags", "flags"), 4),
    "describe": Operation(_describe, "descriptor", (), 8),
    "describe-at": Operation(_describe_at, "descriptor", ("flags", "path"), 8),
    "seek": Operation(_seek, "descriptor"),
    "read-file": Operation(_read_file, "descriptor", ("buffer", "length")),
    "write-file": Operation(_write_file, "descriptor", ("bytes", "flags")),
    "unlink": Operation(_unlink, "descriptor", ("path",)),
    "sync": Operation(_sync, "descriptor"),
    "read-link": Operation(_read_link, "descriptor", ("path", "buffer"), 4),
    "list": Operation(_list, "directory-entry-stream", ("buffer",), 4),
    "read-stream": Operation(_read_stream, "input-stream", ("buffer", "length", "flags")),
    "check-write": Operation(_check_write, "output-stream"),
    "write-stream": Operation(_write_stream, "output-stream", ("bytes",)),
    "flush": Operation(_flush, "output-stream"),
    "drop": Operation(_drop, None),
    "now": Operation(_now, None),
    "close": Operation(_close, "descriptor"),
    "read-channel": Operation(_read_channel, None, ("buffer", "length")),
    "write-channel": Operation(_write_channel, None, ("bytes",)),
    "exchange": Operation(_exchange, None, ("bytes", "buffer", "length", "flags")),
}
"""The operations in the order of their numbers. New ones go to the end (invariant 4)."""
_BY_NUMBER: Final = tuple(OPERATIONS.values())


def perform_memory_call(caller: Caller, memory: Region, address: int) -> bool:
    """Perform the request at an address. Return False to decline it. Raises `EndOfProcess`."""
    request = _unpack_request(memory.read(address, REQUEST.size))
    if request[0] >= len(_BY_NUMBER):  # the interpreter is newer than this node
        return False
    handler, resource, _, error_offset = _BY_NUMBER[request[0]]
    try:
        result = handler(caller, memory, resource and caller.handles.get(request[2], resource), request)
    except FileError as error:
        result = _FAILED.ljust(error_offset, b"\0") + bytes([_ERROR_NUMBERS[error.code]])
    if result:
        memory.write(request[1], result)
    return result is not None


def confirm_memory_calls(caller: Caller, address: int) -> None:
    """Set the word by which an interpreter learns that its host has `memory-call`."""
    try:
        guest_memory(caller).write_u32(address, 1)
    except MemoryFaultError:
        raise trap("the program passed an address outside its memory") from None
