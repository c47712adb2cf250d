"""An HTTP/1.1 client connection, which handles one request at a time.

Invariants:

1. Reading pauses while `MAX_BUFFERED_BYTES` bytes of the response are buffered (backpressure).
2. If the server sends data without a request, the connection is closed.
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

MAX_BUFFERED_BYTES: Final = 256 << 10


class Connection(asyncio.Protocol):
    """A connection to a web server; not thread-safe.

    Args:
        where: the server's name, for error messages.

    Attributes:
        is_open: whether a request can be sent.
        used: the number of requests that were sent.
        idle_since: the event loop time at which the connection was last used. Used by the pool.
        response: the response to the last request, as received so far.
    """

    __slots__ = (
        "_ended",
        "_error",
        "_paused",
        "_received",
        "_server_name",
        "_transport",
        "_writable",
        "idle_since",
        "is_open",
        "response",
        "used",
    )

    def __init__(self, where: str) -> None:
        self._server_name = where
        self._transport: asyncio.Transport | None = None
        self._error: WetwareError | None = None
        self._received: asyncio.Future[None] | None = None  # resolved when more of the response arrives
        self._writable: asyncio.Future[None] | None = None  # resolved when the transport can accept data
        self._paused = False
        self._ended = False  # whether the server closed its side cleanly
        self.is_open = False
        self.used = 0
        self.idle_since = 0.0
        self.response = ResponseParser()

    # --- the request ---
    def send(self, content: bytes, *, has_body: bool = True) -> None:
        """Start sending a request.

        Args:
            content: the request line, the headers, and any part of the body that is available.
            has_body: whether the response can have a body.
        """
        assert self._transport is not None, "it is connected"
        self.response = ResponseParser(has_body=has_body)
        self.used += 1
        self._transport.write(content)

    async def write(self, content: bytes) -> bool:
        """Send more of the body, with backpressure. Return False if the server accepts no more."""
        if self.is_open and not self.response.complete:
            cast("asyncio.Transport", self._transport).write(content)
            if self._writable is not None:
                await self._writable
        return self.is_open and not self.response.complete

    # --- the answer ---
    async def read_response_head(self) -> ResponseParser:
        """Wait for the response's status line and headers.

        Raises:
            RemoteError: the server sent an invalid HTTP response.
            BrokenError: the connection was lost.
        """
        while not self.response.status:
            await self._wait_for_data()
        return self.response

    async def read(self) -> bytes:
        """Return the next chunk of the response body, or b"" at the end.

        Raises the same errors as `read_response_head`.
        """
        response = self.response
        while not response.size:
            if response.complete:
                return b""
            await self._wait_for_data()
        content = response.take_body()
        if self._paused:
            self._paused = False
            cast("asyncio.Transport", self._transport).resume_reading()
        return content

    async def _wait_for_data(self) -> None:
        if self._error is not None:
            raise self._error
        self._received = asyncio.get_running_loop().create_future()
        try:
            await self._received
        finally:
            self._received = None

    # --- its end ---
    @property
    def is_reusable(self) -> bool:
        """Whether the last response was fully read and the server keeps the connection alive."""
        response = self.response
        return self.is_open and response.complete and response.persistent and not response.size

    def abort(self) -> None:
        """Abort the connection."""
        self.is_open = False
        self.response.close()
        if self._transport is not None:
            self._transport.abort()

    def _fail(self, error: WetwareError) -> None:
        self._error = self._error or error
        self.abort()
        self._wake_reader()

    def _wake_reader(self) -> None:
        if self._received is not None and not self._received.done():
            self._received.set_result(None)

    # --- asyncio's callbacks ---
    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """See `asyncio.Protocol`."""
        self._transport = cast("asyncio.Transport", transport)
        self.is_open = True

    def data_received(self, data: bytes) -> None:
        """See `asyncio.Protocol`."""
        response = self.response
        if not self.used or (response.complete and not response.size):
            self.abort()  # unsolicited data could be mistaken for the next response
            return
        try:
            response.feed(data)
        except ResponseSyntaxError as problem:
            error = RemoteError(f"{self._server_name} sent an invalid HTTP response: {problem}")
            self._fail(error.with_code("invalid-response"))
            return
        if response.size >= MAX_BUFFERED_BYTES and not self._paused:
            self._paused = True
            cast("asyncio.Transport", self._transport).pause_reading()
        self._wake_reader()

    def eof_received(self) -> None:
        """Record whether the server closed cleanly. TLS requires a close_notify (RFC 9112, section 9.8)."""
        tls = cast("asyncio.Transport", self._transport).get_extra_info("ssl_object")
        try:
            self._ended = tls is None or not tls.read(1)
        except ssl.SSLZeroReturnError:
            self._ended = True
        except ssl.SSLError:  # possibly a truncation attack
            self._ended = False

    def connection_lost(self, exc: Exception | None) -> None:
        """See `asyncio.Protocol`."""
        self.is_open = False
        if not self.response.finish(lost=exc is not None or not self._ended) and self._error is None:
            why = exc or "it was closed before the response was complete"
            self._error = BrokenError(f"the connection to {self._server_name} was lost: {why}")
        self._wake_reader()
        self.resume_writing()

    def pause_writing(self) -> None:
        """See `asyncio.Protocol`."""
        self._writable = asyncio.get_running_loop().create_future()

    def resume_writing(self) -> None:
        """See `asyncio.Protocol`."""
        flowing, self._writable = self._writable, None
        if flowing is not None and not flowing.done():
            flowing.set_result(None)
