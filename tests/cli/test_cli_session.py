"""`ww session`: managing saved sessions on the user's node."""

import json

import pytest
from guests_fixtures import PYTHON_GUESTS
from node_fleet import Fleet

from wetware import Node

pytestmark = PYTHON_GUESTS


@pytest.mark.slow
async def test_session_can_be_listed_forked_exported_imported_and_removed(ww, tmp_path):
    here, there = tmp_path / "here", tmp_path / "there"
    async with Node(blob_dir=here) as node, node.interpreter(keep="ada", files={"a.txt": "1"}) as python:
        await python.run("x = iter(range(9)); next(x)")

    def session(*arguments, blobs=here, code=0):
        done = ww("session", *arguments, "--blobs", blobs)
        assert done.returncode == code, done.stderr
        return (done.stdout + done.stderr).decode()

    [listed] = json.loads(session("ls", "--json"))["sessions"]
    assert listed["name"] == "ada"
    assert json.loads(session("show", "ada", "--json"))["files"] == ["a.txt"]
    assert session("fork", "ada", "eve") == "eve\n"
    assert "a session named 'eve' already exists" in session("fork", "ada", "eve", code=1)
    session("export", "eve", tmp_path / "eve.session")
    assert "cannot write" in session("export", "eve", tmp_path / "eve.session", code=1)
    assert "not found" in session("rm", "eve", "nobody", code=127)
    assert "no saved session is named 'eve'" in session("show", "eve", code=127)
    assert session("import", tmp_path / "eve.session", "bob", blobs=there) == "bob\n"
    (tmp_path / "cut").write_bytes((tmp_path / "eve.session").read_bytes()[:100_000])
    assert "cannot be read as a session" in session("import", tmp_path / "cut", blobs=there, code=1)
    async with Node(blob_dir=there) as node, node.interpreter(keep="bob") as python:
        assert (await python.run("[next(x), open('a.txt').read()]")).value == [1, "1"]


@pytest.mark.nightly
async def test_forked_session_resumes_on_another_node_after_its_node_dies(tmp_path):
    """The session is forked on the first node, replicated to the second, and resumed there."""
    fleet = Fleet(tmp_path)
    places = [tmp_path / f"node{number}" for number in range(2)]
    try:
        first, second = (fleet.start("--data", str(place)) for place in places)
        fleet.meet([first, second])
        async with Node(blob_dir=places[0] / "blobs") as node, node.interpreter() as python:
            await python.run("squares = (n * n for n in range(99)); next(squares)")
            forks = await python.fork(8)
            tries = [(await fork.run(f"mine = {n} * 7 % 8; mine")).value for n, fork in enumerate(forks)]
            best = await forks[tries.index(max(tries))].save()
            for fork in forks:
                await fork.close()
        fleet.ww("blob", "pin", str(best), "--on", second.short, code=0)
        assert fleet.ww("blob", "ls", "--on", second.short, "--json", code=0).stdout.count(b"cid") == 0
        first.kill()
        async with Node(blob_dir=places[1] / "blobs") as node, node.interpreter(start=str(best)) as python:
            assert (await python.run("[mine, next(squares)]")).value == [7, 1]
    finally:
        fleet.close()
