"""Standby interpreters: the requested number wait ready, each as fresh as a new one."""

import asyncio

import pytest
from guests_fixtures import PYTHON_GUESTS

from wetware import Limits, Node
from wetware.errors import LocalError

pytestmark = PYTHON_GUESTS
COUNT = 4


@pytest.fixture
async def ready():
    async with Node(standby=COUNT) as node:
        yield node
        assert node.ps() == []


async def waiting(node):
    """Wait until all standby interpreters are ready, and return them."""
    ahead = node._parts[2]._ahead
    while ahead.ready_count < COUNT:  # noqa: ASYNC110 - nobody tells
        await asyncio.sleep(0.001)
    assert len(ahead._prestarted) == COUNT
    return list(ahead._prestarted)


async def test_standby_pool_fills_after_the_first_run(ready):
    assert ready._parts[2]._ahead.ready_count == 0
    await ready.run("x = 1")
    before = await waiting(ready)
    results = await asyncio.gather(*(ready.run("x", values={"x": number}) for number in range(COUNT)))
    assert [result.value for result in results] == list(range(COUNT))
    assert not set(before) & set(await waiting(ready))
    assert "NameError" in (await ready.run("x")).stderr


async def test_standby_processes_are_replaced_after_a_run_with_a_different_memory_limit(ready):
    await ready.run("1")
    before = await waiting(ready)
    assert (await ready.run("1", limits=Limits(memory="64MiB"))).value == 1
    after = await waiting(ready)
    assert not set(before) & set(after)
    assert (await ready.run("while True: pass", limits=Limits(memory="64MiB", cpu=0.1))).reason.which == "cpu"


def test_negative_number_of_standby_processes_is_rejected():
    with pytest.raises(LocalError, match="standby must be 0 or more"):
        Node(standby=-1)
