"""Cluster nodes discover each other, open sessions and serve clients."""

import asyncio
import socket
import time
from types import SimpleNamespace

import pytest
from cluster_of_nodes import TIMEOUT_SECONDS, NodeFactory, all_see_all
from virtual_time import skip_ahead
from waiting import until

from wetware import Node
from wetware.cluster.keys.cluster_key import ClusterKey, KeyRing
from wetware.cluster.keys.key_file import ephemeral_key
from wetware.cluster.net.addresses import Address
from wetware.cluster.net.dialer import UnreachableError, dial
from wetware.cluster.net.runtime_directory import Entry, RuntimeDirectory
from wetware.cluster.net.tls import Tls
from wetware.cluster_client import connect
from wetware.errors import ClosedError, LocalError, WetwareError
from wetware.features import grant_names
from wetware.schema.core_capnp import SpawnRequest
from wetware.wasm.runtime.engine import wat_to_wasm


@pytest.fixture
async def place(tmp_path):
    async with NodeFactory(tmp_path) as place:
        yield place


def client(place, **options):
    return connect(
        **{"runtime": place.runtime, "key": ephemeral_key(), "timeout": TIMEOUT_SECONDS, **options}
    )


async def test_nodes_of_one_machine_find_each_other(place):
    clusters = await place.start_nodes(3)
    for cluster in clusters:
        assert {record.beat.peer for record in cluster.members()} == {other.me for other in clusters}


async def test_nodes_in_different_namespaces_do_not_see_each_other(place):
    mine, other = await place.start(ns="mine"), await place.start(ns="other")
    third = await place.start(ns="mine", peers=[other.address])
    await all_see_all([mine, third])
    assert len(mine.members()) == len(third.members()) == 2
    assert len(other.members()) == 1


async def test_node_opens_a_session_on_another_node(place):
    async with Node() as node:
        clusters = [await place.start(), await place.start(node)]
        await all_see_all(clusters)
        session = await clusters[0].peers.session(clusters[1].me, timeout=TIMEOUT_SECONDS)
        assert session.local.peer == str(clusters[1].me)
        assert len((await session.exec.ps()).procs) == 0


async def test_a_client_sees_the_cluster_through_one_node(place):
    async with Node() as one, Node() as two:
        clusters = [await place.start(one, meta=["disk=big"]), await place.start(two)]
        await all_see_all(clusters)
        async with client(place) as found:
            assert found.node in {cluster.me for cluster in clusters}
            records = await found.nodes()
        assert [record.peer for record in records] == sorted(str(cluster.me) for cluster in clusters)
        metas = {record.peer: list(record.heartbeat.meta) for record in records}
        assert metas[str(clusters[0].me)][:2] == ["disk=big", f"ww.addr={clusters[0].address}"]


async def test_node_accepts_its_runtime_key_and_the_cluster_key(place, monkeypatch, tmp_path):
    """The node's own user may use the runtime key; all other users need the cluster key."""
    monkeypatch.setenv("WW_DATA", str(tmp_path / "data"))
    ring, other = (KeyRing([ClusterKey(bytes([n]) * 32)]) for n in (1, 2))
    node = await place.start(ring=ring, listen="127.0.0.1:0", multicast=False)
    for options in ({}, {"peers": [node.address]}, {"peers": [node.address], "ring": ring}):
        async with client(place, **options) as found:
            assert found.node == node.me
    elsewhere = RuntimeDirectory(tmp_path / "elsewhere")
    async with client(place, runtime=elsewhere, peers=[node.address], ring=ring) as found:
        assert found.node == node.me

    def time_out():  # after the first round of attempts
        skip_ahead(monkeypatch, TIMEOUT_SECONDS)
        return 1.0

    backoff = SimpleNamespace(wait=time_out)
    monkeypatch.setattr("wetware.client.node_search.ExponentialBackoff", lambda *_: backoff)
    for options in ({}, {"ring": other}):
        with pytest.raises(UnreachableError, match="uses a different cluster key"):
            async with client(place, runtime=elsewhere, peers=[node.address], **options):
                pass


async def test_connect_names_the_other_namespaces_that_are_running(place):
    await place.start(ns="gateway")
    with pytest.raises(UnreachableError, match=r"WW_NS to one of \['gateway'\]"):
        async with client(place):
            pass


async def test_connect_without_any_node_suggests_ww_start(place):
    with pytest.raises(
        UnreachableError, match=r"no node of the namespace 'ww' is running on this machine .*ww start"
    ):
        async with client(place):
            pass


async def test_client_skips_a_frozen_node(place):
    """The frozen node's socket still accepts connections, but never responds."""
    node = await place.start()
    with socket.socket() as silent:
        silent.bind(("127.0.0.1", 0))
        silent.listen()
        address = Address(*silent.getsockname())
        entry = Entry(ephemeral_key().peer, address, 1, "ww", time.time() + 1000)
        registration = place.runtime.register(entry)
        async with client(place) as found:
            assert found.node == node.me
        with pytest.raises(
            UnreachableError, match=f"could not reach any node within 0.5 s: {address} has not answered"
        ):
            async with client(place, peers=[address], timeout=0.5):
                pass
        registration.close()


async def test_node_that_leaves_gracefully_is_removed_from_the_members_immediately(place):
    first = await place.start()
    async with NodeFactory(place.runtime.path.parent) as other:
        second = await other.start()
        await all_see_all([first, second])
        told = []
        first.peers.on_lost(lambda peer, why: told.append((peer, why)))
    await until(lambda: len(first.members()) == 1)
    assert told == [(second.me, "the node has left")]


async def test_draining_node_refuses_new_processes_and_still_reports_exit_reasons(place):
    """Processes end, and remote waiters still get their exit reasons."""
    spin = wat_to_wasm(b'(module (func (export "_start") (loop $again (br $again))))')
    async with Node() as node:
        cluster = await place.start(node)
        async with client(place) as found:
            started = await found.session.exec.spawn(request=SpawnRequest.new(program={"bytecode": spin}))
            process = started.process
            assert (await process.info()).info.pid == 2
            waiting = process.reason()
            await cluster.drain()
            assert (await waiting).reason.which == "shutdown"
            with pytest.raises(WetwareError, match="the executor is closed"):
                await found.session.exec.spawn(request=SpawnRequest.new(program={"bytecode": spin}))
        with pytest.raises(UnreachableError, match="connection refused"):
            await dial(cluster.address, Tls(ephemeral_key()), KeyRing([place.runtime.key()]), "ww")
        assert node.ps() == []


@pytest.mark.guarantee("cluster-key")
async def test_listening_beyond_loopback_requires_a_cluster_key(place):
    with pytest.raises(LocalError, match="ww cluster key create"):
        await place.start(listen="0.0.0.0:0")


async def test_node_rejects_metadata_that_is_malformed_or_uses_a_reserved_key(place):
    with pytest.raises(LocalError, match="is reserved"):
        await place.start(meta=["ww.addr=elsewhere:1"])
    with pytest.raises(LocalError, match="key=value"):
        await place.start(meta=["big"])


async def test_joining_node_produces_an_event_and_waiting_for_an_absent_node_times_out(place):
    first = await place.start()
    events = first.events()
    coming = asyncio.ensure_future(anext(events))
    await asyncio.sleep(0)  # it is now subscribed
    second = await place.start()
    async with asyncio.timeout(TIMEOUT_SECONDS):
        assert (await coming).peer == second.me
    await events.aclose()
    with pytest.raises(UnreachableError, match=r"found only 2 of 3 nodes in 0.1 s: looked for other nodes"):
        await first.wait_for(3, timeout=0.1)


async def test_use_after_close_raises_closed_error(place):
    async with NodeFactory(place.runtime.path.parent) as other:
        cluster = await other.start()
        peers = cluster.peers
    with pytest.raises(ClosedError):
        await peers.session(ephemeral_key().peer)
    with pytest.raises(ClosedError, match="not in a cluster"):
        cluster.members()


async def test_nodes_adopt_a_recreated_runtime_key(place):
    """A client recreates the deleted key. The nodes adopt it, and stay connected."""
    clusters = await place.start_nodes(2)
    (place.runtime.path / "runtime.key").unlink()
    fresh = RuntimeDirectory(place.runtime.path)
    assert fresh.key() not in clusters[0]._keys.own
    for cluster in clusters:
        cluster._keys.reload()
        cluster._use_keys()
    late = await place.start(runtime=fresh)
    await all_see_all([*clusters, late])
    async with client(place, runtime=fresh) as found:
        assert len(await found.nodes()) == 3


async def test_every_capability_of_a_session_has_a_known_grant_name(place, tmp_path):
    """`ww start` must not reject a grant name that a session could hold."""
    (tmp_path / "kept").mkdir()
    cluster = await place.start(volumes={"kept": tmp_path / "kept"})
    there = {"view", "exec", "capStore", *cluster.extras}
    assert {name.partition(":")[0] for name in there} <= {name.partition(":")[0] for name in grant_names()}
