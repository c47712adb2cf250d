"""Allocates the native stacks of fibers, and counts their resident pages as their process's memory.

Stacks are pooled, because mapping, touching and unmapping one takes a fifth of a short process's run time.

Invariants:

1. Each stack has a guard page below it, so native code that recurses too deeply crashes instead of corrupting
   other memory.
2. A pooled stack is not cleared, because no guest can read a native stack. At most `RETAINED_STACK_BYTES` of
   a large stack stay resident in the pool.
3. The engine calls on whichever thread polls or deletes a fiber. No exception may escape a callback.
4. A stack larger than `UNCHARGED_STACK_BYTES` belongs to the process that was being polled when it was
   allocated (`StackUsage`). A process has one for each of its wasmtime stores.
5. Native code touches every page that it passes (stack probes), so a stack's resident pages are contiguous.
"""

from __future__ import annotations

import contextlib
import ctypes
import mmap
import struct
from collections import deque
from threading import get_ident
from typing import TYPE_CHECKING, Any, Final

from wetware.process.reasons import Limit
from wetware.wasm import capi
from wetware.wasm.dirty_pages import PAGE_BYTES
from wetware.wasm.hostcall import CURRENT_FIBERS
from wetware.wasm.memories import (
    ANONYMOUS_MAP_FLAGS,
    PROT_NONE,
    PROT_READ_WRITE,
    map_pages,
    protect,
    unmap,
    wasmtime_error,
)

if TYPE_CHECKING:
    from wetware.wasm.caller import Caller

__all__ = ["MAX_POOLED_STACKS", "UNCHARGED_STACK_BYTES", "StackUsage", "Stacks"]

MAX_POOLED_STACKS: Final = 16
"""The maximum number of stacks pooled for reuse."""
UNCHARGED_STACK_BYTES: Final = 2 << 20
"""The amount of native stack that a process may use without being charged."""
RETAINED_STACK_BYTES: Final = 256 << 10
"""The part of an empty stack that stays resident, so that ordinary calls cause no page faults."""
MEASURE_INTERVAL_NS: Final = 500_000
"""The minimum CPU time between two measurements. It is enough to touch only a few MiB."""
MEASURE_INTERVAL_PER_STACK_NS: Final = 100_000

_SCAN_WINDOW_BYTES: Final = 256 << 10
"""The size of the range that one system call examines."""
_MAP_GROWSDOWN: Final = 0x100
"""Marks a mapping as a stack. Otherwise its whole size would count against a worker's `RLIMIT_DATA`."""

_size = ctypes.c_size_t
_libc: Final = ctypes.PyDLL(None)
_madvise: Final = _libc.madvise
_madvise.argtypes = (_size, _size, ctypes.c_int)
_mincore: Final = _libc.mincore
_mincore.argtypes = (_size, _size, ctypes.c_char_p)
_Residency = ctypes.c_char * (_SCAN_WINDOW_BYTES // PAGE_BYTES)


class _Stack:
    """A stack that is in use. `depth` is the number of its bytes that are known to be resident."""

    __slots__ = ("depth", "size", "top")

    def __init__(self, top: int, size: int) -> None:
        self.top, self.size, self.depth = top, size, 0

    def measure_resident_bytes(self) -> int:
        """Measure how much of the stack is resident, and return the updated `depth`.

        Only the pages below the previous depth are examined.
        """
        pages = _Residency()
        while window := min(_SCAN_WINDOW_BYTES, self.size - self.depth):
            if _mincore(self.top - self.depth - window, window, pages):
                break
            untouched = pages.raw.find(1, 0, window // PAGE_BYTES)
            if untouched < 0:
                break
            self.depth += window - untouched * PAGE_BYTES
        return self.depth

    def trim(self) -> None:
        """Free the pages below `RETAINED_STACK_BYTES`. No call may be in progress on the stack."""
        _madvise(self.top - self.size, self.size - RETAINED_STACK_BYTES, mmap.MADV_DONTNEED)
        self.depth = min(self.depth, RETAINED_STACK_BYTES)


class StackUsage:
    """The large native stacks of one process, and the memory that it is charged for them.

    As on Linux, the pages of a deep recursion stay resident after the recursion has returned.

    Attributes:
        due_ns: The process's CPU time at which `charge` should be called next.
    """

    __slots__ = ("_charged", "_main", "_stacks", "due_ns")

    def __init__(self) -> None:
        self._stacks: set[_Stack] = set()
        self._main: _Stack | None = None
        self._charged = 0
        self.due_ns = 0

    def add_stack(self, stack: _Stack) -> None:
        """Start charging the process for a stack. The first stack added is the main thread's."""
        self._stacks.add(stack)
        if self._main is None:
            self._main = stack

    def remove_stack(self, stack: _Stack) -> None:
        """Stop counting a stack. The next call of `charge` releases the memory that was charged for it."""
        self._stacks.discard(stack)

    def charge(self, process: Caller) -> Limit | None:
        """Measure the stacks, and adjust the process's memory charge by the change in their size.

        Returns the process's memory limit if the stacks exceed it. The pages are already in use, so the
        caller must then end the process.
        """
        stacks = tuple(self._stacks)
        self.due_ns = process.cpu_ns + max(MEASURE_INTERVAL_NS, len(stacks) * MEASURE_INTERVAL_PER_STACK_NS)
        more = (
            max(0, sum([stack.measure_resident_bytes() for stack in stacks]) - UNCHARGED_STACK_BYTES)
            - self._charged
        )
        if more and process.charge_memory(more):
            self._charged += more
        elif (excess := process.memory_bytes + more - process.max_memory) > 0:
            return Limit("memory", process.limits.memory + excess, process.limits.memory)
        return None

    def trim_main_stack(self, process: Caller) -> None:
        """Free the unused pages of the main thread's stack, and stop charging the process for them.

        Call this only between two calls into the guest, when that stack is empty.
        """
        if self._main is not None and self._main in self._stacks:
            self._main.trim()
            # Release the charge now, because the next snippet can start within this time slice.
            if self._charged and self.charge(process) is not None:
                self.due_ns = 0  # other stacks exceed the limit: the end of the slice reports it


class Stacks:
    """An engine's stack allocator, which must outlive the engine.

    Args:
        size: The size of each stack in bytes, as configured in the engine.

    Attributes:
        address: The address of the `wasmtime_stack_creator_t` for the engine.
    """

    def __init__(self, size: int) -> None:
        self._size = size
        self._is_large = size > UNCHARGED_STACK_BYTES
        self._pool: deque[int] = deque()  # top addresses, by which the engine identifies stacks
        self._counted: dict[int, tuple[_Stack, StackUsage | None]] = {}  # by top address
        # Keep the callbacks alive, or the engine would call freed code.
        self._callbacks = (
            capi.NEW_STACK_CALLBACK(self._on_new_stack),
            capi.GET_STACK_CALLBACK(self._get_top_and_size),
            capi.FINALIZER_CALLBACK(self._on_stack_dropped),
        )
        new, *rest = (ctypes.cast(callback, ctypes.c_void_p).value or 0 for callback in self._callbacks)
        self._functions = struct.pack("2Q", *rest)
        self._creator = ctypes.create_string_buffer(struct.pack("3Q", 0, new, 0))
        self.address = ctypes.addressof(self._creator)

    def free_pooled_allocations(self) -> None:
        """Free the pooled stacks."""
        while self._pool:
            with contextlib.suppress(IndexError):  # a runner has taken the last one
                self._unmap(self._pool.pop())

    __del__ = free_pooled_allocations

    def _unmap(self, top: int) -> None:
        unmap(top - self._size - PAGE_BYTES, self._size + PAGE_BYTES)

    def _map(self) -> int:
        flags = ANONYMOUS_MAP_FLAGS | _MAP_GROWSDOWN if self._is_large else ANONYMOUS_MAP_FLAGS
        bottom = map_pages(0, PAGE_BYTES + self._size, PROT_NONE, flags) + PAGE_BYTES
        try:
            protect(bottom, self._size, PROT_READ_WRITE)
        except OSError:
            self._unmap(bottom + self._size)
            raise
        if self._is_large:  # with huge pages, every process would keep 2 MiB of its stack resident
            _madvise(bottom, self._size, mmap.MADV_NOHUGEPAGE)
        return bottom + self._size

    def _charge_to_current_process(self, top: int) -> None:
        """Count a new stack towards the memory of the process that this thread is running."""
        fiber: Any = CURRENT_FIBERS.get(get_ident())
        stack, usage = _Stack(top, self._size), None
        if fiber is not None:
            usage = fiber.stacks = fiber.stacks or StackUsage()
            usage.add_stack(stack)
        self._counted[top] = stack, usage

    # --- engine callbacks ---
    def _on_new_stack(self, _environment: int, _bytes: int, _zeroed: int, out: int) -> int:
        try:
            try:
                top = self._pool.pop()
            except IndexError:
                top = self._map()
            if self._is_large:
                self._charge_to_current_process(top)
            ctypes.memmove(out, struct.pack("Q", top) + self._functions, 24)
        except BaseException as error:  # noqa: BLE001 - invariant 3
            return wasmtime_error(f"cannot allocate a stack: {error}")
        return 0

    def _get_top_and_size(self, top: int, size: int) -> int:
        _size.from_address(size).value = self._size
        return top

    def _on_stack_dropped(self, top: int) -> None:
        if self._is_large:
            stack, usage = self._counted.pop(top)
            if usage is not None:
                usage.remove_stack(stack)
            stack.trim()
        if len(self._pool) < MAX_POOLED_STACKS:
            self._pool.append(top)
        else:
            self._unmap(top)
