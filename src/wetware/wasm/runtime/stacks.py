"""Allocates the native stacks of fibers, and counts their resident pages as their process's memory.

Stacks are pooled, because mapping, touching and unmapping one takes a fifth of a short process's run time.

Invariants:

1. Each stack has a guard page below it, so native code that recurses too deeply crashes instead of corrupting
   other memory.
2. A pooled stack is not cleared, because no guest can read a native stack. At most `RETAINED_STACK_BYTES` of
   a large stack stay resident in the pool.
3. The engine calls on whichever thread polls or deletes a fiber.
4. A stack larger than `UNCHARGED_STACK_BYTES` belongs to the process that was being polled when it was
   allocated (`StackUsage`). A process has one for each of its wasmtime stores.
5. Native code touches every page that it passes (stack probes), so a stack's resident pages are contiguous.
6. If the kernel reports untouched pages as resident, as gVisor does, a stack ends where it has only zeros.
"""

from __future__ import annotations

import contextlib
from collections import deque
from functools import cache
from threading import get_ident
from typing import TYPE_CHECKING, Final

from wetware.process.reasons import Limit
from wetware.wasm.memory.allowances import PREPAID_STACK_BYTES
from wetware.wasm.runtime.concurrency import CONCURRENT_RUNS
from wetware.wasm.runtime.hostcall import CURRENT_FIBERS
from wetware.wasm.unsafe.memory import PAGE_BYTES, Mapping

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.wasm.runtime.caller import Caller

__all__ = ["MAX_POOLED_STACKS", "UNCHARGED_STACK_BYTES", "StackUsage", "Stacks"]

MAX_POOLED_STACKS: Final = CONCURRENT_RUNS + 10
"""The maximum number of stacks pooled for reuse."""
UNCHARGED_STACK_BYTES: Final = 2 << 20
"""The amount of native stack that a sandbox's root may use without being charged."""
RETAINED_STACK_BYTES: Final = 256 << 10
"""The part of an empty stack that stays resident, so that ordinary calls cause no page faults."""
MEASURE_INTERVAL_NS: Final = 500_000
"""The minimum CPU time between two measurements. It is enough to touch only a few MiB."""
MEASURE_INTERVAL_PER_STACK_NS: Final = 100_000

_SCAN_WINDOW_BYTES: Final = 256 << 10
"""The size of the range that one system call examines."""
_ZEROS: Final = bytes(64 << 10)
"""This many zeros count as the end of a stack. A single page of them could be part of a large frame."""


@cache
def _can_see_untouched_pages() -> bool:
    mapping = Mapping(PAGE_BYTES)
    mapping.resize(PAGE_BYTES)
    try:
        return not any(mapping.resident_pages(0, PAGE_BYTES))
    finally:
        mapping.unmap()


class _Stack:
    """A stack that is in use.

    Attributes:
        mapping: Its pages.
        depth: The number of its bytes that are known to be resident.
        usage: The account that it is charged to, if any.
    """

    __slots__ = ("_give_back", "depth", "mapping", "usage")

    def __init__(self, mapping: Mapping, give_back: Callable[[_Stack], None]) -> None:
        self.mapping, self._give_back, self.depth = mapping, give_back, 0
        self.usage: StackUsage | None = None

    def release(self) -> None:
        if self.usage is not None:
            self.usage.remove_stack(self)
        self._give_back(self)

    def measure_resident_bytes(self) -> int:
        """Measure how much of the stack is resident, and return the updated `depth`.

        Only the pages below the previous depth are examined.
        """
        size, asks_kernel = self.mapping.size, _can_see_untouched_pages()
        while window := min(_SCAN_WINDOW_BYTES if asks_kernel else len(_ZEROS), size - self.depth):
            start = size - self.depth - window
            if asks_kernel:
                untouched = self.mapping.resident_pages(start, window).find(1)
            elif _ZEROS.startswith(content := self.mapping.read(start, window)):
                break
            else:
                untouched = (window - len(content.lstrip(b"\0"))) // PAGE_BYTES
            if untouched < 0:
                break
            self.depth += window - untouched * PAGE_BYTES
        return self.depth

    def trim(self) -> None:
        """Free the pages below `RETAINED_STACK_BYTES`. No call may be in progress on the stack."""
        self.mapping.discard(0, self.mapping.size - RETAINED_STACK_BYTES)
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
        stack.usage = self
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
        if process.program.is_subprocess:
            # No minimum interval: each of a thousand could fill that much stack, and then sleep unmeasured.
            covered, interval = PREPAID_STACK_BYTES, (len(stacks) - 1) * MEASURE_INTERVAL_PER_STACK_NS
        else:
            covered = UNCHARGED_STACK_BYTES
            interval = max(MEASURE_INTERVAL_NS, len(stacks) * MEASURE_INTERVAL_PER_STACK_NS)
        self.due_ns = process.cpu_ns + interval
        more = max(0, sum([stack.measure_resident_bytes() for stack in stacks]) - covered) - self._charged
        if more and process.charge_memory(more):
            self._charged += more
        elif (excess := process.memory_bytes + more - process.max_memory) > 0:
            return Limit("memory", process.limits.memory + excess, process.limits.memory)
        elif more > 0 and process.posix is not None:  # the rest of its sandbox holds the memory
            return Limit("memory", None, process.limits.memory)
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
    """An engine's allocator of stacks of `size` bytes."""

    def __init__(self, size: int) -> None:
        self._size = size
        self._is_large = size > UNCHARGED_STACK_BYTES
        self._pool: deque[Mapping] = deque()

    def free_pooled_allocations(self) -> None:
        """Free the pooled stacks."""
        while self._pool:
            with contextlib.suppress(IndexError):  # a runner has taken the last one
                self._pool.pop().unmap()

    def new_stack(self) -> _Stack:
        """Return a stack, charged to the process that this thread is running if it is large."""
        try:
            mapping = self._pool.pop()
        except IndexError:
            mapping = Mapping(self._size, before=PAGE_BYTES, stack=self._is_large)
            mapping.resize(self._size)
            if self._is_large:  # with huge pages, every process would keep 2 MiB of its stack resident
                mapping.allow_huge_pages(False)
        stack = _Stack(mapping, self._give_back)
        if self._is_large and (fiber := CURRENT_FIBERS.get(get_ident())) is not None:
            if fiber.stacks is None and fiber.program.is_subprocess:
                stack.depth = PREPAID_STACK_BYTES  # measuring this part would only cost time
            fiber.stacks = fiber.stacks or StackUsage()
            fiber.stacks.add_stack(stack)
        return stack

    def _give_back(self, stack: _Stack) -> None:
        if len(self._pool) >= MAX_POOLED_STACKS:
            stack.mapping.unmap()
            return
        if self._is_large:
            stack.trim()
        self._pool.append(stack.mapping)
