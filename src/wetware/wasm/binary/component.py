"""Reads the imports, exports and memories of a component from its bytes, without an engine.

Invariants:

1. As for core modules (`module.py`), any input gives a `ComponentInfo` or one of the errors of `read_module`,
   in bounded time and memory. This does not validate the component.
2. Only the names of the component's own imports and exports are read; their types are skipped.
3. The memories and tables of each core module are counted once, and the store refuses any more of them. The
   rest of an instance is counted for each instantiation (`instantiations.py`).

Source: the component model's binary format (github.com/WebAssembly/component-model, `design/mvp/Binary.md`).
"""

from __future__ import annotations

from typing import Final

from wetware.base.records import field, record
from wetware.wasm.binary.cursor import Buffer, Cursor, MalformedModuleError, byte_view
from wetware.wasm.binary.instantiations import (
    COMPONENT_SORT,
    MODULE_SORT,
    Cost,
    Instantiations,
    instance_bytes,
    read_sort,
)
from wetware.wasm.binary.module import ModuleKind, ModuleTooLargeError, kind_of, read_module
from wetware.wasm.binary.types import MemoryType, TableType

__all__ = ["MAX_NAME_BYTES", "ComponentInfo", "read_component", "read_description", "read_name"]

MAX_MODULES: Final = 1_000
MAX_DEPTH: Final = 16
MAX_NAMES: Final = 10_000
MAX_NAME_BYTES: Final = 10_000

_CORE_MODULE, _COMPONENT, _IMPORTS, _EXPORTS = 1, 4, 10, 11
_CORE_INSTANCES, _INSTANCES, _ALIASES, _TYPES, _CANONICAL_FUNCTIONS = 2, 5, 6, 7, 8
_OUTER_ALIAS: Final = 2
_DEFINITION_BYTES: Final = 128
"""The engine's memory for a nested instance, a resource type, or a lifted or lowered function."""
_LAST_SECTION: Final = 12

_SORT_NAMES: Final = ("core", "function", "value", "type", "component", "instance")


@record(slots=True)
class ComponentInfo:
    """The declarations of a component.

    Attributes:
        imports: The kind ("function", "instance", "type" …) of each import, by name.
        exports: The kind of each export, by name.
        memories, tables: All memories and tables that the core modules define.
        instance_bytes: The engine's memory for all instances, apart from their memories and tables.
        modules: The number of core modules.
    """

    imports: dict[str, str] = field(default_factory=dict)
    exports: dict[str, str] = field(default_factory=dict)
    memories: list[MemoryType] = field(default_factory=list)
    tables: list[TableType] = field(default_factory=list)
    instance_bytes: int = 0
    modules: int = 0


def read_component(source: bytes) -> ComponentInfo:
    """Read what a component declares. Raises the errors of `read_module`."""
    info = ComponentInfo()
    data = byte_view(source)
    top, sizes = Instantiations(), [0]
    _read_sections(data, Cursor(data, 8, len(data)), info, top, sizes)
    info.instance_bytes = top.total.size + top.total.unknown * max(sizes)
    return info


def _read_sections(
    data: Buffer, cursor: Cursor, info: ComponentInfo, scope: Instantiations, sizes: list[int]
) -> None:
    """Read a component's sections. `sizes` collects the instance size of every core module."""
    depth = len(scope.scopes) - 1
    if depth > MAX_DEPTH:
        raise _too_many_error("levels of nested components", depth, MAX_DEPTH)
    while cursor.pos < cursor.end:
        number, size = cursor.read_byte(), cursor.read_unsigned()
        start = cursor.skip(size)
        if number > _LAST_SECTION:
            raise cursor.malformed_error(f"has a section with the unknown id {number}")
        section = Cursor(data, start, cursor.pos, "a section of the component")
        if number == _CORE_MODULE:
            sizes.append(_read_core_module(data, start, cursor.pos, info))
            scope.define(MODULE_SORT, Cost(sizes[-1]))
        elif number == _COMPONENT:
            if cursor.pos - start < 8:
                raise section.truncated_error()
            inner = Instantiations(scope)
            _read_sections(
                data, Cursor(data, start + 8, cursor.pos, "a nested component"), info, inner, sizes
            )
            scope.define(COMPONENT_SORT, inner.total)
        elif number in (_CORE_INSTANCES, _INSTANCES):
            _read_instances(section, scope, core=number == _CORE_INSTANCES)
        elif number == _ALIASES:
            _read_aliases(section, scope)
        elif number in (_TYPES, _CANONICAL_FUNCTIONS):
            scope.add(Cost(section.read_unsigned() * _DEFINITION_BYTES))
        elif number == _IMPORTS:
            _read_imports(section, ComponentInfo() if depth else info, scope)
        elif number == _EXPORTS:
            _read_exports(section, ComponentInfo() if depth else info, scope)


def _read_instances(cursor: Cursor, scope: Instantiations, *, core: bool) -> None:
    for _ in range(cursor.read_unsigned()):
        is_bundle = cursor.read_byte()
        if not is_bundle:
            scope.add(scope.cost_of(MODULE_SORT if core else COMPONENT_SORT, cursor.read_unsigned()))
            scope.add(Cost(_DEFINITION_BYTES))
        for _ in range(cursor.read_unsigned()):  # its arguments or exports
            if is_bundle and not core:
                read_name(cursor)
            else:
                cursor.skip(cursor.read_unsigned())
            if not cursor.read_byte() and not core:
                cursor.read_byte()
            cursor.read_unsigned()


def _read_aliases(cursor: Cursor, scope: Instantiations) -> None:
    for _ in range(cursor.read_unsigned()):
        sort, target, source = read_sort(cursor), cursor.read_byte(), cursor.read_unsigned()
        if target == _OUTER_ALIAS:
            scope.define(sort, scope.cost_of(sort, cursor.read_unsigned(), source))
        else:
            cursor.skip(cursor.read_unsigned())
            scope.define(sort)


def _read_core_module(data: Buffer, start: int, end: int, info: ComponentInfo) -> int:
    """Add a module's memories and tables to `info`, and return the size of one instance."""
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
    return instance_bytes(module)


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


def _read_imports(cursor: Cursor, info: ComponentInfo, scope: Instantiations) -> None:
    for _ in range(cursor.read_unsigned()):
        name = read_name(cursor)
        info.imports[name] = kind = read_description(cursor)
        scope.define(_SORT_NAMES.index(kind) or MODULE_SORT)
        if len(info.imports) > MAX_NAMES:
            raise _too_many_error("imports", len(info.imports), MAX_NAMES)


def _read_exports(cursor: Cursor, info: ComponentInfo, scope: Instantiations) -> None:
    for _ in range(cursor.read_unsigned()):
        name = read_name(cursor)
        sort = cursor.read_byte()
        if sort >= len(_SORT_NAMES):
            raise cursor.malformed_error(f"exports an item of the unknown sort {sort}")
        exact = sort or 0x100 + cursor.read_byte()
        scope.define(exact, scope.cost_of(exact, cursor.read_unsigned()))  # an export has an index of its own
        info.exports[name] = _SORT_NAMES[sort]
        if cursor.read_byte():
            read_description(cursor)
        if len(info.exports) > MAX_NAMES:
            raise _too_many_error("exports", len(info.exports), MAX_NAMES)
