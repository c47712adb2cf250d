"""Children of an isolated process cannot escape process isolation."""

import asyncio

import pytest
from guests_fixtures import PYTHON_GUESTS

from wetware import Node

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]

PARENT = """
import asyncio, sys
from wetware.guest import connect

async def main():
    async with connect() as host:
        if len(sys.argv) == 1:
            child = await host.spawn(args=["child"])
            print("spawned", flush=True)
            await child.monitor()
        await asyncio.sleep(1000)

asyncio.run(main())
"""


@pytest.mark.parametrize("isolation", ["shared", "process"])
async def test_children_inherit_the_isolation_of_their_parent(tmp_path, isolation):
    path = tmp_path / "parent.py"
    path.write_text(PARENT)
    async with Node() as node, asyncio.timeout(100):
        parent = await node.spawn(path, isolation=isolation, executor=True, stdout="capture")
        assert await parent.stdout.read(7) == b"spawned"
        (child,) = [node.find(info.pid) for info in node.ps() if info.ppid == parent.pid]
        assert (parent.isolated, child.isolated) == (isolation == "process",) * 2
        parent.kill()
        assert (await child.monitor()).by == parent.pid
