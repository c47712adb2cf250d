"""Build the three programs first, then run `pytest` in the example's folder."""

import asyncio
import os
import re
import shutil
import subprocess
import sys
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


async def deploy(cluster, folder, *options, first=1, ready_after="5s"):
    """Run `ww apply` on a copy of the application that counts from `first` to `COUNT`."""
    shutil.copy(EXAMPLE / "supervisor.pyz", folder)
    text = (EXAMPLE / "app.toml").read_text()
    text = re.sub(r"ready_after = .*", f'ready_after = "{ready_after}"', text)
    (folder / "app.toml").write_text(re.sub(r"args = .*", f'args = ["{first}", "{COUNT}"]', text))
    command = [sys.executable, "-m", "wetware", "apply", *options, folder / "app.toml"]
    return await asyncio.to_thread(
        subprocess.run, command, env=cluster.environment, capture_output=True, text=True
    )


async def test_no_number_is_lost_when_nodes_are_killed_and_a_broken_release_fails(ww_cluster, tmp_path):
    store = ww_cluster.client.store.narrowed("collatz/")
    service = await ww_cluster.client.service("collatz")
    # Detached, or the work could be done before the first kill.
    started = await deploy(ww_cluster, tmp_path, "--detach")
    assert started.returncode == 0, started.stderr
    done = 0
    for kill in range(MAX_KILLS):
        done = len(await saved(store, at_least=done + 1))
        running = {name: await (await ww_cluster.at(name)).ps() for name in ww_cluster.nodes}
        # The supervisor's node comes first, then the other two.
        names = sorted(running, key=lambda name: all(each.name != "supervisor.pyz" for each in running[name]))
        await ww_cluster.kill(names[kill % 3])
        done = len(await saved(store))
        print(f"killed {names[kill % 3]} at {done} results; the supervisor was on {names[0]}")
        await ww_cluster.start(names[kill % 3])
        if done == COUNT:
            break
    assert await saved(store, at_least=COUNT) == {number: steps(number) for number in range(1, COUNT + 1)}

    assert (await deploy(ww_cluster, tmp_path)).returncode == 0
    # The workers crash only when they get their first item, which can take long on a busy machine.
    broken = await deploy(ww_cluster, tmp_path, first=0, ready_after="5m")
    print(output := broken.stdout + broken.stderr)
    assert broken.returncode == 1
    assert "version 2 was rolled back" in output
    assert "0 never reaches 1" in output
    assert (await service.ready()).version == 1
