"""The content that memories begin with: the pages of a file, with pages of other files laid over them.

An image is made of a file, or of a memory (`after`): then it shares all that has not changed with the image
that it follows, and the changed pages are written to a file in memory. Processes map both, and copy a page
when they write to it.

Rules that hold here:

1. An image never changes. Its pages last as long as the image, whatever becomes of the files' names.
2. Each mapped run of pages takes memory maps of every process, and the system limits these. So at most
   `MAPPED` runs are mapped, the largest ones; the others are copied.
"""

from __future__ import annotations

import ctypes
import mmap
import os
from collections import Counter
from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.wasm.linux import memfd_create
from wetware.wasm.memories import ANONYMOUS, READ_WRITE, map_pages, protect, unmap
from wetware.wasm.written_pages import PAGE, HeldFile

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Iterator

__all__ = ["MAPPED", "MemoryImage", "Part", "Run", "differences", "joined", "laid_over"]

MAPPED: Final = 8
FILES: Final = 32
"""The most files whose pages lie over the first one."""
LARGE: Final = 64 * PAGE
"""Bytes of a run of pages from which on mapping it takes less time than copying it."""
NEAR: Final = 4 * PAGE
"""Changed pages that are no further apart than this are one run."""
_AT_ONCE: Final = 1024
"""The most buffers that the system writes at once."""

_FIXED: Final = 0x10
_HUGE: Final = 2 << 20
_ASIDE: Final = 64 << 10

_TOGETHER: Final = 8 * PAGE
"""Bytes that are compared at once at first."""

_size = ctypes.c_size_t
_libc: Final = ctypes.PyDLL(None)
_memmove: Final = _libc.memmove
_memmove.restype, _memmove.argtypes = None, (_size, _size, _size)
_memcmp: Final = _libc.memcmp
_memcmp.argtypes = (_size, _size, _size)


class Run(NamedTuple):
    """Pages that follow each other in a memory, and in a file.

    Attributes:
        begin: the offset of the first byte in the memory.
        size: the number of bytes.
        file: the file that has them.
        offset: the offset of the first byte in the file.
    """

    begin: int
    size: int
    file: HeldFile
    offset: int

    @property
    def end(self) -> int:
        """The offset behind the last byte in the memory."""
        return self.begin + self.size

    def part(self, begin: int, end: int) -> Run:
        """The part between two offsets of the memory."""
        return Run(begin, end - begin, self.file, self.offset + begin - self.begin)


class Part(NamedTuple):
    """Pages that follow each other in a memory, with the place in this program where their content is now.

    Attributes:
        begin: the offset of the first byte in the memory.
        size: the number of bytes.
        address: the address of the content.
    """

    begin: int
    size: int
    address: int


def laid_over(below: Iterable[Run], above: list[Run]) -> list[Run]:
    """The runs that are seen where some lie over others; both in the order of the memory."""
    seen = list(above)
    first = 0
    for run in below:
        begin = run.begin
        while first < len(above) and above[first].end <= begin:
            first += 1
        at = first
        while at < len(above) and above[at].begin < run.end:
            if begin < above[at].begin:
                seen.append(run.part(begin, above[at].begin))
            begin = max(begin, above[at].end)
            at += 1
        if begin < run.end:
            seen.append(run.part(begin, run.end))
    return sorted(seen, key=lambda run: run.begin)


def reserve(size: int) -> int:
    """Reserve addresses for a mapped file, placed so that no huge page fits.

    With huge pages, a process would hold 2 MiB around each byte that it has read, and the system would look
    through all of that for written pages.
    """
    start = map_pages(0, size + _HUGE, 0, ANONYMOUS)
    address = start + (_ASIDE - start) % _HUGE
    for begin, end in ((start, address), (address + size, start + size + _HUGE)):
        if begin < end:
            unmap(begin, end - begin)
    return address


class MemoryImage:
    """The content that memories begin with.

    Args:
        path: the file with the content; zeros follow where `runs` lie behind its end.
        runs: the pages that lie over it, in the order of the memory.
        size: the size in bytes; by default, that of the file.

    Attributes:
        size: the size in bytes.
        address: the address at which the content can be read.
        file: the file below all runs.
        runs: the pages that lie over the file's.
        maps: the memory maps that a process takes for it.
    """

    def __init__(
        self, path: str | os.PathLike[str] | HeldFile, runs: list[Run] | None = None, size: int = 0
    ) -> None:
        self.file = path if isinstance(path, HeldFile) else HeldFile(path)
        self._base = os.fstat(self.file.descriptor).st_size
        self.size = max(size, self._base)
        self.runs = runs or []
        largest = sorted((run for run in self.runs if run.size >= LARGE), key=lambda run: -run.size)
        self._mapped = largest[:MAPPED]
        mapped = {run.begin for run in self._mapped}
        self._copied = [run for run in self.runs if run.begin not in mapped]
        self.maps = 1 + 2 * len(self._mapped)
        self.address = reserve(self.size)
        if not self.runs:
            flags = mmap.MAP_SHARED | _FIXED
            map_pages(self.address, self._base, mmap.PROT_READ, flags, self.file.descriptor)
            return
        self._map_files(self.address)
        for run in self._copied:
            content = (ctypes.c_char * run.size).from_address(self.address + run.begin)
            if os.preadv(run.file.descriptor, [content], run.offset) != run.size:
                raise OSError(0, "a file with pages of a memory is too short")

    def __del__(self) -> None:
        if getattr(self, "address", 0):
            unmap(self.address, self.size)

    def fileno(self) -> int:
        """The descriptor of the file below all runs."""
        return self.file.descriptor

    def after(self, size: int, changed: Iterable[Part]) -> MemoryImage:
        """The image of a memory that began with this one.

        Args:
            size: the memory's size in bytes.
            changed: the pages that differ from this image, in their order.
        """
        return MemoryImage(self.file, laid_over(self._in_few_files(), _written(changed)), size)

    def parts(self, files: Collection[HeldFile] | None = None) -> list[Part]:
        """The pages that lie over the first file: all, or those of some files."""
        return [
            Part(run.begin, run.size, self.address + run.begin)
            for run in self.runs
            if files is None or run.file in files
        ]

    def _in_few_files(self) -> list[Run]:
        """The runs, with one file in place of many small ones, so that there are never more than `FILES`."""
        sizes: Counter[HeldFile] = Counter()
        for run in self.runs:
            sizes[run.file] += run.size
        if len(sizes) < FILES:
            return self.runs
        small = {file for file, _ in sizes.most_common()[FILES // 2 :]}
        return laid_over(self.runs, _written(self.parts(small)))

    def _map_files(self, address: int) -> None:
        """Map private copies of the files to an address, without the runs that are copied."""
        flags = mmap.MAP_PRIVATE | _FIXED
        map_pages(address, self._base, READ_WRITE, flags, self.file.descriptor)
        if self.size > self._base:
            protect(address + self._base, self.size - self._base, READ_WRITE)
        for run in self._mapped:
            map_pages(address + run.begin, run.size, READ_WRITE, flags, run.file.descriptor, run.offset)

    def map_at(self, address: int) -> None:
        """Map a private copy of the image to an address."""
        self._map_files(address)
        self.put_changes(address)

    def put_changes(self, address: int, since: int = 0) -> None:
        """Apply the runs that are copied, from offset `since` on, to a mapping that has the files' pages."""
        for run in self._copied:
            if run.end > since:
                _memmove(address + run.begin, self.address + run.begin, run.size)


def differences(one: int, other: int, size: int) -> Iterator[tuple[int, int]]:
    """Offset and size of the parts that differ between two places of this program's memory, in whole pages.

    Where both ends of some pages differ, these are taken together: looking at each takes longer than copying.
    """
    last = _TOGETHER - PAGE
    for some in range(0, size, _TOGETHER):
        count = min(_TOGETHER, size - some)
        if not _memcmp(one + some, other + some, count):
            continue
        if (
            count == _TOGETHER
            and _memcmp(one + some, other + some, PAGE)
            and _memcmp(one + some + last, other + some + last, PAGE)
        ):
            yield some, count
            continue
        for page in range(some, some + count, PAGE):
            if _memcmp(one + page, other + page, PAGE):
                yield page, PAGE


def joined(parts: Iterable[Part]) -> Iterator[Part]:
    """The runs that parts make up; what lies between near ones goes along."""
    last: Part | None = None
    for part in parts:
        if last is not None:
            size = part.begin + part.size - last.begin
            if (
                part.begin <= last.begin + last.size + NEAR
                and part.address - last.address == part.begin - last.begin
            ):
                last = last._replace(size=max(size, last.size))
                continue
            yield last
        last = part
    if last is not None:
        yield last


def _written(parts: Iterable[Part]) -> list[Run]:
    """The runs of parts in a new file, to which they are written."""
    file = HeldFile(memfd_create("ww-memory"))
    found = list(joined(parts))
    runs, offset = [], 0
    for first in range(0, len(found), _AT_ONCE):
        some, start = found[first : first + _AT_ONCE], offset
        for part in some:
            runs.append(Run(part.begin, part.size, file, offset))
            offset += part.size
        _write_all(file.descriptor, [(part.address, part.size) for part in some], start)
    return runs


def _write_all(file: int, parts: list[tuple[int, int]], offset: int) -> None:
    """Write parts of this program's memory, given by address and size, to a file."""
    while parts:
        written = os.pwritev(file, [(ctypes.c_char * size).from_address(at) for at, size in parts], offset)
        offset += written
        while parts and written >= parts[0][1]:
            written -= parts.pop(0)[1]
        if written:
            address, size = parts[0]
            parts[0] = address + written, size - written
