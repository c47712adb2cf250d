"""The messages with which a guest's `ssl` module has the node do TLS for a connection.

`ssl.MemoryBIO` does not know its socket, so the request must travel inside the stream:

1. The guest announces two random words outside the stream, by looking up `REQUEST.CONFIRMATION.tls.invalid`.
2. It writes `REQUEST` with the first word. Data that the program relays cannot contain that word.
3. The node replies with the second word. No peer can, even if the request has reached it.
4. The HTTP proxy then sends the frame `PROXIED`, and the rest of the stream is HTTP.
5. On a TCP connection, the node sends `READY`, and the guest `ROOTS`, `IDENTITY` and `SETTINGS`. After
   `ESTABLISHED`, both send `DATA` until `CLOSE`. The node can end with `ERROR` at any time.

Saved sessions keep their interpreter, so nodes must continue to understand these messages.
"""

from __future__ import annotations

from enum import IntEnum
from struct import Struct
from typing import Final

ANNOUNCEMENT_SUFFIX: Final = ".tls.invalid"
CONFIRMS_TLS: Final = "node" + ANNOUNCEMENT_SUFFIX  # interpreters of formats 13 and 14 look it up
RELAYS_TLS: Final = "tcp" + ANNOUNCEMENT_SUFFIX
YES_ADDRESS: Final = "198.18.0.0"
"""What `CONFIRMS_TLS` resolves to, and `RELAYS_TLS` if there is also a TCP grant."""
UPGRADE_RESPONSE: Final = b"HTTP/1.1 101 \r\nConnection: Upgrade\r\nUpgrade: TLS/1.3, HTTP/1.1\r\n\r\n"
"""The proxy's confirmation for an interpreter of format 12 or earlier."""
WORD_LENGTH: Final = 32
REQUEST_METHOD: Final = b"^TLS"
"""Starts with a character in which other data rarely ends, because the node must hold such an end back."""
REQUEST: Final = REQUEST_METHOD + b" %s HTTP/1.0\r\n\r\n"
HEADER: Final = Struct(">BI")
"""A frame's kind, and the length of its content."""


class Frame(IntEnum):
    """The kind of a frame."""

    PROXIED = 1
    """The host name that the proxy verifies for each request."""
    READY = 2
    ROOTS = 3
    """The trusted certificates and revocation lists, as PEM."""
    IDENTITY = 4
    """The client's certificate chain and key, as PEM."""
    SETTINGS = 5
    ESTABLISHED = 6
    """The facts of the handshake, as a Python literal."""
    DATA = 7
    CLOSE = 8
    """Stands for the alert `close_notify`. A stream that ends without it may have been truncated."""
    ERROR = 9


MAX_GUEST_FRAME_BYTES: Final = {
    Frame.ROOTS: 1 << 20,
    Frame.IDENTITY: 64 << 10,
    Frame.SETTINGS: 16 << 10,
    Frame.DATA: (128 << 10) - HEADER.size,  # or the last bytes of each frame would take a write of their own
    Frame.CLOSE: 0,
}


def frame(kind: Frame, content: bytes | memoryview = b"") -> bytes:
    """Return a frame with its header."""
    return HEADER.pack(kind, len(content)) + content
