"""A durable function resumes only on the directories of its writable volumes."""

import time
from dataclasses import replace

import pytest
from volume_nodes import volume_nodes
from waiting import until

from wetware.work.core.functions import Function

pytestmark = pytest.mark.slow

SOURCE = """
async def f():
    try:
        await sleep(86400)
    finally:
        with open("/data/log", "a") as log:
            log.write("x")
"""


@pytest.fixture
async def nodes(tmp_path, monkeypatch):
    monkeypatch.setattr("wetware.work.node.task_runner.MAX_POSTPONEMENT_SECONDS", 0.2)
    async with volume_nodes(tmp_path) as found:
        found.functions = (await found.start(work=False)).client.functions
        found.records = found.running[0].remote.work.narrowed("functions/")
        yield found


async def suspended(nodes):
    await nodes.functions.start(SOURCE, name="one", dirs={"/data": "data"})
    await until(lambda: nodes.records.get("state/one"))


async def says_why(nodes):
    await until(lambda: nodes.functions.state("one"), lambda state: "the volume 'data'" in str(state.stays))


async def test_cleanup_waits_for_its_directory_until_a_replacement_is_accepted(nodes):
    a = await nodes.start("a")
    await suspended(nodes)
    b = await nodes.start("b")
    await nodes.stop(a)
    await nodes.functions.cancel("one")
    await says_why(nodes)
    assert not (nodes.path / "b/log").exists()
    await nodes.admin.accept_volume(a.identity, b.identity)
    await nodes.functions.wait("one")
    assert (nodes.path / "b/log").read_text() == "x"
    await nodes.functions.remove("one")
    assert await nodes.records.get("volumes/one") is None


async def test_successor_waits_for_the_same_directory_and_the_reason_ends_when_that_is_back(nodes):
    a = await nodes.start("a")
    await suspended(nodes)
    await nodes.start("b")
    await nodes.stop(a)
    await nodes.functions.restart("one")
    await says_why(nodes)
    await nodes.start("a")
    await until(lambda: nodes.functions.state("one"), lambda state: state.until and not state.stays)
    await nodes.functions.cancel("one")
    await nodes.functions.wait("one")
    assert list(nodes.path.glob("?/log")) == [nodes.path / "a/log"]


@pytest.mark.parametrize("is_ambiguous", [False, True])
async def test_older_function_is_bound_or_warned(nodes, is_ambiguous):
    await nodes.start("a")
    await suspended(nodes)
    await nodes.records.delete("volumes/one")
    if is_ambiguous:
        await nodes.start("b")
    await nodes.functions.cancel("one")
    await nodes.functions.wait("one")
    assert (await nodes.records.get("volumes/one") is None) == is_ambiguous
    assert ("on another node." in str((await nodes.functions.details("one")).history)) == is_ambiguous


async def test_expired_function_stops_waiting_and_does_not_clean_up_another_directory(nodes, monkeypatch):
    a = await nodes.start("a")
    await suspended(nodes)
    await nodes.start("b")
    await nodes.stop(a)
    task = Function.read((await nodes.records.get("function/one")).value)
    await nodes.records.put("function/one", replace(task, expires=time.time()).content())
    await says_why(nodes)
    monkeypatch.setattr("wetware.work.core.functions.MAX_CLEANUP_WAIT_SECONDS", 0)
    assert "without cleanup" in (await nodes.functions.wait("one")).stderr
    assert not list(nodes.path.glob("?/log"))


async def test_node_without_the_volume_withdraws_its_reason_once_another_runs_the_function(nodes):
    await nodes.start()
    await nodes.functions.start(SOURCE, name="one", dirs={"/data": "data"})
    await until(lambda: nodes.functions.state("one"), lambda state: "no volume" in str(state.stays))
    await nodes.start("a")
    await until(lambda: nodes.functions.state("one"), lambda state: state.until and not state.stays)
