"""The kinds of stdout and stderr that a process can have. Inherited ones are in `shared_output`.

Invariants:

1. Nothing here blocks the calling thread. If there is no space, `write` registers the fiber and returns None,
   and the fiber is woken when there is.
2. Every buffer is bounded: a capture drops and counts its oldest bytes, and a pipe suspends its writers.
3. Both runner threads and the event loop use these objects. Each has a lock, which is never held across
   blocking I/O.
"""

from __future__ import annotations

import contextlib
import os
import stat
import threading
import time
from collections.abc import AsyncIterator
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Final, Protocol

from wetware.base.lines import lines
from wetware.base.system.host_paths import open_host_path
from wetware.errors import LocalError
from wetware.wasm.common.abi import FILETYPE_REGULAR, FILETYPE_UNKNOWN
from wetware.wasm.common.buffers import copy_range
from wetware.wasm.common.event_loop import is_running, running_loop
from wetware.wasm.limits import CAPTURE_BUFFER_BYTES, LINE_BUFFER_BYTES
from wetware.wasm.streams.write_times import WRITE_TIMES_OFFSET, WriteTimes

if TYPE_CHECKING:
    import asyncio

    from wetware.wasm.streams.waker import Waker

__all__ = [
    "NULL_OUTPUT",
    "RETAINED_OUTPUT_BYTES",
    "BorrowedOutput",
    "Capture",
    "FileOutput",
    "LoggedPipe",
    "Output",
    "PipeOutput",
    "RetainedOutput",
]

RETAINED_OUTPUT_BYTES: Final = 64 << 10
"""How much of a stream's end a node retains for `ww logs`."""


class Output(Protocol):
    """The stream that a guest writes to on descriptors 1 and 2."""

    filetype: int

    def write(self, waker: Waker, content: bytes) -> int | None:
        """Write bytes, and return how many were accepted. Raises `OSError`.

        Returns None if there is no space, in which case the fiber will be woken.
        """

    def writable(self, waker: Waker) -> bool:
        """Return whether `write` would accept bytes now.

        If not, the fiber will be woken. Raises `OSError`.
        """

    def suspend(self) -> None:
        """Flush the output written so far, because the process is about to wait."""

    def close(self) -> None:
        """Close the stream, because the process has ended or closed its descriptor."""


class _NullOutput:
    filetype = FILETYPE_UNKNOWN

    def write(self, _waker: Waker, content: bytes) -> int | None:
        return len(content)

    def write_all(self, content: bytes) -> None:
        """Accept all bytes without waiting."""

    def writable(self, _waker: Waker) -> bool:
        return True

    def suspend(self) -> None:
        pass

    def close(self) -> None:
        pass


NULL_OUTPUT: Final = _NullOutput()
"""An output that discards everything."""


class Capture:
    """Retains the last `capacity` bytes of a stream for the program that spawned the process.

    `read` consumes bytes, and `peek` does not. `dropped` counts the bytes lost because they were not read in
    time.
    """

    filetype = FILETYPE_UNKNOWN
    __slots__ = (
        "_buffer",
        "_capacity",
        "_ended",
        "_lock",
        "_loop",
        "_readers",
        "_start",
        "_times",
        "dropped",
    )

    def __init__(self, capacity: int = CAPTURE_BUFFER_BYTES) -> None:
        self._lock = threading.Lock()
        self._loop = running_loop()
        self._buffer = bytearray()
        self._capacity = capacity
        self._ended = False
        self._readers: list[asyncio.Future[None]] = []
        self._start = 0  # the buffer's offset in the whole stream
        self._times: WriteTimes | None = None  # silent processes allocate none
        self.dropped = 0

    def write(self, _waker: Waker, content: bytes) -> int | None:
        self.write_all(content)
        return len(content)

    def write_all(self, content: bytes) -> None:
        """Accept all bytes without waiting."""
        with self._lock:
            if not self._buffer or self._buffer.endswith(b"\n") or content.find(b"\n", 0, -1) >= 0:
                self._times = self._times or WriteTimes(min(self._capacity, CAPTURE_BUFFER_BYTES))
                self._times.add(self._start + len(self._buffer), time.time_ns())  # a line starts here
            self._buffer += content
            self._drop_oldest()
            self._release_readers()

    def writable(self, _waker: Waker) -> bool:
        return True

    def suspend(self) -> None:
        pass

    def close(self) -> None:
        with self._lock:
            self._ended = True
            self._release_readers()

    def _drop_oldest(self) -> None:
        """Drop and count the oldest bytes beyond the capacity. Requires the lock."""
        excess = len(self._buffer) - self._capacity
        if excess > 0:
            del self._buffer[:excess]
            self.dropped += excess
            self._start += excess

    def _release_readers(self) -> None:
        """Wake all waiting readers.

        A burst of writes wakes each reader only once. The caller must hold the lock.
        """
        if self._readers:
            readers, self._readers = self._readers, []
            if is_running(self._loop):
                _complete_futures(readers)
                return
            with contextlib.suppress(RuntimeError):  # the loop is closed
                self._loop.call_soon_threadsafe(_complete_futures, readers)

    def notify_on_data(self, waiter: asyncio.Future[None]) -> None:
        """Complete `waiter` at the next write or at EOF. If there are unread bytes, complete it now."""
        with self._lock:
            self._readers = [*(each for each in self._readers if not each.done()), waiter]
            if self._buffer:
                self._release_readers()

    def read_nowait(self, limit: int = -1) -> bytes:
        """Read the buffered bytes without waiting: at most `limit`, or all for -1."""
        with self._lock:
            if limit < 0 or limit >= len(self._buffer):
                content, self._buffer = self._buffer, bytearray()
                self._start += len(content)
                return bytes(content)
            taken = copy_range(self._buffer, 0, limit)
            del self._buffer[:limit]
            self._start += limit
            return taken

    @property
    def size(self) -> int:
        """The number of buffered bytes."""
        return len(self._buffer)

    def tail(self, limit: int) -> tuple[int, bytes]:
        """Return the offset and a copy of the last `limit` buffered bytes."""
        if not self._buffer and not self._start:
            return 0, b""  # a constant, so that silent processes allocate nothing
        with self._lock:
            content = bytes(self._buffer[-limit:])
            return self._start + len(self._buffer) - len(content), content

    def tail_times(self, limit: int) -> WriteTimes | None:
        """Return a copy of the times of the last `limit` bytes, if there are any."""
        if self._times is None:
            return None
        with self._lock:
            return self._times.tail(self._start + len(self._buffer) - limit, limit)

    async def peek(self, since: int, limit: int, *, wait: bool) -> tuple[int, bytes, bool]:
        """Return the retained bytes starting at an offset, without consuming them.

        Args:
            since: An offset in the whole stream, or in its times (see `write_times.py`).
            limit: The maximum number of bytes.
            wait: Whether to wait if there are no bytes at or after `since`.

        Returns:
            The offset of the first byte (later than `since` if that byte was dropped), the bytes, and whether
                they are the end of the stream.
        """
        if self._times is not None and WRITE_TIMES_OFFSET <= since < 2 * WRITE_TIMES_OFFSET:
            with self._lock:
                entries = self._times.encode(since - WRITE_TIMES_OFFSET, limit)
                return self._times.reply_offset(since), entries, False
        while True:
            with self._lock:
                end = self._start + len(self._buffer)
                waiter = None
                if wait and since >= end and not self._ended:
                    waiter = self._loop.create_future()
                    self._readers.append(waiter)
                else:
                    at = min(max(since, self._start), end)
                    begin = at - self._start
                    content = copy_range(self._buffer, begin, begin + limit)
                    return at, content, self._ended and at + len(content) == end
            try:
                await waiter
            except BaseException:  # it is cancelled
                with self._lock, contextlib.suppress(ValueError):  # a write may have removed it
                    self._readers.remove(waiter)
                raise

    async def read(self, limit: int = -1) -> bytes:
        """Read at least one and at most `limit` bytes; with -1, read until EOF.

        Returns b"" at EOF.
        """
        parts: list[bytes] = []
        while limit:
            with self._lock:
                ended, waiter = self._ended, None
                if not self._buffer and not ended:
                    waiter = self._loop.create_future()
                    self._readers.append(waiter)
            if waiter is not None:
                await waiter
                continue
            part = self.read_nowait(limit)
            if limit > 0:
                return part
            parts.append(part)
            if ended:
                break
        return b"".join(parts)

    async def __aiter__(self) -> AsyncIterator[bytes]:
        """Yield the lines of the stream, including their line breaks. The last line may have none."""
        async for line in lines(partial(self.read, LINE_BUFFER_BYTES)):
            yield line


class RetainedOutput(Capture):
    """The end of a stream that the spawner has not asked to read. It serves only as a log."""

    __slots__ = ()


class PipeOutput(Capture):
    """An output capture that loses no data, because writers block while `capacity` bytes are unread."""

    __slots__ = ("_waiting",)

    def __init__(self, capacity: int = CAPTURE_BUFFER_BYTES) -> None:
        super().__init__(capacity)
        self._waiting: set[Waker] = set()

    def write(self, waker: Waker, content: bytes) -> int | None:
        with self._lock:
            room = self._capacity - len(self._buffer)
            if room <= 0:
                self._waiting.add(waker)
                return None
            taken = content[:room]
            self._buffer += taken
            self._release_readers()
        return len(taken)

    def _drop_oldest(self) -> None:
        """Do nothing: a pipe never drops data, even if flushing a guest's buffer overfills the pipe."""

    def writable(self, waker: Waker) -> bool:
        with self._lock:
            room = len(self._buffer) < self._capacity
            if not room:
                self._waiting.add(waker)
        return room

    def read_nowait(self, limit: int = -1) -> bytes:
        if not self._buffer:  # then no writer is waiting
            return b""
        content = super().read_nowait(limit)
        waiting: set[Waker] = set()
        with self._lock:
            if self._waiting and len(self._buffer) <= self._capacity // 2:
                waiting, self._waiting = self._waiting, waiting
        for waker in waiting:
            waker.wake()
        return content


class LoggedPipe(PipeOutput):
    """A pipe whose log has the end of the stream, whether or not that has been read."""

    __slots__ = ("_log",)

    def __init__(self) -> None:
        super().__init__()
        self._log = RetainedOutput(RETAINED_OUTPUT_BYTES)

    def write(self, waker: Waker, content: bytes) -> int | None:
        if taken := super().write(waker, content):
            self._log.write_all(content[:taken])
        return taken

    def write_all(self, content: bytes) -> None:
        super().write_all(content)
        self._log.write_all(content)

    def close(self) -> None:
        super().close()
        self._log.close()

    @property
    def size(self) -> int:
        return super().size + self._log.size

    def tail(self, limit: int) -> tuple[int, bytes]:
        return self._log.tail(limit)

    def tail_times(self, limit: int) -> WriteTimes | None:
        return self._log.tail_times(limit)

    async def peek(self, since: int, limit: int, *, wait: bool) -> tuple[int, bytes, bool]:
        return await self._log.peek(since, limit, wait=wait)


class BorrowedOutput:
    """A view of another process's output. Closing the view leaves that output open.

    Attributes:
        log: receives a copy of what is written through this view, if it is set.
        discards: whether the other process discards its output.
    """

    __slots__ = ("_output", "discards", "filetype", "log")

    def __init__(self, output: Output) -> None:
        self.log: RetainedOutput | None = None
        self.discards: bool = output.discards if isinstance(output, BorrowedOutput) else output is NULL_OUTPUT
        self._output = output
        self.filetype = output.filetype

    def write(self, waker: Waker, content: bytes) -> int | None:
        taken = self._output.write(waker, content)
        if taken and self.log is not None:
            self.log.write_all(content[:taken])
        return taken

    def writable(self, waker: Waker) -> bool:
        return self._output.writable(waker)

    def suspend(self) -> None:
        pass

    def close(self) -> None:
        if self.log is not None:
            self.log.close()


def _complete_futures(futures: list[asyncio.Future[None]]) -> None:
    for future in futures:
        if not future.done():
            future.set_result(None)


class FileOutput:
    """A regular file that receives a process's output. The file is created or truncated.

    Setting it up takes two steps, so that a refused spawn changes no file. Call `open` first, and call
    `truncate` once the spawn can no longer be refused. If the output is closed before `truncate`, a newly
    created file is removed again.
    """

    filetype = FILETYPE_REGULAR
    __slots__ = ("_created", "_descriptor", "_path")

    def __init__(self, path: str | os.PathLike[str]) -> None:
        self._path = Path(path)
        self._descriptor = -1
        self._created = False

    def open(self) -> None:
        """Open the file. Raises `LocalError` if it is not a writable regular file."""
        # O_APPEND, because stdout and stderr may be the same file and would overwrite each other. O_NONBLOCK,
        # because opening a FIFO would block this thread until it has a reader.
        flags = os.O_WRONLY | os.O_APPEND | os.O_CLOEXEC | os.O_NONBLOCK
        try:
            try:
                self._descriptor = open_host_path(self._path, flags | os.O_CREAT | os.O_EXCL)
                self._created = True
            except FileExistsError:  # also raised for a dangling symbolic link
                self._descriptor = open_host_path(self._path, flags | os.O_CREAT)
        except OSError as error:
            raise self._unwritable_error(error) from error
        if not stat.S_ISREG(os.fstat(self._descriptor).st_mode):
            self.close()
            raise LocalError(f"{self._path} is not a regular file, so it cannot receive a process's output")

    def truncate(self) -> None:
        """Truncate the file. Raises `LocalError` if that fails."""
        try:
            os.ftruncate(self._descriptor, 0)
        except OSError as error:
            raise self._unwritable_error(error) from error
        self._created = False

    def fileno(self) -> int:
        """Return the descriptor of the open file."""
        return self._descriptor

    def _unwritable_error(self, error: OSError) -> LocalError:
        return LocalError(f"{self._path} cannot be written to: {error.strerror}")

    def write(self, _waker: Waker, content: bytes) -> int | None:
        return os.write(self._descriptor, content)

    def write_all(self, content: bytes) -> None:
        """Write all bytes. Raises `OSError`."""
        while content:
            content = content[os.write(self._descriptor, content) :]

    def writable(self, _waker: Waker) -> bool:
        return True

    def suspend(self) -> None:
        pass

    def close(self) -> None:
        descriptor, self._descriptor = self._descriptor, -1
        if descriptor >= 0:
            os.close(descriptor)
            if self._created:
                self._path.unlink(missing_ok=True)
