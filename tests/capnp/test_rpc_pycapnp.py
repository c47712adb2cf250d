"""Interoperability with pycapnp (the C++ implementation) over a Unix socket, in both directions.

pycapnp runs in a process of its own, as a server for our client; and in this process, as a client of our
server.
"""

import asyncio
import sys
import tempfile
from pathlib import Path

import pytest
from waiting import until

pytest.importorskip("capnp.lib", reason="pycapnp is not installed")

import lab_pycapnp
from lab import Lab, as_echo, burst_beyond_the_window, tables
from lab_capnp import Counter, Echo

import capnp
from wetware.capnp.rpc.exceptions import DisconnectedError, FailedError, UnimplementedError
from wetware.capnp.rpc.stream import drained
from wetware.capnp.rpc.vat import Vat, local

theirs = lab_pycapnp.lab


class TheirServer:
    """pycapnp's server process, and our connection to it."""

    async def __aenter__(self):
        self.folder = tempfile.TemporaryDirectory()
        path = str(Path(self.folder.name) / "s")
        self.process = await asyncio.create_subprocess_exec(
            sys.executable, lab_pycapnp.__file__, path, stdout=asyncio.subprocess.PIPE
        )
        await asyncio.wait_for(self.process.stdout.readline(), 60)
        self.vat = Vat()
        self.connection = await self.vat.connect_unix(path)
        return self

    async def __aexit__(self, *_):
        await self.vat.close()
        if self.process.returncode is None:
            self.process.kill()
        await self.process.communicate()
        self.folder.cleanup()


@pytest.fixture
async def their_server():
    async with TheirServer() as server:
        yield server


# --- our client, pycapnp's server


@pytest.mark.slow
async def test_our_client_can_exchange_calls_and_capabilities_with_a_pycapnp_server(their_server):
    connection = their_server.connection
    echo = connection.bootstrap(Echo)
    assert (await echo.ping(n=41)).n == 42
    assert (await echo.child(name="a").child.child(name="b").child.child(name="c").child.ping(n=1)).n == 2
    data = bytes(range(256)) * 400
    assert bytes((await echo.blob(data=data)).data) == data

    me = Lab()
    assert (await echo.call_back(back=me, n=5)).n == 6
    await echo.hold(cap=me)
    assert local((await echo.held()).cap) is me

    slots = (await echo.list(caps=[{"name": "x", "cap": me}, {"name": "y", "cap": echo}])).caps
    assert local(slots[0].cap) is me
    assert slots[1].cap == echo

    event = me.released_event
    await echo.drop()
    del me, slots
    await asyncio.wait_for(event.wait(), 60)

    del echo
    await until(lambda: not tables(connection))  # empty tables


@pytest.mark.slow
async def test_calls_keep_their_order_when_a_pycapnp_server_resolves_a_promise_to_our_own_object(
    their_server,
):
    echo = their_server.connection.bootstrap(Echo)
    for waits in (0, 1, 5, 20):
        me = Lab()
        call = echo.later(cap=me, waits=waits)
        promised = as_echo(call.cap)
        calls = []
        for n in range(150):
            calls.append(promised.log(n=n))
            if n % 10 == 0:
                await asyncio.sleep(0)
        for one in calls:
            await one
        assert me.seen == list(range(150))
        await call
        await until(lambda promised=promised, me=me: local(promised) is me)  # the promise came home


@pytest.mark.slow
async def test_errors_from_a_pycapnp_server_reach_the_client(their_server):
    echo = their_server.connection.bootstrap(Echo)
    with pytest.raises(FailedError, match="boom"):
        await echo.fail(why="boom", kind=0)
    with pytest.raises(UnimplementedError):
        await their_server.connection.bootstrap(Counter).next()
    with pytest.raises(FailedError, match=r"[Nn]ull|no results|no capab"):
        await as_echo(echo.held().cap).ping(n=1)


@pytest.mark.slow
async def test_call_to_a_pycapnp_server_can_be_cancelled(their_server):
    echo = their_server.connection.bootstrap(Echo)
    for _ in range(20):
        calls = [echo.wait() for _ in range(5)]
        await echo.ping(n=0)
        for call in calls:
            call.cancel()

    for _ in range(1000):  # each asks the server
        if (await echo.cancelled()).count == 100:
            break
    else:
        raise AssertionError("not every handler was cancelled")


@pytest.mark.slow
async def test_streaming_works_against_a_pycapnp_server(their_server):
    echo = their_server.connection.bootstrap(Echo)
    for _ in range(100):
        await echo.write(data=b"x" * 10_000)
    await drained(echo)
    done = await echo.done()
    assert (done.bytes, done.calls) == (1_000_000, 100)


@pytest.mark.slow
async def test_pycapnp_server_can_receive_and_return_thirty_megabytes(their_server):
    echo = their_server.connection.bootstrap(Echo)
    data = b"0123456789" * 3_000_000
    assert bytes((await echo.blob(data=data)).data) == data


@pytest.mark.slow
async def test_many_concurrent_calls_to_a_pycapnp_server_complete(their_server):
    echo = their_server.connection.bootstrap(Echo)
    calls = [echo.ping(n=n) for n in range(3000)]
    assert [(await call).n for call in calls] == list(range(1, 3001))


@pytest.mark.slow
async def test_calls_to_a_pycapnp_server_wait_for_room_and_its_long_polls_hold_up_none(their_server):
    await burst_beyond_the_window(their_server.connection.bootstrap(Echo))


async def test_killing_the_server_fails_calls_in_flight(their_server):
    echo = their_server.connection.bootstrap(Echo)
    call = echo.wait()
    child = (await echo.child(name="x")).child
    their_server.process.kill()
    with pytest.raises(DisconnectedError):
        await call
    with pytest.raises(DisconnectedError):
        await child.ping(n=1)


@pytest.mark.slow
async def test_keep_alive_ping_is_answered_by_a_pycapnp_server(their_server):
    connection = their_server.connection
    await connection.bootstrap(Echo).ping(n=1)
    before = connection.link.peer.messages_in
    connection.link.peer.encoder.ping()
    await until(lambda: connection.link.peer.messages_in > before)
    assert not connection.is_closed


async def test_vat_proxies_calls_to_a_pycapnp_server(their_server):
    """Our client calls pycapnp through our vat, which forwards calls without knowing their schema."""
    middle = Vat(their_server.connection.bootstrap())
    mine, _ = Vat().connect_memory(middle)
    echo = mine.bootstrap(Echo)
    assert (await echo.child(name="a").child.child(name="b").child.ping(n=1)).n == 2
    me = Lab()
    call = echo.later(cap=me, waits=5)
    promised = as_echo(call.cap)
    early = [promised.log(n=n) for n in range(50)]
    await call
    late = [promised.log(n=n) for n in range(50, 100)]
    for one in [*early, *late]:
        await one
    assert me.seen == list(range(100))
    await until(lambda: local(promised) is me)  # the promise came home


# --- pycapnp's client, our server


def with_their_client(test):
    """Run `test(their bootstrap, our object, our connection)` in an event loop of pycapnp's."""

    async def run():
        with tempfile.TemporaryDirectory() as folder:
            path = str(Path(folder) / "s")
            lab = Lab()
            async with Vat(lab) as vat:
                await vat.listen_unix(path)
                stream = await capnp.AsyncIoStream.create_unix_connection(path)
                client = capnp.TwoPartyClient(stream)
                echo = client.bootstrap().cast_as(theirs.Echo)
                await echo.ping(0)
                connection = next(iter(vat.connections))
                try:
                    await test(echo, lab, connection)
                finally:
                    client.close()
                    stream.close()

    asyncio.run(capnp.run(run()))


def test_pycapnp_client_can_exchange_calls_and_capabilities_with_our_server():
    async def test(echo, lab, connection):
        assert (await echo.ping(41)).n == 42
        assert (await echo.child("a").child.child("b").child.child("c").child.ping(1)).n == 2
        data = bytes(range(256)) * 400
        assert (await echo.blob(data)).data == data
        me = lab_pycapnp.Lab()
        assert (await echo.callBack(me, 5)).n == 6
        await echo.hold(me)
        held = (await echo.held()).cap.as_interface(theirs.Echo)
        assert (await held.ping(1)).n == 2
        for _ in range(50):
            await echo.write(b"x" * 1000)
        done = await echo.done()
        assert (done.bytes, done.calls) == (50_000, 50)
        await echo.drop()
        del held, me
        await until(lambda: not connection.link.peer.connection.imports.entries)  # released imports

    with_their_client(test)


def test_calls_of_a_pycapnp_client_keep_their_order_when_a_promise_resolves():
    async def test(echo, lab, connection):
        for waits in (0, 1, 5, 20):
            me = lab_pycapnp.Lab()
            call = echo.later(me, waits)
            promised = (
                call.cap.as_interface(theirs.Echo)
                if hasattr(call.cap, "as_interface")
                else call.cap.cast_as(theirs.Echo)
            )
            calls = []
            for n in range(150):
                calls.append(promised.log(n))
                if n % 10 == 0:
                    await asyncio.sleep(0)
            for one in calls:
                await one
            assert me.seen == list(range(150))

    with_their_client(test)


def test_errors_reach_a_pycapnp_client():
    async def test(echo, lab, connection):
        for kind, name in enumerate(("FAILED", "OVERLOADED", "DISCONNECTED", "UNIMPLEMENTED")):
            with pytest.raises(capnp.KjException) as caught:
                await echo.fail("because", kind)
            assert caught.value.type == name
            assert "because" in str(caught.value)
        with pytest.raises(capnp.KjException) as caught:
            await echo.cast_as(theirs.Counter).next()
        assert caught.value.type == "UNIMPLEMENTED"

    with_their_client(test)


def test_pycapnp_client_can_cancel_a_call():
    async def test(echo, lab, connection):
        for _ in range(20):
            calls = [echo.wait() for _ in range(5)]
            await echo.ping(0)
            for call in calls:
                call.cancel()
            del calls, call
            await echo.ping(0)
        await until(lambda: lab.stops == 100)
        core = connection.link.peer.connection
        await until(lambda: core.answers.running == 0 and not core.answers.entries)

    with_their_client(test)


@pytest.mark.slow
def test_pycapnp_client_can_send_and_receive_thirty_megabytes():
    async def test(echo, lab, connection):
        data = b"0123456789" * 3_000_000
        assert (await echo.blob(data)).data == data

    with_their_client(test)


@pytest.mark.slow
def test_many_concurrent_calls_from_a_pycapnp_client_complete():
    async def test(echo, lab, connection):
        calls = [echo.ping(n) for n in range(3000)]
        assert [(await call).n for call in calls] == list(range(1, 3001))

    with_their_client(test)


def test_pycapnp_client_releases_capabilities():
    async def test(echo, lab, connection):
        exports = connection.link.peer.connection.exports.entries
        child = (await echo.child("x")).child
        assert (await child.ping(1)).n == 2
        assert len(exports) == 2
        del child
        await until(lambda: len(exports) == 1)

    with_their_client(test)
