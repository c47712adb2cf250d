"""Finds the dirty pages of a mapping, so that a memory can be reset and reused.

This uses `PAGEMAP_SCAN` (Linux 6.7). Without it, each process gets a new mapping.
"""

from __future__ import annotations

import ctypes
import fcntl
import mmap
import os
import struct
import threading
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

__all__ = [
    "DIRTY_PAGE_SCANNER",
    "MAX_RESIDENT_BYTES",
    "DirtyPageScanner",
    "OwnedFile",
    "page_ranges_from_scan",
]

PAGE_BYTES: Final = mmap.PAGESIZE
MAX_RESIDENT_BYTES: Final = 4 << 20
"""The maximum size of the private pages that a pooled memory keeps."""

_MAX_REGIONS: Final = 2048
_PAGEMAP_SCAN: Final = 0xC060_6610
_FILE, _PRESENT, _SWAPPED = 1 << 2, 1 << 3, 1 << 4
_SCAN_ARGUMENT_LAYOUT: Final = struct.Struct("12Q")
_REGION_LAYOUT: Final = struct.Struct("3Q")


class OwnedFile:
    """An open file, given by path or descriptor, which is closed when this object is garbage-collected."""

    def __init__(self, file: str | os.PathLike[str] | int) -> None:
        self.descriptor = file if isinstance(file, int) else os.open(file, os.O_RDONLY | os.O_CLOEXEC)

    def __del__(self, close: Callable[[int], None] = os.close) -> None:
        if hasattr(self, "descriptor"):
            close(self.descriptor)


def page_ranges_from_scan(found: bytes) -> Iterator[tuple[int, int]]:
    """Yield the (start, end) of each page range that `DirtyPageScanner.find` returned."""
    return ((begin, end) for begin, end, _ in _REGION_LAYOUT.iter_unpack(found))


class DirtyPageScanner:
    """Finds the dirty pages of a private mapping."""

    def __init__(self) -> None:
        self._regions_buffer = ctypes.create_string_buffer(_MAX_REGIONS * _REGION_LAYOUT.size)
        self._lock = threading.Lock()
        self._map: OwnedFile | None = None
        self._pid = 0

    def _open_pagemap(self) -> OwnedFile:
        """Return this process's pagemap file.

        The file is reopened after a fork, because the old descriptor describes the parent's pages. Pages
        dirtied in the child would then be missed, and their content would leak to the next guest process.
        """
        if self._map is None or self._pid != os.getpid():
            self._map, self._pid = OwnedFile("/proc/self/pagemap"), os.getpid()
        return self._map

    def find(self, start: int, end: int) -> tuple[bytes, int] | None:
        """Scan an address range for dirty pages.

        Returns the dirty ranges (see `page_ranges_from_scan`) and the address at which the scan stopped, or
        None if scanning is unsupported. The scan stops early once it has found more than
        `MAX_RESIDENT_BYTES`.
        """
        with self._lock:
            try:
                wanted = bytearray(
                    _SCAN_ARGUMENT_LAYOUT.pack(
                        *(
                            _SCAN_ARGUMENT_LAYOUT.size,
                            0,
                            start,
                            end,
                            0,
                            ctypes.addressof(self._regions_buffer),
                            _MAX_REGIONS,
                        ),
                        # pages that are not file-backed, and are present or swapped
                        *(MAX_RESIDENT_BYTES // PAGE_BYTES, _FILE, _FILE, _PRESENT | _SWAPPED, 0),
                    )
                )
                count = fcntl.ioctl(self._open_pagemap().descriptor, _PAGEMAP_SCAN, wanted)
            except OSError:
                return None
            return ctypes.string_at(
                self._regions_buffer, count * _REGION_LAYOUT.size
            ), _SCAN_ARGUMENT_LAYOUT.unpack(wanted)[4]

    def dirty_ranges(self, start: int, end: int) -> Iterator[tuple[int, int]]:
        """Yield the (start, end) of each dirty range, or the whole range if scanning is unsupported."""
        while start < end:
            found = self.find(start, end)
            if found is None:
                yield start, end
                return
            yield from page_ranges_from_scan(found[0])
            start = found[1]

    def count_dirty_bytes(self, start: int, size: int) -> int:
        """Return how many bytes of a memory mapping differ from the mapped file, or 0 if unknown."""
        try:
            with self._lock:
                entries = os.pread(
                    self._open_pagemap().descriptor, size // PAGE_BYTES * 8, start // PAGE_BYTES * 8
                )
        except OSError:
            return 0
        # In an entry's highest byte, 0x80 is "present", 0x20 "file-backed", and 1 "exclusively mapped".
        kinds = entries[7::8]
        return (kinds.count(0x80) + kinds.count(0x81)) * PAGE_BYTES


DIRTY_PAGE_SCANNER: Final = DirtyPageScanner()
"""The scanner for this OS process."""
