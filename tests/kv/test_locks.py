"""Locks and leases: mutual exclusion, fencing, and what a loss does to a block, on each engine."""

# ruff: noqa: PT012 - it is a whole `async with` block that raises

import asyncio
import contextlib
import contextvars
import random
from unittest.mock import Mock

import pytest
from etcd_server import HAS_ETCD
from guests_fixtures import PYTHON_GUESTS
from postgres_server import NEEDS_POSTGRES
from simulated_store import SimulatedStore
from tenant_cluster import TENANT, tenant_cluster
from virtual_time import in_virtual_time, skip_ahead

from wetware import BlockingClient, Node, leash
from wetware.capnp.rpc.vat import Vat
from wetware.errors import BrokenError, LimitError, LocalError, RemoteError
from wetware.kv import LeaseLostError, Store, server, tenure
from wetware.kv.core.transaction import Transaction
from wetware.kv.server import StoreService
from wetware.schema.store_capnp import Lease, Lease_Server
from wetware.schema.store_capnp import Store as StoreClient

NEEDS_ETCD = pytest.mark.skipif(not HAS_ETCD, reason="needs the program etcd and the package aetcd")
HOLDINGS = pytest.mark.parametrize(
    "hold", [lambda store, **how: store.lock("leader", **how), Store.lease], ids=["lock", "lease"]
)


def simulated():
    """Return a new engine, its service, and a handle."""
    engine = SimulatedStore(random.Random(0), trouble=0)
    service = StoreService(lambda: engine)
    return engine, service, Store(service.handle())


async def keys(store):
    return [item.key async for item in store.items()]


@contextlib.asynccontextmanager
async def held_for_a_task(store, key, work):
    """Hold a lock, and yield it with a function that lets a task of its block do `work`, and returns that."""
    may_work = asyncio.Event()

    async def later():
        await may_work.wait()
        return await work()

    async with store.lock(key) as lock:
        task = asyncio.create_task(later())
        yield lock, lambda: may_work.set() or task


@pytest.mark.slow
async def test_lock_is_mutually_exclusive_and_fencing_tokens_increase(store):
    tokens = []

    async def hold():
        async with store.lock("leader") as lock:
            tokens.append(lock.token)
            assert (await store.get("leader")).version == lock.token == tokens[-1]

    await asyncio.gather(*(hold() for _ in range(5)))
    assert len(tokens) == 5
    assert tokens == sorted(set(tokens))
    assert await store.get("leader") is None


@HOLDINGS
async def test_block_is_cancelled_and_raises_once_its_lease_has_ended(store, engine, hold, monkeypatch):
    monkeypatch.setattr(tenure, "CHECK_SECONDS", 0.01)
    with pytest.raises(LeaseLostError, match="was lost"):
        async with hold(store) as held:
            await engine.revoke_leases([held.number])
            await asyncio.Event().wait()
    assert not asyncio.current_task().cancelling()
    await store.put("after", "the block")


@HOLDINGS
async def test_block_raises_at_its_end_if_it_has_not_noticed_the_loss(store, engine, hold):
    with pytest.raises(LeaseLostError, match="was lost"):
        async with hold(store) as held:
            await engine.revoke_leases([held.number])


@HOLDINGS
@in_virtual_time
async def test_block_that_swallows_its_cancellation_still_raises(hold):
    engine, _, store = simulated()
    with pytest.raises(LeaseLostError):
        async with hold(store) as held:
            await engine.revoke_leases([held.number])
            with pytest.raises(asyncio.CancelledError):
                await asyncio.sleep(2 * tenure.CHECK_SECONDS)


@HOLDINGS
@in_virtual_time
async def test_block_keeps_its_own_errors_timeouts_and_cancellations(hold):
    engine, _, store = simulated()
    with pytest.raises(TimeoutError, match="own"):
        async with hold(store):
            raise TimeoutError("own")
    with pytest.raises(TimeoutError):
        async with asyncio.timeout(100), hold(store):
            await asyncio.Event().wait()
    await asyncio.sleep(1)
    assert not engine.leases


@HOLDINGS
@in_virtual_time
async def test_block_outlasts_a_short_outage_and_is_cancelled_by_one_of_its_seconds(hold):
    engine, _, store = simulated()
    loop = asyncio.get_running_loop()
    with pytest.raises(LeaseLostError, match="has not confirmed it for 29 s"):
        async with hold(store, seconds=30):
            engine.cut = True
            await asyncio.sleep(25)
            engine.cut = False
            await asyncio.sleep(100)
            engine.cut, cut_at = True, loop.time()
            await asyncio.Event().wait()
    assert 27 <= loop.time() - cut_at <= 30


@HOLDINGS
@in_virtual_time
async def test_block_raises_if_the_store_cannot_confirm_it_at_its_end(hold):
    engine, _, store = simulated()
    with pytest.raises(LeaseLostError, match="cannot confirm it"):
        async with hold(store):
            engine.cut = True


@HOLDINGS
async def test_blocked_event_loop_does_not_count_as_an_outage(hold, monkeypatch):
    async with hold(store := simulated()[2], seconds=1) as held:
        skip_ahead(monkeypatch, 20)
        await store.put("a", "1", lease=held)
        assert await store.get("a")


@HOLDINGS
async def test_event_loop_that_blocks_in_each_iteration_cancels_no_block(hold, monkeypatch):
    loop = asyncio.get_running_loop()
    clock, blocked = loop.time, 0

    async def slow_check(*_arguments, **_fields):
        for _ in range(30):
            await asyncio.sleep(0)
        return {"held": True}

    async with hold(store := simulated()[2], seconds=1):
        with monkeypatch.context() as patched:
            patched.setattr(server._LeaseHandle, "check", slow_check)
            monkeypatch.setattr(loop, "time", lambda: clock() + blocked)
            for _ in range(200):
                blocked += 1
                await asyncio.sleep(0)
        assert await store.put("plan", "held")


@HOLDINGS
@in_virtual_time
async def test_check_that_queues_behind_writes_cancels_no_block_until_they_stop(hold, monkeypatch):
    async def queued_check(*_arguments, **_fields):
        await asyncio.Event().wait()

    monkeypatch.setattr(server._LeaseHandle, "check", queued_check)
    _, _, store = simulated()
    with pytest.raises(LeaseLostError, match="has not confirmed"):
        async with hold(store, seconds=1):
            for number in range(10):
                await store.narrowed("bulk/").put(str(number), "")
                await asyncio.sleep(1)
            await asyncio.Event().wait()
    assert len([key for key in await keys(store) if key.startswith("bulk/")]) == 10


@HOLDINGS
@in_virtual_time
async def test_block_is_cancelled_when_its_connection_ends(hold):
    async with Vat(simulated()[1].handle()) as theirs, Vat() as mine:
        connection, _ = mine.connect_memory(theirs)
        with pytest.raises(LeaseLostError):
            async with hold(Store(connection.bootstrap(StoreClient)), seconds=1000):
                connection.kill()
                await asyncio.sleep(2 * tenure.CHECK_SECONDS)
                pytest.fail("the block has continued")


@HOLDINGS
@in_virtual_time
async def test_idle_block_makes_no_call_that_a_leash_counts(hold):
    calls = {"get": 2, "lease": 1, "commit": 1}  # those that take a lock
    async with hold(Store(leash(simulated()[2].capability, max_calls=calls))):
        await asyncio.sleep(20)


@in_virtual_time
async def test_idle_locks_and_leases_of_a_node_share_one_read_each_second():
    engine, _, store = simulated()
    async with contextlib.AsyncExitStack() as held:
        for number in range(5):
            await held.enter_async_context(store.lock(f"lock{number}"))
            await held.enter_async_context(store.lease())
        await asyncio.sleep(2 * tenure.CHECK_SECONDS)
        engine.get, engine.commit = Mock(wraps=engine.get), Mock(wraps=engine.commit)
        for number in range(20):
            await engine.node_view().commit(Transaction({}, {"unrelated": b"%d" % number}))
            await asyncio.sleep(1)
        assert (engine.get.call_count <= 21, engine.commit.call_count) == (True, 0)
    assert [item.key for item in engine.keyspace.page("", "", 100)[0]] == ["unrelated"]


@in_virtual_time
async def test_burst_of_checks_causes_one_write():
    engine, _, store = simulated()
    async with store.lease() as lease:
        engine.commit = Mock(wraps=engine.commit)
        await asyncio.gather(*(lease.capability.check() for _ in range(50)))
        assert engine.commit.call_count == 1


@pytest.mark.parametrize("change", [{"deletes": ["app/leader"]}, {"puts": [{"key": "app/leader"}]}])
@pytest.mark.parametrize("step", ["waits", "writes", "ends"])
@in_virtual_time
async def test_block_raises_once_somebody_else_has_changed_its_key(change, step):
    _, _, store = simulated()
    with pytest.raises(LeaseLostError):
        async with store.narrowed("app/").lock("leader"):
            await asyncio.sleep(2.5)
            await store.capability.commit(transaction=change)
            if step != "ends":
                await (store.put("plan", "stale") if step == "writes" else asyncio.sleep(3))
                pytest.fail("the block has continued")
    assert await store.get("plan") is None


@in_virtual_time
async def test_lease_outlasts_a_full_store():
    engine, _, store = simulated()
    async with store.lease() as lease:
        engine.full = True
        await asyncio.sleep(30)
        assert lease.number in engine.leases


@in_virtual_time
async def test_check_of_a_lease_tells_only_of_its_own_keys():
    _, _, store = simulated()
    async with store.lease() as lease, store.lock("leader"):
        await store.put("own", "", lease=lease)
        checks = [await lease.capability.check(key=key) for key in ("own", "leader", "absent", "k" * 2000)]
        assert [each.held for each in checks] == [True, False, False, False]
        with pytest.raises(RemoteError, match="reserved"):
            await lease.capability.check(key="\0work/a")


@in_virtual_time
async def test_node_without_the_check_reveals_a_lost_lock_at_a_write_or_at_the_end(monkeypatch):
    monkeypatch.setattr(server._LeaseHandle, "check", Mock(side_effect=NotImplementedError))
    engine, service, store = simulated()
    async with store.lease(), store.lock("leader"):
        await asyncio.sleep(30)
    for step in store.revision, lambda: Store(service.handle()).put("plan", "stale"):
        with pytest.raises(LeaseLostError):
            async with store.lock("leader") as lock:
                await engine.revoke_leases([lock.number])
                await step()
    assert await keys(store) == []


WRITES = {
    "put": lambda store, _service: store.put("app/plan", "stale"),
    "delete": lambda store, _service: store.delete("app/plan"),
    "commit": lambda store, _service: store.commit(expect={"absent": 0}, put={"app/plan": "stale"}),
    "the lock's key": lambda store, _service: store.put("locks/leader", "stale"),
    "the lock's deletion": lambda store, _service: store.delete("locks/leader"),
    "narrowed": lambda store, _service: store.narrowed("ap").narrowed("p/").put("plan", "stale"),
    "another handle": lambda _store, service: Store(service.handle()).put("app/plan", "stale"),
    "granted prefix": lambda _store, service: Store(service.handle().narrowed("app/")).put("plan", "stale"),
    "with a quota": lambda _store, service: Store(service.handle("ada", {"": 999})).put("app/plan", "stale"),
}


@pytest.mark.parametrize(
    ("engine", "write"),
    [
        *(("embedded", write) for write in WRITES),
        *(pytest.param("etcd", write, marks=NEEDS_ETCD) for write in ("put", "delete")),
        *(pytest.param("postgres", write, marks=NEEDS_POSTGRES) for write in ("put", "with a quota")),
    ],
    indirect=["engine"],
)
async def test_write_of_a_former_holder_is_refused(store, service, engine, write):
    await store.put("app/plan", "kept")
    with pytest.raises(LeaseLostError):
        async with held_for_a_task(
            store.narrowed("locks/"), "leader", lambda: WRITES[write](store, service)
        ) as (
            lock,
            work,
        ):
            await engine.revoke_leases([lock.number])
            await store.capability.commit(transaction={"puts": [{"key": "locks/leader", "value": b"next"}]})
            writing = work()
            await asyncio.wait([writing])
    with pytest.raises(LeaseLostError, match="the lock 'leader' was lost"):
        await writing
    assert [item.value async for item in store.items()] == [b"kept", b"next"]


@pytest.mark.parametrize("handle", ["own", "narrowed", "another"])
@in_virtual_time
async def test_store_refuses_a_write_whose_lock_is_lost_while_it_is_on_its_way(handle):
    engine, service, store = simulated()
    commit = engine.commit

    async def late_commit(transaction):
        await engine.revoke_leases([lock.number])
        return await commit(transaction)

    through = {"own": store, "narrowed": store.narrowed("app/"), "another": Store(service.handle())}[handle]
    with pytest.raises(LeaseLostError):
        async with store.lock("leader") as lock:
            engine.commit = late_commit
            await through.put("plan", "stale")
    assert await keys(store) == []


@pytest.mark.parametrize("expected", ["absent", "the next holder's"])
@in_virtual_time
async def test_former_holder_cannot_replace_the_comparison_of_its_lock(expected):
    engine, _, store = simulated()
    with pytest.raises(LeaseLostError):
        async with store.lock("leader") as lock:
            await engine.revoke_leases([lock.number])
            puts = [] if expected == "absent" else [{"key": "leader", "value": b"next"}]
            taken = await store.capability.commit(transaction={"puts": puts})
            await store.commit(expect={"leader": taken.revision if puts else 0}, put={"plan": "stale"})
    assert await store.get("plan") is None


async def test_comparisons_within_a_block_have_their_usual_outcomes(store):
    app = store.narrowed("app/")
    version = await app.put("plan", "a")
    async with store.lock("leader") as lock:
        assert (await app.commit(expect={"plan": 0}, put={"plan": "b"})).found == (await app.get("plan"),)
        assert await app.commit(expect={"plan": version}, put={"plan": "b"})
        assert await store.commit(expect={lock.key: lock.token}, put={"other": "b"})
        assert (await store.commit(expect={lock.key: 0}, put={"no": ""})).found == (
            await store.get("leader"),
        )
        with pytest.raises(RemoteError, match="may not write"):
            await store.narrowed("app/", read_only=True).narrowed("a").put("no", "")
    assert await keys(store) == ["app/plan", "other"]


@in_virtual_time
async def test_concurrent_writes_of_a_block_succeed_while_it_writes_its_own_key():
    _, _, store = simulated()
    async with store.lock("leader") as lock:
        await asyncio.gather(*(store.put(key, "x") for n in range(5) for key in (lock.key, f"key{n}")))
    assert await keys(store) == [f"key{n}" for n in range(5)]


@pytest.mark.parametrize("is_lost", [False, True])
@pytest.mark.parametrize("fails", [False, True])
@in_virtual_time
async def test_task_that_outlives_its_block_may_write_unless_the_lock_was_lost(is_lost, fails):
    engine, _, store = simulated()
    with contextlib.suppress(KeyError, LeaseLostError):
        async with held_for_a_task(store, "leader", lambda: store.put("plan", "late")) as (lock, work):
            if is_lost:
                await engine.revoke_leases([lock.number])
            if fails:
                raise KeyError
    [outcome] = await asyncio.gather(work(), return_exceptions=True)
    assert (isinstance(outcome, LeaseLostError), await keys(store)) == (is_lost, [] if is_lost else ["plan"])


@in_virtual_time
async def test_loss_that_a_task_group_notices_is_raised_without_a_group():
    async def lead():
        async with store.lock("leader") as lock, asyncio.TaskGroup() as group:
            await engine.revoke_leases([lock.number])
            group.create_task(store.put("plan", "late"))

    engine, _, store = simulated()
    with pytest.raises(LeaseLostError):
        await lead()


@in_virtual_time
async def test_task_of_a_block_can_take_the_lock_after_it():
    async def follow():
        async with store.lock("leader"):
            return await store.put("plan", "second")

    _, _, store = simulated()
    async with store.lock("leader"):
        following = asyncio.create_task(follow())
        await asyncio.sleep(1)
    assert await following


@in_virtual_time
async def test_loss_restricts_neither_other_tasks_nor_the_records_of_an_embedded_node():
    engine, service, store = simulated()
    records, is_lost = Store(service.internal_handle("work/")).narrowed("ada/"), asyncio.Event()

    async def unrelated():
        await is_lost.wait()
        return await store.put("other", "x")

    other = asyncio.create_task(unrelated())
    with pytest.raises(LeaseLostError):
        async with held_for_a_task(store, "leader", lambda: records.put("job", "x")) as (lock, work):
            await engine.revoke_leases([lock.number])
    is_lost.set()
    assert all(await asyncio.gather(other, work()))


@in_virtual_time
async def test_handler_does_not_inherit_the_lock_in_whose_block_its_connection_was_made():
    class Writer(Lease_Server):
        async def end(self, **_fields):
            await store.put(f"call{len(await keys(store))}", "x")

    engine, _, store = simulated()
    async with Vat(Writer()) as theirs, Vat() as mine:
        with pytest.raises(LeaseLostError):
            async with store.lock("leader") as lock:
                writer = mine.connect_memory(theirs)[0].bootstrap(Lease)
                await engine.revoke_leases([lock.number])
                await writer.end()
        await writer.end()
    assert await keys(store) == ["call0", "call1"]


@pytest.mark.parametrize("lost", ["outer", "inner"])
@in_virtual_time
async def test_write_needs_each_enclosing_lock(lost):
    engine, _, store = simulated()
    with contextlib.suppress(LeaseLostError):
        async with store.lock("outer") as outer:
            with pytest.raises(LeaseLostError, match=lost):
                async with store.lock("inner") as inner:
                    await store.put("both", "x")
                    await engine.revoke_leases([(outer if lost == "outer" else inner).number])
                    await store.put("stale", "x")
            await store.put("only outer", "x")
    await asyncio.sleep(1)
    assert await keys(store) == ["both"] + ["only outer"] * (lost == "inner")


@in_virtual_time
async def test_block_writes_to_another_store_until_its_lock_is_lost():
    (engine, _, store), (_, _, other) = simulated(), simulated()
    await other.put("leader", "unrelated")
    with pytest.raises(LeaseLostError):
        async with store.lock("leader") as lock, other.lock("second"):
            await other.put("held", "x")
            await store.put("held", "x")
            await engine.revoke_leases([lock.number])
            await other.put("stale", "x")
    assert (await keys(store), await keys(other)) == (["held"], ["held", "leader"])


@pytest.mark.slow
async def test_blocking_client_in_a_thread_of_the_block_is_refused_too(tmp_path):
    async with tenant_cluster(tmp_path, ada=TENANT) as cluster:
        store, engine = (await cluster.login("ada")).store, cluster.nodes[0].features.kv.store
        how = {"runtime": cluster.place.runtime, "key": cluster.keys["ada"]}
        blocking = BlockingClient([cluster.clusters[0].address], **how)
        try:
            with pytest.raises(LeaseLostError):
                async with held_for_a_task(
                    store, "leader", lambda: asyncio.to_thread(blocking.store.put, "plan", "stale")
                ) as (lock, work):
                    await asyncio.to_thread(blocking.store.put, "plan", "held")
                    await engine.revoke_leases([lock.number])
                    await asyncio.wait([work()])
            with pytest.raises(LeaseLostError):
                await work()
        finally:
            await asyncio.to_thread(blocking.close)
        assert (await store.get("plan")).value == b"held"


async def test_thread_of_a_block_is_refused_through_a_handle_without_a_scope():
    async def write():
        view = SimulatedStore(random.Random(0), trouble=0, keyspace=engine.keyspace)
        await Store(StoreService(lambda: view).handle()).put("plan", next(values))

    (engine, _, store), values = simulated(), iter(["held", "stale"])
    with pytest.raises(LeaseLostError):
        async with store.lock("leader") as lock:
            await asyncio.to_thread(asyncio.run, write())
            engine.keyspace.revoke_leases([lock.number])
            await asyncio.to_thread(asyncio.run, write())
    assert (await store.get("plan")).value == b"held"


async def test_lock_takes_another_lease_if_its_first_ends_before_the_key_is_written(
    store, engine, monkeypatch
):
    async def grant_an_ended_lease(lease):
        monkeypatch.undo()
        await engine.revoke_leases([number := await engine.grant_lease(lease)])
        return number

    monkeypatch.setattr(engine, "grant_lease", grant_an_ended_lease)
    async with store.lock("leader") as lock:
        assert (await store.get("leader")).lease == lock.number


async def test_a_lock_released_during_an_outage_becomes_free(store, engine, monkeypatch):
    end, failures = engine.revoke_leases, [BrokenError("no majority")] * 2

    async def failing_end(leases):
        if failures:
            raise failures.pop()
        await end(leases)

    monkeypatch.setattr(engine, "revoke_leases", failing_end)
    async with store.lock("leader", seconds=1000):
        pass
    async with asyncio.timeout(30), store.lock("leader"):
        assert not failures


async def test_key_that_its_holder_writes_through_any_handle_stays_on_the_lease(store, service):
    async with store.lock("app/leader", seconds="1m") as lock:
        assert await store.commit(expect={lock.key: lock.token}, put={lock.key: "a"})
        await asyncio.gather(
            Store(service.handle()).put(lock.key, "b"), store.narrowed("app/").put("leader", "c")
        )
        await store.commit(put={lock.key: "d", "address": "d"}, lease=lock)
        assert (await store.commit(expect={"missing": 1}, put={lock.key: "e"}))[::2] == (False, ())
        with pytest.raises(LocalError, match="must stay on the lease"):
            await store.commit(put={lock.key: "f", "plan": "f"})
        await store.put("other/leader", "plain")
        item = await store.get(lock.key)
        assert (item.value, item.version, item.lease) == (b"d", lock.token, lock.number)
    assert [item.key async for item in store.items()] == ["other/leader"]


async def test_program_cannot_write_the_key_of_its_lost_lock_from_outside_the_block(store, engine):
    with pytest.raises(LeaseLostError):
        async with store.lock("leader") as lock:
            await engine.revoke_leases([lock.number])
            writing = asyncio.create_task(store.put("leader", "a"), context=contextvars.Context())
            await asyncio.wait([writing])
    with pytest.raises(LeaseLostError):
        await writing
    assert await store.get("leader") is None


async def test_lock_on_a_key_without_a_lease_warns_and_waits(store, caplog):
    async def acquire(seconds):
        async with store.lock("leader", seconds=seconds):
            pass

    await store.put("leader", "plain")
    for seconds, error in ((0, LimitError), ("soon", LocalError), (None, LocalError)):
        with pytest.raises(error, match="invalid lease duration"):  # before it waits
            await acquire(seconds)
    waiting = asyncio.create_task(acquire(10))
    async with asyncio.timeout(60):
        while "has no lease" not in caplog.text:  # noqa: ASYNC110 - a log has no event
            await asyncio.sleep(0.01)
    assert not waiting.done()
    await store.delete("leader")
    await waiting


GUEST = """
from wetware.guest import connect

async with connect() as host, host.store.lock("leader") as lock:
    await host.store.put("plan", "b")
lock.token
"""
LOSING_GUEST = """
import asyncio
from wetware.guest import connect
from wetware.kv import LeaseLostError

outcomes = []
async with connect() as host:
    for step in lambda: host.store.narrowed("app/").put("plan", "stale"), asyncio.Event().wait:
        try:
            async with host.store.lock("leader"):
                await host.store.delete("leader")
                await step()
        except LeaseLostError:
            outcomes.append("lost")
outcomes
"""


class TestGuests:
    pytestmark = PYTHON_GUESTS

    @pytest.mark.slow
    async def test_guest_gets_a_lock_with_a_higher_token_after_the_host_releases_it(self, tmp_path):
        async with Node(data=tmp_path) as node:
            async with node.store.lock("leader") as lock:
                running = asyncio.ensure_future(node.run(GUEST, capabilities={"store": node.store}))
            result = await running
            assert result.ok, result.stderr
            assert lock.token < result.value < (await node.store.get("plan")).version
            assert await node.store.get("leader") is None

    @pytest.mark.slow
    async def test_guest_that_has_lost_its_lock_is_refused_and_cancelled(self, tmp_path):
        async with Node(data=tmp_path) as node:
            result = await node.run(LOSING_GUEST, capabilities={"store": node.store})
            assert (result.value, await keys(node.store)) == (["lost", "lost"], []), result.stderr
