"""Jobs on a simulated cluster with node failures, lost leases, lost responses and full disks."""

import asyncio
import contextlib
import random
from collections import Counter
from functools import partial
from types import SimpleNamespace

import pytest
import virtual_time
from simulated_store import SimulatedStore

import wetware.capnp.rpc.vat  # noqa: F401 - it makes capabilities of servers
from wetware.errors import BrokenError, LimitError
from wetware.kv.internal_records import InternalRecords
from wetware.kv.server import StoreService
from wetware.process.reasons import Exited
from wetware.sandbox.result import Result
from wetware.work.access import NodeAccess
from wetware.work.core.records import DONE_PREFIX
from wetware.work.jobs import Jobs
from wetware.work.node import claimer, job_runner
from wetware.work.node.claimer import Claimer
from wetware.work.node.job_runner import JobRunner

pytestmark = [pytest.mark.slow, pytest.mark.search]

NODES = 4
JOBS = 60
TRIES = 50


async def history(seed, monkeypatch):
    chance, loop = random.Random(seed), asyncio.get_running_loop()
    engine = SimulatedStore(chance, trouble=0.02)
    service = StoreService(lambda: engine)
    runs = Counter()

    async def do(_node, _use, _options, item, *_):
        runs[item] += 1
        await asyncio.sleep(chance.expovariate(3))
        if chance.random() < 0.1:
            raise LimitError("no room", limit="processes")
        reason = Exited(int(chance.random() < 0.1))
        return Result(stdout_bytes=b"", stderr_bytes=b"", reason=reason, value=item)

    async def rehearse(_node, _use, _options):
        if chance.random() < 0.5:
            raise LimitError("no room", limit="processes")

    monkeypatch.setattr(job_runner, "_run", do)
    monkeypatch.setattr(job_runner, "_run_empty_program", rehearse)
    for module in (job_runner, claimer):
        monkeypatch.setattr(module, "time", SimpleNamespace(time=lambda: 1e9 + loop.time()))

    def node(number):
        kinds = [partial(JobRunner, session=lambda _account: None, room=4)]
        claimer = Claimer(InternalRecords(service), f"node {number}", kinds)
        claimer._random = chance
        return asyncio.create_task(claimer.run())

    nodes = [node(number) for number in range(NODES)]

    async def disturb():
        while True:
            await asyncio.sleep(chance.expovariate(1))
            which = chance.randrange(NODES)
            engine.full = chance.random() < 0.2
            if chance.random() < 0.5 and engine.leases:  # presumed dead while it is alive
                await engine.revoke_leases([chance.choice(sorted(engine.leases))])
            else:
                nodes[which].cancel()
                with contextlib.suppress(asyncio.CancelledError):
                    await nodes[which]
                nodes[which] = node(which)

    trouble = asyncio.create_task(disturb())
    service.home = "ada/1"
    jobs = Jobs(NodeAccess(service, None), "sums")
    await _until_done(jobs.use, "item", max_attempts=TRIES)
    keys = [str(number) for number in range(JOBS)]
    for first in range(0, JOBS, 7):
        await _until_done(jobs.add, keys[first : first + 7])
    found, last = {}, 0
    async with asyncio.timeout(3600):
        while len(found) < JOBS:
            with contextlib.suppress(BrokenError):
                async for done in jobs.results(last):
                    assert done.key not in found, "a result was delivered twice"
                    found[done.key], last = done, done.version
    trouble.cancel()
    for task in nodes:
        task.cancel()
    await asyncio.wait([trouble, *nodes])
    assert found.keys() == set(keys)
    assert {done.value for done in found.values() if done.ok} <= set(keys)
    written = Counter(key for key in engine.written if f"/{DONE_PREFIX}" in key)
    assert set(written.values()) == {1}, "a result was overwritten"
    return runs, found


async def _until_done(function, *arguments, **named):
    while True:
        try:
            return await function(*arguments, **named)
        except BrokenError, LimitError:
            await asyncio.sleep(0.1)


@pytest.mark.seeds(range(4), quick=2)
def test_no_job_is_lost_and_each_has_one_result(seed, monkeypatch):
    runs, found = virtual_time.run(history(seed, monkeypatch))
    assert sum(runs.values()) > JOBS  # some jobs were retried
    assert all(done.begun <= TRIES for done in found.values())


@pytest.mark.seeds(range(100, 400))
def test_no_job_is_lost_in_300_simulations(seed, monkeypatch):
    virtual_time.run(history(seed, monkeypatch))
