"""The checks in front of every route."""

import asyncio
import contextlib
import re
import socket
import ssl

import httpx2
import pytest
from certificates import make_certificate
from gateways import routes_of, running_gateway
from starlette.responses import JSONResponse, StreamingResponse
from waiting import until

from wetware.errors import LocalError
from wetware.gateway.caller import caller_of
from wetware.gateway.server import HttpGateway
from wetware.gateway.settings import Settings
from wetware.tokens.credentials import Credential


def add_first_route(app, path, route):
    app.add_route(path, route, ["GET", "POST"])
    app.routes.insert(0, app.routes.pop())


def add_probes(gateway):
    """Add routes that need no guest. Return the list of the streams that are open."""
    streams = []

    async def probe(request):
        caller = caller_of(request)
        return JSONResponse([caller.session.account, caller.sandbox, caller.port, len(await request.body())])

    async def chunks():
        streams.append(1)
        try:
            yield b"first"
            await asyncio.Event().wait()
        finally:
            streams.pop()

    async def stream(_):
        return StreamingResponse(chunks())

    async def broken(_):
        raise RuntimeError("a confidential detail")

    for app in gateway.server.api, gateway.server.ports:
        for path, route in {"/probe": probe, "/files": probe, "/stream": stream, "/broken": broken}.items():
            add_first_route(app, path, route)
    return streams


@contextlib.asynccontextmanager
async def raw(gateway, content=b""):
    reader, writer = await asyncio.open_connection("127.0.0.1", gateway.server.address.port)
    with contextlib.closing(writer):
        writer.write(content)
        yield reader


def head(gateway, *lines, path="/probe"):
    first = [f"POST {path} HTTP/1.1", "host: localhost", f"x-api-key: {gateway.token}"]
    return "\r\n".join([*first, *lines, "", ""]).encode()


@pytest.mark.guarantee("tokens")
async def test_every_route_but_the_health_check_needs_a_valid_token(gateway):
    apps = (gateway.server.api, {}), (gateway.server.ports, {"e2b-sandbox-id": "a"})
    routes = [(route, headers) for app, headers in apps for route in routes_of(app)]
    assert {"/run_code", "/openapi.json", "/v1/answers", "/health"} < {route.path for route, _ in routes}
    for token in "", "nonsense", Credential.generate().text:
        async with gateway.client(token) as http:
            assert (await http.get("/health")).json() == {"status": "ok"}
            assert (await http.get("/health/")).status_code == 401
            for route, headers in routes:
                method, path = min(route.methods or ["POST"]), re.sub(r"{.*?}", "x", route.path)
                assert (await http.request(method, path, headers=headers)).status_code == 401, path


async def test_no_cache_may_store_a_response_of_a_route(gateway):
    add_probes(gateway)
    async with gateway.client() as http:
        for path, headers, status in [
            ("/v2/sandboxes", {}, 200),
            ("/files", {"e2b-sandbox-id": "a"}, 200),
            ("/stream", {}, 200),
            ("/health", {}, 200),
            ("/missing", {}, 404),
            ("/probe", {"host": "foreign.test"}, 403),
        ]:
            async with http.stream("GET", path, headers=headers) as response:
                assert (response.status_code, response.headers.get("cache-control")) == (status, "no-store")


async def test_node_that_refuses_the_gateway_is_not_the_fault_of_a_request(gateway, monkeypatch, caplog):
    async def refuse(*_):
        raise LocalError("node7 is too old")

    monkeypatch.setattr("wetware.tokens.client.TokenClient.open", refuse)
    async with gateway.client() as http:
        answers = [await http.get("/v2/sandboxes") for _ in range(2)]
    assert [(each.status_code, "node7" in each.text) for each in answers] == [(503, False)] * 2
    assert caplog.text.count("node7") == 1


def test_names_that_no_request_could_match_are_refused():
    for names in {"domain": "https://a.test"}, {"allow_host": ("*",)}, {"allow_origin": ("https://a.test/",)}:
        with pytest.raises(LocalError, match="use the form"):
            Settings(**names)


async def test_each_form_of_a_token_acts_as_its_account(gateway):
    add_probes(gateway)
    token = gateway.token
    async with gateway.client("") as http:
        for form in [
            {"headers": {"authorization": f"bearer {token}"}},
            {"headers": {"x-api-key": token}, "auth": ("user", "")},
            {"auth": ("token", token)},
        ]:
            assert (await http.get("/probe", **form)).json() == [gateway.account, "", 0, 0]
        two = [("x-api-key", token), ("x-api-key", await gateway.new_token())]
        assert (await http.get("/probe", headers=two)).status_code == 400


async def test_access_token_reaches_only_its_sandbox(gateway):
    add_probes(gateway)
    access = Credential.parse(gateway.token).access_token("abc")
    async with gateway.client(access) as http:
        assert (await http.get("/probe")).json() == [gateway.account, "abc", 0, 0]
        for headers in (
            {"host": "49983-abc.localhost"},
            {"e2b-sandbox-id": "abc", "e2b-sandbox-port": "49983"},
        ):
            assert (await http.get("/probe", headers=headers)).json()[1:3] == ["abc", 49983]
        for headers in [
            {"host": "49983-xyz.localhost"},
            {"host": "80-xyz.localhost", "e2b-traffic-access-token": access},
            {"e2b-sandbox-id": "xyz"},
            {"x-access-token": access.replace("_abc_", "_xyz_")},
        ]:
            assert (await http.get("/probe", headers=headers)).status_code == 401
        assert (await http.post("/run_code", json={"code": "1", "language": "python"})).status_code == 501


@pytest.mark.guarantee("http-requests")
async def test_foreign_hosts_and_origins_are_refused(tmp_path):
    names = {"domain": "box.test:8443", "allow_host": ("lb.test",), "allow_origin": ("https://app.test",)}
    async with running_gateway(tmp_path, **names) as gateway, gateway.client() as http:
        add_probes(gateway)
        for name, status, values in [
            ("host", 200, ["LB.test:1", "[::1]:2", "[::1]", "api.box.test", "49983-abc.box.test:8443"]),
            ("host", 403, ["other.test", "localhost.other.test", "1-abc.other.test", "x.box.test", ""]),
            ("origin", 200, [gateway.url, "https://app.test"]),
            ("origin", 403, ["null", "http://app.test", "http://127.0.0.1:1", "https://app.test.other.test"]),
        ]:
            for value in values:
                assert (await http.get("/probe", headers={name: value})).status_code == status, value


@pytest.mark.guarantee("http-requests")
async def test_large_bodies_and_headers_are_refused_before_they_are_complete(tmp_path):
    async with running_gateway(tmp_path, max_body=100, max_upload=200) as gateway, gateway.client() as http:
        add_probes(gateway)
        for headers, limit in ({}, 100), ({"e2b-sandbox-id": "a"}, 200):
            for _ in range(10):  # more than can be buffered at once
                assert (await http.post("/files", content=bytes(limit), headers=headers)).json()[3] == limit
            assert (await http.post("/files", content=bytes(limit + 1), headers=headers)).status_code == 413
        for content, status in [
            (head(gateway, "content-length: 101"), b"413"),
            (head(gateway, "transfer-encoding: chunked") + b"ff\r\n" + bytes(101), b"413"),
            (b"GET / HTTP/1.1\r\nx: " + b"y" * 66_000, b"431"),
            (b"nonsense\r\n", b"400"),
        ]:
            async with raw(gateway, content) as reader:
                assert (await reader.readline()).split()[1] == status


@pytest.mark.slow
@pytest.mark.parametrize("tls", [False, True])
async def test_refusal_reaches_a_client_that_sends_its_whole_body_before_it_reads(tmp_path, tls):
    certificate, key = make_certificate()
    (pem := tmp_path / "tls.pem").write_bytes(certificate + key)
    trusted, body = ssl.create_default_context(cadata=certificate.decode()), bytes(16 << 20)

    def send(request):
        plain = socket.create_connection(("127.0.0.1", gateway.server.address.port))
        with trusted.wrap_socket(plain, server_hostname="127.0.0.1") if tls else plain as link:
            link.sendall(request)
            with link.makefile("rb") as response:
                return response.read()[9:12]

    async with running_gateway(tmp_path, tls_cert=pem if tls else None) as gateway:
        sized = head(gateway, "connection: close", f"content-length: {len(body)}")
        chunked = head(gateway, "connection: close", "transfer-encoding: chunked")
        for request, status in [
            (sized + body, b"413"),
            (sized.replace(b"x-api-key", b"other") + body, b"401"),
            (chunked + b"%x\r\n%b\r\n0\r\n\r\n" % (len(body), body), b"413"),
        ]:
            assert await asyncio.to_thread(send, request) == status


@pytest.mark.slow
@pytest.mark.parametrize("connection", ["close", "keep-alive"])
@pytest.mark.parametrize("end", ["bytes", "time", "malformed", "new connection"])
async def test_discarding_the_body_of_a_stranger_ends(tmp_path, monkeypatch, caplog, connection, end):
    monkeypatch.setattr("wetware.gateway.connection._DISCARD_MARGIN_BYTES", 0 if end == "bytes" else 1 << 40)
    monkeypatch.setattr("wetware.gateway.connection.KEEP_ALIVE_SECONDS", 0.05 if end == "time" else 1000)
    async with running_gateway(tmp_path, max_body=10, max_upload=10, max_connections=1) as gateway:
        request = head(gateway, f"connection: {connection}", "transfer-encoding: chunked")
        reader, writer = await asyncio.open_connection("127.0.0.1", gateway.server.address.port)
        with contextlib.closing(writer):
            writer.write(request.replace(b"x-api-key", b"other"))
            assert b" 401 " in await reader.readuntil(b"}")
            if end == "new connection":
                async with gateway.client() as http:
                    assert (await http.get("/health")).status_code == 200
            while not writer.is_closing():
                writer.write(b"?" if end == "malformed" else b"1\r\nx\r\n")
                await asyncio.sleep(0.005)
            with contextlib.suppress(ConnectionError):
                await writer.wait_closed()
    assert "Traceback" not in caplog.text


async def test_rate_is_limited_for_each_token_with_its_access_tokens(tmp_path):
    async with running_gateway(tmp_path, rate=1e-6) as gateway, gateway.client() as http:
        add_probes(gateway)
        access = Credential.parse(gateway.token).access_token("a")
        tokens = gateway.token, gateway.token, access, await gateway.new_token()
        answers = [await http.get("/probe", headers={"x-api-key": each}) for each in tokens]
        assert [answer.status_code for answer in answers] == [200, 429, 429, 200]


async def test_overloaded_gateway_refuses_and_recovers_when_clients_disconnect(tmp_path):
    async with running_gateway(tmp_path, max_requests=2) as gateway, gateway.client() as http:
        streams = add_probes(gateway)
        second, third = [{"x-api-key": await gateway.new_token()} for _ in range(2)]
        async with http.stream("GET", "/stream"):
            assert (await http.get("/probe")).status_code == 429
            async with http.stream("GET", "/stream", headers=second):
                assert (await http.get("/probe", headers=third)).status_code == 503
                assert (await http.get("/health")).status_code == 200
        await until(lambda: not streams)
        assert (await http.get("/probe")).status_code == 200


async def test_new_connection_replaces_an_idle_one_but_not_a_busy_one(tmp_path):
    async with running_gateway(tmp_path, max_connections=1, head_seconds=1000) as gateway:
        streams = add_probes(gateway)
        async with raw(gateway) as idle, raw(gateway, head(gateway, path="/stream")) as busy:
            assert await idle.read() == b""
            await busy.readuntil(b"first")
            async with raw(gateway) as refused:
                assert b"too many connections" in await refused.read()
            assert streams


async def test_interrupted_stream_that_is_never_read_gives_up_its_connection(gateway, monkeypatch):
    async def endless():
        while True:
            yield bytes(1 << 20)

    add_first_route(gateway.server.api, "/flood", lambda _: StreamingResponse(endless()))
    connections = gateway.server._server.server_state.connections
    monkeypatch.setattr("wetware.gateway.connection.KEEP_ALIVE_SECONDS", 0.05)
    async with raw(gateway, head(gateway, path="/flood")):
        await until(lambda: any(each.flow.write_paused for each in connections))
        await gateway.node.features.tokens.service().registry.remove_token(gateway.token_id)
        await until(lambda: not connections)


async def test_request_of_a_client_that_has_not_read_its_responses_ends_the_connection(gateway):
    connections = gateway.server._server.server_state.connections
    reader, writer = await asyncio.open_connection("127.0.0.1", gateway.server.address.port)
    with contextlib.closing(writer):
        writer.write(request := b"GET /health HTTP/1.1\r\n\r\n")
        await reader.readuntil(b"}")
        writer.transport.pause_reading()
        [connection] = connections
        connection.transport.write(bytes(32 << 20))  # stands for many earlier responses
        writer.write(request)
        await until(lambda: not connections)


@pytest.mark.parametrize("part", ["head", "body"])
async def test_unfinished_request_times_out(tmp_path, part):
    async with running_gateway(tmp_path, **{f"{part}_seconds": 0.05}) as gateway:
        content = head(gateway, "content-length: 1") if part == "body" else b""
        async with raw(gateway, content) as reader:
            assert (await reader.readline())[9:12] == (b"408" if part == "body" else b"")


@pytest.mark.guarantee("revoked-tokens")
@pytest.mark.parametrize("sandbox", ["", "abc"])
async def test_revocation_in_the_store_ends_open_streams(gateway, sandbox):
    streams = add_probes(gateway)
    token = Credential.parse(gateway.token).access_token(sandbox) if sandbox else gateway.token
    async with gateway.client(token) as http, gateway.client(await gateway.new_token()) as other:
        async with http.stream("GET", "/stream") as response, other.stream("GET", "/stream"):
            await gateway.node.features.tokens.service().registry.remove_token(gateway.token_id)
            with pytest.raises(httpx2.RemoteProtocolError):
                await response.aread()
            assert len(streams) == 1
        assert (await http.get("/probe")).status_code == 401


async def test_failure_of_a_route_is_logged_but_not_sent(gateway, caplog):
    add_probes(gateway)
    async with gateway.client() as http:
        answer = await http.get("/broken")
    assert answer.json() == {"code": 500, "message": "the gateway has failed: see its log"}
    assert "a confidential detail" in caplog.text


@pytest.mark.guarantee("http-requests")
@pytest.mark.parametrize("address", ["0.0.0.0:0", "*:0"])
def test_listening_beyond_loopback_needs_tls_or_a_proxy(address):
    with pytest.raises(LocalError, match="--behind-proxy"):
        HttpGateway(Settings(listen=address))


async def test_tls_serves_the_names_of_the_domain(tmp_path):
    certificate, key = make_certificate("*.box.test")
    (pem := tmp_path / "tls.pem").write_bytes(certificate)
    with pytest.raises(LocalError, match="cannot load the certificate"):
        HttpGateway(Settings(tls_cert=pem))
    pem.write_bytes(certificate + key)
    trusted, name = ssl.create_default_context(cadata=certificate.decode()), "49983-abc.box.test"
    async with running_gateway(tmp_path, tls_cert=pem, domain="box.test") as gateway:
        add_probes(gateway)
        async with gateway.client(verify=trusted) as http:
            answer = await http.get("/probe", headers={"host": name}, extensions={"sni_hostname": name})
    assert answer.json()[1:3] == ["abc", 49983]
    assert gateway.environment["E2B_DOMAIN"] == "box.test"


@pytest.mark.parametrize("second", ["shutdown", "response"])
async def test_tls_connection_that_is_closed_twice_can_still_be_ended(tmp_path, second):
    certificate, key = make_certificate("box.test")
    (pem := tmp_path / "tls.pem").write_bytes(certificate + key)
    tls = {"ssl": ssl.create_default_context(cadata=certificate.decode()), "server_hostname": "box.test"}
    entered, release = asyncio.Event(), asyncio.Event()

    async def held(_):
        entered.set()
        await release.wait()
        return JSONResponse(1)

    async with running_gateway(tmp_path, tls_cert=pem) as gateway:
        add_first_route(gateway.server.api, "/held", held)
        state = gateway.server._server.server_state
        _, writer = await asyncio.open_connection("127.0.0.1", gateway.server.address.port, **tls)
        try:
            writer.transport._ssl_protocol._transport.pause_reading()  # so it never confirms the end of TLS
            writer.write(head(gateway, "connection: close", path="/held"))
            await entered.wait()
            [connection] = state.connections
            if second == "response":
                writer.write(b"x" * 66_000)
                await until(connection.transport.is_closing)
            release.set()
            await until(lambda: not state.tasks)
            if second == "shutdown":
                connection.shutdown()
            assert connection in connection.idle
            connection._expire(0)
            await until(lambda: connection.parser is None)
        finally:
            writer.transport.abort()
