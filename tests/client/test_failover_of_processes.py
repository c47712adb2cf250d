"""Processes on real nodes are monitored over real connections and restarted elsewhere when a node dies."""

import asyncio
import signal
from collections import Counter

import pytest
from memory_cluster import EXIT_7, SLEEP
from started_nodes import started

from wetware.client.failover import FailoverSpawner, RemoteCluster
from wetware.client.remote import RemoteNode
from wetware.errors import BrokenError, RemoteError
from wetware.pool.core.placement import Candidate, NoNodeError
from wetware.pool.supervisor import Backoff, Child, Supervisor
from wetware.process.reasons import Exited, Linked, NodeLost, Shutdown


@pytest.mark.slow
async def test_process_restarts_on_another_node_when_its_node_is_killed(tmp_path):
    """One of three real nodes is killed. Its processes restart elsewhere, and links and waits fire."""
    async with started(tmp_path, "role=entry", "role=worker", "role=worker") as (nodes, client):
        entry = RemoteNode(client.session)
        seen = RemoteCluster(entry)
        assert {node.peer for node in await seen.nodes()} == {node.peer for node in nodes}
        assert await seen.at(nodes[0].peer) is entry

        # links and waits, across the nodes
        far = [await seen.at(node.peer) for node in nodes[1:]]
        assert await (await far[0].spawn(EXIT_7)).monitor() == Exited(7)
        here = await entry.spawn(SLEEP)

        spawner = FailoverSpawner(seen, SLEEP, where=["role=worker"])
        supervised = Supervisor([Child("roamer", spawner)], intensity=100, backoff=Backoff(0.1, 0.5))
        async with supervised as supervisor:
            await supervisor.ready()
            first = supervisor.running["roamer"]
            [at] = [node for node in nodes if node.peer == first.node.peer]
            await here.link(first)
            wait = asyncio.ensure_future(first.monitor())
            at.process.send_signal(signal.SIGKILL)
            assert await wait == NodeLost(at.peer)
            assert await here.monitor() == Linked(first.address, first.address, lost=True)
            while (second := supervisor.running.get("roamer")) in (None, first):  # noqa: ASYNC110 - not told
                await asyncio.sleep(0.01)
            [other] = [node for node in nodes[1:] if node is not at]
            assert second.node.peer == other.peer
            assert (await second.info()).state in ("waiting", "running", "runnable")


@pytest.mark.slow
async def test_process_ends_with_the_reason_shutdown_when_its_node_stops_gracefully(tmp_path):
    async with started(tmp_path, "role=entry", "role=leaver") as (nodes, client):
        seen = RemoteCluster(RemoteNode(client.session))
        far = await seen.at(nodes[1].peer)
        process, here = await far.spawn(SLEEP), await RemoteNode(client.session).spawn(SLEEP)
        await here.link(process)
        wait = asyncio.ensure_future(process.monitor())
        await process.info()
        nodes[1].process.send_signal(signal.SIGTERM)
        assert await wait == Shutdown()
        assert await here.monitor() == Linked(process.address, process.address)


class Nodes(RemoteCluster):
    """A cluster of scripted nodes."""

    def __init__(self, **behaviour):
        super().__init__(None)
        self.behaviour = behaviour
        self.asked = []

    async def nodes(self):
        return [Candidate(peer, meta=("kind=it",)) for peer in self.behaviour]

    async def at(self, peer):
        await asyncio.sleep(0)
        self.asked.append(peer)
        error = self.behaviour[peer]
        if isinstance(error, BrokenError):
            raise error
        return Place(peer, error)


class Place:
    def __init__(self, peer, error):
        self.peer, self.error = peer, error

    async def spawn(self, program, **options):
        if self.error is not None:
            raise self.error
        return Ran(self)


class Ran:
    def __init__(self, node):
        self.node, self.reason = node, None


async def test_spawn_tries_another_node_when_one_is_unreachable():
    nodes = Nodes(a=BrokenError("asleep"), b=None, c=None)
    spawner = FailoverSpawner(nodes, b"")
    assert (await spawner()).node.peer == "b"
    assert nodes.asked == ["a", "b"]
    nodes.asked.clear()
    spawner.process.reason = Exited(0)
    assert (await spawner()).node.peer == "b"  # `a` is tried last from now on
    assert nodes.asked == ["b"]
    spawner.process.reason = NodeLost("b")
    assert (await spawner()).node.peer == "c"
    nodes.behaviour["c"] = BrokenError("asleep")
    spawner.process.reason = NodeLost("c")
    nodes.behaviour["a"] = None
    assert (await spawner()).node.peer == "a"  # the one that failed longest ago


async def test_processes_started_one_after_another_are_spread_evenly_over_the_nodes():
    nodes = Nodes(a=None, b=None, c=None)
    many = [await FailoverSpawner(nodes, b"")() for _ in range(7)]
    assert sorted(Counter(process.node.peer for process in many).values()) == [2, 2, 3]


async def test_processes_started_at_the_same_time_are_spread_evenly_over_the_nodes():
    """Many processes start at once after a node is lost. Failed starts do not count as placements."""
    nodes = Nodes(a=None, b=None, c=None, d=BrokenError("asleep"))
    many = await asyncio.gather(*[FailoverSpawner(nodes, b"")() for _ in range(9)])
    assert Counter(process.node.peer for process in many) == {"a": 3, "b": 3, "c": 3}
    assert +nodes.placed() == {"a": 3, "b": 3, "c": 3}


async def test_spawn_fails_if_no_node_is_reachable_or_no_node_matches_the_conditions():
    nodes = Nodes(a=BrokenError("asleep"), b=BrokenError("gone"))
    with pytest.raises(BrokenError, match="could not run on any of 2 nodes: a: asleep; b: gone"):
        await FailoverSpawner(nodes, b"")()
    with pytest.raises(NoNodeError, match="kind=other"):
        await FailoverSpawner(nodes, b"", where=["kind=other"])()


async def test_invalid_program_is_not_retried_on_other_nodes():
    nodes = Nodes(a=RemoteError("invalid program"), b=None)
    with pytest.raises(RemoteError, match="invalid program"):
        await FailoverSpawner(nodes, b"")()
    assert nodes.asked == ["a"]
