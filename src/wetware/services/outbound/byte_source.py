"""A bounded byte buffer with one writer and pull-based readers.

Invariants:

1. The writer blocks while the buffer holds `BUFFER_BYTES` bytes or more (backpressure).
2. Readers see an error or EOF only after the bytes that were written before it.
3. Concurrent pulls are served in order.
"""

from __future__ import annotations

import asyncio
from copy import copy
from typing import TYPE_CHECKING, Any, Final

from wetware.errors import LocalError
from wetware.schema.tcp_capnp import ByteSource_Server
from wetware.services.outbound.scope import HELD_BYTES_QUOTA

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.services.holder_quota import HolderQuota

__all__ = ["BUFFER_BYTES", "ByteBuffer", "SourceServer"]

BUFFER_BYTES: Final = 256 << 10
MAX_PULL_BYTES: Final = 1 << 20
"""The maximum number of bytes that one pull returns."""


class ByteBuffer:
    """A bounded byte buffer. Not thread-safe.

    Args:
        quota: counts the buffered bytes, which may stay long after the writer has ended.

    Attributes:
        ended: whether the writer has ended, so that only the buffered bytes are left.
    """

    __slots__ = ("_bytes", "_error", "_quota", "_read_lock", "_readable", "_writable", "ended")

    def __init__(self, quota: HolderQuota) -> None:
        self._quota = quota
        self._bytes = bytearray()
        self._error: Exception | None = None
        self._readable = asyncio.Event()
        self._writable = asyncio.Event()
        self._read_lock = asyncio.Lock()
        self.ended = False

    def __del__(self) -> None:
        if self._bytes:
            self._quota.add(HELD_BYTES_QUOTA, -len(self._bytes))

    @property
    def is_complete(self) -> bool:
        """Whether the writer finished without an error, so the buffer holds all remaining data."""
        return self.ended and self._error is None

    def __len__(self) -> int:
        return len(self._bytes)

    async def put(self, content: bytes) -> None:
        """Add bytes, and wait while the buffer is full. Raises `LimitError` if the quota is used up."""
        self._quota.acquire(HELD_BYTES_QUOTA, len(content))
        self._bytes += content
        self._readable.set()
        while len(self._bytes) >= BUFFER_BYTES:
            self._writable.clear()
            await self._writable.wait()

    def end(self, error: Exception | None = None) -> None:
        """Signal EOF, or the error that truncated the stream."""
        if not self.ended:
            self.ended, self._error = True, error
            self._readable.set()

    def take(self, limit: int) -> bytes:
        """Take at most `limit` of the buffered bytes, without waiting."""
        content = bytes(memoryview(self._bytes)[:limit])
        del self._bytes[:limit]
        self._quota.add(HELD_BYTES_QUOTA, -len(content))
        self._writable.set()
        return content

    async def get(self, limit: int) -> bytes:
        """Wait for data and return up to `limit` bytes, or b"" at EOF. Raises the error passed to `end`."""
        async with self._read_lock:
            while not self._bytes and not self.ended:
                self._readable.clear()
                await self._readable.wait()
            if not self._bytes and self._error is not None:
                # Raise a copy: the stored error would gain a traceback, which would keep the buffer alive.
                raise copy(self._error)
            return self.take(limit)


class SourceServer(ByteSource_Server):
    """Exposes a buffer as a `ByteSource` capability.

    Args:
        buffer: the buffer that is read from.
        released: called when the capability has no holders left.
    """

    __slots__ = ("_buffer", "_released")

    def __init__(self, buffer: ByteBuffer, released: Callable[[], object]) -> None:
        self._buffer = buffer
        self._released = released

    async def pull(self, *, limit: int, context: Any) -> Any:
        if not limit:
            raise LocalError("cannot pull 0 bytes: request at least one")
        return {"content": await self._buffer.get(min(limit, MAX_PULL_BYTES))}

    def released(self) -> None:
        self._released()
