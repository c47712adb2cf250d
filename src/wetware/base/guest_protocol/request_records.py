"""The format of the messages (records) that carry requests to a web application, and responses back.

The node parses HTTP, and the application receives the fields of an ASGI scope. Requests are multiplexed, each
under a number that the node assigns.

Invariants:

1. A record to the application is a length (u32, little-endian) and a tuple in `marshal` format, which is the
   fastest for the interpreter to decode. The tuple's first item is the record's kind (`REQUEST` to
   `STOP_SERVING`).
2. A record from the application is a length, a kind (`RESPONSE` to `BINARY_FRAGMENT`), a request number and a
   payload. It does not use `marshal`, because malicious `marshal` data could crash the node.
3. A small request or response fits in one record.
4. Flow control: neither side has more than `FLOW_CONTROL_WINDOW_BYTES` bytes of one body unacknowledged
   (`WINDOW_UPDATE`, in both directions).
"""

from __future__ import annotations

import marshal
import struct
from typing import Any, Final

__all__ = [
    "ALL_RECORDS_READ",
    "APPLICATION_FAILED",
    "APPLICATION_READY",
    "BINARY_FRAGMENT",
    "BODY_CHUNK",
    "CLIENT_DISCONNECTED",
    "CLIENT_HALF_CLOSED",
    "FLOW_CONTROL_WINDOW_BYTES",
    "LAST_BODY_CHUNK",
    "LENGTH_FORMAT",
    "MAX_CHUNK_BYTES",
    "MESSAGE_OVERHEAD_BYTES",
    "RECORD_HEADER",
    "REQUEST",
    "RESPONSE",
    "RESPONSE_HEADER",
    "RESPONSE_START",
    "STOP_SERVING",
    "TEXT_FRAGMENT",
    "WEBSOCKET_ACCEPT",
    "WEBSOCKET_CLOSE",
    "WEBSOCKET_MESSAGE",
    "WEBSOCKET_OPEN",
    "WEBSOCKET_TEXT",
    "WINDOW_UPDATE",
    "encode_record",
]

FLOW_CONTROL_WINDOW_BYTES: Final = 256 * 1024
MAX_CHUNK_BYTES: Final = 64 * 1024
"""The maximum number of body bytes in one record."""
MESSAGE_OVERHEAD_BYTES: Final = 64
"""The bytes charged per WebSocket message on top of its length, so that empty ones cannot pile up."""

LENGTH_FORMAT: Final = struct.Struct("<I")
RECORD_HEADER: Final = struct.Struct("<IBI")
"""The header of a record from the application: payload length, kind and request number."""
RESPONSE_HEADER: Final = struct.Struct("<HH")
"""The start of a response: its status, and the length of the header lines that precede the body."""

# Records to the application. Each docstring lists the tuple's items after the kind.
REQUEST: Final = 0
"""An HTTP request.

Fields: request number, method, path, raw path, query, version, headers, client, server, scheme, body, and
whether more of the body follows.
"""
BODY_CHUNK: Final = 1
"""A chunk of a body. Fields: request number, data, and whether more data follows."""
CLIENT_DISCONNECTED: Final = 2
"""The client has disconnected, so no response is needed.

Fields: request number and, for a WebSocket, the close code and reason.
"""
WINDOW_UPDATE: Final = 3
"""A flow control acknowledgement. Fields: request number, and the number of bytes consumed.

When the application sends this record, the count is packed with `LENGTH_FORMAT`, and 0 means that it is
waiting for data.
"""
WEBSOCKET_OPEN: Final = 4
"""A request to open a WebSocket.

Fields: request number, path, raw path, query, version, headers, client, server, scheme, subprotocols.
"""
WEBSOCKET_MESSAGE: Final = 5
"""A WebSocket message from the client. Fields: request number, and the message as text or bytes."""
CLIENT_HALF_CLOSED: Final = 7
"""The client has half-closed the connection, but may still read the response. Field: request number."""
STOP_SERVING: Final = 6
"""No more requests will follow, so the application exits after its last response. There are no fields."""

# Records from the application. Each docstring describes the payload.
RESPONSE: Final = 16
"""A complete response. The payload is a `RESPONSE_HEADER`, the header lines and the whole body."""
RESPONSE_START: Final = 17
"""The start of a streamed response: a `RESPONSE_HEADER`, the header lines and the first body chunk."""
ALL_RECORDS_READ: Final = 18
"""The application has read all records, but has no response yet. There is no payload or request number."""
APPLICATION_READY: Final = 19
"""The application has started. There is no payload or request number."""
APPLICATION_FAILED: Final = 20
"""The application has failed, and the response is missing or incomplete. There is no payload."""
WEBSOCKET_ACCEPT: Final = 21
"""The application accepts a WebSocket.

The payload is a `RESPONSE_HEADER` whose status field holds the subprotocol's length, then the header lines,
and then the subprotocol.
"""
WEBSOCKET_TEXT: Final = 22
"""A text message."""
WEBSOCKET_CLOSE: Final = 23
"""The application closes a WebSocket. The payload is the close code (`LENGTH_FORMAT`) and the reason."""
LAST_BODY_CHUNK: Final = 24
"""The last chunk of a body."""
TEXT_FRAGMENT: Final = 25
"""A fragment of a text message; more follows."""
BINARY_FRAGMENT: Final = 26
"""A fragment of a binary message; more follows."""
# From the application, `BODY_CHUNK` is another body chunk or, for a WebSocket, a binary message.


def encode_record(record: tuple[Any, ...]) -> bytes:
    """Encode a record for the application."""
    content = marshal.dumps(record, 2)  # later versions track shared objects, which is slower
    return LENGTH_FORMAT.pack(len(content)) + content
