"""Python guests that use the capability store and channels."""

import asyncio
from pathlib import Path

import pytest
from guests_fixtures import PYTHON_GUESTS

from wetware import Node

PROGRAM = Path(__file__).parent.parent / "guests" / "py" / "services.py"

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]


@pytest.fixture
async def node(shared_node):
    async with shared_node(Node) as running:
        yield running


async def run(node, *words, **options):
    process = await node.spawn(PROGRAM, args=words, stdout="capture", stderr="capture", **options)
    async with asyncio.timeout(120):
        reason = await process.monitor()
    assert reason.wait_code == 0, process.stderr.read_nowait().decode()
    return process.stdout.read_nowait().decode().splitlines()


async def test_capabilities_that_a_guest_has_stored_are_marked_as_lost_when_it_exits(node):
    assert await run(node, "store", executor=True, cap_store=True) == [
        "True ['echo']",
        "child live",
        "child lost",
        "no capability store was granted; the spawner of this program must grant one",
    ]
    assert {entry.state for entry in await node.cap_store.list()} == {"lost"}


async def test_guests_communicate_through_channels(node):
    assert await run(node, "channels", executor=True) == [
        "True",
        "[0, 0]",
        "Selected(case=0, value=None, open=False)",
    ]
