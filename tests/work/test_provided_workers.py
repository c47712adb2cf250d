"""Workers: the keys of their calls, how they share a name and stop, and the work that waits for them."""

import asyncio
import contextlib
import re
import threading
from pathlib import Path
from types import SimpleNamespace

import pytest
from guests_fixtures import PYTHON_GUESTS
from tenant_cluster import TenantCluster
from waiting import until

import wetware
from wetware.base.steps import finish
from wetware.base.typed_values.calls import encode_typed_call
from wetware.base.values import plain_data
from wetware.cli.start import DRAIN_TIMEOUT_SECONDS
from wetware.cli.stop import stop as stop_command
from wetware.client import worker as worker_module
from wetware.client.routing import STOP_WAIT_SECONDS
from wetware.cluster import environment
from wetware.errors import BrokenError, LocalError, RemoteError
from wetware.sandbox import run
from wetware.services.capstore.core import change_times
from wetware.services.capstore.server import NodeCapStore
from wetware.work.core import call_keys
from wetware.work.core.records import RecordKey
from wetware.work.monitor.problems import find_problems
from wetware.work.node import call_numbers, named_objects

pytestmark = PYTHON_GUESTS

NAME = "cluster/pay"
GRANT = {"capabilities": {"pay": NAME}}
JOB = RecordKey("work/ada/q/", "job/", "a")
PATIENCE = 200


@pytest.fixture
async def cluster(tmp_path, request):
    accounts = {"ada": 'grant = "all"', "bob": 'grant = "all"', "eve": 'grant = ["tenant"]'}
    cluster = TenantCluster(tmp_path, getattr(request, "param", 1), accounts)
    async with cluster.stack:
        await cluster.start()
        connecting = wetware.connect(runtime=cluster.place.runtime, key=cluster.keys["ada"], timeout=PATIENCE)
        cluster.client = await cluster.stack.enter_async_context(connecting)
        yield cluster


@contextlib.asynccontextmanager
async def worker(client, target):
    names = (await client.reached()).cap_store
    before = len(await names.list(NAME))
    task = asyncio.create_task(client.provide(NAME, target, stop=asyncio.Event()))
    try:
        await until(lambda: names.list(NAME), lambda entries: len(entries) > before or task.done())
        yield task
    finally:
        task.cancel()
        with contextlib.suppress(asyncio.CancelledError):
            await task


async def call(client):
    return await (await (await client.reached()).cap_store.get(NAME))()


def test_hash_of_arguments_ignores_only_the_order_of_mappings():
    values = [{"a": 1, "b": 2}, {"b": 2, "a": 1}, {"a": 2, "b": 1}, {0: 1, 1: 2}, {1: 2, 0: 1}]
    values += [[1, 2], [2, 1], [[1, 2]], [], {}, "1", 1, b"1"]
    hashes = [finish(call_numbers._hashing_arguments(plain_data.encode([each]))) for each in values]
    assert list(map(hashes.index, hashes)) == list(map(values.index, values))
    typed = [encode_typed_call([each], {}) for each in ({1: (), 2: 0}, {2: 0, 1: ()})]
    assert len({finish(call_numbers._hashing_arguments(each)) for each in typed}) == 1


def test_keys_stay_distinct_beyond_the_counted_calls(monkeypatch):
    monkeypatch.setattr(call_keys, "MAX_COUNTED_CALLS", 2)
    keys = call_keys.CallKeys.of_job(JOB, "")
    assert len({keys.next_key(NAME, "", bytes([number % 10])) for number in range(30)}) == 30
    assert len(keys._counts) == 3


def test_default_grace_covers_a_job_and_fits_the_timeouts_of_stops(real_timers):
    assert environment.GRACE_SECONDS > run.DEFAULT_DEADLINE_SECONDS
    files = "".join(each.read_text() for each in (Path(__file__).parents[2] / "deploy").iterdir())
    allowed = [int(each) for each in re.findall(r"(?:TimeoutStopSec=|GracePeriodSeconds: )(\d+)", files)]
    allowed += [each.default for each in stop_command.params if each.name == "timeout"]
    assert len(allowed) == 6
    assert min(*allowed, STOP_WAIT_SECONDS) > environment.GRACE_SECONDS + DRAIN_TIMEOUT_SECONDS


async def test_only_a_handle_that_may_read_a_name_sees_its_absence():
    with contextlib.closing(NodeCapStore()) as store:
        handle = store.create_handle()
        await store.local_client().set(id="pay", cap=wetware.exported(lambda: 1))
        assert handle.seconds_without_provider("pay") is None
        await store.local_client().delete(id="pay")
        assert handle.seconds_without_provider("pay") < float("inf")
        assert handle.narrowed("other/").seconds_without_provider("pay") == float("inf")
        assert handle.narrowed(read=False).seconds_without_provider("pay") is None


def test_tenant_cannot_make_a_node_forget_another_accounts_worker():
    times = change_times.ChangeTimes()
    others = ["cluster/pay", "tenants/ada/cluster/pay"]
    for name in others:
        times.record(name, 1.0)
    for number in range(change_times.MAX_OTHER_NAMES + 1):
        times.record(f"tenants/eve/{number}", 2.0)
    assert [times.get(name, 0.0) for name in (*others, "tenants/eve/0")] == [1.0, 1.0, 0.0]


async def test_call_with_a_stream_is_not_sent_again_to_the_next_worker(monkeypatch):
    calls = []

    class Lost(named_objects.HostObject_Server):
        async def call(self, *, handles, **_):
            calls.append(len(handles))
            raise BrokenError("the worker is gone")

    async def look_up(_self):
        return named_objects.HostObject(named_objects.hook_of(Lost()))

    monkeypatch.setattr(named_objects.NamedObject, "_look_up", look_up)
    monkeypatch.setattr(named_objects, "POLL_INTERVAL_SECONDS", 0)
    upload = wetware.Proxy(named_objects.NamedObject(None, NAME, lambda *_: "key", 1, repeats=True))
    for rows in ([1], (row for row in [1])):
        with pytest.raises(BrokenError):
            await upload(rows)
    assert calls == [0] * named_objects.MAX_CALL_ATTEMPTS + [1]


@pytest.mark.slow
async def test_keys_are_equal_in_attempts_and_retries_and_differ_otherwise(cluster):
    keys = []
    jobs = await cluster.client.jobs("q")

    async def keys_of(job):
        assert [each.number for each in (await jobs.result(job, wait=PATIENCE)).attempts] == [1, 2]
        assert keys[-4:-2] == keys[-2:]
        return keys[-2:]

    async with worker(cluster.client, lambda *_: keys.append(wetware.idempotency_key())):
        source = "import random\nfor _ in 1, 2: await pay(dict.fromkeys(random.sample(range(9), 9)))\n1 / 0"
        await jobs.use(source, max_attempts=2, backoff=0.01, **GRANT)
        await jobs.add(["a"])
        first = await keys_of("a")
        await jobs.pause()
        assert [await jobs.retry("a"), await jobs.cancel("a"), await jobs.retry("a")] == [1, 1, 1]
        await jobs.resume()
        assert await keys_of("a") == first
        await jobs.remove("a")
        for job in "ab":
            await jobs.add([job])
            await keys_of(job)
        assert (len(keys), len(set(keys))) == (16, 6)
        await call(cluster.client)
        assert keys[-1] == ""


@pytest.mark.slow
async def test_workers_of_one_account_share_a_name_until_it_is_set(cluster):
    ada, bob, eve = [(await cluster.login(name)).client for name in ("ada", "bob", "eve")]
    async with worker(ada, lambda: "a"):
        async with worker(ada, lambda: "b"), worker(eve, lambda: "eve"):
            assert {await call(ada) for _ in range(40)} == {"a", "b"}
            assert await call(eve) == "eve"
        with pytest.raises(RemoteError, match="one account"):
            await bob.provide(NAME, lambda: "bob")
        with pytest.raises(LocalError, match=NAME):
            await ada.provide("pay", lambda: "local")
        for name in "cluster/", f"{NAME}#worker-1", NAME + "x" * 230:
            with pytest.raises(LocalError, match="invalid name"):
                await ada.provide(name, lambda: None)
        assert {await call(ada) for _ in range(20)} == {"a"}
        await (await ada.reached()).cap_store.set(NAME, lambda: "set")
        assert {await call(ada) for _ in range(20)} == {"set"}


@pytest.mark.slow
async def test_stopping_worker_finishes_its_call_and_a_refused_one_goes_to_another(cluster, monkeypatch):
    began, finish = threading.Event(), threading.Event()
    names = (await cluster.client.reached()).cap_store
    jobs = await cluster.client.jobs("q")
    async with worker(cluster.client, lambda: began.set() or finish.wait(PATIENCE)) as task:
        stale = [await names.get(NAME, named_objects.HostObject)]
        await jobs.use("await pay()", **GRANT)
        await jobs.add(["begun"])
        await until(began.is_set)
        task.cancel()
        await until(lambda: names.list(NAME), lambda entries: not entries)
        look_up = named_objects.NamedObject._look_up

        async def look_up_too_early(self):
            return stale.pop() if stale else await look_up(self)

        monkeypatch.setattr(named_objects.NamedObject, "_look_up", look_up_too_early)
        async with worker(cluster.client, lambda: "next"):
            await jobs.add(["refused"])
            assert (await jobs.result("refused", wait=PATIENCE)).value == "next"
        assert not task.done()
        finish.set()
        assert (await jobs.result("begun", wait=PATIENCE)).value is True


@pytest.mark.slow
async def test_work_waits_for_a_worker_unless_it_must_end_or_the_absence_is_long(cluster, monkeypatch):
    monkeypatch.setattr(named_objects, "DEFAULT_CALL_TIMEOUT_SECONDS", 0)
    jobs, functions = await cluster.client.jobs("q"), cluster.client.functions
    source = "async def f():\n  try: await expect('go'); return await pay()\n  finally: print('cleaned')"
    async with worker(cluster.client, lambda: "old"):
        await jobs.use("await pay()", **GRANT)
        for name in "woken", "cancelled":
            await functions.start(source, name=name, **GRANT)
            await until(lambda name=name: functions.state(name), lambda state: state.asks and not state.stays)
    await jobs.add(["a"])
    for name in "woken", "cancelled":
        await functions.answer(f"{name}/1", None)
        await until(lambda name=name: functions.state(name), lambda state: NAME in str(state.stays))
    assert not (await until(lambda: jobs.state("a"), lambda state: NAME in str(state.waiting))).begun
    index = await cluster.clusters[0].node.features.work.index_follower.index()
    await until(lambda: [NAME in each.detail for each in find_problems(index, None, 1e10)] == [True, True])

    await functions.cancel("cancelled")
    assert (await functions.wait("cancelled")).stdout == "cleaned\n"
    await functions.start(source, name="late", execution_timeout=1, **GRANT)
    assert "execution_timeout" in str((await functions.wait("late")).reason)

    async with worker(cluster.client, lambda: "new"):
        done = await jobs.result("a", wait=PATIENCE)
        assert (done.value, len(done.attempts), (await functions.wait("woken")).value) == ("new", 1, "new")
    await jobs.add(["b"])
    await until(lambda: jobs.state("b"), lambda state: state.waiting)
    monkeypatch.setattr(named_objects, "MAX_ABSENCE_SECONDS", 0)
    assert "has no provider" in (await jobs.result("b", wait=PATIENCE)).stderr


@pytest.mark.slow
async def test_running_function_waits_for_the_next_worker(cluster, monkeypatch):
    monkeypatch.setattr(named_objects, "DEFAULT_CALL_TIMEOUT_SECONDS", 0)
    names, functions = (await cluster.client.reached()).cap_store, cluster.client.functions
    await names.set(NAME, lambda: names.delete(NAME))
    name = await functions.start("async def f():\n  await pay()\n  return await pay()", **GRANT)
    await until(lambda: names.list(NAME), lambda entries: not entries)
    await until(lambda: functions.state(name), lambda state: "return" in str(state.lines))
    async with worker(cluster.client, lambda: "next"):
        assert (await functions.wait(name)).value == "next"


@pytest.mark.slow
@pytest.mark.parametrize("cluster", [2], indirect=True)
@pytest.mark.parametrize("moves", [True, False], ids=["provide", "set"])
async def test_stopping_node_waits_for_a_call_that_passes_through_it(cluster, moves):
    client, began, finish = cluster.client, asyncio.Event(), asyncio.Event()
    other, home = sorted(cluster.clusters, key=lambda each: each.me == client.node)

    async def pay(item):
        if item == "long":
            began.set()
            await until(finish.is_set)

    async with worker(client, pay) if moves else contextlib.nullcontext():
        if not moves:
            await (await client.reached()).cap_store.set(NAME, pay)
        jobs = await client.jobs("q")
        await jobs.use("await pay(item)", where=[f"peer={other.me}"], **GRANT)
        await jobs.add(["long"])
        await began.wait()
        stopping = asyncio.create_task(home.node.features.work.finish_work(PATIENCE))
        store = other.node.guests.cap_store
        await until(lambda: store.shared_names_for(NAME)._local if moves else not store.providers_of(NAME))
        await jobs.add(["next"])
        await until(lambda: jobs.state("next"), lambda job: job.state == "done" if moves else job.waiting)
        assert not stopping.done()
        finish.set()
        await stopping
        assert (await jobs.result("long", wait=PATIENCE)).ok
        if not moves:
            with pytest.raises(BrokenError, match="stopping"):
                await store.create_handle().look_up(NAME, for_call=True)


@pytest.mark.slow
async def test_job_waits_for_a_worker_despite_a_leash_on_the_capability_store(cluster):
    cluster.clusters[0].use_policy(cluster.policy(bob='grant = "all"\nleash.capStore = { only = ["get"] }'))
    jobs = await (await cluster.login("bob")).client.jobs("q")
    await jobs.use("await pay()", **GRANT)
    await jobs.add(["a"])
    assert not (await until(lambda: jobs.state("a"), lambda state: NAME in str(state.waiting))).begun
    async with worker(cluster.client, lambda: "paid"):
        assert (await jobs.result("a", wait=PATIENCE)).value == "paid"


@pytest.mark.slow
async def test_call_goes_to_the_worker_that_has_its_method(cluster):
    class Old:
        def pay(self):
            return "old"

    class New(Old):
        def invoice(self):
            return "new"

    jobs = await cluster.client.jobs("q")
    await jobs.use("{await getattr(pay, item)() for _ in range(30)}.pop()", **GRANT)
    async with worker(cluster.client, Old()), worker(cluster.client, New()):
        await jobs.add(["invoice", "unknown"])
        assert (await jobs.result("invoice", wait=PATIENCE)).value == "new"
        assert "there is no method 'unknown'" in (await jobs.result("unknown", wait=PATIENCE)).stderr


@pytest.mark.slow
@pytest.mark.parametrize("cluster", [2], indirect=True)
@pytest.mark.parametrize("is_shielded", [False, True])
async def test_worker_that_abandoned_calls_have_blocked_gets_calls_only_if_it_is_alone(
    cluster, monkeypatch, caplog, is_shielded
):
    monkeypatch.setattr("wetware.client.worker.CHECK_INTERVAL_SECONDS", 0.05)
    monkeypatch.setattr("wetware.services.capstore.server.SWEEP_INTERVAL_SECONDS", 0.1)
    client, began, finish = cluster.client, threading.Event(), threading.Event()
    [store] = [each.node.guests.cap_store for each in cluster.clusters if each.me != client.node]
    names = store.shared_names_for(NAME)

    @wetware.shielded(is_shielded)
    def hang():
        began.set()
        finish.wait(PATIENCE)
        return "blocked"

    def silent_entries():
        return list(filter(names.is_silent, store.workers_of(NAME)))

    async with worker(client, wetware.exported(hang, call_in="thread", max_concurrent_calls=1)):
        try:
            abandoned = asyncio.create_task(call(client))
            await until(began.is_set)
            abandoned.cancel()
            await until(lambda: "1 calls that their callers have abandoned" in caplog.text)
            [blocked] = await until(silent_entries)
            assert store.ranked_providers(NAME) == [blocked]
            async with worker(client, lambda: "free"):
                await until(lambda: len(store.workers_of(NAME)) == 2 and silent_entries() == [blocked])
                assert {store.ranked_providers(NAME)[-1] for _ in range(30)} == {blocked}
                assert await call(client) == "free"
        finally:
            finish.set()
        await until(lambda: not silent_entries())
        assert await call(client) == "blocked"


@pytest.mark.slow
async def test_stopping_worker_finishes_a_call_whose_caller_has_left(cluster):
    steps, finish = [], asyncio.Event()

    async def pay():
        steps.append("debit")
        await asyncio.sleep(0)
        await finish.wait()
        steps.append("credit")

    async with worker(cluster.client, pay) as serving:
        abandoned = asyncio.create_task(call(cluster.client))
        await until(lambda: steps)
        abandoned.cancel()
        serving.cancel()
        names = (await cluster.client.reached()).cap_store
        await until(lambda: names.list(NAME), lambda entries: not entries)
        assert not serving.done()
        finish.set()
        await asyncio.wait([serving])
    assert steps == ["debit", "credit"]


async def test_missing_method_does_not_hide_that_a_lost_worker_may_have_run_the_call(monkeypatch):
    class Lost:
        async def call(self, **_params):
            raise wetware.BrokenError("the worker was lost")

    class Old:
        async def call(self, **_params):
            return SimpleNamespace(raised="AttributeError", message="there is no method 'pay'", result=b"")

    workers = iter([Lost()])

    async def look_up(_self):
        return next(workers, Old())

    monkeypatch.setattr(named_objects.NamedObject, "_look_up", look_up)
    monkeypatch.setattr(named_objects, "_workers_of", lambda *_: [])
    monkeypatch.setattr(named_objects, "POLL_INTERVAL_SECONDS", 0)
    named = named_objects.NamedObject(None, NAME, lambda *_: "key", 0.0, repeats=True)
    with pytest.raises(wetware.BrokenError, match="was lost"):
        await named.call(context=None, method="pay", arguments=b"[[],{}]")


@pytest.mark.slow
@pytest.mark.parametrize("is_lost", [False, True])
async def test_worker_closes_its_generators_in_their_threads_before_it_returns(cluster, caplog, is_lost):
    ends = []

    class Shop:
        def rows(self):
            first = threading.get_ident()
            try:
                yield from range(2)
            finally:
                ends.append(first == threading.get_ident())
                raise OSError("cannot roll back")

        def branch(self):
            return wetware.exported(Shop(), call_in="thread")

    shared = wetware.exported(Shop(), call_in="thread")
    elsewhere = await wetware.Proxy(shared).rows()
    connecting = wetware.connect(runtime=cluster.place.runtime, key=cluster.keys["ada"], timeout=PATIENCE)
    async with connecting as client:
        async with worker(client, shared):
            shop = await (await cluster.client.reached()).cap_store.get(NAME)
            streams = [await shop.rows(), await (await shop.branch()).rows()]
            assert [await anext(each) for each in streams] == [0, 0]
            if is_lost:
                await client.connection.close()
        assert ends == [True, True]
    assert "cannot roll back" in caplog.text
    assert await anext(elsewhere) == 0
    with pytest.raises(RuntimeError):
        await elsewhere.aclose()


@pytest.mark.slow
async def test_worker_warns_and_returns_if_a_generator_does_not_close(cluster, caplog, monkeypatch):
    monkeypatch.setattr(worker_module, "CLOSE_STREAMS_SECONDS", 0.01)
    finish = threading.Event()

    def rows():
        try:
            yield
        finally:
            finish.wait(PATIENCE)

    async with worker(cluster.client, rows):
        await anext(stream := await call(cluster.client))
    finish.set()
    del stream
    assert "rows is still open" in caplog.text
