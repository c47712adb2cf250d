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
"""number, method, path, raw path, query, version, headers, client, server, scheme, body, more body."""
PART: Final = 1
"""number, body data, whether more follows."""
GONE: Final = 2
"""number: the client is gone, so no response is needed. A WebSocket adds its close code and reason."""
TAKEN: Final = 3
"""number, bytes consumed. From the application, the count is a `LENGTH`, and 0 means "waiting for data"."""
OPEN: Final = 4
"""number, path, raw path, query, version, headers, client, server, scheme, subprotocols: a WebSocket."""
MORE: Final = 5
"""number, a WebSocket message as text or bytes."""
LEFT: Final = 7
"""number: the client has half-closed the connection, and may be gone. A response is still accepted."""
STOP: Final = 6
"""No fields: no more requests follow. The application exits once all have their responses."""

# Records from the application. Each docstring describes the payload.
ANSWER: Final = 16
"""A `STATUS`, header lines and the whole body."""
BEGIN: Final = 17
"""A `STATUS`, header lines and the start of the body; more follows."""
READ: Final = 18
"""Empty, with no request: the application has read all records, but has no response yet."""
READY: Final = 19
"""Empty, with no request: the application has started."""
FAILED: Final = 20
"""Empty: the application has failed, and the response is missing or incomplete."""
ACCEPT: Final = 21
"""Accepts a WebSocket: a `STATUS` (with the subprotocol's length as status), header lines, subprotocol."""
TEXT: Final = 22
"""A text message."""
CLOSE: Final = 23
"""Closes a WebSocket: the close code as a `LENGTH`, and the reason."""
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
