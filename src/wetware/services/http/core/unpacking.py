"""The unpacking of gzip in small pieces, so that the caller can stop a decompression bomb in time."""

from __future__ import annotations

import zlib
from typing import TYPE_CHECKING, Final

from wetware.errors import RemoteError

if TYPE_CHECKING:
    from collections.abc import Iterator

__all__ = ["PIECE", "Gunzip"]

PIECE: Final = 64 << 10
_GZIP: Final = 31  # zlib's `wbits` for gzip with its header
_MAGIC: Final = b"\x1f\x8b"


class Gunzip:
    """A stream of gzip, of one member or several."""

    __slots__ = ("_begun", "_held", "_inflate")

    def __init__(self) -> None:
        self._inflate = zlib.decompressobj(_GZIP)
        self._begun = False
        self._held = b""  # the first byte behind a member: too little to tell padding from another member

    def feed(self, content: bytes) -> Iterator[bytes]:
        """Unpack more of the stream, at most `PIECE` bytes at a time.

        Raises:
            RemoteError: the content is no gzip.
        """
        content, self._held = self._held + content, b""
        while content:
            if self._inflate.eof:
                if len(content) < len(_MAGIC):
                    self._held = content
                    return
                if not content.startswith(_MAGIC):
                    return  # padding
                self._inflate = zlib.decompressobj(_GZIP)
            self._begun = True
            try:
                piece = self._inflate.decompress(content, PIECE)
            except zlib.error:
                raise RemoteError(
                    "the response body is declared as gzip, but cannot be decompressed"
                ) from None
            content = self._inflate.unused_data if self._inflate.eof else self._inflate.unconsumed_tail
            if piece:
                yield piece

    def finish(self) -> None:
        """Check at the end of the body that the gzip stream is complete. Raises `RemoteError` if not."""
        if self._begun and not self._inflate.eof:
            raise RemoteError("the gzip response body is truncated")
