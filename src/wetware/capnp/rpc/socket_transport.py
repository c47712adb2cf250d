"""A low-overhead transport for a connected socket: one system call per read or write.

asyncio's own transport takes twice as many steps for a small message, all of them interpreted.

Invariants:

1. It behaves like an asyncio transport: an exception in the protocol ends the connection, and
   `connection_lost` is called once, last, in its own loop iteration.
2. Bytes that the kernel does not accept immediately are copied, buffered, and sent in order.
3. A socket has one owner: `from_asyncio_transport` closes the previous transport without notifying its
   protocol.

Tests: `tests/capnp/test_socket_transport.py`.
"""

from __future__ import annotations

import asyncio
import os
import socket
from collections import deque
from contextlib import suppress
from typing import Any, Final

__all__ = ["SocketTransport", "from_asyncio_transport"]

_HIGH_WATER_BYTES: Final = 64 << 10
"""The default high-water mark of the write buffer, in bytes."""


class SocketTransport:
    """The transport of a stream socket. It has no asyncio base class, which would prevent compiling it.

    Args:
        sock: a connected socket, which the transport closes.

    Attributes:
        extra: the values of `get_extra_info`, in addition to `socket`.
    """

    def __init__(self, sock: socket.socket) -> None:
        sock.setblocking(False)
        self.extra: dict[str, Any] = {"sockname": sock.getsockname()}
        with suppress(OSError):  # the peer may have disconnected already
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
        self._initial_bytes: bytes | None = None
        self._waiting: deque[memoryview] = deque()
        self._size = 0
        self._high, self._low = _HIGH_WATER_BYTES, _HIGH_WATER_BYTES // 4
        self._full = False
        self._closing = False
        self._lost = False
        self._eof_requested = False

    # --- the interface of asyncio's transports
    def get_extra_info(self, name: str, default: Any = None) -> Any:
        """Return `socket`, `peername`, `sockname`, or an entry of `extra`."""
        return self._sock if name == "socket" else self.extra.get(name, default)

    def set_protocol(self, protocol: Any) -> None:
        """Set the protocol, a `BufferedProtocol`."""
        self._protocol = protocol
        self._get_buffer = protocol.get_buffer
        self._buffer_updated = protocol.buffer_updated
        if self._initial_bytes is not None:
            self._loop.call_soon(self._start_reading)

    def defer_to_next_protocol(self, received: bytes) -> None:
        """Pause reading until a new protocol is set, and then deliver `received` to that protocol first."""
        self.pause_reading()
        self._initial_bytes = received

    def _start_reading(self) -> None:
        early, self._initial_bytes = self._initial_bytes, None
        try:
            while early and not self._lost:
                room = self._get_buffer(-1)
                size = min(len(early), len(room))
                room[:size] = early[:size]
                early = early[size:]
                self._buffer_updated(size)
        except Exception as error:  # noqa: BLE001 - rule 1
            self._on_protocol_failure(error)
        self.resume_reading()

    def get_protocol(self) -> Any:
        """Return the current protocol."""
        return self._protocol

    def is_reading(self) -> bool:
        """Return whether reading is active."""
        return self._reading

    def pause_reading(self) -> None:
        """Stop reading from the socket."""
        if self._reading:
            self._reading = False
            self._loop.remove_reader(self._descriptor)

    def resume_reading(self) -> None:
        """Resume reading from the socket."""
        if not (self._reading or self._closing) and self._initial_bytes is None:
            self._reading = True
            self._loop.add_reader(self._descriptor, self._on_readable)

    def set_write_buffer_limits(self, high: int | None = None, low: int | None = None) -> None:
        """Set the high-water and low-water marks for write flow control."""
        if high is None:
            high = _HIGH_WATER_BYTES if low is None else 4 * low
        self._high, self._low = high, high // 4 if low is None else low

    def get_write_buffer_size(self) -> int:
        """Return the number of buffered bytes."""
        return self._size

    def can_write_eof(self) -> bool:
        """Return True: a socket can be half-closed."""
        return True

    def is_closing(self) -> bool:
        """Return whether the transport is closing or closed."""
        return self._closing

    # --- reading
    def _on_readable(self) -> None:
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
            self._on_protocol_failure(error)
            return
        try:
            if size:
                self._buffer_updated(size)
            elif self._protocol.eof_received():
                self.pause_reading()
            else:
                self.close()
        except Exception as error:  # noqa: BLE001 - rule 1
            self._on_protocol_failure(error)

    # --- writing
    def write(self, data: Any) -> None:
        """Send bytes, and buffer those that the kernel does not accept."""
        if self._closing or self._eof_requested:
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
            self._loop.add_writer(self._descriptor, self._on_writable)
        rest = memoryview(bytes(memoryview(data)[sent:]))
        if not rest:
            return
        self._waiting.append(rest)
        self._size += len(rest)
        if self._size > self._high and not self._full:
            self._full = True
            self._notify_protocol(self._protocol.pause_writing)

    def _on_writable(self) -> None:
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
            self._notify_protocol(self._protocol.resume_writing)
        if not waiting and not self._lost:
            self._loop.remove_writer(self._descriptor)
            if self._closing:
                self._end(None)
            elif self._eof_requested:
                self._shutdown_write()

    def _notify_protocol(self, what: Any) -> None:
        try:
            what()
        except Exception as error:  # noqa: BLE001 - rule 1
            self._on_protocol_failure(error)

    # --- closing
    def write_eof(self) -> None:
        """Close the write side once the buffer is flushed. Reading continues."""
        if not (self._eof_requested or self._closing):
            self._eof_requested = True
            if not self._waiting:
                self._shutdown_write()

    def _shutdown_write(self) -> None:
        with suppress(OSError):  # the peer has disconnected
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

    def _on_protocol_failure(self, error: Exception) -> None:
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
        self._loop.call_soon(self._connection_lost, error)

    def _connection_lost(self, error: Exception | None) -> None:
        protocol, self._protocol = self._protocol, None
        self._get_buffer = self._buffer_updated = None
        try:
            if protocol is not None:
                protocol.connection_lost(error)
        finally:
            self._sock.close()


def from_asyncio_transport(transport: Any) -> Any:
    """Move the socket of an asyncio transport to a `SocketTransport`, which does not read yet.

    Return the transport unchanged if it has unsent bytes, or is not a plain socket (TLS, a guest's channel).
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
