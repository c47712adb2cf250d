"""Builds outgoing request headers, and the requests that follow redirects.

Invariants:

1. Programs cannot set connection-level headers, so `Host` always matches the URL
   (test_host_and_hop_by_hop_headers_from_the_caller_are_not_sent).
2. A redirect creates a new request, which is checked again. Credentials and cookies are removed if it goes to
   another origin (test_redirect_status_determines_method_and_body,
   test_cross_origin_redirect_drops_credentials).
3. A secret header replaces the program's header of the same name, and is only sent over TLS or to an address
   given in the grant (test_secrets_are_sent_only_to_their_origin).

The named tests are in `tests/services/test_http_rules.py`. Redirects follow RFC 9110, section 15.4.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from typing import Final

from wetware.errors import LimitError, LocalError
from wetware.services.http.core.urls import DEFAULT_PORTS, Url, resolve_location
from wetware.services.http.core.values import as_bytes
from wetware.services.outbound.core.destinations import AllowList, Destination, NotPermittedError, Route

__all__ = [
    "IDEMPOTENT_METHODS",
    "MAX_HEADERS",
    "METHODS",
    "Headers",
    "Request",
    "Secrets",
    "body_length",
    "check_header_sizes",
    "checked_methods",
    "outgoing_headers",
    "redirect_request",
    "request_head",
]

Headers = tuple[tuple[str, str], ...]

METHODS: Final = frozenset({"GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"})
IDEMPOTENT_METHODS: Final = METHODS - {"POST", "PATCH"}
"""The idempotent methods, which can be retried after a lost connection (RFC 9110, section 9.2.2)."""
MAX_HEADERS: Final = 128
MAX_HEADER_BYTES: Final = 64 << 10

_DEFAULT_PORTS: Final = frozenset(DEFAULT_PORTS.values())
_CONNECTION_HEADERS: Final = frozenset(
    {
        *("connection", "expect", "host", "http2-settings", "keep-alive", "proxy-authorization"),
        *("proxy-connection", "te", "trailer", "transfer-encoding", "upgrade"),
    }
)
_METHODS_WITH_BODY: Final = ("POST", "PUT", "PATCH")
_BODY_HEADERS: Final = frozenset({"content-encoding", "content-language", "content-length", "content-type"})
_CREDENTIAL_HEADERS: Final = frozenset({"authorization", "cookie", "cookie2"})
_LINE_BREAK_PATTERN: Final = re.compile(r"[\r\n\0\v\f]")
_TOKEN_PATTERN: Final = re.compile(r"[!#$%&'*+.^_`|~0-9A-Za-z-]+")
_REDIRECT_STATUSES: Final = frozenset({301, 302, 303, 307, 308})


@dataclass(frozen=True, slots=True)
class Request:
    """An HTTP request made by a program.

    Attributes:
        method: the method, in upper case.
        url: the URL.
        headers: the program's headers.
        body: the body; empty for a streamed one.
        streamed: whether the body is streamed from the program, and so cannot be replayed.
    """

    method: str
    url: Url
    headers: Headers = ()
    body: bytes = b""
    streamed: bool = False


def checked_methods(methods: Iterable[str]) -> frozenset[str]:
    """Return the methods in upper case. Raises `LocalError` for a method that cannot be granted."""
    asked = frozenset(method.upper() for method in methods)
    if unknown := sorted(asked - METHODS):
        raise LocalError(
            f"cannot grant the HTTP method {unknown[0][:40]!r}: use one of {', '.join(sorted(METHODS))}"
        )
    return asked


class Secrets:
    """The secret headers that a grant adds to requests, by host.

    Args:
        by_host: header names and values, keyed by allow-list entry. An entry without a port applies to port
            443, and also to port 80 if the grant gives an explicit address.
        first: existing secret headers of the same grant, which take precedence.

    Raises:
        LocalError: a header is invalid.
    """

    __slots__ = ("_entries", "_first")

    def __init__(self, by_host: Mapping[str, Mapping[str, str]], first: Secrets | None = None) -> None:
        self._first = first
        self._entries = [
            (Destination.parse(host, DEFAULT_PORTS.values()), tuple(headers.items()))
            for host, headers in by_host.items()
        ]
        for _, headers in self._entries:
            _check_headers(headers)

    def headers_for(self, url: Url, route: Route) -> Headers:
        """Return the secret headers for a URL.

        Raises `NotPermittedError` if they would be sent unencrypted.
        """
        readable = url.scheme != "https" and not route.addresses
        headers = tuple(
            pair
            for entry, headers in self._entries
            if entry.covers(url.host, url.port) and not (readable and entry.ports == _DEFAULT_PORTS)
            for pair in headers
        )
        if headers and readable:
            raise NotPermittedError(
                f"requests to {url.authority} carry a secret header, so they must use https"
            )
        if self._first is None:
            return headers
        first = self._first.headers_for(url, route)
        taken = {name.lower() for name, _ in first}
        return (*first, *(pair for pair in headers if pair[0].lower() not in taken))

    def check_hosts_granted(self, granted: AllowList) -> None:
        """Raise `LocalError` if a header is configured for a host that is not granted."""
        for entry, _ in self._entries:
            if not any(entry.overlaps(other) for other in granted.entries):
                hosts = ", ".join(map(str, granted.entries)) or "nothing"
                raise LocalError(
                    f"a secret header is configured for {entry}, but that host is not among the granted "
                    f"hosts: {hosts}"
                )

    def __repr__(self) -> str:
        return f"<secret headers for {len(self._entries)} hosts>"


def outgoing_headers(request: Request, secret: Headers) -> tuple[Headers, bool]:
    """Return the headers to send, and whether to decompress the response for the program.

    Raises:
        LocalError: a header is invalid.
        LimitError: there are too many headers.
    """
    _check_headers(request.headers)
    replaced = _CONNECTION_HEADERS | {name.lower() for name, _ in secret}
    own = [(name, value) for name, value in request.headers if name.lower() not in replaced]
    names = {name.lower() for name, _ in own}
    if not request.streamed:
        own = [(name, value) for name, value in own if name.lower() != "content-length"]
        if request.body or request.method in _METHODS_WITH_BODY:
            own.append(("Content-Length", str(len(request.body))))
    elif "content-length" not in names:
        own.append(("Transfer-Encoding", "chunked"))
    if "user-agent" not in names:
        own.append(("User-Agent", "wetware"))
    unpacks = "accept-encoding" not in names and "range" not in names
    if unpacks:
        own.append(("Accept-Encoding", "gzip"))
    return (("Host", request.url.authority), *own, *secret), unpacks


def request_head(request: Request, headers: Headers) -> bytes:
    """Serialize the request line and headers."""
    if request.streamed and request.method not in _METHODS_WITH_BODY:  # as for an empty inline body
        headers = tuple(pair for pair in headers if (pair[0].lower(), pair[1]) != ("content-length", "0"))
    lines = "".join([f"{name}: {value}\r\n" for name, value in headers])
    return as_bytes(f"{request.method} {request.url.target} HTTP/1.1\r\n{lines}\r\n")


def body_length(headers: Headers) -> int | None:
    """Return the Content-Length in the headers, or None if there is none.

    Raises:
        LocalError: the length is not a number, or there are several.
    """
    values = [value.strip() for name, value in headers if name.lower() == "content-length"]
    if not values:
        return None
    if len(values) > 1 or not re.fullmatch(r"[0-9]{1,18}", values[0]):
        raise LocalError(f"invalid Content-Length {', '.join(values)[:60]!r}")
    return int(values[0])


def check_header_sizes(headers: Headers) -> None:
    """Raise `LimitError` if there are too many headers, or if they are too large."""
    if len(headers) > MAX_HEADERS or sum(len(n) + len(v) for n, v in headers) > MAX_HEADER_BYTES:
        raise LimitError(
            f"too many or too large request headers (maximum {MAX_HEADERS} headers, {MAX_HEADER_BYTES} "
            "bytes in total)",
            limit="headers",
        )


def _check_headers(headers: Headers) -> None:
    check_header_sizes(headers)
    for name, value in headers:
        if not _TOKEN_PATTERN.fullmatch(name):
            raise LocalError(f"invalid header name {name[:60]!r}")
        if _LINE_BREAK_PATTERN.search(value):
            raise LocalError(f"the value of the header {name[:60]} contains a line break")


def redirect_request(request: Request, status: int, location: str | None) -> Request | None:
    """Return the request that follows a redirect, or None if the response should go to the program.

    Raises:
        LocalError: the redirect target is not an HTTP or HTTPS URL.
    """
    if status not in _REDIRECT_STATUSES or not location:
        return None
    url = resolve_location(request.url, location)
    method, headers, body = request.method, request.headers, request.body
    becomes_get = method == "POST" if status in (301, 302) else status == 303 and method != "HEAD"
    if becomes_get:
        method, body = "GET", b""
        headers = tuple(pair for pair in headers if pair[0].lower() not in _BODY_HEADERS)
    elif request.streamed:
        return None  # a streamed body cannot be sent again
    if url.origin != request.url.origin:
        headers = tuple(pair for pair in headers if pair[0].lower() not in _CREDENTIAL_HEADERS)
    return replace(request, method=method, url=url, headers=headers, body=body, streamed=False)
