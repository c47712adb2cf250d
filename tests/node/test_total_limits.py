"""Limits on a whole process subtree: processes, memory and CPU time."""

import pytest
from node_guests import SLEEP_BODY, SLEEPING, SPIN, guest, settled
from waiting import until

from wetware.errors import LimitError
from wetware.node import Limits
from wetware.process.reasons import Killed, Limit

PAGE = 65536
GROWS = guest("(drop (memory.grow (i32.const 15)))" + SLEEP_BODY, "poll_oneoff")


async def test_total_processes_limit_covers_the_subtree(node):
    root = await node.spawn(SLEEPING, limits=Limits(total_processes=4, children=2))
    child = await node.spawn(SLEEPING, parent=root)
    await node.spawn(SLEEPING, parent=child)
    last = await node.spawn(SLEEPING, parent=child)
    for parent in (root, child, last):
        with pytest.raises(LimitError, match="4 of 4") as caught:
            await node.spawn(SLEEPING, parent=parent)
        assert caught.value.limit == "total-processes"
    last.kill()
    await last.wait()
    await node.spawn(SLEEPING, parent=child)
    root.kill()
    await until(lambda: not node.ps())


async def test_total_memory_is_checked_at_spawn(node):
    root = await node.spawn(SLEEPING, limits=Limits(total_memory=3 * PAGE))
    children = [await node.spawn(SLEEPING, parent=root) for _ in range(2)]
    with pytest.raises(LimitError, match="total_memory") as caught:
        await node.spawn(SLEEPING, parent=root)
    assert (caught.value.limit, caught.value.used, caught.value.allowed) == (
        *("total-memory", 4 * PAGE),
        3 * PAGE,
    )
    children[0].kill()
    await children[0].wait()
    await node.spawn(SLEEPING, parent=children[1])
    root.kill()
    await root.wait()


@pytest.mark.guarantee("resources")
async def test_growth_beyond_total_memory_ends_the_process(node):
    """The memory of an ended process becomes available to the other processes of the subtree."""
    root = await node.spawn(SLEEPING, limits=Limits(total_memory=33 * PAGE))
    fits = [await node.spawn(GROWS, parent=root) for _ in range(2)]
    await until(lambda: root.fiber.budgets[0].held == 33 * PAGE)
    fits[0].kill()
    await fits[0].wait()
    await node.spawn(SLEEPING, parent=root)
    late = await node.spawn(GROWS, parent=root)
    assert await late.monitor() == Limit("total-memory", 34 * PAGE, 33 * PAGE)
    assert (root.reason, fits[1].reason) == (None, None)
    root.kill()
    await until(lambda: not node.ps())
    assert node.info().memory == 0


async def spawn_idle(node, **options):
    """Spawn a process that is never charged CPU time again.

    Any process that is charged after the budget is spent ends at the limit, and workers are charged
    periodically. An idle parent in a worker could therefore exit first, and kill its busy child.
    """
    process = await node.spawn(SLEEPING, isolation="shared", **options)
    await settled(process, "waiting")
    return process


async def test_total_cpu_limit_ends_the_subtree(node):
    root = await spawn_idle(node, limits=Limits(total_cpu=0.05))
    idle = await spawn_idle(node, parent=root)
    busy = await node.spawn(SPIN, parent=root)
    for process in (busy, root):
        reason = await process.monitor()
        assert (reason.which, reason.allowed) == ("total-cpu", 0.05)
        assert reason.used > 0.05
    assert await idle.monitor() == Killed(by=root.pid)


async def test_cpu_time_of_ended_children_counts_toward_the_total_cpu_limit(node):
    root = await spawn_idle(node, limits=Limits(total_cpu=0.05))
    for _ in range(1000):
        if root.reason is not None or not root.entry.live:
            break
        child = await node.spawn(SPIN, parent=root, limits=Limits(cpu=0.01))
        assert (await child.monitor()).which in ("cpu", "total-cpu")
    assert (await root.monitor()).which == "total-cpu"


async def test_cpu_limit_for_a_process_tree_applies_even_if_the_root_has_no_children(node):
    process = await node.spawn(SPIN, limits=Limits(total_cpu=0.02, total_processes=1, total_memory=PAGE))
    assert (await process.monitor()).which == "total-cpu"


async def test_refused_spawn_consumes_no_budget(node):
    root = await node.spawn(SLEEPING, limits=Limits(total_memory=10 * PAGE, total_processes=1))
    with pytest.raises(LimitError):
        await node.spawn(SLEEPING, parent=root)
    (budget,) = root.fiber.budgets
    assert (budget.held, budget.live) == (PAGE, 1)
    root.kill()
    await root.wait()
    assert budget.held == 0
