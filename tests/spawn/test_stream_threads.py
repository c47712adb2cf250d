"""A host's plain generator keeps a thread of its own or ends within its call, and streams are bounded."""

import argparse
import asyncio
import gc
import itertools
import signal
import sqlite3
import sys
import threading
from collections.abc import Awaitable, Callable, Iterator
from contextlib import ExitStack, closing
from dataclasses import dataclass

import pytest
from guests_fixtures import PYTHON_GUESTS
from waiting import until

import wetware
from wetware import AsyncSandbox, Large, LocalError, Proxy, Sandbox, exported, leash
from wetware.agents.session import Session
from wetware.blocking import background_node, run_in_background
from wetware.sandbox import place_streams
from wetware.spawn.calls import call_threads, open_streams
from wetware.spawn.calls.callers import ThreadCaller

pytestmark = PYTHON_GUESTS
TURN = "import asyncio\nawait asyncio.sleep(0.01)"  # a guest sends releases while its event loop runs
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


@pytest.mark.guarantee("streams")
@pytest.mark.slow
@pytest.mark.parametrize("call_in", ["caller", "thread", "node"])
def test_sandbox_has_64_streams_unless_their_object_has_its_own_limit(call_in, monkeypatch):
    def queue():
        started.append(1)
        yield 0

    monkeypatch.setattr(open_streams, "RELEASE_SECONDS", 0)
    started, given = [], {"shop": Shop(), "queue": queue, "wide": exported(Shop(), max_open_streams=70)}
    with Sandbox(capabilities=given, call_in=call_in) as box:
        assert box.run("kept = [await f() for f in [shop.rows, shop.async_rows] * 32]; None").ok
        for source in "await queue()", "await shop.async_rows()", "await (await shop.branch()).rows()":
            assert "64 streams are open" in box.run(source).error.message
        assert not started
        assert box.run("len([await wide.rows() for _ in range(70)])").value == 70
        assert box.run("await kept[0].aclose()\n[each async for each in await queue()]").value == [0]


@pytest.mark.slow
async def test_call_at_the_limit_waits_for_a_release_without_blocking_the_node(node, monkeypatch):
    def queue():
        while waiting:
            yield waiting.pop()

    source = """import asyncio
kept = [await shop.rows() for _ in range(64)]
reading = asyncio.ensure_future(queue())
await asyncio.sleep(0.05)
await kept[0].aclose()
[each async for each in await reading]"""
    monkeypatch.setattr(open_streams, "RELEASE_SECONDS", 600)
    given = {"capabilities": {"shop": Shop(), "queue": queue}}
    waiting = [1, 2]
    assert (await node.run(source, **given)).value == [2, 1]
    waiting = [3]
    assert wetware.run(source, **given).value == [3]


@pytest.mark.slow
def test_generators_for_callbacks_and_in_an_objects_threads_count_too(monkeypatch, caplog):
    async def send(callback: Callable[..., Awaitable[object]]):
        await callback(Shop().rows())

    monkeypatch.setattr(open_streams, "RELEASE_SECONDS", 0)
    given = {"send": send, "shop": exported(Shop(), call_in="thread")}
    for source in "await send(kept.append)", "kept.append(await shop.rows())":
        result = wetware.run(f"kept = []\nwhile True: {source}; print(len(kept))", capabilities=given)
        assert result.stdout.split()[-1] == "64"
        assert result.error.name == "PermissionError"
    assert "64 streams are open" in caplog.text  # the callback has raised it in the host's function


@pytest.mark.guarantee("streams")
@pytest.mark.slow
def test_held_streams_cut_off_no_other_generator(monkeypatch):
    def rows():
        events.append("started")
        yield from ["x" * 1000] * 6
        events.append("ended")

    events = []
    monkeypatch.setattr(place_streams, "READ_AHEAD_BYTES", 10_000)
    with Sandbox(capabilities={"rows": rows}) as box:
        assert (
            "read or close them" in box.run("held = []\nwhile True: held.append(await rows())").error.message
        )
        assert events == ["started", "ended"] * 2
        assert (
            box.run("[each async for each in held[0]]; len([each async for each in await rows()])").value == 6
        )


@pytest.mark.slow
def test_calls_that_fail_at_a_bound_leave_no_stream_counted(monkeypatch):
    monkeypatch.setattr(place_streams, "READ_AHEAD_BYTES", 0)
    with Sandbox(capabilities={"shop": exported(Shop(), max_open_streams=1)}) as box:
        for _ in range(3):
            assert "MiB of items" in box.run("await shop.rows()").error.message


@pytest.mark.slow
@pytest.mark.parametrize("way", ["Sandbox", "wetware.run", "Node.run"])
async def test_snippet_sees_the_errors_of_a_generators_author_and_of_the_limits(node, way, monkeypatch):
    def failing(count: int, secret: str = ""):
        yield from range(count)
        int(secret.replace("?", "s3cret") or 0)
        raise ValueError("sold out")

    async def run(source):
        given = {"capabilities": {"failing": failing, "shop": Shop()}}
        if way == "Sandbox":
            with Sandbox(**given) as box:
                return box.run(source)
        return await node.run(source, **given) if way == "Node.run" else wetware.run(source, **given)

    source = """for stream in [await failing(count, secret) for secret in ("", "?") for count in (0, 2)]:
    try: [each async for each in stream]
    except ValueError as error: print(error)
kept = [await shop.rows() for _ in range(65)]"""
    monkeypatch.setattr(open_streams, "RELEASE_SECONDS", 0)
    result = await run(source)
    hidden = "the host's function has failed; see the host's log for the cause"
    assert result.stdout.splitlines() == ["sold out", "sold out", hidden, hidden]
    assert result.error.name == "PermissionError"
    assert "64 streams are open" in result.error.message
    for limit in "READ_AHEAD_SECONDS", "READ_AHEAD_BYTES":
        monkeypatch.setattr(place_streams, limit, -1)
        error = (await run("await shop.rows()")).error
        assert (error.name, 'call_in="thread"' in error.message) == ("PermissionError", True)


@pytest.mark.slow
@pytest.mark.parametrize("isolation", ["shared", "auto"])
def test_abandoned_and_cut_off_streams_end_with_their_step(db, isolation, monkeypatch):
    monkeypatch.setattr(open_streams, "RELEASE_SECONDS", 600)
    with Sandbox(capabilities={"db": exported(db, max_open_streams=1)}, isolation=isolation) as box:
        assert box.run("for _ in range(50):\n async for _ in await db.rows(): break").ok
        db.pay()
        assert not box.run("import os\nasync for _ in await db.rows(): os.abort()").ok
        db.pay()
        assert db._committed() == 2


@pytest.mark.guarantee("streams")
@pytest.mark.slow
@pytest.mark.parametrize("call_in", [None, "node"])
@pytest.mark.parametrize("share", [exported, leash])
def test_generator_in_a_shared_thread_ends_within_its_call(db, share, call_in, caplog):
    with Sandbox(capabilities={"db": share(db)}, call_in=call_in) as box:
        assert box.run(f"{KEEP}\nawait db.pay()").ok
        db.pay()
        assert (db.open, db._committed()) == (0, 2)
        assert box.run("[each async for each in kept]").value == [1, 2, 3, 4]
    assert not caplog.records


@pytest.mark.slow
def test_generator_of_an_async_function_or_for_a_callback_ends_within_its_first_read(db):
    async def later():
        return db._read(set())

    async def send(callback: Callable[..., Awaitable[object]]):
        await callback(db._read(set()))

    with Sandbox(capabilities={"later": later, "send": send}) as box:
        assert box.run("kept = [await later()]\nawait send(kept.append)").ok
        assert box.run("[await anext(each) for each in kept]").value == [0, 0]
        assert not db.open
        assert box.run("[[n async for n in each] for each in kept]").value == [[1, 2, 3, 4]] * 2


@dataclass
class Row:
    number: int


@dataclass
class SecretRow(Row):
    password: str = "s3cret"


@pytest.mark.slow
def test_items_that_are_read_ahead_arrive_as_they_were_yielded():
    def reused() -> Iterator[Row]:
        row = SecretRow(0)
        for row.number in range(3):
            yield row

    def mixed():
        yield from (exported(Shop()), bytes(5 << 20), Large(bytes(40 << 20)))

    source = """shop, raw, large = [each async for each in await mixed()]
[each async for each in await shop.rows()], len(raw), len(await large.read())"""
    with Sandbox(capabilities={"reused": reused, "mixed": mixed}) as box:
        rows = box.run("import wetware\n[wetware.plain(row) async for row in await reused()]")
        assert rows.value == [{"number": number} for number in range(3)]
        assert box.run(source).value == ([0, 1], 5 << 20, 40 << 20)


@pytest.mark.slow
@pytest.mark.parametrize("problem", ["raises", "is unsendable"])
def test_failure_follows_the_earlier_items_and_closes_inner_generators(db, problem):
    def rows():
        inner = db.rows()
        yield next(inner)
        if problem == "raises":
            raise ValueError("sold out")
        yield object()

    with Sandbox(capabilities={"rows": rows}) as box:
        assert box.run("kept = await rows()\nawait anext(kept)").value == 0
        assert not db.open
        error = box.run("await anext(kept)").error
        assert error.name == ("ValueError" if problem == "raises" else "RuntimeError")


@pytest.mark.slow
def test_started_generator_that_cannot_be_sent_is_closed_in_its_thread(db):
    def wrapped():
        return itertools.chain([next(rows := db.rows())], rows)

    def started():
        next(rows := db.rows())
        return rows

    result = wetware.run("await wrapped()", capabilities={"wrapped": wrapped})
    db.pay()  # it would join the transaction, if that had been left to the node's thread
    assert db._committed() == 1
    assert "yield from" in result.stderr
    with Session() as session:
        session.define({"started": started})
        assert "cannot be returned" in session.run("started()").stderr
        assert not db.open


@pytest.mark.guarantee("streams")
@pytest.mark.slow
@pytest.mark.parametrize(("limit", "value"), [("READ_AHEAD_BYTES", 1 << 20), ("READ_AHEAD_SECONDS", 0)])
def test_endless_generator_is_closed_at_a_limit_and_works_in_a_thread(db, limit, value, monkeypatch):
    def endless():
        for _ in db.rows():
            yield from itertools.repeat("x" * 1000)

    monkeypatch.setattr(place_streams, limit, value)
    source = "len(await anext(await endless()))"
    error = wetware.run(source, capabilities={"endless": endless}).error
    assert (error.name, db.open) == ("PermissionError", 0)
    assert 'call_in="thread"' in error.message
    assert wetware.run(source, capabilities={"endless": endless}, call_in="thread").value == 1000
    asyncio.run(until(lambda: not db.open))


@pytest.mark.guarantee("streams")
@pytest.mark.slow
@pytest.mark.parametrize("ending", ["task.cancel()\nawait asyncio.sleep(0.01)", "import os; os.abort()"])
def test_generator_is_read_to_its_end_after_its_call_or_its_step_has_ended(ending, monkeypatch):
    def rows():
        started.set()
        for _ in range(20):
            yield threading.Event().wait(0.01)  # meanwhile, the node learns of the ending
        ended.append(True)

    async def wait():
        await asyncio.to_thread(started.wait, 120)

    monkeypatch.setattr(place_streams, "READ_AHEAD_SECONDS", 3600)
    started, ended = threading.Event(), []
    source = (
        f"import asyncio\nwaiting, task = map(asyncio.create_task, [wait(), rows()])\nawait waiting\n{ending}"
    )
    with Sandbox(capabilities={"rows": rows, "wait": wait}) as box:
        box.run(source)
        assert ended


@pytest.mark.guarantee("streams")
@pytest.mark.slow
def test_items_are_bounded_together_and_charged_until_their_streams_end(monkeypatch):
    def blocks():
        yield from (bytes(1 << 20) for _ in range(12))

    async def charged():
        node = await background_node()
        return sum(node.find(each.pid).buffers.charged for each in node.ps()) >> 20

    monkeypatch.setattr(place_streams, "READ_AHEAD_SECONDS", 3600)
    with Sandbox(capabilities={"blocks": blocks}) as box:
        assert box.run("kept = [await blocks(), await blocks()]; None").ok
        assert run_in_background(charged) >= 23
        assert box.run("kept.append(await blocks())").ok
        assert "32 MiB" in box.run("await blocks()").error.message
        assert box.run("await kept[0].aclose()\nkept[0] = await blocks()").ok
        assert box.run("del kept").ok
        asyncio.run(until(lambda: box.run(TURN).ok and not run_in_background(charged)))


@pytest.mark.slow
async def test_async_generator_is_closed_on_its_callers_loop_also_between_steps():
    async def rows():
        try:
            yield 0
        finally:
            loops.append(asyncio.get_running_loop())

    loops = []
    async with AsyncSandbox(capabilities={"rows": rows}) as box:
        assert (await box.run("kept = await rows()\nawait anext(kept)")).ok
    await until(lambda: loops)
    assert loops == [asyncio.get_running_loop()]


@pytest.mark.slow
def test_single_run_and_agents_session_close_their_streams(db):
    assert wetware.run(KEEP, capabilities={"db": db}).ok
    assert not db.open
    with Session(capabilities={"db": db}) as session:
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
def test_call_after_a_break_runs_outside_the_abandoned_transaction(db, isolation, share, caplog):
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
@pytest.mark.parametrize("ending", ["break", "1 / 0", "os.abort()"])
def test_call_inside_a_loop_is_committed_however_the_loop_ends(db, ending):
    with Sandbox(capabilities={"db": db}) as box:
        box.run(f"import os\nasync for _ in await db.rows():\n await db.pay()\n {ending}")
    assert db._committed() == 1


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
