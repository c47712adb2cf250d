"""Builds the functions that read and write the fields of generated classes, from `templates`."""

from __future__ import annotations

from struct import Struct
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from wetware.capnp import runtime, templates
from wetware.capnp.client import Client
from wetware.capnp.templates import instantiate
from wetware.capnp.wire import listtypes

if TYPE_CHECKING:
    from collections.abc import Callable

__all__ = ["STRUCT_FORMAT_BY_TYPE", "Accessors", "accessors", "union_member_accessors"]

STRUCT_FORMAT_BY_TYPE: Final = {
    "Int8": "b",
    "Int16": "h",
    "Int32": "i",
    "Int64": "q",
    "UInt8": "B",
    "UInt16": "H",
    "UInt32": "I",
    "UInt64": "Q",
    "Float32": "f",
    "Float64": "d",
    "Enum": "H",
}
"""The `struct` format character of each data field type except Bool, by its name in annotations."""

LIST_TYPES: Final = {
    f"{name}List": getattr(listtypes, f"{name.upper()}_LIST")
    for name in (*STRUCT_FORMAT_BY_TYPE, "Void", "Bool", "Text", "Data", "Any", "Client")
    if name != "Enum"
}


class Accessors(NamedTuple):
    """The functions that access a field.

    Attributes:
        read: returns the value of a reader's field.
        build: returns the value of a builder's field. A struct or list that it returns is writable.
        write: sets a builder's field. None if the field cannot be assigned.
    """

    read: Callable[[Any], Any]
    build: Callable[[Any], Any]
    write: Callable[[Any, Any], None] | None


def accessors(name: str, kind: str, type_: Any, offset: int, default: Any) -> Accessors:
    """Return the accessors of a field.

    Args:
        name: the field's name, for error messages.
        kind: the name of its type in the annotation.
        type_: the class of an enum, struct, group or interface, or the list type of a list.
        offset: its position, in units of its size.
        default: the field's default value. For a struct, list or AnyPointer, this is a message that contains
            the default value.
    """
    if kind in STRUCT_FORMAT_BY_TYPE:
        return data_accessors(name, kind, type_, offset, default)
    match kind:
        case "Bool":
            values = {"at": offset >> 3, "mask": 1 << (offset & 7)}
            read = instantiate(
                templates.read_bool_defaulting_to_true if default else templates.read_bool, **values
            )
            return Accessors(
                read,
                read,
                instantiate(
                    templates.write_bool_defaulting_to_true if default else templates.write_bool, **values
                ),
            )
        case "Void" | "VoidMember":
            return Accessors(
                templates.read_void, templates.read_void, None if kind == "Void" else templates.write_void
            )
        case "Group":
            return Accessors(
                instantiate(templates.read_group, kind=type_),
                instantiate(templates.read_group, kind=type_.Builder),
                None,
            )
    at = offset * 8
    match kind:
        case "Text":
            read = instantiate(templates.read_text, at=at, default=default or "")
            return Accessors(read, read, instantiate(templates.write_text, at=at))
        case "Data":
            read = instantiate(templates.read_data, at=at, default=default or b"")
            return Accessors(read, read, instantiate(templates.write_data, at=at))
        case "Struct":
            return Accessors(
                instantiate(templates.read_struct, at=at, kind=type_, default=default),
                instantiate(templates.build_struct, at=at, kind=type_.Builder, default=default),
                instantiate(templates.write_struct, at=at, kind=type_.Builder),
            )
        case "Interface" | "Capability":
            read = instantiate(templates.read_client, at=at, kind=type_ or Client)
            return Accessors(read, read, instantiate(templates.write_client, at=at))
        case "AnyPointer":
            built = instantiate(templates.build_any, at=at, default=default)
            return Accessors(
                instantiate(templates.read_any, at=at, default=default),
                built,
                instantiate(templates.write_any, at=at),
            )
    values = {"at": at, "kind": type_ or LIST_TYPES[kind]}
    built = instantiate(templates.build_list, default=default, **values)
    return Accessors(
        instantiate(templates.read_list, default=default, **values),
        built,
        instantiate(templates.write_list, **values),
    )


def data_accessors(name: str, kind: str, type_: Any, offset: int, default: Any) -> Accessors:
    """Return the accessors of an integer, a float or an enum."""
    form = Struct("<" + STRUCT_FORMAT_BY_TYPE[kind])
    values: dict[str, Any] = {
        "at": offset * form.size,
        "size": form.size,
        "name": name,
        "default": default or 0,
    }
    short = f"{kind[0].lower()}{form.size * 8}"
    if kind == "Enum":
        values["kind"] = type_
        read, write = instantiate(templates.read_enum, **values), instantiate(templates.write_enum, **values)
    elif form.format in ("<f", "<d"):
        values["bits"] = int.from_bytes(form.pack(default or 0.0), "little")
        values["put"] = getattr(runtime, f"put_masked_{short}")
        values["unmask"] = getattr(runtime, f"unmask_{short}")
        write = instantiate(templates.write_float, **values)
        read = instantiate(
            templates.read_masked_float if values["bits"] else templates.read_number,
            unpack=form.unpack_from,
            **values,
        )
    else:
        values["put"] = getattr(runtime, f"put_{short}")
        write = instantiate(templates.write_number, **values)
        read = instantiate(
            templates.read_masked_number if default else templates.read_number,
            unpack=form.unpack_from,
            **values,
        )
    return Accessors(read, read, write)


def union_member_accessors(plain: Accessors, name: str, tag_at: int, tag: int) -> Accessors:
    """Return the accessors of a union member.

    Reading raises an error unless this member is the active one. Writing makes it the active one.

    Args:
        plain: the accessors that the field would have outside a union.
        name: the member's name, for error messages.
        tag_at: the byte offset of the union's discriminant.
        tag: the discriminant value of this member.
    """
    values = {"name": name, "tag_at": tag_at, "tag": tag}
    return Accessors(
        instantiate(templates.read_member, read=plain.read, **values),
        instantiate(templates.read_member, read=plain.build, **values),
        plain.write and instantiate(templates.write_member, write=plain.write, **values),
    )
