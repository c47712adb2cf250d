"""Programs that serve from isolated OS processes behave the same for clients."""

import asyncio
import json
import os
import signal
from pathlib import Path

import pytest
from guests_fixtures import PYTHON_GUESTS
from http_client import Client, get
from shared_nodes import kill_processes
from waiting import until

import wetware
from wetware import Limits

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]

APP = Path(__file__).parent.parent / "support" / "served_app.py"


@pytest.fixture
async def node(shared_node):
    async with shared_node(wetware.Node) as node:
        yield node
        kill_processes(node)


async def served(node, **spec):
    process = await node.spawn(APP, serve="127.0.0.1:0", isolation="process", stdout="capture", **spec)
    assert await process.site.ready()
    return process


async def test_isolated_site_serves_requests_and_large_bodies_and_drains_cleanly(node):
    process = await served(node)
    async with Client(process.site.address) as client:
        assert json.loads((await client.ask("/scope")).body)["state"] == {"started": True}
        assert len((await client.ask("/stream?40x50000")).body) == 2_000_000
    answer = await get(process.site.address, "/upload", method="POST", body=b"x" * 1_000_000)
    assert answer.body == b"1000000 True"
    assert [each.isolated for each in process.site.processes] == [True]
    await process.site.drain()
    assert str(await process.monitor()) == "exited with code 0"
    assert await process.stdout.read() == b"shut down\n"


async def test_dead_worker_is_replaced(node, caplog):
    process = await served(node)
    waiting = asyncio.ensure_future(get(process.site.address, "/wait"))
    await process.stdout.read(8)
    os.kill(process.site.processes[0].fiber.worker.pid, signal.SIGKILL)
    assert (await waiting).status == 502
    assert (await get(process.site.address)).body == b"hello"
    await until(lambda: "its worker was ended by SIGKILL" in caplog.text)  # may be logged after the response


async def test_limits_apply_to_isolated_workers(node, caplog):
    process = await served(node, limits=Limits(output=4))
    assert (await get(process.site.address, "/wait")).status == 502
    await until(lambda: "reached its output limit of 4" in caplog.text)  # may be logged after the response
    process.kill()
    await process.monitor()
    while node.ps():  # noqa: ASYNC110 - the time limit of the test ends a wait for what never comes
        await asyncio.sleep(0.01)
