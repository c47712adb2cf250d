"""The standard library in the sandbox, compared with Linux."""

import random
import time

import pytest
from guests_fixtures import PYTHON_GUESTS

from wetware import Dir, Node
from wetware.cli.session import fork

pytestmark = PYTHON_GUESTS

APPLY = """
import os, shutil, stat

def write(path, _):
    with open(path, "w") as file:
        file.write(path[-3:])

def read(path, _):
    with open(path) as file:
        return file.read()

OPERATIONS = {
    "write": write,
    "read": read,
    "mkdir": lambda path, _: os.mkdir(path),
    "rmdir": lambda path, _: os.rmdir(path),
    "unlink": lambda path, _: os.unlink(path),
    "rename": os.rename,
    "link": lambda path, other: os.link(path, other) if not os.path.islink(path) else None,
    "symlink": lambda path, other: os.symlink(os.path.basename(other.rstrip("/")), path),
    "same": os.path.samefile,
    "copy": lambda path, other: bool(shutil.copyfile(path, other)),
    "mode": lambda path, _: stat.S_IFMT(mode := os.stat(path).st_mode) | mode & stat.S_IRWXU,
    "list": lambda path, _: sorted(os.listdir(path)),
}

def apply(root, steps):
    os.mkdir(root)
    outcomes = []
    for name, path, other in steps:
        try:
            outcomes.append(OPERATIONS[name](f"{root}/{path}", f"{root}/{other}"))
        except OSError:
            outcomes.append("refused")
    return outcomes
"""


@pytest.mark.parametrize("place", ["tree", "granted"])
async def test_random_file_operations_match_linux(node, tmp_path, place):
    native = {}
    exec(APPLY, native)
    chance = random.Random(1)
    paths = [*"abc" * 4, "a/", "b/", "c/", "a/b", "a/c", "b/a"]
    if place == "granted":  # the engine resolves these paths, and has its own rules for trailing slashes
        paths = [path.rstrip("/") for path in paths]
    histories = [
        [[chance.choice(list(native["OPERATIONS"])), *chance.choices(paths, k=2)] for _ in range(30)]
        for _ in range(40 if place == "tree" else 15)
    ]
    result = await node.run(
        f"{APPLY}\n[apply(f'{{top}}/in{{n}}', steps) for n, steps in enumerate(histories)]",
        values={"histories": histories, "top": "/data" if place == "granted" else "/tmp"},
        dirs=[Dir(tmp_path, "/data", writable=True)],
    )
    assert result.ok, result.stderr
    for number, steps in enumerate(histories):
        expected = native["apply"](tmp_path / f"native{number}", steps)
        for count, (found, right) in enumerate(zip(result.value[number], expected, strict=True), 1):
            assert found == right, str(steps[:count])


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


@pytest.mark.parametrize(
    ("source", "value"),
    [
        ("from datetime import datetime\ndatetime.strptime('Nov 17', '%b %d').month", 11),
        ("import getpass, os\ngetpass.getuser(), os.geteuid(), os.getgid()", ["root", 0, 0]),
        ("import shutil\nopen('a', 'wb', 0).write(bytes(4096))\nshutil.disk_usage('.').used", 4096),
        (
            "import datetime as d, decimal\n{d.date(2025, 1, 2): decimal.Decimal('1.10')}",
            {"2025-01-02": "1.10"},
        ),
        ("import decimal\n{decimal.Decimal(1): 1, '1': 2}", None),
    ],
)
async def test_common_os_and_time_calls_return_plausible_values(node, source, value):
    result = await node.run(source)
    assert (result.ok, result.value) == (True, value), result.stderr


@pytest.mark.parametrize(
    ("source", "hint"),
    [
        ("import seaborn", "needs matplotlib"),
        ("import cgi", "was removed"),
        ("len(range(10**10))", "32 bits"),
    ],
)
async def test_hint_names_the_cause(node, source, hint):
    assert hint in (await node.run(source)).stderr.rpartition("hint:")[2]


async def test_sqlite_lock_is_released_when_its_process_exits(node, tmp_path):
    dirs = [Dir(tmp_path, "/data", writable=True)]
    connect = "import os, sqlite3\ndb = sqlite3.connect('/data/a.db', timeout=0)\n"
    write = "db.executescript('create table t(x); insert into t values (1); begin; delete from t')\n"
    await node.run(f"{connect}{write}os.mkdir('/data/mine.lock')\nos._exit(1)", dirs=dirs)
    assert (await node.run(f"{connect}db.execute('select x from t').fetchall()", dirs=dirs)).value == [[1]]
    assert (tmp_path / "mine.lock").is_dir()


@pytest.mark.slow
async def test_session_saved_in_a_transaction_keeps_its_lock_and_forks_are_reseeded(tmp_path):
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
