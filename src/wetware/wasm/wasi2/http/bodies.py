"""The bodies of messages, which stream between a guest and a `Source` or a `Sink`.

Invariants:

1. A body that was cut short never reads as finished, in either direction.
2. A program may write a body before it sends the message. Up to `MAX_UNSENT_BYTES` then wait here.
3. All bytes that wait here are charged to the process.
"""

from __future__ import annotations

import errno
from enum import Enum, auto
from typing import TYPE_CHECKING, Final, Protocol

from wetware.base.guest_protocol.request_records import MAX_CHUNK_BYTES
from wetware.wasm.common.abi import FILETYPE_UNKNOWN
from wetware.wasm.runtime.typed_hostcall import BLOCKED, Blocked
from wetware.wasm.wasi2.http.fields import FAILED, OK, Fields, Result
from wetware.wasm.wasi2.io import InputStream, OutputStream
from wetware.wasm.wasi2.signatures import WRITE_PERMIT_BYTES

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.wasm.runtime.caller import Caller
    from wetware.wasm.streams.waker import Waker

ErrorCode = tuple[str, object]
"""A case of `signatures.ERROR_CODE`, with its value."""
CONNECTION_TERMINATED: Final = ("connection-terminated", None)
MAX_UNSENT_BYTES: Final = 16 << 20


class HttpError(OSError):
    """The failure of a body's stream, from which `http-error-code` takes the code."""

    def __init__(self, code: ErrorCode) -> None:
        super().__init__(errno.EIO, code[0])
        self.code = code


class Source(Protocol):
    """Fills an `IncomingBody`."""

    def receive(self) -> None:
        """Add what has arrived. If that is nothing, the process is woken later."""

    def on_consumed(self, count: int) -> None:
        """Note that the guest has taken some bytes, or with 0 that it is waiting for the first."""

    def on_abandoned(self) -> None:
        """Note that the guest wants no more of the body."""


class Sink(Protocol):
    """Takes the chunks of an `OutgoingBody`."""

    def has_space(self) -> bool:
        """Return whether `send` may be called. If not, the process is woken later. Raises `HttpError`."""

    def send(self, chunk: bytes, *, last: bool) -> None:
        """Send up to `MAX_CHUNK_BYTES`. Raises `HttpError`."""

    def abort(self) -> None:
        """Fail the message, because its body will never be finished."""


class Event:
    """A pollable whose readiness is a function's result."""

    __slots__ = ("ready",)

    def __init__(self, ready: Callable[[Caller], bool]) -> None:
        self.ready = ready


class IncomingBody:
    """The resources `incoming-body` and then `future-trailers`, and the input of the body's stream.

    Attributes:
        has_ended: Whether no more bytes will be added.
    """

    filetype = FILETYPE_UNKNOWN
    __slots__ = ("_error", "_has_stream", "_is_reported", "_memory", "_source", "_unread", "has_ended")

    def __init__(self, caller: Caller, source: Source) -> None:
        self._memory, self._source = caller.handles.memory, source
        self._unread = bytearray()
        self._error: ErrorCode | None = None
        self.has_ended = self._has_stream = self._is_reported = False

    # --- for the source ---
    def add(self, chunk: bytes) -> None:
        """Add bytes that have arrived."""
        if chunk and not self.has_ended:
            self._unread += chunk
            self._memory.require(self, len(self._unread), "HTTP bodies")

    def end(self, error: ErrorCode | None = None) -> None:
        """End the body after the bytes that it has. Only the first call counts."""
        if not self.has_ended:
            self.has_ended, self._error = True, error

    def drop(self) -> None:
        self.end(CONNECTION_TERMINATED)
        if self._unread:  # its stream may still be read
            self._unread, self._error = bytearray(), CONNECTION_TERMINATED
        self._memory.hold(self, 0)
        self._source.on_abandoned()

    # --- the stream's input ---
    def available(self, _waker: Waker) -> int | None:
        if not self._unread and not self.has_ended:
            self._source.receive()
        return len(self._unread) if self._unread or self.has_ended else None

    def read(self, waker: Waker, limit: int) -> bytes | None:
        if self.available(waker) is None:
            return None
        if self._error is not None and not self._unread:
            raise HttpError(self._error)
        chunk = bytes(self._unread[:limit])
        del self._unread[:limit]
        self._source.on_consumed(len(chunk))
        return chunk

    def close(self) -> None:
        """Do nothing: the body outlives its stream."""

    # --- the resources' methods ---
    def stream(self, _caller: Caller) -> Result:
        if self._has_stream:
            return FAILED
        self._has_stream = True
        self._source.on_consumed(0)
        return True, InputStream(self)

    def _discard_rest(self, caller: Caller) -> bool:
        if self.available(caller) and not self.has_ended:
            self.read(caller, len(self._unread))
            caller.wake()  # for the next piece, so that a long body cannot keep the thread
        return self.has_ended

    def subscribe(self, _caller: Caller) -> Event:
        self._source.on_consumed(0)
        return Event(self._discard_rest)

    def get(self, caller: Caller) -> Result | None:
        if not self._discard_rest(caller):
            return None
        was_reported, self._is_reported = self._is_reported, True
        return FAILED if was_reported else (True, OK if self._error is None else (False, self._error))


class _BodyStream(OutputStream):
    __slots__ = ()

    def ready(self, caller: Caller) -> bool:
        had_failed, is_ready = self._failed, super().ready(caller)
        self._failed = had_failed  # so that the next call reports the sink's error, and not `closed`
        return is_ready


class _State(Enum):
    OPEN = auto()
    FINISHED = auto()  # by the guest; some bytes may be unsent
    SENT = auto()
    ABORTED = auto()


class OutgoingBody:
    """The resource `outgoing-body`, and the output of its stream.

    Args:
        caller: The process.
        side: "request" or "response", as in the names of error codes.
        length: The declared length, if any.

    Attributes:
        has_stream: Whether the guest has requested the stream.
    """

    filetype = FILETYPE_UNKNOWN
    __slots__ = (
        "_is_behind",
        "_length",
        "_memory",
        "_permit",
        "_side",
        "_sink",
        "_state",
        "_unsent",
        "_written",
        "has_stream",
    )

    def __init__(self, caller: Caller, side: str, length: int | None) -> None:
        self._memory, self._side, self._length = caller.handles.memory, side, length
        self._state = _State.OPEN
        self._sink: Sink | None = None
        self._unsent = bytearray()
        self._permit = self._written = 0
        self.has_stream = self._is_behind = False  # behind: its stream has bytes that were not taken

    # --- for the message ---
    def attach(self, sink: Sink) -> None:
        """Start sending, because the guest has sent the message."""
        self._sink = sink
        if self._state is _State.ABORTED:
            sink.abort()

    def finish_empty(self) -> None:
        """Finish a body that the guest has never requested."""
        self._state = _State.FINISHED

    @property
    def is_finished(self) -> bool:
        """Whether the guest can write no more."""
        return self._state is not _State.OPEN

    def deliver(self) -> bool:
        """Pass the waiting bytes to the sink. Return False if some are left. Raises `HttpError`."""
        sink, unsent = self._sink, self._unsent
        while unsent or self._state is _State.FINISHED:
            if sink is None or not sink.has_space():
                return False
            chunk = bytes(unsent[:MAX_CHUNK_BYTES])
            del unsent[:MAX_CHUNK_BYTES]
            if not unsent:
                self._memory.hold(self, 0)
            is_last = not unsent and self._state is _State.FINISHED
            self._state = _State.SENT if is_last else self._state
            sink.send(chunk, last=is_last)
        return True

    def abort(self) -> None:
        """Discard the body, and fail its message unless that has been sent completely."""
        if self._state is _State.OPEN or self._state is _State.FINISHED:
            self._state = _State.ABORTED
            self._unsent.clear()
            self._memory.hold(self, 0)
            if self._sink is not None:
                self._sink.abort()

    drop = abort

    def _size_error(self, part: str, size: int | None) -> ErrorCode:
        return f"HTTP-{self._side}-{part}-size", size

    # --- the stream's output ---
    def writable(self, _waker: Waker) -> bool:
        if self._state is not _State.OPEN:
            raise BrokenPipeError(errno.EPIPE, "the body is finished")
        if self._sink is None and len(self._unsent) > MAX_UNSENT_BYTES:
            self.abort()
            raise HttpError(self._size_error("body", self._written))
        has_space = self._sink is None or (self.deliver() and self._sink.has_space())
        self._permit = WRITE_PERMIT_BYTES if has_space else 0
        return has_space

    def write(self, waker: Waker, content: bytes) -> int | None:
        # Permitted bytes are always taken, because a stream that is dropped discards those that it has kept.
        is_permitted = len(content) <= self._permit and self._state is _State.OPEN
        self._is_behind = not (is_permitted or self.writable(waker))
        if self._is_behind:
            return None
        self._permit -= len(content)
        self._written += len(content)
        if self._length is not None and self._written > self._length:
            self.abort()
            raise HttpError(self._size_error("body", self._written))
        self._unsent += content
        if not self.deliver():
            self._memory.require(self, len(self._unsent), "HTTP bodies")
        return len(content)

    def suspend(self) -> None:
        """Do nothing: bytes are passed on as soon as there is space."""

    def close(self) -> None:
        """Do nothing: the body outlives its stream."""

    # --- the resource's methods ---
    def open_stream(self, _caller: Caller) -> Result:
        """Implement `outgoing-body.write`."""
        had_stream, self.has_stream = self.has_stream, True
        return FAILED if had_stream else (True, _BodyStream(self, owned=True))

    def finish(self, _caller: Caller, trailers: Fields | None) -> Result | Blocked:
        if trailers is not None:
            has_trailers = bool(trailers.items)
            trailers.drop()
            if has_trailers:
                self.abort()
                return False, self._size_error("trailer-section", None)
        has_wrong_size = self._length not in (None, self._written)
        # A response may only state a length, as to HEAD. The node fails the others.
        if self._is_behind or (has_wrong_size and self._side == "request"):
            self.abort()
        if self._state is _State.OPEN:
            self._state = _State.FINISHED
        try:
            if not self.deliver() and self._sink is not None:
                return BLOCKED
        except HttpError as error:
            self.abort()
            return False, error.code
        if has_wrong_size:
            return False, self._size_error("body", self._written)
        return (False, CONNECTION_TERMINATED) if self._state is _State.ABORTED else OK
