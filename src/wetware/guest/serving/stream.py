"""The stream of requests, as the guest's loop drives it (`serving/wire/records.py`).

Rules that hold here:

1. All answers of a turn leave with the crossing to the host that brings the next requests.
2. A request's task runs at once, inside `give`, until it waits for something: most answers are ready when the
   loop asks the host again.
3. Where the host has no room, what was to leave waits here, and so do the bodies behind it (`WINDOW`).
"""

from __future__ import annotations

import asyncio
import marshal
from collections import deque
from typing import TYPE_CHECKING, Any, Final, Protocol

from wetware.guest import host
from wetware.serving.wire.records import (
    GONE,
    HEADER,
    LEFT,
    LENGTH,
    MORE,
    OPEN,
    PART,
    READ,
    REQUEST,
    STOP,
    TAKEN,
)

if TYPE_CHECKING:
    from collections.abc import Callable

__all__ = ["Exchange", "RequestStream"]

TOGETHER: Final = 256 * 1024
"""Bytes from which on no further record leaves in the same crossing."""
_READ: Final = HEADER.pack(0, READ, 0)


class Exchange(Protocol):
    """A request that is not answered yet, or a WebSocket."""

    def more(self, *record: Any) -> None:
        """More of its body, or a message."""

    def gone(self, *record: Any) -> None:
        """Nobody waits for it any more."""

    def left(self) -> None:
        """The client sends nothing more, and may be gone."""

    def taken(self, count: int) -> None:
        """So many bytes of it were sent on."""


class RequestStream:
    """Records from and to the host.

    Args:
        begin: by the kind of a record that begins an exchange, what makes it.
        stop: called when no request comes any more.

    Attributes:
        out: records for the host.
        interest: what of the stream it waits for.
        exchanges: what is under way, by number.
    """

    __slots__ = ("_begin", "_buffer", "_held", "_stop", "_told", "exchanges", "interest", "out")

    def __init__(self, begin: dict[int, Callable[..., object]], stop: Callable[[], object]) -> None:
        self._begin = begin
        self._stop = stop
        self._buffer = b""
        self._held = b""
        self._told = True  # the host knows that we have read what it sent
        self.out: deque[bytes] = deque()
        self.interest = host.REQUESTS
        self.exchanges: dict[int, Exchange] = {}

    # --- for the loop
    def take(self) -> bytes:
        """The bytes to be written with this question to the host."""
        if self._held:
            if self.interest & host.REQUESTS_WRITABLE:
                return b""
            held, self._held = self._held, b""
            return held
        out = self.out
        if not out:
            if self._told:
                return b""
            self._told = True
            return _READ
        self._told = True
        if len(out) == 1:
            return out.popleft()
        size, pieces = 0, []
        while out and size < TOGETHER:
            piece = out.popleft()
            size += len(piece)
            pieces.append(piece)
        return b"".join(pieces)

    def refused(self, content: bytes) -> None:
        """The host had no room."""
        self._held = content
        self.interest = host.REQUESTS | host.REQUESTS_WRITABLE

    def writable(self) -> None:
        """Note that the host has room again."""
        self.interest = host.REQUESTS

    def give(self, content: bytes) -> None:
        """Bytes have come; none at the end."""
        if not content:
            self.interest &= ~host.REQUESTS
            self._stop()
            return
        self._told = False
        buffer = self._buffer + content if self._buffer else content
        at, end = 0, len(buffer)
        while end - at >= 4:
            (size,) = LENGTH.unpack_from(buffer, at)
            if end - at - 4 < size:
                break
            record = marshal.loads(memoryview(buffer)[at + 4 : at + 4 + size])  # noqa: S302 - the host's
            at += 4 + size
            self._handle(record)
        self._buffer = buffer[at:]

    def _handle(self, record: tuple[Any, ...]) -> None:
        kind = record[0]
        if kind == REQUEST or kind == OPEN:  # noqa: PLR1714, SIM109 - it is quicker
            self._begin[kind](*record[1:])
        elif kind == STOP:
            self._stop()
        elif (exchange := self.exchanges.get(record[1])) is not None:
            if kind == PART or kind == MORE:  # noqa: PLR1714, SIM109 - as above
                exchange.more(*record[2:])
            elif kind == TAKEN:
                exchange.taken(record[2])
            elif kind == GONE:
                exchange.gone(*record[2:])
            elif kind == LEFT:
                exchange.left()

    # --- for exchanges
    def say(self, kind: int, number: int, content: bytes = b"") -> None:
        """Have a record leave."""
        self.out.append(HEADER.pack(len(content), kind, number) + content)


class Window:
    """The bytes of a body that may leave before the host has sent them on.

    Args:
        size: bytes.
    """

    __slots__ = ("_left", "_room")

    def __init__(self, size: int) -> None:
        self._left = size
        self._room: asyncio.Future[None] | None = None

    async def take(self, count: int) -> None:
        """Wait until so much may leave: there has to be any room at all."""
        while self._left <= 0:
            if self._room is None:
                self._room = asyncio.get_running_loop().create_future()
            await asyncio.shield(self._room)
        self._left -= count

    def give(self, count: int) -> None:
        """There is more room."""
        self._left += count
        if self._room is not None and self._left > 0:
            if not self._room.done():
                self._room.set_result(None)
            self._room = None
