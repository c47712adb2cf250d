"""Rewrites a module so that the host learns of each refused `table.grow`.

The host handles `memory.grow` itself (`runtime/memories.py`). Tables are limited by the engine, which does
not report refusals. So each `table.grow` is replaced by a call to a function that grows the table. If that is
refused within the declared maximum, the function signals the host by growing this added memory impossibly
far:

    (memory $told i64 0)

Invariants:

1. The rewritten module behaves like the original.
2. Everything is appended, so no index in the module changes.
3. A module that grows no table, cannot have another memory, or cannot be parsed, is returned unchanged.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

from wetware.errors import WetwareError
from wetware.wasm.binary.cursor import Buffer, Cursor, byte_view, leb, signed_leb
from wetware.wasm.binary.function_bodies import find_matching_bodies
from wetware.wasm.binary.instructions import GrowInstruction, GrowInstructionFinder
from wetware.wasm.binary.module import (
    MAX_FUNCTIONS,
    MAX_MEMORIES,
    SECTION_ORDER,
    ModuleInfo,
    ModuleKind,
    read_module,
)

if TYPE_CHECKING:
    from collections.abc import Iterator

__all__ = ["report_refused_table_growth"]

_TABLE_GROW_PATTERN: Final = re.compile(rb"\xfc(?:\x0f|\x8f)")
"""The first bytes of a `table.grow`, whose opcode number may have one redundant byte."""
_CORE_MODULE_SECTION: Final = 1
_TYPES, _FUNCTIONS, _MEMORIES, _CODE = 1, 3, 5, 10
_I32, _I64 = 0x7F, 0x7E

_Body = tuple[int, int, list[GrowInstruction]]  # start (at the size field), end, and growths


def report_refused_table_growth(bytecode: bytes) -> bytes:
    """Rewrite a module, or a component's core modules, to report when a `table.grow` is denied."""
    if not _TABLE_GROW_PATTERN.search(bytecode):
        return bytecode
    data = byte_view(bytecode)
    try:
        info = read_module(bytecode)
        if info.kind is not ModuleKind.COMPONENT:
            return _rewrite_module(data, info) or bytecode
        parts: list[Buffer] = [data[:8]]
        cursor = Cursor(data, 8, len(data))
        while cursor.pos < len(data):
            begin, number, size = cursor.pos, cursor.read_byte(), cursor.read_unsigned()
            start = cursor.skip(size)
            content = bytes(data[start : cursor.pos]) if number == _CORE_MODULE_SECTION else b""
            made = report_refused_table_growth(content)
            parts += [data[begin : cursor.pos]] if made is content else _encode_section(number, [made])
        return b"".join(parts)
    except WetwareError:  # the engine refuses a malformed module
        return bytecode


def _rewrite_module(data: Buffer, info: ModuleInfo) -> bytes | None:
    """Return the rewritten module, or None if it needs no change."""
    code = info.section(_CODE)
    if code is None:
        return None
    finder = GrowInstructionFinder()
    found: list[_Body] = []
    for start, begin, end in find_matching_bodies(_TABLE_GROW_PATTERN, data, code):
        if growths := [growth for growth in finder.find(data, begin, end) if growth.table]:
            found.append((start, end, growths))
    tables = sorted({growth.target for _, _, growths in found for growth in growths})
    if not tables or tables[-1] >= len(info.tables) or len(info.functions) + len(tables) > MAX_FUNCTIONS:
        return None
    if len(info.memories) >= MAX_MEMORIES:  # the engine has the same limit
        return None
    first = len(info.imported_functions) + len(info.functions)
    functions = {table: first + number for number, table in enumerate(tables)}
    added = {
        _TYPES: [_grow_wrapper_type(info, table) for table in tables],
        _FUNCTIONS: [leb(len(info.types) + number) for number in range(len(tables))],
        _MEMORIES: [b"\4\0"],  # 64-bit, without a maximum
        _CODE: [_grow_wrapper_body(info, table) for table in tables],
    }
    parts: list[Buffer] = [data[:8]]
    missing = info.section(_MEMORIES) is None
    for section in info.sections:
        if missing and section.id and SECTION_ORDER.index(section.id) > SECTION_ORDER.index(_MEMORIES):
            parts += _encode_section(_MEMORIES, [b"\1", *added[_MEMORIES]])
            missing = False
        if section.id not in added:
            parts.append(data[section.start : section.end])
            continue
        cursor = Cursor(data, section.content, section.end)
        count = leb(cursor.read_unsigned() + len(added[section.id]))
        old: list[Buffer] = [data[cursor.pos : section.end]]
        if section.id == _CODE:
            old = list(_rewritten_function_bodies(data, cursor.pos, section.end, found, functions))
        parts += _encode_section(section.id, [count, *old, *added[section.id]])
    return b"".join(parts)


def _rewritten_function_bodies(
    data: Buffer, start: int, end: int, found: list[_Body], functions: dict[int, int]
) -> Iterator[Buffer]:
    """Yield the code section's functions, with each `table.grow` replaced by a call to its wrapper."""
    for body, body_end, growths in found:
        yield data[start:body]
        cursor = Cursor(data, body, body_end)
        cursor.read_unsigned()
        pieces: list[Buffer] = []
        for growth in growths:
            pieces += [data[cursor.pos : growth.start], b"\x10" + leb(functions[growth.target])]
            cursor.pos = growth.end
        pieces.append(data[cursor.pos : body_end])
        yield leb(sum(map(len, pieces)))
        yield from pieces
        start = body_end
    yield data[start:end]


def _grow_wrapper_type(info: ModuleInfo, table: int) -> bytes:
    """Return the type of the function that wraps `table.grow` for a table. It has the same signature."""
    number = bytes([_I64 if info.tables[table].is_64 else _I32])
    return b"\x60\2" + info.tables[table].element_binary + number + b"\1" + number


def _grow_wrapper_body(info: ModuleInfo, table: int) -> bytes:
    """Return the code of a function that wraps `table.grow` for one table.

    The wrapper reports to the host if growth fails although the table's declared maximum would allow it.
    """
    wide = info.tables[table].is_64
    const, equal, subtract, at_most = (b"\x42", 0x51, 0x7D, 0x58) if wide else (b"\x41", 0x46, 0x6B, 0x4D)
    index = leb(table)
    code = b"".join(
        [
            b"\1\1" + bytes([_I64 if wide else _I32]),  # one local variable: the result
            b"\x20\0\x20\1\xfc\x0f" + index + b"\x22\2",
            const + b"\x7f" + bytes([equal]),  # is it -1
            b"\x20\1",  # and is the amount at most the maximum minus the size
            const + _signed_operand(info.tables[table].maximum_elements, 64 if wide else 32),
            b"\xfc\x10" + index + bytes([subtract, at_most]),
            b"\x71\x04\x40",
            b"\x42\x7f\x40" + leb(len(info.memories)) + b"\x1a",  # grow by the largest 64-bit page count
            b"\x0b\x20\2\x0b",
        ]
    )
    return leb(len(code)) + code


def _encode_section(number: int, content: list[Buffer]) -> list[Buffer]:
    return [bytes([number]) + leb(sum(map(len, content))), *content]


def _signed_operand(value: int, bits: int) -> bytes:
    """Encode an unsigned value as the signed operand of a `bits`-bit constant."""
    value = min(value, (1 << bits) - 1)
    if value >> (bits - 1):
        value -= 1 << bits
    return signed_leb(value)
