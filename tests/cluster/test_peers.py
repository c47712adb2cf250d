"""Connections between nodes: sharing, loss notification, and closing when a node dies."""

import asyncio
import socket

import pytest
from cluster_of_nodes import FAST_FAILURE_DETECTION, TIMEOUT_SECONDS, NodeFactory, all_see_all
from listeners import RecordingProtocol
from waiting import until

from wetware.cluster.core.messages import Left, Updated
from wetware.cluster.keys.cluster_key import ClusterKey, KeyRing
from wetware.cluster.keys.key_file import ephemeral_key
from wetware.cluster.net import peers
from wetware.cluster.net.addresses import Address
from wetware.cluster.net.dialer import UnreachableError, dial
from wetware.cluster.net.tls import Tls
from wetware.errors import BrokenError, LimitError, LocalError


@pytest.fixture
async def place(tmp_path):
    async with NodeFactory(tmp_path) as place:
        yield place


async def session(one, other):
    return await one.peers.session(other.me, timeout=TIMEOUT_SECONDS)


def connections(cluster):
    """Return all (peer, connection) pairs."""
    return [(peer, c) for peer, found in cluster.peers._connections.items() for c in found]


async def test_concurrent_sessions_share_one_connection(place):
    one, other = await place.start_nodes(2)
    sessions = await asyncio.gather(*(session(one, other) for _ in range(20)))
    assert all(found is sessions[0] for found in sessions)
    assert len(connections(one)) == len(connections(other)) == 1
    assert await session(one, other) is sessions[0]


async def test_simultaneous_dials_both_succeed(place):
    one, other = await place.start_nodes(2)
    theirs, mine = await asyncio.gather(session(one, other), session(other, one))
    assert theirs.local.peer == str(other.me)
    assert mine.local.peer == str(one.me)


async def test_duplicate_connection_stays_open_if_the_peer_uses_it(place, monkeypatch):
    """One node dials twice, and the other node uses the connection that arrived second."""
    monkeypatch.setattr(peers, "REDUNDANT_CONNECTION_SECONDS", 0.0)
    one, other = await place.start_nodes(2)
    late, unused = await one.peers._dial_and_log_in(other.me, other.address)
    await until(lambda: connections(other))
    mine = await session(other, one)
    one.peers._discard_late_session(late, unused)
    del unused
    another, unused = await one.peers._dial_and_log_in(other.me, other.address)
    one.peers._discard_late_session(another, unused)
    del unused
    await until(lambda: another.is_closed)
    assert not late.is_closed
    assert await session(other, one) is mine
    assert [found for _, found in connections(one)] == [late]


async def test_node_that_cannot_be_dialed_is_reached_over_the_connection_that_it_opened(place, monkeypatch):
    one, hidden = await place.start_nodes(2)
    mine = await session(hidden, one)
    monkeypatch.setattr(one.membership, "addresses", lambda peer: [Address("127.0.0.1", 1)])
    theirs = await session(one, hidden)
    assert (mine.local.peer, theirs.local.peer) == (str(one.me), str(hidden.me))
    assert len(connections(one)) == len(connections(hidden)) == 1
    assert await session(one, hidden) is theirs
    connections(one)[0][1].kill("for the test")
    with pytest.raises(UnreachableError, match=r"127\.0\.0\.1:1: connection refused"):
        await session(one, hidden)


async def test_client_with_a_node_key_is_not_treated_as_that_node(place):
    """Its connection is not associated with any incarnation of the node, and is not shared."""
    one, other = await place.start_nodes(2)
    ring = KeyRing([place.runtime.key()])
    secured = await dial(one.address, Tls(other.key), ring, "ww")
    await until(lambda: connections(one))
    assert (await session(one, other)).local.server == other.server
    assert len(connections(one)) == 2
    secured.transport.abort()


async def test_node_is_reached_despite_dead_addresses(place, monkeypatch):
    """Some addresses refuse connections, and others never respond."""
    one, other = await place.start_nodes(2)
    with socket.socket() as silent:
        silent.bind(("127.0.0.1", 0))
        silent.listen()
        bad = [Address(*silent.getsockname()), Address("127.0.0.1", 1)]
        monkeypatch.setattr(one.membership, "addresses", lambda peer: [*bad, other.address])
        assert (await session(one, other)).local.peer == str(other.me)
    assert len(connections(one)) == 1


async def test_connecting_to_self_is_rejected(place):
    one = await place.start()
    with pytest.raises(LocalError, match="to itself"):
        await session(one, one)


async def test_unknown_node_is_unreachable(place):
    one = await place.start()
    with pytest.raises(UnreachableError, match="no known address"):
        await one.peers.session(ephemeral_key().peer)


async def test_lost_connection_is_reported_on_both_ends(place):
    one, other = await place.start_nodes(2)
    await session(one, other)
    await until(lambda: connections(other))
    told = []
    one.peers.on_lost(lambda peer, why: told.append((one, peer)))
    other.peers.on_lost(lambda peer, why: told.append((other, peer)))
    connections(one)[0][1].kill("for the test")
    await until(lambda: len(told) == 2)
    assert told == [(one, other.me), (other, one.me)]
    # Both nodes are alive, so neither is removed, and they reconnect on demand.
    assert (await session(one, other)).local.peer == str(other.me)
    assert len(one.members()) == len(other.members()) == 2


async def test_failing_callback_is_logged(place, caplog):
    one, other = await place.start_nodes(2)
    await session(one, other)
    told = []

    def fail(peer, why):
        raise ZeroDivisionError

    one.peers.on_lost(fail)
    stop = one.peers.on_lost(lambda peer, why: told.append(why))
    connections(one)[0][1].kill("for the test")
    await until(lambda: told)
    assert "ZeroDivisionError" in caplog.text
    stop()


async def test_connection_to_a_dead_node_is_closed(place):
    """Pending calls fail as soon as it is declared dead, even though the connection is still open."""
    one, other = await place.start_nodes(2, settings=FAST_FAILURE_DETECTION)
    found = await session(one, other)
    told = []
    one.peers.on_lost(lambda peer, why: told.append(why))
    # Its datagrams are dropped, while TCP stays open.
    other.membership._udp.send = lambda datagram, address: None
    await until(lambda: told)
    assert told == ["the node is dead"]
    assert connections(one) == []
    with pytest.raises(BrokenError, match="the node is dead"):
        await found.view.lookup(selector={"all": None})


async def test_old_connections_to_a_node_are_closed_when_it_restarts(tmp_path, place, monkeypatch):
    monkeypatch.setattr(
        "wetware.cluster.net.dialer.connect_locally", lambda address: None
    )  # which would reveal the restart
    key = ephemeral_key()
    one = await place.start()
    events = []
    one.membership.subscribe(events.append)
    async with NodeFactory(tmp_path) as first:
        other = await first.start(key=key)
        await all_see_all([one, other])
        old = await session(one, other)
        # It exits without leaving, and its machine does not close the connection.
        other.membership.core.leave = lambda now: []
        [(_, connection)] = connections(one)
        connection.link._transport.pause_reading()
    again = await place.start(key=key)
    await until(lambda: any(isinstance(event, Updated) and event.restarted for event in events))
    assert connection.is_closed
    with pytest.raises(BrokenError):
        await old.view.lookup(selector={"all": None})
    new = await session(one, again)
    assert new.local.server == again.server != old.local.server
    assert not any(isinstance(event, Left) for event in events)


async def test_number_of_connections_per_peer_key_is_limited(place, monkeypatch):
    monkeypatch.setattr("wetware.cluster.net.peers.MAX_CONNECTIONS_PER_PEER", 3)
    one = await place.start()
    key, ring = ephemeral_key(), KeyRing([place.runtime.key()])
    tls = Tls(key)
    open_ = [await dial(one.address, tls, ring, "ww") for _ in range(6)]
    for held in open_:
        held.transport.set_protocol(RecordingProtocol())  # without a protocol, the close would go unnoticed
    await until(lambda: sum(held.transport.is_closing() for held in open_) == 3)
    assert len(connections(one)) == 3
    another = await dial(one.address, Tls(ephemeral_key()), ring, "ww")
    await until(lambda: len(connections(one)) == 4)
    for held in [*open_, another]:
        held.transport.abort()


async def test_local_connection_limit_raises_limit_error(place, monkeypatch):
    one, other = await place.start_nodes(2)
    one.peers._vat.max_connections = 0
    with pytest.raises(LimitError, match="too many connections"):
        await session(one, other)


@pytest.mark.slow
async def test_nodes_stay_connected_throughout_a_key_rotation(place):
    """The key ring changes from [old, new] to [new, old], and then to [new]."""
    old, new, wrong = (ClusterKey(bytes([n]) * 32) for n in (1, 2, 3))
    clusters = await place.start_nodes(3, ring=KeyRing([old]), listen="127.0.0.1:0", multicast=False)
    for ring in (KeyRing([old, new]), KeyRing([new, old]), KeyRing([new])):
        for cluster in clusters:
            cluster.use_ring(ring)
            for one in clusters:
                for other in clusters:
                    if one is not other:
                        for _, connection in connections(one):
                            connection.kill("for the test")
                        assert (await session(one, other)).local.peer == str(other.me)
    late = await place.start(ring=KeyRing([new]), listen="127.0.0.1:0", multicast=False)
    await all_see_all([*clusters, late])
    left_out = await place.start(ring=KeyRing([old]), listen="127.0.0.1:0", multicast=False)
    other = await place.start(ring=KeyRing([wrong]), listen="127.0.0.1:0", multicast=False)
    with pytest.raises(UnreachableError, match="different cluster key"):
        await dial(late.address, Tls(left_out.key), KeyRing([old]), "ww")
    assert len(left_out.members()) == len(other.members()) == 1
