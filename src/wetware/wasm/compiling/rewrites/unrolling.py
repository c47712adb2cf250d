"""Rewrites a module to unroll small loops, for engines that use epoch interruption.

Such an engine checks the epoch in every iteration, which can double the cost of a small loop. So the bodies
of innermost loops are repeated:

    (loop $again BODY)

    (block $done
      (loop $again
        (block $next BODY (br $done)) …     ;; repeated; a branch to $again enters the next copy
        (br $again)))

Invariants:

1. The rewritten module behaves like the original.
2. The time between epoch checks stays short: a body has at most `MAX_BODY_BYTES`, and no slow instruction
   such as `memory.fill`.
3. A module with at most `SMALL_MODULE_BYTES` of code is unchanged. It is compiled in the node's own process,
   where only its size bounds the compile time.
4. Functions with unknown instructions, functions that would become too large for the engine, and loops with
   parameters or results are unchanged.
"""

from __future__ import annotations

import re
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from wetware.errors import WetwareError
from wetware.wasm.binary.cursor import Buffer, Cursor, byte_view, leb
from wetware.wasm.binary.function_bodies import find_matching_bodies
from wetware.wasm.binary.instructions import GrowInstructionFinder, ordinary_instructions_pattern
from wetware.wasm.binary.module import ModuleKind, read_module

if TYPE_CHECKING:
    from collections.abc import Iterator

__all__ = ["MAX_BODY_BYTES", "MIN_UNROLL_FACTOR", "SMALL_MODULE_BYTES", "unroll"]

MIN_UNROLL_FACTOR: Final = 3
"""The minimum number of copies of a body. More would grow the code for little gain."""
MAX_UNROLL_FACTOR: Final = 8
"""The maximum number of copies of a body. Only tiny loops reach it, and they benefit the most."""
MAX_BODY_BYTES: Final = 320
"""The maximum size of a loop body that is unrolled. It also bounds the copies of a tiny loop."""
SMALL_MODULE_BYTES: Final = 2 * 1024
"""The code size up to which a module is left unchanged."""
MAX_FUNCTION_BYTES: Final = 7_654_321
"""The engine's limit on the size of a function."""

_CODE_SECTION: Final = 10
_BLOCK, _LOOP, _IF, _END, _BR, _BR_IF, _BR_TABLE, _TRY_TABLE = 2, 3, 4, 0x0B, 0x0C, 0x0D, 0x0E, 0x1F
_EMPTY_BLOCK_TYPE: Final = 0x40
_LOOP_START_PATTERN: Final = re.compile(rb"\x03\x40(?!\x0b)")
_STRUCTURE_OPCODES: Final = frozenset({_BLOCK, _LOOP, _IF, _END})
_BRANCH_OPCODES: Final = frozenset({_BR, _BR_IF, 0xD5, 0xD6})  # the last two: `br_on_null`, `br_on_non_null`
_LABELS_ADDED_BY_UNROLLING: Final = 2
"""The number of extra labels around a copied body: `$again` and `$done`."""

_Loop = tuple[int, int, bytes]  # start, end, and the body to copy


def unroll(bytecode: bytes) -> bytes:
    """Unroll a module's small loops. Raises the errors of `read_module`."""
    info = read_module(bytecode)
    code = info.section(_CODE_SECTION)
    if info.kind is not ModuleKind.CORE or code is None or code.end - code.start <= SMALL_MODULE_BYTES:
        return bytecode
    data = byte_view(bytecode)
    reader = GrowInstructionFinder()
    found: list[tuple[int, int, list[_Loop]]] = []
    for start, begin, end in find_matching_bodies(_LOOP_START_PATTERN, data, code):
        with suppress(WetwareError):  # an unknown instruction, or bytes that the engine will reject
            if loops := list(_find_unrollable_loops(data, begin, end, reader)):
                found.append((start, end, loops))
    if not found:
        return bytecode
    cursor = Cursor(data, code.content, code.end)
    content = [leb(cursor.read_unsigned()), *_rewritten_function_bodies(data, cursor.pos, code.end, found)]
    return b"".join(
        [data[: code.start], bytes([_CODE_SECTION]), leb(sum(map(len, content))), *content, data[code.end :]]
    )


def _find_unrollable_loops(
    data: Buffer, begin: int, end: int, reader: GrowInstructionFinder
) -> Iterator[_Loop]:
    """Yield the loops of a function that can be unrolled, in order."""
    ordinary = ordinary_instructions_pattern(_STRUCTURE_OPCODES).match
    cursor = Cursor(data, begin, end, "a function")
    around: list[int] = []  # the start of each open block
    candidate = -1  # the start of the latest loop, if it has no type; any other open loop is not innermost
    while cursor.pos < end:
        if passed := ordinary(data, cursor.pos, end):
            cursor.pos = passed.end()
            continue
        start, opcode = cursor.pos, data[cursor.pos]
        if opcode == _END:
            cursor.pos += 1
            if not around:  # the end of the function
                return
            loop = around.pop()
            if loop == candidate and 0 < start - loop - 2 <= MAX_BODY_BYTES:  # an empty one is only a check
                body = _body_for_copying(data, loop + 2, start)
                if body is not None:
                    yield loop, cursor.pos, body
        elif opcode in _STRUCTURE_OPCODES:
            cursor.pos += 1
            plain = _skip_block_type(cursor)
            if opcode == _LOOP:
                candidate = start if plain else -1
            around.append(start)
        else:
            reader.skip_instruction(cursor)
            if opcode == _TRY_TABLE:
                around.append(start)


def _skip_block_type(cursor: Cursor) -> bool:
    """Skip a block type. Return True if it has neither parameters nor results."""
    first = cursor.read_byte()
    if first not in {0x63, 0x64}:  # these are references, whose type follows
        cursor.pos -= 1
    cursor.read_signed()
    return first == _EMPTY_BLOCK_TYPE


def _body_for_copying(data: Buffer, begin: int, end: int) -> bytes | None:
    """Return a loop's body in a form that can be repeated, or None if the loop cannot be unrolled.

    Branches out of the loop are adjusted for the two labels that unrolling adds.
    """
    ordinary = ordinary_instructions_pattern(_STRUCTURE_OPCODES | _BRANCH_OPCODES).match
    cursor = Cursor(data, begin, end, "a loop")
    pieces: list[Buffer] = []
    depth = 0

    def label() -> bytes:
        target = cursor.read_unsigned()
        return leb(target + _LABELS_ADDED_BY_UNROLLING if target > depth else target)

    while cursor.pos < end:
        start = cursor.pos
        if passed := ordinary(data, start, end):
            cursor.pos = passed.end()
            pieces.append(data[start : cursor.pos])
            continue
        opcode = cursor.read_byte()
        if opcode in {_BR, _BR_IF}:
            pieces += [data[start : cursor.pos], label()]
        elif opcode == _BR_TABLE:
            count = cursor.read_unsigned()
            pieces += [data[start : cursor.pos], *(label() for _ in range(count + 1))]
        elif opcode in {_BLOCK, _IF}:
            _skip_block_type(cursor)
            depth += 1
            pieces.append(data[start : cursor.pos])
        elif opcode == _END:
            depth -= 1
            pieces.append(data[start : cursor.pos])
        else:
            return None
    return b"".join(pieces)


def _rewritten_function_bodies(
    data: Buffer, start: int, end: int, found: list[tuple[int, int, list[_Loop]]]
) -> Iterator[Buffer]:
    """Yield the code section's functions, with their loops replaced by the unrolled ones."""
    for body, body_end, loops in found:
        yield data[start:body]
        cursor = Cursor(data, body, body_end)
        cursor.read_unsigned()
        pieces: list[Buffer] = []
        for begin, after, copied in loops:
            copy = bytes([_BLOCK, _EMPTY_BLOCK_TYPE]) + copied + bytes([_BR, 2, _END])
            pieces += [data[cursor.pos : begin], bytes([_BLOCK, _EMPTY_BLOCK_TYPE, _LOOP, _EMPTY_BLOCK_TYPE])]
            pieces += [copy] * min(MAX_UNROLL_FACTOR, max(MIN_UNROLL_FACTOR, MAX_BODY_BYTES // len(copy)))
            pieces.append(bytes([_BR, 0, _END, _END]))
            cursor.pos = after
        pieces.append(data[cursor.pos : body_end])
        size = sum(map(len, pieces))
        yield from [leb(size), *pieces] if size <= MAX_FUNCTION_BYTES else [data[body:body_end]]
        start = body_end
    yield data[start:end]
