"""The host's end of a guest's socket, with `read` and `write`."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.wasm.streams.channel import Channel

__all__ = ["ChannelStream", "ignore_amount"]


class ChannelStream:
    """A bidirectional stream over a channel, with backpressure in both directions.

    Args:
        channel: the channel, which has no other receiver.
        wake_guest: called when the guest's socket may have become readable or writable.
        count_bytes: called with the number of bytes transferred in either direction.

    Attributes:
        body_bytes: the memory that the stream's user holds for the current HTTP exchange or TLS frame.
        transferred_bytes: the bytes that have passed in both directions.
        idle_scheme: see `mark_idle`; empty once the guest has written again.
    """

    __slots__ = (
        "_channel",
        "_count_bytes",
        "_ended",
        "_read_buffer",
        "_readable",
        "_wake_guest",
        "body_bytes",
        "idle_scheme",
        "transferred_bytes",
    )

    def __init__(
        self, channel: Channel, wake_guest: Callable[[], None], count_bytes: Callable[[int], None]
    ) -> None:
        self._count_bytes = count_bytes
        self._channel = channel
        self._wake_guest = wake_guest
        self._read_buffer = bytearray()
        self._ended = False
        self.body_bytes = 0
        self.transferred_bytes = 0
        self.idle_scheme = ""
        self._readable = asyncio.Event()
        channel.receive(self._on_data, self._on_end)

    @property
    def held_bytes(self) -> int:
        """The bytes that wait in the host, in either direction."""
        return self.body_bytes + len(self._read_buffer) + self._channel.unread_byte_count

    def mark_idle(self, scheme: str) -> None:
        """Record that the HTTP proxy waits for a new request, which it will send with this scheme."""
        self.idle_scheme = "" if self._read_buffer else scheme

    def _on_data(self, content: bytes) -> None:
        self.idle_scheme = ""  # first, because the guest's thread reads it after the count
        self.transferred_bytes += len(content)
        self._count_bytes(len(content))
        self._read_buffer += content
        self._channel.pause()
        self._readable.set()
        self._wake_guest()  # the guest's socket is writable again

    def _on_end(self) -> None:
        self._ended = True
        self._readable.set()

    async def read(self, limit: int, *, exactly: bool = False) -> bytes:
        """Return up to `limit` bytes written by the guest, or b"" at EOF. `exactly` raises `EOFError`."""
        while len(self._read_buffer) < (limit if exactly else 1):
            if self._ended and exactly:
                raise EOFError
            if self._ended:
                return b""
            self._readable.clear()
            self._channel.resume()
            await self._readable.wait()
        content = bytes(memoryview(self._read_buffer)[:limit])
        del self._read_buffer[:limit]
        return content

    def unread(self, content: bytes) -> None:
        """Put back the bytes that were read last."""
        self._read_buffer[:0] = content

    async def write(self, content: bytes) -> None:
        """Send bytes to the guest, and wait while its buffer is full."""
        self.transferred_bytes += len(content)
        self._count_bytes(len(content))
        has_capacity = self._channel.feed(content)
        self._wake_guest()
        if not has_capacity:
            await self._channel.drain()

    def write_eof(self) -> None:
        """Send EOF to the guest, after any buffered bytes."""
        self._channel.end()
        self._wake_guest()

    def fail(self) -> None:
        """Like `close`, but the guest's reads fail after the buffered bytes, unless EOF was sent."""
        self._channel.fail()
        self.close()

    def close(self) -> None:
        """End both directions."""
        self._channel.close()
        self._read_buffer.clear()  # a guest's handle may keep this object, which is no longer charged
        self._wake_guest()
        self._count_bytes = ignore_amount
        # The channel references this object, so the callback would keep the process's network alive.
        self._wake_guest = _do_nothing


def ignore_amount(_size: int) -> None:
    """Do nothing. Replaces a callback that counts, once its owner is closed."""


def _do_nothing() -> None:
    """Do nothing. Replaces `wake_guest` once the stream is closed."""
