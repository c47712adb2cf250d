"""Incremental gzip decompression in small chunks, so that the caller can stop a decompression bomb."""

from __future__ import annotations

import zlib
from typing import TYPE_CHECKING, Final

from wetware.errors import RemoteError

if TYPE_CHECKING:
    from collections.abc import Iterator

__all__ = ["CHUNK_BYTES", "Gunzip"]

CHUNK_BYTES: Final = 64 << 10
_INPUT_BYTES: Final = 16 << 10
"""The input per step. zlib copies its unused input, which takes quadratic time for many tiny members."""
_GZIP_WBITS: Final = 31  # zlib's `wbits` for gzip with its header
_GZIP_MAGIC: Final = b"\x1f\x8b"


class Gunzip:
    """Decompresses a gzip stream with one or more members."""

    __slots__ = ("_inflate", "_leftover", "_started")

    def __init__(self) -> None:
        self._inflate = zlib.decompressobj(_GZIP_WBITS)
        self._started = False
        # A single byte after a member is not enough to distinguish padding from the next member.
        self._leftover = b""

    def feed(self, content: bytes) -> Iterator[bytes]:
        """Decompress more of the stream, yielding at most `CHUNK_BYTES` bytes at a time.

        Raises:
            RemoteError: the content is not valid gzip.
        """
        whole, self._leftover = self._leftover + content, b""
        at = 0
        while content := whole[at : at + _INPUT_BYTES]:
            if self._inflate.eof:
                if len(content) < len(_GZIP_MAGIC):
                    self._leftover = content
                    return
                if not content.startswith(_GZIP_MAGIC):
                    return  # padding
                self._inflate = zlib.decompressobj(_GZIP_WBITS)
            self._started = True
            try:
                piece = self._inflate.decompress(content, CHUNK_BYTES)
            except zlib.error:
                raise RemoteError(
                    "the response body is declared as gzip, but cannot be decompressed"
                ) from None
            unused = self._inflate.unused_data if self._inflate.eof else self._inflate.unconsumed_tail
            at += len(content) - len(unused)
            if piece:
                yield piece

    def finish(self) -> None:
        """Raise `RemoteError` if the gzip stream is truncated. Call this at the end of the body."""
        if self._started and not self._inflate.eof:
            raise RemoteError("the gzip response body is truncated")
