"""Memory images: the initial content of a linear memory, as a base file with overlays from other files.

An image is created from a file, or from a memory (`with_changed_pages`). In the second case it shares the
unchanged pages with the previous image, and the changed pages go to an in-memory file. Processes map both
copy-on-write.

Invariants:

1. An image is immutable. Its pages last as long as the image does, even if its files are renamed or deleted.
2. Each mapped run of pages costs every process memory maps, which the kernel limits. So only the
   `MAX_MAPPED_RUNS` largest runs are mapped, and the others are copied.
"""

from __future__ import annotations

import ctypes
import mmap
import os
from collections import Counter
from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.base.linux import memfd_create
from wetware.wasm.dirty_pages import PAGE_BYTES, OwnedFile
from wetware.wasm.memories import ANONYMOUS_MAP_FLAGS, PROT_READ_WRITE, map_pages, protect, unmap

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Iterator

__all__ = [
    "MAX_MAPPED_RUNS",
    "MemoryImage",
    "MemoryRange",
    "PageRun",
    "differing_ranges",
    "merge_nearby_page_ranges",
    "visible_page_runs",
]

MAX_MAPPED_RUNS: Final = 8
MAX_OVERLAY_FILES: Final = 32
"""The maximum number of overlay files."""
MIN_MAPPED_BYTES: Final = 64 * PAGE_BYTES
"""The minimum size of a run for which mapping is faster than copying."""
MAX_GAP_BYTES: Final = 4 * PAGE_BYTES
"""Changed pages that are at most this far apart are merged into one run."""
_IOV_MAX: Final = 1024
"""The maximum number of buffers in one `pwritev` call."""

_MAP_FIXED: Final = 0x10
_HUGE_PAGE_BYTES: Final = 2 << 20
_MISALIGNMENT_BYTES: Final = 64 << 10

_COMPARISON_BLOCK_BYTES: Final = 8 * PAGE_BYTES
"""The block size for the first, coarse comparison."""

_size = ctypes.c_size_t
_libc: Final = ctypes.PyDLL(None)
_memmove: Final = _libc.memmove
_memmove.restype, _memmove.argtypes = None, (_size, _size, _size)
_memcmp: Final = _libc.memcmp
_memcmp.argtypes = (_size, _size, _size)


class PageRun(NamedTuple):
    """A range of pages that is contiguous both in a memory and in a file.

    Attributes:
        begin: The offset of the first byte in the memory.
        size: The number of bytes.
        file: The file that holds them.
        offset: The offset of the first byte in the file.
    """

    begin: int
    size: int
    file: OwnedFile
    offset: int

    @property
    def end(self) -> int:
        """The memory offset after the last byte."""
        return self.begin + self.size

    def subrange(self, begin: int, end: int) -> PageRun:
        """Return the part of this page range between two memory offsets."""
        return PageRun(begin, end - begin, self.file, self.offset + begin - self.begin)


class MemoryRange(NamedTuple):
    """A contiguous range of a memory's pages, with the host address of their current content.

    Attributes:
        begin: The offset of the first byte in the memory.
        size: The number of bytes.
        address: The address of the content.
    """

    begin: int
    size: int
    address: int


def visible_page_runs(below: Iterable[PageRun], above: list[PageRun]) -> list[PageRun]:
    """Return the page ranges that are visible when the ranges `above` overlay the ranges `below`.

    Both lists must be sorted by offset.
    """
    seen = list(above)
    first = 0
    for run in below:
        begin = run.begin
        while first < len(above) and above[first].end <= begin:
            first += 1
        at = first
        while at < len(above) and above[at].begin < run.end:
            if begin < above[at].begin:
                seen.append(run.subrange(begin, above[at].begin))
            begin = max(begin, above[at].end)
            at += 1
        if begin < run.end:
            seen.append(run.subrange(begin, run.end))
    return sorted(seen, key=lambda run: run.begin)


def reserve_address_space(size: int) -> int:
    """Reserve address space for a file mapping, misaligned so that the kernel cannot use huge pages.

    With huge pages, reading one byte would make 2 MiB resident, and the scan for dirty pages would have to
    cover all of those 2 MiB.
    """
    start = map_pages(0, size + _HUGE_PAGE_BYTES, 0, ANONYMOUS_MAP_FLAGS)
    address = start + (_MISALIGNMENT_BYTES - start) % _HUGE_PAGE_BYTES
    for begin, end in ((start, address), (address + size, start + size + _HUGE_PAGE_BYTES)):
        if begin < end:
            unmap(begin, end - begin)
    return address


class MemoryImage:
    """The initial content of linear memories.

    Args:
        path: The base file. If `runs` extend past its end, the gaps are zeros.
        runs: The overlay pages, sorted by offset.
        size: The size in bytes; by default the file's.

    Attributes:
        size: The size in bytes.
        address: The address at which the content can be read.
        file: The base file.
        runs: The overlay pages.
        maps: The number of memory maps that a process needs for the image.
    """

    def __init__(
        self, path: str | os.PathLike[str] | OwnedFile, runs: list[PageRun] | None = None, size: int = 0
    ) -> None:
        self.file = path if isinstance(path, OwnedFile) else OwnedFile(path)
        self._base = os.fstat(self.file.descriptor).st_size
        self.size = max(size, self._base)
        self.runs = runs or []
        largest = sorted(
            (run for run in self.runs if run.size >= MIN_MAPPED_BYTES), key=lambda run: -run.size
        )
        self._mapped_runs = largest[:MAX_MAPPED_RUNS]
        mapped = {run.begin for run in self._mapped_runs}
        self._copied_runs = [run for run in self.runs if run.begin not in mapped]
        self.maps = 1 + 2 * len(self._mapped_runs)
        self.address = reserve_address_space(self.size)
        if not self.runs:
            flags = mmap.MAP_SHARED | _MAP_FIXED
            map_pages(self.address, self._base, mmap.PROT_READ, flags, self.file.descriptor)
            return
        self._map_files(self.address)
        for run in self._copied_runs:
            content = (ctypes.c_char * run.size).from_address(self.address + run.begin)
            if os.preadv(run.file.descriptor, [content], run.offset) != run.size:
                raise OSError(0, "a file of the memory image is truncated")

    def __del__(self) -> None:
        if getattr(self, "address", 0):
            unmap(self.address, self.size)

    def fileno(self) -> int:
        """Return the descriptor of the base file."""
        return self.file.descriptor

    def with_changed_pages(self, size: int, changed: Iterable[MemoryRange]) -> MemoryImage:
        """Return a new image that consists of this image with the `changed` pages laid over it.

        Args:
            size: The memory's size in bytes.
            changed: The pages that differ from this image, sorted by offset.
        """
        return MemoryImage(
            self.file, visible_page_runs(self._compacted_runs(), _store_in_new_file(changed)), size
        )

    def overlay_ranges(self, files: Collection[OwnedFile] | None = None) -> list[MemoryRange]:
        """Return the page ranges that overlay the base file: all of them, or only those stored in `files`."""
        return [
            MemoryRange(run.begin, run.size, self.address + run.begin)
            for run in self.runs
            if files is None or run.file in files
        ]

    def _compacted_runs(self) -> list[PageRun]:
        """Return the overlay's page ranges, after merging small files to stay within `MAX_OVERLAY_FILES`."""
        sizes: Counter[OwnedFile] = Counter()
        for run in self.runs:
            sizes[run.file] += run.size
        if len(sizes) < MAX_OVERLAY_FILES:
            return self.runs
        small = {file for file, _ in sizes.most_common()[MAX_OVERLAY_FILES // 2 :]}
        return visible_page_runs(self.runs, _store_in_new_file(self.overlay_ranges(small)))

    def _map_files(self, address: int) -> None:
        """Map the image's files copy-on-write at an address. `copy_overlay_pages` adds the other ranges."""
        flags = mmap.MAP_PRIVATE | _MAP_FIXED
        map_pages(address, self._base, PROT_READ_WRITE, flags, self.file.descriptor)
        if self.size > self._base:
            protect(address + self._base, self.size - self._base, PROT_READ_WRITE)
        for run in self._mapped_runs:
            map_pages(address + run.begin, run.size, PROT_READ_WRITE, flags, run.file.descriptor, run.offset)

    def map_at(self, address: int) -> None:
        """Map the image copy-on-write at an address."""
        self._map_files(address)
        self.copy_overlay_pages(address)

    def copy_overlay_pages(self, address: int, since: int = 0) -> None:
        """Copy the overlay pages that are not memory-mapped into the memory at `address`.

        Ranges that lie entirely before the offset `since` are skipped.
        """
        for run in self._copied_runs:
            if run.end > since:
                _memmove(address + run.begin, self.address + run.begin, run.size)


def differing_ranges(one: int, other: int, size: int) -> Iterator[tuple[int, int]]:
    """Yield the (offset, size) of the page ranges that differ between two host addresses.

    If the first and last page of a block both differ, the whole block is yielded: comparing each page would
    take longer than copying it.
    """
    last = _COMPARISON_BLOCK_BYTES - PAGE_BYTES
    for block in range(0, size, _COMPARISON_BLOCK_BYTES):
        count = min(_COMPARISON_BLOCK_BYTES, size - block)
        if not _memcmp(one + block, other + block, count):
            continue
        if (
            count == _COMPARISON_BLOCK_BYTES
            and _memcmp(one + block, other + block, PAGE_BYTES)
            and _memcmp(one + block + last, other + block + last, PAGE_BYTES)
        ):
            yield block, count
            continue
        for page in range(block, block + count, PAGE_BYTES):
            if _memcmp(one + page, other + page, PAGE_BYTES):
                yield page, PAGE_BYTES


def merge_nearby_page_ranges(parts: Iterable[MemoryRange]) -> Iterator[MemoryRange]:
    """Merge page ranges that are close together into one range, which includes the gaps between them."""
    last: MemoryRange | None = None
    for part in parts:
        if last is not None:
            size = part.begin + part.size - last.begin
            if (
                part.begin <= last.begin + last.size + MAX_GAP_BYTES
                and part.address - last.address == part.begin - last.begin
            ):
                last = last._replace(size=max(size, last.size))
                continue
            yield last
        last = part
    if last is not None:
        yield last


def _store_in_new_file(parts: Iterable[MemoryRange]) -> list[PageRun]:
    """Write page ranges to a new in-memory file, and return their locations as `PageRun` objects."""
    file = OwnedFile(memfd_create("ww-memory"))
    found = list(merge_nearby_page_ranges(parts))
    runs, offset = [], 0
    for first in range(0, len(found), _IOV_MAX):
        block, start = found[first : first + _IOV_MAX], offset
        for part in block:
            runs.append(PageRun(part.begin, part.size, file, offset))
            offset += part.size
        _write_memory_ranges(file.descriptor, [(part.address, part.size) for part in block], start)
    return runs


def _write_memory_ranges(file: int, parts: list[tuple[int, int]], offset: int) -> None:
    """Write ranges of host memory, given as (address, size), to a file."""
    while parts:
        written = os.pwritev(file, [(ctypes.c_char * size).from_address(at) for at, size in parts], offset)
        offset += written
        while parts and written >= parts[0][1]:
            written -= parts.pop(0)[1]
        if written:
            address, size = parts[0]
            parts[0] = address + written, size - written
