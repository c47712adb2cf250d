"""What is particular to a store in PostgreSQL, while its server works."""

import asyncio
import contextlib
import json
import random
import shutil
import subprocess
import urllib.request
from hashlib import sha256
from importlib import resources

import pytest
from certificates import make_certificate
from ports import reserve_port
from postgres_server import NEEDS_POSTGRES, PASSWORD, PGBOUNCER, USER, postgres_engine, postgres_servers
from waiting import until

from wetware import Node
from wetware.errors import BrokenError, LimitError, LocalError, RemoteError, WetwareError
from wetware.kv import CompactedError, Item, Store
from wetware.kv.core.keyspace import Keyspace
from wetware.kv.core.transaction import Lease, Space, Transaction
from wetware.kv.server import StoreService

pytestmark = NEEDS_POSTGRES


@pytest.fixture(autouse=True)
def patient_reports(monkeypatch):
    monkeypatch.setattr("wetware.kv.postgres.engine.REPORT_TIMEOUT_SECONDS", 60)
    monkeypatch.setattr("wetware.kv.postgres.status.PROBE_TIMEOUT_SECONDS", 60)


@pytest.fixture
def sql(postgres_server, postgres_address):
    return lambda *statements: postgres_server.sql(*statements, database=postgres_address.rpartition("/")[2])


async def put(engine, key, value=b"", **options):
    return (await engine.commit(Transaction({}, {key: value}, **options))).revision


async def listed(engine, prefix, since=0, limit=1000):
    found, more = [], True
    while more:
        items, more, _ = await engine.page(prefix, found[-1].key if found else "", limit, since)
        found += items
    return found


async def events_until(engine, prefix, since, last):
    found = []
    while since < last:
        events, since = await engine.events(prefix, since)
        found += events
    return found


# --- the same results as the embedded store
@pytest.mark.search
@pytest.mark.parametrize("seed", range(2))
async def test_random_batches_give_the_results_of_the_embedded_store(postgres, seed):
    rng, model = random.Random(seed), Keyspace()
    start = model.revision = (await postgres.get([]))[1]
    keys = ["a", "a\0", "a/1", "a/é", "\0x", "b'); drop table items; --", "@", "\U0010ffff"]

    def transaction():
        some = rng.sample(keys, rng.randrange(4))
        puts = {key: rng.randbytes(rng.choice([0, 3, 5000])) for key in some[: rng.randrange(4)]}
        expected = {key: model.version(key) for key in rng.sample(keys, rng.randrange(2))}
        return Transaction(expected, puts, tuple(some[len(puts) :]), rng.choice([0, *model.leases]))

    for _ in range(25):
        assert await postgres.grant_lease(Lease(600)) == model.grant_lease(Lease(600))
        batch = [transaction() for _ in range(8)]
        # A conflict is confirmed by a later read, so each batch only has transactions that succeed.
        expected = [(each, done) for each in batch if (done := model.commit(each))]
        found = await asyncio.gather(*(postgres.commit(each) for each, _ in expected))
        assert found == [done for _, done in expected]
        assert await postgres.commit(last := transaction()) == model.commit(last)
        if rng.random() < 0.7:
            ended = rng.sample(sorted(model.leases), 1)
            await postgres.revoke_leases(ended)
            model.revoke_leases(ended)
        since = rng.randrange(start, model.revision)
        assert await listed(postgres, "", since, 2) == [
            each for each in model.items() if each.version > since
        ]
        assert await postgres.measure("") == (len(model), model.size)
        assert await postgres.size() == (model.size, None, len(model))
    assert await put(postgres, "end") == model.commit(Transaction({}, {"end": b""})).revision
    events = await events_until(postgres, "", start, model.revision)
    assert events == sorted(model.events("", start)[0], key=lambda each: (each.version, each.key))


async def test_large_prefix_is_listed_measured_and_searched_in_steps(postgres, sql, monkeypatch):
    old = await put(postgres, "other")
    sql("""insert into wetware_tests.items select ('k/' || n)::bytea, 1, 1, 0, 'xy'
        from generate_series(10000, 34999) n""")
    assert await postgres.measure("k/") == (25_000, 25_000 * 9)
    assert await listed(postgres, "k/", old) == []
    await put(postgres, "k/10000")
    await postgres.commit(Transaction({}, {"k/34999": b"", "k/22222": b""}, ("k/10000",)))
    assert [item.key for item in await listed(postgres, "k/", old, 1)] == ["k/22222", "k/34999"]
    monkeypatch.setattr("wetware.kv.postgres.engine.MAX_HISTORY_BYTES", 0)
    await put(postgres, "other")
    await put(postgres, "other")
    await postgres.trim()
    assert [item.key for item in await listed(postgres, "k/", old)] == ["k/22222", "k/34999"]
    assert len(await listed(postgres, "k/")) == 24_999


async def test_oversized_read_fails_alone(postgres):
    keys = [f"large/{number}" for number in range(70)]
    await asyncio.gather(*(put(postgres, key, bytes(1_000_000)) for key in keys))
    large, small = await asyncio.gather(postgres.get(keys), postgres.get(keys[:1]), return_exceptions=True)
    assert isinstance(large, LimitError)
    assert [item.key for item in small[0]] == keys[:1]


# --- history, leases and limits
async def test_history_is_bounded_by_bytes_and_an_idle_watch_survives(postgres, sql, monkeypatch):
    monkeypatch.setattr("wetware.kv.postgres.engine.MAX_HISTORY_BYTES", 50_000)
    first = await put(postgres, "a")
    idle = asyncio.create_task(postgres.events("quiet", first))
    versions = [await put(postgres, "a", bytes(10_000)) for _ in range(20)]
    await until(lambda: postgres._watches._fed == versions[-1])
    await postgres.trim()
    assert int(sql("select sum(length(value)) from wetware_tests.changes")) <= 60_000
    with pytest.raises(CompactedError):
        await postgres.events("a", first)
    assert len((await postgres.events("a", versions[-4]))[0]) == 3
    version = await put(postgres, "quiet")
    assert (await idle)[0] == [("quiet", b"", version)]


async def test_lease_of_a_dead_node_ends_and_frees_its_bytes(postgres, postgres_address):
    def account(engine, stack):
        stack.callback((service := StoreService(lambda: engine)).close)
        return service.usage("ada")

    with contextlib.ExitStack() as stack:
        living = await postgres.grant_lease(Lease(1))
        await put(postgres, "living", lease=living)
        async with postgres_engine(postgres_address) as dying:
            held = Transaction({}, {"held": bytes(900)}, lease=await dying.grant_lease(Lease(1)))
            since = (await account(dying, stack).commit(held, {"": 1000}, 0)).revision
        assert (await postgres.events("held", since))[0][0][:2] == ("held", None)
        assert await account(postgres, stack).commit(Transaction({}, {"new": bytes(900)}), {"": 1000}, 0)
        assert (await postgres.get(["living"]))[0]


async def test_ending_a_lease_updates_each_total_once(postgres, sql):
    lease = await postgres.grant_lease(Lease(600))
    with contextlib.closing(StoreService(lambda: postgres)) as service:
        ada, limits = service.usage("ada"), {"": 10_000, "1/": 10_000}
        await ada.commit(Transaction({}, {"1/kept": b""}), limits, 0)
        await ada.commit(Transaction({}, {f"{n % 2}/{n}": b"" for n in range(40)}, lease=lease), limits, 0)
    sql(
        "create sequence updates; grant all on updates to ada",
        "create function note() returns trigger language plpgsql as $$ "
        "begin perform nextval('updates'); return null; end $$",
        "create trigger note after update on wetware_tests.usage for each row execute function note()",
    )
    await postgres.revoke_leases([lease])
    assert sql("select last_value from updates", "select bytes from wetware_tests.usage").split() == [*"266"]


async def test_write_leaves_a_locked_gate_by_itself_and_ignores_a_statement_timeout(postgres_address, sql):
    sql(f"alter database {postgres_address.rpartition('/')[2]} set statement_timeout = '1s'")
    async with postgres_engine(postgres_address) as engine:
        await put(engine, "a")
        blocker = await engine.database.dial(engine.database.current)
        await blocker.execute("begin; lock table wetware_tests.gate")
        with pytest.raises(BrokenError, match="is unavailable: another session has blocked writes"):
            await put(engine, "b")
        await blocker.close()
        assert not (await engine.get(["b"]))[0]


async def test_outage_extends_a_short_lease_once(postgres, sql):
    from wetware.kv.postgres.writes import Step

    postgres._tasks[1].cancel()  # the test ticks instead
    await postgres.grant_lease(Lease(1))
    for left in "10.0", "9.9":
        sql("update wetware_tests.clock set ticked = ticked - interval '3.5s'")
        await postgres._writer.write([Step("tick")])
        assert left == sql(
            "select round((ends - c.seconds)::numeric, 1) from wetware_tests.leases, wetware_tests.clock c"
        )


async def test_store_works_under_a_publication_of_all_tables(postgres, sql, monkeypatch):
    from wetware.kv.postgres.writes import Step

    monkeypatch.setattr("wetware.kv.postgres.engine.MAX_HISTORY_BYTES", 0)
    sql("create publication everything for all tables")
    first = await put(postgres, "a")
    await postgres._writer.write([Step("tick"), Step("put", b"a", 0, b"")])
    await put(postgres, "a")
    await postgres.trim()
    assert int(sql("select min(revision) from wetware_tests.synced")) > first


async def test_limit_counts_existing_records_and_no_node_holds_them(postgres, sql):
    await postgres.get([])
    sql(r"""insert into wetware_tests.items select '\x00'::bytea || ('held/ada/' || md5(n::text))::bytea,
        1, 1, 0, ('10 ' || n % 2 || '/' || n)::bytea from generate_series(1, 5000) n""")
    with contextlib.closing(StoreService(lambda: postgres)) as service:
        service.usage("ada")._next_scan_at = float("inf")  # the keys themselves were left out
        ada = Store(service.handle("ada", {"": 50_100, "1/": 25_050}))
        await ada.put("1/a", bytes(47))
        for key, limit, used in ("1/b", "store:1/", 25_054), ("0/" + "b" * 48, "store", 50_101):
            with pytest.raises(LimitError) as raised:
                await ada.put(key, "x")
            assert (raised.value.limit, raised.value.used) == (limit, used)
        assert not service.usage("ada")._counted_keys


async def test_quota_keeps_a_reserve_and_deletions_free_it_at_once(postgres_address):
    async with postgres_engine(f"{postgres_address}?quota=1MiB") as engine:
        await put(engine, "a", bytes(1_000_000))
        with pytest.raises(LimitError, match=r"the store is full \(limit: 1048576 bytes\)") as raised:
            await put(engine, "b", bytes(100_000))
        assert raised.value.limit == "store"
        await put(engine, "b", bytes(100_000), space=Space.FINISH)
        await put(engine, "b", bytes(99_999))
        assert "the store is 105% full" in (await engine.status())[1][0]
        assert await engine.commit(Transaction({}, {"c": bytes(900_000)}, ("a",)))


# --- backups
async def test_snapshot_shows_one_moment_and_releases_its_connection(postgres):
    versions = [await put(postgres, key, bytes(600_000)) for key in "abc"]
    connections = set(postgres.database.connections)
    revision, count, pages = await postgres.snapshot()
    await postgres.commit(Transaction({}, {"b": b"new", "d": b""}, ("c",)))
    assert (revision, count) == (versions[-1], 3)
    assert [item.version async for page in pages for item in page] == versions
    await postgres.snapshot()  # dropped unread
    await until(lambda: postgres.database.connections == connections, collect_garbage=True)


async def test_restore_does_not_replace_a_write_that_follows_its_check(postgres):
    checks = []

    async def check_empty():
        if (await postgres.get(["late"]))[0]:
            raise RemoteError("has data")
        if checks:
            await put(postgres, "late")
        checks.append(True)

    target = postgres.restore_target()
    await target.start(check_empty)
    await target.add([Item("old", b"", 1, 1)])
    with pytest.raises(RemoteError, match="has data"):
        await target.commit(10)
    await target.abort()
    assert [item.key for item in await listed(postgres, "")] == ["late"]


async def test_prefix_that_was_quiet_before_a_restore_shows_the_restored_items(postgres):
    assert await listed(postgres, "k", since=1) == []
    target = postgres.restore_target()
    await target.start(lambda: asyncio.sleep(0))
    await target.add([Item("k", b"", 2, 2)])
    await target.commit(10)
    assert await listed(postgres, "k", since=1) == [Item("k", b"", 2, 2)]
    assert await postgres.size() == (1, None, 1)


# --- setting up
def test_schema_does_not_change_without_its_version():
    from wetware.kv.postgres.setup import SCHEMA_VERSION

    lines = resources.files("wetware.kv.postgres").joinpath("schema.sql").read_text().splitlines()
    code = " ".join(word for line in lines for word in line.partition("--")[0].split())
    assert (SCHEMA_VERSION, sha256(code.encode()).hexdigest()[:12]) == (1, "17e61a7fe7cf")


async def test_nodes_create_one_schema_for_each_namespace_together(postgres_address):
    names = ["a-b", "a-b", "a-b", "a_b", "A-b", "x'; drop schema public; --" * 9]
    async with contextlib.AsyncExitStack() as stack:
        engines = [await stack.enter_async_context(postgres_engine(postgres_address, ns)) for ns in names]
        done = await asyncio.gather(*(each.commit(Transaction({"k": 0}, {"k": b""})) for each in engines))
    assert sorted(map(bool, done[:3])) == [False, False, True]
    assert all(done[3:])


@pytest.mark.parametrize(
    ("change", "message"),
    [
        ("update wetware_tests.store set version = 2", "has version 2, but this node needs 1: upgrade"),
        ("alter database {} set default_transaction_isolation = serializable", "level 'serializable': run"),
    ],
)
async def test_unsuitable_database_is_refused_with_advice(postgres, postgres_address, sql, change, message):
    await postgres.get([])
    sql(change.format(postgres_address.rpartition("/")[2]))
    async with postgres_engine(postgres_address) as engine:
        with pytest.raises(LocalError, match=message):
            await put(engine, "a")


async def test_running_node_does_not_replace_a_lost_schema(postgres, sql, monkeypatch):
    monkeypatch.setattr("wetware.kv.postgres.connection.RECONNECT_SECONDS", 0)
    await postgres.get([])
    sql("drop schema wetware_tests cascade")
    with pytest.raises(BrokenError, match="is gone: restore it"):
        await put(postgres, "a")


async def test_error_for_a_service_file_does_not_reveal_the_password(monkeypatch, tmp_path, caplog):
    (tmp_path / "services").write_text(f"[shop]\nhost=127.0.0.1\nport={reserve_port()}\npassword=ab%cdef\n")
    monkeypatch.setenv("PGSERVICEFILE", str(tmp_path / "services"))
    async with postgres_engine("postgres://?service=shop") as engine:
        with pytest.raises(LocalError, match="cannot parse the service file") as raised:
            await put(engine, "a")
        assert "cdef" not in f"{raised.value} {await engine.status()} {caplog.text}"
        assert not any(task.done() for task in engine._tasks)


async def test_variables_and_tls_settings_of_libpq_apply(monkeypatch, tmp_path, caplog):
    with postgres_servers() as another:
        server = another()
        for name, content in zip(("cert.pem", "key.pem"), make_certificate("localhost"), strict=True):
            (server.folder / name).write_bytes(content)
            (server.folder / name).chmod(0o600)
            shutil.chown(server.folder / name, USER or server.folder.owner())
        server.create("--ssl=on", "--ssl_cert_file=../cert.pem", "--ssl_key_file=../key.pem")
        (tmp_path / "other.pem").write_bytes(make_certificate("localhost")[0])
        variables = {"HOST": "localhost", "PORT": server.port, "USER": "ada", "PASSWORD": PASSWORD}
        variables |= {"DATABASE": server.new_database(), "SSLMODE": "verify-full"}
        for name, value in (variables | {"SSLROOTCERT": server.folder / "cert.pem"}).items():
            monkeypatch.setenv(f"PG{name}", str(value))
        async with Node(store="postgres://") as node:
            await node.store.put("a", "1")
            sessions = "pg_stat_ssl join pg_stat_activity using (pid) where usename = 'ada'"
            assert server.sql(f"select bool_and(ssl) from {sessions}") == "t"
        for query, message in (
            (f"sslrootcert={tmp_path}/other.pem", "certificate"),
            ("password=a0b", "password"),
        ):
            async with Node(store=f"postgres://?{query}") as node:
                with pytest.raises(WetwareError, match=f"cannot use PostgreSQL .*{message}") as raised:
                    await node.store.get("a")
                assert "a0b" not in str(raised.value)
        assert "password authentication failed" in caplog.text
        assert "a0b" not in caplog.text


@pytest.mark.skipif(PGBOUNCER is None, reason="needs the program pgbouncer")
async def test_transaction_pooler_works_also_through_a_restart_of_the_server():
    with postgres_servers() as another, contextlib.ExitStack() as stack:
        server, port = another().create(), reserve_port()
        database = server.new_database()
        (server.folder / "users").write_text(f'"ada" "{PASSWORD}"\n')
        (server.folder / "pool.ini").write_text(
            f"[databases]\n* = host=127.0.0.1 port={server.port}\n[pgbouncer]\nlisten_addr = 127.0.0.1\n"
            f"listen_port = {port}\nunix_socket_dir =\nauth_type = scram-sha-256\nauth_file = users\n"
            "pool_mode = transaction\ndefault_pool_size = 3\nserver_round_robin = 1\nserver_login_retry = 1\n"
        )
        log = stack.enter_context((server.folder / "pool.log").open("w"))
        pooler = await asyncio.to_thread(
            subprocess.Popen, [PGBOUNCER, "pool.ini"], cwd=server.folder, user=USER, stderr=log
        )
        stack.callback(stack.enter_context(pooler).kill)
        await until(lambda: "process up" in (server.folder / "pool.log").read_text())
        address = server.address(database, port)
        async with postgres_engine(address) as one, postgres_engine(address) as two:
            since = (await one.get([]))[1]
            watch = asyncio.create_task(events_until(two, "k", since, since + 40))
            versions = await asyncio.gather(*(put(each, f"k{n}") for n in range(20) for each in (one, two)))
            assert [event.version for event in await watch] == sorted(versions)
            assert len([item async for page in (await one.snapshot())[2] for item in page]) == 20
            server.sql("alter user ada set statement_timeout = '5min'")
            server.crash()
            server.start()
            assert await put(one, "k") > max(versions) + 1000
            assert "statement_timeout of 5min" in (await one.status())[1][0]


# --- operating
def test_cluster_reports_its_store_and_never_the_password(fleet, postgres_server, postgres_address):
    dead, port = reserve_port(), reserve_port()
    address = postgres_server.address(postgres_address.rpartition("/")[2], dead, postgres_server.port)
    fleet.patch("from wetware.kv.postgres import engine, status\nstatus.PROBE_TIMEOUT_SECONDS = 60")
    fleet.patch("from wetware.kv.postgres import engine\nengine.REPORT_TIMEOUT_SECONDS = 60")
    node = fleet.start(f"--metrics=127.0.0.1:{port}", env={"WW_START_STORE": f"{address}?quota=1GiB"})
    fleet.ww("kv", "put", "colour", "blue", code=0)
    commands = "kv status", "doctor", "ls --json", "kv recover", "kv remove anna"
    shown = {
        each: (done := fleet.ww(*each.split())).stdout.decode() + done.stderr.decode() for each in commands
    }
    with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics") as response:
        shown["metrics"] = response.read().decode()
    words = {each: " ".join(text.split()) for each, text in shown.items()}
    assert "the store is in PostgreSQL" in words["kv status"]
    assert f"127.0.0.1:{dead} unknown no 127.0.0.1:{postgres_server.port} primary yes" in words["kv status"]
    assert "PostgreSQL's own backups hold no blobs" in words["doctor"]
    assert f"PostgreSQL at 127.0.0.1:{dead}" in words["doctor"]
    assert all(
        f"wetware_store_{name}" in shown["metrics"]
        for name in ("keys", "size_bytes", "size_max_bytes", "is_reachable 1")
    )
    assert "promote a standby" in words["kv recover"]
    assert "manages its own members" in words["kv remove anna"]
    assert node.stop() == 0
    node.close()
    assert PASSWORD not in json.dumps([shown, node.events, str(node.errors)])
