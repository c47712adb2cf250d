"""A connection to a web server: one request and its answer at a time.

Rules that hold here:

1. No more is read from the server while `HELD` bytes of an answer wait to be taken.
2. Bytes that a server sends without a request end the connection.
"""

from __future__ import annotations

import asyncio
import ssl
from typing import TYPE_CHECKING, Final, cast

from wetware.errors import BrokenError, RemoteError
from wetware.services.http.core.response_parser import ResponseParser, ResponseSyntaxError

if TYPE_CHECKING:
    from wetware.errors import WetwareError

__all__ = ["Connection"]

HELD: Final = 256 << 10


class Connection(asyncio.Protocol):
    """A connection to a web server; used from the event loop alone.

    Args:
        where: the server, for messages.

    Attributes:
        is_open: whether a request can be sent.
        used: the number of requests that were sent.
        idle_since: the loop's time at which the connection was last used; for the pool.
        response: the answer to the last request, as far as it has come.
    """

    __slots__ = (
        "_ended",
        "_error",
        "_flowing",
        "_news",
        "_paused",
        "_transport",
        "_where",
        "idle_since",
        "is_open",
        "response",
        "used",
    )

    def __init__(self, where: str) -> None:
        self._where = where
        self._transport: asyncio.Transport | None = None
        self._error: WetwareError | None = None
        self._news: asyncio.Future[None] | None = None  # done when more of the answer has come
        self._flowing: asyncio.Future[None] | None = None  # done when the transport takes more bytes
        self._paused = False
        self._ended = False  # whether the server has ended its side properly
        self.is_open = False
        self.used = 0
        self.idle_since = 0.0
        self.response = ResponseParser()

    # --- the request ---
    def send(self, content: bytes, *, has_body: bool = True) -> None:
        """Send the beginning of a request.

        Args:
            content: the request's head, and its body as far as it is known.
            has_body: whether the answer can have one.
        """
        assert self._transport is not None, "it is connected"
        self.response = ResponseParser(has_body=has_body)
        self.used += 1
        self._transport.write(content)

    async def write(self, content: bytes) -> bool:
        """Send more of the body, as fast as the server takes it; False once the server takes no more."""
        if self.is_open and not self.response.complete:
            cast("asyncio.Transport", self._transport).write(content)
            if self._flowing is not None:
                await self._flowing
        return self.is_open and not self.response.complete

    # --- the answer ---
    async def head(self) -> ResponseParser:
        """Wait until the answer's head is there.

        Raises:
            RemoteError: the server does not speak HTTP as it should.
            BrokenError: the connection was lost.
        """
        while not self.response.status:
            await self._more()
        return self.response

    async def read(self) -> bytes:
        """More of the answer's body; empty at its end. Raises as `head`."""
        response = self.response
        while not response.size:
            if response.complete:
                return b""
            await self._more()
        content = response.take()
        if self._paused:
            self._paused = False
            cast("asyncio.Transport", self._transport).resume_reading()
        return content

    async def _more(self) -> None:
        if self._error is not None:
            raise self._error
        self._news = asyncio.get_running_loop().create_future()
        try:
            await self._news
        finally:
            self._news = None

    # --- its end ---
    @property
    def is_reusable(self) -> bool:
        """Whether another request can be sent: the last one is over, and the server agrees."""
        response = self.response
        return self.is_open and response.complete and response.persistent and not response.size

    def cut(self) -> None:
        """Close the connection at once."""
        self.is_open = False
        self.response.close()
        if self._transport is not None:
            self._transport.abort()

    def _fail(self, error: WetwareError) -> None:
        self._error = self._error or error
        self.cut()
        self._tell()

    def _tell(self) -> None:
        if self._news is not None and not self._news.done():
            self._news.set_result(None)

    # --- asyncio's callbacks ---
    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """See `asyncio.Protocol`."""
        self._transport = cast("asyncio.Transport", transport)
        self.is_open = True

    def data_received(self, data: bytes) -> None:
        """See `asyncio.Protocol`."""
        response = self.response
        if not self.used or (response.complete and not response.size):
            self.cut()  # rule 2
            return
        try:
            response.feed(data)
        except ResponseSyntaxError as problem:
            self._fail(RemoteError(f"{self._where} sent an invalid HTTP response: {problem}"))
            return
        if response.size >= HELD and not self._paused:
            self._paused = True
            cast("asyncio.Transport", self._transport).pause_reading()
        self._tell()

    def eof_received(self) -> None:
        """See `asyncio.Protocol`. With TLS, only an authenticated end counts (RFC 9112, section 9.8)."""
        tls = cast("asyncio.Transport", self._transport).get_extra_info("ssl_object")
        try:
            self._ended = tls is None or not tls.read(1)
        except ssl.SSLZeroReturnError:
            self._ended = True
        except ssl.SSLError:  # somebody may have cut the answer off
            self._ended = False

    def connection_lost(self, exc: Exception | None) -> None:
        """See `asyncio.Protocol`."""
        self.is_open = False
        if not self.response.finish(lost=exc is not None or not self._ended) and self._error is None:
            why = exc or "it was closed before the response was complete"
            self._error = BrokenError(f"the connection to {self._where} was lost: {why}")
        self._tell()
        self.resume_writing()

    def pause_writing(self) -> None:
        """See `asyncio.Protocol`."""
        self._flowing = asyncio.get_running_loop().create_future()

    def resume_writing(self) -> None:
        """See `asyncio.Protocol`."""
        flowing, self._flowing = self._flowing, None
        if flowing is not None and not flowing.done():
            flowing.set_result(None)
