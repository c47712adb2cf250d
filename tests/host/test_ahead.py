"""Interpreters that are pre-started before a snippet needs them."""

import asyncio
import time

import pytest
from guests_fixtures import PYTHON_GUESTS
from web_server import WebServer

from wetware import Dir, Limits, Node
from wetware.errors import LimitError
from wetware.host import prestarted

pytestmark = PYTHON_GUESTS
CAP = 60


@pytest.fixture
async def node():
    async with Node() as running:
        yield running
        assert running.ps() == []


async def begun(node):
    """Wait until all pre-started interpreters are ready, and return them."""
    waiting = node._parts[2]._ahead._prestarted
    async with asyncio.timeout(CAP):
        while not waiting or any(fiber.state != "waiting" for fiber in waiting):  # noqa: ASYNC110 - threads
            await asyncio.sleep(0.001)
    return list(waiting)


async def begun_or_none(node):
    """Wait until no interpreter is still starting."""
    while any(fiber.state != "waiting" for fiber in node._parts[2]._ahead._prestarted):  # noqa: ASYNC110 - threads
        await asyncio.sleep(0.001)


async def warm_up(node, **spec):
    for _ in range(3):
        await node.run("pass", **spec)
    return await begun(node)


async def test_snippet_uses_a_prestarted_interpreter(node):
    waiting = await warm_up(node)
    assert len(waiting) <= prestarted.DEFAULT_STANDBY_PROCESSES
    assert node.ps() == []
    result = await node.run("1")
    assert result.value == 1
    assert waiting[0].state == "ended"
    assert waiting[0] not in await begun(node)


@pytest.mark.slow
async def test_prestarted_interpreter_gets_the_settings_of_its_run(node):
    """This covers limits, capabilities, input and values."""

    async def double(number: int) -> int:
        return 2 * number

    waiting = await warm_up(node)
    result = await node.run(
        "await double(x) + int(input())", capabilities={"double": double}, values={"x": 20}, stdin="2"
    )
    assert result.value == 42
    assert (await node.run("while True: pass", limits=Limits(cpu=0.05))).reason.which == "cpu"
    assert (
        await node.run("import time\ntime.sleep(99)", limits=Limits(deadline=0.05))
    ).reason.which == "deadline"
    assert (await node.run("print('x' * 99)", limits=Limits(output=9))).reason.which == "output"
    assert waiting[0].state == "ended"


@pytest.mark.slow
async def test_prestarted_interpreter_is_not_used_for_a_run_with_a_different_memory_limit(node):
    waiting = await warm_up(node)
    greedy = "len(bytes(100 << 20))"
    for _ in range(4):
        assert (await node.run(greedy, limits=Limits(memory="64MiB"))).reason.which == "memory"
    assert (await node.run(greedy)).value == 100 << 20
    async with asyncio.timeout(CAP):
        while any(fiber.state != "ended" for fiber in waiting):  # noqa: ASYNC110 - threads
            await asyncio.sleep(0.001)


@pytest.mark.slow
async def test_run_with_default_limits_is_not_restricted_by_the_limits_of_earlier_runs(node):
    """No interpreter is started with outdated limits, because the next run would use it."""
    greedy = "len(bytes(100 << 20))"
    small = Limits(memory="64MiB")
    await asyncio.gather(node.run("1", limits=small), node.run("1", limits=small), node.run("1"))
    await begun_or_none(node)
    assert (await node.run(greedy)).value == 100 << 20


@pytest.mark.slow
async def test_each_run_gets_a_separate_process(node):
    await warm_up(node)
    seen = {(await node.run("import random\nrandom.random()")).value for _ in range(8)}
    assert len(seen) == 8
    await node.run("import json\njson.secret = 1")
    assert all([(await node.run("import json\nhasattr(json, 'secret')")).value is False for _ in range(4)])


@pytest.mark.slow
async def test_no_state_or_grant_leaks_between_runs(node, tmp_path):

    async def mine(secret: str) -> str:
        return secret

    (tmp_path / "file").write_text("secret")
    seen = """
import gc, os, sys, urllib.error, urllib.request
try:
    page = urllib.request.urlopen("http://site.test/").read().decode()
except (OSError, urllib.error.URLError):
    page = ""
held = any("left" in each for each in gc.get_objects() if type(each) is dict)
assert os.environ.pop("HOME") == "/"
[page, dict(os.environ), sys.argv, os.path.exists("/data"), "mine" in globals(), input(), held]
"""
    async with WebServer({"/": "secret"}) as site:
        await warm_up(node)
        given = {"http": f"site.test={site.at}", "capabilities": {"mine": mine}, "values": {"left": 1}}
        result = await node.run(seen, stdin="secret", **given)
        assert result.value == ["secret", {}, ["python"], False, True, "secret", True]
        more = await node.run(
            seen, stdin="secret", env={"KEY": "secret"}, args=["secret"], dirs=[Dir(tmp_path, "/data")]
        )
        assert more.value == ["", {"KEY": "secret"}, ["python", "secret"], True, False, "secret", False]
        await warm_up(node)
        assert "EOFError: EOF when reading a line\n" in (await node.run(seen, stdin="")).stderr
        assert (await node.run(seen, stdin="-")).value == ["", {}, ["python"], False, False, "-", False]
        assert len(site.asked) == 1


async def test_monotonic_clock_of_a_prestarted_interpreter_excludes_the_time_before_the_run(node):
    await warm_up(node)
    before = time.monotonic()
    passed = (await node.run("import time\ntime.monotonic()")).value
    assert 0 <= passed <= time.monotonic() - before


async def test_prestarted_interpreter_is_stopped_if_the_run_assigned_to_it_is_refused(node, monkeypatch):
    waiting = await warm_up(node)
    monkeypatch.setattr(node._parts[2].memory, "allowed", 0)
    with pytest.raises(LimitError):
        await node.run("1")
    monkeypatch.undo()
    assert (await node.run("1")).value == 1
    async with asyncio.timeout(CAP):
        while waiting[0].state != "ended":  # noqa: ASYNC110 - threads
            await asyncio.sleep(0.001)


async def test_snippets_still_run_after_the_pooled_memories_are_released(node):
    await warm_up(node)
    node._parts[0].free_pooled_allocations()
    for _ in range(4):
        assert (await node.run("1")).value == 1


async def test_idle_prestarted_interpreters_are_stopped(node, monkeypatch):
    monkeypatch.setattr(prestarted, "IDLE_TIMEOUT_SECONDS", 0.0)
    for _ in range(3):
        await node.run("pass")
    async with asyncio.timeout(CAP):
        while node._parts[2]._ahead._prestarted:  # noqa: ASYNC110 - threads
            await asyncio.sleep(0.001)
    assert (await node.run("1")).value == 1
