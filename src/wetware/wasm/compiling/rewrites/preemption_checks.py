"""Rewrites a module so that it always reaches a preemption check soon.

The engine checks at function entries, loops and bulk instructions. Code that returns from a recursion passes
none of them, so it could run for the depth times the length of the function. An empty loop is a check:

    (func BODY)    becomes    (func (block BODY) (loop))

The block takes the place of the function's own label, and each `return` becomes a branch to it.

Invariants:

1. The rewritten module behaves like the original.
2. A function that calls another passes a check before it returns or throws; a tail call enters a function.
   So between two checks, each instruction of at most two function bodies runs once.
3. A check precedes each `memory.grow`, which calls the host and takes thousands of times longer than others.
4. A module that cannot be rewritten is refused, never run unchanged.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

from wetware.wasm.binary.cursor import Buffer, Cursor, byte_view, leb, signed_leb
from wetware.wasm.binary.instructions import GrowInstructionFinder, ordinary_instructions_pattern
from wetware.wasm.binary.module import ModuleKind, read_module
from wetware.wasm.binary.types import read_value_type
from wetware.wasm.runtime.engine import validate_module

if TYPE_CHECKING:
    from wetware.wasm.binary.module import Section

__all__ = ["add_preemption_checks"]

_TYPE_SECTION, _CODE_SECTION = 1, 10
_END, _RETURN, _FUNCTION_TYPE = 0x0B, 0x0F, 0x60
_BLOCK_OPCODES: Final = frozenset({0x02, 0x03, 0x04, 0x1F})  # block, loop, if, try_table
_CHECKED_OPCODES: Final = frozenset({0x08, 0x0A, 0x40})  # throw, throw_ref, memory.grow
_SPECIAL_OPCODES: Final = _BLOCK_OPCODES | _CHECKED_OPCODES | {_END, _RETURN}
_CALL_PATTERN: Final = re.compile(rb"[\x10\x11\x14]")  # operands match too, which only costs a check
_CHECK: Final = b"\x03\x40\x0b"


def add_preemption_checks(bytecode: bytes) -> bytes:
    """Return the rewritten module; a component is unchanged. Raises `LocalError`."""
    info = read_module(bytecode)
    types, code = info.section(_TYPE_SECTION), info.section(_CODE_SECTION)
    if info.kind is not ModuleKind.CORE or types is None or code is None:
        return bytecode
    # Otherwise a branch just beyond a function's label would become valid, and would skip the check.
    validate_module(bytecode)
    data, reader = byte_view(bytecode), GrowInstructionFinder(steps=len(bytecode))
    block_types, type_section = _block_types(data, types)
    cursor = Cursor(data, code.content, code.end, "the code section")
    bodies = bytearray(leb(cursor.read_unsigned()))
    for type_index in info.functions:
        function = Cursor(data, cursor.skip(cursor.read_unsigned()), cursor.pos, "a function")
        body = _rewrite_function(function, block_types[type_index], reader)
        bodies += leb(len(body)) + body
    parts: list[Buffer] = [data[: types.start + 1], leb(len(type_section)), type_section]
    return b"".join([*parts, data[types.end : code.start + 1], leb(len(bodies)), bodies, data[code.end :]])


def _block_types(data: Buffer, section: Section) -> tuple[list[bytes], bytes]:
    """Return a block type with the results of each function type, and the type section that they need."""
    cursor = Cursor(data, section.content, section.end, "the type section")
    count = cursor.read_unsigned()
    declared, found = data[cursor.pos : section.end], []
    added: dict[bytes, int] = {}
    for _ in range(count):
        if cursor.read_byte() != _FUNCTION_TYPE:
            raise cursor.malformed_error("has a type that needs the garbage collector")
        _read_value_types(cursor)
        number, results = _read_value_types(cursor)
        if number > 1:
            entry = bytes([_FUNCTION_TYPE, 0]) + leb(number) + results
            results = signed_leb(added.setdefault(entry, count + len(added)))
        found.append(results or b"\x40")
    return found, b"".join([leb(count + len(added)), declared, *added])


def _read_value_types(cursor: Cursor) -> tuple[int, bytes]:
    count, start = cursor.read_unsigned(), cursor.pos
    for _ in range(count):
        read_value_type(cursor)
    return count, bytes(cursor.data[start : cursor.pos])


def _rewrite_function(cursor: Cursor, block_type: bytes, reader: GrowInstructionFinder) -> bytearray:
    data, start, end = cursor.data, cursor.pos, cursor.end
    for _ in range(cursor.read_unsigned()):  # groups of local variables
        cursor.read_unsigned()
        read_value_type(cursor)
    body, copied, depth = bytearray(data[start : cursor.pos]), cursor.pos, 0
    if may_call := _CALL_PATTERN.search(data, copied, end):
        body += b"\x02" + block_type
    ordinary = ordinary_instructions_pattern(_SPECIAL_OPCODES).match
    while (at := cursor.pos) < end:
        opcode = data[at]
        if opcode not in _SPECIAL_OPCODES and (passed := ordinary(data, at, end)):
            cursor.pos = passed.end()
            continue
        reader.skip_instruction(cursor)
        depth += (opcode in _BLOCK_OPCODES) - (opcode == _END)
        if opcode == _RETURN:
            body += bytes(data[copied:at]) + b"\x0c" + leb(depth)
            copied = cursor.pos
        elif opcode in _CHECKED_OPCODES:
            body += bytes(data[copied:at]) + _CHECK
            copied = at
    body += data[copied:end]
    return body + _CHECK + bytes([_END]) if may_call else body
