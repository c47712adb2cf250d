"""The ASGI `receive` and `send` callables for one WebSocket."""

from __future__ import annotations

import asyncio
from collections import deque
from typing import TYPE_CHECKING, Any, Final

from wetware.base.guest_protocol.request_records import (
    BINARY_FRAGMENT,
    BODY_CHUNK,
    FLOW_CONTROL_WINDOW_BYTES,
    LENGTH_FORMAT,
    MAX_CHUNK_BYTES,
    MESSAGE_OVERHEAD_BYTES,
    RESPONSE_HEADER,
    TEXT_FRAGMENT,
    WEBSOCKET_ACCEPT,
    WEBSOCKET_CLOSE,
    WEBSOCKET_TEXT,
    WINDOW_UPDATE,
)
from wetware.guest.serving.http import header_lines
from wetware.guest.serving.stream import FlowControlWindow

if TYPE_CHECKING:
    from wetware.guest.serving.stream import RequestStream

__all__ = ["SocketExchange"]

FRAGMENT_CHARACTERS: Final = MAX_CHUNK_BYTES // 4
MAX_REASON_BYTES: Final = 123
"""The maximum size of a close reason, which is truncated at a character boundary."""
_ABNORMAL_CLOSURE_CODE: Final = 1006
_INTERNAL_ERROR_CODE: Final = 1011


class SocketExchange:
    """The state of a WebSocket. The application is given its `receive` and `send` methods.

    Args:
        stream: The request stream to the host.
        number: The host's number for the WebSocket.
    """

    __slots__ = (
        "_accepted",
        "_changed",
        "_closed",
        "_code",
        "_number",
        "_reason",
        "_send_lock",
        "_stream",
        "_waiting",
        "_window",
    )

    def __init__(self, stream: RequestStream, number: int) -> None:
        self._stream = stream
        self._number = number
        self._waiting: deque[dict[str, Any]] = deque([{"type": "websocket.connect"}])
        self._changed: asyncio.Future[None] | None = None
        self._accepted = False
        self._closed = False
        self._code = _ABNORMAL_CLOSURE_CODE
        self._reason = ""
        self._window = FlowControlWindow(FLOW_CONTROL_WINDOW_BYTES)
        self._send_lock = asyncio.Lock()

    # --- from the host
    def on_data(self, message: str | bytes) -> None:
        kind = "text" if isinstance(message, str) else "bytes"
        self._waiting.append({"type": "websocket.receive", kind: message})
        self._wake_receiver()

    def on_disconnect(self, code: int = _ABNORMAL_CLOSURE_CODE, reason: str = "") -> None:
        self._code, self._reason = code, reason
        self._close()
        self._window.release(1 << 62)

    def on_half_close(self) -> None:
        """Do nothing: a WebSocket has no half-close."""

    def on_window_update(self, count: int) -> None:
        self._window.release(count)

    def _wake_receiver(self) -> None:
        if self._changed is not None and not self._changed.done():
            self._changed.set_result(None)

    def _close(self) -> None:
        self._closed = True
        self._stream.exchanges.pop(self._number, None)
        self._wake_receiver()

    # --- for the application
    async def receive(self) -> dict[str, Any]:
        while True:
            if self._waiting:
                message = self._waiting.popleft()
                if message["type"] == "websocket.receive" and not self._closed:
                    content = message["text"] if "text" in message else message["bytes"]
                    self._stream.send_record(
                        WINDOW_UPDATE, self._number, LENGTH_FORMAT.pack(len(content) + MESSAGE_OVERHEAD_BYTES)
                    )
                return message
            if self._closed:
                return {"type": "websocket.disconnect", "code": self._code, "reason": self._reason}
            if self._changed is None or self._changed.done():
                self._changed = asyncio.get_running_loop().create_future()
            await asyncio.shield(self._changed)

    async def send(self, message: dict[str, Any]) -> None:
        kind = message["type"]
        if self._closed:
            return  # the other side may have closed while the application was about to send
        if kind == "websocket.accept" and not self._accepted:
            head = header_lines(message.get("headers") or ())
            self._accepted = True
            chosen = (message.get("subprotocol") or "").encode()
            self._stream.send_record(
                WEBSOCKET_ACCEPT, self._number, RESPONSE_HEADER.pack(len(chosen), len(head)) + head + chosen
            )
        elif kind == "websocket.send" and self._accepted:
            async with self._send_lock:  # keeps the fragments of a message together
                await self._send(message)
        elif kind == "websocket.close":
            code = int(message.get("code") or 1000)
            if not 1000 <= code < 5000:
                raise ValueError(f"a WebSocket close code must be between 1000 and 4999, not {code}")
            self._code, self._reason = code, message.get("reason") or ""
            reason = self._reason.encode()[:MAX_REASON_BYTES].decode(errors="ignore").encode()
            self._stream.send_record(WEBSOCKET_CLOSE, self._number, LENGTH_FORMAT.pack(code) + reason)
            self._close()
        else:
            raise RuntimeError(
                f"unexpected ASGI message {kind!r}: first accept the WebSocket, and accept it only once"
            )

    async def _send(self, message: dict[str, Any]) -> None:
        content = message.get("bytes")
        if content is None:
            text: str = message["text"]
            size, whole, begun = FRAGMENT_CHARACTERS, WEBSOCKET_TEXT, TEXT_FRAGMENT
            fragments = [text[at : at + size].encode() for at in range(0, len(text) or 1, size)]
        else:
            size, whole, begun = MAX_CHUNK_BYTES, BODY_CHUNK, BINARY_FRAGMENT
            fragments = [bytes(content[at : at + size]) for at in range(0, len(content) or 1, size)]
        last = len(fragments) - 1
        for number, fragment in enumerate(fragments):
            try:
                await self._window.acquire(len(fragment))
            except asyncio.CancelledError:
                if number:
                    self.fail()  # the next message would be read as the rest of this one
                raise
            if self._closed:
                return
            self._stream.send_record(whole if number == last else begun, self._number, fragment)

    def fail(self) -> None:
        """Close the WebSocket if the application returned without doing so."""
        if not self._closed:
            self._stream.send_record(
                WEBSOCKET_CLOSE,
                self._number,
                LENGTH_FORMAT.pack(_INTERNAL_ERROR_CODE if self._accepted else 0),
            )
            self._close()
