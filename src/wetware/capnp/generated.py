"""The names that generated modules use (`from wetware.capnp import generated as _rt`).

A field is a line such as `pid: _rt.UInt32 = _rt.at(0)`. The annotation tells type checkers which type it
returns and which types it accepts (`field_types`). `members` creates the property from the same line.
"""

from __future__ import annotations

import builtins
from abc import abstractmethod
from collections.abc import Awaitable, Callable, Iterable
from typing import TYPE_CHECKING, Any, ClassVar, Final, Literal, TypeAlias, TypedDict, TypeVar, Unpack

from wetware.capnp import interfaces, members, pending, values
from wetware.capnp.client import Client as AnyClient
from wetware.capnp.construction import make_fill_method
from wetware.capnp.hooks import Context as CallContext
from wetware.capnp.interfaces import client_methods, server_methods
from wetware.capnp.members import (
    LazyClassAttribute,
    declare,
    field_aliases,
    int64_fields,
    pointer_field_names,
)
from wetware.capnp.pending import PendingCall
from wetware.capnp.runtime import (
    AnyPipeline,
    AnyValue,
    Bytes,
    list_of_enum,
    list_of_interface,
    list_of_struct,
)
from wetware.capnp.runtime import Server as AnyServer
from wetware.capnp.schema_modules import schema_module
from wetware.capnp.wire import listtypes, struct_builder
from wetware.capnp.wire.anypointer import AnyPointerReader
from wetware.capnp.wire.builder import new_message
from wetware.capnp.wire.enums import CapnpEnum
from wetware.capnp.wire.lists import ListReader
from wetware.capnp.wire.listtypes import ListListType
from wetware.capnp.wire.message_reader import MessageReader

if TYPE_CHECKING:
    from wetware.capnp.field_types import *  # noqa: F403 - for the annotations of generated modules
    from wetware.capnp.field_types import ReadOnlyMember

__all__ = [
    "TYPE_CHECKING",
    "Any",
    "AnyClient",
    "AnyPipeline",
    "AnyPointerReader",
    "AnyServer",
    "AnyValue",
    "Awaitable",
    "Bytes",
    "CallContext",
    "CapnpEnum",
    "Client",
    "Final",
    "Iterable",
    "ListListType",
    "ListReader",
    "Literal",
    "MessageReader",
    "PendingCall",
    "Pipeline",
    "Server",
    "StructBuilder",
    "StructReader",
    "TypeAlias",
    "TypedDict",
    "Unpack",
    "abstractmethod",
    "at",
    "builtins",
    "has",
    "init",
    "list_of_enum",
    "list_of_interface",
    "list_of_struct",
    "listtypes",
    "method",
    "new_message",
    "pipelined",
    "schema_module",
]

F = TypeVar("F", bound=Callable[..., object])


class StructReader(values.StructReader):
    """The base of generated reader classes. `size` is the number of data words and of pointers."""

    __slots__ = ()

    _declared: ClassVar[dict[str, Any]] = {}
    _second_names: Any = LazyClassAttribute(field_aliases)
    _wide: Any = LazyClassAttribute(int64_fields)
    _pointer_names: Any = LazyClassAttribute(pointer_field_names)

    def __init_subclass__(cls, size: tuple[int, int] = (0, 0), id: int | None = None) -> None:  # noqa: A002 - as in schemas
        super().__init_subclass__()
        if id is not None:
            cls._size, cls._id = size, id
        if id is not None or cls.__bases__[-1] is StructBuilder:
            declare(cls)


class StructBuilder(struct_builder.StructBuilder):
    """The mixin that every generated builder class extends in addition to its reader class."""

    __slots__ = ()

    _fill: Any = LazyClassAttribute(make_fill_method)


class Client(AnyClient):
    """The base of generated client classes.

    The class keyword `name` gives the interface's name in the schema, if it differs from the class name.
    """

    __slots__ = ()

    _declared: ClassVar[dict[str, Any]] = {}
    _interface_name: ClassVar[str]
    METHODS: ClassVar[Any] = LazyClassAttribute(client_methods)

    def __init_subclass__(cls, id: int | None = None, name: str = "") -> None:  # noqa: A002 - as in schemas
        super().__init_subclass__()
        if id is not None:
            cls._id = id
            cls._interface_name = name or cls.__name__
            cls.METHODS = vars(Client)["METHODS"]
            declare(cls)


class Server(AnyServer):
    """The base of generated server classes."""

    __slots__ = ()

    _client: ClassVar[type[AnyClient]] = Client
    _declared: ClassVar[dict[str, Any]] = {}
    METHODS: ClassVar[Any] = LazyClassAttribute(server_methods)

    def __init_subclass__(cls, client: type[AnyClient] | None = None) -> None:
        if client is not None:
            cls._client, cls._declared = client, {}
            cls.METHODS = vars(Server)["METHODS"]
            for one in interfaces.own_methods(client):  # docstrings are generated only for the client
                getattr(cls, one.name).__doc__ = one.declared.__doc__
                # Our interfaces gain methods, which would make an application's earlier servers abstract.
                if one.number and cls.__module__.startswith("wetware.schema."):
                    setattr(cls, one.name, interfaces.optional(getattr(cls, one.name)))
        super().__init_subclass__()


class Pipeline(pending.Pipeline):
    """The base of generated classes for structs in results that have not arrived yet."""

    __slots__ = ()

    def __init_subclass__(cls) -> None:
        super().__init_subclass__()
        declare(cls)


class Empty(StructReader, size=(0, 0), id=0):
    """An empty struct, used for methods that have no parameters or no results."""

    __slots__ = ()
    if TYPE_CHECKING:
        Builder: TypeAlias = "Empty_Builder"

    @staticmethod
    def new() -> Empty_Builder:
        """Return a builder that is the root of a new message."""
        return new_message(Empty_Builder)


class Empty_Builder(Empty, StructBuilder):  # noqa: N801 - as generated ones are named
    """The builder of `Empty`."""

    __slots__ = ()


class Empty_Promise(PendingCall[Empty]):  # noqa: N801 - as above
    """A pending call of a method that has no results."""

    __slots__ = ()


if TYPE_CHECKING:

    def at(offset: int = 0, tag: int | None = None, **more: object) -> Any:
        """Declare the position of a field. The arguments are the same as for `members.Field`."""

    def has(field: str) -> ReadOnlyMember[bool]:
        """Declare a property that tells whether a field is set."""
        raise NotImplementedError

    def init(field: str) -> Any:
        """Declare the method that initializes a field."""

    def pipelined(*path: int) -> Any:
        """Declare a field that supports promise pipelining, given its pointer index.

        The field is a capability, or a struct that contains capabilities.
        """

    def method(number: int, spelled: str = "") -> Callable[[F], F]:
        """Declare a method's number.

        `spelled` is the method's name in the schema, if that name cannot be derived from the Python name.
        """
        raise NotImplementedError

else:
    at, has, init, pipelined, method = (
        members.Field,
        members.HasFieldProperty,
        members.InitFieldMethod,
        members.PipelinedField,
        interfaces.Method,
    )
