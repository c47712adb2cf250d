"""Kept sandboxes on real nodes, which are killed or stopped."""

import asyncio
import contextlib

import pytest
from guests_fixtures import NEEDS_PYTHON_GUESTS
from kept_cluster import new_sandbox
from store_voters import wait_for_three_voters
from waiting import until

from wetware import RemoteNode, connect
from wetware.cluster.keys.key_file import ephemeral_key
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.errors import WetwareError

pytestmark = [NEEDS_PYTHON_GUESTS, pytest.mark.slow, pytest.mark.timeout(900)]

STEP = "assert open('n').read() == str(n)\nn += 1\nwith open('n', 'w') as f: f.write(str(n))\nn"


class Counter:
    """Counts in a variable and a file, and saves every third step."""

    def __init__(self, box):
        self.box = box
        self.value = self.saved = self.losses = self.saves_after_loss = 0
        self.is_stopped = False

    async def run(self):
        is_sure = True
        while not self.is_stopped:
            try:
                result = await self.box.run(STEP)
                assert result.ok, result.stderr.decode()
                assert result.value > self.saved
                assert result.value == self.value + 1 or self.box.notice or not is_sure
                self.value, is_sure = result.value, True
                self.losses += bool(self.box.notice)
                if self.value % 3 == 0:
                    await self.box.save()
                    self.saved = self.value
                    self.saves_after_loss += bool(self.losses)
            except WetwareError as error:
                self.losses += "changes were lost" in str(error)
                is_sure = False
                await asyncio.sleep(0.2)


@pytest.mark.search
async def test_no_saved_state_is_lost_when_a_node_is_killed_under_load_or_stopped(fleet):
    places = [str(fleet.folder / f"node{number}") for number in range(3)]
    nodes = [fleet.start("--data", place, "--blobs", f"{place}-blobs") for place in places]
    fleet.meet(nodes)
    fleet.ww("kv", "put", "a", "b", code=0)
    wait_for_three_voters(fleet, nodes[0])
    login = {"runtime": RuntimeDirectory(fleet.folder / "run"), "key": ephemeral_key(), "reconnect": False}
    async with contextlib.AsyncExitStack() as stack:

        async def sandboxes_at(node):
            client = await stack.enter_async_context(connect([node.address], timeout=120, **login))
            return RemoteNode(client.session, timeout=120).sandboxes

        doomed, *others = [await sandboxes_at(node) for node in nodes]
        boxes = [await new_sandbox(doomed, "n = 0; open('n', 'w').write('0')") for _ in range(4)]
        await (asleep := boxes.pop()).pause()
        counters = [Counter(others[number % 2][box.id]) for number, box in enumerate(boxes)]
        async with asyncio.TaskGroup() as load:
            for counter in counters:
                load.create_task(counter.run())
            await until(lambda: all(each.saved for each in counters))
            nodes[0].kill()
            await until(lambda: all(each.saves_after_loss for each in counters))
            for counter in counters:
                counter.is_stopped = True
        box = others[0][asleep.id]
        assert ((await box.run(STEP)).value, box.notice) == (1, "")

        assert await asyncio.to_thread(nodes[1].stop) == 0
        restarted = await asyncio.to_thread(fleet.start, "--data", places[0], "--blobs", f"{places[0]}-blobs")
        await asyncio.to_thread(fleet.meet, [restarted, nodes[2]])
        box = others[1][asleep.id]
        while True:
            with contextlib.suppress(WetwareError):  # until the store has a quorum again
                await box.info()
                break
            await asyncio.sleep(0.2)
        assert ((await box.run(STEP)).value, box.notice) == (2, "")


@pytest.mark.nightly
async def test_stop_saves_while_all_nodes_stop_and_names_what_it_cannot_save(fleet):
    login = {"runtime": RuntimeDirectory(fleet.folder / "run"), "key": ephemeral_key(), "reconnect": False}

    def start():
        places = [str(fleet.folder / f"node{number}") for number in range(3)]
        fleet.meet(nodes := [fleet.start("--data", each, "--blobs", f"{each}-blobs") for each in places])
        fleet.ww("kv", "put", "a", "b", code=0)
        wait_for_three_voters(fleet, nodes[0])
        return nodes

    async def run(node, key, source):
        async with connect([node.address], timeout=120, **login) as client:
            box = await new_sandbox(RemoteNode(client.session, timeout=120).sandboxes, key=key)
            return box.id, (await box.run(source)).value

    nodes = start()
    (kept, _), (removed, _) = [await run(nodes[1], key, "x = 42") for key in "ab"]
    fleet.ww("sandbox", "rm", removed, code=0)
    fleet.ww("sandbox", "show", removed, code=127)
    assert [
        line.split()[0] for line in fleet.ww("sandbox", "ls", code=0).stdout.decode().splitlines()[2:]
    ] == [kept]
    assert kept in fleet.ww("sandbox", "show", kept, code=0).stdout.decode()
    fleet.ww("stop", "--all", code=0)

    fleet._program = f"import wetware.kept.node.joint_stop as s; s.SHUTDOWN_SECONDS = 1\n{fleet._program}"
    nodes = start()
    assert await run(nodes[0], "a", "x += 1; x") == (kept, 43)
    for node in nodes[1:]:
        node.kill()
    assert f"could not save sandbox {kept}" in fleet.ww("stop", "--all", code=1).stderr.decode()
