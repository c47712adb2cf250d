"""A core module that runs as a subprocess in a sandbox: bash, a tool, or a WASI program among its files."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final, cast

from wetware.base.records import record
from wetware.process.reasons import Limit
from wetware.wasm.binary.cid import Cid
from wetware.wasm.common.traps import EndOfProcess
from wetware.wasm.compiling.rewrites.preparation import START_EXPORT
from wetware.wasm.memory.allowances import prepaid_bytes
from wetware.wasm.memory.memory_budget import memory_budget
from wetware.wasm.memory.memory_maps import memory_map_count
from wetware.wasm.posix.calls.functions import host_functions
from wetware.wasm.posix.calls.invocation import Invocation
from wetware.wasm.posix.calls.paths import preopen_directories
from wetware.wasm.posix.calls.table import CHILD_EXPORT, CommandSummary
from wetware.wasm.runtime.bytecode import BytecodeCache
from wetware.wasm.runtime.memories import Memories
from wetware.wasm.runtime.program import Program
from wetware.wasm.unsafe.store import LinkedModule, Linker

if TYPE_CHECKING:
    from wetware.wasm.posix.forked_memory import ForkedMemory
    from wetware.wasm.posix.process import SandboxProcess
    from wetware.wasm.runtime.caller import Guest
    from wetware.wasm.runtime.engine import Engine, Module
    from wetware.wasm.unsafe.store import Store

__all__ = ["CommandEngine", "CommandProgram", "CommandRecipe"]

_CHILD_CALLS: Final = (CHILD_EXPORT.encode(),)


class CommandEngine:
    """The engine and the linker of such modules. A worker must create it before it confines itself.

    The engine is a companion of `engine`, with the deep stacks of Python interpreters. On an ordinary stack,
    shell functions could nest only a few hundred times.
    """

    def __init__(self, engine: Engine) -> None:
        self.engine = engine.create_companion_engine(Memories(), subprocesses=True)
        self.linker = Linker(self.engine)
        for (module, name), function in host_functions().items():
            self.linker.define(module.encode(), name.encode(), function)


@record(frozen=True, slots=True)
class CommandRecipe:
    """All of a `CommandProgram` but its native code: the CID in binary form, the size and the summary."""

    cid: bytes
    size: int
    summary: CommandSummary

    def build(self, engine: CommandEngine, code: str) -> CommandProgram:
        """Make the program from the native code in a file."""
        return CommandProgram(engine, self, engine.engine.load(code))


class CommandProgram(Program):
    """A compiled module whose fibers take their arguments and files from their `SandboxProcess`."""

    is_subprocess = True
    __slots__ = ("_calls", "_linked", "module", "recipe")

    def __init__(self, engine: CommandEngine, recipe: CommandRecipe, module: Module) -> None:
        core = recipe.summary.core
        budget = partial(memory_budget, core.memories, core.tables, instances=core.instance_bytes)
        super().__init__(engine.engine, BytecodeCache(), Cid(recipe.cid), recipe.size, budget)
        self.mark_cached(pinned=False)  # nothing spawns it by its CID, so there are no bytes to pin
        self.can_talk = self.uses_native_wasi = False
        self.maps = memory_map_count(len(core.memories) + 1)  # `longjmp` needs the heap for exceptions
        self.recipe = recipe
        self.module = module
        self._calls = (START_EXPORT.encode(), b"_start") if core.properties.defers_start else (b"_start",)
        self._linked = LinkedModule(engine.linker, module)

    def initial_memory_charge(self, memory: int) -> tuple[int, int]:
        total, linear = super().initial_memory_charge(memory)
        instances = self.recipe.summary.core.instance_bytes
        return total + prepaid_bytes(instances, self.engine.pulley_stack_bytes), linear

    def begin_instance(self, fiber: Guest, store: Store) -> None:
        process, summary = cast("SandboxProcess", fiber.posix), self.recipe.summary
        fiber.keep = call = Invocation(fiber, process, can_fork=summary.can_fork)
        fiber.clock_base = process.sandbox.root_fiber.clock_base  # or a forked child's clock would jump back
        process.on_signal = call.announce_signals
        if not summary.uses_posix and "fd_prestat_get" in summary.core.properties.wasi:
            preopen_directories(call)
        self._linked.begin_instance(store)

    def start_next_phase(self, fiber: Guest, store: Store, phase: int) -> bool:
        call: Invocation = fiber.keep
        calls = _CHILD_CALLS if call.is_forked else self._calls
        if phase == len(calls):
            return False
        if call.is_forked:
            copy, call.process.start_state = cast("ForkedMemory", call.process.start_state), None
            with call.process.sandbox.lock:  # the memory that replaces the copy is charged as it grows
                call.process.sandbox.hold(call.process, "launch", 0)
            if not copy.move_into(store.instance):
                raise EndOfProcess(Limit("memory", None, fiber.limits.memory))
        store.begin_call(calls[phase])
        return True
