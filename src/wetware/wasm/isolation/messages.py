"""The messages between a node and a worker, and their encoding on the socket.

Invariants:

1. A message is a kind, a length and a payload. A worker's messages are untrusted, because its guest may have
   compromised it. So they contain only numbers and JSON, have a bounded length, and are never unpickled.
2. The node's first message is the pickled `Task`, with its file descriptors attached.
3. A worker's messages are in the order of its guest's actions: writes to both outputs, then the exit.
"""

from __future__ import annotations

import socket
import struct
import sys
from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.process.reasons import Exited, ExitReason, Limit, Trapped
from wetware.wasm.common.buffers import copy_range
from wetware.wasm.system.file_rules import Directory

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    from wetware.wasm.isolation.recipes import Recipe
    from wetware.wasm.limits import Limits

__all__ = [
    "ExitReport",
    "MessageError",
    "MessageParser",
    "Stream",
    "Task",
    "decode_exit_report",
    "encode_message",
]

# --- from the worker ---
WRITE_OUTPUT: Final = 1
"""A write to an output. The payload is the descriptor (one byte), followed by the data."""
FLUSH_OUTPUT: Final = 2
"""A request to flush an output, because the guest is about to wait. The payload is the descriptor."""
CLOSE_STREAM: Final = 3
"""A notice that the guest has closed a stream. The payload is the descriptor."""
READ_INPUT: Final = 4
"""The maximum number of stdin bytes that the guest wants (u32); answered by `INPUT_DATA`."""
POLL_INPUT: Final = 5
"""A query for the number of bytes available on stdin; answered by `INPUT_AVAILABLE`."""
GUEST_ENDED: Final = 6
"""The guest's exit reason, as JSON; the last message."""
MEMORY_SIZE: Final = 7
"""The size of the guest's memory in bytes (u64); sent before the guest waits, if it has changed."""
CODE_REQUEST: Final = 8
"""A request for the compiled code of a Python file, by file name; answered by `CODE_RESPONSE`."""
LOOKUP_REQUEST: Final = 9
"""A host name to resolve; answered by `LOOKUP_RESPONSE`."""
CONNECT_REQUEST: Final = 10
"""The connection id and port (u32 each), and the address to connect to; answered by `CONNECT_RESPONSE`."""
OWN_LOOPBACK_FLAG: Final = 1 << 31
"""Added to that port for the argument `own_loopback` of `Network.connect`."""
HTTP_EXCHANGE_PORT: Final = 1 << 30
"""Takes the place of that port for `Network.open_http_exchange`."""
CONNECTION_CLOSED: Final = 11
"""A notice that the guest has closed a connection. The payload is the connection id (u32)."""
SNAPSHOT_WRITTEN: Final = 12
"""A notice that the requested snapshot is written. The payload is two sizes (u64), or an error message."""
SANDBOX_REQUEST: Final = 13
"""A request for `SANDBOX_SOCKET`, because the guest starts its first subprocess."""
CALL_REQUEST: Final = 14
"""The call of a component's import (`runtime/import_call.py`); answered by `CALL_REPLY` before the next."""
CHANNEL_USED: Final = 32
"""A request for `CHANNEL_SOCKET`, because a component has written to its channel or closed it."""
READY: Final = 33
"""A new worker's first message: it is confined, and its guest starts now. The payload is `READY_REPORT`."""
TOTAL_MEMORY: Final = 34
"""Like `MEMORY_SIZE`, but with the shared pages, and only for reports. It precedes the next message."""
STACK_REPLY: Final = 35
"""The only message on the socket of `stack_requests.py`."""
# --- from the node ---
START_TASK: Final = 16
INPUT_DATA: Final = 17
"""Bytes from stdin; empty at EOF."""
INPUT_AVAILABLE: Final = 18
"""The number of bytes available on stdin (u32); 0 at EOF."""
OUTPUT_BROKEN: Final = 19
"""A notice that an output accepts no more writes.

The payload is the descriptor (one byte) and errno (u32).
"""

CODE_RESPONSE: Final = 20
"""A module's compiled code; empty if the guest must compile the module itself."""

LOOKUP_RESPONSE: Final = 21
"""The resolved addresses of a host name, as a JSON list of strings."""
CONNECT_RESPONSE: Final = 22
"""The connection id, and an error message. If the message is empty, the connected socket is attached."""

SNAPSHOT_REQUEST: Final = 23
"""A request for a snapshot when the guest is next idle. The snapshot file is attached."""

SANDBOX_SOCKET: Final = 24
"""The socket for `sandbox_messages.py` is attached. It is sent at most once."""
INPUT_ERROR: Final = 25
"""The errno (u32) of a failed read of stdin, in place of `INPUT_DATA`."""
FILES_SOCKET: Final = 26
"""The socket for `file_mirror.py` is attached. The payload is not empty if the node sends files on it."""
KEEP_FILES: Final = 27
"""A request to send the changes of files before each reply, and periodically. With a payload, replies
also leave out the contents (`Handles.on_result`)."""
CALL_REPLY: Final = 28
"""The reply to `CALL_REQUEST`."""
CHANNEL_SOCKET: Final = 29
"""The socket for a component's channel is attached. Most never use it, so it is sent only when needed."""
CONNECTION_LOST: Final = 30
"""The id (u32) of a connection that has failed. All bytes that it has received are in its socket."""

MAX_CHUNK_BYTES: Final = 64 * 1024
"""The maximum number of output bytes in one message."""
MAX_MESSAGE_BYTES: Final = 256 * 1024
"""The maximum size of any message from a worker."""
MAX_DESCRIPTORS: Final = 253
"""The number of descriptors that Linux passes with one write."""
MAX_CONNECTIONS: Final = 256
"""The maximum number of a worker's network connections that are pending or open."""
U32: Final = struct.Struct("<I")
U64: Final = struct.Struct("<Q")
READY_REPORT: Final = struct.Struct("<QI")
"""The CPU time that a worker has used so far in nanoseconds, and its file helper's pid or 0."""
_HEADER: Final = struct.Struct("<BI")
_MAX_TEXT_LENGTH: Final = 4096


class MessageError(Exception):
    """A worker has violated the protocol."""


def encode_message(kind: int, content: bytes | bytearray | memoryview = b"") -> bytes:
    """Encode a message."""
    return b"".join((_HEADER.pack(kind, len(content)), content))


def send_with_descriptors(connection: socket.socket, content: bytes, files: Sequence[int]) -> int:
    """Send any number of descriptors with the start of a message. Return the number of bytes sent.

    An interpreter needs one descriptor per native module, which can be more than one write carries.
    """
    sent = 0
    while len(files) > MAX_DESCRIPTORS:
        sent += socket.send_fds(connection, [content[sent : sent + 1]], files[:MAX_DESCRIPTORS])
        files = files[MAX_DESCRIPTORS:]
    return sent + socket.send_fds(connection, [memoryview(content)[sent:]], files)


class MessageParser:
    """Splits received bytes into messages."""

    __slots__ = ("_buffer", "_max_bytes")

    def __init__(self, max_bytes: int = MAX_MESSAGE_BYTES) -> None:
        self._buffer = bytearray()
        self._max_bytes = max_bytes

    def feed(self, content: bytes) -> None:
        self._buffer += content

    def missing_bytes(self) -> int:
        """Return how many bytes would complete the first message, or its header."""
        length: int = _HEADER.unpack_from(self._buffer)[1] if len(self._buffer) >= _HEADER.size else 0
        return _HEADER.size + length - len(self._buffer)

    def __iter__(self) -> Iterator[tuple[int, bytes]]:
        """Remove and yield the complete messages. Raises `MessageError`."""
        while len(self._buffer) >= _HEADER.size:
            kind, length = _HEADER.unpack_from(self._buffer)
            if length > self._max_bytes:
                raise MessageError(f"a message of {length} bytes exceeds the size limit")
            end = _HEADER.size + length
            if len(self._buffer) < end:
                return
            content = copy_range(self._buffer, _HEADER.size, end)
            del self._buffer[:end]
            yield kind, content


class Stream(NamedTuple):
    """Describes a guest's stdin, stdout or stderr to its worker.

    Attributes:
        kind: "node" if the node relays the stream, "bytes" for fixed content, "file" for an open file that is
            attached to the task, or "null" for an empty stream.
        filetype: The file type that the guest sees.
        content: The content of a "bytes" stream.
    """

    kind: str
    filetype: int
    content: bytes = b""


class Task(NamedTuple):
    """The description of the guest that a worker is to run.

    The attached descriptors are, in order: the compiled program, its memory image if any, a module's channel,
    the request stream of a web application, the outputs that are files, the directories, the socket for
    stacks, and the socket for the next task. A worker that has run a task before gets no program.

    Attributes:
        cid: The program's CID, in binary form.
        size: The size of the program's source, in bytes.
        recipe: The information that is needed to rebuild the program from its native code; None if the
            worker has it already.
        limits: The guest's limits. The node enforces the deadline and CPU time.
        streams: Descriptors 0 to 2.
        channel: Whether descriptor 3 is a listener, and whether it is connected late; None for no channel.
        arguments: All arguments, including argument 0; None if the program needs no WASI state.
        environment: The environment variables, as (name, value) pairs.
        directories: The granted host directories.
        network: Whether the guest has a network.
        application: The web application to serve; None for an ordinary run.
        calls: Whether the guest is a component that imports capabilities.
        reusable: Whether further tasks may follow, with the same program and the same kernel limits.
        scans_pages: Whether the worker finds a memory's dirty pages with `PAGEMAP_SCAN`.
        alarm_seconds: How long after the guest's start the kernel ends the worker; 0 for never.
        loads_late: Whether the worker may make memory executable (`late_code.py`).
        serves_stacks: Whether the socket for `stack_requests.py` is attached.
    """

    cid: bytes
    size: int
    recipe: Recipe | None
    limits: Limits
    streams: Sequence[Stream]
    channel: tuple[bool, bool] | None
    arguments: Sequence[str] | None
    environment: Mapping[str, str]
    directories: Sequence[Directory]
    network: bool = False
    application: str | None = None
    calls: bool = False
    reusable: bool = False
    scans_pages: bool = False
    alarm_seconds: float = 0.0
    loads_late: bool = False
    serves_stacks: bool = False


class ExitReport(NamedTuple):
    """The content of `GUEST_ENDED`: the exit reason, and the resources that the worker says were used."""

    reason: ExitReason
    output_bytes: int
    memory_bytes: int
    cpu_ns: int
    is_reusable: bool
    has_read_closed_input: bool


def decode_exit_report(fields: object) -> ExitReport:
    """Validate the JSON value of `GUEST_ENDED`. Raises `MessageError`.

    The result can be formatted, stored and sent to other nodes.
    """
    if not isinstance(fields, dict):
        raise MessageError("the exit report is not an object")
    reason: ExitReason
    match fields.get("kind"):
        case Exited.kind:
            reason = Exited(_count(fields, "code", bits=32))
        case Trapped.kind:
            reason = Trapped(_text(fields, "message"), _backtrace(fields.get("backtrace", [])))
        case Limit.kind:
            used, allowed = _amount(fields, "used"), _amount(fields, "allowed")
            backtrace = _backtrace(fields.get("backtrace", []))
            reason = Limit(_text(fields, "which")[:64], used, allowed, _text(fields, "then"), backtrace)
        case _:
            raise _invalid_field("kind")
    used_amounts = _count(fields, "output"), _count(fields, "memory"), _count(fields, "cpu_ns")
    is_reusable = type(reason) is Exited and fields.get("reusable") is True
    return ExitReport(reason, *used_amounts, is_reusable, fields.get("read_closed_input") is True)


def _invalid_field(name: str) -> MessageError:
    return MessageError(f"the exit report's field {name!r} is missing or invalid")


def _backtrace(names: object) -> tuple[str, ...]:
    if not isinstance(names, list) or not all(isinstance(name, str) for name in names):
        raise _invalid_field("backtrace")
    return tuple(names)


def _count(fields: Mapping[str, object], name: str, bits: int = 60) -> int:
    value = fields.get(name)
    if type(value) is not int or not 0 <= value < 1 << bits:
        raise _invalid_field(name)
    return value


def _amount(fields: Mapping[str, object], name: str) -> float | None:
    value = fields.get(name)
    if value is None:
        return None
    if not isinstance(value, int | float) or not 0 <= value <= sys.float_info.max:  # also refuses NaN
        raise _invalid_field(name)
    return min(value, sys.maxsize)  # formatting multiplies it


def _text(fields: Mapping[str, object], name: str) -> str:
    value = fields.get(name)
    if not isinstance(value, str):
        raise _invalid_field(name)
    return value[:_MAX_TEXT_LENGTH].encode(errors="replace").decode()  # JSON can hold lone surrogates
