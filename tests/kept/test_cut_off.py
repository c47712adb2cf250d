"""A sandbox is frozen while its node is cut off, and saved when its node stops."""

import asyncio
import contextlib

import pytest
from guests_fixtures import PYTHON_GUESTS
from kept_cluster import expire_leases, kept_cluster, new_sandbox, sandboxes_of, until

from wetware.errors import BrokenError
from wetware.kv.internal_records import InternalRecords
from wetware.sandbox import interpreter
from wetware.work.node import node_lease

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]

ISOLATIONS = pytest.mark.parametrize("isolation", ["shared", "process"])
CHILD = "import subprocess, sys; x = 1; p = subprocess.Popen([sys.executable, '-c', 'input()'], stdin=-1)"


@contextlib.asynccontextmanager
async def cut_off(cluster):
    """Let the first node's reads fail until its processes are frozen, and then end its leases."""
    node, get_all = cluster.nodes[0], InternalRecords.get_all

    async def read(store, keys):
        if store._service is node.features.kv.store.service:
            raise BrokenError("cut off")
        return await get_all(store, keys)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(InternalRecords, "get_all", read)
        node.features.work.lease._confirm(asyncio.get_running_loop().time() - node_lease.LEASE_SECONDS)
        await until(lambda: {each.state for each in node.ps()} == {"paused"})
        await expire_leases(cluster)
        yield


@ISOLATIONS
async def test_frozen_sandbox_continues_with_its_unsaved_state_and_subprocess(tmp_path, isolation):
    async with kept_cluster(tmp_path) as cluster:
        cluster.templates[""] = {"isolation": isolation}
        box, seen = await new_sandbox(await sandboxes_of(cluster), CHILD), []
        source = "import time; print(); time.sleep(600)"
        running = asyncio.create_task(box.run(source, on_output=lambda *each: seen.append(each)))
        await until(lambda: seen)
        async with cut_off(cluster):
            with pytest.MonkeyPatch.context() as patch:
                patch.setattr(interpreter, "INTERRUPT_GRACE_SECONDS", 0)
                running.cancel()
                await asyncio.sleep(0.3)
        result = await box.run("p.communicate(b'\\n'); [x, p.returncode]")
        assert (result.value, box.notice) == ([1, 0], "")


@pytest.mark.parametrize("action", ["use", "kill", "pause"])
async def test_frozen_sandbox_ends_if_another_node_has_acted_on_it(tmp_path, action):
    async with kept_cluster(tmp_path, 2) as cluster:
        old = await new_sandbox(await sandboxes_of(cluster), "x = 'unsaved'")
        new = (await sandboxes_of(cluster, number=1))[old.id]
        async with cut_off(cluster):
            if action == "use":
                await new.run("x = 'new'")
            await (new.kill() if action == "kill" else new.pause())
        await until(lambda: not cluster.nodes[0].ps())
        if action != "kill":
            assert (await old.run("x")).value == {"use": "new", "pause": "unsaved"}[action]
