"""Finds the dirty pages of a mapping, so that a memory can be reset and reused.

This uses `PAGEMAP_SCAN` (Linux 6.7). Without it, each process gets a new mapping.
"""

from __future__ import annotations

import os
import threading
from typing import TYPE_CHECKING, ClassVar, Final

from wetware.wasm.unsafe.memory import PAGE_BYTES, Buffer, Mapping

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from wetware.wasm.unsafe.memory import DirtyPages

__all__ = ["DIRTY_PAGE_SCANNER", "MAX_RESIDENT_BYTES", "PAGE_BYTES", "DirtyPageScanner", "OwnedFile"]

MAX_RESIDENT_BYTES: Final = 4 << 20
"""The maximum size of the private pages that a pooled memory keeps."""

_SCAN_RESULT_BYTES: Final = 48 << 10  # 2,048 ranges


class OwnedFile:
    """An open file, given by path or descriptor, which is closed when this object is garbage-collected."""

    open_descriptors: ClassVar[set[int]] = set()  # a worker keeps these (`isolation/descriptors.py`)

    def __init__(self, file: str | os.PathLike[str] | int) -> None:
        self.descriptor = file if isinstance(file, int) else os.open(file, os.O_RDONLY | os.O_CLOEXEC)
        self.open_descriptors.add(self.descriptor)

    def read(self) -> bytes:
        """Return the whole content, of at most 2 GiB. Raises `OSError`."""
        return os.pread(self.descriptor, os.fstat(self.descriptor).st_size, 0)

    def __del__(self, close: Callable[[int], None] = os.close) -> None:
        if hasattr(self, "descriptor"):
            self.open_descriptors.discard(self.descriptor)
            close(self.descriptor)


class DirtyPageScanner:
    """Finds the dirty pages of a private mapping."""

    def __init__(self) -> None:
        self._scratch = Buffer(_SCAN_RESULT_BYTES)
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

    def descriptor(self) -> int | None:
        """Open this process's page map while that is still allowed. Return its descriptor, or None."""
        try:
            return self._open_pagemap().descriptor
        except OSError:
            return None

    def is_supported(self) -> bool:
        """Return whether the kernel lets this process scan its pages."""
        probe = Mapping(PAGE_BYTES)
        probe.resize(PAGE_BYTES)
        return self.find(probe, 0, PAGE_BYTES) is not None

    def find(self, mapping: Mapping, begin: int, end: int) -> DirtyPages | None:
        """Scan a mapping between two offsets for dirty pages. Return None if scanning is unsupported.

        The scan stops early once it has found more than `MAX_RESIDENT_BYTES`.
        """
        with self._lock:
            try:
                pagemap = self._open_pagemap().descriptor
                return mapping.scan(pagemap, begin, end, MAX_RESIDENT_BYTES // PAGE_BYTES, self._scratch)
            except OSError:
                return None

    def dirty_ranges(self, mapping: Mapping, end: int) -> Iterator[tuple[int, int]]:
        """Yield the offsets of each dirty range below `end`, or of everything if scanning is unsupported."""
        begin = 0
        while begin < end:
            found = self.find(mapping, begin, end)
            if found is None:
                yield begin, end
                return
            yield from found.ranges()
            begin = found.reached

    def count_dirty_bytes(self, mapping: Mapping, size: int) -> int:
        """Return how many bytes of a memory mapping differ from the mapped file, or 0 if unknown."""
        try:
            with self._lock:
                entries = os.pread(
                    self._open_pagemap().descriptor, size // PAGE_BYTES * 8, mapping.address // PAGE_BYTES * 8
                )
        except OSError:
            return 0
        # In an entry's highest byte, 0x80 is "present", 0x20 "file-backed", and 1 "exclusively mapped".
        kinds = entries[7::8]
        return (kinds.count(0x80) + kinds.count(0x81)) * PAGE_BYTES


DIRTY_PAGE_SCANNER: Final = DirtyPageScanner()
"""The scanner for this OS process."""
