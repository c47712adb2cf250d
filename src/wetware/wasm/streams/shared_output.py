"""Output streams that many processes share. Lines from different processes are never mixed together.

Invariants, in addition to those of `outputs`:

1. A shared output (a terminal or pipe) receives whole lines. A partial line is held back until its process
   waits, ends, or exceeds `LINE_BUFFER_BYTES`. If another process has left a line unfinished, a line break is
   written first. So a line never contains bytes from two processes.
2. The queue of a shared output is bounded, and suspends the writers when it is full.
3. A failure (a full disk, a closed reader) is raised by the write that caused it if it is known by then.
   `failed` is set whenever bytes were lost.
"""

from __future__ import annotations

import asyncio
import contextlib
import errno
import logging
import os
import threading
from collections import deque
from collections.abc import Callable
from typing import TYPE_CHECKING

from wetware.wasm.common.abi import FILETYPE_CHARACTER_DEVICE, FILETYPE_UNKNOWN
from wetware.wasm.limits import LINE_BUFFER_BYTES, OUTPUT_QUEUE_BYTES
from wetware.wasm.streams.sinks import sink_for_descriptor

if TYPE_CHECKING:
    from wetware.wasm.streams.waker import Waker

__all__ = ["LineOutput", "SharedOutput"]

_log = logging.getLogger(__name__)


class SharedOutput:
    """A host file descriptor to which many processes write lines. It never blocks a thread.

    Args:
        descriptor: The file descriptor, usually 1 or 2.

    Attributes:
        failed: The error that caused output to be lost, or None.
    """

    __slots__ = (
        *("_broken", "_descriptor", "_drained", "_lock", "_loop", "_open_line", "_queue", "_queued", "_sink"),
        *("_waiting", "_watching", "failed", "filetype"),
    )

    def __init__(self, descriptor: int) -> None:
        self._sink = sink_for_descriptor(descriptor)
        self._descriptor = self._sink.descriptor
        self._lock = threading.Lock()
        self._loop = asyncio.get_running_loop()
        self._queue: deque[bytes] = deque()
        self._queued = 0
        self._open_line: object | None = None  # the owner of the trailing unfinished line
        self._waiting: set[Waker] = set()
        self._watching = False
        self._drained = asyncio.Event()
        self._broken: OSError | None = None
        self.failed: OSError | None = None
        self.filetype = FILETYPE_CHARACTER_DEVICE if os.isatty(descriptor) else FILETYPE_UNKNOWN

    def has_space(self, waker: Waker) -> bool:
        """Return whether the queue has space. If it is full, `waker` is woken once there is space.

        Raises `OSError` once the output is broken.
        """
        with self._lock:
            self._raise_if_broken()
            if self._queued < OUTPUT_QUEUE_BYTES:
                return True
            self._waiting.add(waker)
            return False

    def _raise_if_broken(self) -> None:
        if self._broken is not None:
            raise OSError(self._broken.errno, self._broken.strerror)

    def put(self, owner: object, content: bytes) -> None:
        """Write as many bytes as possible at once, and queue the rest.

        Raises OSError once writing has failed.
        """
        with self._lock:
            if self._broken is not None:
                self.failed = self.failed or self._broken
            self._raise_if_broken()
            if self._open_line is not None and self._open_line is not owner:
                content = b"\n" + content
            self._open_line = None if content.endswith(b"\n") else owner
            if not self._queue:
                content = content[self._write(content) :]
            self._raise_if_broken()
            if content:
                self._queue.append(content)
                self._queued += len(content)
                if not self._watching:
                    self._watching = True
                    self._drained.clear()
                    self._loop.call_soon_threadsafe(self._loop.add_writer, self._descriptor, self._drain)

    def forget_process(self, owner: object, waiting: Waker | None) -> None:
        """Forget a process that has ended. If it left a line unfinished, the next writer starts a new one."""
        with self._lock:
            if self._open_line is owner:
                self._open_line = self
            if waiting is not None:
                self._waiting.discard(waiting)

    def _write(self, content: bytes) -> int:
        written = 0
        try:
            while written < len(content) and (taken := self._sink.write(content[written:])):
                written += taken
        except OSError as error:
            self._broken = self.failed = error
            self._queue.clear()
            self._queued = 0
        return written

    def _drain(self) -> None:
        with self._lock:
            while self._queue:
                head = self._queue[0]
                written = self._write(head)
                if not self._queue:
                    break
                self._queued -= written
                if written < len(head):
                    self._queue[0] = head[written:]
                    break
                self._queue.popleft()
            if not self._queue:
                self._watching = False
                self._loop.remove_writer(self._descriptor)
                self._drained.set()
            waiting: set[Waker] = set()
            if self._queued < OUTPUT_QUEUE_BYTES // 2:
                waiting, self._waiting = self._waiting, waiting
        for waker in waiting:
            waker.wake()

    async def drain(self) -> None:
        """Wait until all queued bytes are written or writing fails. There is no timeout."""
        while self._watching:
            await self._drained.wait()

    async def close(self, grace: float) -> None:
        """Stop accepting writes, after waiting up to `grace` seconds for queued bytes to be written."""
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(grace):
                await self.drain()
        with self._lock:
            if self._watching:
                self._loop.remove_writer(self._descriptor)
                self._watching = False
                self.failed = TimeoutError(errno.ETIMEDOUT, "the output's reader was too slow")
                _log.warning("dropped %d bytes of output that were not read in time", self._queued)
            self._broken = OSError(errno.EPIPE, os.strerror(errno.EPIPE))
            self._sink.close()


class LineOutput:
    """A line-buffered stream through which a process writes to a shared output, with an optional filter.

    Args:
        shared: The shared output.
        owner: An object that identifies the writer of a line. A process uses the same object for stdout and
            stderr.
        clean: The optional filter for the output.
    """

    __slots__ = ("_filter", "_lock", "_owner", "_partial_line", "_shared", "_waiting", "filetype")

    def __init__(
        self, shared: SharedOutput, owner: object, clean: Callable[[bytes], bytes] | None = None
    ) -> None:
        self._shared = shared
        self._owner = owner
        self._filter = clean
        self._lock = threading.Lock()  # subprocesses write from other threads
        self._partial_line = bytearray()
        self._waiting: Waker | None = None
        self.filetype = shared.filetype

    def write(self, waker: Waker, content: bytes) -> int | None:
        if not self.writable(waker):
            return None
        with self._lock:
            held = self._partial_line
            end = content.rfind(b"\n") + 1
            if end or len(held) + len(content) > LINE_BUFFER_BYTES:
                end = end or len(content)
                self._filter_and_forward(held + content[:end] if held else content[:end])
                self._partial_line = bytearray(content[end:])
            else:
                held += content
        return len(content)

    def write_all(self, content: bytes) -> None:
        """Accept all bytes, even if the queue is full."""
        end = content.rfind(b"\n") + 1
        with self._lock:
            with contextlib.suppress(OSError):  # see `suspend`
                if end:
                    self._filter_and_forward(self._partial_line + content[:end])
                    self._partial_line = bytearray()
            self._partial_line += content[end:]

    def writable(self, waker: Waker) -> bool:
        accepts = self._shared.has_space(waker)
        self._waiting = None if accepts else waker
        return accepts

    def _filter_and_forward(self, content: bytes | bytearray) -> None:
        content = bytes(content)
        if self._filter is not None:
            content = self._filter(content)
        if content:
            self._shared.put(self._owner, content)

    def suspend(self) -> None:
        if self._partial_line:
            with self._lock:
                held, self._partial_line = self._partial_line, bytearray()
                with contextlib.suppress(OSError):  # recorded in `failed`, and raised by the next write
                    self._filter_and_forward(held)

    def close(self) -> None:
        self.suspend()
        self._shared.forget_process(self._owner, self._waiting)
        self._waiting = None
