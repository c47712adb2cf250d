"""The limits and the rules of HTTP that uvicorn lacks. They apply before any token is checked.

Tests: `tests/gateway/test_gateway_guard.py` and `test_http_conformance.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import json
import math
from functools import partial
from http import HTTPStatus
from typing import TYPE_CHECKING, ClassVar, Final, cast

import httptools
from uvicorn.protocols.http.httptools_impl import HttpToolsProtocol

from wetware.errors import RemoteError
from wetware.gateway.unchunked import UnchunkedResponse
from wetware.serving.core.declined_upgrade import DeclinedUpgrade
from wetware.serving.core.request_head import RefusedError, read_head
from wetware.serving.reset import reset_connection
from wetware.serving.websocket import wants_websocket

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from uvicorn._types import ASGI3Application, ASGIReceiveCallable, ASGISendCallable, Scope
    from uvicorn.protocols.http.httptools_impl import RequestResponseCycle

    from wetware.gateway.settings import Settings

__all__ = ["KEEP_ALIVE_SECONDS", "Client", "client_of", "limited_connection"]

MAX_HEAD_BYTES: Final = 64 << 10
_DISCARD_MARGIN_BYTES: Final = 256 << 20
"""By how much a refused body may exceed the largest limit, and still be read to its end."""
_MAX_UNSENT_BYTES: Final = 4 << 10
"""What may be unsent when a request begins. TLS has records of its own to send."""
KEEP_ALIVE_SECONDS: Final = 75
"""Longer than the 60 s after which proxies close an idle connection, or they would reuse a closing one."""
_UNSENT_POLL_SECONDS: Final = 0.25
_CLIENT_KEY: Final = "wetware.client"


class _WithClose:
    """Wraps a transport, and replaces its method `close`."""

    def __init__(self, transport: asyncio.Transport, close: Callable[[], None]) -> None:
        self._transport, self.close = transport, close

    def __getattr__(self, name: str) -> object:
        return getattr(self._transport, name)


def _close_once(transport: asyncio.Transport) -> None:
    """Close a TLS transport, which a second `close` would detach from its socket, so that `abort` fails."""
    if not transport.is_closing():  # the peer may have closed it, too
        transport.close()


class _LimitedConnection(HttpToolsProtocol):
    settings: ClassVar[Settings]
    idle: ClassVar[dict[_LimitedConnection, asyncio.TimerHandle]]  # without a request; the oldest is first
    _head_bytes = 0
    _discardable_bytes = 0
    _expects_body = False  # while true, the parser's headers are trailers, or those of a synthetic head
    _declined: DeclinedUpgrade | None = None  # from its head until the parser has stopped
    _unchunked: UnchunkedResponse | None = None
    wants_websocket = False
    raw_input: asyncio.StreamReader | None = None  # once it no longer speaks HTTP

    def connection_made(self, transport: asyncio.Transport) -> None:  # type: ignore[override]  # as in uvicorn
        if transport.get_extra_info("sslcontext"):
            transport = cast("asyncio.Transport", _WithClose(transport, partial(_close_once, transport)))
        super().connection_made(transport)
        if len(self.connections) > self.settings.max_connections:
            # Otherwise anyone could lock all clients out, with connections that send nothing.
            oldest = next((each for each in self.idle if not each.transport.get_write_buffer_size()), None)
            if oldest is None:
                status = 504 if self.settings.queue_timeout else 503  # a trainer retries only 504
                self._refuse(HTTPStatus(status), "the gateway has too many connections: retry later")
                return
            oldest.abort()
        self._start_timer(self.settings.head_seconds)

    def connection_lost(self, exc: Exception | None) -> None:
        self._stop_timer()
        super().connection_lost(exc)
        if self.cycle is not None:
            self.cycle.transport = self.transport  # the wrapper forms a reference cycle

    def eof_received(self) -> None:
        if self._ends_with_connection and self._is_responding:  # a regular close would look like its end
            self.abort()

    def data_received(self, data: bytes | memoryview) -> None:
        if self.raw_input is not None:
            self.raw_input.feed_data(data)
            return
        if self._is_discarding:
            self._discardable_bytes -= len(data)
            if self._discardable_bytes < 0:
                self.abort()
                return
        self._head_bytes += len(data)
        self._parse(data)
        if self._head_bytes > MAX_HEAD_BYTES:  # the parser buffers headers and trailers without a limit
            self._refuse_head()

    def _parse(self, data: bytes | memoryview) -> None:
        """Parse as uvicorn does, but continue after a request that offers an upgrade."""
        self._unset_keepalive_if_required()
        while data:
            try:
                self.parser.feed_data(data)
            except httptools.HttpParserError:
                self._refuse(HTTPStatus.BAD_REQUEST, "the request is malformed: use HTTP/1.1")
            except httptools.HttpParserUpgrade as upgrade:
                declined = self._declined
                assert declined is not None
                self._declined = None
                self.parser = declined.resume(self)
                self.parser.set_dangerous_leniencies(lenient_data_after_close=True)  # ignore it, like uvicorn
                data = data[upgrade.args[0] :]
                continue
            return

    def on_message_begin(self) -> None:
        if not self._expects_body:
            super().on_message_begin()

    def on_header(self, name: bytes, value: bytes) -> None:
        if not self._expects_body:  # uvicorn would add a trailer to the headers, behind those of a proxy
            super().on_header(name, value)

    def on_headers_complete(self) -> None:
        if self._expects_body:
            return
        self._head_bytes = 0
        if len(self.url) + sum(len(name) + len(value) for name, value in self.headers) > MAX_HEAD_BYTES:
            self._refuse_head()
            raise RemoteError("the headers are too large")  # stops the parser
        # uvicorn would no longer tell a running request of a disconnection. And behind unread responses, even
        # a refusal would wait for the client without a timer.
        if self not in self.idle or self.transport.get_write_buffer_size() > _MAX_UNSENT_BYTES:
            self.abort()
            raise RemoteError("pipelined requests are not supported")
        try:
            self._read_head()
        except RefusedError as error:
            if not self._is_plain_health_check():
                self._refuse(HTTPStatus(error.status), error.message)
                raise
            self.headers[:] = [pair for pair in self.headers if pair[0] != b"host"]
            self.headers.append((b"host", b""))  # uvicorn insists on exactly one
            self.wants_websocket = False
        self._stop_timer()
        super().on_headers_complete()
        self._expects_body = True
        self._discardable_bytes = (
            max(self.settings.max_body, self.settings.max_upload) + _DISCARD_MARGIN_BYTES
        )

    def _read_head(self) -> None:
        """Validate the head, and decide on an upgrade that it offers. Raises `RefusedError`."""
        method = self.parser.get_method().decode("ascii")
        version = self.parser.get_http_version()
        _, path, query, length, chunked, self.expect_100_continue = read_head(
            method, self.url, version, self.headers, max_headers=math.inf
        )
        self.url = path + (query and b"?" + query)  # the host of an absolute target is in `Host` now
        self.wants_websocket = False
        if self.parser.should_upgrade():
            may_switch = (method, version) == ("GET", "1.1") and not (length or chunked)
            self.wants_websocket = may_switch and wants_websocket(self.headers)
            keep = self.parser.should_keep_alive() and not self.wants_websocket
            self._declined = DeclinedUpgrade(length=length, chunked=chunked, keep=keep)

    def _is_plain_health_check(self) -> bool:
        """Return whether the head is that of a probe, which may have any `Host` and version, or none."""
        return (
            self.parser.get_method() in (b"GET", b"HEAD")
            and self.url.partition(b"?")[0] == b"/health"
            and not self.parser.should_upgrade()
            and not any(name in (b"content-length", b"transfer-encoding") for name, _ in self.headers)
        )

    def on_message_complete(self) -> None:
        if self._declined is not None:  # the body is still to be read
            return
        if self._is_discarding and not self.cycle.keep_alive:
            self.transport.close()
        self._expects_body = False
        super().on_message_complete()

    @property
    def _is_discarding(self) -> bool:
        """Whether the body of an answered request is still arriving. The connection counts as idle."""
        return self._expects_body and self.cycle.response_complete

    @property
    def _is_responding(self) -> bool:
        """Whether a response has begun, and is not complete."""
        cycle = cast("RequestResponseCycle | None", self.cycle)
        return cycle is not None and cycle.response_started and not cycle.response_complete

    @property
    def _ends_with_connection(self) -> bool:
        """Whether the client takes a regular close for the end of the response."""
        return self._unchunked is not None and self._unchunked.until_close

    def _close_after_body(self) -> None:
        """Close, but not with unread input: the client would get a reset instead of the response."""
        if not self._is_discarding:
            self.transport.close()
        elif self.transport.can_write_eof():
            with contextlib.suppress(OSError):  # the client has gone
                self.transport.write_eof()

    def _start_asgi_task(self, cycle: RequestResponseCycle, app: ASGI3Application) -> None:
        async def answer(scope: Scope, receive: ASGIReceiveCallable, send: ASGISendCallable) -> None:
            try:
                await app(scope, receive, send if self._unchunked is None else self._unchunked.send)
            finally:
                del cast("dict[str, object]", scope)[_CLIENT_KEY]  # it forms a reference cycle
                # The transport is closed next, which would wait forever for a client that does not read.
                if not cycle.response_complete and self in self.connections:
                    self._start_timer(KEEP_ALIVE_SECONDS)
                    if self._ends_with_connection:
                        self.abort()

        cast("dict[str, object]", cycle.scope)[_CLIENT_KEY] = Client(self, cycle)
        if (
            self.wants_websocket
        ):  # even if it is declined, frames may follow, which must not count as requests
            cycle.keep_alive = False
        elif self._declined is not None:  # uvicorn would close, because its own parser skips such a body
            cycle.keep_alive = cycle.scope["http_version"] != "1.0" and self.parser.should_keep_alive()
        if cycle.scope["http_version"] == "1.0":
            self._unchunked = UnchunkedResponse(cycle)
        cycle.transport = cast("asyncio.Transport", _WithClose(self.transport, self._close_after_body))
        super()._start_asgi_task(cycle, answer)

    def on_body(self, body: bytes) -> None:
        self._head_bytes = 0
        super().on_body(body)

    def on_response_complete(self) -> None:
        super().on_response_complete()
        self._start_timer(KEEP_ALIVE_SECONDS)  # uvicorn's own timer stops at the first byte that arrives

    def abort(self) -> None:
        self._stop_timer()
        self.connections.discard(self)
        if self._ends_with_connection:
            reset_connection(self.transport)
        else:
            self.transport.abort()

    def _start_timer(self, seconds: float) -> None:
        self._stop_timer()
        self.idle[self] = self.loop.call_later(seconds, self._expire, self.transport.get_write_buffer_size())

    def _stop_timer(self) -> None:
        if (timer := self.idle.pop(self, None)) is not None:
            timer.cancel()

    def _expire(self, unsent: int) -> None:
        if 0 < self.transport.get_write_buffer_size() < unsent:  # a slow download
            self._start_timer(KEEP_ALIVE_SECONDS)
        else:
            self.abort()

    def _refuse_head(self) -> None:
        message = f"the headers are larger than {MAX_HEAD_BYTES} bytes: send less"
        self._refuse(HTTPStatus.REQUEST_HEADER_FIELDS_TOO_LARGE, message)

    def _refuse(self, status: HTTPStatus, message: str) -> None:
        if self._is_discarding:  # the request has its response
            self.transport.close()
        elif self._is_responding:
            self.abort()  # or the refusal would become a part of that response
        elif not self.transport.is_closing():
            body = json.dumps({"code": status, "message": message})
            head = f"content-type: application/json\r\ncontent-length: {len(body)}\r\nconnection: close"
            self.transport.write(f"HTTP/1.1 {status} {status.phrase}\r\n{head}\r\n\r\n{body}".encode())
            self.transport.close()


class Client:
    """The connection of one request, for a route that passes on a sandbox's response.

    Attributes:
        wants_websocket: whether the request is the handshake of a WebSocket.
    """

    def __init__(self, connection: _LimitedConnection, cycle: RequestResponseCycle) -> None:
        self.wants_websocket = connection.wants_websocket
        self._connection = connection
        self._cycle = cycle

    def take_over(self) -> asyncio.StreamReader:
        """Stop speaking HTTP, and return the further input. The connection closes when the route returns."""
        self._cycle.response_started = True
        reader = self._connection.raw_input = asyncio.StreamReader()
        reader.set_transport(self._connection.transport)  # which it pauses while its buffer is full
        return reader

    async def write(self, content: bytes) -> None:
        """Send bytes after `take_over`, and wait while the client is slow."""
        if self._connection.transport.is_closing():  # it would stay open until the client has read the rest
            self.abort()
        else:
            self._connection.transport.write(content)
            await self._connection.flow.drain()

    async def wait_for_reader(self) -> bool:
        """Wait until the client has read more of the response. Return False if nothing is left for it."""
        before = self._unsent_bytes
        while 0 < before <= self._unsent_bytes:  # noqa: ASYNC110 - a transport has no event for it
            await asyncio.sleep(_UNSENT_POLL_SECONDS)
        return self._unsent_bytes > 0

    @property
    def _unsent_bytes(self) -> int:
        return self._connection.transport.get_write_buffer_size() if self._is_current else 0

    @property
    def _is_current(self) -> bool:
        return self._connection in self._connection.connections and self._connection.cycle is self._cycle

    def abort(self) -> None:
        """Drop the connection and its unsent bytes, unless it serves another request by now."""
        if self._is_current:
            self._connection.abort()


def client_of(scope: Mapping[str, object]) -> Client:
    """Return the connection of a request."""
    return cast("Client", scope[_CLIENT_KEY])


def limited_connection(settings: Settings) -> type[asyncio.Protocol]:
    """Return the protocol class for the connections of one server."""
    return type("Connection", (_LimitedConnection,), {"settings": settings, "idle": {}})
