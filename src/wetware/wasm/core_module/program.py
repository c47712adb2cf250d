"""Runnable core modules: plain WASI 0.1 programs, as the compilers for Go, Rust and C produce them."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.errors import LimitError
from wetware.process.reasons import ExitReason, Limit
from wetware.wasm.common import abi
from wetware.wasm.compiling.rewrites.output_buffering import BUFFER_MEMORY_EXPORT
from wetware.wasm.compiling.rewrites.preparation import START_EXPORT
from wetware.wasm.core_module.linkage import FileCallRouting, Linkage
from wetware.wasm.memory.memory_maps import MAPS_PER_MEMORY, MEMORY_MAP_BUDGET
from wetware.wasm.runtime.bytecode import BytecodeCache
from wetware.wasm.runtime.program import BudgetFunction, CoreModuleProperties, Program
from wetware.wasm.wasi.descriptor_router import REFUSED_DESCRIPTOR_COUNT_EXPORT, ROUTED_FUNCTIONS

if TYPE_CHECKING:
    from wetware.wasm.binary.cid import Cid
    from wetware.wasm.runtime.caller import Guest
    from wetware.wasm.runtime.engine import Engine, Module
    from wetware.wasm.unsafe.memory import Region
    from wetware.wasm.unsafe.store import Store

__all__ = ["CoreModuleProgram"]

_BUFFER_EXPORT_NAME: Final = BUFFER_MEMORY_EXPORT.encode()
_CHANNEL_FUNCTIONS: Final = frozenset({"fd_read", "fd_write", "sock_accept", "sock_recv", "sock_send"})
_SETUP_PHASES_WITHOUT_DIRECTORIES: Final = 1  # the instantiation phases before the first call
_SETUP_PHASES_WITH_DIRECTORIES: Final = 3


class CoreModuleProgram(Program):
    """A compiled core module with its imports resolved."""

    __slots__ = ("_calls", "_linkage", "_linked", "_module", "needs")

    def __init__(
        self,
        engine: Engine,
        linkage: Linkage,
        bytecode: BytecodeCache,
        module: Module,
        cid: Cid,
        size: int,
        needs: CoreModuleProperties,
        budget_of: BudgetFunction,
    ) -> None:
        super().__init__(engine, bytecode, cid, size, budget_of)
        self.needs = needs
        self.can_talk = not needs.wasi.isdisjoint(_CHANNEL_FUNCTIONS)
        self.accepts = "sock_accept" in needs.wasi
        self.gathers = needs.buffers_output
        self.uses_native_wasi = bool(needs.wasi & abi.FUNCTIONS_PROVIDED_BY_WASMTIME)
        self._calls = (START_EXPORT.encode(), b"_start") if needs.defers_start else (b"_start",)
        self._linkage = linkage
        self._module = module
        self._linked = linkage.link(module)

    def uses_descriptor_router(self, fiber: Guest) -> bool:
        return fiber.has_files and self.needs.exports_memory and bool(self.needs.wasi & ROUTED_FUNCTIONS)

    def memory_map_count_of(self, fiber: Guest) -> int:
        reads = self.uses_descriptor_router(fiber) and "fd_readdir" in self.needs.wasi
        return (
            self.maps + MAPS_PER_MEMORY * reads
        )  # the trampolines have a memory into which directories are read

    def precompile_helpers(self, fiber: Guest) -> None:
        if self.uses_descriptor_router(fiber):
            # The linkage caches the modules and the callbacks, which need executable memory too.
            self._linkage.router_modules(self.needs.wasi, fiber)
            self._linkage.file_linkers()
        if fiber.wasi is not None and fiber.wasi.is_long:
            self._linkage.with_long_arguments()

    def begin_instance(self, fiber: Guest, store: Store) -> None:
        if fiber.wasi is not None:
            fiber.wasi.apply(store, reserved=fiber.streams - abi.CHANNEL_DESCRIPTOR)
        elif self.uses_native_wasi:  # or wasmtime's functions would abort the node
            store.set_wasi()
        if self.uses_descriptor_router(fiber):
            fiber.keep = routing = FileCallRouting(self._linkage, self._module, self.needs.wasi, fiber, store)
            routing.begin_instantiation(fiber, store, 0)
        elif fiber.wasi is not None and fiber.wasi.is_long:
            self._linkage.with_long_arguments().begin_instance(self._module, store.instance)
        else:
            self._linked.begin_instance(store)

    def start_next_phase(self, fiber: Guest, store: Store, phase: int) -> bool:
        routing: FileCallRouting | None = fiber.keep
        setup_phases = (
            _SETUP_PHASES_WITHOUT_DIRECTORIES if routing is None else _SETUP_PHASES_WITH_DIRECTORIES
        )
        call = phase + 1 - setup_phases
        if call >= len(self._calls):
            return False
        if call < 0 and routing is not None:
            routing.begin_instantiation(fiber, store, phase + 1)
        else:
            store.begin_call(self._calls[call])
        return True

    def start_output_buffering(self, _fiber: Guest, store: Store) -> tuple[Region, int] | None:
        try:
            MEMORY_MAP_BUDGET.acquire(MAPS_PER_MEMORY)
        except LimitError:
            return None
        memory = store.instance.memory(_BUFFER_EXPORT_NAME, grow_by=1)
        if not memory.size:
            self.end_output_buffering()
            return None
        return memory, 0

    def end_output_buffering(self) -> None:
        MEMORY_MAP_BUDGET.release(MAPS_PER_MEMORY)

    def abnormal_exit_reason(self, fiber: Guest, reason: ExitReason) -> ExitReason:
        routing: FileCallRouting | None = fiber.keep
        if not fiber.refused_memory and routing and routing.router.counter(REFUSED_DESCRIPTOR_COUNT_EXPORT):
            return Limit("descriptors", None, fiber.limits.descriptors, str(reason))
        return super().abnormal_exit_reason(fiber, reason)
