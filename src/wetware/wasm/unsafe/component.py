"""Linking and calling components: the types of their imports, host functions, and exports.

The invariants of `store.py` apply. In addition:

1. wasmtime does not know the type of a host function, and accepts whichever type the component declares.
   `ComponentImports` compares that type with the host's own.
2. A result is written only if wasmtime has made room for one.
3. wasmtime frees a host call's arguments when the callback returns, so the callback decodes them.
"""

from __future__ import annotations

import contextlib
import struct
from threading import get_ident
from typing import TYPE_CHECKING, Final, NamedTuple, Protocol, Self

from wetware.wasm.common.traps import trap
from wetware.wasm.unsafe import capi
from wetware.wasm.unsafe.memory import Buffer, native_reader, read_native, write_native
from wetware.wasm.unsafe.store import POLLED_STORES, Store
from wetware.wasm.unsafe.values import (
    TooLongError,
    arguments_decoder,
    decoder,
    encoder,
    resource_number,
    wrong_type,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping, Sequence

    from wetware.wasm.common.value_types import Signature, ValueType
    from wetware.wasm.unsafe.engine import Component, Module, NativeEngine
    from wetware.wasm.unsafe.values import Decoder, Encoder

__all__ = [
    "AddressCallback",
    "ComponentCallback",
    "ComponentImports",
    "ComponentLinker",
    "Export",
    "ImportedInterface",
    "InstantCallback",
]

_SIZE: Final = capi.COMPONENT_VAL_SIZE
_U32_VALUE: Final = struct.Struct(f"<{capi.PAYLOAD_OFFSET}xI")
_CALLBACKS: Final[list[object]] = []
"""Permanent callbacks. wasmtime has only their addresses, and ctypes frees one that nothing refers to."""


def _keep_forever(callback: capi.Callback) -> int:
    _CALLBACKS.append(callback)
    return capi.callback_address(callback)


# --- the types of imports ---
class ImportedInterface(NamedTuple):
    """An imported instance: its name, its resources, and the number of each function's type."""

    name: str
    resources: list[str]
    functions: dict[str, int]


class ComponentImports:
    """The imported instances of a component, as wasmtime has validated them. Use it in a `with` statement.

    Raises `OverflowError` if the imports and their items number more than `max_items` together, apart from
    `modules` imported core modules.

    Attributes:
        interfaces: The instances, in the order of their imports.
    """

    def __init__(self, engine: NativeEngine, component: Component, max_items: int, modules: int) -> None:
        self._engine, self._items_left = engine, max_items + modules
        self._owned: list[Buffer] = []  # the items, which own the pointers below
        self._functions: list[int] = []
        self._resources: dict[str, list[int]] = {}
        self._enums: dict[ValueType, Buffer] = {}  # the latest enum that matched each of the host's
        self._out = Buffer(3 * 8)
        self.interfaces: list[ImportedInterface] = []
        whole = capi.component_type(component.handle)  # SAFETY: the component is open; deleted once
        try:
            for name, kind, instance in self._items(whole, *capi.COMPONENT_IMPORTS):
                if kind == capi.COMPONENT_ITEM_INSTANCE:
                    self._add_interface(name, instance)
        except BaseException:
            self.__exit__()
            raise
        finally:
            capi.component_type_delete(whole)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_exception: object) -> None:
        self._functions.clear()
        while self._owned:
            item = self._owned.pop()
            capi.component_item_delete(item.address)  # SAFETY: filled by wasmtime; deleted once
        while self._enums:
            _, kind = self._enums.popitem()
            capi.component_valtype_delete(kind.address)  # SAFETY: as above

    def _name(self) -> str:
        # SAFETY: The last call has written a name's address and size. Its type is still alive.
        return read_native(capi.pointer_in(self._out), capi.pointer_in(self._out, 8)).decode()

    def _items(
        self, of: int, count: Callable[..., int], nth: Callable[..., int]
    ) -> Iterator[tuple[str, int, int]]:
        """Yield the name, the kind and the type's pointer of each import or export."""
        engine, out = self._engine.handle, self._out.address
        # Finding the nth item takes n steps, so a long list would block the thread for minutes.
        total = count(of, engine)  # SAFETY: each caller passes a live type
        self._items_left -= total
        if self._items_left < 0:
            raise OverflowError
        for index in range(total):
            if nth(of, engine, index, out, out + 8, out + 16):  # SAFETY: three out-pointers
                name, extern, item = (
                    self._name(),
                    capi.pointer_in(self._out, 16),
                    Buffer(capi.COMPONENT_ITEM_SIZE),
                )
                capi.component_extern_type(extern, item.address)  # SAFETY: it fills the item with a clone
                capi.component_extern_delete(extern)
                self._owned.append(item)
                yield name, item.read(0, 1)[0], capi.pointer_in(item, capi.PAYLOAD_OFFSET)

    def _add_interface(self, name: str, instance: int) -> None:
        self.interfaces.append(interface := ImportedInterface(name, [], {}))
        for item, kind, pointer in self._items(instance, *capi.COMPONENT_INSTANCE_EXPORTS):
            if kind == capi.COMPONENT_ITEM_RESOURCE:
                interface.resources.append(item)
                self._resources.setdefault(item, []).append(pointer)
            elif kind == capi.COMPONENT_ITEM_FUNC:
                interface.functions[item] = len(self._functions)
                self._functions.append(pointer)

    def has_type(self, function: int, signature: Signature, *, numbered: bool) -> bool:
        """Return whether a function has a signature. With `numbered`, its handles must be plain numbers.

        The comparison follows the host's type, so a huge type costs no more than a small one.
        """
        pointer, out = self._functions[function], self._out.address
        # SAFETY: `pointer` is a function type that `_owned` keeps alive, and `_matches` supplies the last
        # out-pointer of each call.
        return (
            not capi.component_func_type_async(pointer)
            and capi.component_func_type_param_count(pointer) == len(signature.parameters)
            and all(
                self._matches(kind, numbered, capi.component_func_type_param_nth, pointer, at, out, out + 8)
                for at, kind in enumerate(signature.parameters)
            )
            and self._matches(signature.result, numbered, capi.component_func_type_result, pointer)
        )

    def _matches(
        self, wanted: ValueType | None, numbered: bool, get: Callable[..., int | None], *arguments: int
    ) -> bool:
        """Fetch a `wasmtime_component_valtype_t` with `get`, and compare it. None stands for no type."""
        found = Buffer(capi.COMPONENT_VALTYPE_SIZE)
        found.write(0, b"\xff")  # no such kind: `get` overwrites it if there is a type
        get(*arguments, found.address)  # SAFETY: each caller states why
        number = found.read(0, 1)[0]
        if number == 0xFF:
            return wanted is None
        try:
            if wanted is None:
                return False
            if numbered and wanted.kind in ("own", "borrow"):
                return capi.COMPONENT_TYPE_KINDS[number : number + 1] == ("u32",)
            if capi.COMPONENT_TYPE_KINDS[number : number + 1] != (wanted.kind,):
                return False
            known = self._enums.get(wanted) if wanted.kind == "enum" else None
            if known is not None and capi.component_valtype_equal(known.address, found.address):
                return True  # most functions return the same long enum of errors
            if not self._content_matches(wanted, numbered, capi.pointer_in(found, capi.PAYLOAD_OFFSET)):
                return False
            if wanted.kind == "enum" and known is None:
                self._enums[wanted], found = found, Buffer(capi.COMPONENT_VALTYPE_SIZE)  # zeros are a bool
            return True
        finally:
            capi.component_valtype_delete(found.address)  # SAFETY: filled by wasmtime; deleted once

    def _content_matches(self, wanted: ValueType, numbered: bool, pointer: int) -> bool:
        # SAFETY: `_matches` has checked that `pointer` is a type of the kind that the functions expect.
        kind, parts, out = wanted.kind, wanted.parts, self._out.address
        if kind in ("own", "borrow"):
            named = self._resources.get(wanted.names[0], ())
            return any(capi.component_resource_type_equal(pointer, each) for each in named)
        if kind in capi.COMPONENT_TYPE_PARTS:
            getters = zip(parts, capi.COMPONENT_TYPE_PARTS[kind], strict=True)
            return all(self._matches(part, numbered, get, pointer) for part, get in getters)
        if kind not in capi.COMPONENT_TYPE_ITEMS:
            return True
        count, nth = capi.COMPONENT_TYPE_ITEMS[kind]
        if count(pointer) != max(len(parts), len(wanted.names)):
            return False
        if kind == "tuple":
            return all(self._matches(part, numbered, nth, pointer, at) for at, part in enumerate(parts))
        outs = (out, out + 8, out + 16) if kind == "variant" else (out, out + 8)
        for at, name in enumerate(wanted.names):
            # The nested comparison reuses the out-pointers, so the name is fetched by a call of its own.
            if parts:
                self._matches(None, numbered, nth, pointer, at, *outs)
            else:
                nth(pointer, at, *outs)
            if self._name() != name or (
                parts and not self._matches(parts[at], numbered, nth, pointer, at, *outs)
            ):
                return False
        return True


# --- host functions ---
class _Definable(Protocol):
    @property
    def address(self) -> int: ...
    @property
    def add(self) -> Callable[..., int]: ...


class ComponentCallback:
    """The native side of a host function for components.

    Args:
        signature: Its type.
        on_call: Receives the store and the decoded arguments, or the error if one is too long. It runs on the
            guest's stack. The guest waits until `set_result` and `Store.complete_host_call`.
        on_error: Receives any exception from decoding or from `on_call`, and must not raise.
        numbered: Whether handles are passed as plain numbers.
    """

    add: Callable[..., int] = capi.component_linker_instance_add_func_async
    __slots__ = ("_encode", "_native", "address")

    def __init__(
        self,
        signature: Signature,
        on_call: Callable[[Store, list[object] | TooLongError], None],
        on_error: Callable[[BaseException], None],
        *,
        numbered: bool,
    ) -> None:
        decode, stores = arguments_decoder(signature.parameters, numbered=numbered), POLLED_STORES
        self._encode = None if signature.result is None else encoder(signature.result, numbered=numbered)
        result_count = int(signature.result is not None)

        def callback(
            _env: int,
            _store: int,
            _type: int,
            given: int,
            n: int,
            results: int,
            m: int,
            _error: int,
            then: int,
        ) -> None:
            try:
                store = stores[get_ident()]
                store._suspend(then, 0, results if m == result_count == 1 else 0)  # invariant 2
                if m != result_count:
                    raise wrong_type()
                if store.charge is not None:  # wasmtime has freed the previous call's arguments
                    store.charge.release()
                try:
                    values: list[object] | TooLongError = decode(given, n, store)
                except TooLongError as refusal:
                    values = refusal.with_traceback(None)
                on_call(store, values)
            except BaseException as error:  # noqa: BLE001 - no exception may unwind through the engine
                on_error(error)

        self._native = capi.COMPONENT_CALLBACK(callback)  # a linker keeps this object alive
        self.address = capi.callback_address(self._native)

    def set_result(self, store: Store, value: object) -> None:
        """Set the result of the call in which a store is suspended."""
        address, store._value_result = store._value_result, 0
        if address and self._encode is not None:
            write_native(address, self._encode(value, store))  # SAFETY: invariant 4 of `store.py`


class InstantCallback:
    """A faster kind of host function, which takes no arguments and returns a number without suspending.

    If `number` raises an exception, the call fails.
    """

    add: Callable[..., int] = capi.component_linker_instance_add_func
    __slots__ = ("address",)

    def __init__(self, result: ValueType, number: Callable[[], object]) -> None:
        encode, stores = encoder(result, numbered=False), POLLED_STORES

        def callback(_env: int, _store: int, _type: int, _given: int, _n: int, results: int, m: int) -> int:
            try:
                if m:
                    write_native(results, encode(number(), stores[get_ident()]))  # SAFETY: invariant 2
            except BaseException as error:  # noqa: BLE001 - no exception may unwind through the engine
                return capi.new_error(f"internal error: {error!r}")
            return 0

        self.address = _keep_forever(capi.COMPONENT_SYNC_CALLBACK(callback))


class AddressCallback:
    """A faster kind of host function, which takes one `u32`, returns nothing and never suspends.

    If `on_call` raises an exception, the call fails.
    """

    add: Callable[..., int] = capi.component_linker_instance_add_func
    __slots__ = ("address",)

    def __init__(self, on_call: Callable[[int], None]) -> None:
        read = native_reader(_U32_VALUE)

        def callback(_env: int, _store: int, _type: int, given: int, n: int, _results: int, m: int) -> int:
            try:
                if n != 1 or m:
                    raise wrong_type()
                # SAFETY: wasmtime passes `n` values. The number is only an offset, whatever its kind.
                on_call(read(given)[0])
            except BaseException as error:  # noqa: BLE001 - no exception may unwind through the engine
                return capi.new_error(f"internal error: {error!r}")
            return 0

        self.address = _keep_forever(capi.COMPONENT_SYNC_CALLBACK(callback))


def _on_missing_function(number: int, *_arguments: int) -> int:
    name = "a function"
    with contextlib.suppress(BaseException):  # no exception may unwind through the engine
        linker = POLLED_STORES[get_ident()]._linker
        assert isinstance(linker, ComponentLinker)
        name = linker._missing[number]
    return capi.new_error(f"the component called {name}, which this host does not provide")


def _on_resource_dropped(_env: int, _store: int, number: int) -> int:
    with contextlib.suppress(BaseException):  # as above; the exit closes whatever remains
        resources = POLLED_STORES[get_ident()].resources
        assert resources is not None
        resources.drop(number)
    return 0


_MISSING_FUNCTION: Final = _keep_forever(capi.COMPONENT_SYNC_CALLBACK(_on_missing_function))
_DESTRUCTOR: Final = _keep_forever(capi.RESOURCE_DESTRUCTOR(_on_resource_dropped))


class ComponentLinker:
    """Resolves the imports of one component.

    Args:
        engine, component: The component, and its engine.
        modules: The core modules that it imports, by name.
        wasi: Whether to start with wasmtime's own WASI 0.2, whose functions `define_interface` replaces.
    """

    __slots__ = ("_component", "_functions", "_handle", "_missing", "_wasi")

    def __init__(
        self, engine: NativeEngine, component: Component, modules: Mapping[str, Module], *, wasi: bool
    ) -> None:
        self._handle = 0
        self._component, self._wasi = component, wasi
        self._missing: list[str] = []
        self._functions: list[object] = []
        self._handle = capi.component_linker_new(engine.handle)  # SAFETY: the engine is open
        if wasi:
            capi.component_linker_allow_shadowing(self._handle, True)
            capi.raise_if_error(capi.component_linker_add_wasip2(self._handle))
        with self._root() as root:
            for name, module in modules.items():
                label = name.encode()
                # SAFETY: The linker takes its own reference to the module.
                capi.raise_if_error(
                    capi.component_linker_instance_add_module(root, label, len(label), module.handle)
                )

    def __del__(self, delete: Callable[[int], int] = capi.component_linker_delete) -> None:
        if self._handle:
            delete(self._handle)  # SAFETY: every store that uses it keeps this object alive

    @contextlib.contextmanager
    def _root(self) -> Iterator[int]:
        root = capi.component_linker_root(self._handle)  # SAFETY: it borrows the linker until it is deleted
        try:
            yield root
        finally:
            capi.component_linker_instance_delete(root)

    def define_function(self, name: str, function: _Definable) -> None:
        """Define an imported function that belongs to no interface."""
        label = name.encode()
        self._functions.append(function)
        with self._root() as root:  # SAFETY: this object keeps the callback alive
            capi.raise_if_error(function.add(root, label, len(label), function.address, 0, 0))

    def define_interface(
        self, name: str, resources: Mapping[str, str], functions: Mapping[str, _Definable | None]
    ) -> None:
        """Define an imported instance.

        Args:
            name: The import's name.
            resources: The host's name for each of its resource types.
            functions: Its functions. A call of one that is None fails with a message that names it.
        """
        out, label = Buffer(8), name.encode()
        self._functions += functions.values()
        with self._root() as root:
            capi.raise_if_error(
                capi.component_linker_instance_add_instance(root, label, len(label), out.address)
            )
            instance = capi.pointer_in(out)
            # SAFETY: `instance` is valid until it is deleted below, and this object keeps the callbacks.
            try:
                for item, resource in resources.items():
                    kind, label = (
                        capi.component_resource_type_new_host(resource_number(resource)),
                        item.encode(),
                    )
                    error = capi.component_linker_instance_add_resource(
                        instance, label, len(label), kind, _DESTRUCTOR, 0, 0
                    )
                    capi.component_resource_type_delete(kind)
                    capi.raise_if_error(error)
                for item, function in functions.items():
                    if function is None:
                        add, callback = capi.component_linker_instance_add_func, _MISSING_FUNCTION
                        self._missing.append(f"{name}.{item}")
                    else:
                        add, callback = function.add, function.address
                    label, environment = item.encode(), max(0, len(self._missing) - 1)
                    capi.raise_if_error(add(instance, label, len(label), callback, environment, 0))
            finally:
                capi.component_linker_instance_delete(instance)

    def begin_instance(self, store: Store) -> None:
        """Start creating `store.instance`."""
        _, error = store._out_pointers()
        if self._wasi and not store._has_wasi:  # or wasmtime's functions would abort the node
            store.set_wasi()
        store._linker = self
        # SAFETY: The store keeps the linker and the component alive, and owns the slot.
        store._begin(
            capi.component_linker_instantiate_async(
                self._handle, store.context, self._component.handle, store.instance.address, error
            )
        )


# --- exports ---
class _Call:
    """The memory that a call of an export borrows: the function's handle, the result and the arguments."""

    __slots__ = ("buffer", "count", "export")

    def __init__(self, export: Export, function: bytes, arguments: Sequence[bytes]) -> None:
        self.export, self.count = export, len(arguments)
        self.buffer = Buffer(function + bytes(_SIZE) + b"".join(arguments))

    def free_arguments(self) -> None:
        first, count, self.count = self.buffer.address + capi.COMPONENT_FUNC_SIZE, self.count, 0
        for index in range(1, count + 1):
            capi.component_val_delete(first + index * _SIZE)  # SAFETY: valid; deleted once

    def free(self) -> None:
        first, count, self.count = self.buffer.address + capi.COMPONENT_FUNC_SIZE, self.count, -1
        for index in range(count + 1):
            capi.component_val_delete(first + index * _SIZE)  # SAFETY: valid (zeros are a bool); deleted once


class Export:
    """A function that the host calls in a component, given by the names on its path and its signature.

    wasmtime fails a call if the component's parameters differ from the signature.
    """

    __slots__ = ("_coders", "_path", "_signature")

    def __init__(self, path: Sequence[str], signature: Signature) -> None:
        self._path, self._signature = [name.encode() for name in path], signature
        self._coders: tuple[list[Encoder], Decoder | None] | None = None

    def prepare(self) -> tuple[list[Encoder], Decoder | None]:
        """Build and keep the encoders and the decoder, which the first call would otherwise do."""
        if self._coders is None:
            parameters, result, _ = self._signature
            encoders = [encoder(kind, numbered=False) for kind in parameters]
            self._coders = encoders, None if result is None else decoder(result, numbered=False)
        return self._coders

    def was_called_last(self, store: Store) -> bool:
        """Return whether the store's latest call is of this export."""
        return isinstance(store._borrowed, _Call) and store._borrowed.export is self

    def begin(self, store: Store, *arguments: object) -> None:
        """Start a call in `store.instance`. Raises `EndOfProcess` if it exports no such function."""
        _, error = store._out_pointers()
        call = store._borrowed
        if arguments or not isinstance(call, _Call) or call.export is not self:
            pairs = zip(self.prepare()[0], arguments, strict=True)
            function = store._functions.get(self) or self._look_up(store)
            call = _Call(self, function, [encode(value, store) for encode, value in pairs])
        result = call.buffer.address + capi.COMPONENT_FUNC_SIZE
        returns = int(self._signature.result is not None)
        # SAFETY: The store keeps the buffer alive. wasmtime replaces the result, which is a valid value.
        future = capi.component_func_call_async(
            call.buffer.address, store.context, result + _SIZE, call.count, result, returns, error
        )
        store._begin(future, call)

    def _look_up(self, store: Store) -> bytes:
        function = Buffer(capi.COMPONENT_FUNC_SIZE)
        if not self._find(store, function.address):
            raise trap(f"the component exports no function {b'.'.join(self._path).decode()}")
        return store._functions.setdefault(self, function.read(0, capi.COMPONENT_FUNC_SIZE))

    def _find(self, store: Store, function: int) -> bool:
        instance, context, index = store.instance, store.context, 0
        if not isinstance(store._linker, ComponentLinker) or not instance.exists:
            return False
        # SAFETY: The slot holds a component's instance. Each index is deleted once, and is never null here.
        for name in self._path:
            outer = index
            index = capi.component_instance_get_export_index(
                instance.address, context, outer, name, len(name)
            )
            if outer:
                capi.component_export_index_delete(outer)
            if not index:
                return False
        found = capi.component_instance_get_func(instance.address, context, index, function)
        capi.component_export_index_delete(index)
        return bool(found)

    def result(self, store: Store) -> object:
        """Return the result of the call that has just finished. Raises `EndOfProcess` for another type."""
        call, decode = store._borrowed, self.prepare()[1]
        assert isinstance(call, _Call)
        assert decode is not None
        return decode(call.buffer.read(capi.COMPONENT_FUNC_SIZE, _SIZE), store)

    def free_arguments(self, store: Store) -> None:
        """Free the arguments of the call that has just finished. `free_result` must follow."""
        store._out_pointers()  # raises if wasmtime still borrows them
        assert isinstance(store._borrowed, _Call)
        store._borrowed.free_arguments()

    def free_result(self, store: Store) -> None:
        """Free all that remains of the call that has just finished."""
        store._out_pointers()  # as above
        call, store._borrowed = store._borrowed, None
        assert call is not None
        call.free()
