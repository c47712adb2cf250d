"""Finds the relocations in a library's data: the function or address that each pointer refers to.

A library writes its own pointers once it knows its address (`__wasm_apply_data_relocs`). This module executes
that function symbolically.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.wasm.binary.cursor import Buffer, Cursor
from wetware.wasm.linking.shared_library import FUNCTION, GLOBAL

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from wetware.wasm.linking.shared_library import SharedLibrary

__all__ = [
    "GOT_FUNCTION_MODULE",
    "MEMORY_BASE",
    "RELOCATION_EXPORT",
    "TABLE_BASE",
    "Pointer",
    "read_pointers",
]

RELOCATION_EXPORT: Final = "__wasm_apply_data_relocs"
MEMORY_BASE, TABLE_BASE = "__memory_base", "__table_base"
GOT_FUNCTION_MODULE: Final = "GOT.func"
_LOCAL_GET, _LOCAL_SET, _LOCAL_TEE, _GLOBAL_GET, _I32_STORE = 0x20, 0x21, 0x22, 0x23, 0x36
_I32_CONST, _I32_ADD, _I32_SUB, _CALL, _RETURN, _END = 0x41, 0x6A, 0x6B, 0x10, 0x0F, 0x0B


class Pointer(NamedTuple):
    """An address, given as a global plus an offset, whose value is known once the library is placed.

    `base` is the module and name of an imported global. It is empty if the value is a plain number.
    """

    base: str
    distance: int


def read_pointers(library: SharedLibrary) -> dict[int, Pointer]:
    """Return the pointers in a library's data, keyed by their offset. Raises `UnlinkableError`."""
    found: dict[int, Pointer] = {}
    imported = len(library.imports_of_kind(FUNCTION))
    names = [f"{each.module}.{each.name}" for each in library.imports_of_kind(GLOBAL)]
    # The calls in progress. Calls may be nested more deeply than Python's own.
    running = [iter([library.exports[RELOCATION_EXPORT][1]])] if RELOCATION_EXPORT in library.exports else []
    called: set[int] = set()
    while running:
        function = next(running[-1], None)
        if function is None:
            running.pop()
        elif not 0 <= function - imported < len(library.bodies):
            raise library.unlinkable_error("its relocation code has an unsupported form")
        elif function not in called:  # a second call stores the same, and repeats could take exponential time
            called.add(function)
            running.append(_interpret_function(library, library.bodies[function - imported], names, found))
    return found


def _interpret_function(
    library: SharedLibrary, body: Buffer, names: Sequence[str], found: dict[int, Pointer]
) -> Iterator[int]:
    """Add the pointers that a function stores to `found`, and yield each function that it calls.

    `names` are those of the imported globals.
    """
    cursor = Cursor(body, 0, len(body), "a function")
    local: dict[int, Pointer] = {}
    for _ in range(cursor.read_unsigned()):
        cursor.read_unsigned()
        cursor.read_byte()
    stack: list[Pointer] = []
    while cursor.pos < cursor.end:
        code = cursor.read_byte()
        if code == _I32_CONST:
            stack.append(Pointer("", cursor.read_signed(32)))
        elif code == _GLOBAL_GET:
            index = cursor.read_unsigned()
            stack.append(Pointer(names[index] if index < len(names) else f"own {index}", 0))
        elif code == _LOCAL_GET:
            stack.append(local.get(cursor.read_unsigned(), Pointer("", 0)))
        elif code == _CALL:  # the compiler splits a long function into several
            yield cursor.read_unsigned()
        elif code in (_END, _RETURN):
            break
        elif code in (_LOCAL_SET, _LOCAL_TEE) and stack:
            local[cursor.read_unsigned()] = stack.pop() if code == _LOCAL_SET else stack[-1]
        elif code in (_I32_ADD, _I32_SUB) and len(stack) > 1:
            second, first = stack.pop(), stack.pop()
            if second.base and (first.base or code == _I32_SUB):
                raise library.unlinkable_error("its relocation code has an unsupported form")
            distance = second.distance if code == _I32_ADD else -second.distance
            stack.append(Pointer(first.base or second.base, first.distance + distance))
        elif code == _I32_STORE and len(stack) > 1:
            cursor.read_unsigned()
            value, to = cursor.read_unsigned(), stack.pop()
            place = stack.pop()
            found[place.distance + value] = to
        else:
            raise library.unlinkable_error(
                f"its relocation code uses the unsupported instruction 0x{code:02x}"
            )
