"""A component's streams for pipes (`files/pipes.py`).

libc turns every stream error into EIO. The real error is left in `Descriptor.failed`, from which the wrappers
of `read` and `write` fetch it (`python/patches/libc_corrections.py`). The stream stays usable.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.wasm.common import abi
from wetware.wasm.common.traps import trap
from wetware.wasm.files.file_types import EINTR, FileError
from wetware.wasm.files.pipes import CAPACITY_BYTES
from wetware.wasm.wasi2.io import InputStream, OutputStream

if TYPE_CHECKING:
    from wetware.wasm.files.file_nodes import OpenFile
    from wetware.wasm.files.open_files import Descriptor
    from wetware.wasm.files.pipes import Pipes
    from wetware.wasm.runtime.caller import Caller
    from wetware.wasm.streams.waker import Waker

__all__ = ["PipeInput", "PipeOutput"]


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

    def is_ready(self, waker: Waker, *, writes: bool) -> bool:
        with self.descriptor.files.lock:
            return self.pipes.is_ready(waker, self.opened, writes=writes)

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
        return self._end.is_ready(caller, writes=False)

    def read(self, caller: Caller, limit: int) -> bytes | None:
        end, node = self._end, self._end.opened.node
        if not end.opened.reads:
            raise end.error(abi.EBADF)
        with end.descriptor.files.lock:
            if not self.ready(caller):
                end.check_may_block()
                return None
            return end.pipes.take(node, limit)


class PipeOutput(OutputStream):
    """The output stream of a pipe."""

    __slots__ = ("_end", "_permit")

    def __init__(self, descriptor: Descriptor, pipes: Pipes, opened: OpenFile) -> None:
        super().__init__(None)
        self._end = _PipeEndStream(descriptor, pipes, opened)
        self._permit = 0

    @property
    def _free_bytes(self) -> int:
        return CAPACITY_BYTES - len(self._end.opened.node.content)

    def drop(self) -> None:
        self._end.descriptor.drop()

    def on_interrupted(self) -> None:
        self._end.interrupted = True

    def ready(self, caller: Caller) -> bool:
        return self._end.is_ready(caller, writes=True)

    def _check_open(self) -> None:
        end = self._end
        if not end.opened.writes:
            raise end.error(abi.EBADF)
        if not end.pipes.is_connected(end.opened):
            raise end.error(abi.EPIPE)

    def writable_byte_count(self, caller: Caller) -> int:
        with self._end.descriptor.files.lock:
            self._check_open()
            if self.ready(caller):
                self._permit = self._free_bytes
                return self._permit
        self._end.check_may_block()
        return 0

    def write_all(self, _caller: Caller, content: bytes) -> None:
        with self._end.descriptor.files.lock:
            self._check_open()
            end, node = self._end, self._end.opened.node
            # Another thread may have written since this one's check-write, so allow for a second permit.
            permit, self._permit = self._permit, 0  # other processes may have used any number of permits
            if len(content) > max(permit, self._free_bytes + CAPACITY_BYTES):
                raise trap("the program wrote more bytes than check-write permitted")
            if not end.pipes.put(node, content):
                raise end.error(abi.ENOSPC)

    def flush(self, _caller: Caller) -> bool:
        return True
