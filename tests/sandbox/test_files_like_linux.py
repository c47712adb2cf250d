"""Files in the sandbox, compared with Linux: random operations, permission bits, locks and SQLite."""

import fcntl
import os
import random
import sqlite3
import stat
import struct
from contextlib import ExitStack, closing
from pathlib import Path

import file_operations
import pytest
from guests_fixtures import PYTHON_GUESTS
from isolation_modes import DEFAULT_MODE_ONLY, OTHER_MODE_NIGHTLY
from shared_files import opening_module, sandbox_process

from wetware import Dir, Node
from wetware.base.system.range_locks import F_OFD_SETLK, READ_LOCK, WRITE_LOCK, range_lock_request
from wetware.wasm.files import delayed_closes
from wetware.wasm.python.command_files import shell_commands

pytestmark = [*PYTHON_GUESTS, OTHER_MODE_NIGHTLY]

LONG = {"cpu": "300s", "deadline": "380s"}
APPLY = Path(file_operations.__file__).read_text()
PATHS = [*"abc" * 5, "a/", "b/", "c/", "a/b", "a/c", "b/a", "a/b/", "a/../b"]
NAMES = [*file_operations.OPERATIONS, *["write", "mkdir", "symlink", "open", "open", "flock", "flock"] * 2]
CONNECT = "import os, sqlite3\ndb = sqlite3.connect('/data/a.db', timeout=0, isolation_level=None)\n"


@pytest.fixture(autouse=True)
def usual_umask():
    before = os.umask(0o022)
    yield
    os.umask(before)


@pytest.fixture
def dirs(tmp_path):
    return [Dir(tmp_path, "/data", writable=True)]


@pytest.fixture
def database(tmp_path):
    """A connection of this process to the database that `CONNECT` opens."""
    with closing(sqlite3.connect(tmp_path / "a.db", timeout=0, isolation_level=None)) as connection:
        connection.executescript("create table t(x); insert into t values (1), (2)")
        yield connection


async def value_of(python, source, **options):
    result = await python.run(source, **options)
    assert result.ok, result.stderr
    return None if result.value_repr.startswith("<sqlite3.Cursor") else result.value


def history(seed):
    chance = random.Random(seed)
    return [[chance.choice(NAMES), *chance.choices(PATHS, k=2), chance.randrange(1000)] for _ in range(50)]


@pytest.mark.search
@pytest.mark.slow
@pytest.mark.parametrize(
    ("top", "seeds"),
    [
        ("/tmp", range(20)),
        ("/data", range(8)),
        pytest.param("/tmp", range(20, 1000), marks=pytest.mark.soak),  # more would exceed a value's size
        pytest.param("/tmp", range(1000, 2000), marks=pytest.mark.soak),
        pytest.param("/data", range(8, 1000), marks=pytest.mark.soak),
    ],
)
async def test_random_file_operations_match_linux(node, tmp_path, dirs, top, seeds):
    source = APPLY + "\n[apply(f'{top}/guest{seed}', steps) for seed, steps in histories]"
    histories = [[seed, history(seed)] for seed in seeds]
    found = await value_of(node, source, values={"histories": histories, "top": top}, dirs=dirs, limits=LONG)
    differences = []
    for (seed, steps), outcomes in zip(histories, found, strict=True):
        expected = file_operations.apply(tmp_path / f"native{seed}", steps)
        rows = enumerate(zip(steps, outcomes, expected, strict=True))
        differences += [f"seed {seed}, step {at}: {row}" for at, row in rows if row[1] != row[2]][:1]
    assert not differences, "\n".join(differences)


async def test_chmod_in_a_granted_directory_cannot_set_unsafe_modes(node, tmp_path, dirs):
    tmp_path.chmod(0o700)
    source = """
import os, tempfile
os.chdir("/data")
os.mkdir("folder")
for name, mode in ("open", 0o777), ("closed", 0), ("setuid", 0o4755), ("setgid", 0o2755):
    open(name, "w").close()
    try:
        os.chmod(name, mode)
    except PermissionError:
        print(name)
os.chmod("folder", 0o500)
os.chmod("/data", 0o755)
os.rename(tempfile.mkstemp(dir=".")[1], "private")
"""
    result = await node.run(source, dirs=dirs)
    assert (result.ok, result.stdout.split()) == (True, ["setuid", "setgid"]), result.stderr
    assert result.stderr.count("warning: 'open' got the mode 755 instead of 777") == 1
    modes = {path.name: stat.S_IMODE(path.stat().st_mode) for path in (tmp_path, *tmp_path.iterdir())}
    assert modes == {
        tmp_path.name: 0o700,
        "folder": 0o700,
        "private": 0o600,
        "open": 0o755,
        "closed": 0o400,
        "setuid": 0o644,
        "setgid": 0o644,
    }


@pytest.mark.slow
@pytest.mark.skipif(not shell_commands(), reason="the shell package is not installed")
@pytest.mark.parametrize("isolation", ["shared", "process"])
async def test_only_a_mode_that_stays_incomplete_gives_a_warning(node, tmp_path, dirs, isolation):
    (tmp_path / "shared").write_text("a")
    (tmp_path / "shared").chmod(0o664)
    quiet = "sed -i s/a/b/ shared; cp shared own; chmod +x own; mkdir -m 700 d; tar c own | tar x -C d"
    async with node.interpreter(dirs=dirs, isolation=isolation) as python:
        for command, warning in (
            (f"{quiet}; git init -q", ""),
            ("cp -p shared copy", "'copy' got the mode 644 instead of 664"),
            ("tar c shared | tar xp -C d", "'d/shared' got the mode 644 instead of 664"),
            ("chmod 777 d", "'d' got the mode 755 instead of 777"),
            ("python -c 'import os; os.chmod(\"own\", 0)'", "'own' got the mode 400 instead of 000"),
        ):
            result = await python.commands.run(command, cwd="/data")
            assert (result.ok, result.stderr.partition(",")[0].removeprefix("warning: ")) == (True, warning)
        chmod = "import os; os.chmod('/data/own', 0o666)"
        assert "got the mode 644 instead of 666" in (await python.run(chmod)).stderr
        assert not (await python.run(f"{chmod}; os.chmod('/data/own', 0o644)")).stderr


@pytest.mark.slow
@pytest.mark.parametrize(("name", "writable"), [("file", False), ("link", True), ("../outside", True)])
async def test_chmod_is_refused_outside_a_writable_directory(node, tmp_path, name, writable):
    (tmp_path / "in").mkdir()
    files = tmp_path / "outside", tmp_path / "in/file"
    for file in files:
        file.touch(0o600)
    (tmp_path / "in/link").symlink_to("../outside")
    dirs = [Dir(tmp_path / "in", "/data", writable=writable)]
    result = await node.run(f"import os\nos.chmod('/data/{name}', 0o644)", dirs=dirs)
    assert result.error.name == ("FileNotFoundError" if writable else "PermissionError")
    assert [stat.S_IMODE(file.stat().st_mode) for file in files] == [0o600, 0o600]


@pytest.mark.slow
async def test_archive_keeps_modes_when_packed_and_unpacked(node):
    source = """
import os, tarfile
os.close(os.open("run.sh", os.O_CREAT | os.O_WRONLY, 0o750))
with tarfile.open("all.tar", "w") as archive:
    archive.add("run.sh")
tarfile.open("all.tar").extractall("out")
os.stat("out/run.sh").st_mode & 0o777
"""
    assert await value_of(node, source) == 0o750


@pytest.mark.slow
@pytest.mark.parametrize("isolation", ["shared", pytest.param("process", marks=pytest.mark.slow)])
async def test_flock_blocks_other_processes_until_the_holder_exits(node, tmp_path, dirs, isolation):
    take = (
        "import fcntl, os\nfile = open('/data/lock', 'w')\nfcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)\n"
    )
    with (tmp_path / "lock").open("w") as native:
        async with node.interpreter(dirs=dirs, isolation=isolation) as python:
            await value_of(python, f"{take}fcntl.lockf(file, fcntl.LOCK_EX)\nos.chmod('/data/lock', 0o600)")
            assert "BlockingIOError" in (await node.run(take, dirs=dirs)).stderr
            for lock in fcntl.flock, fcntl.lockf:
                with pytest.raises(BlockingIOError):
                    lock(native, fcntl.LOCK_EX | fcntl.LOCK_NB)
        await value_of(node, take.replace(" | fcntl.LOCK_NB", ""), dirs=dirs)
    assert stat.S_IMODE((tmp_path / "lock").stat().st_mode) == 0o600


@pytest.mark.slow
async def test_number_of_locked_ranges_is_limited(node, dirs):
    source = """
import errno, fcntl
file = open("/data/lock", "w")
for at in range(600):
    fcntl.lockf(file, fcntl.LOCK_EX, 1, at)
    fcntl.lockf(file, fcntl.LOCK_UN, 1, at)
try:
    for at in range(600):
        fcntl.lockf(file, fcntl.LOCK_EX, 1, 2 * at)
except OSError as error:
    print(at, errno.errorcode[error.errno])
"""
    assert (await node.run(source, dirs=dirs)).stdout == "256 ENOLCK\n"


@pytest.mark.slow
@pytest.mark.parametrize("top", ["/tmp", "/data"])
async def test_sqlite_connections_in_one_process_lock_each_other_as_on_linux(node, tmp_path, dirs, top):
    source = """
import sqlite3
first = sqlite3.connect(path)
first.executescript("create table t(x); insert into t values (1), (2), (3)")
first.close()
uris = [f"file:{path}?mode=ro", path, path]
connections = [sqlite3.connect(uri, timeout=0, isolation_level=None, uri=True) for uri in uris]
outcomes = []
for number, statement in steps:
    try:
        outcomes.append([list(row) for row in connections[number].execute(statement)])
    except sqlite3.OperationalError as error:
        outcomes.append(str(error))
for connection in connections:
    connection.close()
outcomes
"""
    statements = ["begin", "begin immediate", "begin exclusive", "commit", "commit", "rollback"]
    statements += ["select sum(x) from t", "insert into t values (1)"] * 2
    chance = random.Random(1)
    steps = [[0, "begin"], [0, "select * from t"], [1, "begin immediate"]]
    steps += [[chance.randrange(3), chance.choice(statements)] for _ in range(150)]
    steps = [
        [number, sql] for number, sql in steps if number or sql.split()[-1] not in ("immediate", "exclusive")
    ]
    native = {"path": str(tmp_path / "native.db"), "steps": steps}
    exec(source, native)
    found = await value_of(node, source, values={"path": f"{top}/a.db", "steps": steps}, dirs=dirs)
    assert found == native["outcomes"]


@pytest.mark.slow
async def test_threads_wait_for_each_others_transactions(node):
    source = """
import sqlite3, time
from concurrent.futures import ThreadPoolExecutor
sqlite3.connect("a.db").executescript("create table t(x); insert into t values (0)")

def increment(_):
    db = sqlite3.connect("a.db", timeout=60, isolation_level=None)
    db.execute("begin immediate")
    [(count,)] = db.execute("select x from t")
    time.sleep(0.002)
    db.execute("update t set x = ?", [count + 1])
    db.execute("commit")
    return count

with ThreadPoolExecutor(3) as pool:
    counts = sorted(pool.map(increment, range(6)))
counts
"""
    assert await value_of(node, source) == list(range(6))


@pytest.mark.slow
async def test_database_in_a_granted_directory_is_shared_with_runs_and_native_programs(node, dirs, database):
    total = "db.execute('select sum(x) from t').fetchone()[0]"
    async with node.interpreter(dirs=dirs) as writer, node.interpreter(dirs=dirs) as reader:
        await value_of(writer, f"{CONNECT}db.execute('begin')\ndb.execute('insert into t values (4)')")
        assert await value_of(reader, f"{CONNECT}db.execute('begin')\n{total}") == 3
        with pytest.raises(sqlite3.OperationalError, match="locked"):
            database.execute("insert into t values (8)")
        assert "locked" in (await writer.run("db.execute('commit')")).stderr
        await value_of(reader, "db.execute('commit')")
        await value_of(writer, "db.execute('commit')")
        database.execute("insert into t values (8)")
        assert await value_of(reader, total) == 15


def open_count(path):
    return sum(each.resolve() == path.resolve() for each in Path("/proc/self/fd").iterdir())


@pytest.mark.slow
async def test_guest_that_closes_a_database_leaves_the_lock_of_the_embedding_program(
    node, tmp_path, dirs, database
):
    write = f"{CONNECT}db.execute('insert into t values (8)')"
    database.executescript("begin; insert into t values (4)")
    touch = "import os; os.utime('/data/a.db', (5, 5)); list(os.walk('/data/a.db'))\n"
    for before in ("", "open('/data/a.db', 'rb').close()\n", f"{CONNECT}db.close()\n", touch, ""):
        assert "locked" in (await node.run(before + write, dirs=dirs)).stderr
    assert (tmp_path / "a.db").stat().st_mtime == 5
    database.execute("commit")
    await value_of(node, write, dirs=dirs)
    assert database.execute("select sum(x) from t").fetchall() == [(15,)]
    assert open_count(tmp_path / "a.db") <= 3  # the last run may not have been released yet


@pytest.mark.slow
async def test_any_number_of_guests_can_use_a_file_that_stays_locked(tmp_path, dirs, database, caplog):
    database.execute("pragma journal_mode=wal")
    database.execute("select * from t").fetchall()
    read = "import glob\nfor f in glob.glob('/data/*') * 40: open(f).close(); open(f, 'r+').close()"
    async with Node() as node:
        for _ in range(4):
            await value_of(node, read, dirs=dirs)
        assert open_count(tmp_path / "a.db") <= 5
        hoard = await node.run("[open('/data/a.db') for _ in range(100)]", dirs=dirs)
        assert "OSError" in hoard.stderr
        await value_of(node, read, dirs=dirs)
    assert holds_a_lock(tmp_path / "a.db")
    assert holds_a_lock(tmp_path / "a.db-shm")
    assert not caplog.text
    database.execute("pragma journal_mode=delete")
    delayed_closes.DELAYED_CLOSES.close_unlocked()
    assert open_count(tmp_path / "a.db") == 1


USE_FILE = """
import fcntl, os
def use(path):
    def at(flags, action):
        descriptor = os.open(path, flags)
        try:
            return action(descriptor)
        finally:
            os.close(descriptor)
    def locks(descriptor):
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        return at(os.O_RDONLY, lambda other: fcntl.flock(other, fcntl.LOCK_EX | fcntl.LOCK_NB))
    for step in (
        lambda: at(os.O_RDONLY, lambda f: os.read(f, 9)),
        lambda: at(os.O_WRONLY | os.O_CREAT | os.O_TRUNC, lambda f: os.write(f, b"\\xff" * 5000)),
        lambda: at(os.O_WRONLY | os.O_APPEND, lambda f: os.write(f, b"end")),
        lambda: at(os.O_RDWR, lambda f: (os.pwrite(f, b"x", 4999), os.fsync(f), os.pread(f, 9, 4998))),
        lambda: at(os.O_RDWR, lambda f: (os.ftruncate(f, 3), os.fstat(f).st_size)),
        lambda: at(os.O_RDONLY, lambda f: os.write(f, b"no")),
        lambda: at(os.O_RDONLY, lambda f: os.ftruncate(f, 0)),
        lambda: at(os.O_WRONLY, lambda f: os.read(f, 1)),
        lambda: at(os.O_RDWR | os.O_CREAT | os.O_EXCL, bool),
        lambda: at(os.O_RDONLY | os.O_NOFOLLOW, bool),
        lambda: at(os.O_RDONLY, locks),
        lambda: at(os.O_RDONLY, locks),
        lambda: (os.utime(path, (5, 7)), os.stat(path).st_mtime),
        lambda: (os.chmod(path, 0o600), os.stat(path).st_mode),
        lambda: open(path, "rb").read(),
    ):
        try:
            yield repr(step())
        except OSError:
            yield "refused"
[[*use(f"{folder}/{name}")] for folder in ("/read", "/data/in", "/data/out", "/data/link", "/data")]
"""


@pytest.mark.slow
async def test_locked_file_behaves_like_any_other_and_leaves_no_descriptors_behind(node, tmp_path):
    outcomes = []
    for name in "plain", "locked":
        top = tmp_path / name / "top"
        for folder in "in", "out", "link":
            (top / folder).mkdir(parents=True)
        files = [top / name, top / "in" / name, top.parent / name]
        (top / "link" / name).symlink_to(f"../{name}")
        (top / "out" / name).symlink_to(f"../../{name}")
        dirs = [Dir(top, "/data", writable=True), Dir(top / "in", "/read")]
        with ExitStack() as stack:
            for file in files:
                file.write_text("old")
                if name == "locked":
                    fcntl.lockf(stack.enter_context(file.open()), fcntl.LOCK_SH)
            # Another guest leaves descriptors that can write to each of the files.
            spares = "[open(each, 'r+').close() for each in paths * 2]"
            paths = [f"/all/{each.relative_to(top.parent)}" for each in files]
            await value_of(
                node, spares, values={"paths": paths}, dirs=[Dir(top.parent, "/all", writable=True)]
            )
            outcomes.append(await value_of(node, USE_FILE, values={"name": name}, dirs=dirs))
            assert [holds_a_lock(each) for each in files] == [name == "locked"] * 3
            assert open_count(files[0]) <= 7
        assert [each.read_bytes() for each in files] == [b"\xff" * 3, b"old", b"old"]
    assert outcomes[0] == outcomes[1]


def test_files_that_stay_open_for_the_embedding_program_are_bounded(tmp_path, dirs, caplog, monkeypatch):
    delayed_closes.DELAYED_CLOSES.close_unlocked()
    monkeypatch.setattr(delayed_closes, "_max_files", lambda: 1)
    with (tmp_path / "a").open("w") as first, (tmp_path / "b").open("w") as second:
        for file, name in (first, "a"), (second, "b"):
            fcntl.lockf(file, fcntl.LOCK_EX)
            with sandbox_process(*dirs) as files:
                files.open(f"/data/{name}").release()
            assert ("released this program's POSIX lock" in caplog.text) == (file is second)
        assert holds_a_lock(tmp_path / "a")


def holds_a_lock(path):
    own = [each.name for each in Path("/proc/self/fd").iterdir() if each.resolve() == path.resolve()]
    return any("POSIX" in Path(f"/proc/self/fdinfo/{each}").read_text() for each in own)


def test_lock_of_the_embedding_program_is_found_behind_that_of_another_holder(tmp_path, dirs):
    with (tmp_path / "f").open("w+") as other, (tmp_path / "f").open() as own:
        range_lock_request(other.fileno(), F_OFD_SETLK, READ_LOCK, 0, 0)
        fcntl.lockf(own, fcntl.LOCK_SH)
        with sandbox_process(*dirs) as files:
            files.open("/data/f").release()
        assert holds_a_lock(tmp_path / "f")


@pytest.mark.parametrize("write", [False, True])
def test_no_transaction_can_start_while_a_guest_closes_the_database(
    tmp_path, dirs, database, monkeypatch, write
):
    close, outcomes = os.close, []

    def begin_and_close(descriptor):
        try:
            outcomes.append(database.execute("begin immediate"))
        except sqlite3.OperationalError as error:
            outcomes.append(str(error))
        close(descriptor)

    with sandbox_process(*dirs) as files, monkeypatch.context() as patch:
        opened = files.open("/data/a.db", write=write)
        patch.setattr(os, "close", begin_and_close)
        opened.release()
    assert outcomes == ["database is locked"] * 2  # before closing the file, and then its guard
    database.execute("begin exclusive")
    assert open_count(tmp_path / "a.db") == 1


@pytest.mark.slow
def test_database_is_reopened_without_limit_while_another_holder_prevents_the_guard(tmp_path, dirs, database):
    with (tmp_path / "a.db").open("r+") as other, sandbox_process(*dirs) as files:
        range_lock_request(other.fileno(), F_OFD_SETLK, WRITE_LOCK, 0, 0)
        for _ in range(150):
            files.open("/data/a.db").release()
    delayed_closes.DELAYED_CLOSES.close_unlocked()
    assert open_count(tmp_path / "a.db") == 1


async def test_core_module_that_closes_a_database_leaves_the_lock_of_the_embedding_program(
    node, tmp_path, dirs, database
):
    database.execute("begin exclusive")
    assert (await node.run(opening_module("a.db"), dirs=dirs)).ok
    assert "database is locked" in (await node.run(f"{CONNECT}db.execute('delete from t')", dirs=dirs)).stderr


@pytest.mark.guarantee("nested-grants")
@pytest.mark.parametrize("isolation", ["shared", pytest.param("process", marks=pytest.mark.slow)])
async def test_file_takes_over_only_the_write_permissions_of_the_one_that_it_replaces(
    node, tmp_path, dirs, isolation
):
    modes = {"shared": 0o664, "own": 0o644, "linked": 0o666, "narrowed": 0o666}
    for name, mode in modes.items():
        (tmp_path / name).touch()
        (tmp_path / name).chmod(mode)
    source = """
import os
os.chdir("/data")
os.link("linked", "link")
for name in names:
    open("new", "w").close()
    os.chmod("new", 0o666)
    if name == "narrowed":
        os.chmod("new", 0o600)
    os.replace("new", name)
"""
    await value_of(node, source, values={"names": list(modes)}, dirs=dirs, isolation=isolation)
    assert [stat.S_IMODE((tmp_path / name).stat().st_mode) for name in modes] == [0o664, 0o644, 0o644, 0o600]


def set_acl(path, user):
    """Let a user write to a file, but not its group. The mode shows 664 nevertheless."""
    entries = (1, 6, -1), (2, 6, user), (4, 4, -1), (16, 6, -1), (32, 4, -1)
    content = struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *each) for each in entries)
    try:
        os.setxattr(path, "system.posix_acl_access", content)
    except OSError:
        pytest.skip("the file system has no ACLs")


@pytest.mark.guarantee("nested-grants")
@pytest.mark.slow
@pytest.mark.parametrize("isolation", ["shared", "process"])
async def test_replacing_a_file_gives_no_other_user_or_file_write_permission(node, tmp_path, dirs, isolation):
    for name, mode in ("listed", 0o644), ("open", 0o666), ("victim", 0o644):
        (tmp_path / name).touch()
        (tmp_path / name).chmod(mode)
    set_acl(tmp_path / "listed", os.getuid())
    source = """
import os
os.chdir("/data")
os.chmod("victim", 0o666)
for name in "listed", "open":
    open("new", "w").close()
    os.chmod("new", 0o666)
    if name == "open":  # most file systems give the link the file's number
        os.unlink("new")
        os.symlink("victim", "new")
    os.replace("new", name)
"""
    await value_of(node, source, dirs=dirs, isolation=isolation)
    assert [stat.S_IMODE((tmp_path / name).stat().st_mode) for name in ("listed", "victim")] == [0o644] * 2


async def test_transaction_of_an_ended_process_is_rolled_back(node, tmp_path, dirs, database):
    spill = "pragma cache_size = 1; begin; delete from t; insert into t values (zeroblob(200000))"
    await node.run(
        f"{CONNECT}db.executescript({spill!r})\nos.mkdir('/data/a.db.lock')\nos._exit(1)", dirs=dirs
    )
    assert (tmp_path / "a.db").stat().st_size > 100_000  # the changes have reached the file
    assert await value_of(node, f"{CONNECT}db.execute('select x from t').fetchall()", dirs=dirs) == [
        (1,),
        (2,),
    ]
    assert database.execute("pragma integrity_check").fetchall() == [("ok",)]
    assert (tmp_path / "a.db.lock").is_dir()


@pytest.mark.slow
@DEFAULT_MODE_ONLY  # a killed worker leaves the directory behind
async def test_old_style_sqlite_lock_directory_blocks_others_until_its_process_exits(
    node, tmp_path, dirs, database
):
    lock = "import os\nfile = open('/data/a.db', 'r+b')\nos.mkdir('/data/a.db.lock')"
    count = f"{CONNECT}db.execute('select count(*) from t').fetchone()[0]"
    async with node.interpreter(dirs=dirs) as earlier, node.interpreter(dirs=dirs) as python:
        await value_of(python, f"{CONNECT}db.execute('begin immediate')")
        assert "FileExistsError" in (await earlier.run(lock)).stderr
        await value_of(python, "db.execute('commit')")
        await value_of(earlier, "os.mkdir('/data/a.db.lock')")
        assert "locked" in (await python.run(count)).stderr
    assert await value_of(node, f"{count.replace('timeout=0', 'timeout=60')}", dirs=dirs) == 2
    assert not (tmp_path / "a.db.lock").exists()


@pytest.mark.slow
@pytest.mark.parametrize("isolation", ["shared", "process"])
async def test_fork_of_a_session_keeps_the_file_state_but_loses_connections_to_host_databases(
    node, dirs, database, isolation
):
    begin = f"""{CONNECT}
import fcntl
db.executescript("begin; insert into t values (4)")
os.umask(0o077)
os.mkdir("folder")
held = open("moved", "w")
fcntl.flock(held, fcntl.LOCK_EX)
os.rename("moved", "folder/file")
os.link("folder/file", "link")
reader, writer = os.pipe()
os.set_blocking(reader, False)
os.write(writer, b"unread")
"""
    check = """
print("shared", file=held, flush=True)
open("new", "w").close()
modes = [os.stat(name).st_mode & 0o777 for name in ("folder", "link", "new")]
[open("link").read(), os.read(reader, 9), *modes]
"""
    async with node.interpreter(dirs=dirs, isolation=isolation) as python:
        await value_of(python, begin)
        async with (await python.fork(1))[0] as fork:
            assert await value_of(fork, check) == ["shared\n", b"unread", 0o700, 0o600, 0o600]
            for source in "os.read(reader, 1)", "fcntl.flock(open('link'), fcntl.LOCK_SH | fcntl.LOCK_NB)":
                assert "BlockingIOError" in (await fork.run(source)).stderr
            assert "closed database" in (await fork.run("db.execute('commit')")).stderr
            assert "locked" in (await fork.run(f"{CONNECT}db.execute('delete from t')")).stderr
            await value_of(python, "db.execute('commit')")
            await value_of(fork, "db.execute('insert into t values (8)')")
    assert database.execute("select sum(x) from t").fetchall() == [(15,)]
