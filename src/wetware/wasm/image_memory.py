"""A pool of linear memories that start from an interpreter's memory image.

An image is mapped copy-on-write. Mapping it again for each process would cost a page fault for every page
touched, which is half the run time of a short process. So the memory of an ended process is reused, after the
image has been copied over its dirty pages.

Invariants:

1. A process sees the image followed by zeros, and nothing from the memory's previous process.
2. A memory is reset after its process's exit has been reported (`reclaim`), or at the latest before reuse. If
   `MAX_POOLED_MEMORIES` or more are in use, none is pooled. A pooled memory has at most `MAX_RESIDENT_BYTES`
   of private pages.
3. The engine requests three kinds of memories, which `is_guest_memory` distinguishes by their initial size.
   Only the interpreter's own memory starts from an image. The small one that `component/fast_calls.py` adds
   starts as zeros. So does the engine's exception heap, which a store with native modules gets with size 0.
   That heap grows on demand, counts towards the memory limit, and holds no state between calls.
4. A process is initially charged `ESTIMATED_DIRTY_BYTES` of its image, and later the bytes that it has
   actually dirtied (`Fiber.recount_dirty_pages`). The rest is shared by all processes.
"""

from __future__ import annotations

import contextlib
import ctypes
import errno
import mmap
import os
from collections import deque
from typing import TYPE_CHECKING, Any, Final, Protocol, cast

from wetware.wasm.dirty_pages import DIRTY_PAGE_SCANNER, PAGE_BYTES, DirtyPageScanner, page_ranges_from_scan
from wetware.wasm.memories import PROT_READ_WRITE, Memories, Memory, OutOfAddressSpaceError, protect, unmap
from wetware.wasm.memory_image import (
    MemoryImage,
    MemoryRange,
    differing_ranges,
    merge_nearby_page_ranges,
    reserve_address_space,
)

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator
    from pathlib import Path

    from wetware.wasm.memory_budget import MemoryBudget

__all__ = ["ESTIMATED_DIRTY_BYTES", "ImageMemories", "MemoryCopy", "MemoryImage", "is_guest_memory"]

ESTIMATED_DIRTY_BYTES: Final = 4 << 20
"""The number of image bytes that a process typically modifies. With an event loop, 3 MB were measured."""
MAX_POOLED_MEMORIES: Final = 12
POOL_SIZE_EVICTION_THRESHOLD: Final = 8
MAX_AUXILIARY_MEMORY_BYTES: Final = 1 << 20
ADDRESS_SPACE_BYTES: Final = 1 << 32
"""The size of an interpreter's 32-bit address space."""
MAX_DEFERRED_RESETS: Final = 4
"""The maximum number of memories whose reset is deferred to `reclaim`."""
GROWTH_STEP_BYTES: Final = 16 << 20
"""The granularity with which a growing memory is made accessible."""

_size = ctypes.c_size_t
_libc: Final = ctypes.PyDLL(None, use_errno=True)
_madvise: Final = _libc.madvise
_madvise.argtypes = (_size, _size, ctypes.c_int)
_memmove: Final = _libc.memmove
_memmove.restype, _memmove.argtypes = None, (_size, _size, _size)
_memcmp: Final = _libc.memcmp
_memcmp.argtypes = (_size, _size, _size)
_memset: Final = _libc.memset
_memset.restype, _memset.argtypes = None, (_size, ctypes.c_int, _size)
_ZERO_BUFFER_BYTES: Final = 64 * PAGE_BYTES
_zero_buffer: Final = ctypes.create_string_buffer(_ZERO_BUFFER_BYTES)
_ZERO_BUFFER_ADDRESS: Final = ctypes.addressof(_zero_buffer)

_writev: Final = ctypes.CDLL(None).process_vm_writev
_writev.restype = ctypes.c_ssize_t
_writev.argtypes = (ctypes.c_int, _size, ctypes.c_ulong, _size, ctypes.c_ulong, ctypes.c_ulong)


def is_guest_memory(initial_size: int) -> bool:
    """Return whether the engine is requesting the Python interpreter's main memory, judging by its size.

    See invariant 3 in the module docstring.
    """
    return initial_size > MAX_AUXILIARY_MEMORY_BYTES


class _LatestSnapshot:
    """The most recent snapshot of one process's memory. Initially this is the process's starting image."""

    __slots__ = ("image",)

    def __init__(self, image: MemoryImage) -> None:
        self.image = image


def _changed_pages(parts: Iterable[MemoryRange], image: MemoryImage) -> Iterator[MemoryRange]:
    """Yield the pages in `parts` that differ from `image`. Pages beyond the image are compared with zeros."""
    for begin, size, address in parts:
        inside = max(0, min(size, image.size - begin))
        for at, count in differing_ranges(address, image.address + begin, inside):
            yield MemoryRange(begin + at, count, address + at)
        for some in range(inside, size, _ZERO_BUFFER_BYTES):
            for at, count in differing_ranges(
                address + some, _ZERO_BUFFER_ADDRESS, min(_ZERO_BUFFER_BYTES, size - some)
            ):
                yield MemoryRange(begin + some + at, count, address + some + at)


class MemoryCopy:
    """A copy of a process's dirty pages, taken between two calls into the process.

    Finding and storing the pages that really changed takes several times as long as copying. The `image`
    method does that work, and can run while the process continues.
    """

    def __init__(self, memory: _Memory) -> None:
        self._latest, self._size = memory.latest, memory.size
        # Read this now: a later copy may finish its image first, and that would include later writes.
        self._previous_image = memory.latest.image
        written = list(merge_nearby_page_ranges(memory.dirty_pages(DIRTY_PAGE_SCANNER)))
        # Use huge pages if available: a fault per small page would take longer than the copy itself.
        self._content = mmap.mmap(
            -1, max(sum(part.size for part in written), PAGE_BYTES), mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS
        )
        with contextlib.suppress(OSError):
            self._content.madvise(mmap.MADV_HUGEPAGE)
        at = ctypes.addressof(ctypes.c_char.from_buffer(self._content))
        self._parts, copies = [], []
        for part in written:
            self._parts.append(part._replace(address=at))
            copies.append((at, part.address, part.size))
            at += part.size
        for first in range(0, len(copies), _CopyBatch.MAX_COUNT):
            _run_copy_batch(_CopyBatch(copies[first : first + _CopyBatch.MAX_COUNT]))

    def image(self) -> MemoryImage:
        """Build the image of the memory as it was copied. May run on any thread. Raises `OSError`."""
        made = self._previous_image.with_changed_pages(
            self._size, _changed_pages(self._parts, self._previous_image)
        )
        self._latest.image = made
        return made


class _Memory:
    """A linear memory: a private mapping of an image, followed by address space into which it can grow."""

    __slots__ = (
        "_guard_bytes",
        "_reset_plan",
        "accessible",
        "address",
        "image",
        "latest",
        "owner",
        "room",
        "size",
    )

    def __init__(self, image: MemoryImage, room: int, guard_bytes: int = 0) -> None:
        self.owner: object = None  # the fiber that uses this memory
        self._guard_bytes = guard_bytes  # the size of the inaccessible region after `room`
        self._reset_plan = b"", _CopyBatch([]), list[tuple[int, int]]()  # the last `reset`'s plan
        self.image = image
        self.latest = _LatestSnapshot(image)
        self.room = room
        self.size = image.size
        self.address = reserve_address_space(room + guard_bytes)
        self.accessible = image.size
        try:
            image.map_at(self.address)
        except OSError:
            self.unmap()
            raise

    def grow(self, size: int) -> None:
        """Make the memory larger, in place. Raises `OSError`."""
        if size > self.room:
            raise OutOfAddressSpaceError(errno.ENOMEM, os.strerror(errno.ENOMEM))
        if size > self.accessible:
            wanted = min(self.room, -(-size // GROWTH_STEP_BYTES) * GROWTH_STEP_BYTES)
            protect(self.address + self.accessible, wanted - self.accessible, PROT_READ_WRITE)
            self.accessible = wanted
        self.size = size

    @property
    def address_space(self) -> int:
        """The size of the reserved address range, including the guard pages."""
        return self.room + self._guard_bytes

    @property
    def capacity(self) -> int:
        """The capacity to report to the engine: the whole reserved address range, not just the memory limit.

        An engine with full reservations refuses growth beyond the capacity without asking the host. If this
        were `room`, the host would not learn that the process has reached its memory limit.
        """
        return min(self.address_space, ADDRESS_SPACE_BYTES)

    def unmap(self) -> None:
        unmap(self.address, self.address_space)

    def reset(self, pages: DirtyPageScanner) -> bool:
        """Restore the memory to its image. Return False if that is not possible."""
        start, image = self.address, self.image
        end = start + self.accessible
        found = pages.find(start, end)
        if found is None:
            return False
        written, reached = found
        if written != self._reset_plan[0]:  # usually cached: runs of one program dirty the same pages
            self._reset_plan = written, *self._plan_reset(written)
        _, copies, grown = self._reset_plan
        _run_copy_batch(copies)
        for begin, size in grown:
            _memset(begin, 0, size)
        self.size, self.latest = image.size, _LatestSnapshot(image)
        if reached < end:  # too many dirty pages for a pooled memory: drop the rest
            if _madvise(reached, end - reached, mmap.MADV_DONTNEED):
                return False
            # The dropped pages are read from the file again, which lacks the image's copied runs.
            image.copy_overlay_pages(start, reached - start)
        return True

    def dirty_pages(self, pages: DirtyPageScanner) -> Iterator[MemoryRange]:
        """Yield the pages that the process has dirtied."""
        start = self.address
        for begin, end in pages.dirty_ranges(start, start + self.size):
            yield MemoryRange(begin - start, end - begin, begin)

    def _plan_reset(self, written: bytes) -> tuple[_CopyBatch, list[tuple[int, int]]]:
        """Return the copy operations that restore the image, and the dirty ranges beyond the image's end.

        Each range is a (start, size) pair.
        """
        to_image, image_end = self.image.address - self.address, self.address + self.image.size
        copies, grown = [], []
        for begin, end in page_ranges_from_scan(written):
            if begin < image_end:
                copies.append((begin, begin + to_image, min(end, image_end) - begin))
            if end > image_end:
                first = max(begin, image_end)
                grown.append((first, end - first))
        return _CopyBatch(copies), grown


class _CopyBatch:
    """A batch of memory copies for `process_vm_writev`, which takes at most `MAX_COUNT` at a time."""

    MAX_COUNT = 1024

    def __init__(self, copies: list[tuple[int, int, int]]) -> None:
        """Create the batch from one (target, source, size) tuple for each copy operation."""
        self.copies = copies
        self.size = sum(size for _, _, size in copies)
        count = 2 * len(copies)
        vectors = _size * count
        self.targets = vectors(*(number for target, _, size in copies for number in (target, size)))
        self.sources = vectors(*(number for _, source, size in copies for number in (source, size)))


def _run_copy_batch(copies: _CopyBatch) -> None:
    """Perform a batch of copies in one system call, which releases the GIL.

    If that is not possible, perform the copies one at a time.
    """
    count = len(copies.copies)
    if count <= _CopyBatch.MAX_COUNT:
        sources, targets = ctypes.addressof(copies.sources), ctypes.addressof(copies.targets)
        if _writev(os.getpid(), sources, count, targets, count, 0) == copies.size:
            return
    for target, source, size in copies.copies:
        _memmove(target, source, size)


def _stop_output_buffering(fiber: Any) -> None:
    """Stop the guest's output buffering before its memory is copied.

    Otherwise a process that starts from the copy would buffer output that no host reads.
    """
    if fiber.gathered is not None:
        fiber.gathered.stop()


class _Program(Protocol):
    """A program whose memory starts from an image."""

    def image_of(self, fiber: Any) -> MemoryImage:
        """Return the image that a process's memory starts from."""

    def budget(self, memory: int) -> MemoryBudget:
        """See `Program.budget`."""


class ImageMemories(Memories):
    """An engine's allocator of memories that start from images."""

    def __init__(self) -> None:
        super().__init__()
        self._used: set[_Memory] = set()
        self._free: list[_Memory] = []  # reset and ready for reuse, newest last
        self._dirty: deque[_Memory] = deque()  # from ended processes, not yet reset

    def __del__(self) -> None:
        for memory in (*getattr(self, "_free", ()), *getattr(self, "_dirty", ())):
            memory.unmap()
        super().__del__()

    def _memory_of(self, fiber: object) -> _Memory | None:
        """Return a fiber's memory, if it started from an image."""
        return next((each for each in list(self._used) if each.owner is fiber), None)

    memory_of = _memory_of

    def shared_memory_for_thread(self, fiber: Any, size: int, address_space: int) -> _Memory | None:
        """Return the process's existing memory if one of its threads is requesting a memory.

        Otherwise return None. See `Memories.shared_memory_for_thread`.

        Raises `OSError` if the requested memory is as large as an interpreter's memory, but the requester is
        not allowed to use the shared memory.
        """
        if not is_guest_memory(size):
            return None
        memory: _Memory = fiber.threads.memory
        # Compiled code relies on both the declared minimum and the guard pages that it has requested.
        if not fiber.threads.claim_memory() or size > memory.size or address_space > memory.address_space:
            raise OSError(errno.EINVAL, "a thread can only use the memory of its process")
        return memory

    def address_of(self, fiber: object) -> int:
        """Return the fixed address of a fiber's memory, or 0 if it did not start from an image."""
        memory = self._memory_of(fiber)
        return 0 if memory is None else memory.address

    def copy_idle_memory(self, fiber: object) -> MemoryCopy:
        """Copy the memory of a fiber that is idle between two calls. Raises `OSError`."""
        _stop_output_buffering(fiber)
        memory = self._memory_of(fiber)
        assert memory is not None
        return MemoryCopy(memory)

    def write_changes(self, fiber: object, file: int) -> tuple[int, list[tuple[int, int]]]:
        """Write a fiber's changed pages to a file, one directly after another.

        A page counts as changed if it differs from the image that the memory started from.

        Returns the memory's size, and the (start, size) of each contiguous range of pages. Raises `OSError`.
        """
        _stop_output_buffering(fiber)
        memory = self._memory_of(fiber)
        assert memory is not None
        runs, at = [], 0
        for begin, size, address in merge_nearby_page_ranges(
            _changed_pages(memory.dirty_pages(DIRTY_PAGE_SCANNER), memory.latest.image)
        ):
            runs.append((begin, size))
            rest = memoryview((ctypes.c_char * size).from_address(address)).cast("B")
            while rest:
                written = os.pwrite(file, rest, at)
                rest, at = rest[written:], at + written
        return memory.size, runs

    def reclaim(self) -> None:
        """Reset the memories of ended processes for reuse."""
        while self._dirty:
            try:
                memory = self._dirty.popleft()
            except IndexError:  # another thread was faster
                return
            dropped: _Memory | None = memory
            if len(self._used) < MAX_POOLED_MEMORIES and memory.reset(DIRTY_PAGE_SCANNER):
                with self._lock:
                    self._free.append(memory)
                    full = len(self._free) + len(self._used) > MAX_POOLED_MEMORIES
                    dropped = self._free.pop(0) if full else None
            if dropped is not None:
                dropped.unmap()

    def free_pooled_allocations(self) -> None:
        """Free the pooled memories."""
        super().free_pooled_allocations()
        with self._lock:
            free, self._free = self._free, []
        for memory in free:
            memory.unmap()

    def write_memory_to_file(self, fiber: object, path: Path) -> None:
        """Atomically write the whole memory of a fiber to a file. The fiber must be idle between two calls.

        Raises `OSError`.
        """
        _stop_output_buffering(fiber)
        memory = self._memory_of(fiber)
        assert memory is not None
        content = (ctypes.c_char * memory.size).from_address(memory.address)
        scratch = path.with_suffix(f".{os.getpid()}")
        try:
            with scratch.open("wb") as file:
                file.write(content)
            scratch.replace(path)
        finally:
            scratch.unlink(missing_ok=True)

    def unmodified_bytes(self, fiber: object) -> int:
        """Return how many bytes of a fiber's initial memory image are still unmodified."""
        memory = self._memory_of(fiber)
        if memory is None:
            return 0
        return memory.image.size - max(
            ESTIMATED_DIRTY_BYTES, DIRTY_PAGE_SCANNER.count_dirty_bytes(memory.address, memory.image.size)
        )

    def allocate(self, fiber: Any, size: int, reserved: int, guard: int) -> Any:
        """Like `Memories.allocate`, but the memory starts from the image of the fiber's program."""
        if not is_guest_memory(size):
            return super().allocate(fiber, size, reserved, guard)
        program = cast("_Program", fiber.program)
        image = program.image_of(fiber)
        room = max(image.size, min(program.budget(fiber.limits.memory).memory_bytes, ADDRESS_SPACE_BYTES))
        memory = self._take_from_pool(image, room)
        if memory is None and self._dirty:
            self.reclaim()
            memory = self._take_from_pool(image, room)
        if memory is None:
            self._drop_oldest()
            # Code without bounds checks relies on the full reservation and guard (invariant 1 of
            # `memories.py`).
            memory = _Memory(image, room, max(reserved - room, 0) + guard)
        self._used.add(memory)
        fiber.unchanged = image.size - ESTIMATED_DIRTY_BYTES
        return memory

    def _take_from_pool(self, image: MemoryImage, room: int) -> _Memory | None:
        with self._lock:
            for at in range(len(self._free) - 1, -1, -1):
                if self._free[at].image is image and self._free[at].room == room:
                    return self._free.pop(at)
        return None

    def _drop_oldest(self) -> None:
        """Free the oldest pooled memory if the pool is nearly full."""
        with self._lock:
            many = self._free and len(self._free) + len(self._used) >= POOL_SIZE_EVICTION_THRESHOLD
            oldest = self._free.pop(0) if many else None
        if oldest is not None:
            oldest.unmap()

    def release(self, memory: Any) -> None:
        """Return an ended process's memory to the pool."""
        if isinstance(memory, Memory):
            super().release(memory)
            return
        self._used.discard(memory)
        self._dirty.append(memory)
        if len(self._dirty) > MAX_DEFERRED_RESETS:
            self.reclaim()
