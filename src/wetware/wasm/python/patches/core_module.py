"""Edits the functions of the interpreter's merged core module.

Functions, globals and exports are only appended, so no index changes.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.errors import BrokenError
from wetware.wasm.binary.cursor import Buffer, Cursor, leb
from wetware.wasm.binary.index_spaces import CORE_MODULE, IndexSpaces, section
from wetware.wasm.binary.instructions import skip_expression
from wetware.wasm.binary.merging import ExportReference, InputModule
from wetware.wasm.binary.module import read_module
from wetware.wasm.linking.shared_library import SharedLibrary
from wetware.wasm.runtime.engine import wat_to_wasm

if TYPE_CHECKING:
    from collections.abc import Sequence

__all__ = ["CoreModule", "assemble"]

_FUNCTION_SECTION, _GLOBAL_SECTION, _EXPORT_SECTION, _ELEMENT_SECTION, _CODE_SECTION = 3, 6, 7, 9, 10
_SECTIONS_WITH_ADDITIONS: Final = (_FUNCTION_SECTION, _GLOBAL_SECTION, _EXPORT_SECTION)


class CoreModule:
    """The largest core module of a component.

    Attributes:
        interface: The module's types and exports.
        exported: The index of each export, by name.
        first: The index of the first function that has a body.
        bodies: The bodies of the functions, each with its local variables.
    """

    def __init__(self, component: bytes) -> None:
        self._component = component
        self._place = max(
            filter(None, IndexSpaces(component).modules), key=lambda each: each.end - each.start
        )
        self._module = component[self._place.start : self._place.end]
        self._info = read_module(self._module)
        self._added: dict[int, list[bytes]] = {number: [] for number in _SECTIONS_WITH_ADDITIONS}
        self._table_replacements: dict[int, int] = {}
        self.interface = SharedLibrary.read("interpreter", self._module, interface=True)
        self.exported = {name: index for name, (_, index) in self.interface.exports.items()}
        self.first = len(self._info.imported_functions)
        self.bodies = _read_function_bodies(self._module)

    def function_indices(self) -> dict[str, int]:
        """Return the indices of all functions by name, including those that are not exported."""
        part = InputModule(self._module, lambda _module, _name: ExportReference(-1, 0))
        part.read()
        return {name.decode(): index for index, name in part.names.items()} | self.exported

    def type_of(self, function: int) -> int:
        """Return the index of a function's type."""
        return self.interface.functions[function - self.first]

    def add_function(self, kind: int, body: bytes) -> int:
        """Append a function of the type with the index `kind`, and return the function's index."""
        self._added[_FUNCTION_SECTION].append(leb(kind))
        self.bodies.append(body)
        return self.first + len(self.bodies) - 1

    def add_global(self, definition: bytes) -> int:
        """Append an encoded global, and return its index."""
        self._added[_GLOBAL_SECTION].append(definition)
        return self._info.globals + len(self._added[_GLOBAL_SECTION]) - 1

    def add_export(self, entry: bytes) -> None:
        """Append an encoded export."""
        self._added[_EXPORT_SECTION].append(entry)

    def wrap_function(self, function: int, text: str, indices: dict[str, int]) -> None:
        """Replace a function with a wrapper, whose body is given as WAT text.

        The text's fields in braces are keys of `indices`, or `original` for the replaced function.
        """
        original = self.add_function(self.type_of(function), self.bodies[function - self.first])
        self.bodies[function - self.first] = assemble(text.format_map(indices | {"original": original}))

    def replace_in_table(self, function: int, replacement: int) -> None:
        """Make the pointers to a function refer to another function. Direct calls are not affected."""
        self._table_replacements[function] = replacement

    def encode_component(self) -> bytes:
        """Return the component with the edited module."""
        module = self._module
        pieces: list[Buffer] = [module[:8]]
        for each in self._info.sections:
            if each.id == _CODE_SECTION:
                pieces += section(each.id, _encode_vector([leb(len(body)) + body for body in self.bodies]))
            elif each.id == _ELEMENT_SECTION and self._table_replacements:
                cursor = Cursor(module, each.content, each.end)
                segments = [self._edit_element_segment(cursor) for _ in range(cursor.read_unsigned())]
                pieces += section(each.id, _encode_vector(segments))
            elif each.id in self._added:
                cursor, more = Cursor(module, each.content, each.end), self._added[each.id]
                count = leb(cursor.read_unsigned() + len(more))
                pieces += section(each.id, b"".join([count, module[cursor.pos : each.end], *more]))
            else:
                pieces.append(module[each.start : each.end])
        before, after = self._component[: self._place.begin], self._component[self._place.end :]
        return b"".join([before, *section(CORE_MODULE, b"".join(pieces)), after])

    def _edit_element_segment(self, cursor: Cursor) -> bytes:
        start = cursor.pos
        if kind := cursor.read_unsigned():
            raise BrokenError(f"componentize-py has built a Python with an element segment of kind {kind}")
        skip_expression(cursor)
        header = self._module[start : cursor.pos]
        functions = [cursor.read_unsigned() for _ in range(cursor.read_unsigned())]
        return header + _encode_vector([leb(self._table_replacements.get(each, each)) for each in functions])


def assemble(function: str) -> bytes:
    """Convert a function from the text format to a body. Its indices are not validated."""
    return _read_function_bodies(wat_to_wasm(f"(module (func {function}))".encode()))[0]


def _encode_vector(entries: Sequence[bytes]) -> bytes:
    return leb(len(entries)) + b"".join(entries)


def _read_function_bodies(module: bytes) -> list[bytes]:
    code = next(each for each in read_module(module).sections if each.id == _CODE_SECTION)
    cursor = Cursor(module, code.content, code.end)
    return [module[cursor.skip(cursor.read_unsigned()) : cursor.pos] for _ in range(cursor.read_unsigned())]
