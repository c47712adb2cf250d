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

import threading
from functools import cache
from typing import TYPE_CHECKING, Final

from wetware.wasm.common import abi
from wetware.wasm.files.listing import Listing, Listings
from wetware.wasm.memory.host_memory import HostMemory
from wetware.wasm.runtime.engine import Engine, Module, wat_to_wasm
from wetware.wasm.runtime.hostcall import host_function
from wetware.wasm.unsafe.store import LinkedModule, Linker
from wetware.wasm.wasi.descriptor_router import (
    LISTING_ADDRESS,
    PATH_FUNCTIONS,
    ROUTED_FUNCTIONS,
    trampoline_and_router_wat,
)
from wetware.wasm.wasi.functions import copy_entries_to_guest, host_functions

if TYPE_CHECKING:
    from collections.abc import Iterable

    from wetware.wasm.runtime.caller import Guest
    from wetware.wasm.unsafe.store import CoreCallback, Instance, Store

__all__ = ["FileCallRouting", "Linkage"]

_WASI: Final = abi.MODULE_NAME.encode()
_MAX_CACHED_ROUTERS: Final = 32
MAX_DESCRIPTORS: Final = (1 << 31) - 1
"""The highest descriptor limit that the router supports: WASI descriptors have 31 bits."""


class Linkage:
    """An engine's linkers.

    Args:
        engine: The engine whose modules are linked.
        inline: Whether host functions make their first attempt in the callback (invariant 4 of
            `runtime/hostcall.py`).
    """

    def __init__(self, engine: Engine, *, inline: bool = False) -> None:
        self._engine = engine
        self._inline = inline
        self._shared = self._linker(_WASI, host_functions(inline=inline).items())
        self._file_linkers: tuple[Linker, Linker] | None = None
        self._lock = threading.Lock()
        self._routers: dict[tuple[frozenset[str], int, int, int, bool], tuple[Module, Module]] = {}

    def _linker(self, module: bytes, functions: Iterable[tuple[str, CoreCallback]]) -> Linker:
        linker = Linker(self._engine)
        for name, function in functions:
            linker.define(module, name.encode(), function)
        return linker

    def link(self, module: Module) -> LinkedModule:
        """Resolve a module's imports for processes without directories."""
        return LinkedModule(self._shared, module)

    def with_long_arguments(self, base: Linker | None = None) -> Linker:
        """Return a copy of a linker, by default the shared one, for a process whose `WasiSetup.is_long`."""
        from wetware.wasm.wasi.long_arguments import argument_functions  # few programs need it

        linker = Linker(base or self._shared)
        for name, function in argument_functions().items():
            linker.define(_WASI, name.encode(), function)
        return linker

    def file_linkers(self) -> tuple[Linker, Linker]:
        """Return new linkers for a guest with directories, and for its router.

        The first has wetware's own functions, apart from the routed ones. The second has wasmtime's
        functions, and wetware's under the import module `ww`.
        """
        with self._lock:
            if self._file_linkers is None:
                ours, routed = (
                    host_functions(inline=self._inline),
                    host_functions(inline=self._inline, routed=True),
                )
                for_router = [(name, routed[name]) for name in ROUTED_FUNCTIONS - PATH_FUNCTIONS]
                self._file_linkers = (
                    self._linker(_WASI, [item for item in ours.items() if item[0] not in ROUTED_FUNCTIONS]),
                    self._linker(b"ww", [*for_router, ("listed", _listed_function())]),
                )
            return Linker(self._file_linkers[0]), Linker(self._file_linkers[1])

    def router_modules(self, imported: frozenset[str], fiber: Guest) -> tuple[Module, Module]:
        """Return the compiled trampoline and router modules, which dispatch a process's WASI calls."""
        assert fiber.wasi is not None
        names, late = imported & ROUTED_FUNCTIONS, fiber.deferred_channel is not None
        counts = fiber.streams, len(fiber.wasi.directories), min(fiber.limits.descriptors, MAX_DESCRIPTORS)
        with self._lock:
            found = self._routers.pop(key := (names, *counts, late), None)
            if found is None:
                texts = trampoline_and_router_wat(names, *counts, late=late)
                trampolines, router = (self._engine.compile(wat_to_wasm(text.encode())) for text in texts)
                found = trampolines, router
            self._routers[key] = found
            if len(self._routers) > _MAX_CACHED_ROUTERS:  # the processes that use the oldest keep it alive
                del self._routers[next(iter(self._routers))]
            return found


class FileCallRouting:
    """The helper instances that dispatch file calls for a process with granted directories.

    The trampolines are instantiated in phase 0, the guest in phase 1, and the router in phase 2. The guest's
    `_start` is called afterwards.
    """

    __slots__ = ("_linkers", "_module", "_modules", "_names", "_trampolines", "listings", "router")

    def __init__(
        self, linkage: Linkage, module: Module, imported: frozenset[str], fiber: Guest, store: Store
    ) -> None:
        self._module = module
        self._names = imported & ROUTED_FUNCTIONS
        self._modules = linkage.router_modules(imported, fiber)
        self._linkers = linkage.file_linkers()
        if fiber.wasi is not None and fiber.wasi.is_long:
            self._linkers = linkage.with_long_arguments(self._linkers[0]), self._linkers[1]
        self._trampolines: Instance = store.new_instance()
        self.router = store.new_instance()
        self.listings = Listings(HostMemory(fiber))

    def begin_instantiation(self, fiber: Guest, store: Store, phase: int) -> None:
        """Start instantiating the module of the given startup phase."""
        for_guest, for_router = self._linkers
        fiber.for_host = phase == 0  # the trampolines' memory, into which directories are read
        if phase == 0:
            for_guest.begin_instance(self._modules[0], self._trampolines)
        elif phase == 1:
            for name in sorted(self._names):
                for_guest.define_export(_WASI, name.encode(), self._trampolines)
            for_guest.begin_instance(self._module, store.instance)
        else:
            for_router.define_export(b"trampolines", b"t", self._trampolines)
            if "fd_readdir" in self._names:
                for_router.define_export(b"trampolines", b"list", self._trampolines)
            for_router.define_export(b"guest", b"memory", store.instance)
            for_router.begin_instance(self._modules[1], self.router)

    def on_directory_read(self, cookie: int) -> Listing:
        """Return the directory entries that the helper function `list` has just read into its memory."""
        memory = self._trampolines.memory(b"memory")
        used = memory.read_u32(0)
        return Listing(
            cookie, memory.read(LISTING_ADDRESS, used), complete=LISTING_ADDRESS + used < memory.size
        )


def _finish_readdir(fiber: Guest, fd: int, pointer: int, length: int, cookie: int, used: int) -> int | None:
    """Complete `fd_readdir` for a directory that the router has just read."""
    routing: FileCallRouting = fiber.keep
    routing.listings.cache_listing(fd, routing.on_directory_read(cookie))
    return copy_entries_to_guest(fiber, fd, pointer, length, cookie, used)


@cache
def _listed_function() -> CoreCallback:
    return host_function("fd_readdir", _finish_readdir, inline=False)
