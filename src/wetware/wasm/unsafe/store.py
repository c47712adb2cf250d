"""wasmtime's stores, and the instances, linkers and host functions of core modules.

Invariants:

1. A store has at most one call in progress, which `poll` runs on its own stack. Everything that the call
   borrows lives until the store is deleted or begins another call.
2. One thread at a time uses a store (the scheduler's invariant 1).
3. A host function's callback first writes its continuation, because wasmtime aborts without one. The
   continuation is libc's `strlen` on a flag of the store, which returns 0 (pending) or 1 (done). It is native
   because a Python callback could raise where only a bool may be returned.
4. The address of a host call's result is valid only while the store is suspended in that call. It is recorded
   on the store that this thread is polling, and forgotten when the call completes or is cancelled.
5. Callbacks of host functions are never freed, unless the store keeps them alive through its linker.
"""

from __future__ import annotations

import struct
from threading import get_ident
from typing import TYPE_CHECKING, Final, NamedTuple, Protocol

from wetware.errors import InternalError
from wetware.wasm.unsafe import capi
from wetware.wasm.unsafe.memory import Buffer, Region, loan_at, native_reader, native_writer

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from wetware.wasm.unsafe.engine import Module, NativeEngine

__all__ = [
    "POLLED_STORES",
    "CoreCallback",
    "Failure",
    "Instance",
    "LinkedModule",
    "Linker",
    "Resources",
    "Store",
]

POLLED_STORES: Final[dict[int, Store]] = {}
"""The store that each thread polled last, by thread id. A callback finds its store here."""

# Offsets in a store's block of out-pointers.
_TRAP, _ERROR, _DONE_FLAG, _INSTANCE, _EXTERN, _FUNCTION, _VALUE = 0, 8, 16, 24, 48, 80, 112
_BLOCK_BYTES: Final = _VALUE + capi.VAL_SIZE
_TRAP_AND_ERROR: Final = struct.Struct("<QQ")
_KIND_BY_LETTER: Final = {"i": capi.KIND_I32, "l": capi.KIND_I64}
_NO_MEMORY: Final = Region()
_write_continuation: Final = native_writer(capi.CONTINUATION)
_write_errno: Final = native_writer(struct.Struct("<B7xi"))
_CALLBACKS: Final[list[object]] = []


class Failure(NamedTuple):
    """Why a call failed: the trap's standard code, if it has one, and wasmtime's message."""

    code: int | None
    message: str


class Resources(Protocol):
    """The host objects behind a component's handles (`component/handles.py`)."""

    def add(self, resource: object, kind: str) -> int: ...
    def get(self, number: int, kind: str) -> object: ...
    def take(self, number: int, kind: str) -> object: ...
    def drop(self, number: int) -> None: ...


class Charge(Protocol):
    """The charge for the values that leave a component (`component/plain_values.py`)."""

    def add(self, size: int) -> None: ...
    def release(self) -> None: ...


class Borrowed(Protocol):
    """The arguments and the result of a call."""

    def free(self) -> None:
        """Free them. wasmtime no longer refers to them."""


class Store:
    """A wasmtime store, with the call that is in progress in it.

    Args:
        engine: The engine of the code that it runs.
        table_elements: The maximum size of each table. Memories are limited by their allocator.
        counts: The maximum numbers of instances, tables and memories; -1 for wasmtime's default.

    Attributes:
        is_calling: Whether a call is in progress.
        memory: The memory that a core module exports to its host functions; empty before the first one runs.
        resources: The host objects of a component.
        charge: Set if a component has functions of its own types.
    """

    __slots__ = (
        *("_address", "_block", "_borrowed", "_context", "_engine", "_errno_result", "_future", "_handle"),
        *("_has_wasi", "_linker", "_scratch", "_value_result", "is_calling", "memory", "resources"),
        *("_functions", "charge"),
    )

    def __init__(
        self,
        engine: NativeEngine,
        table_elements: int = -1,
        counts: tuple[int, int, int] = (-1, -1, -1),
    ) -> None:
        self._engine: NativeEngine | None = engine  # keeps the allocators' callbacks alive
        block = Buffer(_BLOCK_BYTES)
        self._block, self._address = block._view, block.address  # the view keeps the bytes alive
        self._scratch = block.address + _VALUE  # room for one value, for out-pointers
        self._future = self._errno_result = self._value_result = 0
        self._borrowed: Borrowed | None = None
        self._linker: object = None
        self._functions: dict[object, bytes] = {}  # the handles of a component's exports that were called
        self._has_wasi = self.is_calling = False
        self.memory = _NO_MEMORY
        self.resources: Resources | None = None
        self.charge: Charge | None = None
        # SAFETY: The engine is open, and the context is valid until `close`.
        self._handle = capi.store_new(engine.handle, 0, 0)
        self._context = context = capi.store_context(self._handle)
        capi.context_set_epoch_deadline(context, 1)
        # Without this, the engine would trap the guest at the deadline instead of ending its slice.
        capi.context_epoch_yield_and_update(context, 1)
        capi.store_limiter(self._handle, -1, table_elements, *counts)

    @property
    def context(self) -> int:
        """The store's context, for this package. No call may be in progress, unless it is in a host call."""
        return self._context or capi.open_handle(0, "store")

    @property
    def instance(self) -> Instance:
        """The slot for the guest's own instance."""
        return Instance(self, self._block[_INSTANCE:], self._address + _INSTANCE)

    def renew_time_slice(self) -> None:
        """Let the suspended call run until the next epoch, however many have passed."""
        capi.context_set_epoch_deadline(self.context, 1)  # SAFETY: it only stores a number

    def set_wasi(
        self,
        arguments: Sequence[bytes] = (),
        environment: Sequence[tuple[bytes, bytes]] = (),
    ) -> None:
        """Create wasmtime's WASI state, which has no directories."""
        context, config = self.context, capi.wasi_config_new()
        # SAFETY: Each array has as many strings as its count says, and wasmtime copies them.
        if arguments:
            capi.wasi_config_set_argv(config, len(arguments), capi.string_array(arguments))
        if environment:
            names, values = map(capi.string_array, zip(*environment, strict=True))
            capi.wasi_config_set_env(config, len(environment), names, values)
        capi.raise_if_error(capi.context_set_wasi(context, config))  # SAFETY: it takes `config`
        self._has_wasi = True

    def _scratch_words(self) -> tuple[int, int]:
        return capi.VECTOR.unpack_from(self._block, _VALUE)

    def _set_scratch(self, value: bytes) -> None:
        self._block[_VALUE:] = value

    # --- calls ---
    def _out_pointers(self) -> tuple[int, int]:
        """Return the addresses for the trap and the error of a new call."""
        if self._future:
            raise InternalError("a store cannot start a call while another is in progress")
        return self._address + _TRAP, self._address + _ERROR

    def _begin(self, future: int, borrowed: Borrowed | None = None) -> None:
        self._future, self.is_calling = future, True
        old, self._borrowed = self._borrowed, borrowed
        if old is not None and old is not borrowed:
            old.free()

    def begin_call(self, name: bytes) -> None:
        """Start calling a function of `instance`. The call fails if it has parameters or results."""
        out, context, block = self._out_pointers(), self.context, self._block
        instance, extern = self._address + _INSTANCE, self._address + _FUNCTION
        # SAFETY: The slot is filled, and only this method writes to `_FUNCTION`, which the call borrows.
        if not (
            any(block[_INSTANCE : _INSTANCE + 8])
            and capi.instance_export_get(context, instance, name, len(name), extern)
            and block[_FUNCTION] == capi.EXTERN_FUNC
        ):
            raise InternalError(f"the instance has no function named {name.decode()}")
        self._begin(capi.func_call_async(context, extern + capi.PAYLOAD_OFFSET, 0, 0, 0, 0, *out))

    def poll(self) -> bool:
        """Run the call until it finishes, yields or waits in a host call. Return True if it has finished."""
        POLLED_STORES[get_ident()] = self
        # SAFETY: Invariants 1 and 2. Polling a finished future aborts, so `is_calling` excludes that.
        if self.is_calling and not capi.call_future_poll(self._future):
            return False
        self.is_calling = False
        return True

    def finish(self) -> Failure | None:
        """End the current call, cancelling it if it has not finished. Return its failure, if any."""
        future, self._future, self.is_calling = self._future, 0, False
        self._errno_result = self._value_result = 0  # invariant 4
        if future:
            capi.call_future_delete(future)  # SAFETY: deleted once, and before its store
        trap, error = _TRAP_AND_ERROR.unpack_from(self._block, _TRAP)
        if not trap and not error:
            return None
        _TRAP_AND_ERROR.pack_into(self._block, _TRAP, 0, 0)  # or the next call would free it again
        return Failure(*capi.take_trap(trap)) if trap else Failure(None, capi.take_error_message(error))

    def close(self) -> None:
        """Delete the store, and with it its instances, memories and stack. Idempotent."""
        if self._future:
            self.finish()
        handle, self._handle, self._context = self._handle, 0, 0
        if handle:
            capi.store_delete(handle)  # SAFETY: deleted once; `context` now raises
        if self._borrowed is not None:
            self._borrowed.free()
        self._borrowed = self._linker = self._engine = self.resources = self.charge = None
        self._functions.clear()

    # --- host calls ---
    def _suspend(self, continuation: int, errno_result: int, value_result: int) -> None:
        """Make the call wait for `complete_host_call`. Only a host function's callback may call this."""
        # SAFETY: The callback's out-pointer; invariant 3.
        _write_continuation(continuation, capi.STRLEN, self._address + _DONE_FLAG, 0)
        self._block[_DONE_FLAG] = 0
        self._errno_result, self._value_result = errno_result, value_result

    def complete_host_call(self, errno: int) -> None:
        """Let the guest continue at the next `poll`. A core host function returns `errno`."""
        if self._errno_result:
            _write_errno(self._errno_result, capi.KIND_I32, errno)  # SAFETY: invariant 4
        self._errno_result = self._value_result = 0
        self._block[_DONE_FLAG] = 1
        POLLED_STORES[get_ident()] = self  # the handler may have run another store on this thread

    def _find_memory(self, caller: int) -> None:
        extern = self._address + _EXTERN
        # SAFETY: `caller` is valid during the callback, and `extern` has room for a `wasmtime_extern_t`.
        if capi.caller_export_get(caller, b"memory", 6, extern):
            self.memory = self._memory_of_extern()

    def _memory_of_extern(self) -> Region:
        if self._block[_EXTERN] != capi.EXTERN_MEMORY:
            return Region()
        # SAFETY: The extern is a memory of this store. Its address only selects a loan, and is not kept.
        return loan_at(capi.memory_data(self.context, self._address + _EXTERN + capi.PAYLOAD_OFFSET))


class Instance:
    """A slot for an instance in a store. It has no exports until an instantiation has filled it."""

    __slots__ = ("_slot", "address", "store")

    def __init__(self, store: Store, slot: memoryview, address: int) -> None:
        self.store, self._slot, self.address = store, slot, address

    @property
    def exists(self) -> bool:
        """Whether the slot is filled. Its first word is the store's id, which is never 0."""
        return any(self._slot[:8])

    def free(self) -> None:
        """Do nothing: an instantiation borrows only the slot."""

    def _find(self, name: bytes, kind: int) -> int:
        """Return the address of an export's `wasmtime_extern_t`, or 0 if there is none of that kind."""
        store = self.store
        extern = store._address + _EXTERN
        # SAFETY: The slot holds a core instance of this store, and `extern` has room for the result.
        if not self.exists or not capi.instance_export_get(
            store.context, self.address, name, len(name), extern
        ):
            return 0
        return extern if kind == store._block[_EXTERN] else 0

    def memory(self, name: bytes, *, grow_by: int = 0) -> Region:
        """Return an exported memory, or an empty region if there is none or it cannot grow by some pages."""
        store, extern = self.store, self._find(name, capi.EXTERN_MEMORY)
        if not extern:
            return Region()
        handle, old_size = extern + capi.PAYLOAD_OFFSET, store._scratch
        if grow_by and (
            error := capi.memory_grow(store.context, handle, grow_by, old_size)
        ):  # SAFETY: a memory
            capi.take_error_message(error)
            return Region()
        return store._memory_of_extern()


class CoreCallback:
    """The native side of a host function for core modules.

    Args:
        parameters: "i" for each i32 and "l" for each i64.
        returns: Whether the function returns an i32.
        on_call: Receives the store and the arguments, as unsigned integers. It runs on the guest's stack. The
            guest waits until `Store.complete_host_call`.
        on_error: Receives any exception from `on_call`, and must not raise.
    """

    __slots__ = ("address", "parameters", "returns")

    def __init__(
        self,
        parameters: str,
        on_call: Callable[[Store, tuple[int, ...]], None],
        on_error: Callable[[BaseException], None],
        *,
        returns: bool,
    ) -> None:
        layout = struct.Struct("<" + "".join("8xI20x" if kind == "i" else "8xQ16x" for kind in parameters))
        read_arguments, stores = native_reader(layout), POLLED_STORES

        def callback(
            _env: int, caller: int, arguments: int, _n: int, results: int, _m: int, _trap: int, then: int
        ) -> None:
            try:
                store = stores[get_ident()]
                store._suspend(then, results if returns else 0, 0)
                if store.memory is _NO_MEMORY:
                    store._find_memory(caller)
                # SAFETY: wasmtime has checked the import against the type that `Linker.define` states.
                on_call(store, read_arguments(arguments))
            except BaseException as error:  # noqa: BLE001 - no exception may unwind through the engine
                on_error(error)

        _CALLBACKS.append(made := capi.ASYNC_CALLBACK(callback))
        self.address, self.parameters, self.returns = capi.callback_address(made), parameters, returns


class Linker:
    """Resolves the imports of core modules. It starts with wasmtime's WASI functions.

    Those functions abort the node if their store has no WASI state (`Store.set_wasi`).
    """

    __slots__ = ("_handle",)

    def __init__(self, source: NativeEngine | Linker) -> None:
        self._handle = 0
        if isinstance(source, Linker):
            self._handle = capi.linker_clone(source._handle)  # SAFETY: valid until its `__del__`
            return
        self._handle = capi.linker_new(source.handle)  # SAFETY: the engine is open
        capi.linker_allow_shadowing(self._handle, True)
        capi.raise_if_error(capi.linker_define_wasi(self._handle))

    def __del__(self, delete: Callable[[int], int] = capi.linker_delete) -> None:
        if self._handle:
            delete(self._handle)  # SAFETY: an instantiation in progress keeps this object alive

    def define(self, module: bytes, name: bytes, function: CoreCallback) -> None:
        """Define a host function."""
        takes = _value_types([_KIND_BY_LETTER[letter] for letter in function.parameters])
        gives = _value_types([capi.KIND_I32] if function.returns else [])
        kind = capi.functype_new(takes.address, gives.address)  # SAFETY: it takes the vectors' content
        error = capi.linker_define_async_func(  # SAFETY: invariant 5
            self._handle, module, len(module), name, len(name), kind, function.address, 0, 0
        )
        capi.functype_delete(kind)
        capi.raise_if_error(error)

    def begin_instance(self, module: Module, store: Store) -> None:
        """Start creating `store.instance`."""
        slot = store.instance
        out = store._out_pointers()
        store._linker = self, module
        # SAFETY: The store keeps the linker, the module and the slot alive.
        future = capi.linker_instantiate_async(self._handle, store.context, module.handle, slot.address, *out)
        store._begin(future, slot)


def _value_types(kinds: list[int]) -> Buffer:
    vector = Buffer(capi.VECTOR.size)
    types = Buffer(struct.pack(f"<{len(kinds)}Q", *map(capi.valtype_new, kinds)))
    capi.valtype_vec_new(vector.address, len(kinds), types.address)  # SAFETY: it copies that many pointers
    return vector


class LinkedModule:
    """A module whose imports are resolved, so that instantiating it needs no lookups."""

    __slots__ = ("_handle",)

    def __init__(self, linker: Linker, module: Module) -> None:
        self._handle, out = 0, Buffer(8)
        # SAFETY: The result has its own references to the module and the functions.
        capi.raise_if_error(capi.linker_instantiate_pre(linker._handle, module.handle, out.address))
        self._handle = capi.pointer_in(out)

    def __del__(self, delete: Callable[[int], int] = capi.instance_pre_delete) -> None:
        if self._handle:
            delete(self._handle)  # SAFETY: an instantiation in progress keeps this object alive

    def begin_instance(self, store: Store) -> None:
        """Start creating `store.instance`."""
        out = store._out_pointers()
        store._linker = self
        # SAFETY: The store keeps this object alive, and owns the slot.
        store._begin(
            capi.instance_pre_instantiate_async(self._handle, store.context, store._address + _INSTANCE, *out)
        )

    def instantiate(self, store: Store) -> Instance:
        """Create `store.instance` on this thread's stack. The module must be the host's own."""
        trap, _ = store._out_pointers()
        slot = store.instance
        # SAFETY: The store owns the slot.
        capi.raise_if_error(capi.instance_pre_instantiate(self._handle, store.context, slot.address, trap))
        if (failure := store.finish()) is not None:
            raise InternalError(f"wasmtime: {failure.message}")
        return slot
