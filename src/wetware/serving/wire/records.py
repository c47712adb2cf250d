"""The records between a node and a program that serves: requests one way, answers the other.

The node parses HTTP; the program gets the fields of an ASGI scope. Many requests are under way at a time,
each with a number that the node has given it.

Rules that hold here:

1. To the program: records of a length (u32, little-endian) and a tuple in Python's `marshal` form, which the
   interpreter reads faster than any other. The tuple's first item is the record's kind (`REQUEST` to `STOP`).
2. From the program: records of a length, a kind (`ANSWER` to `PART_BEGIN`) and a request's number, then
   bytes. The node parses them itself: with `marshal`, a program could crash the node.
3. A small request is one record, and so is a small answer.
4. Neither side sends more than `WINDOW` bytes of one body before the other side has acknowledged some
   (`TAKEN`, both ways).
"""

from __future__ import annotations

import marshal
import struct
from typing import Any, Final

__all__ = [
    "ACCEPT",
    "ANSWER",
    "BEGIN",
    "CLOSE",
    "FAILED",
    "GONE",
    "HEADER",
    "LEFT",
    "LENGTH",
    "MESSAGE",
    "MORE",
    "OPEN",
    "PART",
    "PART_BEGIN",
    "PIECE",
    "READ",
    "READY",
    "REQUEST",
    "STATUS",
    "STOP",
    "TAKEN",
    "TEXT",
    "TEXT_BEGIN",
    "WHOLE",
    "WINDOW",
    "to_program",
]

WINDOW: Final = 256 * 1024
PIECE: Final = 64 * 1024
"""The most bytes of a body in one record."""
MESSAGE: Final = 64
"""Bytes that a message of a WebSocket counts besides its length, so that empty ones cannot pile up."""

LENGTH: Final = struct.Struct("<I")
HEADER: Final = struct.Struct("<IBI")
"""The head of a record from the program: the number of bytes that follow, the kind, the request's number."""
STATUS: Final = struct.Struct("<HH")
"""The head of an answer: its status, and the length of the header lines, which follow before the body."""

# to the program: a tuple of these and …
REQUEST: Final = 0
"""number, method, path, raw path, query, version, headers, client, server, scheme, body, if more comes."""
PART: Final = 1
"""number, bytes, whether more comes."""
GONE: Final = 2
"""number: the client has gone, and the answer is not wanted. For a WebSocket, the code and reason follow."""
TAKEN: Final = 3
"""number, count of bytes that were taken. From the program, the count is a `LENGTH`; 0: it waits for more."""
OPEN: Final = 4
"""number, path, raw path, query, version, headers, client, server, scheme, subprotocols: a WebSocket."""
MORE: Final = 5
"""number, a message of a WebSocket: text or bytes."""
LEFT: Final = 7
"""number: the client sends nothing more, and may be gone. The answer is still taken."""
STOP: Final = 6
"""Nothing: no more requests come. The program ends when all are answered."""

# from the program: one of these and …
ANSWER: Final = 16
"""A `STATUS`, header lines and the whole body."""
BEGIN: Final = 17
"""A `STATUS`, header lines and the beginning of the body; more of the body follows."""
READ: Final = 18
"""Nothing, for no request: the program has read all records, though it has no answer yet."""
READY: Final = 19
"""Nothing, for no request: the application has started."""
FAILED: Final = 20
"""Nothing: the application has failed, and gives no answer, or no more of it."""
ACCEPT: Final = 21
"""A WebSocket's `STATUS` (of which the status is the subprotocol's length), header lines, subprotocol."""
TEXT: Final = 22
"""A text message."""
CLOSE: Final = 23
"""The code of a WebSocket's end, as a `LENGTH`, and the reason."""
WHOLE: Final = 24
"""The last piece of a body."""
TEXT_BEGIN: Final = 25
"""A piece of a text message; more of the message follows."""
PART_BEGIN: Final = 26
"""A piece of a message of bytes; more of the message follows."""
# `PART` is a further piece of a body; for a WebSocket, a message of bytes


def to_program(record: tuple[Any, ...]) -> bytes:
    """The bytes of a record for the program."""
    content = marshal.dumps(record, 2)  # later versions share objects, which takes longer to write
    return LENGTH.pack(len(content)) + content
