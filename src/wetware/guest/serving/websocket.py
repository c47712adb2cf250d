"""A WebSocket, as an ASGI application sees it."""

from __future__ import annotations

import asyncio
from collections import deque
from typing import TYPE_CHECKING, Any, Final

from wetware.guest.serving.http import header_lines
from wetware.guest.serving.stream import Window
from wetware.serving.wire.records import (
    ACCEPT,
    CLOSE,
    LENGTH,
    MESSAGE,
    PART,
    PART_BEGIN,
    PIECE,
    STATUS,
    TAKEN,
    TEXT,
    TEXT_BEGIN,
    WINDOW,
)

if TYPE_CHECKING:
    from wetware.guest.serving.stream import RequestStream

__all__ = ["SocketExchange"]

CHARACTERS: Final = PIECE // 4
LONGEST_REASON: Final = 123
"""Bytes, which are whole characters."""
_ABNORMAL: Final = 1006
_FAILED: Final = 1011


class SocketExchange:
    """One WebSocket; `receive` and `send` are the application's.

    Args:
        stream: leads to the host.
        number: the host's number of it.
    """

    __slots__ = (
        "_accepted",
        "_closed",
        "_code",
        "_news",
        "_number",
        "_order",
        "_reason",
        "_stream",
        "_waiting",
        "_window",
    )

    def __init__(self, stream: RequestStream, number: int) -> None:
        self._stream = stream
        self._number = number
        self._waiting: deque[dict[str, Any]] = deque([{"type": "websocket.connect"}])
        self._news: asyncio.Future[None] | None = None
        self._accepted = False
        self._closed = False
        self._code = _ABNORMAL
        self._reason = ""
        self._window = Window(WINDOW)
        self._order = asyncio.Lock()

    # --- from the host
    def more(self, message: str | bytes) -> None:
        kind = "text" if isinstance(message, str) else "bytes"
        self._waiting.append({"type": "websocket.receive", kind: message})
        self._stir()

    def gone(self, code: int = _ABNORMAL, reason: str = "") -> None:
        self._code, self._reason = code, reason
        self._close()
        self._window.give(1 << 62)

    def left(self) -> None:
        """A WebSocket ends both ways at once."""

    def taken(self, count: int) -> None:
        self._window.give(count)

    def _stir(self) -> None:
        if self._news is not None and not self._news.done():
            self._news.set_result(None)

    def _close(self) -> None:
        self._closed = True
        self._stream.exchanges.pop(self._number, None)
        self._stir()

    # --- for the application
    async def receive(self) -> dict[str, Any]:
        while True:
            if self._waiting:
                message = self._waiting.popleft()
                if message["type"] == "websocket.receive" and not self._closed:
                    content = message["text"] if "text" in message else message["bytes"]
                    self._stream.say(TAKEN, self._number, LENGTH.pack(len(content) + MESSAGE))
                return message
            if self._closed:
                return {"type": "websocket.disconnect", "code": self._code, "reason": self._reason}
            if self._news is None or self._news.done():
                self._news = asyncio.get_running_loop().create_future()
            await asyncio.shield(self._news)

    async def send(self, message: dict[str, Any]) -> None:
        kind = message["type"]
        if self._closed:
            return  # the other side may have closed while the application was about to send
        if kind == "websocket.accept" and not self._accepted:
            head = header_lines(message.get("headers") or ())
            self._accepted = True
            chosen = (message.get("subprotocol") or "").encode()
            self._stream.say(ACCEPT, self._number, STATUS.pack(len(chosen), len(head)) + head + chosen)
        elif kind == "websocket.send" and self._accepted:
            async with self._order:  # the pieces of a message stay together
                await self._send(message)
        elif kind == "websocket.close":
            code = int(message.get("code") or 1000)
            if not 1000 <= code < 5000:
                raise ValueError(f"a WebSocket is closed with a code from 1000 to 4999, not {code}")
            self._code, self._reason = code, message.get("reason") or ""
            reason = self._reason.encode()[:LONGEST_REASON].decode(errors="ignore").encode()
            self._stream.say(CLOSE, self._number, LENGTH.pack(code) + reason)
            self._close()
        else:
            raise RuntimeError(f"{kind!r} was not to be sent now: a WebSocket is accepted first, and once")

    async def _send(self, message: dict[str, Any]) -> None:
        content = message.get("bytes")
        if content is None:
            text: str = message["text"]
            size, whole, begun = CHARACTERS, TEXT, TEXT_BEGIN
            pieces = [text[at : at + size].encode() for at in range(0, len(text) or 1, size)]
        else:
            size, whole, begun = PIECE, PART, PART_BEGIN
            pieces = [bytes(content[at : at + size]) for at in range(0, len(content) or 1, size)]
        last = len(pieces) - 1
        for number, piece in enumerate(pieces):
            try:
                await self._window.take(len(piece))
            except asyncio.CancelledError:
                if number:
                    self.fail()  # the next message would pass for the rest of this one
                raise
            if self._closed:
                return
            self._stream.say(whole if number == last else begun, self._number, piece)

    def fail(self) -> None:
        """The application has left it."""
        if not self._closed:
            self._stream.say(CLOSE, self._number, LENGTH.pack(_FAILED if self._accepted else 0))
            self._close()
