"""Merges a component's linked core modules into a single module, using `binary/merging.py`.

A component linked from shared libraries has one instance per library, and one instance that holds only the
shared memory, table and addresses. wit-component adds two modules, which are not merged. The first has a
function table (`_SHIM_TABLE_NAME`), through which the libraries call host functions that need their memory.
The second fills that table at the end of instantiation.

Invariants:
1. The component behaves as before, with the same imports and exports.
2. Component-level definitions keep their indices. Core definitions are rewritten, and placed before the first
   lifted function.
3. A component with an unknown definition is returned unchanged.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.errors import WetwareError
from wetware.wasm.binary.cursor import Buffer, Cursor, byte_view, leb, name_bytes
from wetware.wasm.binary.index_spaces import (
    ALIAS,
    CANON,
    CORE_FUNCTION,
    CORE_INSTANCE,
    CORE_MODULE,
    IndexSpaces,
    LoweredFunction,
    UnknownDefinitionError,
    section,
)
from wetware.wasm.binary.merging import ExportReference, InputModule, LinkAddresses, UnmergeableError, merge
from wetware.wasm.python.patches import libc_corrections
from wetware.wasm.python.patches.duplicates import add_dup_support_module
from wetware.wasm.python.patches.libc_calls import add_libc_calls_module
from wetware.wasm.python.patches.pthreads import GilLayout, add_pthreads_module
from wetware.wasm.runtime.engine import wat_to_wasm

if TYPE_CHECKING:
    from wetware.wasm.binary.index_spaces import Alias, Section

__all__ = ["merge_core_modules"]

_SHIM_TABLE_NAME: Final = "$imports"
_GOT_FUNCTION_MODULE: Final = "GOT.func"
"""The module name under which libraries import the table slots of functions."""
_CORE_GLOBAL_SORT: Final = 0x03
_CORE_INSTANCE_SORT: Final = 0x12
_CANON_LIFT_KIND: Final = 0
_FIRST_INDEXED_OPTION: Final = 3
_BUNDLE, _MERGED_INSTANCE = -2, -1
"""The keys of the two new instances in `_ComponentMerger.instances`, whose other keys are old indices."""


class _CanonicalDefinition(NamedTuple):
    """A canonical definition: a lifted or lowered function, or a resource operation."""

    section: int
    raw: bytes
    types: int
    """The number of types that precede this definition."""


class _Definitions(IndexSpaces):
    """A component's index spaces, with the bytes of the definitions that must be rewritten."""

    def __init__(self, data: Buffer) -> None:
        self.core_globals: list[Alias | None] = []
        self.lowered: dict[int, _CanonicalDefinition] = {}  # by core function
        self.lifted: list[_CanonicalDefinition] = []
        self.aliases: dict[int, list[bytes]] = {}  # of the component itself, by section
        super().__init__(data)

    def _read_canonical_definition(self, cursor: Cursor) -> None:
        start, before = cursor.pos, len(self.core_functions)
        super()._read_canonical_definition(cursor)
        found = _CanonicalDefinition(len(self.sections) - 1, bytes(self.data[start : cursor.pos]), self.types)
        if len(self.core_functions) > before:
            self.lowered[before] = found
        else:
            self.lifted.append(found)

    def _read_alias(self, cursor: Cursor) -> None:
        start = cursor.pos
        super()._read_alias(cursor)
        if self.data[start]:  # 0 is the sort of core definitions
            self.aliases.setdefault(len(self.sections) - 1, []).append(bytes(self.data[start : cursor.pos]))

    def _define(self, sort: int, core: int | None, alias: Alias | None) -> None:
        if core == _CORE_GLOBAL_SORT:
            self.core_globals.append(alias)
        super()._define(sort, core, alias)

    def origin_of_core_definition(self, sort: int, index: int) -> Alias | LoweredFunction | None:
        """Return where a core definition comes from: an instance's export, a lowered function, or None."""
        if sort == CORE_FUNCTION:
            return self.core_functions[index]
        return (self.core_tables, self.core_memories, self.core_globals)[sort - 1][index]


def merge_core_modules(
    source: bytes, shared: LinkAddresses | None = None, gil: GilLayout | None = None
) -> bytes:
    """Merge a component's linked core modules into one module.

    The component is returned unchanged if merging is not possible. The addresses that are needed to link
    further modules later are stored in `shared`. If `gil` is given, threads, `dup` and faster host calls are
    added to the Python interpreter.
    """
    try:
        return _ComponentMerger(byte_view(source), shared, gil).run()
    except UnmergeableError, UnknownDefinitionError, WetwareError, LookupError, ValueError:
        return source


class _ComponentMerger:
    def __init__(self, data: Buffer, shared: LinkAddresses | None, gil: GilLayout | None) -> None:
        self.gil = gil
        self.data = data
        self.shared = shared
        self.all = _Definitions(data)
        self.out: list[Buffer] = []
        self.merged: dict[int, int] = {}  # parts, by instance
        self.exports: dict[str, ExportReference] = {}
        self.merged_instance = -1  # the instance of the new module
        self.functions: dict[int, int] = {}  # new indices, by old ones
        self.others: dict[tuple[int, int], int] = {}  # the same for tables and memories
        self.instances: dict[int, int] = {}
        self.modules = 0

    def run(self) -> bytes:
        all_ = self.all
        shims = [
            n for n, each in enumerate(all_.core_instances) if each.module is not None and self._is_shim(n)
        ]
        kept = {*shims, *(n for n, each in enumerate(all_.core_instances) if "" in each.items)}
        linked = [
            n for n, each in enumerate(all_.core_instances) if each.module is not None and n not in kept
        ]
        if len(shims) != 1 or len(linked) < 2 or not all_.lifted:
            raise UnmergeableError("the component has no linked modules to merge")
        self.merged = {instance: part for part, instance in enumerate(linked)}
        border = all_.lifted[0].section
        self._check_definition_order(border)
        self.out = [self.data[:8]]
        for at, place in enumerate(all_.sections[:border]):
            self._copy_component_section(at, place)
        fillers = [n for n in kept if n not in shims]
        module, outside = self._merge(linked, fillers)
        self._add_merged_module(module, outside)
        for instance in sorted(fillers):
            self._new_instance_index(instance)
        lifted = {each.section for each in all_.lifted}
        for at, place in enumerate(all_.sections[border:], border):
            if at in lifted:
                raws = [
                    self._renumber_canonical_definition(each.raw)
                    for each in all_.lifted
                    if each.section == at
                ]
                self.out += section(CANON, leb(len(raws)) + b"".join(raws))
            else:
                self._copy_component_section(at, place)
        return b"".join(self.out)

    def _is_shim(self, instance: int) -> bool:
        return any(
            each is not None and each.instance == instance and each.name == _SHIM_TABLE_NAME
            for each in self.all.core_tables
        )

    def _check_definition_order(self, border: int) -> None:
        """Raise `UnmergeableError` if a core function is defined after the first lifted function."""
        for canon in self.all.lowered.values():
            if canon.section > border:
                raise UnmergeableError("a core function is defined after the first lifted function")

    def _copy_component_section(self, at: int, place: Section) -> None:
        """Copy a component-level section, omitting aliases of core definitions."""
        if place.number == ALIAS:
            if found := self.all.aliases.get(at):
                self.out += section(ALIAS, leb(len(found)) + b"".join(found))
        elif place.number not in (CORE_MODULE, CORE_INSTANCE, CANON):
            self.out.append(self.data[place.begin : place.end])

    # --- the new module
    def _merge(self, linked: list[int], fillers: list[int]) -> tuple[bytes, list[int]]:
        all_ = self.all
        sources = [self._module_bytes_of_instance(instance) for instance in linked]
        libc = next((at for at, source in enumerate(sources) if libc_corrections.is_libc(source)), -1)
        parts = []
        for instance, source in zip(linked, sources, strict=True):

            def given(module: str, name: str, instance: int = instance) -> ExportReference:
                if (
                    libc >= 0
                    and module in libc_corrections.LIBC_MODULE_NAMES
                    and name in libc_corrections.WRAPPED_FUNCTIONS
                ):
                    return ExportReference(len(linked), name)
                if libc >= 0 and name == libc_corrections.FORGET_DIRECTORIES_IMPORT:
                    return ExportReference(libc, libc_corrections.RESET_PREOPENS_FUNCTION)
                if libc >= 0 and name == libc_corrections.FORGET_INHERITED_HANDLES_IMPORT:
                    return ExportReference(len(linked), name)
                if libc >= 0 and libc_corrections.is_wrapped_import(name) and instance == linked[libc]:
                    return ExportReference(len(linked), libc_corrections.IMPORT_WRAPPER_PREFIX + name)
                found = self._resolve_import(all_.core_instances[instance].items[module][1], name)
                if self.shared is not None and module == _GOT_FUNCTION_MODULE:
                    self.shared.pointers[name] = found
                return found

            parts.append(InputModule(source, given))
        if libc >= 0:

            def corrected(module: str, name: str) -> ExportReference:
                if module == "libc":
                    return ExportReference(libc, name)
                return self._resolve_import(all_.core_instances[linked[libc]].items[module][1], name)

            text = libc_corrections.corrections_wat(sources[libc])
            parts.append(InputModule(wat_to_wasm(text.encode()), corrected))
        wanted: set[tuple[int, int]] = set()
        for canon in all_.lifted:
            self._renumber_canonical_definition(canon.raw, wanted)
        for filler in fillers:
            self._collect_dependencies(filler, wanted)
        for sort, index in sorted(wanted):
            found = all_.origin_of_core_definition(sort, index)
            if found is not None and not isinstance(found, LoweredFunction) and found.instance in self.merged:
                self.exports[f"{sort}:{index}"] = ExportReference(self.merged[found.instance], found.name)
        if self.gil is not None:
            add_libc_calls_module(parts, corrections=len(linked))
            add_dup_support_module(parts)
            add_pthreads_module(parts, self.exports, self.gil)
        return merge(parts, self.exports, self.shared)

    def _module_bytes_of_instance(self, instance: int) -> Buffer:
        """Return the bytes of an instance's module."""
        module = self.all.core_instances[instance].module
        place = None if module is None else self.all.modules[module]
        if place is None:
            raise UnmergeableError("a core module is imported instead of embedded in the component")
        return self.data[place.start : place.end]

    def _resolve_import(self, instance: int, name: str) -> ExportReference:
        """Resolve the import `name` that a module takes from `instance`."""
        if instance in self.merged:
            return ExportReference(self.merged[instance], name)
        bundle = self.all.core_instances[instance]
        if bundle.module is not None:
            raise UnmergeableError("a module imports from an instance that is not being merged")
        sort, index = bundle.items[name]
        found = self.all.origin_of_core_definition(sort, index)
        if found is not None and not isinstance(found, LoweredFunction) and found.instance in self.merged:
            return ExportReference(self.merged[found.instance], found.name)
        if sort != CORE_FUNCTION:
            raise UnmergeableError("an external import is not a function")
        return ExportReference(-1, index)

    def _collect_dependencies(self, instance: int, wanted: set[tuple[int, int]]) -> None:
        """Add the definitions that an unmerged instance depends on to `wanted`."""
        of = self.all.core_instances[instance]
        for sort, index in of.items.values():
            if of.module is not None or sort == _CORE_INSTANCE_SORT:
                self._collect_dependencies(index, wanted)
                continue
            wanted.add((sort, index))
            if sort == CORE_FUNCTION and index in self.all.lowered:
                self._renumber_canonical_definition(self.all.lowered[index].raw, wanted)

    def _add_merged_module(self, module: bytes, outside: list[int]) -> None:
        given = [
            name_bytes(str(at)) + b"\0" + leb(self._new_function_index(index))
            for at, index in enumerate(outside)
        ]
        self.out += section(CORE_MODULE, module)
        number, self.modules = self.modules, self.modules + 1
        bundle = self.instances[_BUNDLE] = len(self.instances)
        self.out += section(CORE_INSTANCE, b"\1\1" + leb(len(given)) + b"".join(given))
        self.merged_instance = self.instances[_MERGED_INSTANCE] = bundle + 1
        self.out += section(CORE_INSTANCE, b"\1\0" + leb(number) + b"\1\0\x12" + leb(bundle))

    # --- rewritten definitions, each after its dependencies
    def _new_instance_index(self, old: int) -> int:
        if old in self.merged:
            raise UnmergeableError(
                "cannot merge a core instance: the whole instance is an instantiation argument of another "
                "instance"
            )
        if old not in self.instances:
            of = self.all.core_instances[old]
            if of.module is None:
                items = [
                    name_bytes(n) + bytes([sort]) + leb(self._new_definition_index(sort, i))
                    for n, (sort, i) in of.items.items()
                ]
                content = b"\1" + leb(len(items)) + b"".join(items)
            else:
                place = self.all.modules[of.module]
                if place is None:
                    raise UnmergeableError("a core module is imported instead of embedded in the component")
                items = [
                    name_bytes(n) + b"\x12" + leb(self._new_instance_index(i))
                    for n, (_, i) in of.items.items()
                ]
                self.out.append(self.data[place.begin : place.end])
                content = b"\0" + leb(self.modules) + leb(len(items)) + b"".join(items)
                self.modules += 1
            self.instances[old] = len(self.instances)
            self.out += section(CORE_INSTANCE, b"\1" + content)
        return self.instances[old]

    def _new_definition_index(self, sort: int, index: int) -> int:
        if sort == CORE_FUNCTION:
            return self._new_function_index(index)
        if (sort, index) not in self.others:
            self._add_alias(sort, index)
            self.others[sort, index] = sum(1 for known, _ in self.others if known == sort)
        return self.others[sort, index]

    def _new_function_index(self, index: int) -> int:
        if index not in self.functions:
            if index in self.all.lowered:
                raw = self._renumber_canonical_definition(self.all.lowered[index].raw)
                self.out += section(CANON, b"\1" + raw)
            else:
                self._add_alias(CORE_FUNCTION, index)
            self.functions[index] = len(self.functions)
        return self.functions[index]

    def _add_alias(self, sort: int, index: int) -> None:
        found = self.all.origin_of_core_definition(sort, index)
        if found is None or isinstance(found, LoweredFunction):
            raise UnmergeableError("a core definition is not exported by any instance")
        if found.instance in self.merged:
            if self.merged_instance < 0:
                raise UnmergeableError("the merged module is instantiated after a use of one of its exports")
            instance, name = self.merged_instance, f"{sort}:{index}"
        else:
            instance, name = self._new_instance_index(found.instance), found.name
        self.out += section(ALIAS, b"\1\0" + bytes([sort]) + b"\1" + leb(instance) + name_bytes(name))

    def _renumber_canonical_definition(self, raw: bytes, wanted: set[tuple[int, int]] | None = None) -> bytes:
        """Return a canonical definition with its indices renumbered.

        If `wanted` is given, this only adds the definition's old indices to `wanted`.
        """

        def new(sort: int, index: int) -> bytes:
            if wanted is None:
                return leb(self._new_definition_index(sort, index))
            wanted.add((sort, index))
            return b""

        cursor = Cursor(raw, 0, len(raw))
        kind = cursor.read_byte()
        if kind > 1:
            return raw
        out = [raw[:2]]
        cursor.read_byte()
        function = cursor.read_unsigned()
        out.append(new(CORE_FUNCTION, function) if kind == _CANON_LIFT_KIND else leb(function))
        count = cursor.read_unsigned()
        out.append(leb(count))
        for _ in range(count):
            option = cursor.read_byte()
            out.append(bytes([option]))
            if option >= _FIRST_INDEXED_OPTION:
                out.append(
                    new(2 if option == _FIRST_INDEXED_OPTION else CORE_FUNCTION, cursor.read_unsigned())
                )
        return b"".join([*out, raw[cursor.pos :]])
