"""Reading structs: bounds-checked access to the two sections of a struct.

Invariants:

1. A struct is three byte offsets into one segment: data `[_o, _p)`, pointers `[_p, _e)`. Both sections lie
   inside the segment; this is checked before a reader is created. A field beyond its section (written with an
   older schema) reads as its default.
2. An element of a primitive list is read as a struct with a short data section, and an element of a pointer
   list as a struct with an empty data section. Upgraded lists therefore need no special handling.
3. Generated code folds offsets and masks into constants and reads data fields by itself; pointer fields come
   here.

One-letter names with a leading underscore are slots that generated code uses; they cannot collide with field
names, since those never begin with an underscore.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, ClassVar, Self, TypeVar

from wetware.capnp.wire.framer import read_message
from wetware.capnp.wire.message_reader import EMPTY_MESSAGE, MessageReader, null_struct, struct_at
from wetware.capnp.wire.pointers import blob_at, cap_at, capability_index, follow, text_of
from wetware.capnp.wire.segments import (
    DEFAULT_LIMITS,
    LARGE_OBJECT_WORDS,
    traversal_limit_error,
    unpack_pointer,
)

if TYPE_CHECKING:
    from wetware.capnp.wire.arena import Arena
    from wetware.capnp.wire.segments import Limits, Segment

__all__ = [
    "EMPTY_MESSAGE",
    "MessageReader",
    "StructReader",
    "blob_at",
    "cap_at",
    "capability_index",
    "follow",
    "null_struct",
    "struct_at",
    "text_of",
]

R = TypeVar("R", bound="StructReader")
S = TypeVar("S", bound="StructReader")


class StructReader:
    """The base of every generated reader class.

    Class attributes, set by generated code:
        _size: words of data and number of pointers that the schema gives this struct.
        _id: the schema's 64-bit id of the struct.
    """

    __slots__ = ("_d", "_e", "_m", "_o", "_p", "_s")

    _size: ClassVar[tuple[int, int]] = (0, 0)
    _id: ClassVar[int] = 0

    def __init__(
        self,
        message: MessageReader | Arena,
        segment: Segment,
        data: int,
        pointers: int,
        end: int,
        depth: int,
    ) -> None:
        self._m = message
        self._s = segment
        self._o = data
        self._p = pointers
        self._e = end
        self._d = depth

    @classmethod
    def read(cls, data: Segment, limits: Limits = DEFAULT_LIMITS) -> Self:
        """Read one framed message whose root is such a struct; see `framing.read_message`.

        Raises:
            DecodeError: the bytes are not a valid message.
            MessageLimitError: the message is larger than `limits` allow.
        """
        return read_message(data, limits=limits).root(cls)

    def _is_blank(self) -> bool:
        """Return whether the data section is all zeros, which means that every field has its default."""
        return not any(self._s[self._o : self._p])

    def _has(self, offset: int) -> bool:
        """Whether the pointer at byte `offset` of the pointer section is set."""
        p = self._p + offset
        return p < self._e and unpack_pointer(self._s, p) != (0, 0)

    def _struct(self, kind: type[S], offset: int, default: bytes | None = None) -> S:
        """Read the struct field at byte `offset` of the pointer section."""
        p = self._p + offset
        if p < self._e:
            return struct_at(kind, self._m, self._s, p, self._d, default)
        return null_struct(kind, default)

    def _text(self, offset: int, default: str = "") -> str:
        p = self._p + offset
        if p < self._e:
            s = self._s
            lo, hi = unpack_pointer(s, p)
            if lo & 3 == 1 and hi & 7 == 2:
                o = p + 6 + lo + lo
                e = o + (hi >> 3)
                if 0 <= o < e <= len(s):
                    m = self._m
                    words = (hi >> 6) + 1
                    if words <= LARGE_OBJECT_WORDS:
                        m.budget -= words
                        if m.budget < 0:
                            raise traversal_limit_error()
                    else:
                        m.charge_traversal(s, p, words)
                    if s.__class__ is bytes and s[e - 1] == 0:
                        try:
                            return s[o : e - 1].decode()
                        except UnicodeDecodeError:
                            pass  # the error is raised below
                    return text_of(s, o, e)
            s, o, e = blob_at(self._m, s, p, self._d)
            if e >= 0:
                return text_of(s, o, e)
        return default

    def _data(self, offset: int, default: bytes = b"") -> memoryview:
        """Return a view of a Data field without copying it. The view keeps the message's segment alive."""
        p = self._p + offset
        if p < self._e:
            s, o, e = blob_at(self._m, self._s, p, self._d)
            if e >= 0:
                return memoryview(s)[o:e].toreadonly()
        return memoryview(default)

    def _cap(self, offset: int) -> Any:
        """Return the capability table entry that a pointer field refers to, or None."""
        p = self._p + offset
        if p < self._e:
            return cap_at(self._m, self._s, p)
        return None

    def _tag(self, offset: int) -> int:
        """Return the 16-bit discriminant at byte `offset` of the data section."""
        o = self._o + offset
        s = self._s
        return s[o] | s[o + 1] << 8 if o + 2 <= self._p else 0
