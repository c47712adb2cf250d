"""Reads the types of a component's own functions: those that the host's table does not define.

Invariants:

1. A type is expanded into a tree, whose size is counted while it is read. So a type that names another many
   times costs no more than `MAX_TYPE_NODES`.
2. A function's type has only the kinds in `_PLAIN_KINDS`, and each part has a `cost`. Any other function has
   a `problem` instead.
3. wasmtime traps if its own copy of the values that leave a guest exceeds 128 MiB, but hardly counts flags.
   So no list contains flags.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.wasm.common.value_types import FunctionType, Signature, ValueType, guest_type
from wetware.wasm.unsafe import capi
from wetware.wasm.unsafe.component import ComponentImports
from wetware.wasm.unsafe.memory import Buffer

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from wetware.wasm.unsafe.engine import Component, NativeEngine

__all__ = ["MAX_TYPE_NODES", "read_function_types"]

MAX_TYPE_NODES: Final = 20_000
"""The maximum total of the types, fields, cases and flags in a component's own functions."""
MAX_ITEMS: Final = 1000
"""The maximum number of fields or cases of one type. Finding the nth takes n steps."""
MAX_DEPTH: Final = 32
MAX_NAME_BYTES: Final = 128
_MAX_DECLARATIONS: Final = 6000
_PLAIN_KINDS: Final = capi.COMPONENT_TYPE_KINDS[: capi.COMPONENT_TYPE_KINDS.index("own")]
_NO_TYPE: Final = 0xFF


class _UnsupportedTypeError(Exception):
    """A function cannot be called with plain data. The message says why."""


def read_function_types(
    engine: NativeEngine, component: Component, wanted: Callable[[str], object], *, exports: bool
) -> tuple[list[FunctionType], list[FunctionType], int]:
    """Return the imported functions, the exported ones, and the number of nodes in their types.

    Only the imports and exports with a `wanted` name are read. Raises `OverflowError` beyond the limits.
    """
    with ComponentImports(engine, component, _MAX_DECLARATIONS, 0) as items:
        reader, whole = _TypeReader(items, wanted), capi.component_type(component.handle)
        try:
            imported = list(reader.functions(whole, capi.COMPONENT_IMPORTS))
            exported = list(reader.functions(whole, capi.COMPONENT_EXPORTS)) if exports else []
        finally:
            capi.component_type_delete(whole)  # SAFETY: created above; deleted once
    return imported, exported, reader.nodes


class _TypeReader:
    def __init__(self, items: ComponentImports, wanted: Callable[[str], object]) -> None:
        self._items, self._wanted = items, wanted
        self._out = out = items._out.address
        self._name_pointers = out, out + 8
        self.nodes = 0

    def functions(
        self, of: int, getters: tuple[Callable[..., int], ...], outer: tuple[str, ...] = ()
    ) -> Iterator[FunctionType]:
        for name, kind, pointer in self._items._items(of, *getters):
            if kind == capi.COMPONENT_ITEM_FUNC and (outer or self._wanted(name)):
                try:
                    yield self._function((*outer, name), pointer)
                except _UnsupportedTypeError as problem:
                    yield FunctionType((*outer, name), problem=str(problem))
            elif kind == capi.COMPONENT_ITEM_INSTANCE and not outer and self._wanted(name):
                yield from self.functions(pointer, capi.COMPONENT_INSTANCE_EXPORTS, (name,))

    def _function(self, path: tuple[str, ...], pointer: int) -> FunctionType:
        # SAFETY: `pointer` is a function type, which `ComponentImports` keeps alive.
        if path[-1].startswith("[") or capi.component_func_type_async(pointer):
            raise _UnsupportedTypeError("it belongs to a resource, or is async")
        if max(map(len, path)) > MAX_NAME_BYTES:
            raise _UnsupportedTypeError(f"its name is longer than {MAX_NAME_BYTES} bytes")
        names, nth = list[str](), capi.component_func_type_param_nth
        parameters = [
            self._type(0, False, names, nth, pointer, at, *self._name_pointers)
            for at in self._places(capi.component_func_type_param_count(pointer))
        ]
        result = self._type(0, False, None, capi.component_func_type_result, pointer)
        return FunctionType(path, tuple(names), Signature(tuple(filter(None, parameters)), result))

    def _places(self, count: int) -> range:
        if count > MAX_ITEMS:
            raise _UnsupportedTypeError(f"a type has more than {MAX_ITEMS} fields or cases")
        return range(count)

    def _count_node(self, names: list[str] | None) -> None:
        """Count a node, and add the name that the last call has written to `names`."""
        self.nodes += 1
        if self.nodes > MAX_TYPE_NODES:
            raise OverflowError
        if names is not None:
            if capi.pointer_in(self._items._out, 8) > MAX_NAME_BYTES:  # SAFETY: our own buffer
                raise _UnsupportedTypeError(f"a type has a name of more than {MAX_NAME_BYTES} bytes")
            names.append(self._items._name())

    def _type(
        self, depth: int, in_list: bool, names: list[str] | None, get: Callable[..., int], *arguments: int
    ) -> ValueType | None:
        """Fetch a `wasmtime_component_valtype_t` with `get`, and convert it. None stands for no type."""
        found = Buffer(bytes([_NO_TYPE]).ljust(capi.COMPONENT_VALTYPE_SIZE, b"\0"))
        get(*arguments, found.address)  # SAFETY: each caller passes a live type, and the other out-pointers
        number = found.read(0, 1)[0]
        try:
            self._count_node(names)
            if number == _NO_TYPE:
                return None
            if number >= len(_PLAIN_KINDS):
                raise _UnsupportedTypeError("it takes or returns a resource, a stream or a future")
            if depth >= MAX_DEPTH:
                raise _UnsupportedTypeError(f"a type is nested more than {MAX_DEPTH} levels deep")
            pointer = capi.pointer_in(found, capi.PAYLOAD_OFFSET)
            return self._content(_PLAIN_KINDS[number], pointer, depth + 1, in_list)
        finally:
            if number != _NO_TYPE:
                capi.component_valtype_delete(found.address)  # SAFETY: filled by wasmtime; deleted once

    def _content(self, kind: str, pointer: int, depth: int, in_list: bool) -> ValueType:
        # SAFETY: `_type` has checked that `pointer` is a type of the kind that the functions expect.
        if kind == "flags" and in_list:
            raise _UnsupportedTypeError("it has flags inside a list")
        in_list, names = in_list or kind == "list", list[str]()
        getters = capi.COMPONENT_TYPE_PARTS.get(kind, ())
        parts = [self._type(depth, in_list, None, get, pointer) for get in getters]
        if kind in capi.COMPONENT_TYPE_ITEMS:
            count, nth = capi.COMPONENT_TYPE_ITEMS[kind]
            outs = (*self._name_pointers, self._out + 16) if kind == "variant" else self._name_pointers
            for at in self._places(count(pointer)):
                if kind == "tuple":
                    parts.append(self._type(depth, in_list, None, nth, pointer, at))
                elif kind in ("enum", "flags"):
                    nth(pointer, at, *outs)
                    self._count_node(names)
                else:
                    parts.append(self._type(depth, in_list, names, nth, pointer, at, *outs))
        if kind == "option" and parts[0] is not None and parts[0].kind == "option":
            raise _UnsupportedTypeError("it has an option of an option, for which None would be ambiguous")
        return guest_type(kind, tuple(parts), tuple(names))
