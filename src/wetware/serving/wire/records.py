"""The record formats between a node and a web application: requests one way, responses the other.

The node parses HTTP, and the application receives the fields of an ASGI scope. Requests are multiplexed, each
under a number that the node assigns.

Invariants:

1. A record to the application is a length (u32, little-endian) and a tuple in `marshal` format, which is the
   fastest for the interpreter to decode. The tuple's first item is the record's kind (`REQUEST` to `STOP`).
2. A record from the application is a length, a kind (`ANSWER` to `PART_BEGIN`), a request number and a
   payload. It does not use `marshal`, because malicious `marshal` data could crash the node.
3. A small request or response fits in one record.
4. Flow control: neither side has more than `WINDOW` bytes of one body unacknowledged (`TAKEN`, in both
   directions).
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
"""The maximum number of body bytes in one record."""
MESSAGE: Final = 64
"""The bytes charged per WebSocket message on top of its length, so that empty ones cannot pile up."""

LENGTH: Final = struct.Struct("<I")
HEADER: Final = struct.Struct("<IBI")
"""The header of a record from the application: payload length, kind and request number."""
STATUS: Final = struct.Struct("<HH")
"""The start of a response: its status, and the length of the header lines that precede the body."""

# Records to the application. Each docstring lists the tuple's items after the kind.
REQUEST: Final = 0
"""An HTTP request.

Fields: request number, method, path, raw path, query, version, headers, client, server, scheme, body, and
whether more of the body follows.
"""
PART: Final = 1
"""A chunk of a body. Fields: request number, data, and whether more data follows."""
GONE: Final = 2
"""The client has disconnected, so no response is needed.

Fields: request number and, for a WebSocket, the close code and reason.
"""
TAKEN: Final = 3
"""A flow control acknowledgement. Fields: request number, and the number of bytes consumed.

When the application sends this record, the count is a `LENGTH`, and 0 means that it is waiting for data.
"""
OPEN: Final = 4
"""A request to open a WebSocket.

Fields: request number, path, raw path, query, version, headers, client, server, scheme, subprotocols.
"""
MORE: Final = 5
"""A WebSocket message from the client. Fields: request number, and the message as text or bytes."""
LEFT: Final = 7
"""The client has half-closed the connection, but may still read the response. Field: request number."""
STOP: Final = 6
"""No more requests will follow, so the application exits after its last response. There are no fields."""

# Records from the application. Each docstring describes the payload.
ANSWER: Final = 16
"""A complete response. The payload is a `STATUS`, the header lines and the whole body."""
BEGIN: Final = 17
"""The start of a streamed response. The payload is a `STATUS`, the header lines and the first body chunk."""
READ: Final = 18
"""The application has read all records, but has no response yet. There is no payload or request number."""
READY: Final = 19
"""The application has started. There is no payload or request number."""
FAILED: Final = 20
"""The application has failed, and the response is missing or incomplete. There is no payload."""
ACCEPT: Final = 21
"""The application accepts a WebSocket.

The payload is a `STATUS` whose status field holds the subprotocol's length, then the header lines, and then
the subprotocol.
"""
TEXT: Final = 22
"""A text message."""
CLOSE: Final = 23
"""The application closes a WebSocket. The payload is the close code as a `LENGTH`, and then the reason."""
WHOLE: Final = 24
"""The last chunk of a body."""
TEXT_BEGIN: Final = 25
"""A fragment of a text message; more follows."""
PART_BEGIN: Final = 26
"""A fragment of a binary message; more follows."""
# From the application, `PART` is another body chunk or, for a WebSocket, a binary message.


def to_program(record: tuple[Any, ...]) -> bytes:
    """Encode a record for the application."""
    content = marshal.dumps(record, 2)  # later versions track shared objects, which is slower
    return LENGTH.pack(len(content)) + content
