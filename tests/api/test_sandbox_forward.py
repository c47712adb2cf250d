"""A sandbox's ports, through `Sandbox.forward` and through the capability behind it."""

import asyncio
import contextlib
import errno
import gc
import os
import socket
import struct
from concurrent.futures import ThreadPoolExecutor

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolated_node import BOTH_WAYS
from port_servers import ECHO, SCRIPTED, start_server
from waiting import WAIT_SECONDS, block_until, until

from wetware import Limits, Node, Sandbox
from wetware.capnp.client import release
from wetware.errors import LimitError, LocalError, WetwareError
from wetware.host import sandbox_ports
from wetware.sandbox.ports import Forwards, write_part

pytestmark = PYTHON_GUESTS
SLOW = pytest.mark.slow


@pytest.fixture
async def node(shared_node):
    async with shared_node(Node) as running:
        yield running


def connected(port):
    return socket.create_connection(("127.0.0.1", port), WAIT_SECONDS)


def echoed(port, content):
    with connected(port) as link, link.makefile("rb") as stream, ThreadPoolExecutor() as pool:
        pool.submit(lambda: (link.sendall(content), link.shutdown(socket.SHUT_WR)))
        return stream.read()


def is_closed(port):
    with contextlib.suppress(ConnectionError), connected(port):
        return False
    return True


def start_echo(box):
    server = box.commands.start(["python", "-c", ECHO])
    next(iter(server))
    return server


@pytest.mark.guarantee("ports")
@SLOW
def test_forward_passes_bytes_and_half_closes_until_its_sandbox_is_closed(sandbox, caplog):
    with contextlib.ExitStack() as stack:
        with sandbox() as box:
            port = box.forward(7000)
            with pytest.raises(ConnectionResetError), connected(port) as link:
                link.recv(1)
            assert "no server listens on port 7000" in caplog.text
            _server = start_echo(box)
            assert box.forward(7000) == port
            for content in b"", b"hi", os.urandom(3 << 20):
                assert echoed(port, content) == content
            for given in [0], [1 << 16], ["80"], [80, -1], [80, port]:
                with pytest.raises(LocalError, match=r"use a number|is in use"):
                    box.forward(*given)
            with pytest.raises(ConnectionRefusedError):
                socket.create_connection(("127.0.0.2", port))  # as any address but 127.0.0.1
            link = stack.enter_context(connected(port))
            link.sendall(b"x")
            assert link.recv(1) == b"x"
        with pytest.raises(ConnectionResetError):
            link.recv(1)
    assert is_closed(port)


@pytest.mark.guarantee("ports")
@SLOW
def test_forward_wakes_no_sandbox_and_ends_if_another_client_kills_that(cluster, monkeypatch, caplog):
    monkeypatch.setattr("wetware.kept.client.END_POLL_INTERVAL_SECONDS", 0.05)
    with (
        cluster.client("ada") as client,
        Sandbox(cluster=client, template="") as owner,
        Sandbox(cluster=client, id=owner.id) as box,
    ):
        port = box.forward(7000)
        box.pause()
        with pytest.raises(ConnectionResetError), connected(port) as link:
            link.recv(1)
        assert "is paused" in caplog.text
        _server = start_echo(box)
        assert echoed(port, b"again") == b"again"
        owner.kill()
        block_until(lambda: is_closed(port))


@pytest.mark.guarantee("ports")
@pytest.mark.parametrize("mode", BOTH_WAYS)
async def test_capability_reaches_only_the_listeners_of_its_sandbox(node, mode):
    listen = "import socket; listener = socket.create_server(('127.0.0.1', 7000))"
    with socket.create_server(("127.0.0.1", 0)) as host:
        granted = host.getsockname()[1]
        async with (
            node.interpreter(isolation=mode, tcp=[f"127.0.0.1:{granted}"]) as own,
            node.interpreter(isolation=mode) as other,
        ):
            assert (await other.run(listen)).ok
            assert (await own.run(listen.replace("7000", "7001"))).ok
            found = [(await own._ports().connect(port=each)).errno for each in (granted, 7000, 0, 7001)]
    assert found == [errno.ECONNREFUSED] * 3 + [0]


@pytest.mark.guarantee("ports")
@pytest.mark.parametrize("mode", BOTH_WAYS)
async def test_connections_are_bounded_and_charged_and_never_end_their_sandbox(node, mode, monkeypatch):
    monkeypatch.setattr(sandbox_ports, "MAX_CONNECTIONS", 8)
    async with node.interpreter(isolation=mode) as python:
        await python.run("import socket; listener = socket.create_server(('127.0.0.1', 7000))")  # it is deaf
        ports, buffers = python._ports(), python._owner.running.steps.meter.local.buffers
        links = [(await ports.connect(port=7000)).connection for _ in range(8)]
        assert buffers.charged >= 8 * sandbox_ports.CONNECTION_BYTES - (1 << 20)
        with pytest.raises(LimitError, match="8 connections"):
            await ports.connect(port=7000)
        for each in links:
            await write_part(each, bytes(1 << 16))
            release(each)
        await until(lambda: not buffers.charged)
        await python.files.exists("/tmp")  # a worker handles this after the releases
        assert (await python.run("listener.accept()[0].close()")).ok  # only the oldest has stayed
        assert (await python.run("import select; select.select([listener], [], [], 0)[0]")).value == []
        with pytest.raises(WetwareError, match="send at most"):
            await ports.connect(port=7000, request=bytes(1 << 17))

        with monkeypatch.context() as patch:
            patch.setattr(sandbox_ports, "CONNECTION_BYTES", 1 << 40)
            assert (await ports.connect(port=7000)).errno == errno.ENOBUFS
        assert (await python.run("listener.fileno() > 0")).value is True


LISTEN = "import socket; listener = socket.create_server(('127.0.0.1', 7000))"


@pytest.mark.guarantee("visitors")
@pytest.mark.parametrize("mode", BOTH_WAYS)
async def test_connection_leaves_headroom_under_each_limit(node, mode, monkeypatch):
    async with node.interpreter(isolation=mode, limits=Limits(total_memory=1 << 30)) as python:
        await python.run(LISTEN)
        process = python._owner.running.steps.meter.local
        memory, budget = process.executor.memory, process.fiber.budgets[-1]
        for holder, name, used in (
            (budget, "memory", budget.held),
            (memory, "allowed", memory.committed - memory.idle),
        ):
            with monkeypatch.context() as patch:
                patch.setattr(holder, name, used + (3 << 20))
                assert (await python._ports().connect(port=7000)).errno == errno.ENOBUFS
        assert not (await python._ports().connect(port=7000)).errno


async def test_connection_is_reset_at_both_sides_if_the_memory_of_its_sandbox_is_nearly_full(
    node, monkeypatch
):
    async with node.interpreter(isolation="shared") as python:
        await python.run(LISTEN)
        link = (await python._ports().connect(port=7000)).connection
        await python.run("link = listener.accept()[0]")
        monkeypatch.setattr("wetware.wasm.posix.tree_usage.TreeUsage.free_bytes", 3 << 20)
        assert (await python._ports().connect(port=7000)).errno == errno.ENOBUFS
        await write_part(link, b"lost")
        with pytest.raises(WetwareError, match="was reset"):
            await link.pull()
        monkeypatch.undo()
        assert "ConnectionResetError" in str((await python.run("link.recv(9)")).error)


@pytest.mark.parametrize("mode", BOTH_WAYS)
async def test_cut_connection_does_not_look_complete_at_either_side(node, mode):
    async with node.interpreter(isolation=mode) as python:
        await python.run(LISTEN)
        accepted, waiting = [(await python._ports().connect(port=7000)).connection for _ in range(2)]
        await write_part(accepted, b"part")
        assert (await python.run("link = listener.accept()[0]; link.recv(2)")).value == b"pa"
        release(accepted)
        assert (await python.run("link.recv(9)")).value == b"rt"
        assert "ConnectionResetError" in str((await python.run("link.recv(9)")).error)
        await python.run("listener.close()")
        with pytest.raises(WetwareError, match="was reset"):
            await waiting.pull()


@pytest.mark.parametrize("turns", range(4))
async def test_forward_that_is_closed_while_it_accepts_leaves_no_connection_open(turns, request):
    gc.disable()
    request.addfinalizer(gc.enable)
    forwards = Forwards(lambda: asyncio.sleep(0), print)
    with connected(await forwards.add(7000, 0)) as link:
        for _ in range(turns):
            await asyncio.sleep(0)
        await forwards.close()
        with pytest.raises(ConnectionResetError):
            await asyncio.to_thread(link.recv, 1)


async def test_forward_passes_on_a_reset_without_a_garbage_collection(node, request):
    gc.disable()
    request.addfinalizer(gc.enable)
    async with node.interpreter(isolation="shared") as python:
        await python.run(LISTEN)
        forwards = Forwards(lambda: asyncio.sleep(0, python._ports()), print)
        _, writer = await asyncio.open_connection("127.0.0.1", await forwards.add(7000, 0))
        writer.write(b"part")
        assert (await python.run("link = listener.accept()[0]; link.recv(9)")).value == b"part"
        writer.get_extra_info("socket").setsockopt(
            socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0)
        )
        writer.transport.abort()
        assert "ConnectionResetError" in str((await python.run("link.settimeout(60); link.recv(9)")).error)
        await forwards.close()


@SLOW
@pytest.mark.parametrize("mode", ["shared", "process"])
async def test_release_closes_a_connection_and_the_end_of_the_sandbox_fails_it(node, mode):
    async with node.interpreter(isolation=mode) as python:
        _server = await start_server(python, SCRIPTED)
        ports, hold = python._ports(), b"GET /hold HTTP/1.1\r\n\r\n"
        first, second = [(await ports.connect(port=8000, request=hold)).connection for _ in range(2)]
        release(first)
        await until(lambda: python.files.exists("/tmp/left"))
        reading = asyncio.ensure_future(second.pull())
        await python.run("import os; os._exit(1)")
        with pytest.raises(WetwareError, match="has ended"):
            await reading
