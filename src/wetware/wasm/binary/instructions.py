"""Scans WebAssembly instructions: skips over them, and finds memory growth, table growth and calls.

Invariants:

1. Every instruction of the core specification 3.0 is known (numbers, references, bulk memory, SIMD including
   relaxed, both forms of exceptions, tail calls, garbage collection, multiple and 64-bit memories), as are
   threads and wide arithmetic. Anything else raises `UnknownInstructionError`, because a wrong guess would
   misalign everything after it.
2. Runs of ordinary instructions are skipped by a regular expression generated from the table below, about 30
   times faster than a Python loop. Each instruction is recognised by its first bytes alone, so the expression
   never backtracks.
3. The Python loop handles only vectors, which the expression cannot count, the instructions being searched
   for, and numbers with redundant encodings.

Source: WebAssembly core specification 3.0, section 5.4 and appendix "Index of Instructions"; the threads,
legacy exception handling and wide arithmetic proposals.
"""

from __future__ import annotations

import re
from functools import cache
from typing import TYPE_CHECKING, NamedTuple

from wetware.errors import LocalError
from wetware.wasm.binary.cursor import Buffer, Cursor, MalformedModuleError

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

__all__ = [
    "CallFinder",
    "GrowInstruction",
    "GrowInstructionFinder",
    "UnknownInstructionError",
    "ordinary_instructions_pattern",
    "skip_expression",
]


class UnknownInstructionError(LocalError):
    """The code has an unknown or truncated instruction."""


class GrowInstruction(NamedTuple):
    """A `memory.grow` or `table.grow` instruction: its position, and the index of the memory or table."""

    start: int
    end: int
    table: bool
    target: int


# The operand patterns. A number is LEB128: 7 bits per byte, at most 10 bytes for 64 bits.
_CONTINUATION_BYTES = rb"[\x80-\xff]{0,8}[\x00-\x7f]"
_NUMBER_PATTERN = rb"[\x80-\xff]{0,9}[\x00-\x7f]"
_NO_OPERANDS = rb""
_TWO_NUMBERS_PATTERN = _NUMBER_PATTERN * 2
_TYPE_PATTERN = (
    rb"(?:[\x63\x64]" + _NUMBER_PATTERN + rb"|[\x00-\x62\x65-\x7f]|[\x80-\xff]" + _CONTINUATION_BYTES + rb")"
)
# Bit 6 of the alignment says that the number of a memory follows it; the offset comes last.
_MEMORY_OPERAND_PATTERN = (
    rb"(?:(?:[\x00-\x3f]|[\x80-\xbf]"
    + _CONTINUATION_BYTES
    + rb")|(?:[\x40-\x7f]|[\xc0-\xff]"
    + _CONTINUATION_BYTES
    + rb")"
    + _NUMBER_PATTERN
    + rb")"
) + _NUMBER_PATTERN
_BYTE_PATTERNS = {n: rb"[\x00-\xff]{%d}" % n for n in (1, 4, 8, 16)}
_CAST_PATTERN = _BYTE_PATTERNS[1] + _NUMBER_PATTERN * 3

# The most frequent first.
_ORDINARY_OPCODES_BY_OPERAND_PATTERN: list[tuple[bytes, Iterable[int]]] = [
    (
        _NUMBER_PATTERN,
        [*range(0x20, 0x27), 0x41, 0x42, 0x10, 0x0C, 0x0D],
    ),  # variables, constants, call, branches
    (
        _NO_OPERANDS,
        [*range(0x45, 0xC5), 0x0B, 0x1A, 0x1B, 0x0F, 0x05, 0x00, 0x01, 0x0A, 0x19, 0xD1, 0xD3, 0xD4],
    ),
    (_MEMORY_OPERAND_PATTERN, range(0x28, 0x3F)),
    (_TYPE_PATTERN, [0x02, 0x03, 0x04, 0x06]),  # block, loop, if, try
    (_TWO_NUMBERS_PATTERN, [0x11, 0x13]),  # call_indirect, return_call_indirect
    (_BYTE_PATTERNS[8], [0x44]),
    (_BYTE_PATTERNS[4], [0x43]),
    (_NUMBER_PATTERN, [0x07, 0x08, 0x09, 0x12, 0x14, 0x15, 0x18, 0x3F, 0xD0, 0xD2, 0xD5, 0xD6]),
]
_PREFIXED_OPCODES: dict[int, list[tuple[bytes, Iterable[int]]]] = {
    0xFB: [  # garbage collection
        (_NUMBER_PATTERN, [0, 1, 6, 7, 11, 12, 13, 14, 16, 20, 21, 22, 23]),
        (_TWO_NUMBERS_PATTERN, [2, 3, 4, 5, 8, 9, 10, 17, 18, 19]),
        (_CAST_PATTERN, [24, 25]),
        (_NO_OPERANDS, [15, 26, 27, 28, 29, 30]),
    ],
    0xFC: [  # saturating conversions, bulk memory and tables (15 is table.grow), wide arithmetic
        (_NO_OPERANDS, [*range(8), 19, 20, 21, 22]),
        (_TWO_NUMBERS_PATTERN, [8, 10, 12, 14]),
        (_NUMBER_PATTERN, [9, 11, 13, 16, 17]),
    ],
    0xFD: [  # SIMD
        (_MEMORY_OPERAND_PATTERN, [*range(12), 92, 93]),
        (_NO_OPERANDS, [14, *range(15, 21), *range(35, 84), *range(94, 276)]),
        (_BYTE_PATTERNS[16], [12, 13]),
        (_BYTE_PATTERNS[1], range(21, 35)),
        (_MEMORY_OPERAND_PATTERN + _BYTE_PATTERNS[1], range(84, 92)),
    ],
    0xFE: [  # threads
        (_MEMORY_OPERAND_PATTERN, [0, 1, 2, *range(0x10, 0x4F)]),
        (_BYTE_PATTERNS[1], [3]),
    ],
}

_END_OPCODE = 0x0B


def _byte_class_pattern(codes: Iterable[int]) -> bytes:
    return b"[" + b"".join(rb"\x%02x" % code for code in codes) + b"]"


def _prefixed_opcode_patterns() -> Iterator[bytes]:
    """Yield the alternatives for multi-byte opcodes: a prefix, then a number of one or two bytes."""
    for prefix, shapes in _PREFIXED_OPCODES.items():
        for operands, codes in shapes:
            by_last: dict[int, list[int]] = {}
            for code in codes:
                by_last.setdefault(code >> 7, []).append(code & 0x7F)
            for last, lows in by_last.items():
                sub = (
                    _byte_class_pattern(low | 0x80 for low in lows) + rb"\x%02x" % last
                    if last
                    else _byte_class_pattern(lows)
                )
                yield rb"\x%02x" % prefix + sub + operands


class _Patterns:
    """The regular expressions that match instructions.

    They are compiled on first use, because compiling them takes longer than running a short program.
    """

    def __init__(self) -> None:
        one = b"|".join(
            [
                *(
                    _byte_class_pattern(codes) + operands
                    for operands, codes in _ORDINARY_OPCODES_BY_OPERAND_PATTERN
                ),
                *_prefixed_opcode_patterns(),
            ]
        )
        # The bound keeps the matcher's own memory small.
        self.run = re.compile(b"(?:" + one + b"){0,500}", re.DOTALL)
        self.single = re.compile(b"(?:" + one + b")", re.DOTALL)
        self.type_operand = re.compile(_TYPE_PATTERN, re.DOTALL)
        self.operands = {
            (prefix, code): re.compile(operands, re.DOTALL)
            for prefix, shapes in _PREFIXED_OPCODES.items()
            for operands, codes in shapes
            for code in codes
        }


@cache
def _patterns() -> _Patterns:
    return _Patterns()


@cache
def ordinary_instructions_pattern(besides: frozenset[int]) -> re.Pattern[bytes]:
    """Return a regular expression that matches a run of instructions that need no special handling.

    The match ends at the one-byte opcodes in `besides`, at blocks with a type index, at exception
    instructions, and at instructions that refer to segments.
    """
    left_out = besides | {0x06, 0x07, 0x08, 0x09, 0x18, 0x19}
    parts = []
    for operands, codes in _ORDINARY_OPCODES_BY_OPERAND_PATTERN:
        if rest := [code for code in codes if code not in left_out]:
            parts.append(
                _byte_class_pattern(rest)
                + (rb"[\x40-\x62\x65-\x7f]" if operands is _TYPE_PATTERN else operands)
            )
    parts += [
        rb"\xfc[\x00-\x07]",
        *(each for each in _prefixed_opcode_patterns() if each.startswith(rb"\xfd")),
    ]
    return re.compile(b"(?:" + b"|".join(parts) + b"){1,500}", re.DOTALL)


class GrowInstructionFinder:
    """Finds the `memory.grow` and `table.grow` instructions in one module, in a limited number of steps.

    One step handles an instruction, or an entry of an instruction's vector, that the regular expression
    cannot skip. Half a million steps take about a second. CPython's 6 MB of code need 2,400 steps, and a Go
    program's 1.7 MB need 9,200.
    """

    def __init__(self, steps: int = 500_000) -> None:
        self._steps = steps

    def find(self, data: Buffer, start: int, end: int) -> list[GrowInstruction]:
        """Return every `memory.grow` and `table.grow` between two offsets.

        Raises:
            UnknownInstructionError: An instruction could not be parsed.
        """
        found: list[GrowInstruction] = []
        pos, run = start, _patterns().run.match
        while pos < end:
            match = run(data, pos, end)
            if match is not None and match.end() > pos:
                pos = match.end()
                continue
            cursor = Cursor(data, pos, end, "the code")
            try:
                growth = self._skip_unmatched_instruction(cursor)
            except MalformedModuleError as error:
                raise UnknownInstructionError(str(error)) from None
            if growth is not None:
                found.append(growth)
            pos = cursor.pos
        return found

    def skip_instruction(self, cursor: Cursor) -> None:
        """Skip one instruction of any kind. See `find` for errors."""
        match = _patterns().single.match(cursor.data, cursor.pos, cursor.end)
        if match is None:
            self._skip_unmatched_instruction(cursor)
        else:
            cursor.pos = match.end()

    def _charge_decoding_steps(self, steps: int) -> None:
        self._steps -= steps
        if self._steps < 0:
            raise UnknownInstructionError(
                "the code is too complex to scan within the limit on decoding steps"
            )

    def _skip_unmatched_instruction(self, cursor: Cursor) -> GrowInstruction | None:
        """Skip one instruction that the regular expression does not cover."""
        self._charge_decoding_steps(1)
        start = cursor.pos
        opcode = cursor.read_byte()
        match opcode:
            case 0x40:  # memory.grow
                target = cursor.read_unsigned()
                return GrowInstruction(start, cursor.pos, table=False, target=target)
            case 0x0E:  # br_table: its labels, and the default one
                self._skip_branch_labels(cursor, cursor.read_unsigned() + 1)
            case 0x1C:  # select with its types
                count = cursor.read_unsigned()
                self._charge_decoding_steps(count)
                for _ in range(count):
                    _skip_operands(_patterns().type_operand, cursor)
            case 0x1F:
                self._skip_try_table(cursor)
            case 0xFB | 0xFC | 0xFD | 0xFE:
                code = cursor.read_unsigned()
                if (opcode, code) == (0xFC, 15):  # table.grow
                    target = cursor.read_unsigned()
                    return GrowInstruction(start, cursor.pos, table=True, target=target)
                if (opcode, code) not in _patterns().operands:
                    raise UnknownInstructionError(f"unknown instruction 0x{opcode:02x} 0x{code:02x}")
                _skip_operands(_patterns().operands[opcode, code], cursor)
            case _:
                raise UnknownInstructionError(f"instruction 0x{opcode:02x} is unknown or truncated")
        return None

    def _skip_branch_labels(self, cursor: Cursor, count: int) -> None:
        start = cursor.skip(count)  # each takes at least one byte, and almost always exactly one
        if bytes(cursor.data[start : cursor.pos]).isascii():
            return
        self._charge_decoding_steps(count)
        cursor.pos = start
        for _ in range(count):
            cursor.read_unsigned()

    def _skip_try_table(self, cursor: Cursor) -> None:
        _skip_operands(_patterns().type_operand, cursor)
        count = cursor.read_unsigned()
        self._charge_decoding_steps(count)
        for _ in range(count):
            kind = cursor.read_byte()
            if kind > 3:
                raise UnknownInstructionError(f"unknown catch clause 0x{kind:02x}")
            if kind < 2:
                cursor.read_unsigned()  # the tag
            cursor.read_unsigned()  # the label


class CallFinder(GrowInstructionFinder):
    """Finds calls in one module's functions, within a bounded number of steps."""

    def calls(self, data: Buffer, start: int, end: int, pattern: re.Pattern[bytes]) -> list[tuple[int, int]]:
        """Return the start and end of each call that `pattern` matches between two offsets.

        Raises `UnknownInstructionError`, like `find`.
        """
        found, pos = [], start
        patterns = _patterns()
        for candidate in pattern.finditer(data, start, end):
            place = candidate.start()
            while pos < place:
                passed = patterns.run.match(data, pos, place)
                if passed is None or passed.end() == pos:  # the next instruction may reach beyond `place`
                    passed = patterns.single.match(data, pos, end)
                if passed is not None:
                    pos = passed.end()
                    continue
                cursor = Cursor(data, pos, end, "the code")
                try:
                    self._skip_unmatched_instruction(cursor)
                except MalformedModuleError as error:
                    raise UnknownInstructionError(str(error)) from None
                pos = cursor.pos
            if pos == place:
                found.append(candidate.span())
                pos = candidate.end()
        return found


def skip_expression(cursor: Cursor) -> None:
    """Skip a constant expression and its closing `end`."""
    while cursor.read_byte() != _END_OPCODE:
        cursor.pos -= 1
        match = _patterns().single.match(cursor.data, cursor.pos, cursor.end)
        if match is None:
            raise cursor.malformed_error("has an initializer expression that is not constant")
        cursor.pos = match.end()


def _skip_operands(operands: re.Pattern[bytes], cursor: Cursor) -> None:
    passed = operands.match(cursor.data, cursor.pos, cursor.end)
    if passed is None:
        raise cursor.truncated_error()
    cursor.pos = passed.end()
