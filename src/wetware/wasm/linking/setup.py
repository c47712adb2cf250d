"""Builds the two WebAssembly modules that set up linked libraries.

One provides the libraries' addresses, and the other registers the libraries with `dlopen`.

A library is initialized when the first of its modules is opened: its relocations are applied, and its
constructors run. The flag that records this is in linear memory, so that snapshots include it.

Source: `crates/wit-component/dl` of bytecodealliance/wasm-tools, whose `dlopen` the interpreter uses.
"""

from __future__ import annotations

import struct
from typing import TYPE_CHECKING, Final

from wetware.wasm.engine import wat_to_wasm
from wetware.wasm.linking.layout import ADDRESSES_MODULE, INTERPRETER
from wetware.wasm.linking.relocations import RELOCATION_EXPORT
from wetware.wasm.linking.shared_library import FUNCTION, VALUE_TYPES, split_function_type
from wetware.wasm.linking.start_function import START_EXPORT

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from wetware.wasm.linking.layout import Layout
    from wetware.wasm.linking.shared_library import SharedLibrary

__all__ = ["build_address_exports_module", "initializer_module"]

_MODULE_INIT_PREFIXES: Final = ("PyInit_", "PyModExport_")
"""The name prefixes of the functions through which Python imports a native module."""
_CONSTRUCTOR_EXPORTS: Final = ("_initialize", "__wasm_call_ctors")
_TABLE_IMPORT_WAT: Final = f'(import "{INTERPRETER}" "__indirect_function_table" (table 0 funcref))'


def _wat_string(name: str) -> str:
    return '"' + "".join(f"\\{byte:02x}" for byte in name.encode()) + '"'


def build_address_exports_module(layout: Layout, more: int) -> bytes:
    """Return a module that grows the table by `more` slots, and exports library addresses as globals.

    The module also exports the functions that libraries import from themselves, and calls them through the
    table. It defines the exception tags, and stubs for undefined weak functions and refused functions. A
    stub's name appears in the backtrace, where `wasm/traps.py` finds it.
    """
    exports = [f"(global (export {_wat_string(n)}) i32 (i32.const {v}))" for n, v in layout.places.items()]
    exports += (f"(tag (export {_wat_string(n)}) {_signature_wat(kind)})" for n, kind in layout.tags.items())
    exports += (
        f"(func (@name {_wat_string(f'ww:absent:{symbol}')}) (export {_wat_string(n)}) "
        f"{_signature_wat(kind)} unreachable)"
        for n, (symbol, kind) in layout.absent.items()
    )
    grow = f"(func $grow (drop (table.grow 0 (ref.null func) (i32.const {more})))) (start $grow)"
    calls = []
    for key, (library, name) in layout.indirect.items():
        kind = library.type_of(library.exports[name][1])
        given = " ".join(f"(local.get {index})" for index in range(len(split_function_type(kind)[0])))
        signature, place = _signature_wat(kind), layout.functions[library.name, name]
        call = f"(call_indirect {signature} {given} (i32.const {place}))"
        calls.append(f"(func (export {_wat_string(key)}) {signature} {call})")
    return wat_to_wasm(f"(module {_TABLE_IMPORT_WAT} {' '.join([*exports, *calls])} {grow})".encode())


def _signature_wat(kind: bytes) -> str:
    parameters, results = split_function_type(kind)
    words = (
        f"({what} {' '.join(VALUE_TYPES[each] for each in types)})"
        for what, types in (("param", parameters), ("result", results))
        if types
    )
    return " ".join(words)


class _InitializerModuleBuilder:
    """Builds the WAT text of the module that initializes libraries when they are opened."""

    def __init__(self, layout: Layout) -> None:
        self.layout = layout
        self.flags = layout.memory
        self.first = layout.table
        self.imports: list[str] = []
        self.functions: list[str] = []
        self.opened: list[str] = []

    def _add_import(self, module: str, name: str, label: str, signature: str = "") -> str:
        self.imports.append(f"(import {_wat_string(module)} {_wat_string(name)} (func ${label} {signature}))")
        return f"(call ${label})"

    def add_library(self, number: int, library: SharedLibrary) -> list[tuple[str, int]]:
        """Add a library. Return the name and table slot of the init function of each Python module in it."""
        names = [each.name for each in self.layout.libraries]
        flag = f"(i32.const {self.flags + number})"
        steps = [f"(call $ready{names.index(each)})" for each in sorted(self.layout.dependencies(library))]
        steps += [
            self._add_import(library.name, name, f"{name}{number}")
            for name in (RELOCATION_EXPORT, *_CONSTRUCTOR_EXPORTS)
            if library.exports.get(name, (-1, 0))[0] == FUNCTION
        ]
        once = f"(i32.store8 {flag} (i32.const 1)) {' '.join(steps)}"
        self.functions.append(f"(func $ready{number} (if (i32.eqz (i32.load8_u {flag})) (then {once})))")
        found = []
        for name, (kind, _) in sorted(library.exports.items()):
            if kind == FUNCTION and name.startswith(_MODULE_INIT_PREFIXES):
                label = f"open{len(self.opened)}"
                call = self._add_import(library.name, name, f"of_{label}", "(result i32)")
                self.functions.append(f"(func ${label} (result i32) (call $ready{number}) {call})")
                found.append((name, self.first + len(self.opened)))
                self.opened.append(f"${label}")
        return found

    def _function_type(self, module: str, name: str) -> bytes:
        if module == ADDRESSES_MODULE:
            return self.layout.absent[name][1]
        source = self.layout.interpreter.module
        if module != INTERPRETER:
            source = next(each for each in self.layout.libraries if each.name == module)
        return source.type_of(source.exports[name][1])

    def to_wat(self, libraries: int) -> str:
        """Return the module's text. `libraries` is the address of the list that `dlopen` reads."""
        begins = [
            self._add_import(library.name, START_EXPORT, f"begin{number}")
            for number, library in enumerate(self.layout.libraries)
            if START_EXPORT in library.exports
        ]
        elements = [f"(elem (i32.const {self.first}) func {' '.join(self.opened)})"] if self.opened else []
        for number, ((module, name), place) in enumerate(self.layout.functions.items()):
            signature = _signature_wat(self._function_type(module, name))
            self._add_import(module, name, f"pointed{number}", signature)
            elements.append(f"(elem (i32.const {place}) func $pointed{number})")
        set_ = self._add_import(INTERPRETER, "__wasm_set_libraries", "set", "(param i32)")
        start = f"(func $start {' '.join(begins)} {set_[:-1]} (i32.const {libraries}))) (start $start)"
        memory = f'(import "{INTERPRETER}" "memory" (memory 0))'
        fields = [memory, _TABLE_IMPORT_WAT, *self.imports, *self.functions, start, *elements]
        return f"(module {' '.join(fields)})"


def initializer_module(layout: Layout, aliases: Mapping[str, str]) -> tuple[bytes, bytes, int]:
    """Build the module that initializes libraries when they are opened, by their names or their `aliases`.

    Returns the module, the data to place after the libraries' data, and the new table size.
    """
    opening = _InitializerModuleBuilder(layout)
    start = layout.memory
    content = bytearray(-(-len(layout.libraries) // 4) * 4)  # the flags

    def put(data: bytes) -> int:
        place = start + len(content)
        content.extend(data + bytes(-len(data) % 4))
        return place

    def named(names: Iterable[tuple[bytes, bytes]]) -> bytes:
        """Encode a table of (name, data) entries, sorted by name. Each entry starts with its name."""
        return b"".join(struct.pack("<2I", len(name), put(name)) + rest for name, rest in sorted(names))

    libraries: list[tuple[bytes, bytes]] = []
    for number, library in enumerate(layout.libraries):
        symbols = [
            (name.encode(), struct.pack("<I", place)) for name, place in opening.add_library(number, library)
        ]
        entry = struct.pack("<2I", len(symbols), put(named(symbols)))
        libraries += (
            (name.encode(), entry) for name in {library.name, aliases.get(library.name, library.name)}
        )
    all_ = put(struct.pack("<2I", len(libraries), put(named(libraries))))
    return wat_to_wasm(opening.to_wat(all_).encode()), bytes(content), opening.first + len(opening.opened)
