"""Serializes an HTTP/1 response from an application's status, headers and body.

Invariants:

1. The node frames the body. An application's `transfer-encoding` and `connection` headers are dropped, but
   `connection: close` is honoured.
2. An application cannot split a response: invalid header lines, and bodies longer than their
   `content-length`, are refused (tests: `test_answers.py`).
3. A 304 response or a response to HEAD may declare the length that its body would have. A 204 declares no
   length, and a 205 declares 0 (RFC 9110, section 8.6; RFC 9112, section 6.3).
"""

from __future__ import annotations

import re
from functools import lru_cache
from http import HTTPStatus
from typing import Final

from wetware.errors import RemoteError

__all__ = ["InvalidResponseError", "ResponseEncoder", "error_response", "validate_header_lines"]

_TOKEN_PATTERN: Final = rb"[!#$%&'*+.^_`|~0-9A-Za-z-]+"
_HEADER_LINES_PATTERN: Final = re.compile(rb"(?:" + _TOKEN_PATTERN + rb": [^\x00-\x08\x0a-\x1f\x7f]*\r\n)*")
_SERVER_MANAGED_HEADER_PATTERN: Final = re.compile(
    rb"^(content-length|transfer-encoding|connection|keep-alive|date): ([^\r]*)\r\n",
    re.IGNORECASE | re.MULTILINE,
)
_CONTENT_LENGTH_PATTERN: Final = re.compile(rb"[0-9]{1,18}")
_CONTENT_LENGTH_LINE_PATTERN: Final = re.compile(
    rb"^content-length: [0-9]+\r\n", re.IGNORECASE | re.MULTILINE
)
_STATUS_LINES: Final = {
    each.value: f"HTTP/1.1 {each.value} {each.phrase}\r\n".encode() for each in HTTPStatus
}
_STATUSES_WITHOUT_BODY: Final = frozenset({204, 205, 304})
_STATUSES_WITHOUT_LENGTH: Final = frozenset({204, 205})
_RESET_CONTENT_STATUS: Final = 205
_UPGRADE_REQUIRED_STATUS: Final = 426


class InvalidResponseError(RemoteError):
    """The application sent an invalid response."""


def validate_header_lines(lines: bytes) -> bytes:
    """Check a program's header lines, and return them. Raises `InvalidResponseError` for invalid ones."""
    if _HEADER_LINES_PATTERN.fullmatch(lines) is None:
        raise InvalidResponseError("the application sent invalid headers")
    return lines


def _parse_headers(lines: bytes) -> tuple[bytes, int | None, bool, bool]:
    """Parse a program's header lines.

    Returns the lines without the headers that the node sets itself, the declared content length, whether
    there is a date header, and whether to close the connection.

    Raises:
        InvalidResponseError: a line is not a valid header, or the length is not a number.
    """
    length, dated, closes = None, False, False
    dropped: set[bytes] = set()
    for name, value in _SERVER_MANAGED_HEADER_PATTERN.findall(validate_header_lines(lines)):
        name = name.lower()  # noqa: PLW2901 - the same name, in small letters
        if name == b"content-length":
            if _CONTENT_LENGTH_PATTERN.fullmatch(value) is None or length is not None:
                raise InvalidResponseError("the application sent an invalid Content-Length")
            length = int(value)
        elif name == b"date":
            dated = True
        else:
            closes = closes or (name == b"connection" and b"close" in re.split(rb"[ \t,]+", value.lower()))
            dropped.add(name)
    for name in dropped:  # once per name: once per line would take quadratic time
        lines = re.sub(rb"(?im)^" + name + rb": [^\r]*\r\n", b"", lines)
    return lines, length, dated, closes


MAX_CACHED_HEADER_BYTES: Final = 1024
_parse_headers_cached: Final = lru_cache(maxsize=256)(_parse_headers)
"""A cached version of `_parse_headers` for short headers.

Most applications send the same headers repeatedly, and parsing them is half the cost of a response.
"""


class ResponseEncoder:
    """The response to one request.

    Args:
        head: whether the request method is HEAD.
        old: whether the client speaks HTTP/1.0, which has no chunked encoding.
        keep: whether the connection is kept alive.

    Attributes:
        keep: whether the connection is kept alive; the program's headers can disable this.
        started: whether the headers have been sent.
        until_close: whether the end of the connection marks the end of the body.
    """

    __slots__ = (
        "_chunked",
        "_is_http_10",
        "_omit_body",
        "_remaining_bytes",
        "keep",
        "started",
        "until_close",
    )

    def __init__(self, *, head: bool, old: bool, keep: bool) -> None:
        self._omit_body = head
        self._is_http_10 = old
        self._chunked = False
        self._remaining_bytes: int | None = None  # bytes remaining of the declared length
        self.keep = keep
        self.started = False
        self.until_close = False

    def encode_head(self, status: int, lines: bytes, body: bytes, date: bytes, *, whole: bool) -> bytes:
        """Serialize the status line, the headers, and the part of the body that is available.

        Args:
            status: the status code.
            lines: the program's header lines.
            body: the body, or its beginning.
            date: the Date header line.
            whole: whether `body` is the whole body.

        Raises:
            InvalidResponseError: the status, the lines or the length are invalid.
        """
        first = _STATUS_LINES.get(status)
        if first is None:
            if not 200 <= status <= 599:
                raise InvalidResponseError(f"the application sent the invalid status {status}")
            first = f"HTTP/1.1 {status} \r\n".encode()
        elif status < 200:
            raise InvalidResponseError(
                f"the application sent the status {status}, which is not a final status"
            )
        read = _parse_headers_cached if len(lines) <= MAX_CACHED_HEADER_BYTES else _parse_headers
        lines, length, dated, closes = read(lines)
        if closes:
            self.keep = False
        bodiless = status in _STATUSES_WITHOUT_BODY
        if status in _STATUSES_WITHOUT_LENGTH and length is not None:
            lines, length = _CONTENT_LENGTH_LINE_PATTERN.sub(b"", lines), None
        end = b""
        if self._omit_body or bodiless:
            if status == _RESET_CONTENT_STATUS:
                end = b"content-length: 0\r\n"
            elif length is None and whole and body and not bodiless:
                end = b"content-length: %d\r\n" % len(body)
            self._omit_body = True
            body = b""
        elif length is not None:
            self._remaining_bytes = length - len(body)
            if self._remaining_bytes < 0 or (whole and self._remaining_bytes):
                raise InvalidResponseError("the application's response does not match its Content-Length")
        elif whole:
            end = b"content-length: %d\r\n" % len(body)
        elif self._is_http_10:
            self.keep = False
            self.until_close = True
        else:
            self._chunked = True
            end = b"transfer-encoding: chunked\r\n"
            body = b"%x\r\n%b\r\n" % (len(body), body) if body else b""
        if status == _UPGRADE_REQUIRED_STATUS:
            end += b"connection: upgrade\r\n"
        if not self.keep:
            end += b"connection: close\r\n"
        elif self._is_http_10:
            end += b"connection: keep-alive\r\n"
        self.started = True
        return b"%b%b%b%b\r\n%b" % (first, lines, b"" if dated else date, end, body)

    def encode_chunk(self, body: bytes, *, last: bool) -> bytes:
        """Serialize the next chunk of the body.

        Raises `InvalidResponseError` if the body is longer or shorter than its declared length.
        """
        if self._omit_body:
            return b""
        if self._remaining_bytes is not None:
            self._remaining_bytes -= len(body)
            if self._remaining_bytes < 0 or (last and self._remaining_bytes):
                raise InvalidResponseError("the application's response does not match its Content-Length")
            return body
        if not self._chunked:
            return body
        content = b"%x\r\n%b\r\n" % (len(body), body) if body else b""
        return content + b"0\r\n\r\n" if last else content


def error_response(status: int, message: str, date: bytes, *, head: bool = False) -> bytes:
    """Serialize an error response from the node itself, which closes the connection."""
    body = f"{status} {HTTPStatus(status).phrase}: {message}\n".encode()
    lines = b"content-type: text/plain; charset=utf-8\r\n"
    if status == _UPGRADE_REQUIRED_STATUS:
        lines += b"upgrade: websocket\r\nsec-websocket-version: 13\r\n"
    return ResponseEncoder(head=head, old=False, keep=False).encode_head(
        status, lines, body, date, whole=True
    )
