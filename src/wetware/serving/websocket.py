"""A client's WebSocket, between its connection and the process that answers it.

Rules that hold here:

1. Messages are not compressed: the size of an unpacked message could not be bounded.
2. A side that has sent Close sends nothing after it, and reads on until the other side has answered: so
   earlier messages arrive (RFC 6455, section 7.1).
3. A message that breaks the protocol, or is too long, ends the WebSocket with a code that says so.
"""

from __future__ import annotations

import binascii
import re
import struct
from typing import TYPE_CHECKING, Any, Final

from wsproto.connection import Connection, ConnectionState, ConnectionType
from wsproto.events import BytesMessage, CloseConnection, Ping, TextMessage
from wsproto.utilities import ProtocolError, generate_accept_token

from wetware.serving.core.answer import InvalidAnswerError, checked_lines
from wetware.serving.request import FOREVER
from wetware.serving.wire.records import (
    ACCEPT,
    CLOSE,
    LENGTH,
    MESSAGE,
    MORE,
    OPEN,
    PART,
    PART_BEGIN,
    STATUS,
    TAKEN,
    TEXT,
    TEXT_BEGIN,
    WINDOW,
)

if TYPE_CHECKING:
    from wetware.serving.connection import HttpConnection
    from wetware.serving.worker import Worker

__all__ = ["WebSocket", "wants_websocket"]

LONGEST: Final = 16 << 20
"""The most bytes of a message; for text, the most characters."""
PING_SECONDS: Final = 20.0
CLOSING_SECONDS: Final = 5.0
"""Seconds that the client has to answer Close."""
_GOING_AWAY: Final = 1012
_ABNORMAL: Final = 1006
_TOO_LONG: Final = 1009
_FAILED: Final = 1011
_OURS: Final = re.compile(
    rb"^(?:connection|upgrade|content-length|transfer-encoding|sec-websocket-(?:accept|extensions|protocol))"
    rb": [^\r]*\r\n",
    re.IGNORECASE | re.MULTILINE,
)
"""The headers of the handshake, which the node sets itself."""
_MESSAGES: Final = {
    TEXT: (True, True),
    TEXT_BEGIN: (True, False),
    PART: (False, True),
    PART_BEGIN: (False, False),
}
"""The records that carry a message: whether its content is text, and whether it is the message's end."""


def wants_websocket(headers: list[tuple[bytes, bytes]]) -> bool:
    """Whether a request with the header `upgrade` asks for a WebSocket."""
    return b"websocket" in _words(headers, b"upgrade")


def _words(headers: list[tuple[bytes, bytes]], name: bytes) -> list[bytes]:
    """The items of a header that is a list, in small letters."""
    value = b",".join(value for each, value in headers if each == name).lower()
    return [word.strip() for word in value.split(b",") if word.strip()]


class WebSocket:
    """A client's WebSocket.

    Args:
        connection: the client's connection.
        fields: the fields of the process's record: path, raw path, query, version, headers, client, server.
    """

    __slots__ = (
        *("_connection", "_early", "_fields", "_key", "_length", "_owed", "_pieces", "_pinged", "_protocol"),
        *("_untold", "deadline", "number", "open", "worker"),
    )

    def __init__(self, connection: HttpConnection, fields: tuple[Any, ...]) -> None:
        self._connection = connection
        self._fields = fields
        self._key = b""
        self._protocol = Connection(ConnectionType.SERVER)
        self._early: bytes | None = b""  # bytes from the client before the program has accepted it
        self._pieces: list[Any] = []
        self._length = 0  # of all `_pieces`
        self._untold = 0  # characters or bytes that were sent to the program, and that it has not taken yet
        self._owed = 0  # bytes for which the program was not given new room (`TAKEN`) yet
        self._pinged = False
        self.open = False
        self.worker: Worker | None = None
        self.number = 0
        self.deadline = FOREVER

    def begin(self, rest: bytes) -> None:
        """Check the client's handshake, and give it to the program.

        Args:
            rest: the bytes that have come behind the head.
        """
        connection, headers = self._connection, self._fields[4]
        keys = [value for name, value in headers if name == b"sec-websocket-key"]
        if _words(headers, b"sec-websocket-version") != [b"13"]:
            connection.refuse(426, "unsupported WebSocket version: use version 13")
        elif len(keys) != 1 or not _is_key(keys[0]):
            connection.refuse(400, "a WebSocket request needs one Sec-WebSocket-Key of 16 bytes")
        else:
            self._key = keys[0]
            self.deadline = connection.site.now + connection.site.settings.answer
            connection.site.ask(self)
            connection.expect()
            if rest:
                self.received(rest)

    # --- for the worker
    def record(self) -> tuple[Any, ...]:
        scheme = "wss" if self._connection.site.scheme == "https" else "ws"
        return (OPEN, self.number, *self._fields, scheme, self._subprotocols())

    def _subprotocols(self) -> list[str]:
        asked = [value for name, value in self._fields[4] if name == b"sec-websocket-protocol"]
        return [word.strip() for word in b",".join(asked).decode("latin-1").split(",") if word.strip()]

    def said(self, kind: int, content: bytes) -> bool:
        try:
            if kind in _MESSAGES:
                if self.open:
                    is_text, whole = _MESSAGES[kind]
                    event: TextMessage | BytesMessage = (
                        TextMessage(content.decode(), message_finished=whole)
                        if is_text
                        else BytesMessage(content, message_finished=whole)
                    )
                    self._connection.write(self._protocol.send(event))
                    self._owed += len(content)
                    if self._owed > 2 * WINDOW:
                        raise InvalidAnswerError("the application exceeded its flow control window")
                    if self._owed >= WINDOW // 4 and not self._connection.slow:
                        self.tell()
            elif kind == ACCEPT and self._early is not None:
                self._accept(content)
            elif kind == CLOSE:
                self._close(LENGTH.unpack_from(content)[0], content[4:].decode())
                return True
            elif kind == TAKEN:
                self._untold -= LENGTH.unpack(content)[0]
                self.steer()
        except (InvalidAnswerError, ProtocolError, ValueError, struct.error):
            if self.worker is not None:
                self.worker.forget(self)
            self.lost(502, "the application sent a malformed response")
        return False

    def _accept(self, content: bytes) -> None:
        chosen, size = STATUS.unpack_from(content)
        lines = _OURS.sub(b"", checked_lines(content[4 : 4 + size]))
        subprotocol = content[4 + size : 4 + size + chosen]
        if (
            subprotocol.decode("latin-1") in self._subprotocols()
        ):  # a client ends the handshake if it did not offer the subprotocol
            lines += b"sec-websocket-protocol: %b\r\n" % subprotocol
        token = generate_accept_token(self._key)
        self._connection.write(
            b"HTTP/1.1 101 Switching Protocols\r\nupgrade: websocket\r\nconnection: upgrade\r\n"
            b"sec-websocket-accept: %b\r\n%b\r\n" % (token, lines)
        )
        early, self._early = self._early, None
        self.open = True
        self.deadline = FOREVER
        self._connection.expect()
        if early:
            self.received(early)

    def _close(self, code: int, reason: str) -> None:
        """Close the WebSocket for the program, or refuse it if the program has not accepted it."""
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
            self._connection.expect()

    def lost(self, status: int, why: str) -> None:
        if self.open:
            self._send_close(_FAILED, why[:100])
        else:
            self._connection.refuse(status, why)

    # --- for the connection
    def received(self, data: bytes) -> None:
        """Handle bytes from the client; before the program has accepted it, they wait."""
        self._pinged = False
        if self._early is not None:
            self._early += data
        else:
            try:
                self._protocol.receive_data(data)
                for event in self._protocol.events():
                    if not self._handle(event):
                        return
            except ProtocolError:  # the client has sent more behind its own Close
                self._connection.part()
                return
            if not self.open:
                self._connection.expect()
        self.steer()

    def _handle(self, event: Any) -> bool:
        """Handle an event; returns whether more events may follow."""
        if isinstance(event, TextMessage | BytesMessage):
            self._pieces.append(event.data)
            self._length += len(event.data)
            if self._length > LONGEST:
                self._leave(_TOO_LONG)
                self._connection.part()
                return False
            if event.message_finished:
                joined = "".join if isinstance(event, TextMessage) else b"".join
                message = joined(self._pieces)
                self._pieces, self._length = [], 0
                if self.worker is not None and self.open:
                    self._untold += len(message) + MESSAGE
                    self.worker.say(MORE, self.number, message)
        elif isinstance(event, Ping):
            if self.open:
                self._connection.write(self._protocol.send(event.response()))
        elif isinstance(event, CloseConnection):
            if self.open:  # else this Close answers ours
                self._gone(int(event.code), event.reason or "")
                self.open = False
                self._connection.write(self._protocol.send(event.response()))
            if self._protocol.state is ConnectionState.CLOSED:
                self._connection.transport.close()
            else:  # the client has broken the protocol
                self._connection.part()
            return False
        return True

    def _leave(self, code: int) -> None:
        """Close the WebSocket from the node's side, and tell the program the code."""
        if self.open:
            self._gone(code)
            self._send_close(code)

    def _gone(self, code: int, reason: str = "") -> None:
        if self.worker is not None:
            self.worker.forget(self, code, reason)
            self.worker = None

    @property
    def _is_full(self) -> bool:
        """Whether the node should read nothing more from the client for now."""
        crowded = self.worker is not None and self.worker.crowded
        waiting = self._untold + len(self._early or b"")
        return crowded or waiting >= WINDOW or self._connection.slow

    def steer(self) -> None:
        """Pause reading while too much waits for the program or the client, and resume it afterwards."""
        self._connection.pause(pause=self._is_full)

    def tell(self) -> None:
        """Let the program send more: the client has read enough."""
        self.steer()
        if self._owed and self.worker is not None:
            self.worker.say(TAKEN, self.number, self._owed)
            self._owed = 0

    def disconnected(self) -> None:
        """Tell the program that the connection is lost."""
        self.open = False
        self._gone(_ABNORMAL)

    def leave(self) -> None:
        """Close the WebSocket, or refuse it: the site ends."""
        if self._early is None:
            self._leave(_GOING_AWAY)
        else:
            self._gone(_GOING_AWAY)
            self._connection.refuse(503, "the application is shutting down")

    def expect(self) -> None:
        """Set the deadline for the client's next bytes."""
        if self._early is None:
            seconds = PING_SECONDS if self.open else CLOSING_SECONDS
            self._connection.deadline = self._connection.site.now + seconds
        else:
            self._connection.deadline = FOREVER

    def expire(self) -> None:
        """Handle the deadline: ping a silent client, and cut the connection if the last ping was in vain."""
        if not self.open:
            self._connection.part()
        elif self._pinged:
            self._connection.transport.abort()
        else:
            self._pinged = not self._is_full  # while reading is paused, no answer to a ping would be seen
            self._connection.write(self._protocol.send(Ping()))
            self.expect()


def _is_key(text: bytes) -> bool:
    """Whether a text is the base64 form of 16 bytes."""
    try:
        return len(text) == 24 and len(binascii.a2b_base64(text)) == 16
    except binascii.Error:
        return False
