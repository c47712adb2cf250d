"""Schedules on a simulated cluster with node failures, partitions, lost responses and clock skew."""

import asyncio
import contextlib
import contextvars
import datetime as dt
import random
from collections import Counter
from itertools import pairwise
from types import SimpleNamespace

import pytest
import virtual_time
from simulated_store import SimulatedStore

import wetware.capnp.rpc.vat  # noqa: F401 - it makes capabilities of servers
from wetware.kv.internal_records import InternalRecords
from wetware.kv.server import StoreService
from wetware.work import jobs as jobs_module
from wetware.work.access import NodeAccess
from wetware.work.core.records import JOB_PREFIX
from wetware.work.jobs import Jobs
from wetware.work.node import claimer, clock_watch, timer_runners
from wetware.work.node.claimer import Claimer
from wetware.work.node.timer_runners import ScheduleRunner

pytestmark = pytest.mark.search

NODES = 3
START = 1_800_000_000.0
PERIODS = {"every": 20, "cron": 60}
TROUBLE, PAUSE, CALM = 600, 300, 130
"""The seconds of the three phases: with faults, without any node, and without faults."""
ahead = contextvars.ContextVar("seconds that a node's clock is ahead", default=0.0)


async def history(seed, monkeypatch):
    """Return the run times for which each schedule added a job, in write order."""
    chance, loop = random.Random(seed), asyncio.get_running_loop()
    store = SimulatedStore(chance, trouble=0.05)
    ways = [store.node_view() for _ in range(NODES)]
    began = loop.time()
    clock = SimpleNamespace(time=lambda: START + loop.time() - began + ahead.get())
    for module in (timer_runners, claimer, jobs_module):
        monkeypatch.setattr(module, "time", clock)

    async def node(number):
        ahead.set(chance.uniform(-3, 3))
        working = Claimer(
            InternalRecords(StoreService(lambda: ways[number])), f"node {number}", [ScheduleRunner]
        )
        working._random = chance
        await working.run()

    async def stop(task):
        task.cancel()
        with contextlib.suppress(asyncio.CancelledError):
            await task

    calm = SimulatedStore(chance, trouble=0, keyspace=store.keyspace)
    service = StoreService(lambda: calm)
    service.home = "ada/1"
    jobs = Jobs(NodeAccess(service, None), "q")
    await jobs.schedule("every", every=PERIODS["every"])
    await jobs.schedule("cron", cron="* * * * *", zone="Europe/Berlin")
    nodes = [asyncio.create_task(node(number)) for number in range(NODES)]
    while loop.time() - began < TROUBLE:
        await asyncio.sleep(chance.expovariate(0.3))
        which = chance.randrange(NODES)
        if chance.random() < 0.5:  # one at a time, so that some node reaches the store
            for at, way in enumerate(ways):
                way.cut = at == which and not way.cut
        else:
            await stop(nodes[which])
            nodes[which] = asyncio.create_task(node(which))
    for task, way in zip(nodes, ways, strict=True):
        await stop(task)
        way.cut = False
    await asyncio.sleep(PAUSE)
    last = asyncio.create_task(node(0))
    await asyncio.sleep(CALM)
    await stop(last)
    added = [key.partition(f"/{JOB_PREFIX}")[2].split() for key in store.written if f"/{JOB_PREFIX}" in key]
    return {
        name: [dt.datetime.fromisoformat(at).timestamp() for each, at in added if each == name]
        for name in PERIODS
    }


@pytest.mark.slow
@pytest.mark.seeds(range(300), quick=1)
def test_each_scheduled_time_adds_one_job_despite_faults(seed, monkeypatch):
    for name, times in virtual_time.run(history(seed, monkeypatch)).items():
        period = PERIODS[name]
        gaps = Counter(later - earlier for earlier, later in pairwise(times))
        (without_nodes,) = gaps.keys() - {period}  # no duplicate, reordered or missing run times
        assert gaps[without_nodes] == 1
        assert abs(without_nodes - PAUSE) <= 2 * period
        assert times[0] <= START + period + 1
        assert times[-1] >= START + TROUBLE + PAUSE + CALM - 2 * period


def test_clock_jump_of_a_year_pauses_schedules(monkeypatch, caplog):
    """The schedule does not move to next year, and resumes when the clock is corrected."""

    async def times():
        loop, wrong = asyncio.get_running_loop(), [0.0]
        began = loop.time()
        clock = SimpleNamespace(time=lambda: START + loop.time() - began + wrong[0])
        for module in (timer_runners, claimer, jobs_module):
            monkeypatch.setattr(module, "time", clock)
        monkeypatch.setattr(clock_watch, "_boot_time", lambda: wrong[0])
        store = SimulatedStore(random.Random(0), trouble=0)
        service = StoreService(lambda: store)
        service.home = "ada/1"
        await Jobs(NodeAccess(service, None), "q").schedule("beat", every=20)
        caplog.clear()  # the warning that the queue has no program
        node = asyncio.create_task(Claimer(InternalRecords(service), "node", [ScheduleRunner]).run())
        for wrong[0] in (0.0, 365 * 86400.0, 0.0):
            await asyncio.sleep(45)
        node.cancel()
        await asyncio.wait([node])
        added = [key.split()[-1] for key in store.written if f"/{JOB_PREFIX}" in key]
        return [dt.datetime.fromisoformat(at).timestamp() - START for at in added]

    assert virtual_time.run(times()) == [20, 40, 80, 100, 120]
    assert "jumped ahead" in caplog.messages[0]
    assert "starts no work" in caplog.messages[0]
    assert "jumped back" in caplog.messages[1]
