"""Build the three programs first, then run `pytest` in the example's folder."""

import asyncio
import os
from pathlib import Path

import pytest
from collatz_capnp import Item
from progress import Progress

from wetware import Channel
from wetware.testing import Call, Fake

EXAMPLE = Path(__file__).parents[1]
COUNT = int(os.environ.get("COLLATZ_COUNT", "300"))
MAX_KILLS = int(os.environ.get("COLLATZ_MAX_KILLS", "1"))


def steps(number):
    return 0 if number == 1 else 1 + steps(3 * number + 1 if number % 2 else number // 2)


async def test_saved_numbers_are_not_repeated():
    pages = {"": [{"key": "1"}], "1": [{"key": "3"}], "3": []}
    store = Fake(items=lambda prefix, after: pages[after])
    assert await Progress(store).missing(range(1, 5)) == [2, 4]


@pytest.mark.parametrize("program", ["go.wasm", "rust.wasm"])
async def test_worker_acknowledges_only_what_it_has_reported(ww_node, program):
    store = Fake(commit=True)
    items, progress = Channel.make(Item, capacity=2), Progress(store)
    for number in (27, 0):
        await items.send(Item.new(number=number))
    await items.close()
    given = {"items": items.receiver().capability, "results": progress}
    worker = await ww_node.spawn(EXAMPLE / "supervisor" / program, capabilities=given, stderr="capture")
    assert await worker.wait() != 0
    assert b"0 never reaches 1" in await worker.stderr.read()
    assert [item.number async for item in items] == [0]
    await progress.save([27])
    assert store.calls == [Call("commit", (), {"put": {"27": "111"}})]


async def saved(store, at_least=0):
    async with asyncio.timeout(300):
        while len(found := [item async for item in store.items()]) < at_least:
            await asyncio.sleep(0.5)
    return {int(item.key): int(item.value) for item in found}


async def test_no_number_is_lost_when_nodes_are_killed(ww_cluster):
    store = ww_cluster.client.store.narrowed("collatz/")
    service = await ww_cluster.client.service("collatz")
    await service.run(
        EXAMPLE / "supervisor.pyz", args=["1", str(COUNT)], executor="cluster", capabilities={"steps": store}
    )
    done = 0
    for kill in range(MAX_KILLS):
        done = len(await saved(store, at_least=done + 1))
        (root,) = (await service.ready()).replicas
        # The supervisor's node comes first, then the other two.
        names = sorted(ww_cluster.nodes, key=lambda name: ww_cluster.nodes[name].peer not in root.process)
        await ww_cluster.kill(names[kill % 3])
        done = len(await saved(store))
        print(f"killed {names[kill % 3]} at {done} results; the supervisor was on {names[0]}")
        await ww_cluster.start(names[kill % 3])
        if done == COUNT:
            break
    assert await saved(store, at_least=COUNT) == {number: steps(number) for number in range(1, COUNT + 1)}
