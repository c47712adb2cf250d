"""Extracts a component's data segments, so that the host can supply them as a memory image instead.

Invariants:

1. Given a memory that starts with the extracted content, the component behaves as before.
2. A component that could notice the difference is left unchanged: one with several memories, or whose code
   copies data segments itself.

Source: WebAssembly core specification 3.0, 5.5 (sections), and `design/mvp/Binary.md` of the component model.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.wasm.binary.component import read_component
from wetware.wasm.binary.cursor import Buffer, Cursor, byte_view, leb

if TYPE_CHECKING:
    from collections.abc import Iterator

__all__ = ["split_data_segments"]

_CORE_MODULE_SECTION: Final = 1
_DATA_SECTION: Final = 11
_DATA_COUNT_SECTION: Final = 12
_I32_CONST, _END = 0x41, 0x0B


def split_data_segments(component: bytes) -> tuple[bytes, bytearray] | None:
    """Return the component without its data segments, and the segments' content.

    Returns None if the segments cannot be removed safely.
    """
    memories = read_component(component).memories
    if len(memories) != 1:
        return None
    content = bytearray(memories[0].minimum_bytes)
    data = byte_view(component)
    parts: list[Buffer] = [data[:8]]
    for number, begin, start, end in _sections(data, 8, len(data)):
        if number != _CORE_MODULE_SECTION:
            parts.append(data[begin:end])
            continue
        module: list[Buffer] = [data[start : start + 8]]
        for inner, inner_begin, inner_start, inner_end in _sections(data, start + 8, end):
            if inner == _DATA_COUNT_SECTION:  # the code may copy segments itself, and would need them
                return None
            if inner != _DATA_SECTION:
                module.append(data[inner_begin:inner_end])
            elif not _copy_segments(Cursor(data, inner_start, inner_end, "a data section"), content):
                return None
        parts += [bytes([_CORE_MODULE_SECTION]), leb(sum(map(len, module))), *module]
    return b"".join(parts), content


def _sections(data: Buffer, start: int, end: int) -> Iterator[tuple[int, int, int, int]]:
    """Yield the id, start, content start and end of each section."""
    cursor = Cursor(data, start, end)
    while cursor.pos < end:
        begin = cursor.pos
        number, size = cursor.read_byte(), cursor.read_unsigned()
        content = cursor.skip(size)
        yield number, begin, content, cursor.pos


def _copy_segments(section: Cursor, content: bytearray) -> bool:
    """Copy data segments into `content`.

    Return False if a segment's address is not constant or out of range.
    """
    for _ in range(section.read_unsigned()):
        if section.read_byte() or section.read_byte() != _I32_CONST:
            return False
        offset = section.read_signed(33) & 0xFFFF_FFFF
        if section.read_byte() != _END:
            return False
        size = section.read_unsigned()
        start = section.skip(size)
        if offset + size > len(content):
            return False
        content[offset : offset + size] = section.data[start : start + size]
    return True
