"""The choice between UDP and a relay: in simulated time, and with real sockets."""

import asyncio
import contextlib
import secrets
import socket

import pytest
from cluster_of_nodes import NO_FAILURE_DETECTION
from cluster_simulation import Suspected, peer_number
from one_way_simulation import OneWayCluster
from waiting import until

from wetware.cluster.core.datagrams import Datagrams
from wetware.cluster.core.paths import Paths
from wetware.cluster.keys.cluster_key import ClusterKey, KeyRing
from wetware.cluster.keys.key_file import ephemeral_key
from wetware.cluster.net.addresses import Address
from wetware.cluster.net.discovery import Discovery
from wetware.cluster.net.gossip_codec import KeyGossipSigner
from wetware.cluster.net.membership import Membership
from wetware.errors import RemoteError

RING = KeyRing([ClusterKey(b"k" * 32)])


def suspicions(world, since=0.0):
    return [event for at, _, event in world.events if at >= since and isinstance(event, Suspected)]


@pytest.mark.slow
@pytest.mark.seeds(range(200), quick=3)
def test_membership_is_stable_with_one_way_reachability(seed):
    world = OneWayCluster(seed, delay=(0.001, 0.1))
    chance = world.random
    peers = [world.start(number) for number in range(chance.randint(4, 12))]
    world.hidden.update(peers[chance.randint(1, 2) :])
    world.partition(peers[-1:], peers)  # its firewall blocks UDP
    world.until(world.agree, 10)
    world.run(15)
    assert not suspicions(world)

    # Paths that have worked fail in one direction. That costs a suspicion, but no member.
    for peer in chance.sample(peers[1:], 2):
        world.partition(*chance.sample([[peer], peers[:1]], 2), both=False)
    world.run(5)
    settled = world.now
    world.run(10)
    assert not suspicions(world, settled)
    assert not world.removals(), world.drop_reasons()

    world.crash(victim := chance.choice(peers[1:]))
    world.until(world.agree, 6)
    assert {event.peer for _, _, event in world.removals()} == {victim}


@pytest.mark.seeds(range(50), quick=2)
def test_relaying_ends_when_udp_works_again(seed):
    world = OneWayCluster(seed, delay=(0.001, 0.2))
    peers = [world.start(number) for number in range(4)]
    world.partition(peers, peers)
    world.run(20)
    world.sent.clear()
    world.run(20)
    assert world.agree()
    assert 12 <= world.sent["greeting"] <= 2 * 12, "each direction is tested every ten seconds"
    world.heal()
    world.run(15)
    world.sent.clear()
    world.run(15)
    assert (world.sent["relayed"], world.sent["greeting"]) == (0, 0)


def test_oldest_path_is_forgotten_at_the_limit(monkeypatch):
    monkeypatch.setattr("wetware.cluster.core.paths.MAX_PATHS", 2)
    me, *others = map(peer_number, range(4))
    paths = Paths(me, 1.0)
    for peer in others:
        paths.doubt(peer, 0.0)
    assert [paths.is_in_doubt(peer) for peer in others] == [False, True, True]


@pytest.fixture
async def start():
    """Provide a function that starts a membership and its discovery. Datagrams are relayed in memory."""
    nodes = {}

    def relay(to, datagram):
        asyncio.get_running_loop().call_soon(nodes[to].receive_relayed, datagram)
        return True

    async def connect(address):
        for peer, node in nodes.items():
            if node.address == address:
                return peer
        return await asyncio.Future()

    async def start(seeds=lambda _: (), *, udp=True, host="127.0.0.1"):
        key, sock = ephemeral_key(), socket.socket(type=socket.SOCK_DGRAM)
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, b"lo")
        sock.bind((host, 0))
        address = Address("127.0.0.1", sock.getsockname()[1])
        signer = KeyGossipSigner(key, server=1, host="h", meta=[f"ww.addr={address}"])
        node = nodes[key.peer] = Membership(key.peer, signer, RING, "ww", sock, settings=NO_FAILURE_DETECTION)
        node.address, node.signer, node.relay = address, signer, relay
        node.discovery = Discovery(node, static=seeds(address), connect=connect)
        if not udp:
            node._udp.send = lambda *_: None
        for part in (node, node.discovery):
            await part.start()
            stack.push_async_callback(part.close)
        return node

    async with contextlib.AsyncExitStack() as stack:
        yield start


async def test_nodes_without_udp_join_and_later_return_to_udp(start, monkeypatch):
    monkeypatch.setattr("wetware.cluster.net.discovery._DIAL_AFTER_SECONDS", 0)
    monkeypatch.setattr("wetware.cluster.core.paths.GREETING_RETRY_SECONDS", 0.02)
    server = await start()
    anna, bert = [await start(lambda _: [server.address], udp=False) for _ in range(2)]
    await until(lambda: anna.is_relayed(bert.core.me) and server.is_relayed(bert.core.me))
    before = anna.record(bert.core.me).beat.seq
    await until(lambda: anna.record(bert.core.me).beat.seq > before + 1)
    assert anna.discovery.seeds == {server.address: "heard"}
    del bert._udp.send
    await until(lambda: not server.is_relayed(bert.core.me))
    assert anna.is_relayed(bert.core.me), "one direction is not enough"


async def test_seed_that_refuses_a_node_without_udp_is_reported_with_its_reason(start, monkeypatch, caplog):
    async def refuse(_address):
        raise RemoteError("no 'peering'")

    monkeypatch.setattr("wetware.cluster.net.discovery._DIAL_AFTER_SECONDS", 0)
    server = await start()
    laptop = await start(lambda _: [server.address], udp=False)
    discovery = laptop.discovery
    with monkeypatch.context() as patch:
        patch.setattr(discovery, "_connect", refuse)
        await until(lambda: "no 'peering'" in discovery.describe_seed(server.address))
    assert f"node {laptop.core.me} cannot join {discovery.describe_seed(server.address)}" in caplog.text
    await until(lambda: discovery.seeds == {server.address: "heard"})
    assert discovery.describe_seed(server.address) == str(server.address)


async def test_foreign_and_replayed_datagrams_from_a_relay_get_no_reply(start):
    node, replies = await start(), []
    node.relay = lambda to, _: replies.append(to)
    for number, ring in enumerate([RING, KeyRing([ClusterKey(b"x" * 32)])]):
        greeting = Datagrams(peer_number(number), ring, "ww", bytes(8)).greeting(secrets.token_bytes(24))
        for datagram in (greeting, greeting, greeting[:-1], b""):
            node.receive_relayed(datagram)
    assert replies == [peer_number(0)]


async def test_seed_is_this_node_only_if_all_of_its_addresses_are(start, monkeypatch):
    async def resolve(host, port, **_):
        ports = {"alone.test": [port], "more.test": [port, 1]}[host]
        return [(socket.AF_INET, 0, 0, "", ("127.0.0.2", each)) for each in ports]

    monkeypatch.setattr(asyncio.get_running_loop(), "getaddrinfo", resolve)
    node = await start(lambda me: [Address(f"{name}.test", me.port) for name in ("alone", "more")], host="")
    await until(lambda: len(node.discovery.resolved) == 2)
    assert list(node.discovery.seeds.values()) == ["self", "silent"]


async def test_reply_leaves_from_the_address_that_was_called(start):
    server = await start(host="")
    second_address = Address("127.0.0.99", server.address.port)
    laptop = await start(lambda _: [second_address])
    await until(lambda: laptop.record(server.core.me))
    assert laptop.addresses(server.core.me)[0] == second_address


async def test_new_address_of_a_member_is_reported_but_other_metadata_is_not(start):
    server, moves = await start(), []
    server.moved = moves.append
    laptop = await start(lambda _: [server.address])
    await until(lambda: server.record(laptop.core.me))
    for entry, expected in [("colour=blue", []), ("ww.addr=127.0.0.2:1", [laptop.core.me])]:
        laptop.signer.meta = (*laptop.signer.meta, entry)
        laptop.announce()
        await until(lambda entry=entry: entry in server.record(laptop.core.me).beat.meta)
        assert moves == expected


async def test_event_during_a_tick_leaves_no_second_timer(start, monkeypatch):
    node, loop, timers = await start(), asyncio.get_running_loop(), []
    call_later = loop.call_later
    with monkeypatch.context() as patch:
        patch.setattr(loop, "call_later", lambda *given: timers.append(call_later(*given)) or timers[-1])
        patch.setattr(node.core, "advance", lambda *_, **__: [Suspected(peer_number(1))])
        node._low_latency_until = 0
        node._tick()
    assert [timer for timer in timers if not timer.cancelled()] == [node._timer]
