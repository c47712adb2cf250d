"""Descriptors that turn one-line declarations in generated classes into fields and helper methods.

Invariants:

1. A member is created on first use, when its declaration is replaced by an ordinary property, method or
   class. Modules therefore load quickly, and a declaration may refer to classes that are defined further
   down, or in a module that imports this one.
2. A member's type is parsed from the text of its annotation: `pid: _rt.UInt32 = _rt.at(0)`.
3. Assigning a member to another name in its class (`message_ = message`) defines an alias, its "second name".
   Modules that 0.5.0 has generated have them.
"""

# ruff: noqa: SLF001 - slots of the wire layer

from __future__ import annotations

import re
import sys
from itertools import compress
from struct import calcsize
from typing import TYPE_CHECKING, Any

from wetware.capnp import templates
from wetware.capnp.accessors import LIST_TYPES, STRUCT_FORMAT_BY_TYPE, accessors, union_member_accessors
from wetware.capnp.pending import Pipeline
from wetware.capnp.runtime import AnyPipeline, list_of_enum, list_of_interface, list_of_struct
from wetware.capnp.templates import instantiate

if TYPE_CHECKING:
    from collections.abc import Callable

__all__ = [
    "Field",
    "HasFieldProperty",
    "InitFieldMethod",
    "LazyClassAttribute",
    "Member",
    "NestedClassAttribute",
    "PipelinedField",
    "declare",
    "discriminant_offset",
    "fields_of",
    "non_null_fields",
    "pointer_field_names",
    "resolve_name",
]


def declare(cls: Any) -> None:
    """Record a generated class's declared members, and the globals of the module that defines it.

    Call this directly from `__init_subclass__`, because it looks for the module two stack frames up.
    """
    cls._names = names = sys._getframe(2).f_globals
    declared = cls._declared = dict(vars(cls))
    for name, value in declared.items():
        if value.__class__ is str and name[0] != "_" and name not in ("Builder", "Server"):
            setattr(
                cls, name, names.get(value) or NestedClassAttribute(cls, name, value)
            )  # may be defined later


def resolve_name(owner: Any, path: str) -> Any:
    """Look up a name in a generated class's module, such as `Person` or `common_capnp.Point`."""
    first, *rest = path.split(".")
    value = owner._names[first]
    for name in rest:
        value = getattr(value, name)
    return value


class Member:
    """The base class of the declarations in a generated class's body.

    Each declaration is a descriptor that replaces itself with the real attribute on first use.
    """

    name = ""
    owner: Any = None

    def __set_name__(self, owner: type, name: str) -> None:
        if not self.name:  # a later call is for the alias
            self.owner, self.name = owner, name

    def __get__(self, instance: Any, owner: type | None = None) -> Any:
        self.install()
        return getattr(owner if instance is None else instance, self.name)

    def install(self) -> None:
        """Replace this object with the declared member."""
        self.replace(self.owner, self.make())

    def replace(self, owner: type, made: Any) -> None:
        """Replace this declaration with the object `made` in the class `owner`, under all of its names."""
        for name in self.names():
            setattr(owner, name, made)

    def names(self) -> list[str]:
        """Return the member's name and aliases in its class."""
        return [name for name, value in self.owner._declared.items() if value is self]

    def make(self) -> Any:
        """Create the declared member."""
        raise NotImplementedError

    def annotation(self) -> tuple[str, str]:
        """Return the type name in the annotation, and its first type argument."""
        text: str = self.owner.__annotations__[self.name]
        kind, _, arguments = text.removeprefix("_rt.").partition("[")
        return kind, arguments.partition(",")[0].rstrip("]")


class LazyClassAttribute:
    """A class attribute that is computed on first access from a generated class's declarations.

    Generated classes that extend each other (interfaces) each need their own instance.

    Args:
        find: returns the value for a generated class.
    """

    def __init__(self, find: Callable[[Any], Any]) -> None:
        self.find = find

    def __set_name__(self, owner: type, name: str) -> None:
        self.owner, self.name = owner, name

    def __get__(self, instance: Any, owner: type) -> Any:
        declared = next(one for one in owner.__mro__ if "_declared" in vars(one))  # skips user subclasses
        value = self.find(declared)
        if declared is self.owner:
            return value
        setattr(declared, self.name, value)
        return getattr(owner if instance is None else instance, self.name)


class NestedClassAttribute(Member):
    """A class that is accessed through another class: `Person.PhoneNumber`."""

    def __init__(self, owner: type, name: str, path: str) -> None:
        self.owner, self.name, self.path = owner, name, path

    def install(self) -> None:
        """Replace this object with the class."""
        setattr(self.owner, self.name, resolve_name(self.owner, self.path))


class Field(Member):
    """A field of a struct or group.

    Args:
        offset: the field's position in its section, in units of the field's size, as reported by the schema
            compiler. For a union's `which`, this is the position of the discriminant.
        tag: the discriminant value of this union member, or None outside a union.
        default: the default. For a struct, list or AnyPointer, a message that contains the default.
        of: returns the list type, if the annotation does not specify that type.
        doc: the comment from the schema.
    """

    def __init__(
        self,
        offset: int = 0,
        tag: int | None = None,
        *,
        default: Any = None,
        of: Callable[[], Any] | None = None,
        doc: str | None = None,
    ) -> None:
        self.offset = offset
        self.tag = tag
        self.default = default
        self.of = of
        self.doc = doc

    def __set__(self, instance: Any, value: Any) -> None:
        self.install()
        setattr(instance, self.name, value)

    def kind(self) -> tuple[str, Any]:
        """Return the field's type name, and its class or list type (see `accessors`)."""
        kind, path = self.annotation()
        if self.of is not None:
            return kind, self.of()
        if not path or kind == "Which":
            return kind, None
        type_ = resolve_name(self.owner, path)
        make = LIST_TYPE_FACTORIES.get(kind)
        return kind, make(type_) if make else type_

    def install(self) -> None:
        """Create the field's properties in the reader and builder classes."""
        if self.name == "which":
            self.replace(self.owner, property(self.which(), doc=WHICH_DOCSTRING))
            return
        made = accessors(self.name, *self.kind(), self.offset, self.default)
        if self.tag is not None:
            made = union_member_accessors(made, self.name, discriminant_offset(self.owner), self.tag)
        self.replace(self.owner, property(made.read, doc=self.doc))
        self.replace(self.owner.Builder, property(made.build, made.write, doc=self.doc))

    def which(self) -> Any:
        """Create the function that returns the name of a union's active member."""
        names = tuple(re.findall(r"'(\w+)'", self.owner.__annotations__[self.name]))
        return instantiate(
            templates.which, at=self.offset * 2, names=names[:-1], count=len(names) - 1, unknown=names[-1]
        )


LIST_TYPE_FACTORIES = {
    "StructList": list_of_struct,
    "EnumList": list_of_enum,
    "InterfaceList": list_of_interface,
}
WHICH_DOCSTRING = (
    "The union's member that is set; the last name of its type stands for one of a newer schema."
)


def fields_of(owner: Any) -> dict[str, Field]:
    """Return the fields of a generated reader class by name, without aliases."""
    return {
        name: one
        for name, one in owner._declared.items()
        if isinstance(one, Field) and one.name == name != "which"
    }


def discriminant_offset(owner: Any) -> int:
    """Return the byte offset of the discriminant of a struct's union."""
    offset: int = owner._declared["which"].offset * 2
    return offset


def reader_class_of(cls: Any) -> Any:
    """Return the reader class for a generated reader or builder class."""
    return cls if "_id" in vars(cls) else cls.__bases__[0]


def field_aliases(cls: Any) -> frozenset[str]:
    """Return the aliases of a struct's fields."""
    declared = reader_class_of(cls)._declared.items()
    return frozenset(name for name, one in declared if isinstance(one, Field) and one.name != name)


def int64_fields(cls: Any) -> frozenset[str]:
    """Return the names of a struct's 64-bit integer fields, whose values are written as JSON strings."""
    fields = fields_of(reader_class_of(cls)).items()
    return frozenset(name for name, one in fields if one.annotation()[0] in ("Int64", "UInt64"))


def pointer_field_names(cls: Any) -> tuple[str, ...]:
    """Return the name of each pointer of a struct, or "" for a pointer of a union or a group."""
    names = [""] * cls._size[1]
    for name, field in fields_of(reader_class_of(cls)).items():
        if field.tag is None and field.annotation()[0] not in (
            *STRUCT_FORMAT_BY_TYPE,
            "Bool",
            "Void",
            "Group",
        ):
            names[field.offset] = name
    return tuple(names)


def non_null_fields(struct: Any) -> set[str]:
    """Return the names of a struct's pointer fields that are not null, except those in unions and groups.

    This takes less time than reading one null field, so it helps to decode structs with many optional fields.
    """
    pointers = memoryview(struct._s)[struct._p : struct._e].cast("Q")
    return set(filter(None, compress(struct._pointer_names, pointers)))


class HasFieldProperty(Member):
    """A property that tells whether a field is set.

    It distinguishes a null struct from a struct with default values.
    """

    def __init__(self, field: str) -> None:
        self.field = field

    def make(self) -> Any:
        """Create the property."""
        field = self.owner._declared[self.field]
        if field.tag is None:
            return property(instantiate(templates.has, at=field.offset * 8))
        return property(
            instantiate(
                templates.has_member,
                at=field.offset * 8,
                tag_at=discriminant_offset(self.owner),
                tag=field.tag,
            )
        )


class InitFieldMethod(Member):
    """The method that initializes a struct, list or group field and returns its builder."""

    def __init__(self, field: str) -> None:
        self.field = field

    def make(self) -> Any:
        """Create the method."""
        reader = self.owner.__bases__[0]
        field = reader._declared[self.field]
        kind, type_ = field.kind()
        if kind == "Group":
            data, pointers = group_field_positions(type_)
            made = instantiate(templates.init_group, kind=type_.Builder, data=data, pointers=pointers)
        elif kind == "Struct":
            made = instantiate(templates.init_struct, at=field.offset * 8, kind=type_.Builder)
        else:
            made = instantiate(templates.init_list, at=field.offset * 8, kind=type_ or LIST_TYPES[kind])
        if field.tag is not None:
            member = templates.init_member if kind in ("Group", "Struct") else templates.init_list_member
            made = instantiate(member, init=made, tag_at=discriminant_offset(reader), tag=field.tag)
        made.__name__ = self.name
        return made


def group_field_positions(group: Any) -> tuple[tuple[tuple[int, int], ...], tuple[int, ...]]:
    """Return the positions of a group's data fields and pointers, in the form that `runtime.reset` takes."""
    data: set[tuple[int, int]] = set()
    pointers: set[int] = set()
    if "which" in group._declared:
        data.add((discriminant_offset(group), 2))
    for field in fields_of(group).values():
        kind, type_ = field.annotation()
        if kind in STRUCT_FORMAT_BY_TYPE:
            size = calcsize("<" + STRUCT_FORMAT_BY_TYPE[kind])
            data.add((field.offset * size, size))
        elif kind == "Bool":
            data.add((field.offset >> 3, -(1 << (field.offset & 7))))
        elif kind == "Group":
            more, further = group_field_positions(resolve_name(group, type_))
            data.update(more)
            pointers.update(further)
        elif not kind.startswith("Void"):
            pointers.add(field.offset * 8)
    return tuple(sorted(data)), tuple(sorted(pointers))


class PipelinedField(Member):
    """A field of results that have not arrived yet: a capability, or a struct with capabilities.

    Args:
        path: its pointer index. Empty for a group.
    """

    def __init__(self, *path: int) -> None:
        self.path = path

    def make(self) -> Any:
        """Create the property."""
        name = self.owner.__annotations__[self.name].partition("[")[2].rstrip("]")
        kind = AnyPipeline if name == "_rt.AnyPipeline" else resolve_name(self.owner, name)
        template = templates.pipelined_struct if issubclass(kind, Pipeline) else templates.pipelined_client
        return property(instantiate(template, kind=kind, path=self.path))
