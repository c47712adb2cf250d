"""Accepts connections: the pre-TLS handshake first, then TLS.

Invariants:

1. An unauthenticated peer costs a socket and a small object, for `HELLO_TIMEOUT_SECONDS` at most. Beyond
   `max_unauthenticated` such peers, the oldest is closed, since a legitimate peer sends its hello within
   milliseconds (test_unauthenticated_connections_cannot_lock_out_a_member).
2. Nothing but 24 random bytes is sent before a valid hello arrives
   (test_an_unauthenticated_peer_learns_nothing).
3. At most `max_handshakes` TLS handshakes run concurrently; further ones wait.

The named tests are in `tests/cluster/test_listener.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import secrets
from typing import TYPE_CHECKING, Final, cast

from wetware.cluster.core.handshake import (
    CHALLENGE_BYTES,
    HELLO_BYTES,
    HandshakeError,
    PeerIdentity,
    open_hello,
    seal_reply,
)
from wetware.cluster.keys.cluster_key import NONCE_BYTES
from wetware.cluster.net.local_socket import is_unix_transport, listen_locally, peer_is_same_user
from wetware.cluster.net.secure_connection import TlsConnection, start_tls
from wetware.errors import BrokenError, WetwareError

if TYPE_CHECKING:
    import socket
    from collections.abc import Callable

    from wetware.cluster.keys.cluster_key import KeyRing
    from wetware.cluster.keys.identity import PeerId
    from wetware.cluster.net.tls import Tls

__all__ = ["HELLO_TIMEOUT_SECONDS", "Listener"]

HELLO_TIMEOUT_SECONDS: Final = 5.0
"""The time in seconds that a peer has to send its hello."""

_ACCEPTS_PER_ITERATION: Final = 16
"""The maximum number of connections accepted per event loop iteration."""
_BACKLOG: Final = 512

log: Final = logging.getLogger("wetware.cluster")


class Listener:
    """The sockets on which a node accepts cluster connections.

    Args:
        tls: the TLS contexts of this node's key.
        instance: the random id of this run of the node.
        ring: the cluster keys that are accepted.
        ns: the namespace.
        admit: called with each connection that has passed both handshakes.
        max_unauthenticated: the maximum number of connections that have not sent a hello.
        max_handshakes: the maximum number of concurrent TLS handshakes.

    Attributes:
        refused: the number of connections that were closed without being authenticated.
        redeem: takes over a connection if the challenge in its hello is a relay ticket, and returns True.
    """

    def __init__(
        self,
        tls: Tls,
        instance: int,
        ring: KeyRing,
        ns: str,
        admit: Callable[[TlsConnection], None],
        *,
        max_unauthenticated: int = 256,
        max_handshakes: int = 16,
    ) -> None:
        self.tls = tls
        self.me = PeerIdentity(tls.me, instance)
        self.ring = ring
        self.ns = ns
        self.refused = 0
        self.max_unauthenticated = max_unauthenticated
        self.redeem: Callable[[PeerId, bytes, asyncio.Transport], bool] = lambda *_: False
        self._admit = admit
        self._handshakes = asyncio.Semaphore(max_handshakes)
        self._unauthenticated: dict[_UnauthenticatedPeer, None] = {}  # the oldest first
        self._tasks: set[asyncio.Task[None]] = set()
        self._servers: list[asyncio.Server] = []

    async def open(self, sock: socket.socket) -> None:
        """Start accepting connections on an additional bound socket."""
        # asyncio calls `accept` up to `backlog` times per iteration, even if it keeps failing for lack of
        # descriptors. So pass asyncio a small backlog, and set the real one on the socket.
        loop = asyncio.get_running_loop()
        server = await loop.create_server(
            lambda: _UnauthenticatedPeer(self, self._admit), sock=sock, backlog=_ACCEPTS_PER_ITERATION
        )
        sock.listen(_BACKLOG)
        self._servers.append(server)
        local = listen_locally(sock)
        if local is not None:
            server = await loop.create_unix_server(
                lambda: _UnauthenticatedPeer(self, self._admit), sock=local, backlog=_ACCEPTS_PER_ITERATION
            )
            local.listen(_BACKLOG)
            self._servers.append(server)

    async def adopt(self, sock: socket.socket, admit: Callable[[TlsConnection], object]) -> None:
        """Authenticate the peer of an outgoing socket as if it had connected, and then call `admit`."""
        if not any(server.is_serving() for server in self._servers):
            sock.close()
            raise BrokenError("the node is stopping")
        await asyncio.get_running_loop().connect_accepted_socket(
            lambda: _UnauthenticatedPeer(self, admit), sock
        )

    def track_connection(self, connection: _UnauthenticatedPeer) -> None:
        """Register a new connection, closing the oldest unauthenticated one if there are too many."""
        self._unauthenticated[connection] = None
        if len(self._unauthenticated) > self.max_unauthenticated:
            next(iter(self._unauthenticated)).refuse()

    def untrack_connection(self, connection: _UnauthenticatedPeer) -> None:
        """Stop tracking an unauthenticated connection that has sent its hello message or has closed."""
        self._unauthenticated.pop(connection, None)

    def hello_received(self, connection: _UnauthenticatedPeer, transport: asyncio.Transport) -> None:
        """Verify a peer's complete hello message, send the reply, and start the TLS handshake."""
        hello = bytes(connection.hello)
        try:
            peer, challenge = open_hello(self.ring, self.ns, connection.challenge, hello)
        except HandshakeError:
            connection.refuse()
            return
        if self.redeem(peer.peer, challenge, transport):
            return
        if len(self._tasks) >= self.max_unauthenticated:
            connection.refuse()
            return
        nonce = secrets.token_bytes(NONCE_BYTES)
        transport.write(
            seal_reply(
                self.ring.with_only_the_key_that_sealed(hello), self.ns, challenge, self.me, peer.peer, nonce
            )
        )
        task = asyncio.get_running_loop().create_task(
            self._secure_and_admit(transport, peer, challenge, connection.admit)
        )
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        # A task that is cancelled before its first step runs none of its handlers.
        task.add_done_callback(lambda done: transport.abort() if done.cancelled() else None)

    async def _secure_and_admit(
        self,
        transport: asyncio.Transport,
        peer: PeerIdentity,
        name: bytes,
        admit: Callable[[TlsConnection], object],
    ) -> None:
        try:
            async with self._handshakes:
                secured = await start_tls(transport, self.tls, peer, name, server=True)
            transport = secured.transport  # it has taken over the socket, which would otherwise stay open
            admit(secured)
        except WetwareError as error:
            log.debug("rejected connection from %s: %s", peer.peer, error)
            transport.abort()
        except BaseException:
            transport.abort()
            raise

    async def stop_accepting(self) -> None:
        """Accept no more connections."""
        # asyncio sets up an accepted socket over two iterations, and leaks it if its server closes meanwhile.
        if isinstance(loop := asyncio.get_running_loop(), asyncio.BaseEventLoop):
            for server in self._servers:
                for sock in server.sockets:
                    loop.remove_reader(sock.fileno())
        try:
            await asyncio.sleep(0)
            await asyncio.sleep(0)
        finally:
            for server in self._servers:
                server.close()

    async def close(self) -> None:
        """Stop accepting connections, and close the connections that are still in their handshake."""
        await self.stop_accepting()
        for connection in list(self._unauthenticated):
            connection.refuse()
        for task in list(self._tasks):
            task.cancel()
        if self._tasks:
            with contextlib.suppress(asyncio.CancelledError):
                await asyncio.wait(set(self._tasks))


class _UnauthenticatedPeer(asyncio.BufferedProtocol):
    """A connection that has not sent its hello yet.

    It reads only the hello, and leaves later bytes for TLS.
    """

    def __init__(self, listener: Listener, admit: Callable[[TlsConnection], object]) -> None:
        self.admit = admit
        self._listener = listener
        self._transport: asyncio.Transport | None = None
        self._timer: asyncio.TimerHandle | None = None
        self.challenge = secrets.token_bytes(CHALLENGE_BYTES)
        self.hello = bytearray(HELLO_BYTES)
        self._filled = 0

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Send the challenge to a peer that has connected."""
        transport = cast("asyncio.Transport", transport)  # uvloop's transports do not subclass it
        self._transport = transport
        if is_unix_transport(transport) and not peer_is_same_user(transport.get_extra_info("socket")):
            transport.abort()
            return
        self._timer = asyncio.get_running_loop().call_later(HELLO_TIMEOUT_SECONDS, self.refuse)
        transport.write(self.challenge)
        self._listener.track_connection(self)

    def get_buffer(self, sizehint: int) -> memoryview:  # noqa: ARG002 - the signature is asyncio's
        """Return the unfilled part of the hello buffer.

        A larger buffer would consume bytes that belong to TLS.
        """
        return memoryview(self.hello)[self._filled :]

    def buffer_updated(self, nbytes: int) -> None:
        """Called by asyncio when part of the hello has been received."""
        self._filled += nbytes
        transport = self._transport
        if self._filled < HELLO_BYTES or transport is None:
            return
        transport.pause_reading()  # the following bytes are for TLS
        self._stop_tracking()
        self._listener.hello_received(self, transport)

    def refuse(self) -> None:
        """Close the connection without an answer."""
        self._stop_tracking()
        self._listener.refused += 1
        if self._transport is not None:
            self._transport.abort()

    def _stop_tracking(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
        self._listener.untrack_connection(self)

    def connection_lost(self, exc: Exception | None) -> None:  # noqa: ARG002 - the signature is asyncio's
        """Called by asyncio when the connection has ended, on either side."""
        self._stop_tracking()
        self._transport = None
