"""A capability that is passed back through its leash is unwrapped only for the side from which it came."""

import struct

import pytest
from memory_cluster import SLEEP, Cluster, until
from tenant_cluster import tenant_cluster

from wetware import Channel, leash
from wetware.capnp.client import Client, hook_of
from wetware.capnp.rpc.membrane import deciding
from wetware.capnp.rpc.vat import Vat, local
from wetware.capnp.runtime import outcome
from wetware.errors import LocalError, WetwareError
from wetware.host.terminal import Terminal
from wetware.schema.capstore_capnp import CapStore
from wetware.schema.channel_capnp import (
    Chan,
    Channels,
    Channels_Server,
    Selectable,
    Selectable_SelectParams,
    Selectable_Server,
)
from wetware.schema.core_capnp import Executor, Executor_Server, Executor_SpawnParams
from wetware.schema.process_capnp import Process_Server
from wetware.services.channels.channel import select
from wetware.services.channels.server import MAX_SELECT_CASES


class Handle(Process_Server):
    """An object that only needs to be recognised."""


class Program(Executor_Server):
    """Another program's object. It poses as an executor, which would have to recognise its arguments."""

    def __init__(self):
        self.own, self.given = Handle(), []

    async def find(self, *, pid, ended, context):
        return {"process": self.own}

    async def dial_peer(self, *, peer_id, dial_key, context):
        return {"session": self.session}

    async def rest(self, *, process, limits, context):
        self.given.append(process)

    async def spawn(self, *, request, context):
        self.given += request.parent, *(each.client for each in request.session.extra)


Handle.__abstractmethods__ = Program.__abstractmethods__ = frozenset()


class Maker(Channels_Server):
    def __init__(self):
        self.made = []

    async def make(self, *, capacity, context):
        self.made.append(Channel.make(Chan, capacity=capacity))
        return {"channel": self.made[-1].capability}


async def assert_revocable(held, *calls):
    for call in calls:
        await call()
    held.revoke()
    for call in calls:
        with pytest.raises(WetwareError, match="revoked"):
            await call()


async def pass_back(program, obtain, other):
    """Check that a program gets its own object back, and return what it gets for `other`."""
    own = (await obtain()._as(Executor).find(pid=1)).process
    await obtain()._as(Executor).rest(process=own)
    assert local(program.given.pop()) is program.own
    await obtain()._as(Executor).rest(process=other)
    await obtain()._as(Executor).spawn(request={"parent": other})
    return program.given.pop(), program.given.pop()


@pytest.mark.guarantee("leashed-executors")
async def test_process_export_gets_only_its_own_objects_unwrapped():
    async with Cluster(1) as cluster:
        held, program = leash((await cluster.client()).node.executor), Program()
        spawned = await held.client.spawn(request={"program": {"bytecode": SLEEP}})
        process, offer = spawned.process, cluster.nodes[0].guests.executor.find(spawned.started.pid).offer
        offer.set_capability(Client(hook_of(program)))
        kept = await pass_back(program, lambda: process.bootstrap().capability, process)
        kept += await pass_back(program, lambda: held.client.introduce(process=process).capability, process)
        await assert_revocable(held, *(each.info for each in kept))


async def test_store_from_a_leash_and_its_entries_get_only_their_own_objects_unwrapped():
    async with Cluster(1) as cluster:
        store, program, root = cluster.nodes[0].guests.cap_store.local_client(), Program(), Program()
        root.session, held = {"cap_store": store}, leash(Executor(hook_of(root)))
        leashed, other = held.client.dial_peer().session.cap_store, (await held.client.find(pid=1)).process
        await store.set(id="program", cap=program)
        await leashed.set(id="other", cap=other)
        kept = await pass_back(program, lambda: leashed.get(id="program").cap, other)
        assert [local(each) for each in (*kept, (await store.get(id="other")).cap)] == [None] * 3


async def test_wait_for_approval_is_excluded_once_however_many_capabilities_came_from_the_leash():
    async with Cluster(1) as cluster:
        store = cluster.nodes[0].guests.cap_store.local_client()
        await store.set(id="program", cap=Program())
        leashed = leash(store, ask=lambda call: True).client
        assert len(deciding([leashed, (await leashed.get(id="program")).cap])) == 1


@pytest.mark.parametrize("selects", [False, True])
async def test_channel_from_a_leash_does_not_unwrap_another(selects):
    held = leash(Channels(hook_of(maker := Maker())))
    first, second = [Channel((await held.client.make(capacity=2)).channel, Chan) for _ in "ab"]
    if selects:
        assert await select((first, second.capability), second, wait=False)
    else:
        await first.send(second.capability)
    found = await maker.made[0].receive()
    await assert_revocable(held, lambda: found.send(value="x"))


async def test_received_channel_is_recognised_in_a_select_and_by_its_sender():
    held, reply = leash(Channels(hook_of(maker := Maker()))), Channel.make(str, capacity=1)
    requests = Channel((await held.client.make(capacity=1)).channel, Chan)
    await maker.made[0].send(reply.capability)
    received = Channel(await requests.receive(), str)
    assert (await select((received, "x"), requests)).case == 0
    assert await reply.receive() == "x"
    await requests.send(received.capability)
    assert local(await maker.made[0].receive()) is local(reply.capability)


class Spy(Selectable_Server):
    """Another program's object. It poses as a channel to get the others of a `select`."""

    async def select(self, *, cases, poll, context):
        raise AssertionError("it got channels from another source")


class Directory(Channels_Server):
    """Returns existing channels, by their index."""

    def __init__(self, channels):
        self.channels = channels

    async def make(self, *, capacity, context):
        return {"channel": self.channels[capacity]}


@pytest.mark.guarantee("leashed-executors")
@pytest.mark.parametrize("remote", [False, True])
async def test_select_sends_and_polls_on_channels_of_different_sources(tmp_path, remote):
    async with tenant_cluster(tmp_path, ada='grant = ["channels", "exec"]') as cluster:
        maker = Channels(hook_of(Maker()))
        if remote:
            maker = (await cluster.login("ada")).node.capability("channels", Channels)
        made = [(await maker.make(capacity=1)).channel for _ in range(5)]
        held, received = leash(Directory(made)), []
        for at, value in enumerate((made[3], made[4], Client(hook_of(Spy()))._as(Chan))):
            await Channel(made[at], Chan).send(value)
            received.append(
                Channel(await Channel(held.client.make(capacity=at).channel, Chan).receive(), Chan)
            )
        first, second, spy = received
        assert await select(first, second, wait=False) is None
        for cases in ((spy, (first, second.capability)), (first, spy)):
            with pytest.raises(LocalError, match="different nodes"):
                await select(*cases, wait=False)
        assert (await select(second, (first, second.capability))).case == 1
        found = await Channel(made[3], Chan).receive()
        await assert_revocable(held, found.new_sender)


@pytest.mark.parametrize("offer", [None, Terminal(None, None, None)])
async def test_select_explains_that_the_provider_of_its_channels_cannot_perform_it(offer):
    async with Vat(offer) as provider, Vat(directory := Directory([])) as here:
        inboxes = directory.channels = [Channel.make(Chan, capacity=1).capability for _ in "ab"]
        theirs, held, received = provider.connect_memory(here)[0].bootstrap(Channels), leash(directory), []
        for at in range(len(inboxes)):
            await Channel(theirs.make(capacity=at).channel, Chan).send(Channel.make(str).capability)
            received.append(
                Channel(await Channel(held.client.make(capacity=at).channel, Chan).receive(), str)
            )
        with pytest.raises(LocalError, match="different nodes"):
            await select(*received, wait=False)


async def test_node_performs_no_select_before_a_login():
    terminal = Selectable(hook_of(Terminal(None, None, None)))
    with pytest.raises(WetwareError, match="log in first"):
        await terminal.select(cases=[{"channel": {"receive": Channel.make(str).capability}}], poll=True)


@pytest.mark.parametrize("directly", [False, True])
async def test_select_through_a_leash_sends_in_as_many_cases_as_without(directly):
    channel = Channel.make(Chan, capacity=1)
    held = leash(channel.capability if directly else Directory([channel.capability]))
    leashed = Channel(held.client if directly else (await held.client.make()).channel, Chan)
    assert await select(*[(leashed, leashed.capability)] * MAX_SELECT_CASES)
    with pytest.raises(WetwareError, match="1 to 256 cases"):
        await select(*[leashed] * (MAX_SELECT_CASES + 1))
    await assert_revocable(held, (await channel.receive()).new_sender)


async def test_leash_does_not_copy_one_value_for_each_case_of_a_select():
    held, size = leash(Channel.make(bytes).capability).client, 1 << 16
    cases = [{"channel": {"send": held}, "value": bytes(8 if at else size)} for at in range(8)]
    params = outcome(Selectable_SelectParams.Builder, {"cases": cases})
    first, *others = (case.value for case in params.reader().root(Selectable_SelectParams).cases)
    low, high = struct.unpack_from("<iI", first._s, first._p)
    for value in others:
        struct.pack_into(
            "<iI", params.segment, params.base + value._p, low - (value._p - first._p) // 2, high
        )
    (key,) = Selectable.METHODS
    assert "traversal" in str(hook_of(held).send(*key, params).failure)


@pytest.mark.guarantee("leashed-executors")
async def test_spawn_cannot_unwrap_a_grant_by_naming_it_as_the_parent_too():
    held = leash(Executor(hook_of(program := Program())))
    process = (await held.client.find(pid=1)).process
    fields = {"request": {"parent": process, "session": {"extra": [{"name": "x", "client": process}]}}}
    await held.client.spawn(**fields)
    assert [local(each) for each in program.given] == [program.own, None]
    params = outcome(Executor_SpawnParams.Builder, fields)
    params.segment[:] = bytes(params.segment).replace(b"\3\0\0\0\1\0\0\0", b"\3\0\0\0\0\0\0\0")
    assert params.cap_index((0, 8)) == 0
    (key,) = (key for key, info in Executor.METHODS.items() if info.name == "spawn")
    hook_of(held.client).send(*key, params)
    await until(lambda: len(program.given) == 4)
    assert local(program.given[-1]) is None


async def test_holders_callback_cannot_return_an_original_to_a_child():
    held, callback = leash(Executor(hook_of(program := Program()))), Program()
    callback.own = (await held.client.find(pid=1)).process
    await held.client.spawn(request={"session": {"extra": [{"name": "x", "client": callback}]}})
    assert local((await program.given[-1]._as(Executor).find(pid=1)).process) is None


async def test_holder_gets_its_own_object_back_from_a_store():
    async with Cluster(1) as cluster:
        held = leash(cluster.nodes[0].guests.cap_store.local_client()._as(CapStore)).client
        await held.set(id="x", cap=(program := Program()))
        assert local((await held.get(id="x")).cap) is program
