"""The wasmtime linkers that resolve a program's imports.

Most processes share one linker. A process with granted directories has its own.

Invariants:

1. Imports come from only two sources: wasmtime's native WASI functions, and this engine's host functions.
   Only a process with granted directories gets wasmtime's path functions.
2. Processes without directories share everything but their store: imports are resolved once per program.
3. A process with directories has its own linkers, because its trampolines and router are instances in its
   store.
"""

from __future__ import annotations

import ctypes
import threading
from typing import TYPE_CHECKING, Final

from wetware.wasm import capi
from wetware.wasm.engine import Engine, Module, wat_to_wasm
from wetware.wasm.hostcall import HostFunction
from wetware.wasm.wasi import abi
from wetware.wasm.wasi.descriptor_router import (
    FILE_FUNCTIONS,
    LISTING_ADDRESS,
    ROUTED_FUNCTIONS,
    trampoline_and_router_wat,
)
from wetware.wasm.wasi.functions import copy_entries_to_guest, host_functions
from wetware.wasm.wasi.listing import Listing, Listings

if TYPE_CHECKING:
    from collections.abc import Mapping

    from wetware.wasm.caller import Guest

__all__ = ["FileCallRouting", "Linkage"]

_MAX_IDLE_ROUTERS: Final = 32
MAX_DESCRIPTORS: Final = (1 << 31) - 1
"""The highest descriptor limit that the router supports: WASI descriptors have 31 bits."""


class Linkage:
    """An engine's linkers and their host functions. Must be closed before the engine.

    Args:
        engine: The engine whose modules are linked.
        inline: Whether host functions make their first attempt in the callback (invariant 5 of
            `hostcall.py`).
        instead: Host functions that replace the standard ones of the same name.
    """

    def __init__(
        self, engine: Engine, *, inline: bool = False, instead: Mapping[str, HostFunction] | None = None
    ) -> None:
        self._engine = engine
        self._inline = inline
        self._functions: dict[str, HostFunction] = host_functions(inline=inline) | dict(instead or {})
        self.shared = self._linker()
        for function in self._functions.values():
            function.define(self.shared)
        self._router_base = 0
        self._files_base = 0
        self._for_router: list[HostFunction] = []
        self._lock = threading.Lock()
        self._routers: dict[tuple[frozenset[str], int, int, int, bool], _RouterModules] = {}

    def _linker(self) -> int:
        linker = capi.linker_new(self._engine.address)
        capi.linker_allow_shadowing(linker, True)
        capi.raise_if_error(capi.linker_define_wasi(linker))
        return linker

    def close(self) -> None:
        for router in self._routers.values():
            router.close()
        self._routers.clear()
        for linker in (self.shared, self._router_base, self._files_base):
            if linker:
                capi.linker_delete(linker)
        self.shared = self._router_base = self._files_base = 0

    def pre_instantiate(self, module: Module) -> int:
        """Resolve a module's imports once, so that instantiating it needs no lookups."""
        out = ctypes.c_size_t()
        capi.raise_if_error(capi.linker_instantiate_pre(self.shared, module.address, ctypes.addressof(out)))
        return out.value

    def files_linker(self) -> int:
        """Return a linker that uses wasmtime's WASI functions for paths, and wetware's own otherwise."""
        with self._lock:
            if not self._files_base:
                linker = self._linker()
                for name, function in self._functions.items():
                    if name not in FILE_FUNCTIONS:
                        function.define(linker)
                self._files_base = linker
            return self._files_base

    def router_linker(self) -> int:
        """Return a linker with wasmtime's WASI functions, and with wetware's under the import module `ww`."""
        with self._lock:
            if not self._router_base:
                linker = self._linker()
                for name in sorted(ROUTED_FUNCTIONS - {"path_open"}):
                    ours = self._functions[name].attempt
                    function = HostFunction(
                        "ww", name, abi.SIGNATURES[name], returns=True, attempt=ours, inline=self._inline
                    )
                    self._for_router.append(function)
                    function.define(linker)
                listed = HostFunction(
                    "ww", "listed", abi.SIGNATURES["fd_readdir"], returns=True, attempt=_finish_readdir
                )
                self._for_router.append(listed)
                listed.define(linker)
                self._router_base = linker
            return self._router_base

    def router_modules(
        self, imported: frozenset[str], streams: int, directories: int, limit: int, *, late: bool
    ) -> _RouterModules:
        """Return the compiled trampoline and router modules, which dispatch WASI calls by descriptor.

        The modules are compiled once per combination of arguments. The caller must release them with
        `release_router`.
        """
        key = (imported, streams, directories, limit, late)
        with self._lock:
            found = self._routers.get(key)
            if found is None:
                for old in [k for k, r in self._routers.items() if not r.users][:-_MAX_IDLE_ROUTERS]:
                    self._routers.pop(old).close()
                texts = trampoline_and_router_wat(imported, streams, directories, limit, late=late)
                compiled = (self._engine.compile(wat_to_wasm(text.encode())) for text in texts)
                found = self._routers[key] = _RouterModules(*compiled)
            found.users += 1
            return found

    def release_router(self, router: _RouterModules) -> None:
        """Release the modules from `router_modules`, once no instance of them remains."""
        with self._lock:
            router.users -= 1


class _RouterModules:
    """The compiled trampoline and router modules, with the number of processes that use them."""

    __slots__ = ("router", "trampolines", "users")

    def __init__(self, trampolines: Module, router: Module) -> None:
        self.trampolines = trampolines
        self.router = router
        self.users = 0

    def close(self) -> None:
        self.trampolines.close()
        self.router.close()


class FileCallRouting:
    """The helper instances that dispatch file calls for a process with granted directories.

    The trampolines are instantiated in phase 0, the guest in phase 1, and the router in phase 2. The guest's
    `_start` is called afterwards.
    """

    __slots__ = (
        "_guest_linker",
        "_linkage",
        "_listing_memory",
        "_module",
        "_modules",
        "_names",
        "_router",
        "_router_linker",
        "listings",
        "router_address",
    )

    def __init__(self, linkage: Linkage, module: Module, imported: frozenset[str], fiber: Guest) -> None:
        assert fiber.wasi is not None
        self._linkage = linkage
        self._module = module
        self._names = imported & ROUTED_FUNCTIONS
        self._modules = linkage.router_modules(
            self._names,
            fiber.streams,
            len(fiber.wasi.directories),
            min(fiber.limits.descriptors, MAX_DESCRIPTORS),
            late=fiber.deferred_channel is not None,
        )
        self._guest_linker = capi.linker_clone(linkage.files_linker())
        self._router_linker = capi.linker_clone(linkage.router_linker())
        self._router = ctypes.create_string_buffer(capi.INSTANCE_SIZE)
        self.router_address = ctypes.addressof(self._router)
        self._listing_memory = ctypes.create_string_buffer(capi.EXTERN_SIZE)
        self.listings = Listings()

    def begin_instantiation(self, fiber: Guest, phase: int, guest: int, trap: int, error: int) -> int:
        """Start instantiating the module of the given startup phase, and return the wasmtime future.

        The handle of the guest's instance is written to the address `guest`.
        """
        context = fiber.context
        router = self.router_address
        fiber.for_host = phase == 0  # the trampolines' memory, into which directories are read
        if phase == 0:
            linker, module, instance = self._guest_linker, self._modules.trampolines, router
        elif phase == 1:
            for name in sorted(self._names):
                self._define_export_in_linker(
                    context, self._guest_linker, router, abi.MODULE_NAME, name, name
                )
            self._define_export_in_linker(context, self._router_linker, router, "trampolines", "t", "t")
            if "fd_readdir" in self._names:
                self._define_export_in_linker(
                    context, self._router_linker, router, "trampolines", "list", "list"
                )
                memory = ctypes.addressof(self._listing_memory)
                capi.instance_export_get(context, router, b"memory", 6, memory)
            linker, module, instance = self._guest_linker, self._module, guest
        else:
            self._define_export_in_linker(context, self._router_linker, guest, "guest", "memory", "memory")
            linker, module, instance = self._router_linker, self._modules.router, router
        return capi.linker_instantiate_async(linker, context, module.address, instance, trap, error)

    @staticmethod
    def _define_export_in_linker(
        context: int, linker: int, instance: int, module: str, name: str, export: str
    ) -> None:
        extern = ctypes.create_string_buffer(capi.EXTERN_SIZE)
        at = ctypes.addressof(extern)
        exported, into, called = export.encode(), module.encode(), name.encode()
        if not capi.instance_export_get(context, instance, exported, len(exported), at):
            raise RuntimeError(f"the instance has no export named {export}")
        capi.raise_if_error(capi.linker_define(linker, context, into, len(into), called, len(called), at))

    def on_directory_read(self, context: int, cookie: int) -> Listing:
        """Return the directory entries that the helper function `list` has just read into its memory."""
        memory = ctypes.addressof(self._listing_memory) + 8
        base, room = (
            capi.memory_data(context, memory),
            capi.memory_data_size(context, memory) - LISTING_ADDRESS,
        )
        used = int.from_bytes(ctypes.string_at(base, 4), "little")
        return Listing(cookie, ctypes.string_at(base + LISTING_ADDRESS, used), complete=used < room)

    def close(self) -> None:
        """Free the process's linkers and release its modules. The store must already be deleted."""
        capi.linker_delete(self._guest_linker)
        capi.linker_delete(self._router_linker)
        self._linkage.release_router(self._modules)


def _finish_readdir(fiber: Guest, fd: int, pointer: int, length: int, cookie: int, used: int) -> int | None:
    """Complete `fd_readdir` for a directory that the router has just read."""
    routing: FileCallRouting = fiber.keep
    routing.listings.cache_listing(fd, routing.on_directory_read(fiber.context, cookie))
    return copy_entries_to_guest(fiber, fd, pointer, length, cookie, used)
