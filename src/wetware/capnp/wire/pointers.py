"""Following pointers, and writing them: near, far and double-far.

Invariants:

1. A pointer is near if its target is in the same segment; otherwise it is far or double-far.
2. Space is never reused: overwriting a pointer zeroes its old target, which wastes a few bytes but leaks no
   data.
3. The target of every pointer in a received message is bounds-checked and charged to the traversal limit.

Source: https://capnproto.org/encoding.html
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from wetware.capnp.errors import DecodeError, EncodeError, refusal
from wetware.capnp.wire.segments import (
    LARGE_OBJECT_WORDS,
    WORD_BYTES,
    nesting_limit_error,
    pack_pointer,
    traversal_limit_error,
    unpack_pointer,
    unpack_struct,
)

if TYPE_CHECKING:
    from wetware.capnp.wire.arena import Arena
    from wetware.capnp.wire.message_reader import MessageReader
    from wetware.capnp.wire.segments import Segment

__all__ = [
    "allocate_and_point",
    "blob_at",
    "cap_at",
    "capability_index",
    "clear",
    "follow",
    "put_bytes",
    "put_cap",
    "text_of",
    "write_pointer",
]

# bits of one element of a list, by size code
ELEMENT_BITS_BY_SIZE_CODE: Final = (0, 1, 8, 16, 32, 64, 64)


def follow(m: MessageReader | Arena, s: Segment, p: int) -> tuple[Segment, int, int, int]:
    """Resolve the pointer at byte `p` of segment `s` through far pointers.

    Returns:
        The content's segment, the low and high halves of the final pointer, and the content's byte offset.
        That offset is not bounds-checked yet. Ignore the offset inside the returned pointer.
    """
    lo, hi = unpack_pointer(s, p)
    if lo & 3 != 2:
        return s, lo, hi, p + 8 + (lo >> 2 << 3)
    segments = m.segments
    if hi >= len(segments):
        raise DecodeError("far pointer refers to a segment that does not exist")
    pad = segments[hi]
    at = m.base + (lo & 0xFFFFFFF8)
    m.budget -= 1
    if m.budget < 0:
        raise traversal_limit_error()
    if not lo & 4:
        if at + 8 > len(pad):
            raise DecodeError("far pointer is out of bounds")
        lo, hi = unpack_pointer(pad, at)
        if lo & 3 == 2:
            raise DecodeError("a far pointer points to another far pointer")
        return pad, lo, hi, at + 8 + (lo >> 2 << 3)
    if at + 16 > len(pad):
        raise DecodeError("far pointer is out of bounds")
    far, target = unpack_pointer(pad, at)
    lo, hi = unpack_pointer(pad, at + 8)
    if far & 7 != 2:
        raise DecodeError("the landing pad of a double-far pointer does not begin with a far pointer")
    if lo & 3 == 2:
        raise DecodeError("the tag of a double-far pointer is itself a far pointer")
    if target >= len(segments):
        raise DecodeError("far pointer refers to a segment that does not exist")
    return segments[target], lo, hi, m.base + (far & 0xFFFFFFF8)


def blob_at(m: MessageReader | Arena, s: Segment, p: int, depth: int) -> tuple[Segment, int, int]:
    """Return the segment, start and end of the Text or Data that the pointer at byte `p` points to.

    The end is -1 if the pointer is null.
    """
    start = p
    at = s
    lo, hi = unpack_pointer(s, p)
    if lo & 3 == 1:
        o = p + 8 + (lo >> 2 << 3)
    elif lo == 0 and hi == 0:
        return s, 0, -1
    else:
        s, lo, hi, o = follow(m, s, p)
        if lo & 3 != 1:
            raise DecodeError("expected text or data, but the message contains a struct or a capability")
    if hi & 7 != 2:
        raise DecodeError("expected text or data, but the message contains a list of another type")
    e = o + (hi >> 3)
    if o < 0 or e > len(s):
        raise DecodeError("list pointer is out of bounds")
    words = (hi >> 6) + 1
    if words <= LARGE_OBJECT_WORDS:
        m.budget -= words
        if m.budget < 0:
            raise traversal_limit_error()
    else:
        m.charge_traversal(at, start, words)
    if depth <= 0:
        raise nesting_limit_error()
    return s, o, e


def text_of(s: Segment, o: int, e: int) -> str:
    """Decode the text between the byte offsets `o` (inclusive) and `e` (exclusive) of a segment.

    The last byte must be NUL.
    """
    if o == e or s[e - 1]:
        raise DecodeError("text does not end with a NUL byte")
    try:
        if s.__class__ is bytes:
            return s[o : e - 1].decode()
        return str(s[o : e - 1], "utf-8")
    except UnicodeDecodeError:
        raise DecodeError("text is not valid UTF-8") from None


def cap_at(m: MessageReader | Arena, s: Segment, p: int) -> Any:
    """Return the capability that the pointer at byte `p` refers to, or None if it is null."""
    lo, hi = unpack_pointer(s, p)
    if lo != 3:
        if lo == 0 and hi == 0:
            return None
        s, lo, hi, _ = follow(m, s, p)
        if lo != 3:
            raise DecodeError("expected a capability, but the message contains a struct or a list")
    caps = m.caps
    if hi >= len(caps):
        raise DecodeError("capability index is out of range for the capability table")
    return caps[hi]


def capability_index(
    message: MessageReader | Arena,
    path: tuple[int, ...],
    segment: Segment | None = None,
    pointer: int = 0,
) -> int | None:
    """Return the table index of the capability at `path`.

    Args:
        message: the message.
        path: indices into pointer sections, through nested structs; empty for the first pointer itself.
        segment: the segment of the pointer to start from; None for the message's root pointer.
        pointer: its byte offset.

    Returns:
        The index, which may be out of range; None if a pointer along the path is null.

    Raises:
        DecodeError: the target is not a capability.
    """
    if segment is None:
        segment = message.segments[0]
        pointer = message.base
    depth = message.nesting
    if len(segment) < pointer + WORD_BYTES:
        return None
    lo: int
    hi: int
    for index in path:
        # as `struct_at`, without a reader
        lo, data, pointers = unpack_struct(segment, pointer)
        if lo & 3:
            segment, lo, hi, o = follow(message, segment, pointer)
            if lo & 3:
                raise DecodeError("expected a struct, but the message contains a list or a capability")
            data, pointers = hi & 0xFFFF, hi >> 16
        elif lo or data or pointers:
            o = pointer + 8 + lo + lo
        else:
            return None
        pointer = o + (data << 3)
        end = pointer + (pointers << 3)
        if o < 0 or end > len(segment):
            raise DecodeError("struct pointer is out of bounds")
        message.budget -= (end - o + 8) >> 3
        if message.budget < 0:
            raise traversal_limit_error()
        if depth <= 0:
            raise nesting_limit_error()
        depth -= 1
        pointer += index << 3
        if pointer >= end:
            return None
    lo, hi = unpack_pointer(segment, pointer)
    if lo & 3 == 2:
        _, lo, hi, _ = follow(message, segment, pointer)
    if lo == 3:
        return hi
    if lo == 0 and hi == 0:
        return None
    raise DecodeError("expected a capability, but the message contains a struct or a list")


def allocate_and_point(
    m: Arena, s: bytearray, p: int, size: int, low: int, high: int
) -> tuple[bytearray, int]:
    """Allocate `size` bytes, and set the pointer at byte `p` to point to the new bytes.

    Args:
        m: the message.
        s: the pointer's segment.
        p: the pointer's byte offset; its previous target is zeroed.
        size: the size in bytes, which must be a whole number of words.
        low: the pointer's kind, 0 or 1.
        high: the pointer's upper half.

    Returns:
        The object's segment and byte offset.
    """
    if s[p : p + 8] != b"\0\0\0\0\0\0\0\0":
        clear(m, s, p)
    o = len(s)
    if o + size <= m.room:
        s += bytes(size)
        # a zero-size struct uses offset -1, or its pointer would look null
        if size == 0 and low == 0:
            pack_pointer(s, p, -4, high)
        else:
            pack_pointer(s, p, (o - p - 8) >> 1 | low, high)
        return s, o
    t, o = m.allocate(s, size)
    write_pointer(m, s, p, t, o, low, high)
    return t, o


def write_pointer(m: Arena, s: bytearray, p: int, t: bytearray, o: int, low: int, high: int) -> None:
    """Set the pointer at byte `p` of segment `s` to the object at byte `o` of segment `t`.

    A near, far or double-far pointer is written, as needed.
    """
    if t is s:
        if high == 0 and low == 0:
            pack_pointer(s, p, -4, 0)
        else:
            pack_pointer(s, p, (o - p - 8) >> 1 | low, high)
        return
    segments = m.segments
    ids = {id(segment): number for number, segment in enumerate(segments)}
    pad = len(t)
    if pad + WORD_BYTES <= m.room:
        t += bytes(WORD_BYTES)
        if high == 0 and low == 0:
            pack_pointer(t, pad, -4, 0)
        else:
            pack_pointer(t, pad, (o - pad - 8) >> 1 | low, high)
        write_far_pointer(s, p, pad, ids[id(t)], 2)
        return
    u, pad = m.allocate(segments[-1], 2 * WORD_BYTES)
    number = len(m.segments) - 1
    write_far_pointer(u, pad, o, ids[id(t)], 2)
    pack_pointer(u, pad + WORD_BYTES, low, high)
    write_far_pointer(s, p, pad, number, 6)


def write_far_pointer(s: bytearray, p: int, at: int, segment: int, kind: int) -> None:
    """Write a far pointer (kind 2) or a double-far pointer (kind 6) that points to byte `at` of a segment."""
    low = (at - WORD_BYTES) | kind
    pack_pointer(s, p, low - (1 << 32) if low >> 31 else low, segment)


def put_bytes(m: Arena, s: bytearray, p: int, data: bytes | bytearray | memoryview, extra: int) -> None:
    """Write `data` and `extra` (0 or 1) NUL bytes as a byte list, and make the pointer at `p` refer to it."""
    try:
        n = len(data) if data.__class__ is bytes else memoryview(data).nbytes
    except TypeError:
        raise refusal("data", data) from None
    if n + extra >= 1 << 29:
        raise EncodeError(f"data is too large for one list: {n} bytes (maximum 536870911); split it")
    if s[p : p + 8] != b"\0\0\0\0\0\0\0\0":
        clear(m, s, p)
    o = len(s)
    size = (n + extra + 7) & ~7
    if o + size <= m.room:
        s += data
        s += b"\0\0\0\0\0\0\0\0"[: size - n]
        pack_pointer(s, p, (o - p - 8) >> 1 | 1, (n + extra) << 3 | 2)
        return
    t, o = allocate_and_point(m, s, p, size, 1, (n + extra) << 3 | 2)
    t[o : o + n] = data


def put_cap(m: Arena, s: bytearray, p: int, cap: object) -> None:
    """Add `cap` to the capability table, and make the pointer at byte `p` refer to it. None gives null."""
    if s[p : p + 8] != b"\0\0\0\0\0\0\0\0":
        clear(m, s, p)
    if cap is not None:
        pack_pointer(s, p, 3, m.add_cap(cap))


def clear(m: Arena, s: bytearray, p: int) -> None:
    """Set the pointer at byte `p` to null and zero its target, so that replaced data is never sent."""
    lo, hi = unpack_pointer(s, p)
    if lo == 0 and hi == 0:
        return
    if lo & 3 == 3:
        m.drop_cap(hi)
    else:
        t, low, high, o = follow(m, s, p)
        if lo & 3 == 2:
            pad = m.segments[hi]
            at = m.base + (lo & 0xFFFFFFF8)
            pad[at : at + (16 if lo & 4 else 8)] = bytes(16 if lo & 4 else 8)
        if low & 3 == 3:
            m.drop_cap(high)
        else:
            erase(m, t, low, high, o)  # type: ignore[arg-type]  # a builder's segments are bytearrays
    s[p : p + 8] = b"\0\0\0\0\0\0\0\0"


def erase(m: Arena, s: bytearray, low: int, high: int, o: int) -> None:
    """Recursively zero the object at byte `o`, which is described by the two halves of its pointer."""
    if low & 3 == 0:
        q = o + ((high & 0xFFFF) << 3)
        e = q + (high >> 16 << 3)
        for p in range(q, e, 8):
            clear(m, s, p)
        s[o:e] = bytes(e - o)
        return
    n = high >> 3
    code = high & 7
    if code == 7:
        tag_low, tag_high = unpack_pointer(s, o)
        dw, pw = tag_high & 0xFFFF, tag_high >> 16
        step = (dw + pw) << 3
        for q in range(o + 8 + (dw << 3), o + 8 + (tag_low >> 2) * step, step) if pw else ():
            for p in range(q, q + (pw << 3), 8):
                clear(m, s, p)
        e = o + 8 + (n << 3)
    else:
        if code == 6:
            for p in range(o, o + (n << 3), 8):
                clear(m, s, p)
        e = o + ((n * ELEMENT_BITS_BY_SIZE_CODE[code] + 7) >> 3)
    s[o:e] = bytes(e - o)
