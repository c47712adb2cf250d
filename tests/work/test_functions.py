"""Functions that wait, on a cluster of one node, from their beginning to their end."""

import asyncio

import pytest
from guests_fixtures import PYTHON_GUESTS
from memory_cluster import CAP

import wetware
from wetware import Cluster, Node
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.errors import LocalError

pytestmark = PYTHON_GUESTS


class Shop:
    def __init__(self):
        self.paid = {}

    def pay(self, order):
        self.paid[wetware.call_number()] = order
        return len(self.paid)


async def refund(orders):
    print("begun")
    counts = []
    for order in orders:
        approval = expect(f"approval of {order}")  # noqa: F821 - functions have it
        if await approval:
            counts.append(await shop.pay(order))  # noqa: F821 - it is handed over
    return counts


async def stuck():
    import asyncio

    await asyncio.Event().wait()


async def napping():
    import time

    time.sleep(8)  # noqa: ASYNC251 - that is the test


@pytest.fixture
async def node(tmp_path):
    where = {"ns": "functions", "runtime": RuntimeDirectory(tmp_path / "run")}
    async with asyncio.timeout(CAP), Node(data=tmp_path / "data") as node, Cluster(node, **where):
        yield node


async def _state(functions, name, ready):
    """The state of a function, once that is ready."""
    while True:
        async for state in functions.states():
            if state.name == name and ready(state):
                return state
        await asyncio.sleep(0.02)


async def test_the_life_of_a_function(node):
    shop, functions = Shop(), node.functions
    await node.cap_store.set("cluster/shop", wetware.exported(shop))
    given = {"capabilities": {"shop": "cluster/shop"}, "limits": {"memory": "200MiB"}}
    for _ in range(2):  # the second time, it is there
        assert await functions.start(refund, ["tea", "gold", "tea"], name="april", **given) == "april"
    with pytest.raises(LocalError, match="another name"):
        await functions.start(refund, [], name="april")
    for number, answer in enumerate((True, False, True), 1):
        state = await _state(functions, "april", lambda state: state.asks)
        assert list(state.asks) == [f"april/{number}"]
        assert state.lines == ("line 6 of refund: if await approval:",)
        while node.ps():  # noqa: ASYNC110 - its process ends, and nobody tells that here
            await asyncio.sleep(0.02)
        await functions.answer(f"april/{number}", answer)
        with pytest.raises(LocalError, match="no function expects"):
            await functions.answer(f"april/{number}", answer)
    result = await functions.wait("april")
    assert (result.value, result.stdout, result.ok) == ([1, 2], "begun\n", True)
    assert list(shop.paid.values()) == ["tea", "tea"]  # two calls, with two numbers
    await functions.remove("april")
    with pytest.raises(LocalError, match="no function"):
        await functions.wait("april")
    for source, why in (("x = 1", "defines no function"), ("def f(:", "error in line 1")):
        with pytest.raises(LocalError, match=why):
            await functions.start(source)
    with pytest.raises(LocalError, match="may be gone"):
        await functions.start(refund, [], capabilities={"shop": shop})


@pytest.mark.slow
async def test_what_waits_otherwise(node):
    functions = node.functions
    await functions.start(stuck, name="stuck")
    assert "can never come: line 4 of stuck: await asyncio.Event().wait()" in str(
        (await functions.wait("stuck")).reason
    )
    await functions.start(napping, name="nap")
    state = await _state(functions, "nap", lambda state: state.stays)
    assert state.lines == ("line 4 of napping: time.sleep(8)  # noqa: ASYNC251 - that is the test",)
    assert (await functions.wait("nap")).ok
    await functions.start(napping, name="again")
    await _state(functions, "again", lambda state: state.stays)
    await functions.remove("again")
    while node.ps():  # noqa: ASYNC110 - as above
        await asyncio.sleep(0.02)
