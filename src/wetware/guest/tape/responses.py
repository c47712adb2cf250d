"""Finds the status lines and the bodies in the bytes of a connection, however these are split. No I/O.

Random values depend on nothing else of a response, since a `retry` gets another `Date` and other chunks.
"""

from __future__ import annotations

import enum
import io
import re
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Iterator

__all__ = ["Responses"]

_ENDLESS: Final = 1 << 64


class _Line(enum.Enum):
    STATUS = enum.auto()
    HEADER = enum.auto()
    CHUNK_SIZE = enum.auto()
    TRAILER = enum.auto()


class Responses:
    """The responses on one connection. Bytes that are not HTTP count as a body."""

    def __init__(self) -> None:
        self._next, self._line = _Line.STATUS, b""
        self._body_bytes = 0  # before the next line
        self._has_body, self._is_chunked, self._length = False, False, 0

    @property
    def is_before_head(self) -> bool:
        """Whether the next byte begins a response."""
        return self._next is _Line.STATUS and not (self._body_bytes or self._line)

    def read(self, content: bytes, *, answers_head: bool) -> Iterator[bytes]:
        """Yield the parts of status lines and bodies."""
        stream = io.BytesIO(content)
        while stream.tell() < len(content):
            if self._body_bytes:
                part = stream.read(min(self._body_bytes, len(content)))
                self._body_bytes -= len(part)
                yield part
                continue
            part = stream.readline()
            if self._next is _Line.STATUS:
                yield part
            self._line += part
            if part.endswith(b"\n"):
                self._interpret(self._line.strip().lower(), answers_head=answers_head)
                self._line = b""

    def _interpret(self, line: bytes, *, answers_head: bool) -> None:
        match self._next:
            case _Line.STATUS if line.startswith(b"http/1."):
                self._has_body = not (answers_head or re.match(rb"\S+ (1..|204|304)", line))
                self._next, self._is_chunked, self._length = _Line.HEADER, False, _ENDLESS
            case _Line.HEADER if length := re.fullmatch(rb"content-length:\s*([0-9]{1,20})", line):
                self._length = int(length[1])
            case _Line.HEADER if line:
                self._is_chunked |= line.startswith(b"transfer-encoding:")
            case _Line.HEADER if self._has_body and self._is_chunked:
                self._next = _Line.CHUNK_SIZE
            case _Line.HEADER:
                self._next, self._body_bytes = _Line.STATUS, self._length if self._has_body else 0
            case _Line.CHUNK_SIZE if size := re.match(rb"[0-9a-f]+", line):
                self._body_bytes = int(size[0], 16)
                self._next = _Line.CHUNK_SIZE if self._body_bytes else _Line.TRAILER
            case _Line.TRAILER if not line:
                self._next = _Line.STATUS
            case _Line.STATUS:
                self._body_bytes = _ENDLESS
