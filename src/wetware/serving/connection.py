"""A client's connection: it parses HTTP/1, gives the requests to processes, and writes their answers.

Rules that hold here:

1. One request of a connection is answered at a time. Requests that come meanwhile wait, and the connection is
   read no further. An invalid request is refused once all requests before it are answered.
2. All buffers are bounded: heads (`HEAD`), bodies (`Serve.body`), the bytes between the pieces of a body, and
   the bytes that wait for a slow program or a slow client (`WINDOW`).
3. While the node waits for the client, there is a deadline (`expect`): `HEAD_SECONDS` for a head, and
   `Serve.idle` for a client that sends nothing, or reads nothing.
4. Where an answer comes before the end of its request, the rest is read and dropped for a while: a connection
   that is closed with unread bytes takes the answer with it (RFC 9112, 9.6).
5. A client that has closed its sending side may still read: the program is told that the client may be gone,
   and the answer is sent all the same.
"""

from __future__ import annotations

import re
import socket
import struct
from collections import deque
from typing import TYPE_CHECKING, Any, Final

import httptools

from wetware.serving.core.answer import Answer, own_answer
from wetware.serving.core.request_head import HEAD, RefusedError, check_size, read_head, too_long
from wetware.serving.request import FOREVER, HttpRequest
from wetware.serving.websocket import WebSocket, wants_websocket
from wetware.serving.wire.records import LEFT

if TYPE_CHECKING:
    from wetware.serving.site import Site

__all__ = ["DROPPING_SECONDS", "HEAD_SECONDS", "HttpConnection"]

HEAD_SECONDS: Final = 10.0
DROPPING_SECONDS: Final = 3.0
"""Seconds that a client may be silent while the rest of its unwanted request is dropped."""
_RESET: Final = struct.pack("ii", 1, 0)
_FIRST_LINE: Final = re.compile(rb"[!#$%&'*+.^_`|~0-9A-Za-z-]+ [^ ]+ HTTP/1\.[0-9]\r?\n")


class HttpConnection:
    """A client's connection, as an `asyncio.Protocol`.

    Args:
        site: the site that the client has connected to.

    Attributes:
        deadline: the time at which a silent connection expires, in the site's seconds.
        slow: whether so many bytes wait for the client that it has to read first.
    """

    __slots__ = (
        *(
            "_active",
            "_between",
            "_client",
            "_coming",
            "_dropping",
            "_ended",
            "_framing",
            "_head",
            "_headers",
        ),
        *("_large", "_left", "_parser", "_paused", "_refusal", "_server", "_socket", "_url", "_waiting"),
        *("_written", "deadline", "site", "slow", "transport"),
    )

    def __init__(self, site: Site) -> None:
        self.site = site
        self.deadline = FOREVER
        self.slow = False
        self.transport: Any = None
        self._parser = httptools.HttpRequestParser(self)
        self._url = b""
        self._headers: list[tuple[bytes, bytes]] = []
        self._head = -1  # bytes that have come since a head began; less than 0 before the first one
        self._large = False  # whether a head may be too long
        self._between = 0  # bytes since a body's last piece
        self._framing = b""  # the head that names the body's length again, for a request to upgrade
        self._coming: HttpRequest | None = None  # the request whose body is being read
        self._active: HttpRequest | None = None  # the request whose answer is being written
        self._waiting: deque[HttpRequest] = deque()
        self._refusal: RefusedError | None = None  # the answer to the invalid request behind all these
        self._paused = False
        self._ended = False  # whether the client has closed its sending side
        self._dropping = FOREVER  # while unwanted input is dropped, the time at which that ends
        self._written = 0  # bytes for the client …
        self._left = 0  # … and how many of them had left when its time to read began
        self._socket: WebSocket | None = None

    # --- asyncio.Protocol
    def connection_made(self, transport: Any) -> None:
        self.transport = transport
        self._client = _address(transport.get_extra_info("peername"))
        self._server = _address(transport.get_extra_info("sockname"))
        self.deadline = self.site.now + HEAD_SECONDS
        self.site.connected(self)

    def connection_lost(self, _error: Exception | None) -> None:
        self.deadline = FOREVER
        self.site.disconnected(self)
        if self._socket is not None:
            self._socket.disconnected()
        if self._active is not None:
            self._abandon(self._active)
        self._active = None
        self._waiting.clear()

    def _abandon(self, request: HttpRequest) -> None:
        if request.worker is not None:
            request.worker.forget(request)
        elif request.begun:
            self.site.withdraw(request)

    def eof_received(self) -> bool:
        active = self._active
        if active is None or not active.complete or self.site.scheme == "https":  # TLS ends both ways at once
            return False
        self._ended = True
        if active.worker is not None:
            active.worker.say(LEFT, active.number)
        return True

    def pause_writing(self) -> None:
        self.slow = True
        self._expect_reading()

    def resume_writing(self) -> None:
        self.slow = False
        if self._socket is not None:
            self._socket.tell()
            self.expect()
        elif self._active is not None:
            self._active.tell()
            self.expect()
        elif self._dropping == FOREVER and not self.transport.is_closing():
            self._follow()

    def data_received(self, data: bytes) -> None:
        if self._socket is not None:
            self._socket.received(data)
            return
        if self._dropping != FOREVER or self._refusal is not None:
            if self._dropping != FOREVER:
                self.deadline = min(self.site.now + DROPPING_SECONDS, self._dropping)
            return
        if self._coming is None:
            if self._head <= 0 and self._active is None:
                self.deadline = self.site.now + HEAD_SECONDS
            self._head += len(data)
        else:
            self._between += len(data)
        self._large = self._head > HEAD or len(data) > HEAD
        try:
            self._feed(data)
            if self._between > HEAD:
                raise RefusedError(431, f"too much data between body chunks (maximum {HEAD} bytes)")
            if self._coming is None and self._head > HEAD:
                raise too_long(len(self._url))
        except (httptools.HttpParserError, RefusedError) as error:
            self._refuse_rest(_refusal(error, data))
            return
        coming = self._coming
        if coming is not None:
            if coming.begun:
                coming.push()
                self.expect()
            elif coming is self._active:
                self._begin(coming)
            self.steer()

    def _feed(self, data: bytes) -> None:
        """Give bytes to the parser, which stops behind each head that asks for another protocol."""
        rest: bytes | memoryview = data
        while True:
            try:
                self._parser.feed_data(rest)
            except httptools.HttpParserUpgrade as upgrade:
                rest = memoryview(rest)[upgrade.args[0] :]
                if self._socket is not None:
                    self._socket.begin(bytes(rest))
                    return
                # There is no such protocol here, and the request is one of HTTP (RFC 9110, 7.8). The parser
                # has left its body out, so another one is told of the body alone.
                self._parser = httptools.HttpRequestParser(self)
                framing, self._framing = self._framing, b""
                self._parser.feed_data(framing)
            else:
                return

    # --- httptools' callbacks
    def on_url(self, url: bytes) -> None:
        if self._coming is None:
            self._url += url

    def on_header(self, name: bytes, value: bytes) -> None:
        if self._coming is None:  # during a body, the parser reports trailers, which belong to no head
            self._headers.append((name.lower(), value.rstrip()))

    def on_headers_complete(self) -> None:
        if self._coming is not None:  # the parser was fed `_framing`, to read the body alone
            return
        parser, url, headers = self._parser, self._url, self._headers
        self._url, self._headers = b"", []
        version = parser.get_http_version()
        if version not in ("1.1", "1.0"):
            raise RefusedError(505, "unsupported HTTP version: use HTTP/1.1")
        method = parser.get_method().decode("ascii")
        if self._large:
            check_size(url, headers)
        path, raw_path, query, length, chunked, expects = read_head(method, url, version, headers)
        if length > self.site.settings.body:
            raise RefusedError(
                413, f"the request body is too large (maximum {self.site.settings.body} bytes)"
            )
        self._head = 0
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
                self._active is None
                and not (old or has_body)
                and method == "GET"
                and wants_websocket(headers)
            ):
                self._socket = WebSocket(self, fields[1:-1])
                return
            framing = b"transfer-encoding: chunked" if chunked else b"content-length: %d" % length
            self._framing = b"POST / HTTP/1.1\r\n%b\r\n\r\n" % framing
        answer = Answer(head=method == "HEAD", old=old, keep=keep)
        self._coming = request = HttpRequest(self, fields, answer, length, expects)
        if self._active is not None:
            self._waiting.append(request)
            return
        self._active = request

    def on_body(self, body: bytes) -> None:
        request = self._coming
        assert request is not None
        self._between = 0
        request.expects = False
        request.received += len(body)
        if request.received > self.site.settings.body:
            raise RefusedError(
                413, f"the request body is too large (maximum {self.site.settings.body} bytes)"
            )
        request.body += body

    def on_message_complete(self) -> None:
        request = self._coming
        if request is None or self._framing:  # a WebSocket, or a head whose body is still to be read
            return
        self._coming = None
        self._between = 0
        request.complete = True
        if request is self._active:
            if request.begun:
                request.push()
                self.expect()
            else:
                self._begin(request)

    # --- requests
    @property
    def asks(self) -> bool:
        """Whether the client has begun a request that is not answered yet."""
        return self._head > 0 or bool(self._url) or self._active is not None

    def _begin(self, request: HttpRequest) -> None:
        request.begun = True
        request.deadline = self.site.now + self.site.settings.answer
        self.expect()
        self.site.ask(request)

    def expect(self) -> None:
        """Set the deadline for the client's next bytes."""
        active = self._active
        if self.slow:  # `_expect_reading` has set the deadline
            return
        if self._socket is not None:
            self._socket.expect()
        elif active is not None and (active.complete or active.expects or self._paused):
            self.deadline = FOREVER
        else:
            self.deadline = self.site.now + self.site.settings.idle

    def _expect_reading(self) -> None:
        """Set the deadline by which the client has to read some of the answer."""
        self._left = self._written - self.transport.get_write_buffer_size()
        self.deadline = self.site.now + self.site.settings.idle

    def steer(self) -> None:
        """Pause reading while requests or parts of a body wait, and resume it afterwards."""
        coming, paused = self._coming, self._paused
        self.pause(pause=len(self._waiting) > 0 or (coming is not None and coming.full))
        if paused and not self._paused:
            self.expect()

    def pause(self, *, pause: bool) -> None:
        """Pause reading from the client, or resume it."""
        if pause != self._paused and not self._ended and not self.transport.is_closing():
            self._paused = pause
            if pause:
                self.transport.pause_reading()
            else:
                self.transport.resume_reading()

    def write(self, content: bytes) -> None:
        if content:
            self._written += len(content)
            self.transport.write(content)

    def answered(self, request: HttpRequest) -> None:
        """Go on to the next request: the answer to this one was written in full."""
        if not request.answer.keep:
            self.part()
            return
        if not request.complete:
            request.dismiss()
        self._active = None
        if not self.slow:
            self._follow()

    def _follow(self) -> None:
        """Begin the next request, if it has come already; else wait for it, or close."""
        if self._waiting:
            self._active = following = self._waiting.popleft()
            self._begin(following)
            self.steer()
        elif self._refusal is not None:
            self.refuse(self._refusal.status, self._refusal.words)
        elif self.site.draining or self._ended:
            self.part()
        else:
            self.deadline = self.site.now + (
                HEAD_SECONDS if self._url or self._head > 0 else self.site.settings.idle
            )

    def part(self) -> None:
        """Close the connection once all answers have left and the client has stopped sending (rule 4)."""
        self._active = None
        self._waiting.clear()
        sends = self._coming is not None or self._head != 0 or self._socket is not None
        if sends and not self._ended:
            now = self.site.now
            self._dropping = now + self.site.settings.idle
            self._socket = None
            if self.transport.can_write_eof():
                self.transport.write_eof()
            self.pause(pause=False)
            self.deadline = now + DROPPING_SECONDS
            return
        self._expect_reading()
        self.transport.close()

    def _refuse_rest(self, refusal: RefusedError) -> None:
        """Refuse an invalid request, after the requests before it are answered."""
        broken = self._coming
        if broken is not None and broken is not self._active:
            self._waiting.remove(broken)
        if self._active is None or broken is self._active:
            self.refuse(refusal.status, refusal.words)
        else:
            self._refusal = refusal

    def refuse(self, status: int, why: str) -> None:
        """Answer with an error in place of the program; where it has begun to answer, cut the connection."""
        active, self._active = self._active, None
        if active is not None:
            self._abandon(active)
            if active.answer.begun:
                if active.answer.until_close:  # without a reset, the answer would pass for a complete one
                    self.transport.get_extra_info("socket").setsockopt(
                        socket.SOL_SOCKET, socket.SO_LINGER, _RESET
                    )
                self.transport.abort()
                return
        if not self.transport.is_closing():
            is_head = active is not None and active.fields[0] == "HEAD"
            self.site.responses[status // 100] += 1
            self.write(own_answer(status, why, self.site.date, head=is_head))
            self.part()

    def expire(self) -> None:
        """Handle the deadline: the client has sent, or read, nothing for too long."""
        unsent = self.transport.get_write_buffer_size()
        if unsent and self._written - unsent > self._left:  # the client reads, if slowly
            self._expect_reading()
        elif unsent or self._dropping != FOREVER or self.transport.is_closing():
            self.transport.abort()
        elif self._socket is not None:
            self._socket.expire()
        elif self.asks:
            self.refuse(408, "timed out waiting for the request")
        else:
            self.transport.close()

    def drain(self, *, idle: bool) -> None:
        """Answer the requests that have begun, take no more, and close; `idle`: also where none has begun."""
        if self._socket is not None:
            self._socket.leave()
        elif idle and not self.asks:
            self.transport.close()
        elif self._active is not None and not self._active.answer.begun:
            self._active.answer.keep = False

    def tick(self, now: float) -> None:
        """Check the deadlines, once a second."""
        if self._paused:
            (self._socket or self).steer()
        asked = self._socket or self._active
        if asked is not None and asked.deadline < now and not self.transport.is_closing():
            if asked.worker is not None:
                asked.worker.forget(asked)
            else:
                self.site.withdraw(asked)
            asked.lost(504, "the application timed out")
        elif self.deadline < now:
            self.expire()


def _refusal(error: Exception, data: bytes) -> RefusedError:
    """The refusal that answers a parser's error."""
    if isinstance(error, RefusedError):
        return error
    if isinstance(error, httptools.HttpParserCallbackError):
        cause = error.__context__
        if not isinstance(cause, RefusedError):
            raise error
        return cause
    if isinstance(error, httptools.HttpParserInvalidMethodError) and _FIRST_LINE.match(data):
        return RefusedError(501, "unknown HTTP method")
    return RefusedError(400, "malformed HTTP request")


def _address(given: Any) -> tuple[str, int] | None:
    """An address in ASGI's form: host and port; None for other kinds of sockets."""
    return (str(given[0]), int(given[1])) if isinstance(given, tuple) else None
