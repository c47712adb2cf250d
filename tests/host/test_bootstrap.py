"""The bootstrap capability that a program exports: waiting for it, replacing it and withdrawing it.

The guests in `tests/guest` export it through their connection. These tests make the same calls directly.
"""

import asyncio

import pytest
from memory_cluster import SLEEP, WAIT_SECONDS

from wetware import Node
from wetware.capnp.client import hook_of
from wetware.capnp.rpc.exceptions import DisconnectedError
from wetware.capnp.rpc.vat import Vat, local
from wetware.errors import LimitError, LocalError
from wetware.host.bootstrap import NothingOfferedError
from wetware.host.executor_capability import ExecutorFacade, ProcessFacade
from wetware.host.guest_connection import Bootstrap
from wetware.host.spawn_plan import SpawnPlan
from wetware.process.reasons import Killed
from wetware.schema.capstore_capnp import CapStore, CapStore_Server
from wetware.schema.core_capnp import Executor, ProcessInit
from wetware.schema.process_capnp import Process as ProcessClientKind


class Store(CapStore_Server):
    async def set(self, *, id, cap, context):  # noqa: A002 - the schema's name
        raise NotImplementedError

    async def get(self, *, id, context):  # noqa: A002 - the schema's name
        return {"cap": self}


@pytest.fixture
async def node():
    async with asyncio.timeout(WAIT_SECONDS), Node() as running:
        yield running


@pytest.fixture
def talking(node):
    """Spawn a process, and attach its connection."""

    async def spawn():
        process = await node.spawn(SLEEP, channel="stream")
        guests = node.guests
        guests.connect(SpawnPlan(), process)
        return process

    return spawn


@pytest.fixture
async def over_the_wire():
    """Provide a helper that passes a capability over a connection."""
    vats = []

    def connect(server, kind):
        mine, theirs = Vat(), Vat(server)
        vats.extend([mine, theirs])
        return mine.connect_memory(theirs)[0].bootstrap(kind)

    yield connect
    for vat in vats:
        await vat.close()


def client(server):
    """Wrap an object as a capability."""
    return CapStore(hook_of(server))


async def capability_of(process):
    return (await process.bootstrap()).capability


async def waiting(process, count=1):
    """Start tasks that wait for a process's bootstrap capability."""
    tasks = [asyncio.ensure_future(process.capability(CapStore)) for _ in range(count)]
    await somebody_waits(process, count)
    return tasks


async def somebody_waits(process, count=1):
    while len(process.offer._waiting) < count:  # noqa: ASYNC110 - nothing tells of it
        await asyncio.sleep(0)


async def test_capability_is_returned_immediately_if_the_process_has_already_provided_it(talking):
    process = await talking()
    process.connection.provide(client(Store()))
    assert (await (await process.capability(CapStore)).get(id="x")).cap
    assert await process.capability() == await process.capability(CapStore)


async def test_every_waiting_caller_gets_the_capability_when_the_process_provides_it(talking):
    process = await talking()
    tasks = await waiting(process, 3)
    offered = client(Store())
    process.connection.provide(offered)
    assert [await task == offered for task in tasks] == [True] * 3
    assert not process.offer._waiting


async def test_waiting_for_a_capability_fails_with_the_exit_reason_when_the_process_ends(talking):
    process = await talking()
    (task,) = await waiting(process)
    process.kill()
    with pytest.raises(NothingOfferedError, match=r"ended \(killed\)") as told:
        await task
    assert told.value.reason == Killed()
    with pytest.raises(NothingOfferedError) as told:  # later callers fail immediately
        await process.capability()
    assert told.value.reason == Killed()


async def test_capability_of_a_process_that_is_exiting_is_not_returned(talking):
    process = await talking()
    process.connection.provide(client(Store()))
    process.kill()
    with pytest.raises(NothingOfferedError):
        await process.capability()


async def test_capability_can_be_replaced_and_withdrawn(talking):
    process = await talking()
    one, two = client(Store()), client(Store())
    process.connection.provide(one)
    process.connection.provide(two)
    assert await process.capability(CapStore) == two
    process.connection.provide(CapStore(None))
    (task,) = await waiting(process)
    process.connection.provide(one)
    assert await task == one


async def test_cancelling_a_wait_for_a_capability_leaves_no_state_behind(talking):
    process = await talking()
    tasks = await waiting(process, 5)
    for task in tasks:
        task.cancel()
    await asyncio.wait(tasks)
    assert not process.offer._waiting
    assert not process.entry.monitors


async def test_number_of_callers_waiting_for_a_capability_is_limited(node, talking):
    process = await talking()
    most = node._parts[2].table.watchers.max_monitors
    tasks = await waiting(process, most)
    with pytest.raises(LimitError, match="monitors"):
        await process.capability()
    process.connection.provide(client(Store()))
    assert len(await asyncio.gather(*tasks)) == most


async def test_asking_for_a_capability_fails_immediately_if_the_process_has_no_rpc_channel(node):
    process = await node.spawn(SLEEP)
    with pytest.raises(LocalError, match="without an RPC channel"):
        await process.capability()
    raw = await node.spawn(SLEEP, channel="stream", raw=True)
    raw.channel.receive(lambda content: None, lambda: None)
    with pytest.raises(LocalError, match="raw"):
        await raw.capability()


# --- over RPC: the last method of Process ---
async def test_bootstrap_call_waits_for_the_capability(node, talking, over_the_wire):
    process = await talking()
    held = over_the_wire(ExecutorFacade(node.guests, None), Executor)
    assert (await held.ps()).procs[0].pid == process.pid
    facade = over_the_wire(ProcessFacade(ExecutorFacade(node.guests, None), process), ProcessClientKind)
    asked = asyncio.ensure_future(capability_of(facade))
    await somebody_waits(process)
    assert (await facade.info()).info.pid == process.pid  # it delays no other call
    process.connection.provide(client(Store()))
    assert (await (await asked)._as(CapStore).get(id="x")).cap


async def test_remote_wait_for_a_capability_fails_with_the_exit_reason_when_the_process_is_killed(
    node, talking, over_the_wire
):
    process = await talking()
    facade = over_the_wire(ProcessFacade(ExecutorFacade(node.guests, None), process), ProcessClientKind)
    asked = asyncio.ensure_future(capability_of(facade))
    await somebody_waits(process)
    await facade.kill()
    with pytest.raises(DisconnectedError, match=r"has ended \(killed\)"):
        await asked


async def test_pipelined_call_waits_for_the_capability(node, talking, over_the_wire):
    process = await talking()
    facade = over_the_wire(ProcessFacade(ExecutorFacade(node.guests, None), process), ProcessClientKind)
    called = facade.bootstrap().capability._as(CapStore).get(id="x")
    await somebody_waits(process)
    process.connection.provide(client(Store()))
    assert (await called).cap


# --- a guest's own process ---
async def test_guest_gets_access_only_to_its_own_process(node, talking, over_the_wire):
    process, other = await talking(), await talking()
    init = over_the_wire(Bootstrap(process.connection), ProcessInit)
    itself = (await init.process()).process
    assert (await itself.info()).info.pid == process.pid
    with pytest.raises(Exception, match="not found"):
        await itself.link_local(other=other.pid)
    theirs = (await over_the_wire(Bootstrap(other.connection), ProcessInit).process()).process
    await itself.kill()
    assert await process.monitor() == Killed()
    assert (await theirs.info()).info.state.name != "EXITED"
    assert local(theirs) is None


async def test_login_after_the_end_of_its_process_gets_no_executor(node):
    process, plan = await node.spawn(SLEEP, channel="stream"), SpawnPlan(executor=True)
    assert node.guests.services(plan, process).session.exec
    await process.kill()
    await process.monitor()
    assert not node.guests.services(plan, process).session.exec
