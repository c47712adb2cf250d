"""Raw memory: bounded regions with checked reads and writes, and the mappings behind them.

No other module reads or writes memory by its address (`tests/wasm/test_unsafe_code.py`).

Invariants:

1. The first `size` bytes of a `Region` are mapped and accessible. Only this module gives a region any bytes.
2. Every access takes an offset, and checks it against `size`. A read returns a copy, never a view.
3. A mapping updates its regions before it shrinks, moves or ends. So code that keeps a region keeps no
   address: after a move it reaches the same bytes, and after the end it reaches none.
4. A guest's memory is a *loan* from a mapping. The next guest to use the mapping gets a new loan.
5. Only a mapping's owner changes the mapping, and no other thread uses its regions while it shrinks, moves or
   ends. Callers ensure this.
"""

from __future__ import annotations

import ctypes
import errno
import fcntl
import mmap
import os
import struct
from functools import partial
from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.errors import InternalError

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

__all__ = [
    "MAX_MAPPING_BYTES",
    "PAGE_BYTES",
    "Buffer",
    "CopyPlan",
    "DirtyPages",
    "FilePart",
    "Mapping",
    "MemoryFaultError",
    "OutOfAddressSpaceError",
    "Region",
    "loan_at",
    "make_code_read_only",
    "native_reader",
    "native_writer",
    "read_native",
    "round_to_pages",
    "write_native",
    "write_to_file",
]

PAGE_BYTES: Final = mmap.PAGESIZE
MAX_MAPPING_BYTES: Final = 1 << 46
"""The size of the largest mapping. ctypes would silently truncate a size of more than 64 bits."""

_NONE, _READ_WRITE = 0, mmap.PROT_READ | mmap.PROT_WRITE
_ANONYMOUS: Final = mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS | 0x4000  # MAP_NORESERVE
_MAP_FIXED: Final = 0x10
_MAP_GROWSDOWN: Final = 0x100
"""Marks a mapping as a stack. Otherwise its whole size would count against a worker's `RLIMIT_DATA`."""
_MREMAP_TO_ADDRESS: Final = 3  # MREMAP_MAYMOVE and MREMAP_FIXED
_HUGE_PAGE_BYTES: Final = 2 << 20
_MISALIGNMENT_BYTES: Final = 64 << 10
_IOV_MAX: Final = 1024
_WORD: Final = struct.Struct("<I")

_PAGEMAP_SCAN: Final = 0xC060_6610
_FILE_PAGE, _PRESENT_PAGE, _SWAPPED_PAGE = 1 << 2, 1 << 3, 1 << 4
_SCAN_ARGUMENT: Final = struct.Struct("12Q")
_SCANNED_RANGE: Final = struct.Struct("3Q")

_size, _int = ctypes.c_size_t, ctypes.c_int
_libc: Final = ctypes.PyDLL(None, use_errno=True)
_mmap, _mremap, _munmap, _mprotect = _libc.mmap, _libc.mremap, _libc.munmap, _libc.mprotect
_madvise, _mincore, _memcmp, _memset = _libc.madvise, _libc.mincore, _libc.memcmp, _libc.memset
_mmap.restype, _mmap.argtypes = _size, (_size, _size, _int, _int, _int, _size)
_mremap.restype, _mremap.argtypes = _size, (_size, _size, _size, _int, _size)
_munmap.argtypes = (_size, _size)
_mprotect.argtypes = _madvise.argtypes = (_size, _size, _int)
_mincore.argtypes = _memcmp.argtypes = (_size, _size, _size)
_memset.restype, _memset.argtypes = None, (_size, _int, _size)
_copy_within_process: Final = ctypes.CDLL(None).process_vm_writev  # releases the GIL
_copy_within_process.restype = ctypes.c_ssize_t
_copy_within_process.argtypes = (_int, _size, ctypes.c_ulong, _size, ctypes.c_ulong, ctypes.c_ulong)
_MAP_FAILED: Final = _size(-1).value

# SAFETY: Creating a view accesses nothing. Each use below says why its slice is mapped. Slicing one view is
# three times as fast as `string_at` and `memmove`.
_ADDRESS_SPACE: Final = memoryview((ctypes.c_char * (1 << 62)).from_address(0)).cast("B")
_NO_BYTES: Final = memoryview(bytearray())

_LOANS: Final[dict[int, Region]] = {}
"""The current loans, by address."""


class MemoryFaultError(InternalError):
    """An access was outside its region. If a guest chose the offset, the host reports it as EFAULT."""


class OutOfAddressSpaceError(OSError):
    """The kernel refused to map more pages."""


def _out_of_space(number: int = 0) -> OutOfAddressSpaceError:
    number = number or ctypes.get_errno()
    return OutOfAddressSpaceError(number, os.strerror(number))


def round_to_pages(size: int) -> int:
    """Round a size up to whole pages."""
    return -(-size // PAGE_BYTES) * PAGE_BYTES


# --- wasmtime's own structures, for the other modules of this package only ---
def read_native(address: int, size: int) -> bytes:
    """Copy bytes from an address that wasmtime has supplied. Never pass a number that a guest has chosen."""
    return _ADDRESS_SPACE[address : address + size].tobytes()  # SAFETY: each caller states why


def write_native(address: int, content: bytes | bytearray) -> None:
    """Copy bytes to an address that wasmtime has supplied. Never pass a number that a guest has chosen."""
    _ADDRESS_SPACE[address : address + len(content)] = content  # SAFETY: each caller states why


def native_reader(layout: struct.Struct) -> Callable[[int], tuple[int, ...]]:
    """Return a faster form of `read_native` for one structure of integers, which takes the address."""
    return partial(layout.unpack_from, _ADDRESS_SPACE)  # SAFETY: each caller of the result states why


def native_writer(layout: struct.Struct) -> Callable[..., None]:
    """Return a faster form of `write_native` for one structure, which takes the address and the fields."""
    return partial(layout.pack_into, _ADDRESS_SPACE)  # SAFETY: each caller of the result states why


def loan_at(address: int) -> Region:
    """Return the loan that starts at the address of a store's memory, or an empty region if there is none."""
    return _LOANS.get(address) or Region()


# --- regions ---
class Region:
    """A range of bytes with checked reads and writes. A new region is empty.

    Every method raises `MemoryFaultError` for a range that is not inside the region.

    Attributes:
        size: The number of bytes.
    """

    __slots__ = ("_address", "_view", "size")

    def __init__(self) -> None:
        self.size = self._address = 0
        self._view = _NO_BYTES

    def _point_at(self, address: int, room: int, size: int, *, writable: bool = True) -> None:
        """Make this the first `size` of `room` bytes at an address."""
        view = _ADDRESS_SPACE[
            address : address + room
        ]  # SAFETY: only a mapping calls this, for its own pages
        self._address, self._view, self.size = address, view if writable else view.toreadonly(), size

    def check(self, offset: int, length: int) -> None:
        """Raise `MemoryFaultError` unless a range is inside the region."""
        if not 0 <= offset <= offset + length <= self.size:
            raise MemoryFaultError(f"{length} bytes at {offset} are outside a region of {self.size} bytes")

    def read(self, offset: int, length: int) -> bytes:
        """Return a copy of `length` bytes."""
        if not 0 <= offset <= (end := offset + length) <= self.size:
            self.check(offset, length)
        return self._view[offset:end].tobytes()  # SAFETY: checked above

    def write(self, offset: int, content: bytes) -> None:
        """Copy bytes into the region."""
        if not 0 <= offset <= (end := offset + len(content)) <= self.size:
            self.check(offset, len(content))
        self._view[offset:end] = content  # SAFETY: checked above

    def read_u32(self, offset: int) -> int:
        """Return a little-endian word."""
        if not 0 <= offset <= self.size - 4:
            self.check(offset, 4)
        word: int = _WORD.unpack_from(self._view, offset)[0]  # SAFETY: checked above
        return word

    def write_u32(self, offset: int, value: int) -> None:
        """Store a little-endian word."""
        if not 0 <= offset <= self.size - 4:
            self.check(offset, 4)
        self._view[offset : offset + 4] = _WORD.pack(value)  # SAFETY: checked above

    def set_bits(self, offset: int, mask: int) -> None:
        """Set bits in one byte. Its neighbours are not rewritten, so a running guest may be changing them."""
        self.check(offset, 1)
        self._view[offset] |= mask  # SAFETY: checked above

    def _checked_address(self, offset: int, length: int, *, writes: bool = False) -> int:
        if not 0 <= offset <= offset + length <= self.size:
            self.check(offset, length)
        if writes and self._view.readonly:
            raise MemoryFaultError("the region is read-only")
        return self._address + offset

    def zero(self, offset: int, length: int) -> None:
        """Fill a range with zeros."""
        _memset(self._checked_address(offset, length, writes=True), 0, length)  # SAFETY: checked

    def differs(self, offset: int, other: Region, other_offset: int, length: int) -> bool:
        """Return whether a range differs from a range of another region."""
        theirs = other._checked_address(other_offset, length)
        return bool(_memcmp(self._checked_address(offset, length), theirs, length))  # SAFETY: both checked

    def fill_from_file(self, offset: int, length: int, file: int, file_offset: int) -> None:
        """Read a range from a file. Raises `OSError` if the file ends first."""
        self.check(offset, length)
        end = offset + length
        while offset < end:
            count = os.preadv(file, [self._view[offset:end]], file_offset)  # SAFETY: checked above
            if not count:
                raise OSError(errno.EIO, "a file of the memory image is truncated")
            offset, file_offset = offset + count, file_offset + count


def make_code_read_only(*, only_shared: bool = False) -> None:
    """Leave this process, which must have one thread, no way to write to its code. Raises `OSError`.

    libffi keeps callbacks in pages that are writable and executable. If the system forbids those, it maps one
    file twice instead; both mappings are replaced by private copies. With `only_shared`, private pages stay
    as they are.
    """
    with open("/proc/self/maps", "rb", buffering=0) as file:  # noqa: PTH123 - pathlib is slow after a fork
        maps = file.read()
    for mode in (*[b" rwxp "] * (not only_shared), b" rwxs ", b" r-xs ", b" rw-s "):
        at = 0
        while (at := maps.find(mode, at + 1)) > 0:
            fields = maps[maps.rfind(b"\n", 0, at) + 1 : maps.index(b"\n", at)].split()
            if fields[1] != mode.strip():  # found in a file's name
                continue
            begin, end = (int(each, 16) for each in fields[0].split(b"-"))
            if b"s" in mode:
                # SAFETY: The kernel lists the range as readable, and it gets the same content again.
                content = bytes(_ADDRESS_SPACE[begin:end])
                if _mmap(begin, end - begin, _READ_WRITE, _ANONYMOUS | _MAP_FIXED, -1, 0) != begin:
                    raise _out_of_space()
                _ADDRESS_SPACE[begin:end] = content
            is_code = b"x" in mode and fields[-1] != b"[stack]"
            # SAFETY: No region contains executable pages.
            if _mprotect(begin, end - begin, mmap.PROT_READ | mmap.PROT_EXEC if is_code else _READ_WRITE):
                raise _out_of_space()


def write_to_file(file: int, ranges: Sequence[tuple[Region, int, int]]) -> None:
    """Write ranges, each given as (region, offset, length), from the start of a file. Raises `OSError`."""
    os.lseek(file, 0, os.SEEK_SET)  # a worker without directories may not call `pwritev`
    for first in range(0, len(ranges), _IOV_MAX):
        views = []
        for region, offset, length in ranges[first : first + _IOV_MAX]:
            region.check(offset, length)
            views.append(region._view[offset : offset + length])  # SAFETY: checked above
        while views:
            written = os.writev(file, views)
            while views and written >= len(views[0]):
                written -= len(views.pop(0))
            if written:
                views[0] = views[0][written:]


class Buffer(Region):
    """A region on Python's heap, for the arguments and results of C functions.

    Attributes:
        address: Its address, which is valid as long as this object lives.
    """

    __slots__ = ("address",)

    def __init__(self, content: int | bytes) -> None:
        owned = bytearray(content or 1)
        # SAFETY: The view keeps the array alive, and prevents it from being resized.
        self._view, self.size = memoryview(owned), len(owned)
        self.address = self._address = ctypes.addressof(ctypes.c_char.from_buffer(owned))


class CopyPlan:
    """A list of copies between two regions that can be run many times, usually in one system call.

    Args:
        target, source: The regions.
        copies: The target offset, source offset and length of each copy.
    """

    __slots__ = ("_addresses", "_batches", "_copies", "_ends", "_source", "_target")

    def __init__(self, target: Region, source: Region, copies: Sequence[tuple[int, int, int]]) -> None:
        self._target, self._source, self._copies = target, source, copies
        self._addresses = target._address, source._address
        self._ends = (
            max((to + length for to, _, length in copies), default=0),
            max((start + length for _, start, length in copies), default=0),
        )
        self._batches: list[tuple[Buffer, Buffer, int, int]] = []
        for first in range(0, len(copies), _IOV_MAX):
            batch, targets, sources = copies[first : first + _IOV_MAX], list[int](), list[int]()
            for to, start, length in batch:
                targets += target._checked_address(to, length, writes=True), length
                sources += source._checked_address(start, length), length
            pack = struct.Struct(f"{len(targets)}N").pack
            self._batches.append(
                (Buffer(pack(*sources)), Buffer(pack(*targets)), len(batch), sum(targets[1::2]))
            )

    def run(self) -> None:
        """Perform the copies. Raises `MemoryFaultError` if a region has since shrunk, moved or ended."""
        target, source = self._target, self._source
        now = target._checked_address(0, self._ends[0]), source._checked_address(0, self._ends[1])
        if now != self._addresses:
            raise MemoryFaultError("a region has moved since its copies were planned")
        for sources, targets, count, size in self._batches:
            # SAFETY: Each range was checked in `__init__`, and the regions still contain it.
            if _copy_within_process(os.getpid(), sources.address, count, targets.address, count, 0) != size:
                break  # a system call filter refuses it
        else:
            return
        for to, start, length in self._copies:
            target._view[to : to + length] = source._view[start : start + length]  # SAFETY: as above


# --- mappings ---
class DirtyPages(NamedTuple):
    """The result of a scan for dirty pages.

    Attributes:
        found: The kernel's list of ranges. Equal lists describe the same pages.
        address: The address of the mapping.
        reached: The offset at which the scan stopped.
    """

    found: bytes
    address: int
    reached: int

    def ranges(self) -> Iterator[tuple[int, int]]:
        """Yield the offsets of each range's start and end."""
        base = self.address
        return ((begin - base, end - base) for begin, end, _ in _SCANNED_RANGE.iter_unpack(self.found))


class FilePart:
    """A range that lies inside a file. The file must stay open, and must never shrink. Raises `OSError`."""

    __slots__ = ("file", "length", "offset")

    def __init__(self, file: int, offset: int, length: int) -> None:
        # An access to a mapping beyond its file's end would raise SIGBUS.
        if not 0 <= offset <= offset + length <= os.fstat(file).st_size:
            raise OSError(errno.EIO, "a file of the memory image is truncated")
        self.file, self.offset, self.length = file, offset, length


class Mapping(Region):
    """A reserved range of addresses between two inaccessible guards. Its first `size` bytes are accessible.

    It is unmapped by `unmap`, or when it is garbage-collected. Methods that change it raise `OSError`.

    Args:
        room: The size to which it can grow without moving.
        before, after: The minimum sizes of the guards.
        stack: Whether to mark it as a stack.
        misaligned: Whether to prevent huge pages for a file. With them, reading one byte would make 2 MiB
            resident, and a scan for dirty pages would have to cover all of those 2 MiB.
    """

    __slots__ = ("_loan", "after", "before", "room")

    def __init__(
        self, room: int, *, before: int = 0, after: int = 0, stack: bool = False, misaligned: bool = False
    ) -> None:
        super().__init__()
        self._loan: Region | None = None
        self.room, self.before, self.after = map(round_to_pages, (room, before, after))
        slack = _HUGE_PAGE_BYTES if misaligned else 0
        total = self.before + self.room + self.after + slack
        if min(room, before, after) < 0 or total > MAX_MAPPING_BYTES:
            raise _out_of_space(errno.ENOMEM)
        # SAFETY: Without MAP_FIXED, the kernel replaces no existing mapping.
        start = _mmap(0, total, _NONE, _ANONYMOUS | (_MAP_GROWSDOWN if stack else 0), -1, 0)
        if start == _MAP_FAILED:
            raise _out_of_space()
        if misaligned:  # the slack widens the guards
            shift = (_MISALIGNMENT_BYTES - start - self.before) % _HUGE_PAGE_BYTES
            self.before, self.after = self.before + shift, self.after + slack - shift
        self._point_at(start + self.before, self.room, 0)

    @property
    def address(self) -> int:
        """The address of the first byte, for wasmtime and the kernel. It is 0 after `unmap`."""
        return self._address

    def unmap(self) -> None:
        """Release the address range. Idempotent."""
        self._unmap_except(0, 0)

    def _unmap_except(self, offset: int, length: int) -> None:
        """Release everything but a hole that the kernel may have left, and another thread may have mapped."""
        if address := self._address:
            self.end_loan()
            self._point_at(0, 0, 0)
            room, self.room = self.room, 0
            # SAFETY: This object mapped both ranges, and no region points into them any more.
            _munmap(address - self.before, self.before + offset)
            _munmap(address + offset + length, room + self.after - offset - length)

    __del__ = unmap

    def _pages(self, offset: int, length: int) -> int:
        """Return the address of whole pages inside the reservation, which need not be accessible."""
        if not 0 <= offset <= offset + length <= self.room or (offset | length) % PAGE_BYTES:
            raise _out_of_space(errno.ENOMEM)
        return self._address + offset

    def resize(self, size: int) -> None:
        """Make exactly the first `size` bytes accessible, rounded up to whole pages. The content stays."""
        old, size = self.size, round_to_pages(size)
        begin, length = min(old, size), abs(size - old)
        address = self._pages(begin, length)
        if size < old:
            self.size = size
            if self._loan is not None:
                self._loan.size = min(self._loan.size, size)
        # SAFETY: The pages are this mapping's own, and no region contains those that become inaccessible.
        if length and _mprotect(address, length, _READ_WRITE if size > old else _NONE):
            raise _out_of_space()
        self.size = size

    def move(self, room: int) -> None:
        """Move an anonymous mapping to a larger reservation. The kernel remaps its pages without copying."""
        other, old, size = Mapping(room, before=self.before, after=self.after), self._address, self.size
        new = other._pages(0, size)
        # SAFETY: Both ranges belong to these two objects. Invariant 5 excludes accesses until the update.
        if size and _mremap(old, size, size, _MREMAP_TO_ADDRESS, new) != new:
            error = _out_of_space()
            other._unmap_except(0, size)
            raise error
        other._address, other.room, self.room = old, self.room, other.room
        self._point_at(new, self.room, size)
        if self._loan is not None:
            self._loan._point_at(new, self.room, self._loan.size)
            _LOANS[new] = _LOANS.pop(old)
        other._unmap_except(0, size)

    def map_file(self, offset: int, part: FilePart, *, shared: bool = False) -> None:
        """Map part of a file over the accessible bytes, or directly after them.

        The mapping is copy-on-write. With `shared`, it makes the whole region read-only instead.
        """
        self.check(offset, 0)  # a gap would break invariant 1
        length = round_to_pages(part.length)
        access, sharing = (mmap.PROT_READ, mmap.MAP_SHARED) if shared else (_READ_WRITE, mmap.MAP_PRIVATE)
        # SAFETY: MAP_FIXED replaces only this mapping's own pages.
        address = _mmap(
            self._pages(offset, length), length, access, sharing | _MAP_FIXED, part.file, part.offset
        )
        if address == _MAP_FAILED:
            error = _out_of_space()
            self._unmap_except(offset, length)  # the failed call may have removed the old pages
            raise error
        writable = not (shared or self._view.readonly)
        self._point_at(self._address, self.room, max(self.size, offset + length), writable=writable)

    def discard(self, offset: int, length: int) -> bool:
        """Free pages, which then read as zeros or as their file. Return False if the kernel refuses."""
        # SAFETY: The pages are this mapping's own, and stay mapped.
        return not _madvise(self._pages(offset, length), length, mmap.MADV_DONTNEED)

    def allow_huge_pages(self, allowed: bool) -> None:
        """Ask the kernel to use huge pages, or not to."""
        # SAFETY: This advice changes no content.
        _madvise(self._address, self.room, mmap.MADV_HUGEPAGE if allowed else mmap.MADV_NOHUGEPAGE)

    def resident_pages(self, offset: int, length: int) -> bytes:
        """Return one byte per page, which is 1 if the page is resident."""
        pages = Buffer(length // PAGE_BYTES)
        _mincore(self._pages(offset, length), length, pages.address)  # SAFETY: it writes one byte per page
        return pages.read(0, length // PAGE_BYTES)

    def scan(self, pagemap: int, begin: int, end: int, max_pages: int, scratch: Buffer) -> DirtyPages:
        """Find up to `max_pages` dirty pages between two offsets with `PAGEMAP_SCAN` (Linux 6.7).

        `pagemap` is a descriptor of `/proc/self/pagemap`, and `scratch` receives the kernel's list.
        """
        start = self._pages(begin, end - begin)
        request = bytearray(
            _SCAN_ARGUMENT.pack(
                *(_SCAN_ARGUMENT.size, 0, start, start + end - begin, 0),
                *(scratch.address, scratch.size // _SCANNED_RANGE.size, max_pages),
                *(_FILE_PAGE, _FILE_PAGE, _PRESENT_PAGE | _SWAPPED_PAGE, 0),  # not file-backed, and in use
            )
        )
        count = fcntl.ioctl(pagemap, _PAGEMAP_SCAN, request)  # SAFETY: the request states the list's size
        reached = _SCAN_ARGUMENT.unpack(request)[4] - self._address
        return DirtyPages(scratch.read(0, count * _SCANNED_RANGE.size), self._address, reached)

    @property
    def loan(self) -> Region:
        """The current loan, or an empty region if there is none."""
        return self._loan or Region()

    def lend(self, size: int) -> Region:
        """Return the current loan, or start one, and make it the first `size` bytes."""
        if not 0 <= size <= self.size:
            self.check(0, size)
        loan = self._loan
        if loan is None:
            loan = self._loan = _LOANS[self._address] = Region()
            loan._address, loan._view = self._address, self._view
        loan.size = size
        return loan

    def end_loan(self) -> None:
        """Empty the current loan for good, so that its holders cannot reach the next guest's memory."""
        loan, self._loan = self._loan, None
        if loan is not None:
            del _LOANS[self._address]
            loan.size, loan._address, loan._view = 0, 0, _NO_BYTES
