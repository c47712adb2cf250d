"""Pausing and resuming queues and schedules, on a simulated store."""

import asyncio
from types import SimpleNamespace

import pytest
from test_job_rules import simulate, simulated, states

from wetware.errors import LocalError
from wetware.work import pausable_queue


@simulated
async def test_paused_queue_finishes_running_jobs_and_starts_no_others(world):
    jobs = world.queue()
    await jobs.use("item")
    await jobs.add({"first": 5})
    world.node()
    await asyncio.sleep(1)
    assert [await jobs.pause(), await jobs.pause()] == [True, False]
    await jobs.add({"second": 1})
    await jobs.use("item + 1")  # a deployment does not end the pause
    world.node()
    await asyncio.sleep(10)
    writes = len(world.store.written)
    await asyncio.sleep(10)
    assert len(world.store.written) == writes
    assert await states(jobs) == {"first": "done", "second": "waiting"}
    assert "paused" in str((await jobs.state("second")).waiting[0])
    assert [await jobs.resume(), await jobs.resume()] == [True, False]
    assert [(done.ok, done.begun) async for done in jobs.results()] == [(True, 1)] * 2


@simulated
async def test_concurrent_pause_and_deployment_both_take_effect(world):
    jobs = world.queue()
    await jobs.use("item")
    for number in range(5):
        await asyncio.gather(jobs.use(f"item + {number}"), jobs.pause())
        assert await jobs.resume()
        (record,) = await jobs._list_records("")
        assert f"item + {number}".encode() in record.value
        assert b"paused" not in record.value  # older nodes can read it again


def test_paused_schedule_skips_its_runs_and_stays_paused_when_replaced(monkeypatch):
    async def scenario(world):
        jobs, loop = world.queue(), asyncio.get_running_loop()
        monkeypatch.setattr(pausable_queue, "time", SimpleNamespace(time=lambda: 1e9 + loop.time()))
        world.node()
        await jobs.schedule("beat", every=5)
        assert [await jobs.pause(schedule="beat"), await jobs.pause(schedule="beat")] == [True, False]
        await jobs.schedule("beat", every=10)
        await asyncio.sleep(32)
        assert await jobs.resume(schedule="beat")
        await asyncio.sleep(5)
        assert await states(jobs) == {}
        await asyncio.sleep(5)
        assert len(await states(jobs)) == 1

    simulate(scenario)


@simulated
async def test_pausing_something_that_does_not_exist_is_an_error(world):
    with pytest.raises(LocalError, match="not a job queue with a program"):
        await world.queue().pause()
    with pytest.raises(LocalError, match="no schedule 'beat'"):
        await world.queue().resume(schedule="beat")
