"""Relays an isolated guest's channel over a socket to its worker.

Both ends of the channel stay in the node, so the host uses the channel as it does for any other guest. Only
`wake` may be called off the event loop.
"""

from __future__ import annotations

import asyncio
import contextlib
import select
import socket
from typing import TYPE_CHECKING, Final

from wetware.wasm.common.event_loop import is_running

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.wasm.streams.channel import Channel

__all__ = ["ChannelSocket"]

_CHUNK_BYTES: Final = 64 * 1024


class ChannelSocket:
    """Relays bytes between a channel on the node and the worker process that runs the channel's guest.

    Args:
        connection: The socket to the worker.
        channel: The channel.
        ended: Called once the guest has stopped writing, and all its bytes are in the channel.
        failed: Called in place of sending EOF if the channel has failed, once its bytes are in the socket.
    """

    def __init__(
        self,
        connection: socket.socket,
        channel: Channel,
        ended: Callable[[], None],
        failed: Callable[[], None] | None = None,
    ) -> None:
        connection.setblocking(False)
        self._socket = connection
        self._channel = channel
        self._reader, self._writer = channel.reader, channel.writer
        self._loop = asyncio.get_running_loop()
        self._received = b""  # bytes from the guest that the channel has no space for
        self._unsent = b""  # bytes for the guest that the socket has no space for
        self._reads = True  # the worker may send more
        self._writes = True  # the worker still accepts data
        self._woken = False
        self._is_sending = False
        self._awaits_space = False  # the loop watches whether the socket is writable
        self._closed = False
        self._ended, self._failed = ended, failed
        self._loop.add_reader(connection.fileno(), self._on_readable)
        self._reader.send_directly = self._send_directly
        self._send()

    # --- a stream's `Waker` ---
    def wake(self) -> None:
        """Retry pending transfers in both directions. Thread-safe."""
        if self._woken:
            return
        if is_running(self._loop) and not (self._received or self._unsent or self._is_sending):
            self._send()  # on the loop's own thread, this saves three system calls and an iteration
            return
        self._woken = True
        with contextlib.suppress(RuntimeError):  # the loop is closed
            self._loop.call_soon_threadsafe(self._resume_relaying)

    def call_on_loop(self, callback: Callable[[], object]) -> None:
        self._loop.call_soon(callback)

    def _resume_relaying(self) -> None:
        self._woken = False
        if self._closed:
            return
        if self._received:
            self._forward_received()
            if not self._received and self._reads:
                self._loop.add_reader(self._socket.fileno(), self._on_readable)
        self._send()

    # --- from the guest ---
    def _on_readable(self) -> None:
        try:
            self._received = self._socket.recv(_CHUNK_BYTES)
        except BlockingIOError:
            return
        except OSError:
            self._received = b""
        if not self._received:
            if _is_shut_down(self._socket):
                self._reader.close()
            self._writer.close()
            self._stop_reading()
            return
        self._channel.connected = True
        if (receive := self._writer.idle_receiver()) is not None:
            content, self._received = self._received, b""
            receive(content)  # this saves each call two copies, and an iteration of the loop
            return
        self._forward_received()
        if self._received:  # reading more would overwrite them
            self._loop.remove_reader(self._socket.fileno())

    @property
    def is_finished(self) -> bool:
        """Whether the guest has stopped writing to this channel."""
        return not self._reads

    def _stop_reading(self) -> None:
        self._reads = False
        self._loop.remove_reader(self._socket.fileno())
        self._ended()

    def _forward_received(self) -> None:
        try:
            while self._received:
                taken = self._writer.write(self, self._received)
                if taken is None:
                    return
                self._received = self._received[taken:]
        except OSError:  # the host has closed the channel: the guest's next write fails, too
            self._received = b""
            self._stop_reading()
            with contextlib.suppress(OSError):
                self._socket.shutdown(socket.SHUT_RD)

    # --- to the guest ---
    def _send_directly(self, content: bytes | bytearray | memoryview) -> int:
        if self._unsent or self._is_sending or not self._writes:
            return 0
        try:
            return self._socket.send(content)
        except OSError:  # `_send_available` meets it again
            return 0

    def _send(self) -> None:
        self._is_sending = True  # reading from the channel can wake this object again
        try:
            self._send_available()
        finally:
            self._is_sending = False

    def _send_available(self) -> None:
        if self._closed:  # by the callback `ended`
            return
        while self._writes:
            if not self._unsent:
                try:
                    content = self._reader.read(self, _CHUNK_BYTES)
                except ConnectionResetError:
                    self._writes = False
                    if self._failed is not None:
                        self._loop.call_soon(self._failed)  # the worker may not have this socket yet
                    break
                if content is None:
                    break
                if not content:
                    self._writes = False
                    with contextlib.suppress(OSError):
                        self._socket.shutdown(socket.SHUT_WR)
                    break
                self._unsent = content
            try:
                self._unsent = self._unsent[self._socket.send(self._unsent) :]
            except BlockingIOError:
                self._loop.add_writer(self._socket.fileno(), self._send)
                self._awaits_space = True
                return
            except OSError:
                self._writes = False
                self._unsent = b""
                self._reader.close()
        if self._awaits_space:
            self._awaits_space = False
            self._loop.remove_writer(self._socket.fileno())

    def close(self) -> None:
        """Close the socket and the guest's reader and writer, after the guest has ended."""
        if not self._closed:
            self._closed = True
            self._reader.send_directly = None
            self._loop.remove_reader(self._socket.fileno())
            self._loop.remove_writer(self._socket.fileno())
            self._socket.close()
            self._reader.close()
            self._writer.close()


def _is_shut_down(connection: socket.socket) -> bool:
    """Return whether the other end has shut down both directions."""
    poller = select.poll()
    poller.register(connection, 0)
    return any(events & select.POLLHUP for _, events in poller.poll(0))
