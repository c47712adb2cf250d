"""The limits of groups, and pauses, on a simulated cluster with node failures, lost leases and full disks."""

import asyncio
import random
from collections import Counter, defaultdict
from functools import partial
from types import SimpleNamespace

import pytest
import virtual_time
from simulated_store import SimulatedStore
from test_work_simulation import _until_done

from wetware.kv.internal_records import InternalRecords
from wetware.kv.server import StoreService
from wetware.process.reasons import Exited
from wetware.sandbox.result import Result
from wetware.work import jobs as jobs_module
from wetware.work import pausable_queue
from wetware.work.access import NodeAccess
from wetware.work.core import groups
from wetware.work.core.records import AttemptHistory, Job, QueueConfig
from wetware.work.core.timetable import Timetable
from wetware.work.jobs import Jobs
from wetware.work.node import claimer, job_runner, task_runner, timer_runners
from wetware.work.node.claimer import Claimer
from wetware.work.node.job_runner import JobRunner
from wetware.work.node.timer_runners import ScheduleRunner

pytestmark = [pytest.mark.slow, pytest.mark.search]

NODES = 3
JOBS = 30
INTERVAL_SECONDS = 0.7
CLAIM_LATENCY_SECONDS = 0.2
"""An upper bound on the time between a node's choice and the start time that it records."""


class CheckedStore(SimulatedStore):
    """Checks the invariants after each transaction, without using the scheduler's code."""

    def __init__(self, chance, concurrency, interval):
        super().__init__(chance, trouble=0.02)
        self.concurrency, self.interval = concurrency, interval
        self.violations, self.jobs, self.results = [], {}, Counter()
        self.queue_paused = self.schedule_paused = False
        self.claims_in_pause = set()
        self._starts, self._revision = defaultdict(float), 0

    def _notify_watchers(self):
        super()._notify_watchers()
        events, self._revision = self.keyspace.events("", self._revision)
        changes = {key.partition("/q/")[2]: value for key, value, _ in events}
        for path, value in changes.items():
            kind, _, key = path.partition("/")
            if kind == "program":
                self.queue_paused = QueueConfig.read(value).paused
                if not self.queue_paused:
                    self.claims_in_pause.clear()
            elif kind == "every" and value:
                self.schedule_paused = Timetable.read(value).paused
            elif kind == "done":
                self.results[key] += 1
            elif kind == "job" and value is None:
                del self.jobs[key]
            elif kind == "job":
                if key.startswith("beat") and key not in self.jobs and self.schedule_paused:
                    self.violations.append(f"a paused schedule added {key}")
                job = self.jobs[key] = Job.read(value)
                if job.holder:
                    self._check_claim(job, AttemptHistory.read(changes[f"runs/{key}"]).attempts[-1][2])

    def _check_claim(self, job, started):
        running = sum(each.group == job.group and each.holder in self.leases for each in self.jobs.values())
        if self.concurrency and running > self.concurrency:
            self.violations.append(f"{running} jobs of {job.group} run at a time")
        gap, self._starts[job.group] = started - self._starts[job.group], started
        if self.interval and gap < self.interval - groups.RATE_LIMIT_BURST_SECONDS - CLAIM_LATENCY_SECONDS:
            self.violations.append(f"two jobs of {job.group} started within {gap} s")
        if self.queue_paused and job.item:
            self.claims_in_pause.add(job.item)


async def history(seed, monkeypatch):
    chance, loop = random.Random(seed), asyncio.get_running_loop()
    concurrency, interval = [(2, None), (None, INTERVAL_SECONDS), (1, INTERVAL_SECONDS)][seed % 3]
    store = CheckedStore(chance, concurrency, interval)
    service = StoreService(lambda: store)

    async def run(_node, _use, _options, item, *_):
        if item in store.claims_in_pause:
            store.violations.append(f"{item} started in a paused queue")
        await asyncio.sleep(chance.expovariate(2))
        return Result(stdout_bytes=b"", stderr_bytes=b"", reason=Exited(int(chance.random() < 0.1)))

    monkeypatch.setattr(job_runner, "_run", run)
    monkeypatch.setattr(groups, "SHARD_COUNT", 2)  # so that groups share records
    for module in (job_runner, task_runner, timer_runners, claimer, jobs_module, pausable_queue):
        monkeypatch.setattr(module, "time", SimpleNamespace(time=lambda: 1e9 + loop.time()))

    def node(number):
        kinds = [partial(JobRunner, session=lambda _account: None, room=3), ScheduleRunner]
        working = Claimer(InternalRecords(service), f"node {number}", kinds)
        working._random = chance
        return asyncio.create_task(working.run())

    async def disturb():
        while True:
            await asyncio.sleep(chance.expovariate(0.7))
            which, store.full = chance.randrange(NODES), chance.random() < 0.1
            if chance.random() < 0.5 and store.leases:
                await store.revoke_leases([chance.choice(sorted(store.leases))])
            else:
                nodes[which].cancel()
                await asyncio.wait([nodes[which]])
                nodes[which] = node(which)

    async def toggle(schedule):
        for change in (jobs.pause, jobs.resume) * 10:
            await asyncio.sleep(chance.expovariate(2))
            await _until_done(change, schedule=schedule)

    service.home = "ada/1"
    jobs = Jobs(NodeAccess(service, None), "q")
    limits = {"group_concurrency": concurrency, "group_rate": interval and 1 / interval}
    await _until_done(jobs.use, "item", max_attempts=50, concurrency=5 if seed % 4 == 2 else None, **limits)
    await _until_done(jobs.schedule, "beat", every=1, group="b")
    keys = {str(number): chance.choice("aaabcd") for number in range(JOBS)}
    await _until_done(jobs.add, list(keys), group=keys)
    nodes = [node(number) for number in range(NODES)]
    trouble = asyncio.create_task(disturb())
    try:
        async with asyncio.timeout(600):
            await asyncio.gather(toggle(None), toggle("beat"))
            await _until_done(jobs.unschedule, "beat")
            trouble.cancel()  # a restart would hide a job that a scheduler has forgotten
            store.full = False
            while store.jobs:  # noqa: ASYNC110
                await asyncio.sleep(1)
    finally:
        for task in (trouble, *nodes):
            task.cancel()
        await asyncio.wait([trouble, *nodes])
    assert store.violations == []
    assert store.results.keys() >= keys.keys()
    assert set(store.results.values()) == {1}


@pytest.mark.seeds(range(300), quick=3)
def test_limits_and_pauses_hold_and_every_job_finishes(seed, monkeypatch, caplog):
    virtual_time.run(history(seed, monkeypatch))
    assert [record.message for record in caplog.records if record.levelname == "ERROR"] == []
