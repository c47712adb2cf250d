"""A local TCP proxy to a web application, on whichever node currently runs it.

Invariants:

1. Bytes are forwarded unchanged, with backpressure in both directions.
2. If the application is lost before its response starts, the client gets a 502. The request is never retried,
   because it may have been processed. A response that has already started is aborted, so it cannot be
   mistaken for a complete one (test_request_gets_502_if_the_backend_is_lost_before_responding).
3. A connection waits up to `CONNECT_TIMEOUT_SECONDS` seconds for the application, and then gets a 503.

The named test is in `tests/pool/test_pool_relay.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import socket
import struct
from typing import TYPE_CHECKING, Any, Final, Protocol

from wetware.cluster.net.binding import bind_address, listening_hosts
from wetware.errors import BrokenError, WetwareError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from wetware.cluster.net.addresses import Address

__all__ = ["Relay", "SocketStream", "Stream", "start_servers"]

CHUNK_BYTES: Final = 64 << 10
CONNECT_TIMEOUT_SECONDS: Final = 30.0
MAX_CONNECTIONS: Final = 1000
"""The maximum number of open connections. Further ones get a 503."""
SWITCHING_PROTOCOLS_STATUS: Final = b" 101 "
"""The status after which a connection no longer carries HTTP (Switching Protocols)."""


class Stream(Protocol):
    """A connection to a web application."""

    async def read(self) -> bytes:
        """Return the next bytes, or b"" at EOF. Raises `WetwareError` if the application is lost."""

    async def write(self, content: bytes) -> None:
        """Send bytes. Raises `WetwareError` if the application is lost."""

    async def write_eof(self) -> None:
        """Send EOF."""

    def close(self) -> None:
        """Close the connection at once."""


async def start_servers(
    address: Address, accept: Callable[[asyncio.StreamReader, asyncio.StreamWriter], Awaitable[None]]
) -> list[asyncio.Server]:
    """Start a server for each socket of a local address. Raises `LocalError` if it cannot be used."""
    sockets = bind_address(address, await listening_hosts(address))
    with contextlib.ExitStack() as started:
        servers = [await asyncio.start_server(accept, sock=each, start_serving=False) for each in sockets]
        for server in servers:
            started.callback(server.close)
        for server in servers:
            await server.start_serving()  # can be cancelled
        started.pop_all()
    return servers


class SocketStream:
    """A connection that uses a local socket."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader, self._writer = reader, writer

    @classmethod
    async def open(cls, host: str, port: int) -> SocketStream:
        """Connect to a host and port. Raises `BrokenError` if the connection fails."""
        try:
            return cls(*await asyncio.open_connection(host, port))
        except OSError as error:
            raise _connection_lost_error(error) from None

    async def read(self) -> bytes:
        try:
            return await self._reader.read(CHUNK_BYTES)
        except OSError as error:
            raise _connection_lost_error(error) from None

    async def write(self, content: bytes) -> None:
        try:
            self._writer.write(content)
            await self._writer.drain()
        except OSError as error:
            raise _connection_lost_error(error) from None

    async def write_eof(self) -> None:
        with contextlib.suppress(OSError):
            self._writer.write_eof()

    def close(self) -> None:
        self._writer.close()

    def abort(self) -> None:
        """Reset the connection, so that the peer sees an error instead of a clean EOF."""
        sock = self._writer.get_extra_info("socket")
        if sock is not None and not self._writer.transport.is_closing():
            with contextlib.suppress(OSError):
                sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        self._writer.transport.abort()


class Relay:
    """Listens on an address and forwards connections.

    Args:
        connect: connects to the application, waiting until one is available.
        http: whether the traffic is plain HTTP, so that failures can be reported as HTTP responses.
    """

    def __init__(self, connect: Callable[[], Awaitable[Stream]], *, http: bool) -> None:
        self._connect = connect
        self._http = http
        self._servers: list[asyncio.Server] = []
        self._open: set[asyncio.Task[Any]] = set()

    async def listen(self, address: Address) -> int:
        """Start listening and return the port. Raises `LocalError` if the address cannot be used."""
        self._servers = await start_servers(address, self._accept)
        return int(self._servers[0].sockets[0].getsockname()[1])

    async def close(self) -> None:
        """Close all connections and stop listening."""
        for server in self._servers:
            server.close()
        for task in self._open:
            task.cancel()
        await asyncio.gather(*self._open, return_exceptions=True)

    async def _accept(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        task = asyncio.current_task()
        assert task is not None, "asyncio runs this as one"
        client = SocketStream(reader, writer)
        self._open.add(task)
        try:
            if len(self._open) > MAX_CONNECTIONS:
                await self._refuse_connection(client, 503, "too many connections are open")
                return
            try:
                async with asyncio.timeout(CONNECT_TIMEOUT_SECONDS):
                    program = await self._connect()
            except (TimeoutError, WetwareError) as error:
                await self._refuse_connection(
                    client, 503, f"no node is serving this application: {error}".rstrip(": ")
                )
                return
            try:
                await self._forward(client, program)
            finally:
                program.close()
        except WetwareError, asyncio.CancelledError:  # the client has gone, or the relay is closed
            client.abort()
        finally:
            client.close()
            self._open.discard(task)

    async def _forward(self, client: SocketStream, program: Stream) -> None:
        """Forward bytes both ways until the application closes the connection or either side is lost."""
        passing = _Forwarder(client, program)
        up, down = (
            asyncio.ensure_future(passing.client_to_app()),
            asyncio.ensure_future(passing.app_to_client()),
        )
        try:
            await asyncio.wait([up, down], return_when=asyncio.FIRST_COMPLETED)
            if up.done() and not down.done():
                up.result()  # raises if the client has disconnected
            await down
        except ProgramLostError as error:
            if not (self._http and passing.unanswered):
                raise
            why = f"the application was lost during this request, which may have been processed: {error}"
            await self._refuse_connection(client, 502, why)
        finally:
            up.cancel()
            down.cancel()
            await asyncio.gather(up, down, return_exceptions=True)

    async def _refuse_connection(self, client: SocketStream, status: int, why: str) -> None:
        if self._http:
            text = f"{why}\n".encode()
            phrase = {502: "Bad Gateway", 503: "Service Unavailable"}[status]
            head = (
                f"HTTP/1.1 {status} {phrase}\r\ncontent-type: text/plain; charset=utf-8\r\n"
                f"content-length: {len(text)}\r\nconnection: close\r\n\r\n"
            )
            await client.write(head.encode() + text)
            await client.write_eof()


class ProgramLostError(BrokenError):
    """The application or its node was lost."""


class _Forwarder:
    """Forwards the data of one connection in both directions.

    Attributes:
        unanswered: whether a request is waiting for the first byte of its response.
    """

    def __init__(self, client: SocketStream, program: Stream) -> None:
        self._client, self._program = client, program
        self._switched = False  # whether the connection has switched protocols
        self.unanswered = False

    async def client_to_app(self) -> None:
        """Forward data from the client to the application."""
        while content := await self._client.read():
            self.unanswered = not self._switched
            with contextlib.suppress(WetwareError):  # `app_to_client` notices it, too
                await self._program.write(content)
        with contextlib.suppress(WetwareError):
            await self._program.write_eof()

    async def app_to_client(self) -> None:
        """Forward data from the application to the client."""
        while True:
            try:
                content = await self._program.read()
            except WetwareError as error:
                raise ProgramLostError(str(error)) from None
            if not content:
                await self._client.write_eof()
                return
            self._switched |= self.unanswered and SWITCHING_PROTOCOLS_STATUS in content[:16]
            self.unanswered = False
            await self._client.write(content)


def _connection_lost_error(error: OSError) -> BrokenError:
    return BrokenError(f"the connection was lost: {error.strerror or error}")
