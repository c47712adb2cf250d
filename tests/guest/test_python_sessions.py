"""Python guests and their capabilities."""

import asyncio
from pathlib import Path

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolated_node import BOTH_WAYS, NODES
from waiting import until

from wetware.host import guest_connection
from wetware.process.reasons import Linked
from wetware.schema.capstore_capnp import CapStore, CapStore_Server
from wetware.services.volumes import VolumeServer

PROGRAMS = Path(__file__).parent.parent / "guests" / "py"
CAP = 60

pytestmark = PYTHON_GUESTS


@pytest.fixture(params=BOTH_WAYS)
async def node(request, shared_node):
    async with shared_node(NODES[request.param]) as running:
        yield running


async def run(node, what, **options):
    process = await node.spawn(
        PROGRAMS / "session.py", args=[what], stdout="capture", stderr="capture", **options
    )
    async with asyncio.timeout(CAP):
        reason = await process.monitor()
    errors = process.stderr.read_nowait().decode()
    return reason, process.stdout.read_nowait().decode().splitlines(), errors


async def line(process):
    """Return the next line of a process's output."""
    got = b""
    while not got.endswith(b"\n"):
        got += await process.stdout.read(1)
    return got


async def test_empty_session_grants_no_capabilities(node):
    reason, lines, errors = await run(node, "nothing")
    assert (reason.wait_code, errors) == (0, "")
    assert lines == ["[False, False, False, 0, 'refused']"]


@pytest.mark.slow
async def test_guest_can_spawn_children_and_control_them(node):
    reason, lines, errors = await run(node, "children", executor=True)
    assert lines == ["I am the child", "4 exited with code 4", "2"], errors
    assert isinstance(reason, Linked)
    assert node.ps() == []


@pytest.mark.slow
async def test_guest_calls_a_granted_capability(node):
    class Store(CapStore_Server):
        def __init__(self):
            self.kept = {}

        async def set(self, *, id, cap, context):  # noqa: A002 - the schema's
            self.kept[id] = cap

        async def get(self, *, id, context):  # noqa: A002 - the schema's
            return {"cap": self.kept[id]}

    reason, lines, errors = await run(node, "store", capabilities={"store": Store()})
    assert (reason.wait_code, errors) == (0, "")
    assert lines == ["True", "FailedError"]


@pytest.mark.slow
async def test_a_guest_serves_a_capability(node):
    process = await node.spawn(PROGRAMS / "session.py", args=["serve"], stdout="capture")
    async with asyncio.timeout(CAP):
        store = await process.capability(CapStore)
        await store.set(id="a", cap=store)
        assert (await store.get(id="a")).cap._as(CapStore) == store
    process.kill()


@pytest.mark.slow
async def test_guest_can_control_the_streams_limits_and_grants_of_its_children_through_the_sdk(node):
    process = await node.spawn(PROGRAMS / "family.py", stdout="capture", stderr="capture", executor=True)
    async with asyncio.timeout(CAP):
        reason = await process.monitor()
    errors = process.stderr.read_nowait().decode()
    assert process.stdout.read_nowait().decode().splitlines() == [
        "no capability 'store' was granted; granted by name: none",
        (
            r"[b'args ech\xc3\xb6\n', b'env a child\n', b'no executor was granted; "
            r"the spawner of this program must grant one\n'] exited with code 3 3 False"
        ),
        r"[b'one\n', b'two']",
        "b'th' b'ree' exited with code 0",
        "ended at its limit on memory limit None",
        "True ['itself', 'child']",
        "linked",
        "self: False",
    ], errors
    assert isinstance(reason, Linked)
    assert node.ps() == []


@pytest.mark.usefixtures("fresh_node")
@pytest.mark.slow
async def test_parent_attenuates_and_revokes_a_capability(node):
    process = await node.spawn(
        PROGRAMS / "family.py", args=["lend"], stdout="capture", stderr="capture", executor=True
    )
    async with asyncio.timeout(CAP):
        reason = await process.monitor()
    assert reason.wait_code == 0, process.stderr.read_nowait().decode()
    assert process.stdout.read_nowait().decode().splitlines() == [
        "get True",
        "set this capability does not permit the method",
        "get the capability was revoked",
        "process 4 has ended (exited with code 3) and offers no capability",
    ]


@pytest.mark.slow
async def test_parent_passes_its_directories_to_a_child(node, tmp_path):
    process = await node.spawn(
        PROGRAMS / "family.py",
        args=["keeps"],
        stdout="capture",
        stderr="capture",
        executor=True,
        capabilities={"kept": VolumeServer(tmp_path)},
    )
    async with asyncio.timeout(CAP):
        reason = await process.monitor()
    assert reason.wait_code == 0, process.stderr.read_nowait().decode()
    assert process.stdout.read_nowait().decode().splitlines() == ["exited with code 0", "some"]
    assert (tmp_path / "inner" / "file").read_text() == "some"


@pytest.mark.slow
async def test_a_cancelled_spawn_leaves_no_child(node):
    process = await node.spawn(PROGRAMS / "family.py", args=["cancels"], stdout="capture", executor=True)
    async with asyncio.timeout(CAP):
        assert await process.wait() == 0
    assert await process.stdout.read() == b"alone\n"


@pytest.mark.slow
async def test_a_parent_pauses_its_child(node):
    process = await node.spawn(
        PROGRAMS / "family.py", args=["pauses"], stdout="capture", stderr="capture", executor=True
    )
    async with asyncio.timeout(CAP):
        reason = await process.monitor()
    assert reason.wait_code == 0, process.stderr.read_nowait().decode()
    assert process.stdout.read_nowait().decode().splitlines() == [
        r"b'working\n'",
        *(r"b'paused\n' PAUSED", r"b'resumed\n' True") * 2,
        "killed",
    ]


@pytest.mark.slow
async def test_guest_answers_other_calls_while_one_of_its_handlers_is_waiting(node):
    process = await node.spawn(PROGRAMS / "family.py", args=["waiter"])
    async with asyncio.timeout(CAP):
        object_ = await process.capability(CapStore)
        waiting = [asyncio.ensure_future(get(object_, "slow")) for _ in range(20)]
        assert (await object_.get(id="quick")).cap
        assert not any(each.done() for each in waiting)
        await object_.set(id="", cap=None)
        await asyncio.gather(*waiting)
    process.kill()


async def get(store, name):
    return (await store.get(id=name)).cap


@pytest.mark.slow
async def test_events_reach_the_guests_handler(node):
    process = await node.spawn(PROGRAMS / "session.py", args=["events"], stdout="capture")
    async with asyncio.timeout(CAP):
        assert await line(process) == b"ready\n"
        process.pause()
        assert process.info().state == "paused"
        assert await line(process) == b"pausing\n"
        process.resume()
        assert await process.wait() == 0
        assert await process.stdout.read() == b"['pause', 'resume']\n"


@pytest.mark.slow
@pytest.mark.parametrize("why", ["deaf", "undecided"])
async def test_busy_guest_can_be_paused(node, monkeypatch, why):
    monkeypatch.setattr(guest_connection, "PAUSE_GRACE_SECONDS", 0.01)
    process = await node.spawn(PROGRAMS / "family.py", args=[why], stdout="capture")
    async with asyncio.timeout(CAP):
        assert await line(process) == b"busy\n"
        for _ in range(2):
            process.pause()
            await until(lambda: process.entry.suspended)
            process.resume()
            assert not process.entry.suspended
    process.kill()


@pytest.mark.slow
async def test_guest_that_pauses_itself_on_the_pause_event_is_not_suspended_by_the_node(node):
    process = await node.spawn(PROGRAMS / "family.py", args=["worker"], stdout="capture")
    async with asyncio.timeout(CAP):
        assert await line(process) == b"working\n"
        process.pause()
        assert await line(process) == b"paused\n"
        await until(lambda: process.connection._grace is None)
        assert process.info().state == "paused"
        assert not process.entry.suspended
    process.kill()


@pytest.mark.slow
async def test_raft_core_runs_in_a_guest(node):
    process = await node.spawn(PROGRAMS / "raft_core.py", stdout="capture", stderr="capture")
    async with asyncio.timeout(CAP):
        assert await process.wait() == 0, await process.stderr.read()
        assert await process.stdout.read() == b"committed by three\n"
