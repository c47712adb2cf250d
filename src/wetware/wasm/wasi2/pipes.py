"""Implements `os.pipe`. Each pipe is an unnamed node in the process's file tree (`file_tree.py`).

Invariants:

1. Both ends belong to one process, so only its own threads and tasks can end a wait.
2. Unread bytes count as the process's memory.
3. libc turns every stream error into EIO. The real error is left in `Descriptor.failed`, from which the
   wrappers of `read` and `write` fetch it (`component/libc_corrections.py`). The stream stays usable.
"""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, Final

from wetware.wasm.traps import trap
from wetware.wasm.wasi import abi
from wetware.wasm.wasi2.file_types import EINTR, FILETYPE_FIFO, FileError
from wetware.wasm.wasi2.io import InputStream, OutputStream

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.wasm.caller import Caller
    from wetware.wasm.streams.waker import Waker
    from wetware.wasm.wasi2.descriptors import Descriptor
    from wetware.wasm.wasi2.file_nodes import Node, OpenFile

__all__ = ["PipeInput", "PipeOutput", "Pipes"]

CAPACITY_BYTES: Final = 64 * 1024
ATOMIC_WRITE_BYTES: Final = 4096
"""`PIPE_BUF`. A pipe is writable only if this much fits, so that threads' short writes do not interleave."""


class Pipes:
    """The open ends of one process's pipes.

    Args:
        reserve: See `FileTree`.
    """

    __slots__ = ("_ends", "_has_activity", "_waker", "reserve")

    def __init__(self, reserve: Callable[[int], bool]) -> None:
        self.reserve = reserve
        self._ends = Counter[tuple["Node", bool]]()
        self._has_activity = False
        self._waker: Waker | None = None

    def count(self, opened: OpenFile, change: int) -> None:
        """Add `change` (1 or -1) to the count of a pipe's open ends. Other kinds of file are ignored."""
        if opened.node.kind == FILETYPE_FIFO:
            self._ends[end := (opened.node, opened.writes)] += change
            if not self._ends[end]:
                del self._ends[end]
            self.notify()

    def is_connected(self, opened: OpenFile) -> bool:
        """Return whether the other end of a pipe is open."""
        return (opened.node, not opened.writes) in self._ends

    def wait(self, waker: Waker) -> None:
        """Wake the process when any of its pipes changes."""
        self._waker = waker

    def notify(self) -> None:
        """Record that a pipe has changed."""
        self._has_activity = True
        waker, self._waker = self._waker, None
        if waker is not None:
            waker.wake()

    def poll_activity(self, waker: Waker) -> bool:
        """Return whether any pipe has changed since the last call.

        If none has, the process is woken when one changes.
        """
        had_activity, self._has_activity = self._has_activity, False
        if self._ends and not had_activity:
            self.wait(waker)
        return had_activity


class _PipeEndStream:
    """The base class of a pipe's input stream and output stream."""

    __slots__ = ("descriptor", "interrupted", "opened", "pipes")

    def __init__(self, descriptor: Descriptor, pipes: Pipes, opened: OpenFile) -> None:
        self.descriptor = descriptor
        self.pipes = pipes
        self.opened = opened
        self.interrupted = False

    def error(self, errno: int) -> FileError:
        self.descriptor.failed = error = FileError(errno)
        return error.copy()

    def is_ready(self, waker: Waker, *, transfers: bool) -> bool:
        """Return whether a read or write can proceed now.

        If not, the process is woken when a pipe changes.
        """
        if transfers or not self.pipes.is_connected(self.opened):
            return True
        self.pipes.wait(waker)
        return False

    def check_may_block(self) -> None:
        """Raise `FileError` if the call may not wait: it was interrupted, or the pipe is non-blocking."""
        if self.interrupted:  # Python then runs its signal handlers, and repeats the call
            self.interrupted = False
            raise self.error(EINTR)
        if not self.descriptor.blocking:
            raise self.error(abi.EAGAIN)


class PipeInput(InputStream):
    """The input stream of a pipe.

    As on Linux, the input stream of a pipe's write end becomes ready when the read end is closed.
    """

    __slots__ = ("_end",)

    def __init__(self, descriptor: Descriptor, pipes: Pipes, opened: OpenFile) -> None:
        super().__init__(None)
        self._end = _PipeEndStream(descriptor, pipes, opened)

    def drop(self) -> None:
        self._end.descriptor.drop()

    def on_interrupted(self) -> None:
        self._end.interrupted = True

    def ready(self, caller: Caller) -> bool:
        opened = self._end.opened
        return self._end.is_ready(caller, transfers=opened.reads and bool(opened.node.content))

    def read(self, caller: Caller, limit: int) -> bytes | None:
        end, node = self._end, self._end.opened.node
        if not end.opened.reads:
            raise end.error(abi.EBADF)
        if not self.ready(caller):
            end.check_may_block()
            return None
        content = bytes(node.content[:limit])
        del node.content[:limit]
        node.trim()
        node.space.used -= len(content)
        end.pipes.reserve(-len(content))
        end.pipes.notify()
        return content


class PipeOutput(OutputStream):
    """The output stream of a pipe."""

    __slots__ = ("_end",)

    def __init__(self, descriptor: Descriptor, pipes: Pipes, opened: OpenFile) -> None:
        super().__init__(None)
        self._end = _PipeEndStream(descriptor, pipes, opened)

    @property
    def _free_bytes(self) -> int:
        return CAPACITY_BYTES - len(self._end.opened.node.content)

    def drop(self) -> None:
        self._end.descriptor.drop()

    def on_interrupted(self) -> None:
        self._end.interrupted = True

    def ready(self, caller: Caller) -> bool:
        fits = self._end.opened.writes and self._free_bytes >= ATOMIC_WRITE_BYTES
        return self._end.is_ready(caller, transfers=fits)

    def _check_open(self) -> None:
        end = self._end
        if not end.opened.writes:
            raise end.error(abi.EBADF)
        if not end.pipes.is_connected(end.opened):
            raise end.error(abi.EPIPE)

    def writable_byte_count(self, caller: Caller) -> int:
        self._check_open()
        if self.ready(caller):
            return self._free_bytes
        self._end.check_may_block()
        return 0

    def write_all(self, _caller: Caller, content: bytes) -> None:
        self._check_open()
        end, node = self._end, self._end.opened.node
        # Another thread may have written since this one's check-write, so allow for a second permit.
        if len(content) > self._free_bytes + CAPACITY_BYTES:
            raise trap("the program wrote more bytes than check-write permitted")
        if not end.pipes.reserve(len(content)):
            raise end.error(abi.ENOSPC)
        node.space.used += len(content)
        node.content += content
        end.pipes.notify()

    def flush(self, _caller: Caller) -> bool:
        return True
