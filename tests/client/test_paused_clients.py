"""A client whose event loop is blocked keeps its processes, but not its locks and names.

The client really blocks, in a thread of its own. The node has its real timeouts, and `run_checks` makes their
time pass.
"""

import asyncio
import contextlib
import socket
import threading
import time
from types import SimpleNamespace

import pytest
from guests_fixtures import NEEDS_PYTHON_GUESTS
from tenant_cluster import SLEEPER, tenant_cluster
from waiting import until

import wetware
from wetware.base.client_silence import MAX_PAUSE_SECONDS, NAMES_END_SECONDS
from wetware.capnp.rpc.vat import Vat
from wetware.client import own_pauses
from wetware.cluster.keys.cluster_key import KeyRing
from wetware.cluster.keys.key_file import ephemeral_key
from wetware.cluster.net import connection_checks
from wetware.cluster.net.account_login import log_in
from wetware.cluster.net.dialer import dial
from wetware.cluster.net.tls import Tls
from wetware.errors import BrokenError, NodeLostError, OutcomeUnknownError, RemoteError
from wetware.kv import LeaseLostError
from wetware.process.reasons import NodeLost

pytestmark = pytest.mark.timeout(400)

TICK_SECONDS = 3.75
IP_MINTTL = 21
BOTH_SOCKETS = pytest.mark.parametrize("socket_kind", ["unix", pytest.param("tcp", marks=pytest.mark.slow)])


class Program:
    """A client with its own event loop, and the node's end of its connection."""

    def __init__(self, loop):
        self.loop = loop
        self.stack = contextlib.AsyncExitStack()

    def start(self, work):
        """Run `work`, a function that returns an awaitable, on the program's loop."""

        async def run():
            return await work()

        return asyncio.wrap_future(asyncio.run_coroutine_threadsafe(run(), self.loop))

    async def enter(self, manager):
        return await self.start(lambda: self.stack.enter_async_context(manager))

    async def spawn(self):
        return await self.start(lambda: self.node.spawn(SLEEPER))

    @contextlib.asynccontextmanager
    async def blocked(self, first=lambda: None):
        """Block the program's loop, right after it has called `first`."""
        began, ended = threading.Event(), threading.Event()
        self.loop.call_soon_threadsafe(lambda: (first(), began.set(), ended.wait()))
        try:
            await until(began.is_set)
            yield
        finally:
            ended.set()


@contextlib.asynccontextmanager
async def program_of(cluster):
    loop = asyncio.new_event_loop()
    thread = threading.Thread(target=loop.run_forever)
    thread.start()
    program, home, key = Program(loop), cluster.clusters[0], cluster.keys["ada"]
    try:
        program.client = await program.enter(
            wetware.connect([home.address], runtime=cluster.place.runtime, key=key, timeout=200)
        )
        program.node = await program.start(program.client.reached)
        [program.at_node] = home.peers._connections[key.peer]
        yield program
    finally:
        await program.start(program.stack.aclose)
        await program.start(loop.shutdown_asyncgens)
        loop.call_soon_threadsafe(loop.stop)
        await asyncio.to_thread(thread.join)
        await asyncio.to_thread(loop.run_until_complete, loop.shutdown_default_executor())
        loop.close()


async def run_checks(connection, seconds, tick=TICK_SECONDS):
    """Run the keep-alive's checks, until the peer has been silent for `seconds` or is disconnected."""
    link = connection.link

    def check():
        if not connection.is_closed:
            link._watch.cancel()
            link._check_peer(tick)
            link._watch.cancel()  # no check happens unless the test asks for it
        return connection.is_closed or link.silent >= seconds

    await until(check, busy_turns=1000)


@pytest.fixture
def socket_kind():
    return "unix"


@pytest.fixture
async def cluster(tmp_path, monkeypatch, request, socket_kind):
    if socket_kind == "tcp":
        monkeypatch.setattr("wetware.cluster.net.dialer.connect_locally", lambda _: None)
    monkeypatch.setattr("wetware.services.capstore.server.SWEEP_INTERVAL_SECONDS", 0.02)
    monkeypatch.setattr("wetware.services.capstore.server.PROBE_INTERVAL_SECONDS", 0.02)
    accounts = {"ada": 'grant = "all"', "bob": 'grant = "all"'}
    async with tenant_cluster(tmp_path, getattr(request, "param", 1), **accounts) as started:
        yield started


@pytest.fixture
async def program(cluster):
    async with program_of(cluster) as started:
        yield started


@pytest.fixture
def clocks(monkeypatch):
    """The seconds to add to the client's clocks."""
    ahead = SimpleNamespace(wall=0, monotonic=0)
    fake = SimpleNamespace(
        time=lambda: time.time() + ahead.wall, monotonic=lambda: time.monotonic() + ahead.monotonic
    )
    monkeypatch.setattr(own_pauses, "time", fake)
    monkeypatch.setattr(own_pauses, "CHECK_SECONDS", 600)
    return ahead


def unsent_bytes(program):
    return program.at_node.link._transport.get_write_buffer_size()


def request_large_replies(program):
    """Return the calls, whose replies exceed all buffers on the way, and make the node stop its handling."""
    calls = [program.node.store.capability.get(keys=["large"]) for _ in range(40)]
    program.client.connection.link.flush()
    return calls


async def stop_acknowledging(program):
    """Make the client's machine drop all packets, by requiring a TTL that no sender uses."""
    program.client.connection.extra("socket").setsockopt(socket.IPPROTO_IP, IP_MINTTL, 255)


# --- what a paused client keeps
@BOTH_SOCKETS
async def test_blocked_client_keeps_its_process_and_its_connection(program):
    process = await program.spawn()
    async with program.blocked():
        await run_checks(program.at_node, 3600)
    assert not program.at_node.is_closed
    assert [each.pid for each in await program.start(program.node.ps)] == [process.pid]
    assert not program.at_node.link.peer.connection.is_peer_paused


@pytest.mark.slow
@BOTH_SOCKETS
async def test_replies_that_a_blocked_client_does_not_read_end_nothing_but_its_lock(cluster, program):
    other = await cluster.login("bob")
    await other.store.put("large", bytes(900_000))
    locking = program.node.store.lock("lock")
    await program.start(locking.__aenter__)
    calls = []
    async with program.blocked(lambda: calls.extend(request_large_replies(program))):
        await until(lambda: unsent_bytes(program))
        await run_checks(program.at_node, 600)
        await until(lambda: other.store.get("lock"), lambda item: item is None)
    replies = await program.start(lambda: asyncio.gather(*calls))
    assert [len(each.items[0].value) for each in replies] == [900_000] * 40
    with pytest.raises(LeaseLostError):
        await program.start(lambda: locking.__aexit__(None, None, None))


@pytest.mark.slow
async def test_client_may_block_in_the_middle_of_a_message(program):
    calls = []

    def send_large_message():
        calls.append(program.node.session.view.lookup(selector={"match": {"host": "x" * (6 << 20)}}))
        program.client.connection.link.flush()

    program.at_node.link._transport.pause_reading()  # or it could read as fast as the client writes
    async with program.blocked(send_large_message):
        program.at_node.link._transport.resume_reading()
        await until(lambda: program.at_node.link.peer.partial_message_bytes)
        await run_checks(program.at_node, 600)
    assert (await program.start(lambda: calls[0])).result.which == "nothing"


class Reporter:
    def __init__(self):
        self.task = None

    def begin(self, callback):
        self.task = asyncio.ensure_future(self._report(callback))

    async def _report(self, callback):
        await asyncio.get_running_loop().run_in_executor(None, input)
        answer = asyncio.ensure_future(callback())
        await asyncio.sleep(0.01)
        for _ in range(3000):
            print("x" * 999, flush=True)
        return await answer

    async def result(self):
        return await self.task


@pytest.mark.slow
@NEEDS_PYTHON_GUESTS
async def test_actor_waits_for_a_blocked_client_with_its_callback_and_its_output(cluster, program, capfd):
    actor = await program.start(lambda: program.node.actor(Reporter, stdin="pipe"))
    await program.start(lambda: actor.begin(lambda: 42))
    other = await cluster.login("bob")
    process = await other.node.find(wetware.process_of(actor).pid)
    async with program.blocked():
        await process.stdin.write(b"\n")
        await until(lambda: process.log(offset=1 << 60), lambda found: found[0] > 900_000)
        await run_checks(program.at_node, 600)
    assert await program.start(actor.result) == 42
    await program.start(program.stack.aclose)
    assert capfd.readouterr().out.count("x" * 999 + "\n") == 3000


# --- what it loses
@pytest.mark.guarantee("silent-clients")
@pytest.mark.parametrize("cluster", [1, pytest.param(2, marks=pytest.mark.slow)], indirect=True)
async def test_blocked_client_loses_its_lock_after_30_seconds_and_can_take_it_again(cluster, program):
    """With two nodes, the lock is taken through a dialled session."""
    node = await program.start(lambda: program.node.dial(cluster.clusters[-1].me)) or program.node
    other = await cluster.login("bob")
    locking = node.store.lock("lock")
    lock = await program.start(locking.__aenter__)
    async with program.blocked():
        await run_checks(program.at_node, NAMES_END_SECONDS - TICK_SECONDS)
        assert await other.store.commit(put={"other": b""}, lease=lock)
        await run_checks(program.at_node, NAMES_END_SECONDS)
        async with other.store.lock("lock"):
            pass
    with pytest.raises(RemoteError, match="has ended"):
        await program.start(lambda: node.store.put("key", b"", lease=lock))
    with pytest.raises(LeaseLostError, match=r"the lock 'lock' was lost: .* blocked for 30 s"):
        await program.start(lambda: locking.__aexit__(None, None, None))
    assert (await program.enter(node.store.lock("lock"))).token > lock.token


@pytest.mark.guarantee("silent-clients")
@pytest.mark.parametrize("name", ["shop", pytest.param("cluster/shop", marks=pytest.mark.slow)])
@pytest.mark.parametrize("cluster", [1, pytest.param(2, marks=pytest.mark.slow)], indirect=True)
async def test_blocked_client_loses_its_name_and_can_set_it_again(cluster, clocks, program, name, caplog):
    """With two nodes, the name is set through a dialled session."""
    node = await program.start(lambda: program.node.dial(cluster.clusters[-1].me)) or program.node
    names = (await cluster.login("bob", -1)).node.cap_store
    await program.start(lambda: node.cap_store.set(name, lambda: 42))
    found = await names.get(name)
    async with program.blocked():
        call = asyncio.ensure_future(found())
        await until(lambda: len(program.at_node.link.peer.connection.questions.entries) > 1)  # and a probe
        await run_checks(program.at_node, NAMES_END_SECONDS - TICK_SECONDS)
        assert [each.state for each in await names.list(name)] == ["live"]
        await run_checks(program.at_node, NAMES_END_SECONDS)
        with pytest.raises(OutcomeUnknownError, match=r"the client \w+ has been silent for 30 s"):
            await call
        with pytest.raises(BrokenError, match="look the name up again"):
            await found()
        await until(lambda: names.list(name), lambda entries: entries[0].state == "lost")
        clocks.wall = clocks.monotonic = 40
    await program.start(lambda: node.cap_store.set(name, lambda: 43))
    assert await (await names.get(name))() == 43
    assert caplog.text.count("this program was silent for 4") == 1


@pytest.mark.slow
async def test_blocked_worker_loses_its_entry_and_registers_again(cluster, program):
    names, stop = (await cluster.login("bob")).node.cap_store, threading.Event()
    providing = program.start(lambda: program.client.provide("cluster/shop", lambda: 42, stop=stop))
    try:
        await until(lambda: names.list("cluster/shop"))
        async with program.blocked():
            await run_checks(program.at_node, NAMES_END_SECONDS)
            await until(lambda: names.list("cluster/shop"), lambda entries: not entries)
        await until(lambda: names.list("cluster/shop"))
        assert await (await names.get("cluster/shop"))() == 42
    finally:
        stop.set()
        await providing


@pytest.mark.guarantee("silent-clients")
async def test_revocation_ends_a_blocked_client(cluster, program):
    await program.spawn()
    other = await cluster.login("bob")
    async with program.blocked():
        await run_checks(program.at_node, 600)
        cluster.clusters[0].use_policy(cluster.policy(ada='grant = ["view"]'))
        assert program.at_node.is_closed
        await until(other.node.ps, lambda processes: not processes)


# --- who is still disconnected
@pytest.mark.guarantee("silent-clients")
@pytest.mark.parametrize("kind", ["stranger", "denied", "node"])
async def test_only_a_client_that_has_logged_in_may_be_silent(cluster, kind):
    home = cluster.clusters[0]
    key = cluster.keys["ada"] if kind != "denied" else ephemeral_key()
    ring = KeyRing([cluster.place.runtime.key()])
    async with Vat() as vat:
        secured = await dial(home.address, Tls(key), ring, home.ns, instance=int(kind == "node"))
        connection = vat.connect_transport(secured.transport)
        if kind != "stranger":
            with pytest.raises(RemoteError) if kind == "denied" else contextlib.nullcontext():
                await log_in(connection, key)
        [at_node] = await until(lambda: home.peers._connections.get(key.peer))
        connection.link._transport.pause_reading()
        await run_checks(at_node, 600)
        assert (at_node.is_closed, at_node.link.silent) == (True, 30)
        connection.kill()


@pytest.mark.slow
@pytest.mark.parametrize("socket_kind", ["tcp"])
@pytest.mark.parametrize("paused_seconds", [0, 600])
async def test_dead_machine_is_disconnected_after_30_seconds(cluster, program, paused_seconds):
    await program.spawn()
    at_node = program.at_node
    async with program.blocked():
        await run_checks(at_node, paused_seconds + TICK_SECONDS)
        await stop_acknowledging(program)
        await run_checks(at_node, paused_seconds + 15)  # the next ping
        await until(lambda: connection_checks.is_machine_silent(at_node))
        await run_checks(at_node, 3600)
        assert at_node.link.silent <= paused_seconds + 30
        assert f"the machine of the client {cluster.keys['ada'].peer} does not answer" in str(
            at_node.link.peer.connection.error
        )
        await until((await cluster.login("bob")).node.ps, lambda processes: not processes)
    await program.start(lambda: asyncio.sleep(0, program.client.connection.kill()))


@pytest.mark.slow
@pytest.mark.parametrize("socket_kind", ["tcp"])
async def test_machine_that_dies_with_full_buffers_is_disconnected(cluster, program):
    await (await cluster.login("bob")).store.put("large", bytes(900_000))
    calls = []
    async with program.blocked(lambda: calls.extend(request_large_replies(program))):
        await until(lambda: unsent_bytes(program))
        await run_checks(program.at_node, 600)
        assert not program.at_node.is_closed
        await stop_acknowledging(program)
        await until(lambda: connection_checks.is_machine_silent(program.at_node))
        await run_checks(program.at_node, program.at_node.link.silent + 15)
        assert program.at_node.is_closed
    await program.start(lambda: asyncio.sleep(0, program.client.connection.kill()))


@BOTH_SOCKETS
async def test_pause_over_tcp_has_a_maximum_because_a_proxy_acknowledges_too(program, socket_kind):
    async with program.blocked():
        await run_checks(program.at_node, MAX_PAUSE_SECONDS - 3600, tick=3600)
        assert not program.at_node.is_closed
        await run_checks(program.at_node, MAX_PAUSE_SECONDS, tick=3600)
        assert program.at_node.is_closed == (socket_kind == "tcp")


@pytest.mark.slow
async def test_client_that_keeps_sending_but_never_reads_is_disconnected(cluster, program):
    await (await cluster.login("bob")).store.put("large", bytes(900_000))
    link, calls = program.client.connection.link, []

    async def check_after_a_ping():
        await program.start(lambda: asyncio.sleep(0, link.peer.encoder.ping()))
        await until(lambda: program.at_node.link._received_since_check)
        await run_checks(program.at_node, 0)
        return program.at_node.is_closed

    async with program.blocked(lambda: calls.extend(request_large_replies(program))):
        link._transport.pause_reading()
    await until(check_after_a_ping)
    assert str(program.at_node.link.peer.connection.error).endswith("is not reading")
    await program.start(lambda: asyncio.sleep(0, program.client.connection.kill()))


# --- errors
@pytest.mark.parametrize(
    ("wall", "monotonic", "cause"),
    [
        (45, 0, "its machine was suspended"),
        (MAX_PAUSE_SECONDS, MAX_PAUSE_SECONDS, "its event loop was blocked: run"),
        (45, 45, ""),
        (0, 0, ""),
    ],
)
async def test_error_names_the_side_that_was_silent(cluster, clocks, wall, monotonic, cause):
    async with program_of(cluster) as program:
        process = await program.spawn()
        async with program.blocked():
            clocks.wall, clocks.monotonic = wall, monotonic
            program.at_node.kill()
            await program.at_node.closed()
        reason = await program.start(process.monitor)
        with pytest.raises(BrokenError) as broken:
            await program.start(process.info)
    assert isinstance(reason, NodeLost)
    assert cause in str(broken.value)
    assert ("this program" in str(broken.value), "this program" in str(reason)) == (bool(cause), bool(cause))


async def test_pause_that_the_connection_has_survived_is_not_blamed_later(cluster, clocks, monkeypatch):
    monkeypatch.setattr(own_pauses, "CHECK_SECONDS", 0.01)
    async with program_of(cluster) as program:
        process = await program.spawn()
        pauses = program.client.connection.link.explain_loss.__self__
        async with program.blocked():
            clocks.wall = 45
        await until(lambda: pauses._wall_time > time.time() + 40)
        await until(
            lambda: asyncio.wait_for(program.start(process.info), 60), lambda _: not pauses._paused_seconds
        )
        program.at_node.kill()
        assert await program.start(process.monitor) == NodeLost(program.node.peer)


async def test_pause_does_not_use_up_the_timeout_of_a_request(program):
    loop, node = asyncio.get_running_loop(), wetware.RemoteNode(program.node.session, timeout=0.02)
    response = loop.create_future()
    # The loop is blocked beyond the timeout, and the response needs two more turns after that.
    loop.call_soon(time.sleep, 0.05)
    loop.call_soon(loop.call_soon, loop.call_soon, response.set_result, 42)
    assert await node.ask(response) == 42
    with pytest.raises(NodeLostError, match=r"did not answer within 0\.02 s"):
        await node.ask(loop.create_future())
