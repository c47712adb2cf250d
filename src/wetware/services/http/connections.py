"""The HTTP connection pool of one grant.

Invariants:

1. Every connection is opened by the dialer, using the grant's route for the host and port.
2. Proxy environment variables are ignored: a proxy would connect to addresses that were not checked.
3. The number of connections is limited, and further requests wait in order. An idle connection is closed when
   another host needs its slot.
4. The system's certificates are loaded on first use of TLS, in a thread, because that would block the event
   loop for 30 ms (test_certificates_load_lazily_off_the_loop_thread). So are a server's (`tls_client.py`).
"""

from __future__ import annotations

import asyncio
import ssl
from functools import partial
from typing import TYPE_CHECKING, Final

from wetware.errors import BrokenError
from wetware.services.http.connection import Connection
from wetware.services.http.tls_client import start_tls
from wetware.services.outbound.trusted_roots import load_node_roots

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.capnp.wire.message_reader import Sender
    from wetware.services.http.core.urls import Url
    from wetware.services.outbound.core.destinations import Route
    from wetware.services.outbound.dialer import Dialer

__all__ = ["Pool"]

IDLE_SECONDS: Final = 15.0
_UNKNOWN_AUTHORITY_CODES: Final = range(18, 22)
"""OpenSSL's codes for a self-signed certificate or an unknown issuer."""


def _default_tls_context() -> ssl.SSLContext:
    """Return a TLS context that trusts the system's certificate authorities, or certifi's if it has none."""
    context = ssl.create_default_context()
    load_node_roots(context)
    return context


class Pool:
    """A pool of keep-alive connections.

    Args:
        dialer: opens the connections.
        find: returns the route to a host and port, or raises an error.
        max_connections: the maximum number of concurrent connections; further requests wait.
        tls: the context with the trusted certificate authorities; by default the system's.
    """

    __slots__ = ("_dialer", "_find_route", "_idle", "_max_connections", "_open_count", "_slots", "_tls")

    def __init__(
        self,
        dialer: Dialer,
        find: Callable[[str, int], Route],
        max_connections: int,
        tls: ssl.SSLContext | None,
    ) -> None:
        self._dialer = dialer
        self._find_route = find
        self._max_connections = max_connections
        self._slots = asyncio.Semaphore(
            max_connections
        )  # held by each request that uses or opens a connection
        self._tls = tls
        self._open_count = 0  # includes connections that are still being opened
        # values are origins; least recently used first
        self._idle: dict[Connection, tuple[str, str, int]] = {}

    async def acquire(self, url: Url, *, fresh: bool = False, caller: Sender | None = None) -> Connection:
        """Acquire a connection for one request. Release it with `release`.

        Args:
            url: the URL of the request.
            fresh: whether to open a new connection even if an idle one exists.
            caller: who is charged for a TLS handshake, if that is known.

        Raises:
            NotPermittedError: the host has no permitted address.
            RemoteError: the host does not exist.
            BrokenError: the host does not respond, or has no trusted certificate.
        """
        await self._slots.acquire()
        try:
            idle = None if fresh else self._take_idle_connection(url.origin)
            return idle or await self._open_connection(url, caller)
        except BaseException:
            self._slots.release()
            raise

    def release(self, connection: Connection, url: Url) -> None:
        """Return a connection to the pool, or close it if it cannot be reused."""
        if connection.is_reusable:
            connection.idle_since = asyncio.get_running_loop().time()
            self._idle[connection] = url.origin
        else:
            self._close(connection)
        self._slots.release()

    def _take_idle_connection(self, origin: tuple[str, str, int]) -> Connection | None:
        """Take the most recently used idle connection to an origin; None if there is none."""
        too_old = asyncio.get_running_loop().time() - IDLE_SECONDS
        while self._idle and (oldest := next(iter(self._idle))).idle_since < too_old:
            self._drop(oldest)
        for connection in [one for one, its in self._idle.items() if its == origin][::-1]:
            if connection.is_open:
                del self._idle[connection]
                return connection
            self._drop(connection)
        return None

    async def _open_connection(self, url: Url, caller: Sender | None) -> Connection:
        if self._open_count >= self._max_connections:
            # An idle connection must exist: this request holds a slot, so fewer than the maximum are in use.
            self._drop(next(iter(self._idle)))
        self._open_count += 1
        try:
            return await self._connect(url, caller)
        except BaseException:
            self._open_count -= 1
            raise

    async def _connect(self, url: Url, caller: Sender | None) -> Connection:
        opened = await self._dialer.open(self._find_route(url.host, url.port))
        connection = Connection(url.authority)
        connect = partial(asyncio.get_running_loop().create_connection, sock=opened)
        try:
            if url.scheme == "http":
                await connect(lambda: connection)
            else:
                context = await self._tls_context()
                raw, _ = await connect(asyncio.Protocol)
                await start_tls(raw, context, url.host, connection, caller)
        except (OSError, ssl.SSLError) as error:
            opened.close()
            why = getattr(error, "verify_message", "") or getattr(error, "reason", "") or error.strerror
            why = why or str(error) or "the server closed the connection"
            if getattr(error, "verify_code", 0) in _UNKNOWN_AUTHORITY_CODES:
                why += "; to trust a private CA, set SSL_CERT_FILE on the node, or pass Http(tls=...)"
            code = (
                "untrusted-certificate" if isinstance(error, ssl.SSLCertVerificationError) else "tls-failed"
            )
            raise BrokenError(f"TLS handshake with {url.host} failed: {why}").with_code(code) from None
        except BaseException:
            opened.close()
            raise
        return connection

    async def _tls_context(self) -> ssl.SSLContext:
        if self._tls is None:
            self._tls = await asyncio.to_thread(_default_tls_context)
        self._tls.set_alpn_protocols(["http/1.1"])
        return self._tls

    def _drop(self, connection: Connection) -> None:
        del self._idle[connection]
        self._close(connection)

    def _close(self, connection: Connection) -> None:
        self._open_count -= 1
        connection.abort()

    def close(self) -> None:
        """Close the idle connections."""
        for connection in list(self._idle):
            self._drop(connection)
