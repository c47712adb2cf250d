"""Clients fail over when their node is killed, and report calls whose outcome is unknown."""

import asyncio
import contextlib
import signal
from types import SimpleNamespace

import pytest
from memory_cluster import SLEEP
from started_nodes import WAIT_SECONDS, started

from wetware import Cluster, Node
from wetware.capnp.rpc.exceptions import DisconnectedError
from wetware.client.node_search import member_addresses
from wetware.client.reconnecting import ProcessNodeLostError
from wetware.cluster.net.addresses import Address
from wetware.cluster.net.dialer import UnreachableError
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.cluster_client import connect
from wetware.errors import LocalError, OutcomeUnknownError, RemoteError
from wetware.process.reasons import Killed, NodeLost

pytestmark = pytest.mark.slow


@contextlib.asynccontextmanager
async def several(path, count):
    """Start nodes, and a client that is given only the first and discovers the others."""
    async with asyncio.timeout(WAIT_SECONDS), started(path, *["n=x"] * count) as (nodes, client):
        yield SimpleNamespace(nodes=nodes, client=client)


async def lose(node):
    """Kill a node with SIGKILL, and wait for it to exit."""
    node.process.kill()
    await node.process.wait()


async def test_client_fails_over_to_another_node(tmp_path):
    async with several(tmp_path, 2) as cluster:
        client, lost = cluster.client, cluster.nodes[0]
        assert (await client.reached()).peer == lost.peer
        old = client.connection
        await lose(lost)
        seen = await client.nodes()
        assert {record.peer for record in seen} >= {node.peer for node in cluster.nodes[1:]}
        here = await client.reached()
        assert here.peer == str(client.node) == client.session.local.peer != lost.peer
        assert old.is_closed
        assert not client.connection.is_closed
        # New calls work, including those that change state.
        process = await here.spawn(SLEEP)
        assert process.pid in {info.pid for info in await client.repeat(lambda node: node.ps())}


async def test_connect_honors_ww_environment_variables(tmp_path, monkeypatch):
    monkeypatch.setenv("WW_NS", "mine")
    monkeypatch.setenv("WW_DATA", str(tmp_path / "data"))
    monkeypatch.setenv("WW_RUNTIME", str(tmp_path / "run"))
    async with Node() as node, Cluster(node) as cluster:
        async with connect() as client:
            assert client.node == cluster.me
        monkeypatch.setenv("WW_PEERS", "127.0.0.1:1")
        monkeypatch.setenv("WW_TIMEOUT", "10ms")
        with pytest.raises(UnreachableError, match=r"127\.0\.0\.1:1"):
            await connect().__aenter__()
        monkeypatch.setenv("WW_PEERS", f"127.0.0.1:1 {cluster.address}")
        monkeypatch.setenv("WW_TIMEOUT", "20s")
        async with connect() as client:
            assert client.node == cluster.me
        monkeypatch.setenv("WW_TIMEOUT", "soon")
        with pytest.raises(LocalError, match="WW_TIMEOUT: 'soon' is not a duration"):
            await connect().__aenter__()


@pytest.mark.parametrize(("timeout", "expected"), [(14, 15), (60, 60)])
async def test_long_connection_timeout_also_applies_to_requests(tmp_path, timeout, expected):  # noqa: ASYNC109
    where = {"runtime": RuntimeDirectory(tmp_path / "run")}
    async with (
        Node() as one,
        Cluster(one, **where),
        Node() as two,
        Cluster(two, **where),
        connect(timeout=timeout, **where) as client,
    ):
        while len(records := await client.nodes()) < 2:  # noqa: ASYNC110 - the client has no event for this
            await asyncio.sleep(0.01)
        assert [(await client.at(record.peer)).timeout for record in records] == [expected, expected]


async def test_pending_call_raises_outcome_unknown_error_when_its_node_is_lost(tmp_path):
    async with several(tmp_path, 1) as cluster:
        node = await cluster.client.reached()
        cid = (await node.spawn(SLEEP)).cid
        cluster.nodes[0].process.send_signal(signal.SIGSTOP)  # so that no call is answered
        calls = [asyncio.ensure_future(node.spawn(cid, detached=detached)) for detached in (False, True)]
        calls.append(asyncio.ensure_future(node.ask(node.executor.ps())))
        await asyncio.sleep(0)  # sends the calls
        await lose(cluster.nodes[0])
        attached, detached, other = await asyncio.gather(*calls, return_exceptions=True)
        for error in (attached, detached, other):
            assert isinstance(error, OutcomeUnknownError)
            assert "the call may have happened" in str(error)
        assert "it will be killed" in str(attached)
        assert "its node's `ps` shows it" in str(detached)
        with pytest.raises(DisconnectedError) as late:
            await node.executor.ps()
        assert not isinstance(late.value, OutcomeUnknownError)  # it was never sent


@pytest.mark.nightly
async def test_detached_process_is_found_again_after_failover(tmp_path):
    """The relaying node is lost while the client waits, follows the output, and kills."""
    async with several(tmp_path, 3) as cluster:
        client = cluster.client
        far = await client.at(cluster.nodes[1].peer)
        spawned = await far.spawn(SLEEP, detached=True, stdout="capture")
        process = await client.process(spawned.address)
        end, log = asyncio.ensure_future(process.monitor()), asyncio.ensure_future(process.log(wait=True))
        await spawned.info()
        await lose(cluster.nodes[0])
        assert await process.log() == (0, b"", False)
        await process.kill()
        await process.kill()  # has no effect now
        assert await end == Killed()
        assert await log == (0, b"", True)


async def test_client_connects_directly_and_falls_back_to_relaying(tmp_path, monkeypatch):
    """Direct connections survive the loss of the first node. Unreachable nodes are relayed through it."""
    monkeypatch.setattr("wetware.cluster_client.DIRECT_CONNECT_TIMEOUT_SECONDS", WAIT_SECONDS)
    async with several(tmp_path, 2) as cluster:
        client, (first, second) = cluster.client, cluster.nodes
        far, same = await asyncio.gather(client.at(second.peer), client.at(second.peer))
        assert (await client.at(second.peer)).executor == far.executor == same.executor  # the same login
        assert far.through == ""
        client._others.clear()
        tries = []

        async def fails(peer):
            tries.append(str(peer))
            raise UnreachableError("allow both in the firewall")

        monkeypatch.setattr(client._search, "connect_to", fails)
        through = [await client.at(second.peer) for _ in range(2)]
        assert [(node.peer, node.through) for node in through] == [(second.peer, first.peer)] * 2
        assert tries == [second.peer]
        await lose(first)
        assert far.peer == second.peer
        process = await far.spawn(SLEEP)
        assert process.pid in {info.pid for info in await far.ps()}
        with pytest.raises(DisconnectedError):
            await through[0].ps()


async def test_process_is_reported_as_lost_when_the_node_that_runs_it_dies(tmp_path):
    async with several(tmp_path, 2) as cluster:
        client, home = cluster.client, cluster.nodes[0]
        spawned = await (await client.reached()).spawn(SLEEP, detached=True)
        process = await client.process(spawned.address)
        end = asyncio.ensure_future(process.monitor())
        await spawned.info()
        await lose(home)
        assert await end == NodeLost(home.peer)
        with pytest.raises(ProcessNodeLostError, match="is down or unreachable, so the process may be lost"):
            await process.kill()


async def test_process_found_by_address_can_be_paused_and_linked_after_a_failover(tmp_path):
    async with several(tmp_path, 2) as cluster:
        client = cluster.client
        far = await client.at(cluster.nodes[1].peer)
        direct = [await far.spawn(SLEEP, detached=True) for _ in range(4)]
        first, linked, unlinked, _ = [await client.process(process.address) for process in direct]
        await lose(cluster.nodes[0])
        await client.nodes()
        direct = [await (await client.reached()).find(process.pid) for process in direct]
        await first.pause(force=True)
        while (await direct[0].info()).state != "paused":  # noqa: ASYNC110 - the state is on another node
            await asyncio.sleep(0.01)
        await first.resume()
        assert (await direct[0].info()).state != "paused"
        await first.link(linked)
        await first.link(unlinked)
        await unlinked.unlink(first)
        await direct[3].link(first)
        await first.kill()
        assert [type(await each.monitor()).__name__ for each in (linked, direct[3])] == ["Linked", "Linked"]
        await unlinked.kill()
        assert isinstance(await unlinked.monitor(), Killed)


async def test_reused_pid_is_not_mistaken_for_the_old_process(tmp_path):
    async with several(tmp_path, 2) as cluster:
        client = cluster.client
        far = await client.at(cluster.nodes[1].peer)
        process = await client.process((await far.spawn(SLEEP, detached=True)).address)
        process._process.created -= 1.0  # as if an earlier incarnation of the node had used this pid
        await lose(cluster.nodes[0])
        with pytest.raises(RemoteError, match="has ended, and its node no longer has the exit reason"):
            await process.monitor()


async def test_failover_without_another_node_raises_unreachable(tmp_path):
    async with several(tmp_path, 1) as cluster:
        client, [node] = cluster.client, cluster.nodes
        runtime = RuntimeDirectory(tmp_path / "run")
        async with connect([node.address], runtime=runtime, key=client.key, reconnect=False) as bound:
            client._timeout = 1.5
            await lose(node)
            with pytest.raises(UnreachableError, match=r"could not reach any node within 1\.5 s: .*refused"):
                await client.nodes()
            with pytest.raises(DisconnectedError):
                await bound.nodes()


async def test_looking_up_a_process_by_name_requires_the_full_peer_id_of_its_node(tmp_path):
    async with asyncio.timeout(WAIT_SECONDS), started(tmp_path, "n=0") as (_, client):
        for name in ("x@y", "7", "7@k3fWq9"):
            with pytest.raises(LocalError):
                await client.process(name)


def test_unusable_member_addresses_are_ignored_and_at_most_four_are_kept():
    meta = [
        "gpu=yes",
        *("ww.addr=127.0.0.1:1", "ww.addr=10.0.0.7:2", "ww.addr=[fd00::7]:3"),
        *("ww.addr=0.0.0.0:4", "ww.addr=anna:5", "ww.addr=10.0.0.7:0", "ww.addr=nonsense"),
    ]
    far = [Address("10.0.0.7", 2), Address("fd00::7", 3)]
    assert member_addresses(meta, local=False) == far
    assert member_addresses(meta, local=True) == [Address("127.0.0.1", 1), *far]
    assert len(member_addresses([f"ww.addr=10.0.0.1:{port}" for port in range(1, 99)], local=False)) == 4
