"""A request and its answer: a task that ends with the last byte, at its deadline, or when it is cancelled.

Rules that hold here:

1. `permit` checks every request before it is sent: the first one, and each that follows a redirect
   (test_redirects_are_checked).
2. The limit on an answer's body counts its unpacked bytes, as the program gets them (test_a_bomb_is_stopped).
3. The server is read no faster than the program takes the answer: `ByteBuffer` holds it back.
4. An ended exchange is in no reference cycle: a kept error has no traceback, whose frames would hold the
   buffers until the collector comes (test_what_ended_early_is_freed_at_once).

The named tests are in `tests/services/test_http.py`.
"""

from __future__ import annotations

import asyncio
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from wetware.errors import BrokenError, InternalError, LimitError, LocalError, WetwareError
from wetware.services.http.core.requests import (
    REPEATABLE,
    body_length,
    redirected,
    request_head,
    sent_headers,
)
from wetware.services.http.core.unpacking import Gunzip
from wetware.services.http.core.values import as_text
from wetware.services.outbound.byte_source import ByteBuffer

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.schema.tcp_capnp import ByteSource
    from wetware.services.http.connection import Connection
    from wetware.services.http.connections import Pool
    from wetware.services.http.core.requests import Headers, Request

__all__ = ["Bounds", "Exchange", "Head"]

PIECE: Final = 64 << 10
_PACKED: Final = frozenset({"content-encoding", "content-length"})


@dataclass(frozen=True, slots=True)
class Bounds:
    """The limits of one request.

    Attributes:
        seconds: the time from the request's start to the last byte of the answer.
        sent: the most bytes of the request's body.
        received: the most bytes of the answer's body, unpacked.
    """

    seconds: float
    sent: int
    received: int


@dataclass(frozen=True, slots=True)
class Head:
    """The head of an answer: its status and headers, and the URL that gave it after all redirects."""

    status: int
    headers: Headers
    url: str


class Exchange:
    """A request under way.

    Args:
        pool: the pool of connections.
        request: the request.
        permit: checks a request, and returns the secret headers that go with it.
        redirects: the most redirects that are followed; with 0, a redirect is the answer.
        bounds: the limits of the request.
        source: the source of the request's body, where the body is streamed.
        ended: called at the end of the exchange.

    Attributes:
        body: the answer's body, as it comes.
    """

    __slots__ = ("_bounds", "_head", "_permit", "_pool", "_source", "_task", "body")

    def __init__(
        self,
        pool: Pool,
        request: Request,
        permit: Callable[[Request], Headers],
        redirects: int,
        bounds: Bounds,
        source: ByteSource | None,
        ended: Callable[[Exchange], object],
    ) -> None:
        loop = asyncio.get_running_loop()
        self._pool = pool
        self._permit = permit
        self._bounds = bounds
        self._source = source
        self._head: asyncio.Future[Head] = loop.create_future()
        self.body = ByteBuffer()
        self._task: asyncio.Task[None] | None = loop.create_task(self._run(request, redirects))
        self._task.add_done_callback(lambda _: self._ended(ended))

    async def head(self) -> Head:
        """Wait for the answer's head. Raises the error of a failed request."""
        try:
            return await asyncio.shield(self._head)
        except asyncio.CancelledError:
            self.cancel()
            raise

    def cancel(self) -> None:
        """Give the request up, or the rest of its answer."""
        if self._task is not None:
            self._task.cancel()

    def _ended(self, ended: Callable[[Exchange], object]) -> None:
        self._task = None
        ended(self)

    async def _run(self, request: Request, redirects: int) -> None:
        error: Exception | None = None
        try:
            async with asyncio.timeout(self._bounds.seconds):
                while (following := await self._send(request, redirects)) is not None:
                    request, redirects = following, redirects - 1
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
                self._head.exception()  # marks it as seen: the caller may be gone, and asyncio would log it

    async def _send(self, request: Request, redirects: int) -> Request | None:
        """Send a request and hand on its answer; returns the next request where a redirect is followed."""
        headers, unpacks = sent_headers(request, self._permit(request))
        head = request_head(request, headers)
        promised = body_length(headers) if request.streamed else None
        is_repeatable = request.method in REPEATABLE and not request.streamed
        again = False
        while True:
            connection = await self._pool.take(request.url, fresh=again)
            again = connection.used > 0 and is_repeatable and not again
            try:
                connection.send(head + request.body, has_body=request.method != "HEAD")
                if request.streamed and not await self._upload(connection, promised):
                    await connection.head()
                    connection.response.persistent = False  # the server would read the rest as a new request
                return await self._answer(connection, request, redirects, unpacks=unpacks)
            except (
                BrokenError
            ):  # the server may have closed an idle connection meanwhile (RFC 9112, section 9.3.1)
                if connection.response.status or not again:
                    raise
            finally:
                self._pool.give_back(connection, request.url)

    async def _answer(
        self, connection: Connection, request: Request, redirects: int, *, unpacks: bool
    ) -> Request | None:
        """Hand on the answer; returns the next request where a redirect is followed."""
        response = await connection.head()
        received = tuple((name.decode("latin-1"), as_text(value)) for name, value in response.headers)
        if redirects > 0:
            location = next((value for name, value in received if name.lower() == "location"), None)
            following = redirected(request, response.status, location)
            if following is not None:
                return following
        packed = unpacks and _is_gzip(received)
        if packed:
            received = tuple(pair for pair in received if pair[0].lower() not in _PACKED)
        self._head.set_result(Head(response.status, received, str(request.url)))
        await self._receive(connection, Gunzip() if packed else None)
        return None

    async def _receive(self, connection: Connection, gunzip: Gunzip | None) -> None:
        most = self._bounds.received
        got = 0
        while content := await connection.read():
            for piece in (content,) if gunzip is None else gunzip.feed(content):
                got += len(piece)
                if got > most:
                    raise LimitError(
                        f"the response is larger than the granted limit of {most} bytes",
                        limit="response-bytes",
                        allowed=most,
                    )
                await self.body.put(piece)
        if gunzip is not None:
            gunzip.finish()

    async def _upload(self, connection: Connection, length: int | None) -> bool:
        """Send a streamed body; returns whether the server has taken all of it.

        Args:
            connection: the connection to the server.
            length: the length that the head promised; None for a body in chunks, the last of which is empty.
        """
        assert self._source is not None, "a streamed request has a source"
        sent = 0
        while content := bytes((await self._source.pull(limit=PIECE)).content):
            sent += len(content)
            if sent > self._bounds.sent:
                raise too_large(sent, self._bounds.sent)
            if length is not None and sent > length:
                break
            if not await connection.write(
                content if length is not None else b"%x\r\n%b\r\n" % (len(content), content)
            ):
                return False
        if length is not None and sent != length:
            raise LocalError(f"the request body does not match its Content-Length of {length} bytes")
        return length is not None or await connection.write(b"0\r\n\r\n")


def too_large(size: int, most: int) -> LimitError:
    """The error for a request's body that is larger than the grant permits."""
    return LimitError(
        f"the request body is larger than the granted limit of {most} bytes",
        limit="request-bytes",
        used=size,
        allowed=most,
    )


def _is_gzip(headers: Headers) -> bool:
    return any(
        name.lower() == "content-encoding" and value.strip().lower() in ("gzip", "x-gzip")
        for name, value in headers
    )
