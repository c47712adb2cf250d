"""Standard streams that wait for their descriptor, even if it is in non-blocking mode.

Python's own streams take an empty non-blocking pipe for the end of input, and fail or lose output on a full
one. The mode is shared with other processes, which may rely on it or set it at any time, so it is left alone.
"""

from __future__ import annotations

import io
import os
import select
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from _typeshed import ReadableBuffer, WriteableBuffer

__all__ = ["blocking_stream", "read_blocking"]


def blocking_stream(stream: io.TextIOWrapper) -> io.TextIOWrapper:
    """Return a replacement for a standard stream, with the same encoding and buffering."""
    stream.flush()
    descriptor = stream.fileno()
    return io.TextIOWrapper(
        _Writer(descriptor, unbuffered=stream.write_through) if descriptor else io.BufferedReader(_Stdin()),
        stream.encoding,
        stream.errors,
        newline="\n",
        line_buffering=bool(stream.line_buffering),
        write_through=stream.write_through,
    )


def read_blocking(descriptor: int, limit: int) -> bytes:
    """Read up to `limit` bytes. The result is empty only at the end of input. Raises `OSError`."""
    while True:
        try:
            return os.read(descriptor, limit)
        except BlockingIOError:
            _wait(descriptor, select.POLLIN)


def _wait(descriptor: int, event: int) -> None:
    poller = select.poll()
    poller.register(descriptor, event)
    poller.poll()


class _Stdin(io.RawIOBase):
    name = "<stdin>"

    def fileno(self) -> int:
        return 0

    def isatty(self) -> bool:
        return os.isatty(0)

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: WriteableBuffer, /) -> int:
        view = memoryview(buffer)
        try:
            content = read_blocking(0, len(view))
        except OSError as error:
            raise OSError(error.errno, error.strerror, "stdin") from None
        view[: len(content)] = content
        return len(content)


class _Writer(io.BufferedWriter):
    # Not a raw stream: Ctrl-C just after its write would make the buffer send the same bytes again.

    def __init__(self, descriptor: int, *, unbuffered: bool) -> None:
        super().__init__(io.FileIO(descriptor, "w", closefd=False))
        self._unbuffered = unbuffered

    def write(self, buffer: ReadableBuffer, /) -> int:
        view, written = memoryview(buffer).cast("B"), 0
        while written < len(view):
            try:
                written += super().write(view[written:])
            except BlockingIOError as full:
                written += full.characters_written
                _wait(self.fileno(), select.POLLOUT)
        if self._unbuffered:
            self.flush()
        return written

    def flush(self) -> None:
        while True:
            try:
                return super().flush()
            except BlockingIOError:
                _wait(self.fileno(), select.POLLOUT)
