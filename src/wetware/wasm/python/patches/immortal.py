"""Marks Python objects as immortal in the memory image that processes start from.

CPython stores reference counts in the objects, so using an object dirties its shared page. Immortal objects
are not counted. `guest/runner/permanent_objects.py` lists the objects that are never freed, and the
instructions that were specialised to load them as mortal.

Source: CPython 3.14, `Include/refcount.h` (32-bit systems).
"""

from __future__ import annotations

import struct
from typing import Final

__all__ = ["IMMORTAL_REFCOUNT", "OBJECT_LIST_MARKER", "make_immortal"]

IMMORTAL_REFCOUNT: Final = 5 << 28
"""The reference count that marks an object as immortal. It is the object's first field."""
OBJECT_LIST_MARKER: Final = b"wetware's lasting objects\n"
_MAX_MORTAL_REFCOUNT: Final = 1 << 24
"""Objects with a reference count of at least this value are already immortal."""


def make_immortal(memory: bytearray) -> int:
    """Mark Python objects as immortal, and return how many were marked.

    The list of objects comes from `guest/runner/permanent_objects.py`.

    That list also contains bytecode instructions. If those instructions are not found in the memory, nothing
    is changed, because a wrong list would corrupt the interpreter.
    """
    at = memory.find(OBJECT_LIST_MARKER)
    if at < 0:
        return 0
    at += len(OBJECT_LIST_MARKER)
    objects, instructions, old, new = struct.unpack_from("<4I", memory, at)
    places = struct.unpack_from(f"<{objects + instructions}I", memory, at + 16)
    if any(memory[place] != old for place in places[objects:]):
        return 0
    for place in places[objects:]:
        memory[place] = new
    changed = 0
    for place in places[:objects]:
        (references,) = struct.unpack_from("<I", memory, place)
        if 0 < references < _MAX_MORTAL_REFCOUNT:
            struct.pack_into("<I", memory, place, IMMORTAL_REFCOUNT)
            changed += 1
    return changed
