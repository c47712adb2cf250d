"""The host's end of a guest's socket, with `read` and `write`."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.wasm.streams.channel import Channel

__all__ = ["ChannelStream"]


class ChannelStream:
    """A bidirectional stream over a channel, with backpressure in both directions.

    Args:
        channel: the channel, which has no other receiver.
        stir: called when the guest's socket may have become readable or writable.
        moved: called with the number of bytes transferred in either direction.
    """

    __slots__ = ("_channel", "_ended", "_moved", "_readable", "_stir", "_taken")

    def __init__(self, channel: Channel, stir: Callable[[], None], moved: Callable[[int], None]) -> None:
        self._moved = moved
        self._channel = channel
        self._stir = stir
        self._taken = bytearray()
        self._ended = False
        self._readable = asyncio.Event()
        channel.receive(self._on_data, self._on_end)

    def _on_data(self, content: bytes) -> None:
        self._moved(len(content))
        self._taken += content
        self._channel.pause()
        self._readable.set()
        self._stir()  # the guest's socket is writable again

    def _on_end(self) -> None:
        self._ended = True
        self._readable.set()

    async def read(self, limit: int) -> bytes:
        """Return up to `limit` bytes written by the guest, or b"" at EOF."""
        while not self._taken:
            if self._ended:
                return b""
            self._readable.clear()
            self._channel.resume()
            await self._readable.wait()
        content = bytes(memoryview(self._taken)[:limit])
        del self._taken[:limit]
        return content

    async def write(self, content: bytes) -> None:
        """Send bytes to the guest, and wait while its buffer is full."""
        self._moved(len(content))
        has_capacity = self._channel.feed(content)
        self._stir()
        if not has_capacity:
            await self._channel.drain()

    def end(self) -> None:
        """Send EOF to the guest, after any buffered bytes."""
        self._channel.end()
        self._stir()

    def close(self) -> None:
        """End both directions."""
        self._channel.close()
        self._stir()
        self._moved = _uncounted
        # The channel references this object, so the callback would keep the process's network alive.
        self._stir = _do_nothing


def _uncounted(_size: int) -> None:
    """Do nothing. Replaces `moved` once the stream is closed."""


def _do_nothing() -> None:
    """Do nothing. Replaces `stir` once the stream is closed."""
