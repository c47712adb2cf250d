"""Guests with granted network access. All servers are started by the tests, on loopback."""

import asyncio
import contextlib
import shutil
import socket
import struct
from pathlib import Path

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolated_node import BOTH_WAYS, NODES
from ports import reserve_port
from stream_server import stream_server
from web_server import WebServer, certificate

from wetware.services.http.capability import Http
from wetware.services.tcp.capability import Tcp

PROGRAMS = Path(__file__).parent.parent / "guests" / "py"
CAP = 60


def python_guest(test):
    """Mark a test that needs the guest interpreter."""
    for mark in PYTHON_GUESTS:
        test = mark(test)
    return test


@pytest.fixture(params=BOTH_WAYS)
async def node(request, shared_node):
    async with shared_node(NODES[request.param]) as running:
        yield running


@pytest.fixture
async def web():
    async def length(asked):
        return str(len(asked.body))

    answers = {"/": "hello", "/away": (302, {"Location": "/"}, b""), "/length": length}
    async with WebServer(answers) as server:
        yield server


@pytest.fixture
async def echo():
    """Provide an echo server."""

    async def serve(reader, writer):
        while content := await reader.read(65_536):
            writer.write(content)
            await writer.drain()

    async with stream_server(serve) as port:
        yield f"127.0.0.1:{port}"


async def run(node, program, *args, **options):
    """Run a program to a successful exit, and return the printed lines."""
    process = await node.spawn(program, args=args, stdout="capture", stderr="capture", **options)
    async with asyncio.timeout(CAP):
        reason = await process.monitor()
    said, errors = (stream.read_nowait().decode() for stream in (process.stdout, process.stderr))
    assert (reason.wait_code, errors) == (0, ""), said
    return said.splitlines()


@python_guest
async def test_urllib_reaches_only_granted_hosts(node, web):
    lines = await run(
        node,
        PROGRAMS / "network.py",
        *("web", "http://site.test/", "http://site.test/away", "http://site.test/x", "http://other.test/"),
        http=f"site.test={web.at}",
    )
    assert lines == [
        "200 hello http://site.test/",
        "200 hello http://site.test/",
        "404 Not Found",
        "403 other.test:80 was not granted; granted: site.test:80,443",
    ]


@pytest.mark.slow
@python_guest
async def test_host_performs_tls_for_the_https_requests_of_a_guest(node, web, tmp_path):
    serves, trusts = certificate(tmp_path, "secure.test")
    async with WebServer(web.answers, tls=serves) as secure:
        http = Http(f"secure.test={secure.at}", tls=trusts, secrets={"secure.test": {"X-Key": "secret"}})
        lines = await run(node, PROGRAMS / "network.py", "web", "https://secure.test/", http=http)
        assert lines == ["200 hello https://secure.test/"]
        assert secure.asked[0].headers["x-key"] == "secret"
        assert await run(node, PROGRAMS / "network.py", "post", http=http) == ["3000000", "3000000"]


@python_guest
async def test_wrapped_socket_reaches_an_https_server_but_not_a_server_without_tls(node, web, echo, tmp_path):
    serves, trusts = certificate(tmp_path, "secure.test")
    async with WebServer(web.answers, tls=serves) as secure:
        http = Http(f"secure.test={secure.at}", tls=trusts)
        lines = await run(node, PROGRAMS / "network.py", "tls", http=http, tcp=f"echo.test:7={echo}")
    assert lines == [
        "hello TLSv1.2",
        "hello",
        "SSLError",
    ]


@python_guest
async def test_sockets_reach_only_granted_addresses(node, echo):
    granted = [f"echo.test:7={echo}", f"closed.test:9=127.0.0.1:{reserve_port()}"]
    lines = await run(node, PROGRAMS / "network.py", "sockets", tcp=granted)
    assert lines == ["True 7", "PermissionError", "PermissionError", "ConnectionRefusedError"]


@pytest.mark.slow
@python_guest
async def test_guest_can_exchange_data_with_a_granted_host_through_asyncio_streams(node, web, echo):
    lines = await run(
        node, PROGRAMS / "network.py", "streams", http=f"site.test={web.at}", tcp=f"echo.test:7={echo}"
    )
    assert lines == ["nothing came", "ping hello", "1000000"]


@pytest.fixture
async def redis_server(tmp_path):
    command = shutil.which("redis-server")
    if command is None:
        pytest.skip("redis-server is not installed (Debian's package redis-server has it)")
    port = reserve_port()
    options = ("--port", str(port), "--bind", "127.0.0.1", "--save", "", "--dir", str(tmp_path))
    process = await asyncio.create_subprocess_exec(command, *options, stdout=asyncio.subprocess.PIPE)
    try:
        async with asyncio.timeout(CAP):
            while b"eady to accept connections" not in (line := await process.stdout.readline()):
                assert line, "it has ended"
        yield port
    finally:
        with contextlib.suppress(ProcessLookupError):
            process.kill()
        await process.communicate()


@pytest.mark.slow
@python_guest
async def test_redis_client_talks_to_a_real_server(node, redis_server, tmp_path):
    """Uses the standard client library from PyPI."""
    library = Path(pytest.importorskip("redis").__file__).parent
    program = tmp_path / "program"
    shutil.copytree(library, program / "redis", ignore=shutil.ignore_patterns("__pycache__"))
    shutil.copy(PROGRAMS / "redis_client.py", program / "__main__.py")
    lines = await run(node, program, "db.test", "6379", tcp=f"db.test:6379=127.0.0.1:{redis_server}")
    assert lines == ["True True True", "100", "b'hello'", "[1, 2, 3, 4, 5]"]


@pytest.mark.slow
async def test_go_guest_can_make_http_requests_and_open_tcp_connections(node, go_module, web, echo):
    from wetware import Limits

    lines = await run(
        node,
        go_module("tests/guests/go/network"),
        "http://site.test/",
        http=f"site.test={web.at}",
        tcp=echo,
        limits=Limits(memory=1 << 30),
    )
    assert lines == ["200 hello", "ping"]


READ_TO_THE_END = """
import socket
link, size, ends = socket.create_connection(("db.test", 1)), 0, []
link.sendall(b"go")
while size < 300_000:
    size += len(link.recv(65_536))
link.sendall(b"ok")
for _ in range(2):
    try:
        ends.append(link.recv(1))
    except OSError as error:
        ends.append(type(error).__name__)
ends
"""


@pytest.mark.slow
@python_guest
@pytest.mark.parametrize("ending", ["reset", "revoked", "closed"])
async def test_lost_connection_never_reads_as_finished(node, ending):
    async def serve(reader, writer):
        await reader.readexactly(2)
        writer.write(bytes(300_000))
        await reader.readexactly(2)
        if ending == "reset":
            linger = struct.pack("ii", 1, 0)
            writer.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, linger)
            writer.transport.abort()
        elif ending == "revoked":
            grant.revoke()
            await reader.read()

    async with stream_server(serve) as port, asyncio.timeout(CAP):
        grant = Tcp(f"db.test:1=127.0.0.1:{port}")
        result = await node.run(READ_TO_THE_END, capabilities={"tcp": grant})
    assert result.value == 2 * [b"" if ending == "closed" else "ConnectionResetError"], result.stderr


CONNECT_AFTER_RESETS = """
import socket
resets = 0
for _ in range(20):
    with socket.create_connection(("db.test", 1)) as link:
        link.sendall(b"go")
        try:
            link.recv(1)
        except ConnectionResetError:
            resets += 1
resets
"""


@python_guest
@pytest.mark.slow
async def test_reset_connection_frees_its_slot_in_a_worker(monkeypatch):
    async def serve(reader, writer):
        await reader.readexactly(2)
        linger = struct.pack("ii", 1, 0)
        writer.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, linger)
        writer.transport.abort()

    monkeypatch.setattr("wetware.wasm.isolation.network_server.MAX_CONNECTIONS", 8)
    async with NODES["process"]() as node, stream_server(serve) as port, asyncio.timeout(CAP):
        grant = Tcp(f"db.test:1=127.0.0.1:{port}")
        result = await node.run(CONNECT_AFTER_RESETS, capabilities={"tcp": grant})
    assert result.value == 20, result.stderr
