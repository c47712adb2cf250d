"""HTTP requests to granted hosts, as a capability: `http.capnp`.

    http = Http("example.org", "*.site.test=127.0.0.1:8080", methods=["GET"])
    await node.spawn("crawler.wasm", capabilities={"http": http})

Rules that hold here:

1. A grant names its hosts and methods, and bounds sizes and times (test_only_what_was_granted).
2. At most `sender.WAITING` requests of a grant are under way or waiting (test_requests_are_bounded).
3. Releasing a capability, or an answer's body, cancels the requests behind it.

The named tests are in `tests/services/test_http.py`.
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Any, Final

from wetware.base.allowance import Allowance
from wetware.errors import LimitError, LocalError, WetwareError
from wetware.schema.http_capnp import Requester_Server
from wetware.services.http.core.requests import METHODS, Request, Secrets, checked_methods
from wetware.services.http.core.urls import PORTS, parse_url
from wetware.services.http.core.values import as_bytes, as_text, header_fields
from wetware.services.http.permission import Permission, status_of
from wetware.services.outbound.byte_source import SourceServer
from wetware.services.outbound.core.destinations import AllowList, Destination
from wetware.services.outbound.dialer import Dialer
from wetware.services.outbound.scope import Revoker, Scope

if TYPE_CHECKING:
    import ssl
    from collections.abc import Callable, Iterable, Mapping, Sequence

    from wetware.schema.http_capnp import Requester_Header, Requester_Request
    from wetware.services.http.core.requests import Headers
    from wetware.services.http.exchange import Head
    from wetware.services.http.sender import Sender

__all__ = ["Http", "RequesterServer"]

WHOLE: Final = 32 << 20
"""The most bytes of a body that `get` and `post` return in one piece, whatever was granted."""
AT_ONCE: Final = 1 << 20
"""The most bytes of the body that come with the head, if they are there already."""
REDIRECTS: Final = 10
MOST_REDIRECTS: Final = 20


class RequesterServer(Requester_Server):
    """The HTTP capability of one holder of a grant.

    Args:
        sender: returns the grant's sender.
        permission: the requests that the holder may send.
    """

    __slots__ = ("_permission", "_sender")

    def __init__(self, sender: Callable[[], Sender], permission: Permission) -> None:
        self._sender = sender
        self._permission = permission

    def revoke(self, why: str = "the capability was revoked") -> None:
        """Refuse further calls, and cancel requests under way; also for capabilities narrowed from this."""
        self._permission.scope.revoke(why)

    async def get(self, *, url: str, context: Any) -> Any:
        return await self._whole(Request("GET", parse_url(url)))

    async def post(self, *, url: str, headers: Sequence[Requester_Header], body: Any, context: Any) -> Any:
        return await self._whole(Request("POST", parse_url(url), _pairs(headers), bytes(body)))

    async def _whole(self, request: Request) -> Any:
        exchange = self._sender().begin(self._permission, request, REDIRECTS)
        try:
            head = await exchange.head()
            pieces, size = [], 0
            while piece := await exchange.body.get(AT_ONCE):
                pieces.append(piece)
                size += len(piece)
                if size > WHOLE:
                    raise LimitError(
                        f"the response is larger than the {WHOLE} bytes that can be returned at once: use "
                        "`request` to stream it",
                        limit="response-bytes",
                        allowed=WHOLE,
                    )
        finally:
            exchange.cancel()
        return {"response": {**_fields(head), "body": b"".join(pieces)}}

    async def request(self, *, request: Requester_Request, context: Any) -> Any:
        try:
            return await self._request(request)
        except WetwareError as error:
            if not request.reports:
                raise
            return {"response": {"status": status_of(error), "error": str(error)}}

    async def _request(self, request: Requester_Request) -> Any:
        source = request.source or None
        if source is not None and request.body:
            raise LocalError("a request can have `body` or `source`, but not both")
        if not 0 <= request.seconds < math.inf:
            raise LocalError(f"invalid request timeout {request.seconds}: use 0 or more seconds")
        asked = Request(
            request.method,
            parse_url(request.url),
            _pairs(request.headers),
            bytes(request.body),
            streamed=source is not None,
        )
        exchange = self._sender().begin(
            self._permission,
            asked,
            min(request.redirects, MOST_REDIRECTS),
            seconds=request.seconds,
            source=source,
        )
        head = await exchange.head()
        body = exchange.body
        response = {**_fields(head), "body": body.take(AT_ONCE)}
        if len(body) or not body.is_complete:
            response["rest"] = SourceServer(body, exchange.cancel)
        return {"response": response}

    async def narrowed(self, *, hosts: Sequence[str], methods: Sequence[str], context: Any) -> Any:
        had = self._permission
        scope = had.scope.narrowed(hosts, PORTS.values())
        permits = had.methods & checked_methods(methods) if methods else had.methods
        lesser = RequesterServer(self._sender, Permission(scope, permits, had.secrets))
        return {"requester": lesser, "revoker": Revoker(scope)}


class Http(RequesterServer):
    """A grant of HTTP requests to some hosts.

    Args:
        *hosts: the permitted hosts, `HOST[:PORT][=ADDRESS[:PORT]]` each: a name, `*.NAME` for the names below
            it, `*` for every public host, or an address. Without a port, 80 and 443 are meant. See
            `docs/http.md`.
        methods: the permitted methods.
        request_bytes: the most bytes of a request's body.
        response_bytes: the most bytes of an answer's body, unpacked.
        seconds: the longest that a request may take, to the last byte of its answer.
        connections: the most connections at one time; more requests wait.
        requests: the most requests, of all programs together that hold the grant or a part of it; by default
            there is no limit. A redirect that is followed belongs to its request.
        secrets: headers that are added, and that no program sees: for each host (as above), names and values.
            They leave by `https:` alone, or to an address that is named here.
        dialer: opens the connections.
        tls: the context with the trusted certificate authorities; by default those of this system.

    Raises:
        LocalError: an argument is invalid.
    """

    __slots__ = ("_made", "_making", "granted")

    def __init__(
        self,
        *hosts: str,
        methods: Iterable[str] = METHODS,
        request_bytes: int = 16 << 20,
        response_bytes: int = 64 << 20,
        seconds: float = 60.0,
        connections: int = 16,
        requests: int | None = None,
        secrets: Mapping[str, Mapping[str, str]] | None = None,
        dialer: Dialer | None = None,
        tls: ssl.SSLContext | None = None,
    ) -> None:
        if min(request_bytes, response_bytes) < 0 or connections < 1 or not 0 < seconds < math.inf:
            raise LocalError(
                "invalid HTTP limits: sizes must be 0 or more, and seconds and connections must be positive"
            )
        self.granted = granted = AllowList(tuple(Destination.parse(host, PORTS.values()) for host in hosts))
        added = Secrets(secrets or {})
        added.check(granted)
        allowance = Allowance(requests, "requests")
        scope = Scope(granted)
        self._made: Sender | None = None

        def make() -> Sender:
            from wetware.services.http.exchange import Bounds
            from wetware.services.http.sender import Sender

            if self._made is None:
                bounds = Bounds(seconds, request_bytes, response_bytes)
                self._made = Sender(scope, bounds, connections, dialer or Dialer(), tls, allowance)
            return self._made

        super().__init__(make, Permission(scope, checked_methods(methods), added))

    def lent(self) -> RequesterServer:
        """The same capability for another holder, which can be revoked by itself."""
        return _Lent(self)

    def released(self) -> None:
        """Close the connections once they are idle: the capability has no holder now."""
        if self._made is not None:
            self._made.rest()


class _Lent(RequesterServer):
    """The capability of one of several holders of a grant."""

    __slots__ = ("_lender",)

    def __init__(self, lender: Http) -> None:
        had = lender._permission  # noqa: SLF001 - of this file
        super().__init__(lender._sender, Permission(had.scope.narrowed(()), had.methods, had.secrets))  # noqa: SLF001
        self._lender = lender

    def add(self, secrets: Mapping[str, Mapping[str, str]]) -> None:
        """Send further secret headers, for this holder alone. Raises `LocalError` as `Http` does."""
        had = self._permission
        added = Secrets(secrets, had.secrets)
        added.check(self._lender.granted)
        self._permission = Permission(had.scope, had.methods, added)

    def released(self) -> None:
        """Close the grant's idle connections: this holder has gone. Other holders open them anew."""
        self._lender.released()


def _pairs(headers: Sequence[Requester_Header]) -> Headers:
    return tuple(
        (header.key, as_text(bytes(header.raw)) if header.raw else header.value) for header in headers
    )


def _fields(head: Head) -> dict[str, Any]:
    return {
        "status": head.status,
        "headers": [header_fields(key, as_bytes(value)) for key, value in head.headers],
        "url": head.url,
    }
