"""Reads the imports, exports and memories of a component from its bytes, without an engine.

Invariants:

1. As for core modules (`module.py`), any input gives a `ComponentInfo` or one of the errors of `read_module`,
   in bounded time and memory. This does not validate the component.
2. Only the names of the component's own imports and exports are read; their types are skipped.
3. The memories and tables of each core module are counted once. The number of its instantiations is limited
   at run time (`ComponentInfo.modules`).

Source: the component model's binary format (github.com/WebAssembly/component-model, `design/mvp/Binary.md`).
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Final

from wetware.wasm.loading.binary import Buffer, Cursor, MalformedModuleError, byte_view
from wetware.wasm.loading.module import ModuleKind, ModuleTooLargeError, kind_of, read_module
from wetware.wasm.loading.types import MemoryType, TableType

__all__ = ["MAX_NAME_BYTES", "ComponentInfo", "read_component", "read_description", "read_name"]

MAX_MODULES: Final = 1_000
MAX_DEPTH: Final = 16
MAX_NAMES: Final = 10_000
MAX_NAME_BYTES: Final = 10_000

_CORE_MODULE, _COMPONENT, _IMPORTS, _EXPORTS = 1, 4, 10, 11
_CORE_INSTANCE_SECTION: Final = 2
_LAST_SECTION: Final = 12

_SORT_NAMES: Final = ("core", "function", "value", "type", "component", "instance")


@dataclass(slots=True)
class ComponentInfo:
    """The declarations of a component.

    Attributes:
        imports: The kind ("function", "instance", "type" …) of each import, by name.
        exports: The kind of each export, by name.
        memories, tables: All memories and tables that the core modules define.
        instances: The maximum number of core instances that the component creates, including export bundles.
        modules: The number of core modules.
    """

    imports: dict[str, str] = field(default_factory=dict)
    exports: dict[str, str] = field(default_factory=dict)
    memories: list[MemoryType] = field(default_factory=list)
    tables: list[TableType] = field(default_factory=list)
    instances: int = 0
    modules: int = 0


def read_component(source: bytes) -> ComponentInfo:
    """Read what a component declares. Raises the errors of `read_module`."""
    info = ComponentInfo()
    data = byte_view(source)
    _read_sections(data, Cursor(data, 8, len(data)), info, depth=0)
    return info


def _read_sections(data: Buffer, cursor: Cursor, info: ComponentInfo, depth: int) -> None:
    if depth > MAX_DEPTH:
        raise _too_many_error("levels of nested components", depth, MAX_DEPTH)
    while cursor.pos < cursor.end:
        number, size = cursor.read_byte(), cursor.read_unsigned()
        start = cursor.skip(size)
        if number > _LAST_SECTION:
            raise cursor.malformed_error(f"has a section with the unknown id {number}")
        section = Cursor(data, start, cursor.pos, "a section of the component")
        if number == _CORE_MODULE:
            _read_core_module(data, start, cursor.pos, info)
        elif number == _COMPONENT:
            if cursor.pos - start < 8:
                raise section.truncated_error()
            _read_sections(data, Cursor(data, start + 8, cursor.pos, "a nested component"), info, depth + 1)
        elif number == _CORE_INSTANCE_SECTION:
            info.instances += section.read_unsigned()
        elif number == _IMPORTS and not depth:
            _read_imports(section, info)
        elif number == _EXPORTS and not depth:
            _read_exports(section, info)


def _read_core_module(data: Buffer, start: int, end: int, info: ComponentInfo) -> None:
    info.modules += 1
    if info.modules > MAX_MODULES:
        raise _too_many_error("core modules", info.modules, MAX_MODULES)
    inside = memoryview(data)[start:end]
    if kind_of(inside) is not ModuleKind.CORE:
        raise MalformedModuleError("a core module of the component is invalid; build the program again")
    module = read_module(inside)
    imported = [item.kind for item in module.imports]
    info.memories += module.memories[imported.count("memory") :]
    info.tables += module.tables[imported.count("table") :]


def _too_many_error(what: str, used: int, allowed: int) -> ModuleTooLargeError:
    return ModuleTooLargeError(
        f"the component has {used} {what}, but the limit is {allowed}; use a smaller program",
        limit="component",
        used=used,
        allowed=allowed,
    )


def read_name(cursor: Cursor) -> str:
    """Read the name of an import or export."""
    form = cursor.read_byte()
    if form > 2:
        raise cursor.malformed_error(f"has a name with the unknown encoding {form}")
    name = cursor.read_utf8_name(MAX_NAME_BYTES)
    if form == 2:  # attributes, such as the suffix of a version
        for _ in range(cursor.read_unsigned()):
            cursor.read_byte()
            cursor.read_utf8_name(MAX_NAME_BYTES)
    return name


def read_description(cursor: Cursor) -> str:
    """Read the description of an import or export, and return the name of its kind ("sort")."""
    sort = cursor.read_byte()
    if sort >= len(_SORT_NAMES):
        raise cursor.malformed_error(f"declares an item of the unknown sort {sort}")
    if sort == 0:
        cursor.read_byte()
        cursor.read_unsigned()
    elif sort == 3:
        if cursor.read_byte() == 0:
            cursor.read_unsigned()
    elif sort == 2:
        if cursor.read_byte() == 0:
            cursor.read_unsigned()
        else:
            cursor.read_signed()
    else:
        cursor.read_unsigned()
    return _SORT_NAMES[sort]


def _read_imports(cursor: Cursor, info: ComponentInfo) -> None:
    for _ in range(cursor.read_unsigned()):
        name = read_name(cursor)
        info.imports[name] = read_description(cursor)
        if len(info.imports) > MAX_NAMES:
            raise _too_many_error("imports", len(info.imports), MAX_NAMES)


def _read_exports(cursor: Cursor, info: ComponentInfo) -> None:
    for _ in range(cursor.read_unsigned()):
        name = read_name(cursor)
        sort = cursor.read_byte()
        if sort >= len(_SORT_NAMES):
            raise cursor.malformed_error(f"exports an item of the unknown sort {sort}")
        if sort == 0:
            cursor.read_byte()
        cursor.read_unsigned()
        info.exports[name] = _SORT_NAMES[sort]
        if cursor.read_byte():
            read_description(cursor)
        if len(info.exports) > MAX_NAMES:
            raise _too_many_error("exports", len(info.exports), MAX_NAMES)
