"""The bytes of an HTTP/1 answer, made of a program's status, headers and body.

Rules that hold here:

1. The node marks the end of a body: a program's `transfer-encoding` and `connection` are left out (but
   `connection: close` is obeyed).
2. A program cannot write bytes that a client would read as another answer: invalid header lines, and bodies
   longer than their `content-length`, are refused (tests: `test_answers.py`).
3. Of the answers without a body, 304 and those to HEAD may name the length that the body would have, 204
   names none, and 205 names 0 (RFC 9110, section 8.6; RFC 9112, section 6.3).
"""

from __future__ import annotations

import re
from functools import lru_cache
from http import HTTPStatus
from typing import Final

from wetware.errors import RemoteError

__all__ = ["Answer", "InvalidAnswerError", "checked_lines", "own_answer"]

_TOKEN: Final = rb"[!#$%&'*+.^_`|~0-9A-Za-z-]+"
_LINES: Final = re.compile(rb"(?:" + _TOKEN + rb": [^\x00-\x08\x0a-\x1f\x7f]*\r\n)*")
_OURS: Final = re.compile(
    rb"^(content-length|transfer-encoding|connection|keep-alive|date): ([^\r]*)\r\n",
    re.IGNORECASE | re.MULTILINE,
)
_LENGTH: Final = re.compile(rb"[0-9]{1,18}")
_LENGTH_LINE: Final = re.compile(rb"^content-length: [0-9]+\r\n", re.IGNORECASE | re.MULTILINE)
_FIRST: Final = {each.value: f"HTTP/1.1 {each.value} {each.phrase}\r\n".encode() for each in HTTPStatus}
_WITHOUT_BODY: Final = frozenset({204, 205, 304})
_WITHOUT_LENGTH: Final = frozenset({204, 205})
_RESET_CONTENT: Final = 205
_UPGRADE_REQUIRED: Final = 426


class InvalidAnswerError(RemoteError):
    """The program has sent an invalid answer."""


def checked_lines(lines: bytes) -> bytes:
    """Check a program's header lines, and return them. Raises `InvalidAnswerError` for invalid ones."""
    if _LINES.fullmatch(lines) is None:
        raise InvalidAnswerError("the application sent invalid headers")
    return lines


def _read(lines: bytes) -> tuple[bytes, int | None, bool, bool]:
    """Parse a program's header lines.

    Returns the lines without those that the node writes itself, the length that they promise, whether they
    have a date, and whether the connection is to end.

    Raises:
        InvalidAnswerError: a line is no header, or the length is no number.
    """
    length, dated, closes = None, False, False
    for name, value in _OURS.findall(checked_lines(lines)):
        name = name.lower()  # noqa: PLW2901 - the same name, in small letters
        if name == b"content-length":
            if _LENGTH.fullmatch(value) is None or length is not None:
                raise InvalidAnswerError("the application sent an invalid Content-Length")
            length = int(value)
        elif name == b"date":
            dated = True
        else:
            closes = closes or (name == b"connection" and b"close" in re.split(rb"[ \t,]+", value.lower()))
            lines = re.sub(rb"(?im)^" + name + rb": [^\r]*\r\n", b"", lines)
    return lines, length, dated, closes


KEPT_BYTES: Final = 1024
_read_again: Final = lru_cache(maxsize=256)(_read)
"""`_read` with a cache, for short lines, which most programs repeat: parsing them takes half of an answer."""


class Answer:
    """The answer to one request.

    Args:
        head: whether only the head was asked for.
        old: whether the client speaks HTTP/1.0, which knows no chunks.
        keep: whether the connection is to serve further requests.

    Attributes:
        keep: whether the connection is to serve further requests; the program's headers can end it.
        begun: whether the answer's head has left.
        until_close: whether the end of the connection marks the end of the body.
    """

    __slots__ = ("_chunked", "_head", "_left", "_old", "begun", "keep", "until_close")

    def __init__(self, *, head: bool, old: bool, keep: bool) -> None:
        self._head = head
        self._old = old
        self._chunked = False
        self._left: int | None = None  # bytes that are missing to the promised length
        self.keep = keep
        self.begun = False
        self.until_close = False

    def begin(self, status: int, lines: bytes, body: bytes, date: bytes, *, whole: bool) -> bytes:
        """The bytes of the head, and of the body as far as it is known.

        Args:
            status: the status of the answer.
            lines: the program's header lines.
            body: the body, or its beginning.
            date: a header line with the time.
            whole: whether `body` is the whole body.

        Raises:
            InvalidAnswerError: the status, the lines or the length are invalid.
        """
        first = _FIRST.get(status)
        if first is None:
            if not 200 <= status <= 599:
                raise InvalidAnswerError(f"the application sent the invalid status {status}")
            first = f"HTTP/1.1 {status} \r\n".encode()
        elif status < 200:
            raise InvalidAnswerError(f"the application sent the status {status}, which is not a final status")
        read = _read_again if len(lines) <= KEPT_BYTES else _read
        lines, length, dated, closes = read(lines)
        if closes:
            self.keep = False
        bodiless = status in _WITHOUT_BODY
        if status in _WITHOUT_LENGTH and length is not None:
            lines, length = _LENGTH_LINE.sub(b"", lines), None
        end = b""
        if self._head or bodiless:
            if status == _RESET_CONTENT:
                end = b"content-length: 0\r\n"
            elif length is None and whole and body and not bodiless:
                end = b"content-length: %d\r\n" % len(body)
            self._head = True
            body = b""
        elif length is not None:
            self._left = length - len(body)
            if self._left < 0 or (whole and self._left):
                raise InvalidAnswerError("the application's response does not match its Content-Length")
        elif whole:
            end = b"content-length: %d\r\n" % len(body)
        elif self._old:
            self.keep = False
            self.until_close = True
        else:
            self._chunked = True
            end = b"transfer-encoding: chunked\r\n"
            body = b"%x\r\n%b\r\n" % (len(body), body) if body else b""
        if status == _UPGRADE_REQUIRED:
            end += b"connection: upgrade\r\n"
        if not self.keep:
            end += b"connection: close\r\n"
        elif self._old:
            end += b"connection: keep-alive\r\n"
        self.begun = True
        return b"%b%b%b%b\r\n%b" % (first, lines, b"" if dated else date, end, body)

    def part(self, body: bytes, *, last: bool) -> bytes:
        """The bytes of the next piece of the body.

        Raises `InvalidAnswerError` where the body is longer or shorter than promised.
        """
        if self._head:
            return b""
        if self._left is not None:
            self._left -= len(body)
            if self._left < 0 or (last and self._left):
                raise InvalidAnswerError("the application's response does not match its Content-Length")
            return body
        if not self._chunked:
            return body
        content = b"%x\r\n%b\r\n" % (len(body), body) if body else b""
        return content + b"0\r\n\r\n" if last else content


def own_answer(status: int, words: str, date: bytes, *, head: bool = False) -> bytes:
    """The bytes of an answer of the node itself, after which the connection is closed."""
    body = f"{status} {HTTPStatus(status).phrase}: {words}\n".encode()
    lines = b"content-type: text/plain; charset=utf-8\r\n"
    if status == _UPGRADE_REQUIRED:
        lines += b"upgrade: websocket\r\nsec-websocket-version: 13\r\n"
    return Answer(head=head, old=False, keep=False).begin(status, lines, body, date, whole=True)
