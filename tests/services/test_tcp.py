"""Connections through the TCP capability. The servers are on loopback."""

import asyncio
from ipaddress import IPv4Network

import pytest
from stream_server import stream_server

from wetware.base.guest_protocol.tls_protocol import YES_ADDRESS
from wetware.capnp.client import hook_of
from wetware.capnp.rpc.stream import drained
from wetware.capnp.rpc.vat import Vat
from wetware.errors import LimitError, WetwareError
from wetware.schema.tcp_capnp import Dialer as DialerClient
from wetware.services.outbound.core.destinations import NotPermittedError
from wetware.services.outbound.dialer import Dialer
from wetware.services.tcp.capability import MAX_CHUNK_BYTES, Tcp
from wetware.services.tcp.guest_network import GuestNetwork

_GRANTED = []


def client(server):
    _GRANTED.append(server)
    return DialerClient(hook_of(server))


@pytest.fixture(autouse=True)
async def _closed():
    """Wait for connections to close before the test's event loop ends."""
    yield
    while _GRANTED:
        _GRANTED.pop().revoke()
    await asyncio.sleep(0)


class Peer:
    """A loopback server that passes each connection to the test."""

    async def __aenter__(self):
        self.accepted = asyncio.Queue()
        self._server = stream_server(self._serve)
        self.at = f"127.0.0.1:{await self._server.__aenter__()}"
        return self

    async def _serve(self, reader, writer):
        self.accepted.put_nowait((reader, writer))
        await asyncio.Event().wait()

    async def __aexit__(self, *error):
        await self._server.__aexit__(*error)


@pytest.fixture
async def peer():
    async with Peer() as made:
        yield made


async def test_data_flows_both_ways(peer):
    connection = (await client(Tcp(peer.at)).connect()).connection
    reader, writer = await peer.accepted.get()
    await connection.write(content=b"question")
    assert await reader.readexactly(8) == b"question"
    writer.write(b"answer")
    assert bytes((await connection.pull(limit=3)).content) == b"ans"
    assert bytes((await connection.pull()).content) == b"wer"
    with pytest.raises(WetwareError, match="0 bytes"):
        await connection.pull(limit=0)
    del connection
    assert await reader.read() == b""  # closed once the capability is released


@pytest.mark.guarantee("environment-and-network")
async def test_connections_count_towards_the_limit_while_they_are_dialled(peer):
    dialer = client(Tcp(peer.at, connections=2))
    found = await asyncio.gather(*[dialer.connect() for _ in range(6)], return_exceptions=True)
    assert [isinstance(each, LimitError) for each in found] == [False] * 2 + [True] * 4


async def test_guest_sockets_count_towards_the_limit_before_the_loop_sees_them(monkeypatch):
    monkeypatch.setattr("wetware.services.tcp.guest_network.MAX_SOCKETS", 2)
    network = GuestNetwork(None, None, ())
    sockets = [network.connect("site.test", 80) for _ in range(3)]
    assert [each.problem for each in sockets] == ["", "", "new-socket-limit"]
    sockets[0].close()
    while network.open:  # noqa: ASYNC110 - a few iterations of the loop
        await asyncio.sleep(0)


async def test_new_names_displace_the_least_recently_used_without_taking_their_addresses(monkeypatch):
    monkeypatch.setattr("wetware.services.tcp.guest_network.MAX_HOST_NAMES", 3)
    monkeypatch.setattr(
        "wetware.services.tcp.guest_network.PLACEHOLDER_NETWORK", IPv4Network("198.18.0.0/29")
    )
    network = GuestNetwork(None, None, ())
    child = network.for_subprocess(())
    (used,), (dropped,) = network.lookup("used.test"), network.lookup("dropped.test")
    for number in range(20):
        (address,) = child.lookup(f"{number}.test")
        assert (network._host_of(address), network._host_of(used)) == (f"{number}.test", "used.test")
        assert address != YES_ADDRESS
        if 0 < number < 5:  # until the addresses have gone round
            assert network._host_of(dropped) == dropped
    assert len(network._placeholders) == 3


async def test_unsent_bytes_stay_bounded_if_writes_are_cancelled_or_the_connection_is_closed(
    peer, monkeypatch
):
    monkeypatch.setattr("wetware.services.tcp.capability.LINGER_SECONDS", 0.01)
    grant = Tcp(peer.at, connections=1)
    connection = (await grant.connect(host="", port=0, context=None))["connection"]
    transport = connection._writer.transport
    for _ in range(32):
        writing = asyncio.ensure_future(connection.write(content=bytes(MAX_CHUNK_BYTES), context=None))
        await asyncio.sleep(0)
        writing.cancel()
    assert 0 < transport.get_write_buffer_size() <= 2 * MAX_CHUNK_BYTES
    connection.close()
    with pytest.raises(LimitError):
        await grant.connect(host="", port=0, context=None)
    await connection._closing
    assert transport.get_write_buffer_size() == 0
    assert (await client(grant).connect()).connection


async def test_half_close_still_allows_reading(peer):
    connection = (await client(Tcp(peer.at)).connect()).connection
    reader, writer = await peer.accepted.get()
    await connection.write(content=b"all")
    await connection.end()
    assert await reader.read() == b"all"
    writer.write(b"heard")
    writer.write_eof()
    assert bytes((await connection.pull()).content) == b"heard"
    assert bytes((await connection.pull()).content) == b""
    await connection.write(content=b"more")  # a streaming call reports its error later
    with pytest.raises(WetwareError, match="after the stream was ended"):
        await drained(connection)


@pytest.mark.slow
async def test_slow_server_applies_backpressure(peer):
    """No data is lost."""
    connection = (await client(Tcp(peer.at)).connect()).connection
    reader, _ = await peer.accepted.get()
    total = 64

    async def write():
        for at in range(total):
            await connection.write(content=bytes([at]) * (1 << 20))
        await connection.end()

    writing = asyncio.ensure_future(write())
    for _ in range(200):
        await asyncio.sleep(0)
    assert not writing.done()
    received = bytearray()
    while piece := await reader.read(1 << 20):
        received += piece
    await writing
    assert received == b"".join(bytes([at]) * (1 << 20) for at in range(total))


async def test_data_can_be_read_from_a_connection_while_writes_to_it_are_blocked(peer):
    connection = (await client(Tcp(peer.at)).connect()).connection
    reader, writer = await peer.accepted.get()
    # more than the socket buffers hold
    writes = asyncio.gather(*(connection.write(content=bytes(1 << 20)) for _ in range(20)))
    writer.write(b"read me first")
    async with asyncio.timeout(60):
        assert bytes((await connection.pull()).content) == b"read me first"
        assert not writes.done()
        await reader.readexactly(20 << 20)
        await writes


async def test_concurrent_reads_are_answered_in_order(peer):
    connection = (await client(Tcp(peer.at)).connect()).connection
    _, writer = await peer.accepted.get()
    pulls = [connection.pull(limit=1) for _ in range(5)]
    writer.write(b"12345")
    assert b"".join([bytes((await pull).content) for pull in pulls]) == b"12345"


@pytest.mark.guarantee("environment-and-network")
async def test_ungranted_destination_is_refused():
    dialer = Dialer(None, None, None)
    made = Tcp("redis.test:6379", "*.db.test:5432", dialer=dialer)
    for host, port in [("redis.test", 22), ("other.test", 6379), ("127.0.0.1", 6379), ("db.test", 5432)]:
        with pytest.raises(NotPermittedError, match=r"granted: redis\.test:6379"):
            await made.connect(host=host, port=port, context=None)
    with pytest.raises(WetwareError, match="only if exactly one"):
        await made.connect(host="", port=0, context=None)


async def test_number_of_open_connections_is_limited(peer):
    made = Tcp(peer.at, connections=1)
    connection = (await client(made).connect()).connection
    with pytest.raises(LimitError, match="close one first"):
        await made.connect(host="", port=0, context=None)
    reader, _ = await peer.accepted.get()
    del connection
    await reader.read()
    assert (await client(made).connect()).connection


async def test_capability_can_be_narrowed_and_revoked(peer):
    made = client(Tcp(f"*.db.test:*={peer.at}"))
    lesser = await made.narrowed(hosts=["a.db.test:5432"])
    connection = (await lesser.dialer.connect()).connection
    kept = (await made.connect(host="a.db.test", port=5432)).connection
    first, _ = await peer.accepted.get()
    with pytest.raises(WetwareError, match="was not granted"):
        await lesser.dialer.connect(host="b.db.test", port=5432)
    await lesser.revoker.revoke()
    assert await first.read() == b""
    with pytest.raises(WetwareError, match="closed"):
        await connection.pull()
    with pytest.raises(WetwareError, match="revoked"):
        await lesser.dialer.connect()
    await kept.write(content=b"on")


async def test_tcp_connection_can_be_opened_and_used_through_an_rpc_connection(peer):
    made = Tcp(peer.at)
    async with Vat(lambda _: made) as near, Vat() as far:
        link, _ = far.connect_memory(near)
        connection = (await link.bootstrap(DialerClient).connect()).connection
        reader, _ = await peer.accepted.get()
        await connection.write(content=b"ping")
        assert await reader.readexactly(4) == b"ping"
        await link.close()
        assert await reader.read() == b""
