"""Parses and validates a request line and headers for web applications, the gateway and `admin/`.

Invariants:

1. A request has exactly one Host header. If its target is an absolute URL, that URL's host takes precedence
   (RFC 9112, 3.2).
2. The length of a body is unambiguous: `chunked` is the only transfer coding (RFC 9112, 6).
3. A program gets headers as they were sent, with surrounding whitespace stripped; only the host may be
   replaced, by rule 1, and `ROUTE_HEADER` is removed.
4. A request with `ROUTE_HEADER` reaches only the service that it names. A load balancer's route can outlive
   its replica for any time, and any account's program may listen on that address next.

Source: RFC 9110 and 9112. The tests are in `tests/serving/test_request_heads.py`.
"""

from __future__ import annotations

import re
from functools import lru_cache
from typing import Final
from urllib.parse import unquote

__all__ = [
    "MAX_HEADER_BYTES",
    "MAX_HEADER_COUNT",
    "ROUTE_CHECK_PATH",
    "ROUTE_CHECK_STATUS",
    "ROUTE_HEADER",
    "RefusedError",
    "check_size",
    "headers_too_long_error",
    "read_head",
]

MAX_HEADER_BYTES: Final = 64 * 1024
"""The maximum size of a request line and headers."""
MAX_HEADER_COUNT: Final = 128
ROUTE_HEADER: Final = b"wetware-route"
"""Names the service for which a load balancer has meant a request. It is not a secret, and grants nothing."""
ROUTE_CHECK_PATH: Final = b"/.well-known/wetware-route"
"""With `ROUTE_HEADER`, asks whether the service still has this address. The node itself responds."""
ROUTE_CHECK_STATUS: Final = 202
"""Confirms the route. Some other server at the address might respond to any path with 200."""

_MAX_CACHED_HOST_BYTES: Final = 300
_HOST_PATTERN: Final = re.compile(
    rb"(?:\[[0-9A-Fa-fv:.]+(?:%[\w.-]+)?\]|[\w.~!$&'()*+,;=%-]*)(?::[0-9]*)?", re.ASCII
)
_ABSOLUTE_URL_PATTERN: Final = re.compile(rb"[A-Za-z][A-Za-z0-9+.-]*://([^/?]+)(.*)", re.DOTALL)
_FRAGMENT_MARK: Final = ord("#")
"""A number, because `in` finds one in bytes much faster than it finds other bytes."""
_INSPECTED_HEADERS: Final = frozenset(
    {b"host", b"content-length", b"transfer-encoding", b"expect", ROUTE_HEADER}
)


class RefusedError(Exception):
    """A refused request, with the status and message of its response."""

    def __init__(self, status: int, message: str) -> None:
        super().__init__(status, message)
        self.status = status
        self.message = message


ParsedRequest = tuple[str, bytes, bytes, int, bool, bool]
"""The parsed request line and headers.

The items are: the decoded path, the raw path, the query string, the declared body length (0 if absent),
whether the body is chunked, and whether the client waits for `100 Continue` before it sends the body.
"""


def read_head(
    method: str,
    url: bytes,
    version: str,
    headers: list[tuple[bytes, bytes]],
    route: bytes | None = None,
    max_headers: float = MAX_HEADER_COUNT,
) -> ParsedRequest:
    """Parse the head of a request.

    Args:
        method: the method, in upper case.
        url: the target, as it was sent.
        version: the version of HTTP, such as `1.1`.
        headers: the lower-case header names and their values; an absolute target replaces the Host header.
        route: the value of `ROUTE_HEADER` that this site accepts; None if it is not a service's replica.
        max_headers: the maximum number of headers.

    Raises:
        RefusedError: the head is not valid HTTP, has too many headers, is meant for another site, or only
            checks the route.
    """
    if version not in ("1.1", "1.0"):
        raise RefusedError(505, "unsupported HTTP version: use HTTP/1.1")
    if method == "CONNECT":
        raise RefusedError(501, "CONNECT is not supported: this server is not a proxy")
    hosts = length = 0
    chunked = expects = is_routed = False
    for name, value in headers:
        if name in _INSPECTED_HEADERS:
            if name == b"host":
                hosts += 1
                if not _is_host(value):
                    raise RefusedError(400, "invalid Host header")
            elif name == b"content-length":
                length = int(value.lstrip(b"0") or b"0")  # `int` refuses thousands of digits
            elif name == b"expect":
                expects = value.lower() == b"100-continue" and version != "1.0"
            elif name == ROUTE_HEADER:
                if value != route:
                    raise RefusedError(421, "the service no longer has this address: try again")
                is_routed = True
            elif value.lower() != b"chunked":
                raise RefusedError(501, "unsupported Transfer-Encoding: only chunked is supported")
            else:
                chunked = True
    if len(headers) > max_headers:
        raise RefusedError(431, f"too many request headers (maximum {max_headers})")
    if is_routed:
        if url == ROUTE_CHECK_PATH:
            raise RefusedError(ROUTE_CHECK_STATUS, "the service has this address")
        # Otherwise an application that forwards its headers to another site would be refused there.
        headers[:] = [pair for pair in headers if pair[0] != ROUTE_HEADER]
    if hosts != 1 and (hosts or version != "1.0"):
        raise RefusedError(400, "a request must have exactly one Host header")
    if _FRAGMENT_MARK in url:
        raise RefusedError(400, "the request target must not contain a fragment")
    raw_path, _, query = (url if url.startswith(b"/") else _path_and_query(method, url, headers)).partition(
        b"?"
    )
    path = raw_path.decode("ascii")  # the parser accepts only ASCII here
    return unquote(path) if "%" in path else path, raw_path, query, length, chunked, expects


def _is_host(text: bytes) -> bool:
    if len(text) > _MAX_CACHED_HOST_BYTES:  # or a stranger could fill the cache with 64 MiB
        return _HOST_PATTERN.fullmatch(text) is not None
    return _is_short_host(text)


@lru_cache(maxsize=1024)
def _is_short_host(text: bytes) -> bool:
    return _HOST_PATTERN.fullmatch(text) is not None


def check_size(url: bytes, headers: list[tuple[bytes, bytes]]) -> None:
    """Raise `RefusedError` if the request line and headers are too large."""
    if len(url) + sum(len(name) + len(value) for name, value in headers) > MAX_HEADER_BYTES:
        raise headers_too_long_error(len(url))


def headers_too_long_error(target: int) -> RefusedError:
    """Return the error for an oversized request line or headers. `target` is the length of the URL."""
    if 2 * target > MAX_HEADER_BYTES:
        return RefusedError(
            414, f"the URL is too long (maximum {MAX_HEADER_BYTES} bytes for the request line and headers)"
        )
    return RefusedError(431, f"the request headers are too large (maximum {MAX_HEADER_BYTES} bytes)")


def _path_and_query(method: str, url: bytes, headers: list[tuple[bytes, bytes]]) -> bytes:
    """Return the path and query of a target that is an absolute URL or `*`."""
    if url == b"*" and method == "OPTIONS":
        return url
    whole = _ABSOLUTE_URL_PATTERN.fullmatch(url)
    if whole is None or not _is_host(whole[1]):
        raise RefusedError(400, "invalid request target")
    headers[:] = [(b"host", whole[1]), *(pair for pair in headers if pair[0] != b"host")]
    return whole[2] if whole[2].startswith(b"/") else b"/" + whole[2]
