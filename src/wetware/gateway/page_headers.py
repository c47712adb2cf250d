"""Chooses the headers that pass between a visitor and an application in a sandbox. No I/O.

Invariants:

1. The application sees no credential of the gateway, and no address that a visitor has claimed.
2. It decides nothing about the visitor's connection, which a proxy can reuse for another account.
3. It cannot set or clear the cookies of its neighbours, or give orders to a proxy.
4. Headers that `Connection` names do not pass, except `Host` and those that the gateway sets.

Tests: `tests/gateway/test_page_headers.py`.
"""

from __future__ import annotations

import base64
import contextlib
import re
from typing import TYPE_CHECKING, Final, TypeAlias

from wetware.services.http.core.response_parser import ResponseSyntaxError
from wetware.tokens.credentials import contains_credential

if TYPE_CHECKING:
    from starlette.types import Scope

__all__ = ["UPGRADE", "Headers", "encode_head", "inward_headers", "outward_headers"]

Headers: TypeAlias = list[tuple[bytes, bytes]]

UPGRADE: Final = (b"connection", b"upgrade"), (b"upgrade", b"websocket")
_PER_HOP: Final = frozenset(
    {b"connection", b"keep-alive", b"proxy-connection", b"te", b"trailer", b"transfer-encoding", b"upgrade"}
)
_NOT_INWARD: Final = _PER_HOP | {
    *(b"content-length", b"expect", b"proxy-authorization", b"e2b-traffic-access-token"),
    *(b"forwarded", b"x-real-ip", b"http2-settings"),
}
_NOT_OUTWARD: Final = _PER_HOP | {b"alt-svc", b"clear-site-data", b"set-cookie2"}
_PROXY_ORDERS: Final = b"x-accel-", b"x-sendfile", b"x-lighttpd-", b"x-reproxy-"
_NAME: Final = re.compile(rb"[!#$%&'*+.^_`|~0-9a-z-]+")
_CONTROL: Final = re.compile(rb"[\x00-\x08\x0a-\x1f\x7f]")
_LENGTH: Final = re.compile(rb"[0-9]{1,18}")
_COOKIE_DOMAIN: Final = re.compile(rb";\s*domain\s*=[^;]*", re.IGNORECASE)


def inward_headers(scope: Scope, *, behind_proxy: bool) -> Headers:
    """Return the headers for the application, without those that frame the request."""
    # Servers believe these, because each connection comes from their own loopback.
    forwarded = {
        b"x-forwarded-for": scope["client"][0].encode() if scope["client"] else b"unknown",
        b"x-forwarded-proto": scope["scheme"].encode(),
    }
    headers: Headers = []
    per_hop = _named_by_connection(scope["headers"]) - {b"host"}
    for name, value in scope["headers"]:
        if _has_credential(value):
            continue
        standard = name.replace(b"_", b"-")  # WSGI does not tell them apart
        if behind_proxy and name in forwarded:
            forwarded[name] = value
        elif standard not in _NOT_INWARD and name not in per_hop and not standard.startswith(b"x-forwarded-"):
            headers.append((name, value))
    return [*headers, *forwarded.items()]


def _named_by_connection(headers: Headers) -> set[bytes]:
    """Return the names of the headers that are meant only for this connection (RFC 9110, 7.6.1)."""
    options = b",".join(value for name, value in headers if name.lower() == b"connection")
    return {option.strip() for option in options.lower().split(b",")}


def _has_credential(value: bytes) -> bool:
    if value[:6].lower() == b"basic ":
        with contextlib.suppress(ValueError):
            value += base64.b64decode(value[6:])
    return contains_credential(value)


def outward_headers(received: Headers, *, has_length: bool, is_private: bool) -> Headers:
    """Return the headers for the visitor. Raises `ResponseSyntaxError`.

    Args:
        received: The application's headers.
        has_length: Whether a response with this status may state a length.
        is_private: Whether the request has needed a token.
    """
    headers: Headers = []
    lengths, codings = [], []
    dropped = _NOT_OUTWARD | _named_by_connection(received)
    for given, value in received:
        name = given.lower()
        if not _NAME.fullmatch(name) or _CONTROL.search(value):
            raise ResponseSyntaxError("a header has an invalid character")
        if name == b"content-length":
            lengths.append(value)
        elif name == b"transfer-encoding":
            codings.append(value.lower())
        elif name not in dropped and not name.startswith(_PROXY_ORDERS):
            headers.append((name, _COOKIE_DOMAIN.sub(b"", value) if name == b"set-cookie" else value))
    if (
        len(lengths + codings) > 1
        or codings not in ([], [b"chunked"])
        or not all(map(_LENGTH.fullmatch, lengths))
    ):
        raise ResponseSyntaxError("its Content-Length or Transfer-Encoding is invalid")
    if lengths and has_length:
        headers.append((b"content-length", lengths[0]))
    if all(name != b"cache-control" for name, _ in headers):  # or a reload could show an earlier script
        headers.append((b"cache-control", b"no-cache"))
    if is_private:  # a shared cache would answer without the token
        headers.append((b"cache-control", b"private"))
    return [*headers, (b"x-accel-buffering", b"no")]


def encode_head(first_line: bytes, headers: Headers) -> bytes:
    """Return the head of a request or a response."""
    return b"\r\n".join([first_line, *map(b": ".join, headers), b"", b""])
