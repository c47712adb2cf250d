"""Sends the requests of an `Http` capability, and enforces the capability's limits."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.errors import LimitError
from wetware.services.http.connections import Pool
from wetware.services.http.exchange import Exchange, RequestLimits, body_too_large_error

if TYPE_CHECKING:
    import ssl

    from wetware.base.allowance import UsageLimiter
    from wetware.capnp.wire import message_reader
    from wetware.schema.tcp_capnp import ByteSource
    from wetware.services.http.core.requests import Request
    from wetware.services.http.permission import Permission
    from wetware.services.outbound.dialer import Dialer
    from wetware.services.outbound.scope import NetworkScope

__all__ = ["MAX_PENDING_REQUESTS", "Sender"]

MAX_PENDING_REQUESTS: Final = 1024
"""The maximum number of requests per grant that are in progress or queued."""


class Sender:
    """Sends the HTTP requests of one `Http` capability and its copies, over a shared connection pool.

    Args:
        scope: the grant's root scope, which determines connection routes.
        bounds: the limits of one request.
        connections: the maximum number of concurrent connections.
        dialer: opens the connections.
        tls: the context with the trusted certificate authorities; None for the system's.
        allowance: the remaining request quota.
    """

    __slots__ = ("_allowance", "_close_when_idle", "_exchanges", "_pool", "bounds")

    def __init__(
        self,
        scope: NetworkScope,
        bounds: RequestLimits,
        connections: int,
        dialer: Dialer,
        tls: ssl.SSLContext | None,
        allowance: UsageLimiter,
    ) -> None:
        self._allowance = allowance
        self._pool = Pool(dialer, scope.find_route, connections, tls)
        self._exchanges: set[Exchange] = set()
        self._close_when_idle = False
        self.bounds = bounds

    def start_request(
        self,
        permission: Permission,
        request: Request,
        redirects: int,
        *,
        seconds: float = 0.0,
        source: ByteSource | None = None,
        caller: message_reader.Sender | None = None,
    ) -> Exchange:
        """Send a request.

        Args:
            permission: the requests that the holder may send.
            request: the request.
            redirects: the maximum number of redirects to follow.
            seconds: the timeout, capped at the grant's; 0 means the grant's timeout.
            source: the source of the request's body, if it is streamed.
            caller: who is charged for its TLS handshakes, if that is known.

        Raises:
            NotPermittedError: the request is not permitted.
            LimitError: the request is too large, too many requests are in progress, or the request quota is
                used up.
        """
        bounds = self.bounds
        if len(request.body) > bounds.sent:
            raise body_too_large_error(len(request.body), bounds.sent)
        if len(self._exchanges) >= MAX_PENDING_REQUESTS:
            raise LimitError(
                f"too many requests in progress (maximum {MAX_PENDING_REQUESTS}): wait for some to finish",
                limit="requests",
                used=MAX_PENDING_REQUESTS,
                allowed=MAX_PENDING_REQUESTS,
            )
        permission.check(request)  # fail now, rather than after waiting for a connection
        self._allowance.consume()
        if 0 < seconds < bounds.seconds:
            bounds = RequestLimits(seconds, bounds.sent, bounds.received)

        def ended(exchange: Exchange) -> None:
            self._exchanges.discard(exchange)
            permission.scope.untrack_connection(exchange.cancel)
            if self._close_when_idle:
                self.close_when_idle()

        self._close_when_idle = False
        exchange = Exchange(
            self._pool, request, permission, self._allowance, redirects, bounds, source, caller, ended
        )
        self._exchanges.add(exchange)
        permission.scope.track_connection(exchange.cancel)
        return exchange

    def close_when_idle(self) -> None:
        """Close the connections as soon as no request is in progress."""
        self._close_when_idle = True
        if not self._exchanges:
            self._pool.close()
