"""The storage quota for an account's work."""

import asyncio
import random
from dataclasses import replace

import pytest
from guests_fixtures import PYTHON_GUESTS
from test_job_rules import record_calls, simulate, simulated

import wetware
from wetware.cluster.core.policy import Policy
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.errors import LimitError
from wetware.work.core.records import QueueConfig, RecordKey
from wetware.work.core.timetable import Timetable
from wetware.work.node.claimer import Claimer
from wetware.work.node.quota import WorkQuota
from wetware.work.node.timer_runners import ScheduleRunner

JOB_A, JOB_B, DONE_A = (f"work/ada/q/{key}" for key in ("job/a", "job/b", "done/a"))


async def followed_quota(world, limit):
    """Return the quota of a node that follows the store, but runs nothing."""
    quota = WorkQuota(world.records, {"ada": limit}.get)
    world.tasks.append(asyncio.create_task(Claimer(world.records, "node", [], quota).run()))
    await asyncio.sleep(1)
    return quota


async def store(world, key, value):
    await (world.records.delete(key) if value is None else world.records.put(key, value))
    await asyncio.sleep(1)


@simulated
async def test_write_over_the_quota_is_rejected_unless_it_frees_space(world):
    quota = await followed_quota(world, 100)
    await store(world, JOB_A, b"x" * 60)
    with pytest.raises(LimitError, match="quota of 100 bytes: it would use 152"):
        await quota.admit("ada", {JOB_B: b"x" * 60})
    await quota.admit("ada", {JOB_B: b"x" * 60}, [JOB_A])
    await quota.admit("bob", {"work/bob/q/job/a": b"x" * 600})
    await store(world, JOB_A, b"x" * 200)
    await quota.admit("ada", {JOB_A: b"x" * 150})  # over the quota, but smaller than before
    await store(world, JOB_A, None)
    await quota.admit("ada", {JOB_B: b"x" * 84})


@simulated
async def test_account_is_over_quota_only_when_its_results_exceed_the_limit(world):
    quota = await followed_quota(world, 100)
    await store(world, JOB_A, b"x" * 200)
    assert await quota.exceeded_results_limit("ada") is None
    await store(world, DONE_A, b"x" * 200)
    assert str(await quota.exceeded_results_limit("ada")).startswith("reached its results limit of 100 B")
    await store(world, DONE_A, None)
    assert await quota.exceeded_results_limit("ada") is None


@pytest.mark.parametrize(
    ("before", "after", "record"),
    [("use", "program", QueueConfig("1")), ("every/a", "every/a", Timetable(every=5.0))],
)
def test_account_over_its_quota_can_pause_but_store_nothing_more(before, after, record):
    before, after = f"work/ada/q/{before}", f"work/ada/q/{after}"

    async def scenario(world):
        quota, paused = await followed_quota(world, 1), replace(record, paused=True).content()
        await store(world, before, record.content())
        await quota.admit("ada", {after: paused}, {before} - {after})
        with pytest.raises(LimitError):
            await quota.admit("ada", {after: paused + b',"paused":true'}, {before} - {after})

    simulate(scenario)


@simulated
async def test_records_from_before_the_start_count_until_they_are_removed(world):
    await store(world, DONE_A, b"x" * 900)
    quota, measurements = await followed_quota(world, 1000), record_calls(world, "measure")
    for _ in range(5):
        await quota.admit("ada", {JOB_B: b"x"})
    assert len(measurements) == 1
    refusals = [quota.admit("ada", {JOB_B: b"x" * 100}) for _ in range(20)]
    assert {*map(type, await asyncio.gather(*refusals, return_exceptions=True))} == {LimitError}
    assert len(measurements) <= 3
    await store(world, DONE_A, None)
    await quota.admit("ada", {JOB_B: b"x" * 900})


@simulated
async def test_journal_entries_count_before_they_are_stored(world):
    quota = await followed_quota(world, 1000)
    first, second = (RecordKey("work/ada/functions/", "reply/", name) for name in "ab")
    await quota.reserve_for_journal(first, b"x" * 400)
    with pytest.raises(LimitError, match="three quarters"):
        await quota.reserve_for_journal(second, b"x" * 400)
    left = quota.space_for_journals("ada")
    await store(world, str(first), b"x" * 400)
    assert quota.space_for_journals("ada") == left < 350
    await store(world, str(first), None)
    assert quota.space_for_journals("ada") == 750


@pytest.mark.parametrize("seed", range(3))
def test_quota_is_exact_after_changes_that_overlap_its_measurements(monkeypatch, seed):
    monkeypatch.setattr("wetware.work.node.quota.MAX_KNOWN_SIZES", 3)

    async def change(world, chance):
        for _ in range(100):
            key, size = f"work/ada/q/done/{chance.randrange(8)}", chance.randrange(-100, 300)
            await (world.records.put(key, bytes(size)) if size > 0 else world.records.delete(key))

    async def scenario(world):
        quota, chance = await followed_quota(world, 3000), random.Random(seed)
        changing = asyncio.create_task(change(world, chance))
        while not changing.done():
            with pytest.raises(LimitError):
                await quota.admit("ada", {JOB_A: bytes(3000)})
        await asyncio.sleep(1)
        free = 3000 - len(JOB_A) - (await world.records.measure("work/ada/"))[1]
        with pytest.raises(LimitError):
            await quota.admit("ada", {JOB_A: bytes(free + 1)})
        await quota.admit("ada", {JOB_A: bytes(free)})

    simulate(scenario)


def change_during_measurement(world, changes):
    measure = world.store.measure

    async def measuring(prefix):
        found = await measure(prefix)
        while changes:
            await store(world, *changes.pop(0))
        return found

    world.store.measure = measuring


@pytest.mark.parametrize("key", [JOB_B, DONE_A])
def test_writes_during_a_measurement_do_not_make_jobs_count_as_results(key):
    async def scenario(world):
        await store(world, JOB_A, bytes(950))
        quota = await followed_quota(world, 1000)
        change_during_measurement(world, [(key, bytes(100))])
        assert await quota.exceeded_results_limit("ada") is None

    simulate(scenario)


@simulated
async def test_only_the_latest_size_of_a_record_counts_during_a_measurement(world):
    quota = await followed_quota(world, 1000)
    change_during_measurement(world, [(JOB_A, bytes(400))] * 3 + [(DONE_A, bytes(400)), (DONE_A, None)])
    await quota.admit("ada", {JOB_B: bytes(500)})
    with pytest.raises(LimitError):
        await quota.admit("ada", {JOB_B: bytes(600)})


@simulated
async def test_schedules_of_a_full_account_share_a_measurement(world):
    for number in range(20):
        await world.records.put(f"work/ada/q/every/{number}", Timetable(every=600.0, due=1e9).content())
    measurements, quota = record_calls(world, "measure"), WorkQuota(world.records, {"ada": 100}.get)
    world.tasks.append(asyncio.create_task(Claimer(world.records, "node", [ScheduleRunner], quota).run()))
    await asyncio.sleep(30)
    stored = [Timetable.read(item.value).due async for item in world.records.items("work/ada/")]
    assert (stored, len(measurements)) == ([1e9 + 600] * 20, 1)


class TestOnANode:
    pytestmark = PYTHON_GUESTS

    @pytest.mark.slow
    async def test_policy_quota_rejects_jobs_until_results_are_removed(self, tmp_path):
        policy = Policy.parse('[login]\npolicy = "allow"\ngrant = "all"\nlimits = { jobs = "8KiB" }')
        where = {"ns": "quota", "runtime": RuntimeDirectory(tmp_path / "run")}
        async with (
            asyncio.timeout(120),
            wetware.Node(data=tmp_path / "data") as node,
            wetware.Cluster(node, policy=policy, **where),
            wetware.connect(**where) as client,
        ):
            jobs = await client.jobs("q")
            with pytest.raises(LimitError, match="the limit 'jobs'"):
                await jobs.add({"large": "x" * 9000})
            await jobs.add(["a", "b"])
            await jobs.use("item * 9000", concurrency=1)
            first, second = [done async for done in jobs.results()]
            assert (first.ok, second.reason.which) == (True, "results")
            await jobs.remove(first.key)
            assert await jobs.retry() == 1
            assert [done.ok async for done in jobs.results(second.version)] == [True]
