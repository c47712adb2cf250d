"""Divides a process's memory limit between its memories, its tables and its instances.

The host counts memories as they grow (`runtime/memories.py`). Tables are bounded by wasmtime's store limiter,
which applies one element cap to each of them. So the largest safe cap is derived from the module's
declarations, and the bytes that all tables could reach under it are set aside.

Invariants:

1. Whatever the module does, its memories and tables together never exceed the limit plus its allowance.
2. Either the module's declared minimum fits, or an error is raised.
3. Tables get their declared minimum, and may grow to at most a sixteenth of the limit. Memories get the rest.
4. A table element counts as 8 bytes, the size of a function reference in the engine. No other reference is
   larger.
5. Instances beyond `FREE_INSTANCE_BYTES` are taken from the tables' sixteenth first, so that a saved session
   that has filled its memory still fits.
6. A Python program's allowance is `INTERPRETER_ALLOWANCE_BYTES`, whatever its interpreter or saved session
   declares. Other programs have none. It extends only the limit `memory`: the node and `total_memory` count
   private memory, which leaves out the interpreter's shared image already (`node_memory.py`).

Large native stacks (`runtime/stacks.py`) and the host's objects (`host_memory.py`) share the memories' part
of the limit. The heap of garbage-collected objects is not counted: an engine that enables it must bound it
itself.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.base.records import record
from wetware.base.units import format_size
from wetware.errors import LimitError

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.wasm.binary.types import MemoryType, TableType

__all__ = [
    "INTERPRETER_ALLOWANCE_BYTES",
    "TABLE_ELEMENT_BYTES",
    "MemoryBudget",
    "MemoryLimitError",
    "memory_budget",
    "without_allowance",
]

TABLE_ELEMENT_BYTES = 8
FREE_INSTANCE_BYTES = 1 << 20
"""The part of a process's instances that is not counted. The instances of most programs are smaller."""
INTERPRETER_ALLOWANCE_BYTES = 9 << 20
"""The part of a Python process's memory that its limit `memory` does not count.

It covers the interpreter's growth since 0.3.0, so that a limit leaves a program at least as much as it did in
that release (`tests/sandbox/test_memory_allowance.py`). Never lower it: saved sessions may have used it.
"""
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
        instances: The bytes that are set aside for instances.
        allowance: The part of `memory_bytes` that comes on top of the limit.
    """

    memory_bytes: int
    table_elements: int
    memory_at_first: int
    tables_at_most: int
    instances: int = 0
    allowance: int = 0

    @property
    def beyond_table_share(self) -> int:
        """The bytes by which tables and instances exceed their usual sixteenth of the limit."""
        size = self.tables_at_most + self.instances
        return max(0, size - (size + self.memory_bytes - self.allowance) // _TABLE_BUDGET_DIVISOR)

    def fits_preloaded_image(self, size: int) -> bool:
        """Return whether a process may start from an image of `size` bytes with preloaded modules.

        The image must leave the allowance free, because the program may not need those modules at all.
        """
        return size <= self.memory_bytes - self.allowance


def memory_budget(
    memories: Sequence[MemoryType],
    tables: Sequence[TableType],
    limit: int,
    instances: int = 0,
    allowance: int = 0,
) -> MemoryBudget:
    """Compute the budget for a process with a memory limit of `limit` bytes.

    `instances` is the sum of `instance_bytes` over its instances. `allowance` is the number of bytes that it
    may have beyond the limit.

    Raises:
        MemoryLimitError: The declared minimum does not fit.
    """

    def table_total(cap: int) -> int:
        return sum(max(t.minimum, min(t.maximum_elements, cap)) for t in tables) * TABLE_ELEMENT_BYTES

    # A cap below any declared minimum would make instantiation fail, so the smallest cap is the largest
    # minimum. The other tables could grow to that cap too, so that much must fit.
    low = max((t.minimum for t in tables), default=0)
    at_first = sum(memory.minimum_bytes for memory in memories)
    instances = max(0, instances - FREE_INSTANCE_BYTES)
    total = limit + allowance
    if (needed := at_first + table_total(low) + instances) > total:
        raise _limit_error(needed - allowance, limit)
    for_tables = max(table_total(low), min(limit // _TABLE_BUDGET_DIVISOR, total - at_first) - instances)
    cap = _largest_cap_within_budget(tables, for_tables // TABLE_ELEMENT_BYTES)
    table_bytes = table_total(cap)
    return MemoryBudget(total - table_bytes - instances, cap, at_first, table_bytes, instances, allowance)


def without_allowance(size: int) -> int:
    """Return how much of a Python interpreter's memory of `size` bytes counts towards its limit."""
    return max(0, size - INTERPRETER_ALLOWANCE_BYTES)


def _largest_cap_within_budget(tables: Sequence[TableType], elements: int) -> int:
    """Return the largest useful cap under which the tables have at most `elements` together."""
    maxima = sorted(max(t.minimum, t.maximum_elements) for t in tables)
    for index, maximum in enumerate(maxima):
        if (share := elements // (len(maxima) - index)) < maximum:
            return share
        elements -= maximum  # the larger tables divide what this one leaves
    return max(maxima, default=0)


def _limit_error(needed: int, limit: int) -> MemoryLimitError:
    return MemoryLimitError(
        f"the program needs {format_size(needed)} of memory to start and is allowed {format_size(limit)}; "
        "raise its memory limit",
        limit="memory",
        used=needed,
        allowed=limit,
    )
