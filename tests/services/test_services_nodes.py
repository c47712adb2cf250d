"""The capability store and channels of a node, used through another one."""

import asyncio
import contextlib

import pytest
from cluster_of_nodes import FAST_FAILURE_DETECTION, TIMEOUT_SECONDS, NodeFactory, all_see_all
from memory_cluster import SLEEP

from wetware import Cluster, Node, RemoteNode, connect
from wetware.cluster.keys.key_file import ephemeral_key
from wetware.errors import BrokenError, RemoteError
from wetware.process.reasons import Killed
from wetware.schema.channel_capnp import Chan
from wetware.services.channels import Channel, select

FD_WRITE = b"""(import "wasi_snapshot_preview1" "fd_write" (func (param i32 i32 i32 i32) (result i32)))"""


@pytest.fixture
async def three(tmp_path):
    """Provide a client, its sessions on two nodes, and a way to stop the second node."""
    async with (
        asyncio.timeout(10 * TIMEOUT_SECONDS),
        Node() as one,
        Node() as other,
        NodeFactory(tmp_path) as place,
        contextlib.AsyncExitStack() as away,
    ):
        here = await place.start(one)
        there = await away.enter_async_context(
            Cluster(other, runtime=place.runtime, settings=FAST_FAILURE_DETECTION)
        )
        await all_see_all([here, there])
        async with connect([here.address], runtime=place.runtime, key=ephemeral_key()) as client:
            first = RemoteNode(client.session, timeout=TIMEOUT_SECONDS)
            yield first, await first.dial(there.me), away.aclose


async def test_a_channel_is_found_and_used_through_another_node(three):
    here, there, _ = three
    jobs = await Channel.make_at(there.session, str, 2)
    await here.cap_store.set("jobs", jobs.capability)
    found = Channel(await here.cap_store.get("jobs", Chan), str)
    await found.send("one")
    await jobs.send("two")
    assert [await found.receive(), await jobs.receive()] == ["one", "two"]
    stop = await Channel.make_at(here.session, str)
    waits = asyncio.ensure_future(select(stop, found))
    await jobs.send("three")
    assert (await waits).value == "three"
    await jobs.close()
    assert [value async for value in found] == []


async def test_program_is_killed_when_its_client_disconnects_even_if_it_holds_an_executor(tmp_path):
    """The program holds its own executor, not the one that spawned it."""
    program = SLEEP.replace(b"(memory", FD_WRITE + b"(memory", 1)  # so that it can request its session
    async with asyncio.timeout(TIMEOUT_SECONDS), Node() as node, NodeFactory(tmp_path) as place:
        cluster = await place.start(node)
        async with connect([cluster.address], runtime=place.runtime, key=ephemeral_key()) as client:
            request = {"program": {"bytecode": program}, "session": client.session}
            await client.session.exec.spawn(request=request)
            (row,) = node.ps()
            process = node.find(row.pid)
        assert await process.monitor() == Killed()


async def test_pending_and_new_operations_fail_when_the_remote_node_is_lost(three):
    here, there, leave = three
    jobs = await Channel.make_at(there.session, str)
    await here.cap_store.set("jobs", jobs.capability)
    receiving = asyncio.ensure_future(jobs.receive())
    await there.cap_store.list()
    await leave()
    with pytest.raises(BrokenError):
        await receiving
    with pytest.raises((BrokenError, RemoteError)):
        await there.cap_store.list()
    with pytest.raises(BrokenError, match="provider of the capability 'jobs' is gone"):
        await here.cap_store.get("jobs")
