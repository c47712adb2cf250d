"""Concurrency and rate limits for each group of jobs, on a simulated store."""

import asyncio
import math
from collections import Counter

import pytest
from test_job_rules import simulate, simulated, states

from wetware.errors import LocalError
from wetware.work.core import groups
from wetware.work.core.groups import GROUP_CLAIM_PREFIX, GroupClaim, JobGroups, group_id
from wetware.work.core.records import JOB_PREFIX, Job, QueueConfig, RecordKey
from wetware.work.core.schedule import QueueLimits, TaskScheduler
from wetware.work.guest_objects import QueueObject

QUEUE = "work/ada/q/"


async def add(jobs, keys, seconds=1, **options):
    """Add jobs whose groups are the first letters of their keys."""
    keys = keys.split()
    await jobs.add(dict.fromkeys(keys, seconds), group={key: key[0] for key in keys}, **options)


async def keys_in(state, jobs):
    return " ".join(key for key, found in (await states(jobs)).items() if found == state)


@simulated
async def test_busy_group_holds_up_neither_other_groups_nor_jobs_without_one(world):
    jobs = world.queue()
    await jobs.use("item", group_concurrency=1)
    await add(jobs, "a1 a2 a3 a4 b1 b2", 100)
    await jobs.add({"x": 100, "y": 100})
    for _ in range(4):
        world.node()
    await asyncio.sleep(5)
    assert await keys_in("running", jobs) == "a1 b1 x y"
    await jobs.use("item", group_concurrency=2)
    await asyncio.sleep(5)
    assert await keys_in("running", jobs) == "a1 a2 b1 b2 x y"


@simulated
async def test_groups_take_turns_within_a_priority(world):
    jobs = world.queue()
    await jobs.use("item", concurrency=1)
    await add(jobs, "a1 a2 a3 b1 b2 c1")
    await add(jobs, "d1 d2", priority=1)
    world.node()
    assert " ".join([done.key async for done in jobs.results()]) == "d1 d2 a1 b1 c1 a2 b2 a3"


@simulated
async def test_rate_outlives_the_jobs_and_the_node_and_can_be_raised(world):
    jobs = world.queue()
    await jobs.use("item", group_rate="1/h")
    await add(jobs, "a1")
    world.node()
    await asyncio.sleep(5)
    world.tasks[0].cancel()
    world.node()
    await add(jobs, "a2 b1")
    await asyncio.sleep(20)
    assert await keys_in("waiting", jobs) == "a2"
    await jobs.use("item", group_rate=1)
    await asyncio.sleep(5)
    assert await keys_in("done", jobs) == "a1 a2 b1"


@simulated
async def test_group_survives_failure_cancellation_and_retry(world):
    jobs = world.queue()
    await jobs.use("item", max_attempts=2)
    await add(jobs, "a1", -1)
    await QueueObject(jobs).add({"b1": 1}, group="b")
    await jobs.cancel("b1")
    await jobs.schedule("c", 1, every=8, group="c")
    world.node()
    await asyncio.sleep(12)
    assert await jobs.retry() == 1
    assert (await jobs.state("b1")).state == "failed", "a cancelled job needs its key"
    assert await jobs.retry("b1") == 1
    assert {each.key[0]: each.group async for each in jobs.states()} == {"a": "a", "b": "b", "c": "c"}


@pytest.mark.parametrize("limit", ["concurrency", "group_concurrency"])
def test_cleared_queue_leaves_nothing_and_can_be_used_again(limit):
    async def scenario(world):
        jobs = world.queue()
        world.node()
        for _ in range(2):
            await jobs.use("item", **{limit: 1})
            await add(jobs, "a1")
            await asyncio.sleep(5)
            assert await states(jobs) == {"a1": "done"}
            await jobs.clear()
            assert await jobs._list_records("") == []

    simulate(scenario)


@simulated
async def test_invalid_groups_and_limits_are_refused(world):
    jobs = world.queue()
    for group in ("", 7, "x" * 257, "\ud800", {"other": "a"}, {"k": None}):
        with pytest.raises(LocalError, match="group"):
            await jobs.add(["k"], group=group)
    for limit in ("group_concurrency", "group_rate"):
        with pytest.raises(LocalError, match="invalid"):
            await jobs.use("item", **{limit: 0})
    assert await jobs._list_records("") == []


@pytest.mark.parametrize(
    "number", [math.nan, math.inf, -1.0, 5e-324, 10**400], ids=lambda each: str(each)[:6]
)
def test_forged_records_stop_no_jobs(number, monkeypatch):
    async def scenario(world):
        jobs = world.queue()
        world.node()
        times = dict.fromkeys(map(group_id, "abc"), number)
        for key, rate, shard in (("a", 1, GroupClaim(times).content()), ("b", number, b"junk")):
            await world.records.put(f"{QUEUE}{GROUP_CLAIM_PREFIX}0", shard)
            await world.records.put(f"{QUEUE}program", QueueConfig("item", group_rate=rate).content())
            await add(jobs, key)
            await asyncio.sleep(5)
        assert await keys_in("done", jobs) == "a b"

    monkeypatch.setattr(groups, "SHARD_COUNT", 1)
    simulate(scenario)


def test_full_shard_delays_further_groups_and_forgets_no_rate(monkeypatch):
    async def scenario(world):
        jobs = world.queue()
        await jobs.use("item", group_rate="1/20s")
        await add(jobs, "a1 a2 b1 c1 d1")
        world.node()
        await asyncio.sleep(15)
        assert await keys_in("done", jobs) == "a1 b1 c1"
        assert len([done async for done in jobs.results()]) == 5

    monkeypatch.setattr(groups, "SHARD_COUNT", 1)
    monkeypatch.setattr(groups, "MAX_RATES_PER_SHARD", 3)
    simulate(scenario)


def test_choice_does_not_examine_the_backlog_of_a_limited_group(monkeypatch):
    examined, admit = Counter(), JobGroups.admit
    monkeypatch.setattr(
        JobGroups, "admit", lambda self, name, now: examined.update([name]) or admit(self, name, now)
    )
    scheduler = TaskScheduler()
    scheduler.set_queue_limits(QUEUE, QueueLimits(group_rate=1.0))
    for number, group in enumerate("a" * 500 + "b"):
        scheduler.put(RecordKey(QUEUE, JOB_PREFIX, str(number)), Job(group=group), number + 1)
    assert [each.place.key for each in scheduler.choose_tasks(1.0, 9, lambda _: 0)] == ["0", "500"]
    assert examined.total() == 3
