"""The messages about a sandbox's subprocesses, commands and files, between a node and its worker.

They have a socket of their own, which is opened on first use: the first one stalls whenever the root's output
is full. Each begins with the number of a request, a process or a stream. The rest is pickled if the node sent
it, and otherwise bytes that the node checks. A command's streams have its number plus 0, 1 and 2.
"""

from __future__ import annotations

import json
import struct
from enum import IntEnum, auto
from typing import Final

from wetware.wasm.isolation.messages import MessageError
from wetware.wasm.posix.sandbox_access import (
    CHUNK_BYTES,
    PAGE_ENTRIES,
    FileInfo,
    FileReply,
    bytes_of,
    text_of,
)

WINDOW_BYTES: Final = 128 << 10
"""The most bytes of one stream that may be on their way."""
MAX_MESSAGE_BYTES: Final = 1 << 20
MAX_ERRNO: Final = 4095
_FILE_REPLY: Final = struct.Struct("<HI")  # errno, size of the content
_ENTRY: Final = struct.Struct("<IQdH")  # mode, size, time, size of the name
_MAX_SECONDS: Final = 1e11
_MAX_JSON_BYTES: Final = 32 << 10


class ToNode(IntEnum):
    """The kinds of a worker's messages, with their content."""

    ADMIT = auto()  # a pid asks for a place in the process table; its command line, as JSON
    ENDED = auto()  # a pid gives that place up; its exit report
    USAGE = auto()  # a pid's CPU time and memory, as two u64
    PROGRAM_PART = auto()  # bytes of a program to compile; none after the last part
    FILE_REPLY = auto()
    STARTED = auto()  # a command's pid, as a u32
    REFUSED = auto()  # why a command has not started: an errno, as a u32, a text, NUL and a path
    # (or errno 0, a text, and for a `LimitError` NUL and the limit's name)
    EXITED = auto()  # a command's exit code, as one byte
    READ = auto()
    WRITE = auto()  # bytes
    CLOSE = auto()
    CONFIRMED = auto()
    CALL = auto()  # a pid calls the installer: a method, NUL and the arguments
    SLOWED = auto()  # subprocesses have again computed for a while in the interpreter, or while others waited
    MODULES_PART = auto()  # bytes of native modules to link (`late_code.py`); none after the last part
    CUT = auto()  # an error has ended the connection to a port that has this output; `CLOSE` follows


class ToWorker(IntEnum):
    """The kinds of the node's messages, with their values."""

    ADMITTED = auto()  # the error that refuses it, or None
    KILL = auto()
    PAUSE = auto()  # True, or False to resume
    PROGRAM = auto()  # a recipe and its code, or the text of a refusal
    FILE = auto()  # a `FileRequest`
    START = auto()  # a `CommandRequest`, and whether stderr is stdout
    SIGNAL = auto()  # a signal for the job with this pid
    INPUT = auto()  # bytes; none at the end
    WRITTEN = auto()  # how many bytes the output has taken; -1 if it is closed
    CONFIRM = auto()  # asks for `CONFIRMED`, which shows that the preceding kill was handled
    REPLY = auto()  # the reply to a pid's `CALL`, as `guest.wit` specifies it
    INTERPRETER = auto()  # a `LateInterpreter`, or the text of a refusal
    INTERPRETER_PART = auto()  # its next chunk
    CONNECT = auto()  # a port and the first bytes; `FILE_REPLY` has the errno. Its streams are a command's
    DISCONNECT = auto()  # whether the server gets a reset


def decode_json(content: bytes) -> object:
    """Parse a short JSON text. Raises `MessageError` or `ValueError`."""
    if len(content) > _MAX_JSON_BYTES or content.count(b"[") + content.count(b"{") > 2000:
        raise MessageError("a report about a subprocess is too large")
    return json.loads(content)


def encode_file_reply(reply: FileReply) -> bytes:
    """Encode a reply for `decode_file_reply`."""
    parts = [_FILE_REPLY.pack(reply.errno, len(reply.content)), reply.content]
    for entry in reply.entries:
        name = bytes_of(entry.name)
        parts += (_ENTRY.pack(entry.mode, entry.size, min(entry.modified, _MAX_SECONDS), len(name)), name)
    return b"".join(parts)


def decode_file_reply(content: bytes) -> FileReply:
    """Validate a worker's reply. Raises `MessageError` or `struct.error`."""
    errno, size = _FILE_REPLY.unpack_from(content)
    at = end = _FILE_REPLY.size + size
    entries: list[FileInfo] = []
    while at < len(content) and len(entries) < PAGE_ENTRIES:
        mode, file_size, modified, length = _ENTRY.unpack_from(content, at)
        at += _ENTRY.size + length
        if not abs(modified) <= _MAX_SECONDS:  # also refuses NaN
            raise MessageError("a file has an invalid time")
        entries.append(FileInfo(text_of(content[at - length : at]), mode, file_size, modified))
    if at != len(content) or size > CHUNK_BYTES or errno > MAX_ERRNO:
        raise MessageError("the reply about a file is malformed")
    return FileReply(errno, content[_FILE_REPLY.size : end], tuple(entries))
