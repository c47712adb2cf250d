"""A request and its answer, as an ASGI application sees them."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Any, Final

from wetware.guest.serving.stream import Window
from wetware.serving.wire.records import (
    ANSWER,
    BEGIN,
    FAILED,
    HEADER,
    LENGTH,
    PART,
    PIECE,
    STATUS,
    TAKEN,
    WHOLE,
    WINDOW,
)

if TYPE_CHECKING:
    from wetware.guest.serving.stream import RequestStream

__all__ = ["HttpExchange", "header_lines"]

LONGEST_HEAD: Final = 0xFFFF
"""Bytes of header lines."""

_DISCONNECT: Final = {"type": "http.disconnect"}


def header_lines(headers: Any) -> bytes:
    """Pairs of bytes as the lines of a head.

    The host looks at whether these are lines of HTTP. Whether each is the header that the application has
    named can be told here alone: a line break in a value, or a colon in a name, would make another one.

    Raises:
        ValueError: they are too long, or not what they say.
    """
    pairs = [*headers]
    lines, count = b"".join([b"%b: %b\r\n" % (name, value) for name, value in pairs]), len(pairs)
    if lines.count(b"\n") != count or lines.count(b"\r") != count:
        raise ValueError("a header of the answer has a line break in it")
    if lines.count(b": ") != count and any(b":" in name for name, _ in pairs):
        raise ValueError("a header of the answer has a colon in its name")
    if len(lines) > LONGEST_HEAD:
        raise ValueError(f"the headers of an answer come to {len(lines)} bytes; {LONGEST_HEAD} are allowed")
    return lines


class HttpExchange:
    """One request; `receive` and `send` are the application's.

    Args:
        stream: leads to the host.
        number: the host's number of it.
        body: what has come of its body.
        more: whether more will.
    """

    __slots__ = (
        *("_asked", "_body", "_gone", "_head", "_left", "_more", "_news", "_number", "_read", "_status"),
        *("_stream", "_window", "begun", "ended"),
    )

    def __init__(self, stream: RequestStream, number: int, body: bytes, more: bool) -> None:
        self._stream = stream
        self._number = number
        self._body = body
        self._more = more
        self._asked = False  # the host knows that the application waits for the body
        self._read = False  # the application has had all of the body
        self._gone = False
        self._left = False  # the client may be gone
        self._news: asyncio.Future[None] | None = None
        self._status = 0
        self._head = b""
        self._window: Window | None = None
        self.begun = False
        self.ended = False

    # --- from the host
    def more(self, body: bytes, more: bool) -> None:
        self._body += body
        self._more = more
        self._stir()

    def gone(self, *_record: Any) -> None:
        self._gone = True
        self._stir()
        if self._window is not None:
            self._window.give(1 << 62)

    def left(self) -> None:
        self._left = True
        self._stir()

    def taken(self, count: int) -> None:
        if self._window is not None:
            self._window.give(count)

    def _stir(self) -> None:
        if self._news is not None and not self._news.done():
            self._news.set_result(None)

    # --- for the application
    async def receive(self) -> dict[str, Any]:
        while True:
            if self._gone or self.ended:
                return _DISCONNECT
            if not self._read and (self._body or not self._more):
                body, self._body = self._body, b""
                if self._more:
                    self._stream.say(TAKEN, self._number, LENGTH.pack(len(body)))
                else:
                    self._read = True
                return {"type": "http.request", "body": body, "more_body": self._more}
            if self._left:
                return _DISCONNECT
            if self._more and not self._asked:
                self._asked = True
                self._stream.say(TAKEN, self._number, LENGTH.pack(0))
            if self._news is None or self._news.done():
                self._news = asyncio.get_running_loop().create_future()
            await asyncio.shield(self._news)

    async def send(self, message: dict[str, Any]) -> None:
        kind = message["type"]
        if kind == "http.response.body" and self._status:
            body, more = message.get("body", b""), message.get("more_body", False)
            if self.ended:
                raise RuntimeError("this request was answered already")
            if self.begun or len(body) > PIECE:
                await self._send_pieces(body, more=more)
                return
            # most answers are this one record
            self._stream.out.append(
                HEADER.pack(
                    4 + len(self._head) + len(body),
                    BEGIN if more else ANSWER,
                    self._number,
                )
                + STATUS.pack(self._status, len(self._head))
                + self._head
                + body
            )
            self.begun = True
            if more:
                self._window = Window(WINDOW - len(body))
            else:
                self._end()
        elif kind == "http.response.start" and not self._status:
            self._head = header_lines(message.get("headers", ()))
            self._status = int(message["status"])
        else:
            raise RuntimeError(f"{kind!r} was not to be sent now: an answer is a start, then its body")

    async def _send_pieces(self, body: Any, *, more: bool) -> None:
        stream, number = self._stream, self._number
        if not self.begun:
            self.begun = True
            self._window = Window(WINDOW)
            stream.say(BEGIN, number, STATUS.pack(self._status, len(self._head)) + self._head)
        window = self._window
        assert window is not None
        view = memoryview(body)
        while len(view) > PIECE or (more and view):
            piece = view[:PIECE]
            try:
                await window.take(len(piece))
            except asyncio.CancelledError:
                self.fail()  # what follows would not be the rest
                raise
            if self._gone:
                break
            stream.say(PART, number, bytes(piece))
            view = view[PIECE:]
        if not more:
            if not self._gone:
                stream.say(WHOLE, number, bytes(view))
            self._end()

    def _end(self) -> None:
        self.ended = True
        self._stream.exchanges.pop(self._number, None)
        self._stir()

    def fail(self) -> None:
        """The application has given no whole answer."""
        if not self.ended:
            if not self._gone:
                self._stream.say(FAILED, self._number)
            self._end()
