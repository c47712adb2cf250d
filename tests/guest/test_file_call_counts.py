"""Common file operations make few host calls."""

import fcntl
from functools import partial

from guests_fixtures import PYTHON_GUESTS

import wetware
from wetware.wasm.runtime.fiber import Fiber
from wetware.wasm.wasi2 import memory_calls

pytestmark = PYTHON_GUESTS


def after_each_call(monkeypatch, observe):
    """Call a function with the fiber after each host call of either kind."""
    complete, operations = Fiber.complete_call, memory_calls._BY_NUMBER

    def observed(handler, fiber, *arguments):
        try:
            return handler(fiber, *arguments)
        finally:
            observe(fiber)

    monkeypatch.setattr(Fiber, "complete_call", lambda *arguments: observed(complete, *arguments))
    wrapped = [each._replace(handler=partial(observed, each.handler)) for each in operations]
    monkeypatch.setattr(memory_calls, "_BY_NUMBER", wrapped)


def granting(folder):
    return {"dirs": [wetware.Dir(folder, "/data", writable=True)], "isolation": "shared"}


async def test_common_operations_take_few_host_calls(node, tmp_path, monkeypatch):
    expected = {"path.read_text()": 4, "path.write_text('a')": 3, "path.stat()": 1, "os.listdir(folder)": 7}
    setup = "path = pathlib.Path(folder, 'a')\nfor name in 'abcdefghij': path.with_name(name).write_text('a')"
    calls = []
    async with node.interpreter(**granting(tmp_path)) as python:
        after_each_call(monkeypatch, calls.append)
        for folder in "/tmp", "/data":
            assert (await python.run(f"import os, pathlib; {setup}", values={"folder": folder})).ok
            for source, count in expected.items():
                calls.clear()
                assert (await python.run(f"for _ in range(200): {source}")).ok
                assert len(calls) // 200 == count, (folder, source)


async def test_closing_a_file_releases_its_lock_without_a_further_call(node, tmp_path, monkeypatch):
    locked = []

    def note_lock(fiber):
        with (tmp_path / "a").open() as file:
            try:
                fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                locked.append(len(fiber.handles._types))

    async with node.interpreter(**granting(tmp_path)) as python:
        await python.run("import fcntl; file = open('/data/a', 'w'); fcntl.flock(file, fcntl.LOCK_EX)")
        after_each_call(monkeypatch, note_lock)
        assert (
            await python.run("import os; os.fstat(file.fileno()); os.fstat(file.fileno()); file.close()")
        ).ok
    assert locked[-1] == locked[-2], "the lock has outlasted the call that dropped the handle"


async def test_large_writes_and_appends_reach_a_granted_file(node, tmp_path):
    source = "with open('/data/a', {!r}) as file: file.write(bytes(range(256)) * 300)"
    for count, mode in enumerate(("wb", "ab"), 1):
        assert (await node.run(source.format(mode), **granting(tmp_path))).ok
        assert (tmp_path / "a").read_bytes() == bytes(range(256)) * 300 * count


LISTING = """
import os
folder = os.open("/data", os.O_RDONLY | os.O_DIRECTORY)
assert all(each.inode() == os.lstat(each.path).st_ino for each in os.scandir("/data"))
os.fstat(folder)
assert os.path.samestat(os.stat("..", dir_fd=folder), os.stat("/"))
for name in ("0", "../secret", "link"):
    try:
        print(name, os.stat(name, dir_fd=folder).st_size)
    except OSError:
        pass
"""


async def test_listing_stays_inside_the_grant(node, tmp_path):
    (granted := tmp_path / "granted").mkdir()
    for path in (tmp_path / "secret", *(granted / str(number) for number in range(50))):
        path.write_text("abc")
    (granted / "link").symlink_to("../secret")
    done = await node.run(LISTING, **granting(granted))
    assert (done.stdout, done.stderr) == ("0 3\n", "")
