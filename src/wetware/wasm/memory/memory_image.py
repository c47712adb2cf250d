"""Memory images: the initial content of a linear memory, as a base file with overlays from other files.

An image is created from a file, or from a memory (`with_changed_pages`). In the second case it shares the
unchanged pages with the previous image, and the changed pages go to an in-memory file. Processes map both
copy-on-write.

Invariants:

1. An image is immutable. Its pages last as long as the image does, even if its files are renamed or deleted.
2. Each mapped run of pages costs every process memory maps, which the kernel limits. So only the
   `MAX_MAPPED_RUNS` largest runs are mapped, and the others are copied. The largest may be one that later
   changes have split: it is mapped whole, beneath them.
3. A file is kept, and saved, as long as one of its pages is visible. So overlay files are merged if there are
   more than `MAX_OVERLAY_FILES`, or if more than a third of their pages are hidden.
"""

from __future__ import annotations

import copy
import os
from collections import Counter
from typing import TYPE_CHECKING, Final, NamedTuple, TypeVar

from wetware.base.system.linux import memfd_create, seal_content
from wetware.wasm.memory.dirty_pages import PAGE_BYTES, OwnedFile
from wetware.wasm.unsafe.memory import CopyPlan, FilePart, Mapping, Region, write_to_file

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
    "wasteful_files",
    "write_ranges",
]

MAX_MAPPED_RUNS: Final = 8
MAX_OVERLAY_FILES: Final = 32
"""The maximum number of overlay files."""
MIN_MAPPED_BYTES: Final = 64 * PAGE_BYTES
"""The minimum size of a run for which mapping is faster than copying."""
MAX_GAP_BYTES: Final = 4 * PAGE_BYTES
"""Changed pages that are at most this far apart are merged into one run."""

_COMPARISON_BLOCK_BYTES: Final = 8 * PAGE_BYTES
"""The block size for the first, coarse comparison."""
_File = TypeVar("_File")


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
    """A contiguous range of a memory's pages, with the location of their current content.

    Attributes:
        begin: The offset of the first byte in the memory.
        size: The number of bytes.
        region, at: The region that holds the content, and its offset there.
    """

    begin: int
    size: int
    region: Region
    at: int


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


class MemoryImage:
    """The initial content of linear memories.

    Args:
        path: The base file. If `runs` extend past its end, the gaps are zeros.
        runs: The overlay pages, sorted by offset.
        size: The size in bytes; by default the file's.
        lazy: Whether to keep no copy of the overlay until a second process starts from the image. Most
            snapshots are only stored, or resumed once.

    Attributes:
        size: The size in bytes.
        file: The base file.
        runs: The overlay pages.
        maps: The number of memory maps that a process needs for the image.
        stored: For an image from `with_private_pages`, the image without those pages; otherwise None.
    """

    def __init__(
        self,
        path: str | os.PathLike[str] | OwnedFile,
        runs: list[PageRun] | None = None,
        size: int = 0,
        *,
        lazy: bool = False,
    ) -> None:
        self.file = path if isinstance(path, OwnedFile) else OwnedFile(path)
        self._base = FilePart(self.file.descriptor, 0, os.fstat(self.file.descriptor).st_size)
        self.size = max(size, self._base.length)
        self.runs = runs or []
        lowest, others = _largest_joined_run(self.runs)
        largest = sorted((run for run in others if run.size >= MIN_MAPPED_BYTES), key=lambda run: -run.size)
        del largest[MAX_MAPPED_RUNS - len(lowest) :]
        self._mapped_runs = [
            (run.begin, FilePart(run.file.descriptor, run.offset, run.size)) for run in (*lowest, *largest)
        ]
        self._copied_runs = [run for run in others if run not in largest]
        self.maps = 1 + 2 * len(self._mapped_runs)
        self._content: Mapping | None = None
        self._is_unused = lazy
        self.stored: MemoryImage | None = None
        if not lazy:
            self._content = self.read()

    @property
    def content(self) -> Mapping:
        """The bytes, which then stay in memory. Raises `OSError` for a lazy image."""
        self._content = content = self.read()
        return content

    @property
    def is_reused(self) -> bool:
        """Whether more starts from it are likely: it is not lazy, or a second process has started from it."""
        return self._content is not None

    def read(self) -> Mapping:
        """Return the bytes for a single use. Raises `OSError` for a lazy image."""
        if self._content is not None:
            return self._content
        content = Mapping(self.size, misaligned=True)
        if not self.runs and self.size == self._base.length:
            content.map_file(0, self._base, shared=True)
        else:
            self._load_into(content)
        return content

    def _load_into(self, target: Mapping) -> None:
        self._map_files(target)
        for run in self._copied_runs:
            target.fill_from_file(run.begin, run.size, run.file.descriptor, run.offset)

    def fileno(self) -> int:
        """Return the descriptor of the base file."""
        return self.file.descriptor

    def with_changed_pages(self, size: int, changed: Iterable[MemoryRange]) -> MemoryImage:
        """Return a new image that consists of this image with the `changed` pages laid over it.

        Args:
            size: The memory's size in bytes.
            changed: The pages that differ from this image, sorted by offset.
        """
        runs = visible_page_runs(self.runs, _store_in_new_file(changed))
        return MemoryImage(self.file, runs, size, lazy=True).with_copied_files(_files_to_merge(runs))

    def with_copied_files(self, files: Collection[OwnedFile]) -> MemoryImage:
        """Return an equal image in which one new file holds the visible pages of these overlay files."""
        if not files:
            return self
        runs = visible_page_runs(self.runs, _store_in_new_file(self.overlay_ranges(files)))
        return MemoryImage(self.file, runs, self.size, lazy=True)

    def with_private_pages(self, changed: Iterable[MemoryRange], size: int = 0) -> MemoryImage:
        """Like `with_changed_pages`, without a new file, for a worker that can create no file.

        The result serves only to start memories. Their snapshots must hold the differences from `stored`.
        """
        other = copy.copy(self)
        other.size = max(size, self.size)
        other._map_files(content := Mapping(other.size, misaligned=True))  # noqa: SLF001 - the same class
        self.copy_overlay_pages(content)
        runs = list(self._copied_runs)
        for part in merge_nearby_page_ranges(changed):
            CopyPlan(content, part.region, [(part.begin, part.at, part.size)]).run()
            runs.append(PageRun(part.begin, part.size, self.file, 0))  # copied from `content`, not the file
        other._content, other._copied_runs, other._is_unused, other.stored = content, runs, False, self  # noqa: SLF001 - the same class
        return other

    def overlay_ranges(self, files: Collection[OwnedFile] | None = None) -> list[MemoryRange]:
        """Return the page ranges that overlay the base file: all of them, or only those stored in `files`."""
        content = self.read()
        return [
            MemoryRange(run.begin, run.size, content, run.begin)
            for run in self.runs
            if files is None or run.file in files
        ]

    def _map_files(self, target: Mapping) -> None:
        """Map the image's files copy-on-write. `copy_overlay_pages` adds the other ranges."""
        target.map_file(0, self._base)
        target.resize(self.size)
        for begin, part in self._mapped_runs:
            target.map_file(begin, part)

    def map_into(self, target: Mapping) -> None:
        """Map the image copy-on-write at the start of an empty mapping."""
        if self._is_unused:
            self._is_unused = False
            self._load_into(target)
        else:
            self._map_files(target)
            self.copy_overlay_pages(target)

    def copy_overlay_pages(self, target: Mapping, since: int = 0) -> None:
        """Copy the overlay pages that are not memory-mapped into a memory.

        Ranges that lie entirely before the offset `since` are skipped.
        """
        copies = [(run.begin, run.begin, run.size) for run in self._copied_runs if run.end > since]
        CopyPlan(target, self.content, copies).run()


def _largest_joined_run(runs: list[PageRun]) -> tuple[list[PageRun], list[PageRun]]:
    """Return at most one run to map first, and the runs that it does not provide.

    It joins runs that have the same distance in their file and in the memory, if other runs hide all between.
    """
    groups: dict[tuple[int, OwnedFile, int], list[PageRun]] = {}
    stretch = end = 0
    for run in runs:
        stretch, end = stretch + (run.begin != end), run.end
        groups.setdefault((stretch, run.file, run.offset - run.begin), []).append(run)
    parts = max(groups.values(), key=lambda group: sum(run.size for run in group), default=[])
    if sum(run.size for run in parts) < MIN_MAPPED_BYTES:
        return [], runs
    joined = set(parts)
    return [parts[0]._replace(size=parts[-1].end - parts[0].begin)], [
        run for run in runs if run not in joined
    ]


def wasteful_files(sizes: dict[_File, int], live: dict[_File, int]) -> set[_File]:
    """Return the files to rewrite so that at most a third of all bytes are dead.

    A save and the one that replaces it then take at most three times the live data together.
    """
    if 2 * sum(sizes.values()) <= 3 * sum(live.values()):
        return set()
    return {file for file, size in sizes.items() if 2 * size > 3 * live[file]}


def _files_to_merge(runs: Iterable[PageRun]) -> set[OwnedFile]:
    """Return the overlay files whose visible pages must move to a new file (invariant 3)."""
    live: Counter[OwnedFile] = Counter()
    for run in runs:
        live[run.file] += run.size
    merged = wasteful_files({file: os.fstat(file.descriptor).st_size for file in live}, live)
    if len(live) > MAX_OVERLAY_FILES:
        merged.update(file for file, _ in live.most_common()[MAX_OVERLAY_FILES // 2 :])
    return merged


def differing_ranges(part: MemoryRange, other: Region, other_at: int) -> Iterator[MemoryRange]:
    """Yield the pages of `part` that differ from those at an offset in another region.

    If the first and last page of a block both differ, the whole block is yielded: comparing each page would
    take longer than copying it.
    """
    begin, size, region, at = part
    differs, last = region.differs, _COMPARISON_BLOCK_BYTES - PAGE_BYTES
    for block in range(0, size, _COMPARISON_BLOCK_BYTES):
        count = min(_COMPARISON_BLOCK_BYTES, size - block)
        if not differs(at + block, other, other_at + block, count):
            continue
        if (
            count == _COMPARISON_BLOCK_BYTES
            and differs(at + block, other, other_at + block, PAGE_BYTES)
            and differs(at + block + last, other, other_at + block + last, PAGE_BYTES)
        ):
            yield MemoryRange(begin + block, count, region, at + block)
            continue
        for page in range(block, block + count, PAGE_BYTES):
            if differs(at + page, other, other_at + page, PAGE_BYTES):
                yield MemoryRange(begin + page, PAGE_BYTES, region, at + page)


def merge_nearby_page_ranges(parts: Iterable[MemoryRange]) -> Iterator[MemoryRange]:
    """Merge page ranges that are close together into one range, which includes the gaps between them."""
    last: MemoryRange | None = None
    for part in parts:
        if last is not None:
            size = part.begin + part.size - last.begin
            if (
                part.begin <= last.begin + last.size + MAX_GAP_BYTES
                and part.region is last.region
                and part.at - last.at == part.begin - last.begin
            ):
                last = last._replace(size=max(size, last.size))
                continue
            yield last
        last = part
    if last is not None:
        yield last


def _store_in_new_file(parts: Iterable[MemoryRange]) -> list[PageRun]:
    """Write page ranges to a new in-memory file, and return their locations as `PageRun` objects."""
    file = OwnedFile(memfd_create("ww-memory", sealable=True))
    runs, offset = [], 0
    for begin, size in write_ranges(file.descriptor, parts):
        runs.append(PageRun(begin, size, file, offset))
        offset += size
    seal_content(file.descriptor)  # a worker could reopen it for writing
    return runs


def write_ranges(file: int, parts: Iterable[MemoryRange]) -> list[tuple[int, int]]:
    """Write page ranges to a file, one directly after another. Return the (begin, size) of each."""
    found = list(merge_nearby_page_ranges(parts))
    write_to_file(file, [(part.region, part.at, part.size) for part in found])
    return [(part.begin, part.size) for part in found]
