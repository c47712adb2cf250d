"""The sender of a grant's requests, within the grant's limits."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.errors import LimitError
from wetware.services.http.connections import Pool
from wetware.services.http.exchange import Bounds, Exchange, too_large

if TYPE_CHECKING:
    import ssl

    from wetware.base.allowance import Allowance
    from wetware.schema.tcp_capnp import ByteSource
    from wetware.services.http.core.requests import Request
    from wetware.services.http.permission import Permission
    from wetware.services.outbound.dialer import Dialer
    from wetware.services.outbound.scope import Scope

__all__ = ["WAITING", "Sender"]

WAITING: Final = 1024
"""The most requests of a grant that are under way or waiting."""


class Sender:
    """The connections and exchanges of a grant, for all its holders.

    Args:
        scope: the grant's own scope, which gives the routes of connections.
        bounds: the limits of one request.
        connections: the most connections at one time.
        dialer: opens the connections.
        tls: the context with the trusted certificate authorities; None for those of this system.
        allowance: the requests that may be sent.
    """

    __slots__ = ("_allowance", "_exchanges", "_pool", "_resting", "bounds")

    def __init__(
        self,
        scope: Scope,
        bounds: Bounds,
        connections: int,
        dialer: Dialer,
        tls: ssl.SSLContext | None,
        allowance: Allowance,
    ) -> None:
        self._allowance = allowance
        self._pool = Pool(dialer, scope.find, connections, tls)
        self._exchanges: set[Exchange] = set()
        self._resting = False
        self.bounds = bounds

    def begin(
        self,
        permission: Permission,
        request: Request,
        redirects: int,
        *,
        seconds: float = 0.0,
        source: ByteSource | None = None,
    ) -> Exchange:
        """Send a request.

        Args:
            permission: the requests that the holder may send.
            request: the request.
            redirects: the most redirects that are followed.
            seconds: the longest that the request may take; 0, or more than is granted, is the granted time.
            source: the source of the request's body, where the body is streamed.

        Raises:
            NotPermittedError: the request is not permitted.
            LimitError: the request is too large, too many requests are under way, or all that were granted
                are used up.
        """
        bounds = self.bounds
        if len(request.body) > bounds.sent:
            raise too_large(len(request.body), bounds.sent)
        if len(self._exchanges) >= WAITING:
            raise LimitError(
                f"too many requests in progress (maximum {WAITING}): wait for some to finish",
                limit="requests",
                used=WAITING,
                allowed=WAITING,
            )
        permission.check(request)  # a refused request does not wait for a connection
        self._allowance.take()
        if 0 < seconds < bounds.seconds:
            bounds = Bounds(seconds, bounds.sent, bounds.received)

        def ended(exchange: Exchange) -> None:
            self._exchanges.discard(exchange)
            permission.scope.closed(exchange.cancel)
            if self._resting:
                self.rest()

        self._resting = False
        exchange = Exchange(self._pool, request, permission.check, redirects, bounds, source, ended)
        self._exchanges.add(exchange)
        permission.scope.opened(exchange.cancel)
        return exchange

    def rest(self) -> None:
        """Close the connections, as soon as no request is under way."""
        self._resting = True
        if not self._exchanges:
            self._pool.close()
