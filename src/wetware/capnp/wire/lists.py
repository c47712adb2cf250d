"""Reading lists of every encoding, including upgraded ones.

Invariants:

1. A list is a start, a count and a step; an element is a data section of `_dw` bytes followed by `_pw` bytes
   of pointers, whatever the encoding. So a list of primitives can be read as a list of structs and the other
   way round, as schema evolution allows; bit lists are the exception.
2. The whole list is bounds-checked and charged to the traversal limit when its pointer is followed
   (`list_at`); elements are not checked again.

The list types (`UINT8`, `TEXT`, `StructListType(Person)` …), which generated code holds as constants, are in
`listtypes`.
"""

from __future__ import annotations

import sys
from collections.abc import Iterator, Sequence
from struct import unpack_from
from typing import TYPE_CHECKING, Any, Generic, TypeVar, overload

from wetware.capnp.wire.notation import format_field_value, join_truncated
from wetware.capnp.wire.pointers import blob_at, cap_at, text_of

if TYPE_CHECKING:
    from wetware.capnp.wire.arena import Arena
    from wetware.capnp.wire.list_at import ListLocation
    from wetware.capnp.wire.message_reader import AnyPointerReader, MessageReader

__all__ = ["ListReader"]

T = TypeVar("T", covariant=True)  # noqa: PLC0105 - the only type variable of this file

if TYPE_CHECKING:
    Base = Sequence
else:
    # an abstract base class would make every `isinstance` slow
    Base = Generic


class ListReader(Base[T]):
    """The base of all lists: a sequence over the message's own bytes.

    Indexing and iterating decode the elements on every access; use `list(...)` to cache them.
    """

    __slots__ = ("_c", "_d", "_dw", "_m", "_n", "_o", "_pw", "_s", "_step", "_t")

    def __init__(self, kind: Any, m: MessageReader | Arena, found: ListLocation | None, depth: int) -> None:
        self._t = kind
        self._m = m
        self._d = depth
        if found is None:
            found = (b"", 0, 0, 0, 0, 0, 0)
        self._s, self._o, self._n, self._step, self._dw, self._pw, self._c = found

    def __len__(self) -> int:
        return self._n

    @overload
    def __getitem__(self, index: int) -> T: ...
    @overload
    def __getitem__(self, index: slice) -> list[T]: ...
    def __getitem__(self, index: int | slice) -> T | list[T]:
        n = self._n
        if isinstance(index, slice):
            return [self._get(i) for i in range(*index.indices(n))]
        if index < 0:
            index += n
        if 0 <= index < n:
            return self._get(index)
        raise IndexError(f"index out of range: the list has {n} elements")

    def __iter__(self) -> Iterator[T]:
        get = self._get
        return iter([get(i) for i in range(self._n)]) if self._n < 64 else map(get, range(self._n))

    def __eq__(self, other: object) -> bool:
        if isinstance(other, Sequence) and not isinstance(other, (str, bytes)):
            return len(self) == len(other) and all(a == b for a, b in zip(self, other, strict=True))
        return NotImplemented

    __hash__ = None  # type: ignore[assignment]  # as for list

    def __repr__(self) -> str:
        return f"<{type(self).__name__} of {self._n}>"

    def __str__(self) -> str:
        return join_truncated((format_field_value(value) for value in self), "[]")

    def _get(self, index: int) -> T:
        raise NotImplementedError

    def index(self, value: object, start: int = 0, stop: int | None = None) -> int:
        """Return the index of the first element that equals `value`, like `list.index`."""
        for place in range(*slice(start, stop).indices(self._n)):
            if self._get(place) == value:
                return place
        raise ValueError(f"{value!r} is not in the list")

    def count(self, value: object) -> int:
        """Return the number of elements that equal `value`."""
        return sum(element == value for element in self)

    def _location(self) -> ListLocation:
        """Return the list's location, in the form that `list_at` returns."""
        return self._s, self._o, self._n, self._step, self._dw, self._pw, self._c


Sequence.register(ListReader)


class VoidList(ListReader[None]):
    """A List(Void), which stores only its length."""

    __slots__ = ()

    def _get(self, index: int) -> None:  # noqa: ARG002 - every element is the same
        return None


class BoolList(ListReader[bool]):
    """A List(Bool), which stores one bit per element, starting with the lowest bit of each byte."""

    __slots__ = ()

    def _get(self, index: int) -> bool:
        return bool(self._s[self._o + (index >> 3)] >> (index & 7) & 1)


class ScalarList(ListReader[T]):
    """List of integers or floats."""

    __slots__ = ()

    def _get(self, index: int) -> T:
        value: T = self._t.unpack(self._s, self._o + index * self._step)[0]
        return value

    def __iter__(self) -> Iterator[T]:
        kind = self._t
        n = self._n
        self._m.count_elements(self._s, self._o + 1, n >> 4)  # odd, so that no pointer has the same key
        if self._step == kind.size:
            return iter(unpack_from(f"<{n}{kind.code}", self._s, self._o))
        return super().__iter__()

    def view(self) -> memoryview:
        """Return the elements as a typed view.

        The elements are copied only on a big-endian machine, or if the list was upgraded to a wider element
        type.
        """
        kind = self._t
        if self._step == kind.size and sys.byteorder == "little":
            return (
                memoryview(self._s)[self._o : self._o + self._n * self._step].toreadonly().cast(kind.native)
            )
        from array import array

        return memoryview(array(kind.native, list(self)))  # type: ignore[arg-type]  # of numbers


class TextList(ListReader[str]):
    """List(Text)."""

    __slots__ = ()

    def _get(self, index: int) -> str:
        s, o, e = blob_at(self._m, self._s, self._o + index * self._step + self._dw, self._d)
        return text_of(s, o, e) if e >= 0 else ""


class DataList(ListReader[memoryview]):
    """List(Data)."""

    __slots__ = ()

    def _get(self, index: int) -> memoryview:
        s, o, e = blob_at(self._m, self._s, self._o + index * self._step + self._dw, self._d)
        if e < 0:
            return memoryview(b"")
        if s.__class__ is bytearray:
            return memoryview(bytes(s[o:e]))
        return memoryview(s)[o:e].toreadonly()


class EnumList(ListReader[T]):
    """List of an enum's values."""

    __slots__ = ()

    def _get(self, index: int) -> T:
        s = self._s
        o = self._o + index * self._step
        value: T = self._t.of(s[o] | s[o + 1] << 8)
        return value


class StructList(ListReader[T]):
    """List of structs, which are read in place."""

    __slots__ = ()

    def _get(self, index: int) -> T:
        o = self._o + index * self._step
        q = o + self._dw
        element: T = self._t.reader(self._m, self._s, o, q, q + self._pw, self._d)
        return element


class ListList(ListReader[ListReader[T]]):
    """List of lists."""

    __slots__ = ()

    def _get(self, index: int) -> ListReader[T]:
        inner: ListReader[T] = self._t.inner.read_at(
            self._m, self._s, self._o + index * self._step + self._dw, self._d
        )
        return inner


class ClientList(ListReader[T]):
    """List of capabilities."""

    __slots__ = ()

    def _get(self, index: int) -> T:
        client: T = self._t.client(cap_at(self._m, self._s, self._o + index * self._step + self._dw))
        return client


class AnyPointerList(ListReader["AnyPointerReader"]):
    """List(AnyPointer), and lists of an unbound type parameter."""

    __slots__ = ()

    def _get(self, index: int) -> AnyPointerReader:
        pointer: AnyPointerReader = self._t.pointer(
            self._m, self._s, self._o + index * self._step + self._dw, self._d
        )
        return pointer
