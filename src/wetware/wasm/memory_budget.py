"""Divides a process's memory limit between its memories and its tables.

The host counts memories as they grow (`memories.py`). Tables are bounded by wasmtime's store limiter, which
applies one element cap to each of them. So the largest safe cap is derived from the module's declarations,
and the bytes that all tables could reach under it are set aside.

Invariants:

1. Whatever the module does, its memories and tables together never exceed the limit.
2. Either the module's declared minimum fits, or an error is raised.
3. Tables get their declared minimum, and may grow to at most a sixteenth of the limit. Memories get the rest.
4. A table element counts as 8 bytes, the size of a function reference in the engine. No other reference is
   larger.

Large native stacks share the memories' part of the limit (`stacks.py`). Globals and the heap of
garbage-collected objects are not counted. An engine with garbage collection enabled must bound that heap
itself.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.base.records import record
from wetware.base.units import format_size
from wetware.errors import LimitError

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from wetware.wasm.loading.types import MemoryType, TableType

__all__ = ["TABLE_ELEMENT_BYTES", "MemoryBudget", "MemoryLimitError", "memory_budget"]

TABLE_ELEMENT_BYTES = 8
_TABLE_BUDGET_DIVISOR = 16


class MemoryLimitError(LimitError):
    """The module's declared minimum exceeds the memory limit."""


@record(frozen=True, slots=True)
class MemoryBudget:
    """How a process's memory limit is divided between its linear memories and its tables.

    Attributes:
        memory_bytes: The cap on all memories together, in bytes.
        table_elements: The cap on the elements of each table.
        memory_at_first: The initial size of all memories, in bytes.
        tables_at_most: The maximum size that all tables can reach, in bytes.
    """

    memory_bytes: int
    table_elements: int
    memory_at_first: int
    tables_at_most: int


def memory_budget(memories: Sequence[MemoryType], tables: Sequence[TableType], limit: int) -> MemoryBudget:
    """Compute the budget for a process with a memory limit of `limit` bytes.

    Raises:
        MemoryLimitError: The declared minimum does not fit.
    """

    def table_total(cap: int) -> int:
        return sum(max(t.minimum, min(t.maximum_elements, cap)) for t in tables) * TABLE_ELEMENT_BYTES

    # A cap below any declared minimum would make instantiation fail, so the smallest cap is the largest
    # minimum. The other tables could grow to that cap too, so that much must fit.
    low = max((t.minimum for t in tables), default=0)
    at_first = sum(memory.minimum_bytes for memory in memories)
    if at_first + table_total(low) > limit:
        raise _limit_error(at_first + table_total(low), limit)
    high = max((t.maximum_elements for t in tables), default=0)
    for_tables = max(table_total(low), min(limit // _TABLE_BUDGET_DIVISOR, limit - at_first))
    cap = _largest_cap_within_budget(table_total, low, high, for_tables)
    return MemoryBudget(limit - table_total(cap), cap, at_first, table_total(cap))


def _largest_cap_within_budget(total: Callable[[int], int], low: int, high: int, allowed: int) -> int:
    """Return the largest cap between `low` and `high` for which `total(cap)` is at most `allowed`.

    `low` itself must satisfy that condition.
    """
    while low < high:
        middle = (low + high + 1) // 2
        if total(middle) <= allowed:
            low = middle
        else:
            high = middle - 1
    return low


def _limit_error(needed: int, limit: int) -> MemoryLimitError:
    return MemoryLimitError(
        f"the program needs {format_size(needed)} of memory to start and is allowed {format_size(limit)}; "
        "raise its memory limit",
        limit="memory",
        used=needed,
        allowed=limit,
    )
