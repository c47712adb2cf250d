"""Parses the function, memory and table types that a module declares.

A value type is represented as in the text format: "i32", "funcref", "(ref null 3)". Memory sizes are in
pages, and table sizes are in elements.

Source: WebAssembly core specification 3.0, section 5.3.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.base.records import record

if TYPE_CHECKING:
    from wetware.wasm.binary.cursor import Cursor

__all__ = ["PAGE_SIZE", "FuncType", "MemoryType", "TableType"]

PAGE_SIZE = 65536
_MAX_PAGES = {False: 65536, True: 1 << 48}
_MAX_ELEMENTS = {False: (1 << 32) - 1, True: (1 << 64) - 1}
_MAX_PARAMETERS = 1000
_MAX_FIELDS = 10_000

_VALUE_TYPES = {
    0x7F: "i32",
    0x7E: "i64",
    0x7D: "f32",
    0x7C: "f64",
    0x7B: "v128",
    0x74: "nullexnref",
    0x73: "nullfuncref",
    0x72: "nullexternref",
    0x71: "nullref",
    0x70: "funcref",
    0x6F: "externref",
    0x6E: "anyref",
    0x6D: "eqref",
    0x6C: "i31ref",
    0x6B: "structref",
    0x6A: "arrayref",
    0x69: "exnref",
}
_HEAP_TYPES = {
    -0x0C: "noexn",
    -0x0D: "nofunc",
    -0x0E: "noextern",
    -0x0F: "none",
    -0x10: "func",
    -0x11: "extern",
    -0x12: "any",
    -0x13: "eq",
    -0x14: "i31",
    -0x15: "struct",
    -0x16: "array",
    -0x17: "exn",
}
_NON_REFERENCE_TYPES = {0x7F, 0x7E, 0x7D, 0x7C, 0x7B}


@record(frozen=True, slots=True)
class FuncType:
    """The parameters and results of a function."""

    params: tuple[str, ...] = ()
    results: tuple[str, ...] = ()

    def __str__(self) -> str:
        return f"({', '.join(self.params)}) -> ({', '.join(self.results)})"


@record(frozen=True, slots=True)
class MemoryType:
    """A declared linear memory.

    Attributes:
        minimum: The initial size in pages.
        maximum: The declared maximum in pages, or None.
        is_64: Whether addresses, including the operands of `memory.grow`, are 64 bits wide.
        shared: Whether threads may share it.
        page_size: The page size in bytes; 65536 unless the module chose another.
    """

    minimum: int
    maximum: int | None = None
    is_64: bool = False
    shared: bool = False
    page_size: int = PAGE_SIZE

    @property
    def minimum_bytes(self) -> int:
        """The initial size in bytes."""
        return self.minimum * self.page_size

    @property
    def maximum_bytes(self) -> int:
        """The maximum size in bytes, as limited by the declaration and by the address width."""
        by_width = _MAX_PAGES[self.is_64] * PAGE_SIZE
        return by_width if self.maximum is None else min(self.maximum * self.page_size, by_width)


@record(frozen=True, slots=True)
class TableType:
    """A declared table of references.

    Attributes:
        element: The element type.
        minimum: The initial number of elements.
        maximum: The declared maximum number of elements, or None.
        is_64: Whether indices, including the operands of `table.grow`, are 64 bits wide.
        element_binary: `element` as the module encodes it.
    """

    element: str
    minimum: int
    maximum: int | None = None
    is_64: bool = False
    element_binary: bytes = b"\x70"

    @property
    def maximum_elements(self) -> int:
        """The maximum number of elements, as limited by the declaration and by the index width."""
        by_width = _MAX_ELEMENTS[self.is_64]
        return by_width if self.maximum is None else min(self.maximum, by_width)


def read_value_type(cursor: Cursor) -> str:
    """Read a value type."""
    code = cursor.read_byte()
    if name := _VALUE_TYPES.get(code):
        return name
    if code in {0x63, 0x64}:
        return f"(ref {'null ' if code == 0x63 else ''}{_read_heap_type(cursor)})"
    raise cursor.malformed_error(f"has the unknown value type 0x{code:02x}")


def read_function_type(cursor: Cursor) -> FuncType:
    """Read a function type. The caller has already read the byte that identifies the kind of type."""
    return FuncType(_read_value_types(cursor), _read_value_types(cursor))


def read_types(cursor: Cursor, limit: int) -> list[FuncType | None]:
    """Read at most `limit` types from a type section. Non-function types become None."""
    types: list[FuncType | None] = []
    for _ in range(cursor.read_unsigned()):
        group = 1
        if _peek(cursor) == 0x4E:  # a recursive group
            cursor.read_byte()
            group = cursor.read_unsigned()
        for _ in range(group):
            types.append(_read_sub_type(cursor))
            if len(types) > limit:
                raise cursor.malformed_error(f"has more than {limit} types")
    return types


def read_memory_type(cursor: Cursor) -> MemoryType:
    """Read a memory's limits."""
    flags = cursor.read_byte()
    if flags > 0x0F:
        raise cursor.malformed_error(f"has a memory with the unknown flags 0x{flags:02x}")
    minimum, maximum = _read_limits(cursor, flags)
    page_size = PAGE_SIZE
    if flags & 8:
        exponent = cursor.read_unsigned()
        if exponent not in {0, 16}:
            raise cursor.malformed_error(f"has a memory with the unsupported page size of 2^{exponent} bytes")
        page_size = 1 << exponent
    return MemoryType(minimum, maximum, bool(flags & 4), bool(flags & 2), page_size)


def read_table_type(cursor: Cursor) -> TableType:
    """Read a table's element type and limits."""
    start = cursor.pos
    if _peek(cursor) in _NON_REFERENCE_TYPES:
        raise cursor.malformed_error("has a table whose element type is not a reference type")
    element = read_value_type(cursor)
    binary = bytes(cursor.data[start : cursor.pos])
    flags = cursor.read_byte()
    if flags & ~5:
        raise cursor.malformed_error(f"has a table with the unknown flags 0x{flags:02x}")
    minimum, maximum = _read_limits(cursor, flags)
    return TableType(element, minimum, maximum, bool(flags & 4), binary)


def _read_limits(cursor: Cursor, flags: int) -> tuple[int, int | None]:
    bits = 64 if flags & 4 else 32
    minimum = cursor.read_unsigned(bits)
    maximum = cursor.read_unsigned(bits) if flags & 1 else None
    if maximum is not None and maximum < minimum:
        raise cursor.malformed_error(f"declares a maximum of {maximum} below its minimum of {minimum}")
    return minimum, maximum


def _peek(cursor: Cursor) -> int:
    byte = cursor.read_byte()
    cursor.pos -= 1
    return byte


def _read_heap_type(cursor: Cursor) -> str:
    code = cursor.read_signed()
    if code >= 0:
        return str(code)
    if code not in _HEAP_TYPES:
        raise cursor.malformed_error(f"has the unknown heap type {code}")
    return _HEAP_TYPES[code]


def _read_value_types(cursor: Cursor) -> tuple[str, ...]:
    count = cursor.read_unsigned()
    if count > _MAX_PARAMETERS:
        raise cursor.malformed_error(
            f"has a function of {count} parameters or results, but the limit is {_MAX_PARAMETERS}"
        )
    return tuple([read_value_type(cursor) for _ in range(count)])


def _read_sub_type(cursor: Cursor) -> FuncType | None:
    form = cursor.read_byte()
    if form in {0x50, 0x4F}:
        for _ in range(cursor.read_unsigned()):
            cursor.read_unsigned()  # a supertype
        form = cursor.read_byte()
    match form:
        case 0x60:
            return read_function_type(cursor)
        case 0x5E:
            _skip_field_type(cursor)
        case 0x5F:
            count = cursor.read_unsigned()
            if count > _MAX_FIELDS:
                raise cursor.malformed_error(
                    f"has a struct of {count} fields, but the limit is {_MAX_FIELDS}"
                )
            for _ in range(count):
                _skip_field_type(cursor)
        case _:
            raise cursor.malformed_error(f"has a type of the unknown form 0x{form:02x}")
    return None


def _skip_field_type(cursor: Cursor) -> None:
    if _peek(cursor) in {0x78, 0x77}:  # packed: i8, i16
        cursor.read_byte()
    else:
        read_value_type(cursor)
    if cursor.read_byte() > 1:
        raise cursor.malformed_error("has a field with an invalid mutability flag")
