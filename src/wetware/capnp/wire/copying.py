"""Deep copies between messages, with their capabilities.

Invariants:

1. A copy is bounded by the source's limits (each pointer followed is charged to its traversal limit) and by
   the destination's size.
2. A capability is added to the destination's table, once for each pointer: `pointers.clear` empties the entry
   of the pointer that it clears.
3. A tree that is a whole message of one segment, as every `Person.new(...)` is, is copied as one block of
   bytes, since near pointers are relative and stay valid.
4. Any other copy takes time for each pointer, so a source can limit their number.
   The destination keeps the count, so that a stored value can be sent any number of times.
5. With `later`, a function copies one object, and leaves its pointers to `copying_untrusted`.
"""


# ruff: noqa: SLF001 - slots of the wire layer

from __future__ import annotations

from typing import TYPE_CHECKING, Any, TypeVar

from wetware.capnp.errors import MessageLimitError, refusal
from wetware.capnp.wire.arena import Arena
from wetware.capnp.wire.list_at import COMPOSITE_SIZE_CODE, ListLocation, list_at
from wetware.capnp.wire.lists import ListReader
from wetware.capnp.wire.message_reader import COPYING, struct_at
from wetware.capnp.wire.pointers import allocate_and_point, cap_at, clear, follow, write_pointer
from wetware.capnp.wire.reader import StructReader
from wetware.capnp.wire.segments import pack_pointer, unpack_pointer

if TYPE_CHECKING:
    from collections.abc import Iterator

    from wetware.base.steps import Steps
    from wetware.capnp.wire.message_reader import MessageReader
    from wetware.capnp.wire.segments import Segment
    from wetware.capnp.wire.struct_builder import StructBuilder

    Pointers = Iterator[tuple[bytearray, int, Segment, int, int]]
    Later = list[Pointers] | None

__all__ = [
    "check_copied_pointers",
    "copy_if_aliased",
    "copy_into_struct",
    "copy_pointer",
    "copy_struct",
    "copy_untrusted",
    "copying_untrusted",
    "reallocate_undersized_struct",
    "snapshot",
    "zero_struct_recursively",
]

B = TypeVar("B", bound="StructBuilder")
R = TypeVar("R", bound=StructReader)

_EXTRA_COPY_WORDS = 1 << 13
_SMALL_LEAF_BYTES = 512
_PADDING = tuple(map(bytes, range(8)))


def check_copied_pointers(source: MessageReader | Arena, count: int) -> None:
    """Raise `MessageLimitError` unless `count` pointers may be copied from `source`."""
    allowed = source.max_copied_pointers
    if 0 < allowed < count:
        raise MessageLimitError(
            f"the message has too many pointers to be passed on: at least {count} (maximum {allowed}); "
            "send fewer texts, lists and structs at a time, or pack them into one Data value",
            limit="copied_pointers",
            used=count,
            allowed=allowed,
        )


def _count_pointers(m: Arena, source: MessageReader | Arena, count: int) -> None:
    if source.max_copied_pointers:
        m.copied_pointers += count
        check_copied_pointers(source, m.copied_pointers)


def copy_struct(m: Arena, s: bytearray, p: int, value: StructReader, later: Later = None) -> None:
    """Copy a struct, and set the null pointer at byte `p` of segment `s` to point to the copy."""
    source = value._m
    if value._o == 16 and isinstance(source, Arena) and source is not m:
        whole = source.segment
        size = len(whole) - 16
        o = len(s)
        if (
            len(source.segments) == 1
            and o + size <= m.room
            and value._s is whole
            and size
            and unpack_pointer(whole, 8)[0] == 0
            and not (source.caps and m.caps)
        ):
            s += memoryview(whole)[16:]
            pack_pointer(s, p, (o - p - 8) >> 1, (value._p - 16) >> 3 | (value._e - value._p) >> 3 << 16)
            if source.caps:
                m.caps.extend(source.caps)
            return
    dw = (value._p - value._o + 7) >> 3
    pw = (value._e - value._p) >> 3
    t, o = allocate_and_point(m, s, p, (dw + pw) << 3, 0, dw | pw << 16)
    q = o + (dw << 3)
    copy_fields(m, t, o, q, q + (pw << 3), value, later)


def copy_fields(
    m: Arena, t: bytearray, o: int, q: int, e: int, value: StructReader, later: Later = None
) -> None:
    """Copy as much of `value` as fits into a zeroed struct."""
    source, s, p = value._m, value._s, value._p
    n = min(p - value._o, q - o)
    t[o : o + n] = s[value._o : value._o + n]
    size = min(e - q, value._e - p)
    if size:
        _count_pointers(m, source, size >> 3)
        if later is not None:
            later.append(_pointers(t, q, s, p, 1, size, 0, value._d))
            return
    for at in range(0, size, 8):
        copy_pointer(m, t, q + at, source, s, p + at, value._d)


def copy_into_struct(target: StructBuilder, value: object) -> None:
    """Overwrite an existing struct with a copy of `value`."""
    if not isinstance(value, StructReader):
        raise refusal("a struct", value)
    m, t, o, q, e = target._m, target._s, target._o, target._p, target._e
    if value._m is m:
        value = snapshot(value)
    zero_struct_recursively(target)
    copy_fields(m, t, o, q, e, value)


def copy_if_aliased(m: Arena, value: Any) -> Any:
    """Return `value`, with copies of any parts that are stored in message `m`.

    Writing to `m` could otherwise overwrite those parts.
    """
    if isinstance(value, dict):
        return {key: copy_if_aliased(m, inner) for key, inner in value.items()}
    if isinstance(value, ListReader):
        return [copy_if_aliased(m, element) for element in value] if value._m is m else value
    if isinstance(value, (list, tuple)):
        return [copy_if_aliased(m, element) for element in value]
    if isinstance(value, StructReader):
        return snapshot(value) if value._m is m else value
    return value


def snapshot(value: R) -> R:
    """Return a copy of a struct in a new message."""
    message = Arena()
    copy_struct(message, message.segment, 8, value)
    found = struct_at(StructReader, message, message.segment, 8, 64)
    return type(value)(message, found._s, found._o, found._p, found._e, 64)


def zero_struct_recursively(target: StructBuilder) -> None:
    """Zero a struct and everything that it points to."""
    m, t, o, q, e = target._m, target._s, target._o, target._p, target._e
    for p in range(q, e, 8):
        clear(m, t, p)
    t[o:q] = bytes(q - o)


def copy_pointer(
    m: Arena,
    t: bytearray,
    at: int,
    source: MessageReader | Arena,
    s: Segment,
    p: int,
    depth: int = 64,
    later: Later = None,
) -> None:
    """Copy the target of the pointer at byte `p` of segment `s`.

    Then set the null pointer at byte `at` of segment `t` to point to the copy.
    """
    lo, hi = unpack_pointer(s, p)
    if lo == 0 and hi == 0:
        return
    kind = lo & 3
    # Fast path for the leaves of a large tree: small texts, data, and structs without pointers. If any of its
    # checks fails, the general path repeats it, and raises the error.
    size = hi << 3 if kind == 0 else hi >> 3 if kind == 1 and hi & 7 == 2 else 0
    if 0 < size <= _SMALL_LEAF_BYTES and depth > 0:
        o, start, padded = p + 8 + (lo >> 2 << 3), len(t), (size + 7) & ~7
        budget = source.budget - (padded >> 3) - 1
        if 0 <= o <= len(s) - padded and budget >= 0 and start + padded <= m.room:
            source.budget = budget
            t += s[o : o + size]
            t += _PADDING[padded - size]
            pack_pointer(t, at, (start - at - 8) >> 1 | kind, hi)
            return
    if kind == 2:
        kind = follow(source, s, p)[1] & 3
    if kind == 0:
        copy_struct(m, t, at, struct_at(StructReader, source, s, p, depth), later)
    elif kind == 1:
        found = list_at(source, s, p, depth)
        if found is not None:
            copy_list(m, t, at, source, found, depth - 1, later)
    else:
        cap = cap_at(source, s, p)
        if cap is not None:
            pack_pointer(t, at, 3, m.add_cap(cap))


def copy_untrusted(
    m: Arena, t: bytearray, at: int, source: MessageReader | Arena, s: Segment, p: int, depth: int
) -> None:
    """Like `copy_pointer`, but limit the work to a multiple of the source message's size.

    Pointers can share a target, so a few hundred bytes could otherwise use up the whole traversal limit.
    """
    if isinstance(source, Arena):
        copy_pointer(m, t, at, source, s, p, depth)
        return
    before, seen = source.budget, source._seen
    source.budget = allowed = _copy_budget(source)
    source._seen = COPYING
    try:
        copy_pointer(m, t, at, source, s, p, depth)
    finally:
        used = allowed - source.budget
        source.budget, source._seen = before, seen
    source.charge_traversal(s, p, used)


def _copy_budget(source: MessageReader) -> int:
    return _EXTRA_COPY_WORDS + (sum(map(len, source.segments)) >> 1)


def copying_untrusted(
    m: Arena, t: bytearray, at: int, source: MessageReader, s: Segment, p: int, depth: int
) -> Steps[None]:
    """Like `copy_untrusted`, in steps. The reader `source` is of no use afterwards."""
    source.budget, source._seen = _copy_budget(source), COPYING
    later = [_pointers(t, at, s, p, 1, 8, 0, depth)]
    while later:
        if (found := next(later[-1], None)) is None:
            later.pop()
        else:
            t, at, s, p, depth = found
            copy_pointer(m, t, at, source, s, p, depth, later)
            yield 1


def _pointers(t: bytearray, to: int, s: Segment, o: int, n: int, step: int, dw: int, depth: int) -> Pointers:
    """Copy the data of `n` structs, and yield the destination and the source of each of their pointers."""
    for _ in range(n):
        t[to : to + dw] = s[o : o + dw]
        for j in range(dw, step, 8):
            yield t, to + j, s, o + j, depth
        to, o = to + step, o + step


def copy_list(
    m: Arena,
    t: bytearray,
    at: int,
    source: MessageReader | Arena,
    found: ListLocation,
    depth: int,
    later: Later = None,
) -> None:
    """Copy a list, preserving its encoding."""
    s, o, n, step, dw, pw, code = found
    if pw:
        _count_pointers(m, source, n * pw >> 3)
    if code == COMPOSITE_SIZE_CODE:
        size = n * step
        t, to = allocate_and_point(m, t, at, size + 8, 1, size & ~7 | 7)
        pack_pointer(t, to, n - (1 << 30) << 2 if n >> 29 else n << 2, dw >> 3 | pw >> 3 << 16)
        to += 8
        if not pw:
            t[to : to + size] = s[o : o + size]
            return
        if later is not None:
            later.append(_pointers(t, to, s, o, n, step, dw, depth))
            return
        for i in range(n):
            e = o + i * step
            q = to + i * step
            t[q : q + dw] = s[e : e + dw]
            for j in range(dw, step, 8):
                copy_pointer(m, t, q + j, source, s, e + j, depth)
        return
    size = (n + 7) >> 3 if code == 1 else n * step
    start = len(t)
    if code != 6 and start + size + 7 <= m.room:
        # Append in one step, so that a large list is copied once and no zeroed space is allocated first.
        t += memoryview(s)[o : o + size] if s.__class__ is bytes else s[o : o + size]
        t += bytes(-size & 7)
        pack_pointer(t, at, (start - at - 8) >> 1 | 1, n << 3 | code)
        return
    t, to = allocate_and_point(m, t, at, (size + 7) & ~7, 1, n << 3 | code)
    if code == 6 and later is not None:
        later.append(_pointers(t, to, s, o, 1, size, 0, depth))
    elif code == 6:
        for i in range(0, size, 8):
            copy_pointer(m, t, to + i, source, s, o + i, depth)
    else:
        t[to : to + size] = s[o : o + size]


def reallocate_undersized_struct(kind: type[B], found: StructReader, m: Arena, s: bytearray, p: int) -> B:
    """Move a struct that is smaller than its schema requires to a new allocation of the required size.

    `p` is the byte offset of the pointer to the struct.
    """
    want_dw, want_pw = kind._size
    dw = max(want_dw, (found._p - found._o) >> 3)
    pw = max(want_pw, (found._e - found._p) >> 3)
    t, o = m.allocate(s, (dw + pw) << 3)
    q = o + (dw << 3)
    e = q + (pw << 3)
    copy_fields(m, t, o, q, e, found)
    clear(m, s, p)
    write_pointer(m, s, p, t, o, 0, dw | pw << 16)
    return kind(m, t, o, q, e, 64)
