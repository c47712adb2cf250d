"""A small HTTP/1.1 server for the metrics endpoint and `ww ui`. Users' applications are served by `serving/`.

Invariants:

1. Headers, bodies, the number of connections and the time for each request are limited.
2. The requests of one connection are handled in order, one at a time.
3. After an internal error, the client gets a plain 500. Only the log has the details.
4. A new connection is always served. At the limit, an older one is closed to make space.
5. A head is validated as in `serving/`, and an offer to upgrade is ignored.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import math
from collections import Counter
from dataclasses import dataclass, field, replace
from http import HTTPStatus
from typing import TYPE_CHECKING, Final, Self

import h11

from wetware.cluster.net.addresses import is_loopback
from wetware.pool.relay import start_servers
from wetware.serving.core.request_head import RefusedError, read_head

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping

    from wetware.cluster.net.addresses import Address

__all__ = ["HttpServer", "Request", "Response"]

MAX_CONNECTIONS: Final = 256
"""asyncio accepts 100 connections at a time. A lower limit would close some before their request is read."""
MAX_HEADER_BYTES: Final = 16 * 1024
MAX_BODY_BYTES: Final = 64 * 1024
TIMEOUT_SECONDS: Final = 10.0
"""How long a client may take to send a request, or to read a response."""
_READ_CHUNK_BYTES: Final = 16 * 1024

_log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class Request:
    """An HTTP request received from a client.

    Attributes:
        method: `GET`, for example.
        path: the decoded path, without the query.
        query: the query string, not decoded.
        headers: the headers by lower-case name.
        body: the body.
        from_loopback: whether the client has a loopback address.
    """

    method: str
    path: str
    query: str
    headers: Mapping[str, str]
    body: bytes
    from_loopback: bool = False


@dataclass(frozen=True, slots=True)
class Response:
    """An HTTP response to send to the client.

    Attributes:
        status: its status code.
        body: its body.
        content_type: the type of the body.
        headers: additional headers.
    """

    status: int = 200
    body: bytes = b""
    content_type: str = "text/plain; charset=utf-8"
    headers: Mapping[str, str] = field(default_factory=dict)


class HttpServer:
    """Serves requests at one address during an `async with` block.

    Args:
        address: the address to listen on; port 0 selects a free port.
        answer: returns the response to a request.

    Attributes:
        port: the port that it listens on.
        bound: the IP address and the port of each listening socket.
    """

    def __init__(self, address: Address, answer: Callable[[Request], Awaitable[Response]]) -> None:
        self._address = address
        self.answer = answer
        self._connection_tasks: set[asyncio.Task[None]] = set()
        # The client's address and the task of each connection, in the order of their latest requests.
        self._clients: dict[asyncio.StreamWriter, tuple[str, asyncio.Task[None]]] = {}
        self._answering: set[asyncio.StreamWriter] = set()
        self.bound: list[tuple[str, int]] = []
        self._servers: list[asyncio.Server] = []
        self.port = address.port

    async def __aenter__(self) -> Self:
        self._servers = await start_servers(self._address, self._serve)
        self.bound = [each.sockets[0].getsockname()[:2] for each in self._servers]
        self.port = self.bound[0][1]
        return self

    async def __aexit__(self, *_: object) -> None:
        for server in self._servers:
            server.close()
        for task in self._connection_tasks:
            task.cancel()
        if self._connection_tasks:
            await asyncio.wait(self._connection_tasks)

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        task = asyncio.current_task()
        assert task is not None
        self._connection_tasks.add(task)
        if len(self._clients) >= MAX_CONNECTIONS:
            self._evict_one()
        self._clients[writer] = (writer.get_extra_info("peername") or ("",))[0], task
        writer.transport.set_write_buffer_limits(0)  # `drain` must leave nothing that `abort` would discard
        try:
            with contextlib.suppress(OSError, TimeoutError, h11.LocalProtocolError):
                await self._handle_requests(reader, writer)
        except asyncio.CancelledError:  # from this class; if it propagated, asyncio would log it
            pass
        finally:
            self._connection_tasks.discard(task)
            self._clients.pop(writer, None)
            writer.transport.abort()  # `close` would wait forever for a client that does not read

    def _evict_one(self) -> None:
        """Close the oldest connection of the largest group, so that a flood displaces only its own kind.

        Connections are grouped by the client's address, and by whether they wait for it or for this server.
        """
        groups = {each: (host, each in self._answering) for each, (host, _) in self._clients.items()}
        sizes = Counter(groups.values())
        _, task = self._clients.pop(max(groups, key=lambda each: sizes[groups[each]]))
        task.cancel()

    async def _handle_requests(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Handle the requests of one connection until it closes."""
        http = h11.Connection(h11.SERVER, max_incomplete_event_size=MAX_HEADER_BYTES)
        while True:
            try:
                async with asyncio.timeout(TIMEOUT_SECONDS):
                    request = await _read_request(http, reader, writer)
            except h11.RemoteProtocolError as error:
                text = f"{error}\n".encode()
                refusal = Response(error.error_status_hint, text, headers={"connection": "close"})
                await _send_response(http, writer, refusal)
                return
            if request is None:
                return
            self._clients[writer] = self._clients.pop(writer)
            request = replace(request, from_loopback=is_loopback(self._clients[writer][0]))
            self._answering.add(writer)
            try:
                response = await self.answer(request)
            except Exception:  # noqa: BLE001 - invariant 3
                _log.exception("a request for %s failed", request.path)
                response = Response(500, b"internal error; see the log\n")
            finally:
                self._answering.discard(writer)
            await _send_response(http, writer, response, with_body=request.method != "HEAD")
            if (http.our_state, http.their_state) != (h11.DONE, h11.DONE):
                return
            http.start_next_cycle()
            await asyncio.sleep(0)  # pipelined requests never wait, so they would hold up the event loop


async def _read_request(
    http: h11.Connection, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
) -> Request | None:
    """Read the next request, or return None if the client has closed the connection.

    Raises `h11.RemoteProtocolError`.
    """
    head: Request | None = None
    body = b""
    while True:
        event = http.next_event()
        if event is h11.NEED_DATA:
            if http.they_are_waiting_for_100_continue:
                writer.write(http.send(h11.InformationalResponse(status_code=100, headers=[])) or b"")
            http.receive_data(await reader.read(_READ_CHUNK_BYTES))
        elif isinstance(event, h11.Request):
            head = _request_without_body(event)
        elif isinstance(event, h11.Data):
            body += event.data
            if len(body) > MAX_BODY_BYTES:
                raise h11.RemoteProtocolError(
                    f"the request body is too large (maximum {MAX_BODY_BYTES} bytes)", error_status_hint=413
                )
        elif isinstance(event, h11.EndOfMessage) and head is not None:
            return replace(head, body=body)
        else:
            return None


def _request_without_body(head: h11.Request) -> Request:
    """Validate a head. Raises `h11.RemoteProtocolError`."""
    method = head.method.decode("ascii")
    pairs = list(head.headers)
    try:
        path, _, query, _, chunked, _ = read_head(
            method, head.target, head.http_version.decode("ascii"), pairs, max_headers=math.inf
        )
    except RefusedError as error:
        raise h11.RemoteProtocolError(error.message, error_status_hint=error.status) from None
    headers = {name.decode("latin-1"): value.decode("latin-1") for name, value in pairs}
    if chunked and "content-length" in headers:  # h11 accepts this, but a proxy may have used the length
        raise h11.RemoteProtocolError("the request has Content-Length and Transfer-Encoding: send one")
    return Request(method, path, query.decode("latin-1"), headers, body=b"")


async def _send_response(
    http: h11.Connection, writer: asyncio.StreamWriter, response: Response, *, with_body: bool = True
) -> None:
    """Send a response."""
    headers = {
        "content-type": response.content_type,
        "content-length": str(len(response.body)),
        "x-content-type-options": "nosniff",
        "cache-control": "no-store",
        **response.headers,
    }
    if response.status in (HTTPStatus.NO_CONTENT, HTTPStatus.NOT_MODIFIED):
        del headers["content-length"]
        with_body = False
    events: list[h11.Event] = [h11.Response(status_code=response.status, headers=list(headers.items()))]
    if with_body:
        events.append(h11.Data(data=response.body))
    events.append(h11.EndOfMessage())
    for event in events:
        writer.write(http.send(event) or b"")
    async with asyncio.timeout(TIMEOUT_SECONDS):
        await writer.drain()
