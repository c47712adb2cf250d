"""The wasmtime linkers that resolve a program's imports.

Invariants:

1. Imports come from only two sources: wasmtime's functions for arguments and clocks, and this engine's host
   functions. wasmtime never gets a directory.
2. Processes without directories share everything but their store: imports are resolved once per program.
"""

from __future__ import annotations

from functools import cached_property
from typing import TYPE_CHECKING, Final

from wetware.wasm.common import abi
from wetware.wasm.unsafe.store import LinkedModule, Linker
from wetware.wasm.wasi.functions import host_functions

if TYPE_CHECKING:
    from collections.abc import Mapping

    from wetware.wasm.runtime.engine import Engine, Module
    from wetware.wasm.runtime.wasi_setup import WasiSetup
    from wetware.wasm.unsafe.store import CoreCallback

__all__ = ["Linkage"]

_WASI: Final = abi.MODULE_NAME.encode()


def _extended(base: Engine | Linker, functions: Mapping[str, CoreCallback]) -> Linker:
    """Return a new linker, or a copy of one, in which these functions of WASI are replaced."""
    linker = Linker(base)
    for name, function in functions.items():
        linker.define(_WASI, name.encode(), function)
    return linker


class Linkage:
    """An engine's linkers.

    Args:
        engine: The engine whose modules are linked.
        inline: Whether host functions make their first attempt in the callback (invariant 4 of
            `runtime/hostcall.py`).
    """

    def __init__(self, engine: Engine, *, inline: bool = False) -> None:
        self._inline = inline
        self._shared = _extended(engine, host_functions(inline=inline))

    def link(self, module: Module) -> LinkedModule:
        """Resolve a module's imports for processes without directories."""
        return LinkedModule(self._shared, module)

    @cached_property
    def _with_files(self) -> Linker:
        from wetware.wasm.core_module.granted_files import file_functions  # few programs need it

        return _extended(self._shared, file_functions(inline=self._inline))

    def linker_for(self, setup: WasiSetup | None) -> Linker | None:
        """Return a process's linker, or None if the result of `link` suits it."""
        linker = self._with_files if setup is not None and setup.directories else None
        if setup is None or not setup.is_long:
            return linker
        from wetware.wasm.wasi.long_arguments import argument_functions  # few programs need it

        return _extended(linker or self._shared, argument_functions())
