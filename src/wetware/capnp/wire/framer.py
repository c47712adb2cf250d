"""Reading framed messages from a buffer, a blocking source or a stream of chunks.

Invariants:

1. Limits are checked against the segment table, before any content is awaited or memory is allocated for it.
2. `Framer` accepts chunks of any size and returns complete messages. A message within one chunk is copied
   once. A large message that spans many chunks is assembled in place.
"""

from __future__ import annotations

from struct import Struct, unpack_from
from typing import TYPE_CHECKING, Any, Final, Generic, TypeVar

from wetware.capnp.errors import DecodeError, MessageLimitError
from wetware.capnp.wire.message_reader import MessageReader
from wetware.capnp.wire.segments import DEFAULT_LIMITS, SMALL_MESSAGE_BYTES, WORD_BYTES, Limits

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.capnp.wire.segments import Segment

__all__ = ["HEADER_FORMAT", "Framer", "read_message", "read_message_from"]

HEADER_FORMAT: Final = Struct("<II")
_header: Final = HEADER_FORMAT.unpack_from

M = TypeVar("M")

# incomplete messages below this size wait in a plain buffer
LARGE_MESSAGE_BYTES: Final = 16 << 10
# the initial buffer size for a large message, doubled as it fills
INITIAL_BUFFER_BYTES: Final = 1 << 20


def read_segment_table(
    data: Segment, at: int, end: int, limits: Limits
) -> tuple[int, tuple[int, ...]] | None:
    """Read the segment table at byte `at`.

    Returns:
        The table's size in bytes and the size of each segment in words; None if the table is not complete
        yet.
    """
    if end - at < WORD_BYTES:
        return None
    last, first = HEADER_FORMAT.unpack_from(data, at)
    if last == 0:
        sizes: tuple[int, ...] = (first,)
        head = WORD_BYTES
    else:
        if last >= limits.segments:
            raise MessageLimitError(
                f"message has too many segments: {last + 1} (maximum {limits.segments})",
                limit="segments",
                used=last + 1,
                allowed=limits.segments,
            )
        head = (8 + 4 * (last + 1)) & ~7
        if end - at < head:
            return None
        sizes = unpack_from(f"<{last + 1}I", data, at + 4)
    total = sum(sizes) << 3
    if total > limits.message_bytes:
        raise MessageLimitError(
            f"message is too large: {total} bytes (maximum {limits.message_bytes})",
            limit="message_bytes",
            used=total,
            allowed=limits.message_bytes,
        )
    return head, sizes


def slice_segments(data: Segment, at: int, sizes: tuple[int, ...]) -> list[Segment]:
    """Slice consecutive segments, starting at byte `at`."""
    segments: list[Segment] = []
    for size in sizes:
        segments.append(data[at : at + (size << 3)])
        at += size << 3
    return segments


def read_message(
    data: Segment, *, caps: list[Any] | None = None, limits: Limits = DEFAULT_LIMITS
) -> MessageReader:
    """Read one framed message that fills `data` exactly.

    The bytes are not copied, unless the message is so small that a copy is faster than a view.

    Raises:
        DecodeError: the message is truncated or followed by extra data.
        MessageLimitError: the message is larger than `limits` allow.
    """
    view = (
        data
        if data.__class__ is bytes and len(data) <= SMALL_MESSAGE_BYTES
        else memoryview(data).toreadonly()
    )
    found = read_segment_table(view, 0, len(view), limits)
    if found is None:
        raise DecodeError(f"truncated segment table: only {len(view)} bytes")
    head, sizes = found
    size = head + (sum(sizes) << 3)
    if size != len(view):
        raise DecodeError(f"wrong message length: expected {size} bytes, got {len(view)}")
    return MessageReader(slice_segments(view, head, sizes), caps, limits)


def read_message_from(
    read_exactly: Callable[[int], bytes],
    *,
    caps: list[Any] | None = None,
    limits: Limits = DEFAULT_LIMITS,
) -> MessageReader | None:
    """Read one framed message from a blocking source.

    Args:
        read_exactly: returns exactly the requested number of bytes; fewer only at the end of the stream.
        caps: the message's capability table.
        limits: the limits for the message.

    Returns:
        The message, or None if the stream is already at its end.
    """
    data = read_exactly(WORD_BYTES)
    if not data:
        return None
    while (found := read_segment_table(data, 0, len(data), limits)) is None:
        if len(data) != WORD_BYTES:
            raise DecodeError("the stream ends in the middle of a segment table")
        more = read_exactly((4 * HEADER_FORMAT.unpack_from(data)[0] + 4) & ~7)
        if not more:
            raise DecodeError("the stream ends in the middle of a segment table")
        data += more
    sizes = found[1]
    size = sum(sizes) << 3
    content = read_exactly(size) if size else b""
    if len(content) != size:
        raise DecodeError("the stream ends in the middle of a message")
    return MessageReader(slice_segments(memoryview(content), 0, sizes), caps, limits)


class Framer(Generic[M]):
    """Splits a byte stream into messages.

    Args:
        limits: the limits for each message.
        make: the message factory, with the same signature as `MessageReader`. It may be replaced later.

    `feed` raises `MessageLimitError` for a message that is too large, after which the stream is unusable.
    """

    __slots__ = ("_buffer", "_filled", "_large", "_limits", "_sizes", "make")

    def __init__(
        self,
        limits: Limits = DEFAULT_LIMITS,
        make: Callable[[list[Segment], None, Limits], M] = MessageReader,  # type: ignore[assignment]  # without `make`, M is MessageReader
    ) -> None:
        self._limits = limits
        self.make = make
        self._buffer = b""
        # A message too large for `_buffer`: its content, the number of bytes received, and its segment sizes.
        self._large: bytearray | None = None
        self._filled = 0
        self._sizes: tuple[int, ...] = ()

    @property
    def pending(self) -> int:
        """The number of buffered bytes that belong to an incomplete message."""
        return len(self._buffer) if self._large is None else self._filled

    def discard(self) -> None:
        """Free the incomplete message, because the stream has ended."""
        self._buffer, self._large = b"", None

    def feed(self, data: bytes) -> list[M]:
        """Consume the next bytes of the stream and return the messages that they complete."""
        limits = self._limits
        out: list[M] = []
        at = 0
        large = self._large
        if large is not None:
            at = self._fill(data, out)
            if self._large is not None:
                return out
        elif self._buffer:
            data = self._buffer + data
            self._buffer = b""
        end = len(data)
        make = self.make
        largest = limits.message_bytes >> 3
        while end - at >= WORD_BYTES:
            last, words = _header(data, at)
            start = at + WORD_BYTES
            if last == 0 and words <= largest and start + (words << 3) <= end:
                # fast path: a complete single-segment message
                at = start + (words << 3)
                out.append(make([data[start:at]], None, limits))
                continue
            found = read_segment_table(data, at, end, limits)
            if found is None:
                break
            head, sizes = found
            start = at + head
            size = sum(sizes) << 3
            if end - start < size:
                if size <= LARGE_MESSAGE_BYTES:
                    break
                # Grow the buffer as data arrives, so a peer cannot force a large allocation just by
                # announcing one.
                here = end - start
                self._large = bytearray(min(size, max(INITIAL_BUFFER_BYTES, 2 * here)))
                self._large[:here] = memoryview(data)[start:]
                self._filled = here
                self._sizes = sizes
                return out
            at = start + size
            out.append(make(slice_segments(data, start, sizes), None, limits))
        self._buffer = data[at:] if at < end else b""
        return out

    def _fill(self, data: bytes, out: list[M]) -> int:
        """Copy bytes from `data` into the large message being received. Return how many were copied."""
        at = 0
        while at < len(data) and (room := self.room()) is not None:
            count = min(len(room), len(data) - at)
            room[:count] = memoryview(data)[at : at + count]
            room.release()
            out += self.filled(count)
            at += count
        return at

    def room(self) -> memoryview | None:
        """The buffer for the next bytes of a large message; None if no large message is in progress.

        A socket reader may receive directly into it, and then call `filled`.
        """
        large = self._large
        if large is None:
            return None
        if self._filled == len(large):
            large += bytes(min((sum(self._sizes) << 3) - len(large), len(large)))
        return memoryview(large)[self._filled :]

    def filled(self, count: int) -> list[M]:
        """Record that `count` bytes were written to the `room` buffer. Return any completed message."""
        self._filled += count
        large = self._large
        if large is None or self._filled < sum(self._sizes) << 3:
            return []
        self._large = None
        segments = slice_segments(memoryview(large).toreadonly(), 0, self._sizes)
        return [self.make(segments, None, self._limits)]
