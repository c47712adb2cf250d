"""A host's plain generator lives and ends in one thread, and its open streams can be bounded."""

import argparse
import asyncio
import gc
import signal
import sqlite3
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing

import pytest
from guests_fixtures import PYTHON_GUESTS
from waiting import until

import wetware
from wetware import AsyncSandbox, LocalError, Proxy, Sandbox, exported, leash
from wetware.agents.session import Session
from wetware.sandbox import place_streams
from wetware.spawn.calls import call_threads, open_streams
from wetware.spawn.calls.callers import ThreadCaller

pytestmark = PYTHON_GUESTS
KEEP = "kept = await db.rows()\nawait anext(kept)"


class Database:
    """Like Django: each thread has a connection, and a write joins that connection's open transaction."""

    def __init__(self, path):
        self._path = path
        self._local = threading.local()
        self._connections = []
        self.open = 0
        self.threads = []  # for each stream, the threads in which it has run
        self._connection().executescript("pragma journal_mode=wal; create table payments (name)")

    def _connection(self):
        if not hasattr(self._local, "connection"):
            self._local.connection = sqlite3.connect(
                self._path, isolation_level=None, check_same_thread=False
            )
            self._connections.append(self._local.connection)
        return self._local.connection

    def _read(self, threads):
        self._connection().execute("begin")
        self.open += 1
        try:
            for number in range(5):
                threads.add(threading.get_ident())
                yield number
        finally:
            threads.add(threading.get_ident())
            self._connection().execute("rollback")
            self.open -= 1

    def rows(self):
        self.threads.append({threading.get_ident()})
        return self._read(self.threads[-1])

    def pay(self):
        self._connection().execute("insert into payments values ('paid')")

    def _committed(self):
        with closing(sqlite3.connect(self._path)) as other:
            return other.execute("select count(*) from payments").fetchone()[0]


@pytest.fixture
def db(tmp_path):
    yield (database := Database(tmp_path / "db"))
    assert (database.open, {*map(len, database.threads)} - {1}) == (0, set())
    for connection in database._connections:
        connection.close()


@pytest.mark.guarantee("streams")
async def test_workers_generator_keeps_its_thread_and_takes_no_slot(db):
    worker = Proxy(exported(db, call_in="thread", max_concurrent_calls=1))
    streams = [await worker.rows() for _ in range(3)]
    for stream in streams:
        assert await anext(stream) == 0
        await worker.pay()
    assert [each async for each in streams.pop()] == [1, 2, 3, 4]
    await streams.pop().aclose()
    del stream
    streams.clear()
    await until(lambda: not db.open)
    await worker.pay()
    assert db._committed() == 4


async def test_generator_whose_call_or_read_is_cancelled_ends_in_its_thread():
    entered, release, threads = threading.Semaphore(0), threading.Semaphore(0), []

    def pause():
        entered.release()
        release.acquire()

    def items():
        first = threading.get_ident()
        try:
            yield
            pause()
            yield
        finally:
            threads.append(first == threading.get_ident())

    def primed(is_slow: bool):
        next(generator := items())
        if is_slow:
            pause()
        return generator

    worker = Proxy(exported(primed, call_in="thread"))
    for work in worker(True), anext(await worker(False)):
        task = asyncio.ensure_future(work)
        await asyncio.to_thread(entered.acquire)
        task.cancel()
        await asyncio.wait([task])
        release.release()
    del task, work
    await until(lambda: len(threads) == 2)
    assert threads == [True, True]


@pytest.mark.parametrize("is_loop_closed", [False, True])
def test_garbage_collector_leaves_a_generator_to_its_thread(db, is_loop_closed):
    def primed():
        next(generator := db.rows())
        return generator

    with asyncio.Runner() as runner:
        cycle = [runner.run(ThreadCaller(1).call(primed, ExitStack()))]
        cycle.append(cycle)
        if is_loop_closed:
            runner.close()
        del cycle
        gc.collect()
        (asyncio.run if is_loop_closed else runner.run)(until(lambda: not db.open))


async def test_cancelled_reads_do_not_queue_up_in_a_streams_thread():
    release = threading.Event()

    def items():
        release.wait()
        yield from range(30)

    threads = ThreadCaller(1)
    source = await threads.call(items, ExitStack())
    read = source.methods()["__anext__"]
    for _ in range(20):
        task = asyncio.create_task(threads.call(read, ExitStack(), source))
        await asyncio.sleep(0)
        task.cancel()
        await asyncio.wait([task])
    release.set()
    assert await threads.call(read, ExitStack(), source) == [1]


@pytest.mark.guarantee("streams")
async def test_threads_of_streams_are_limited(db, monkeypatch):
    monkeypatch.setattr(call_threads, "MAX_STREAM_THREADS", 2)
    worker = Proxy(exported(db, call_in="thread"))
    streams = [await worker.rows() for _ in range(2)]
    with pytest.raises(PermissionError, match="2 open streams have a thread each"):
        await worker.rows()
    await streams[0].aclose()
    assert [each async for each in await worker.rows()] == [*range(5)]


class Shop:
    def rows(self):
        yield from range(2)

    async def async_rows(self):
        yield 0

    def branch(self):
        return exported(Shop())


@pytest.mark.guarantee("streams")
async def test_one_stream_more_than_the_limit_raises_also_through_returned_objects(monkeypatch):
    monkeypatch.setattr(open_streams, "RELEASE_SECONDS", 0)
    shop = Proxy(exported(exported(Shop(), max_open_streams=2), max_open_streams=5))
    streams = [await shop.rows(), await shop.async_rows()]
    for each in shop, await shop.branch():
        with pytest.raises(PermissionError, match=r"2 streams are open.*max_open_streams"):
            await each.rows()
    assert [each async for each in streams[1]] == [0]
    streams.append(await shop.rows())
    with pytest.raises(LocalError, match="max_open_streams must be"):
        exported(Shop, max_open_streams=0)


async def test_host_is_warned_once_of_many_open_streams(caplog):
    shop = Proxy(exported(Shop()))
    streams = [await (await shop.branch()).rows() for _ in range(63)]
    assert not caplog.records
    streams += [await shop.rows() for _ in range(3)]
    (warning,) = caplog.messages
    assert "64 streams of the host function Shop.rows" in warning
    assert "max_open_streams" in warning


@pytest.mark.slow
@pytest.mark.parametrize("isolation", ["shared", "auto"])
def test_abandoned_and_cut_off_streams_end_with_their_step(db, isolation, caplog, monkeypatch):
    monkeypatch.setattr(place_streams, "RELEASE_SECONDS", 600)
    monkeypatch.setattr(open_streams, "RELEASE_SECONDS", 600)
    with Sandbox(capabilities={"db": exported(db, max_open_streams=1)}, isolation=isolation) as box:
        assert box.run("for _ in range(50):\n async for _ in await db.rows(): break").ok
        db.pay()
        assert not box.run("import os\nasync for _ in await db.rows(): os.abort()").ok
        db.pay()
        assert db._committed() == 2
    assert "unfinished" not in caplog.text


@pytest.mark.guarantee("streams")
@pytest.mark.slow
@pytest.mark.parametrize("share", [exported, leash])
def test_kept_stream_outlives_its_step_with_a_warning_and_ends_with_the_sandbox(db, share, caplog):
    with Sandbox(capabilities={"db": share(db)}) as box:
        box.run(KEEP)
        assert box.run("await anext(kept)").value == 1
    db.pay()
    assert db._committed() == 1
    (warning,) = caplog.messages
    assert "Database._read unfinished" in warning
    assert 'call_in="thread"' in warning


@pytest.mark.slow
def test_stream_that_is_released_between_steps_is_closed_at_its_threads_next_step(db):
    with Sandbox(capabilities={"db": db}) as box, ThreadPoolExecutor(1) as other:
        box.run(KEEP)
        box.pause()
        assert other.submit(box.run, "1").result().ok
        assert db.open == 1
        assert box.run("await db.pay()").ok
        assert (db.open, db._committed()) == (0, 1)


@pytest.mark.slow
def test_single_run_and_agents_session_close_their_streams(db):
    assert wetware.run(KEEP, capabilities={"db": db}, call_in="caller").ok
    assert not db.open
    with Session(capabilities={"db": db}, call_in="caller") as session:
        session.run(KEEP)
    assert not db.open


@pytest.mark.slow
async def test_generator_keeps_its_own_thread_across_steps_and_other_calls_get_another(db, caplog):
    with Sandbox(capabilities={"db": db}, call_in="thread") as box:
        for source in KEEP, "await db.pay()", "await anext(kept)\nawait db.pay()":
            assert box.run(source).ok
        assert (db.open, db._committed()) == (1, 2)
    await until(lambda: not db.open)
    async with AsyncSandbox(capabilities={"db": db}) as box:
        assert (await box.run(f"{KEEP}\nawait db.pay()\n[each async for each in kept]")).ok
    assert db._committed() == 3
    assert not caplog.records


@pytest.mark.slow
@pytest.mark.parametrize("isolation", ["shared", "auto"])
@pytest.mark.parametrize("share", [exported, leash])
def test_call_after_a_break_runs_outside_the_abandoned_transaction(db, isolation, share, caplog, monkeypatch):
    monkeypatch.setattr(place_streams, "RELEASE_SECONDS", 600)
    source = """import asyncio
for turns in range(20):
    async for _ in await db.rows(): break
    for _ in range(turns % 3): await asyncio.sleep(0)
    await asyncio.gather(db.pay(), db.pay()) if turns % 2 else await db.pay()"""
    with Sandbox(capabilities={"db": share(db)}, isolation=isolation) as box:
        assert box.run(source).ok
    assert db._committed() == 30
    assert not caplog.records


@pytest.mark.slow
@pytest.mark.parametrize(("ending", "warnings"), [("pass", 0), ("break", 1), ("os.abort()", 1)])
def test_host_is_warned_if_a_generator_ends_early_around_other_calls(db, ending, warnings, caplog):
    with Sandbox(capabilities={"db": db}) as box:
        box.run(f"import os\nasync for _ in await db.rows():\n await db.pay()\n {ending}")
    assert caplog.text.count("Database._read has ended early") == warnings


@pytest.mark.slow
def test_function_that_waits_for_a_dropped_generators_lock_gets_it():
    lock = threading.Lock()

    class Store:
        def rows(self):
            with lock:
                yield from range(2)

        def write(self):
            with lock:
                return "written"

    source = """import asyncio
writing = asyncio.create_task(store.write())
await asyncio.sleep(0)
del kept
await writing"""
    with Sandbox(capabilities={"store": Store()}, call_in="thread") as box:
        box.run("kept = await store.rows()\nawait anext(kept)")
        assert box.run(source).value == "written"


@pytest.mark.slow
def test_closing_that_waits_for_another_streams_lock_lets_that_be_read():
    lock = threading.Lock()

    class Store:
        def locked(self):
            with lock:
                yield from range(3)

        def tidy(self):
            try:
                yield 0
            finally:
                with lock:
                    pass

    with Sandbox(capabilities={"store": Store()}, call_in="thread") as box:
        box.run("a, b = await store.locked(), await store.tidy()\nawait anext(a), await anext(b)")
        assert box.run("del b\n[each async for each in a]").value == [1, 2]


def report(words: list[str]):
    return vars(argparse.ArgumentParser().parse_args(words))


@pytest.mark.guarantee("streams")
@pytest.mark.slow
@pytest.mark.parametrize("call_in", ["caller", "thread", "node"])
def test_system_exit_of_a_function_or_a_tool_fails_only_its_call(call_in):
    with Sandbox(capabilities={"report": report}, call_in=call_in) as box:
        assert not box.run("await report(['--wrong'])").ok
        assert box.run("await report([])").value == {}
    with Session(call_in=call_in) as session:
        session.define({"report": report})
        assert session.run("try: report(['--wrong'])\nexcept RuntimeError: failed = True\nfailed").value


async def test_system_exit_fails_only_a_workers_call():
    with pytest.raises(RuntimeError, match="has failed"):
        await Proxy(exported(report, call_in="thread"))(["--wrong"])


def forget_arguments(number, frame):
    del number, frame
    sys.exit(7)


def uninstall(*arguments):
    signal.signal(arguments[0], signal.SIG_IGN)
    sys.exit(7)


@pytest.mark.slow
@pytest.mark.parametrize("handler", [forget_arguments, uninstall])
def test_system_exit_of_a_signal_handler_reaches_the_application(handler):
    def work():
        signal.raise_signal(signal.SIGUSR1)

    before = signal.signal(signal.SIGUSR1, handler)
    try:
        with pytest.raises(SystemExit, match="7"), Sandbox(capabilities={"work": work}) as box:
            box.run("await work()")
    finally:
        signal.signal(signal.SIGUSR1, before)
