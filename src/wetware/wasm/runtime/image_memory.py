"""A pool of linear memories that start from an interpreter's memory image.

An image is mapped copy-on-write. Mapping it again for each process would cost a page fault for every page
touched, which is half the run time of a short process. So the memory of an ended process is reused, after the
image has been copied over its dirty pages.

Invariants:

1. A process sees the image followed by zeros, and nothing from the memory's previous process.
2. A memory is reset after its process's exit has been reported (`reclaim`), or at the latest before reuse. If
   `MAX_POOLED_MEMORIES` or more are in use, none is pooled; nor is the first memory of a lazy image. A pooled
   memory has at most `MAX_RESIDENT_BYTES` of private pages.
3. The engine requests three kinds of memories (`is_main_memory`). Only the interpreter's own memory starts
   from an image. The small one that `component/fast_calls.py` adds starts as zeros. So does the engine's
   exception heap, which grows on demand, counts towards the memory limit, and holds no state between calls.
4. A process is initially charged `ESTIMATED_DIRTY_BYTES` of its image, and later the bytes that it has
   actually dirtied (`Fiber.recount_dirty_pages`). The rest is shared by all processes.
"""

from __future__ import annotations

import contextlib
from collections import deque
from typing import TYPE_CHECKING, Final, Protocol, cast

from wetware.base.system.atomic_files import atomic_file
from wetware.wasm.memory.dirty_pages import DIRTY_PAGE_SCANNER, PAGE_BYTES
from wetware.wasm.memory.memory_image import (
    MemoryImage,
    MemoryRange,
    differing_ranges,
    merge_nearby_page_ranges,
    write_ranges,
)
from wetware.wasm.runtime.concurrency import CONCURRENT_RUNS
from wetware.wasm.runtime.memories import Memories, Memory
from wetware.wasm.unsafe.memory import Buffer, CopyPlan, Mapping, round_to_pages

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator
    from pathlib import Path

    from wetware.wasm.memory.dirty_pages import DirtyPageScanner
    from wetware.wasm.memory.memory_budget import MemoryBudget
    from wetware.wasm.runtime.caller import Guest
    from wetware.wasm.unsafe.engine import MemoryRequest

__all__ = [
    "ESTIMATED_DIRTY_BYTES",
    "ImageMemories",
    "ImageMemory",
    "MemoryCopy",
    "MemoryImage",
    "changed_pages",
    "idle_memory_of",
]

ESTIMATED_DIRTY_BYTES: Final = 63 << 16
"""The number of image bytes that a process typically modifies. With an event loop, 3 MB were measured.

With its tables, a subprocess must fit the limits that it did in 0.3.0 (`test_memory_allowance.py`).
"""
MAX_POOLED_MEMORIES: Final = CONCURRENT_RUNS + 6
POOL_SIZE_EVICTION_THRESHOLD: Final = 8
MAX_AUXILIARY_MEMORY_BYTES: Final = 1 << 20
ADDRESS_SPACE_BYTES: Final = 1 << 32
"""The size of an interpreter's 32-bit address space."""
MAX_DEFERRED_RESETS: Final = 4
"""The maximum number of memories whose reset is deferred to `reclaim`."""
GROWTH_STEP_BYTES: Final = 16 << 20
"""The granularity with which a growing memory is made accessible, if the code checks its accesses."""

_ZEROS: Final = Buffer(64 * PAGE_BYTES)


class _LatestSnapshot:
    """The most recent snapshot of one process's memory. Initially this is the process's starting image."""

    __slots__ = ("image",)

    def __init__(self, image: MemoryImage) -> None:
        self.image = image.stored or image


def changed_pages(parts: Iterable[MemoryRange], image: MemoryImage) -> Iterator[MemoryRange]:
    """Yield the pages in `parts` that differ from `image`. Pages beyond the image are compared with zeros."""
    content = image.read()
    for part in parts:
        begin, size, region, at = part
        inside = max(0, min(size, image.size - begin))
        yield from differing_ranges(part._replace(size=inside), content, begin)
        for some in range(inside, size, _ZEROS.size):
            beyond = MemoryRange(begin + some, min(_ZEROS.size, size - some), region, at + some)
            yield from differing_ranges(beyond, _ZEROS, 0)


class MemoryCopy:
    """A copy of a process's dirty pages, taken between two calls into the process.

    Finding and storing the pages that really changed takes several times as long as copying. The `image`
    method does that work, and can run while the process continues.
    """

    def __init__(self, memory: ImageMemory) -> None:
        self._latest, self._size = memory.latest, memory.size
        # Read this now: a later copy may finish its image first, and that would include later writes.
        self._previous_image = memory.latest.image
        written = list(merge_nearby_page_ranges(memory.dirty_pages(DIRTY_PAGE_SCANNER)))
        content = Mapping(max(sum(part.size for part in written), PAGE_BYTES))
        content.resize(content.room)
        content.allow_huge_pages(True)  # a fault per small page would take longer than the copy itself
        self._parts, copies, at = [], [], 0
        for part in written:
            self._parts.append(part._replace(region=content, at=at))
            copies.append((at, part.at, part.size))
            at += part.size
        CopyPlan(content, memory.mapping, copies).run()

    def image(self) -> MemoryImage:
        """Build the image of the memory as it was copied. May run on any thread. Raises `OSError`."""
        made = self._previous_image.with_changed_pages(
            self._size, changed_pages(self._parts, self._previous_image)
        )
        self._latest.image = made
        return made


class ImageMemory(Memory):
    """A private mapping of an image, followed by address space into which it can grow. It never moves."""

    __slots__ = ("_reset_plan", "image", "latest")

    def __init__(self, image: MemoryImage, room: int, request: MemoryRequest) -> None:
        # Code without bounds checks relies on the full reservation and guards (invariant 1 of `memories.py`).
        guard = max(request.guard, PAGE_BYTES)
        mapping = Mapping(room, before=guard, after=max(request.reserved - room, 0) + guard, misaligned=True)
        super().__init__(mapping, image.size, request)
        self._reset_plan: tuple[bytes, CopyPlan, list[tuple[int, int]]] | None = None  # of the last `reset`
        self.image = image
        self.latest = _LatestSnapshot(image)
        image.map_into(mapping)

    def grow(self, size: int) -> None:
        mapping = self.mapping
        if not self.request.reserved and mapping.size < size <= mapping.room:
            mapping.resize(min(mapping.room, -(-size // GROWTH_STEP_BYTES) * GROWTH_STEP_BYTES))
        super().grow(size)

    @property
    def capacity(self) -> int:
        """The capacity to report to the engine: the whole reservation, not just the memory limit.

        An engine with full reservations refuses growth beyond the capacity without asking the host. The host
        would then not learn that the process has reached its memory limit.
        """
        return max(self.mapping.room, self.request.reserved)

    def reset(self, pages: DirtyPageScanner) -> bool:
        """Restore the memory to its image. Return False if that is not possible. Raises `OSError`."""
        mapping, image = self.mapping, self.image
        found = pages.find(mapping, 0, mapping.size)
        if found is None:
            return False
        # The plan is usually cached: runs of one program dirty the same pages.
        if self._reset_plan is None or found.found != self._reset_plan[0]:
            self._reset_plan = found.found, *self._plan_reset(found.ranges())
        _, copies, grown = self._reset_plan
        copies.run()
        for begin, size in grown:
            mapping.zero(begin, size)
        if found.reached < mapping.size:  # too many dirty pages for a pooled memory: drop the rest
            if not mapping.discard(found.reached, mapping.size - found.reached):
                return False
            # The dropped pages are read from the file again, which lacks the image's copied runs.
            image.copy_overlay_pages(mapping, found.reached)
        self._shrink(image.size)
        self.latest = _LatestSnapshot(image)
        return True

    def _plan_reset(self, written: Iterable[tuple[int, int]]) -> tuple[CopyPlan, list[tuple[int, int]]]:
        """Return the copies that restore the image, and the (start, size) of each dirty range beyond it."""
        copies, grown, image_end = [], [], self.image.size
        for begin, end in written:
            if begin < image_end:
                copies.append((begin, begin, min(end, image_end) - begin))
            if end > image_end:
                first = max(begin, image_end)
                grown.append((first, end - first))
        return CopyPlan(self.mapping, self.image.content, copies), grown

    def dirty_pages(self, pages: DirtyPageScanner) -> Iterator[MemoryRange]:
        """Yield the pages that the process has dirtied."""
        for begin, end in pages.dirty_ranges(self.mapping, self.size):
            yield MemoryRange(begin, end - begin, self.mapping, begin)

    def unmodified_bytes(self) -> int:
        """Return how many bytes of the image are still shared with other processes."""
        dirty = DIRTY_PAGE_SCANNER.count_dirty_bytes(self.mapping, self.image.size)
        return self.image.size - max(ESTIMATED_DIRTY_BYTES, dirty)

    def write_changes(self, file: int) -> list[tuple[int, int]]:
        """Write the pages that differ from the latest snapshot to a file, like `write_ranges`."""
        return write_ranges(file, changed_pages(self.dirty_pages(DIRTY_PAGE_SCANNER), self.latest.image))

    def private_image(self) -> MemoryImage:
        """Return an image of a memory that has not grown. See `MemoryImage.with_private_pages`."""
        return self.image.with_private_pages(changed_pages(self.dirty_pages(DIRTY_PAGE_SCANNER), self.image))

    def write_to_path(self, path: Path) -> None:
        """Atomically write the whole memory to a file. Raises `OSError`."""
        with atomic_file(path) as file:
            write_ranges(file.fileno(), [MemoryRange(0, self.size, self.mapping, 0)])


def idle_memory_of(fiber: Guest) -> ImageMemory:
    """Return the memory of a Python process that is idle between two calls, ready to be copied."""
    if fiber.gathered is not None:
        fiber.gathered.stop()  # or a process that starts from the copy would buffer output that no host reads
    assert fiber.image_memory is not None
    return fiber.image_memory


class _Program(Protocol):
    """A program whose memory starts from an image."""

    def image_of(self, fiber: Guest) -> MemoryImage:
        """Return the image that a process's memory starts from."""

    def budget(self, memory: int) -> MemoryBudget:
        """See `Program.budget`."""


class ImageMemories(Memories):
    """An engine's allocator of memories that start from images."""

    def __init__(self) -> None:
        super().__init__()
        self._used: set[ImageMemory] = set()
        self._free: list[ImageMemory] = []  # reset and ready for reuse, newest last
        self._dirty: deque[ImageMemory] = deque()  # from ended processes, not yet reset

    def is_main_memory(self, request: MemoryRequest) -> bool:
        # wasmtime trusts the content of its exception heap, so that must never be a memory that a guest has.
        return not request.is_heap and request.size > MAX_AUXILIARY_MEMORY_BYTES

    def reclaim(self) -> None:
        """Reset the memories of ended processes for reuse."""
        while self._dirty:
            try:
                memory = self._dirty.popleft()
            except IndexError:  # another thread was faster
                return
            dropped: ImageMemory | None = memory
            # Most saves are resumed once. Pooling their memories would keep two copies of each for nobody.
            is_wanted = memory.image.is_reused and len(self._used) < MAX_POOLED_MEMORIES
            with contextlib.suppress(OSError):
                if is_wanted and memory.reset(DIRTY_PAGE_SCANNER):
                    with self._lock:
                        self._free.append(memory)
                        full = len(self._free) + len(self._used) > MAX_POOLED_MEMORIES
                        dropped = self._free.pop(0) if full else None
            if dropped is not None:
                dropped.mapping.unmap()

    def free_pooled_allocations(self) -> None:
        """Free the pooled memories."""
        super().free_pooled_allocations()
        self.reclaim()
        with self._lock:
            free, self._free = self._free, []
        for memory in free:
            memory.mapping.unmap()

    def allocate(self, fiber: Guest | None, request: MemoryRequest) -> Memory:
        """Like `Memories.allocate`, but the memory starts from the image of the fiber's program."""
        if fiber is None or not self.is_main_memory(request):
            return super().allocate(fiber, request)
        program = cast("_Program", fiber.program)
        image = program.image_of(fiber)
        allowed = min(program.budget(fiber.limits.memory).memory_bytes, ADDRESS_SPACE_BYTES)
        room = round_to_pages(max(image.size, allowed))
        memory = self._take_from_pool(image, room, request)
        if memory is None and self._dirty:
            self.reclaim()
            memory = self._take_from_pool(image, room, request)
        if memory is None:
            self._drop_oldest()
            memory = ImageMemory(image, room, request)
        self._used.add(memory)
        if fiber.image_memory is None:
            fiber.image_memory, fiber.unchanged = memory, image.size - ESTIMATED_DIRTY_BYTES
        return memory

    def _take_from_pool(self, image: MemoryImage, room: int, request: MemoryRequest) -> ImageMemory | None:
        with self._lock:
            for at in range(len(self._free) - 1, -1, -1):
                memory = self._free[at]
                if memory.image is image and memory.mapping.room == room and memory.request == request:
                    return self._free.pop(at)
        return None

    def _drop_oldest(self) -> None:
        """Free the oldest pooled memory if the pool is nearly full."""
        with self._lock:
            many = self._free and len(self._free) + len(self._used) >= POOL_SIZE_EVICTION_THRESHOLD
            oldest = self._free.pop(0) if many else None
        if oldest is not None:
            oldest.mapping.unmap()

    def _recycle(self, memory: Memory) -> None:
        if not isinstance(memory, ImageMemory):
            super()._recycle(memory)
            return
        self._used.discard(memory)
        self._dirty.append(memory)
        if len(self._dirty) > MAX_DEFERRED_RESETS:
            self.reclaim()
