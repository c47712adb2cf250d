"""`wasi:io`: streams, pollables and errors.

Invariants:

1. A component's stream wraps one of the host's inputs or outputs (`inputs.py`, `outputs.py`, `channel.py`),
   or a file that behaves like one. Nothing here blocks a thread.
2. An output stream accepts all the bytes that it has permitted (`check-write`). Up to `WRITE_PERMIT_BYTES`
   that the underlying output cannot take yet are buffered here, and no more are permitted until they are
   written. They are charged to the process.
3. A guest waits only in `poll`, `block` or a blocking call, each of which suspends it.
4. A guest that is interrupted in `poll` or `block` (`cut` in its `ComponentFunction`) stops waiting: the call
   reports a timeout or a failed stream. libc has no notion of interrupted calls, and would otherwise wait
   again.

Source: `wasi:io@0.2.9` (github.com/WebAssembly/WASI, `wasip2/io`).
"""

from __future__ import annotations

import errno
import time
from typing import TYPE_CHECKING, Any, Final, Protocol

from wetware.wasm.common.bytes_as_text import bytes_of, text_of
from wetware.wasm.common.traps import trap
from wetware.wasm.runtime.typed_hostcall import BLOCKED, ComponentFunction
from wetware.wasm.wasi.functions import write_within_output_limit
from wetware.wasm.wasi2.signatures import WRITE_PERMIT_BYTES

if TYPE_CHECKING:
    from wetware.wasm.memory.host_memory import HostMemory
    from wetware.wasm.runtime.caller import Caller
    from wetware.wasm.streams.inputs import Input
    from wetware.wasm.streams.outputs import Output

__all__ = [
    "ERROR_FUNCTIONS",
    "POLL_FUNCTIONS",
    "STREAM_FUNCTIONS",
    "Deadline",
    "InputStream",
    "OutputStream",
    "Pollable",
    "blocking_flush",
    "blocking_read",
    "check_write",
    "failure_result",
    "write",
]


# --- pollables ---
class Pollable(Protocol):
    """An event that a guest can wait for."""

    def ready(self, caller: Caller) -> bool:
        """Return whether the event has occurred. If not, arrange for the fiber to be woken later."""


class Deadline:
    """A pollable for a point in time. `at` is a `time.monotonic_ns` value."""

    __slots__ = ("at",)

    def __init__(self, at: int) -> None:
        self.at = at

    def ready(self, _caller: Caller) -> bool:
        return time.monotonic_ns() >= self.at


class _InputPollable:
    __slots__ = ("_stream",)

    def __init__(self, stream: InputStream) -> None:
        self._stream = stream

    def ready(self, caller: Caller) -> bool:
        return self._stream.ready(caller)

    def on_interrupted(self) -> None:
        self._stream.on_interrupted()


class _OutputPollable:
    __slots__ = ("_stream",)

    def __init__(self, stream: OutputStream) -> None:
        self._stream = stream

    def ready(self, caller: Caller) -> bool:
        return self._stream.ready(caller)

    def on_interrupted(self) -> None:
        self._stream.on_interrupted()


def _wake_at_first_deadline(caller: Caller, pollables: list[Any]) -> None:
    deadlines = [pollable.at for pollable in pollables if type(pollable) is Deadline]
    if deadlines:
        caller.wake_at(min(deadlines))
        if caller.threads is not None:
            caller.threads.current.sleeping = len(deadlines) == len(pollables)


def _ready(caller: Caller, pollable: Pollable) -> bool:
    return pollable.ready(caller)


def _block(caller: Caller, pollable: Pollable) -> Any:
    if pollable.ready(caller):
        return None
    _wake_at_first_deadline(caller, [pollable])
    return BLOCKED


def _poll(caller: Caller, pollables: list[Pollable]) -> Any:
    if not pollables:
        raise trap("poll was given no pollables; it needs at least one")
    ready = [index for index, pollable in enumerate(pollables) if pollable.ready(caller)]
    if ready:
        return ready
    _wake_at_first_deadline(caller, pollables)
    return BLOCKED


def _on_block_interrupted(pollable: Pollable) -> None:
    getattr(pollable, "on_interrupted", bool)()


def _on_poll_interrupted(pollables: list[Pollable]) -> list[int]:
    """Report a timeout twice: libc's wrappers turn that into EINTR (`patches/libc_corrections.py`)."""
    return [next((index for index, each in enumerate(pollables) if type(each) is Deadline), 0)] * 2


POLL_FUNCTIONS: Final = {
    "[method]pollable.ready": ComponentFunction(_ready),
    "[method]pollable.block": ComponentFunction(_block, cut=_on_block_interrupted),
    "poll": ComponentFunction(_poll, cut=_on_poll_interrupted),
}


# --- errors ---
def _debug_string(_caller: Caller, error: OSError) -> str:
    return error.strerror or "input/output error"


ERROR_FUNCTIONS: Final = {"[method]error.to-debug-string": ComponentFunction(_debug_string)}

_CLOSED_RESULT: Final = (False, ("closed", None))


def _forget_frames(error: OSError) -> None:
    """Detach an error that a handle may keep. Its frames would keep the failed call's bytes alive."""
    error.__traceback__ = error.__context__ = error.__cause__ = None


def failure_result(error: OSError) -> tuple[bool, tuple[str, OSError | None]]:
    """Return the result of a stream's failed call."""
    _forget_frames(error)
    if error.errno == errno.EPIPE:
        return _CLOSED_RESULT
    return False, ("last-operation-failed", error)


# --- streams ---
class InputStream:
    """A component's input stream. The stream is closed after an error.

    Args:
        source: The input to read from; None for an empty stream.
        owned: Whether dropping the stream closes the source.
    """

    __slots__ = ("_failed", "_owned", "_source")

    def __init__(self, source: Input | None, *, owned: bool = False) -> None:
        self._source = source
        self._owned = owned
        self._failed = False

    def drop(self) -> None:
        """Close the source if the stream owns it. Called when the guest drops the stream."""
        if self._owned and self._source is not None:
            self._source.close()

    def on_interrupted(self) -> None:
        """Close the stream if it belongs to a socket, because a read was interrupted. stdin stays open."""
        self._failed = self._failed or self._owned

    def read(self, caller: Caller, limit: int) -> bytes | None:
        """Read at most `limit` bytes. Return b"" at EOF, or None if the fiber must wait."""
        if self._source is None or self._failed:
            return b""
        try:
            return self._source.read(caller, limit)
        except OSError:
            self._failed = True
            raise

    def ready(self, caller: Caller) -> bool:
        return self._source is None or self._failed or self._source.available(caller) is not None


class OutputStream:
    """A component's output stream. The stream is closed after an error.

    Args:
        output: The output to write to; None for a closed stream.
        owned: Whether dropping the stream closes the output. Owned outputs are exempt from the output limit.
    """

    __slots__ = ("_failed", "_memory", "_output", "_owned", "_pending")
    closes_on_error = True

    def __init__(self, output: Output | None, *, owned: bool = False) -> None:
        self._output = output
        self._owned = owned
        self._failed = False
        self._pending = b""
        self._memory: HostMemory | None = None  # set while `_pending` is charged

    def _charge_pending(self, caller: Caller) -> None:
        self._memory = memory = caller.handles.memory
        memory.require(self, len(self._pending), "unwritten output")

    def _discard_pending(self) -> None:
        self._pending = b""
        if self._memory is not None:
            self._memory.hold(self, 0)
            self._memory = None

    def drop(self) -> None:
        """Close the output if the stream owns it. Called when the guest drops the stream."""
        self._discard_pending()
        if self._owned and self._output is not None:
            self._output.close()

    def on_interrupted(self) -> None:
        """Close the stream if it belongs to a socket, because a write was interrupted. stdout stays open."""
        self._failed = self._failed or self._owned

    def write_all(self, caller: Caller, content: bytes) -> None:
        """Write all of `content`, buffering the bytes that the output cannot take yet.

        Raises `OSError`, or `EndOfProcess` if `content` is larger than `writable_byte_count` allowed.
        """
        if len(self._pending) + len(content) > WRITE_PERMIT_BYTES:
            raise trap("the program wrote more bytes than check-write permitted")
        self._pending = self._pending + content if self._pending else content
        self.flush(caller)

    def flush(self, caller: Caller) -> bool:
        """Write the buffered bytes. Return False if some remain and the fiber must wait. Raises `OSError`."""
        if self._output is None or self._failed:
            self._discard_pending()
            raise BrokenPipeError(errno.EPIPE, "closed")
        try:
            while self._pending:
                if self._owned:
                    taken = self._output.write(caller, self._pending)
                else:
                    taken = write_within_output_limit(caller, self._output, self._pending)
                if taken is None:
                    self._charge_pending(caller)
                    return False
                self._pending = self._pending[taken:]
        except OSError:
            self._failed = self.closes_on_error
            self._discard_pending()
            raise
        if self._memory is not None:
            self._discard_pending()
        return True

    def ready(self, caller: Caller) -> bool:
        """Return whether a write can proceed without blocking. If not, the fiber is woken once it can."""
        try:
            return self.writable_byte_count(caller) > 0
        except OSError as error:
            _forget_frames(error)
            return True  # ready, since the next call will report the error

    def writable_byte_count(self, caller: Caller) -> int:
        """Return how many bytes may be written now. Raises `OSError`.

        If the result is 0, the fiber is woken once there is space.
        """
        if not self.flush(caller) or self._output is None:
            return 0
        try:
            return WRITE_PERMIT_BYTES if self._output.writable(caller) else 0
        except OSError:
            self._failed = self.closes_on_error
            raise


def _read(caller: Caller, stream: InputStream, length: int) -> Any:
    got = blocking_read(caller, stream, length)
    return (True, b"") if got is BLOCKED else got


def blocking_read(caller: Caller, stream: InputStream, length: int) -> Any:
    """Perform `blocking-read`, and return its result or `BLOCKED`."""
    if not length:
        return True, b""
    try:
        content = stream.read(caller, length)
    except OSError as error:
        return failure_result(error)
    if content is None:
        return BLOCKED
    return (True, content) if content else _CLOSED_RESULT


def _read_text(caller: Caller, stream: InputStream, length: int) -> Any:
    got = _blocking_read_text(caller, stream, length)
    return (True, text_of(b"")) if got is BLOCKED else got


def _blocking_read_text(caller: Caller, stream: InputStream, length: int) -> Any:
    got = blocking_read(caller, stream, length)
    return got if got is BLOCKED or not got[0] else (True, text_of(got[1]))


def _as_byte_count(got: Any) -> Any:
    return got if got is BLOCKED or not got[0] else (True, len(got[1]))


def _skip(caller: Caller, stream: InputStream, length: int) -> Any:
    return _as_byte_count(_read(caller, stream, length))


def _blocking_skip(caller: Caller, stream: InputStream, length: int) -> Any:
    return _as_byte_count(blocking_read(caller, stream, length))


def check_write(caller: Caller, stream: OutputStream) -> Any:
    """Perform `check-write`, and return its result."""
    try:
        return True, stream.writable_byte_count(caller)
    except OSError as error:
        return failure_result(error)


def write(caller: Caller, stream: OutputStream, content: bytes) -> Any:
    """Perform `write`, and return its result."""
    try:
        stream.write_all(caller, content)
    except OSError as error:
        return failure_result(error)
    return True, None


def _write_text(caller: Caller, stream: OutputStream, text: bytes) -> Any:
    return write(caller, stream, bytes_of(text))


def _write_text_and_flush(caller: Caller, stream: OutputStream, text: bytes) -> Any:
    got = _write_text(caller, stream, text)
    return blocking_flush(caller, stream) if got[0] else got


def _write_zeroes(caller: Caller, stream: OutputStream, length: int) -> Any:
    return write(caller, stream, bytes(length))


def _flush(caller: Caller, stream: OutputStream) -> Any:
    got = blocking_flush(caller, stream)
    return (True, None) if got is BLOCKED else got


def blocking_flush(caller: Caller, stream: OutputStream, *_written: Any) -> Any:
    """Perform `blocking-flush`, and return its result or `BLOCKED`."""
    try:
        return (True, None) if stream.flush(caller) else BLOCKED
    except OSError as error:
        return failure_result(error)


def _write_and_flush(caller: Caller, stream: OutputStream, content: bytes) -> Any:
    got = write(caller, stream, content)
    return blocking_flush(caller, stream) if got[0] else got


def _write_zeroes_and_flush(caller: Caller, stream: OutputStream, length: int) -> Any:
    got = _write_zeroes(caller, stream, length)
    return blocking_flush(caller, stream) if got[0] else got


def _splice(caller: Caller, stream: OutputStream, source: InputStream, length: int) -> Any:
    got = _blocking_splice(caller, stream, source, length)
    return (True, 0) if got is BLOCKED else got


def _blocking_splice(caller: Caller, stream: OutputStream, source: InputStream, length: int) -> Any:
    permitted = check_write(caller, stream)
    if not permitted[0]:
        return permitted
    if not permitted[1]:
        return BLOCKED
    got = blocking_read(caller, source, min(length, permitted[1]))
    if got is BLOCKED or not got[0]:
        return got
    written = write(caller, stream, got[1])
    return (True, len(got[1])) if written[0] else written


def _readable(_caller: Caller, stream: InputStream) -> Pollable:
    return _InputPollable(stream)


def _writable(_caller: Caller, stream: OutputStream) -> Pollable:
    return _OutputPollable(stream)


_FAST_FUNCTIONS: Final = {  # the variants that rewritten components call (`component/fast_calls.py`)
    "ww-read": ComponentFunction(_read_text, inline=True),
    "ww-blocking-read": ComponentFunction(_blocking_read_text, inline=True),
    "ww-write": ComponentFunction(_write_text, inline=True),
    "ww-blocking-write-and-flush": ComponentFunction(
        _write_text_and_flush, again=blocking_flush, inline=True
    ),
}

STREAM_FUNCTIONS: Final = {
    **_FAST_FUNCTIONS,
    "[method]input-stream.read": ComponentFunction(_read),
    "[method]input-stream.blocking-read": ComponentFunction(blocking_read),
    "[method]input-stream.skip": ComponentFunction(_skip),
    "[method]input-stream.blocking-skip": ComponentFunction(_blocking_skip),
    "[method]input-stream.subscribe": ComponentFunction(_readable),
    "[method]output-stream.check-write": ComponentFunction(check_write, inline=True),
    "[method]output-stream.write": ComponentFunction(write),
    "[method]output-stream.blocking-write-and-flush": ComponentFunction(
        _write_and_flush, again=blocking_flush
    ),
    "[method]output-stream.flush": ComponentFunction(_flush),
    "[method]output-stream.blocking-flush": ComponentFunction(blocking_flush, inline=True),
    "[method]output-stream.subscribe": ComponentFunction(_writable),
    "[method]output-stream.write-zeroes": ComponentFunction(_write_zeroes),
    "[method]output-stream.blocking-write-zeroes-and-flush": ComponentFunction(
        _write_zeroes_and_flush, again=blocking_flush
    ),
    "[method]output-stream.splice": ComponentFunction(_splice),
    "[method]output-stream.blocking-splice": ComponentFunction(_blocking_splice),
}
