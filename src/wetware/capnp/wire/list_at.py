"""Follows list pointers of any encoding. The invariants are described in `lists.py`."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.capnp.errors import DecodeError
from wetware.capnp.wire.pointers import follow
from wetware.capnp.wire.segments import (
    LARGE_OBJECT_WORDS,
    nesting_limit_error,
    traversal_limit_error,
    unpack_pointer,
)

if TYPE_CHECKING:
    from wetware.capnp.wire.arena import Arena
    from wetware.capnp.wire.message_reader import MessageReader
    from wetware.capnp.wire.segments import Segment

__all__ = ["COMPOSITE_SIZE_CODE", "ListLocation", "list_at"]

# Data and pointer bytes per element, by size code. Bits (code 1) count as zero bytes.
DATA_BYTES_BY_SIZE_CODE: Final = (0, 0, 1, 2, 4, 8, 0)
COMPOSITE_SIZE_CODE: Final = 7
EMPTY_ELEMENT_COST_WORDS: Final = 64
"""The traversal cost in words of a zero-size element. A tiny message could claim millions of them."""

ListLocation = tuple["Segment", int, int, int, int, int, int]


def list_at(m: MessageReader | Arena, s: Segment, p: int, depth: int) -> ListLocation | None:
    """Follow the list pointer at byte `p` of segment `s`.

    Returns:
        The list's segment, start offset, element count and step, the data bytes and pointer bytes per
        element, and the element size code. The step is in bits for a bit list, and otherwise in bytes. The
        result is None if the pointer is null.
    """
    start, at = p, s
    lo, hi = unpack_pointer(s, p)
    if lo & 3 == 1:
        o = p + 8 + (lo >> 2 << 3)
    elif lo == 0 and hi == 0:
        return None
    else:
        s, lo, hi, o = follow(m, s, p)
        if lo & 3 != 1:
            raise DecodeError("expected a list, but the message contains a struct or a capability")
    code = hi & 7
    n = hi >> 3
    if o < 0:
        raise DecodeError("list pointer is out of bounds")
    if code == COMPOSITE_SIZE_CODE:
        words = n + 1
        if o + (words << 3) > len(s):
            raise DecodeError("list pointer is out of bounds")
        lo, hi = unpack_pointer(s, o)
        if lo & 3:
            raise DecodeError("the tag of a list of structs is not a struct pointer")
        n = (lo & 0xFFFFFFFF) >> 2
        dw = (hi & 0xFFFF) << 3
        pw = hi >> 16 << 3
        step = dw + pw
        if n * step > (words - 1) << 3:
            raise DecodeError("a list of structs declares more elements than it contains")
        if not step:
            words += n * EMPTY_ELEMENT_COST_WORDS
        o += 8
    else:
        dw = DATA_BYTES_BY_SIZE_CODE[code]
        if code == 6:
            pw = step = 8
        else:
            pw = 0
            step = dw
        if code == 1:
            step = 1
            words = (n + 63) >> 6
        elif step:
            words = (n * step + 7) >> 3
        else:
            words = 0
        if o + (words << 3) > len(s):
            raise DecodeError("list pointer is out of bounds")
        words = words + 1 if code else n * EMPTY_ELEMENT_COST_WORDS + 1
    if words <= LARGE_OBJECT_WORDS:
        m.budget -= words
        if m.budget < 0:
            raise traversal_limit_error()
    else:
        m.charge_traversal(at, start, words, empty=not step)
    if depth <= 0:
        raise nesting_limit_error()
    return s, o, n, step, dw, pw, code
