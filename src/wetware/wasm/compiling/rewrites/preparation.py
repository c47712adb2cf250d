"""The rewrites that are applied to a core module before it is compiled.

1. A start function is deferred: it becomes the export `ww:start`, which is called once the whole process is
   set up. Normally it runs during instantiation, and so would run again in each forked subprocess. No guest
   code runs between instantiation and `ww:start`, so the guest sees no difference.
2. Short writes are buffered (`output_buffering.py`).
3. Refused table growth is reported to the host (`refused_tables.py`).
4. Small loops are unrolled (`unrolling.py`) if the engine checks the epoch in every iteration.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.wasm.binary.cursor import Buffer, Cursor, byte_view, export_entry, leb
from wetware.wasm.binary.module import ModuleKind, read_module
from wetware.wasm.binary.types import FuncType

if TYPE_CHECKING:
    from wetware.wasm.binary.module import ModuleInfo

__all__ = ["REWRITE_VERSION", "START_EXPORT", "UNROLLING_VERSION", "is_start_function_deferred", "prepare"]

REWRITE_VERSION: Final = "refused-tables-1 deferred-start-1 quick-component-calls-3"
"""The combined version of the module and component rewrites. Changing it invalidates cached code."""
UNROLLING_VERSION: Final = "unrolled-loops-1"
"""The version of the last rewrite, loop unrolling."""
START_EXPORT: Final = "ww:start"

_EXPORTS, _START = 7, 8


def prepare(bytecode: bytes, info: ModuleInfo | None = None, *, epochs: bool = True) -> bytes:
    """Apply the rewrites, and return the module to compile.

    Args:
        bytecode: The module. A component is returned unchanged.
        info: The result of `read_module`, if the caller has it.
        epochs: Whether the engine uses epoch interruption.

    Raises the errors of `read_module`.
    """
    from wetware.wasm.compiling.rewrites.output_buffering import (
        add_output_buffering,  # lazy: cached programs need neither
    )
    from wetware.wasm.compiling.rewrites.refused_tables import report_refused_table_growth
    from wetware.wasm.compiling.rewrites.unrolling import unroll

    info = info or read_module(bytecode)
    if is_start_function_deferred(info):
        assert info.start is not None
        bytecode = _defer_start_function(bytecode, export_entry(START_EXPORT, 0, info.start))
    bytecode = report_refused_table_growth(add_output_buffering(bytecode))
    return unroll(bytecode) if epochs else bytecode


def is_start_function_deferred(info: ModuleInfo) -> bool:
    """Return whether a module's start function is turned into the export `ww:start`, to be called later."""
    return (
        info.kind is ModuleKind.CORE
        and info.start is not None
        and info.function_type(info.start) == FuncType()  # the engine rejects any other type
        and info.section(_EXPORTS) is not None
        and info.export(START_EXPORT) is None
    )


def _defer_start_function(bytecode: bytes, export: bytes) -> bytes:
    data = byte_view(bytecode)
    parts: list[Buffer] = [data[:8]]
    for section in read_module(bytecode).sections:
        if section.id == _EXPORTS:
            cursor = Cursor(data, section.content, section.end)
            count = leb(cursor.read_unsigned() + 1)
            content = [count, data[cursor.pos : section.end], export]
            parts += [bytes([_EXPORTS]) + leb(sum(map(len, content))), *content]
        elif section.id != _START:
            parts.append(data[section.start : section.end])
    return b"".join(parts)
