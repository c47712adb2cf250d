"""The TLS transport, between two in-memory endpoints whose bytes the test forwards."""

import asyncio

import pytest
from listeners import RecordingProtocol, key

from wetware.cluster.net.tls import Tls
from wetware.cluster.net.tls_transport import TlsTransport

ANNA, BERT, ROGUE = key(1), key(2), key(3)


class Wire(asyncio.Transport):
    """A plain transport that records what is written."""

    def __init__(self):
        super().__init__()
        self.said = bytearray()
        self.protocol = None
        self.reads = True
        self.ended = self.closed = False

    def set_protocol(self, protocol):
        self.protocol = protocol

    def write(self, data):
        self.said += data

    def pause_reading(self):
        self.reads = False

    def resume_reading(self):
        self.reads = True

    def can_write_eof(self):
        return True

    def write_eof(self):
        self.ended = True

    def is_closing(self):
        return self.closed

    def close(self):
        self.closed = True

    abort = close


async def run_here(step, _received):
    return step()


class Pair:
    """Two TLS endpoints, and the wires between them."""

    def __init__(self, client=ANNA, server=BERT):
        self.wires = Wire(), Wire()
        self.ends = (
            TlsTransport(self.wires[0], Tls(client).context(BERT.peer, server=False), server=False),
            TlsTransport(self.wires[1], Tls(server).context(ANNA.peer, server=True), server=True),
        )

    def carry(self, *, piece=1 << 20, change=None):
        """Deliver each end's output to the other in chunks. Return whether there was any.

        Args:
            piece: the chunk size in bytes.
            change: the index of a byte to corrupt in the first end's output.
        """
        some = False
        for at, wire in enumerate(self.wires):
            said, wire.said = bytes(wire.said), bytearray()
            if change is not None and at == 0:
                said = bytes([*said[:change], said[change] ^ 1, *said[change + 1 :]])
            other = self.wires[1 - at]
            for start in range(0, len(said), piece):
                part = said[start : start + piece]
                other.protocol.get_buffer(-1)[: len(part)] = part
                other.protocol.buffer_updated(len(part))
                some = True
        return some

    async def agree(self, piece=1 << 20):
        """Run the handshake until it completes or fails."""
        shaking = [asyncio.ensure_future(end.handshake(run_here, 4096)) for end in self.ends]
        await asyncio.sleep(0)
        while self.carry(piece=piece):  # noqa: ASYNC110 - the ends, and nothing else, have turns between
            await asyncio.sleep(0)
        return await asyncio.gather(*shaking, return_exceptions=True)


async def met(**options):
    """Return a connected pair, and the protocol of each end."""
    pair = Pair(**options)
    assert await pair.agree() == [None, None]
    ears = RecordingProtocol(), RecordingProtocol()
    for end, ear in zip(pair.ends, ears, strict=True):
        end.set_protocol(ear)
    return pair, *ears


@pytest.mark.guarantee("encryption")
@pytest.mark.parametrize("piece", [1, 7, 1 << 20])
async def test_data_flows_encrypted_both_ways_in_any_chunking(piece):
    pair, one, other = await met()
    pair.ends[0].write(b"hello")
    pair.ends[0].write(b" there")
    pair.ends[1].write(b"hello yourself")
    pair.carry(piece=piece)
    assert (bytes(one.heard), bytes(other.heard)) == (b"hello yourself", b"hello there")
    assert b"hello" not in pair.wires[0].said


async def test_write_larger_than_a_tls_record_is_delivered():
    pair, _, other = await met()
    content = bytes(range(256)) * 1000
    pair.ends[0].write(memoryview(content))
    pair.carry(piece=100_000)
    assert other.heard == content


async def test_buffered_protocol_can_resize_its_buffer():
    """No view of the buffer is held when the next one is requested."""

    class Growing(asyncio.BufferedProtocol):
        def __init__(self):
            self.heard, self.size = bytearray(1), 0

        def get_buffer(self, sizehint):
            if self.size == len(self.heard):
                self.heard += bytes(self.size)
            return memoryview(self.heard)[self.size :]

        def buffer_updated(self, nbytes):
            self.size += nbytes

    pair, *_ = await met()
    growing = Growing()
    pair.ends[1].set_protocol(growing)
    pair.ends[0].write(bytes(range(256)) * 1000)
    pair.carry()
    assert growing.heard[: growing.size] == bytes(range(256)) * 1000


async def test_data_received_before_set_protocol_is_buffered():
    pair = Pair()
    assert await pair.agree() == [None, None]
    pair.ends[0].write(b"early")
    pair.carry()
    ear = RecordingProtocol()
    pair.ends[1].set_protocol(ear)
    await asyncio.sleep(0)
    assert ear.heard == b"early"


async def test_transport_stops_reading_while_too_much_data_is_undelivered():
    pair = Pair()
    assert await pair.agree() == [None, None]
    for _ in range(5):
        pair.ends[0].write(bytes(60_000))
        pair.carry()
    assert not pair.wires[1].reads
    ear = RecordingProtocol()
    pair.ends[1].set_protocol(ear)
    await asyncio.sleep(0)
    assert len(ear.heard) == 300_000
    assert pair.wires[1].reads


async def test_no_data_is_delivered_while_reading_is_paused():
    pair, _, other = await met()
    pair.ends[1].pause_reading()
    pair.ends[0].write(b"later")
    pair.carry()
    assert not other.heard
    pair.ends[1].resume_reading()
    assert other.heard == b"later"


async def test_data_written_before_eof_is_delivered():
    pair, one, other = await met()
    pair.ends[0].write(b"last words")
    pair.ends[0].write_eof()
    pair.ends[1].write(b"too late")
    assert pair.wires[0].ended
    assert not pair.wires[0].closed
    pair.carry()
    assert (bytes(other.heard), other.ended) == (b"last words", True)
    assert pair.wires[1].closed
    assert not one.heard


async def test_tampered_byte_closes_the_connection():
    pair, one, other = await met()
    pair.ends[0].write(b"a payment of 10")
    pair.carry(change=8)
    assert not other.heard
    assert isinstance(other.lost, OSError)
    assert pair.wires[1].closed
    assert isinstance(one.lost, OSError)  # it receives an alert


async def test_unexpected_peer_is_refused():
    for who in ({"client": ROGUE}, {"server": ROGUE}):
        pair = Pair(**who)
        shaking = asyncio.ensure_future(pair.agree())
        for _ in range(100):  # enough rounds for the whole handshake
            await asyncio.sleep(0)
        for wire in pair.wires:  # the end that got no alert loses the connection
            wire.protocol.connection_lost(None)
        found = await shaking
        assert any("but the peer is" in str(error) for error in found), found
        assert any(isinstance(error, OSError) for error in found)
