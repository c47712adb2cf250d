"""wetware works on a loop that starts tasks eagerly."""

import asyncio

import pytest
from guests_fixtures import PYTHON_GUESTS

from wetware import Node
from wetware.testing import LocalCluster

pytestmark = PYTHON_GUESTS


def start_tasks_eagerly():
    asyncio.get_running_loop().set_task_factory(asyncio.eager_task_factory)


async def double(number):
    return 2 * number


async def call_through_task(number):
    return await asyncio.create_task(double(number))


async def test_tasks_of_the_application_stay_eager_and_keep_their_class():
    class OwnTask(asyncio.Task):
        pass

    loop = asyncio.get_running_loop()
    loop.set_task_factory(asyncio.create_eager_task_factory(OwnTask))
    async with Node():
        factory = loop.get_task_factory()
        task = asyncio.create_task(double(2))
        assert (type(task), task.result()) == (OwnTask, 4)
    async with Node():
        assert loop.get_task_factory() is factory


@pytest.mark.slow
@pytest.mark.parametrize(
    ("isolation", "is_set_first"), [("shared", True), ("process", True), ("shared", False)]
)
async def test_runs_host_calls_and_saved_sessions_work(isolation, is_set_first):
    given = {"capabilities": {"double": call_through_task}, "isolation": isolation}
    if is_set_first:
        start_tasks_eagerly()
    async with Node() as node:
        if not is_set_first:
            start_tasks_eagerly()
        assert (await node.run("await double(1)", **given)).value == 2
        async with node.interpreter(**given) as python:
            await python.run("x = await double(2)")
            saved = await python.save()
        async with node.interpreter(start=saved, **given) as python:
            assert (await python.run("await double(x)")).value == 8


@pytest.mark.slow
async def test_client_of_a_cluster_uses_the_store_and_jobs(tmp_path):
    start_tasks_eagerly()
    async with LocalCluster(tmp_path, ["anna"]) as cluster:
        await cluster.client.store.put("key", b"value")
        assert (await cluster.client.store.get("key")).value == b"value"
        jobs = await cluster.client.jobs("doubles")
        await jobs.use("2 * item")
        await jobs.add({"a": 4})
        assert [done.value async for done in jobs.results()] == [8]
