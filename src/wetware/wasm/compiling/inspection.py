"""Reduces an untrusted program to what the loader needs to know about it.

The program controls the cost of these functions, so they run in the compiler process unless that cost is low.
"""

from __future__ import annotations

import contextlib
from typing import TYPE_CHECKING, Final

from wetware.base.records import record
from wetware.base.text import decode_text
from wetware.errors import LocalError
from wetware.wasm.binary.cursor import Cursor
from wetware.wasm.binary.instantiations import instance_bytes
from wetware.wasm.binary.module import ModuleKind, kind_of, read_module
from wetware.wasm.binary.types import read_value_type
from wetware.wasm.compiling.rewrites.output_buffering import can_buffer_output
from wetware.wasm.compiling.rewrites.preparation import is_start_function_deferred
from wetware.wasm.compiling.runnable import PROVIDED_IMPORTS, check_runnable, module_requirements
from wetware.wasm.runtime.engine import wat_to_wasm
from wetware.wasm.runtime.program import CoreModuleProperties

if TYPE_CHECKING:
    from wetware.wasm.binary.module import ModuleInfo
    from wetware.wasm.binary.types import MemoryType, TableType

__all__ = [
    "CoreModuleSummary",
    "assemble_text",
    "inspect_core_module",
    "is_cheap_to_inspect",
    "summarize",
]

MAX_INLINE_DECLARATION_BYTES: Final = 64 << 10
_MAX_INLINE_SECTIONS: Final = 64
_SKIPPED_SECTIONS: Final = (0, 10, 11)  # `read_module` reads only the start of custom, code and data sections

MAX_INLINE_CODE_BYTES: Final = 2 * 1024
"""The maximum code size of a core module that is compiled in the node."""
MAX_INLINE_MODULE_BYTES: Final = 64 * 1024
"""The maximum size of such a module's other sections."""
_MAX_TINY_DECLARATION_BYTES: Final = 4096
_MAX_TINY_SIGNATURE_VALUES: Final = 16
_MAX_TINY_DATA_SEGMENTS: Final = 256
_MAX_TINY_TABLE_SLOTS: Final = 1 << 16
_MAX_TINY_LOCALS: Final = 4096


@record(frozen=True, slots=True)
class CoreModuleSummary:
    """The part of a runnable module's `ModuleInfo` that the node needs. Its size is bounded."""

    properties: CoreModuleProperties
    memories: list[MemoryType]
    tables: list[TableType]
    code_bytes: int
    instance_bytes: int
    is_cheap_to_compile: bool


def assemble_text(source: bytes) -> bytes:
    """Convert a program from the text format. Raises `NotTextError` or `InvalidModuleError`."""
    decode_text(source, "it")  # raises, naming the line that is not UTF-8
    return wat_to_wasm(source)


def is_cheap_to_inspect(source: bytes) -> bool:
    """Return whether `inspect_core_module` has so little to parse that the node can call it itself."""
    if len(source) <= MAX_INLINE_DECLARATION_BYTES or kind_of(source) is not ModuleKind.CORE:
        return True
    cursor, declared = Cursor(source, 8, len(source)), 0
    with contextlib.suppress(LocalError):  # the inspection reports it
        for _ in range(_MAX_INLINE_SECTIONS):
            number, size = cursor.read_byte(), cursor.read_unsigned()
            cursor.skip(size)
            declared += 0 if number in _SKIPPED_SECTIONS else size
            if cursor.pos == cursor.end:
                return declared <= MAX_INLINE_DECLARATION_BYTES
    return False


def inspect_core_module(source: bytes) -> CoreModuleSummary | list[LocalError]:
    """Return a module's summary, or all reasons why it cannot run. Raises the errors of `read_module`."""
    info = read_module(source)
    return check_runnable(info, PROVIDED_IMPORTS) or summarize(source, info)


def summarize(source: bytes, info: ModuleInfo) -> CoreModuleSummary:
    """Return the summary of a module that `check_runnable` has accepted."""
    properties = CoreModuleProperties(
        frozenset(module_requirements(info).wasi),
        defers_start=is_start_function_deferred(info),
        buffers_output=can_buffer_output(info),
    )
    return CoreModuleSummary(
        properties,
        info.memories,
        info.tables,
        info.code_bytes,
        instance_bytes(info),
        _is_cheap_to_compile(source, info),
    )


def _is_cheap_to_compile(source: bytes, info: ModuleInfo) -> bool:
    """Return whether the node can compile a module itself. A few bytes can declare a lot of work."""
    declared = sum(each.end - each.content for each in info.sections if each.id not in _SKIPPED_SECTIONS)
    return (
        info.code_bytes <= MAX_INLINE_CODE_BYTES
        and info.size - info.code_bytes <= MAX_INLINE_MODULE_BYTES
        # The engine generates code for each type, exported function, global and segment.
        and declared <= _MAX_TINY_DECLARATION_BYTES
        and info.data_segments <= _MAX_TINY_DATA_SEGMENTS
        and all(each and len(each.params + each.results) <= _MAX_TINY_SIGNATURE_VALUES for each in info.types)
        # It also builds an image of each memory and table: 16 MiB for two bytes that are far apart.
        and len(info.memories) <= 1
        and sum(table.minimum for table in info.tables) <= _MAX_TINY_TABLE_SLOTS
        and _has_few_locals(source, info)
    )


def _has_few_locals(source: bytes, info: ModuleInfo) -> bool:
    count = 0
    if code := info.section(10):
        cursor = Cursor(source, code.content, code.end)
        try:
            for _ in range(cursor.read_unsigned()):
                body = Cursor(source, cursor.skip(cursor.read_unsigned()), cursor.pos)
                for _ in range(body.read_unsigned()):
                    count += body.read_unsigned()
                    read_value_type(body)
        except LocalError:  # the compiler reports it
            return False
    return count <= _MAX_TINY_LOCALS
