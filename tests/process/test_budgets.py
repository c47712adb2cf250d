"""Subtree budgets: which processes they count, and which spawns they refuse."""

import random

import pytest

from wetware.errors import LimitError
from wetware.process.budget import Budget, charge_cpu, charge_memory
from wetware.process.reasons import Exited, Limit
from wetware.process.stimuli import Released, Spawn, Started, Stopped
from wetware.process.table import ProcessTable


def spawn(table, ppid=1, **options):
    """Spawn and start a process."""
    (start,) = table.handle(Spawn(ppid, **options))
    table.handle(Started(start.entry))
    return start.entry


def end(table, entry):
    """Make a process exit on its own."""
    table.handle(Stopped(entry, Exited(0)))
    table.handle(Released(entry))


def test_descendants_share_the_budget_of_their_ancestor():
    table, budget = ProcessTable(), Budget(processes=4)
    root = spawn(table, budget=budget)
    child = spawn(table, root.pid)
    grandchild = spawn(table, child.pid)
    last = spawn(table, root.pid)
    for parent in (root, child, grandchild):
        with pytest.raises(LimitError, match=f"4 of 4 for process {root.pid} and its descendants") as refused:
            table.handle(Spawn(parent.pid))
        assert (refused.value.limit, refused.value.allowed) == ("total-processes", 4)
    spawn(table)  # processes outside the subtree are unaffected
    table.handle(Stopped(last, Exited(0)))
    with pytest.raises(LimitError):  # it is not released yet
        table.handle(Spawn(child.pid))
    table.handle(Released(last))
    spawn(table, grandchild.pid)


def test_nested_budget_is_bounded_by_the_outer_one():
    table, outer, inner = ProcessTable(), Budget(processes=3), Budget(processes=100)
    root = spawn(table, budget=outer)
    child = spawn(table, root.pid, budget=inner)
    spawn(table, child.pid)
    with pytest.raises(LimitError, match=f"process {root.pid} and"):
        table.handle(Spawn(child.pid))
    assert (outer.live, inner.live) == (3, 2)


def test_spawn_is_refused_if_the_budget_of_the_new_process_allows_zero_processes():
    table = ProcessTable()
    with pytest.raises(LimitError, match="0 of 0 for the new process and its descendants"):
        table.handle(Spawn(budget=Budget(processes=0)))
    assert len(table) == 0


def test_spawn_counts_against_the_budget_of_the_caller_whichever_parent_it_specifies():
    """A spawn counts once against the caller's budget, whichever parent it names."""
    table, budget, others = ProcessTable(), Budget(processes=3), Budget(processes=9)
    asker, other = spawn(table, budget=budget), spawn(table, budget=others)
    spawn(table, 1, by=asker)
    far = spawn(table, other.pid, by=asker)
    assert far.budgets == (others, budget)
    for ppid in (1, other.pid, far.pid):
        with pytest.raises(LimitError):
            table.handle(Spawn(ppid, by=asker))
    assert (budget.live, others.live) == (3, 2)


def test_ended_process_releases_its_budget():
    table, budget = ProcessTable(), Budget()
    root = spawn(table, budget=budget)
    assert budget.root is root
    end(table, root)
    assert (root.budgets, budget.root, budget.live) == ((), None, 0)


def test_memory_is_charged_to_all_budgets_or_none():
    outer, inner = Budget(memory=100), Budget(memory=1000)
    budgets = (outer, inner)
    assert charge_memory(budgets, 60) is None
    assert charge_memory(budgets, 41) == Limit("total-memory", 101, 100)
    assert (outer.held, inner.held) == (60, 60)
    outer.memory = 10
    assert charge_memory(budgets, -20) is None, "giving back is always possible"
    assert (outer.held, inner.held) == (40, 40)


def test_charging_cpu_time_beyond_a_budget_reports_the_full_amount_used():
    outer, inner = Budget(cpu=2.0), Budget()
    assert charge_cpu((outer, inner), 2_000_000_000) is None
    assert charge_cpu((outer, inner), 500_000_000) == Limit("total-cpu", 2.5, 2.0)
    assert outer.is_cpu_exceeded
    assert not inner.is_cpu_exceeded


@pytest.mark.seeds(range(100), quick=20)
def test_budget_counts_match_the_process_tree(seed):
    """The counts are compared with a scan of all processes."""
    rng, table = random.Random(seed), ProcessTable()
    living, budgets = [], {}
    for _ in range(120):
        if living and rng.random() < 0.4:
            leaves = [entry for entry in living if not entry.children]
            entry = rng.choice(leaves)
            living.remove(entry)
            end(table, entry)
        else:
            budget = Budget(processes=rng.randrange(1, 9)) if rng.random() < 0.3 else None
            parent = rng.choice([table.init, *living])
            if any(around.live == around.processes for around in parent.budgets):
                with pytest.raises(LimitError, match="and its descendants"):
                    spawn(table, parent.pid, budget=budget)
                continue
            entry = spawn(table, parent.pid, budget=budget)
            living.append(entry)
            if budget is not None:
                budgets[entry.pid] = entry, budget
        for root, budget in budgets.values():
            assert budget.live == sum(entry.is_in_subtree_of(root) for entry in living) <= budget.processes
