"""Removes the code that zeroes memory from a library's start function, because every process runs it.

The start function computes the library's addresses, which each instance keeps in globals. It also zeroes the
uninitialized variables. Those are already zero in the initial image, and in a later snapshot they must keep
their values.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.wasm.binary.cursor import Cursor
from wetware.wasm.binary.instructions import GrowInstructionFinder
from wetware.wasm.linking.shared_library import FUNCTION

if TYPE_CHECKING:
    from wetware.wasm.linking.shared_library import SharedLibrary

__all__ = ["START_EXPORT", "export_start_without_zeroing"]

START_EXPORT: Final = "ww:begin"
"""The export by which the start function is called."""
_CALL, _DROP, _NOP = 0x10, b"\x1a", b"\x01"
_CONSTANT_OPCODES: Final = frozenset((0x41, 0x42))
_STORE_OPCODES: Final = frozenset(range(0x36, 0x3F))
_MEMORY_FILL_OPCODE: Final = b"\xfc\x0b"


def export_start_without_zeroing(library: SharedLibrary) -> None:
    """Turn a library's start function into an export, and remove the code in it that zeroes memory.

    Raises `UnlinkableError`.
    """
    if library.start is not None:
        imported = len(library.imports_of_kind(FUNCTION))
        waiting, seen = [library.start], {library.start}
        while waiting:
            called = _remove_zeroing(library, waiting.pop() - imported) - seen
            waiting += sorted(called)
            seen |= called
        library.exports[START_EXPORT] = FUNCTION, library.start
        library.start = None


def _remove_zeroing(library: SharedLibrary, own: int) -> set[int]:
    """Rewrite the function body with the index `own`, and return the functions that it calls."""
    if not 0 <= own < len(library.bodies):
        raise library.unlinkable_error("its start code calls a function that it does not define")
    called: set[int] = set()
    body = bytearray(library.bodies[own])
    content = bytes(body)
    cursor, finder = Cursor(content, 0, len(content), "a function"), GrowInstructionFinder()
    for _ in range(cursor.read_unsigned()):
        cursor.read_unsigned()
        cursor.read_byte()
    constant = None
    while cursor.pos < cursor.end:
        start, code = cursor.pos, content[cursor.pos]
        finder.skip_instruction(cursor)
        size = cursor.pos - start
        if code == _CALL:
            called.add(Cursor(content, start + 1, cursor.pos).read_unsigned())
        elif content[start : start + 2] == _MEMORY_FILL_OPCODE:
            body[start : cursor.pos] = _DROP * 3 + _NOP * (size - 3)
        elif code in _STORE_OPCODES:
            if constant != 0:
                raise library.unlinkable_error("its start function writes non-zero data to memory")
            body[start : cursor.pos] = _DROP * 2 + _NOP * (size - 2)
        constant = (
            Cursor(content, start + 1, cursor.pos).read_signed(64) if code in _CONSTANT_OPCODES else None
        )
    library.bodies[own] = bytes(body)
    return called
