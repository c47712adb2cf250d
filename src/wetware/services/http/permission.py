"""The hosts and methods that an HTTP capability permits, and the secret headers that it adds."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from wetware.capnp.rpc.exceptions import FailedError
from wetware.errors import LimitError, LocalError, WetwareError
from wetware.services.outbound.core.destinations import NotPermittedError

if TYPE_CHECKING:
    from wetware.services.http.core.requests import Headers, Request, Secrets
    from wetware.services.outbound.scope import NetworkScope

__all__ = ["Permission", "http_status_for_error"]

_STATUS_BY_LIMIT: Final = {
    "granted": 403,
    "request-bytes": 413,
    "headers": 431,
    "requests": 503,
    "seconds": 504,
}


def http_status_for_error(error: WetwareError) -> int:
    """Return the HTTP status with which the proxy reports an error (RFC 9110, section 15).

    403 is used only for requests that the grant does not permit.
    """
    if isinstance(error, NotPermittedError | FailedError):  # FailedError means that the grant was revoked
        return 403
    if isinstance(error, LimitError):
        return _STATUS_BY_LIMIT.get(error.limit, 502)
    return 400 if isinstance(error, LocalError) else 502


@dataclass(frozen=True, slots=True)
class Permission:
    """The HTTP requests that a capability permits.

    Attributes:
        scope: the permitted hosts.
        methods: the permitted methods.
        secrets: the headers that are added for each host.
    """

    scope: NetworkScope
    methods: frozenset[str]
    secrets: Secrets

    def check(self, request: Request) -> Headers:
        """Return the secret headers for a request, or raise `NotPermittedError` if it is not allowed."""
        url = request.url
        if request.method not in self.methods:
            granted = ", ".join(sorted(self.methods)) or "none"
            raise NotPermittedError(f"the method {request.method[:40]!r} was not granted; granted: {granted}")
        return self.secrets.headers_for(url, self.scope.find_route(url.host, url.port))
