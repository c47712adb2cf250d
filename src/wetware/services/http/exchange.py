"""Runs an HTTP request and its response as a task, until it completes, times out or is cancelled.

Invariants:

1. Every request is checked and counted before it is sent, including each redirect and retry
   (test_redirect_is_followed_only_to_a_granted_destination_and_at_most_ten_times).
2. The response size limit applies to the decompressed body (test_decompression_bomb_hits_the_limit).
3. The server is read no faster than the program consumes the response: `ByteBuffer` applies backpressure.
4. A finished exchange is not part of a reference cycle. Its stored error has no traceback, whose frames would
   keep the buffers alive until the next garbage collection
   (test_aborted_response_buffers_are_freed_without_gc).

The named tests are in `tests/services/test_http.py`.
"""

from __future__ import annotations

import asyncio
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from wetware.base.uninterrupted import shield
from wetware.errors import BrokenError, InternalError, LimitError, LocalError, WetwareError
from wetware.services.http.core.decompression import Gunzip
from wetware.services.http.core.requests import (
    IDEMPOTENT_METHODS,
    body_length,
    outgoing_headers,
    redirect_request,
    request_head,
)
from wetware.services.http.core.values import as_text
from wetware.services.outbound.byte_source import ByteBuffer

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.base.allowance import UsageLimiter
    from wetware.capnp.wire.message_reader import Sender
    from wetware.schema.tcp_capnp import ByteSource
    from wetware.services.http.connection import Connection
    from wetware.services.http.connections import Pool
    from wetware.services.http.core.requests import Headers, Request
    from wetware.services.http.permission import Permission

__all__ = ["Exchange", "RequestLimits", "ResponseHeaders"]

CHUNK_BYTES: Final = 64 << 10
_COMPRESSION_HEADERS: Final = frozenset({"content-encoding", "content-length"})


@dataclass(frozen=True, slots=True)
class RequestLimits:
    """The limits of one request.

    Attributes:
        seconds: the timeout, from the start of the request to the last byte of the response.
        sent: the maximum size of the request body.
        received: the maximum size of the decompressed response body.
    """

    seconds: float
    sent: int
    received: int


@dataclass(frozen=True, slots=True)
class ResponseHeaders:
    """A response's status and headers, and its final URL after redirects."""

    status: int
    headers: Headers
    url: str


class Exchange:
    """An HTTP request in progress.

    Args:
        pool: the pool of connections.
        request: the request.
        permission: the requests that the holder may send.
        allowance: counts redirects and retries. The caller has counted the first request.
        redirects: the maximum number of redirects to follow; with 0, a redirect is returned as the response.
        bounds: the limits of the request.
        source: the source of the request's body, if it is streamed.
        caller: who is charged for its TLS handshakes, if that is known.
        ended: called at the end of the exchange.

    Attributes:
        body: the response body, filled as it arrives.
    """

    __slots__ = ("_allowance", "_bounds", "_caller", "_head", "_permit", "_pool", "_source", "_task", "body")

    def __init__(
        self,
        pool: Pool,
        request: Request,
        permission: Permission,
        allowance: UsageLimiter,
        redirects: int,
        bounds: RequestLimits,
        source: ByteSource | None,
        caller: Sender | None,
        ended: Callable[[Exchange], object],
    ) -> None:
        loop = asyncio.get_running_loop()
        self._pool = pool
        self._permit = permission.check
        self._allowance = allowance
        self._bounds = bounds
        self._source = source
        self._caller = caller
        self._head: asyncio.Future[ResponseHeaders] = loop.create_future()
        self.body = ByteBuffer(permission.scope.quota)
        self._task: asyncio.Task[None] | None = loop.create_task(self._run(request, redirects))
        self._task.add_done_callback(lambda _: self._on_task_done(ended))

    async def wait_for_headers(self) -> ResponseHeaders:
        """Wait for the response's status and headers. Raises the request's error if it failed."""
        waiting = shield(self._head)
        try:
            return await waiting
        except asyncio.CancelledError:
            waiting.cancel()  # a call that is cancelled before it has a task leaves this future pending
            self.cancel()
            raise

    def cancel(self) -> None:
        """Cancel the request, or discard the rest of its response."""
        if self._task is not None:
            self._task.cancel()

    def _on_task_done(self, ended: Callable[[Exchange], object]) -> None:
        self._task = None
        if not self._head.done():  # cancelled before it started, so `_run` has not reported anything
            self._head.set_exception(BrokenError("the request was cancelled"))
            self._head.exception()
        ended(self)

    async def _run(self, request: Request, redirects: int) -> None:
        error: Exception | None = None
        try:
            async with asyncio.timeout(self._bounds.seconds):
                while (following := await self._send(request, redirects)) is not None:
                    request, redirects = following, redirects - 1
                    self._permit(request)  # first, so that a refused redirect is not counted
                    self._allowance.consume()
        except TimeoutError:
            seconds = self._bounds.seconds
            error = LimitError(
                f"request timed out: no complete response from {request.url.authority} within {seconds:g} s",
                limit="seconds",
                used=seconds,
                allowed=seconds,
            )
        except WetwareError as problem:
            error = problem
        except OSError as problem:
            error = BrokenError(f"the connection to {request.url.authority} was lost: {problem}")
        except asyncio.CancelledError as cancelled:
            error = BrokenError("the request was cancelled")
            raise cancelled.with_traceback(None)  # noqa: B904 - the caught error itself
        except Exception as problem:  # noqa: BLE001 - else the caller would wait for ever for an answer
            error = InternalError(f"the request failed with {type(problem).__name__}")
        finally:
            if error is not None:
                error.__traceback__ = None
            self.body.end(error)
            if not self._head.done():
                self._head.set_exception(error or InternalError("the request ended without a response"))
                # Mark the exception as retrieved: the caller may be gone, and asyncio would log it.
                self._head.exception()

    async def _send(self, request: Request, redirects: int) -> Request | None:
        """Send a request and deliver its response. If it is redirected, return the next request instead."""
        headers, decompress = outgoing_headers(request, self._permit(request))
        head = request_head(request, headers)
        promised = body_length(headers) if request.streamed else None
        is_repeatable = request.method in IDEMPOTENT_METHODS and (not request.streamed or promised == 0)
        again = False
        while True:
            connection = await self._pool.acquire(request.url, fresh=again, caller=self._caller)
            again = connection.used > 0 and is_repeatable and not again
            try:
                connection.send(head + request.body, has_body=request.method != "HEAD")
                if request.streamed and not await self._upload(connection, promised):
                    await connection.read_response_head()
                    # The upload was cut short, so the server would take the next request for the rest of the
                    # body.
                    connection.response.persistent = False
                return await self._deliver_response(connection, request, redirects, decompress=decompress)
            except (
                BrokenError
            ):  # the server may have closed an idle connection: retry once (RFC 9112, section 9.3.1)
                if connection.response.status or not again:
                    raise
            finally:
                self._pool.release(connection, request.url)
            self._allowance.consume()  # the server may have received the first attempt

    async def _deliver_response(
        self, connection: Connection, request: Request, redirects: int, *, decompress: bool
    ) -> Request | None:
        """Deliver the response. If it is a redirect to follow, return the next request instead."""
        response = await connection.read_response_head()
        received = tuple((name.decode("latin-1"), as_text(value)) for name, value in response.headers)
        if redirects > 0:
            location = next((value for name, value in received if name.lower() == "location"), None)
            following = redirect_request(request, response.status, location)
            if following is not None:
                return following
        packed = decompress and _is_gzip(received)
        if packed:
            received = tuple(pair for pair in received if pair[0].lower() not in _COMPRESSION_HEADERS)
        self._head.set_result(ResponseHeaders(response.status, received, str(request.url)))
        await self._receive(connection, Gunzip() if packed else None)
        return None

    async def _receive(self, connection: Connection, gunzip: Gunzip | None) -> None:
        limit_bytes = self._bounds.received
        got = 0
        while content := await connection.read():
            for piece in (content,) if gunzip is None else gunzip.feed(content):
                got += len(piece)
                if got > limit_bytes:
                    raise LimitError(
                        f"the response is larger than the granted limit of {limit_bytes} bytes",
                        limit="response-bytes",
                        allowed=limit_bytes,
                    )
                await self.body.put(piece)
        if gunzip is not None:
            gunzip.finish()

    async def _upload(self, connection: Connection, length: int | None) -> bool:
        """Send a streamed body. Return whether the server accepted all of it.

        Args:
            connection: the connection to the server.
            length: the declared Content-Length; None for chunked encoding.
        """
        assert self._source is not None, "a streamed request has a source"
        sent = 0
        while content := bytes((await self._source.pull(limit=CHUNK_BYTES)).content):
            sent += len(content)
            if sent > self._bounds.sent:
                raise body_too_large_error(sent, self._bounds.sent)
            if length is not None and sent > length:
                break
            if not await connection.write(
                content if length is not None else b"%x\r\n%b\r\n" % (len(content), content)
            ):
                return False
        if length is not None and sent != length:
            raise LocalError(f"the request body does not match its Content-Length of {length} bytes")
        return length is not None or await connection.write(b"0\r\n\r\n")


def body_too_large_error(size: int, limit_bytes: int) -> LimitError:
    """Return the error for a request body that exceeds the grant's limit."""
    return LimitError(
        f"the request body is larger than the granted limit of {limit_bytes} bytes",
        limit="request-bytes",
        used=size,
        allowed=limit_bytes,
    )


def _is_gzip(headers: Headers) -> bool:
    return any(
        name.lower() == "content-encoding" and value.strip().lower() in ("gzip", "x-gzip")
        for name, value in headers
    )
