"""A wasmtime engine, in the configuration of nodes, of commands or of workers.

Rules that hold here:

1. There are three configurations: `NODE`, for a node inside somebody's program, and for most interpreters of
   Python programs; `COMMAND`, for a node of our own commands (`ww run`, `ww start`); and `WORKER`, for a
   guest that has an OS process to itself (`isolation/`). Their texts are part of the key of every compiled
   module, so that native code never runs under another one. Rules 2 and 4 are those of `NODE`: in the others'
   OS processes nobody installs other signal handlers. So they take wasmtime's own defaults, for which modules
   compile in half the time. A worker can be killed, and needs no epochs either.
2. No memory reservation and no guard pages: a process costs 4 to 5 memory maps, and `vm.max_map_count` is the
   wall that live processes meet. The price is a bounds check for each access; `RATIONALE.md` has both
   figures. In the other two, the guard pages behind a memory keep a program within it (`memories.py`).
3. A fiber's stack holds the guest's (`MAX_WASM_STACK`) and, above it, the frames of a Python callback: at
   least 1 MiB.
4. Traps are found by checks in the compiled code, not by signals: signal handlers belong to the whole
   program, and whoever installs another one later (`faulthandler`, a crash reporter) would have a guest's
   division by zero end the node.
5. An engine outlives its stores, and callbacks outlive the engine.
"""

from __future__ import annotations

import contextlib
import ctypes
import os
import sys
from collections import deque
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from wetware.errors import LocalError
from wetware.wasm import capi
from wetware.wasm.memories import Memories
from wetware.wasm.stacks import Stacks

if TYPE_CHECKING:
    from collections.abc import Callable


__all__ = [
    "Component",
    "Engine",
    "InvalidModuleError",
    "Module",
    "compiler_message",
    "configuration",
    "target",
]

KIB: Final = 1024
MIB: Final = 1024 * KIB

MAX_WASM_STACK: Final = 512 * KIB
FIBER_STACK: Final = 2 * MIB
PYTHON_STACK: Final = 32 * MIB
"""The stack of an interpreter of Python programs, with room for the interpreter's own limits on recursion.

The interpreter counts recursion by its other stack, in linear memory, of which a call may take as little as
16 bytes, and 465 bytes of this one. The OS process holds the used part of this stack, which is bounded with
the process's memory (`node_memory.py`).
"""
INTERPRETER: Final = "pulley64"
"""The target whose code every machine of 64 bits can run."""
PROCESSOR_FEATURES: Final = {
    # x86-64-v3: nearly every processor of the last ten years
    "x86_64": (
        *("has_sse3", "has_ssse3", "has_sse41", "has_sse42", "has_popcnt", "has_cmpxchg16b"),
        *("has_avx", "has_avx2", "has_fma", "has_bmi1", "has_bmi2", "has_lzcnt"),
    ),
    "aarch64": (),
}
"""Processor features that portable native code may use, by architecture."""
LATER: Final = 4
"""Stores that may wait for `tidy`."""


class InvalidModuleError(LocalError):
    """The bytes are no module that the engine accepts; the text is the first line of the engine's own."""


def configuration(*, worker: bool = False, command: bool = False) -> str:
    """The settings that native code depends on, as text for the cache's keys."""
    if worker or command:
        epochs = int(not worker)
        return f"epochs={epochs} signals=1 gc=0 threads=0 concurrency=0 stack={MAX_WASM_STACK} memory=default"
    return f"epochs=1 signals=0 gc=0 threads=0 concurrency=0 stack={MAX_WASM_STACK} reservation=0 guard=0"


def target() -> str:
    """This machine's system and processor features; the engine checks these again when it loads code."""
    with contextlib.suppress(OSError):
        for line in Path("/proc/cpuinfo").read_text(encoding="ascii", errors="replace").splitlines():
            if line.startswith(("flags", "Features")):
                return f"{sys.platform} {os.uname().machine} {line.partition(':')[2].strip()}"
    import platform  # it may start a process to ask

    return f"{sys.platform} {platform.machine()} {platform.processor()}"


class Module:
    """A compiled core module. Freed with `close`, or with the engine's user that owns it."""

    __slots__ = ("address",)

    def __init__(self, address: int) -> None:
        self.address = address

    def close(self) -> None:
        if self.address:
            capi.module_delete(self.address)
            self.address = 0

    def serialize(self) -> bytes:
        """The native code, for the cache on disk."""
        vector = capi.ByteVec()
        capi.check(capi.module_serialize(self.address, ctypes.addressof(vector)))
        return vector.take()


class Component:
    """A compiled component. Freed with `close`, or with the engine's user that owns it."""

    __slots__ = ("address",)

    def __init__(self, address: int) -> None:
        self.address = address

    def close(self) -> None:
        if self.address:
            capi.component_delete(self.address)
            self.address = 0

    def serialize(self) -> bytes:
        """The native code, for the cache on disk."""
        vector = capi.ByteVec()
        capi.check(capi.component_serialize(self.address, ctypes.addressof(vector)))
        return vector.take()


class Engine:
    """A wasmtime engine, in one of the three configurations (rule 1).

    Args:
        interpreted: have programs interpreted (wasmtime's Pulley), as on a machine without a compiler: they
            take ten times as long, and are the same in all else.
        portable: compile for Linux on nearly every processor of this architecture (`PROCESSOR_FEATURES`).
        worker: take the configuration of workers.
        command: take the configuration of commands.
        memories: the maker of memories with images, for interpreters of Python programs
            (`image_memory.py`), which get a larger stack, too; None for memories of zeros.
        threads: whether the engine may start threads to compile with.

    Attributes:
        address: the engine's handle in wasmtime's C API.
        target: the machine that the engine compiles for.
    """

    __slots__ = (
        *("_left", "_others", "_stacks", "address", "command", "interpreted"),
        *("memories", "target", "threads", "worker"),
    )

    def __init__(
        self,
        *,
        interpreted: bool = False,
        portable: bool = False,
        worker: bool = False,
        command: bool = False,
        memories: Memories | None = None,
        threads: bool = True,
    ) -> None:
        config = capi.config_new()
        self.interpreted = interpreted
        self.command = command
        self.worker = worker
        self.threads = threads
        self.memories: Any = memories or Memories()
        self._others: tuple[Engine, ...] = ()
        self._left: deque[tuple[int, object]] = deque()
        self.target = INTERPRETER if interpreted else target()
        if interpreted:
            capi.check(capi.config_target(config, INTERPRETER.encode()))
        if portable:
            machine = os.uname().machine
            capi.check(capi.config_target(config, f"{machine}-unknown-linux-gnu".encode()))
            for feature in PROCESSOR_FEATURES[machine]:
                capi.config_processor_feature(config, feature.encode())
        if not worker:
            capi.config_epoch_interruption(config, True)
        if not (worker or command):
            capi.config_signals_based_traps(config, False)
            capi.config_memory_reservation(config, 0)
            capi.config_memory_guard_size(config, 0)
        # an odd number of MiB: else a huge page would fit the end at which the stack begins, and each process
        # would hold all of that page
        python = memories is not None
        capi.config_max_wasm_stack(config, PYTHON_STACK if python else MAX_WASM_STACK)
        capi.config_async_stack_size(config, PYTHON_STACK + MIB if python else FIBER_STACK)
        self._stacks = Stacks(FIBER_STACK)
        if not python:  # whose stacks are left to wasmtime
            capi.config_stack_creator(config, self._stacks.address)
        if not threads:
            capi.config_parallel_compilation(config, False)
        capi.config_wasm_threads(config, False)
        capi.config_wasm_gc(config, False)  # its heap would stand outside every memory limit
        # processes run concurrently, each on a fiber of its own; nothing inside a process does
        capi.config_concurrency_support(config, False)
        capi.config_memory_creator(config, self.memories.address)
        self.address = capi.engine_new(config)

    def with_memories(self, memories: Memories, *, command: bool = False) -> Engine:
        """Another engine with memories of its own, which ticks and closes with this one.

        It is a worker's where this one is; else of the configuration of nodes, or of that of commands.
        """
        other = Engine(
            interpreted=self.interpreted,
            worker=self.worker,
            command=command,
            memories=memories,
            threads=self.threads,
        )
        self._others += (other,)
        return other

    def includes(self, engine: Engine) -> bool:
        """Whether `engine` is this engine, or was made by its `with_memories`."""
        return engine is self or engine in self._others

    def close(self) -> None:
        for other in self._others:
            other.close()
        self._delete_left()
        if self.address:
            capi.engine_delete(self.address)
            self.address = 0
            self._rest()

    def compile(self, wasm: bytes) -> Module:
        """Compile a core module in this process and thread; minutes and gigabytes for the biggest."""
        out = ctypes.c_size_t()
        error = capi.module_new(self.address, wasm, len(wasm), ctypes.addressof(out))
        if error:
            raise InvalidModuleError(compiler_message(capi.take_error(error)))
        return Module(out.value)

    def load(self, path: str | os.PathLike[str]) -> Module:
        """Map native code that `Module.serialize` made.

        The caller vouches for the file: its code runs with all rights of this process.
        """
        return Module(self._mapped(path, capi.module_deserialize_file, capi.module_deserialize))

    def compile_component(self, wasm: bytes) -> Component:
        """As `compile`, for a component."""
        out = ctypes.c_size_t()
        error = capi.component_new(self.address, wasm, len(wasm), ctypes.addressof(out))
        if error:
            raise InvalidModuleError(compiler_message(capi.take_error(error)))
        return Component(out.value)

    def load_component(self, path: str | os.PathLike[str]) -> Component:
        """Map native code that `Component.serialize` made, as `load` does."""
        return Component(self._mapped(path, capi.component_deserialize_file, capi.component_deserialize))

    def _mapped(
        self, path: str | os.PathLike[str], map_: Callable[..., int], copy: Callable[..., int]
    ) -> int:
        """The address of native code from a file; copied where no code of its file system may be run."""
        out = ctypes.c_size_t()
        error = map_(self.address, os.fsencode(path), ctypes.addressof(out))
        if error:
            capi.take_error(error)
            content = Path(path).read_bytes()
            error = copy(self.address, content, len(content), ctypes.addressof(out))
        if error:
            raise InvalidModuleError(compiler_message(capi.take_error(error)))
        return out.value

    def leave(self, store: int, held: object) -> None:
        """Have `tidy` delete a store, and keep `held`, which the store refers to, until then."""
        self._left.append((store, held))
        if len(self._left) > LATER:
            self._delete_left()

    def _delete_left(self) -> None:
        while self._left:
            try:
                store, _held = self._left.popleft()
            except IndexError:  # another thread was faster
                return
            capi.store_delete(store)

    def tidy(self) -> None:
        """Delete the stores that ended interpreters have left, and reset their memories for the next ones."""
        for other in self._others:
            other._delete_left()  # noqa: SLF001 - of this class
            other.memories.tidy()

    def rest(self) -> None:
        """Free the memories and stacks that are kept for the next processes."""
        self._rest()
        for other in self._others:
            other._delete_left()  # noqa: SLF001 - of this class
            other._rest()  # noqa: SLF001 - as above

    def _rest(self) -> None:
        self.memories.rest()
        self._stacks.rest()

    def tick(self) -> None:
        """End the slice of every fiber that runs now, at its next loop or call."""
        capi.engine_increment_epoch(self.address)
        for other in self._others:
            capi.engine_increment_epoch(other.address)


def wat_to_wasm(text: bytes) -> bytes:
    """Binary form of a module in text form (`.wat`)."""
    vector = capi.ByteVec()
    error = capi.wat2wasm(text, len(text), ctypes.addressof(vector))
    if error:
        raise InvalidModuleError(capi.take_error(error).strip())
    return vector.take()


def compile_for_interpreter(wasm: bytes) -> bytes:
    """As `compile_for_cache`, for an interpreting engine."""
    return compile_for_cache(wasm, interpreted=True)


def compile_for_worker(wasm: bytes) -> bytes:
    """As `compile_for_cache`, for the engine of a worker."""
    return compile_for_cache(wasm, worker=True)


def compile_for_interpreting_worker(wasm: bytes) -> bytes:
    """As `compile_for_cache`, for the engine of a worker that interprets."""
    return compile_for_cache(wasm, interpreted=True, worker=True)


def compile_for_command(wasm: bytes) -> bytes:
    """As `compile_for_cache`, for the engine of a command."""
    return compile_for_cache(wasm, command=True)


def compile_for_cache(
    wasm: bytes, *, interpreted: bool = False, worker: bool = False, command: bool = False
) -> bytes:
    """Compile a program on an engine of its own, and return the native code; for a child process."""
    from wetware.wasm.loading.module import ModuleKind, kind_of
    from wetware.wasm.loading.preparation import prepare

    engine = Engine(interpreted=interpreted, worker=worker, command=command)
    try:
        module: Module | Component
        if kind_of(wasm) is ModuleKind.COMPONENT:
            module = engine.compile_component(wasm)
        else:
            module = engine.compile(prepare(wasm, epochs=not worker))
        try:
            return module.serialize()
        finally:
            module.close()
    finally:
        engine.close()


def compiler_message(text: str) -> str:
    """The first line of the engine's message about a module, with the innermost cause, in one line."""
    lines = [line.strip() for line in text.splitlines() if line.strip()]
    if not lines:
        return "the compiler gave no reason"
    first, last = lines[0], lines[-1].split(": ", 1)
    cause = last[1] if len(last) == 2 and last[0].isdigit() else lines[-1]
    for sign, advice in _FEATURES:
        if sign in cause:
            return f"{advice} ({cause})"
    return first if len(lines) == 1 else f"{first}: {cause}"


_THREADS: Final = "the program uses threads, of which a guest has one: build it without"
_GC: Final = (
    "the program keeps its objects in WebAssembly's garbage collector, which guests do not have: build it "
    "for WASI, without WasmGC"
)
# the engine's messages about features that guests do not have (`Engine`), with advice for their authors
_FEATURES: Final = (
    ("threads must be enabled", _THREADS),
    ("threads support is not enabled", _THREADS),
    ("without the gc feature", _GC),
    ("gc support is not enabled", _GC),
)
