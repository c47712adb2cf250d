"""The canonical form: a unique encoding of each value, for comparing, hashing or signing.

Rules (https://capnproto.org/encoding.html#canonicalization):

1. One segment, without a segment table; objects are in preorder, so each pointer's object follows the one
   before.
2. Trailing zero words of a data section and trailing null pointers of a pointer section are left out; the
   structs of one list are all truncated to the largest size that any of them needs.
3. Capabilities have no canonical form.

A default that a field holds explicitly is stored as zero (see the XOR of defaults), so it is left out too.
"""

# ruff: noqa: SLF001 - slots of the wire layer

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.capnp.errors import DecodeError
from wetware.capnp.wire.arena import Arena
from wetware.capnp.wire.list_at import COMPOSITE_SIZE_CODE, list_at
from wetware.capnp.wire.message_reader import struct_at
from wetware.capnp.wire.pointers import allocate_and_point, follow
from wetware.capnp.wire.reader import StructReader
from wetware.capnp.wire.segments import WORD_BYTES, pack_pointer, unpack_pointer

if TYPE_CHECKING:
    from wetware.capnp.wire.list_at import ListLocation
    from wetware.capnp.wire.message_reader import MessageReader
    from wetware.capnp.wire.segments import Segment

__all__ = ["canonical"]


def canonical(value: StructReader) -> bytes:
    """Return the canonical form of a struct.

    Raises:
        DecodeError: the struct holds a capability, or is not well-formed.
        MessageLimitError: it is nested too deeply or exceeds its message's limits.
    """
    out = Arena()
    put_struct(out, WORD_BYTES, value)
    return bytes(memoryview(out.segment)[WORD_BYTES:])


def truncated_section_sizes(value: StructReader) -> tuple[int, int]:
    """Return the sizes in bytes of a struct's data and pointer sections, without trailing zero words."""
    data = bytes(value._s[value._o : value._p]).rstrip(b"\0")
    pointers = bytes(value._s[value._p : value._e]).rstrip(b"\0")
    return (len(data) + 7) & ~7, (len(pointers) + 7) & ~7


def put_struct(out: Arena, p: int, value: StructReader) -> None:
    """Write a struct, and set the pointer at byte `p` to point to it."""
    dw, pw = truncated_section_sizes(value)
    s, o = allocate_and_point(out, out.segment, p, dw + pw, 0, dw >> 3 | pw >> 3 << 16)
    write_struct_content(out, s, o, dw, pw, value)


def write_struct_content(out: Arena, s: bytearray, o: int, dw: int, pw: int, value: StructReader) -> None:
    """Write a struct's first `dw` bytes of data and `pw` bytes of pointers, then the pointers' targets."""
    n = min(value._p - value._o, dw)
    s[o : o + n] = value._s[value._o : value._o + n]
    for at in range(0, min(pw, value._e - value._p), WORD_BYTES):
        put_pointer(out, o + dw + at, value._m, value._s, value._p + at, value._d)


def put_pointer(out: Arena, p: int, m: MessageReader | Arena, s: Segment, at: int, depth: int) -> None:
    """Copy a pointer's target to `out`, and set the null pointer at byte `p` to point to the copy."""
    lo, hi = unpack_pointer(s, at)
    if lo == 0 and hi == 0:
        return
    kind = lo & 3
    if kind == 2:
        kind = follow(m, s, at)[1] & 3
    if kind == 0:
        put_struct(out, p, struct_at(StructReader, m, s, at, depth))
    elif kind == 1:
        found = list_at(m, s, at, depth)
        assert found is not None
        put_list(out, p, m, found, depth - 1)
    else:
        raise DecodeError("a capability has no canonical form")


def put_list(out: Arena, p: int, m: MessageReader | Arena, found: ListLocation, depth: int) -> None:
    """Write a list, and set the null pointer at byte `p` to point to it."""
    source, start, n, step, dw, pw, code = found
    if code != COMPOSITE_SIZE_CODE:
        size = (n + 7) >> 3 if code == 1 else n * step
        s, o = allocate_and_point(out, out.segment, p, (size + 7) & ~7, 1, n << 3 | code)
        if code == 6:
            for at in range(0, size, WORD_BYTES):
                put_pointer(out, o + at, m, source, start + at, depth)
            return
        s[o : o + size] = source[start : start + size]
        if code == 1 and n & 7:
            s[o + size - 1] &= (1 << (n & 7)) - 1
        return
    places = range(start, start + n * step, step) if step else ()

    def element(e: int) -> StructReader:
        return StructReader(m, source, e, e + dw, e + dw + pw, depth)

    data = pointers = 0
    for e in places:
        more, further = truncated_section_sizes(element(e))
        data, pointers = max(data, more), max(pointers, further)
    size = n * (data + pointers)
    s, o = allocate_and_point(out, out.segment, p, WORD_BYTES + size, 1, size & ~7 | 7)
    pack_pointer(s, o, n << 2 if n < 1 << 29 else (n << 2) - (1 << 32), data >> 3 | pointers >> 3 << 16)
    o += WORD_BYTES
    for e in places:
        write_struct_content(out, s, o, data, pointers, element(e))
        o += data + pointers
