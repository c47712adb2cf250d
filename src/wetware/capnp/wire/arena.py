"""The memory of a message being written."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from wetware.base.native import mypyc_attr
from wetware.capnp.wire.message_reader import MessageReader
from wetware.capnp.wire.pointers import capability_index
from wetware.capnp.wire.segments import (
    DEFAULT_LIMITS,
    MAX_SEGMENT_BYTES,
    SMALL_MESSAGE_BYTES,
    WORD_BYTES,
    LimitReached,
    unpack_pointer,
    unpack_struct,
)

if TYPE_CHECKING:
    from wetware.capnp.wire.segments import Limits, Segment

__all__ = ["Arena"]


@mypyc_attr(allow_interpreted_subclasses=True, serializable=True)
class Arena:
    """The segments of a message being written, and its capability table.

    Args:
        first: the initial content: a word for the frame header, the root pointer, and a root struct if there
            is one.
        segment_bytes: the segment size at which further objects go into a new segment, through far pointers.
            None keeps a single segment of any size, which is the fastest to build, send and read.
        message_bytes: the maximum message size.

    Attributes:
        segment: the first segment.
        more: the other segments; None for a message of one segment.
        caps: the capability table.
        copied_pointers: the number of pointers copied from messages that limit this number.
    """

    __slots__ = ("budget", "caps", "copied_pointers", "message_bytes", "more", "room", "segment")

    base = 8  # one word is reserved for the frame header
    nesting = 64
    max_copied_pointers = 0

    def __init__(
        self,
        first: bytes = bytes(2 * WORD_BYTES),
        *,
        segment_bytes: int | None = None,
        message_bytes: int = MAX_SEGMENT_BYTES,
    ) -> None:
        self.segment = bytearray(first)
        self.more: list[bytearray] | None = None
        self.caps: list[Any] = []
        self.budget = 1 << 62
        self.copied_pointers = 0
        self.message_bytes = message_bytes
        # `allocate` takes its fast path until a segment reaches this length
        self.room = message_bytes if segment_bytes is None else min(segment_bytes, message_bytes)

    @property
    def segments(self) -> list[bytearray]:
        """All segments of the message, starting with the one in the attribute `segment`."""
        return [self.segment] if self.more is None else [self.segment, *self.more]

    def count_elements(self, segment: Segment, at: int, count: int) -> None:
        """Do nothing: only received messages limit their list elements."""

    def allocate(self, segment: bytearray, size: int) -> tuple[bytearray, int]:
        """Allocate `size` bytes (whole words) in `segment`, or in another segment if it is full.

        Returns:
            The segment and the byte offset in it. The bytes are zero.

        Raises:
            MessageLimitError: the message would become larger than `message_bytes`.
        """
        start = len(segment)
        if start + size > self.room:
            total = sum(map(len, self.segments))
            if total + size > self.message_bytes:
                raise LimitReached(total + size, self.message_bytes)
            segment = self.segments[-1]
            start = len(segment)
            if start + size > self.room:
                segment = bytearray(WORD_BYTES)
                self.more = [*(self.more or ()), segment]
                start = WORD_BYTES
        segment += bytes(size)
        return segment, start

    def add_cap(self, cap: object) -> int:
        """Add `cap` to the capability table and return its index."""
        self.caps.append(cap)
        return len(self.caps) - 1

    def drop_cap(self, index: int) -> None:
        """Clear a capability table entry, so that a replaced capability does not leak to the recipient."""
        if index < len(self.caps):
            self.caps[index] = None

    def as_reader(self, limits: Limits = DEFAULT_LIMITS) -> MessageReader:
        """Return a reader for the current content of this message.

        A small message is copied. A large message is read in place, so growing the builder raises
        `BufferError` while the reader is in use.
        """
        segment = self.segment
        caps = self.caps and self.caps.copy()
        if self.more is None and len(segment) <= SMALL_MESSAGE_BYTES:
            return MessageReader([bytes(segment[WORD_BYTES:])], caps, limits)
        return MessageReader([memoryview(s)[WORD_BYTES:].toreadonly() for s in self.segments], caps, limits)

    def segments_for_sending(self) -> list[Segment]:
        """Return views of the segments. The builder cannot grow while the views are in use."""
        return [memoryview(s)[WORD_BYTES:] for s in self.segments]

    def reader(self) -> MessageReader:
        """Return a reader for this message."""
        return self.as_reader()

    def cap_index(self, path: tuple[int, ...]) -> int | None:
        """Return the table index of the capability at `path`; see `capability_index`."""
        if len(path) == 1:
            # fast path: a field of a root struct that directly follows its pointer
            low: int
            high: int
            low, data, pointers = unpack_struct(self.segment, WORD_BYTES)
            if low == 0 and 0 <= path[0] < pointers:
                low, high = unpack_pointer(self.segment, 2 * WORD_BYTES + ((data + path[0]) << 3))
                if low == 3:
                    return high  # type: ignore[no-any-return]  # `struct` has unpacked an integer
        return capability_index(self, path)

    def charge_traversal(self, _segment: Segment, _pointer: int, words: int, *, empty: bool = False) -> None:  # noqa: ARG002 - the reader's signature
        """Do nothing: locally built messages need no traversal limit."""
        self.budget -= words

    def size(self) -> int:
        """Return the message's size in bytes, without the frame header."""
        return sum(map(len, self.segments)) - WORD_BYTES * len(self.segments)
