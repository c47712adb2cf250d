"""A connected socket as a transport: one system call to read, one to write, and few steps between.

asyncio's own takes twice the steps for a small message, all of them interpreted.

Rules that hold here:

1. To its protocol it is what a transport of asyncio is: what fails in the protocol ends the connection, and
   `connection_lost` comes in a turn of its own, last, and once (test_a_protocol_that_fails).
2. What the system does not take at once is copied, waits, and is sent in its order
   (test_more_than_the_system_takes).
3. A socket has one owner: `take_over` lets the transport that it had end without a word to anybody.

The named tests are in `tests/capnp/test_socket_transport.py`.
"""

from __future__ import annotations

import asyncio
import os
import socket
from collections import deque
from contextlib import suppress
from typing import Any, Final

__all__ = ["SocketTransport", "take_over"]

_HIGH: Final = 64 << 10
"""Bytes that wait before the protocol is asked to pause, unless it says otherwise."""


class SocketTransport:
    """The transport of a stream socket. It derives from no class of asyncio's, so that it can be native code.

    Args:
        sock: connected; the transport closes it.

    Attributes:
        extra: what `get_extra_info` tells besides `socket`.
    """

    def __init__(self, sock: socket.socket) -> None:
        sock.setblocking(False)
        self.extra: dict[str, Any] = {"sockname": sock.getsockname()}
        with suppress(OSError):  # it may be gone already
            self.extra["peername"] = sock.getpeername()
        self._loop = asyncio.get_running_loop()
        self._sock = sock
        self._descriptor = sock.fileno()
        self._receive: Any = sock.recv_into
        self._send: Any = sock.send
        self._protocol: Any = None
        self._get_buffer: Any = None
        self._buffer_updated: Any = None
        self._reading = False
        self._early: bytes | None = None
        self._waiting: deque[memoryview] = deque()
        self._size = 0
        self._high, self._low = _HIGH, _HIGH // 4
        self._full = False
        self._closing = False
        self._lost = False
        self._ends = False

    # --- what asyncio's transports have
    def get_extra_info(self, name: str, default: Any = None) -> Any:
        """`socket`, `peername`, `sockname`, and what was said of it."""
        return self._sock if name == "socket" else self.extra.get(name, default)

    def set_protocol(self, protocol: Any) -> None:
        """Say who listens, a `BufferedProtocol`."""
        self._protocol = protocol
        self._get_buffer = protocol.get_buffer
        self._buffer_updated = protocol.buffer_updated
        if self._early is not None:
            self._loop.call_soon(self._begin)

    def hand_on(self, received: bytes) -> None:
        """Wait for the next protocol, to which belongs what the present one has received."""
        self.pause_reading()
        self._early = received

    def _begin(self) -> None:
        early, self._early = self._early, None
        try:
            while early and not self._lost:
                room = self._get_buffer(-1)
                size = min(len(early), len(room))
                room[:size] = early[:size]
                early = early[size:]
                self._buffer_updated(size)
        except Exception as error:  # noqa: BLE001 - rule 1
            self._failed(error)
        self.resume_reading()

    def get_protocol(self) -> Any:
        """The protocol that listens."""
        return self._protocol

    def is_reading(self) -> bool:
        """Whether what comes is handed on."""
        return self._reading

    def pause_reading(self) -> None:
        """Leave what comes to the system."""
        if self._reading:
            self._reading = False
            self._loop.remove_reader(self._descriptor)

    def resume_reading(self) -> None:
        """Hand on what comes."""
        if not (self._reading or self._closing) and self._early is None:
            self._reading = True
            self._loop.add_reader(self._descriptor, self._readable)

    def set_write_buffer_limits(self, high: int | None = None, low: int | None = None) -> None:
        """How many bytes may wait before the protocol is asked to pause, and how few before it may go on."""
        if high is None:
            high = _HIGH if low is None else 4 * low
        self._high, self._low = high, high // 4 if low is None else low

    def get_write_buffer_size(self) -> int:
        """Bytes that the system has not taken yet."""
        return self._size

    def can_write_eof(self) -> bool:
        """True: a socket can be half-closed."""
        return True

    def is_closing(self) -> bool:
        """Whether it was closed."""
        return self._closing

    # --- reading
    def _readable(self) -> None:
        if not self._reading:
            return
        try:
            size: int = self._receive(self._get_buffer(-1))
        except BlockingIOError:
            return
        except OSError as error:
            self._end(error)
            return
        except Exception as error:  # noqa: BLE001 - the protocol's: rule 1
            self._failed(error)
            return
        try:
            if size:
                self._buffer_updated(size)
            elif self._protocol.eof_received():
                self.pause_reading()
            else:
                self.close()
        except Exception as error:  # noqa: BLE001 - rule 1
            self._failed(error)

    # --- writing
    def write(self, data: Any) -> None:
        """Send bytes, or let them wait."""
        if self._closing or self._ends:
            return
        sent = 0
        if not self._waiting:
            try:
                sent = self._send(data)
            except BlockingIOError:
                pass
            except OSError as error:
                self._end(error)
                return
            if sent == len(data):
                return
            self._loop.add_writer(self._descriptor, self._writable)
        rest = memoryview(bytes(memoryview(data)[sent:]))
        if not rest:
            return
        self._waiting.append(rest)
        self._size += len(rest)
        if self._size > self._high and not self._full:
            self._full = True
            self._tell(self._protocol.pause_writing)

    def _writable(self) -> None:
        waiting = self._waiting
        try:
            while waiting:
                first = waiting[0]
                sent: int = self._send(first)
                self._size -= sent
                if sent < len(first):
                    waiting[0] = first[sent:]
                    break
                waiting.popleft()
        except BlockingIOError:
            pass
        except OSError as error:
            self._end(error)
            return
        if self._full and self._size <= self._low:
            self._full = False
            self._tell(self._protocol.resume_writing)
        if not waiting and not self._lost:
            self._loop.remove_writer(self._descriptor)
            if self._closing:
                self._end(None)
            elif self._ends:
                self._shut()

    def _tell(self, what: Any) -> None:
        try:
            what()
        except Exception as error:  # noqa: BLE001 - rule 1
            self._failed(error)

    # --- the end
    def write_eof(self) -> None:
        """Say that this was all, once it is sent; what comes is still read."""
        if not (self._ends or self._closing):
            self._ends = True
            if not self._waiting:
                self._shut()

    def _shut(self) -> None:
        with suppress(OSError):  # the other end has gone
            self._sock.shutdown(socket.SHUT_WR)

    def close(self) -> None:
        """End the connection once everything is sent."""
        if not self._closing:
            self.pause_reading()
            self._closing = True
            if not self._waiting:
                self._end(None)

    def abort(self) -> None:
        """End the connection now."""
        self._end(None)

    def _failed(self, error: Exception) -> None:
        self._loop.call_exception_handler(
            {
                "message": "unexpected error in a connection's protocol handler",
                "exception": error,
                "protocol": self._protocol,
            }
        )
        self._end(error)

    def _end(self, error: Exception | None) -> None:
        if self._lost:
            return
        self._lost = True
        self.pause_reading()
        self._closing = True
        if self._waiting:
            self._waiting.clear()
            self._size = 0
            self._loop.remove_writer(self._descriptor)
        self._loop.call_soon(self._gone, error)

    def _gone(self, error: Exception | None) -> None:
        protocol, self._protocol = self._protocol, None
        self._get_buffer = self._buffer_updated = None
        try:
            if protocol is not None:
                protocol.connection_lost(error)
        finally:
            self._sock.close()


def take_over(transport: Any) -> Any:
    """The socket of a transport of asyncio's under a `SocketTransport`, which does not read yet.

    It is the transport itself where that has something to send still, or is more than a socket (TLS, a
    guest's channel).
    """
    if isinstance(transport, SocketTransport):
        return transport
    known = transport.get_extra_info("socket")
    if (
        known is None
        or transport.is_closing()
        or transport.get_write_buffer_size()
        or transport.get_extra_info("ssl_object") is not None
    ):
        return transport
    sock = socket.socket(fileno=os.dup(known.fileno()))
    transport.set_protocol(asyncio.BufferedProtocol())
    transport.abort()
    return SocketTransport(sock)
