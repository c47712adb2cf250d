"""A client leaves a node that has no quorum. `durable_actors/test_cluster.py` has a real partition."""

import asyncio
import contextvars
from types import SimpleNamespace
from unittest.mock import Mock

import pytest
from tenant_cluster import SLEEPER, TENANT, tenant_cluster
from waiting import until

from wetware import connect
from wetware.client import node_search, quorum_watch
from wetware.cluster.net.dialer import WrongPeerError
from wetware.errors import BrokenError, OutcomeUnknownError
from wetware.kv import cluster_store

pytestmark = pytest.mark.slow


@pytest.fixture
async def world(tmp_path, monkeypatch):
    """Provide two nodes, and a way to connect to the second, which has no replica."""

    def lose_quorum(number):
        store = cluster.nodes[number].features.kv.store
        store._check_majority = Mock(side_effect=cluster_store.NoMajorityError("no majority"))
        store.service.local_engine = lambda: None
        return lambda: delattr(store, "_check_majority")

    async def client(name="ada", **how):
        login = connect([cluster.clusters[1].address], runtime=runtime, key=cluster.keys[name], **how)
        client = await cluster.stack.enter_async_context(login)
        await client.nodes()
        return client

    monkeypatch.setattr(cluster_store, "QUORUM_WAIT_SECONDS", 0.0)
    monkeypatch.setattr(quorum_watch, "CHECK_SECONDS", 0.02)
    monkeypatch.setattr(quorum_watch, "MAX_SEARCH_PAUSE_SECONDS", 0.02)
    monkeypatch.setattr(quorum_watch, "SEARCH_SECONDS", 60.0)
    monkeypatch.setattr(quorum_watch, "LAST_CHANCE_SECONDS", 60.0)
    async with tenant_cluster(tmp_path, 2, ada=TENANT, bob='grant = ["jobs", "view"]') as cluster:
        runtime, (healthy, home) = cluster.place.runtime, cluster.clusters
        yield SimpleNamespace(
            client=client,
            lose_quorum=lose_quorum,
            healthy=healthy,
            home=home,
            other=await cluster.login("ada"),
        )


@pytest.mark.parametrize(
    "request_", [lambda store: store.put("a", "1"), lambda store: store.get("b")], ids=["put", "get"]
)
async def test_first_request_of_a_client_goes_to_the_node_with_a_quorum(world, request_):
    await world.other.store.put("b", "1")
    client = await world.client()
    world.lose_quorum(1)
    assert await request_(client.store)
    assert client.node == world.healthy.me


async def test_watch_and_wait_for_a_lock_continue_and_processes_survive(world):
    async def acquire():
        async with client.store.lock("lock"):
            return client.node

    client = await world.client()
    process = await (await client.reached()).spawn(SLEEPER)
    async with world.other.store.lock("lock") as lock:
        await client.store.revision()
        world.lose_quorum(1)
        changes = asyncio.create_task(client.store.changes("plan", lock.token))
        acquiring = asyncio.create_task(acquire())
        version = await world.other.store.put("plan", "b")
        assert (await changes)[0] == [("plan", b"b", version)]
    assert await acquiring == world.healthy.me
    assert [each.pid for each in await (await client.at(world.home.me)).ps()] == [process.pid]


@pytest.mark.parametrize("cause", ["quorum", "connection", "dial"])
async def test_new_connection_does_not_inherit_the_context_of_a_request(world, cause, monkeypatch):
    async def dial_and_record(*arguments, **options):
        seen.append(locks.get())
        return await dial(*arguments, **options)

    monkeypatch.setattr(quorum_watch, "CHECK_SECONDS", 3600.0)
    client, locks, seen = await world.client(), contextvars.ContextVar("locks", default="none"), []
    dial = node_search.dial
    monkeypatch.setattr(node_search, "dial", dial_and_record)
    locks.set("held")
    if cause == "quorum":
        world.lose_quorum(1)
    elif cause == "connection":
        client.connection.kill()
    await (client.at(world.healthy.me) if cause == "dial" else client.store.put("a", "1"))
    assert set(seen) == {"none"}


async def test_account_that_has_only_jobs_moves_too(world):
    client = await world.client("bob")
    world.lose_quorum(1)
    assert await client.queues() == []
    assert client.node == world.healthy.me


async def test_pinned_client_moves_to_a_member_that_its_node_no_longer_lists(world, monkeypatch):
    monkeypatch.setattr(
        quorum_watch, "CHECK_SECONDS", 3600.0
    )  # a read in flight would confirm the empty list
    client = await world.client(trusted_nodes=world.home.me)
    await client.store.put("a", "1")
    world.lose_quorum(1)
    client._search.update_members([], client.address)
    client._trust.record_accepted([], only=True)
    monkeypatch.setattr(client._search, "update_members", Mock())
    monkeypatch.setattr(client._trust, "record_accepted", Mock())
    assert await client.store.get("a")
    assert client.node == world.healthy.me


async def test_pinned_client_otherwise_refuses_a_member_that_is_no_longer_accepted(world, monkeypatch):
    client = await world.client(trusted_nodes=world.home.me)
    await client.store.put("a", "1")
    client._trust.record_accepted([], only=True)
    monkeypatch.setattr(client._trust, "record_accepted", Mock())
    with pytest.raises(WrongPeerError, match="is not trusted"):
        await client._search.connect_to(world.healthy.me)


async def test_write_with_an_unknown_outcome_is_not_repeated(world, monkeypatch):
    async def commit_and_lose_the_answer(transaction):
        await commit(transaction)
        world.lose_quorum(1)
        await until(lambda: client.node == world.healthy.me)
        raise OutcomeUnknownError("the answer was lost")

    client, store = await world.client(), world.home.node.features.kv.store
    commit = store.commit
    monkeypatch.setattr(store, "commit", commit_and_lose_the_answer)
    with pytest.raises(OutcomeUnknownError):
        await client.store.put("a", "1")
    item = await client.store.get("a")
    assert item.version == item.created


async def test_client_stays_while_no_node_has_a_quorum_and_when_all_have_again(world, monkeypatch):
    client = await world.client()
    await client.store.put("a", "1")
    connection, search = client.connection, Mock(wraps=client._search.find_other)
    monkeypatch.setattr(client._search, "find_other", search)
    restores = [world.lose_quorum(number) for number in (0, 1)]
    for request in client.store.get("a"), client.store.put("a", "2"):
        with pytest.raises(BrokenError, match="no majority"):
            await request
    await until(lambda: search.call_count > 2)

    async def after_the_outage(*arguments):
        while restores:
            restores.pop()()
        return await type(client._search).find_other(client._search, *arguments)

    search.side_effect = after_the_outage
    await until(lambda: not restores)
    assert not await client.has_left(connection)
    assert (await client.store.get("a")).value == b"1"
    await until(lambda: len(world.healthy.peers._connections[client.key.peer]) == 1)  # that of `world.other`


async def test_client_that_does_not_reconnect_stays(world):
    client = await world.client(reconnect=False)
    world.lose_quorum(1)
    with pytest.raises(BrokenError, match="no majority"):
        await client.store.put("a", "1")


async def test_client_that_does_not_use_the_store_does_not_read_it(world):
    client = await world.client()
    await (await client.reached()).ps()
    assert not await client.has_left(client.connection)
    assert world.healthy.node.features.kv.store.own.engine is None
