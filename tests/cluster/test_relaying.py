"""Relays, between nodes on loopback whose direct paths are cut in software."""

import asyncio
import gc
import socket
from types import SimpleNamespace

import pytest
from cluster_of_nodes import NodeFactory, all_see_all
from tenant_cluster import tenant_cluster
from waiting import until

from wetware.admin.fleet import Fleet
from wetware.client.failover import RemoteCluster
from wetware.cluster.core.heartbeat import Heartbeat, Reach, read_heartbeat, sign_heartbeat
from wetware.cluster.core.policy import Grant, Policy
from wetware.cluster.core.reachability import distance, rank_helpers, verdict
from wetware.cluster.keys.key_file import ephemeral_key
from wetware.cluster.net import peers, reach_monitor, relay_links, relay_streams, relaying
from wetware.cluster.net.dialer import RefusedError, dial
from wetware.errors import RemoteError, WetwareError


class Network(NodeFactory):
    """Refuses direct connections to the nodes in `hidden`, and between the pairs in `apart`."""

    def __init__(self, path):
        super().__init__(path)
        self.hidden, self.apart = set(), []

    async def dial(self, address, tls, *args, expected=None, stream=None, **options):
        if stream is None and (expected in self.hidden or {tls.me, expected} in self.apart):
            raise RefusedError(f"{address} is blocked")
        return await dial(address, tls, *args, expected=expected, stream=stream, **options)

    async def build(self, servers, laptops):
        nodes = await self.start_nodes(servers)
        for _ in range(laptops):
            self.hidden.add((key := ephemeral_key()).peer)
            nodes.append(await self.start(key=key))
        await all_see_all(nodes)
        wanted = [(Reach.DIRECT, 0)] * servers + [(Reach.RELAYED, min(servers, 2))] * laptops
        await until(lambda: all([facts(one, other) for other in nodes] == wanted for one in nodes))
        return nodes


def facts(observer, node):
    beat = observer.membership.record(node.me).beat
    return beat.reach, len(beat.relays)


def stream_count(relay):
    return len(relay._relaying.streams._callers)


async def call(session):
    assert (await session.view.lookup()).result.which == "just"


async def link_between(one, other):
    return await one._relaying.links.open(other.me)


@pytest.fixture
async def network(tmp_path, monkeypatch):
    monkeypatch.setattr(reach_monitor, "_is_local_only", lambda _: False)
    async with Network(tmp_path) as network:
        monkeypatch.setattr(peers, "dial", network.dial)
        yield network


@pytest.mark.guarantee("relays")
async def test_all_directions_work_and_the_relay_sees_only_ciphertext(network, monkeypatch):
    nodes = server, anna, bert = await network.build(1, 2)
    copied, streams = bytearray(), server._relaying.streams
    monkeypatch.setattr(streams, "charge", lambda size: copied.extend(streams.buffer[:size]) or 0)
    for one in nodes:
        for other in set(nodes) - {one}:
            assert (await one.peers.session(other.me)).local.peer == other.me.text
            assert one.peers.is_relayed(other.me) == (server not in (one, other))
    assert copied
    assert bert.me.text.encode() not in copied
    anna.peers.abort_connections(bert.me, "cut by the test")
    await until(lambda: not stream_count(server))
    assert not await bert.peers.liveness.has_exited(anna.me.text, anna.server)


@pytest.mark.slow
async def test_flat_cluster_keeps_no_connections_after_its_checks(network, monkeypatch):
    monkeypatch.setattr(relay_links, "IDLE_LINK_SECONDS", 0.3)
    nodes = await network.build(3, 0)
    await until(lambda: not any(node.peers._connections for node in nodes))


@pytest.mark.slow
async def test_reachable_pair_is_relayed_only_until_its_direct_path_works(network):
    server, one, other = await network.build(3, 0)
    network.apart.append({one.me, other.me})
    one.peers.abort_connections(other.me, "cut by the test")
    one._relaying._recent_helpers = float("inf"), []  # a ranking from before the server was known
    held = await one.peers.session(other.me)
    assert one.peers.is_relayed(other.me)
    network.apart.clear()
    await until(lambda: not one.peers.is_relayed(other.me))
    await call(held)
    await call(await one.peers.session(other.me))
    del held
    gc.collect()
    await until(lambda: not stream_count(server))


@pytest.mark.slow
async def test_node_gives_up_its_relays_when_it_can_be_dialled(network):
    server, laptop = await network.build(1, 1)
    network.hidden.clear()
    await until(lambda: facts(server, laptop) == (Reach.DIRECT, 0))


@pytest.mark.slow
async def test_calls_move_to_the_second_relay(network):
    *servers, anna, bert = await network.build(2, 2)
    await anna.peers.session(bert.me)
    await until(lambda: sum(map(stream_count, servers)) == 1)
    spare, used = sorted(servers, key=stream_count)
    network.hidden.add(used.me)
    for laptop in (anna, bert):
        used.peers.abort_connections(laptop.me, "cut by the test")
    await until(lambda: anna.peers.established(bert.me) is None)
    await call(await anna.peers.session(bert.me))
    assert stream_count(spare) == 1


@pytest.mark.slow
async def test_replacement_of_a_silent_link_makes_both_ends_check_their_connections(network):
    server, laptop = await network.build(1, 1)
    checked = set()
    server.peers.check_connections = laptop.peers.check_connections = checked.add
    links, link = laptop._relaying.links, await link_between(laptop, server)
    links._is_in_doubt = lambda each: each is link
    links._start_opening(server.me)
    await until(lambda: checked >= {None, laptop.me})


@pytest.mark.guarantee("relays")
async def test_relay_serves_only_members_with_peering(network, monkeypatch):
    server, anna, bert = await network.build(1, 2)
    session, link = await anna.peers.session(bert.me), await link_between(anna, server)
    vars(server.node.guests).update(process_counts=dict, revoke=lambda *_: None)
    server.use_policy(Policy(rule="allow", default=server.policy.default, accounts={bert.me: Grant()}))
    await until(lambda: not stream_count(server))
    with pytest.raises(WetwareError):
        await call(session)
    with pytest.raises(WetwareError, match="does not grant 'peering'"):
        await bert._relaying.links.open_to_seed(server.address)
    delivered = []
    monkeypatch.setattr(server._relaying, "deliver", lambda _, datagram, **__: delivered.append(datagram))
    for target in (bert.me, ephemeral_key().peer, server.me):
        await link.remote.forward(to=target.binary, datagram=b"denied")
        with pytest.raises(WetwareError, match="is not a member"):
            await link.remote.connect(to=target.binary)
    await link.remote.forward(to=anna.me.binary, datagram=b"allowed")
    assert {b"allowed", b"denied"} & set(delivered) == {b"allowed"}


@pytest.mark.guarantee("relays")
async def test_link_ends_if_a_node_that_never_logged_in_here_loses_peering(network, monkeypatch):
    monkeypatch.setattr(relay_links, "IDLE_LINK_SECONDS", float("inf"))
    server, laptop = await network.build(1, 1)
    link = await link_between(laptop, server)
    vars(laptop.node.guests).update(process_counts=dict, revoke=lambda *_: None)
    laptop.use_policy(Policy(rule="allow", default=Grant()))
    await until(lambda: link.connection.is_closed)


@pytest.mark.guarantee("relays")
@pytest.mark.slow
async def test_dial_backs_are_limited_and_malformed_requests_are_refused(network, monkeypatch, caplog):
    server, laptop = await network.build(1, 1)
    remote, now = (await link_between(laptop, server)).remote, relaying.time.monotonic()
    for size in (1, 38, 70_000):
        with pytest.raises(WetwareError, match="invalid peer id"):
            await remote.connect(to=bytes(size))
        with pytest.raises(WetwareError, match="invalid relay ticket"):
            await remote.call_back(ticket=bytes(size), relayed=True)
        await remote.forward(to=b"", datagram=bytes(size))
    assert not [record for record in caplog.records if record.exc_info]
    monkeypatch.setattr(relaying, "time", SimpleNamespace(monotonic=lambda: now))
    replies = await asyncio.gather(*(remote.dial_back() for _ in range(20)), return_exceptions=True)
    assert sum("too many requests" in str(reply) for reply in replies) >= 12


@pytest.mark.slow
async def test_reach_changes_only_with_evidence(network, monkeypatch):
    answers, published = [None, None, None, None, True, False, True, False, False], []

    async def dial_back(self, *, context):
        if self._link.peer != key.peer:
            return {"reached": True}
        await until(lambda: nodes)
        published.append(nodes[0]._gossip_signer.reach)
        if not answers or (reached := answers.pop(0)) is None:
            raise RemoteError("refused by the test")
        return {"reached": reached}

    monkeypatch.setattr(relaying._LinkServer, "dial_back", dial_back)
    monkeypatch.setattr(reach_monitor, "RECHECK_SECONDS", 0.01)
    monkeypatch.setattr(reach_monitor, "_MAX_RETRY_SECONDS", 0.01)
    key, nodes = ephemeral_key(), []
    await network.start()
    nodes.append(await network.start(key=key))
    await until(lambda: len(published) >= 10)
    assert published[:10] == [Reach.CHECKING] * 5 + [Reach.DIRECT] * 4 + [Reach.RELAYED]


@pytest.mark.guarantee("relays")
@pytest.mark.slow
async def test_streams_are_limited_per_member_and_tickets_work_once(network, monkeypatch):
    monkeypatch.setattr(relay_streams, "MAX_STREAMS_PER_MEMBER", 1)
    server, anna, bert = await network.build(1, 2)
    link, streams = await link_between(anna, server), server._relaying.streams
    ticket = (await link.remote.connect(to=bert.me.binary)).ticket
    with pytest.raises(WetwareError, match="too many relayed streams"):
        await link.remote.connect(to=bert.me.binary)
    assert not streams.redeem(bert.me, bytes(ticket), None)
    with await anna._relaying.present(link, ticket) as sock:
        assert await asyncio.get_running_loop().sock_recv(sock, 1)
        assert not streams.redeem(anna.me, bytes(ticket), None)
        await call(await bert.peers.session(anna.me))


@pytest.mark.guarantee("relays")
@pytest.mark.parametrize("rate", [1, 1 << 40])
async def test_relay_stops_reading_at_its_rate_limit_and_for_a_slow_receiver(monkeypatch, rate):
    monkeypatch.setattr(relay_streams, "MAX_BYTES_PER_SECOND", rate)
    loop, streams, ended = asyncio.get_running_loop(), relay_streams.RelayStreams(), asyncio.Event()
    (sender, near), (far, receiver) = socket.socketpair(), socket.socketpair()
    one, other = (relay_streams._End(streams, relay_streams.SocketTransport(s), ended) for s in (near, far))
    one.other, other.other = other, one
    with sender, receiver:
        sender.setblocking(False)
        receiver.setblocking(False)
        content = b"x" if rate == 1 else bytes(range(251)) * 20_000
        sending = asyncio.create_task(loop.sock_sendall(sender, content))
        await until(lambda: not one.transport.is_reading())
        assert other.transport.get_write_buffer_size() <= 128 << 10
        received = bytearray()
        while len(received) < len(content):
            received += await loop.sock_recv(receiver, 1 << 20)
        await sending
        assert received == content
        one.transport.abort()
    await ended.wait()


@pytest.mark.parametrize(
    ("reports", "expected"),
    [
        ({"192.168.1.3": True, "203.0.113.1": False}, Reach.RELAYED),
        ({"192.168.1.2": True, "192.168.1.3": False}, Reach.RELAYED),
        ({"fe80::1%2": True, "2001:db8::1": False}, Reach.RELAYED),
        ({"192.168.1.3": False, "203.0.113.1": True}, Reach.DIRECT),
        ({"203.0.113.2": False, "203.0.113.1": True}, Reach.DIRECT),
    ],
)
def test_most_distant_helpers_decide(reports, expected):
    assert verdict((distance(host, ["192.168.1.2"]), ok) for host, ok in reports.items()) is expected


def test_helpers_are_ranked_by_failure_then_distance_then_seed():
    me, seed, far, near, failing, old, hidden = (ephemeral_key().peer for _ in range(7))
    reach = dict.fromkeys((failing, near, far, seed), Reach.DIRECT) | {
        old: Reach.UNKNOWN,
        hidden: Reach.RELAYED,
    }
    beats = [Heartbeat(peer, 1, 1, reach=value) for peer, value in reach.items()]
    ranked = rank_helpers(me, beats, [seed, near], {failing}, lambda peer: 1 if peer == near else 2)
    assert ranked == [seed, far, near, failing]


def test_heartbeat_has_at_most_two_relays_and_none_if_metadata_fills_it():
    key, relays = ephemeral_key(), tuple(ephemeral_key().peer for _ in range(3))
    for meta, expected in (([], relays[:2]), (["k=" + "v" * 238] * 8, ())):
        beat = sign_heartbeat(key, epoch=1, seq=1, meta=meta, reach=Reach.RELAYED, relays=relays)
        assert read_heartbeat(beat.signed).verify().relays == expected


@pytest.mark.slow
@pytest.mark.parametrize("recovers", [False, True])
async def test_silent_link_is_replaced_and_keeps_its_streams_only_if_it_recovers(network, recovers):
    server, anna, bert = await network.build(1, 2)
    held = await bert.peers.session(anna.me)
    links, link = anna._relaying.links, await link_between(anna, server)
    transport = link.connection.link._transport
    transport.pause_reading()
    await until(lambda: link.silent_seconds)
    link.messages_seen = link.connection.link.peer.messages_in
    link.silent_seconds = anna.membership.core.settings.dead_after
    await until(lambda: links.get(server.me) not in (link, None))
    if recovers:
        transport.resume_reading()
        await until(lambda: link.connection.is_closed or not link.silent_seconds)
        await call(held)
        bert.peers.abort_connections(anna.me, "cut by the test")
    else:
        link.silent_seconds *= 2
    await until(lambda: link.connection.is_closed and bert.peers.established(anna.me) is None)
    await call(await bert.peers.session(anna.me))


async def test_silent_link_ends_sooner_if_its_peer_is_suspected(network):
    server, laptop = await network.build(1, 1)
    link, gossip = await link_between(laptop, server), laptop.membership.core
    await until(lambda: server.me in gossip.detector.watched)
    link.silent_seconds = gossip.settings.dead_after
    assert not laptop._relaying.links._is_dead(link)
    laptop.membership.connection_lost(server.me)
    assert laptop._relaying.links._is_dead(link)


@pytest.mark.slow
async def test_long_lived_client_queries_a_node_again_after_its_entry_node_lost_the_connection(tmp_path):
    async with tenant_cluster(tmp_path, 2, ada='grant = "all"') as cluster:
        ada, (one, other) = await cluster.login("ada"), cluster.clusters
        fleet, view = Fleet(ada.client, [], 60.0), RemoteCluster(ada.node)
        await fleet.refresh_nodes()
        for _ in range(2):
            found, unreachable = await fleet.processes(fleet.rows)
            assert (len(found), unreachable) == (2, [])
            for peer in (one.me.text, other.me.text):
                await (node := await view.at(peer)).ps()
                assert await view.at(peer) is node
            one.peers.abort_connections(other.me, "cut by the test")
            other.peers.abort_connections(one.me, "cut by the test")
