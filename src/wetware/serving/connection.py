"""A client connection: parses HTTP/1, dispatches requests to processes, and writes their responses.

Invariants:

1. A connection handles one request at a time. Pipelined requests are queued, and reading pauses meanwhile. An
   invalid request is rejected after all earlier ones have their responses.
2. Every buffer is bounded: request heads (`MAX_HEADER_BYTES`), bodies (`Serve.body`), the bytes between body
   chunks, and data waiting for a slow application or client (`FLOW_CONTROL_WINDOW_BYTES`).
3. Every wait for the client has a deadline (`set_read_deadline`): `HEADER_TIMEOUT_SECONDS` for a request
   head, and `Serve.idle` for a client that sends or reads nothing.
4. If a response finishes before its request does, the rest of the request is read and discarded for a while.
   Closing a socket with unread data sends a reset, which can destroy the response (RFC 9112, 9.6).
5. A client that has half-closed the connection may still read. The application is notified that the client
   may be gone, but the response is still sent.
"""

from __future__ import annotations

import re
from collections import deque
from typing import TYPE_CHECKING, Any, Final

import httptools

from wetware.base.guest_protocol.request_records import CLIENT_HALF_CLOSED
from wetware.serving.core.declined_upgrade import DeclinedUpgrade
from wetware.serving.core.request_head import (
    MAX_HEADER_BYTES,
    ROUTE_CHECK_STATUS,
    RefusedError,
    check_size,
    headers_too_long_error,
    read_head,
)
from wetware.serving.core.response import ResponseEncoder, error_response
from wetware.serving.request import HEADER_OVERHEAD_BYTES, NO_DEADLINE, HttpRequest
from wetware.serving.reset import reset_connection
from wetware.serving.websocket import WebSocket, wants_websocket

if TYPE_CHECKING:
    from wetware.serving.buffers import SiteBuffers
    from wetware.serving.site import Site

__all__ = ["DISCARD_TIMEOUT_SECONDS", "HEADER_TIMEOUT_SECONDS", "HttpConnection"]

HEADER_TIMEOUT_SECONDS: Final = 10.0
DISCARD_TIMEOUT_SECONDS: Final = 3.0
"""How long a client may be silent while the rest of its request is being discarded."""
_MAX_QUEUED_REQUESTS: Final = 16
"""Parsing stops at this many queued requests, which take far more memory than their bytes do."""
_PARSE_STEP_BYTES: Final = 2048
"""The parser cannot be paused, so it gets this much at a time, besides a body of known length."""
_MEASURE_AFTER_BYTES: Final = 16 << 10
"""The traffic after which a connection's memory is measured, without waiting for the site's next tick."""
_IDLE_BYTES: Final = 4 << 10
_IDLE_TLS_BYTES: Final = 320 << 10
"""The event loop gives each TLS connection a read buffer of 256 KiB."""
_TOO_MANY_CONNECTIONS: Final = "too many connections are open"
_REQUEST_LINE_PATTERN: Final = re.compile(rb"[!#$%&'*+.^_`|~0-9A-Za-z-]+ [^ ]+ HTTP/1\.[0-9]\r?\n")


class HttpConnection:
    """A client connection, implemented as an `asyncio.Protocol`.

    Args:
        site: The site that the client connected to.
        buffers: Counts the connection's memory.

    Attributes:
        deadline: The time on the site's clock at which a silent connection expires.
        slow: Whether the write buffer is full, so that the client must read before more is sent.
    """

    __slots__ = (
        *(
            "_active_request",
            "_bytes_since_chunk",
            "_client",
            "_incoming_request",
            "_discard_until",
            "_half_closed",
            "_declined",
            "_header_bytes",
            "_headers",
            "_is_excess",
        ),
        *(
            "_check_header_size",
            "_sent_at_deadline",
            "_parser",
            "_paused",
            "_refusal",
            "_server",
            "_socket",
            "_unparsed",
            "_url",
            "_waiting",
        ),
        *("_buffers", "_traffic", "_written", "deadline", "site", "slow", "transport"),
    )

    def __init__(self, site: Site, buffers: SiteBuffers | None = None) -> None:
        self._buffers = buffers
        self._traffic = 0  # bytes read and written since the last measurement
        self.site = site
        self.deadline = NO_DEADLINE
        self.slow = False
        self.transport: Any = None
        self._parser = httptools.HttpRequestParser(self)
        self._url = b""
        self._headers: list[tuple[bytes, bytes]] = []
        self._header_bytes = -1  # bytes received for the current head; negative before the first
        self._check_header_size = False  # whether the head needs a size check
        self._bytes_since_chunk = 0  # bytes received since the last body chunk
        self._declined: DeclinedUpgrade | None = None  # from its head until the parser has stopped
        self._incoming_request: HttpRequest | None = None  # the request whose body is being read
        self._active_request: HttpRequest | None = None  # the request whose response is being written
        self._waiting: deque[HttpRequest] = deque()
        self._unparsed = b""  # the input after the queued requests; empty if there are none
        self._refusal: RefusedError | None = None  # the rejection to send after the queued requests
        self._is_excess = False  # whether it exceeds the site's limit, and may only check the route
        self._paused = False
        self._half_closed = False  # whether the client has half-closed the connection
        self._discard_until = NO_DEADLINE  # while input is being discarded, the time at which that ends
        self._written = 0  # total bytes written to the transport
        self._sent_at_deadline = 0  # bytes actually sent when the client's read deadline was set
        self._socket: WebSocket | None = None

    # --- asyncio.Protocol
    def connection_made(self, transport: Any) -> None:
        self.transport = transport
        self._client = _address(transport.get_extra_info("peername"))
        self._server = _address(transport.get_extra_info("sockname"))
        self.deadline = self.site.now + HEADER_TIMEOUT_SECONDS
        self.site.on_client_connected(self)
        if self._buffers is not None:
            self._buffers.add(self)

    def connection_lost(self, _error: Exception | None) -> None:
        self.deadline = NO_DEADLINE
        self.site.on_client_disconnected(self)
        if self._socket is not None:
            self._socket.on_connection_lost()
        if self._active_request is not None:
            self._abandon(self._active_request)
        self._active_request = None
        self._waiting.clear()
        # The parser's reference cycle would keep these after their charge has ended.
        self._unparsed, self._url, self._headers, self._incoming_request = b"", b"", [], None
        if self._buffers is not None:
            self._buffers.remove(self)

    def held_bytes(self) -> int:
        """Return an estimate of the memory that the connection keeps alive."""
        size = _IDLE_TLS_BYTES if self.site.scheme == "https" else _IDLE_BYTES
        size += len(self._unparsed) + max(0, self._header_bytes) + HEADER_OVERHEAD_BYTES * len(self._headers)
        for request in (self._socket, self._active_request, *self._waiting):
            if request is not None:
                size += request.held_bytes()
        try:
            return size + int(self.transport.get_write_buffer_size())
        except AttributeError:  # a closed TLS transport may have dropped its state
            return size

    def _count_traffic(self, size: int) -> None:
        self._traffic += size
        if self._traffic >= _MEASURE_AFTER_BYTES and self._buffers is not None:
            self._traffic = 0
            self._buffers.measure(self)

    def reset(self) -> None:
        """Abort the connection with a TCP reset, so that a truncated response does not look complete."""
        reset_connection(self.transport)

    def _abandon(self, request: HttpRequest) -> None:
        if request.worker is not None:
            request.worker.cancel_request(request)
        elif request.dispatched:
            self.site.remove_queued_request(request)

    def eof_received(self) -> bool:
        active = self._active_request
        if active is None or not active.complete or self.site.scheme == "https":  # TLS has no half-close
            return False
        self._half_closed = True
        if active.worker is not None:
            active.worker.send_record(CLIENT_HALF_CLOSED, active.number)
        return True

    def pause_writing(self) -> None:
        self.slow = True
        self._set_write_deadline()

    def resume_writing(self) -> None:
        self.slow = False
        if self._socket is not None:
            self._socket.acknowledge_sent_bytes()
            self.set_read_deadline()
        elif self._active_request is not None:
            self._active_request.acknowledge_sent_bytes()
            self.set_read_deadline()
        elif self._discard_until == NO_DEADLINE and not self.transport.is_closing():
            self._start_next_request()

    def data_received(self, data: bytes) -> None:
        self._receive(data)
        self._count_traffic(len(data))

    def _receive(self, data: bytes) -> None:
        if self._socket is not None:
            self._socket.on_data_received(data)
            return
        if self._discard_until != NO_DEADLINE or self._refusal is not None:
            if self._discard_until != NO_DEADLINE:
                self.deadline = min(self.site.now + DISCARD_TIMEOUT_SECONDS, self._discard_until)
            return
        if self._unparsed or len(self._waiting) >= _MAX_QUEUED_REQUESTS:
            self._unparsed += data  # reading is paused, but TLS may still deliver what it has read
            return
        if self._incoming_request is None:
            if self._header_bytes <= 0 and self._active_request is None:
                self.deadline = self.site.now + HEADER_TIMEOUT_SECONDS
            self._header_bytes += len(data)
        else:
            self._bytes_since_chunk += len(data)
        self._check_header_size = self._header_bytes > MAX_HEADER_BYTES or len(data) > MAX_HEADER_BYTES
        try:
            self._feed(data)
            if self._bytes_since_chunk > MAX_HEADER_BYTES:
                raise RefusedError(
                    431, f"too much data between body chunks (maximum {MAX_HEADER_BYTES} bytes)"
                )
            if self._incoming_request is None and self._header_bytes > MAX_HEADER_BYTES:
                raise headers_too_long_error(len(self._url))
        except (httptools.HttpParserError, RefusedError) as error:
            self._reject_after_earlier_responses(_http_error_for(error, data))
            return
        receiving = self._incoming_request
        if receiving is not None:
            if receiving.dispatched:
                receiving.forward_body()
                self.set_read_deadline()
            elif receiving is self._active_request:
                self._dispatch_request(receiving)
        if receiving is not None or self._waiting:
            self.update_flow_control()

    def _feed(self, data: bytes) -> None:
        """Feed bytes to the parser, and restart it after each request that asks for a protocol upgrade."""
        start, size = 0, len(data)
        while start < size:
            if len(self._waiting) >= _MAX_QUEUED_REQUESTS:
                self._unparsed = data[start:]
                return
            request = self._incoming_request
            step = _PARSE_STEP_BYTES + (0 if request is None else max(0, request.length - request.received))
            try:
                if start == 0 and size <= step:
                    self._parser.feed_data(data)
                else:
                    self._parser.feed_data(memoryview(data)[start : start + step])
            except httptools.HttpParserUpgrade as upgrade:
                start += upgrade.args[0]
                if self._socket is not None:
                    self._socket.start_handshake(data[start:])
                    return
                declined = self._declined
                assert declined is not None
                self._declined = None
                self._parser = declined.resume(self)
            else:
                start += step

    # --- httptools' callbacks
    def on_url(self, url: bytes) -> None:
        if self._incoming_request is None:
            self._url += url

    def on_header(self, name: bytes, value: bytes) -> None:
        if self._incoming_request is None:  # otherwise this is a trailer, which is ignored
            self._headers.append((name.lower(), value.rstrip()))

    def on_headers_complete(self) -> None:
        if self._incoming_request is not None:  # the synthetic head of a declined upgrade
            return
        parser, url, headers = self._parser, self._url, self._headers
        self._url, self._headers = b"", []
        version = parser.get_http_version()
        method = parser.get_method().decode("ascii")
        if self._check_header_size:
            check_size(url, headers)
        path, raw_path, query, length, chunked, expects_continue = read_head(
            method, url, version, headers, self.site.route
        )
        if self._is_excess:
            raise RefusedError(503, _TOO_MANY_CONNECTIONS)
        if length > self.site.settings.body:
            raise RefusedError(
                413, f"the request body is too large (maximum {self.site.settings.body} bytes)"
            )
        self._header_bytes = 0
        old = version == "1.0"
        keep = parser.should_keep_alive() and not self.site.draining and not (old and chunked)
        fields = (
            method,
            path,
            raw_path,
            query,
            version,
            headers,
            self._client,
            self._server,
            self.site.scheme,
        )
        if parser.should_upgrade():
            has_body = chunked or length > 0
            if (
                self._active_request is None
                and not (old or has_body)
                and method == "GET"
                and wants_websocket(headers)
                and not self.site.is_component
            ):
                self._socket = WebSocket(self, fields[1:-1])
                return
            self._declined = DeclinedUpgrade(length=length, chunked=chunked, keep=parser.should_keep_alive())
        answer = ResponseEncoder(head=method == "HEAD", old=old, keep=keep)
        self._incoming_request = request = HttpRequest(self, fields, answer, length, expects_continue)
        if self._active_request is not None:
            self._waiting.append(request)
            return
        self._active_request = request

    def on_body(self, body: bytes) -> None:
        request = self._incoming_request
        assert request is not None
        self._bytes_since_chunk = 0
        request.expects_continue = False
        request.received += len(body)
        if request.received > self.site.settings.body:
            raise RefusedError(
                413, f"the request body is too large (maximum {self.site.settings.body} bytes)"
            )
        request.append_body(body)

    def on_message_complete(self) -> None:
        request = self._incoming_request
        if request is None or self._declined is not None:  # a WebSocket, or the body is still to be read
            return
        self._incoming_request = None
        self._bytes_since_chunk = 0
        request.complete = True
        if request is self._active_request:
            if request.dispatched:
                request.forward_body()
                self.set_read_deadline()
            else:
                self._dispatch_request(request)

    # --- requests
    @property
    def has_pending_request(self) -> bool:
        """Whether the client has started a request that has no complete response yet."""
        return self._header_bytes > 0 or bool(self._url) or self._active_request is not None

    def _dispatch_request(self, request: HttpRequest) -> None:
        request.dispatched = True
        request.deadline = self.site.now + self.site.settings.answer
        self.set_read_deadline()
        self.site.dispatch(request)

    def set_read_deadline(self) -> None:
        """Set the deadline for the client's next bytes."""
        active = self._active_request
        if self.slow:  # `_set_write_deadline` has already set the deadline
            return
        if self._socket is not None:
            self._socket.set_read_deadline()
        elif active is not None and (active.complete or active.expects_continue or self._paused):
            self.deadline = NO_DEADLINE
        else:
            self.deadline = self.site.now + self.site.settings.idle

    def _set_write_deadline(self) -> None:
        """Set the deadline by which the client must read some of the response."""
        self._sent_at_deadline = self._written - self.transport.get_write_buffer_size()
        self.deadline = self.site.now + self.site.settings.idle

    def update_flow_control(self) -> None:
        """Apply backpressure: pause reading while requests, body data or whole responses are queued."""
        receiving, paused = self._incoming_request, self._paused
        is_queued = len(self._waiting) > 0 or (self.slow and self._active_request is None)
        self.pause(pause=is_queued or (receiving is not None and receiving.should_pause_reading))
        if paused and not self._paused:
            self.set_read_deadline()

    def pause(self, *, pause: bool) -> None:
        """Pause or resume reading from the client."""
        if pause != self._paused and not self._half_closed and not self.transport.is_closing():
            self._paused = pause
            if pause:
                self.transport.pause_reading()
            else:
                self.transport.resume_reading()

    def write(self, content: bytes) -> None:
        if content and not self.transport.is_closing():  # any measurement can reset this connection
            self._written += len(content)
            self.transport.write(content)
            self._count_traffic(len(content))

    def on_response_done(self, request: HttpRequest) -> None:
        """Continue with the next request, now that the current response is completely written."""
        if not request.answer.keep:
            self.close_when_done()
            return
        if not request.complete:
            request.discard_body()
        self._active_request = None
        if self.slow:
            self.update_flow_control()  # each further request would add a response to the write buffer
        else:
            self._start_next_request()

    def _start_next_request(self) -> None:
        """Start the next queued request. If there is none, wait for one or close the connection."""
        if self._waiting:
            self._active_request = following = self._waiting.popleft()
            self._dispatch_request(following)
            if self._unparsed and len(self._waiting) == 0:
                data, self._unparsed = self._unparsed, b""
                self.data_received(data)
            self.update_flow_control()
        elif self._refusal is not None:
            self.refuse(self._refusal.status, self._refusal.message)
        elif self.site.draining or self._half_closed:
            self.close_when_done()
        else:
            if self._paused:
                self.update_flow_control()
            self.deadline = self.site.now + (
                HEADER_TIMEOUT_SECONDS if self._url or self._header_bytes > 0 else self.site.settings.idle
            )

    def close_when_done(self) -> None:
        """Close the connection once all responses have been sent and the client has stopped sending."""
        self._active_request = None
        self._waiting.clear()
        sends = self._incoming_request is not None or self._header_bytes != 0 or self._socket is not None
        unparsed, self._unparsed = self._unparsed, b""
        if (sends or unparsed) and not self._half_closed:
            now = self.site.now
            self._discard_until = now + self.site.settings.idle
            self._socket = None
            if not self.transport.is_closing() and self.transport.can_write_eof():
                self.transport.write_eof()
            self.pause(pause=False)
            self.deadline = now + DISCARD_TIMEOUT_SECONDS
            return
        self._set_write_deadline()
        self.transport.close()

    def _reject_after_earlier_responses(self, refusal: RefusedError) -> None:
        """Reject an invalid request after all earlier requests have been answered."""
        broken = self._incoming_request
        if broken is not None and broken is not self._active_request:
            self._waiting.remove(broken)
        if self._active_request is None or broken is self._active_request:
            self.refuse(refusal.status, refusal.message)
        else:
            self._refusal = refusal

    def count_response(self, status: int) -> None:
        """Count a response for the node's metrics and the site's health."""
        self.site.responses[status // 100] += 1
        if (errors := self.site.errors) is not None and self._client != errors.ignored_client:
            errors.add(status)

    def refuse(self, status: int, why: str) -> None:
        """Send an error response on the application's behalf, or abort if a response has already started."""
        active, self._active_request = self._active_request, None
        if active is not None:
            self._abandon(active)
            if active.answer.started:
                if active.answer.until_close:
                    self.reset()
                else:
                    self.transport.abort()
                return
        if not self.transport.is_closing():
            is_head = active is not None and active.fields[0] == "HEAD"
            if status != ROUTE_CHECK_STATUS:  # these would hide the errors of a service with few requests
                self.count_response(status)
            self.write(error_response(status, why, self.site.date, head=is_head))
            self.close_when_done()

    def refuse_as_excess(self) -> None:
        """Respond with 503, because the site has too many connections."""
        if self.site.route is None:
            self.refuse(503, _TOO_MANY_CONNECTIONS)
        else:  # read the head first: a failed check of the route would idle the open connections too
            self._is_excess = True

    def on_timeout(self) -> None:
        """Handle an expired deadline: the client has not sent or read anything for too long."""
        unsent = self.transport.get_write_buffer_size()
        if (
            unsent and self._written - unsent > self._sent_at_deadline
        ):  # the client is reading, although slowly
            self._set_write_deadline()
        elif unsent or self._discard_until != NO_DEADLINE or self.transport.is_closing():
            self.transport.abort()
        elif self._socket is not None:
            self._socket.on_timeout()
        elif self.has_pending_request:
            self.refuse(408, "timed out waiting for the request")
        else:
            self.transport.close()

    def drain(self, *, idle: bool) -> None:
        """Close the connection after its current requests.

        If `idle` is true, also close an idle connection.
        """
        if self._socket is not None:
            self._socket.close_for_shutdown()
        elif idle and not self.has_pending_request:
            self.transport.close()
        elif self._active_request is not None and not self._active_request.answer.started:
            self._active_request.answer.keep = False

    def check_deadlines(self, now: float) -> None:
        """Check the deadlines. Called once a second."""
        if self._paused:
            (self._socket or self).update_flow_control()
        request = self._socket or self._active_request
        if request is not None and self._half_closed and self.site.is_component and not self.slow:
            # Only a write shows whether the client has left, and wasi:http cannot tell the handler.
            request.deadline = min(request.deadline, now + self.site.settings.answer)
        if request is not None and request.deadline < now and not self.transport.is_closing():
            if request.worker is not None:
                request.worker.cancel_request(request)
            else:
                self.site.remove_queued_request(request)
            request.on_worker_lost(504, "the application timed out")
        elif self.deadline < now:
            self.on_timeout()


def _http_error_for(error: Exception, data: bytes) -> RefusedError:
    """Convert a parser error to the HTTP error to respond with."""
    if isinstance(error, RefusedError):
        return error
    if isinstance(error, httptools.HttpParserCallbackError):
        cause = error.__context__
        if not isinstance(cause, RefusedError):
            raise error
        return cause
    if isinstance(error, httptools.HttpParserInvalidMethodError) and _REQUEST_LINE_PATTERN.match(data):
        return RefusedError(501, "unknown HTTP method")
    return RefusedError(400, "malformed HTTP request")


def _address(given: Any) -> tuple[str, int] | None:
    """Convert a socket address to ASGI's (host, port), or None for other kinds of sockets."""
    return (str(given[0]), int(given[1])) if isinstance(given, tuple) else None
