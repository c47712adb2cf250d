"""An asyncio transport over the guest's byte stream to its host, for custom protocols.

There is only one such stream, so it can be connected only once.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Any, Final, TypeVar, cast

from wetware.guest import host
from wetware.guest.loop import GuestLoop

__all__ = ["ChannelTransport", "connect", "open_streams"]

P = TypeVar("P", bound=asyncio.Protocol)

READ_BYTES: Final = 256 * 1024
HIGH_WATER_BYTES: Final = 64 * 1024


class ChannelTransport(asyncio.Transport):
    """The transport for the stream to the host.

    Args:
        loop: The guest's event loop.
        protocol: Receives the incoming data.
    """

    def __init__(self, loop: asyncio.AbstractEventLoop, protocol: asyncio.BaseProtocol) -> None:
        super().__init__({})
        self._loop = loop
        self._protocol = protocol
        self._buffer = bytearray()
        self._high = HIGH_WATER_BYTES
        self._low = HIGH_WATER_BYTES // 4
        self._reading = False
        self._read_ended = False
        self._write_paused = False
        self._eof_requested = False  # write_eof was called
        self._closing = False
        self._lost = False
        self.began = loop.create_future()
        loop.call_soon(self._notify_connection_made)

    def _notify_connection_made(self) -> None:
        self._protocol.connection_made(self)
        if not self.began.done():
            self.began.set_result(None)
        self.resume_reading()

    # --- reading ---
    def is_reading(self) -> bool:
        return self._reading

    def pause_reading(self) -> None:
        if self._reading:
            self._reading = False
            self._loop.remove_reader(host.CHANNEL_DESCRIPTOR)

    def resume_reading(self) -> None:
        if not (self._reading or self._closing or self._read_ended):
            self._reading = True
            self._loop.add_reader(host.CHANNEL_DESCRIPTOR, self._on_readable)

    def _on_readable(self) -> None:
        content = host.read(READ_BYTES)
        protocol = cast("asyncio.Protocol", self._protocol)
        if content and isinstance(self._protocol, asyncio.BufferedProtocol):
            _fill_protocol_buffers(self._protocol, content)
        elif content:
            protocol.data_received(content)
        elif content is not None:
            self.pause_reading()
            self._read_ended = True
            if not protocol.eof_received():
                self.close()

    # --- writing ---
    def write(self, data: bytes | bytearray | memoryview) -> None:
        if self._eof_requested:
            raise RuntimeError("cannot call write() after write_eof()")
        if self._lost or not data:
            return
        if not self._buffer:
            try:
                written = host.write(data)
            except BrokenPipeError as error:
                self._force_close(error)
                return
            if written == len(data):
                return
            data = memoryview(data)[written:]
            self._loop.add_writer(host.CHANNEL_DESCRIPTOR, self._on_writable)
        self._buffer += data
        if len(self._buffer) > self._high and not self._write_paused:
            self._write_paused = True
            self._protocol.pause_writing()

    def _on_writable(self) -> None:
        try:
            written = host.write(self._buffer)
        except BrokenPipeError as error:
            self._force_close(error)
            return
        del self._buffer[:written]
        if self._write_paused and len(self._buffer) <= self._low:
            self._write_paused = False
            self._protocol.resume_writing()
        if not self._buffer:
            self._loop.remove_writer(host.CHANNEL_DESCRIPTOR)
            if self._eof_requested:
                host.write_eof()
            if self._closing:
                self._force_close(None)

    def set_write_buffer_limits(self, high: int | None = None, low: int | None = None) -> None:
        self._high = high if high is not None else 4 * low if low is not None else HIGH_WATER_BYTES
        self._low = low if low is not None else self._high // 4

    def get_write_buffer_limits(self) -> tuple[int, int]:
        return self._low, self._high

    def get_write_buffer_size(self) -> int:
        return len(self._buffer)

    def can_write_eof(self) -> bool:
        return True

    def write_eof(self) -> None:
        if not self._eof_requested:
            self._eof_requested = True
            if not self._buffer:
                host.write_eof()

    # --- closing ---
    def get_protocol(self) -> asyncio.BaseProtocol:
        return self._protocol

    def set_protocol(self, protocol: asyncio.BaseProtocol) -> None:
        self._protocol = protocol

    def is_closing(self) -> bool:
        return self._closing

    def close(self) -> None:
        """Stop reading, and close once the buffered data has been sent."""
        if self._closing:
            return
        self._closing = True
        self.pause_reading()
        if not self._buffer:
            self._force_close(None)

    def abort(self) -> None:
        self._force_close(None)

    def _force_close(self, error: Exception | None) -> None:
        if self._lost:
            return
        self._lost = self._closing = True
        self.pause_reading()
        if self._buffer:
            self._loop.remove_writer(host.CHANNEL_DESCRIPTOR)
            self._buffer.clear()
        host.write_eof()
        self._loop.call_soon(self._protocol.connection_lost, error)


def _fill_protocol_buffers(protocol: asyncio.BufferedProtocol, content: bytes) -> None:
    """Copy bytes into the buffers that a `BufferedProtocol` provides."""
    view = memoryview(content)
    while view:
        buffer = memoryview(protocol.get_buffer(len(view)))
        count = min(len(buffer), len(view))
        buffer[:count] = view[:count]
        protocol.buffer_updated(count)
        view = view[count:]


async def connect(protocol: Callable[[], P]) -> tuple[ChannelTransport, P]:
    """Connect a protocol to the host, like `loop.create_connection`.

    Raises:
        LocalError: The program is already connected.
    """
    host.require_sandbox()
    loop = asyncio.get_running_loop()
    if isinstance(loop, GuestLoop):
        loop.check_no_connection()
    made = protocol()
    transport = ChannelTransport(loop, made)
    await transport.began
    return transport, made


async def open_streams(limit: int = 1 << 16) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
    """Return a reader and a writer for the stream to the host, like `asyncio.open_connection`."""
    loop = asyncio.get_running_loop()
    reader = asyncio.StreamReader(limit=limit)
    transport, protocol = await connect(lambda: asyncio.StreamReaderProtocol(reader))
    writer: Any = asyncio.StreamWriter(transport, protocol, reader, loop)
    return reader, writer
