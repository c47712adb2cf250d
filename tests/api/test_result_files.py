"""A step costs what it changes, and its result still has its files as a plain dictionary."""

import copy
import dataclasses
import gc
import pickle
import tracemalloc

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolated_node import BOTH_WAYS

from wetware import Dir, Node, Sandbox
from wetware.agents.answers import attachments_of, format_result
from wetware.kept.client import RelayedSandbox
from wetware.sandbox.result_values import UnreadContent, unread_files
from wetware.wasm.isolation.file_mirror import FileMirror

pytestmark = PYTHON_GUESTS
MIB = 1 << 20
COUNT_STATS = """
import sys
modules, stats = sys.modules["wetware.guest.notebook.changed_modules"], []
modules._stamp = lambda path, real=modules._stamp: stats.append(path) or real(path)
"""


@pytest.fixture(params=BOTH_WAYS)
def box(request):
    with Sandbox(isolation=request.param, limits={"files": 64 * MIB}) as box:
        box.run("import os; from pathlib import Path")
        yield box


def test_result_has_the_files_of_its_own_step_after_the_sandbox_has_closed(box):
    steps = ["Path('a').write_bytes(b'1' * 200_000); Path('e').touch()", "open('a', 'r+b').write(b'2')"]
    first, second, third, fourth, fifth = map(box.run, [steps[0], *[steps[1]] * 4])
    box.run("os.remove('a')")
    box.close()
    assert (type(first.files), first.files) == (dict, {"a": b"1" * 200_000, "e": b""})
    assert first.files is first.files
    expected = {"a": b"2" + b"1" * 199_999}
    assert dataclasses.asdict(second)["files"] == expected
    assert pickle.loads(pickle.dumps(third)).files == expected
    assert b"Unread" not in pickle.dumps(third)
    assert fourth == dataclasses.replace(fourth, files=expected) != dataclasses.replace(fourth, files={})
    assert copy.deepcopy(fifth).files == expected


@pytest.mark.guarantee("result-files")
def test_unread_files_are_not_copied_and_a_result_keeps_only_its_own(box):
    tracemalloc.start()
    try:
        box.run("Path('large').write_bytes(os.urandom(8 << 20))")
        before = tracemalloc.get_traced_memory()[0]
        tracemalloc.reset_peak()
        edited = box.run("open('large', 'r+b').write(b'x')")
        assert "Wrote large (8" in format_result(edited)
        assert tracemalloc.get_traced_memory()[1] - before < 2 * MIB
        assert attachments_of(edited)[0].content == edited.files["large"] == box.files.read("large")
        small = box.run("Path('small').write_text('x')")
        del edited
        box.run("os.remove('large')")
        box.run("")
        gc.collect()
        assert tracemalloc.get_traced_memory()[0] < before - 6 * MIB
    finally:
        tracemalloc.stop()
    assert small.files == {"small": b"x"}


@pytest.mark.slow
async def test_change_after_the_reply_is_not_in_its_result(monkeypatch):
    async def take_later(mirror, real=FileMirror.take_result):
        await python.files.write("a", "later")
        return await real(mirror)

    monkeypatch.setattr(FileMirror, "take_result", take_later)
    async with Node() as node:
        python = node.interpreter(isolation="process")
        python.supervise()
        async with python:
            assert (await python.run("open('a', 'w').write('own')")).files == {"a": b"own"}
            assert await python.files.read("a") == b"later"


@pytest.mark.guarantee("result-files")
@pytest.mark.slow
def test_hard_links_cannot_multiply_a_result(box):
    result = box.run("Path('a').write_bytes(bytes(30 << 20)); [os.link('a', f'b{n}') for n in range(9)]")
    assert (result.reason.which, result.files) == ("output", {})
    files = box.run("os.link('a', 'c'); os.link('a', 'd')").files
    assert files["c"] is files["d"]


@pytest.mark.slow
@pytest.mark.parametrize("form", ["blocking"])
def test_uploads_do_not_come_back_but_later_changes_do(sandbox):
    with sandbox() as box:
        box.files.write("in/a", bytes(600_000))
        box.files.write("in/b", "b")
        box.files.rename("in/b", "in/c")
        assert box.run("import os", files={"in/d": "d"}).files == {}
        assert box.run("open('in/c', 'a').write('c'); os.rename('in/d', 'd')").files == {
            "in/c": b"bc",
            "d": b"d",
        }
        assert box.run("os.rename('in', 'out')").files == {"out/a": bytes(600_000), "out/c": b"bc"}


@pytest.mark.slow
def test_kept_sandbox_builds_only_the_files_that_it_returns(cluster, monkeypatch):
    monkeypatch.setattr("wetware.kept.node.sandbox_server._MAX_RESULT_FILE_BYTES", MIB)
    built, real = [], UnreadContent.__bytes__
    monkeypatch.setattr(UnreadContent, "__bytes__", lambda self: built.append(len(self)) or real(self))
    sandboxes = cluster.wait(cluster.ada.reached()).sandboxes
    box = sandboxes[cluster.wait(sandboxes.create()).id]
    source = "open('large', 'wb').truncate(2 << 20); open('small', 'w').write('x')"
    assert cluster.wait(RelayedSandbox(box, omit_files=True).run(source)).files == {}
    assert (unread_files(cluster.wait(box.run(source))), built) == ({"small": b"x"}, [1])
    cluster.wait(box.kill())


@pytest.mark.slow
def test_modules_are_examined_only_after_a_change_that_may_concern_them(box):
    box.run(COUNT_STATS, files={"lib/m.py": "x = 1", "two/m.py": "x = 33", "m.txt": "x = 55555"})
    box.run("sys.path.append('/lib'); import m")
    box.run("stats.clear(); Path('note').write_text('x')")
    assert box.run("stats").value == []
    box.files.write("lib/m.py", "x = 222")
    assert box.run("m.x").value == 222
    for change, expected in [
        ("os.rename('lib', 'one'); os.rename('two', 'lib')", 33),
        ("os.link('lib/m.py', 'other'); os.rename('lib/m.py', 'x'); os.link('x', 'lib/m.py')", 33),
        ("Path('other').write_text('x = 4444')", 4444),
        ("os.remove('lib/m.py'); os.symlink('/m.txt', 'lib/m.py')", 55555),
        ("Path('m.txt').write_text('x = 6')", 6),
    ]:
        assert box.run(change).ok
        assert box.run("m.x").value == expected


@pytest.mark.slow
def test_module_in_a_granted_directory_is_still_watched(tmp_path):
    (tmp_path / "m.py").write_text("x = 1")
    with Sandbox(dirs=[Dir(tmp_path, "/lib")], isolation="shared") as box:
        box.run("import sys; sys.path.append('/lib'); import m; open('note', 'w')")
        assert box.run("m.x").value == 1
        (tmp_path / "m.py").write_text("x = 22")
        assert box.run("m.x").value == 22
