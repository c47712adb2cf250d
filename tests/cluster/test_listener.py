"""The listener and its clients, over loopback."""

import asyncio
import contextlib
import random
import secrets
from types import SimpleNamespace

import pytest
from listeners import (
    OTHER_RING,
    RING,
    WAIT_SECONDS,
    RecordingProtocol,
    came_in,
    key,
    open_raw_connection,
    read_until_closed,
    start_listener,
)
from stream_server import stream_server
from waiting import until

from wetware.cluster.core.handshake import CHALLENGE_BYTES, HELLO_BYTES, PeerIdentity, seal_hello
from wetware.cluster.keys.cluster_key import KeyRing
from wetware.cluster.net import dialer
from wetware.cluster.net.addresses import Address
from wetware.cluster.net.dialer import UnreachableError, WrongPeerError, _HandshakeReader, dial
from wetware.cluster.net.tls import Tls
from wetware.errors import BrokenError, ClosedError

ANNA, BERT = key(1), key(2)


async def test_both_ends_of_a_new_connection_learn_the_identity_of_the_other():
    async with start_listener() as (_, address, came):
        mine = await dial(address, Tls(BERT), RING, "ww", instance=5, expected=ANNA.peer)
        theirs = await came_in(came)
        assert mine.peer == PeerIdentity(ANNA.peer, 77)
        assert theirs.peer == PeerIdentity(BERT.peer, 5)
        ears = RecordingProtocol(), RecordingProtocol()
        mine.transport.set_protocol(ears[0])
        theirs.transport.set_protocol(ears[1])
        mine.transport.write(b"hello")
        theirs.transport.write(b"hello yourself")
        await until(lambda: [ear.heard for ear in ears] == [b"hello yourself", b"hello"])
        mine.transport.abort()
        theirs.transport.abort()


async def test_handshake_that_is_cancelled_before_it_starts_closes_its_connection(monkeypatch):
    async with start_listener() as (listener, address, _):
        received, transports = listener.hello_received, []

        def receive_and_cancel(connection, transport):
            received(connection, transport)
            transports.append(transport)
            for task in listener._tasks:  # as `close` does
                task.cancel()

        monkeypatch.setattr(listener, "hello_received", receive_and_cancel)
        dialling = asyncio.create_task(dial(address, Tls(BERT), RING, "ww"))
        await until(lambda: transports and transports[0].is_closing())
        with contextlib.suppress(BrokenError):
            (await dialling).transport.abort()


async def test_connection_that_a_stopping_node_refuses_is_closed(monkeypatch):
    def refuse(secured):
        refused.append(secured.transport)
        raise ClosedError("this node is not in a cluster")

    refused = []
    async with start_listener() as (listener, address, _):
        monkeypatch.setattr(listener, "_admit", refuse)
        with contextlib.ExitStack() as stack:
            with contextlib.suppress(BrokenError):
                stack.callback((await dial(address, Tls(BERT), RING, "ww")).transport.abort)
            await until(lambda: refused)
            assert refused[0].is_closing()


@pytest.mark.slow
async def test_listener_identifies_every_peer_when_many_connect_at_once():
    """The handshakes are queued behind a concurrency limit."""
    async with start_listener(max_handshakes=2) as (_, address, came):
        keys = [key(number) for number in range(10, 40)]
        mine = await asyncio.gather(*(dial(address, Tls(one), RING, "ww") for one in keys))
        theirs = [await came_in(came) for _ in keys]
        assert {end.peer.peer for end in theirs} == {one.peer for one in keys}
        for end in mine + theirs:
            end.transport.abort()


async def test_client_is_admitted_with_any_key_in_the_key_ring_of_the_listener():
    one, two = RING.keys[0], OTHER_RING.keys[0]
    async with start_listener(ring=KeyRing([one, two])) as (_, address, came):
        for ring in (RING, OTHER_RING, KeyRing([two, one])):
            mine = await dial(address, Tls(BERT), ring, "ww")
            theirs = await came_in(came)
            mine.transport.abort()
            theirs.transport.abort()


@pytest.mark.guarantee("unauthenticated-peers")
@pytest.mark.parametrize("said", [b"", b"GET / HTTP/1.1\r\n\r\n" + bytes(400), bytes(HELLO_BYTES), bytes(1)])
async def test_an_unauthenticated_peer_learns_nothing(said):
    """An unauthenticated peer receives only a 24-byte random challenge, whatever it sends."""
    async with start_listener() as (listener, address, came):
        heard = set()
        for _ in range(3):
            async with open_raw_connection(address) as (reader, writer):
                first = await reader.readexactly(CHALLENGE_BYTES)
                writer.write(said)
                if len(said) < HELLO_BYTES:
                    writer.write_eof()
                assert await read_until_closed(reader) == b""
                heard.add(first)
        assert len(heard) == 3
        assert came.empty()
        assert listener._unauthenticated == {}


async def test_valid_hello_without_tls_is_not_admitted():
    async with start_listener() as (_, address, came):
        async with open_raw_connection(address) as (reader, writer):
            challenge = await reader.readexactly(CHALLENGE_BYTES)
            nonce = secrets.token_bytes(24)
            writer.write(seal_hello(RING, "ww", challenge, bytes(24), PeerIdentity(BERT.peer, 1), nonce))
            writer.write(b"this is not TLS" * 100)
            await read_until_closed(reader)
        assert came.empty()


async def test_fragmented_hello_is_accepted():
    async with start_listener() as (_, address, _), open_raw_connection(address) as (reader, writer):
        challenge = await reader.readexactly(CHALLENGE_BYTES)
        said = seal_hello(
            RING, "ww", challenge, bytes(24), PeerIdentity(BERT.peer, 1), secrets.token_bytes(24)
        )
        for at in range(0, len(said), 40):
            writer.write(said[at : at + 40])
            await writer.drain()
            await asyncio.sleep(0)
        async with asyncio.timeout(WAIT_SECONDS):
            assert await reader.readexactly(100)


@pytest.mark.guarantee("unauthenticated-limits")
async def test_unauthenticated_connections_cannot_lock_out_a_member():
    """A peer with the key is admitted, however many unauthenticated connections are open."""
    async with start_listener(max_unauthenticated=5) as (listener, address, came):
        strangers = [await asyncio.open_connection(address.host, address.port) for _ in range(20)]
        for reader, _ in strangers:
            await reader.readexactly(CHALLENGE_BYTES)
        assert len(listener._unauthenticated) == 5
        mine = await dial(address, Tls(BERT), RING, "ww")
        theirs = await came_in(came)
        for end in (mine, theirs):
            end.transport.abort()
        for reader, writer in strangers[:15]:
            assert await read_until_closed(reader) == b""
            writer.close()
        for _, writer in strangers[15:]:
            writer.close()


async def test_silent_connection_times_out(monkeypatch):
    monkeypatch.setattr("wetware.cluster.net.listener.HELLO_TIMEOUT_SECONDS", 0.05)
    async with start_listener() as (listener, address, _), open_raw_connection(address) as (reader, _):
        await reader.readexactly(CHALLENGE_BYTES)
        assert await read_until_closed(reader) == b""
        assert listener.refused == 1


async def test_error_states_why_dialing_failed():
    tls = Tls(BERT)
    async with start_listener() as (_, address, _):
        with pytest.raises(
            UnreachableError, match="did not answer the handshake: it uses a different cluster key"
        ):
            await dial(address, tls, OTHER_RING, "ww")
        with pytest.raises(UnreachableError, match="not in the namespace 'other'"):
            await dial(address, tls, RING, "other")
        with pytest.raises(WrongPeerError, match=str(ANNA.peer)):
            await dial(address, tls, RING, "ww", expected=BERT.peer)
    with pytest.raises(UnreachableError, match=f"{address}: connection refused"):
        await dial(address, tls, RING, "ww")


async def test_dialing_a_non_node_raises_unreachable(monkeypatch):
    async def silent(reader, writer):
        await reader.read()

    async def rude(reader, writer):
        pass

    async def lying(reader, writer):
        writer.write(bytes(24))
        await reader.readexactly(HELLO_BYTES)
        writer.write(bytes(1000))
        await reader.read()

    handshake = dialer._handshake

    async def handshake_with_timeout(*arguments):
        with monkeypatch.context() as patch:  # connecting keeps its long timeout
            patch.setattr(dialer, "STEP_TIMEOUT_SECONDS", patience)
            return await handshake(*arguments)

    monkeypatch.setattr(dialer, "_handshake", handshake_with_timeout)
    for answer, story, patience in (  # noqa: B007 - used by handshake_with_timeout
        (silent, "sent no handshake", 0.05),
        (rude, "closed the connection immediately", WAIT_SECONDS),
        (lying, "not a node of this cluster", WAIT_SECONDS),
    ):
        async with stream_server(answer) as port:
            with pytest.raises(UnreachableError, match=story):
                await dial(Address("127.0.0.1", port), Tls(BERT), RING, "ww")


async def test_man_in_the_middle_fails_the_tls_handshake():
    """The attacker relays both hellos, and then has to show its own key in TLS."""
    rogue = key(9)
    from wetware.cluster.net.secure_connection import start_tls

    over = asyncio.Event()
    async with start_listener() as (_, address, came):

        async def relay(reader, writer):
            """Relay the hello and the answer, then impersonate the node."""
            up_reader, up_writer = await asyncio.open_connection(address.host, address.port)
            writer.write(await up_reader.readexactly(CHALLENGE_BYTES))
            up_writer.write(await reader.readexactly(HELLO_BYTES))
            writer.write(await up_reader.read(1000))
            with pytest.raises(BrokenError, match="TLS"):
                await start_tls(
                    writer.transport, Tls(rogue), PeerIdentity(BERT.peer, 1), b"name", server=True
                )
            # A client finishes its handshake before the node has verified it.
            secured = await start_tls(
                up_writer.transport, Tls(rogue), PeerIdentity(ANNA.peer, 1), b"name", server=False
            )
            secured.transport.set_protocol(RecordingProtocol())
            await until(secured.transport.is_closing)
            over.set()

        async with stream_server(relay) as port:
            with pytest.raises(UnreachableError, match="TLS handshake failed"):
                await dial(Address("127.0.0.1", port), Tls(BERT), RING, "ww")
            await over.wait()
        assert came.empty()


@pytest.mark.search
@pytest.mark.nightly
async def test_corrupted_hello_is_rejected_and_the_listener_keeps_accepting_valid_peers():
    chance = random.Random(11)
    async with start_listener() as (listener, address, came):
        for _ in range(500):
            async with open_raw_connection(address) as (reader, writer):
                challenge = await reader.readexactly(CHALLENGE_BYTES)
                said = bytearray(
                    seal_hello(
                        RING,
                        "ww",
                        challenge,
                        chance.randbytes(24),
                        PeerIdentity(BERT.peer, 1),
                        chance.randbytes(24),
                    )
                )
                if chance.random() < 0.5:
                    said[chance.randrange(len(said))] ^= 1 << chance.randrange(8)
                said += chance.randbytes(chance.randrange(2000))
                for at in range(0, len(said), 100):
                    writer.write(bytes(said[at : at + 100]))
                writer.write_eof()
                await read_until_closed(reader)
        assert came.empty()
        mine = await dial(address, Tls(BERT), RING, "ww")
        theirs = await came_in(came)
        mine.transport.abort()
        theirs.transport.abort()
        assert not listener._unauthenticated


async def test_challenge_is_buffered_if_it_arrives_before_reading_starts():
    """Some event loops cannot start a transport with reading paused."""
    read = []
    transport = SimpleNamespace(pause_reading=lambda: read.append("paused"), resume_reading=lambda: None)
    caller = _HandshakeReader()
    caller.connection_made(transport)
    caller.get_buffer(-1)[:] = b"c" * CHALLENGE_BYTES
    caller.buffer_updated(CHALLENGE_BYTES)
    assert read == ["paused"]  # the following bytes belong to the next protocol
    assert await caller.read(CHALLENGE_BYTES) == b"c" * CHALLENGE_BYTES
    answer = asyncio.ensure_future(caller.read(3))
    await asyncio.sleep(0)
    caller.get_buffer(-1)[:] = b"yes"
    caller.buffer_updated(3)
    assert await answer == b"yes"
