"""A node starts jobs without RPC messages, and the account's policy still applies to them."""

import asyncio

import pytest
from tenant_cluster import SLEEPER, TENANT, tenant_cluster

from wetware.accounts.work_session import WorkSession
from wetware.capnp.rpc.exceptions import encode_error_for_peer
from wetware.errors import LimitError, LocalError, NotRunnableError, RemoteError
from wetware.host.executor_capability import ExecutorFacade
from wetware.process.reasons import Killed, Limit
from wetware.spawn.options import Options
from wetware.wasm.limits import Limits
from wetware.work.core.records import QueueConfig
from wetware.work.extension import WorkExtension

EMPTY = b'(module (memory (export "memory") 1) (func (export "_start")))'
RUN = {"stdin": b"", "stdout": "pipe", "stderr": "pipe"}


@pytest.fixture(autouse=True)
def _prompt_claimer(monkeypatch):
    monkeypatch.setattr("wetware.work.extension.STORE_POLL_INTERVAL_SECONDS", 0.02)


@pytest.fixture
def requests(monkeypatch):
    """The names of the processes that were requested through `Executor.spawn`."""
    names, spawn = [], ExecutorFacade.spawn

    async def counted(self, *, request, context):
        names.append(request.name)
        return await spawn(self, request=request, context=context)

    monkeypatch.setattr(ExecutorFacade, "spawn", counted)
    return names


async def queue_with(user, program, **spec):
    """Write the queue's record as any client could, without the checks of `use`."""
    await user.node.work.put("q/use", QueueConfig(program, ".wat", spec).content())
    return await user.client.jobs("q")


async def test_job_is_started_without_an_rpc_request_and_gets_the_limits_of_its_account(tmp_path, requests):
    async with tenant_cluster(tmp_path, ada=f'{TENANT}\nlimits = {{ deadline = "50ms" }}') as cluster:
        jobs = await queue_with(await cluster.login("ada"), SLEEPER)
        await jobs.add(["a"])
        assert [done.reason async for done in jobs.results()] == [Limit("deadline", 0.05, 0.05)]
        assert requests == []


async def test_job_belongs_to_its_account_and_is_killed_when_the_account_is_revoked(tmp_path):
    async with tenant_cluster(tmp_path, ada=TENANT, bob=TENANT) as cluster:
        ada, bob, node = await cluster.login("ada"), await cluster.login("bob"), cluster.nodes[0]
        await (await queue_with(ada, SLEEPER)).add(["a"])
        while not (listed := await ada.node.ps()):  # noqa: ASYNC110 - there is no event for it
            await asyncio.sleep(0.01)
        assert (listed[0].name, listed[0].args, await bob.node.ps()) == ("job.wat", ("a",), [])
        process = node.find(listed[0].pid)
        node.guests.revoke(cluster.keys["ada"].peer, "revoked")
        assert await process.monitor() == Killed()


async def test_starting_a_job_counts_toward_the_policy_limit_on_spawn_calls(tmp_path):
    async with tenant_cluster(tmp_path, ada=TENANT) as cluster:
        leash = f'{TENANT}\n[accounts."{cluster.keys["ada"].peer}".leash.exec]\nmax_calls = {{ spawn = 1 }}'
        cluster.clusters[0].use_policy(cluster.policy(ada=leash))
        jobs = await queue_with(await cluster.login("ada"), EMPTY)
        await jobs.add(["a"])
        assert [done.ok async for done in jobs.results()] == [True]
        await jobs.add(["b"])
        while (state := await jobs.state("b")).state != "failed" and not state.waiting:
            assert state.state != "done"
            await asyncio.sleep(0.01)
        assert "spawn" in str(state.reason or state.waiting[0])


@pytest.mark.slow
@pytest.mark.parametrize("name", ["http", "tcp"])
async def test_job_fails_if_its_stored_arguments_ask_for_access_to_network_hosts(tmp_path, name):
    async with tenant_cluster(tmp_path, ada=TENANT) as cluster:
        jobs = await queue_with(await cluster.login("ada"), EMPTY, **{name: ["example.test:80"]})
        await jobs.add(["a"])
        [done] = [done async for done in jobs.results()]
        assert f"cannot take `{name}`" in str(done.reason)


def work_session(cluster):
    [work] = [each for each in cluster.nodes[0].guests.extensions if isinstance(each, WorkExtension)]
    return WorkSession(work.accounts, str(cluster.keys["ada"].peer))


async def test_run_with_an_option_that_no_job_has_sends_a_request(tmp_path, requests):
    async with tenant_cluster(tmp_path, ada=TENANT) as cluster:
        session = work_session(cluster)
        for name in ("executor", "cap_store"):
            await session.spawn_run(EMPTY, Options(**RUN, name=name, **{name: True}))
        assert requests == ["executor", "cap_store"]
        for invalid in ({"name": 7}, {"args": [7]}, {"env": {"SECRET": "\0"}}):  # an account can write these
            with pytest.raises(LocalError, match="invalid"):
                await session.spawn_run(EMPTY, Options(**RUN, **invalid))


async def test_process_started_without_an_rpc_request_is_still_subject_to_account_limits_and_revocation(
    tmp_path, monkeypatch, requests
):
    policy = f'{TENANT}\nlimits = {{ processes = 1, memory = "1MiB" }}'
    async with tenant_cluster(tmp_path, ada=policy) as cluster:
        guests, ada, session = cluster.nodes[0].guests, cluster.keys["ada"].peer, work_session(cluster)
        with pytest.raises(LimitError, match="memory"):
            await session.spawn_run(EMPTY, Options(**RUN, limits=Limits(memory=2 << 20)))
        process = await session.spawn_run(SLEEPER, Options(**RUN))
        assert process.fiber.limits.memory == 1 << 20
        with pytest.raises(LimitError, match="processes"):
            await session.spawn_run(SLEEPER, Options(**RUN))
        load = guests.loader.load

        async def revoking(source):
            guests.revoke(ada, "no longer welcome")
            await process.monitor()
            return await load(source)

        monkeypatch.setattr(guests.loader, "load", revoking)
        with pytest.raises(RemoteError, match="no longer welcome"):
            await session.spawn_run(SLEEPER, Options(**RUN))
        assert requests == []


async def test_direct_start_raises_the_same_errors_as_a_request(tmp_path):
    async with tenant_cluster(tmp_path, ada=TENANT) as cluster:
        session = work_session(cluster)
        for program, spec, kind in (
            (EMPTY, {"limits": Limits(memory="2GiB")}, LimitError),
            (b"\0asm broken", {}, NotRunnableError),
        ):
            with pytest.raises(kind) as direct:
                await session.spawn_run(program, Options(**RUN, **spec))
            with pytest.raises(RemoteError) as requested:
                await session.spawn(program, **RUN, **spec)
            assert encode_error_for_peer(direct.value) == encode_error_for_peer(requested.value)
