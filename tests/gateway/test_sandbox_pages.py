"""The gateway serves a sandbox's ports. The tests share one gateway, and most of them one sandbox."""

import asyncio
import contextlib
import gc
import hashlib
import json
import os
import socket
from types import SimpleNamespace

import pytest
import pytest_asyncio
from browser import NEEDS_BROWSER, opened
from gateways import running_gateway
from port_servers import SCRIPTED, SITE, start_server
from waiting import until

from wetware import AsyncSandbox, connect
from wetware.cluster.keys.key_file import ephemeral_key
from wetware.gateway.server import HttpGateway
from wetware.gateway.sessions import EmbeddedBackend
from wetware.gateway.settings import Settings
from wetware.kept.node.ledger import Address
from wetware.tokens.client import TokenClient
from wetware.tokens.credentials import Credential

pytestmark = [pytest.mark.slow, pytest.mark.asyncio(loop_scope="module")]

PUBLIC = {"accounts": "all", "isolation": "shared", "public_ports": True, "idle": "1h"}
TRAFFIC = "e2b-traffic-access-token"
UPGRADE = "connection: keep-alive, Upgrade", "upgrade: WebSocket"
KEY = ephemeral_key()


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def gateway(tmp_path_factory):
    options = {"account": str(KEY.peer), "allow_origin": ("https://app.test",)}
    async with (
        running_gateway(tmp_path_factory.mktemp("pages"), **options) as running,
        running.client() as running.owner,
        running.client("") as running.stranger,
    ):
        await running.admin.set_template("public", PUBLIC)
        await running.admin.set_template("confined", {**PUBLIC, "isolation": "process"})
        running.backend = EmbeddedBackend(running.node)
        token = Credential.parse(running.token)
        running.session = await running.backend.ask(lambda node: TokenClient.open(node, token))
        yield running


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def site(gateway):
    return await create(gateway, "confined", server=SCRIPTED)


def described(gateway, fields):
    name = fields["sandboxID"]
    return SimpleNamespace(
        id=name,
        host=f"8000-{name}.{fields['domain']}",
        traffic=fields["trafficAccessToken"],
        access=fields["envdAccessToken"],
        kept=gateway.session.sandboxes[name],
    )


async def create(gateway, template, *, server=None, headers=None, **options):
    body = {"templateID": template, "timeout": 3000, **options}
    made = await gateway.owner.post("/sandboxes", json=body, headers=headers)
    assert made.status_code == 201, made.text
    box = described(gateway, made.json())
    box.server = server and await start_server(box.kept, server)
    return box


async def fork(gateway, box, headers=None):
    made = await gateway.owner.post(f"/sandboxes/{box.id}/fork", json={"timeout": 3000}, headers=headers)
    return described(gateway, made.json()[0]["sandbox"])


async def visit(gateway, box, path="/", content=None, method=None, **headers):
    method = method or ("GET" if content is None else "POST")
    return await gateway.stranger.request(
        method, path, content=content, headers={"host": box.host, **headers}
    )


async def status(gateway, box, **headers):
    return (await visit(gateway, box, **headers)).status_code


@contextlib.asynccontextmanager
async def raw(server, box, path, *lines, body=b""):
    """Send a request on a connection of its own, whose kernel buffers little of the response."""
    with socket.socket() as link:
        link.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        link.connect(("127.0.0.1", server.address.port))
        reader, writer = await asyncio.open_connection(sock=link)
        try:
            writer.write(
                "\r\n".join([f"GET {path} HTTP/1.1", f"host: {box.host}", *lines, "", ""]).encode() + body
            )
            yield reader, writer
        finally:
            writer.transport.abort()
            await asyncio.sleep(0)


async def rest_of(reader):
    content = b""
    with contextlib.suppress(ConnectionResetError):
        while part := await reader.read(1 << 16):
            content += part
    return content


@contextlib.asynccontextmanager
async def second_gateway(gateway, **settings):
    with contextlib.closing(HttpGateway(Settings(listen="127.0.0.1:0", **settings))) as server:
        async with server.serving(gateway.backend):
            yield server


def visits(server):
    return server._guard._visitors.active


def awake(gateway, box):
    return gateway.node.features.kept.keeper().awake.get(Address(gateway.account, box.id))


async def test_requests_and_responses_pass_whole(gateway, site):
    for body in b"", b"small", os.urandom(3 << 20):
        seen = (
            await visit(gateway, site, "/a%2Fb?c=d", body, authorization="own", origin="http://a.test")
        ).text
        assert seen.startswith("POST /a%2Fb?c=d HTTP/1.1\r\n")
        assert seen.endswith(hashlib.md5(body).hexdigest())
        assert {f"host: {site.host}", "authorization: own", "origin: http://a.test"} < {*seen.split("\r\n")}
    large = os.urandom(3 << 20)
    for response, expected in [
        (b"HTTP/1.1 200 OK\r\ncontent-length: %d\r\n\r\n%b" % (len(large), large), (200, large)),
        (b"HTTP/1.1 103 Hint\r\n\r\nHTTP/1.1 404 No\r\n\r\nx", (404, b"x")),
        (b"HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n1\r\na\r\n0\r\n\r\n", (200, b"a")),
        (b"HTTP/1.1 304 Same\r\ncontent-length: 9\r\n\r\n", (304, b"")),
    ]:
        answer = await visit(gateway, site, "/say", response)
        assert (answer.status_code, answer.content) == expected
    head = await visit(gateway, site, "/say", b"HTTP/1.1 200 OK\r\ncontent-length: 9\r\n\r\n", "HEAD")
    assert head.headers["content-length"] == "9"
    assert (await visit(gateway, site, "/early", large)).text == "no"
    assert (await visit(gateway, site, "/", bytes(5 << 20))).status_code == 413


async def test_application_sees_no_token_and_answers_its_own_preflight(gateway, site):
    ours = {TRAFFIC: site.traffic, "x-access-token": site.access, "x-api-key": gateway.token}
    answer = await visit(gateway, site, **ours, authorization=f"Bearer {gateway.token}")
    assert answer.status_code == 200
    assert not any(each in answer.text for each in ours.values())
    assert answer.headers["cache-control"] == "no-cache, private"
    asking = {"origin": "https://app.test", "access-control-request-method": "PUT"}
    answer = await visit(gateway, site, method="OPTIONS", **asking)
    assert (answer.text[:7], "access-control-allow-origin" in answer.headers) == ("OPTIONS", False)


@pytest.mark.guarantee("pages")
async def test_hostile_response_gives_502_and_never_a_second_response(gateway, site, caplog):
    for response in [
        b"SSH-2.0\r\n",
        b"HTTP/1.1 200 OK\r\n",
        b"HTTP/1.1 999 Odd\r\n\r\n",
        b"HTTP/1.1 101 Unasked\r\nconnection: upgrade\r\nupgrade: websocket\r\n\r\n",
        b"HTTP/1.1 200 OK\r\ncontent-length: 1\r\ncontent-length: 2\r\n\r\nab",
        b"HTTP/1.1 200 OK\r\ncontent-length: 1\r\ntransfer-encoding: chunked\r\n\r\n0\r\n\r\n",
        b"HTTP/1.1 200 OK\r\nx-accel-redirect : /\r\n\r\n",
        b"HTTP/1.1 200 OK\r\na: \x01\r\n\r\n",
        b"HTTP/1.1 200 OK\r\na: " + b"a" * (1 << 20) + b"\r\n\r\n",
    ]:
        answer = await visit(gateway, site, "/say", response)
        assert (answer.status_code, "no valid HTTP response" in answer.text) == (502, True), response[:80]
    for response, ending in [
        (b"HTTP/1.1 200 OK\r\ncontent-length: 1\r\n\r\na" + b"HTTP/1.1 200 OK\r\n\r\nforged", b"\r\n\r\na"),
        (b"HTTP/1.1 204 None\r\n\r\nHTTP/1.1 200 OK\r\n\r\nforged", b"\r\n\r\n"),
        (b"HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n3\r\ncut\r\n", b"cut\r\n"),
    ]:
        lines = f"content-length: {len(response)}", "connection: close"
        async with raw(gateway.server, site, "/say", *lines, body=response) as (reader, _):
            seen = await rest_of(reader)
        assert (seen.count(b"HTTP/1.1"), seen.endswith(ending)) == (1, True), seen
    assert not caplog.text
    assert (await visit(gateway, site, "/say", b"HTTP/1.1 500 Mine\r\n\r\n")).status_code == 500
    assert not gateway.server._guard.outcomes["failed"]


async def test_fault_of_the_gateway_on_a_page_counts_as_a_failure(gateway, site, monkeypatch):
    monkeypatch.setattr("wetware.gateway.guard.serve_page", None)
    async with second_gateway(gateway) as server, raw(server, site, "/") as (reader, _):
        assert b" 500 " in await reader.readline()
        await until(lambda: server._guard.outcomes["failed"])


@pytest.mark.guarantee("visitors")
async def test_trailer_is_no_header(gateway, site):
    lines = "x-forwarded-for: proxied", "transfer-encoding: chunked", "connection: close"
    body = b"1\r\na\r\n0\r\nx-forwarded-for: forged\r\nhost: forged\r\n\r\n"
    async with (
        second_gateway(gateway, behind_proxy=True) as server,
        raw(server, site, "/", *lines, body=body) as (reader, _),
    ):
        seen = await rest_of(reader)
    assert (b"x-forwarded-for: proxied" in seen, b"forged" in seen) == (True, False)


async def test_half_closed_websocket_that_is_not_read_ends(gateway, site):
    async with second_gateway(gateway) as server:
        server.sockets[0].setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 4096)
        async with raw(server, site, "/later", *UPGRADE) as (_, writer):
            writer.transport.pause_reading()
            (connection,) = await until(lambda: server._server.server_state.connections)
            await until(connection.transport.get_write_buffer_size)
            writer.write_eof()
            await until(connection.transport.is_closing)
            await site.kept.files.write("/tmp/go", "")
            await until(lambda: not visits(server))


async def test_bodies_of_visitors_have_no_budget_for_uploads(gateway, site):
    lines = ("content-length: 1000",)
    async with second_gateway(gateway, max_body=1000) as server, contextlib.AsyncExitStack() as held:
        found = []
        for _ in range(5):
            reader, _ = await held.enter_async_context(raw(server, site, "/hold", *lines, body=bytes(1000)))
            found.append((await reader.readline()).split()[1])
    assert found == [b"200"] * 4 + [b"429"]


@pytest.mark.guarantee("pages")
async def test_websocket_passes_both_ways_and_no_other_upgrade_hides_a_request(gateway, site):
    async with raw(gateway.server, site, "/socket", *UPGRADE) as (reader, writer):
        assert (await reader.readuntil(b"\r\n\r\nhello")).startswith(b"HTTP/1.1 101 ")
        content = b"GET /health HTTP/1.1\r\nhost: localhost\r\n\r\n" + os.urandom(2 << 20)
        writer.write(content)
        assert await reader.readexactly(len(content)) == content
    await until(lambda: not visits(gateway.server))
    hidden = b"GET /health HTTP/1.1\r\nhost: localhost\r\n\r\n"
    offer = "connection: upgrade, close", "upgrade: h2c", f"content-length: {len(hidden)}"
    for lines, body in (UPGRADE, b""), (offer, hidden):
        async with raw(gateway.server, site, "/", *lines, body=hidden) as (reader, _):
            seen = await rest_of(reader)
        assert (seen.split()[1], b"connection: close" in seen.partition(b"\r\n\r\n")[0]) == (b"200", True)
        assert hashlib.md5(body).hexdigest().encode() in seen
        assert (seen.count(b"HTTP/1.1 200"), b"h2c" in seen) == (1, False)


async def test_malformed_input_adds_no_refusal_to_a_response_that_has_begun(gateway, site):
    async with raw(gateway.server, site, "/hold") as (reader, writer):
        await reader.readuntil(b"first\r\n")
        writer.write(b"nonsense\r\n")
        assert await rest_of(reader) == b""


@pytest.mark.guarantee("private-ports")
async def test_port_is_private_and_its_token_opens_nothing_else(gateway, site):
    token = await gateway.admin.create_token("brief", gateway.account)
    box = await create(gateway, "default", server=SCRIPTED, headers={"x-api-key": token.secret})
    texts = "", "wrong", site.traffic, gateway.token, box.traffic, box.access
    assert [await status(gateway, box, **{TRAFFIC: each}) for each in texts] == [403, 401, 401, 401, 200, 200]
    assert await status(gateway, box, **{"x-api-key": gateway.token}) == 403
    forged = Credential.parse(await gateway.new_token()).traffic_token(box.id)  # of another account
    assert "was not found" in (await visit(gateway, box, **{TRAFFIC: forged})).text

    for each, port in [(each, port) for each in (box, site) for port in (0, 49983, 49999)]:
        host = {"host": f"{port}-{each.id}.localhost"}
        for header in {}, {TRAFFIC: each.traffic}, {"x-access-token": each.traffic}:
            assert (await gateway.stranger.get("/files?path=/", headers=host | header)).status_code == 401
    contexts = await gateway.stranger.post(
        "/contexts", headers={"host": f"49999-{box.id}.localhost", TRAFFIC: box.traffic}
    )
    assert (contexts.status_code, "contexts is not supported" in contexts.text) == (501, True)
    earlier = {"host": f"49999-{box.id}.localhost", TRAFFIC: box.access}  # as 0.3.0 has issued it
    assert '"42"' in (await gateway.stranger.post("/execute", json={"code": "42"}, headers=earlier)).text

    async with raw(gateway.server, box, "/socket", *UPGRADE, f"{TRAFFIC}: {box.traffic}") as (reader, _):
        await reader.readuntil(b"hello")
        await gateway.admin.revoke(token.id)
        assert await rest_of(reader) == b""
    assert await status(gateway, box, **{TRAFFIC: box.traffic}) == 401
    await box.kept.kill()


@pytest.mark.guarantee("private-ports")
async def test_only_a_new_sandbox_with_a_random_id_and_all_consents_is_public(gateway):
    """A public sandbox without a server gives 502, and any other 403."""
    await gateway.admin.set_template("changing", {**PUBLIC, "public_ports": False})
    keyed = {"idempotency-key": "guessable"}
    private = [await create(gateway, "changing", network={"allowPublicTraffic": True})]
    await gateway.admin.set_template("changing", PUBLIC)
    reasons = [
        {"network": {"allowPublicTraffic": False}},
        {"network": {"allowPublicTraffic": "false"}},
        {"network": {"denyOut": ["0.0.0.0/0"]}},
        {"allow_internet_access": False},
        {"headers": keyed},
    ]
    private += [await create(gateway, "changing", **options) for options in reasons]
    assert (await create(gateway, "changing", headers=keyed)).id == private[-1].id
    private += [await fork(gateway, each) for each in private[:2] + private[-2:]]
    public = [await create(gateway, "changing")]
    public.append(await fork(gateway, public[0]))
    private.append(await fork(gateway, public[0], keyed))
    await gateway.node.features.kept.keeper().index.catch_up()
    assert [await status(gateway, each) for each in public] == [502] * len(public)
    assert [await status(gateway, each) for each in private] == [403] * len(private)
    assert [(await each.kept.info()).public for each in (public[0], private[0])] == [True, False]

    _server = await start_server(public[0].kept, SCRIPTED)
    async with raw(gateway.server, public[0], "/hold") as (reader, _):
        await reader.readuntil(b"first\r\n")
        await gateway.admin.set_template("changing", {**PUBLIC, "public_ports": False})
        assert await rest_of(reader) == b""
    assert await status(gateway, public[0]) == 403
    for each in public + private:
        await each.kept.kill()


SLOW_SERVER = """
import http.server, threading, time
class Slow(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        time.sleep(1.5); self.send_response(204); self.end_headers()
server = http.server.HTTPServer(("127.0.0.1", 8000), Slow)
"""


@pytest.mark.parametrize("template", ["public", "confined"])
async def test_visitor_gets_502_only_if_nothing_runs_that_could_respond(gateway, template, monkeypatch):
    monkeypatch.setattr("wetware.kept.node.ports.IDLE_SECONDS", 0.3)
    box = await create(gateway, template)
    job = "import subprocess as s; job = s.Popen(['python', '-c', code], stdout=s.PIPE)"
    values = {"code": f"{SLOW_SERVER}print(flush=True); server.serve_forever()"}
    assert (await box.kept.run(f"{job}; job.stdout.readline(); None", values=values, timeout=300)).ok
    assert await status(gateway, box) == 204
    thread = "threading.Thread(target=server.serve_forever, daemon=True).start()"
    assert (await box.kept.run(f"job.kill(); job.wait(){SLOW_SERVER}{thread}")).ok
    for content in None, bytes(100_000):
        answer = await visit(gateway, box, content=content)
        assert (answer.status_code, "started by a snippet" in answer.text) == (502, True)
    await box.kept.commands.start(["python", "-c", "import time; time.sleep(1000)"])
    assert await status(gateway, box) == 502  # a command cannot serve the snippet's port
    await box.kept.kill()


@pytest.mark.guarantee("visitors")
async def test_visitor_neither_wakes_a_sandbox_nor_extends_its_life(gateway):
    box = await create(gateway, "public", server=SCRIPTED)
    before = (await box.kept.info()).expires, awake(gateway, box).life.last_used
    async with gateway.node.features.kept.keeper().lock_of(Address(gateway.account, box.id)):
        assert await status(gateway, box) == 200
    closed = await visit(gateway, box, host=box.host.replace("8000", "8001", 1))
    assert (closed.status_code, "no server listens on port 8001" in closed.text) == (502, True)
    assert ((await box.kept.info()).expires, awake(gateway, box).life.last_used) == before

    async with raw(gateway.server, box, "/hold") as (reader, _):
        await reader.readuntil(b"first\r\n")
        await box.kept.pause(force=True)
        assert await rest_of(reader) == b""  # without the last chunk
    for _ in range(2):
        paused = await visit(gateway, box)
        assert (paused.status_code, "is paused" in paused.text) == (502, True)
    await box.kept.resume()  # it sleeps on
    assert "no server listens" in (await visit(gateway, box)).text
    assert not (await box.kept.info()).awake

    _server = await start_server(box.kept, SCRIPTED)
    async with raw(gateway.server, box, "/hold") as (reader, _):
        await reader.readuntil(b"first\r\n")
        await box.kept.kill()
        assert await rest_of(reader) == b""


@pytest.mark.guarantee("visitors")
async def test_visitors_use_up_neither_the_requests_nor_the_connections_of_the_owner(
    gateway, site, monkeypatch
):
    async with second_gateway(gateway, max_requests=4) as server, contextlib.AsyncExitStack() as held:

        async def hold(*lines):
            reader, _ = await held.enter_async_context(raw(server, site, "/hold", *lines))
            return (await reader.readline()).split()[1]

        token = f"{TRAFFIC}: {site.traffic}"
        assert [await hold() for _ in range(3)] == [b"200", b"200", b"429"]
        assert await hold(token) == b"429"
        other = await create(gateway, "public", headers={"x-api-key": await gateway.new_token()})
        async with raw(server, other, "/") as (reader, _):
            assert b" 502 " in await reader.readline()  # another account's visitor is admitted
        assert (await gateway.owner.get(f"{server.url}/sandboxes/{site.id}")).status_code == 200

        monkeypatch.setattr("wetware.host.sandbox_ports.MAX_VISITOR_CONNECTIONS", 2)
        assert await status(gateway, site) == 429
        assert not (await (await site.kept._ports()).connect(port=8000)).errno
    await until(lambda: status(gateway, site), lambda found: found == 200)


@pytest.mark.guarantee("visitors")
async def test_abandoned_and_idle_requests_end_at_both_sides(gateway, site, request):
    gc.disable()  # a reference cycle must not keep a connection
    request.addfinalizer(gc.enable)
    await site.kept.files.write("/tmp/left", "")
    async with raw(gateway.server, site, "/hold") as (reader, _):
        await reader.readuntil(b"first")
    await until(lambda: site.kept.files.read("/tmp/left"))
    worker = awake(gateway, site).place.process.fiber.sandbox
    async with raw(gateway.server, site, "/deaf", f"content-length: {3 << 20}", body=bytes(3 << 20)):
        await until(lambda: any(each._source and each._source._full for each in worker._streams.values()))

    async with second_gateway(gateway, page_idle_seconds=0.3) as server:
        async with raw(server, site, "/silent") as (reader, _):
            assert b" 504 " in await reader.readline()
        requests = ("/hold", ()), ("/socket", UPGRADE), ("/endless", ()), ("/deaf", ())
        for count, (path, lines) in enumerate(requests, 2):
            async with raw(server, site, path, *lines, "connection: close"):  # it reads nothing
                await until(lambda: server._guard.outcomes["visit"], count.__eq__)
                await until(lambda: not server._server.server_state.connections)
                await until(lambda: not visits(server))
    await until(lambda: len(worker._streams), lambda count: count == 3)  # those of the server's command


@pytest.mark.guarantee("visitors")
async def test_unread_response_counts_until_it_is_taken(gateway, site):
    response = b"HTTP/1.1 200 OK\r\ncontent-length: 60000\r\n\r\n" + b"a" * 60_000
    async with second_gateway(gateway) as server:
        server.sockets[0].setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 4096)
        async with raw(server, site, "/say", f"content-length: {len(response)}", body=response) as (
            reader,
            writer,
        ):
            writer.transport.pause_reading()
            await until(lambda: server._server.server_state.total_requests)
            assert visits(server) == 1
            writer.transport.resume_reading()
            await reader.readuntil(b"\r\n\r\n")
            await reader.readexactly(60_000)
            await until(lambda: not visits(server))


PAGE = """<script src=text.js></script><body><script>
const show = text => document.body.append(text, document.createElement("br"));
show(TEXT);
const socket = new WebSocket(`ws://${location.host}/`);
socket.onopen = () => socket.send("by socket");
socket.onmessage = event => show(event.data);
Promise.allSettled(%r.map(url => fetch(url).then(answer => answer.text())))
    .then(all => show(all.map(each => each.status).join()));
</script>"""


@pytest.mark.guarantee("pages")
@NEEDS_BROWSER
async def test_browser_shows_a_page_that_can_read_neither_the_api_nor_another_sandbox(
    gateway, site, tmp_path
):
    box = await create(gateway, "confined", server=SITE)
    api = f"{gateway.url}/health", f"http://localhost:{gateway.server.address.port}/health"
    await box.kept.files.write("/tmp/index.html", PAGE % ["/text.js", *api, f"http://{site.host}/"])
    async with (
        connect(key=KEY, runtime=gateway.runtime) as client,
        AsyncSandbox(id=box.id, cluster=client) as own,
    ):
        urls = f"http://{box.host}/", f"http://127.0.0.1:{await own.forward(8000)}/"
        async with opened(f"{gateway.url}/health", tmp_path) as browser:
            for number, url in enumerate(urls):
                for step, script in enumerate([f"location = {url!r}", "location.reload()"]):
                    await box.kept.files.write("/tmp/text.js", f"TEXT = 'version {number}.{step}'")
                    # By itself, a browser would cache an old file. A forward adds no header against that.
                    modified = (4e9 if number else 1e9) + step
                    assert (await box.kept.run(f"import os; os.utime('/tmp/text.js', ({modified},) * 2)")).ok
                    await browser.run(script)
                    await browser.shows(
                        f"version {number}.{step}", "BY SOCKET", "fulfilled" + ",rejected" * 3
                    )
        await own.kill()


async def test_access_log_has_the_owner_and_port_of_a_visit_but_not_its_path(gateway, site, tmp_path):
    log = tmp_path / "access.log"
    async with second_gateway(gateway, access_log=log) as server:
        async with raw(server, site, "/private-path", "connection: close") as (reader, _):
            status_line = await rest_of(reader)
        await until(log.read_text)
    line = json.loads(log.read_text())
    assert [line[name] for name in ("account", "sandbox", "port")] == [gateway.account, site.id[:8], 8000]
    assert (line["route"], line["status"]) == (None, int(status_line.split()[1]))
