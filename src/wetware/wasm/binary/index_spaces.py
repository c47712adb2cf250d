"""Parses a component's definitions into its index spaces, so that new definitions can be appended.

Invariants:

1. Indices are either exact or not computed at all: an unknown definition raises `UnknownDefinitionError`.
2. Nested components are not parsed.

Source: the component model's binary format (github.com/WebAssembly/component-model, `design/mvp/Binary.md`).
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, NamedTuple

from wetware.wasm.binary.component import MAX_NAME_BYTES, read_description, read_name
from wetware.wasm.binary.cursor import Buffer, Cursor, leb

if TYPE_CHECKING:
    from collections.abc import Callable

__all__ = [
    "ALIAS",
    "CANON",
    "CORE_FUNCTION",
    "CORE_INSTANCE",
    "CORE_MEMORY",
    "CORE_MODULE",
    "CORE_TABLE",
    "IMPORT",
    "TYPE",
    "Alias",
    "CoreInstance",
    "IndexSpaces",
    "LoweredFunction",
    "Section",
    "UnknownDefinitionError",
    "section",
]

CORE_MODULE, CORE_INSTANCE, ALIAS, TYPE, CANON, IMPORT, EXPORT = 1, 2, 6, 7, 8, 10, 11
"""Section ids."""
CORE_FUNCTION, CORE_TABLE, CORE_MEMORY = 0x00, 0x01, 0x02
"""The sorts of core exports."""
_CORE_MODULE_SORT, _CORE_INSTANCE_SORT = 0x11, 0x12
_CORE, _FUNCTION, _TYPE_SORT, _INSTANCE = 0, 1, 3, 5
_MEMORY_OPTION, _REALLOC_OPTION = 3, 4


class UnknownDefinitionError(Exception):
    """The component contains a kind of definition that this parser does not support."""


class Section(NamedTuple):
    """A section of a component: its id, and the offsets of its header, its content and its end."""

    number: int
    begin: int
    start: int
    end: int


class Alias(NamedTuple):
    """A reference to a named export of an instance."""

    instance: int
    name: str


class Lift(NamedTuple):
    """A lifted function: the offsets around its core function's index and its options, and their values."""

    start: int
    end: int
    function: int
    options: dict[int, int]


@dataclass(frozen=True, slots=True)
class LoweredFunction:
    """A component function that has been lowered so that core modules can call it.

    Attributes:
        function: The index of the component function.
        memory, realloc: The core indices given in the `memory` and `realloc` options; None if absent.
        others: Whether there are any other options, apart from UTF-8 string encoding.
    """

    function: int
    memory: int | None
    realloc: int | None
    others: bool


@dataclass(frozen=True, slots=True)
class CoreInstance:
    """An instance of a core module, or a bundle of exports.

    Attributes:
        module: The index of the core module; None for a bundle.
        items: The (sort, index) of each instantiation argument, or of each export of a bundle, by name.
    """

    module: int | None
    items: dict[str, tuple[int, int]]


class IndexSpaces:
    """The index spaces of one component.

    Attributes:
        sections: All sections of the component.
        modules: The section of each core module; None for an imported module.
        core_instances, core_functions, core_tables, core_memories, functions, instances: The definitions by
            index. An entry is None if its origin is not needed.
        lifts: The lifted functions, in order.
        types: The number of types.
        type_sections: The type sections, by the index of their first type.
        imports: The names of all imports.

    Raises `UnknownDefinitionError` for an unsupported definition, and the errors of `Cursor` for malformed
    input.
    """

    def __init__(self, data: Buffer) -> None:
        self.data = data
        self.sections: list[Section] = []
        self.modules: list[Section | None] = []
        self.core_instances: list[CoreInstance] = []
        self.core_functions: list[Alias | LoweredFunction | None] = []
        self.core_tables: list[Alias | None] = []
        self.core_memories: list[Alias | None] = []
        self.functions: list[Alias | None] = []
        self.instances: list[tuple[str, int] | None] = []
        """The name and type index of each imported instance; None for instances that are not imported."""
        self.lifts: list[Lift] = []
        self.types = 0
        self.type_sections: dict[int, Section] = {}
        self.imports: set[str] = set()
        self._read_sections()

    def _read_sections(self) -> None:
        readers: dict[int, Callable[[Cursor], None]] = {
            CORE_INSTANCE: self._read_core_instance,
            5: self._read_instance,
            ALIAS: self._read_alias,
            CANON: self._read_canonical_definition,
            IMPORT: self._read_import,
            EXPORT: self._read_export,
        }
        cursor = Cursor(self.data, 8, len(self.data))
        while cursor.pos < cursor.end:
            begin = cursor.pos
            number, size = cursor.read_byte(), cursor.read_unsigned()
            place = Section(number, begin, cursor.skip(size), cursor.pos)
            self.sections.append(place)
            content = Cursor(self.data, place.start, place.end, "a section of the component")
            if number == CORE_MODULE:
                self.modules.append(place)
            elif number == TYPE:
                self.type_sections[self.types] = place
                self.types += content.read_unsigned()
            elif number in readers:
                for _ in range(content.read_unsigned()):
                    readers[number](content)
                content.expect_end()

    def _read_core_instance(self, cursor: Cursor) -> None:
        if cursor.read_byte():
            items = {}
            for _ in range(cursor.read_unsigned()):
                name = cursor.read_utf8_name(MAX_NAME_BYTES)
                items[name] = cursor.read_byte(), cursor.read_unsigned()
            self.core_instances.append(CoreInstance(None, items))
            return
        module, items = cursor.read_unsigned(), {}
        if module >= len(self.modules):
            raise UnknownDefinitionError
        for _ in range(cursor.read_unsigned()):
            name = cursor.read_utf8_name(MAX_NAME_BYTES)
            items[name] = cursor.read_byte(), cursor.read_unsigned()
        self.core_instances.append(CoreInstance(module, items))

    def _read_instance(self, cursor: Cursor) -> None:
        if cursor.read_byte():
            for _ in range(cursor.read_unsigned()):
                read_name(cursor)
                self._read_sort(cursor)
                cursor.read_unsigned()
        else:
            cursor.read_unsigned()
            for _ in range(cursor.read_unsigned()):
                cursor.read_utf8_name(MAX_NAME_BYTES)
                self._read_sort(cursor)
                cursor.read_unsigned()
        self.instances.append(None)

    @staticmethod
    def _read_sort(cursor: Cursor) -> tuple[int, int | None]:
        sort = cursor.read_byte()
        return sort, cursor.read_byte() if sort == _CORE else None

    def _read_alias(self, cursor: Cursor) -> None:
        sort, core = self._read_sort(cursor)
        target, index = cursor.read_byte(), cursor.read_unsigned()
        if target == 2:  # an alias of an outer component: a count and an index, no name
            cursor.read_unsigned()
            self._define(sort, core, None)
        else:
            self._define(sort, core, Alias(index, cursor.read_utf8_name(MAX_NAME_BYTES)))

    def _define(self, sort: int, core: int | None, alias: Alias | None) -> None:
        if sort == _FUNCTION:
            self.functions.append(alias)
        elif sort == _TYPE_SORT:
            self.types += 1
        elif sort == _INSTANCE:
            self.instances.append(None)
        elif core == CORE_FUNCTION:
            self.core_functions.append(alias)
        elif core == CORE_TABLE:
            self.core_tables.append(alias)
        elif core == CORE_MEMORY:
            self.core_memories.append(alias)
        elif core == _CORE_MODULE_SORT:
            self.modules.append(None)
        elif core == _CORE_INSTANCE_SORT:
            raise UnknownDefinitionError

    def _read_canonical_definition(self, cursor: Cursor) -> None:
        kind = cursor.read_byte()
        if kind > 4:
            raise UnknownDefinitionError
        if kind > 1:  # an operation on resources, with their type
            cursor.read_unsigned()
            self.core_functions.append(None)
            return
        cursor.read_byte()
        start, function = cursor.pos, cursor.read_unsigned()
        options: dict[int, int] = {}
        for _ in range(cursor.read_unsigned()):
            option = cursor.read_byte()
            if option > 5:
                raise UnknownDefinitionError
            options[option] = cursor.read_unsigned() if option > 2 else 0
        if kind:
            memory, realloc = options.pop(_MEMORY_OPTION, None), options.pop(_REALLOC_OPTION, None)
            options.pop(0, None)
            self.core_functions.append(LoweredFunction(function, memory, realloc, bool(options)))
        else:
            self.lifts.append(Lift(start, cursor.pos, function, options))
            cursor.read_unsigned()  # the lifted function's type
            self.functions.append(None)

    def _read_import(self, cursor: Cursor) -> None:
        name = read_name(cursor)
        self.imports.add(name)
        before = cursor.pos
        kind = read_description(cursor)
        if kind == "instance":
            self.instances.append((name, Cursor(self.data, before + 1, cursor.end).read_unsigned()))
        self.functions += [None] * (kind == "function")
        self.types += kind == "type"
        if kind == "core":
            self.modules.append(None)

    def _read_export(self, cursor: Cursor) -> None:
        read_name(cursor)
        sort, core = self._read_sort(cursor)
        cursor.read_unsigned()
        if cursor.read_byte():
            read_description(cursor)
        self._define(sort, core, None)


def section(number: int, content: Buffer) -> list[Buffer]:
    """Encode a section, and return its header and its content as separate buffers."""
    return [bytes([number]) + leb(len(content)), content]
