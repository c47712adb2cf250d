"""Every service across three real node processes, one of which is killed while the others continue.

One node has the service's client, one stores the entry or channel, and one has the provider. Each service has
a scenario generator: all three nodes run before its `yield`, and one is dead after it.
"""

import asyncio
import contextlib

import pytest
from started_nodes import WAIT_SECONDS, StartedNode
from stream_server import stream_server
from web_server import WebServer

from wetware import RemoteNode, connect
from wetware.cluster.keys.key_file import ephemeral_key
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.errors import BrokenError
from wetware.schema.channel_capnp import Chan
from wetware.schema.http_capnp import Requester
from wetware.schema.process_capnp import BytecodeCache
from wetware.schema.tcp_capnp import Dialer
from wetware.services.channels import Channel

ROLES = ("user", "keeper", "provider")


class Three:
    """Three connected nodes, and a client's session on each: `user`, `keeper` and `provider`."""

    def __init__(self):
        self.processes = {}

    @classmethod
    async def start(cls, stack, path, *words):
        three = cls()
        nodes = await asyncio.gather(*(StartedNode.start(path, *words) for _ in ROLES))
        for node in nodes:
            stack.push_async_callback(node.end)
        for role, node in zip(ROLES, nodes, strict=True):
            client = await stack.enter_async_context(
                connect(
                    [node.address],
                    runtime=RuntimeDirectory(path / "run"),
                    key=ephemeral_key(),
                    timeout=WAIT_SECONDS,
                )
            )
            while len(await client.nodes()) < len(ROLES):  # noqa: ASYNC110 - nobody tells a client
                await asyncio.sleep(0.05)
            three.processes[role] = node.process
            setattr(three, role, RemoteNode(client.session, timeout=WAIT_SECONDS))
        return three

    async def keeper_of(self, role):
        """Return the keeper, reached through another node."""
        return await getattr(self, role).dial(self.keeper.peer)

    async def kill(self, role):
        """Kill a node with SIGKILL."""
        self.processes[role].kill()
        await self.processes[role].wait()


async def provided(three, dead, name, capability, use):
    """The provider registers a capability at the keeper, where the user and another client find it."""
    kind = type(capability)
    await (await three.keeper_of("provider")).cap_store.set(name, capability)
    theirs = await (await three.keeper_of("user")).cap_store.get(name, kind)
    others = await three.keeper.cap_store.get(name, kind)
    for held in (theirs, others):
        await use(held)
    yield
    with pytest.raises(BrokenError):
        await use(theirs)
    if dead == "user":
        await use(others)
        await use(await three.keeper.cap_store.get(name, kind))
    elif dead == "keeper":  # the provider is unaffected, and can register elsewhere
        await (await three.provider.dial(three.user.peer)).cap_store.set(name, capability)
        await use(await three.user.cap_store.get(name, kind))
    else:
        async for entry in three.keeper.cap_store.watch(name):
            if entry.state == "lost":
                break
        for call in (use(others), three.keeper.cap_store.get(name)):
            with pytest.raises(BrokenError):
                await call


async def store(three, dead):
    programs = (await three.provider.executor.bytecode_cache()).cache
    cid = bytes((await programs.put(bytecode=b"a program")).cid)

    async def use(cache):
        assert (await cache.has(cid=cid)).has

    async for _ in provided(three, dead, "programs", programs._as(BytecodeCache), use):
        yield


async def http(three, dead):
    async def use(requester):
        assert bytes((await requester.get(url="http://site.test/")).response.body) == b"hello"

    async for _ in provided(three, dead, "http", three.provider.capability("http", Requester), use):
        yield


async def connections(three, dead):
    opened = []

    async def use(dialer):
        opened.append((await dialer.connect()).connection)
        await opened[-1].write(content=b"hello")
        assert bytes((await opened[-1].pull(limit=100)).content) == b"hello"

    async for _ in provided(three, dead, "tcp", three.provider.capability("tcp", Dialer), use):
        yield
        with pytest.raises(BrokenError):  # the user's open capabilities break
            await opened[0].pull(limit=1)


async def channels(three, dead):
    """The provider sends, the user receives."""
    jobs = await Channel.make_at(three.keeper.session, str, 4)
    await three.keeper.cap_store.set("jobs", jobs.capability)
    keeper = await three.keeper_of("user")
    receiver = Channel(await keeper.cap_store.get("jobs", Chan), str)
    sender = Channel(await (await three.keeper_of("provider")).cap_store.get("jobs", Chan), str)
    await sender.send("one")
    assert await receiver.receive() == "one"
    waits = asyncio.ensure_future(receiver.receive())
    await asyncio.sleep(0)
    await keeper.cap_store.list()  # uses the same connection, so the keeper has processed both
    if dead == "provider":
        await sender.send("two")
    yield
    if dead == "provider":
        assert await waits == "two"
        await jobs.send("three")
        assert await receiver.receive() == "three"
        return
    with pytest.raises(BrokenError):
        await waits
    if dead == "user":
        await sender.send("two")
        assert await jobs.receive() == "two"  # the dead receiver did not consume it
    else:
        with pytest.raises(BrokenError):
            await sender.send("two")


async def echo(reader, writer):
    while content := await reader.read(100):
        writer.write(content)


@pytest.mark.nightly
@pytest.mark.timeout(4 * WAIT_SECONDS)
@pytest.mark.parametrize("dead", ROLES)
async def test_capability_store_http_tcp_and_channels_report_errors_and_recover_when_a_node_is_killed(
    tmp_path, dead
):
    async with (
        asyncio.timeout(3 * WAIT_SECONDS),
        WebServer({"/": "hello"}) as web,
        stream_server(echo) as port,
        contextlib.AsyncExitStack() as stack,
    ):
        place = f"127.0.0.1:{port}"
        three = await Three.start(stack, tmp_path, "--http", f"site.test={web.at}", "--connect", place)
        stories = [story(three, dead) for story in (store, http, connections, channels)]
        for story in stories:
            await anext(story)
        await three.kill(dead)
        for story in stories:
            async for _ in story:
                pass
