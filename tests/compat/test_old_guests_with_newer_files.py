"""A saved interpreter keeps its open files across versions, and overwrites none that is newer than it."""

import subprocess
import sys
from operator import add

import pytest
from guests_fixtures import PYTHON_GUESTS
from versions import checkout_or_skip, environment, formats

import wetware

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]

SAVE = """
import asyncio, sys, wetware
async def main():
    async with wetware.Node() as node:
        for name in ("used", "unused"):
            async with node.interpreter(keep=name) as python:
                assert (await python.run(sys.argv[1])).ok
asyncio.run(main())
"""
OPEN = """
import os, sqlite3, tempfile
text, log, raw = open('text', 'w'), open('log', 'ab', 0), os.open('raw', os.O_RDWR | os.O_CREAT)
nameless = tempfile.TemporaryFile(); nameless.write(b'n')
db = sqlite3.connect('db', isolation_level=None); db.execute('create table t (x)')
"""
WRITES = "text.write('{0}'); text.flush()", "os.write(raw, b'{0}')", "db.execute('insert into t select {0}')"
READ = """
log.write(b'2'); nameless.seek(0)
[*(open(name).read() for name in ('text', 'raw', 'log')), nameless.read(),
 *sqlite3.connect('db').execute('select sum(x) from t').fetchone()]
"""


def save_with(version, source, folder):
    """Run a snippet in two sessions that an earlier version saves. Return the directory of its data."""
    env = environment(checkout_or_skip(version), folder)
    # Format 4 reads a file through a view that Python 3.14 frees late, so its next write may fail.
    repair = "from wetware.wasm.wasi2 import file_tree; file_tree.memoryview = bytes" if version == 4 else ""
    subprocess.run([sys.executable, "-c", repair + SAVE, source], env=env, check=True)
    return env["WW_DATA"]


@pytest.mark.nightly
@pytest.mark.parametrize("version", formats(first=4, last=7))
async def test_open_files_fail_on_use_unless_they_append(version, tmp_path, monkeypatch):
    monkeypatch.setenv("WW_DATA", save_with(version, OPEN, tmp_path))
    async with wetware.Node() as node:
        for name in ("used", "unused"):
            async with node.interpreter(keep=name) as python:
                assert (await python.run("\n".join(WRITES).format(1))).stderr == ""
                await python.run("log.write(b'1'); os._exit(3)")
            if name == "unused":
                async with node.interpreter(keep=name):  # it is saved before any snippet
                    pass
            async with node.interpreter(keep=name) as python:
                results = [await python.run(each.format(2)) for each in WRITES]
                assert (await python.run(READ)).value == ["1", "1", "12", b"n", 1]
                assert not any(each.ok for each in results)


@pytest.mark.parametrize("version", formats(first=4))
async def test_session_of_an_earlier_version_resumes_with_its_open_files(version, tmp_path, monkeypatch):
    monkeypatch.setenv("WW_DATA", save_with(version, OPEN + "\n".join(WRITES).format(1), tmp_path))
    async with wetware.Node() as node:
        for name, isolation in ("used", "shared"), ("unused", "process"):
            async with node.interpreter(keep=name, isolation=isolation, capabilities={"add": add}) as python:
                assert (await python.run("await add(1, 2)")).value == 3
                assert (await python.run("\n".join(WRITES).format(2))).stderr == ""
                assert (await python.run(READ)).value == ["12", "12", "2", b"n", 3]
