"""Resolves a component's imports with a dedicated linker, under the exact names that the component uses.

Invariants:

1. Everything comes from the interface table (`wasi2/interfaces.py`). A component that imports any other
   interface has already been rejected (`check_component`).
2. Calling a function that has no entry in the table ends the process.
3. Linkers hold the addresses of callbacks, so the callbacks live as long as this object, which is closed
   before the engine.
"""

from __future__ import annotations

import ctypes
import threading
from types import MappingProxyType
from typing import TYPE_CHECKING, Any, Final

from wetware.errors import LocalError
from wetware.wasm import capi
from wetware.wasm.component.handles import Handles
from wetware.wasm.component.hostcall import ComponentFunction, destructor
from wetware.wasm.wasi2.file_store import FileStores
from wetware.wasm.wasi2.interfaces import (
    INTERFACES,
    PROVIDED_BY_WASMTIME,
    RESOURCES,
    THREADS_INTERFACE,
    base_name,
    handle_parameters_of,
    import_name_for_plain_handles,
)
from wetware.wasm.wasi2.io import trap
from wetware.wasm.wasi2.resources import UNOBTAINABLE_RESOURCE
from wetware.wasm.wasi2.threads import THREAD_FUNCTIONS

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from wetware.wasm.caller import Guest
    from wetware.wasm.component.reader import ComponentInfo
    from wetware.wasm.engine import Engine, Module

__all__ = ["RUN_INTERFACE", "ComponentLinkage", "UnknownInterfaceError", "WrongWorldError", "check_component"]

RUN_INTERFACE: Final = "wasi:cli/run"

_MAX_LISTED_EXPORTS: Final = 8


class UnknownInterfaceError(LocalError):
    """The component imports an interface that this host does not provide."""


class WrongWorldError(LocalError):
    """The component cannot be run as a command, because it does not export the entry point interface."""


def check_component(
    info: ComponentInfo, *, runs: str = RUN_INTERFACE, threads: bool = False
) -> list[LocalError]:
    """Return all reasons why a component cannot run here, or an empty list.

    Args:
        info: The component's declarations.
        runs: The interface that the component must export.
        threads: Whether the component may import `THREADS_INTERFACE`, as interpreters do.
    """
    provided = {*INTERFACES, *([THREADS_INTERFACE] if threads else [])}
    problems: list[LocalError] = [
        UnknownInterfaceError(_missing_import_message(name, kind))
        for name, kind in info.imports.items()
        if kind != "type" and (kind != "instance" or base_name(name) not in provided)
    ]
    if not any(base_name(name) == runs for name in info.exports):
        shown = ", ".join(list(info.exports)[:_MAX_LISTED_EXPORTS]) or "nothing"
        problems.append(
            WrongWorldError(
                f"missing export: {runs}@0.2; the component exports {shown}: build it for the world "
                "wasi:cli/command"
            )
        )
    return problems


def _missing_import_message(name: str, kind: str) -> str:
    package = name.partition("@")[0]
    if package in INTERFACES:
        return (
            f"the component imports {name}, but this host provides version 0.2 of {package}; "
            "build it for WASI 0.2"
        )
    thing = "" if kind == "instance" else f"the {kind} "
    advice = "build it for the world wasi:cli/command"
    if name.startswith("wasi:http"):
        advice = "build it without wasi:http, and make HTTP requests over sockets"
    return f"the component imports {thing}{name}, which this host does not provide; {advice}"


class ComponentLinkage:
    """Creates the linkers for one engine's components, and the file stores for their processes.

    `for_files` is the engine that the file stores use. By default it is the components' engine.
    """

    def __init__(self, engine: Engine, for_files: Engine | None = None) -> None:
        self.engine = engine
        self._for_files = for_files or engine
        self._unreachable: dict[str, ComponentFunction] = {}
        self._files: FileStores | None = None
        self._lock = threading.Lock()

    def handles(self, fiber: Guest) -> Handles:
        """Create the resource table of a new process, and open the process's granted directories.

        Raises `LocalError` if a directory cannot be opened.
        """
        files = self.precompile_helpers(fiber)
        if files is None or fiber.wasi is None:
            return Handles()
        return Handles(files.open(fiber, fiber.wasi))

    def precompile_helpers(self, fiber: Guest) -> FileStores | None:
        """Return the factory for file stores, which is compiled on first use.

        Return None if the process has no granted directories.
        """
        if not fiber.has_files:
            return None
        with self._lock:
            if self._files is None:
                self._files = FileStores(self._for_files)
            return self._files

    def has_threads(self, component: int) -> bool:
        """Return whether a component imports `THREADS_INTERFACE`.

        Such a component passes its resource handles as plain numbers.
        """
        kind = capi.component_type(component)
        try:
            imports = self._imports_or_exports(
                kind, capi.component_type_import_count, capi.component_type_import_nth
            )
            return THREADS_INTERFACE in [name for name, _ in imports]
        finally:
            capi.component_type_delete(kind)

    def linker(
        self,
        component: int,
        *,
        native: bool,
        modules: Mapping[str, Module] = MappingProxyType({}),
        numbered: bool = False,
    ) -> int:
        """Create a linker for a component's imports. The caller must delete the linker.

        `modules` are the core modules that the component imports, by name. `numbered` says whether the
        component passes its handles as numbers. With `native`, the linker also has the `PROVIDED_BY_WASMTIME`
        interfaces. The engine aborts the OS process if a store without WASI state calls a
        `PROVIDED_BY_WASMTIME` interface.
        """
        linker = capi.component_linker_new(self.engine.address)
        if native:
            capi.component_linker_allow_shadowing(linker, True)
            # The functions defined below replace all of wasmtime's except the `PROVIDED_BY_WASMTIME` ones.
            capi.raise_if_error(capi.component_linker_add_wasip2(linker))
        kind = capi.component_type(component)
        root = capi.component_linker_root(linker)
        try:
            for name, module in modules.items():
                encoded = name.encode()
                capi.raise_if_error(
                    capi.component_linker_instance_add_module(root, encoded, len(encoded), module.address)
                )
            for name, item in self._imports_or_exports(
                kind, capi.component_type_import_count, capi.component_type_import_nth
            ):
                if item.raw[0] == capi.COMPONENT_ITEM_INSTANCE:
                    self._define_interface(root, name, _type_pointer_of_item(item), numbered=numbered)
        finally:
            capi.component_linker_instance_delete(root)
            capi.component_type_delete(kind)
        return linker

    def _imports_or_exports(
        self, of: int, count: Any, nth: Any
    ) -> Iterator[tuple[str, ctypes.Array[ctypes.c_char]]]:
        """Yield the name and type of each import or export of a type.

        An item is freed when the next is yielded.
        """
        engine = self.engine.address
        name, size, extern = ctypes.c_size_t(), ctypes.c_size_t(), ctypes.c_size_t()
        outs = [ctypes.addressof(out) for out in (name, size, extern)]
        for index in range(count(of, engine)):
            if not nth(of, engine, index, *outs):
                break
            item = ctypes.create_string_buffer(capi.COMPONENT_ITEM_SIZE)
            capi.component_extern_type(extern.value, ctypes.addressof(item))
            try:
                yield ctypes.string_at(name.value, size.value).decode(), item
            finally:
                capi.component_item_delete(ctypes.addressof(item))
                capi.component_extern_delete(extern.value)

    def _define_interface(self, root: int, interface: str, kind: int, *, numbered: bool) -> None:
        base = base_name(interface)
        functions = THREAD_FUNCTIONS if interface == THREADS_INTERFACE else INTERFACES[base]
        if functions is PROVIDED_BY_WASMTIME:
            return
        names = {import_name_for_plain_handles(name) if numbered else name: name for name in functions}
        out = ctypes.c_size_t()
        encoded = interface.encode()
        capi.raise_if_error(
            capi.component_linker_instance_add_instance(root, encoded, len(encoded), ctypes.addressof(out))
        )
        instance = out.value
        try:
            for name, item in self._imports_or_exports(
                kind,
                capi.component_instance_type_export_count,
                capi.component_instance_type_export_nth,
            ):
                encoded = name.encode()
                if item.raw[0] == capi.COMPONENT_ITEM_RESOURCE:
                    resource = capi.component_resource_type_new_host(
                        RESOURCES.get(name, UNOBTAINABLE_RESOURCE)
                    )
                    error = capi.component_linker_instance_add_resource(
                        instance, encoded, len(encoded), resource, destructor, 0, 0
                    )
                    capi.component_resource_type_delete(resource)
                    capi.raise_if_error(error)
                elif item.raw[0] == capi.COMPONENT_ITEM_FUNC and name in names:
                    handles = handle_parameters_of(base, names[name]) if numbered else ()
                    functions[names[name]].define(instance, encoded, handles)
                elif item.raw[0] == capi.COMPONENT_ITEM_FUNC:
                    self._unreachable_function(f"{interface}.{name}").define(instance, encoded)
        finally:
            capi.component_linker_instance_delete(instance)

    def _unreachable_function(self, name: str) -> ComponentFunction:
        known = self._unreachable.get(name)
        if known is None:

            def attempt(_fiber: Guest, *_arguments: Any) -> Any:
                raise trap(f"the component called {name}, which this host does not provide")

            known = self._unreachable[name] = ComponentFunction(attempt)
        return known


def _type_pointer_of_item(item: ctypes.Array[ctypes.c_char]) -> int:
    return int.from_bytes(item.raw[8:16], "little")
