"""Budgets: resource limits shared by a process and all its descendants.

A per-process limit does not bound the processes that it spawns. A budget belongs to the process that was
spawned with it, and covers that process's whole subtree.

Invariants:

1. A process counts against its own budget, its parent's budgets, and those of the process that requested the
   spawn (which may have chosen a different parent). A nested budget can therefore only tighten the limits
   (test_nested_budget_is_bounded_by_the_outer_one).
2. A process counts from its spawn until its resources are released.
3. The cost of an event grows with the number of enclosing budgets, not with the number of processes.
4. The table counts processes. The executor counts memory and CPU time with the functions in this module, and
   ensures that only one thread calls them at a time.

The named tests are in `tests/process/test_budgets.py`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.errors import LimitError
from wetware.process.reasons import Limit

if TYPE_CHECKING:
    from wetware.process.entry import Entry

__all__ = [
    "TOTAL_CPU_LIMIT_NAME",
    "TOTAL_MEMORY_LIMIT_NAME",
    "TOTAL_PROCESSES_LIMIT_NAME",
    "Budget",
    "Budgets",
    "charge_cpu",
    "charge_memory",
]

TOTAL_PROCESSES_LIMIT_NAME: Final = "total-processes"
TOTAL_MEMORY_LIMIT_NAME: Final = "total-memory"
TOTAL_CPU_LIMIT_NAME: Final = "total-cpu"
"""The names of these limits in errors and exit reasons."""


class Budget:
    """The process, memory and CPU limits that a process shares with all its descendants.

    Args:
        processes: the maximum number of live processes, or None for no limit.
        memory: the maximum memory in bytes, or None.
        cpu: the maximum CPU time in seconds, including that of exited processes, or None.

    Attributes:
        root: the process that the budget belongs to, until that process is released.
        live: the number of processes currently counted.
        held: the bytes that these processes hold.
        spent: the nanoseconds of CPU time used so far.
    """

    __slots__ = ("cpu", "held", "live", "memory", "processes", "root", "spent")

    def __init__(
        self, processes: int | None = None, memory: int | None = None, cpu: float | None = None
    ) -> None:
        self.processes = processes
        self.memory = memory
        self.cpu = cpu
        self.root: Entry | None = None
        self.live = 0
        self.held = 0
        self.spent = 0

    def check_process_limit(self) -> None:
        """Raise `LimitError` if the budget does not allow another process."""
        if self.processes is not None and self.live >= self.processes:
            raise LimitError(
                f"process limit reached: {self.live} of {self.processes} for {self}; end some processes or "
                "raise the limit",
                limit=TOTAL_PROCESSES_LIMIT_NAME,
                used=self.live,
                allowed=self.processes,
            )

    @property
    def is_cpu_exceeded(self) -> bool:
        """Whether the CPU time limit has been exceeded."""
        return self.cpu is not None and self.spent > self.cpu * 1e9

    def __str__(self) -> str:
        whose = "the new process" if self.root is None else f"process {self.root.pid}"
        return f"{whose} and its descendants"


Budgets = tuple[Budget, ...]
"""All budgets that a process counts against."""


def charge_memory(budgets: Budgets, count: int) -> Limit | None:
    """Charge `count` bytes to all budgets atomically; a negative count releases memory.

    Returns:
        The limit that would be exceeded, in which case nothing is charged; otherwise None.
    """
    for budget in budgets:
        wanted = budget.held + count
        if count > 0 and budget.memory is not None and wanted > budget.memory:
            return Limit(TOTAL_MEMORY_LIMIT_NAME, wanted, budget.memory)
    for budget in budgets:
        budget.held += count
    return None


def charge_cpu(budgets: Budgets, nanoseconds: int) -> Limit | None:
    """Charge CPU time to all budgets. Return a limit that is now exceeded, or None."""
    over = None
    for budget in budgets:
        budget.spent += nanoseconds
        if budget.is_cpu_exceeded:
            over = Limit(TOTAL_CPU_LIMIT_NAME, budget.spent / 1e9, budget.cpu)
    return over
