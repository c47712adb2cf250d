"""A leash on an executor follows it to children and their descendants."""

from functools import partial
from typing import ClassVar

import pytest
from memory_cluster import SLEEP, Cluster, Imposter, key_of, until
from tenant_cluster import tenant_cluster

from wetware import Channel, leash
from wetware.capnp.client import hook_of
from wetware.capnp.rpc.vat import Vat
from wetware.cluster.core.policy import Grant
from wetware.errors import BrokenError, WetwareError
from wetware.host.executor_capability import ExecutorFacade
from wetware.leashes.grants import LeashedGrants
from wetware.schema.capstore_capnp import CapStore
from wetware.schema.core_capnp import Executor, Volume
from wetware.schema.inheritance_capnp import Inheritable, Inheritable_Server
from wetware.schema.process_capnp import AddressLease, AddressLease_Server, Process
from wetware.services.volumes import VolumeServer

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


@pytest.mark.guarantee("leashed-executors")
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


@pytest.mark.guarantee("leashed-executors")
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


@pytest.mark.slow
@pytest.mark.parametrize("method", ["spawn", "exec"])
@pytest.mark.parametrize("stored", [False, True])
async def test_revocation_reaches_a_childs_executor_and_what_it_obtained(cluster, executor, stored, method):
    node = cluster.nodes[0]
    store = node.guests.cap_store.local_client()._as(CapStore)
    await store.set(id="x", cap=executor)
    held = leash(store if stored else executor)
    first = (await held.client.get(id="x")).cap._as(Executor) if stored else held.client
    child, session = await start(node, first, {"exec": first}, method)
    found = (await session.exec.find(pid=child.pid)).process
    below = await session.exec.spawn(request={"program": {"bytecode": SLEEP}, "parent": found})
    assert (await below.process.info()).info.ppid == child.pid
    held.revoke()
    for call in (session.exec.ps, found.info):
        with pytest.raises(WetwareError, match="revoked"):
            await call()


@pytest.mark.guarantee("leashed-executors")
@pytest.mark.parametrize("method", ["spawn", "exec"])
async def test_capabilities_from_a_leash_stay_revocable_in_a_child(cluster, executor, method):
    node, held = cluster.nodes[0], leash(executor)
    spawned = await held.client.spawn(request={"program": {"bytecode": SLEEP}})
    node.guests.executor.find(spawned.started.pid).offer.set_capability(node.guests.cap_store.local_client())
    other = spawned.process
    store = (await other.bootstrap()).capability._as(CapStore)
    granted = {"cap_store": store, "extra": [{"name": "other", "client": other}]}
    _, session = await start(node, held.client, granted, method)
    calls = (
        session.extra[0].client._as(type(other)).info,
        partial(session.cap_store.set, id="x", cap=executor),
    )
    for call in calls:
        await call()
    held.revoke()
    for call in calls:
        with pytest.raises(WetwareError, match="revoked"):
            await call()


async def test_volume_from_a_leash_can_be_mounted(cluster, tmp_path):
    node = cluster.nodes[0]
    held = leash(node.guests.cap_store.local_client()._as(CapStore)).client
    await node.cap_store.set("volume", VolumeServer(tmp_path))
    await node.cap_store.set("executor", ExecutorFacade(node.guests, None))
    volume, executor = [(await held.get(id=name)).cap for name in ("volume", "executor")]
    request = {"program": {"bytecode": SLEEP}, "dirs": [{"path": "/data", "volume": volume._as(Volume)}]}
    assert (await executor._as(Executor).spawn(request=request)).started.pid


async def test_executor_that_a_process_exports_passes_the_leashs_rules_to_a_child(cluster, executor):
    node, held = cluster.nodes[0], leash(executor, max_calls={"spawn": 1}).client
    exporter, own = await start(node, executor, {"exec": executor})
    exporter.offer.set_capability(own.exec)
    exported = (await held.find(pid=exporter.pid).process.bootstrap()).capability._as(Executor)
    _, session = await start(node, held, {"exec": exported})
    with pytest.raises(WetwareError, match="used up"):
        await start(node, session.exec, {})


@pytest.mark.parametrize("at", [0, 1])
async def test_address_of_a_leashed_process_allows_links_but_no_way_around_the_leash(cluster, executor, at):
    node, other = cluster.nodes[0], (await cluster.client(at)).node
    spawned = await executor.spawn(request={"program": {"bytecode": SLEEP}})
    process = node.guests.executor.find(spawned.started.pid)
    process.offer.set_capability(node.guests.cap_store.local_client())
    held = leash(spawned.process)
    address, introduced = await held.client.address(), await other.introduce(held.client, CapStore)
    await introduced.set(id="x", cap=executor)
    partner = await other.spawn(SLEEP)
    await partner.capability.link(other=held.client)
    held.revoke()
    with pytest.raises(WetwareError, match="revoked"):
        await introduced.get(id="x")
    with pytest.raises(WetwareError, match="no such process"):
        await node.guests.remote_nodes.offered(bytes(address.reference))
    await partner.kill()
    await until(lambda: process.reason is not None)


@pytest.mark.guarantee("authority")
@pytest.mark.parametrize("at", [0, 1])
async def test_address_from_a_leash_ends_with_that_leash_and_no_other(cluster, executor, at):
    process = (await executor.spawn(request={"program": {"bytecode": SLEEP}})).process
    inner, sibling = leash(process), leash(process)
    outer = leash(inner.client)
    partner = (await (await cluster.client(at)).node.spawn(SLEEP)).capability
    copies = []
    for holder in (outer.client, inner.client, sibling.client, process):
        first, second = await holder.address(), await holder.address()
        assert bytes(first.reference) == bytes(second.reference)
        copies.append(Imposter(bytes(first.node), bytes(first.reference), first.pid))
    for held in (outer, inner, sibling):
        for copied in copies:
            await partner.link(other=copied)
            await partner.unlink(other=copied)
        held.revoke()
        await process.id()  # it follows the release
        with pytest.raises(WetwareError, match="no such process"):
            await partner.link(other=copies.pop(0))
    await partner.link(other=copies.pop())


@pytest.mark.guarantee("authority")
async def test_holder_cannot_keep_an_address_by_leaving_its_lease_at_the_source(cluster, executor):
    process, partner = [
        (await executor.spawn(request={"program": {"bytecode": SLEEP}})).process for _ in "ab"
    ]
    channel = Channel.make(Process, capacity=3)
    await channel.send(process)
    held = leash(channel.capability)
    address = await (await Channel(held.client, Process).receive()).address()
    copies = []
    for call in (address.lease.derive(), address.lease.derive().lease.derive()):
        pipelined, derived = call.lease, await call
        await Channel(held.client, AddressLease).send(derived.lease if copies else pipelined)
        copies.append(Imposter(bytes(address.node), bytes(derived.reference), address.pid))
        await partner.unlink(other=copies[-1])
    held.revoke()
    await process.id()  # it follows the release
    for copied in copies:
        with pytest.raises(WetwareError, match="no such process"):
            await partner.link(other=copied)


class OwnLease(Imposter, AddressLease_Server):
    """A process that is its own lease, so that a leash's entry for it refers to its own key."""

    METHODS: ClassVar = {**Imposter.METHODS, **AddressLease_Server.METHODS}

    async def address(self, *, context):
        return {"lease": self}

    async def derive(self, *, context):
        return {"reference": b"r", "lease": self}


OwnLease.__abstractmethods__ = frozenset()


async def test_leash_forgets_the_addresses_of_providers_that_are_gone():
    channel = Channel.make(Process, capacity=1)
    held, most = leash(channel.capability), 0
    async with Vat() as here, Vat(lambda _: OwnLease(b"", b"", 1)) as there:
        for _ in range(40):
            connection, _ = here.connect_memory(there)
            await channel.send(connection.bootstrap(Process))
            await (await Channel(held.client, Process).receive()).address()
            connection.kill()
            most = max(most, len(held._binding().membrane.others.addresses))
    assert 0 < most < 10


async def test_process_without_an_address_lease_can_be_linked_through_a_leash(cluster, executor):
    process, partner = [
        (await executor.spawn(request={"program": {"bytecode": SLEEP}})).process for _ in "ab"
    ]
    address = await process.address()
    await partner.link(other=leash(Imposter(bytes(address.node), bytes(address.reference), 1)).client)
    await partner.kill()
    await process.wait()


async def test_policys_leash_holds_in_detached_children_on_both_nodes_after_their_client_has_left(cluster):
    (here, there), account = cluster.nodes, key_of("ada").peer
    grant = Grant(everything=True, leashes={"exec": {"max_calls": {"spawn": 3}}})
    bare = here.guests.executor_for_account(account, grant.limits)
    held = LeashedGrants().apply_leash(account, grant, "exec", bare)
    clients = [await cluster.client(at) for at in range(2)]
    exporter = await clients[0].node.spawn(SLEEP)
    here.find(exporter.pid).offer.set_capability(held)
    passed = await exporter.capability(Executor)
    children = []
    for node, spawner in ((here, passed), (there, clients[1].node.executor)):
        request = {"program": {"bytecode": CONNECTING}, "session": {"exec": passed}, "detached": True}
        children.append(node.guests.executor.find((await spawner.spawn(request=request)).started.pid))
    await until(lambda: all(child.connection for child in children))
    near, far = (child.connection.session.exec for child in children)
    await start(here, far, {})
    for client in clients:
        await client.close()
    await start(here, near, {})
    with pytest.raises(WetwareError, match="all 3 calls of spawn"):
        await start(here, near, {})
    with pytest.raises(BrokenError):  # its calls went through the client
        await far.ps()
