"""The guest's end of the stream of web requests and responses (`guest_protocol/request_records.py`).

The guest's event loop drives the stream.

Invariants:

1. All responses from one loop iteration are sent in the host call that fetches the next requests.
2. A request's task starts eagerly inside `feed`, and runs until it first waits. So most responses are ready
   when the loop next polls the host.
3. If the host's buffer is full, outgoing records are held here, and the bodies behind them wait
   (`FLOW_CONTROL_WINDOW_BYTES`).
"""

from __future__ import annotations

import asyncio
import marshal
from collections import deque
from typing import TYPE_CHECKING, Any, Final, Protocol

from wetware.base.guest_protocol.request_records import (
    ALL_RECORDS_READ,
    BODY_CHUNK,
    CLIENT_DISCONNECTED,
    CLIENT_HALF_CLOSED,
    LENGTH_FORMAT,
    RECORD_HEADER,
    REQUEST,
    STOP_SERVING,
    WEBSOCKET_MESSAGE,
    WEBSOCKET_OPEN,
    WINDOW_UPDATE,
)
from wetware.guest import host

if TYPE_CHECKING:
    from collections.abc import Callable

__all__ = ["Exchange", "RequestStream"]

MAX_BATCH_BYTES: Final = 256 * 1024
"""The size at which a batch of records for one host call is considered full."""
_READ_ACKNOWLEDGEMENT_RECORD: Final = RECORD_HEADER.pack(0, ALL_RECORDS_READ, 0)


class Exchange(Protocol):
    """An open HTTP request or WebSocket."""

    def on_data(self, *record: Any) -> None:
        """Handle more body data, or a message."""

    def on_disconnect(self, *record: Any) -> None:
        """Handle the client's disconnection."""

    def on_half_close(self) -> None:
        """Handle a half-close. The client will send nothing more, and may have disconnected."""

    def on_window_update(self, count: int) -> None:
        """Handle the host's acknowledgement that it has sent `count` bytes to the client."""


class RequestStream:
    """Exchanges records with the host.

    Args:
        begin: The function that starts an exchange, for each kind of record that opens one.
        stop: Called when no more requests will arrive.

    Attributes:
        out: The records queued for the host.
        interest: The stream events to wait for.
        exchanges: The open exchanges, by number.
    """

    __slots__ = ("_begin", "_buffer", "_held", "_read_acknowledged", "_stop", "exchanges", "interest", "out")

    def __init__(self, begin: dict[int, Callable[..., object]], stop: Callable[[], object]) -> None:
        self._begin = begin
        self._stop = stop
        self._buffer = b""
        self._held = b""
        self._read_acknowledged = True  # the host knows that everything it sent has been read
        self.out: deque[bytes] = deque()
        self.interest = host.REQUESTS_READABLE
        self.exchanges: dict[int, Exchange] = {}

    # --- for the loop
    def take_outgoing(self) -> bytes:
        """Return the bytes to write with the next poll."""
        if self._held:
            if self.interest & host.REQUESTS_WRITABLE:
                return b""
            held, self._held = self._held, b""
            return held
        out = self.out
        if not out:
            if self._read_acknowledged:
                return b""
            self._read_acknowledged = True
            return _READ_ACKNOWLEDGEMENT_RECORD
        self._read_acknowledged = True
        if len(out) == 1:
            return out.popleft()
        size, pieces = 0, []
        while out and size < MAX_BATCH_BYTES:
            piece = out.popleft()
            size += len(piece)
            pieces.append(piece)
        return b"".join(pieces)

    def requeue_unsent(self, content: bytes) -> None:
        """Queue data again for sending later, because the host's buffer was full."""
        self._held = content
        self.interest = host.REQUESTS_READABLE | host.REQUESTS_WRITABLE

    def writable(self) -> None:
        """Resume writing, now that the host has space again."""
        self.interest = host.REQUESTS_READABLE

    def feed(self, content: bytes) -> None:
        """Handle received bytes. Empty bytes mean EOF."""
        if not content:
            self.interest &= ~host.REQUESTS_READABLE
            self._stop()
            return
        self._read_acknowledged = False
        buffer = self._buffer + content if self._buffer else content
        at, end = 0, len(buffer)
        while end - at >= 4:
            (size,) = LENGTH_FORMAT.unpack_from(buffer, at)
            if end - at - 4 < size:
                break
            record = marshal.loads(memoryview(buffer)[at + 4 : at + 4 + size])  # noqa: S302 - the host's
            at += 4 + size
            self._handle(record)
        self._buffer = buffer[at:]

    def _handle(self, record: tuple[Any, ...]) -> None:
        kind = record[0]
        if kind == REQUEST or kind == WEBSOCKET_OPEN:  # noqa: PLR1714, SIM109 - faster than `in`
            self._begin[kind](*record[1:])
        elif kind == STOP_SERVING:
            self._stop()
        elif (exchange := self.exchanges.get(record[1])) is not None:
            if kind == BODY_CHUNK or kind == WEBSOCKET_MESSAGE:  # noqa: PLR1714, SIM109 - as above
                exchange.on_data(*record[2:])
            elif kind == WINDOW_UPDATE:
                exchange.on_window_update(record[2])
            elif kind == CLIENT_DISCONNECTED:
                exchange.on_disconnect(*record[2:])
            elif kind == CLIENT_HALF_CLOSED:
                exchange.on_half_close()

    # --- for exchanges
    def send_record(self, kind: int, number: int, content: bytes = b"") -> None:
        """Queue a record for the host."""
        self.out.append(RECORD_HEADER.pack(len(content), kind, number) + content)


class FlowControlWindow:
    """A flow control window, which limits the body bytes that the host has not acknowledged.

    Args:
        size: The initial credit in bytes.
    """

    __slots__ = ("_credit", "_has_credit")

    def __init__(self, size: int) -> None:
        self._credit = size
        self._has_credit: asyncio.Future[None] | None = None

    async def acquire(self, count: int) -> None:
        """Wait until the credit is positive, then subtract `count` bytes. The credit may become negative."""
        while self._credit <= 0:
            if self._has_credit is None:
                self._has_credit = asyncio.get_running_loop().create_future()
            await asyncio.shield(self._has_credit)
        self._credit -= count

    def release(self, count: int) -> None:
        """Add credit, and wake the waiting senders."""
        self._credit += count
        if self._has_credit is not None and self._credit > 0:
            if not self._has_credit.done():
                self._has_credit.set_result(None)
            self._has_credit = None
