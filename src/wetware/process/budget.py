"""Budgets: what a process and all processes below it may use together.

A limit of one process does not bound what it spawns. A budget belongs to the process that was spawned with
it, and its whole subtree shares it.

Rules that hold here:

1. A process counts in the budgets of its parent, in those of the process that asked for it (which may have
   named a parent elsewhere), and in its own. So a budget below another one can only be smaller in effect
   (test_a_budget_within_a_budget).
2. A process counts from its spawn until its resources are released.
3. The cost of an event grows with the number of budgets around a process, not with that of processes.
4. The table counts processes. The executor counts memory and processor time, with the functions here; it sees
   to it that one thread does so at a time.

The named tests are in `tests/process/test_budgets.py`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.errors import LimitError
from wetware.process.reasons import Limit

if TYPE_CHECKING:
    from wetware.process.entry import Entry

__all__ = ["TOTAL_CPU", "TOTAL_MEMORY", "TOTAL_PROCESSES", "Budget", "Budgets", "spend", "take_memory"]

TOTAL_PROCESSES: Final = "total-processes"
TOTAL_MEMORY: Final = "total-memory"
TOTAL_CPU: Final = "total-cpu"
"""The names of these limits in errors and reasons."""


class Budget:
    """The budget of one subtree.

    Args:
        processes: the most live processes; None is no limit, for this and the next two.
        memory: the most bytes.
        cpu: seconds of processor time, that of ended processes included.

    Attributes:
        root: the process that the budget belongs to, until that process is released.
        live: the number of processes that count in the budget now.
        held: the bytes that these processes hold.
        spent: the nanoseconds of processor time that were used.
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

    def check_process(self) -> None:
        """Raise `LimitError` where there is no room for one more process."""
        if self.processes is not None and self.live >= self.processes:
            raise LimitError(
                f"process limit reached: {self.live} of {self.processes} for {self}; end some processes or "
                "raise the limit",
                limit=TOTAL_PROCESSES,
                used=self.live,
                allowed=self.processes,
            )

    @property
    def overspent(self) -> bool:
        """Whether there is no processor time left."""
        return self.cpu is not None and self.spent > self.cpu * 1e9

    def __str__(self) -> str:
        whose = "the new process" if self.root is None else f"process {self.root.pid}"
        return f"{whose} and its descendants"


Budgets = tuple[Budget, ...]
"""All budgets in which a process counts."""


def take_memory(budgets: Budgets, count: int) -> Limit | None:
    """Add bytes (or a negative number) to all budgets, or to none; the limit that would be passed, if any."""
    for budget in budgets:
        wanted = budget.held + count
        if count > 0 and budget.memory is not None and wanted > budget.memory:
            return Limit(TOTAL_MEMORY, wanted, budget.memory)
    for budget in budgets:
        budget.held += count
    return None


def spend(budgets: Budgets, nanoseconds: int) -> Limit | None:
    """Add processor time to all budgets; the limit that is passed now, if any."""
    over = None
    for budget in budgets:
        budget.spent += nanoseconds
        if budget.overspent:
            over = Limit(TOTAL_CPU, budget.spent / 1e9, budget.cpu)
    return over
