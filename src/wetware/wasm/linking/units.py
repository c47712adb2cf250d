"""Splits an interpreter into compilation units: its libraries, its large core modules, and the rest.

    (import "module1" (core module $module1 …))     ;; replaces the embedded module

So a package's modules are compiled once, whichever other packages they are combined with.

Source: the component model's binary format (github.com/WebAssembly/component-model, `design/mvp/Binary.md`).
"""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass
from functools import cache, partial
from typing import TYPE_CHECKING, Final

from wetware.wasm.binary.cursor import Buffer, MalformedModuleError, byte_view, leb, name_bytes
from wetware.wasm.binary.index_spaces import IMPORT, Alias, IndexSpaces, UnknownDefinitionError, section
from wetware.wasm.binary.module import read_module
from wetware.wasm.linking.layout import ADDRESSES_MODULE
from wetware.wasm.linking.shared_library import (
    FUNCTION,
    GLOBAL,
    MEMORY,
    TABLE,
    TAG,
    SharedLibrary,
    UnlinkableError,
    read_index,
)

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from wetware.wasm.binary.module import ModuleInfo

__all__ = ["CompilationUnits", "split_into_compilation_units"]

_MIN_UNIT_BYTES: Final = 32 * 1024
"""The minimum code size for a module other than a library to be compiled as a separate unit."""
_CORE_TYPE_SECTION: Final = 3
_MODULE_SORT: Final = 0x11


@dataclass(frozen=True, slots=True)
class CompilationUnits:
    """The separately compiled units of an interpreter.

    Attributes:
        component: The component, which imports the libraries and the larger core modules.
        modules: Those core modules, by import name.
    """

    component: bytes
    modules: Mapping[str, bytes]


def split_into_compilation_units(component: Buffer) -> CompilationUnits:
    """Split a component into compilation units.

    Raises:
        UnlinkableError: A module imports something that its provider does not export.
        LocalError: The component is malformed, or has definitions that no interpreter has.
    """
    try:
        return _split(byte_view(component))
    except UnknownDefinitionError, LookupError:
        raise MalformedModuleError(
            "the interpreter has an unsupported definition, or refers to one that does not exist; "
            "build it again"
        ) from None


def _split(data: Buffer) -> CompilationUnits:
    spaces = IndexSpaces(data)
    if any(place.number == _CORE_TYPE_SECTION for place in spaces.sections):
        raise UnknownDefinitionError  # the types of the units would shift the indices of these
    contents = [b"" if each is None else bytes(data[each.start : each.end]) for each in spaces.modules]
    declared = [SharedLibrary.read("a module", each, interface=True) for each in contents]
    used = _used_exports(spaces, declared)
    modules: dict[str, bytes] = {}
    replaced: dict[int, list[Buffer]] = {}
    for index, place in enumerate(spaces.modules):
        if place is not None and _is_compiled_separately(declared[index]):
            name = f"module{index}"
            kind = _encode_module_type(declared[index], contents[index], sorted(used[index]))
            described = b"\1\0" + name_bytes(name) + b"\0" + bytes([_MODULE_SORT]) + leb(len(modules))
            replaced[place.begin] = [*section(_CORE_TYPE_SECTION, b"\1" + kind), *section(IMPORT, described)]
            modules[name] = contents[index]
    pieces = [data[:8]]
    for place in spaces.sections:
        pieces += replaced.get(place.begin, [data[place.begin : place.end]])
    return CompilationUnits(b"".join(pieces), modules)


def _is_compiled_separately(module: SharedLibrary) -> bool:
    if (
        module.start is not None
    ):  # compiled alone, it would be deferred (`compiling/rewrites/preparation.py`) for ever
        return False
    # Even a small library is a unit: otherwise each set of packages would compile it again.
    is_library = any(each.module == ADDRESSES_MODULE for each in module.imports)
    return is_library or module.code_bytes >= _MIN_UNIT_BYTES


def _used_exports(spaces: IndexSpaces, declared: list[SharedLibrary]) -> dict[int, set[str]]:
    """Return, for each core module, those exports that are used by the component or by another module."""
    used: dict[int, set[str]] = defaultdict(set)

    wanted: list[dict[str, set[str]]] = [defaultdict(set) for _ in declared]
    for names, module in zip(wanted, declared, strict=True):
        for each in module.imports:
            names[each.module].add(each.name)

    def note(instance: int, names: set[str]) -> None:
        module = spaces.core_instances[instance].module
        if module is None:
            return
        if missing := [name for name in names if name not in declared[module].exports]:
            raise UnlinkableError(
                f"a module needs {min(missing)[:200]!r}, which the sandbox does not have: "
                "look for another version of the package, or for one in pure Python"
            )
        used[module] |= names

    arguments = {
        (instance.module, name, instance.items[name][1])
        for instance in spaces.core_instances
        if instance.module is not None
        for name in wanted[instance.module]
    }
    for index, name, provider in sorted(arguments):
        note(provider, wanted[index][name])
    for found in (*spaces.core_functions, *spaces.core_tables, *spaces.core_memories):
        if isinstance(found, Alias):
            note(found.instance, {found.name})
    return used


def _memory_or_table_type(info: ModuleInfo, sort: int) -> bytes:
    """Return the type of a core module's exported memory or table. Libraries export neither."""
    if sort == MEMORY:
        return bytes((MEMORY, 0)) + leb(max((each.minimum for each in info.memories), default=0))
    return bytes((TABLE, 0x70, 0)) + leb(max((each.minimum for each in info.tables), default=0))


def _encode_module_type(module: SharedLibrary, content: bytes, exports: Iterable[str]) -> bytes:
    """Return the type of a core module, with all its imports and the given exports."""
    types: dict[bytes, int] = {}
    declared: list[bytes] = []
    globals_ = [*(each.description for each in module.imports_of_kind(GLOBAL)), *module.globals]

    functions = [
        *(read_index(each.description) for each in module.imports_of_kind(FUNCTION)),
        *module.functions,
    ]
    tags = module.tag_types()
    info = cache(partial(read_module, content))  # it is slow, and few modules need it

    def function(kind: bytes) -> bytes:
        if kind not in types:
            types[kind] = len(types)
            declared.append(b"\1" + kind)
        return b"\0" + leb(types[kind])

    for each in module.imports:
        kind = bytes([each.kind]) + each.description
        if each.kind == FUNCTION:
            kind = function(module.types[read_index(each.description)])
        elif each.kind == TAG:
            kind = bytes([TAG]) + function(module.types[read_index(each.description[1:])])
        declared.append(b"\0" + name_bytes(each.module) + name_bytes(each.name) + kind)
    for name in exports:
        sort, index = module.exports[name]
        if sort == FUNCTION:
            kind = function(module.types[functions[index]])
        elif sort == TAG:
            kind = bytes([TAG]) + function(tags[index])
        elif sort == GLOBAL:
            kind = bytes([GLOBAL]) + globals_[index][:2]
        else:
            kind = _memory_or_table_type(info(), sort)
        declared.append(b"\3" + name_bytes(name) + kind)
    return b"\x50" + leb(len(declared)) + b"".join(declared)
