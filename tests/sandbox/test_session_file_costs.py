"""The node's copy of a session's files is charged, private, and complete at each reply."""

import asyncio
import stat

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolation_modes import DEFAULT_MODE_ONLY, ISOLATED_TOO, OTHER_MODE_NIGHTLY
from session_parts import steps_of
from waiting import until

from wetware import Node
from wetware.errors import LimitError
from wetware.sandbox.snapshots.saved import SessionLimits
from wetware.wasm.files.saved_files import CHUNK_BYTES, SavedFiles, SavedNode
from wetware.wasm.files.tree_changes import FilesBuilder
from wetware.wasm.limits import Limits
from wetware.wasm.python.resumed import initial_files

pytestmark = [*PYTHON_GUESTS, OTHER_MODE_NIGHTLY]


@pytest.fixture
async def node(tmp_path):
    async with Node(blob_dir=tmp_path) as running:
        yield running


@pytest.mark.guarantee("loading")
@ISOLATED_TOO
async def test_loaded_files_are_charged_for_as_long_as_a_sandbox_holds_them(node, monkeypatch):
    sessions, memory = node.sessions, node.guests.executor.memory
    nameless = SavedFiles({9: SavedNode(stat.S_IFREG, 0, (bytes(CHUNK_BYTES),) * 128)})  # no process pays
    cid = (await sessions.keep(sessions.with_files(None, nameless, Limits()))).cid
    monkeypatch.setattr(memory, "allowed", memory.committed + (20 << 20))
    copy = FilesBuilder((await sessions.open(cid)).files)
    with pytest.raises(LimitError, match="no memory for"):
        await sessions.open(cid)
    held = memory.committed
    del copy
    await until(lambda: memory.committed < held - (4 << 20))  # the loading thread may still refer to them
    await sessions.open(cid)


@pytest.mark.slow
@pytest.mark.parametrize("isolation", ["shared", "process"])
async def test_charge_for_loaded_files_ends_with_the_session(node, isolation):
    async with node.interpreter() as python:
        await python.run("with open('/tmp/a', 'w') as file: file.truncate(32 << 20)")
        cid = str(await python.save())
    memory = node.guests.executor.memory
    bound = memory.committed + (28 << 20)
    async with node.interpreter(start=cid, isolation=isolation) as python:
        await python.run("1")
        assert memory.committed > bound
    del python
    await asyncio.wait_for(until(lambda: memory.committed <= bound), 20)


@pytest.mark.slow
@DEFAULT_MODE_ONLY  # it reads the tree in the node
async def test_handle_of_an_ended_process_does_not_hold_its_kept_files(node):
    async with node.interpreter() as python:
        await python.files.write("a", "text")
        files = await node.sessions.keep_files(steps_of(python).process, None, SessionLimits(Limits()))
        tree = steps_of(python).process.fiber.handles.tree
    assert [each.name for each in (await files.snapshot()).files.walk()] == ["a"]
    del files
    await asyncio.wait_for(until(lambda: not tree._top.content), 20)


def test_sessions_without_files_share_no_packs():
    initial_files(None).mark_stored("another account's packs")
    assert FilesBuilder().files.last_stored is None


@pytest.mark.slow
async def test_files_of_a_request_reach_the_node_before_its_reply(node):
    async with node.interpreter(keep="s", isolation="process") as python:
        for name in "abc":
            await python.run("1", files={name: "never opened"})
            assert name in [each.name for each in (await python._owner.changed_files()).files.walk()]
