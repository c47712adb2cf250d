"""Programs that serve HTTP: the responses that clients get, and the lifecycle of the processes."""

import asyncio
import json
import socket
import ssl
from pathlib import Path

import pytest
from certificates import make_certificate
from guests_fixtures import PYTHON_GUESTS
from http_client import Client, Socket, get
from isolated_node import ON_BOTH_NODES
from shared_nodes import kill_processes
from waiting import until
from web_server import WebServer
from wsproto.events import AcceptConnection, BytesMessage, CloseConnection, RejectConnection, TextMessage

import wetware
from wetware import Http, Serve
from wetware.errors import LocalError
from wetware.schema.cluster_capnp import Signer

pytestmark = PYTHON_GUESTS

APP = Path(__file__).parent.parent / "support" / "served_app.py"


@pytest.fixture
async def node(shared_node, node_class):
    async with shared_node(node_class) as node:
        yield node
        kill_processes(node)


async def served(node, how="127.0.0.1:0", **spec):
    """Spawn a process that serves the test application."""
    process = await node.spawn(APP, serve=how, stdout="capture", stderr="capture", **spec)
    assert await process.site.ready()
    return process


@pytest.fixture
async def url(node):
    return (await served(node)).site.address


# --- requests and responses ---
@pytest.mark.slow
async def test_get_returns_status_headers_and_body(url):
    answer = await get(url)
    assert (answer.status, answer.body) == (200, b"hello")
    assert answer.headers["x-served"] == "yes"
    assert answer.headers["content-length"] == "5"
    assert answer.headers["date"].endswith(" GMT")


@pytest.mark.slow
async def test_application_receives_the_asgi_scope(url):
    answer = await get(url, "/scope/%C3%A9?a=1&b=%20", headers=[("X-Test", "a, b"), ("Cookie", "c=d")])
    scope = json.loads(answer.body)
    port = int(url.rpartition(":")[2])
    assert scope["client"][0] == "127.0.0.1"
    assert scope.pop("client")[1] > 0
    assert scope == {
        "type": "http",
        "asgi": {"version": "3.0", "spec_version": "2.3"},
        "http_version": "1.1",
        "method": "GET",
        "scheme": "http",
        "path": "/scope/é",
        "raw_path": "/scope/%C3%A9",
        "query_string": "a=1&b=%20",
        "root_path": "",
        "headers": [["host", f"127.0.0.1:{port}"], ["x-test", "a, b"], ["cookie", "c=d"]],
        "server": ["127.0.0.1", port],
        "state": {"started": True},
    }


@pytest.mark.slow
async def test_connection_is_kept_alive(url):
    async with Client(url) as client:
        for _ in range(3):
            assert (await client.ask("/hello")).body == b"hello"
        assert (await client.ask("/hello", method="HEAD")).headers["content-length"] == "5"
        assert (await client.ask("/hello")).body == b"hello"


@pytest.mark.slow
async def test_pipelined_requests_are_answered_in_order(url):
    async with Client(url) as client:
        client.writer.write(
            b"GET /stream?3x2 HTTP/1.1\r\nhost: a\r\n\r\nGET /hello HTTP/1.1\r\nhost: a\r\n\r\n" * 2
        )
        content = b""
        while content.count(b"hello") < 2:
            content += await client.reader.read(1000)
        assert [
            content.find(part) >= 0 for part in (b"2\r\n00\r\n2\r\n11\r\n2\r\n22\r\n0\r\n\r\nHTTP", b"hello")
        ]
        assert (
            content.index(b"22") < content.index(b"hello") < content.rindex(b"22") < content.rindex(b"hello")
        )


@pytest.mark.slow
async def test_large_bodies_stream_both_ways(url):
    answer = await get(url, "/upload", method="POST", body=b"x" * 3_000_000)
    assert answer.body == b"3000000 True"
    answer = await get(url, "/stream?100x50000")
    assert len(answer.body) == 5_000_000
    assert answer.headers["transfer-encoding"] == "chunked"


@pytest.mark.slow
async def test_application_pauses_its_response_while_the_client_does_not_read(node):
    """Only the buffers on both sides hold data of an endless response."""
    process = await served(node)
    async with Client(process.site.address) as client:
        await client.send("/stream?1000x60000")
        before = 0
        while (used := process.site.processes[0].info().cpu) != before:  # until it blocks
            before = used
            await asyncio.sleep(0.3)
        assert (await get(process.site.address)).body == b"hello", "others are answered meanwhile"
        assert len((await client.answer()).body) == 60_000_000


@pytest.mark.slow
async def test_server_stops_answering_pipelined_requests_while_the_client_does_not_read(node):
    process = await served(node)
    async with Client(process.site.address) as client:
        client.writer.write(b"GET /stream?1x60000 HTTP/1.1\r\nhost: a\r\n\r\n" * 1500)
        before = -1
        while (answered := int((await get(process.site.address, "/count")).body)) != before + 1:
            before = answered
            await asyncio.sleep(0.2)
        assert answered < 1000, "what the system buffers, and no more"
        content = 0
        while content < 60_000 * 1500:
            content += len(await client.reader.read(1 << 20))


@pytest.mark.slow
async def test_early_response_closes_the_connection(url):
    answer = await get(url, "/hello", method="POST", body=b"x" * 20_000_000)
    assert (answer.status, answer.headers["connection"]) == (200, "close")


@pytest.mark.slow
async def test_client_disconnect_reaches_the_application(node):
    process = await served(node)
    async with Client(process.site.address) as client:
        await client.send("/wait")
        await process.stdout.read(8)
    assert b"the client has gone" in await process.stdout.read(100)


@pytest.mark.slow
async def test_one_process_serves_concurrent_requests(url):
    waiting = [asyncio.ensure_future(get(url, "/wait")) for _ in range(20)]
    while int((await get(url, "/count")).body) < 21:
        pass
    assert (await get(url, "/go")).body == b"go"
    assert {answer.body for answer in await asyncio.gather(*waiting)} == {b"went"}


# --- refused requests ---
@pytest.mark.slow
@pytest.mark.parametrize(
    ("content", "status"),
    [
        (b"what?\r\n\r\n", 400),
        (b"GET / HTTP/1.1\r\nhost: a\r\nx: " + b"a" * 100_000 + b"\r\n\r\n", 431),
        (b"GET /" + b"a" * 100_000, 414),
        (b"GET / HTTP/1.1\r\n" + b"a: b\r\n" * 200 + b"\r\n", 431),
        (b"POST /upload HTTP/1.1\r\nhost: a\r\ncontent-length: 2000000\r\n\r\n", 413),
        (b"POST /upload HTTP/1.1\r\nhost: a\r\ncontent-length: 1\r\ntransfer-encoding: chunked\r\n\r\n", 400),
    ],
)
async def test_invalid_requests_get_an_error_status(node, content, status):
    process = await served(node, Serve("127.0.0.1:0", body="1MB"))
    async with Client(process.site.address) as client:
        client.writer.write(content)
        answer = await client.reader.read()
    assert answer.startswith(b"HTTP/1.1 %d " % status)


@pytest.mark.slow
async def test_oversized_streamed_body_gets_413(node):
    process = await served(node, Serve("127.0.0.1:0", body="1MB"))
    async with Client(process.site.address) as client:
        client.writer.write(b"POST /upload HTTP/1.1\r\nhost: a\r\ntransfer-encoding: chunked\r\n\r\n")
        client.writer.write((b"10000\r\n" + b"x" * 65536 + b"\r\n") * 16)
        assert (await client.reader.read()).startswith(b"HTTP/1.1 413 ")
    assert (await get(process.site.address)).status == 200


@pytest.mark.slow
async def test_connection_beyond_the_connection_limit_gets_503(node):
    process = await served(node, Serve("127.0.0.1:0", connections=2))
    url = process.site.address
    async with Client(url) as first, Client(url) as second:
        assert (await first.ask("/")).status == (await second.ask("/")).status == 200
        async with Client(url) as third:
            assert (await third.reader.read()).startswith(b"HTTP/1.1 503 ")
    await until(lambda: not process.site.connections)
    async with Client(url) as client:
        assert (await client.ask("/")).status == 200


async def test_idle_and_slow_clients_time_out(node):
    process = await served(node, Serve("127.0.0.1:0", idle=0.01))
    site = process.site
    async with Client(site.address) as idle, Client(site.address) as slow:
        assert (await idle.ask("/")).status == 200
        assert await idle.reader.read() == b"", "nothing was asked for a while"
        slow.writer.write(b"GET / HTTP")
        await until(lambda: any(connection.has_pending_request for connection in site.connections))
        site.check_deadlines(site.now + 100)
        assert (await slow.reader.read()).startswith(b"HTTP/1.1 408 ")


# --- capabilities ---
class Stamp(Signer.Server):
    """Echoes each request once all expected callers have arrived."""

    def __init__(self, expected):
        self._missing = expected
        self._all = asyncio.Event()

    async def sign(self, *, challenge, context):
        self._missing -= 1
        if not self._missing:
            self._all.set()
        await self._all.wait()
        return {"signed": b"stamped " + bytes(challenge)}


@pytest.mark.slow
async def test_application_can_use_its_capabilities(node):
    async with WebServer({"/": "from outside"}) as web:
        http = Http(f"site.test={web.at}")
        process = await node.spawn(
            APP.with_name("served_session.py"),
            serve=Serve("127.0.0.1:0", processes=2),
            capabilities={"stamp": Stamp(5)},
            http=http,
        )
        url = process.site.address
        stamped = await asyncio.gather(*(get(url, f"/{number}") for number in range(5)))
        assert [answer.body for answer in stamped] == [b"stamped /%d" % number for number in range(5)]
        fetched = await asyncio.gather(*(get(url, f"/{how}") for how in ("fetch", "stream") * 10))
        assert [answer.body for answer in fetched] == [b"from outside"] * 20
        await process.site.drain()
        assert (await process.monitor()).code == 0
        http.revoke()


# --- programs that fail ---
@pytest.mark.slow
async def test_application_exception_gets_500(node):
    process = await served(node)
    assert (await get(process.site.address, "/raise")).status == 500
    assert b"ValueError: a fault of the application" in await process.stderr.read(10_000)
    assert (await get(process.site.address)).status == 200


@pytest.mark.guarantee("serving")
@ON_BOTH_NODES
async def test_response_header_with_a_line_break_results_in_status_500(url):
    """A header value with a line break would inject another header or response."""
    answer = await get(url, "/smuggle")
    assert (answer.status, answer.headers["connection"]) == (500, "close")


@pytest.mark.slow
@pytest.mark.parametrize("how", ["trap", "exit"])
async def test_ended_process_is_replaced(node, how, caplog):
    process = await served(node)
    first = process.site.processes[0]
    waiting = asyncio.ensure_future(get(process.site.address, "/wait"))
    await process.stdout.read(8)
    assert (await get(process.site.address, f"/{how}")).status == 502
    assert (await waiting).status == 502
    assert (await get(process.site.address)).body == b"hello"
    assert process.site.processes[0].pid != first.pid
    await until(lambda: "has ended" in caplog.text)  # may be logged after the response


@pytest.mark.slow
async def test_looping_process_is_replaced(node, caplog):
    process = await served(node, Serve("127.0.0.1:0", processes=2))
    site = process.site
    await until(lambda: [worker.ready for worker in site.workers] == [True] * 2)
    looping = asyncio.ensure_future(get(site.address, "/loop"))
    await until(lambda: any(worker.open for worker in site.workers))
    for _ in range(10):
        assert (await get(site.address)).body == b"hello"
    site.check_deadlines(site.now + 100)
    assert (await looping).status == 504
    await until(lambda: "replacing it" in caplog.text)  # may be logged after the response
    for _ in range(4):
        assert (await get(site.address)).body == b"hello"


async def test_paused_application_is_not_replaced_and_answers_once_it_is_resumed(node):
    process = await served(node)
    site, (application,) = process.site, process.site.processes
    process.pause()
    assert application.info().state == "paused"
    late = asyncio.ensure_future(get(site.address))
    await until(lambda: any(worker.open for worker in site.workers))
    site.check_deadlines(site.now + 100)
    assert (await late).status == 504
    process.resume()
    assert (await get(site.address)).body == b"hello"
    assert site.processes == [application]


async def test_requests_are_spread_over_several_processes(node):
    process = await served(node, Serve("127.0.0.1:0", processes=3))
    site = process.site
    await until(lambda: [worker.ready for worker in site.workers] == [True] * 3)
    waiting = [asyncio.ensure_future(get(site.address, "/wait")) for _ in range(3)]
    await until(lambda: all(worker.open == 1 for worker in site.workers))
    process.kill()
    await process.monitor()
    await until(lambda: not node.ps())
    assert [answer.status for answer in await asyncio.gather(*waiting)] == [502] * 3


@pytest.mark.slow
async def test_each_request_gets_a_new_process_if_the_fresh_option_is_set(node):
    process = await served(node, Serve("127.0.0.1:0", processes=2, fresh=True))
    async with Client(process.site.address) as client:
        assert {(await client.ask("/count")).body for _ in range(5)} == {b"1"}
    several = await asyncio.gather(*(get(process.site.address, "/count") for _ in range(10)))
    assert {answer.body for answer in several} == {b"1"}


@pytest.mark.slow
async def test_serving_process_exits_if_the_application_fails_during_startup(node):
    process = await node.spawn(APP, serve="127.0.0.1:0", stderr="capture", env={"FAIL": "1"})
    assert not await process.site.ready()
    assert (await process.monitor()).code == 3
    assert await process.stderr.read() == b"no database\n"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("app", "said"),
    [
        ("application", b"served_app.py has no ASGI application 'application'\n"),
        ("state", b"'state' of served_app.py is not an ASGI application: it cannot be called\n"),
    ],
)
async def test_missing_application_is_reported(node, app, said):
    process = await node.spawn(APP, serve=Serve("127.0.0.1:0", app), stderr="capture")
    assert (await process.monitor()).code == 1
    assert await process.stderr.read() == said


# --- the address ---
async def test_address_in_use_is_reported(node, url):
    with pytest.raises(LocalError, match="another program is already listening"):
        await node.spawn(APP, serve=url.removeprefix("http://"))
    assert len(node.ps()) == 2


async def test_invalid_serve_arguments_are_rejected(node):
    with pytest.raises(LocalError, match="this program cannot serve HTTP"):
        await node.spawn(b'(module (func (export "_start")))', serve="127.0.0.1:0")
    with pytest.raises(LocalError, match="cannot have stdin"):
        await node.spawn(APP, serve="127.0.0.1:0", stdin="pipe")
    for wrong in ("8080", "127.0.0.1:x"):
        with pytest.raises(LocalError, match="invalid address"):
            await node.spawn(APP, serve=wrong)
    assert node.ps() == []


async def test_drain_finishes_in_flight_requests(node):
    process = await served(node)
    url = process.site.address
    async with Client(url) as idle:
        assert (await idle.ask("/")).status == 200
        waiting = asyncio.ensure_future(get(url, "/wait"))
        await process.stdout.read(8)
        async with Client(url) as last:
            draining = asyncio.ensure_future(process.site.drain())
            assert await idle.reader.read() == b""
            with pytest.raises(ConnectionError):
                await get(url)
            assert not waiting.done()
            await last.reader.read()
        # `/go` can no longer be requested, so the client gives up.
        waiting.cancel()
        await draining
    assert str(await process.monitor()) == "exited with code 0"
    assert b"shut down" in await process.stdout.read()


@pytest.mark.slow
@pytest.mark.parametrize("fresh", [False, True])
async def test_draining_site_still_serves_connections_that_were_waiting_to_be_accepted(
    node, fresh, monkeypatch
):
    """Clients have connected, but the site has not accepted them yet when the drain starts."""
    monkeypatch.setattr("wetware.serving.site.LINGER_SECONDS", 60)
    site = (await served(node, Serve("127.0.0.1:0", fresh=fresh, processes=1))).site
    sockets = [socket.create_connection(site.host_and_port) for _ in range(2)]
    draining = asyncio.ensure_future(site.drain(60))
    for sock in sockets:
        reader, writer = await asyncio.open_connection(sock=sock)
        await asyncio.sleep(0.05)
        writer.write(b"GET / HTTP/1.1\r\nHost: a\r\n\r\n")
        assert (await reader.read()).startswith(b"HTTP/1.1 200")
        writer.close()
    await draining


# --- TLS ---
@pytest.mark.slow
async def test_https_is_served(node):
    certificate, key = make_certificate()
    process = await served(node, Serve("127.0.0.1:0", certificate=certificate, key=key))
    url = process.site.address
    assert url.startswith("https://")
    trusting = ssl.create_default_context(cadata=certificate.decode())
    async with Client(url, trusting) as client:
        assert json.loads((await client.ask("/scope")).body)["scheme"] == "https"
        assert len((await client.ask("/stream?10x50000")).body) == 500_000
    with pytest.raises(ssl.SSLCertVerificationError):
        await Client(url, ssl.create_default_context()).__aenter__()
    async with Client(url) as plain:
        plain.writer.write(b"GET / HTTP/1.1\r\n\r\n")
        assert not (await plain.reader.read()).startswith(b"HTTP")


async def test_https_key_is_rejected_if_it_is_invalid_or_does_not_match_the_certificate(node):
    (certificate, _), (_, key) = make_certificate(), make_certificate()
    with pytest.raises(LocalError, match="cannot be used: the key does not match"):
        await node.spawn(APP, serve=Serve("127.0.0.1:0", certificate=certificate, key=key))
    with pytest.raises(LocalError, match="the key for https is not in PEM form"):
        Serve("127.0.0.1:0", certificate=certificate, key=b"no key")
    with pytest.raises(LocalError, match="both a certificate and its key"):
        Serve("127.0.0.1:0", certificate=certificate)


# --- WebSockets ---
@pytest.mark.slow
async def test_websocket_exchanges_text_and_binary_messages(node):
    process = await served(node)
    async with Socket(process.site.address, subprotocols=["chat", "other"]) as socket:
        accepted = await socket.next()
        assert isinstance(accepted, AcceptConnection)
        assert accepted.subprotocol == "chat"
        assert (b"x-served", b"yes") in accepted.extra_headers
        socket.send(TextMessage("é"))
        assert (await socket.next()).data == "éé"
        socket.send(BytesMessage(b"\xff", message_finished=False))
        socket.send(BytesMessage(b"\x00"))
        assert (await socket.next()).data == b"\xff\x00\xff\x00"
        socket.send(TextMessage("ab" * 500_000))
        pieces = [await socket.next()]
        while not pieces[-1].message_finished:
            pieces.append(await socket.next())
        assert "".join(piece.data for piece in pieces) == "ab" * 1_000_000
        socket.send(CloseConnection(code=1000))
        assert isinstance(await socket.next(), CloseConnection)
    assert await process.stdout.read(100) == b"closed with 1000\n"


@pytest.mark.slow
async def test_application_can_close_a_websocket(url):
    async with Socket(url) as socket:
        await socket.next()
        socket.send(TextMessage("close"))
        closed = await socket.next()
        assert (closed.code, closed.reason) == (4000, "as you wish")


@pytest.mark.slow
async def test_refused_websocket_gets_403(url):
    async with Socket(url, "/refused") as socket:
        refused = await socket.next()
        assert isinstance(refused, RejectConnection)
        assert refused.status_code == 403


@pytest.mark.slow
async def test_application_with_a_busy_task_still_gets_requests(node, tmp_path):
    (program := tmp_path / "app.py").write_text("""
import asyncio
async def spin():
    while True: await asyncio.sleep(0)
async def app(scope, receive, send):
    if scope["type"] == "http":
        asyncio.create_task(spin())
        await send({"type": "http.response.start", "status": 200})
        await send({"type": "http.response.body"})""")
    async with await node.spawn(program, serve="127.0.0.1:0") as process:
        assert await process.site.ready()
        assert [(await get(process.site.address)).status for _ in range(3)] == [200] * 3


@pytest.mark.slow
async def test_application_sleeps_while_the_host_refuses_its_output(node, tmp_path):
    (program := tmp_path / "app.py").write_text("""
import asyncio
from wetware.guest import host
async def app(scope, receive, send):
    if scope["type"] == "http":
        selector, serve, timeouts = asyncio.get_running_loop()._host, host.serve, []
        await send({"type": "http.response.start", "status": 200})
        await send({"type": "http.response.body", "body": b"a", "more_body": True})
        selector.requests.requeue_unsent(selector.requests.take_outgoing())
        await send({"type": "http.response.body", "body": b"b", "more_body": True})
        assert selector.requests.out
        host.serve = lambda content, interest, timeout: timeouts.append(timeout) or (0, b"")
        selector.wait(5)
        host.serve = serve
        await send({"type": "http.response.body", "body": str(timeouts).encode()})""")
    async with await node.spawn(program, serve="127.0.0.1:0") as process:
        assert await process.site.ready()
        assert (await get(process.site.address)).body == b"ab[5]"


@pytest.mark.slow
async def test_ending_an_application_logs_no_crash(caplog):
    async with wetware.Node() as node:
        async with await served(node) as process:
            assert (await get(process.site.address)).status == 200
        await until(lambda: not node.ps())
    assert "a process" not in caplog.text
