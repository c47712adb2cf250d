"""Searches a core module for the functions that may contain a given instruction, without parsing the rest."""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.wasm.binary.cursor import Buffer, Cursor
from wetware.wasm.binary.types import read_value_type

if TYPE_CHECKING:
    import re
    from collections.abc import Iterator

    from wetware.wasm.binary.module import Section

__all__ = ["find_matching_bodies"]


def find_matching_bodies(
    pattern: re.Pattern[bytes], data: Buffer, code: Section
) -> Iterator[tuple[int, int, int]]:
    """Find the function bodies that match a byte pattern. A match may span instruction boundaries.

    Yields:
        The offsets of the body's size field, its first instruction, and its end.
    """
    cursor = Cursor(data, code.content, code.end, "the code section")
    bodies = cursor.read_unsigned()
    candidate = pattern.search(data, cursor.pos, code.end)
    for _ in range(bodies):
        if candidate is None:
            return
        start = cursor.pos
        size = cursor.read_unsigned()
        content = cursor.skip(size)
        if candidate.start() >= cursor.pos:
            continue
        inside = Cursor(data, content, cursor.pos, "a function")
        for _ in range(inside.read_unsigned()):  # groups of local variables
            inside.read_unsigned()
            read_value_type(inside)
        yield start, inside.pos, cursor.pos
        candidate = pattern.search(data, cursor.pos, code.end)
