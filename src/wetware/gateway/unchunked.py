"""Responses to HTTP/1.0 clients, which cannot read the chunks that uvicorn would send (RFC 9112, 6.1)."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from uvicorn._types import ASGISendEvent
    from uvicorn.protocols.http.httptools_impl import RequestResponseCycle

__all__ = ["UnchunkedResponse"]


class UnchunkedResponse:
    """Sends one response. uvicorn closes an HTTP/1.0 connection after it.

    Attributes:
        until_close: whether the response states no length, so that the end of the connection marks its end.
    """

    def __init__(self, cycle: RequestResponseCycle) -> None:
        self.until_close = False
        self._cycle = cycle

    async def send(self, message: ASGISendEvent) -> None:
        """Pass on a part of the response."""
        if message["type"] == "http.response.start":
            self.until_close = all(name != b"content-length" for name, _ in message.get("headers", ()))
            if self.until_close:
                self._cycle.chunked_encoding = False
        elif message["type"] == "http.response.body" and self.until_close:
            # Without chunks, uvicorn sends only as many bytes as it expects.
            self._cycle.expected_content_length = len(message.get("body", b""))
        await self._cycle.send(message)
