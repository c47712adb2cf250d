"""Drains the output buffer in a guest's memory (`rewrites/output_buffering.py`, `guest/runner/output.py`).

Invariants:

1. The guest buffers writes to a stream from the first one that the host accepts until its next host call of
   another kind. So a prompt appears before the input is read, and writing to a closed descriptor fails.
2. A guest that keeps computing delays its buffered output by at most one time slice.
3. Buffering is allowed only for outputs that accept any amount at once (`write_all`), and only while a full
   buffer would stay within the output limit. It is disabled while a slow reader has no capacity, so the guest
   blocks in its write as usual.
4. A failure to write buffered output is reported by the next write or, if there is none, in the exit reason.
5. A malicious module can write to the buffer directly, so the stream number and size found there are
   validated. The bytes themselves are output that the process could have printed anyway.
"""

from __future__ import annotations

import contextlib
from typing import TYPE_CHECKING, Any, Final, Protocol

if TYPE_CHECKING:
    import threading

    from wetware.wasm.runtime.caller import Caller
    from wetware.wasm.streams.outputs import Output
    from wetware.wasm.unsafe.memory import Region

__all__ = [
    "BUFFERED_STREAMS_MASK_OFFSET",
    "BUFFER_BYTES",
    "CONTENT_OFFSET",
    "STREAM_OFFSET",
    "BufferedGuestOutput",
    "OutputWatcher",
]

BUFFERED_STREAMS_MASK_OFFSET: Final = 4
STREAM_OFFSET: Final = 8
CONTENT_OFFSET: Final = 64
BUFFER_BYTES: Final = 16384 - CONTENT_OFFSET
"""The buffer's capacity in bytes. A process may use this much in addition to its own memory."""

_ZERO_WORD: Final = bytes(4)


class OutputWatcher(Protocol):
    """Flushes the buffered output of a process that is never preempted (`isolation/guest_watch.py`)."""

    lock: threading.Lock

    def start_watching(self, output: BufferedGuestOutput) -> None:
        """Start watching the output buffer, because the process may write to it from now on."""


class BufferedGuestOutput:
    """The output buffer of one process.

    The buffer is in a linear memory, and the guest writes to it directly.

    Args:
        caller: The process.
        memory, offset: That memory, and the buffer's offset in it.
        watch: The watcher that flushes the buffer while the process runs. None if the process is preempted at
            the end of each time slice.

    Attributes:
        lost: The error of a failed write that has not been reported to the guest, or None.
    """

    __slots__ = (
        "_caller",
        "_closed",
        "_flushed_bytes",
        "_last_seen_bytes",
        "_lock",
        "_memory",
        "_offset",
        "_watch",
        "lost",
    )

    def __init__(
        self, caller: Caller, memory: Region, offset: int, watch: OutputWatcher | None = None
    ) -> None:
        self._caller = caller
        self._memory, self._offset = memory, offset
        self._watch = watch
        self._lock: contextlib.AbstractContextManager[Any] = contextlib.nullcontext()
        if watch is not None:
            self._lock = watch.lock
        self._flushed_bytes = 0  # bytes of the buffer that are already written
        self._last_seen_bytes = 0  # the buffer's size at the watch's last check
        self._closed = False
        self.lost: OSError | None = None

    # --- called while the process is not running ---
    def allow_buffering(self, descriptor: int, output: Output) -> None:
        """Allow the guest to buffer further writes to a stream. Call this after the host accepts a write."""
        if hasattr(output, "write_all") and self.lost is None and self._is_below_output_limit():
            self._memory.write_u32(self._offset + BUFFERED_STREAMS_MASK_OFFSET, 1 << descriptor)
            if self._watch is not None:
                self._watch.start_watching(self)

    def stop(self) -> None:
        """Flush the buffer and stop buffering, because the guest is making another host call."""
        self.flush()
        self.disable_buffering()

    def disable_buffering(self) -> None:
        """Make the guest stop buffering its output until the next call of `allow_buffering`."""
        self._memory.write(self._offset + BUFFERED_STREAMS_MASK_OFFSET, _ZERO_WORD)

    def flush(self) -> None:
        """Write the buffered output, and empty the buffer. The process must be in a host call."""
        if self._memory.read(self._offset, 4) != _ZERO_WORD:
            with self._lock:
                self._write(self._buffered_bytes())
                self._memory.write(self._offset, _ZERO_WORD)
                self._flushed_bytes = 0

    def _buffered_bytes(self) -> int:
        return min(self._memory.read_u32(self._offset), BUFFER_BYTES)

    def forward_buffered_bytes(self) -> None:
        """Write the buffered bytes to their stream, but do not empty the buffer.

        The guest may have been preempted in the middle of a write. When it resumes, it appends at the
        buffer's previous end, so the buffer must not be emptied.
        """
        if self._buffered_bytes() > self._flushed_bytes:
            with self._lock:
                size = self._buffered_bytes()
                self._write(size)
                self._flushed_bytes = size

    def _is_below_output_limit(self) -> bool:
        limit = self._caller.limits.output
        return limit is None or self._caller.output_used + BUFFER_BYTES <= limit

    def close(self) -> None:
        """Stop reading the output buffer, because the guest's memory is about to be freed."""
        with self._lock:
            self._closed = True

    # --- called by the watch ---
    def poll_output(self, *, last: bool = False) -> bool:
        """Flush the buffer if the guest has added nothing to it since the last poll.

        Return True if the buffer was flushed or its size has changed. With `last`, the guest also stops
        buffering until the host accepts another write.
        """
        with self._lock:
            if self._closed:
                return False
            if last:
                self.disable_buffering()
            size, seen = self._buffered_bytes(), self._last_seen_bytes
            self._last_seen_bytes = size
            if size == seen and size > self._flushed_bytes:
                self._write(size)
                self._flushed_bytes = size
                return True
            return size != seen

    def _write(self, size: int) -> None:
        memory, begin = self._memory, self._flushed_bytes
        output: Any = self._caller.outputs.get(memory.read_u32(self._offset + STREAM_OFFSET))
        if size <= begin or not hasattr(output, "write_all"):
            return
        if (
            self._caller.refused_memory
            and self._caller.program.memory_corruption_reason(self._caller) is not None
        ):
            return  # the buffer may hold a wrong result, and the process is about to be ended
        self._caller.output_used += size - begin
        try:
            output.write_all(memory.read(self._offset + CONTENT_OFFSET + begin, size - begin))
            if not (output.writable(self._caller) and self._is_below_output_limit()):
                self.disable_buffering()
        except OSError as error:
            self.lost = error
            self.disable_buffering()
