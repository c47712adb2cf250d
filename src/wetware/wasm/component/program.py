"""Runnable compiled components, mainly WASI 0.2 commands.

Invariants:

1. One linker, created with the program, resolves its imports. Each process has its own resources (`handles`).
2. A command's process is one call of `run` in `wasi:cli/run`. If that returns an error, the exit code is 1.
3. The memory limit bounds the sum of all memories and tables in the component, each counted once. A component
   that instantiates a module with its own memory more than once fails to start.
"""

from __future__ import annotations

import ctypes
from functools import partial
from typing import TYPE_CHECKING, Final

from wetware.process.reasons import Exited, ExitReason, Limit
from wetware.wasm import capi
from wetware.wasm.component.linkage import RUN_INTERFACE, ComponentLinkage
from wetware.wasm.memory_budget import memory_budget
from wetware.wasm.memory_maps import memory_map_count
from wetware.wasm.program import Program
from wetware.wasm.wasi import abi
from wetware.wasm.wasi2.interfaces import base_name, imports_wasmtime_interface

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from wetware.wasm.caller import Guest
    from wetware.wasm.component.reader import ComponentInfo
    from wetware.wasm.engine import Component, Engine
    from wetware.wasm.loading.bytecode import BytecodeCache
    from wetware.wasm.loading.cid import Cid
    from wetware.wasm.loading.types import MemoryType, TableType

__all__ = ["Call", "ComponentProgram", "ComponentProgramBase"]

_HOST_INTERFACE: Final = "ww:guest/host"
_TCP_INTERFACE: Final = "wasi:sockets/tcp"


class Call:
    """A call of an exported function.

    This object owns the memory for the function's handle, the arguments and the result. `returns` says
    whether the function has a result.
    """

    __slots__ = ("_function", "arguments", "count", "path", "result", "returns")

    def __init__(self, arguments: list[bytes], *, returns: bool = True) -> None:
        self.returns = returns
        self.path: list[bytes] = []
        self._function = ctypes.create_string_buffer(capi.COMPONENT_FUNC_SIZE)
        self.count = len(arguments)
        self.arguments = ctypes.create_string_buffer(b"".join(arguments), 32 * max(1, self.count))
        self.result = ctypes.create_string_buffer(capi.COMPONENT_VAL_SIZE)

    def begin(self, context: int, instance: int, path: list[bytes], error: int) -> int:
        """Start calling the export at `path`, and return the call's future."""
        index = 0
        for name in path:
            inner = capi.component_instance_get_export_index(instance, context, index, name, len(name))
            if index:
                capi.component_export_index_delete(index)
            if not inner:
                raise RuntimeError(f"the instance has no export named {name.decode()}")
            index = inner
        function = ctypes.addressof(self._function)
        found = capi.component_instance_get_func(instance, context, index, function)
        capi.component_export_index_delete(index)
        if not found:
            raise RuntimeError(f"export {path[-1].decode()} is not a function")
        self.path = path
        return self.repeat(context, error)

    def repeat(self, context: int, error: int) -> int:
        """Start another call of the export that `begin` has found, and return the call's future."""
        return capi.component_func_call_async(
            *(ctypes.addressof(self._function), context, ctypes.addressof(self.arguments), self.count),
            *(ctypes.addressof(self.result), int(self.returns), error),
        )

    def close(self) -> None:
        """Free the argument and result values. Call this after the store is deleted."""
        start = ctypes.addressof(self.arguments)
        for index in range(self.count):
            capi.component_val_delete(start + index * capi.COMPONENT_VAL_SIZE)
        self.count = 0
        capi.component_val_delete(ctypes.addressof(self.result))
        ctypes.memset(self.result, 0, capi.COMPONENT_VAL_SIZE)


class ComponentProgramBase(Program):
    """A program that runs by instantiating a component and calling one export (`begin_call`)."""

    is_component = True

    __slots__ = ("_address", "_linkage", "_linker", "_native")

    def __init__(
        self,
        engine: Engine,
        bytecode: BytecodeCache,
        cid: Cid,
        size: int,
        memories: Sequence[MemoryType],
        tables: Sequence[TableType],
        linkage: ComponentLinkage,
        linker: int,
        address: int,
        *,
        native: bool,
    ) -> None:
        super().__init__(engine, bytecode, cid, size, partial(memory_budget, memories, tables))
        self.counts = (-1, len(tables), len(memories))
        self.maps = memory_map_count(len(memories))
        self._linkage = linkage  # keeps alive the callbacks that the linker points to
        self._linker = linker
        self._native = native  # whether the linker has `PROVIDED_BY_WASMTIME` interfaces
        self._address = address

    def begin_call(self, fiber: Guest, instance: int, error: int) -> int:
        """Start calling the program's export, and return the call's future.

        The call is stored in `fiber.keep`, so that its memory is not freed while it runs.
        """
        raise NotImplementedError

    def precompile_helpers(self, fiber: Guest) -> None:
        self._linkage.precompile_helpers(fiber)

    def prepare(self, fiber: Guest) -> None:
        fiber.open_channel(abi.CHANNEL_DESCRIPTOR)  # a component has no descriptor numbers that could clash
        fiber.handles = self._linkage.handles(fiber)
        capi.raise_if_error(
            capi.context_set_wasi(fiber.context, capi.wasi_config_new())
        )  # for `PROVIDED_BY_WASMTIME`

    def begin_instance(self, fiber: Guest, instance: int, _trap: int, error: int) -> int:
        return capi.component_linker_instantiate_async(
            self._linker, fiber.context, self._address, instance, error
        )

    def start_next_phase(self, fiber: Guest, phase: int, instance: int, _trap: int, error: int) -> int | None:
        return None if phase else self.begin_call(fiber, instance, error)

    def is_guest_instantiated(self, _fiber: Guest, _phase: int) -> bool:
        return False

    def abnormal_exit_reason(self, fiber: Guest, reason: ExitReason) -> ExitReason:
        """Return the exit reason for an abnormal exit.

        If the process was denied memory or a file because of a limit, that limit is reported instead of
        `reason`.
        """
        files = fiber.handles.files if fiber.handles is not None else None
        if not fiber.refused_memory and files is not None and files.refused:
            return Limit("descriptors", None, fiber.limits.descriptors, str(reason))
        return super().abnormal_exit_reason(fiber, reason)

    def release_instance(self, fiber: Guest) -> None:
        if fiber.handles is not None:
            fiber.handles.close()
        if fiber.keep is not None:
            fiber.keep.close()
            fiber.keep = None


class ComponentProgram(ComponentProgramBase):
    """A compiled command with its imports resolved; `info` has the component's declarations."""

    __slots__ = ("_path", "component", "info")

    def __init__(
        self,
        engine: Engine,
        linkage: ComponentLinkage,
        bytecode: BytecodeCache,
        component: Component,
        cid: Cid,
        size: int,
        info: ComponentInfo,
    ) -> None:
        self.component = component
        native = imports_wasmtime_interface(info.imports)
        super().__init__(
            *(engine, bytecode, cid, size, info.memories, info.tables),
            *(linkage, linkage.linker(component.address, native=native), component.address),
            native=native,
        )
        self.can_talk = any(base_name(name) == _HOST_INTERFACE for name in info.imports)
        self.has_sockets = any(base_name(name) == _TCP_INTERFACE for name in info.imports)
        self.info = info
        self._path = [
            *[name.encode() for name in info.exports if base_name(name) == RUN_INTERFACE][:1],
            b"run",
        ]

    def __del__(self, delete: Callable[[int], int] = capi.component_linker_delete) -> None:
        if getattr(self, "_linker", 0):
            delete(self._linker)
            self.component.close()

    def begin_call(self, fiber: Guest, instance: int, error: int) -> int:
        fiber.keep = call = Call([])
        return call.begin(fiber.context, instance, self._path, error)

    def outcome(self, fiber: Guest) -> ExitReason:
        is_ok = fiber.keep.result.raw[8]
        return Exited(0 if is_ok else 1)
