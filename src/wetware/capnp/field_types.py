"""The field types of generated classes, for type checkers only. Nothing here is used at run time.

Generated modules use these names in annotations (`pid: _rt.UInt32`), and `accessors` dispatches on them.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Any, Generic, Never, TypeAlias, TypedDict, TypeVar, overload

from wetware.capnp.client import Client
from wetware.capnp.pending import PendingCall
from wetware.capnp.runtime import Bytes, Server
from wetware.capnp.values import StructReader
from wetware.capnp.wire.anypointer import AnyPointerBuilder, AnyPointerReader
from wetware.capnp.wire.listbuilders import ListBuilder
from wetware.capnp.wire.lists import ListReader
from wetware.capnp.wire.struct_builder import StructBuilder

R = TypeVar("R")
B = TypeVar("B")
W = TypeVar("W")
T = TypeVar("T")


class Value(Generic[R, B, W]):
    """The type annotation of a field.

    The three type parameters are the type that a reader returns, the type that a builder returns, and the
    type that can be assigned.
    """

    @overload
    def __get__(self, instance: None, owner: type) -> property: ...
    @overload
    def __get__(self, instance: StructBuilder, owner: type) -> B: ...
    @overload
    def __get__(self, instance: StructReader, owner: type) -> R: ...
    def __get__(self, instance: Any, owner: type) -> Any: ...
    def __set__(self, instance: StructBuilder, value: W) -> None: ...


class ReadOnlyMember(Generic[T]):
    """The type annotation of a read-only member."""

    @overload
    def __get__(self, instance: None, owner: type) -> property: ...
    @overload
    def __get__(self, instance: object, owner: type) -> T: ...
    def __get__(self, instance: Any, owner: type) -> Any: ...


Bool: TypeAlias = Value[bool, bool, bool]
Int: TypeAlias = Value[int, int, int]
Int8: TypeAlias = Int
Int16: TypeAlias = Int
Int32: TypeAlias = Int
Int64: TypeAlias = Int
UInt8: TypeAlias = Int
UInt16: TypeAlias = Int
UInt32: TypeAlias = Int
UInt64: TypeAlias = Int
Float32: TypeAlias = Value[float, float, float]
Float64: TypeAlias = Value[float, float, float]
Text: TypeAlias = Value[str, str, str]
Data: TypeAlias = Value[memoryview, memoryview, Bytes]
Void: TypeAlias = ReadOnlyMember[None]
VoidMember: TypeAlias = Value[None, None, bool | None]
Enum: TypeAlias = Value[T, T, T]
Group: TypeAlias = Value[R, B, Never]
Struct: TypeAlias = Value[R, B, R | W]
Interface: TypeAlias = Value[R, R, R | W | None]
Capability: TypeAlias = Value[Client, Client, Client | Server | None]
AnyPointer: TypeAlias = Value[AnyPointerReader, AnyPointerBuilder, Any]

List: TypeAlias = Value[ListReader[R], ListBuilder[R], Iterable[W]]
BoolList: TypeAlias = List[bool, bool]
IntList: TypeAlias = List[int, int]
Int8List: TypeAlias = IntList
Int16List: TypeAlias = IntList
Int32List: TypeAlias = IntList
Int64List: TypeAlias = IntList
UInt8List: TypeAlias = IntList
UInt16List: TypeAlias = IntList
UInt32List: TypeAlias = IntList
UInt64List: TypeAlias = IntList
Float32List: TypeAlias = List[float, float]
Float64List: TypeAlias = List[float, float]
VoidList: TypeAlias = List[None, bool]
TextList: TypeAlias = List[str, str]
DataList: TypeAlias = List[memoryview, Bytes]
AnyList: TypeAlias = List[AnyPointerReader, Any]
ClientList: TypeAlias = List[Client, Client | Server | None]
EnumList: TypeAlias = List[T, T]
StructList: TypeAlias = Value[ListReader[R], ListBuilder[B], Iterable[R | W]]
InterfaceList: TypeAlias = List[R, R | W | None]

Which: TypeAlias = ReadOnlyMember[T]
Returns: TypeAlias = R | W | PendingCall[R] | None


class InitStruct(Generic[B]):
    """The method that initializes a struct or group field."""

    def __get__(self, instance: StructBuilder, owner: type) -> Callable[[], B]:
        raise NotImplementedError


class InitList(Generic[T]):
    """The method that initializes a list field with a given length."""

    def __get__(self, instance: StructBuilder, owner: type) -> Callable[[int], ListBuilder[T]]:
        raise NotImplementedError


Pipelined: TypeAlias = ReadOnlyMember[T]


class Empty_Fields(TypedDict):  # noqa: N801 - as generated ones are named
    """The dictionary form of a method's empty results."""
