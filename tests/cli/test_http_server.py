"""The small server of `ww start --metrics`: what it answers, and what a client cannot do to it."""

import asyncio

import pytest

from wetware import Cluster, Node
from wetware.admin import http_server
from wetware.admin.http_server import HttpServer, Response
from wetware.cli.metrics import metrics_server
from wetware.cluster.net.addresses import Address
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.errors import LocalError

LOOPBACK = Address("127.0.0.1", 0)


async def ask(port, text):
    """Send bytes; return all that comes until the server closes the connection."""
    reader, writer = await asyncio.open_connection("127.0.0.1", port)
    writer.write(text if isinstance(text, bytes) else text.encode())
    async with asyncio.timeout(30):
        answer = await reader.read()
    writer.close()
    return answer.decode()


def get(path, *, method="GET", more=""):
    return f"{method} {path} HTTP/1.1\r\nHost: here\r\nConnection: close\r\n{more}\r\n"


async def echo(request):
    if request.path == "/fails":
        raise RuntimeError("a secret")
    return Response(body=repr((request.method, request.path, request.query, request.body)).encode())


@pytest.fixture
async def port():
    async with HttpServer(LOOPBACK, echo) as server:
        yield server.port


async def test_one_connection_serves_several_requests(port):
    kept = "GET /a%20b?c=1 HTTP/1.1\r\nHost: here\r\n\r\n"
    body = "POST /p HTTP/1.1\r\nHost: here\r\nContent-Length: 3\r\nConnection: close\r\n\r\nxyz"
    answer = await ask(port, kept + body)
    assert "('GET', '/a b', 'c=1', b'')" in answer
    assert answer.endswith("('POST', '/p', '', b'xyz')")


async def test_head_response_has_no_body(port):
    assert (await ask(port, get("/", method="HEAD"))).endswith("\r\n\r\n")


@pytest.mark.parametrize(
    ("text", "status"),
    [
        ("nonsense\r\n\r\n", "400"),
        (get("/", more=f"X: {'x' * 2 * http_server.MAX_HEADER_BYTES}\r\n"), "431"),
        (get("/", more="Content-Length: 70000\r\n") + "x" * 70000, "413"),
        (get("/fails"), "500"),
    ],
    ids=["no HTTP", "a long head", "a long body", "a fault of ours"],
)
async def test_bad_request_or_failing_handler_gets_an_error_status(port, text, status, caplog):
    answer = await ask(port, text)
    assert answer.startswith(f"HTTP/1.1 {status}")
    assert "secret" not in answer
    assert ("a secret" in caplog.text) == (status == "500")
    assert "200" in await ask(port, get("/"))


async def test_silent_client_is_disconnected(port, monkeypatch):
    monkeypatch.setattr(http_server, "TIMEOUT_SECONDS", 0.01)
    assert await ask(port, "GET / HT") == ""


@pytest.mark.guarantee("idle-connections")
@pytest.mark.parametrize(
    "sent", ["", "GET / HT", get("/slow"), get("/large")], ids=["idle", "partial", "waiting", "unread"]
)
async def test_stalled_connections_displace_only_each_other(monkeypatch, sent):
    monkeypatch.setattr(http_server, "MAX_CONNECTIONS", 4)
    monkeypatch.setattr(http_server, "TIMEOUT_SECONDS", 600)

    async def answer(request):
        if request.path == "/slow":
            await asyncio.Event().wait()
        return Response(body=bytes(6 << 20) if request.path == "/large" else b"ok")

    async with HttpServer(LOOPBACK, answer) as server:
        reader, other = await asyncio.open_connection("127.0.0.1", server.port, local_addr=("127.0.0.2", 0))
        stalled = []
        for _ in range(6):
            stalled.append(await asyncio.open_connection("127.0.0.1", server.port))
            stalled[-1][1].write(sent.encode())
            assert (await ask(server.port, get("/"))).endswith("ok")
        await stalled[0][0].read()  # the oldest was closed
        other.write(get("/").encode())
        assert (await reader.read()).endswith(b"ok")
        for writer in (other, *(writer for _, writer in stalled)):
            writer.close()


async def test_address_in_use_is_reported(port):
    with pytest.raises(LocalError, match="cannot listen"):
        async with HttpServer(Address("127.0.0.1", port), echo):
            pass


@pytest.mark.slow
async def test_metrics_and_health_endpoints_report_the_node_state(tmp_path):
    draining = False
    async with (
        Node() as node,
        Cluster(node, ns="metrics", runtime=RuntimeDirectory(tmp_path / "run")) as cluster,
    ):
        process = await node.spawn("examples/spin.wat")
        async with metrics_server(LOOPBACK, node, cluster, lambda: draining) as server:
            lines = (await ask(server.port, get("/metrics"))).splitlines()
            assert "wetware_processes 1.0" in lines
            assert "wetware_cluster_nodes 1.0" in lines
            assert any(line.startswith("process_resident_memory_bytes ") for line in lines)
            assert "HTTP/1.1 200" in await ask(server.port, get("/readyz"))
            draining = True
            assert "HTTP/1.1 503" in await ask(server.port, get("/readyz"))
            assert "HTTP/1.1 200" in await ask(server.port, get("/healthz"))
            assert "HTTP/1.1 404" in await ask(server.port, get("/"))
            assert "HTTP/1.1 405" in await ask(server.port, get("/metrics", method="POST"))
        process.kill()
