"""Any files that the limits allow can be saved, and a save stores only what has changed."""

import json
import os

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolation_modes import OTHER_MODE_NIGHTLY

from wetware import Node
from wetware.errors import LimitError
from wetware.spawn.options import Options
from wetware.work.node.function_session import Session

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow, OTHER_MODE_NIGHTLY]

WRITE = """
import os
with open('/tmp/large', 'wb') as file:
    file.write(os.urandom(4 << 20))
    file.truncate(40 << 20)
for number in range(200):
    os.link('/tmp/large', f'/tmp/link {number}')
os.symlink('nowhere', '/é\\n\\\\')
os.chdir('/tmp')
os.mkdir('deep')
open('deep/leaf', 'w').close()
"""
NEST = """
for _ in range(30):  # the whole path becomes longer than a call can pass
    os.mkdir('above'); os.rename('deep', 'above/' + 'd' * 200); os.rename('above', 'deep')
"""
APPEND = "with open('/tmp/large', 'ab') as file: file.write(b'more')"
UNNEST = """
for _ in range(30):
    os.rename('deep', 'above'); os.rename('above/' + 'd' * 200, 'deep'); os.rmdir('above')
"""
READ = """
with open('/tmp/link 7', 'rb') as file:
    file.seek(40 << 20)
    end = file.read().decode()
[end, os.stat('/tmp/large').st_nlink, os.readlink('/é\\n\\\\'), os.listdir('deep')]
"""


@pytest.fixture
async def node(tmp_path):
    async with Node(blob_dir=tmp_path) as running:
        yield running


def added_bytes(before, after, prefix=""):
    known = {entry.content for entry in before.blob.content.manifest.entries}
    added = [entry for entry in after.blob.content.manifest.entries if entry.content not in known]
    return sum(entry.size for entry in added if entry.path.startswith(prefix))


@pytest.mark.parametrize("isolation", ["process", "shared"])
async def test_large_linked_and_deep_files_are_saved_and_an_append_adds_little(node, isolation):
    async with node.interpreter(isolation=isolation) as python:
        result = await python.run(WRITE + NEST)
        assert result.ok, result.stderr
        first = await python.save()
        await python.run(APPEND)
        second = await python.save()
    assert all(os.fstat(pack.descriptor).st_nlink for pack in first.blob.packed.files), "a copy is in memory"
    async with node.interpreter(start=str(second), isolation=isolation) as python:
        await python.run(APPEND)
        third = await python.save()
    assert 0 < added_bytes(first, second, "packs/") < 10_000
    assert 0 < added_bytes(second, third, "packs/") < 10_000
    async with node.interpreter(start=str(third), isolation=isolation) as python:
        result = await python.run(UNNEST + READ)
        assert result.value == ["moremore", 201, "nowhere", ["leaf"]], result.stderr


async def test_newer_files_are_saved_with_an_earlier_memory_or_with_none(node):
    sessions = node.sessions
    async with node.interpreter() as python:
        first = await python.save()
        await python.run("with open('notes', 'w') as file: file.write('text')")
        files = (await python.save()).files
    for memory in (first, None):
        saved, again = [await sessions.keep(sessions.with_files(memory, files, first.limits)) for _ in "12"]
        assert saved.cid != again.cid
        assert saved.blob.content.manifest.session, "other accounts could read it"
        assert added_bytes(first, saved) < 10_000
        opened = await sessions.open(saved.cid)
        assert (opened.files, opened.files_are_newer, opened.has_memory) == (files, True, memory is first)


async def test_small_save_has_nothing_of_a_deleted_file(node):
    async with node.interpreter() as python:
        await python.run("", files={"/tmp/data": os.urandom(200_000), "/tmp/token": b"hunter2"})
        packs = [await node.blobs.read((await python.save()).cid, "packs/0")]
        await python.run("import os; os.remove('/tmp/token')")
        cid = (await python.save()).cid
        count = len(json.loads(await node.blobs.read(cid, "session.json"))["packs"])
        packs += [await node.blobs.read(cid, f"packs/{number}") for number in range(count)]
    assert [b"hunter2" in pack for pack in packs] == [True] + [False] * count


async def test_durable_function_saves_files_whose_paths_no_call_could_pass(node):
    async with node.interpreter() as python:
        await python.run(
            "import os; os.chdir('/tmp'); os.mkdir('deep'); open('deep/leaf', 'w').close()" + NEST
        )
        async with Session(node, Options(), str(await python.save())) as function:
            cid = await function.save_provisionally(node.sessions, "", "")
    async with node.interpreter(start=cid) as python:
        assert (await python.run(UNNEST + "\nos.listdir('deep')")).value == ["leaf"]


async def test_files_are_read_only_if_the_node_has_memory_for_them(node, monkeypatch):
    async with node.interpreter() as python:
        await python.run("with open('/tmp/a', 'w') as file: file.truncate(8 << 20)")
        files = (saved := await python.save()).files
    cid = (await node.sessions.keep(node.sessions.with_files(None, files, saved.limits))).cid
    memory = node.guests.executor.memory
    monkeypatch.setattr(memory, "allowed", 4 << 20)
    with pytest.raises(LimitError, match="no memory for the saved session's 8"):
        await node.sessions.open(cid)
