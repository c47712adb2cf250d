"""A resumed process holds its former locks, and none of its descriptors names another file."""

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolated_node import BOTH_WAYS

from wetware import AsyncSandbox, Dir

pytestmark = PYTHON_GUESTS

IN_CHILD = """
import subprocess, sys
def in_child(source):
    done = subprocess.run([sys.executable, "-c", source], capture_output=True, text=True)
    return (done.stdout + done.stderr).splitlines()[-1]
"""
PROBE = """
import fcntl
def is_free(at, kind):
    with open("f", "r+") as file:
        try:
            fcntl.lockf(file, kind | fcntl.LOCK_NB, 1, at)
        except OSError:
            return 0
    return 1
print(*(is_free(at, fcntl.LOCK_SH) + is_free(at, fcntl.LOCK_EX) for at in (0, 1, 398, 399, 500, 1 << 50)))
"""
ERROR_OF = """
import errno, os
def error_of(call, *arguments, **options):
    try:
        call(*arguments, **options)
    except OSError as error:
        return errno.errorcode[error.errno]
"""


async def value_of(python, source, **options):
    result = await python.run(source, **options)
    assert result.ok, result.stderr
    return result.value


@pytest.mark.slow
@pytest.mark.parametrize("isolation", BOTH_WAYS)
async def test_transaction_keeps_other_processes_out_after_each_resume(node, isolation):
    begin = """import sqlite3
db = sqlite3.connect("a.db")
db.execute("create table t(x)")
db.execute("insert into t values (1)")
None"""
    other = "import sqlite3; sqlite3.connect('a.db', timeout=0).execute('delete from t'); print('let in')"
    async with node.interpreter(isolation=isolation) as python:
        await value_of(python, IN_CHILD + begin)
        async with (await python.fork(1))[0] as fork:
            saved = await fork.save()
    async with node.interpreter(start=saved, isolation=isolation) as python:
        assert "database is locked" in await value_of(python, f"in_child({other!r})")
        assert await value_of(python, "db.commit(); db.execute('select x from t').fetchone()[0]") == 1
        assert await value_of(python, f"in_child({other!r})") == "let in"


@pytest.mark.slow
async def test_command_that_wakes_a_sandbox_finds_its_locks():
    async with AsyncSandbox() as box:
        await value_of(box, "import fcntl; file = open('f', 'w'); fcntl.lockf(file, fcntl.LOCK_EX, 400)")
        await box.pause()
        assert (await box.commands.run(["python", "-c", PROBE])).stdout == "0 0 0 0 2 2\n"


@pytest.mark.slow
async def test_every_range_is_locked_again_through_a_descriptor_with_its_access(node):
    begin = """import fcntl
writer, reader = open("f", "w"), open("f")
for at in range(0, 400, 2):
    fcntl.lockf(writer, fcntl.LOCK_EX, 1, at)
fcntl.lockf(reader, fcntl.LOCK_SH, 0, 500)"""
    async with node.interpreter(values={"probe": PROBE}) as python:
        await value_of(python, IN_CHILD + begin)
        async with (await python.fork(1))[0] as fork:
            for each in python, fork:
                assert await value_of(each, "in_child(probe)") == "0 2 0 2 1 1"


async def test_descriptor_of_a_granted_folder_fails_after_a_resume(node, tmp_path):
    for name in "one", "two":
        (tmp_path / name).mkdir()
        (tmp_path / name / "file").touch()
    async with node.interpreter(dirs=[Dir(tmp_path, "/g", writable=True)]) as python:
        await value_of(python, ERROR_OF + "one = os.open('/g/one', os.O_RDONLY)")
        async with (await python.fork(1))[0] as fork:
            source = "two = os.open('/g/two', os.O_RDONLY); error_of(os.unlink, 'file', dir_fd=one)"
            assert await value_of(fork, source) == "ENXIO"
    assert len([*tmp_path.glob("*/file")]) == 2


async def test_new_grants_take_no_number_of_an_open_file(node, tmp_path):
    begin = """import os
os.mkdir("own")
file, folder, unused = open("own/a", "w+"), os.open("own", os.O_RDONLY), os.open("/mnt/data", os.O_RDONLY)
file.write("kept")"""
    check = "file.seek(0); [file.read(), os.stat('a', dir_fd=folder).st_size, os.listdir('/g2')]"
    (tmp_path / "granted").touch()
    async with node.interpreter() as python:
        await value_of(python, begin)
        saved = await python.save()
    dirs = {f"/g{number}": tmp_path for number in range(4)}
    async with node.interpreter(start=saved, dirs=dirs) as python, (await python.fork(1))[0] as fork:
        for each in python, fork:
            assert await value_of(each, check) == ["kept", 4, ["granted"]]
            assert await value_of(each, "os.path.samestat(os.fstat(unused), os.stat('/mnt/data'))")


async def test_folder_that_a_new_grant_covers_is_lost(node, tmp_path):
    async with node.interpreter() as python:
        await value_of(python, ERROR_OF + "os.mkdir('g'); folder = os.open('g', os.O_RDONLY)")
        saved = await python.save()
    async with node.interpreter(start=saved, dirs={"/g": tmp_path}) as python:
        assert await value_of(python, "error_of(os.fstat, folder)") == "ENXIO"
