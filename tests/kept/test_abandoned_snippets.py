"""Requests that meet the end of a kept sandbox's interpreter."""

import asyncio

import pytest
from guests_fixtures import PYTHON_GUESTS
from kept_cluster import kept_cluster, new_sandbox, sandboxes_of

from wetware.errors import BrokenError

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]
# The interruption can arrive before the first `sum`.
STUCK = "try: open('b', 'w').close(); sum(range(10**12))\nfinally: sum(range(10**12))"


@pytest.mark.usefixtures("real_timers")
@pytest.mark.parametrize("isolation", ["process", "shared"])
async def test_snippet_after_a_clients_timeout_runs_in_the_next_interpreter(tmp_path, isolation):
    async with kept_cluster(tmp_path) as cluster:
        cluster.templates[""] = {"isolation": isolation}
        box = await new_sandbox(await sandboxes_of(cluster), "open('a', 'w').write('1')")
        await box.save()
        (awake,) = cluster.kept[0].keeper().awake.values()
        running = asyncio.create_task(box.run(STUCK))
        while await awake.owner.changed_files() is None:  # noqa: ASYNC110 - there is no event for it
            await asyncio.sleep(0.01)
        running.cancel()
        await asyncio.wait([running])
        await box.info()  # the node has now seen the cancellation
        assert (await box.run("open('a').read()")).value == "1"
        assert "its interpreter was killed" in box.notice


async def test_file_request_whose_interpreter_ends_is_told_to_retry(tmp_path, monkeypatch):
    async with kept_cluster(tmp_path) as cluster:
        box = await new_sandbox(await sandboxes_of(cluster), "open('a', 'w').write('1')")
        (awake,) = cluster.kept[0].keeper().awake.values()

        async def end_process(_known):
            awake.place.process.kill()
            await awake.place.process.monitor()

        monkeypatch.setattr(awake, "report_loss", end_process)
        with pytest.raises(BrokenError, match="send it again"):
            await box.files.read("a")
        assert (await box.run("open('a').read()")).value == "1"
