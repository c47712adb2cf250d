"""A snippet's files are the same for `open`, imports, SQLite and other native code, however it exits."""

import gzip

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolation_modes import ISOLATED_TOO, OTHER_MODE_NIGHTLY

from wetware import Dir, Limits
from wetware.process.reasons import Exited, Limit

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow, OTHER_MODE_NIGHTLY]

WRITES = """
import gzip
rows, packed = open("rows", "w"), gzip.open("packed", "wt")
rows.write("one")
packed.write("two")
"""


@pytest.fixture(params=["shared", "process"])
def run(node, request):
    """Run a snippet in each isolation mode."""

    async def run(source, **options):
        return await node.run(source, isolation=request.param, **options)

    return run


async def test_native_code_sees_snippet_files(run):
    source = """
import dbm, runpy, shelve, sqlite3
import helper, package.inner
with shelve.open("kept") as kept:
    kept["tea"] = [2.5]
base = sqlite3.connect("notes.db")
base.execute("create table notes (text)")
base.execute("insert into notes values ('tea')")
base.commit()
base.close()
with shelve.open("kept") as kept:
    found = kept["tea"]
again = runpy.run_path("helper.py")["x"]
(helper.x, package.inner.y, again, found, open("notes.db", "rb").read(6), dbm.whichdb("kept"))
"""
    files = {"helper.py": "x = 1", "package/__init__.py": "", "package/inner.py": "y = 2"}
    result = await run(source, files=files)
    assert result.value == (1, 2, 1, [2.5], b"SQLite", "dbm.sqlite3"), result.stderr
    assert sorted(result.files) == ["kept", "notes.db"]


@ISOLATED_TOO
async def test_open_files_are_flushed_at_exit_even_if_a_function_still_references_them(run):
    source = """
import gzip
class Log:
    def __init__(self): self.file = open("log", "w")
    def __del__(self): self.file.write("last")
rows, packed, log = open("rows", "w"), gzip.open("packed", "wt"), Log()
def write(): rows.write("one"); packed.write("two")
write()
"""
    result = await run(source)
    assert (result.stderr, result.files["rows"], result.files["log"]) == ("", b"one", b"last")
    assert gzip.decompress(result.files["packed"]) == b"two"


@pytest.mark.parametrize(("end", "code"), [("None", 0), ("import sys; sys.exit(3)", 3), ("1 / 0", 1)])
async def test_open_files_are_flushed_at_exit(run, end, code):
    result = await run(WRITES + end)
    assert (result.exit_code, result.files["rows"]) == (code, b"one")
    assert gzip.decompress(result.files["packed"]) == b"two"


async def test_os_exit_keeps_flushed_files(run):
    result = await run("import os\nopen('a', 'w').write('1')\nopen('b', 'w', 1).write('2\\n3')\nos._exit(7)")
    assert (result.exit_code, result.files["a"]) == (7, b"1")


async def test_finalizers_and_atexit_handlers_run(node):
    source = """
import atexit, helper
class Last:
    def __del__(self): print("last", name)
name, last = "one", Last()
atexit.register(lambda: open("late", "w").write("4"))
helper.file.write("5")
None
"""
    result = await node.run(source, files={"helper.py": "file = open('its', 'w')"})
    assert (result.stdout, result.files, result.stderr) == ("last one\n", {"late": b"4", "its": b"5"}, "")


async def test_session_flushes_files_after_each_snippet(node):
    async with node.interpreter(files={"a.py": "x = 1"}) as python:
        assert (await python.run("import a; a.x")).value == 1
        assert (await python.run("log = open('log', 'a+'); log.write('1\\n')")).files == {"log": b"1\n"}
        result = await python.run("log.write('2\\n'); log.seek(0); log.read()", files={"b.py": "y = 2"})
        assert (result.value, result.files) == ("1\n2\n", {"log": b"1\n2\n"})
        result = await python.run("import b, sys; log.write(str(b.y)); sys.exit(4)")
        assert (result.reason, result.files) == (Exited(4), {"log": b"1\n2\n2"})


async def test_snippet_starts_in_an_empty_root_directory_and_can_use_tmp_and_dev_null(node, tmp_path):
    (tmp_path / "a.txt").write_text("x")
    source = """
import os, pathlib, tempfile
open(os.devnull, "w").write("gone")
tempfile.NamedTemporaryFile(delete=False).close()
seen = [os.listdir(), os.getcwd(), str(pathlib.Path.home()), len(os.listdir("/tmp"))]
os.chdir("/data")
[*seen, open("a.txt").read(), os.getcwd(), os.environ["HOME"]]
"""
    result = await node.run(source, dirs=[Dir(tmp_path, "/data")])
    assert (result.value, result.files) == ([[], "/", "/", 1, "x", "/data", "/"], {}), result.stderr


async def test_zoneinfo_data_is_available(run):
    source = """
from datetime import datetime
from zoneinfo import ZoneInfo, available_timezones
found = datetime(2024, 7, 1, 12, tzinfo=ZoneInfo("Europe/Berlin")).isoformat()
(found, "Asia/Tokyo" in available_timezones())
"""
    assert (await run(source)).value == ("2024-07-01T12:00:00+02:00", True)


async def test_files_count_toward_the_memory_limit(run):
    source = """
def fill(path):
    with open(path, "wb", 0) as file:
        try:
            while True: file.write(bytes(1 << 20))
        except OSError as error:
            return error.strerror, file.tell() >> 20
full = fill("/tmp/a")
open("/tmp/a", "w").close()
(fill("b"), full, len(bytes(5 << 20)) >> 20)
"""
    result = await run(source, limits={"memory": "100MiB"})
    assert result.ok, result.stderr
    (why, most), (why_again, held), free = result.value
    assert (why, why_again, most, free) == (*["No space left on device"] * 2, 16, 5)
    assert 16 < held < 100


async def test_concurrent_appends_lose_no_data(node, tmp_path):
    source = """
with open("/data/log", "ab", buffering=0) as log:
    for _ in range(300): log.write(b"line\\n")
with open("/data/own", "a+") as own:
    own.write("1\\n2\\n")
    own.seek(0)
    first, where = own.readline(), own.tell()
    own.write("3\\n")
    last = own.tell(), own.read()
    own.seek(where)
    (first, where, last, own.read())
"""
    import asyncio

    there = Dir(tmp_path, "/data", writable=True)
    results = await asyncio.gather(
        *(node.run(source.replace("own", f"own{n}"), dirs=[there]) for n in range(3))
    )
    assert (tmp_path / "log").read_bytes() == b"line\n" * 900
    assert [result.stderr for result in results] == [""] * 3


@ISOLATED_TOO
async def test_oversized_result_value_or_output_is_reported_as_an_exceeded_limit(node):
    number = 10**5000
    result = await node.run("[-(10 ** 5000), {1: 10 ** 5000}]")
    assert (result.value, result.ok) == ([-number, {1: number}], True)
    result = await node.run("'x' * 5_000_000")
    assert (result.value, result.ok, result.value_repr[:3]) == (None, False, "'xx")
    assert (result.reason.which, result.reason.used) == ("value", 5_000_002)
    async with node.interpreter(limits=Limits(output="1KiB")) as python:
        result = await python.run("print('x' * 5000)")
        # A worker may be interrupted before the snippet ends. Then the traceback is part of the output.
        assert len(result.stdout_bytes + result.stderr_bytes) == 1024
        assert result.stdout.startswith("x" * 100)
        assert result.reason in [Limit("output", used, 1024) for used in (5000, 5001)]
        assert (await python.run("'x' * 5_000_000")).reason.which == "value"
        assert (await python.run("1")).value == 1
