"""Allocates the linear memories of guests, and handles each `memory.grow`.

The engine calls its memory creator for each new memory and each growth. A refused growth returns -1 to the
program, as the specification requires. The refusal is recorded, so that a resulting exit is reported as the
memory limit (`Program.abnormal_exit_reason`).

Invariants:

1. Code without bounds checks (`COMMAND` and `WORKER` in `engine.py`) relies on inaccessible pages: each
   memory is followed by the full reservation and guard that the engine requests. With one page less, a
   program could read its host's memory.
2. The engine calls on whichever thread polls a fiber. The memory is charged to that fiber (`CURRENT_FIBERS`,
   `Fiber.charge_memory`). The host's own memories in the same store are not counted.
3. No exception may escape an engine callback: a failure becomes a refusal.
4. Memories are zeroed and reused by later processes. A new mapping, with a fault for every page touched,
   would take 10 to 50 % of a short process's run time.
5. The threads of a Python process share one memory, which the main thread's store owns (`threads.py`).
   wasmtime assumes that a store owns its memories. Sharing is safe because the stores never run concurrently,
   that memory neither moves nor shrinks, and no store is told a size above the real one.
"""

from __future__ import annotations

import ctypes
import errno
import itertools
import mmap
import os
import struct
import threading
from threading import get_ident
from typing import TYPE_CHECKING, Any, Final

from wetware.wasm import capi
from wetware.wasm.dirty_pages import DIRTY_PAGE_SCANNER, PAGE_BYTES, DirtyPageScanner, page_ranges_from_scan
from wetware.wasm.hostcall import CURRENT_FIBERS

if TYPE_CHECKING:
    from wetware.wasm.caller import Guest

__all__ = [
    "Memories",
    "Memory",
    "OutOfAddressSpaceError",
    "has_address_space",
    "map_pages",
    "protect",
    "unmap",
    "wasmtime_error",
]

MAX_POOLED_MEMORIES: Final = 16
"""The maximum number of memories pooled for reuse."""
MAX_FULL_CLEAR_BYTES: Final = 64 << 10
"""The size up to which zeroing a whole memory is faster than finding its dirty pages."""
HEADROOM_BYTES: Final = 16 << 20
"""The address space that is reserved after a memory, so that the memory can grow in place."""

_ADDRESS_SPACE_PROBE_BYTES: Final = 1 << 46
"""The address space that 16,000 memories with full reservations would need."""

_MINIMUM, _RESERVED, _GUARD = 8, 24, 32
"""The offsets of the size fields in the engine's `wasmtime_memory_request_t`."""

_size = ctypes.c_size_t
_libc: Final = ctypes.PyDLL(None, use_errno=True)
_mmap: Final = _libc.mmap
_mmap.restype, _mmap.argtypes = _size, (_size, _size, ctypes.c_int, ctypes.c_int, ctypes.c_int, _size)
_mremap: Final = _libc.mremap
_mremap.restype, _mremap.argtypes = _size, (_size, _size, _size, ctypes.c_int, _size)
unmap: Final = _libc.munmap
unmap.argtypes = (_size, _size)
_madvise: Final = _libc.madvise
_madvise.argtypes = (_size, _size, ctypes.c_int)
_mprotect: Final = _libc.mprotect
_mprotect.argtypes = (_size, _size, ctypes.c_int)

PROT_READ_WRITE: Final = mmap.PROT_READ | mmap.PROT_WRITE
ANONYMOUS_MAP_FLAGS: Final = mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS | getattr(mmap, "MAP_NORESERVE", 0x4000)
PROT_NONE: Final = 0
_MREMAP_FLAGS: Final = 3
"""MREMAP_MAYMOVE and MREMAP_FIXED."""


class OutOfAddressSpaceError(OSError):
    """The kernel refused to map more pages."""


def _error_from_errno() -> OutOfAddressSpaceError:
    return OutOfAddressSpaceError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


def map_pages(at: int, size: int, protection: int, flags: int, file: int = -1, offset: int = 0) -> int:
    """Map pages and return their address. Raises `OutOfAddressSpaceError`."""
    found: int = _mmap(at, size, protection, flags, file, offset)
    if found == _size(-1).value:
        raise _error_from_errno()
    return found


def protect(address: int, size: int, protection: int) -> None:
    """Change the protection of pages. Raises `OutOfAddressSpaceError`."""
    if _mprotect(address, size, protection):
        raise _error_from_errno()


def wasmtime_error(why: str) -> int:
    """Create a wasmtime error to return from a callback."""
    text = ctypes.create_string_buffer(why.encode(errors="replace"))
    return capi.error_new(ctypes.addressof(text))


def has_address_space() -> bool:
    """Return whether there is enough address space for thousands of memories.

    This assumes that each memory reserves wasmtime's default amount of address space.

    The address space can be too small under `ulimit -v`, or on aarch64 kernels that limit it to 512 GiB.
    """
    try:
        unmap(
            map_pages(0, _ADDRESS_SPACE_PROBE_BYTES, PROT_NONE, ANONYMOUS_MAP_FLAGS),
            _ADDRESS_SPACE_PROBE_BYTES,
        )
    except OSError:
        return False
    return True


def _round_to_pages(size: int) -> int:
    return -(-size // PAGE_BYTES) * PAGE_BYTES


class Memory:
    """A zero-initialized linear memory.

    Args:
        size: The initial size in bytes.
        reserved: The address space that the engine requests, in bytes.
        guard: The size of the inaccessible region that the engine requests after the reservation.

    Attributes:
        address: The address of the first byte. It changes if the memory outgrows `room`.
        room: The size to which the memory can grow without moving.
        first_size: The initial size.
        owner: The fiber that the memory is charged to; None if the memory belongs to the host.
    """

    __slots__ = ("_accessible", "_guard", "_reserved", "address", "first_size", "owner", "room", "size")

    def __init__(self, size: int, reserved: int, guard: int) -> None:
        self.owner: Guest | None = None
        self._reserved = reserved
        self._guard = max(_round_to_pages(guard), PAGE_BYTES)
        self.size = self.first_size = size
        self._accessible = _round_to_pages(size)
        self.room = max(reserved, _round_to_pages(size) + HEADROOM_BYTES)
        # Reserve the whole range as inaccessible, or code without bounds checks could reach host memory
        # there.
        self.address = map_pages(0, self.room + self._guard, PROT_NONE, ANONYMOUS_MAP_FLAGS)
        if size:
            try:
                protect(self.address, self._accessible, PROT_READ_WRITE)
            except OSError:
                self.unmap()
                raise

    @property
    def capacity(self) -> int:
        """The capacity to report to the engine."""
        return self.room

    def grow(self, size: int) -> None:
        """Grow the memory. If this raises `OSError`, the memory is unchanged."""
        if size > self.room:
            self._move(size)
        begin, end = self._accessible, _round_to_pages(size)
        if end > begin:
            protect(self.address + begin, end - begin, PROT_READ_WRITE)
            self._accessible = end
        self.size = size

    def _move(self, size: int) -> None:
        """Move the memory to a larger address range. The kernel remaps its pages without copying."""
        if size > 1 << 46:  # larger than the address space
            raise OutOfAddressSpaceError(errno.ENOMEM, os.strerror(errno.ENOMEM))
        room = max(self._reserved, _round_to_pages(size) + max(HEADROOM_BYTES, size // 2))
        address = map_pages(0, room + self._guard, PROT_NONE, ANONYMOUS_MAP_FLAGS)
        used = self._accessible
        if used and _mremap(self.address, used, used, _MREMAP_FLAGS, address) != address:
            error = _error_from_errno()
            unmap(address, room + self._guard)
            raise error
        unmap(self.address + used, self.room + self._guard - used)
        self.address, self.room = address, room

    def reset(self, pages: DirtyPageScanner) -> bool:
        """Zero the memory and restore its size. Return False if it should be discarded. Raises `OSError`."""
        first, end = _round_to_pages(self.first_size), self._accessible
        if end > first and self._reserved:
            # Code without bounds checks could access these pages beyond the memory's size, so protect them
            # again.
            grown = self.address + first, end - first
            if _madvise(*grown, mmap.MADV_DONTNEED):
                return False
            protect(*grown, PROT_NONE)
            self._accessible = end = first
        self.size = self.first_size
        if end <= MAX_FULL_CLEAR_BYTES:
            ctypes.memset(self.address, 0, end)
            return True
        found = pages.find(self.address, self.address + end)
        # An incomplete scan has missed dirty pages, which the next process could read.
        if found is None or found[1] < self.address + end:
            return False
        for begin, after in page_ranges_from_scan(found[0]):
            ctypes.memset(begin, 0, after - begin)
        return True

    def unmap(self) -> None:
        """Release the memory's address range."""
        unmap(self.address, self.room + self._guard)


class Memories:
    """An engine's memory allocator, which must outlive the engine."""

    def __init__(self) -> None:
        self._live_memories: dict[int, Any] = {}
        self._known_sizes: dict[int, int] = {}  # the size that each memory has for its store
        self._borrowed: set[int] = set()  # the memories that belong to another store
        self._thread_memories: set[int] = set()  # the memories that are freed before their process ends
        self._lock = threading.Lock()
        self._pool: dict[int, list[Memory]] = {}  # zeroed memories, by size
        self._numbers = itertools.count(1)
        # Keep the callbacks alive, or the engine would call freed code.
        self._callbacks = (
            capi.NEW_MEMORY_CALLBACK(self._on_new_memory),
            capi.GET_MEMORY_CALLBACK(self._get_address_and_size),
            capi.GROW_MEMORY_CALLBACK(self._grow),
            capi.FINALIZER_CALLBACK(self._on_memory_dropped),
        )
        new, *rest = (ctypes.cast(callback, ctypes.c_void_p).value or 0 for callback in self._callbacks)
        self._functions = struct.pack("3Q", *rest)
        self._creator = ctypes.create_string_buffer(struct.pack("3Q", 0, new, 0))
        self.address = ctypes.addressof(self._creator)

    def allocate(self, _fiber: Any, size: int, reserved: int, guard: int) -> Any:
        """Allocate a memory for a fiber, or for the host itself. Raises `OSError`."""
        with self._lock:
            if waiting := self._pool.get(size):
                memory = waiting.pop()
                if not waiting:  # `release` evicts from the oldest list, which must not be empty
                    del self._pool[size]
                return memory
        return Memory(size, reserved, guard)

    def shared_memory_for_thread(self, _fiber: Any, _size: int, _address_space: int) -> Any:
        """Return the process's shared memory if the request comes from one of its threads, else None."""

    def release(self, memory: Any) -> None:
        """Return a memory to the pool or unmap it, after its wasmtime store has been deleted."""
        try:
            kept = memory.reset(DIRTY_PAGE_SCANNER)
        except OSError:
            kept = False
        dropped = [] if kept else [memory]
        if kept:
            # Without the lock, two threads could take the same memory for different processes.
            with self._lock:
                waiting = self._pool.setdefault(memory.first_size, [])
                waiting.append(memory)
                if sum(map(len, self._pool.values())) > MAX_POOLED_MEMORIES:  # evict one of the oldest size
                    size = next(iter(self._pool))
                    dropped.append(self._pool[size].pop())
                    if not self._pool[size]:
                        del self._pool[size]
        for each in dropped:
            each.unmap()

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
                memory.unmap()

    def __del__(self) -> None:
        Memories.free_pooled_allocations(self)

    # --- engine callbacks ---
    def _on_new_memory(self, _environment: int, request: int, out: int) -> int:
        try:
            size = _size.from_address(request + _MINIMUM).value
            reserved = _size.from_address(request + _RESERVED).value
            guard = _size.from_address(request + _GUARD).value
            fiber: Any = CURRENT_FIBERS.get(get_ident())
            owner = None if fiber is None or fiber.for_host else fiber
            number = next(self._numbers)
            threads = None if owner is None else owner.threads
            in_thread = threads is not None and threads.current is not threads.main
            memory = self.shared_memory_for_thread(owner, size, reserved + guard) if in_thread else None
            if memory is not None:
                self._borrowed.add(number)
            else:
                memory = self.allocate(owner, size, reserved, guard)
                if memory.size < size:  # compiled code does not check accesses below the declared minimum
                    self.release(memory)
                    return wasmtime_error(
                        "cannot allocate memory: its image is smaller than its declared minimum"
                    )
                if owner is not None and not owner.charge_memory(memory.size):
                    self.release(memory)
                    return wasmtime_error("cannot allocate memory: the memory limit is reached")
                memory.owner = owner
                if in_thread:
                    self._thread_memories.add(number)
            self._live_memories[number], self._known_sizes[number] = memory, memory.size
            ctypes.memmove(out, struct.pack("Q", number) + self._functions, 32)
        except BaseException as error:  # noqa: BLE001 - invariant 3
            return wasmtime_error(f"cannot allocate memory: {error}")
        return 0

    def _get_address_and_size(self, number: int, size: int, room: int) -> int:
        memory = self._live_memories[number]
        _size.from_address(size).value = self._known_sizes[number]
        _size.from_address(room).value = memory.capacity
        address: int = memory.address
        return address

    def _grow(self, number: int, size: int) -> int:
        try:
            memory = self._live_memories[number]
            owner, more = memory.owner, size - memory.size
            if more <= 0:  # another thread's store has already grown it
                self._known_sizes[number] = size
                return 0
            counted = owner is not None and not owner.for_host
            if counted and not owner.charge_memory(more):
                return wasmtime_error("cannot allocate memory: the memory limit is reached")
            try:
                memory.grow(size)
            except OSError:
                if counted:
                    owner.charge_memory(-more)
                    owner.refused_memory = True
                raise
            self._known_sizes[number] = size
        except BaseException as error:  # noqa: BLE001 - invariant 3
            return wasmtime_error(f"cannot allocate memory: {error}")
        return 0

    def _on_memory_dropped(self, number: int) -> None:
        memory = self._live_memories.pop(number)
        del self._known_sizes[number]
        if number in self._borrowed:
            self._borrowed.remove(number)
            return
        if number in self._thread_memories:
            self._thread_memories.remove(number)
            memory.owner.charge_memory(-memory.size)
        memory.owner = None
        self.release(memory)
