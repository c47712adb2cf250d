"""The capability to send HTTP requests to granted hosts (`http.capnp`).

    http = Http("example.org", "*.site.test=127.0.0.1:8080", methods=["GET"])
    await node.spawn("crawler.wasm", capabilities={"http": http})

Invariants:

1. A grant lists the allowed hosts and methods, and limits sizes and durations
   (test_ungranted_host_or_method_is_refused).
2. At most `sender.MAX_PENDING_REQUESTS` requests of a grant are in progress or queued
   (test_number_of_concurrent_requests_is_limited).
3. Releasing a capability, or a response body, cancels the associated requests.

The named tests are in `tests/services/test_http.py`.
"""

from __future__ import annotations

import asyncio
import math
from itertools import islice
from typing import TYPE_CHECKING, Any, Final

from wetware.base.allowance import UsageLimiter
from wetware.cluster.net.addresses import is_loopback
from wetware.errors import LimitError, LocalError, WetwareError
from wetware.schema.http_capnp import LoopbackGrants_Server, Requester_Server
from wetware.services.http.core.requests import (
    MAX_HEADERS,
    METHODS,
    Request,
    Secrets,
    check_header_sizes,
    checked_methods,
)
from wetware.services.http.core.urls import DEFAULT_PORTS, parse_url
from wetware.services.http.core.values import as_bytes, as_text, header_fields
from wetware.services.http.permission import Permission, http_status_for_error
from wetware.services.outbound.byte_source import SourceServer
from wetware.services.outbound.core.destinations import AllowList, Destination
from wetware.services.outbound.dialer import Dialer
from wetware.services.outbound.scope import HELD_BYTES_QUOTA, NetworkScope, Revoker

if TYPE_CHECKING:
    import ssl
    from collections.abc import Callable, Iterable, Mapping, Sequence

    from wetware.process.description import ProcessGrant
    from wetware.schema.http_capnp import (
        LoopbackGrants_GrantsLoopbackResults_Fields,
        Requester_Header,
        Requester_Request,
    )
    from wetware.services.http.core.requests import Headers
    from wetware.services.http.exchange import ResponseHeaders
    from wetware.services.http.sender import Sender

__all__ = ["Http", "RequesterServer"]

MAX_WHOLE_BODY_BYTES: Final = 32 << 20
"""The maximum body size that `get` and `post` return, regardless of the grant's limit."""
MAX_INLINE_BODY_BYTES: Final = 1 << 20
"""The maximum number of already received body bytes that are returned together with the headers."""
DEFAULT_MAX_REDIRECTS: Final = 10
MAX_REDIRECTS: Final = 20
MAX_LISTED_METHODS: Final = 64


class RequesterServer(Requester_Server, LoopbackGrants_Server):
    """An HTTP capability given to one program or session, limited to the requests that a grant permits.

    Args:
        sender: returns the grant's sender.
        permission: the requests that the holder may send.
    """

    __slots__ = ("_permission", "_sender")

    METHODS = {**Requester_Server.METHODS, **LoopbackGrants_Server.METHODS}  # noqa: RUF012 - never changed

    def __init__(self, sender: Callable[[], Sender], permission: Permission) -> None:
        self._sender = sender
        self._permission = permission

    @property
    def scope(self) -> NetworkScope:
        """The destinations and the quota of this capability."""
        return self._permission.scope

    def _describe_grant(self) -> tuple[ProcessGrant, object]:
        """See `DescribedGrant` in `host/process_grants.py`."""
        return self.scope.describe("http", ", ".join(sorted(self._permission.methods))), None

    def revoke(self, why: str = "the capability was revoked") -> None:
        """Revoke this capability and all capabilities narrowed from it, and cancel their pending requests."""
        self._permission.scope.revoke(why)

    async def get(self, *, url: str, context: Any) -> Any:
        return await self._fetch_whole_response(Request("GET", parse_url(url)), context)

    async def post(self, *, url: str, headers: Sequence[Requester_Header], body: Any, context: Any) -> Any:
        return await self._fetch_whole_response(
            Request("POST", parse_url(url), _header_pairs(headers), bytes(body)), context
        )

    async def _fetch_whole_response(self, request: Request, context: object) -> Any:
        exchange = self._sender().start_request(
            self._permission, request, DEFAULT_MAX_REDIRECTS, caller=getattr(context, "sender", None)
        )
        quota = self._permission.scope.quota
        pieces: list[bytes] = []
        size = 0
        try:
            head = await exchange.wait_for_headers()
            while piece := await exchange.body.get(MAX_INLINE_BODY_BYTES):
                quota.acquire(HELD_BYTES_QUOTA, len(piece))
                pieces.append(piece)
                size += len(piece)
                if size > MAX_WHOLE_BODY_BYTES:
                    raise LimitError(
                        f"the response is larger than the {MAX_WHOLE_BODY_BYTES} bytes that can be returned "
                        "at once: use "
                        "`request` to stream it",
                        limit="response-bytes",
                        allowed=MAX_WHOLE_BODY_BYTES,
                    )
            return {"response": {**_response_fields(head), "body": b"".join(pieces)}}
        finally:
            exchange.cancel()
            pieces.clear()  # an error's traceback would keep them
            quota.add(HELD_BYTES_QUOTA, -size)

    async def request(self, *, request: Requester_Request, context: Any) -> Any:
        try:
            return await self._request(request, context)
        except WetwareError as error:
            if not request.reports:
                raise
            return {"response": {"status": http_status_for_error(error), "error": str(error)}}

    async def _request(self, request: Requester_Request, context: object) -> Any:
        source = request.source or None
        if source is not None and request.body:
            raise LocalError("a request can have `body` or `source`, but not both")
        if not 0 <= request.seconds < math.inf:
            raise LocalError(f"invalid request timeout {request.seconds}: use 0 or more seconds")
        asked = Request(
            request.method,
            parse_url(request.url),
            _header_pairs(request.headers),
            bytes(request.body),
            streamed=source is not None,
        )
        exchange = self._sender().start_request(
            self._permission,
            asked,
            min(request.redirects, MAX_REDIRECTS),
            seconds=request.seconds,
            source=source,
            caller=getattr(context, "sender", None),
        )
        head = await exchange.wait_for_headers()
        body = exchange.body
        response = {**_response_fields(head), "body": body.take(MAX_INLINE_BODY_BYTES)}
        if len(body) or not body.is_complete:
            response["rest"] = SourceServer(body, exchange.cancel)
        return {"response": response}

    async def narrowed(self, *, hosts: Sequence[str], methods: Sequence[str], context: Any) -> Any:
        current = self._permission
        if len(methods) > MAX_LISTED_METHODS:
            raise LocalError(f"the list of {len(methods)} methods is too long: name each method once")
        scope = current.scope.narrowed(hosts, DEFAULT_PORTS.values())
        permits = current.methods & checked_methods(methods) if methods else current.methods
        narrowed = RequesterServer(self._sender, Permission(scope, permits, current.secrets))
        return {"requester": narrowed, "revoker": Revoker(scope)}

    async def grants_loopback(
        self, *, host: str, port: int, context: object
    ) -> LoopbackGrants_GrantsLoopbackResults_Fields:
        try:
            route = self.scope.find_route(host, port)
        except WetwareError:
            return {"granted": False}

        def has_secrets(scheme: str) -> bool:
            name = f"[{route.host}]" if ":" in route.host else route.host
            try:
                url = parse_url(f"{scheme}://{name}:{port}")
                return bool(self._permission.secrets.headers_for(url, route))
            except WetwareError:  # they must not be sent unencrypted
                return False

        return {
            "granted": is_loopback(route.host),
            "https_secrets": has_secrets("https"),
            "http_secrets": has_secrets("http"),
        }


class Http(RequesterServer):
    """A capability to send HTTP requests to a list of hosts.

    Args:
        *hosts: the allowed hosts, each as `HOST[:PORT][=ADDRESS[:PORT]]`. HOST is a name, `*.NAME` for its
            subdomains, `*` for every public host, or an IP address. The default ports are 80 and 443. See
            `docs/guides/http.md`.
        methods: the allowed HTTP methods.
        request_bytes: the maximum size of a request body.
        response_bytes: the maximum size of a response body, after decompression.
        seconds: the timeout for a request, up to the last byte of its response.
        connections: the maximum number of concurrent connections of each event loop; further requests wait.
        requests: the maximum total number of requests by all holders of this grant or a narrowed one;
            unlimited by default. Each redirect that is followed counts as a request.
        secrets: headers to add to requests, hidden from programs, as a mapping from host (as above) to header
            names and values. They are only sent over HTTPS, or to an address given in `hosts`.
        dialer: opens the connections.
        tls: the TLS context with the trusted certificate authorities; by default the system's.

    Raises:
        LocalError: an argument is invalid.
    """

    __slots__ = ("_making", "_senders", "granted")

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
        self.granted = granted = AllowList(
            tuple(Destination.parse(host, DEFAULT_PORTS.values()) for host in hosts)
        )
        added = Secrets(secrets or {})
        added.check_hosts_granted(granted)
        allowance = UsageLimiter(requests, "requests")
        scope = NetworkScope(granted)
        self._senders: dict[asyncio.AbstractEventLoop, Sender] = {}  # a connection belongs to its loop

        def make() -> Sender:
            from wetware.services.http.exchange import RequestLimits
            from wetware.services.http.sender import Sender

            if (loop := asyncio.get_running_loop()) not in self._senders:
                for closed in [each for each in list(self._senders) if each.is_closed()]:
                    self._senders.pop(closed, None)
                bounds = RequestLimits(seconds, request_bytes, response_bytes)
                self._senders[loop] = Sender(scope, bounds, connections, dialer or Dialer(), tls, allowance)
            return self._senders[loop]

        super().__init__(make, Permission(scope, checked_methods(methods), added))

    def lent(self) -> RequesterServer:
        """Return a copy of this capability for another program, which can be revoked separately."""
        return _RevocableRequester(self)

    def released(self) -> None:
        """Close the connections once they are idle, because the last reference to this capability is gone."""
        if (loop := asyncio._get_running_loop()) in self._senders:  # noqa: SLF001 - documented
            self._senders[loop].close_when_idle()


class _RevocableRequester(RequesterServer):
    """A copy of an `Http` capability that can be revoked without affecting other copies."""

    __slots__ = ("_parent_grant",)

    def __init__(self, lender: Http) -> None:
        current = lender._permission  # noqa: SLF001 - of this file
        permission = Permission(current.scope.lent(), current.methods, current.secrets)
        super().__init__(lender._sender, permission)  # noqa: SLF001
        self._parent_grant = lender

    def add(self, secrets: Mapping[str, Mapping[str, str]]) -> None:
        """Add secret headers to this copy of the capability only. Raises `LocalError` if they are invalid."""
        current = self._permission
        added = Secrets(secrets, current.secrets)
        added.check_hosts_granted(self._parent_grant.granted)
        self._permission = Permission(current.scope, current.methods, added)

    def released(self) -> None:
        """Close the shared idle connections when this copy is released. Other copies reconnect as needed."""
        self._parent_grant.released()


def _header_pairs(headers: Sequence[Requester_Header]) -> Headers:
    pairs = tuple(
        (header.key, as_text(bytes(header.raw)) if header.raw else header.value)
        for header in islice(headers, MAX_HEADERS + 1)  # a message can list millions
    )
    check_header_sizes(pairs)
    return pairs


def _response_fields(head: ResponseHeaders) -> dict[str, Any]:
    return {
        "status": head.status,
        "headers": [header_fields(key, as_bytes(value)) for key, value in head.headers],
        "url": head.url,
    }
