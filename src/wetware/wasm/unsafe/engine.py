"""wasmtime's engine, its compiled code, and the callbacks through which it gets memories and stacks.

Invariants:

1. wasmtime gets a memory only if the memory meets its request (`_check_memory`), whichever allocator made it.
   Code without bounds checks relies on that.
2. The callbacks live as long as the `NativeEngine`, which every open store keeps alive. If an exception
   leaves a callback, ctypes returns an arbitrary value. So a callback with a result returns an error or
   aborts.
3. wasmtime counts the references to its engine and compiled code, so an engine can be closed before its
   stores. Nothing may be closed while another thread uses it. A closed object raises an error instead of
   passing a null pointer.
"""

from __future__ import annotations

import itertools
import os
import struct
from pathlib import Path
from typing import TYPE_CHECKING, ClassVar, Final, NamedTuple, Protocol, Self

from wetware.errors import InternalError
from wetware.wasm.unsafe import capi
from wetware.wasm.unsafe.memory import Buffer, native_reader, native_writer

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from wetware.wasm.unsafe.memory import Mapping

__all__ = [
    "WASMTIME_VERSION",
    "Component",
    "EngineSettings",
    "MemoryRequest",
    "Module",
    "NativeEngine",
    "RejectedCodeError",
    "StoreMemory",
    "StoreStack",
    "parse_text_format",
]

WASMTIME_VERSION: Final = capi.VERSION
_write_size: Final = native_writer(struct.Struct("<Q"))
_read_request: Final = native_reader(capi.MEMORY_REQUEST)
_write_memory: Final = native_writer(capi.LINEAR_MEMORY)
_write_stack: Final = native_writer(capi.STACK_MEMORY)


class RejectedCodeError(InternalError):
    """wasmtime rejected a program. The message is wasmtime's own."""


class EngineSettings(NamedTuple):
    """The settings that differ between engines.

    Attributes:
        target: The machine to compile for; "" for this one.
        features: The processor features to enable for `target`.
        epochs: Whether compiled code can be preempted.
        bounds_checks: Whether compiled code checks every access, instead of using guard pages and signals.
        wasm_stack_bytes, stack_bytes: The size of a guest's part of a stack, and of the whole stack.
        threads: Whether the engine may start threads for compilation.
        data_images: Whether wasmtime merges a module's data segments into an image. For code that was not
            loaded from a file, it then creates a memfd, which a confined worker cannot.
        atomics: Whether programs may use atomic instructions, which Pulley lacks.
    """

    target: str
    features: Sequence[str]
    epochs: bool
    bounds_checks: bool
    wasm_stack_bytes: int
    stack_bytes: int
    threads: bool
    data_images: bool
    atomics: bool


class MemoryRequest(NamedTuple):
    """What wasmtime requires of a new memory.

    Attributes:
        size: The minimum size in bytes. Compiled code does not check accesses below it.
        reserved: The address space that must belong to the memory; 0 if the code checks its accesses.
        guard: The size of the inaccessible ranges before the memory and after the reservation.
        is_heap: Whether this is the store's heap for exceptions, which no guest may access.
    """

    size: int
    reserved: int
    guard: int
    is_heap: bool = False


class StoreMemory(Protocol):
    """A memory, as one store sees it.

    Attributes:
        mapping: Its pages.
        size: Its size in bytes, which changes only in `grow`.
        capacity: The size up to which it does not move.
    """

    @property
    def mapping(self) -> Mapping: ...
    @property
    def size(self) -> int: ...
    @property
    def capacity(self) -> int: ...

    def grow(self, size: int) -> None:
        """Grow the memory. If this raises an exception, the guest's request fails."""

    def release(self) -> None:
        """Give the memory back, because its store has been deleted."""


class StoreStack(Protocol):
    """The native stack of a fiber."""

    @property
    def mapping(self) -> Mapping: ...

    def release(self) -> None:
        """Give the stack back, because nothing runs on it any more."""


def _check_memory(memory: StoreMemory, request: MemoryRequest) -> None:
    """Raise `ValueError` unless compiled code that relies on `request` stays inside the memory's mapping."""
    mapping = memory.mapping
    if not request.size <= memory.size <= mapping.size:
        raise ValueError("it is smaller than its declared minimum")
    if mapping.before < request.guard or mapping.room + mapping.after < request.reserved + request.guard:
        raise ValueError("it lacks the guard regions that the engine requires")


class _Allocators:
    """The callbacks of one engine. wasmtime calls them on whichever thread polls or deletes a store."""

    def __init__(
        self,
        new_memory: Callable[[MemoryRequest], StoreMemory],
        new_stack: Callable[[], StoreStack],
    ) -> None:
        self._new_memory, self._new_stack = new_memory, new_stack
        self._numbers = itertools.count(1)
        self.memories: dict[int, StoreMemory] = {}
        self._stacks: dict[int, StoreStack] = {}
        self._callbacks = (
            capi.NEW_MEMORY_CALLBACK(self._on_new_memory),
            capi.GET_MEMORY_CALLBACK(self._on_get_memory),
            capi.GROW_MEMORY_CALLBACK(self._on_grow_memory),
            capi.FINALIZER_CALLBACK(self._on_drop_memory),
            capi.NEW_STACK_CALLBACK(self._on_new_stack),
            capi.GET_STACK_CALLBACK(self._on_get_stack),
            capi.FINALIZER_CALLBACK(self._on_drop_stack),
        )
        addresses = [capi.callback_address(callback) for callback in self._callbacks]
        self.memory_creator = capi.CREATOR.pack(0, addresses[0], 0)
        self._memory_functions = addresses[1:4]
        self.stack_creator = capi.CREATOR.pack(0, addresses[4], 0)
        self._stack_functions = addresses[5:]

    def _on_new_memory(self, _environment: int, asked: int, out: int) -> int:
        try:
            # SAFETY: wasmtime passes a `wasmtime_memory_request_t`.
            size, reserved, guard, kind = _read_request(asked)
            request = MemoryRequest(size, reserved, guard, kind != capi.MEMORY_KIND_LINEAR)
            memory = self._new_memory(request)
            try:
                _check_memory(memory, request)
            except ValueError:
                memory.release()
                raise
            self.memories[number := next(self._numbers)] = memory
            # SAFETY: `out` is a `wasmtime_linear_memory_t` for this callback to fill.
            _write_memory(out, number, *self._memory_functions)
        except BaseException as error:  # noqa: BLE001 - invariant 2
            return capi.new_error(f"cannot allocate memory: {error}")
        return 0

    def _on_get_memory(self, number: int, size: int, capacity: int) -> int:
        try:
            memory = self.memories[number]
            mapping = memory.mapping
            # SAFETY: Both are `size_t` out-pointers. The size never exceeds the accessible pages.
            _write_size(size, min(memory.size, mapping.size))
            _write_size(capacity, memory.capacity)
        except BaseException:  # noqa: BLE001 - an arbitrary address would give the guest the node's memory
            os.abort()
        return mapping._address

    def _on_grow_memory(self, number: int, size: int) -> int:
        try:
            self.memories[number].grow(size)
        except BaseException as error:  # noqa: BLE001 - invariant 2
            return capi.new_error(f"cannot allocate memory: {error}")
        return 0

    def _on_drop_memory(self, number: int) -> None:
        self.memories.pop(number).release()

    def _on_new_stack(self, _environment: int, size: int, _zeroed: bool, out: int) -> int:
        try:
            stack = self._new_stack()
            if stack.mapping.size < size or not stack.mapping.before:
                stack.release()
                raise ValueError("it is too small, or has no guard page")
            self._stacks[number := next(self._numbers)] = stack
            # SAFETY: `out` is a `wasmtime_stack_memory_t` for this callback to fill.
            _write_stack(out, number, *self._stack_functions)
        except BaseException as error:  # noqa: BLE001 - invariant 2
            return capi.new_error(f"cannot allocate a stack: {error}")
        return 0

    def _on_get_stack(self, number: int, size: int) -> int:
        try:
            mapping = self._stacks[number].mapping
            _write_size(size, mapping.size)  # SAFETY: a `size_t` out-pointer
        except BaseException:  # noqa: BLE001 - as in `_on_get_memory`
            os.abort()
        return mapping._address + mapping.size

    def _on_drop_stack(self, number: int) -> None:
        self._stacks.pop(number).release()


class NativeEngine:
    """A wasmtime engine that takes its memories and stacks from the two given functions."""

    __slots__ = ("_allocators", "_handle")

    def __init__(
        self,
        settings: EngineSettings,
        new_memory: Callable[[MemoryRequest], StoreMemory],
        new_stack: Callable[[], StoreStack],
    ) -> None:
        # SAFETY: `config` is valid until `engine_new` takes it. wasmtime copies the names and the creators.
        config = capi.config_new()
        if settings.target:
            capi.raise_if_error(capi.config_target(config, settings.target.encode()))
        for feature in settings.features:
            capi.config_processor_feature(config, feature.encode())
        capi.config_epoch_interruption(config, settings.epochs)
        if settings.bounds_checks:
            capi.config_signals_based_traps(config, False)
            capi.config_memory_reservation(config, 0)
            capi.config_memory_guard_size(config, 0)
        capi.config_memory_init_cow(config, settings.data_images)
        capi.config_max_wasm_stack(config, settings.wasm_stack_bytes)
        capi.config_async_stack_size(config, settings.stack_bytes)
        if not settings.threads:
            capi.config_parallel_compilation(config, False)
        capi.config_wasm_threads(config, settings.atomics)
        capi.config_shared_memory(config, False)  # waiting on one would block a thread
        capi.config_wasm_gc(config, False)  # the GC heap would escape every memory limit
        # Processes run concurrently on separate fibers; there is no concurrency inside a store.
        # With this option on, every host call that borrows two resources (splice, link) would fail.
        # It would also allow futures and streams as values, on which the C API panics.
        capi.config_concurrency_support(config, False)
        self._allocators = _Allocators(new_memory, new_stack)
        capi.config_memory_creator(config, self._allocators.memory_creator)
        capi.config_stack_creator(config, self._allocators.stack_creator)
        self._handle = capi.engine_new(config)

    @property
    def handle(self) -> int:
        """The engine's pointer, for this package."""
        return self._handle or capi.open_handle(0, "engine")

    def increment_epoch(self) -> None:
        """Make this engine's running code yield at its next loop iteration or function call."""
        if self._handle:
            capi.engine_increment_epoch(self._handle)  # SAFETY: open; the GIL is held throughout

    def close(self) -> None:
        handle, self._handle = self._handle, 0
        if handle:
            capi.engine_delete(handle)  # SAFETY: deleted once


class _Code:
    """Compiled code. It is freed with this object, or by `close` if no process has used it."""

    _functions: ClassVar[capi.CodeFunctions]
    __slots__ = ("_handle", "native_bytes")

    def __init__(self) -> None:
        self._handle = 0
        self.native_bytes = 0  # the serialized size, if `Compiler` has measured it

    @classmethod
    def _create(cls, function: Callable[..., int], engine: NativeEngine, *arguments: bytes | int) -> Self:
        code, out = cls(), Buffer(8)
        # SAFETY: The arguments are a string, or bytes with their length. `out` receives one pointer.
        if error := function(engine.handle, *arguments, out.address):
            raise RejectedCodeError(capi.take_error_message(error))
        code._handle = capi.pointer_in(out)
        return code

    @classmethod
    def compile(cls, engine: NativeEngine, wasm: bytes) -> Self:
        """Validate and compile a program on this thread. Raises `RejectedCodeError`."""
        return cls._create(cls._functions.compile, engine, wasm, len(wasm))

    @classmethod
    def load(cls, engine: NativeEngine, path: str | os.PathLike[str]) -> Self:
        """Map the native code that `serialize` has produced. Raises `RejectedCodeError`.

        The file must be trusted: its code runs with the full privileges of this process.
        """
        try:
            return cls._create(cls._functions.map_file, engine, os.fsencode(path))
        except RejectedCodeError:  # for example, on a `noexec` file system
            return cls.deserialize(engine, Path(path).read_bytes())

    @classmethod
    def deserialize(cls, engine: NativeEngine, content: bytes) -> Self:
        """Like `load`, from bytes, which must be trusted too."""
        return cls._create(cls._functions.deserialize, engine, content, len(content))

    @property
    def handle(self) -> int:
        """The code's pointer, for this package."""
        return capi.open_handle(self._handle, "program")

    @property
    def closed(self) -> bool:
        """Whether `close` has been called."""
        return not self._handle

    def serialize(self) -> bytes:
        """Return the native code, for the disk cache."""
        vector = Buffer(capi.VECTOR.size)
        capi.raise_if_error(self._functions.serialize(self.handle, vector.address))  # SAFETY: fills a vector
        return capi.take_bytes(vector)

    def close(self) -> None:
        handle, self._handle = self._handle, 0
        if handle:
            self._functions.delete(handle)  # SAFETY: deleted once

    __del__ = close


class Module(_Code):
    """A compiled core module."""

    _functions = capi.MODULE_FUNCTIONS
    __slots__ = ()

    @staticmethod
    def validate(engine: NativeEngine, wasm: bytes) -> None:
        """Check a module without compiling it. Raises `RejectedCodeError`."""
        if error := capi.module_validate(engine.handle, wasm, len(wasm)):  # SAFETY: bytes with their length
            raise RejectedCodeError(capi.take_error_message(error))


class Component(_Code):
    """A compiled component."""

    _functions = capi.COMPONENT_FUNCTIONS
    __slots__ = ()


def parse_text_format(text: bytes) -> bytes:
    """Convert a program from the text format to the binary format. Raises `RejectedCodeError`."""
    vector = Buffer(capi.VECTOR.size)
    if error := capi.wat2wasm(text, len(text), vector.address):  # SAFETY: fills a vector
        raise RejectedCodeError(capi.take_error_message(error))
    return capi.take_bytes(vector)
