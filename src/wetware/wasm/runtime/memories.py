"""Allocates the linear memories of guests, and handles each `memory.grow`.

The engine calls its memory creator for each new memory and each growth. A refused growth returns -1 to the
program, as the specification requires. The refusal is recorded, so that a resulting exit is reported as the
memory limit (`Program.abnormal_exit_reason`).

Invariants:

1. Code without bounds checks (`COMMAND` and `WORKER` in `engine.py`) relies on inaccessible pages. Each
   memory has a guard before it, and is followed by the full reservation and guard that the engine requests.
   Nothing beyond its current size is accessible, also after it was grown and reused.
2. The engine calls on whichever thread polls a fiber. The memory is charged to that fiber (`CURRENT_FIBERS`,
   `Fiber.charge_memory`). The host's own memories in the same store are not counted.
3. A pooled memory is given only to a request for the same size, reservation and guard.
4. Memories are zeroed and reused by later processes. A new mapping, with a fault for every page touched,
   would take 10 to 50 % of a short process's run time.
5. The threads of a Python process share one memory, which the main thread's store owns (`threads.py`).
   RATIONALE.md states the conditions under which that is safe.
"""

from __future__ import annotations

import errno
import threading
from threading import get_ident
from typing import TYPE_CHECKING, Final

from wetware.wasm.memory.dirty_pages import DIRTY_PAGE_SCANNER
from wetware.wasm.runtime.concurrency import CONCURRENT_RUNS
from wetware.wasm.runtime.hostcall import CURRENT_FIBERS
from wetware.wasm.unsafe.memory import MAX_MAPPING_BYTES, PAGE_BYTES, Mapping

if TYPE_CHECKING:
    from wetware.wasm.memory.dirty_pages import DirtyPageScanner
    from wetware.wasm.runtime.caller import Guest
    from wetware.wasm.unsafe.engine import MemoryRequest

__all__ = ["Memories", "Memory", "ZeroedMemory", "has_address_space"]

MAX_POOLED_MEMORIES: Final = 2 * CONCURRENT_RUNS + 4
"""The maximum number of memories pooled for reuse."""
MAX_FULL_CLEAR_BYTES: Final = 64 << 10
"""The size up to which zeroing a whole memory is faster than finding its dirty pages."""
HEADROOM_BYTES: Final = 16 << 20
"""The address space that is reserved after a memory, so that the memory can grow in place."""


def has_address_space() -> bool:
    """Return whether there is enough address space for thousands of memories.

    This assumes that each memory reserves wasmtime's default amount of address space.

    The address space can be too small under `ulimit -v`, or on aarch64 kernels that limit it to 512 GiB.
    """
    try:
        Mapping(MAX_MAPPING_BYTES).unmap()  # what 16,000 memories with full reservations would need
    except OSError:
        return False
    return True


def _over_limit() -> MemoryError:
    return MemoryError("the memory limit is reached")


class Memory:
    """A linear memory: the first `size` bytes of a mapping.

    Attributes:
        request: The request that it was made for.
        owner: The fiber that the memory is charged to; None if the memory belongs to the host.
        stores: The number of stores that use it.
    """

    __slots__ = ("mapping", "owner", "request", "size", "stores")

    def __init__(self, mapping: Mapping, size: int, request: MemoryRequest) -> None:
        self.mapping, self.size, self.request = mapping, size, request
        self.owner: Guest | None = None
        self.stores = 0

    @property
    def capacity(self) -> int:
        """The capacity to report to the engine."""
        return self.mapping.room

    def grow(self, size: int) -> None:
        """Grow the memory. If this raises `OSError`, the memory is unchanged."""
        if size > self.mapping.size:
            self.mapping.resize(size)
        self.size = size

    def _shrink(self, size: int) -> None:
        """Go back to an earlier size. Raises `OSError`."""
        self.size = size
        if self.request.reserved:  # or code without bounds checks could access the pages beyond (invariant 1)
            self.mapping.resize(size)


class ZeroedMemory(Memory):
    """A zero-initialized linear memory, which moves if it outgrows its reservation."""

    __slots__ = ()

    def __init__(self, request: MemoryRequest) -> None:
        room, guard = max(request.reserved, request.size + HEADROOM_BYTES), max(request.guard, PAGE_BYTES)
        super().__init__(Mapping(room, before=guard, after=guard), request.size, request)
        self.mapping.resize(request.size)

    def grow(self, size: int) -> None:
        if size > self.mapping.room:
            self.mapping.move(size + max(HEADROOM_BYTES, size // 2))
        super().grow(size)

    def reset(self, pages: DirtyPageScanner) -> bool:
        """Zero the memory and restore its size. Return False if it should be discarded. Raises `OSError`."""
        mapping, first = self.mapping, self.request.size
        if self.size > first:
            if self.request.reserved and not mapping.discard(first, mapping.size - first):
                return False
            self._shrink(first)
        if mapping.size <= MAX_FULL_CLEAR_BYTES:
            mapping.zero(0, mapping.size)
            return True
        found = pages.find(mapping, 0, mapping.size)
        # An incomplete scan has missed dirty pages, which the next process could read.
        if found is None or found.reached < mapping.size:
            return False
        for begin, end in found.ranges():
            mapping.zero(begin, end - begin)
        return True


class _StoreMemory:
    """One store's use of a memory (`StoreMemory`).

    Its size is the one that this store knows, which is never above the real one.

    Args:
        memories: The allocator, which gets the memory back once no store uses it.
        memory: The memory.
        ends_early: Whether the memory is a thread's own, and so is freed before its process ends.
    """

    __slots__ = ("_ends_early", "_memories", "capacity", "mapping", "memory", "size")

    def __init__(self, memories: Memories, memory: Memory, *, ends_early: bool) -> None:
        self._memories, self.memory, self._ends_early = memories, memory, ends_early
        self.mapping, self.size, self.capacity = memory.mapping, memory.size, memory.capacity
        memory.stores += 1

    def grow(self, size: int) -> None:
        memory = self.memory
        more = size - memory.size
        if more > 0:  # otherwise another thread's store has already grown it
            owner = None if memory.owner is None or memory.owner.for_host else memory.owner
            if owner is not None and not owner.charge_memory(more):
                raise _over_limit()
            try:
                memory.grow(size)
            except OSError:
                if owner is not None:
                    owner.charge_memory(-more)
                    owner.refused_memory = True
                raise
            self.mapping.lend(size)
        self.size, self.capacity = size, memory.capacity

    def release(self) -> None:
        memory = self.memory
        memory.stores -= 1
        if not memory.stores:
            if self._ends_early and memory.owner is not None:
                memory.owner.charge_memory(-memory.size)
            self._memories.release(memory)


class Memories:
    """An engine's memory allocator."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._pool: dict[MemoryRequest, list[ZeroedMemory]] = {}

    def new_memory(self, request: MemoryRequest) -> _StoreMemory:
        """Return a memory for the store that this thread is running. Raises `OSError` or `MemoryError`."""
        fiber = CURRENT_FIBERS.get(get_ident())
        owner = None if fiber is None or fiber.for_host else fiber
        threads = None if owner is None else owner.threads
        in_thread = threads is not None and threads.current is not threads.main
        if fiber is not None and threads is not None and in_thread and self.is_main_memory(request):
            # A store that got the memory twice would fail an assertion in wasmtime's fault handler.
            if fiber.image_memory is None or not threads.claim_memory():
                raise OSError(errno.EINVAL, "a thread can only use the memory of its process")
            return _StoreMemory(self, fiber.image_memory, ends_early=False)
        memory = self.allocate(owner, request)
        memory.owner = owner
        if owner is not None and not owner.charge_memory(memory.size):
            self.release(memory)
            raise _over_limit()
        memory.mapping.lend(memory.size)
        return _StoreMemory(self, memory, ends_early=in_thread)

    def is_main_memory(self, _request: MemoryRequest) -> bool:
        """Return whether a request is for the memory that the threads of a Python process share."""
        return False

    def allocate(self, _fiber: Guest | None, request: MemoryRequest) -> Memory:
        """Allocate a memory for a fiber, or for the host itself. Raises `OSError`."""
        with self._lock:
            if waiting := self._pool.get(request):
                memory = waiting.pop()
                if not waiting:  # `release` evicts from the oldest list, which must not be empty
                    del self._pool[request]
                return memory
        return ZeroedMemory(request)

    def release(self, memory: Memory) -> None:
        """Take a memory back, after its wasmtime store has been deleted."""
        owner, memory.owner = memory.owner, None
        if owner is not None and owner.image_memory is memory:  # it must not see the next process's content
            owner.image_memory = None
        memory.mapping.end_loan()
        self._recycle(memory)

    def _recycle(self, memory: Memory) -> None:
        assert isinstance(memory, ZeroedMemory)
        try:
            kept = memory.reset(DIRTY_PAGE_SCANNER)
        except OSError:
            kept = False
        dropped = [] if kept else [memory]
        if kept:
            # Without the lock, two threads could take the same memory for different processes.
            with self._lock:
                self._pool.setdefault(memory.request, []).append(memory)
                if sum(map(len, self._pool.values())) > MAX_POOLED_MEMORIES:  # evict one of the oldest size
                    request = next(iter(self._pool))
                    dropped.append(self._pool[request].pop())
                    if not self._pool[request]:
                        del self._pool[request]
        for each in dropped:
            each.mapping.unmap()

    def reclaim(self) -> None:
        """Reset the memories of ended processes, if their reset was deferred.

        Only `ImageMemories` defers resets.
        """

    def free_pooled_allocations(self) -> None:
        """Free the pooled memories."""
        with self._lock:
            waiting, self._pool = self._pool, {}
        for memories in waiting.values():
            for memory in memories:
                memory.mapping.unmap()
