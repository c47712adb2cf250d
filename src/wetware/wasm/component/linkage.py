"""Resolves a component's imports with a dedicated linker, under the exact names that the component uses.

Invariants:

1. Everything comes from the table of host functions (`wasi2/signatures.py`). A component that imports any
   other interface is refused before it is compiled (`check_component`). One that imports a function with
   another type is refused afterwards (`check_import_types`). The exception is a program's own imports, which
   call its capabilities (`own_functions.py`). An interpreter has none.
2. Calling a function that has no entry in the table ends the process.
"""

from __future__ import annotations

import re
from types import MappingProxyType
from typing import TYPE_CHECKING, Final

from wetware.errors import LocalError
from wetware.wasm.compiling.runnable import ImportTypeError, check_memories
from wetware.wasm.component.handles import Handles
from wetware.wasm.files.delayed_closes import DELAYED_CLOSES
from wetware.wasm.files.file_store import OPEN_STORE
from wetware.wasm.memory.host_memory import HostMemory
from wetware.wasm.unsafe.component import ComponentImports, ComponentLinker
from wetware.wasm.unsafe.reflection import read_function_types
from wetware.wasm.wasi2.http.signatures import HANDLER_INTERFACE
from wetware.wasm.wasi2.interfaces import (
    INTERFACES,
    PROVIDED_BY_WASMTIME,
    THREADS_INTERFACE,
    base_name,
    import_name_for_plain_handles,
)
from wetware.wasm.wasi2.signatures import RESOURCE_ALIASES, RESOURCES, SIGNATURES

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from wetware.wasm.binary.component import ComponentInfo
    from wetware.wasm.runtime.caller import Guest
    from wetware.wasm.runtime.engine import Component, Engine, Module
    from wetware.wasm.unsafe.component import ImportedInterface

__all__ = [
    "RUN_INTERFACE",
    "ComponentLinkage",
    "UnknownInterfaceError",
    "WrongWorldError",
    "capability_name",
    "check_component",
    "check_import_types",
    "is_callable",
]

RUN_INTERFACE: Final = "wasi:cli/run"

MAX_IMPORTED_ITEMS: Final = 2000
"""The maximum total of a component's imports, and of their functions and types. All of WASI has about 300."""
_MAX_LISTED_EXPORTS: Final = 8
_OWN_NAME_PATTERN: Final = re.compile(
    r"(?:(?!wasi:|ww:)[a-z0-9-]+:[a-z0-9-]+/)?([a-z][a-z0-9-]*)(?:@[a-z0-9.+-]+)?", re.IGNORECASE | re.ASCII
)


class UnknownInterfaceError(LocalError):
    """The component imports an interface that this host does not provide."""


class WrongWorldError(LocalError):
    """The component cannot be run as a command, because it does not export the entry point interface."""


def capability_name(name: str) -> str:
    """Return the name of the capability that an import calls, or "" if the name is reserved or unusual."""
    return match[1].replace("-", "_") if (match := _OWN_NAME_PATTERN.fullmatch(name)) else ""


def is_callable(info: ComponentInfo) -> bool:
    """Return whether a component waits for calls of its exports: it has no entry point of WASI."""
    names = [name for name, kind in info.exports.items() if kind in ("function", "instance")]
    return any(map(capability_name, names)) and not any(name.startswith("wasi:") for name in names)


def check_component(
    info: ComponentInfo, *, runs: str = RUN_INTERFACE, threads: bool = False
) -> list[LocalError]:
    """Return all reasons why a component cannot run here, or an empty list.

    Args:
        info: The component's declarations.
        runs: The interface that the component must export.
        threads: Whether the component may import `THREADS_INTERFACE`, as interpreters do.
    """
    provided = SIGNATURES.keys() - (() if threads else {THREADS_INTERFACE})
    is_program = runs == RUN_INTERFACE
    problems: list[LocalError] = [
        UnknownInterfaceError(_missing_import_message(name, kind))
        for name, kind in info.imports.items()
        if kind != "type" and (kind != "instance" or base_name(name) not in provided)
        if not (is_program and kind in ("function", "instance") and capability_name(name))
    ]
    entries = (runs, HANDLER_INTERFACE) if is_program else (runs,)
    if not any(base_name(name) in entries for name in info.exports) and not (
        is_program and is_callable(info)
    ):
        shown = ", ".join(list(info.exports)[:_MAX_LISTED_EXPORTS]) or "nothing"
        problems.append(
            WrongWorldError(
                f"missing export: {runs}@0.2; the component exports {shown}: build it for the world "
                "wasi:cli/command"
            )
        )
    return problems + check_memories(info.memories)


def _missing_import_message(name: str, kind: str) -> str:
    package = name.partition("@")[0]
    if package in SIGNATURES and package.startswith("wasi:"):
        return (
            f"the component imports {name}, but this host provides version 0.2 of {package}; "
            "build it for WASI 0.2"
        )
    thing = "" if kind == "instance" else f"the {kind} "
    advice = "build it for the world wasi:cli/command"
    return f"the component imports {thing}{name}, which this host does not provide; {advice}"


def check_import_types(
    engine: Engine, component: Component, modules: int = 0, *, is_program: bool = False
) -> tuple[list[ImportedInterface], list[LocalError]]:
    """Return a component's imports, and an error for each function whose type is not the host's.

    `modules` is the number of core modules that the host supplies, which do not count towards the limit.
    With `is_program`, the component may have imports of its own.
    """
    try:
        with ComponentImports(engine, component, MAX_IMPORTED_ITEMS, modules) as imports:
            numbered = _has_threads(imports.interfaces)
            problems: list[LocalError] = []
            for interface in imports.interfaces:
                if is_program and capability_name(interface.name):
                    continue
                table = SIGNATURES.get(base_name(interface.name))
                if table is None:  # `check_component` has read the name with our parser, not with wasmtime's
                    return [], [UnknownInterfaceError(_missing_import_message(interface.name, "instance"))]
                problems += [
                    ImportTypeError(
                        f"the component imports {interface.name}.{imported} with the wrong type: its type is "
                        f"{table[name]}; generate the program's bindings from that interface's WIT file"
                    )
                    for imported, name in _known_functions(interface, numbered=numbered)
                    if not imports.has_type(interface.functions[imported], table[name], numbered=numbered)
                ]
            return imports.interfaces, problems + (_check_run_type(engine, component) if is_program else [])
    except OverflowError:
        problem = f"the component imports too many functions and types: the limit is {MAX_IMPORTED_ITEMS}"
        return [], [UnknownInterfaceError(f"{problem}; build it for the world wasi:cli/command")]


def _check_run_type(engine: Engine, component: Component) -> list[LocalError]:
    """Refuse a command whose `run` has another type. wasmtime would expand whatever it returns."""
    _, exports, _ = read_function_types(
        engine, component, lambda name: base_name(name) == RUN_INTERFACE, exports=True
    )
    if all(each.in_full() == "func() -> result" for each in exports if each.path[-1] == "run"):
        return []
    return [
        WrongWorldError(f"{RUN_INTERFACE}.run has the wrong type; build it for the world wasi:cli/command")
    ]


def _has_threads(interfaces: list[ImportedInterface]) -> bool:
    """Return whether a component imports `THREADS_INTERFACE`, and so passes its handles as plain numbers."""
    return any(interface.name == THREADS_INTERFACE for interface in interfaces)


def _resource_named(name: str) -> str:
    return name if name in RESOURCES else RESOURCE_ALIASES.get(name, "unobtainable")


def _known_functions(interface: ImportedInterface, *, numbered: bool) -> Iterator[tuple[str, str]]:
    """Yield the imported name and the table's name of each function that has an entry in the table."""
    for name in SIGNATURES[base_name(interface.name)]:
        if (imported := import_name_for_plain_handles(name) if numbered else name) in interface.functions:
            yield imported, name


class ComponentLinkage:
    """Creates the linkers for one engine's components, and the resource tables of their processes."""

    def __init__(self, engine: Engine) -> None:
        self.engine = engine
        engine.before_close.append(DELAYED_CLOSES.close_unlocked)

    def handles(self, fiber: Guest) -> Handles:
        """Create the resource table of a new process, and open the process's granted directories.

        Raises `LocalError` if a directory cannot be opened.
        """
        memory = HostMemory(fiber, is_subprocess=fiber.program.is_subprocess)
        if not fiber.has_files or fiber.wasi is None:
            return Handles(memory)
        return Handles(memory, OPEN_STORE[0](fiber.limits.descriptors, fiber.wasi.directories))

    def linker(
        self,
        component: Component,
        modules: Mapping[str, Module] = MappingProxyType({}),
        interfaces: list[ImportedInterface] | None = None,
    ) -> ComponentLinker:
        """Create a linker for a component that has passed `check_import_types`.

        `modules` are the core modules that the component imports, by name. `interfaces` are from that check;
        a worker, which does not repeat it, has none.
        """
        if interfaces is None:
            with ComponentImports(self.engine, component, MAX_IMPORTED_ITEMS, len(modules)) as imports:
                interfaces = imports.interfaces
        interfaces = [each for each in interfaces if not capability_name(each.name)]
        numbered = _has_threads(interfaces)
        ours = [each for each in interfaces if base_name(each.name) not in PROVIDED_BY_WASMTIME]
        linker = ComponentLinker(self.engine, component, modules, wasi=len(ours) < len(interfaces))
        # Every function of these interfaces is defined here, so none of wasmtime's own is within reach.
        for interface in ours:
            base = base_name(interface.name)
            known = {
                imported: INTERFACES[base][name].callback(SIGNATURES[base][name], numbered=numbered)
                for imported, name in _known_functions(interface, numbered=numbered)
            }
            linker.define_interface(
                interface.name,
                {name: _resource_named(name) for name in interface.resources},
                {name: known.get(name) for name in interface.functions},
            )
        return linker
