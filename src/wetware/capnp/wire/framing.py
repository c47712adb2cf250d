"""Stream framing: the segment table before each message, for files, sockets and asyncio.

Layout (https://capnproto.org/encoding.html#serialization-over-a-stream): number of segments minus one, then
the size of each in words, all 32-bit little-endian; padding to a whole word; the segments.

This file writes frames; `framer` reads them.
"""

# ruff: noqa: SLF001 - slots of the wire layer

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.capnp.wire.arena import Arena
from wetware.capnp.wire.copying import snapshot
from wetware.capnp.wire.framer import HEADER_FORMAT, Framer, read_message, read_message_from
from wetware.capnp.wire.message_reader import MessageReader
from wetware.capnp.wire.pointers import follow
from wetware.capnp.wire.reader import StructReader
from wetware.capnp.wire.segments import WORD_BYTES

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.capnp.wire.segments import Segment

__all__ = ["Framer", "frame", "read_message", "read_message_from", "segment_bytes"]


# the offset of the root in a single-segment builder
ROOT_STRUCT_OFFSET = 2 * WORD_BYTES


def frame(message: Arena | MessageReader | StructReader) -> bytearray:
    """Return a copy of a message's bytes, preceded by its segment table.

    Args:
        message: a message, or a struct. For a root struct, the whole message is framed. Any other struct is
            framed as a separate message.
    """
    if isinstance(message, StructReader):
        struct = message
        message = struct._m
        if not (
            struct._o == ROOT_STRUCT_OFFSET and isinstance(message, Arena) and message.more is None
        ) and not is_root(struct):
            message = snapshot(struct)._m
    if isinstance(message, Arena) and message.more is None:
        framed = bytearray(message.segment)
        HEADER_FORMAT.pack_into(framed, 0, 0, (len(framed) >> 3) - 1)
        return framed
    segments, skip = message.segments, message.base
    return encode_segment_table(segments, skip) + b"".join([memoryview(s)[skip:] for s in segments])


def is_root(struct: StructReader) -> bool:
    """Return whether a struct is the root of its message. For a group, check the enclosing struct."""
    message = struct._m
    first = message.segments[0]
    if len(first) < message.base + WORD_BYTES:
        return True  # an empty message, whose root is a struct of all defaults
    segment, _, _, at = follow(message, first, message.base)
    return segment is struct._s and at == struct._o


def encode_segment_table(segments: Sequence[Segment], skip: int = 0) -> bytearray:
    """Encode the segment table. The first `skip` bytes of each segment are not counted."""
    count = len(segments)
    out = bytearray((count - 1).to_bytes(4, "little"))
    for segment in segments:
        out += ((len(segment) - skip) >> 3).to_bytes(4, "little")
    if not count & 1:
        out += bytes(4)
    return out


def segment_bytes(message: MessageReader | Arena) -> list[bytes]:
    """Return a copy of each segment's content."""
    return [bytes(memoryview(s)[message.base :]) for s in message.segments]
