"""The state of one WebSocket, between the client's connection and the process that handles it.

Invariants:

1. Compression is not negotiated, because the decompressed size of a message could not be bounded.
2. After sending Close, a side sends nothing more, but keeps reading until the other side responds, so that
   earlier messages arrive (RFC 6455, section 7.1).
3. A message that violates the protocol or is too long closes the WebSocket with the matching close code.
"""

from __future__ import annotations

import binascii
import re
import struct
from typing import TYPE_CHECKING, Any, Final

from wsproto.connection import Connection, ConnectionState, ConnectionType
from wsproto.events import BytesMessage, CloseConnection, Ping, TextMessage
from wsproto.utilities import ProtocolError, generate_accept_token

from wetware.base.guest_protocol.request_records import (
    BINARY_FRAGMENT,
    BODY_CHUNK,
    FLOW_CONTROL_WINDOW_BYTES,
    LENGTH_FORMAT,
    MESSAGE_OVERHEAD_BYTES,
    RESPONSE_HEADER,
    TEXT_FRAGMENT,
    WEBSOCKET_ACCEPT,
    WEBSOCKET_CLOSE,
    WEBSOCKET_MESSAGE,
    WEBSOCKET_OPEN,
    WEBSOCKET_TEXT,
    WINDOW_UPDATE,
)
from wetware.serving.core.response import InvalidResponseError, validate_header_lines
from wetware.serving.request import NO_DEADLINE, head_bytes

if TYPE_CHECKING:
    from wetware.serving.connection import HttpConnection
    from wetware.serving.worker import Worker

__all__ = ["WebSocket", "wants_websocket"]

MAX_MESSAGE_LENGTH: Final = 16 << 20
"""The maximum length of a message: bytes, or characters for text."""
PING_INTERVAL_SECONDS: Final = 20.0
CLOSE_TIMEOUT_SECONDS: Final = 5.0
"""How long the client may take to respond to Close."""
_CLOSE_SERVICE_RESTART: Final = 1012
_CLOSE_ABNORMAL: Final = 1006
_CLOSE_TOO_LONG: Final = 1009
_CLOSE_INTERNAL_ERROR: Final = 1011
_HANDSHAKE_HEADER_PATTERN: Final = re.compile(
    rb"^(?:connection|upgrade|content-length|transfer-encoding|sec-websocket-(?:accept|extensions|protocol))"
    rb": [^\r]*\r\n",
    re.IGNORECASE | re.MULTILINE,
)
"""The handshake headers that the node sets itself."""
MAX_UNSENT_EMPTY_MESSAGES: Final = 4096
"""The limit on empty messages to a slow client. Flow control counts only content."""
_MESSAGE_KINDS: Final = {
    WEBSOCKET_TEXT: (True, True),
    TEXT_FRAGMENT: (True, False),
    BODY_CHUNK: (False, True),
    BINARY_FRAGMENT: (False, False),
}
"""The record kinds that carry message data, each with (is text, is the end of the message)."""


def wants_websocket(headers: list[tuple[bytes, bytes]]) -> bool:
    """Return whether an upgrade request asks for a WebSocket."""
    return b"websocket" in _header_tokens(headers, b"upgrade")


def _header_tokens(headers: list[tuple[bytes, bytes]], name: bytes) -> list[bytes]:
    """Return the items of a comma-separated header, in lower case."""
    value = b",".join(value for each, value in headers if each == name).lower()
    return [word.strip() for word in value.split(b",") if word.strip()]


class WebSocket:
    """A client's WebSocket.

    Args:
        connection: the client's connection.
        fields: the fields of the message that passes the WebSocket to the worker process: path, raw path,
            query, version, headers, client, server.
    """

    __slots__ = (
        *(
            "_connection",
            "_early_data",
            "_empty_messages",
            "_fields",
            "_head_bytes",
            "_key",
            "_length",
            "_credit_due",
            "_fragments",
            "_pinged",
            "_protocol",
        ),
        *("_unacknowledged", "deadline", "number", "open", "worker"),
    )

    def __init__(self, connection: HttpConnection, fields: tuple[Any, ...]) -> None:
        self._connection = connection
        self._fields = fields
        self._key = b""
        self._protocol = Connection(ConnectionType.SERVER)
        self._early_data: bytes | None = (
            b""  # bytes received before the application accepted; None afterwards
        )
        self._head_bytes = 0  # computed on demand
        self._fragments = bytearray()  # a list would grow with each fragment, even an empty one
        self._length = 0  # the length of the message so far; for text, in characters
        self._unacknowledged = 0  # message data sent to the application and not yet acknowledged
        self._credit_due = 0  # outgoing bytes not yet acknowledged to the application (`WINDOW_UPDATE`)
        self._empty_messages = 0  # sent since the client became slow
        self._pinged = False
        self.open = False
        self.worker: Worker | None = None
        self.number = 0
        self.deadline = NO_DEADLINE

    def start_handshake(self, rest: bytes) -> None:
        """Validate the client's handshake, and dispatch it to the application.

        Args:
            rest: The bytes received after the request head.
        """
        connection, headers = self._connection, self._fields[4]
        keys = [value for name, value in headers if name == b"sec-websocket-key"]
        if _header_tokens(headers, b"sec-websocket-version") != [b"13"]:
            connection.refuse(426, "unsupported WebSocket version: use version 13")
        elif len(keys) != 1 or not _is_websocket_key(keys[0]):
            connection.refuse(400, "a WebSocket request needs one Sec-WebSocket-Key of 16 bytes")
        else:
            self._key = keys[0]
            self.deadline = connection.site.now + connection.site.settings.answer
            connection.site.dispatch(self)
            connection.set_read_deadline()
            if rest:
                self.on_data_received(rest)

    # --- called by the worker
    def to_record(self) -> tuple[Any, ...]:
        scheme = "wss" if self._connection.site.scheme == "https" else "ws"
        return (WEBSOCKET_OPEN, self.number, *self._fields, scheme, self._requested_subprotocols())

    def _requested_subprotocols(self) -> list[str]:
        asked = [value for name, value in self._fields[4] if name == b"sec-websocket-protocol"]
        return [word.strip() for word in b",".join(asked).decode("latin-1").split(",") if word.strip()]

    def handle_record(self, kind: int, content: bytes) -> bool:
        try:
            if kind in _MESSAGE_KINDS:
                if self.open:
                    is_text, whole = _MESSAGE_KINDS[kind]
                    event: TextMessage | BytesMessage = (
                        TextMessage(content.decode(), message_finished=whole)
                        if is_text
                        else BytesMessage(content, message_finished=whole)
                    )
                    self._connection.write(self._protocol.send(event))
                    self._credit_due += len(content)
                    self._empty_messages = (
                        self._empty_messages + (not content) if self._connection.slow else 0
                    )
                    if (
                        self._credit_due > 2 * FLOW_CONTROL_WINDOW_BYTES
                        or self._empty_messages > MAX_UNSENT_EMPTY_MESSAGES
                    ):
                        raise InvalidResponseError("the application exceeded its flow control window")
                    if self._credit_due >= FLOW_CONTROL_WINDOW_BYTES // 4 and not self._connection.slow:
                        self.acknowledge_sent_bytes()
            elif kind == WEBSOCKET_ACCEPT and self._early_data is not None:
                self._accept(content)
            elif kind == WEBSOCKET_CLOSE:
                self._close(LENGTH_FORMAT.unpack_from(content)[0], content[4:].decode())
                return True
            elif kind == WINDOW_UPDATE:
                self._unacknowledged -= LENGTH_FORMAT.unpack(content)[0]
                self.update_flow_control()
        except InvalidResponseError, ProtocolError, ValueError, struct.error:
            if self.worker is not None:
                self.worker.cancel_request(self)
            self.on_worker_lost(502, "the application sent a malformed response")
        return False

    def _accept(self, content: bytes) -> None:
        chosen, size = RESPONSE_HEADER.unpack_from(content)
        lines = _HANDSHAKE_HEADER_PATTERN.sub(b"", validate_header_lines(content[4 : 4 + size]))
        subprotocol = content[4 + size : 4 + size + chosen]
        if (
            subprotocol.decode("latin-1") in self._requested_subprotocols()
        ):  # a client fails the handshake if it did not offer the subprotocol
            lines += b"sec-websocket-protocol: %b\r\n" % subprotocol
        token = generate_accept_token(self._key)
        self._connection.write(
            b"HTTP/1.1 101 Switching Protocols\r\nupgrade: websocket\r\nconnection: upgrade\r\n"
            b"sec-websocket-accept: %b\r\n%b\r\n" % (token, lines)
        )
        early, self._early_data = self._early_data, None
        self.open = True
        self.deadline = NO_DEADLINE
        self._connection.set_read_deadline()
        if early:
            self.on_data_received(early)

    def _close(self, code: int, reason: str) -> None:
        """Close the WebSocket at the application's request, or reject it if it was never accepted."""
        if self.open:
            self._send_close(code, reason)
        else:
            refused = (
                (403, "the application rejected the WebSocket connection")
                if code
                else (500, "the application failed")
            )
            self._connection.refuse(*refused)

    def _send_close(self, code: int, reason: str = "") -> None:
        self.open = False
        if not self._connection.transport.is_closing():
            self._connection.write(self._protocol.send(CloseConnection(code, reason or None)))
            self._connection.set_read_deadline()

    def on_worker_lost(self, status: int, why: str) -> None:
        if self.open:
            self._send_close(_CLOSE_INTERNAL_ERROR, why[:100])
        else:
            self._connection.refuse(status, why)

    # --- called by the connection
    def held_bytes(self) -> int:
        """Return an estimate of the WebSocket's memory."""
        if not self._head_bytes:
            self._head_bytes = head_bytes(self._fields[1], self._fields[2], self._fields[4])
        return self._head_bytes + len(self._fragments) + len(self._early_data or b"")

    def on_data_received(self, data: bytes) -> None:
        """Handle bytes from the client. They are buffered until the application accepts the WebSocket."""
        self._pinged = False
        if self._early_data is not None:
            self._early_data += data
        else:
            try:
                self._protocol.receive_data(data)
                for event in self._protocol.events():
                    if not self._handle_event(event):
                        return
            except ProtocolError:  # the client sent data after its own Close
                self._connection.close_when_done()
                return
            if not self.open:
                self._connection.set_read_deadline()
        self.update_flow_control()

    def _handle_event(self, event: Any) -> bool:
        """Handle a protocol event. Return False if no more events may follow."""
        if isinstance(event, TextMessage | BytesMessage):
            self._length += len(event.data)
            if self._length > MAX_MESSAGE_LENGTH:
                self._close_and_notify(_CLOSE_TOO_LONG)
                self._connection.close_when_done()
                return False
            data = event.data
            if self._fragments or not event.message_finished:
                self._fragments += data.encode() if isinstance(data, str) else data
            if event.message_finished:
                whole = self._fragments
                message = (whole.decode() or data) if isinstance(data, str) else bytes(whole or data)
                self._fragments, self._length = bytearray(), 0
                if self.worker is not None and self.open:
                    self._unacknowledged += len(message) + MESSAGE_OVERHEAD_BYTES
                    self.worker.send_record(WEBSOCKET_MESSAGE, self.number, message)
        elif isinstance(event, Ping):
            if self.open:
                self._connection.write(self._protocol.send(event.response()))
        elif isinstance(event, CloseConnection):
            if self.open:  # otherwise this Close is the response to ours
                self._notify_closed(int(event.code), event.reason or "")
                self.open = False
                self._connection.write(self._protocol.send(event.response()))
            if self._protocol.state is ConnectionState.CLOSED:
                self._connection.transport.close()
            else:  # the client violated the protocol
                self._connection.close_when_done()
            return False
        return True

    def _close_and_notify(self, code: int) -> None:
        """Close the WebSocket from the node's side, and report the close code to the application."""
        if self.open:
            self._notify_closed(code)
            self._send_close(code)

    def _notify_closed(self, code: int, reason: str = "") -> None:
        if self.worker is not None:
            self.worker.cancel_request(self, code, reason)
            self.worker = None

    @property
    def _should_pause_reading(self) -> bool:
        """Whether the node should pause reading from the client."""
        crowded = self.worker is not None and self.worker.is_backlogged
        waiting = self._unacknowledged + len(self._early_data or b"")
        return crowded or waiting >= FLOW_CONTROL_WINDOW_BYTES or self._connection.slow

    def update_flow_control(self) -> None:
        """Apply backpressure: pause reading while too much data is queued in either direction."""
        self._connection.pause(pause=self._should_pause_reading)

    def acknowledge_sent_bytes(self) -> None:
        """Let the application send more, now that the client has read enough."""
        self.update_flow_control()
        if self._credit_due and self.worker is not None:
            self.worker.send_record(WINDOW_UPDATE, self.number, self._credit_due)
            self._credit_due = 0

    def on_connection_lost(self) -> None:
        """Notify the application that the connection is lost."""
        self._fragments.clear()  # a reference cycle would keep them after their charge has ended
        if self._early_data:
            self._early_data = b""
        if self.worker is None and self.deadline != NO_DEADLINE:  # or the queue would grow without bound
            self._connection.site.remove_queued_request(self)
        self.open = False
        self._notify_closed(_CLOSE_ABNORMAL)

    def close_for_shutdown(self) -> None:
        """Close or reject the WebSocket, because the site is shutting down."""
        if self._early_data is None:
            self._close_and_notify(_CLOSE_SERVICE_RESTART)
        else:
            self._notify_closed(_CLOSE_SERVICE_RESTART)
            self._connection.refuse(503, "the application is shutting down")

    def set_read_deadline(self) -> None:
        """Set the deadline for the client's next bytes."""
        if self._early_data is None:
            seconds = PING_INTERVAL_SECONDS if self.open else CLOSE_TIMEOUT_SECONDS
            self._connection.deadline = self._connection.site.now + seconds
        else:
            self._connection.deadline = NO_DEADLINE

    def on_timeout(self) -> None:
        """Handle an expired deadline: ping a silent client, or abort if it ignored the last ping."""
        if not self.open:
            self._connection.close_when_done()
        elif self._pinged:
            self._connection.transport.abort()
        else:
            self._pinged = not self._should_pause_reading  # a pong cannot be seen while reading is paused
            self._connection.write(self._protocol.send(Ping()))
            self.set_read_deadline()


def _is_websocket_key(text: bytes) -> bool:
    """Return whether `text` is the base64 encoding of 16 bytes."""
    try:
        return len(text) == 24 and len(binascii.a2b_base64(text)) == 16
    except binascii.Error:
        return False
