"""Merges a group of core modules into a single module. Each must be instantiated exactly once.

For modules that import from each other, the engine must resolve every import, and put every address-taken
function into the shared table, in each process. For a single module it initializes table entries lazily.
Merged code also makes direct calls, and has addresses as constants.

Invariants:

1. The merged module behaves like one instance of each module.
2. Unsupported features raise `UnmergeableError`: start functions, data, passive segments and exceptions.
3. The modules share one memory and one table. A global that no code modifies becomes a constant.

Source: WebAssembly core specification 3.0, chapter 5.
"""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass, field
from functools import cache
from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.wasm.binary.cursor import Buffer, Cursor, export_entry, leb, name_bytes, signed_leb
from wetware.wasm.binary.instructions import (
    GrowInstructionFinder,
    ordinary_instructions_pattern,
    skip_expression,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

__all__ = ["FUNCTION", "ExportReference", "InputModule", "LinkAddresses", "UnmergeableError", "merge"]

FUNCTION, TABLE, MEMORY, GLOBAL = range(4)
STACK_POINTER_GLOBAL: Final = "__stack_pointer"
_TYPE, _IMPORT, _FUNCTION, _TABLE, _MEMORY, _GLOBAL, _EXPORT, _START, _ELEMENT, _CODE = range(1, 11)
_MAX_NAME_BYTES: Final = 100_000
_CALL, _RETURN_CALL, _CALL_INDIRECT, _RETURN_CALL_INDIRECT = 0x10, 0x12, 0x11, 0x13
_GLOBAL_GET, _GLOBAL_SET, _REF_FUNC, _I32_CONST, _I32_ADD, _END = 0x23, 0x24, 0xD2, 0x41, 0x6A, 0x0B
_I32: Final = 0x7F
_BLOCK_OPCODES: Final = frozenset((0x02, 0x03, 0x04))
_RENUMBERED_OPCODES: Final = frozenset(
    (_CALL, _RETURN_CALL, _CALL_INDIRECT, _RETURN_CALL_INDIRECT, _GLOBAL_GET, _GLOBAL_SET, _REF_FUNC)
)
"""Instructions with an index that merging changes."""
_SEGMENT_OPCODES: Final = frozenset((8, 9, 12, 13))
"""Instructions with the prefix 0xFC that name passive segments."""


class UnmergeableError(Exception):
    """The modules use features that merging does not support."""


class ExportReference(NamedTuple):
    """A reference to an export of one of the modules being merged.

    If `part` is -1, `name` is instead the number of an external function.
    """

    part: int
    name: str | int


@dataclass(slots=True)
class LinkAddresses:
    """The addresses that are needed to link further modules to the merged module (`wasm/linking/`).

    If `merge` is given this object, the merged module exports its memory, its table, and every function that
    any input module exports.

    Attributes:
        pointers: The globals that hold functions' table slots, by function name.
        addresses: The memory addresses of data, by name.
        places: The table slots of functions, by name.
    """

    pointers: dict[str, ExportReference] = field(default_factory=dict)
    addresses: dict[str, int] = field(default_factory=dict)
    places: dict[str, int] = field(default_factory=dict)


class _DefinitionLocation(NamedTuple):
    """The location of a definition: the number of its input module, and its index in that module.

    The number -1 stands for an external function.
    """

    part: int
    number: int


@dataclass(slots=True)
class InputModule:
    """An input module of a merge, and its parsed sections.

    Attributes:
        data: The module's bytes.
        given: Resolves an import, given its module and name.
    """

    data: Buffer
    given: Callable[[str, str], ExportReference]
    types: list[bytes] = field(default_factory=list)
    imports: tuple[list[ExportReference], ...] = field(default_factory=lambda: ([], [], [], []))
    import_types: list[int] = field(default_factory=list)  # of functions
    functions: list[int] = field(default_factory=list)  # their types
    tables: list[bytes] = field(default_factory=list)
    memories: list[bytes] = field(default_factory=list)
    globals: list[tuple[bytes, bytes]] = field(default_factory=list)  # type and initial value
    exports: dict[str, tuple[int, int]] = field(default_factory=dict)
    elements: list[tuple[bytes, list[int]]] = field(default_factory=list)
    bodies: list[tuple[int, int]] = field(default_factory=list)
    names: dict[int, bytes] = field(default_factory=dict)

    def read(self) -> None:
        """Read the module to its end."""
        readers: dict[int, Callable[[Cursor], None]] = {
            _TYPE: self._read_type_entry,
            _IMPORT: self._read_import_entry,
            _FUNCTION: lambda cursor: self.functions.append(cursor.read_unsigned()),
            _TABLE: self._read_table_entry,
            _MEMORY: lambda cursor: self.memories.append(self._read_limits(cursor)),
            _GLOBAL: self._read_global_entry,
            _EXPORT: self._read_export_entry,
            _ELEMENT: self._read_element_segment,
            _CODE: self._read_function_body,
        }
        cursor = Cursor(self.data, 8, len(self.data))
        while cursor.pos < cursor.end:
            number, size = cursor.read_byte(), cursor.read_unsigned()
            content = Cursor(self.data, cursor.skip(size), cursor.pos, "a section")
            if number == 0:
                if content.read_utf8_name(_MAX_NAME_BYTES) == "name":
                    self._read_name_section(content)
            elif number in readers:
                for _ in range(content.read_unsigned()):
                    readers[number](content)
                content.expect_end()
            else:
                raise UnmergeableError(f"a module has an unsupported section with id {number}")

    def _bytes_since(self, cursor: Cursor, start: int) -> bytes:
        return bytes(self.data[start : cursor.pos])

    def _read_type_entry(self, cursor: Cursor) -> None:
        start = cursor.pos
        if cursor.read_byte() != 0x60:
            raise UnmergeableError("a module declares a non-function type")
        for _ in range(2):
            for _ in range(cursor.read_unsigned()):
                self._skip_value_type(cursor)
        self.types.append(self._bytes_since(cursor, start))

    @staticmethod
    def _skip_value_type(cursor: Cursor) -> None:
        if cursor.read_byte() in (0x63, 0x64):
            raise UnmergeableError("a module uses typed references")

    def _read_limits(self, cursor: Cursor) -> bytes:
        start, flags = cursor.pos, cursor.read_byte()
        if flags > 1:
            raise UnmergeableError("a module has a shared or 64-bit memory or table")
        for _ in range(1 + flags):
            cursor.read_unsigned()
        return self._bytes_since(cursor, start)

    def _read_table_entry(self, cursor: Cursor) -> None:
        if cursor.read_byte() != 0x70:
            raise UnmergeableError("a module has a table whose elements are not functions")
        self.tables.append(b"\x70" + self._read_limits(cursor))

    def _read_import_entry(self, cursor: Cursor) -> None:
        item = self.given(cursor.read_utf8_name(_MAX_NAME_BYTES), cursor.read_utf8_name(_MAX_NAME_BYTES))
        kind = cursor.read_byte()
        if kind > GLOBAL:
            raise UnmergeableError("a module has an unsupported kind of import")
        self.imports[kind].append(item)
        if kind == FUNCTION:
            self.import_types.append(cursor.read_unsigned())
        elif kind == GLOBAL:
            cursor.skip(2)
        else:
            if kind == TABLE:
                cursor.read_byte()
            self._read_limits(cursor)

    def _read_constant_expression(self, cursor: Cursor) -> bytes:
        start = cursor.pos
        skip_expression(cursor)
        return self._bytes_since(cursor, start)

    def _read_global_entry(self, cursor: Cursor) -> None:
        start = cursor.skip(2)
        self.globals.append((self._bytes_since(cursor, start), self._read_constant_expression(cursor)))

    def _read_export_entry(self, cursor: Cursor) -> None:
        name = cursor.read_utf8_name(_MAX_NAME_BYTES)
        self.exports[name] = cursor.read_byte(), cursor.read_unsigned()

    def _read_element_segment(self, cursor: Cursor) -> None:
        kind = cursor.read_unsigned()
        if kind not in (0, 2) or (kind and cursor.read_unsigned()):
            raise UnmergeableError("a module has an unsupported kind of element segment")
        offset = self._read_constant_expression(cursor)
        if kind and cursor.read_byte():
            raise UnmergeableError("a module has an unsupported kind of element segment")
        self.elements.append((offset, [cursor.read_unsigned() for _ in range(cursor.read_unsigned())]))

    def _read_function_body(self, cursor: Cursor) -> None:
        size = cursor.read_unsigned()
        self.bodies.append((cursor.skip(size), cursor.pos))

    def _read_name_section(self, cursor: Cursor) -> None:
        while cursor.pos < cursor.end:
            number, size = cursor.read_byte(), cursor.read_unsigned()
            content = Cursor(self.data, cursor.skip(size), cursor.pos, "a section of names")
            if number == 1:  # of functions
                for _ in range(content.read_unsigned()):
                    index, length = content.read_unsigned(), content.read_unsigned()
                    start = content.skip(length)
                    self.names[index] = bytes(self.data[start : content.pos])


def merge(
    parts: list[InputModule], exports: dict[str, ExportReference], shared: LinkAddresses | None = None
) -> tuple[bytes, list[int]]:
    """Merge core modules into one.

    Return the merged module, and the numbers of the external functions in the order in which it imports them.

    Args:
        parts: The modules, in instantiation order.
        exports: The exports of the merged module, by their new names.
        shared: Filled in for modules that are linked later; None if there will be none.

    Raises `UnmergeableError`, and the errors for malformed bytes.
    """
    for part in parts:
        part.read()
    return _ModuleMerger(parts).run(exports, shared)


class _ModuleMerger:
    def __init__(self, parts: list[InputModule]) -> None:
        self.parts = parts
        self.types: dict[bytes, int] = {}
        self.outside: dict[int, int] = {}  # their types, by number
        self.order: dict[int, int] = {}
        self.first: list[int] = []  # the index of each part's first function
        self.first_global: list[int] = []
        self.changed: set[int] = set()  # the globals that code modifies

    def _find_definition(self, part: int, kind: int, index: int) -> _DefinitionLocation:
        """Return the definition that an index in one of the input modules refers to."""
        while index < len(found := self.parts[part].imports[kind]):
            part, name = found[index]
            if part < 0:
                if kind != FUNCTION or not isinstance(name, int):
                    raise UnmergeableError("an external import is not a function")
                return _DefinitionLocation(-1, name)
            actual, index = self.parts[part].exports[str(name)]
            if actual != kind:
                raise UnmergeableError("an import and the export that it refers to differ in kind")
        return _DefinitionLocation(part, index - len(found))

    def _merged_function_index(self, part: int, index: int) -> int:
        place = self._find_definition(part, FUNCTION, index)
        if place.part < 0:
            return self.order[place.number]
        return self.first[place.part] + place.number

    def _merged_global_index(self, part: int, index: int) -> int:
        place = self._find_definition(part, GLOBAL, index)
        return self.first_global[place.part] + place.number

    def _type_index(self, part: int, index: int) -> int:
        return self.types.setdefault(self.parts[part].types[index], len(self.types))

    def run(
        self, exports: dict[str, ExportReference], shared: LinkAddresses | None
    ) -> tuple[bytes, list[int]]:
        parts = self.parts
        if sum(len(part.tables) for part in parts) != 1 or sum(len(part.memories) for part in parts) != 1:
            raise UnmergeableError("the modules must define exactly one memory and one table")
        for number, part in enumerate(parts):
            for index, kind in enumerate(part.import_types):
                place = self._find_definition(number, FUNCTION, index)
                if place.part < 0:
                    self.outside.setdefault(place.number, self._type_index(number, kind))
        self.order = {outside: at for at, outside in enumerate(self.outside)}
        functions, globals_ = len(self.outside), 0
        for part in parts:
            self.first.append(functions)
            self.first_global.append(globals_)
            functions += len(part.functions)
            globals_ += len(part.globals)
        for number, part in enumerate(parts):
            self._find_modified_globals(number, part)
        if shared is not None:
            exports = exports | self._record_link_addresses(shared)
        code = [
            body
            for number, part in enumerate(parts)
            for body in self._renumbered_function_bodies(number, part)
        ]
        kinds = [self._type_index(n, kind) for n, part in enumerate(parts) for kind in part.functions]
        sections = {
            _IMPORT: [
                b"\0" + name_bytes(str(at)) + b"\0" + leb(k) for at, k in enumerate(self.outside.values())
            ],
            _FUNCTION: [leb(kind) for kind in kinds],
            _TABLE: [table for part in parts for table in part.tables],
            _MEMORY: [memory for part in parts for memory in part.memories],
            _GLOBAL: [
                kind + (self._fold_to_i32_const(n, begin) if kind[0] == _I32 else begin)
                for n, part in enumerate(parts)
                for kind, begin in part.globals
            ],
            _EXPORT: [self._encode_export(name, item) for name, item in exports.items()],
            _ELEMENT: [
                self._encode_element_segment(n, *found)
                for n, part in enumerate(parts)
                for found in part.elements
            ],
            _CODE: code,
        }
        sections = {_TYPE: list(self.types), **sections}
        content = [b"\0asm\1\0\0\0"]
        for section, entries in sections.items():
            inside = b"".join([leb(len(entries)), *entries])
            content += [bytes([section]), leb(len(inside)), inside]
        return b"".join([*content, self._encode_function_names()]), list(self.outside)

    # --- sections that do not depend on code
    def _evaluate_expression(self, part: int, expression: bytes) -> int:
        """Evaluate a constant expression."""
        cursor = Cursor(expression, 0, len(expression))
        stack: list[int] = []
        while (code := cursor.read_byte()) != _END:
            if code == _I32_CONST:
                stack.append(cursor.read_signed(32))
            elif code == _GLOBAL_GET:
                place = self._find_definition(part, GLOBAL, cursor.read_unsigned())
                stack.append(
                    self._evaluate_expression(place.part, self.parts[place.part].globals[place.number][1])
                )
            elif code == _I32_ADD:
                stack.append(_wrap_to_i32(stack.pop() + stack.pop()))
            else:
                raise UnmergeableError("a constant expression has an unsupported instruction")
        return stack.pop()

    def _fold_to_i32_const(self, part: int, expression: bytes) -> bytes:
        return bytes([_I32_CONST]) + signed_leb(self._evaluate_expression(part, expression)) + bytes([_END])

    def _encode_export(self, name: str, item: ExportReference) -> bytes:
        kind, index = self.parts[item.part].exports[str(item.name)]
        if kind == FUNCTION:
            index = self._merged_function_index(item.part, index)
        elif kind == GLOBAL:
            index = self._merged_global_index(item.part, index)
            if index not in self.changed:  # its value is inlined in the code
                raise UnmergeableError("a global whose value is inlined cannot be exported")
        else:
            index = 0
        return export_entry(name, kind, index)

    def _record_link_addresses(self, shared: LinkAddresses) -> dict[str, ExportReference]:
        """Record the addresses of data and functions in `shared`, for linking more modules later.

        Return the additional items that the merged module must export for that purpose.

        If several modules export the same name, the last one wins.
        """
        found: dict[str, ExportReference] = {}
        for number, part in enumerate(self.parts):
            base = 0
            with suppress(LookupError, UnmergeableError):  # the module with the memory has no base
                base = self._global_value(part.given("env", "__memory_base"))
            for name, (kind, _) in part.exports.items():
                if kind != GLOBAL or name == STACK_POINTER_GLOBAL:
                    found[name] = ExportReference(number, name)
                elif ":" not in name:  # names with a colon belong to the linker
                    with suppress(UnmergeableError):  # no address
                        shared.addresses[name] = base + self._global_value(ExportReference(number, name))
        for name, item in shared.pointers.items():
            shared.places[name] = self._global_value(item)
        return found

    def _global_value(self, item: ExportReference) -> int:
        """Return the value of a global that one of the input modules exports."""
        place = self._find_definition(item.part, GLOBAL, self.parts[item.part].exports[str(item.name)][1])
        return self._evaluate_expression(place.part, self.parts[place.part].globals[place.number][1])

    def _encode_element_segment(self, part: int, offset: bytes, functions: list[int]) -> bytes:
        found = b"".join(leb(self._merged_function_index(part, index)) for index in functions)
        return b"\0" + self._fold_to_i32_const(part, offset) + leb(len(functions)) + found

    def _encode_function_names(self) -> bytes:
        """Return the function names, for backtraces and profiles."""
        named = {
            self.first[n] + index - len(part.import_types): name
            for n, part in enumerate(self.parts)
            for index, name in part.names.items()
            if index >= len(part.import_types)
        }
        entries = b"".join(leb(index) + leb(len(name)) + name for index, name in sorted(named.items()))
        inside = leb(len(named)) + entries
        inside = name_bytes("name") + b"\1" + leb(len(inside)) + inside
        return b"\0" + leb(len(inside)) + inside

    # --- code
    def _find_modified_globals(self, number: int, part: InputModule) -> None:
        """Record the globals that an input module's code modifies."""
        run, other = ordinary_instructions_pattern(frozenset((_GLOBAL_SET,))), GrowInstructionFinder()
        for start, end in part.bodies:
            cursor = _cursor_after_locals(part.data, start, end)
            while cursor.pos < end:
                found = run.match(part.data, cursor.pos, end)
                if found is not None and found.end() > cursor.pos:
                    cursor.pos = found.end()
                elif part.data[cursor.pos] == _GLOBAL_SET:
                    cursor.pos += 1
                    self.changed.add(self._merged_global_index(number, cursor.read_unsigned()))
                else:
                    _skip_unaffected_instruction(part.data, cursor, other)

    def _renumbered_function_bodies(self, number: int, part: InputModule) -> Iterator[bytes]:
        """Yield an input module's functions, rewritten with the merged module's indices."""
        data, run, other = (
            part.data,
            ordinary_instructions_pattern(_RENUMBERED_OPCODES),
            GrowInstructionFinder(),
        )

        @cache
        def function(index: int) -> bytes:
            return leb(self._merged_function_index(number, index))

        @cache
        def global_get(index: int) -> bytes:
            place = self._find_definition(number, GLOBAL, index)
            found = self.first_global[place.part] + place.number
            kind, begin = self.parts[place.part].globals[place.number]
            if found in self.changed or kind[0] != _I32:
                return bytes([_GLOBAL_GET]) + leb(found)
            return bytes([_I32_CONST]) + signed_leb(self._evaluate_expression(place.part, begin))

        @cache
        def type_index(index: int) -> int:
            return self._type_index(number, index)

        for start, end in part.bodies:
            cursor = _cursor_after_locals(data, start, end)
            copied, pieces = start, list[Buffer]()
            while cursor.pos < end:
                at = cursor.pos
                found = run.match(data, at, end)
                if found is not None and found.end() > at:
                    cursor.pos = found.end()
                    continue
                code = data[at]
                cursor.pos += 1
                if code in (_CALL, _RETURN_CALL, _REF_FUNC):
                    new = bytes([code]) + function(cursor.read_unsigned())
                elif code == _GLOBAL_GET:
                    new = global_get(cursor.read_unsigned())
                elif code == _GLOBAL_SET:
                    new = bytes([code]) + leb(self._merged_global_index(number, cursor.read_unsigned()))
                elif code in (_CALL_INDIRECT, _RETURN_CALL_INDIRECT):
                    new = bytes([code]) + leb(type_index(cursor.read_unsigned())) + b"\0"
                    cursor.read_unsigned()  # the table
                elif code in _BLOCK_OPCODES:
                    new = bytes([code]) + signed_leb(type_index(cursor.read_signed(33)))
                else:
                    cursor.pos = at
                    _skip_unaffected_instruction(data, cursor, other)
                    continue
                pieces += [data[copied:at], new]
                copied = cursor.pos
            pieces.append(data[copied:end])
            body = b"".join(pieces)
            yield leb(len(body)) + body


def _cursor_after_locals(data: Buffer, start: int, end: int) -> Cursor:
    cursor = Cursor(data, start, end, "a function")
    for _ in range(cursor.read_unsigned()):
        cursor.read_unsigned()
        InputModule._skip_value_type(cursor)  # noqa: SLF001 - of this file
    return cursor


def _skip_unaffected_instruction(data: Buffer, cursor: Cursor, finder: GrowInstructionFinder) -> None:
    """Skip an instruction whose operands are not affected by merging."""
    code, following = data[cursor.pos], data[min(cursor.pos + 1, cursor.end - 1)]
    if code in (0x06, 0x07, 0x08, 0x09, 0x18, 0x19, 0x1F, 0xFB) or (
        code == 0xFC and following in _SEGMENT_OPCODES
    ):
        raise UnmergeableError(f"unsupported instruction 0x{code:02x} 0x{following:02x}")
    finder.skip_instruction(cursor)


def _wrap_to_i32(value: int) -> int:
    return (value + (1 << 31)) % (1 << 32) - (1 << 31)
