"""A store in PostgreSQL, while its servers crash, fail over, are cut off, fill up, go back or are copied."""

import asyncio
import contextlib
import itertools
import random
import re
import shutil
import subprocess
import time
from collections import Counter

import pytest
from postgres_server import NEEDS_POSTGRES, PASSWORD, USER, postgres_engine, postgres_servers
from waiting import until

from wetware.errors import BrokenError, LimitError, OutcomeUnknownError
from wetware.kv import CompactedError
from wetware.kv.core.transaction import Lease, Transaction
from wetware.raft.testing.linearizability import Operation, check_register

pytestmark = [*NEEDS_POSTGRES, pytest.mark.search]

# The log is then written only for a commit that waits, so a crash loses all that the store has not synced.
LAZY_LOG = "-cwal_writer_delay=10s"


@pytest.fixture
def another():
    with postgres_servers() as another:
        yield another


@pytest.fixture
async def connect(another):  # the engines close before the servers
    async with contextlib.AsyncExitStack() as stack:
        yield lambda address: stack.enter_async_context(postgres_engine(address))


async def put(engine, key, value=b"", **options):
    return (await engine.commit(Transaction({}, {key: value}, **options))).revision


async def retried(call):
    async with asyncio.timeout(120):
        while True:
            with contextlib.suppress(BrokenError):
                return await call()
            await asyncio.sleep(0.05)


class Workload:
    """Clients that read, write and swap some keys through several engines, and a watch of all changes."""

    def __init__(self, engines):
        self.engines, self.history, self.outcomes = engines, [], Counter()
        self._written, self._refused, self._seen = {}, set(), []
        self._values, self._done, self._is_running = itertools.count(), Counter(), True

    @contextlib.asynccontextmanager
    async def running(self):
        """Run the clients during the block, and check their history afterwards."""
        start = (await self.engines[0].get([]))[1]
        async with asyncio.TaskGroup() as group:
            watch = group.create_task(self._watch(start))
            clients = [group.create_task(self._client(number)) for number in range(9)]
            await self.progress()
            yield self
            await self.progress()
            self._is_running = False
            await asyncio.wait(clients)
            last = await put(self.engines[0], "k/end")
            await until(lambda: self._seen and self._seen[-1].version == last)
            watch.cancel()
        await self._check(start, last)

    async def progress(self, *engines):
        """Wait until some engines, by default all, have completed more writes."""
        goals = {each: self._done[each] + 30 for each in engines or self.engines}
        await until(lambda: all(self._done[each] >= goal for each, goal in goals.items()))

    async def _watch(self, since):
        while True:
            events, since = await retried(lambda at=since: self.engines[-1].events("k/", at))
            self._seen += events

    async def _client(self, number):
        rng, engine, known = random.Random(number), self.engines[number % len(self.engines)], {}
        while self._is_running:
            key, value = f"k/{rng.randrange(6)}", b"%d" % next(self._values)
            old, version = known.get(key, (None, 0))
            request = rng.choice([("get",), ("put", value), ("cas", old, value)])
            called, output = time.monotonic(), None
            try:
                if request == ("get",):
                    items, _ = await engine.get([key])
                    output, _ = known[key] = (items[0].value, items[0].version) if items else (None, 0)
                else:
                    expected = {key: version} if request[0] == "cas" else {}
                    done = await engine.commit(Transaction(expected, {key: value}))
                    if output := done.done:
                        self._written[value], known[key] = done.revision, (value, done.revision)
                        self._done[engine] += 1
                    else:
                        self._refused.add(value)
            except (BrokenError, LimitError) as error:
                self.outcomes[type(error)] += 1
                if isinstance(error, OutcomeUnknownError):
                    self.history.append(Operation(number, key, request, None, called, None))
                else:
                    self._refused.add(value)
                await asyncio.sleep(0.1)
            else:
                self.history.append(Operation(number, key, request, output, called, time.monotonic()))

    async def _check(self, start, last):
        stored, since = [], start
        while since < last:
            events, since = await self.engines[0].events("k/", since)
            stored += events
        assert self._seen == stored
        versions = {event.value: event.version for event in stored}
        assert len(versions) == len(stored), "a write was applied twice"
        assert self._written.items() <= versions.items(), "an acknowledged write was lost"
        assert not self._refused & versions.keys(), "a refused write was applied"
        # Unanswered writes that never took effect only make the search longer.
        history = [each for each in self.history if each.returned or each.input[-1] in versions]
        assert check_register(history) is None


class Proxy:
    """Forwards connections to a port. While it is cut, it holds back the requests, the responses, or both."""

    def __init__(self, port):
        self._target, self._tasks, self.cut = port, set(), set()

    @contextlib.asynccontextmanager
    async def running(self):
        def accept(reader, writer):
            self._tasks.add(task := asyncio.create_task(self._serve(reader, writer)))
            task.add_done_callback(lambda _: writer.close())

        server = await asyncio.start_server(accept, "127.0.0.1", 0)
        self.port = server.sockets[0].getsockname()[1]
        try:
            yield self
        finally:
            server.close()
            for task in self._tasks:
                task.cancel()
            await asyncio.gather(*self._tasks, return_exceptions=True)

    async def _serve(self, reader, writer):
        async def copy(direction, source, target):
            with contextlib.suppress(OSError), contextlib.closing(target):
                while data := await source.read(1 << 16):
                    await until(lambda: direction not in self.cut)
                    target.write(data)

        with contextlib.suppress(OSError):
            responses, requests = await asyncio.open_connection("127.0.0.1", self._target)
            with contextlib.closing(requests):
                await asyncio.gather(copy("requests", reader, requests), copy("responses", responses, writer))


def standby_of(primary, standby, *, is_synchronous=True):
    standby.copy_from(primary, standby=True)
    standby.start()
    if is_synchronous:
        primary.sql("alter system set synchronous_standby_names = '*'", "select pg_reload_conf()")
    state = "sync" if is_synchronous else "async"
    return until(lambda: primary.sql("select sync_state from pg_stat_replication") == state)


async def test_history_is_linearizable_through_crashes(another, connect):
    server = another().create(LAZY_LOG)
    address = server.address(server.new_database())
    engines = [await connect(address) for _ in range(3)]
    identity = await engines[0].identity()
    await put(engines[0], "held", lease=await engines[0].grant_lease(Lease(1)))
    async with Workload(engines).running() as workload:
        for outage in (4, 0):
            await asyncio.to_thread(server.crash)
            await asyncio.sleep(outage)
            await asyncio.to_thread(server.start, LAZY_LOG)
            await workload.progress()
    assert (await engines[1].get(["held"]))[0], "an outage of the database has ended a lease"
    assert await engines[0].identity() == identity


async def test_history_is_linearizable_through_a_failover_to_a_synchronous_standby(
    another, connect, monkeypatch
):
    monkeypatch.setattr("wetware.kv.postgres.setup._LOCAL_NAME", re.compile(r""))  # as on two machines
    primary, standby = another().create(LAZY_LOG), another()
    address = primary.address(primary.new_database(), standby.port, primary.port)
    await standby_of(primary, standby)
    engines = [await connect(address) for _ in range(3)]
    identity = await engines[0].identity()
    async with Workload(engines).running():
        # The primary goes on alone for a moment. Nothing that it does meanwhile may be seen.
        await asyncio.to_thread(standby.crash)
        await until(lambda: "SyncRep" in primary.sql("select wait_event from pg_stat_activity"))
        await asyncio.sleep(0.5)
        await asyncio.to_thread(primary.crash)
        await asyncio.to_thread(standby.start)
        await asyncio.to_thread(standby.sql, "select pg_promote()")
    assert await engines[0].identity() == identity


async def test_history_is_linearizable_through_partitions(another, connect, monkeypatch):
    monkeypatch.setattr("wetware.kv.postgres.connection.CALL_TIMEOUT_SECONDS", 3)
    server = another().create()
    database = server.new_database()
    async with Proxy(server.port).running() as proxy:
        near = [await connect(server.address(database)) for _ in range(2)]
        far = await connect(f"{server.address(database, proxy.port)}?connect_timeout=3")
        await retried(lambda: far.get([]))
        since = await put(far, "held", lease=await far.grant_lease(Lease(1)))
        async with Workload([*near, far]).running() as workload:
            for cut in {"responses"}, {"requests", "responses"}:
                proxy.cut = cut
                with pytest.raises(BrokenError):
                    await put(far, "unanswered")
                await workload.progress(*near)
                assert (await retried(lambda: near[0].events("held", since)))[0][0].value is None
                proxy.cut = set()
                await workload.progress()
        assert workload.outcomes[OutcomeUnknownError]


@contextlib.contextmanager
def small_disk(folder):
    folder.mkdir()
    if subprocess.run(["mount", "-t", "tmpfs", "-osize=100m", "disk", folder], check=False).returncode:
        pytest.skip("needs the right to mount a tmpfs")
    try:
        shutil.chown(folder, USER or folder.owner())
        yield
    finally:
        subprocess.run(["umount", "--lazy", folder], check=True)


def fill(path):
    with contextlib.suppress(OSError), path.open("wb", buffering=0) as file:
        while True:
            file.write(bytes(1 << 20))


@pytest.mark.parametrize("full", ["tables", "log"])
async def test_history_is_linearizable_through_a_full_disk(another, connect, monkeypatch, full):
    monkeypatch.setattr("wetware.kv.postgres.connection.RECONNECT_SECONDS", 1)
    server = another().create()
    database, disk = server.new_database(), server.folder / "disk"
    with small_disk(disk):
        if full == "tables":
            server.sql(f"create tablespace small owner ada location '{disk}'")
            server.sql(f"alter database {database} set default_tablespace = small")
        else:
            server.crash()
            await asyncio.to_thread(subprocess.check_call, ["mv", server.folder / "data/pg_wal", disk])
            (server.folder / "data/pg_wal").symlink_to(disk / "pg_wal")
            server.start()
        engines = [await connect(server.address(database)) for _ in range(3)]
        async with Workload(engines).running():
            fill(disk / "filler")
            with pytest.raises(LimitError if full == "tables" else BrokenError) as raised:  # noqa: PT012
                for number in range(100):
                    await put(engines[0], f"large/{number}", bytes(500_000))
            if full == "tables":
                assert "enlarge its disk" in str(raised.value)
                assert not (await engines[1].get([f"large/{number}"]))[0]
            (disk / "filler").unlink()
            if full == "log":  # the server has stopped, and may have given up
                await asyncio.to_thread(server.crash)
                await asyncio.to_thread(server.start)
        server.crash()


async def test_nothing_is_shown_before_the_standby_has_it(another, connect, monkeypatch):
    monkeypatch.setattr("wetware.kv.postgres.connection.CALL_TIMEOUT_SECONDS", 120)
    primary, standby = another().create(), another()
    address = primary.address(primary.new_database())
    await standby_of(primary, standby)
    engines = [await connect(address) for _ in range(5)]
    since = max([await put(engine, "old") for engine in engines])
    primary.sql("alter user ada set statement_timeout = '2s'", "alter user ada set synchronous_commit = off")
    writer = await connect(address)
    standby.crash()
    calls = [asyncio.create_task(put(writer, "new"))]
    await until(lambda: "SyncRep" in primary.sql("select wait_event from pg_stat_activity"))
    waiting = engines[0].get(["new"]), engines[1].page("n", "", 9), engines[2].events("new", since)
    calls += map(asyncio.create_task, waiting)
    assert (await engines[3].get(["old"]))[1] == since

    async def is_refused():
        with contextlib.suppress(TimeoutError):
            try:
                await asyncio.wait_for(put(await connect(address), "probe"), 1)
            except BrokenError as error:
                return "waits for its synchronous standby" in str(error)
        return False

    await until(is_refused)  # otherwise each attempt would keep a connection
    # A read that has come very late is refused too.
    assert not any(call.done() and not isinstance(call.exception(), BrokenError) for call in calls)
    await asyncio.to_thread(standby.start)
    version, *_, (events, _) = await asyncio.gather(*calls, return_exceptions=True)
    assert events == [("new", b"", version)]


async def test_write_whose_wait_for_the_standby_is_cancelled_has_an_unknown_outcome(another, connect):
    server = another().create("-cclient_min_messages=error")
    engine = await connect(server.address(server.new_database()))
    await put(engine, "old")
    server.sql("alter system set synchronous_standby_names = 'missing'", "select pg_reload_conf()")

    async def write():
        while True:  # the setting takes a moment
            await put(engine, "new")

    writing = asyncio.create_task(write())
    cancel = "select pg_cancel_backend(pid) from pg_stat_activity where wait_event = 'SyncRep'"
    await until(lambda: writing.done() or server.sql(cancel) is None)
    with pytest.raises(OutcomeUnknownError, match="wait for the synchronous standby was cancelled"):
        await writing


@pytest.mark.parametrize("has_service_file", [False, True])
async def test_nodes_leave_a_primary_that_was_made_read_only(
    another, connect, monkeypatch, tmp_path, has_service_file
):
    old, new = another().create(), another()
    address = old.address(database := old.new_database(), old.port, new.port)
    if has_service_file:
        (tmp_path / "services").write_text(f"[shop]\nhost=127.0.0.1,127.0.0.1\nport={old.port},{new.port}\n")
        monkeypatch.setenv("PGSERVICEFILE", str(tmp_path / "services"))
        address = f"postgres://ada:{PASSWORD}@/{database}?service=shop"
    engine = await connect(address)
    await engine.get(["new"])
    await put(engine, "old")
    new.copy_from(old)
    old.sql("alter system set default_transaction_read_only = on", "select pg_reload_conf()")
    await until(lambda: old.sql("show transaction_read_only") == "on")
    new.start()
    await retried(lambda: put(engine, "new"))
    assert (await engine.get(["new"]))[0]


async def test_status_reports_an_asynchronous_replica(another, connect, monkeypatch):
    monkeypatch.setattr("wetware.kv.postgres.engine.REPORT_TIMEOUT_SECONDS", 60)
    monkeypatch.setattr("wetware.kv.postgres.status.PROBE_TIMEOUT_SECONDS", 60)
    primary, standby = another().create(), another()
    engine = await connect(primary.address(primary.new_database(), primary.port, standby.port))
    await standby_of(primary, standby, is_synchronous=False)
    servers, (problem,) = await engine.status()
    assert [each[1:] for each in servers] == [("primary", ""), ("standby", "")]
    assert "asynchronous replicas (1), and a failover to one loses acknowledged writes" in problem
    primary.sql("alter system set synchronous_standby_names = '*'", "select pg_reload_conf()")

    async def problems():
        return (await engine.status())[1]

    await until(problems, lambda found: not found)
    (second := another()).copy_from(primary, standby=True)
    second.start()
    for names, is_safe in ("*", False), ("FIRST 2 (*)", True), ("ANY 1 (*)", False):
        primary.sql(f"alter system set synchronous_standby_names = '{names}'", "select pg_reload_conf()")
        await until(problems, lambda found, is_safe=is_safe: ("replicas (1)" not in str(found)) == is_safe)
    standby.sql("select pg_promote()")
    await until(problems, lambda found: "all accept writes" in " ".join(found))


async def test_tokens_rise_and_watches_fail_each_time_the_server_goes_back(another, connect):
    server, backup = another().create(), another()
    engine = await connect(server.address(server.new_database()))
    await put(engine, "kept")
    backup.copy_from(server)
    for _ in range(2):
        token = await put(engine, "lost", lease=await engine.grant_lease(Lease(60)))
        watch = asyncio.create_task(retried(lambda at=token: engine.events("quiet", at)))
        await asyncio.to_thread(server.crash)
        shutil.rmtree(server.folder / "data")
        await asyncio.to_thread(subprocess.check_call, ["cp", "-a", backup.folder / "data", server.folder])
        await asyncio.to_thread(server.start)
        with pytest.raises(CompactedError):
            await watch
        assert [item.key for item in (await retried(lambda: engine.get(["kept", "lost"])))[0]] == ["kept"]
        assert await retried(lambda: engine.grant_lease(Lease(60))) > token


async def test_tokens_rise_when_an_earlier_copy_takes_the_name_of_the_database(another):
    server = another().create()
    address = server.address(database := server.new_database())
    async with postgres_engine(address) as engine:
        await put(engine, "kept")
    server.sql(f"create database saved template {database} owner ada")
    async with postgres_engine(address) as engine:
        token = await put(engine, "lost")
    server.sql(f"drop database {database} with (force)", f"alter database saved rename to {database}")
    async with postgres_engine(address) as engine:
        assert await put(engine, "new") > token


async def test_every_kind_of_copy_has_another_identity_and_higher_tokens(another, connect):
    server, clone = another().create(), another()
    database = server.new_database()
    async with postgres_engine(server.address(database)) as engine:
        await put(engine, "kept")
        identity = await engine.identity()
    server.sql(f"create database template_copy template {database} owner ada")
    server.run("pg_dump", "-fdump.sql", database)
    server.run("psql", "-XvON_ERROR_STOP=1", "-fdump.sql", dumped := server.new_database())
    clone.copy_from(server)
    clone.start()
    original = await connect(server.address(database))
    token = await put(original, "later")
    for address in server.address("template_copy"), server.address(dumped), clone.address(database):
        copy = await connect(address)
        assert [item.key for item in (await copy.get(["kept", "later"]))[0]] == ["kept"]
        assert await copy.identity() != identity
        assert await put(copy, "own") > token
    assert await original.identity() == identity
