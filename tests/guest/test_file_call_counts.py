"""Common file operations make few host calls."""

import fcntl

from guests_fixtures import PYTHON_GUESTS

import wetware
from wetware.wasm.fiber import Fiber

pytestmark = PYTHON_GUESTS


def record_calls(monkeypatch, owner, name):
    """Return a list that receives the first argument of each call of a method."""
    calls, method = [], getattr(owner, name)
    monkeypatch.setattr(owner, name, lambda self, *given: calls.append(given[0]) or method(self, *given))
    return calls


def granting(folder):
    return {"dirs": [wetware.Dir(folder, "/data", writable=True)], "isolation": "shared"}


async def test_reading_a_small_text_file_takes_eight_host_calls(node, monkeypatch):
    async with node.interpreter(isolation="shared") as python:
        await python.run("import pathlib; path = pathlib.Path('a'); path.write_text('a')")
        calls = record_calls(monkeypatch, Fiber, "complete_call")
        assert (await python.run("for _ in range(200): assert path.read_text() == 'a'")).ok
        assert len(calls) // 200 == 8


async def test_closing_a_file_releases_its_lock_without_a_further_call(node, tmp_path, monkeypatch):
    locked, complete = [], Fiber.complete_call

    def note_lock(fiber, errno):
        with (tmp_path / "a").open() as file:
            try:
                fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                locked.append(len(fiber.handles._types))
        complete(fiber, errno)

    async with node.interpreter(**granting(tmp_path)) as python:
        await python.run("import fcntl; file = open('/data/a', 'w'); fcntl.flock(file, fcntl.LOCK_EX)")
        monkeypatch.setattr(Fiber, "complete_call", note_lock)
        assert (await python.run("import os; os.fstat(file.fileno()); file.close()")).ok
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
for name in ("0", "..", "../secret", "link"):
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
