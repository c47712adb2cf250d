"""Requests that meet a snippet whose client has given up, and that cannot be interrupted."""

import asyncio

import pytest
from guests_fixtures import PYTHON_GUESTS
from kept_cluster import kept_cluster, new_sandbox, sandboxes_of

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]


@pytest.mark.parametrize("isolation", ["shared", "process"])
async def test_snippet_after_a_clients_timeout_runs_in_the_next_interpreter(tmp_path, isolation):
    async with kept_cluster(tmp_path) as cluster:
        cluster.templates[""] = {"isolation": isolation}
        box = await new_sandbox(await sandboxes_of(cluster), "open('a', 'w').write('1')")
        await box.save()
        (awake,) = cluster.kept[0].keeper().awake.values()
        running = asyncio.create_task(box.run("open('b', 'w').close(); sum(range(10**12))"))
        while await awake.python.snapshot_files() is None:  # noqa: ASYNC110 - there is no event for it
            await asyncio.sleep(0.01)
        running.cancel()
        await asyncio.wait([running])
        await box.info()  # the node has now seen the cancellation
        assert (await box.run("open('a').read()")).value == "1"
        assert "its interpreter was killed" in box.notice
