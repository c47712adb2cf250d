"""The pool of a grant's connections to web servers.

Rules that hold here:

1. Every connection is opened by the dialer, along the route that the grant has for its host and port.
2. No proxy of the environment is used: it would connect where nothing was checked.
3. A grant limits its connections: further requests wait, in their order. An idle connection is closed when
   another host needs its place.
4. The system's certificates are read when TLS is first spoken, and in a thread: that takes 30 ms, in which
   the node would serve nobody (test: `test_certificates_are_read_for_tls_alone`).
"""

from __future__ import annotations

import asyncio
import ssl
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Final

from wetware.errors import BrokenError
from wetware.services.http.connection import Connection

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.services.http.core.urls import Url
    from wetware.services.outbound.core.destinations import Route
    from wetware.services.outbound.dialer import Dialer

__all__ = ["Pool"]

IDLE_SECONDS: Final = 15.0


def _trusted() -> ssl.SSLContext:
    """A TLS context with this system's certificate authorities; on a system without any, with certifi's."""
    context = ssl.create_default_context()
    paths = ssl.get_default_verify_paths()
    if not context.get_ca_certs() and not (paths.capath and any(Path(paths.capath).iterdir())):
        import certifi

        context.load_verify_locations(certifi.where())
    return context


class Pool:
    """The open connections, for use by several requests one after the other.

    Args:
        dialer: opens the connections.
        find: returns the route to a host and port, or raises an error.
        most: the most connections at one time; more requests wait.
        tls: the context with the trusted certificate authorities; by default those of this system.
    """

    __slots__ = ("_dialer", "_find", "_idle", "_most", "_open", "_slots", "_tls")

    def __init__(
        self, dialer: Dialer, find: Callable[[str, int], Route], most: int, tls: ssl.SSLContext | None
    ) -> None:
        self._dialer = dialer
        self._find = find
        self._most = most
        self._slots = asyncio.Semaphore(most)  # one for each request that has a connection, or opens one
        self._tls = tls
        self._open = 0  # connections, and those that are being opened
        self._idle: dict[Connection, tuple[str, str, int]] = {}  # with their origins, longest unused first

    async def take(self, url: Url, *, fresh: bool = False) -> Connection:
        """Take a connection for one request, to be given back afterwards.

        Args:
            url: the URL of the request.
            fresh: whether the connection has to be new.

        Raises:
            NotPermittedError: the host has no permitted address.
            RemoteError: the host does not exist.
            BrokenError: the host does not answer, or has no trusted certificate.
        """
        await self._slots.acquire()
        try:
            return (None if fresh else self._resting(url.origin)) or await self._opened(url)
        except BaseException:
            self._slots.release()
            raise

    def give_back(self, connection: Connection, url: Url) -> None:
        """Give a connection back after its request; one that cannot serve another request is closed."""
        if connection.is_reusable:
            connection.idle_since = asyncio.get_running_loop().time()
            self._idle[connection] = url.origin
        else:
            self._close(connection)
        self._slots.release()

    def _resting(self, origin: tuple[str, str, int]) -> Connection | None:
        """The idle connection to an origin that was used last; None where there is none."""
        too_old = asyncio.get_running_loop().time() - IDLE_SECONDS
        while self._idle and (oldest := next(iter(self._idle))).idle_since < too_old:
            self._drop(oldest)
        for connection in [one for one, its in self._idle.items() if its == origin][::-1]:
            if connection.is_open:
                del self._idle[connection]
                return connection
            self._drop(connection)
        return None

    async def _opened(self, url: Url) -> Connection:
        if self._open >= self._most:
            # an idle one exists: of `_most` slots this request holds one, so fewer connections are in use
            self._drop(next(iter(self._idle)))
        self._open += 1
        try:
            return await self._connect(url)
        except BaseException:
            self._open -= 1
            raise

    async def _connect(self, url: Url) -> Connection:
        opened = await self._dialer.open(self._find(url.host, url.port))
        connection = Connection(url.authority)
        connect = partial(asyncio.get_running_loop().create_connection, lambda: connection, sock=opened)
        try:
            if url.scheme == "http":
                await connect()
            else:
                await connect(ssl=await self._trust(), server_hostname=url.host)
        except (OSError, ssl.SSLError) as error:
            opened.close()
            why = getattr(error, "verify_message", "") or getattr(error, "reason", "") or error.strerror
            why = why or str(error) or "the server closed the connection"
            raise BrokenError(f"TLS handshake with {url.host} failed: {why}") from None
        except BaseException:
            opened.close()
            raise
        return connection

    async def _trust(self) -> ssl.SSLContext:
        if self._tls is None:
            self._tls = await asyncio.to_thread(_trusted)
        self._tls.set_alpn_protocols(["http/1.1"])
        return self._tls

    def _drop(self, connection: Connection) -> None:
        del self._idle[connection]
        self._close(connection)

    def _close(self, connection: Connection) -> None:
        self._open -= 1
        connection.cut()

    def close(self) -> None:
        """Close the idle connections."""
        for connection in list(self._idle):
            self._drop(connection)
