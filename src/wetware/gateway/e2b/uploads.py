"""Decodes the bodies of uploads in small steps, so that a large one does not hold up other requests."""

from __future__ import annotations

import asyncio
import contextlib
import sys
import zlib
from typing import TYPE_CHECKING, Final

from starlette.formparsers import MultiPartException, MultiPartParser

from wetware.gateway.errors import HttpError
from wetware.gateway.exchange import check_body_size
from wetware.wasm.sandbox_access import CHUNK_BYTES

if TYPE_CHECKING:
    from collections.abc import AsyncGenerator, AsyncIterator

    from starlette.datastructures import Headers

__all__ = ["decompressed", "form_files"]

_STEP_BYTES: Final = 32 << 10


class _FormParser(MultiPartParser):
    spool_max_size = sys.maxsize  # the body is bounded, and a sandbox's files do not belong on this disk
    is_complete = False

    def on_end(self) -> None:
        self.is_complete = True


async def form_files(headers: Headers, body: bytes) -> list[tuple[str, bytes]]:
    """Return the names and contents of the files in a form's field `file`. Raises `HttpError`."""

    async def whole_form() -> AsyncGenerator[bytes, None]:
        async for part in _steps(body):
            yield part
        if not parser.is_complete:  # it would drop the last file in silence
            raise HttpError(400, "the upload ends before its last boundary: send it again")

    parser = _FormParser(headers, whole_form())
    try:
        form = await parser.parse()
    except MultiPartException as error:
        raise HttpError(400, f"invalid upload: {error.message}") from None
    try:
        parts = [each for each in form.getlist("file") if not isinstance(each, str)]
        return [(each.filename or "", await each.read()) for each in parts]
    finally:
        await form.close()


async def decompressed(body: bytes, limit: int) -> AsyncIterator[bytes]:
    """Yield the content of a gzip stream. Raises `HttpError` before the first chunk, or not at all."""
    async for _ in _inflate(body, limit):  # a refused upload must not damage the file that it would replace
        await asyncio.sleep(0)
    async for chunk in _inflate(body, limit):
        yield chunk


async def _inflate(body: bytes, limit: int) -> AsyncIterator[bytes]:
    inflater, size = zlib.decompressobj(16 + zlib.MAX_WBITS), 0
    with contextlib.suppress(zlib.error):
        async for part in _steps(body, CHUNK_BYTES):
            rest = part
            while not inflater.unused_data and (chunk := inflater.decompress(rest, CHUNK_BYTES)):
                check_body_size(size := size + len(chunk), limit)
                rest = inflater.unconsumed_tail
                yield chunk
    if not inflater.eof or inflater.unused_data:
        raise HttpError(400, "the upload is not one complete gzip stream: send it again")


async def _steps(body: bytes, size: int = _STEP_BYTES) -> AsyncGenerator[bytes, None]:
    for start in range(0, len(body), size):
        yield body[start : start + size]
        await asyncio.sleep(0)
