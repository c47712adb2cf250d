"""A node of format 5 joins a cluster whose queues already use groups and pauses."""

import asyncio

import pytest
from versions import LOOPBACK, ROOT, NodeProcess, checkout_or_skip, client_of, environment, ww

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]


async def test_old_node_leaves_groups_and_pauses_alone_and_runs_a_resumed_queue(tmp_path):
    old_env, new_env = environment(checkout_or_skip(5), tmp_path), environment(ROOT, tmp_path)
    program = tmp_path / "empty.wat"
    program.write_text('(module (memory (export "memory") 1) (func (export "_start")))')
    # The current node holds the store, and refuses all jobs: only the old node has their volume.
    (tmp_path / "volume").mkdir()
    dirs = {"/data": "only-old"}
    ww(new_env, "whoami", "--id")  # creates the account
    with NodeProcess(new_env, *LOOPBACK, "--data", tmp_path / "data") as new:
        async with client_of(new, tmp_path) as client:

            async def queue(name, group=None, **limits):
                jobs = await client.jobs(name)
                await jobs.use(program, dirs=dirs, **limits)
                await jobs.add(["a"], group=group)
                return jobs

            async def nodes_that_ran(jobs):
                return {(done.ok, done.attempts[-1].node) async for done in jobs.results()}

            paused, plain, timed = await queue("paused"), await queue("plain"), await client.jobs("timed")
            others = [await queue("limited", group_rate=100), await queue("grouped", "customer")]
            await paused.pause()
            await timed.schedule("beat", every=1)
            await timed.pause(schedule="beat")
            before = await timed.schedules()
            await asyncio.sleep(1)  # the schedule is due
            volume = f"only-old={tmp_path / 'volume'}"
            with NodeProcess(old_env, *LOOPBACK, "--blobs", tmp_path / "blobs", "--volume", volume) as old:
                assert await nodes_that_ran(plain) == {(True, old.peer)}
                await plain.pause()  # a queue that the old node has been running
                await plain.add(["b"])
                # Queues take turns, so the old node has considered all others before it finishes this one.
                assert await nodes_that_ran(await queue("last")) == {(True, old.peer)}
                for state in [await plain.state("b"), *[await each.state("a") for each in (paused, *others)]]:
                    assert state.reason is None
                    assert old.peer not in [attempt.node for attempt in state.attempts]
                assert await timed.schedules() == before
                await paused.resume()
                assert await nodes_that_ran(paused) == {(True, old.peer)}
