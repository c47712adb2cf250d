"""A busy node's queue, clock and memory, with simulated processes in virtual time."""

import asyncio
import contextlib
import random

import pytest
from virtual_time import in_virtual_time

from wetware.base.stopwatch import Stopwatch
from wetware.errors import LimitError, NodeStoppingError
from wetware.host import memory_pressure, run_gate
from wetware.host.run_clock import RunClock
from wetware.host.run_gate import Kind, RunGate
from wetware.wasm.memory.node_memory import NodeMemory

MIB = 1 << 20


def now():
    return asyncio.get_running_loop().time()


class FakeProcess:
    """It is also its own fiber and entry. While it `wants_core`, it gets `share` of one."""

    has_started, is_held, reason, budgets = True, False, None, ()
    pid = size = counted = committed = reserved = 0

    def __init__(self, node=None, *, wants_core=True, share=1.0):
        self.executor, self.owner, self.entry, self.fiber = node, self, self, self
        self.wants_core, self.share, self.since = wants_core, share, now()

    def cpu_and_memory(self):
        return (now() - self.since) * self.share * self.wants_core, 0

    def private_memory_bytes(self):
        return self.size

    def grow(self, mebibytes):
        self.size += mebibytes * MIB
        return self.executor.memory.charge_memory_growth(self)

    def end(self, reason="ended"):
        if self.reason is None:
            self.reason = reason
            self.executor.memory.release(self.committed)

    async def monitor(self):
        pass


class FakeNode:
    """An executor with two cores and 1,000 MiB, and the keeper of its `idle` processes."""

    def __init__(self):
        self.memory, self.idle, self.started, self.tasks = NodeMemory(1000 * MIB), [], [], []
        self.gate = RunGate(self, 2)
        self.gate.memory.reclaimer = self

    def hold(self, process, *, held):
        process.is_held = held

    def apply(self, kill):
        kill.entry.end(kill.reason)

    def has_processes(self):
        return bool(self.idle)

    has_idle_processes = has_processes

    def reclaim(self):
        async def save():
            await asyncio.sleep(1)
            self.idle.pop(0).end("asleep")

        return asyncio.create_task(save()) if self.idle else None

    def add_idle(self, *sizes):
        for size in sizes:
            self.idle.append(FakeProcess(self))
            self.idle[-1].grow(size)

    def run(self, account="ada", seconds=1000, kind=Kind.RUN, max_wait=None, **how):
        async def run():
            async with self.gate.turn(account, kind, process, max_wait):
                self.started.append(account)
                await asyncio.sleep(seconds)
                process.end()

        process = FakeProcess(self, **how)
        self.tasks.append(asyncio.create_task(run()))
        return process


@pytest.fixture(autouse=True)
def fakes(monkeypatch):
    monkeypatch.setattr(memory_pressure, "Process", FakeProcess)
    monkeypatch.setattr(run_gate, "_SHORT_RUNS_PER_CORE", 3)
    monkeypatch.setattr(run_gate, "_MAX_START_INTERVAL_SECONDS", 1e12)


@in_virtual_time
async def test_computing_runs_fill_the_cores_and_the_others_wait():
    node = FakeNode()
    node.run(seconds=0.9)
    await asyncio.sleep(0.1)
    for _ in range(5):
        node.run(seconds=0.3)
    await asyncio.sleep(0.2)
    assert (len(node.started), node.gate.waiting) == (2, 4)
    await asyncio.gather(*node.tasks)


@in_virtual_time
async def test_sleeping_runs_take_no_core():
    node = FakeNode()
    for _ in range(60):
        node.run(wants_core=False)
    await asyncio.sleep(0.9)
    assert len(node.started) == 60


@in_virtual_time
async def test_long_runs_hold_up_neither_other_accounts_nor_sandboxes():
    node = FakeNode()
    for _ in range(100):
        node.run()
    await asyncio.sleep(20)
    assert 8 <= len(node.started) <= 12
    node.run("bob"), node.run(kind=Kind.STEP)
    await asyncio.sleep(0.001)
    assert node.started[-2:] == ["bob", "ada"]


@pytest.mark.guarantee("loading")
@in_virtual_time
async def test_accounts_take_turns():
    node = FakeNode()
    for account in ["ada"] * 50 + ["bob"] * 2:
        node.run(account, 0.2)
    await asyncio.gather(*node.tasks)
    assert node.started[6:10] == ["ada", "bob", "ada", "bob"]


@in_virtual_time
async def test_queue_refuses_after_its_timeout_and_at_a_stop():
    node = FakeNode()
    for max_wait in [None] * 7 + [0.1]:
        node.run(seconds=0.5, max_wait=max_wait)
    await asyncio.sleep(0.2)
    await node.gate.close(5)
    assert [type(each.exception()) for each in node.tasks[5:]] == [type(None), NodeStoppingError, LimitError]
    assert len(node.started) == 6


@pytest.mark.seeds(range(50), quick=3)
@in_virtual_time
async def test_cancellations_and_timeouts_leave_no_turn_behind(seed):
    node, chance = FakeNode(), random.Random(seed)
    for _ in range(200):
        kind, max_wait = chance.choice(list(Kind)), chance.choice([None, 0, 0.25])
        node.run(chance.choice("abc"), chance.choice([0, 0.25, 2]), kind, max_wait)
        if chance.random() < 0.3:
            chance.choice(node.tasks[-10:]).cancel()
        await asyncio.sleep(chance.choice([0, 0, 0.25]))
    ends = await asyncio.gather(*node.tasks, return_exceptions=True)
    assert set(map(type, ends)) <= {type(None), LimitError, asyncio.CancelledError}
    assert (node.gate._active, node.gate._queues) == (set(), {})


@pytest.mark.parametrize(
    ("sleep", "share", "limit", "elapsed"),
    [
        (0, 1, "deadline", 3),
        (9, 1, "deadline", 3),
        (0, 0.1, "deadline", 30),
        (2, 0.1, "deadline", 12),
        (0, 0.01, "node-cpu", 90),
    ],
)
@in_virtual_time
async def test_wait_for_a_core_does_not_count_up_to_a_cap(sleep, share, limit, elapsed):
    process, expired, began = FakeProcess(wants_core=False, share=share), asyncio.Future(), now()
    with contextlib.closing(RunClock(process, 3, expired.set_result)):
        await asyncio.wait([expired], timeout=sleep)
        process.wants_core, process.since = True, now()
        assert ((await expired).which, now() - began) == (limit, pytest.approx(elapsed, rel=0.03))


@pytest.mark.parametrize(("share", "elapsed"), [(0, 23), (0.5, 6), (1, 3)])
@in_virtual_time
async def test_only_cpu_time_counts_while_a_call_awaits_approval(monkeypatch, share, elapsed):
    approval, expired, began = Stopwatch(now), asyncio.Future(), now()
    monkeypatch.setattr("wetware.host.run_clock.deciding", lambda _: [approval])
    with contextlib.closing(RunClock(FakeProcess(wants_core=share > 0, share=share), 3, expired.set_result)):
        approval.start()
        await asyncio.wait([expired], timeout=20)
        approval.stop()
        assert ((await expired).which, now() - began) == ("deadline", pytest.approx(elapsed, rel=0.03))


@in_virtual_time
async def test_growth_waits_until_idle_processes_sleep_and_nothing_starts_meanwhile():
    node = FakeNode()
    node.add_idle(*[100] * 7)
    growing = node.run(kind=Kind.STEP)
    await asyncio.sleep(0.1)
    assert growing.grow(450) is None
    node.run("bob")
    await asyncio.sleep(1.5)
    assert (growing.is_held, node.started) == (True, ["ada"])
    await asyncio.sleep(10)
    assert (growing.is_held, growing.reason, node.started, len(node.idle)) == (False, None, ["ada", "bob"], 3)


@pytest.mark.parametrize("seconds", [5, 1000])
@in_virtual_time
async def test_growth_waits_for_other_runs_and_then_one_run_is_killed_before_a_sandbox(seconds):
    node = FakeNode()
    processes = node.run(seconds=seconds), node.run(), node.run(kind=Kind.STEP)
    await asyncio.sleep(0.1)
    processes[0].grow(500), processes[1].grow(500)
    assert [processes[1].grow(50), processes[2].grow(100)] == [None, None]
    await asyncio.sleep(20)
    assert ("its node ran out of memory" in str(processes[1].reason)) == (seconds == 1000)
    assert (processes[2].reason, processes[2].is_held) == (None, False)


@in_virtual_time
async def test_one_of_the_processes_that_wait_for_each_other_continues():
    node = FakeNode()
    first, second = node.run(seconds=5), node.run()
    await asyncio.sleep(0.1)
    first.grow(500), second.grow(500), first.grow(50), second.grow(50)
    await asyncio.sleep(1)
    assert (first.is_held, second.is_held) == (False, True)
    await asyncio.sleep(20)
    assert (first.reason, second.reason, second.is_held) == ("ended", None, False)


@in_virtual_time
async def test_nothing_is_killed_while_other_runs_keep_freeing_memory():
    node = FakeNode()
    others, growing = [node.run(seconds=seconds) for seconds in (6, 12, 18)], node.run()
    await asyncio.sleep(0.1)
    for each in others:
        each.grow(80)
    growing.grow(761)
    await asyncio.sleep(0.1)
    growing.grow(200)
    await asyncio.sleep(30)
    assert (growing.reason, growing.is_held) == (None, False)


@in_virtual_time
async def test_overdraft_is_bounded_and_needs_memory_that_may_become_free():
    node = FakeNode()
    FakeProcess(node).grow(900)
    assert FakeProcess(node).grow(200).which == "node-memory"
    node.add_idle(50)
    refused = [FakeProcess(node).grow(size) is not None for size in (1001, 200, 200, 5, 1)]
    assert refused == [True, False, False, True, False]


@in_virtual_time
async def test_start_waits_for_memory_only_while_some_may_become_free():
    async def start():
        node.memory.acquire(600 * MIB)

    node = FakeNode()
    node.add_idle(300, 300, 100)
    await node.gate.with_memory(start)
    with pytest.raises(LimitError, match="node's memory limit"):
        await asyncio.wait_for(node.gate.with_memory(start), 5)


@pytest.mark.parametrize(
    ("seconds", "pause", "wants_core", "expected"),
    [(9, 0, True, 10), (9, 0, False, 2), (0.1, 1.4, True, 10)],
    ids=["computing", "sleeping", "brief"],
)
@in_virtual_time
async def test_lull_begins_when_runs_neither_start_nor_compute(seconds, pause, wants_core, expected):
    async def run_until_nine():
        while now() < began + 8.9:
            async with gate.turn("ada", Kind.RUN, FakeProcess(wants_core=wants_core)):
                await asyncio.sleep(seconds)
            await asyncio.sleep(pause)

    gate, began = FakeNode().gate, now()
    runs = asyncio.create_task(run_until_nine())
    await asyncio.sleep(0)
    await gate.wait_for_lull(2)
    assert now() - began == pytest.approx(expected)
    await runs
