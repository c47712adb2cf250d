"""Work that a real node does not start: the call warns, the state says why, and nothing is written."""

import asyncio
import contextlib

import pytest
from guests_fixtures import PYTHON_GUESTS
from memory_cluster import SLEEP

import wetware
from wetware.cluster.core.policy import Policy
from wetware.cluster.keys.key_file import ephemeral_key
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.errors import RemoteError
from wetware.work.core.replicas import RUN_PREFIX
from wetware.work.node import task_runner

ADA, BOB = ephemeral_key(), ephemeral_key()
POLICY = f"""
[login]
policy = "allow"
grant = "all"
[accounts."{ADA.peer}"]
name = "ada"
grant = "tenant"
limits = {{ memory = "128MiB", processes = 1 }}
[accounts."{BOB.peer}"]
name = "bob"
grant = "tenant"
"""


@pytest.fixture
async def cluster(tmp_path, monkeypatch):
    """A node with two tenants, and Ada's client. The node retries held work frequently."""
    monkeypatch.setattr(task_runner, "FIRST_POSTPONEMENT_SECONDS", 0.01)
    monkeypatch.setattr(task_runner, "MAX_POSTPONEMENT_SECONDS", 0.01)
    monkeypatch.setattr("wetware.work.node.claimer.LEASE_CHECK_INTERVAL_SECONDS", 0.02)
    monkeypatch.setattr("wetware.work.node.replica_runner.READY_AFTER_SECONDS", 0.05)
    monkeypatch.setattr("wetware.work.extension.STORE_POLL_INTERVAL_SECONDS", 0.02)
    options = {"ns": "refused", "runtime": RuntimeDirectory(tmp_path / "run")}
    async with (
        asyncio.timeout(120),
        wetware.Node(data=tmp_path / "data") as node,
        wetware.Cluster(node, policy=Policy.parse(POLICY), **options),
        wetware.connect(key=ADA, **options) as client,
    ):
        yield node, client


async def state_of(service, condition):
    async with contextlib.aclosing(service.states()) as states:
        return await anext(state async for state in states if condition(state))


async def test_submitting_work_that_the_node_would_refuse_logs_a_warning(cluster, caplog):
    node, client = cluster
    large = {"limits": {"memory": "1GiB"}}
    queue, service = await client.jobs("q"), await client.service("s")
    for call, reason in (
        (lambda: queue.use("1", **large), "memory limit of 1 GiB"),
        (lambda: queue.use("1", secrets={"A": "missing"}), "no secret 'missing'"),
        (lambda: client.functions.register("def f(): pass", dirs={"/d": "data"}), "no volume 'data'"),
        (lambda: client.functions.start("def f(): pass", **large), "memory limit"),
        (lambda: service.run(SLEEP, serve="127.0.0.1:0"), "serve"),
        (lambda: node.functions.start("def f(): pass", **large), "memory limit"),
    ):
        caplog.clear()
        await call()
        assert any("has to wait" in each and reason in each for each in caplog.messages), reason
    caplog.clear()
    await queue.use("1")
    assert not any("has to wait" in each for each in caplog.messages)


async def test_refused_replica_is_never_claimed_and_waiting_for_it_reports_the_reason(cluster, monkeypatch):
    monkeypatch.setattr("wetware.work.services.WAIT_AFTER_REFUSAL_SECONDS", 0.0)
    service = await cluster[1].service("s")
    await service.run(SLEEP, limits={"memory": "1GiB"})
    with pytest.raises(RemoteError, match=r"waiting: node .*memory limit.*\(since "):
        await service.ready()
    assert [(each.state, each.ends) for each in (await service.state()).copies] == [("waiting", 0)]


@pytest.mark.slow
async def test_replica_without_capacity_causes_no_writes_until_it_can_start(cluster, monkeypatch):
    node, client = cluster
    probes, probe = asyncio.Queue(), task_runner.TaskRunner._resume_if_startable

    async def counted(*arguments):
        await probe(*arguments)
        probes.put_nowait(None)

    monkeypatch.setattr(task_runner.TaskRunner, "_resume_if_startable", counted)
    first, second = await client.service("first"), await client.service("second")
    await first.run(SLEEP)
    await first.ready()
    await second.run(SLEEP)
    await state_of(second, lambda state: state.waiting and state.copies[0].state == "waiting")
    async with contextlib.aclosing(second.states()) as changes:
        async for _ in changes:  # the failed start deletes the record of its run last
            if not any(key.startswith(RUN_PREFIX) for key in await second._records()):
                break
    revision = await node.store.revision()
    for _ in range(probes.qsize() + 3):
        await probes.get()
    assert await node.store.revision() == revision
    await first.remove()
    assert (await state_of(second, lambda state: state.settled)).copies[0].ends == 0


class TestFunctions:
    pytestmark = PYTHON_GUESTS

    @pytest.mark.slow
    async def test_function_state_warns_if_the_account_asked_for_approval_is_not_allowed_to_answer(
        self, cluster
    ):
        functions = cluster[1].functions
        source = "async def f(): await asyncio.gather(*(approve(who, '?') for who in ('ada', 'bob', 'eve')))"
        await functions.start(f"import asyncio\n{source}", name="f")
        while not (asking := [state async for state in functions.states() if len(state.asks or ()) == 3]):  # noqa: ASYNC110
            await asyncio.sleep(0.02)
        assert [each.split("'")[1] for each in asking[0].warnings] == ["bob", "eve"]
