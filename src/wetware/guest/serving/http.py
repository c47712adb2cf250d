"""The ASGI `receive` and `send` callables for one HTTP request."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Any, Final

from wetware.base.guest_protocol.request_records import (
    APPLICATION_FAILED,
    BODY_CHUNK,
    FLOW_CONTROL_WINDOW_BYTES,
    LAST_BODY_CHUNK,
    LENGTH_FORMAT,
    MAX_CHUNK_BYTES,
    RECORD_HEADER,
    RESPONSE,
    RESPONSE_HEADER,
    RESPONSE_START,
    WINDOW_UPDATE,
)
from wetware.guest.serving.stream import FlowControlWindow

if TYPE_CHECKING:
    from wetware.guest.serving.stream import RequestStream

__all__ = ["HttpExchange", "header_lines"]

MAX_HEADER_BYTES: Final = 0xFFFF
"""The maximum total size of a response's header lines."""

_DISCONNECT_EVENT: Final = {"type": "http.disconnect"}


def header_lines(headers: Any) -> bytes:
    """Encode (name, value) pairs as HTTP header lines.

    The host checks that the lines are valid HTTP. Only this function can detect header injection, where a
    line break in a value or a colon in a name would produce a different header.

    Raises:
        ValueError: The headers are too large, or contain such characters.
    """
    pairs = [*headers]
    lines, count = b"".join([b"%b: %b\r\n" % (name, value) for name, value in pairs]), len(pairs)
    if lines.count(b"\n") != count or lines.count(b"\r") != count:
        raise ValueError("a response header contains a line break")
    if lines.count(b": ") != count and any(b":" in name for name, _ in pairs):
        raise ValueError("a response header has a colon in its name")
    if len(lines) > MAX_HEADER_BYTES:
        raise ValueError(f"response headers are too large: {len(lines)} bytes (maximum {MAX_HEADER_BYTES})")
    return lines


class HttpExchange:
    """The state of an HTTP request. The application is given its `receive` and `send` methods.

    Args:
        stream: The request stream to the host.
        number: The host's number for the request.
        body: The body data received so far.
        more: Whether more body data follows.
    """

    __slots__ = (
        *(
            "_body_requested",
            "_body",
            "_client_disconnected",
            "_head",
            "_half_closed",
            "_more",
            "_changed",
            "_number",
            "_body_delivered",
            "_status",
        ),
        *("_stream", "_window", "begun", "ended"),
    )

    def __init__(self, stream: RequestStream, number: int, body: bytes, more: bool) -> None:
        self._stream = stream
        self._number = number
        self._body = body
        self._more = more
        self._body_requested = False  # the host knows that the application is waiting for the body
        self._body_delivered = False  # the application has received the whole body
        self._client_disconnected = False
        self._half_closed = False  # the client has half-closed the connection
        self._changed: asyncio.Future[None] | None = None
        self._status = 0
        self._head = b""
        self._window: FlowControlWindow | None = None
        self.begun = False
        self.ended = False

    # --- from the host
    def on_data(self, body: bytes, more: bool) -> None:
        self._body += body
        self._more = more
        self._wake_receiver()

    def on_disconnect(self, *_record: Any) -> None:
        self._client_disconnected = True
        self._wake_receiver()
        if self._window is not None:
            self._window.release(1 << 62)

    def on_half_close(self) -> None:
        self._half_closed = True
        self._wake_receiver()

    def on_window_update(self, count: int) -> None:
        if self._window is not None:
            self._window.release(count)

    def _wake_receiver(self) -> None:
        if self._changed is not None and not self._changed.done():
            self._changed.set_result(None)

    # --- for the application
    async def receive(self) -> dict[str, Any]:
        while True:
            if self._client_disconnected or self.ended:
                return _DISCONNECT_EVENT
            if not self._body_delivered and (self._body or not self._more):
                body, self._body = self._body, b""
                if self._more:
                    self._stream.send_record(WINDOW_UPDATE, self._number, LENGTH_FORMAT.pack(len(body)))
                else:
                    self._body_delivered = True
                return {"type": "http.request", "body": body, "more_body": self._more}
            if self._half_closed:
                return _DISCONNECT_EVENT
            if self._more and not self._body_requested:
                self._body_requested = True
                self._stream.send_record(WINDOW_UPDATE, self._number, LENGTH_FORMAT.pack(0))
            if self._changed is None or self._changed.done():
                self._changed = asyncio.get_running_loop().create_future()
            await asyncio.shield(self._changed)

    async def send(self, message: dict[str, Any]) -> None:
        kind = message["type"]
        if kind == "http.response.body" and self._status:
            body, more = message.get("body", b""), message.get("more_body", False)
            if self.ended:
                raise RuntimeError("the response is already complete")
            if self.begun or len(body) > MAX_CHUNK_BYTES:
                await self._send_chunks(body, more=more)
                return
            # Fast path: most responses fit in one record.
            self._stream.out.append(
                RECORD_HEADER.pack(
                    4 + len(self._head) + len(body),
                    RESPONSE_START if more else RESPONSE,
                    self._number,
                )
                + RESPONSE_HEADER.pack(self._status, len(self._head))
                + self._head
                + body
            )
            self.begun = True
            if more:
                self._window = FlowControlWindow(FLOW_CONTROL_WINDOW_BYTES - len(body))
            else:
                self._mark_ended()
        elif kind == "http.response.start" and not self._status:
            self._head = header_lines(message.get("headers", ()))
            self._status = int(message["status"])
        else:
            raise RuntimeError(f"unexpected ASGI message {kind!r}: send the response start, then the body")

    async def _send_chunks(self, body: Any, *, more: bool) -> None:
        stream, number = self._stream, self._number
        if not self.begun:
            self.begun = True
            self._window = FlowControlWindow(FLOW_CONTROL_WINDOW_BYTES)
            stream.send_record(
                RESPONSE_START, number, RESPONSE_HEADER.pack(self._status, len(self._head)) + self._head
            )
        window = self._window
        assert window is not None
        view = memoryview(body)
        while len(view) > MAX_CHUNK_BYTES or (more and view):
            chunk = view[:MAX_CHUNK_BYTES]
            try:
                await window.acquire(len(chunk))
            except asyncio.CancelledError:
                self.fail()  # a later chunk would follow a gap in the body
                raise
            if self._client_disconnected:
                break
            stream.send_record(BODY_CHUNK, number, bytes(chunk))
            view = view[MAX_CHUNK_BYTES:]
        if not more:
            if not self._client_disconnected:
                stream.send_record(LAST_BODY_CHUNK, number, bytes(view))
            self._mark_ended()

    def _mark_ended(self) -> None:
        self.ended = True
        self._stream.exchanges.pop(self._number, None)
        self._wake_receiver()

    def fail(self) -> None:
        """Report a failure to the host if the application returned without completing its response."""
        if not self.ended:
            if not self._client_disconnected:
                self._stream.send_record(APPLICATION_FAILED, self._number)
            self._mark_ended()
