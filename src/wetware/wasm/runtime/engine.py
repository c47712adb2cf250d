"""A wasmtime engine, configured for an embedded node, a `ww` command or an isolated worker.

Invariants:

1. There are three configurations. `NODE` is for a node embedded in a user's program, and for most Python
   interpreters. `COMMAND` is for the node of `ww run` or `ww start`. `WORKER` is for a guest in its own OS
   process (`isolation/`). The configuration is part of every compiled module's cache key, so native code
   never runs under a different one. Invariants 2 and 4 apply to `NODE`. The other two own their OS process's
   signal handlers, so they use wasmtime's defaults, which halve the compile time. A worker can be killed, so
   it needs no epochs either.
2. There is no memory reservation and there are no guard pages, so a process needs only 4 to 5 memory maps:
   `vm.max_map_count` is the first limit on the number of live processes. The cost is a bounds check per
   access; `RATIONALE.md` has both figures. In the other configurations, guard pages confine a program to its
   memory (`memories.py`).
3. A fiber's stack holds the guest's stack (`MAX_WASM_STACK_BYTES`) plus at least 1 MiB for a Python callback.
4. Traps are detected by explicit checks in the compiled code, not by signals. Signal handlers are
   process-wide, so if the host later installed its own (`faulthandler`, a crash reporter), a guest's division
   by zero would crash the node.
"""

from __future__ import annotations

import contextlib
import os
import sys
from collections import deque
from pathlib import Path
from typing import TYPE_CHECKING, Final

from wetware.errors import LocalError
from wetware.wasm.runtime.memories import Memories
from wetware.wasm.runtime.stacks import Stacks
from wetware.wasm.system.engine_library import current_library
from wetware.wasm.unsafe.engine import (
    WASMTIME_VERSION,
    Component,
    EngineSettings,
    Module,
    NativeEngine,
    RejectedCodeError,
    parse_text_format,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from wetware.wasm.unsafe.store import Store


__all__ = [
    "CODE_SUFFIX",
    "WASMTIME_VERSION",
    "Component",
    "Engine",
    "InvalidModuleError",
    "Module",
    "compiler_message",
    "configuration",
    "describe_compile_error",
    "describe_target_machine",
]

CODE_SUFFIX: Final = current_library().code_suffix
"""The suffix of the installed files whose machine code this process may load."""
KIB: Final = 1024
MIB: Final = 1024 * KIB

MAX_WASM_STACK_BYTES: Final = 512 * KIB
FIBER_STACK_BYTES: Final = 2 * MIB
PYTHON_STACK_BYTES: Final = 64 * MIB
"""The native stack size of a Python interpreter, large enough to reach CPython's own recursion limit first.

CPython measures recursion on its C stack in linear memory (`python/patches/c_stack.py`). A recursion within C
may take as little as 16 bytes per call there, but 465 bytes of the native stack: 29 MiB for one segment of
the C stack. Only recursions through Python code reach further segments, and they need much less. The resident
part of the native stack counts against the memory limit (`stacks.py`).
"""
PULLEY_STACK_BYTES: Final = 4 * MIB
"""Replaces `PYTHON_STACK_BYTES` for interpreted core modules that run as subprocesses.

Pulley allocates its stack itself, where we cannot measure it, so such a subprocess pays for all of it.
Each store also reserves a second, unused one, which a worker's `RLIMIT_DATA` of twice the limit covers.
Python subprocesses share their root's engine and stack size. They pay only this much, or three of them would
fill a sandbox.
"""
PORTABLE_TARGET: Final = "pulley64"
"""The portable bytecode target, which runs on any 64-bit machine."""
PROCESSOR_FEATURES: Final = {
    # x86-64-v3: nearly every processor of the last ten years
    "x86_64": (
        *("has_sse3", "has_ssse3", "has_sse41", "has_sse42", "has_popcnt", "has_cmpxchg16b"),
        *("has_avx", "has_avx2", "has_fma", "has_bmi1", "has_bmi2", "has_lzcnt"),
    ),
    "aarch64": (),
}
"""Processor features that portable native code may use, by architecture."""
MAX_DEFERRED_STORES: Final = 4
"""The maximum number of stores whose deletion is deferred to `reclaim_memories`."""


class InvalidModuleError(LocalError):
    """The engine rejected a module. The message is a one-line summary of the engine's error message."""


def configuration(*, worker: bool = False, command: bool = False) -> str:
    """Return the settings that native code depends on, for cache keys. "threads" means shared memories."""
    if worker or command:
        epochs = int(not worker)
        return (
            f"epochs={epochs} signals=1 gc=0 threads=0 concurrency=0 "
            f"stack={MAX_WASM_STACK_BYTES} memory=default"
        )
    return (
        f"epochs=1 signals=0 gc=0 threads=0 concurrency=0 stack={MAX_WASM_STACK_BYTES} reservation=0 guard=0"
    )


def describe_target_machine() -> str:
    """Describe this machine's OS and CPU features. The engine checks both again when it loads native code."""
    with contextlib.suppress(OSError):
        for line in Path("/proc/cpuinfo").read_text(encoding="ascii", errors="replace").splitlines():
            if line.startswith(("flags", "Features")):
                return f"{sys.platform} {os.uname().machine} {line.partition(':')[2].strip()}"
    import platform  # a last resort: it may start a subprocess

    return f"{sys.platform} {platform.machine()} {platform.processor()}"


@contextlib.contextmanager
def _reporting_rejection() -> Iterator[None]:
    try:
        yield
    except RejectedCodeError as error:
        raise InvalidModuleError(compiler_message(str(error))) from None


class Engine(NativeEngine):
    """A wasmtime engine with the `NODE`, `WORKER` or `COMMAND` configuration.

    See invariant 1 in the module docstring.

    Args:
        interpreted: Whether to interpret programs (wasmtime's Pulley), as on a platform without a compiler
            backend. Interpreted programs run ten times slower, but otherwise behave the same.
        portable: Whether to compile for Linux on nearly any CPU of this architecture (`PROCESSOR_FEATURES`).
        worker: Whether to use the `WORKER` configuration.
        command: Whether to use the `COMMAND` configuration.
        memories: The allocator of image-backed memories for Python interpreters (`image_memory.py`). These
            interpreters also get a larger stack. None for zero-initialized memories.
        threads: Whether the engine may start threads for compilation. No engine in a worker may.
        subprocesses: Whether it runs only core modules as subprocesses (`PULLEY_STACK_BYTES`).

    Attributes:
        before_close: Functions that close files which have outlived their processes.
        pulley_stack_bytes: The charge for the stack that Pulley allocates for a store; 0 for native code.
        target: The machine that the engine compiles for, as text for cache keys.
    """

    __slots__ = (
        *("_deferred_stores", "_companions", "_stacks", "command", "interpreted"),
        *("before_close", "memories", "pulley_stack_bytes", "target", "threads", "worker"),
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
        subprocesses: bool = False,
    ) -> None:
        self.interpreted = interpreted
        self.command = command
        self.worker = worker
        self.threads = threads
        self.memories = memories or Memories()
        self.before_close: list[Callable[[], None]] = []
        self._companions: tuple[Engine, ...] = ()
        self._deferred_stores: deque[Store] = deque()
        self.target = f"{PORTABLE_TARGET} images=0" if interpreted else describe_target_machine()
        python, machine = memories is not None, os.uname().machine
        deep_stack = PULLEY_STACK_BYTES if interpreted and subprocesses else PYTHON_STACK_BYTES
        wasm_stack = deep_stack if python else MAX_WASM_STACK_BYTES
        self.pulley_stack_bytes = min(wasm_stack, PULLEY_STACK_BYTES) if interpreted else 0
        settings = EngineSettings(
            target=f"{machine}-unknown-linux-gnu" if portable else PORTABLE_TARGET if interpreted else "",
            features=PROCESSOR_FEATURES[machine] if portable else (),
            epochs=not worker,
            bounds_checks=not (worker or command),
            wasm_stack_bytes=wasm_stack,
            stack_bytes=deep_stack + MIB if python else FIBER_STACK_BYTES,
            threads=threads,
            data_images=not interpreted,
            atomics=not interpreted,
        )
        self._stacks = Stacks(settings.stack_bytes)
        super().__init__(settings, self.memories.new_memory, self._stacks.new_stack)

    def create_companion_engine(
        self, memories: Memories, *, command: bool = False, subprocesses: bool = False
    ) -> Engine:
        """Create a second engine (a "companion") that is tied to this one, but has its own memory allocator.

        The epochs of both engines advance together, and both engines are closed together. If this is a worker
        engine, so is the companion. Otherwise `command` selects the companion's configuration.
        """
        other = Engine(
            interpreted=self.interpreted,
            worker=self.worker,
            command=command,
            memories=memories,
            threads=self.threads,
            subprocesses=subprocesses,
        )
        self._companions += (other,)
        return other

    def is_self_or_companion(self, engine: Engine) -> bool:
        """Return whether `engine` is this engine or one of its companions from `create_companion_engine`."""
        return engine is self or engine in self._companions

    def close(self) -> None:
        while self.before_close:
            self.before_close.pop()()
        for other in self._companions:
            other.close()
        self._delete_deferred_stores()
        super().close()
        self._free_pools()

    def compile(self, wasm: bytes) -> Module:
        """Compile a core module on this thread. The largest modules take minutes and gigabytes."""
        with _reporting_rejection():
            return Module.compile(self, wasm)

    def load(self, path: str | os.PathLike[str]) -> Module:
        """Map native code produced by `Module.serialize`.

        The file must be trusted: its code runs with the full privileges of this process.
        """
        with _reporting_rejection():
            return Module.load(self, path)

    def compile_component(self, wasm: bytes) -> Component:
        """Like `compile`, for a component."""
        with _reporting_rejection():
            return Component.compile(self, wasm)

    def load_component(self, path: str | os.PathLike[str]) -> Component:
        """Like `load`, for native code produced by `Component.serialize`."""
        with _reporting_rejection():
            return Component.load(self, path)

    def defer_store_deletion(self, store: Store) -> None:
        """Defer the deletion of a wasmtime store until `reclaim_memories` is called."""
        self._deferred_stores.append(store)
        if len(self._deferred_stores) > MAX_DEFERRED_STORES:
            self._delete_deferred_stores()

    def _delete_deferred_stores(self) -> None:
        while self._deferred_stores:
            try:
                store = self._deferred_stores.popleft()
            except IndexError:  # another thread was faster
                return
            store.close()

    def reclaim_memories(self) -> None:
        """Delete the stores of ended interpreters, and reset their memories for reuse."""
        for other in self._companions:
            other._delete_deferred_stores()  # noqa: SLF001 - of this class
            other.memories.reclaim()

    def free_pooled_allocations(self) -> None:
        """Free the memories and stacks that are pooled for reuse."""
        self._free_pools()
        for other in self._companions:
            other._delete_deferred_stores()  # noqa: SLF001 - of this class
            other._free_pools()  # noqa: SLF001 - as above

    def _free_pools(self) -> None:
        self.memories.free_pooled_allocations()
        self._stacks.free_pooled_allocations()

    def tick(self) -> None:
        """Advance the epoch, so that running fibers yield at their next loop iteration or function call."""
        self.increment_epoch()
        for other in self._companions:
            other.increment_epoch()


def wat_to_wasm(text: bytes) -> bytes:
    """Convert a module from the text format (`.wat`) to the binary format."""
    try:
        return parse_text_format(text)
    except RejectedCodeError as error:
        raise InvalidModuleError(str(error).strip()) from None


def validate_module(wasm: bytes) -> None:
    """Check a core module on a temporary engine, which accepts atomics. Raises `InvalidModuleError`."""
    with contextlib.closing(Engine(threads=False)) as engine, _reporting_rejection():
        Module.validate(engine, wasm)


def compiler_message(text: str) -> str:
    """Summarize an engine error in one line: its first line and its innermost cause."""
    lines = [line.strip() for line in text.splitlines() if line.strip()]
    if not lines:
        return "the compiler gave no reason"
    first, last = lines[0], lines[-1].split(": ", 1)
    cause = last[1] if len(last) == 2 and last[0].isdigit() else lines[-1]
    for marker, advice in _DISABLED_FEATURE_ADVICE:
        if marker in cause:
            return f"{advice} ({cause})"
    return first if len(lines) == 1 else f"{first}: {cause}"


def describe_compile_error(error: Exception) -> str:
    """Return the one-line message for any error of a compilation."""
    summary = str(error) if isinstance(error, InvalidModuleError) else compiler_message(str(error))
    has_advice = any(summary.startswith(advice) for _, advice in _DISABLED_FEATURE_ADVICE)
    return summary if has_advice else f"the program cannot be compiled: {summary}"


_ATOMICS_ADVICE: Final = (
    "the program uses atomic instructions, which cannot be interpreted: build it without them"
)
_GC_ADVICE: Final = (
    "the program needs WebAssembly's garbage collector, which guests do not have: build it "
    "for WASI, without WasmGC"
)
# The engine's messages about features that are disabled for guests (see `Engine`), with advice for each.
_DISABLED_FEATURE_ADVICE: Final = (
    ("threads support is not enabled", _ATOMICS_ADVICE),
    ("without the gc feature", _GC_ADVICE),
    ("gc support is not enabled", _GC_ADVICE),
)
