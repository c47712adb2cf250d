"""A named session is saved while it is in use, and its code does not notice."""

import asyncio
import signal
import subprocess
import sys

import pytest
from guests_fixtures import PYTHON_GUESTS
from kept_cluster import kept_cluster
from waiting import until

import wetware
from wetware.errors import BrokenError
from wetware.kept.node.held_checkpoints import Checkpoints
from wetware.kept.node.ledger import Ledger
from wetware.sandbox.snapshots.session_store import SessionStore

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]
EXIT = "import os; os._exit(3)"
THREAD = "import threading; threading.Thread(target=threading.Event().wait).start()"
KILLED = f"""
import sys, wetware
from wetware.sandbox.core import lifecycle
from wetware.sandbox.session.local_name import LocalName

async def store(place, snapshot, then, save, store=LocalName.store):
    await store(place, snapshot, then, save)
    if has_begun and (save is None) == is_busy:
        print("saved", flush=True)

has_begun, is_busy = False, sys.argv[1] == "busy"
LocalName.store = store
lifecycle.CHECKPOINT_SECONDS = 0.1
box = wetware.Sandbox(name="ada")
box.run("x = 1; open('report', 'w').write('work'); " + ({THREAD!r} if is_busy else ""))
has_begun = True
while True:
    box.run("print(file=open('ticks', 'a'))")
"""


@pytest.fixture(params=["local", "remote"])
async def node(request, tmp_path):
    if request.param == "local":
        async with wetware.Node(blob_dir=tmp_path) as local:
            yield local
    else:
        async with kept_cluster(tmp_path) as cluster:
            yield (await cluster.login("ada", 0)).node


@pytest.fixture
def saves(monkeypatch):
    """Make checkpoints frequent, and list whether each stored one has new variables."""
    monkeypatch.setattr("wetware.sandbox.core.lifecycle.CHECKPOINT_SECONDS", 0.05)
    stored = []

    def watch(owner, name, position):
        original = getattr(owner, name)

        async def store(*arguments, **options):
            result = await original(*arguments, **options)
            stored.append(not arguments[position].files_are_newer)
            return result

        monkeypatch.setattr(owner, name, store)

    watch(SessionStore, "keep", 1)
    watch(Ledger, "save", 2)
    return stored


async def checkpoint(python):
    await until(lambda: python.life.changed_at is None)


@pytest.mark.parametrize("isolation", ["process", "shared"])
async def test_crashed_interpreter_gets_the_variables_of_its_checkpoint(node, isolation, saves):
    async with node.interpreter(keep="s", isolation=isolation) as python:
        await python.run("x = 1")
        await checkpoint(python)
        await python.run(f"x = 2; open('late', 'w').write('1'); {EXIT}")
    async with node.interpreter(keep="s", isolation=isolation) as python:
        assert [each.kept for each in python.losses] == ["files-and-saved-variables"]
        assert (await python.run("x, open('late').read()")).value == (1, "1")
        await checkpoint(python)
        count = len(saves)
        await asyncio.sleep(0.3)
        assert len(saves) == count, "an unchanged session is not saved again"
    async with node.interpreter(keep="s", isolation=isolation) as python:
        assert python.losses == ()


async def test_busy_session_has_its_files_saved_and_closes_whole(node, saves):
    async with node.interpreter(keep="s") as python:
        await python.run(f"x = 1; open('report', 'w').write('work'); {THREAD}")
        await until(lambda: False in saves)
        assert (await python.run("threading.active_count()")).value == 2
        assert python.losses == ()
    async with node.interpreter(keep="s") as python:
        assert all(each.is_warning for each in python.losses)
        assert (await python.run("x, open('report').read()")).value == (1, "work")


@pytest.mark.usefixtures("saves")
async def test_checkpoint_disturbs_no_handle_stream_or_open_file(tmp_path):
    callbacks = []

    class Counter:
        def next(self):
            return 7

    async def rows():
        for number in range(3):
            yield number

    async def subscribe(callback: wetware.Proxy):
        callbacks.append(callback)

    async def notify():
        return await callbacks[0]()

    granted = {"open_counter": lambda: wetware.exported(Counter()), "rows": rows}
    granted |= {"subscribe": subscribe, "notify": notify}
    (tmp_path / "work").mkdir()
    dirs = {"/work": wetware.Dir(tmp_path / "work", writable=True)}
    async with (
        wetware.Node(blob_dir=tmp_path / "blobs") as node,
        node.interpreter(keep="s", capabilities=granted, dirs=dirs) as python,
    ):
        first = await python.run(
            "import asyncio, sqlite3\n"
            "counter, stream = await open_counter(), await rows()\n"
            "await anext(stream); await subscribe(lambda: 'called')\n"
            "log = open('/work/log', 'w'); log.write('a')\n"
            "db = sqlite3.connect('/work/db'); db.execute('create table t(a)')\n"
            "db.execute('insert into t values (1)')"
        )
        assert first.ok, first.stderr
        await checkpoint(python)
        result = await python.run(
            "log.write('b'); log.close(); db.commit(); found = db.execute('select a from t').fetchall()\n"
            "await counter.next(), await anext(stream), await notify(), found"
        )
        assert result.value == (7, 1, "called", [(1,)]), result.stderr
    assert (tmp_path / "work/log").read_text() == "ab"


@pytest.mark.usefixtures("saves")
async def test_failing_checkpoint_warns_and_is_repeated(node, monkeypatch):
    async def refuse(*_arguments, **_options):
        raise BrokenError("the disk is full")

    async with node.interpreter(keep="s") as python:
        with monkeypatch.context() as patch:
            patch.setattr(SessionStore, "_store_and_pin_blob", refuse)
            await python.run("x = 1")
            await until(lambda: "the disk is full" in python.notice)
            assert (await python.run("x")).value == 1
        await checkpoint(python)
        assert python.losses == ()


@pytest.mark.parametrize(("mode", "kept"), [("idle", "last-save"), ("busy", "last-save-of-files")])
def test_killed_program_loses_only_what_follows_its_checkpoint(tmp_path, monkeypatch, mode, kept):
    monkeypatch.setenv("WW_DATA", str(tmp_path))
    with subprocess.Popen([sys.executable, "-c", KILLED, mode], stdout=subprocess.PIPE) as child:
        assert [child.stdout.readline() for _ in "12"] == [b"saved\n"] * 2  # the first may be from earlier
        child.send_signal(signal.SIGTERM)
    source = "open('report').read(), 'x' in globals()"
    script = f"import wetware; r = wetware.Sandbox(name='ada').run({source!r})\n"
    script += "print(r.value, r.losses[0].kept)"
    shown = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True, check=True)
    assert shown.stdout == f"('work', {mode == 'idle'}) {kept}\n"


async def test_slow_bucket_delays_no_snippet_and_its_error_is_reported(monkeypatch):
    class Files:
        saved = None

        async def snapshot(self):
            return self.saved

        def is_saved(self, snapshot):
            return snapshot == self.saved

        def mark_saved(self, snapshot):
            self.saved = snapshot

    async def store(snapshot):
        if await outcomes.get():
            stored.append(snapshot)
        else:
            raise BrokenError("the bucket is away")

    async def finish(*, succeeds):
        outcomes.put_nowait(succeeds)
        await until(outcomes.empty)
        await asyncio.sleep(0)

    monkeypatch.setattr("wetware.kept.node.held_checkpoints.BUSY_WAIT_SECONDS", 0.01)
    files, outcomes, stored = Files(), asyncio.Queue(), []
    checkpoints = Checkpoints(None, lambda: files, store)
    await checkpoints.save("first", has_bucket=True)
    with pytest.raises(BrokenError, match="still waits"):
        await checkpoints.save("second", has_bucket=True)
    await finish(succeeds=False)
    with pytest.raises(BrokenError, match="is away"):
        await checkpoints.save(None, has_bucket=True)
    await finish(succeeds=True)
    await checkpoints.save(None, has_bucket=True)
    assert stored == ["second"]


POOLS = """
import asyncio, threading
from concurrent.futures import ThreadPoolExecutor
from multiprocessing.pool import ThreadPool
local, starts = threading.local(), []
local.count = 7
def count():
    local.count = getattr(local, "count", 0) + 1
    return local.count
"""
INITIALIZER = "initializer=starts.append, initargs=[1]"


@pytest.mark.parametrize(
    ("setup", "call", "value"),
    [
        ("", "await asyncio.to_thread(count)", 2),
        ("pool = ThreadPoolExecutor(1)", "pool.submit(count).result()", 2),
        (f"pool = ThreadPoolExecutor(1, {INITIALIZER})", "pool.submit(len, starts).result()", 1),
        (f"pool = ThreadPool(1, {INITIALIZER})", "pool.apply(len, [starts])", 1),
    ],
    ids=["to_thread", "local values", "initializer", "ThreadPool"],
)
async def test_checkpoint_leaves_a_thread_pool_with_state_alone(node, saves, setup, call, value):
    async with node.interpreter(keep="s") as python:
        assert (await python.run(f"{POOLS}{setup}\n{call}\nopen('report', 'w').close()")).ok
        await until(lambda: False in saves)  # only the files
        assert (await python.run(call)).value == value
        await python.save()


async def test_thread_pool_without_state_prevents_no_checkpoint(node, saves):
    async with node.interpreter(keep="s") as python:
        assert (await python.run(f"{POOLS}await asyncio.to_thread(int)")).ok
        await checkpoint(python)
