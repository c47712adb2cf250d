"""A leash on an executor follows it to children and their descendants."""

import pytest
from memory_cluster import SLEEP, Cluster, key_of, until
from tenant_cluster import tenant_cluster

from wetware import leash
from wetware.capnp.client import hook_of
from wetware.cluster.core.policy import Grant
from wetware.errors import WetwareError
from wetware.leashes.grants import LeashedGrants
from wetware.schema.capstore_capnp import CapStore
from wetware.schema.core_capnp import Executor
from wetware.schema.inheritance_capnp import Inheritable, Inheritable_Server

# Writes one byte to its host, which makes the node build its session, and sleeps.
CONNECTING = SLEEP.replace(
    b"(memory",
    b'(import "wasi_snapshot_preview1" "fd_write" (func $put (param i32 i32 i32 i32) (result i32))) (memory',
).replace(
    b"(drop",
    b"""(i32.store (i32.const 204) (i32.const 1))
    (drop (call $put (i32.const 3) (i32.const 200) (i32.const 1) (i32.const 208))) (drop""",
)


@pytest.fixture
async def cluster():
    async with Cluster(2) as made:
        yield made


@pytest.fixture
async def executor(cluster):
    return (await cluster.client()).node.executor


async def start(node, executor, session, method="spawn"):
    """Start a process; return it, and the session with which the test acts in its place."""
    if method == "spawn":
        answer = await executor.spawn(request={"program": {"bytecode": CONNECTING}, "session": session})
    else:
        answer = await executor.exec(bytecode=CONNECTING, session=session)
    process = node.guests.executor.find((await answer.process.info()).info.pid)
    await until(lambda: process.connection)
    return process, process.connection.session


@pytest.mark.parametrize("method", ["spawn", "exec"])
@pytest.mark.parametrize("route", ["direct", "narrowed", "nested", "dialled"])
async def test_descendants_share_the_rules_and_counters_of_a_leashed_executor(
    cluster, executor, route, method
):
    held = leash(executor, max_calls={"spawn": 2})
    node, first = cluster.nodes[0], held.client
    if route == "narrowed":
        first = first.narrowed().executor
    elif route == "nested":
        first = leash(first, max_calls=100).client
    elif route == "dialled":
        node, first = cluster.nodes[1], first.dial_peer(peer_id=cluster.members[1].me.binary).session.exec
    child, second = await start(node, first, {"exec": first}, method)
    grandchild, third = await start(node, second.exec, {"exec": second.exec.narrowed().executor}, method)
    assert grandchild.info().ppid == child.pid
    assert [each.pid for each in (await third.exec.ps()).procs] == [grandchild.pid]
    for holder in (first, second.exec, third.exec):
        with pytest.raises(WetwareError, match="all 2 calls of spawn"):
            await start(node, holder, {}, method)
    held.revoke()
    with pytest.raises(WetwareError, match="revoked"):
        await third.exec.ps()


async def test_executor_stays_leashed_as_a_named_capability_and_in_a_store(cluster, executor):
    node, held = cluster.nodes[0], leash(executor, only=["spawn"], max_calls=1).client
    store = node.guests.cap_store.local_client()._as(CapStore)
    await store.set(id="x", cap=held)
    granted = {"exec": held, "cap_store": store, "extra": [{"name": "x", "client": held}]}
    _, session = await start(node, held, granted)
    for found in (session.exec, session.extra[0].client, (await session.cap_store.get(id="x")).cap):
        with pytest.raises(WetwareError, match="used up"):
            await start(node, found._as(Executor), {})


async def test_child_on_a_policys_leash_ends_with_its_spawners_session(cluster):
    node, account = cluster.nodes[0], key_of("ada").peer
    grant = Grant(everything=True, leashes={"exec": {"max_calls": 5}})
    bare = node.guests.executor_for_account(account, grant.limits)
    with LeashedGrants().apply_leash(account, grant, "exec", bare) as held:
        child, session = await start(node, held, {"exec": held})
        assert len((await session.exec.ps()).procs) == 1
    await until(lambda: child.reason is not None)


async def test_process_from_a_leashed_executor_is_recognised_when_passed_back(cluster, executor):
    held, request = leash(executor, only=["spawn"]).client, {"program": {"bytecode": SLEEP}}
    parent = await held.spawn(request=request)
    child = await held.spawn(request={**request, "parent": parent.process})
    assert (await child.process.info()).info.ppid == parent.started.pid


async def test_token_works_once_for_one_account_and_only_for_the_new_process(cluster, executor):
    stranger, outcomes = (await cluster.client(name="eve")).node.executor, []
    other, _ = await start(cluster.nodes[0], executor, {})

    class Proxy(Inheritable_Server):
        async def inherit(self, *, token, context):
            for each in (stranger, executor, executor):
                try:
                    outcomes.append((await each._as(Inheritable).inherit(token=token)).source)
                except WetwareError:
                    outcomes.append(None)
            return {"source": outcomes[1]}

    await start(cluster.nodes[0], executor, {"exec": Executor(hook_of(Proxy()))})
    assert [bool(each) for each in outcomes] == [False, True, False]
    with pytest.raises(WetwareError, match="not waiting"):
        await outcomes[1].executor_of(pid=other.pid)


async def test_policys_leash_follows_a_child_to_the_node_that_it_dials(tmp_path):
    async with tenant_cluster(
        tmp_path, 2, ada='grant = "all"\nleash.exec.max_calls = { spawn = 3 }'
    ) as cluster:
        remote = (await cluster.login("ada")).node
        here, there = sorted(
            cluster.nodes, key=lambda node: node.guests.remote_nodes.name != str(remote.peer)
        )
        _, child = await start(here, remote.executor, {"exec": remote.executor})
        dialled = (await child.exec.dial_peer(peer_id=there.guests.remote_nodes.name.encode())).session.exec
        parent, grandchild = await start(there, dialled, {"exec": dialled})
        last, _ = await start(there, grandchild.exec, {})
        assert last.info().ppid == parent.pid
        with pytest.raises(WetwareError, match="all 3 calls of spawn"):  # its own node has counted only two
            await start(there, grandchild.exec, {})
