"""Parses the types of imported instances: their functions, with parameter and result types.

A type is parsed to a tuple of its kind and the parts that are needed here. A value type is the name of a
primitive type, or the index of another type. An unknown kind of type raises `UnknownDefinitionError`.

Source: see `index_spaces.py`.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final

from wetware.wasm.binary.component import MAX_NAME_BYTES, read_description, read_name
from wetware.wasm.binary.cursor import Cursor
from wetware.wasm.binary.index_spaces import UnknownDefinitionError

__all__ = ["PRIMITIVES", "InstanceType", "Type", "ValueType", "read_type", "read_types"]

_PRIMITIVE_NAMES: Final = "string char f64 f32 u64 s64 u32 s32 u16 s16 u8 s8 bool"
PRIMITIVES: Final = dict(enumerate(_PRIMITIVE_NAMES.split(), start=0x73))
"""The names of primitive types, by their codes."""
_FUNCTION, _INSTANCE = 0x40, 0x42

ValueType = str | int | None
Type = tuple[Any, ...]


class InstanceType:
    """The type of an instance.

    Attributes:
        start, end: The byte range of the declarations in the component, including the leading count.
        declarations: The number of declarations.
        types: The types that the instance defines, in order. A resource is `("resource",)`.
        functions: The type index of each exported function, by name.
        names: The names of all exports.
    """

    __slots__ = ("declarations", "end", "functions", "names", "start", "types")

    def __init__(self, cursor: Cursor) -> None:
        self.start = cursor.pos
        self.declarations = cursor.read_unsigned()
        self.types: list[Type] = []
        self.functions: dict[str, int] = {}
        self.names: list[str] = []
        for _ in range(self.declarations):
            self._read_declaration(cursor)
        self.end = cursor.pos

    def _read_declaration(self, cursor: Cursor) -> None:
        kind = cursor.read_byte()
        if kind == 1:
            self.types.append(read_type(cursor))
        elif kind == 2:
            if (cursor.read_byte(), cursor.read_byte()) != (
                3,
                2,
            ):  # anything but a type of the enclosing component
                raise UnknownDefinitionError
            cursor.read_unsigned()
            cursor.read_unsigned()
            self.types.append(("outer",))
        elif kind == 4:
            name = read_name(cursor)
            self.names.append(name)
            at = Cursor(cursor.data, cursor.pos + 1, cursor.end)
            sort = read_description(cursor)
            if sort == "function":
                self.functions[name] = at.read_unsigned()
            elif sort == "type":
                self.types.append(("resource",) if at.read_byte() else self.types[at.read_unsigned()])
        else:
            raise UnknownDefinitionError

    def resolve_value_type(self, kind: ValueType) -> Any:
        """Resolve a value type to its definition. A primitive type is returned unchanged."""
        return self.types[kind] if isinstance(kind, int) else kind


def read_types(cursor: Cursor) -> list[Type | InstanceType]:
    """Read the types of a section."""
    return [read_type(cursor, top=True) for _ in range(cursor.read_unsigned())]


def read_type(cursor: Cursor, *, top: bool = False) -> Any:
    """Read one type. Instance types are supported only at the `top` level of a section."""
    kind = cursor.read_byte()
    if kind in PRIMITIVES:
        return (PRIMITIVES[kind],)
    if kind == _INSTANCE and top:
        return InstanceType(cursor)
    if kind == _FUNCTION:
        return "function", _read_named_types(cursor), _read_result_type(cursor)
    reader = _TYPE_READERS.get(kind)
    if reader is None:
        raise UnknownDefinitionError
    return reader(cursor)


def _read_value_type(cursor: Cursor) -> ValueType:
    if cursor.pos < cursor.end and cursor.data[cursor.pos] in PRIMITIVES:
        return PRIMITIVES[cursor.read_byte()]
    return cursor.read_signed()


def _read_optional_value_type(cursor: Cursor) -> ValueType:
    return _read_value_type(cursor) if cursor.read_byte() else None


def _read_named_types(cursor: Cursor) -> list[tuple[str, ValueType]]:
    return [
        (cursor.read_utf8_name(MAX_NAME_BYTES), _read_value_type(cursor))
        for _ in range(cursor.read_unsigned())
    ]


def _read_result_type(cursor: Cursor) -> ValueType:
    if not cursor.read_byte():
        return _read_value_type(cursor)
    if cursor.read_byte():  # several named results, as in early versions
        raise UnknownDefinitionError
    return None


def _read_variant_cases(cursor: Cursor) -> Type:
    cases = []
    for _ in range(cursor.read_unsigned()):
        cases.append((cursor.read_utf8_name(MAX_NAME_BYTES), _read_optional_value_type(cursor)))
        if cursor.read_byte():
            raise UnknownDefinitionError
    return "variant", cases


def _read_labels(cursor: Cursor) -> list[str]:
    return [cursor.read_utf8_name(MAX_NAME_BYTES) for _ in range(cursor.read_unsigned())]


_TYPE_READERS: Final[dict[int, Callable[[Cursor], Type]]] = {
    0x72: lambda cursor: ("record", _read_named_types(cursor)),
    0x71: _read_variant_cases,
    0x70: lambda cursor: ("list", _read_value_type(cursor)),
    0x6F: lambda cursor: ("tuple", [_read_value_type(cursor) for _ in range(cursor.read_unsigned())]),
    0x6E: lambda cursor: ("flags", _read_labels(cursor)),
    0x6D: lambda cursor: ("enum", _read_labels(cursor)),
    0x6B: lambda cursor: ("option", _read_value_type(cursor)),
    0x6A: lambda cursor: ("result", _read_optional_value_type(cursor), _read_optional_value_type(cursor)),
    0x69: lambda cursor: ("own", cursor.read_unsigned()),
    0x68: lambda cursor: ("borrow", cursor.read_unsigned()),
}
