"""Connections and datagrams of nodes whose addresses change, or that have several."""

import asyncio
import socket
import subprocess
import sys
from types import SimpleNamespace

import pytest
from cluster_of_nodes import TIMEOUT_SECONDS, NodeFactory
from network_namespaces import Network, unavailable_reason
from waiting import until

from wetware import connect
from wetware.capnp.rpc.transport import Options
from wetware.cluster.net.addresses import Address
from wetware.cluster.net.discovery import Discovery
from wetware.cluster.net.membership import _has_moved

IP_MINTTL = 21


def drop_incoming_packets(sock):
    """Require a TTL that no sender uses. Some kernels let only root attach a filter to a TCP socket."""
    sock.setsockopt(socket.IPPROTO_IP, IP_MINTTL, 255)


@pytest.mark.slow
async def test_check_replaces_a_dead_connection_and_keeps_that_of_a_frozen_peer(tmp_path, monkeypatch):
    monkeypatch.setattr("wetware.cluster.net.dialer.connect_locally", lambda _: None)
    monkeypatch.setattr("wetware.cluster.net.connection_checks.CHECK_SECONDS", 0.5)
    async with NodeFactory(tmp_path) as place:
        node, moved, frozen = await place.start_nodes(3)
        for other in (moved, frozen):
            await node.peers.session(other.me, timeout=TIMEOUT_SECONDS)
        dead, kept = node.peers.established(moved.me), node.peers.established(frozen.me)
        drop_incoming_packets(dead.extra("socket"))
        stalled = [each.link._transport for each in frozen.peers._connections[node.me]]
        for transport in stalled:
            transport.pause_reading()
        suspected = []
        node.membership.connection_lost = suspected.append
        node._on_own_address_changed()
        await until(lambda: not node.peers._checks._running)
        assert (dead.is_closed, kept.is_closed) == (True, False)
        for transport in stalled:
            transport.resume_reading()
        assert (await node.peers.session(moved.me, timeout=TIMEOUT_SECONDS)).local.peer == str(moved.me)
        assert suspected == []


async def test_check_keeps_an_upload_to_a_peer_that_is_not_reading(tmp_path, monkeypatch):
    monkeypatch.setattr("wetware.cluster.net.dialer.connect_locally", lambda _: None)
    monkeypatch.setattr("wetware.cluster.net.connection_checks.CHECK_SECONDS", 0.3)
    async with NodeFactory(tmp_path) as place:
        node, frozen = await place.start_nodes(2)
        session = await node.peers.session(frozen.me, timeout=TIMEOUT_SECONDS)
        connection = node.peers.established(frozen.me)
        stalled = [each.link._transport for each in frozen.peers._connections[node.me]]
        for transport in stalled:
            transport.pause_reading()
        upload = session.view.lookup(selector={"match": {"host": "x" * (4 << 20)}})
        for _ in range(3):  # the window fills during the first checks
            node.peers.check_connections()
            await until(lambda: not node.peers._checks._running)
        assert not connection.is_closed
        for transport in stalled:
            transport.resume_reading()
        await asyncio.gather(upload, return_exceptions=True)


@pytest.mark.slow
@pytest.mark.parametrize("is_own_move", [True, False])
async def test_client_leaves_a_dead_path_without_waiting_for_the_keep_alive(
    tmp_path, monkeypatch, is_own_move
):
    monkeypatch.setattr("wetware.cluster.net.dialer.connect_locally", lambda _: None)
    monkeypatch.setattr("wetware.cluster.net.connection_checks.is_own_address", lambda _: not is_own_move)
    monkeypatch.setattr("wetware.cluster_client._CONNECTION_OPTIONS", Options(keep_alive=0.1, patience=600))
    monkeypatch.setattr("wetware.client.frozen_nodes.SUSPECT_AFTER_SECONDS", 0.3)
    monkeypatch.setattr("wetware.client.frozen_nodes.POLL_INTERVAL_SECONDS", 0.02)
    async with NodeFactory(tmp_path) as place:
        node = await place.start()
        async with connect(runtime=place.runtime, timeout=TIMEOUT_SECONDS) as client:
            dead = client.connection
            drop_incoming_packets(dead.extra("socket"))
            assert [record.peer for record in await client.nodes()] == [str(node.me)]
            assert dead.is_closed == is_own_move
            assert len(node.peers._connections[client.key.peer]) <= 3
            dead.kill()


async def test_seed_that_falls_silent_is_retried_without_its_old_backoff():
    seed, members = Address("127.0.0.1", 1), ["server"]
    membership = SimpleNamespace(
        families=[socket.AF_INET],
        core=SimpleNamespace(me="me", table=members),
        listens_at=lambda _: False,
        member_at=lambda _: "server",
    )
    discovery, is_due = Discovery(membership, static=[seed]), []
    for _ in range(3):
        discovery._backoff(seed).next = 10
        await discovery._greet_static_address(seed)
        is_due.append(discovery._backoff(seed).is_due(0))
        members.clear()
    assert is_due == [False, True, False]


async def test_own_move_is_noticed_while_a_dns_lookup_hangs(monkeypatch):
    addresses, lookups, moves = {"10.0.0.1"}, [], []

    async def resolve(host, *_, **__):
        lookups.append(host)
        await asyncio.Future()

    monkeypatch.setattr(asyncio.get_running_loop(), "getaddrinfo", resolve)
    monkeypatch.setattr("wetware.cluster.net.discovery.own_addresses", lambda: frozenset(addresses))
    monkeypatch.setattr("wetware.cluster.net.discovery._NETWORK_CHECK_SECONDS", 0.01)
    discovery = Discovery(
        SimpleNamespace(families=()), static=[Address("seed.test", 1)], moved=lambda: moves.append(1)
    )
    await discovery.start()
    await until(lambda: lookups)
    addresses.add("10.1.0.1")
    await until(lambda: len(lookups) == 2)
    await discovery.close()
    assert moves == [1]


@pytest.mark.parametrize(
    ("old", "new", "is_move"),
    [
        (("203.0.113.1", 7), ("203.0.113.2", 7), True),
        (("203.0.113.1", 7), ("203.0.113.1", 8), True),
        (("10.0.0.1", 7), ("203.0.113.1", 7), True),
        (("10.0.0.1", 7), ("10.1.0.1", 7), False),
        (("10.0.0.1", 7), ("127.0.0.1", 7), False),
        (("10.0.0.1", 7), ("fd00::1", 7, 0, 0), False),
        (("fe80::1", 7, 0, 2), ("fd00::1", 7, 0, 0), False),
    ],
)
def test_another_interface_of_a_node_is_not_a_move(old, new, is_move):
    record = SimpleNamespace(beat=SimpleNamespace(meta=["ww.addr=10.0.0.1:7", "ww.addr=10.1.0.1:7"]))
    assert _has_moved(record, old, new) == is_move


REPLY_BEFORE_AND_AFTER_REMOVAL = """
import asyncio, select, socket, subprocess
from wetware.cluster.net.udp import UdpSocket

async def main():
    server, caller = (socket.socket(socket.AF_INET6, socket.SOCK_DGRAM) for _ in range(2))
    server.bind(("::", 7000))
    caller.bind(("fd00::1", 0))
    udp = UdpSocket(server, lambda _, source: udp.pin_local_address(source) or True)
    caller.sendto(b"?", ("fd00::2", 7000))
    select.select([server], [], [])
    udp.read()
    for command in ("true", "ip addr del fd00::2/64 dev eth0"):
        subprocess.run(command.split(), check=True)
        udp.send(b"!", caller.getsockname())
        print(caller.recvfrom(1)[1][0], udp.is_bound_to(("fd00::2", 7000, 0, 0)))

asyncio.run(main())
"""


@pytest.mark.slow
def test_ipv6_reply_leaves_from_the_called_address_while_that_exists():
    if reason := unavailable_reason():
        pytest.skip(reason)
    network = Network()
    try:
        (host,) = network.add(1)
        host.have(["fd00::1/64", "fd00::2/64"])
        command = [*host.prefix, sys.executable, "-c", REPLY_BEFORE_AND_AFTER_REMOVAL]
        output = subprocess.check_output(command, text=True, timeout=TIMEOUT_SECONDS)
    finally:
        network.close()
    assert output.splitlines() == ["fd00::2 True", "fd00::1 False"]
