"""The standard library in the sandbox, compared with Linux."""

import json
import os
import subprocess
import sys
import time
from datetime import date
from decimal import Decimal
from pathlib import Path

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolation_modes import OTHER_MODE_NIGHTLY

from wetware import Dir, Node
from wetware.cli.session import fork
from wetware.process.reasons import Exited

pytestmark = [*PYTHON_GUESTS, OTHER_MODE_NIGHTLY]


async def test_copying_a_link_onto_its_target_is_refused(node, tmp_path):
    (tmp_path / "report").write_text("kept")
    (tmp_path / "latest").symlink_to("report")
    source = "import shutil\nshutil.copy('/data/latest', '/data/report')"
    result = await node.run(source, dirs=[Dir(tmp_path, "/data", writable=True)])
    assert "SameFileError" in result.stderr
    assert (tmp_path / "report").read_text() == "kept"


async def test_strftime_directives_match_glibc(node):
    formats = ["%l:%M %P", "%k|%-l|%_d|%0e|%5d", "%^a %#b %#p %10B", "100%", "%Q %%l", "%-j %G-%V %Ey %r"]
    moment = (2025, 6, 9, 15, 4, 5, 0, 160, 0)
    source = "import time\n[time.strftime(each, tuple(moment)) for each in formats]"
    result = await node.run(source, values={"formats": formats, "moment": moment})
    assert result.value == [time.strftime(each, moment) for each in formats]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("source", "value"),
    [
        ("from datetime import datetime\ndatetime.strptime('Nov 17', '%b %d').month", 11),
        ("import getpass, os\ngetpass.getuser(), os.geteuid(), os.getgid()", ("root", 0, 0)),
        ("import shutil\nopen('a', 'wb', 0).write(bytes(4096))\nshutil.disk_usage('.').used", 4096),
        (
            "import datetime as d, decimal\n{d.date(2025, 1, 2): decimal.Decimal('1.10')}",
            {date(2025, 1, 2): Decimal("1.10")},
        ),
        ("import os\nos.write(os.open('a', os.O_CREAT | os.O_WRONLY), bytes(200_000))", 200_000),
        (
            (
                "open('a', 'w').write('01234')\nf = open('a', 'r+b', 0)\n"
                "f.write(b'a'), f.read(2), f.write(b'b')\nopen('a').read()"
            ),
            "a12b4",
        ),
    ],
)
async def test_common_os_and_time_calls_return_plausible_values(node, source, value):
    result = await node.run(source)
    assert (result.ok, result.value) == (True, value), result.stderr


@pytest.mark.slow
@pytest.mark.parametrize(
    ("source", "hint"),
    [
        ("import seaborn", "needs matplotlib"),
        ("import cgi", "was removed"),
        ("len(range(10**10))", "32 bits"),
        ("import sqlite3\nsqlite3.connect('').execute('create virtual table t using fts5(x)')", "full-text"),
    ],
)
async def test_unsupported_operation_gets_a_hint_that_names_the_cause(node, source, hint):
    assert hint in (await node.run(source)).stderr.rpartition("hint:")[2]


async def test_missing_locale_gives_a_warning(node):
    source = "import locale\nlocale.setlocale(locale.LC_ALL, 'C')\nlocale.setlocale(locale.LC_ALL, 'de_DE')"
    result = await node.run(source)
    assert (result.ok, result.stderr.count("only the C locale")) == (True, 1)


LOCAL_TIMES = """
import os, time
from datetime import datetime
seen = [time.tzname[0]]
for zone in zones:
    os.environ["TZ"] = zone
    time.tzset()
    seen.append([*time.tzname, time.timezone, time.altzone, time.daylight])
    for seconds in (-86_400, 1_736_000_000, 1_743_296_400, 1_751_000_000, 1_761_440_400, 4_000_000_000):
        local, moment = time.localtime(seconds), datetime.fromtimestamp(seconds)
        seen.append([*local, local.tm_zone, time.ctime(seconds), time.strftime("%s %z %Z", local)])
        seen.append([time.mktime(local), moment.timestamp(), moment.fold, str(moment.astimezone())])
    seen.append([time.mktime((2025, month, 9, 12, 0, 0, 0, 0, dst)) for month in (1, 7) for dst in (-1, 0)])
"""


@pytest.mark.slow
@pytest.mark.skipif(not Path("/usr/share/zoneinfo/Europe").is_dir(), reason="the C library has no time zones")
async def test_local_time_follows_tz_as_on_linux(node):
    zones = ["Europe/Berlin", ":America/New_York", "Asia/Kolkata", "UTC", "JST-9", "<-03>3"]
    source = f"zones = {zones!r}{LOCAL_TIMES}import json\nprint(json.dumps(seen))"
    environment = {"TZ": "CET-1CEST,M3.5.0,M10.5.0/3"}
    result = await node.run(source, env=environment)
    assert result.ok, result.stderr
    assert json.loads(result.stdout) == json.loads(native_output(source, environment))


def native_output(source, environment):
    command = [sys.executable, "-c", source]
    return subprocess.run(command, env=os.environ | environment, capture_output=True, check=True).stdout


@pytest.mark.search
@pytest.mark.slow
async def test_forks_of_a_saved_session_keep_its_sqlite_lock_and_get_new_random_seeds(tmp_path):
    begin = (
        "import random, sqlite3\ndb = sqlite3.connect('a.db')\ndb.executescript('begin; create table t(x)')"
    )
    async with Node(blob_dir=tmp_path) as node:
        async with node.interpreter(keep="ada") as python:
            await python.run(begin)
        drawn = set()
        for name in ("eve", "bob"):
            fork.callback(session="ada", name=name, blobs=tmp_path)
            async with node.interpreter(keep=name) as python:
                drawn.add((await python.run("random.random()")).value)
                other = await python.run("sqlite3.connect('a.db', timeout=0).execute('create table u(x)')")
                assert "locked" in other.stderr
                assert (await python.run("db.commit()")).ok
        assert len(drawn) == 2


DUPLICATES = """
import fcntl, os, tempfile
os.chdir(tempfile.mkdtemp() if folder is None else folder)
first = os.open("a", os.O_RDWR | os.O_CREAT)
second = os.dup(first)
third = os.dup(second)
os.write(first, b"ab"), os.write(second, b"cd"), os.write(first, b"ef")
seen = [os.lseek(third, 0, os.SEEK_CUR), os.lseek(third, 1, os.SEEK_SET)]
seen += os.read(first, 2), os.read(second, 1)
fcntl.flock(first, fcntl.LOCK_EX)
other = os.open("a", os.O_WRONLY | os.O_APPEND)
for descriptor in (first, third, second):
    os.lseek(descriptor, 0, os.SEEK_CUR)
    os.close(descriptor)
    try:
        seen.append(fcntl.flock(other, fcntl.LOCK_EX | fcntl.LOCK_NB))
    except BlockingIOError:
        seen.append("locked")
copy = os.dup(other)
os.write(copy, b"gh")
print(seen, open("a").read(), bool(fcntl.fcntl(copy, fcntl.F_GETFL) & os.O_APPEND))
"""


@pytest.mark.slow
@pytest.mark.parametrize("folder", [None, "/data"])
async def test_duplicated_descriptors_share_offset_flags_and_lock(node, tmp_path, folder):
    result = await node.run(f"folder = {folder!r}{DUPLICATES}", dirs=[Dir(tmp_path, "/data", writable=True)])
    expected = native_output(f"folder = None{DUPLICATES}", {"TMPDIR": str(tmp_path)})
    assert result.stdout == expected.decode(), result.stderr


@pytest.mark.slow
async def test_resumed_session_keeps_append_mode_and_the_shared_offset_of_duplicated_descriptors(node):
    opening = """import os
first = os.open('a', os.O_RDWR | os.O_CREAT)
second = [os.dup(first) for _ in range(1200)][-1]  # more than a process can have open files
end = os.open('a', os.O_WRONLY | os.O_APPEND)
os.write(first, b'a')"""
    writing = "os.write(second, b'b'), os.write(first, b'c'), os.write(end, b'd')\nopen('a').read()"
    async with node.interpreter() as python:
        await python.run(opening)
        saved = await python.save()
    async with node.interpreter(start=saved) as python:
        assert (await python.run(writing)).value == "abcd"


CPU_CLOCKS = """
import os, threading, time
def compute(seconds):
    began = time.thread_time()
    while time.thread_time() - began < seconds:
        pass
def clocks():
    return time.monotonic(), time.process_time(), time.thread_time(), os.times().user
before = clocks()
thread = threading.Thread(target=compute, args=[0.05])
thread.start()
thread.join()
time.sleep(0.1)
[now - then for now, then in zip(clocks(), before)]
"""


@pytest.mark.parametrize("isolation", ["shared", pytest.param("process", marks=pytest.mark.slow)])
async def test_cpu_clocks_count_neither_waiting_nor_other_threads(node, isolation):
    elapsed, process, thread, user = (await node.run(CPU_CLOCKS, isolation=isolation)).value
    assert thread > 0
    assert thread + 0.049 <= process <= elapsed - 0.09
    assert 0.05 <= user <= elapsed - 0.09


@pytest.mark.slow
async def test_cpu_time_is_not_reset_when_a_session_resumes(node):
    async with node.interpreter() as python:
        before = (await python.run("import time\nsum(range(200_000))\ntime.process_time()")).value
        saved = await python.save()
    async with node.interpreter(start=saved) as python:
        assert (await python.run("time.process_time()")).value > before


async def test_too_deeply_nested_source_is_not_reported_as_exceeding_the_memory_limit(node, tmp_path):
    source = "-" * 10_000 + "1"
    async with node.interpreter() as python:
        results = [await python.run(source), await node.run(source)]
    for result in results:
        assert result.reason == Exited(1)
        assert "nested too deeply" in result.stderr
    (tmp_path / "nested.py").write_text(source)
    assert await (await node.spawn(tmp_path / "nested.py")).monitor() == Exited(1)


@pytest.mark.parametrize("isolation", ["shared", pytest.param("process", marks=pytest.mark.slow)])
async def test_disk_usage_of_a_granted_directory(node, tmp_path, isolation):
    source = "import shutil\nshutil.disk_usage('/data').total"
    result = await node.run(source, dirs=[Dir(tmp_path, "/data")], isolation=isolation)
    disk = os.statvfs(tmp_path)
    assert result.value == pytest.approx(disk.f_blocks * disk.f_frsize, rel=0.01), result.stderr


async def test_program_cannot_make_a_directory_private_by_locking_it(node, tmp_path):
    dirs = [Dir(tmp_path, "/data")]
    async with node.interpreter(dirs=dirs) as python:
        result = await python.run(
            "import fcntl, os\nfcntl.lockf(os.open('/data', os.O_RDONLY), fcntl.LOCK_SH)"
        )
        assert result.ok, result.stderr
        assert (await node.run("1", dirs=dirs)).ok
