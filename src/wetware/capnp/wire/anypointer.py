"""AnyPointer: a pointer whose type is chosen by the reader."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, TypeVar

from wetware.capnp.client import hook_of
from wetware.capnp.wire.arena import Arena
from wetware.capnp.wire.copying import copy_list, copy_pointer, copy_untrusted
from wetware.capnp.wire.lists import ListReader
from wetware.capnp.wire.message_reader import AnyPointerReader, null_pointer
from wetware.capnp.wire.pointers import blob_at, clear, put_bytes, put_cap
from wetware.capnp.wire.reader import StructReader
from wetware.capnp.wire.struct_builder import B, StructBuilder, get_struct, new_struct

if TYPE_CHECKING:
    from wetware.capnp.wire.listbuilders import ListBuilder
    from wetware.capnp.wire.listtypes import ListType

__all__ = ["AnyPointerBuilder", "AnyPointerReader", "null_pointer"]

# ruff: noqa: SLF001 - slots of the wire layer

T = TypeVar("T")


class AnyPointerBuilder(AnyPointerReader):
    """A pointer in a message that is being written."""

    __slots__ = ()

    if TYPE_CHECKING:
        _m: Arena
        _s: bytearray

    def __init__(self, m: Arena, s: bytearray, p: int) -> None:
        super().__init__(m, s, p, 64)

    def as_data(self) -> memoryview:
        """Return a copy of the target bytes. A `memoryview` would prevent the segment from being resized."""
        s, o, e = blob_at(self._m, self._s, self._p, self._d)
        return memoryview(bytes(s[o:e]) if e >= 0 else b"")

    def clear(self) -> None:
        """Make the pointer null."""
        clear(self._m, self._s, self._p)

    def init_struct(self, kind: type[B]) -> B:
        """Allocate a new struct of type `kind`, and set this pointer to the struct."""
        return new_struct(kind, self._m, self._s, self._p)

    def get_struct(self, kind: type[B]) -> B:
        """Return a builder for the struct that this pointer points to. If it is null, allocate the struct."""
        return get_struct(kind, self._m, self._s, self._p)

    def init_list(self, kind: ListType[T], count: int) -> ListBuilder[T]:
        """Allocate a new list of `count` elements, and set this pointer to the list."""
        return kind.init_at(self._m, self._s, self._p, count)

    def set_list(self, kind: ListType[T], values: Any) -> None:
        """Set this pointer to a new list of type `kind` with these values."""
        kind.write_at(self._m, self._s, self._p, values)

    def set_struct(self, value: StructReader) -> None:
        """Set this pointer to a deep copy of `value`."""
        StructBuilder(self._m, self._s, self._p, self._p, self._p + 8, 64)._set_struct(0, value)

    def set_text(self, value: str) -> None:
        """Set the pointer to a Text value."""
        StructBuilder(self._m, self._s, self._p, self._p, self._p + 8, 64)._set_text(0, value)

    def set_data(self, value: bytes | bytearray | memoryview) -> None:
        """Set the pointer to a Data value."""
        put_bytes(self._m, self._s, self._p, value, 0)

    def set_client(self, value: Any) -> None:
        """Set the pointer to a capability (a client, server object or hook), or to null for None."""
        put_cap(self._m, self._s, self._p, hook_of(value))

    def set(self, value: Any) -> None:
        """Set the pointer to a str, bytes, struct, list, AnyPointer, capability or None."""
        if isinstance(value, StructReader):
            self.set_struct(value)
        elif value is None:
            self.clear()
        elif isinstance(value, str):
            self.set_text(value)
        elif isinstance(value, (bytes, bytearray, memoryview)):
            self.set_data(value)
        elif isinstance(value, (AnyPointerReader, ListReader)):
            if value._m is not self._m:
                clear(self._m, self._s, self._p)
                _copy_list_or_target(self._m, self._s, self._p, value)
                return
            apart = Arena()  # copy first: the value may be part of the object being replaced
            _copy_list_or_target(apart, apart.segment, 8, value)
            clear(self._m, self._s, self._p)
            copy_pointer(self._m, self._s, self._p, apart, apart.segment, 8)
        else:
            self.set_client(value)


def _copy_list_or_target(m: Arena, s: bytearray, p: int, value: AnyPointerReader | ListReader[Any]) -> None:
    """Copy a list or a pointer's target.

    Then set the null pointer at byte `p` of segment `s` to point to the copy.
    """
    if isinstance(value, AnyPointerReader):
        copy_untrusted(m, s, p, value._m, value._s, value._p, value._d)
    else:
        copy_list(m, s, p, value._m, value._location(), value._d)
