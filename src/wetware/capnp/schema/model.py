"""The model of a compiled schema, as plain immutable data.

It mirrors `schema.capnp` node for node, with Python names. The generator and the dynamic readers use it.
`decode` creates it from the compiler's output.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Literal

__all__ = [
    "AnnotationNode",
    "Brand",
    "ConstNode",
    "EnumNode",
    "Enumerant",
    "Field",
    "FileNode",
    "InterfaceNode",
    "Method",
    "Node",
    "RequestedFile",
    "StructNode",
    "Superclass",
    "Type",
    "Value",
]

Kind = Literal[
    "void",
    "bool",
    "int8",
    "int16",
    "int32",
    "int64",
    "uint8",
    "uint16",
    "uint32",
    "uint64",
    "float32",
    "float64",
    "text",
    "data",
    "list",
    "enum",
    "struct",
    "interface",
    "any_pointer",
    "any_struct",
    "any_list",
    "capability",
    "parameter",
    "method_parameter",
]


@dataclass(frozen=True, slots=True)
class Type:
    """The type of a field, a list element or a binding.

    Attributes:
        kind: the kind of type. `any_pointer` and the kinds listed after it are the variants of the schema's
            AnyPointer.
        element: the element type, for `list`.
        type_id: the node's id for `enum`, `struct` and `interface`, or the scope's id for `parameter`.
        brand: the bindings of the node's type parameters.
        index: the parameter's index in its scope, for `parameter` and `method_parameter`.
    """

    kind: Kind
    element: Type | None = None
    type_id: int = 0
    brand: Brand = ()
    index: int = 0


# Pairs of a scope id and its parameter bindings (None if unbound). Scopes that inherit bindings are omitted.
Brand = tuple[tuple[int, tuple[Type | None, ...]], ...]


@dataclass(frozen=True, slots=True)
class Value:
    """The value of a constant, or the default value of a field.

    Attributes:
        kind: the type's kind.
        value: a bool, int, float, str, bytes or None. For lists, structs and AnyPointers, a single-segment
            message with the value as its root, or None for a null pointer.
    """

    kind: str
    value: bool | float | str | bytes | None


@dataclass(frozen=True, slots=True)
class Field:
    """A field of a struct or group.

    Attributes:
        name: its name in the schema.
        order: its position within the struct in the source text.
        tag: the discriminant value for a union member, otherwise None.
        offset: the field's position. The unit is the field's own size for a data field, and one pointer for a
            pointer field.
        type: the field's type; None for a group.
        default: the field's default value, if the field is not a group.
        explicit_default: whether the schema specifies the default.
        group_id: the id of the group's schema node, if the field is a group.
        doc: its doc comment.
    """

    name: str
    order: int
    tag: int | None
    offset: int = 0
    type: Type | None = None
    default: Value | None = None
    explicit_default: bool = False
    group_id: int = 0
    doc: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class Node:
    """The attributes common to all schema nodes.

    Attributes:
        id: the 64-bit id.
        display_name: the human-readable file and path: `lab.capnp:Person.PhoneNumber`.
        name: the last part of `display_name`.
        scope_id: the enclosing node, or 0 for a file.
        parameters: the names of its type parameters.
        is_generic: whether it or an enclosing node has type parameters.
        nested: the names and ids of nested nodes.
        doc: its doc comment.
    """

    id: int
    display_name: str
    name: str
    scope_id: int = 0
    parameters: tuple[str, ...] = ()
    is_generic: bool = False
    nested: tuple[tuple[str, int], ...] = ()
    doc: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class FileNode(Node):
    """A schema file."""


@dataclass(frozen=True, slots=True, kw_only=True)
class StructNode(Node):
    """A struct or a group.

    Attributes:
        data_words: the size of the data section.
        pointers: the size of the pointer section.
        is_group: whether it is part of the enclosing struct.
        tag_count: the number of union members, or 0 without a union.
        tag_offset: the position of the discriminant, in 16-bit units.
        fields: the fields, ordered by number.
    """

    data_words: int
    pointers: int
    is_group: bool = False
    tag_count: int = 0
    tag_offset: int = 0
    fields: tuple[Field, ...] = ()


@dataclass(frozen=True, slots=True)
class Enumerant:
    """A value of an enum. Its number is its index in the enum."""

    name: str
    order: int
    doc: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class EnumNode(Node):
    """An enum."""

    enumerants: tuple[Enumerant, ...] = ()


@dataclass(frozen=True, slots=True)
class Method:
    """A method of an interface. Its number is its index in the interface.

    Attributes:
        params_id: the struct of its parameters. If the struct is implicit, its `scope_id` is 0.
        results_id: the struct of its results.
        parameters: the names of the method's own type parameters.
    """

    name: str
    order: int
    params_id: int
    results_id: int
    params_brand: Brand = ()
    results_brand: Brand = ()
    parameters: tuple[str, ...] = ()
    doc: str = ""


@dataclass(frozen=True, slots=True)
class Superclass:
    """An interface that another one extends."""

    id: int
    brand: Brand = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class InterfaceNode(Node):
    """An interface."""

    methods: tuple[Method, ...] = ()
    superclasses: tuple[Superclass, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class ConstNode(Node):
    """A constant."""

    type: Type
    value: Value


@dataclass(frozen=True, slots=True, kw_only=True)
class AnnotationNode(Node):
    """The declaration of an annotation; annotations have no effect on generated code."""


@dataclass(frozen=True, slots=True)
class RequestedFile:
    """A file that the compiler was asked to compile.

    The fields are the id of the file's node, the path that the compiler was given, and the file's imports.
    Each import is a pair of an id and the path as written in the schema.
    """

    id: int
    filename: str
    imports: tuple[tuple[int, str], ...] = field(default=())
