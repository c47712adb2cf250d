"""Rewrites a module to buffer short writes inside the guest, instead of making a host call for each.

    (memory $written (export "ww:written") 0 1)
    (func $gather …)  ;; replaces every call of `fd_write`

The added function copies the bytes into a separate memory. The host drains it at the next host call, at the
end of a time slice, and at exit (`wasm/runtime/buffered_output.py`). Only streams that the host allows are
buffered; other writes call `fd_write` as before. The memory is empty, and costs nothing, until the host grows
it.

Invariants:

1. A call that is not found, or is in code with unknown instructions, remains a host call. Buffered output is
   flushed before it.
2. The engine may end a slice in the middle of the copy. If the host drains the buffer meanwhile, the copied
   bytes are in the wrong place, so a host call writes them instead.
3. A module without such calls, or without exactly one memory of its own, is returned unchanged.
"""

from __future__ import annotations

import re
from contextlib import suppress
from functools import cache
from typing import TYPE_CHECKING, Final

from wetware.wasm.binary.cursor import Buffer, Cursor, byte_view, leb
from wetware.wasm.binary.function_bodies import find_matching_bodies
from wetware.wasm.binary.instructions import CallFinder, UnknownInstructionError
from wetware.wasm.binary.module import ModuleKind, read_module
from wetware.wasm.runtime.buffered_output import (
    BUFFER_BYTES,
    BUFFERED_STREAMS_MASK_OFFSET,
    CONTENT_OFFSET,
    STREAM_OFFSET,
)

if TYPE_CHECKING:
    from collections.abc import Iterator

    from wetware.wasm.binary.module import ModuleInfo

__all__ = [
    "BUFFER_MEMORY_EXPORT",
    "OUTPUT_BUFFERING_VERSION",
    "add_output_buffering",
    "can_buffer_output",
]

OUTPUT_BUFFERING_VERSION: Final = "gathered-writes-2"
"""The version of this rewrite, for the cache keys of compiled code."""
BUFFER_MEMORY_EXPORT: Final = "ww:written"
"""The export name of the buffer memory.

Its header has the byte count, a bit mask of the streams that may be buffered, and the current stream.
"""

_MAX_BUFFERED_WRITE_BYTES: Final = 4096
"""The size of the longest write that is buffered."""
_TYPES, _FUNCTIONS, _MEMORIES, _EXPORTS, _CODE = 1, 3, 5, 7, 10
_FD_WRITE_SIGNATURE: Final = "(param i32 i32 i32 i32) (result i32)"

_WAT_SOURCE: Final = f"""(module (import "" "" (func $write {_FD_WRITE_SIGNATURE}))
  (memory $guest 1) (memory $written 0 1)
  (func {_FD_WRITE_SIGNATURE} (local $used i32) (local $length i32) (local $size i64)
    (block $directly
      (br_if $directly (i32.ne (local.get 2) (i32.const 1)))
      (br_if $directly (i32.gt_u (local.get 0) (i32.const 2)))
      (br_if $directly (i32.eqz (memory.size $written)))
      (br_if $directly (i32.eqz (i32.and (i32.const 1) (i32.shr_u
        (i32.load $written offset={BUFFERED_STREAMS_MASK_OFFSET} (i32.const 0)) (local.get 0)))))
      (local.set $used (i32.load $written (i32.const 0)))
      (br_if $directly (i32.and (i32.ne (local.get $used) (i32.const 0))
        (i32.ne (i32.load $written offset={STREAM_OFFSET} (i32.const 0)) (local.get 0))))
      (local.set $size (i64.shl (i64.extend_i32_u (memory.size $guest)) (i64.const 16)))
      (br_if $directly (i64.gt_u (i64.add (i64.extend_i32_u (local.get 1)) (i64.const 8)) (local.get $size)))
      (br_if $directly (i64.gt_u (i64.add (i64.extend_i32_u (local.get 3)) (i64.const 4)) (local.get $size)))
      (local.set $length (i32.load $guest offset=4 (local.get 1)))
      (br_if $directly (i32.gt_u (local.get $length) (i32.const {_MAX_BUFFERED_WRITE_BYTES})))
      (br_if $directly (i32.gt_u (i32.add (local.get $used) (local.get $length)) (i32.const {BUFFER_BYTES})))
      (br_if $directly (i64.gt_u (i64.add (i64.extend_i32_u (i32.load $guest (local.get 1)))
        (i64.extend_i32_u (local.get $length))) (local.get $size)))
      (memory.copy $written $guest (i32.add (i32.const {CONTENT_OFFSET}) (local.get $used))
        (i32.load $guest (local.get 1)) (local.get $length))
      (br_if $directly (i32.ne (i32.load $written (i32.const 0)) (local.get $used)))
      (i32.store $written offset={STREAM_OFFSET} (i32.const 0) (local.get 0))
      (i32.store $written (i32.const 0) (i32.add (local.get $used) (local.get $length)))
      (i32.store $guest (local.get 3) (local.get $length))
      (return (i32.const 0)))
    (call $write (local.get 0) (local.get 1) (local.get 2) (local.get 3))))"""


@cache
def _buffering_function_body() -> bytes:
    """Return the code of the buffering function, up to the opcode of its final `call` instruction.

    The operand is omitted, because it is the function index of `fd_write`, which differs between modules.
    """
    from wetware.wasm.runtime.engine import wat_to_wasm

    module = wat_to_wasm(_WAT_SOURCE.encode())
    code = read_module(module).section(_CODE)
    assert code is not None
    cursor = Cursor(module, code.content, code.end)
    cursor.read_unsigned()
    size = cursor.read_unsigned()
    body = module[cursor.pos : cursor.pos + size]
    assert body.endswith(b"\x10\0\x0b")
    return body[:-2]


def add_output_buffering(bytecode: bytes) -> bytes:
    """Rewrite a module to buffer its short writes. Raises the errors of `read_module`."""
    info = read_module(bytecode)
    writers = _fd_write_indices(info)
    if not writers:
        return bytecode
    data = byte_view(bytecode)
    found = _find_calling_bodies(data, info, writers)
    if not found:
        return bytecode
    new = len(info.imported_functions) + len(info.functions)
    body = _buffering_function_body() + leb(writers[0]) + b"\x0b"
    added = {
        _FUNCTIONS: leb(info.imported_functions[writers[0]]),
        _MEMORIES: b"\1\0\1",
        _EXPORTS: leb(len(BUFFER_MEMORY_EXPORT)) + BUFFER_MEMORY_EXPORT.encode() + b"\2\1",
        _CODE: leb(len(body)) + body,
    }
    parts: list[Buffer] = [data[:8]]
    for section in info.sections:
        if section.id not in added:
            parts.append(data[section.start : section.end])
            continue
        cursor = Cursor(data, section.content, section.end)
        count = leb(cursor.read_unsigned() + 1)
        old: list[Buffer] = [data[cursor.pos : section.end]]
        if section.id == _CODE:
            old = list(_rewritten_function_bodies(data, cursor.pos, section.end, found, b"\x10" + leb(new)))
        content = [count, *old, added[section.id]]
        parts += [bytes([section.id]) + leb(sum(map(len, content))), *content]
    return b"".join(parts)


def can_buffer_output(info: ModuleInfo) -> bool:
    """Return whether the rewrite applies to a module, given the module's declarations before the rewrite.

    If it does not, an export named `BUFFER_MEMORY_EXPORT` is the program's own, and the host must not use it.
    """
    return bool(_fd_write_indices(info))


def _fd_write_indices(info: ModuleInfo) -> list[int]:
    """Return the function indices under which `fd_write` is imported.

    The list is empty if the module's calls cannot be replaced.
    """
    if info.kind is not ModuleKind.CORE or len(info.memories) != 1 or info.export(BUFFER_MEMORY_EXPORT):
        return []
    memory = info.memories[0]
    imports = [(item.module, item.name) for item in info.imports if item.kind == "function"]
    wanted = ("wasi_snapshot_preview1", "fd_write")
    if memory.is_64 or memory.shared:
        return []
    if any(info.section(number) is None for number in (_FUNCTIONS, _MEMORIES, _EXPORTS, _CODE)):
        return []  # for example, a module with an imported memory
    return [number for number, item in enumerate(imports) if item == wanted]


_Body = tuple[int, int, list[tuple[int, int]]]  # start (at the size field), end, and calls


def _find_calling_bodies(data: Buffer, info: ModuleInfo, functions: list[int]) -> list[_Body]:
    """Return the function bodies that call one of `functions`."""
    code = info.section(_CODE)
    assert code is not None
    numbers = [spelling for function in functions for spelling in _index_encodings(leb(function))]
    pattern = re.compile(b"\x10(?:" + b"|".join(map(re.escape, numbers)) + b")", re.DOTALL)
    found: list[_Body] = []
    finder = CallFinder()
    for start, begin, end in find_matching_bodies(pattern, data, code):
        with suppress(UnknownInstructionError):
            if calls := finder.calls(data, begin, end, pattern):
                found.append((start, end, calls))
    return found


def _index_encodings(number: bytes) -> tuple[bytes, bytes]:
    """Return both LEB128 encodings of an index: the shortest, and the five-byte form that linkers patch."""
    return number, bytes([*[byte | 0x80 for byte in number], *[0x80] * (4 - len(number)), 0])


def _rewritten_function_bodies(
    data: Buffer, start: int, end: int, found: list[_Body], call: bytes
) -> Iterator[Buffer]:
    """Yield the code section's functions, with the found calls replaced by `call`."""
    for body, body_end, calls in found:
        yield data[start:body]
        cursor = Cursor(data, body, body_end)
        cursor.read_unsigned()
        pieces: list[Buffer] = []
        for begin, after in calls:
            pieces += [data[cursor.pos : begin], call]
            cursor.pos = after
        pieces.append(data[cursor.pos : body_end])
        yield leb(sum(map(len, pieces)))
        yield from pieces
        start = body_end
    yield data[start:end]
