"""The kinds of stdin that a process can have.

Invariants:

1. Nothing here blocks the calling thread. If no data is available, `read` registers the fiber and returns
   None, and the fiber is woken when data arrives.
2. A piped stdin is bounded: the writer waits while `INPUT_BUFFER_BYTES` bytes are buffered.
3. The host's own stdin is read only when a guest asks for data.
"""

from __future__ import annotations

import contextlib
import errno
import os
import select
import stat
import sys
import threading
from typing import TYPE_CHECKING, Final, Protocol

from wetware.errors import BrokenError, ClosedError, LocalError
from wetware.wasm.common.abi import FILETYPE_CHARACTER_DEVICE, FILETYPE_UNKNOWN
from wetware.wasm.common.buffers import copy_range
from wetware.wasm.common.event_loop import new_event, running_loop
from wetware.wasm.limits import INPUT_BUFFER_BYTES
from wetware.wasm.streams.waker import waker_to_keep

if TYPE_CHECKING:
    from wetware.wasm.streams.waker import Waker

__all__ = ["CLOSED_INPUT", "BytesInput", "InheritedInput", "Input", "InputWriter", "PipeInput"]


class Input(Protocol):
    """The stream that a guest reads from descriptor 0."""

    filetype: int

    def read(self, waker: Waker, limit: int) -> bytes | None:
        """Read at most `limit` bytes.

        Returns b"" at EOF, or None if no data is available yet, in which case the fiber will be woken.
        """

    def available(self, waker: Waker) -> int | None:
        """Return the number of bytes that can be read without waiting, or 0 at EOF.

        Returns None if no data is available yet, in which case the fiber will be woken.
        """

    def close(self) -> None:
        """Close the stream, because the process has ended or closed its descriptor."""


class _ClosedInput:
    filetype = FILETYPE_UNKNOWN
    was_read = False  # by any guest of this operating-system process, for a hint of `ww run`

    def read(self, _waker: Waker, _limit: int) -> bytes | None:
        self.was_read = True
        return b""

    def available(self, _waker: Waker) -> int | None:
        return 0

    def close(self) -> None:
        pass


CLOSED_INPUT: Final = _ClosedInput()
"""The default stdin, which is always at EOF."""


class BytesInput:
    """A stdin with a fixed content."""

    filetype = FILETYPE_UNKNOWN
    __slots__ = ("_content",)

    def __init__(self, content: bytes) -> None:
        self._content = memoryview(content)

    @property
    def content(self) -> bytes:
        """The unread bytes."""
        return bytes(self._content)

    def replace(self, content: bytes) -> None:
        """Replace the unread bytes."""
        self._content = memoryview(content)

    def read(self, _waker: Waker, limit: int) -> bytes | None:
        chunk = bytes(self._content[:limit])
        self._content = self._content[limit:]
        return chunk

    def read_framed(self, limit: int) -> bytes:
        """Read the next message, which has a four-byte length prefix.

        Returns b"" if it is incomplete or larger than `limit`.
        """
        content = self._content
        end = 4 + int.from_bytes(content[:4], "big")
        if len(content) < end or end > limit:
            return b""
        self._content = content[end:]
        return bytes(content[4:end])

    def available(self, _waker: Waker) -> int | None:
        return len(self._content)

    def close(self) -> None:
        self._content = memoryview(b"")


class PipeInput:
    """A stdin that the spawner writes to from the event loop.

    At most `INPUT_BUFFER_BYTES` bytes are buffered.
    """

    filetype = FILETYPE_UNKNOWN
    __slots__ = (
        *("_buffer", "_full", "_guest_closed", "_has_space", "_lock", "_loop", "_sealed", "_turn"),
        *("_waiting", "_writers"),
    )

    def __init__(self) -> None:
        import asyncio  # see `common/event_loop.py`

        self._lock = threading.Lock()
        self._buffer = bytearray()
        self._sealed = False  # the writer has closed its end
        self._guest_closed = False  # the guest has closed its end
        self._full = False  # a writer is waiting for space
        self._waiting: Waker | None = None
        self._has_space = new_event()
        self._turn = asyncio.Lock()
        self._writers = 0  # those that have the turn or wait for it
        self._loop = running_loop()

    async def feed(self, content: bytes | memoryview) -> None:
        """See `InputWriter.write`."""
        self._writers += 1
        try:
            # Without turns, a new write could take the space that an earlier one was woken for.
            async with self._turn:
                await self._feed_in_turn(memoryview(content))
        finally:
            self._writers -= 1

    async def _feed_in_turn(self, view: memoryview) -> None:
        while view:
            with self._lock:
                if self._sealed:
                    raise ClosedError("cannot write: this stdin was closed")
                if self._guest_closed:
                    raise BrokenError("cannot write: the process has closed its stdin or ended")
                room = INPUT_BUFFER_BYTES - len(self._buffer)
                self._buffer += view[:room]
                view = view[max(0, room) :]
                self._full = bool(view)
                self._has_space.clear()
                waiting, self._waiting = self._waiting, None
            if waiting is not None:
                waiting.wake()
            if view:
                await self._has_space.wait()

    def feed_nowait(self, content: bytes) -> bool:
        """See `InputWriter.write_nowait`."""
        with self._lock:
            if (
                self._sealed
                or self._guest_closed
                or self._writers
                or len(self._buffer) + len(content) > INPUT_BUFFER_BYTES
            ):
                return False
            self._buffer += content
            waiting, self._waiting = self._waiting, None
        if waiting is not None:
            waiting.wake()
        return True

    def read_framed(self, limit: int) -> bytes:
        """Like `BytesInput.read_framed`."""
        with self._lock:
            end = 4 + int.from_bytes(self._buffer[:4], "big")
            if len(self._buffer) < end or end > limit:
                return b""
            content = bytes(self._buffer[4:end])
            del self._buffer[:end]
            self._wake_writer()
        return content

    def feed_eof(self) -> None:
        """See `InputWriter.close`."""
        with self._lock:
            self._sealed = True
            waiting, self._waiting = self._waiting, None
        if waiting is not None:
            waiting.wake()

    def read(self, waker: Waker, limit: int) -> bytes | None:
        with self._lock:
            if not self._buffer:
                if self._sealed:
                    return b""
                self._waiting = waker_to_keep(self._waiting, waker)
                return None
            chunk = copy_range(self._buffer, 0, limit)
            del self._buffer[:limit]
            self._wake_writer()
        return chunk

    def available(self, waker: Waker) -> int | None:
        with self._lock:
            if self._buffer or self._sealed:
                return len(self._buffer)
            self._waiting = waker_to_keep(self._waiting, waker)
            return None

    def close(self) -> None:
        with self._lock:
            self._guest_closed = True
            self._buffer.clear()
            self._waiting = None
            self._wake_writer()

    def _wake_writer(self) -> None:
        """Wake the writer if it is waiting for space. Requires the lock."""
        if self._full:
            self._full = False
            with contextlib.suppress(RuntimeError):  # the loop is closed
                self._loop.call_soon_threadsafe(self._has_space.set)


class InputWriter:
    """The writing end of a process's stdin."""

    __slots__ = ("_pipe",)

    def __init__(self, pipe: PipeInput) -> None:
        self._pipe = pipe

    async def write(self, content: bytes) -> None:
        """Send bytes to the guest, waiting while its buffer is full. Writes arrive whole and in call order.

        Raises:
            ClosedError: This end is already closed.
            BrokenError: The process has ended or closed its stdin.
        """
        await self._pipe.feed(content)

    def write_nowait(self, content: bytes) -> bool:
        """Send all bytes and return True, or send none and return False if `write` would wait or raise."""
        return self._pipe.feed_nowait(content)

    def write_eof(self) -> None:
        """Send EOF, which the guest reads after the buffered bytes. Idempotent."""
        self._pipe.feed_eof()

    def close(self) -> None:
        """Send EOF, like `write_eof`."""
        self._pipe.feed_eof()


class InheritedInput:
    """The host's own stdin. It is read only on demand, so that input for other readers is not consumed."""

    __slots__ = ("_descriptor", "_lock", "_loop", "_pollable", "_watching", "closed", "filetype")

    def __init__(self, descriptor: int = 0) -> None:
        self._descriptor = descriptor
        self._lock = threading.Lock()
        self._loop = running_loop()
        self._watching: Waker | None = None
        self.closed = False
        try:
            if descriptor == 0 and sys.__stdin__ is None:  # another file may have reused descriptor 0
                raise OSError(errno.EBADF, os.strerror(errno.EBADF))
            mode = os.fstat(descriptor).st_mode
        except OSError:
            raise LocalError(
                "the host program has no stdin to pass on; use another stdin for the process"
            ) from None
        self._pollable = not stat.S_ISREG(mode)
        self.filetype = FILETYPE_CHARACTER_DEVICE if os.isatty(descriptor) else FILETYPE_UNKNOWN

    def _is_readable(self) -> bool:
        if not self._pollable:
            return True
        poller = select.poll()
        poller.register(self._descriptor, select.POLLIN)
        return bool(poller.poll(0))

    def read(self, waker: Waker, limit: int) -> bytes | None:
        if self._is_readable():
            with contextlib.suppress(BlockingIOError):  # another reader of the pipe was faster
                return os.read(self._descriptor, limit)
        self._wake_when_readable(waker)
        return None

    def available(self, waker: Waker) -> int | None:
        if self._is_readable():
            return 1
        self._wake_when_readable(waker)
        return None

    def _wake_when_readable(self, waker: Waker) -> None:
        with self._lock:
            first, self._watching = self._watching is None, waker_to_keep(self._watching, waker)
        if first:
            self._loop.call_soon_threadsafe(self._watch_for_input)

    def _watch_for_input(self) -> None:
        self._loop.add_reader(self._descriptor, self._on_readable)

    def _on_readable(self) -> None:
        self._loop.remove_reader(self._descriptor)
        with self._lock:
            waker, self._watching = self._watching, None
        if waker is not None:
            waker.wake()

    def close(self) -> None:
        with self._lock:
            watching, self._watching = self._watching, None
            self.closed = True
        if watching is not None:
            with contextlib.suppress(RuntimeError):  # the loop is closed, and its readers with it
                self._loop.call_soon_threadsafe(self._loop.remove_reader, self._descriptor)
