"""Membership over real sockets: discovery, packet loss, partitions, restarts and duplicate keys."""

import asyncio
import contextlib
import random
import socket
from types import SimpleNamespace

import pytest
from cluster_of_nodes import FAST_FAILURE_DETECTION, TIMEOUT_SECONDS, NodeFactory, all_see_all
from ports import reserve_port
from waiting import until

from wetware.cluster.core.datagrams import HEADER_BYTES, Datagrams
from wetware.cluster.core.gossip import Gossip
from wetware.cluster.core.messages import Joined, Left, MembershipUpdates, Recovered, Suspected, Updated
from wetware.cluster.keys.cluster_key import ClusterKey, KeyRing
from wetware.cluster.keys.identity import NodeKey
from wetware.cluster.keys.key_file import ephemeral_key
from wetware.cluster.net.addresses import Address
from wetware.cluster.net.discovery import MULTICAST_GROUP_V4, Discovery, multicast_socket
from wetware.cluster.net.gossip_codec import KeyGossipSigner, read_gossip, write_gossip
from wetware.cluster.net.membership import _encode_packets
from wetware.errors import LocalError

RING = KeyRing([ClusterKey(b"k" * 32)])


@pytest.fixture
async def place(tmp_path):
    async with NodeFactory(tmp_path) as place:
        yield place


def alone(**options):
    """Return options for a node that discovers only the peers that the test names."""
    return {"ring": RING, "listen": "127.0.0.1:0", "runtime": False, "multicast": False, **options}


def cut(*groups):
    """Allow datagrams only within each group. Return a function that heals the partition."""
    senders = {}
    for group in groups:
        ports = {cluster.address.port for cluster in group}
        for cluster in group:
            udp = cluster.membership._udp
            senders[udp] = udp.send

            def send(datagram, address, send=udp.send, ports=ports):
                if address[1] in ports:
                    send(datagram, address)

            udp.send = send

    def heal():
        for udp, send in senders.items():
            udp.send = send

    return heal


async def test_one_static_peer_is_enough_to_discover_all(place):
    first = await place.start(**alone())
    second = await place.start(**alone(peers=[first.address]))
    third = await place.start(**alone(peers=[second.address]))
    await all_see_all([first, second, third])


async def test_static_peer_that_starts_later_is_discovered(place):
    address = Address("127.0.0.1", reserve_port())
    first = await place.start(**alone(peers=["localhost:1", address, "no-such-name.invalid:1"]))
    await until(lambda: len(first.discovery.resolved) == 3)
    assert first.discovery.resolved[address] == "does not answer"
    assert "cannot be resolved" in first.discovery.resolved[Address("no-such-name.invalid", 1)]
    second = await place.start(**alone(listen=address))
    await all_see_all([first, second])
    await until(lambda: first.discovery.resolved[address] == f"is {second.me}")


async def test_dns_name_with_several_addresses_joins_all_nodes(place, monkeypatch):
    """The nodes behind the name know no peers. A node that resolves the name connects them."""
    port = reserve_port()
    hosts = [f"127.0.0.{number}" for number in range(2, 14)]

    async def resolve(host, port, *, type):  # noqa: A002 - as it is called
        assert host == "wetware.test"
        return [(socket.AF_INET, type, 0, "", (each, port)) for each in hosts]

    monkeypatch.setattr(asyncio.get_running_loop(), "getaddrinfo", resolve)
    behind = [await place.start(**alone(listen=Address(host, port))) for host in (hosts[0], hosts[-1])]
    await all_see_all([*behind, await place.start(**alone(peers=[f"dns:wetware.test:{port}"]))])


async def test_node_that_returns_at_a_new_address_is_reachable(tmp_path, place):
    key = ephemeral_key()
    first = await place.start(**alone())
    async with NodeFactory(tmp_path) as there:
        second = await there.start(**alone(key=key, peers=[first.address]))
        await all_see_all([first, second])
        before = second.address
    second = await place.start(**alone(key=key, peers=[first.address]))
    await all_see_all([first, second])
    assert second.address != before
    await until(lambda: first.membership.addresses(second.me)[0] == second.address)
    assert (await first.peers.session(second.me, timeout=TIMEOUT_SECONDS)).local.server == second.server


async def test_quick_restart_is_reported_without_a_removal(tmp_path, place):
    """The node dies and returns before its death is detected."""
    key = ephemeral_key()
    first = await place.start(**alone())
    events = []
    first.membership.subscribe(events.append)
    async with NodeFactory(tmp_path) as there:
        second = await there.start(**alone(key=key, peers=[first.address]))
        await all_see_all([first, second])
        second.membership.core.leave = lambda now: []
    second = await place.start(**alone(key=key, peers=[first.address]))
    await until(lambda: Updated(second.me, restarted=True) in events)
    assert not any(isinstance(event, Left) for event in events)


async def test_duplicate_node_key_is_logged(place, caplog):
    key = ephemeral_key()
    first = await place.start(**alone())
    twins = [await place.start(**alone(key=key, peers=[first.address])) for _ in range(2)]
    await until(lambda: all(twin.times_superseded > 1 for twin in twins))
    assert f"another node uses the same key as this node ({key.peer})" in caplog.text


@pytest.mark.slow
async def test_membership_converges_after_a_partition_heals(place):
    options = alone(settings=FAST_FAILURE_DETECTION)
    clusters = [await place.start(**options)]
    clusters += [await place.start(**options, peers=[clusters[0].address]) for _ in range(4)]
    await all_see_all(clusters)
    one, other = clusters[:2], clusters[2:]
    heal = cut(one, other)
    await until(lambda: all(len(c.members()) == 2 for c in one) and all(len(c.members()) == 3 for c in other))
    heal()
    await all_see_all(clusters)


@pytest.mark.slow
async def test_nodes_converge_despite_packet_loss(place, monkeypatch):
    """A third of all datagrams is lost, and no member is removed permanently."""
    # Nodes on loopback do not fall back to TCP, and all twelve greetings of a minute can be lost.
    monkeypatch.setattr("wetware.cluster.net.discovery._MAX_RETRY_SECONDS", 0.2)
    chance = random.Random(4)
    options = alone(settings=FAST_FAILURE_DETECTION)
    clusters = [await place.start(**options)]
    clusters += [await place.start(**options, peers=[clusters[0].address]) for _ in range(3)]
    for cluster in clusters:
        udp = cluster.membership._udp

        def send(datagram, address, send=udp.send):
            if chance.random() > 1 / 3:
                send(datagram, address)

        udp.send = send
    await all_see_all(clusters)


async def test_suspected_node_recovers_when_heard_again(place):
    first, second = await place.start_nodes(2, settings=FAST_FAILURE_DETECTION)
    events = []
    first.membership.subscribe(events.append)
    heal = cut([first], [second])
    await until(lambda: Suspected(second.me) in events)
    heal()
    await until(lambda: Recovered(second.me) in events or Joined(second.me) in events)
    await all_see_all([first, second])


@pytest.mark.slow
async def test_foreign_and_replayed_datagrams_change_nothing(place):
    """Covers noise, foreign keys, replays and floods."""
    clusters = await place.start_nodes(3)
    events = []
    for cluster in clusters:
        cluster.membership.subscribe(events.append)
    chance = random.Random(8)
    recorded = []
    target = clusters[0]
    inner = target.membership.receive

    def receive(datagram, source):
        recorded.append(datagram)
        return inner(datagram, source)

    target.membership._udp._receive = receive
    await until(lambda: len(recorded) > 20)
    target.membership._udp._receive = inner
    rogue = Datagrams(ephemeral_key().peer, RING, "ww", bytes(8))
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as stranger:
        stranger.bind(("127.0.0.1", 0))
        stranger.setblocking(False)
        for turn in range(300):
            for _ in range(20):
                datagram = chance.choice(
                    [
                        chance.choice(recorded),
                        chance.randbytes(chance.randrange(1500)),
                        rogue.greeting(chance.randbytes(24)),
                    ]
                )
                with contextlib.suppress(BlockingIOError):
                    stranger.sendto(datagram, ("127.0.0.1", target.address.port))
            await asyncio.sleep(0 if turn % 10 else 0.01)
        heard = 0
        with contextlib.suppress(BlockingIOError):
            while True:
                stranger.recvfrom(65536)
                heard += 1
    assert heard == 0, "no one answers a stranger, or a replay"
    assert target.membership._datagrams.foreign
    assert target.membership._datagrams.replayed
    # On a busy machine, heartbeats may be late and nodes publish load changes.
    others = [event for event in events if not isinstance(event, Suspected | Recovered)]
    assert [event for event in others if event != Updated(event.peer, restarted=False)] == []
    assert target.membership.member_at(stranger) is None


@pytest.mark.slow
async def test_malformed_messages_from_a_member_remove_no_member(place):
    """A key holder can seal arbitrary content, which must not crash a node either."""
    clusters = [await place.start(**alone())]
    clusters.append(await place.start(**alone(peers=[clusters[0].address])))
    await all_see_all(clusters)
    target, events = clusters[0], []
    target.membership.subscribe(events.append)
    chance = random.Random(6)
    rogue = Datagrams(ephemeral_key().peer, RING, "ww", b"12345678")
    good = write_gossip(
        clusters[1].me, MembershipUpdates((target.membership.core._own.current(0.0),), spread=True)
    )
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sock:
        sock.bind(("127.0.0.1", 0))
        sock.setblocking(False)
        there = ("127.0.0.1", target.address.port)
        sock.sendto(rogue.greeting(chance.randbytes(24)), there)
        async with asyncio.timeout(TIMEOUT_SECONDS):
            reply = await asyncio.get_running_loop().sock_recv(sock, 65536)
        assert rogue.receive(reply).is_greeting_reply
        for turn in range(600):
            said = bytearray(chance.choice([good, chance.randbytes(chance.randrange(1, 600))]))
            for _ in range(chance.randrange(4)):
                said[chance.randrange(len(said))] ^= 1 << chance.randrange(8)
            sock.sendto(rogue.message(target.me, bytes(said), chance.randbytes(24)), there)
            if not turn % 20:
                await asyncio.sleep(0.005)
    assert events == []
    assert len(target.members()) == 2


async def test_failing_subscriber_is_logged(place, caplog):
    first = await place.start()

    def fail(event):
        raise ZeroDivisionError

    first.membership.subscribe(fail)
    second = await place.start()
    await all_see_all([first, second])
    assert "a membership subscriber failed" in caplog.text


async def test_unusable_listen_address_is_reported(place):
    first = await place.start(**alone())
    with pytest.raises(LocalError, match=f"cannot listen on {first.address}: another program"):
        await place.start(**alone(listen=first.address))
    with pytest.raises(LocalError, match=r"cannot listen on 192\.0\.2\.1:0"):
        await place.start(**alone(listen="192.0.2.1:0"))


async def test_wildcard_listener_advertises_a_reachable_address(place):
    first = await place.start(**alone(listen="0.0.0.0:0"))
    second = await place.start(**alone(listen="0.0.0.0:0", peers=[Address("127.0.0.1", first.address.port)]))
    await all_see_all([first, second])
    for cluster in (first, second):
        [entry] = [entry for entry in cluster.members()[0].beat.meta if entry.startswith("ww.addr=")][:1]
        assert "0.0.0.0" not in entry
    assert (await second.peers.session(first.me, timeout=TIMEOUT_SECONDS)).local.peer == str(first.me)


async def test_nodes_connect_over_ipv6(place):
    if not socket.has_ipv6:
        pytest.skip("this machine has no IPv6")
    try:
        first = await place.start(**alone(listen="[::1]:0"))
    except LocalError as error:
        pytest.skip(f"no IPv6 loopback: {error}")
    second = await place.start(**alone(listen="[::1]:0", peers=[first.address]))
    await all_see_all([first, second])
    assert (await second.peers.session(first.me, timeout=TIMEOUT_SECONDS)).local.peer == str(first.me)


async def test_nodes_discover_each_other_by_multicast(place):
    with contextlib.suppress(OSError):
        with multicast_socket() as group, socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sender:
            group.settimeout(1)
            sender.sendto(b"ww test", (MULTICAST_GROUP_V4.host, MULTICAST_GROUP_V4.port))
            group.recvfrom(100)
        clusters = [await place.start(**alone(listen="0.0.0.0:0", multicast=True)) for _ in range(3)]
        await all_see_all(clusters)
        return
    pytest.skip("there is no multicast on this machine")


def test_gossip_is_split_to_fit_packets_without_loss():
    """Each chunk fits a packet, and no entry is lost or duplicated."""
    chance = random.Random(2)
    beats, deaths = [], []
    for number in range(40):
        key = NodeKey(bytes([number + 1]) * 32)
        meta = [f"{at}={'x' * chance.randrange(80)}" for at in range(chance.randrange(6))]
        voice = KeyGossipSigner(key, server=number, host="h" * chance.randrange(60), meta=meta)
        beats.append((voice.sign_heartbeat(1, number, 10_000), chance.random()))
        deaths.append(voice.obituary(key.peer, 1, number))
    me = beats[0][0].peer
    core = Gossip(me, voice, 1, chance, 0.0)
    for beat, _ in beats:
        core.table.upsert(beat, 0.0)
    pieces = _encode_packets(me, MembershipUpdates(tuple(beats), tuple(deaths), spread=True))
    assert max(map(len, pieces)) <= 1200 - HEADER_BYTES
    assert len(pieces) < 35
    messages = [read_gossip(piece, Gossip(me, voice, 1, chance, 0.0)).message for piece in pieces]
    # The sender's own heartbeat is left out.
    assert [beat for message in messages for beat, _ in message.beats] == [beat for beat, _ in beats[1:]]
    known = [read_gossip(piece, core).message for piece in pieces]
    assert [death for message in known for death in message.obituaries] == deaths
    assert all(message.spread for message in messages)
    assert _encode_packets(me, MembershipUpdates()) == []
    large = KeyGossipSigner(
        key, server=1, host="h", meta=[f"{at}={'x' * 200}" for at in range(8)]
    ).sign_heartbeat(1, 1, 10_000)
    assert len(_encode_packets(me, MembershipUpdates(((large, 0.0),) * 3))) == 3


@pytest.mark.slow
async def test_idle_node_does_not_wake_up_for_each_incoming_datagram(place):
    """While idle, the node does not wake for datagrams. Once active, it reads them immediately."""
    one = await place.start(**alone())
    other = await place.start(**alone(peers=[one.address]))
    await all_see_all([one, other])
    membership = one.membership
    await until(lambda: not membership.is_low_latency and not membership._udp._is_listening)
    before = membership.record(other.me).beat.seq
    await until(lambda: membership.record(other.me).beat.seq > before + 2)
    assert not membership._udp._is_listening
    membership.connection_lost(other.me)
    assert membership._udp._is_listening
    await until(lambda: not membership.core.detector.suspects)
    await until(lambda: not membership._udp._is_listening)
    third = await place.start(**alone(peers=[one.address]))
    await all_see_all([one, other, third])


async def test_discovery_sleeps_until_its_next_poll(monkeypatch):
    """A node with one discovery source is not woken for the other sources' intervals."""
    naps, rested = [], asyncio.Event()

    async def nap(seconds):
        naps.append(seconds)
        rested.set()
        await asyncio.Event().wait()

    monkeypatch.setattr(asyncio, "sleep", nap)
    monkeypatch.setattr(asyncio.get_running_loop(), "time", lambda: 1000.0)
    discovery = Discovery(SimpleNamespace(core=SimpleNamespace(me=None, table={})), local=lambda: ())
    await discovery.start()
    await rested.wait()
    await discovery.close()
    assert 0.07 < naps[0] < 0.13
