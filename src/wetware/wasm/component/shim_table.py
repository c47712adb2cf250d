"""Finds the table through which a component's modules call the host, and the function in each of its slots.

wit-component, which all known toolchains use, puts the table into a shim module, and fills it with a last
module. The names of that module's arguments, and what else it does, differ between releases.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.wasm.binary.cursor import Cursor
from wetware.wasm.binary.index_spaces import Alias, LoweredFunction, UnknownDefinitionError
from wetware.wasm.binary.module import FuncType, read_module

if TYPE_CHECKING:
    from collections.abc import Iterator

    from wetware.wasm.binary.index_spaces import CoreInstance, IndexSpaces

__all__ = ["Slot", "find_slots"]

_TABLE_NAME: Final = "$imports"
_ELEMENT_SECTION: Final = 9
_MAX_ELEMENT_BYTES = 256 << 10
_IN_FIRST_TABLE, _IN_NAMED_TABLE = 0, 2
"""The kinds of element segments that copy a list of functions into a table."""
_I32_CONST, _END = 0x41, 0x0B


class Slot(NamedTuple):
    """A slot of the table, which holds `lowered`, the core function with the index `function`."""

    table: Alias
    number: int
    function: int
    lowered: LoweredFunction
    type: FuncType


def find_slots(spaces: IndexSpaces) -> Iterator[Slot]:
    """Yield the slots that hold host functions.

    Raises `UnknownDefinitionError` for an unknown layout, and `LookupError` or the errors of `read_module`
    for a malformed component.
    """
    fillers = set()
    for instance in spaces.core_instances:
        if instance.module is None or (place := spaces.modules[instance.module]) is None:
            continue
        # Each function is passed under the number of its slot. Other modules are not worth parsing.
        given = (spaces.core_instances[index] for _, index in instance.items.values())
        if not any(each.module is None and "0" in each.items for each in given):
            continue
        if instance.module in fillers:  # wit-component instantiates it once, and parsing it takes time
            raise UnknownDefinitionError
        fillers.add(instance.module)
        yield from _slots_filled_by(spaces, instance, bytes(spaces.data[place.start : place.end]))


def _slots_filled_by(spaces: IndexSpaces, filler: CoreInstance, module: bytes) -> Iterator[Slot]:
    info = read_module(module)
    functions = [each for each in info.imports if each.kind == "function"]
    tables = [each for each in info.imports if each.kind == "table"]
    index = next((index for index, each in enumerate(tables) if each.name == _TABLE_NAME), None)
    elements = info.section(_ELEMENT_SECTION)
    if index is None or elements is None or info.tables[index].element != "funcref":
        return
    owner = filler.items[tables[index].module][1]
    table: Alias | None = Alias(owner, _TABLE_NAME)
    if (bundle := spaces.core_instances[owner]).module is None:
        table = spaces.core_tables[bundle.items[_TABLE_NAME][1]]
    for number, function in _read_elements(Cursor(module, elements.content, elements.end), index).items():
        if table is None or function >= len(functions) or (found := functions[function]).name != str(number):
            continue
        bundle = spaces.core_instances[filler.items[found.module][1]]
        if bundle.module is None and isinstance(found.type, FuncType):
            given = bundle.items[found.name][1]
            if isinstance(lowered := spaces.core_functions[given], LoweredFunction):
                yield Slot(table, number, given, lowered, found.type)


def _read_elements(cursor: Cursor, wanted: int) -> dict[int, int]:
    """Return the functions that an element section puts into one table, by slot."""
    if cursor.end - cursor.pos > _MAX_ELEMENT_BYTES:
        raise UnknownDefinitionError
    found: dict[int, int] = {}
    for _ in range(cursor.read_unsigned()):
        kind = cursor.read_unsigned()
        table = cursor.read_unsigned() if kind == _IN_NAMED_TABLE else 0
        if kind not in (_IN_FIRST_TABLE, _IN_NAMED_TABLE) or cursor.read_byte() != _I32_CONST:
            raise UnknownDefinitionError
        first = cursor.read_signed(32)
        if cursor.read_byte() != _END:
            raise UnknownDefinitionError
        cursor.skip(int(kind == _IN_NAMED_TABLE))  # the kind of its elements
        functions = [cursor.read_unsigned() for _ in range(cursor.read_unsigned())]
        if table == wanted:
            found.update(enumerate(functions, first))
    return found
