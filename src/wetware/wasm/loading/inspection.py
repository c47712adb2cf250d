"""Reduces an untrusted program to what the loader needs to know about it.

The program controls the cost of these functions, so they run in the compiler process unless it is tiny.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.base.records import record
from wetware.base.text import decode_text
from wetware.wasm.engine import wat_to_wasm
from wetware.wasm.loading.module import read_module
from wetware.wasm.loading.output_buffering import can_buffer_output
from wetware.wasm.loading.preparation import is_start_function_deferred
from wetware.wasm.loading.runnable import PROVIDED_IMPORTS, check_runnable, module_requirements
from wetware.wasm.memory_budget import instance_bytes
from wetware.wasm.program import CoreModuleProperties

if TYPE_CHECKING:
    from wetware.errors import LocalError
    from wetware.wasm.component.reader import ComponentInfo
    from wetware.wasm.loading.types import MemoryType, TableType

__all__ = ["CoreModuleSummary", "assemble_text", "inspect_component", "inspect_core_module"]


@record(frozen=True, slots=True)
class CoreModuleSummary:
    """The part of a runnable module's `ModuleInfo` that the node needs. Its size is bounded."""

    properties: CoreModuleProperties
    memories: list[MemoryType]
    tables: list[TableType]
    code_bytes: int
    instance_bytes: int


def assemble_text(source: bytes) -> bytes:
    """Convert a program from the text format. Raises `NotTextError` or `InvalidModuleError`."""
    decode_text(source, "it")  # raises, naming the line that is not UTF-8
    return wat_to_wasm(source)


def inspect_core_module(source: bytes) -> CoreModuleSummary | list[LocalError]:
    """Return a module's summary, or all reasons why it cannot run. Raises the errors of `read_module`."""
    info = read_module(source)
    if problems := check_runnable(info, PROVIDED_IMPORTS):
        return problems
    needs = module_requirements(info)
    properties = CoreModuleProperties(
        frozenset(needs.wasi),
        needs.exports_memory,
        defers_start=is_start_function_deferred(info),
        buffers_output=can_buffer_output(info),
    )
    return CoreModuleSummary(properties, info.memories, info.tables, info.code_bytes, instance_bytes(info))


def inspect_component(source: bytes) -> tuple[ComponentInfo, bytes] | list[LocalError]:
    """Like `inspect_core_module`, but return the declarations and the bytes of the rewritten component."""
    from wetware.wasm.component.fast_calls import rewrite_with_fast_calls
    from wetware.wasm.component.linkage import check_component
    from wetware.wasm.component.reader import read_component
    from wetware.wasm.loading.refused_tables import report_refused_table_growth

    info = read_component(source)
    if problems := check_component(info):
        return problems
    ready = report_refused_table_growth(rewrite_with_fast_calls(source))
    return info if ready is source else read_component(ready), ready
