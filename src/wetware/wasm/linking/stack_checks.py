"""Makes a library trap when its C stack overflows, instead of overwriting the heap below the stack.

The interpreter exports the lowest address of the stack in use (`python/patches/c_stack.py`). The library
imports it, and compares it with each new value of the stack pointer. This covers fixed frames as well as
`alloca`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.wasm.binary.cursor import Buffer, Cursor, leb, signed_leb
from wetware.wasm.binary.instructions import GrowInstructionFinder, ordinary_instructions_pattern
from wetware.wasm.binary.merging import STACK_POINTER_GLOBAL
from wetware.wasm.linking.shared_library import FUNCTION, GLOBAL, I32, LibraryImport

if TYPE_CHECKING:
    from wetware.wasm.linking.shared_library import SharedLibrary

__all__ = [
    "NO_PARAMETERS_OR_RESULTS",
    "OVERFLOW_TRAP_BODY",
    "STACK_FLOOR_GLOBAL",
    "add_stack_checks",
    "encode_overflow_check",
]

STACK_FLOOR_GLOBAL: Final = "ww:stack-floor"
"""The name of the interpreter's global that holds the lowest address of the stack."""
OVERFLOW_TRAP_BODY: Final = b"\0\x41\x7f\x28\2\0\x1a\x00\x0b"
"""A function body that loads from address -1: the same trap as for a stack that ends at address 0."""
NO_PARAMETERS_OR_RESULTS: Final = b"\x60\0\0"
_RED_ZONE_BYTES: Final = 128
"""How much a function that calls no others may use without moving the stack pointer."""
_LOCAL_GET, _LOCAL_TEE, _GLOBAL_GET, _GLOBAL_SET, _I32_ADD = 0x20, 0x22, 0x23, 0x24, 0x6A


def encode_overflow_check(pointer: int, floor: int, size: int, overflow: int) -> bytes:
    """Encode `if pointer < floor + size: overflow()`, given the indices of two globals and a function."""
    compare = b"\x23" + leb(pointer) + b"\x23" + leb(floor) + b"\x41" + signed_leb(size) + b"\x6a\x49"
    return compare + b"\x04\x40\x10" + leb(overflow) + b"\x00\x0b"


def add_stack_checks(library: SharedLibrary) -> None:
    """Insert a stack overflow check wherever the library's code decreases the stack pointer.

    Raises `MalformedModuleError` or `UnknownInstructionError` if the code is corrupt.
    """
    names = [each.name for each in library.imports_of_kind(GLOBAL)]
    if STACK_POINTER_GLOBAL not in names:
        return
    floor = len(names)
    library.imports.append(LibraryImport("env", STACK_FLOOR_GLOBAL, GLOBAL, bytes((I32, 1))))
    # The new import takes the index of the library's first own global. Moving that one to the end keeps the
    # indices of all others.
    moved = floor + len(library.globals)
    library.globals = library.globals[1:] + library.globals[:1]
    library.exports |= {
        name: (GLOBAL, moved) for name, at in library.exports.items() if at == (GLOBAL, floor)
    }
    pointer, overflow = (
        names.index(STACK_POINTER_GLOBAL),
        len(library.imports_of_kind(FUNCTION)) + len(library.functions),
    )
    rewriter = _StackCheckInserter(
        pointer, floor, moved, encode_overflow_check(pointer, floor, _RED_ZONE_BYTES, overflow)
    )
    library.bodies = [*(rewriter.rewrite(body, library.name) for body in library.bodies), OVERFLOW_TRAP_BODY]
    library.functions.append(library.type_index(NO_PARAMETERS_OR_RESULTS))


class _StackCheckInserter:
    """Rewrites function bodies to check for a stack overflow after they write the stack pointer.

    `check` is the code to insert, and `pointer` is the index of the stack pointer's global. References to the
    global with the index `old` are changed to the index `new`.
    """

    def __init__(self, pointer: int, old: int, new: int, check: bytes) -> None:
        self._pointer, self._old, self._new, self._check = pointer, old, new, check
        self._finder = GrowInstructionFinder(steps=1 << 62)  # a library's size is already bounded

    def rewrite(self, original: Buffer, name: str) -> Buffer:
        body = bytes(original)
        # Linkers pad indices, so only the low seven bits of the first byte are certain.
        reads_old = any(bytes((_GLOBAL_GET, self._old & 0x7F | more)) in body for more in (0, 0x80))
        if not reads_old and _GLOBAL_SET not in body:
            return original
        ordinary = ordinary_instructions_pattern(
            frozenset((_GLOBAL_GET, _GLOBAL_SET) if reads_old else (_GLOBAL_SET,))
        )
        cursor = Cursor(body, 0, len(body), f"a function of {name}")
        for _ in range(cursor.read_unsigned()):  # groups of local variables: a count and a type
            cursor.read_unsigned()
            cursor.read_byte()
        copied, pieces = 0, []
        while (at := cursor.pos) < cursor.end:
            if (found := ordinary.match(body, at)) is not None:
                cursor.pos = found.end()
            elif body[at] not in (_GLOBAL_GET, _GLOBAL_SET):
                self._finder.skip_instruction(cursor)
            elif (operation := (cursor.read_byte(), cursor.read_unsigned()))[1] == self._old:
                pieces += [body[copied : at + 1], leb(self._new)]
                copied = cursor.pos
            elif operation == (_GLOBAL_SET, self._pointer) and not _is_epilogue(body, at):
                pieces += [body[copied : cursor.pos], self._check]
                copied = cursor.pos
        return b"".join([*pieces, body[copied:]])


def _is_epilogue(body: bytes, write: int) -> bool:
    """Return whether the write to the stack pointer at offset `write` is a function's epilogue.

    In an epilogue, the write follows `i32.add`. In a prologue, it follows `local.tee`.
    """
    return body[write - 1] == _I32_ADD and body[write - 2] not in (_LOCAL_GET, _LOCAL_TEE)
