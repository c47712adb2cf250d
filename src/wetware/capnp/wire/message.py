"""Messages: the segments of one message, its capability table and its limits.

Invariants:

1. A segment is a buffer of whole words (8 bytes). Readers never copy it; builders own a `bytearray` that
   grows.
2. Every pointer followed is charged to `budget` in words (64 for each zero-size element), so the work that a
   message can cause is bounded by the reader's limits, not by the sizes that the message declares
   (`tests/capnp/test_wire_limits.py`).
3. A large object read again through the same pointer costs one 64th: re-reading a field is cheap, but an
   amplification attack still hits the limit.
4. A builder's segments reserve their first word for the frame header: a single-segment message is framed
   without being copied. Byte offsets inside a builder therefore count from 8 (`base`).
5. The capability table is a list of opaque objects; a capability pointer is an index into it. RPC fills and
   drains it.
6. Words do not bound a reader's time: one word can hold eight structs. So a message with a `sender` also
   limits the elements of the lists that are read, counting each list once. 16 numbers or bits count as one,
   and numbers count only if they are iterated over (`tests/capnp/test_element_limit.py`).

Source: https://capnproto.org/encoding.html
"""

from __future__ import annotations

from wetware.capnp.wire.builder import MessageBuilder
from wetware.capnp.wire.reader import MessageReader, R, capability_index
from wetware.capnp.wire.segments import (
    DEFAULT_LIMITS,
    LARGE_OBJECT_WORDS,
    MAX_SEGMENT_BYTES,
    SMALL_MESSAGE_BYTES,
    WORD_BYTES,
    LimitReached,
    Limits,
    Segment,
    nesting_limit_error,
    pack_pointer,
    traversal_limit_error,
    unpack_pointer,
)

__all__ = [
    "DEFAULT_LIMITS",
    "LARGE_OBJECT_WORDS",
    "MAX_SEGMENT_BYTES",
    "SMALL_MESSAGE_BYTES",
    "WORD_BYTES",
    "LimitReached",
    "Limits",
    "MessageBuilder",
    "MessageReader",
    "R",
    "Segment",
    "capability_index",
    "nesting_limit_error",
    "pack_pointer",
    "traversal_limit_error",
    "unpack_pointer",
]
