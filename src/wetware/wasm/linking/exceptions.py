"""Removes legacy exception handling instructions, which the engine rejects, from a library.

A `try` becomes a plain block, and a `throw` ends the program (`native/no_exceptions.c` says so on standard
error). Nothing else changes.

Source: the first form of WebAssembly's exception handling proposal (`proposals/exception-handling/legacy`).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.wasm.linking.shared_library import TAG
from wetware.wasm.loading.binary import Buffer, Cursor
from wetware.wasm.loading.instructions import GrowthFinder, skipping

if TYPE_CHECKING:
    from wetware.wasm.linking.shared_library import SharedLibrary

__all__ = ["remove_exceptions"]

_UNREACHABLE, _BLOCK, _LOOP, _IF, _END = 0x00, 0x02, 0x03, 0x04, 0x0B
_TRY, _CATCH, _THROW, _RETHROW, _DELEGATE, _CATCH_ALL = 0x06, 0x07, 0x08, 0x09, 0x18, 0x19
_LEGACY_EXCEPTION_OPCODES: Final = frozenset((_TRY, _CATCH, _THROW, _RETHROW, _DELEGATE, _CATCH_ALL))
_BLOCK_OPCODES: Final = frozenset((_BLOCK, _LOOP, _IF, _END))


def remove_exceptions(library: SharedLibrary) -> None:
    """Remove the exception instructions, and the imported tags that they refer to."""
    if not any(each.kind == TAG for each in library.imports):
        return
    library.imports = [each for each in library.imports if each.kind != TAG]
    finder = GrowthFinder(steps=1 << 62)  # a library's size is already bounded
    library.bodies = [_without_exceptions(body, finder) for body in library.bodies]


def _has_exceptions(body: Buffer, start: int, finder: GrowthFinder) -> bool:
    run, cursor = skipping(frozenset()), Cursor(body, start, len(body), "a function")
    while cursor.pos < cursor.end:
        found = run.match(body, cursor.pos, cursor.end)
        if found is not None:
            cursor.pos = found.end()
        elif body[cursor.pos] in _LEGACY_EXCEPTION_OPCODES:
            return True
        else:
            finder.skip_instruction(cursor)
    return False


def _without_exceptions(body: Buffer, finder: GrowthFinder) -> Buffer:
    cursor = Cursor(body, 0, len(body), "a function")
    for _ in range(cursor.unsigned()):  # local variables
        cursor.unsigned()
        cursor.byte()
    if not _has_exceptions(body, cursor.pos, finder):
        return body
    run = skipping(_BLOCK_OPCODES)
    out: list[Buffer] = [body[: cursor.pos]]
    blocks = [False]  # whether each open block is a `try`
    left_out = 0  # the depth inside a removed handler, including its `try`
    while cursor.pos < cursor.end:
        start = cursor.pos
        found = run.match(body, start, cursor.end)
        if found is not None:
            cursor.pos = found.end()
            if not left_out:
                out.append(body[start : cursor.pos])
            continue
        code = body[start]
        if code not in _LEGACY_EXCEPTION_OPCODES and code not in _BLOCK_OPCODES:
            finder.skip_instruction(cursor)
            new = body[start : cursor.pos]
        elif code in (_BLOCK, _LOOP, _IF, _TRY):
            cursor.pos += 1
            cursor.signed(33)  # the type
            new = bytes([_BLOCK if code == _TRY else code]) + bytes(body[start + 1 : cursor.pos])
            if left_out:
                left_out += 1
            else:
                blocks.append(code == _TRY)
        elif code in (_END, _DELEGATE):
            cursor.pos += 1
            if code == _DELEGATE:
                cursor.unsigned()
            new = bytes([_END])
            if left_out:
                left_out -= 1
                continue  # the `try` has already been closed
            if not blocks:
                raise cursor.wrong("has an end instruction without a matching block")
            blocks.pop()
        elif code in (_CATCH, _CATCH_ALL):
            cursor.pos += 1
            if code == _CATCH:
                cursor.unsigned()
            if left_out:
                continue  # a second handler, or one in a removed block
            if not blocks.pop():
                raise cursor.wrong("has a catch instruction outside a try block")
            left_out, new = 1, bytes([_END])
            out.append(new)
            continue
        else:  # an instruction that throws
            cursor.pos += 1
            cursor.unsigned()
            new = bytes([_UNREACHABLE])
        if not left_out:
            out.append(new)
    return b"".join(out)
