"""Carries the standard streams of a command between the node and a worker (`sandbox_messages.py`).

Each stream has its own window, so one that nobody reads delays no other.
"""

from __future__ import annotations

import contextlib
import errno
import os
from typing import TYPE_CHECKING

from wetware.wasm.common.abi import FILETYPE_UNKNOWN
from wetware.wasm.common.event_loop import running_loop
from wetware.wasm.isolation.messages import MessageError
from wetware.wasm.isolation.sandbox_messages import WINDOW_BYTES, ToNode, ToWorker

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.wasm.streams.inputs import Input
    from wetware.wasm.streams.outputs import Output
    from wetware.wasm.streams.waker import Waker

__all__ = ["NodeStream", "WorkerStream"]


class WorkerStream:
    """The worker's end, which is used either as an `Input` or as an `Output`."""

    filetype = FILETYPE_UNKNOWN

    def __init__(self, number: int, send: Callable[[ToNode, int, bytes], None]) -> None:
        self._number, self._send = number, send
        self._unread = memoryview(b"")
        self._room = WINDOW_BYTES
        self._has_asked = self._has_ended = False
        self._waker: Waker | None = None

    def on_response(self, value: bytes | int) -> None:
        """Take the value of `INPUT` or `WRITTEN`."""
        if isinstance(value, bytes):
            self._unread, self._has_asked, self._has_ended = memoryview(value), False, not value
        else:
            self._room += value
            self._has_ended |= value < 0
        waker, self._waker = self._waker, None
        if waker is not None:
            waker.wake()

    def available(self, waker: Waker) -> int | None:
        if self._unread or self._has_ended:
            return len(self._unread)
        if not self._has_asked:
            self._send(ToNode.READ, self._number, b"")
        self._has_asked, self._waker = True, waker
        return None

    def read(self, waker: Waker, limit: int) -> bytes | None:
        if self.available(waker) is None:
            return None
        content, self._unread = bytes(self._unread[:limit]), self._unread[limit:]
        return content

    def writable(self, waker: Waker) -> bool:
        if self._has_ended:
            raise OSError(errno.EPIPE, os.strerror(errno.EPIPE))
        if not self._room:
            self._waker = waker
        return self._room > 0

    def write(self, waker: Waker, content: bytes) -> int | None:
        if not self.writable(waker):
            return None
        part = content[: self._room]
        self._room -= len(part)
        self._send(ToNode.WRITE, self._number, part)
        return len(part)

    def suspend(self) -> None:
        """Do nothing: the bytes are sent after each time slice."""

    def close(self) -> None:
        self._send(ToNode.CLOSE, self._number, b"")


class NodeStream:
    """The node's end, which serves either `source` or `output`. Only `wake` may be called off the loop.

    Attributes:
        received, delivered: How many bytes the worker has written, and how many of them have been passed on.
        on_progress: Called after bytes were passed on.
        on_cut: Called for `CUT`.
    """

    def __init__(
        self,
        number: int,
        send: Callable[[ToWorker, int, object], None],
        source: Input | None,
        output: Output | None,
    ) -> None:
        self._number, self._send, self._source, self._output = number, send, source, output
        self._loop = running_loop()
        self._unwritten = bytearray()
        self._is_asked = self._is_closing = False
        self.received = self.delivered = self._confirmed = 0
        self.on_progress: Callable[[], None] | None = None
        self.on_cut: Callable[[], None] = lambda: None

    def handle(self, kind: ToNode, content: bytes) -> None:
        """Handle `READ`, `WRITE` or `CLOSE`. Raises `MessageError`."""
        if kind == ToNode.CLOSE:
            self._is_closing = True
        elif kind == ToNode.READ and self._source is not None:
            self._is_asked = True
        elif self._output is not None and len(self._unwritten) + len(content) <= WINDOW_BYTES:
            self._unwritten += content
            self.received += len(content)
        else:
            raise MessageError("a write to a command's stream exceeds its window")
        self._transfer()

    def wake(self) -> None:
        with contextlib.suppress(RuntimeError):  # the loop is closed
            self._loop.call_soon_threadsafe(self._transfer)

    def call_on_loop(self, callback: Callable[[], object]) -> None:
        self._loop.call_soon(callback)

    def _transfer(self) -> None:
        if self._source is not None and self._is_asked and not self._is_closing:
            content = self._source.read(self, WINDOW_BYTES)  # a pipe in memory, whose reads cannot fail
            if content is not None:
                self._is_asked = False
                self._send(ToWorker.INPUT, self._number, bytes(content))
        if self._output is not None and self._unwritten:
            self._write(self._output)
        if self._is_closing and not self._unwritten:
            stream, self._source, self._output = self._source or self._output, None, None
            if stream is not None:
                with contextlib.suppress(OSError):
                    stream.close()

    def _write(self, output: Output) -> None:
        try:
            while self._unwritten and (taken := output.write(self, bytes(self._unwritten))):
                del self._unwritten[:taken]
            output.suspend()
        except OSError:
            self._unwritten.clear()
            self._send(ToWorker.WRITTEN, self._number, -1)
        self.delivered = self.received - len(self._unwritten)
        if self.delivered - self._confirmed >= WINDOW_BYTES // 2:
            self._send(ToWorker.WRITTEN, self._number, self.delivered - self._confirmed)
            self._confirmed = self.delivered
        if self.on_progress is not None:
            self.on_progress()
