"""Thousands of runs while nodes are killed, frozen and replaced: each result arrives once and nothing leaks.

`WW_TEST_RUNS` sets the number of runs.
"""

import asyncio
import os
import signal
import sys
from contextlib import AsyncExitStack

import pytest
from guests_fixtures import PYTHON_GUESTS
from started_nodes import WAIT_SECONDS, StartedNode, started

pytestmark = [pytest.mark.soak, *PYTHON_GUESTS]

RUNS = int(os.environ.get("WW_TEST_RUNS", "10000"))
FROZEN = 8.0
"""Seconds for which a node is frozen. This exceeds the cluster's failure timeout."""
CLIENT = """
import asyncio, sys, wetware

async def main():
    async with wetware.connect([sys.argv[1]]) as client:
        pool = client.pool(per_node_concurrency=2)
        source = "print(1, flush=True)\\nimport asyncio\\nawait asyncio.sleep(1000)"
        begun = lambda _text: print("begun", flush=True)
        await asyncio.gather(*[pool.run(source, on_output=begun) for _ in range(6)])

asyncio.run(main())
"""


async def disturb(path, nodes, ends, told, over):
    """Kill, freeze and stop the nodes in turn, and replace each one that has exited."""
    while not over.is_set():  # not cancelled, because that could leave a starting node behind
        for number, what in enumerate((signal.SIGKILL, signal.SIGSTOP, signal.SIGTERM)):
            node = nodes[number]
            node.process.send_signal(what)
            told.append(what.name)
            if what == signal.SIGSTOP:
                await asyncio.sleep(FROZEN)
                node.process.send_signal(signal.SIGCONT)
            else:
                await node.process.wait()
                nodes[number] = await StartedNode.start(path, "--meta", "n=x")
                ends.push_async_callback(nodes[number].end)
            await asyncio.sleep(1.0)
        nodes.append(nodes.pop(0))  # every node gets every kind of fault


@pytest.mark.timeout(3600)
async def test_each_result_arrives_exactly_once(tmp_path):
    async with AsyncExitStack() as ends, started(tmp_path, "n=0", "n=1", "n=2", cap=3600) as (begun, client):
        nodes, told, over = list(begun), [], asyncio.Event()
        disturbing = asyncio.create_task(disturb(tmp_path, nodes, ends, told, over))
        found = [
            (result.item, result.value)
            async for result in client.pool().map("item ** 2", range(RUNS), ordered=False, max_attempts=20)
        ]
        assert not disturbing.done(), "the nodes could not be started again"
        over.set()
        await disturbing
        assert sorted(found) == [(number, number**2) for number in range(RUNS)]
        assert len(set(told)) == 3, f"the runs were over too soon: {told}"

        await client.reached()  # its node may have been the last one to exit
        address = str(client.address)
        env = {**os.environ, "WW_RUNTIME": str(tmp_path / "run"), "WW_DATA": str(tmp_path / "data")}
        other = await asyncio.create_subprocess_exec(
            sys.executable, "-c", CLIENT, address, stdout=asyncio.subprocess.PIPE, env=env
        )
        async with asyncio.timeout(WAIT_SECONDS):
            for _ in range(6):
                assert await other.stdout.readline() == b"begun\n"
            assert len(await left(client)) == 6
            other.kill()
            await other.communicate()
            while await left(client):  # noqa: ASYNC110 - nobody tells
                await asyncio.sleep(0.1)


async def left(client):
    """Return the processes on all reachable nodes."""
    nodes = [await client.at(record.peer) for record in await client.nodes()]
    return [info for node in nodes for info in await node.ps()]
