"""Lays out the interpreter's heap for its snapshot.

Processes share the snapshot copy-on-write, page by page. The build leaves scattered free blocks between
long-lived objects. New objects would fill those holes, and each would dirty a different page.
"""

from __future__ import annotations

from typing import Final

__all__ = ["fill_holes"]

_MAX_FILLER_BYTES: Final = 64 << 10
_SPARE_BYTES: Final = 1 << 20
"""The free space after the objects that a process can use without growing its memory."""
_ALIGNMENT_BYTES: Final = 2 << 20
_OBJECT_OVERHEAD_BYTES: Final = 21
"""The bytes that the allocator and the object header add to the content of a `bytes`."""

_fillers: Final[list[object]] = []


def fill_holes() -> None:
    """Permanently fill the free blocks between objects, so that new objects are allocated contiguously.

    The free space then starts at a multiple of `_ALIGNMENT_BYTES`. Because of this rounding, most changes to
    the snapshot do not change the component's declared memory size, and so do not change its native code.
    """
    for _ in range(2):  # the growing list of fillers leaves holes too
        end = id(bytes(_SPARE_BYTES))  # too large for any hole, so it marks the end of the heap
        size = _MAX_FILLER_BYTES
        while size > 1:
            filler = bytes(size)
            if id(filler) < end:
                _fillers.append(filler)
            else:  # no hole of this size remains
                size -= max(8, size >> 3) if size > 8 else 1
        while id(smallest := object()) < end:
            _fillers.append(smallest)
    top = id(bytes(_SPARE_BYTES))
    _fillers.append(bytes(-top % _ALIGNMENT_BYTES + _ALIGNMENT_BYTES - _OBJECT_OVERHEAD_BYTES))
    bytes(_SPARE_BYTES)
