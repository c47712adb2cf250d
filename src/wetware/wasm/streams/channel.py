"""The in-memory byte stream between a guest and its host. It uses no socket or port.

Invariants:

1. The guest's ends (`Reader`, `Writer`) are ordinary inputs and outputs: they never block a thread, and None
   means "not now; the fiber will be woken". The host's end (`Channel`) belongs to the event loop.
2. Each direction buffers `CHANNEL_BUFFER_BYTES` bytes before applying backpressure. The guest's write then
   suspends it, or gives EAGAIN if non-blocking. The host's `feed` accepts everything, but returns False.
3. Bytes that the guest writes while the loop is busy are delivered as one chunk, with one wake-up.
4. Each direction ends once, after all earlier bytes: the guest's when it closes, shuts down or exits, and the
   host's on `end`, `close` or `fail`. After `fail`, the guest never reads an EOF.
5. An unused channel costs only two empty buffers.
"""

from __future__ import annotations

import contextlib
import errno
import threading
from collections.abc import Callable
from typing import TYPE_CHECKING

from wetware.errors import ClosedError, LocalError
from wetware.wasm.common.abi import FILETYPE_SOCKET_STREAM
from wetware.wasm.common.buffers import copy_range
from wetware.wasm.common.event_loop import is_running, running_loop
from wetware.wasm.limits import CHANNEL_BUFFER_BYTES

if TYPE_CHECKING:
    import asyncio

    from wetware.wasm.streams.waker import Waker

__all__ = ["Channel", "Listener", "Reader", "Writer"]


def _broken_pipe() -> BrokenPipeError:
    return BrokenPipeError(errno.EPIPE, "the host has closed the channel")


class Reader:
    """The guest's reading end, and its buffer.

    Attributes:
        emptied: The number of times that the guest has drained the buffer.
        send_directly: If the guest is in a worker, takes bytes while none are buffered, and returns how many.
    """

    filetype = FILETYPE_SOCKET_STREAM
    __slots__ = (
        *("_buffer", "_ended", "_failed", "_guest_closed", "_lock", "_loop", "_on_space", "_waiting"),
        "emptied",
        "send_directly",
    )

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._lock = threading.Lock()
        self._loop = loop
        self._buffer = bytearray()
        self._ended = False  # the host has stopped writing
        self._failed = False  # and it has not written everything
        self._guest_closed = False  # the guest has stopped reading
        self._waiting: Waker | None = None
        self._on_space: Callable[[], None] | None = None
        self.emptied = 0
        self.send_directly: Callable[[bytes | bytearray | memoryview], int] | None = None

    # --- the guest's side ---
    def read(self, waker: Waker, limit: int) -> bytes | None:
        with self._lock:
            buffer = self._buffer
            if not buffer:
                if self._failed and not self._guest_closed:
                    raise ConnectionResetError(errno.ECONNRESET, "the connection was lost")
                if self._ended or self._guest_closed:
                    return b""
                self._waiting = waker
                return None
            if len(buffer) <= limit:
                self.emptied += 1
                chunk = bytes(buffer)
                buffer.clear()
            else:
                chunk = copy_range(buffer, 0, limit)
                del buffer[:limit]
            callback = None
            if self._on_space is not None and len(buffer) <= CHANNEL_BUFFER_BYTES // 2:
                callback, self._on_space = self._on_space, None
        if callback is not None:
            _call_on_loop(self._loop, callback)
        return chunk

    def available(self, waker: Waker) -> int | None:
        with self._lock:
            if self._buffer or self._ended or self._guest_closed:
                return len(self._buffer)
            self._waiting = waker
            return None

    def close(self) -> None:
        """Stop reading. Buffered and future bytes are dropped."""
        with self._lock:
            self._guest_closed = True
            self._buffer.clear()
            self._waiting = None
            callback, self._on_space = self._on_space, None
        if callback is not None:
            _call_on_loop(self._loop, callback)

    # --- the host's side ---
    @property
    def closed(self) -> bool:
        """Whether the guest has stopped reading."""
        return self._guest_closed

    @property
    def size(self) -> int:
        """The number of bytes buffered for the guest."""
        return len(self._buffer)

    def put(self, content: bytes | bytearray | memoryview) -> bool:
        """Add bytes for the guest. Return True if there is space for more."""
        if self.send_directly is not None and not (self._buffer or self._ended or self._guest_closed):
            if (sent := self.send_directly(content)) == len(content):
                return True
            content = memoryview(content)[sent:]
        with self._lock:
            if self._guest_closed:
                return True
            self._buffer += content
            waiting, self._waiting = self._waiting, None
            has_space = len(self._buffer) < CHANNEL_BUFFER_BYTES
        if waiting is not None:
            waiting.wake()
        return has_space

    def feed_eof(self, *, failed: bool = False) -> None:
        with self._lock:
            self._failed |= failed and not self._ended
            self._ended = True
            waiting, self._waiting = self._waiting, None
        if waiting is not None:
            waiting.wake()

    def notify_on_space(self, callback: Callable[[], None]) -> bool:
        """Arrange for `callback` to run on the event loop once the buffer is half empty.

        Returns False, and schedules nothing, if there is already space.
        """
        with self._lock:
            if self._guest_closed or len(self._buffer) < CHANNEL_BUFFER_BYTES:
                return False
            self._on_space = callback
            return True


class Writer:
    """The guest's writing end, and the bytes that the host has not received yet."""

    filetype = FILETYPE_SOCKET_STREAM
    __slots__ = (
        *("_buffer", "_end_delivered", "_ended", "_paused", "_lock", "_loop"),
        *("_notified", "_refusing", "_waiting"),
        *("on_data", "on_end", "on_first_write"),
    )

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._lock = threading.Lock()
        self._loop = loop
        self._buffer = bytearray()
        self._paused = True  # there is no receiver yet, or the host has paused
        self._notified = False
        self._ended = False  # the guest has stopped writing
        self._end_delivered = False
        self._refusing = False  # the host accepts no more
        self._waiting: Waker | None = None
        self.on_data: Callable[[bytes], object] | None = None
        self.on_end: Callable[[], object] | None = None
        self.on_first_write: Callable[[], None] | None = None

    # --- the guest's side ---
    def write(self, waker: Waker, content: bytes) -> int | None:
        with self._lock:
            if self._refusing or self._ended:
                raise _broken_pipe()
            room = CHANNEL_BUFFER_BYTES - len(self._buffer)
            if room <= 0:
                self._waiting = waker
                return None
            taken = min(room, len(content))
            self._buffer += content if taken == len(content) else memoryview(content)[:taken]
            callback = self._pending_callback()
        if callback is not None:
            waker.call_on_loop(callback)
        return taken

    def write_all_or_nothing(self, waker: Waker, content: bytes) -> bool:
        """Write all bytes and return True, or write nothing and return False.

        If the result is False, the caller can call `write` to find out why.
        """
        with self._lock:
            if self._refusing or self._ended or len(self._buffer) + len(content) > CHANNEL_BUFFER_BYTES:
                return False
            self._buffer += content
            callback = self._pending_callback()
        if callback is not None:
            waker.call_on_loop(callback)
        return True

    def write_beyond_capacity(self, waker: Waker, content: bytes) -> int | None:
        """Like `write`, but accept all bytes if the buffer has any space. The caller must limit the size."""
        with self._lock:
            if self._refusing or self._ended:
                raise _broken_pipe()
            if len(self._buffer) >= CHANNEL_BUFFER_BYTES:
                self._waiting = waker
                return None
            self._buffer += content
            callback = self._pending_callback()
        if callback is not None:
            waker.call_on_loop(callback)
        return len(content)

    def writable(self, waker: Waker) -> bool:
        with self._lock:
            if self._refusing or self._ended:
                raise _broken_pipe()
            if len(self._buffer) < CHANNEL_BUFFER_BYTES:
                return True
            self._waiting = waker
            return False

    def suspend(self) -> None:
        """Do nothing, because written bytes are delivered without a flush."""

    def close(self) -> None:
        """Stop writing."""
        with self._lock:
            if self._ended:
                return
            self._ended = True
            self._waiting = None
            self.on_first_write = None  # the callback may keep the guest's capabilities alive
            notify = self._must_notify()
        if notify:
            _call_on_loop(self._loop, self._deliver_buffered_bytes)

    def _pending_callback(self) -> Callable[[], None] | None:
        """Return the callback that the loop must run for newly written bytes, if any. Requires the lock."""
        claim, self.on_first_write = self.on_first_write, None
        return self._deliver_buffered_bytes if self._must_notify() else claim

    def _must_notify(self) -> bool:
        """Return whether `_deliver_buffered_bytes` must be scheduled for new bytes. Requires the lock."""
        if self._paused or self._notified:
            return False
        self._notified = True
        return True

    # --- the host's side ---
    @property
    def ended(self) -> bool:
        """Whether the guest has stopped writing."""
        return self._ended

    def idle_receiver(self) -> Callable[[bytes], object] | None:
        """Return `on_data` if a writer on the event loop may call it, instead of buffering its bytes."""
        return None if self._paused or self._buffer or self._refusing or self._ended else self.on_data

    def notify_on_first_write(self, claim: Callable[[], None]) -> None:
        """Call `claim` when the guest first writes. If bytes are already buffered, schedule it now."""
        with self._lock:
            written = bool(self._buffer)
            if not written and not self._ended:
                self.on_first_write = claim
        if written:
            self._loop.call_soon(claim)

    def resume_delivery(self) -> None:
        """Start delivering the guest's bytes to the host, including any that are already buffered."""
        with self._lock:
            self._paused = False
            notify = (self._ended or len(self._buffer) > 0) and self._must_notify()
        if notify:
            self._loop.call_soon(self._deliver_buffered_bytes)

    def pause_delivery(self) -> None:
        """Pause delivery until `resume_delivery`."""
        with self._lock:
            self._paused = True

    def reject_further_writes(self) -> None:
        """Accept no more bytes: buffered ones are dropped, and writes fail."""
        with self._lock:
            self._refusing = True
            self._buffer.clear()
            waiting, self._waiting = self._waiting, None
        if waiting is not None:
            waiting.wake()

    def _deliver_buffered_bytes(self) -> None:
        with self._lock:
            self._notified = False
            if self._paused:
                return
            content, self._buffer = self._buffer, bytearray()
            waiting, self._waiting = self._waiting, None
        if waiting is not None:
            waiting.wake()  # first, so that the guest can write more while the host handles this
        if content and not self._refusing and self.on_data is not None:
            self.on_data(bytes(content))
        if self._ended and self._take_end_notification() and self.on_end is not None:
            self.on_end()

    def _take_end_notification(self) -> bool:
        """Return whether `on_end` should be called now. This returns True only once."""
        with self._lock:
            over = self._ended and not (self._paused or self._buffer or self._end_delivered)
            self._end_delivered |= over
            return over


class Listener:
    """The listening socket on a guest's descriptor 3. The guest accepts its host connection from it."""

    filetype = FILETYPE_SOCKET_STREAM
    __slots__ = ("_channel",)

    def __init__(self, channel: Channel) -> None:
        self._channel: Channel | None = channel

    def accept(self) -> Channel | None:
        """Return the connection, or None if it was already accepted."""
        channel, self._channel = self._channel, None
        if channel is not None:
            channel.connected = True
        return channel

    def read(self, _waker: Waker, _limit: int) -> bytes | None:
        raise OSError(
            errno.ENOTCONN, "cannot read from a listener: accept a connection and read from the connection"
        )

    def available(self, _waker: Waker) -> int | None:
        return None if self._channel is None else 1

    def close(self) -> None:
        """Stop listening. An accepted connection stays open."""
        channel, self._channel = self._channel, None
        if channel is not None:
            channel.reader.close()
            channel.writer.close()


class Channel:
    """The host's end of a byte stream between the host and a guest. Use it only from the event loop.

    Args:
        connected: The initial value of the `connected` attribute.
        loop: A substitute that schedules callbacks if there is no event loop (`isolation/worker.py`).

    Attributes:
        reader, writer: The guest's ends.
        connected: Whether the guest has its end of the channel. This is always true for a plain stream. For a
            listening socket, it becomes true when the guest accepts the connection.
    """

    __slots__ = ("_closed", "_loop", "connected", "reader", "writer")

    def __init__(self, *, connected: bool = True, loop: asyncio.AbstractEventLoop | None = None) -> None:
        self._loop = loop = loop or running_loop()
        self._closed = False
        self.connected = connected
        self.reader = Reader(loop)
        self.writer = Writer(loop)

    # --- from the guest ---
    @property
    def has_receiver(self) -> bool:
        """Whether the channel has a receiver on the host."""
        return self.writer.on_data is not None

    def notify_on_first_write(self, claim: Callable[[], None]) -> None:
        """Register a callback that runs on the event loop if the guest writes before a receiver is set.

        The callback, `claim`, may call `receive` to become the channel's receiver.
        """
        self.writer.notify_on_first_write(claim)

    def receive(self, on_data: Callable[[bytes], object], on_end: Callable[[], object]) -> None:
        """Start receiving the guest's bytes, including those already buffered.

        Args:
            on_data: Called on the loop with all bytes written since its last call, but never within this
                call.
            on_end: Called once after the last bytes, when the guest has closed its end or exited.

        Raises:
            LocalError: The channel already has a receiver.
        """
        writer = self.writer
        if writer.on_data is not None:
            raise LocalError("this channel already has a receiver")
        writer.on_data, writer.on_end = on_data, on_end
        writer.resume_delivery()

    def pause(self) -> None:
        """Stop calling `on_data` until `resume`. The guest blocks once the buffer is full."""
        self.writer.pause_delivery()

    def resume(self) -> None:
        """Resume delivery after `pause`."""
        if not self._closed:
            self.writer.resume_delivery()

    # --- to the guest ---
    def feed(self, content: bytes | bytearray | memoryview) -> bool:
        """Send bytes to the guest, and return False if the caller should `drain` before sending more.

        All bytes are accepted in either case. As on a network, the bytes are dropped if the guest has closed
        its end or exited.

        Raises:
            ClosedError: The host has closed the channel.
        """
        if self._closed:
            raise ClosedError("cannot send: this channel was closed")
        return self.reader.put(content)

    @property
    def unread_byte_count(self) -> int:
        """The number of bytes buffered for the guest."""
        return self.reader.size

    def on_space(self, call: Callable[[], None]) -> bool:
        """Arrange for `call` to run once the buffer is half empty. Return False if there is space now."""
        return self.reader.notify_on_space(call)

    async def drain(self) -> None:
        """Wait until the buffer has space."""
        room = self._loop.create_future()
        if self.reader.notify_on_space(lambda: None if room.done() else room.set_result(None)):
            await room

    # --- closing ---
    def end(self) -> None:
        """Send EOF, which the guest reads after the buffered bytes."""
        self.reader.feed_eof()

    def fail(self) -> None:
        """Like `close`, but the guest gets `ConnectionResetError` in place of an EOF that is not yet sent."""
        self.reader.feed_eof(failed=True)
        self.close()

    def close(self) -> None:
        """Close both directions: the guest reads the buffered bytes and EOF, and its writes fail.

        Neither `on_data` nor `on_end` is called again. Idempotent.
        """
        if self._closed:
            return
        self._closed = True
        self.reader.feed_eof()
        self.writer.pause_delivery()
        self.writer.reject_further_writes()


def _call_on_loop(loop: asyncio.AbstractEventLoop, callback: Callable[[], None]) -> None:
    if is_running(loop):
        loop.call_soon(callback)
        return
    with contextlib.suppress(RuntimeError):  # the loop is closed
        loop.call_soon_threadsafe(callback)
