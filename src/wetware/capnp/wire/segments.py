"""The segment types, pointer formats and limits that readers and builders share."""

from __future__ import annotations

from dataclasses import dataclass
from struct import Struct
from typing import Final

from wetware.base.native import mypyc_attr
from wetware.capnp.errors import MessageLimitError
from wetware.errors import LocalError

__all__ = [
    "DEFAULT_LIMITS",
    "LARGE_OBJECT_WORDS",
    "MAX_SEGMENT_BYTES",
    "SMALL_MESSAGE_BYTES",
    "WORD_BYTES",
    "Limits",
    "Segment",
    "pack_pointer",
    "unpack_pointer",
    "unpack_struct",
]

Segment = bytes | bytearray | memoryview

POINTER_FORMAT: Final = Struct("<iI")
unpack_pointer: Final = POINTER_FORMAT.unpack_from
pack_pointer: Final = POINTER_FORMAT.pack_into
# a struct pointer: offset and kind, words of data, pointers
unpack_struct: Final = Struct("<iHH").unpack_from

WORD_BYTES: Final = 8
# An object above this size (in words) is remembered, so that reading it again is charged a fraction.
LARGE_OBJECT_WORDS: Final = 128
MAX_NESTING: Final = 200
# Below this size in bytes, a copy is faster to create and read than a view.
SMALL_MESSAGE_BYTES: Final = 4 << 10
# The reach of a near pointer is 2^29 words forward.
MAX_SEGMENT_BYTES: Final = (1 << 32) - 64


@mypyc_attr(native_class=False)
@dataclass(frozen=True, slots=True)
class Limits:
    """The limits for reading a message.

    Attributes:
        traversal_words: the number of words that may be reached through pointers, counting repeated visits
            (64 MiB). For a message that is larger than half of this limit, the limit is twice the message's
            size.
        nesting: the maximum pointer depth; at most 200, because readers recurse.
        segments: the maximum number of segments in a message.
        message_bytes: the maximum total size of a message.
        copied_pointers: the maximum number of pointers, null or not, that may be copied from the message into
            another one; 0 for no limit.
    """

    traversal_words: int = 8 << 20
    nesting: int = 64
    segments: int = 512
    message_bytes: int = 64 << 20
    copied_pointers: int = 0

    def __post_init__(self) -> None:
        if self.nesting > MAX_NESTING:
            raise LocalError(f"nesting limit is too high: {self.nesting} (maximum {MAX_NESTING})")


DEFAULT_LIMITS: Final = Limits()


def traversal_limit_error() -> MessageLimitError:
    """Return the error for a message that exceeds its traversal limit."""
    return MessageLimitError(
        "reading the message exceeds its traversal limit",
        limit="traversal_words",
    )


def nesting_limit_error() -> MessageLimitError:
    """Return the error for a message that exceeds its nesting limit."""
    return MessageLimitError("the message exceeds its nesting limit", limit="nesting")


@mypyc_attr(native_class=False)
class LimitReached(MessageLimitError, LocalError):  # noqa: N818 - it is an error by its bases
    """The message under construction would become larger than its builder allows."""

    def __init__(self, used: int, allowed: int) -> None:
        super().__init__(
            f"message would be too large: {used} bytes (maximum {allowed}); send less at a time",
            limit="message_bytes",
            used=used,
            allowed=allowed,
        )
