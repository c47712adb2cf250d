"""The account or process on whose behalf the node runs a program's code outside that program's processes."""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.base.records import record
from wetware.wasm.limits import Limits

if TYPE_CHECKING:
    from collections.abc import Hashable

    from wetware.process.budget import Budgets

__all__ = ["Spawner", "helper_limits"]


@record(frozen=True, slots=True)
class Spawner:
    """A client or guest that has requested a spawn.

    Attributes:
        account: Its account; "" for a guest without one.
        limits: The highest limits that it may give to a process.
        budgets: The budgets that its children count against.
    """

    account: Hashable
    limits: Limits
    budgets: Budgets = ()


def helper_limits(
    spawner: Spawner | None, *, memory: int, cpu: float, deadline: float, output: int | None = None
) -> Limits:
    """Return these limits for a helper process, lowered to the spawner's. None is the node's own user."""
    if spawner is not None:
        allowed = spawner.limits
        left = [budget.cpu - budget.spent / 1e9 for budget in spawner.budgets if budget.cpu is not None]
        totals = (allowed.total_memory, *(budget.memory for budget in spawner.budgets))
        memory = min(memory, allowed.memory, *filter(None, totals))
        cpu = max(
            min(cpu, allowed.cpu or cpu, allowed.total_cpu or cpu, *left), 0.001
        )  # a limit must be positive
        deadline = min(deadline, allowed.deadline or deadline)
    return Limits(memory=memory, cpu=cpu, deadline=deadline, output=output, children=0)
