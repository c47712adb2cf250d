"""Writable lists: subclasses of the readers in `lists.py` whose elements can be assigned.

Invariants:

1. A list's length is fixed when it is created; `builder.names = [...]` writes a whole list.
2. Assigned values are copied, as everywhere in a builder.
"""

# ruff: noqa: SLF001 - slots of the wire layer

from __future__ import annotations

from struct import error as struct_error
from typing import TYPE_CHECKING, Any, TypeVar

from wetware.capnp.client import hook_of
from wetware.capnp.errors import refusal
from wetware.capnp.wire.copying import copy_if_aliased, copy_into_struct, zero_struct_recursively
from wetware.capnp.wire.lists import (
    AnyPointerList,
    BoolList,
    ClientList,
    DataList,
    EnumList,
    ListList,
    ListReader,
    ScalarList,
    StructList,
    TextList,
    VoidList,
)
from wetware.capnp.wire.pointers import put_bytes, put_cap

if TYPE_CHECKING:
    from wetware.capnp.wire.arena import Arena

__all__ = ["ListBuilder"]

T = TypeVar("T")


class ListBuilder(ListReader[T]):
    """The base of the lists that can be written to."""

    __slots__ = ()

    if TYPE_CHECKING:
        _m: Arena
        _s: bytearray

    def __setitem__(self, index: int, value: Any) -> None:
        n = self._n
        if index < 0:
            index += n
        if not 0 <= index < n:
            raise IndexError(f"index out of range: the list has {n} elements")
        self._put(index, value)

    def _put(self, index: int, value: Any) -> None:
        raise NotImplementedError

    def _put_new(self, index: int, value: Any) -> None:
        """Set an element like `_put`, but in a newly allocated list."""
        self._put(index, value)

    def _element_pointer_offset(self, index: int) -> int:
        """Return the byte offset of an element's pointer."""
        return self._o + index * self._step + self._dw


class VoidListBuilder(VoidList, ListBuilder[None]):
    """List(Void)."""

    __slots__ = ()

    def _put(self, index: int, value: None) -> None:
        """Do nothing, because Void elements have no content."""


class BoolListBuilder(BoolList, ListBuilder[bool]):
    """List(Bool)."""

    __slots__ = ()

    def _put(self, index: int, value: bool) -> None:
        bit = 1 << (index & 7)
        at = self._o + (index >> 3)
        self._s[at] = self._s[at] | bit if value else self._s[at] & ~bit


class ScalarListBuilder(ScalarList[T], ListBuilder[T]):
    """List of integers or floats."""

    __slots__ = ()

    def _put(self, index: int, value: T) -> None:
        try:
            self._t.pack(self._s, self._o + index * self._step, value)
        except struct_error, OverflowError:
            raise refusal(f"an element of {self._t}", value) from None


class EnumListBuilder(EnumList[T], ListBuilder[T]):
    """List of an enum's values."""

    __slots__ = ()

    def _put(self, index: int, value: Any) -> None:
        at = self._o + index * self._step
        self._s[at : at + 2] = self._t.number(value).to_bytes(2, "little")


class TextListBuilder(TextList, ListBuilder[str]):
    """List(Text)."""

    __slots__ = ()

    def _put(self, index: int, value: str) -> None:
        try:
            data = value.encode()
        except UnicodeEncodeError, AttributeError:
            raise refusal("an element of List(Text)", value) from None
        put_bytes(self._m, self._s, self._element_pointer_offset(index), data, 1)


class DataListBuilder(DataList, ListBuilder[memoryview]):
    """List(Data)."""

    __slots__ = ()

    def _put(self, index: int, value: bytes | bytearray | memoryview) -> None:
        put_bytes(self._m, self._s, self._element_pointer_offset(index), value, 0)


class StructListBuilder(StructList[T], ListBuilder[T]):
    """List of structs: `people[0].name = ...` writes in place."""

    __slots__ = ()

    def _get(self, index: int) -> T:
        o = self._o + index * self._step
        q = o + self._dw
        element: T = self._t.builder_class(self._m, self._s, o, q, q + self._pw, 64)
        return element

    def _put(self, index: int, value: Any) -> None:
        element: Any = self._get(index)
        if isinstance(value, dict):
            value = copy_if_aliased(self._m, value)
            zero_struct_recursively(element)
            element._fill(**value)
        else:
            copy_into_struct(element, value)

    def _put_new(self, index: int, value: Any) -> None:
        self.put_into(self._get(index), value)

    @staticmethod
    def put_into(element: Any, value: Any) -> None:
        """Write a value into a newly allocated element."""
        if isinstance(value, dict):
            element._fill(**value)
        else:
            copy_into_struct(element, value)


class ListListBuilder(ListList[T], ListBuilder[ListReader[T]]):
    """List of lists."""

    __slots__ = ()

    def _get(self, index: int) -> ListBuilder[T]:
        inner: ListBuilder[T] = self._t.inner.get_at(self._m, self._s, self._element_pointer_offset(index))
        return inner

    def _put(self, index: int, value: Any) -> None:
        self._t.inner.write_at(self._m, self._s, self._element_pointer_offset(index), value)

    def init(self, index: int, count: int) -> ListBuilder[T]:
        """Allocate and return an inner list of `count` elements at `index`."""
        inner: ListBuilder[T] = self._t.inner.init_at(
            self._m, self._s, self._element_pointer_offset(index), count
        )
        return inner


class ClientListBuilder(ClientList[T], ListBuilder[T]):
    """List of capabilities."""

    __slots__ = ()

    def _put(self, index: int, value: Any) -> None:
        put_cap(self._m, self._s, self._element_pointer_offset(index), hook_of(value))


class AnyPointerListBuilder(AnyPointerList, ListBuilder[Any]):
    """List(AnyPointer), and lists of an unbound type parameter."""

    __slots__ = ()

    def _get(self, index: int) -> Any:
        return self._t.pointer_builder(self._m, self._s, self._element_pointer_offset(index))

    def _put(self, index: int, value: Any) -> None:
        self._get(index).set(value)
