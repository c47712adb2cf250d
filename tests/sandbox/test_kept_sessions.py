"""Named sessions, which are saved to disk when idle and outlive their node."""

import asyncio
import json
import subprocess
import sys
import time

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolation_modes import OTHER_MODE_NIGHTLY
from session_parts import steps_of

from wetware import Limits, Node
from wetware.errors import ClosedError, LocalError
from wetware.sandbox.snapshots import session_index, uptime
from wetware.sandbox.snapshots.session_index import NoSessionError

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow, OTHER_MODE_NIGHTLY]


@pytest.fixture
async def node(tmp_path):
    async with Node(blob_dir=tmp_path) as running:
        yield running
        assert running.ps() == [], "something was left running"


async def test_named_session_is_saved_when_idle_and_resumed_by_the_next_snippet(node):
    async with node.interpreter(keep="ada", idle="50ms", values={"x": 1}) as python:
        for number in range(2, 5):
            assert (await python.run("x += 1; x")).value == number
            assert await steps_of(python).process.monitor()  # it is saved and stopped
            assert python.alive
    [kept] = (await node.sessions.index()).all()
    assert kept.name == "ada"


async def test_session_survives_a_node_restart(tmp_path):
    for number in range(1, 4):
        async with Node(blob_dir=tmp_path) as node:
            given = {
                "values": {"x": 0},
                "imports": ["decimal"],
                "limits": Limits(memory=f"{100 * number}MiB"),
            }
            async with node.interpreter(keep="ada", **given) as python:
                assert (await python.run("x += 1; x")).value == number
            async with node.interpreter(keep="eve") as python:
                assert not (await python.run("x")).ok
            assert len((await node.sessions.index()).all()) == 2


async def test_session_cannot_be_opened_twice(node):
    async with node.interpreter(keep="ada"):
        with pytest.raises(LocalError, match="the session 'ada' is in use"):
            async with node.interpreter(keep="ada"):
                pass
    async with node.interpreter(keep="ada") as python:
        await python.run("x = 1")
        assert (await python.run("import os; os._exit(2)")).exit_code == 2
        with pytest.raises(ClosedError, match="exited with code 2"):
            await python.run("x")


async def test_saved_session_can_be_found_and_removed_by_its_name_or_cid(node, tmp_path):
    async with node.interpreter() as python:
        await python.run("x = 1")
        saved = await python.save()
    kept = await node.sessions.index()
    assert [session.name for session in kept.all()] == [str(saved)]
    kept.put(saved.cid, "ada")
    kept.remove(str(saved))
    assert kept.find(str(saved)).name == "ada"  # by its CID, as long as it has a name
    kept.remove("ada")
    with pytest.raises(NoSessionError, match="no saved session is named 'ada'"):
        kept.remove("ada")
    assert kept.all() == []
    async with node.interpreter() as python:
        saved = await python.save()
    await node.sessions.remove(saved)
    assert kept.all() == []
    assert not list((tmp_path / "contents").iterdir())


async def test_expired_sessions_are_deleted(node, tmp_path, monkeypatch):
    async with node.interpreter(keep="ada", expires="1h") as python:
        await python.run("x = 1")
        saved = await python.save(expires="1d")
    kept = await node.sessions.index()
    assert {session.name for session in kept.all()} == {"ada", str(saved)}
    now = time.time()
    monkeypatch.setattr(session_index.time, "time", lambda: now + 7200)
    kept.put(saved.cid, expires=now + 86400)  # this sweeps
    assert kept.find("ada").expires > now + 7200, "the wall clock alone deletes nothing"
    monkeypatch.setattr(uptime, "_boot", lambda: ("rebooted", 7200))
    assert [session.name for session in kept.all()] == [str(saved)]
    monkeypatch.setattr(session_index.time, "time", lambda: now + 100_000)
    monkeypatch.setattr(uptime, "_boot", lambda: ("rebooted", 100_000))
    async with node.interpreter() as python:
        new = await python.save()
    names = [path for path in (tmp_path / "sessions").iterdir() if not path.suffix]
    assert [str(new)] == [json.loads(path.read_text())["name"] for path in names]
    assert len(list((tmp_path / "manifests").iterdir())) == 1


KEPT = """
import asyncio, sys, wetware
from pathlib import Path
async def main():
    async with wetware.Node(blob_dir=Path(sys.argv[1])) as node:
        while True:
            async with node.interpreter(keep="ada", values={"x": []}) as python:
                print((await python.run("x.append(bytes([len(x)]) * 3_000_000); len(x)")).value, flush=True)
asyncio.run(main())
"""


@pytest.mark.nightly
async def test_kill_during_save_leaves_the_old_or_new_state(tmp_path):
    """The kill happens at random moments, and the surviving state is always complete."""
    last = 0
    for number in range(12):
        command = sys.executable, "-c", KEPT, str(tmp_path)
        child = await asyncio.create_subprocess_exec(*command, stdout=subprocess.PIPE)
        seen = int(await child.stdout.readline())
        await asyncio.sleep(number * 0.02)
        child.kill()
        await child.communicate()
        async with Node(blob_dir=tmp_path) as node, node.interpreter(keep="ada", values={"x": []}) as python:
            lengths = (
                await python.run("[len(x), all(set(part) == {at} for at, part in enumerate(x))]")
            ).value
        assert lengths[0] >= max(last, seen - 1)
        assert lengths[1]
        last = lengths[0]
