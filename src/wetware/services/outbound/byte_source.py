"""A bounded buffer between a writer that receives bytes and readers that pull them.

Rules that hold here:

1. A writer waits while `BUFFER` bytes or more are in the buffer.
2. Readers get an error, like the end, after the bytes that were written before it.
3. Several pulls may wait; they are answered in their order.
"""

from __future__ import annotations

import asyncio
from copy import copy
from typing import TYPE_CHECKING, Any, Final

from wetware.errors import LocalError
from wetware.schema.tcp_capnp import ByteSource_Server

if TYPE_CHECKING:
    from collections.abc import Callable

__all__ = ["BUFFER", "ByteBuffer", "SourceServer"]

BUFFER: Final = 256 << 10
MOST: Final = 1 << 20
"""The most bytes that one pull returns."""


class ByteBuffer:
    """The buffer; used from the event loop alone.

    Attributes:
        ended: whether the writer has ended, so that only the buffered bytes are left.
    """

    __slots__ = ("_bytes", "_error", "_news", "_order", "_room", "ended")

    def __init__(self) -> None:
        self._bytes = bytearray()
        self._error: Exception | None = None
        self._news = asyncio.Event()
        self._room = asyncio.Event()
        self._order = asyncio.Lock()
        self.ended = False

    @property
    def is_complete(self) -> bool:
        """Whether the writer has ended without an error, so that the buffered bytes are the whole rest."""
        return self.ended and self._error is None

    def __len__(self) -> int:
        return len(self._bytes)

    async def put(self, content: bytes) -> None:
        """Add bytes, and wait while the buffer is full."""
        self._bytes += content
        self._news.set()
        while len(self._bytes) >= BUFFER:
            self._room.clear()
            await self._room.wait()

    def end(self, error: Exception | None = None) -> None:
        """End the buffer, with the error that cut the bytes off, if there was one."""
        if not self.ended:
            self.ended, self._error = True, error
            self._news.set()

    def take(self, limit: int) -> bytes:
        """Take at most `limit` of the buffered bytes, without waiting."""
        content = bytes(memoryview(self._bytes)[:limit])
        del self._bytes[:limit]
        self._room.set()
        return content

    async def get(self, limit: int) -> bytes:
        """Take at least one byte, at most `limit`; empty at the end. Raises the error of `end`."""
        async with self._order:
            while not self._bytes and not self.ended:
                self._news.clear()
                await self._news.wait()
            if not self._bytes and self._error is not None:
                raise copy(self._error)  # the kept one would get a traceback, and so keep the buffer alive
            return self.take(limit)


class SourceServer(ByteSource_Server):
    """A buffer as a capability.

    Args:
        buffer: the buffer that is read from.
        released: called when the capability has no holder any more.
    """

    __slots__ = ("_buffer", "_released")

    def __init__(self, buffer: ByteBuffer, released: Callable[[], object]) -> None:
        self._buffer = buffer
        self._released = released

    async def pull(self, *, limit: int, context: Any) -> Any:
        if not limit:
            raise LocalError("cannot pull 0 bytes: request at least one")
        return {"content": await self._buffer.get(min(limit, MOST))}

    def released(self) -> None:
        self._released()
