"""RPC endpoints ("vats") and their connections: the public interface of the RPC layer.

    async with Vat(Echo()) as vat:  # offers an object to every peer
        await vat.listen_unix("/run/echo.sock")
        ...
    async with Vat() as vat:
        connection = await vat.connect_unix("/run/echo.sock")
        echo = connection.bootstrap(EchoClient)
        print((await echo.ping(n=41)).n)

Invariants:

1. A vat owns its connections and listeners, and closes them on exit, gracefully and in bounded time.
2. Connections are symmetrical: either end can offer a bootstrap capability, regardless of which one dialled.
3. A vat without a bootstrap capability answers `Bootstrap` with an exception.
4. Listeners accept at most `max_connections` at a time, and close further ones immediately.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable
from typing import TYPE_CHECKING, Any, Final, Self, TypeVar, cast

from wetware.capnp.client import Client, hook_of
from wetware.capnp.hooks import Hook, ServerBase
from wetware.capnp.rpc.core.capability import Cap
from wetware.capnp.rpc.core.trace import describe
from wetware.capnp.rpc.memory import MemoryLink, Pipe
from wetware.capnp.rpc.runner import Runner, server_of
from wetware.capnp.rpc.socket_transport import SocketTransport
from wetware.capnp.rpc.transport import Link, Options, StreamLink
from wetware.errors import BrokenError, ClosedError, LocalError

if TYPE_CHECKING:
    import socket
    import ssl
    from types import TracebackType

    from wetware.capnp.rpc.stream_protocol import StreamProtocol

__all__ = ["Connection", "Listener", "Offer", "Vat", "local"]

C = TypeVar("C", bound=Client)

HANDOFF_LINGER_SECONDS: Final = 3.0
"""How long a graceful close waits for recipients to accept the capabilities that this side has passed on."""

Capability = Client | ServerBase | Hook
Offer = Capability | None | Callable[["Connection"], "Capability | None"]
"""A vat's bootstrap capability, or a function that chooses one for each connection."""


def local(client: Client) -> Any:
    """Return the server object behind a client if it is in this process; otherwise None."""
    return server_of(hook_of(client))


def method_name(interface_id: int, method_id: int) -> str:
    """Return a method's name if its generated module has been imported; otherwise its ids."""
    pending: list[type[ServerBase]] = [ServerBase]
    while pending:
        kind = pending.pop()
        found = kind.METHODS.get((interface_id, method_id))
        if found is not None:
            return found[0]
        pending += kind.__subclasses__()
    return f"{interface_id:#x}.{method_id}"


class Connection:
    """An RPC connection to a peer.

    Attributes:
        link: its transport, for use by tools.
        vat: the vat that owns it.
    """

    def __init__(self, vat: Vat, offer: Offer, make: Callable[[Callable[[], Cap | None]], Link]) -> None:
        self.vat = vat
        self._offer = offer
        self.link = make(self._bootstrap_capability)

    def _bootstrap_capability(self) -> Cap | None:
        offer = self._offer
        if callable(offer) and not isinstance(offer, Client | ServerBase | Hook):
            offer = offer(self)
        hook = hook_of(offer)
        return hook.resolved() if isinstance(hook, Cap) else None

    def bootstrap(self, kind: type[C] = Client) -> C:  # type: ignore[assignment]  # without `kind`, C is Client
        """Return the peer's bootstrap capability. It is usable immediately; errors surface in its calls."""
        return kind(self.link.peer.connection.bootstrap())

    def trace(self, say: Callable[[str], None] | None) -> None:
        """Call the callback `say` with one line of text per message, using the names in the loaded schemas.

        Pass None to stop tracing.

        A trace shows targets, methods and sizes, but never payloads.
        """
        peer = self.link.peer
        if say is None:
            peer.encoder.trace = peer.on_message = None
            return
        peer.encoder.trace = lambda message: say(f"sent {describe(message, method_name)}")
        peer.on_message = lambda message: say(f"got {describe(message, method_name)}")

    @property
    def is_closed(self) -> bool:
        """Whether the connection has ended."""
        return self.link.peer.connection.error is not None

    @property
    def is_idle(self) -> bool:
        """Whether no capabilities or calls are outstanding in either direction."""
        return self.link.peer.connection.idle

    @property
    def seconds_since_last_received(self) -> float:
        """The seconds since the peer last sent anything; 0 if this connection does not track that."""
        return float(getattr(self.link, "silent", 0.0))

    @property
    def is_outage_tolerated(self) -> bool:
        """Whether the peer is silent, but a capability such as a lease needs the connection to stay open."""
        return bool(getattr(self.link, "is_outage_tolerated", False))

    async def closed(self) -> None:
        """Wait until either side has ended the connection."""
        await asyncio.shield(self.link.closed)

    def extra(self, name: str) -> Any:
        """Return transport information, like asyncio's `get_extra_info`: `peername`, `socket` and so on."""
        transport = getattr(self.link, "_transport", None)
        return transport.get_extra_info(name) if transport is not None else None

    async def close(self) -> None:
        """Close gracefully: wait briefly for open handoffs, then send all pending output."""
        self.link.runner.agenda.run()
        self.link.peer.connection.flow.send_unawaited()
        handoff = self.link.peer.connection.handoff
        if handoff is not None and handoff.has_outgoing_handoffs:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(HANDOFF_LINGER_SECONDS):
                    # Check again after each wake-up: a promise that has resolved starts its handoff next.
                    while handoff.has_outgoing_handoffs:
                        drained = asyncio.Event()
                        handoff.on_drained.append(drained.set)
                        await drained.wait()
        await cast("Any", self.link).close()

    def kill(self, why: str = "this side has cut the connection") -> None:
        """End the connection now; nothing more is sent."""
        cast("Any", self.link).kill(why)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        await self.close()


class Listener:
    """A listening socket."""

    def __init__(self, vat: Vat, server: asyncio.Server) -> None:
        self._vat = vat
        self._server = server

    @property
    def sockets(self) -> tuple[Any, ...]:
        """The listening sockets."""
        return tuple(self._server.sockets)

    @property
    def port(self) -> int:
        """The port of the first socket."""
        return int(self._server.sockets[0].getsockname()[1])

    async def close(self) -> None:
        """Stop listening. Existing connections stay open."""
        self._server.close()


class Vat:
    """An RPC endpoint: a set of connections that share one bootstrap capability.

    Args:
        offer: the bootstrap capability for peers.
        options: the options of its connections.
        max_connections: the number of connections beyond which listeners reject new ones.
    """

    def __init__(
        self, offer: Offer = None, *, options: Options | None = None, max_connections: int = 10_000
    ) -> None:
        self.offer = offer
        self.options = options or Options()
        self.max_connections = max_connections
        self.connections: set[Connection] = set()
        self._listeners: set[Listener] = set()
        self._closed = False

    # --- connections

    def _add(self, connection: Connection) -> Connection:
        self.connections.add(connection)
        connection.link.closed.add_done_callback(lambda _: self.connections.discard(connection))
        return connection

    def _create_pending_connection(self, runner: Runner, *, incoming: bool) -> Connection:
        """Create a connection whose transport is not open yet. Its link will be the transport's protocol."""

        def made(link: StreamLink) -> None:
            if incoming and (self._closed or len(self.connections) >= self.max_connections):
                link.kill("there are too many connections")
                return
            self._add(connection)

        connection = Connection(
            self, self.offer, lambda offered: StreamLink(runner, offered, self.options, made)
        )
        return connection

    async def connect_with_opener(self, opening: Callable[[Callable[[], StreamProtocol]], Any]) -> Connection:
        """Connect over a custom transport.

        Args:
            opening: opens the transport, given a protocol factory, like `loop.create_connection`.
        """
        if self._closed:
            raise ClosedError("the vat is closed")
        runner = Runner.current()
        made: list[Connection] = []  # one per address of the host that is tried

        def protocol() -> StreamProtocol:
            made.append(self._create_pending_connection(runner, incoming=False))
            return cast("StreamLink", made[-1].link).protocol

        try:
            _transport, connected = await opening(protocol)
        except OSError as error:
            raise BrokenError(f"cannot connect: {error}") from error
        for connection in made:
            if connection.link is connected.link and connection in self.connections:
                return connection
        raise BrokenError("the connection closed immediately after it was established")

    def connect_transport(
        self, transport: asyncio.Transport | SocketTransport, received: bytes = b""
    ) -> Connection:
        """Use a connected transport, such as one on which TLS has been negotiated.

        Args:
            transport: the connected transport. Its asyncio protocol is replaced by the protocol of the new
                connection.
            received: the bytes that were already read from it.

        Raises:
            BrokenError: the transport is already closed.
        """
        if self._closed:
            raise ClosedError("the vat is closed")
        if transport.is_closing():
            raise BrokenError("the connection closed immediately after it was established")
        runner = Runner.current()
        connection = Connection(self, self.offer, lambda offered: StreamLink(runner, offered, self.options))
        link = cast("StreamLink", connection.link)
        self._add(connection)
        transport.set_protocol(link.protocol)
        link.connection_made(transport)
        if received:
            link.receive(received)
        return connection

    async def connect_tcp(
        self, host: str, port: int, *, tls: ssl.SSLContext | None = None, server_hostname: str | None = None
    ) -> Connection:
        """Connect to `host` and `port`, with TLS if `tls` is given."""
        loop = asyncio.get_running_loop()
        return await self.connect_with_opener(
            lambda make: loop.create_connection(make, host, port, ssl=tls, server_hostname=server_hostname)
        )

    async def connect_unix(self, path: str, *, tls: ssl.SSLContext | None = None) -> Connection:
        """Connect to the Unix socket at `path`."""
        loop = asyncio.get_running_loop()
        return await self.connect_with_opener(lambda make: loop.create_unix_connection(make, path, ssl=tls))

    async def connect_socket(self, sock: socket.socket) -> Connection:
        """Use a connected socket, such as one of a socket pair."""
        return self.connect_transport(SocketTransport(sock))

    def connect_memory(self, other: Vat) -> tuple[Connection, Connection]:
        """Connect to another vat on the same loop; return this vat's end and the other's."""
        runner = Runner.current()
        mine = Connection(self, self.offer, lambda offered: MemoryLink(runner, offered, self.options))
        theirs = Connection(other, other.offer, lambda offered: MemoryLink(runner, offered, other.options))
        cast("MemoryLink", mine.link).join(cast("MemoryLink", theirs.link))
        return self._add(mine), other._add(theirs)

    def over(
        self, make: Callable[[Runner, Callable[[], Cap | None], Options], Link], *, offer: Offer = None
    ) -> Connection:
        """Create a connection over a custom link. `offer` overrides the vat's bootstrap capability."""
        runner = Runner.current()
        chosen = self.offer if offer is None else offer
        return self._add(Connection(self, chosen, lambda offered: make(runner, offered, self.options)))

    def pipe(
        self,
        put: Callable[[bytes | bytearray], bool],
        changed: Callable[[], None],
        *,
        offer: Offer = None,
    ) -> tuple[Connection, Pipe]:
        """Create a connection without a transport: the caller moves the bytes to and from the peer.

        See `Pipe` for `put` and `changed`.

        `offer` overrides the vat's bootstrap capability.
        """
        connection = self.over(
            lambda runner, offered, options: Pipe(runner, offered, options, put, changed), offer=offer
        )
        return connection, cast("Pipe", connection.link)

    # --- listeners

    async def _start_listener(self, opening: Callable[[Callable[[], StreamProtocol]], Any]) -> Listener:
        if self._closed:
            raise ClosedError("the vat is closed")
        runner = Runner.current()
        try:
            server = await opening(
                lambda: (
                    cast("StreamLink", self._create_pending_connection(runner, incoming=True).link).protocol
                )
            )
        except OSError as error:
            raise LocalError(f"cannot listen: {error}") from error
        listener = Listener(self, server)
        self._listeners.add(listener)
        return listener

    async def listen_tcp(
        self, host: str = "127.0.0.1", port: int = 0, *, tls: ssl.SSLContext | None = None
    ) -> Listener:
        """Listen on TCP; port 0 chooses a free one."""
        loop = asyncio.get_running_loop()
        handshake = 10.0 if tls is not None else None
        return await self._start_listener(
            lambda make: loop.create_server(make, host, port, ssl=tls, ssl_handshake_timeout=handshake)
        )

    async def listen_unix(self, path: str, *, tls: ssl.SSLContext | None = None) -> Listener:
        """Listen on a Unix socket, which is created at `path`."""
        loop = asyncio.get_running_loop()
        handshake = 10.0 if tls is not None else None
        return await self._start_listener(
            lambda make: loop.create_unix_server(make, path, ssl=tls, ssl_handshake_timeout=handshake)
        )

    # --- closing

    async def close(self) -> None:
        """Close all listeners and connections."""
        self._closed = True
        for listener in list(self._listeners):
            await listener.close()
        self._listeners.clear()
        connections = list(self.connections)
        if connections:
            await asyncio.gather(*(connection.close() for connection in connections))

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        await self.close()
