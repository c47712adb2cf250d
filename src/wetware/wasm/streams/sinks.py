"""Writes to an inherited file descriptor without ever blocking on its reader.

An inherited terminal or pipe is usually in blocking mode. That mode is shared by every process that has it
open, so changing it would break the shell or the program at the other end. Polling for writability is not
enough either: a terminal reports writable with space for one byte, and a longer write then blocks. So does a
write to a pipe that another process has filled in the meantime.

Invariants:

1. A terminal or pipe is reopened through `/proc`, which creates a private open file description that can be
   non-blocking. A socket cannot be reopened, so it is written with `MSG_DONTWAIT`.
2. If reopening fails (another user's terminal, no `/proc`), the descriptor is polled first, and then given
   one chunk that a pipe accepts whole.
3. A regular file never waits for a reader, so it is written directly.
"""

from __future__ import annotations

import os
import select
import socket
import stat
from typing import Final, Protocol

__all__ = ["Sink", "sink_for_descriptor"]

PIPE_BUF_BYTES: Final = 4096
"""POSIX's PIPE_BUF on Linux: a writable pipe accepts this many bytes without blocking."""
MAX_WRITE_BYTES: Final = 64 * 1024


class Sink(Protocol):
    """A descriptor that accepts bytes without blocking.

    Attributes:
        descriptor: The descriptor that an event loop watches for writability.
    """

    descriptor: int

    def write(self, content: bytes) -> int:
        """Write bytes, and return how many were accepted: 0 if there is no space.

        Raises `OSError` if the reader is gone.
        """

    def close(self) -> None:
        """Close the descriptor that was opened for this sink. The original stays open."""


def sink_for_descriptor(descriptor: int) -> Sink:
    """Create the sink that suits a descriptor's type. Raises `OSError` if it is not open."""
    mode = os.fstat(descriptor).st_mode
    if stat.S_ISSOCK(mode):
        return _SocketSink(descriptor)
    if stat.S_ISFIFO(mode) or stat.S_ISCHR(mode):
        try:
            flags = os.O_WRONLY | os.O_NONBLOCK | os.O_NOCTTY | os.O_CLOEXEC
            return _ReopenedSink(os.open(f"/proc/self/fd/{descriptor}", flags))
        except OSError:
            return _PolledSink(descriptor)
    return _FileSink(descriptor)


class _ReopenedSink:
    __slots__ = ("descriptor",)

    def __init__(self, descriptor: int) -> None:
        self.descriptor = descriptor

    def write(self, content: bytes) -> int:
        try:
            return os.write(self.descriptor, content[:MAX_WRITE_BYTES])
        except BlockingIOError:
            return 0

    def close(self) -> None:
        os.close(self.descriptor)


class _SocketSink:
    __slots__ = ("_socket", "descriptor")

    def __init__(self, descriptor: int) -> None:
        self._socket = socket.socket(fileno=os.dup(descriptor))
        self.descriptor = self._socket.fileno()

    def write(self, content: bytes) -> int:
        try:
            return self._socket.send(content[:MAX_WRITE_BYTES], socket.MSG_DONTWAIT)
        except BlockingIOError:
            return 0

    def close(self) -> None:
        self._socket.close()


class _PolledSink:
    __slots__ = ("_poll", "descriptor")

    def __init__(self, descriptor: int) -> None:
        self.descriptor = descriptor
        self._poll = select.poll()
        self._poll.register(descriptor, select.POLLOUT)

    def write(self, content: bytes) -> int:
        try:
            return os.write(self.descriptor, content[:PIPE_BUF_BYTES]) if self._poll.poll(0) else 0
        except BlockingIOError:
            return 0

    def close(self) -> None:
        pass


class _FileSink:
    __slots__ = ("descriptor",)

    def __init__(self, descriptor: int) -> None:
        self.descriptor = descriptor

    def write(self, content: bytes) -> int:
        return os.write(self.descriptor, content)

    def close(self) -> None:
        pass
