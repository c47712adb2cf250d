"""One table of cases from RFC 9110 and 9112, for each HTTP server, and clients that offer HTTP/2.

Each server sends back the body of a request. It responds to `/204` and `/304` with that status, and tries to
add a body. All but the server of `admin/` respond to `/stream` without a length.
"""

import asyncio
import contextlib
import shutil
import subprocess
from dataclasses import dataclass

import h11
import pytest
import pytest_asyncio
from gateways import run_client, running_gateway
from port_servers import start_server
from starlette import responses

from wetware.admin.http_server import HttpServer, Response
from wetware.cluster.net.addresses import Address
from wetware.gateway.sessions import EmbeddedBackend
from wetware.tokens.client import TokenClient
from wetware.tokens.credentials import Credential

pytestmark = [pytest.mark.slow, pytest.mark.asyncio(loop_scope="module")]

WAIT_SECONDS = 60
APPLICATION = """
async def app(scope, receive, send):
    if scope["type"] != "http":
        return
    body, more = b"", True
    while more:
        message = await receive()
        if message["type"] != "http.request":
            return
        body, more = body + message["body"], message["more_body"]
    name = scope["path"][1:]
    await send({"type": "http.response.start", "status": int(name) if name.isdigit() else 200, "headers": []})
    await send({"type": "http.response.body", "body": body, "more_body": name == "stream"})
    if name == "stream":
        await send({"type": "http.response.body"})
"""
IN_SANDBOX = r"""
import contextlib, socket
listener = socket.create_server(("127.0.0.1", 8000))
print("up", flush=True)
while True:
    with listener.accept()[0] as link, link.makefile("rb") as stream, contextlib.suppress(Exception):
        name = stream.readline().split()[1][1:]
        headers = dict(line.strip().split(b": ", 1) for line in iter(stream.readline, b"\r\n"))
        body = stream.read(int(headers.get(b"content-length", 0)))
        framing = b"content-length: %d\r\n" % (len(body) + (name == b"short"))
        if name in (b"stream", b"cut"):
            framing = b"transfer-encoding: chunked\r\n"
            body = b"%x\r\n%b\r\n" % (len(body), body) + (b"0\r\n\r\n" if name == b"stream" else b"")
        link.sendall(b"HTTP/1.1 %b OK\r\n%b\r\n%b" % (name if name.isdigit() else b"200", framing, body))
"""
JAVA_CLIENT = """
import java.net.URI;
import java.net.http.*;

public class Post {
    public static void main(String[] words) throws Exception {
        var client = HttpClient.newHttpClient();
        var sized = HttpRequest.BodyPublishers.ofString("hello");
        for (int at = 1; at < words.length; at++) {
            for (var body : java.util.List.of(sized, HttpRequest.BodyPublishers.fromPublisher(sized))) {
                var request = HttpRequest.newBuilder(URI.create(words[at])).header("x-api-key", words[0]);
                var text = HttpResponse.BodyHandlers.ofString();
                System.out.println(client.send(request.POST(body).build(), text).body());
            }
        }
    }
}
"""


@dataclass(frozen=True)
class Case:
    """A request, and the allowed responses.

    Attributes:
        headers: the header lines, besides `hosts` and the token.
        statuses: the allowed statuses.
        echo: the body of a response with status 200.
        keeps: whether the connection serves a further request, if the request is not refused.
        is_cut: whether the client stops sending in the middle of the request.
    """

    headers: tuple[str, ...] = ()
    body: bytes = b""
    statuses: tuple[int | None, ...] = (200,)
    echo: bytes = b"hello"
    line: str = "POST /echo HTTP/1.1"
    hosts: tuple[str, ...] = ("host: HOST",)
    keeps: bool = True
    is_cut: bool = False


SIZED = "content-length: 5"
CHUNKED = "transfer-encoding: chunked"
CHUNKS = b"2\r\nhe\r\n3\r\nllo\r\n0\r\n\r\n"
HIDDEN = b"GET /204 HTTP/1.1\r\nhost: localhost\r\n\r\n"
OLD = "POST /echo HTTP/1.0"
BAD = (400,)
UNSUPPORTED = (400, 501)
BAD_OR_REPAIRED = (400, 200)
CASES = {
    "sized": Case((SIZED,), b"hello"),
    "chunked": Case((CHUNKED,), CHUNKS),
    "no body": Case(echo=b""),
    "empty body": Case(("content-length: 0",), echo=b""),
    "large body": Case(("content-length: 60000",), bytes(60_000), echo=bytes(60_000)),
    "request as body": Case((f"content-length: {len(HIDDEN)}",), HIDDEN, echo=HIDDEN),
    "chunk extension": Case((CHUNKED,), b"5;a=b\r\nhello\r\n0\r\n\r\n"),
    "trailer": Case((CHUNKED,), b"5\r\nhello\r\n0\r\nhost: other\r\n\r\n"),
    "coding in capitals": Case(("Transfer-Encoding: Chunked",), CHUNKS),
    "continue, sized": Case((SIZED, "expect: 100-continue"), b"hello"),
    "continue, chunked": Case((CHUNKED, "expect: 100-continue"), CHUNKS),
    "close": Case((SIZED, "connection: close"), b"hello", keeps=False),
    "websocket with a body": Case((SIZED, "connection: upgrade", "upgrade: websocket"), b"hello"),
    "cut, sized": Case((SIZED,), b"he", (400, None), is_cut=True),
    "cut before the body": Case((SIZED,), b"", (400, None), is_cut=True),
    "cut before the last chunk": Case((CHUNKED,), b"5\r\nhello\r\n", (400, None), is_cut=True),
    "both lengths": Case((SIZED, CHUNKED), CHUNKS, BAD),
    "both lengths, zero last": Case((CHUNKED, "content-length: 0"), CHUNKS, BAD),
    "two lengths": Case((SIZED, "content-length: 6"), b"hello!", BAD),
    "same length twice": Case((SIZED, SIZED), b"hello", BAD_OR_REPAIRED),
    "length with many zeros": Case((f"content-length: {'0' * 5000}5",), b"hello", BAD_OR_REPAIRED),
    **{
        f"length {text!r}": Case((f"content-length: {text}",), b"hello", BAD)
        for text in ("", "+5", "-5", "0x5", "5 5", "5, 6", "0_5", "9" * 30)
    },
    **{
        f"coding {text!r}": Case((f"transfer-encoding: {text}",), CHUNKS, UNSUPPORTED)
        for text in ("", "gzip", "identity", "xchunked", "gzip, chunked", "chunked, gzip", "chunked, chunked")
    },
    "two codings": Case(("transfer-encoding: gzip", CHUNKED), CHUNKS, UNSUPPORTED),
    "chunked twice": Case((CHUNKED, CHUNKED), CHUNKS, UNSUPPORTED),
    **{
        f"chunk size {text!r}": Case((CHUNKED,), text + b"\r\nhello\r\n0\r\n\r\n", BAD)
        for text in (b"", b"x", b"-5", b"0x5", b" 5", b"4", b"5\n", b"f" * 30)
    },
    "obs-fold": Case(("transfer-encoding:", " chunked"), CHUNKS, BAD_OR_REPAIRED),
    "obs-fold hides a length": Case(("a: b", " content-length: 5"), b"", BAD_OR_REPAIRED, echo=b""),
    "space before a colon": Case(("content-length : 5",), b"hello", BAD),
    "tab before a colon": Case(("transfer-encoding\t: chunked",), CHUNKS, BAD),
    "bare CR": Case(("a: b\rcontent-length: 5",), b"hello", BAD),
    "NUL": Case(("a: \0",), statuses=BAD),
    "no host": Case(hosts=(), statuses=BAD),
    "same host twice": Case(hosts=("host: HOST",) * 2, statuses=BAD),
    "two hosts": Case(hosts=("host: HOST", "host: other"), statuses=BAD),
    "invalid host": Case(hosts=("host: a@HOST",), statuses=BAD),
    "absolute target": Case((SIZED,), b"hello", line="POST http://HOST/echo HTTP/1.1", hosts=("host: a",)),
    "CONNECT": Case(line="CONNECT HOST:80 HTTP/1.1", statuses=UNSUPPORTED),
    "CONNECT to a path": Case(line="CONNECT /echo HTTP/1.1", statuses=UNSUPPORTED),
    "HTTP/2.0": Case(line="POST /echo HTTP/2.0", statuses=(400, 505)),
    "HTTP/1.0": Case((SIZED,), b"hello", line=OLD, keeps=False),
    "HTTP/1.0, stream": Case((SIZED,), b"hello", line="POST /stream HTTP/1.0", keeps=False),
    "HTTP/1.0, continue": Case((SIZED, "expect: 100-continue"), b"hello", line=OLD, keeps=False),
    "HTTP/1.0, chunked": Case((CHUNKED, "connection: keep-alive"), CHUNKS, line=OLD, keeps=False),
    "stream": Case((SIZED,), b"hello", line="POST /stream HTTP/1.1"),
    "HEAD": Case((SIZED,), b"hello", line="HEAD /echo HTTP/1.1", echo=b""),
    "HEAD, stream": Case((SIZED,), b"hello", line="HEAD /stream HTTP/1.1", echo=b""),
    "204": Case((SIZED,), b"hello", (204,), line="POST /204 HTTP/1.1"),
    "304": Case((SIZED,), b"hello", (304,), line="POST /304 HTTP/1.1"),
}
OFFERS = {"plain": (), "h2c": ("connection: Upgrade, HTTP2-Settings", "upgrade: h2c", "http2-settings: AAMA")}


async def endless():
    yield b"first part"
    await asyncio.Future()


async def route(request):
    name = request.path_params["name"]
    body = await request.body()
    if name in ("stream", "endless"):
        return responses.StreamingResponse([body] if name == "stream" else endless())
    return responses.Response(status_code=int(name)) if name.isdigit() else responses.Response(body)


async def answer(request):
    name = request.path[1:]
    return Response(int(name) if name.isdigit() else 200, request.body)


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def servers(tmp_path_factory):
    """The port, the host name and a token for each server."""
    folder = tmp_path_factory.mktemp("conformance")
    (folder / "echo.py").write_text(APPLICATION)
    async with (
        running_gateway(folder) as gateway,
        gateway.client() as owner,
        HttpServer(Address("127.0.0.1", 0), answer) as admin,
    ):
        gateway.server.api.add_route("/{name}", route, methods=["POST", "HEAD"])
        gateway.server.api.routes.insert(0, gateway.server.api.routes.pop())
        template = {"accounts": "all", "isolation": "shared", "public_ports": True, "idle": "1h"}
        await gateway.admin.set_template("public", template)
        made = await owner.post("/v2/sandboxes", json={"templateID": "public", "timeout": 3000})
        name = made.json()["sandboxID"]
        token = Credential.parse(gateway.token)
        session = await EmbeddedBackend(gateway.node).ask(lambda node: TokenClient.open(node, token))
        _command = await start_server(session.sandboxes[name], IN_SANDBOX)
        process = await gateway.node.spawn(folder / "echo.py", serve="127.0.0.1:0")
        assert await process.site.ready()
        yield {
            "gateway": (gateway.server.address.port, "localhost", gateway.token),
            "port": (gateway.server.address.port, f"8000-{name}.localhost", gateway.token),
            "serving": (int(process.site.address.rpartition(":")[2]), "localhost", gateway.token),
            "admin": (admin.port, "localhost", gateway.token),
        }


@contextlib.asynccontextmanager
async def connected(server):
    reader, writer = await asyncio.open_connection("127.0.0.1", server[0])
    with contextlib.closing(writer):
        async with asyncio.timeout(WAIT_SECONDS):
            yield reader, writer


def head_of(case, server, offer=()):
    _, host, token = server
    lines = "\r\n".join([case.line, *case.hosts, *offer, *case.headers]).replace("HOST", host)
    return f"{lines}\r\nx-api-key: {token}\r\n\r\n".encode()


async def read_response(reader, method):
    """Return the status, the headers and the body. The status is None if the connection ends before it."""
    parser = h11.Connection(h11.CLIENT)
    parser.send(h11.Request(method=method, target="/", headers=[("host", "a")]))
    try:
        parser.receive_data(await reader.readuntil(b"\r\n\r\n"))
    except asyncio.IncompleteReadError, ConnectionResetError:
        return None, {}, b""
    head = parser.next_event()
    body = b""
    while head.status_code >= 200 and not isinstance(event := parser.next_event(), h11.EndOfMessage):
        if event is h11.NEED_DATA:
            parser.receive_data(await reader.read(1 << 16))
        else:
            body += event.data
    assert parser.trailing_data[0] == b""
    return head.status_code, dict(head.headers), body


async def check(case, server, offer, *, apart):
    method, _, version = case.line.split()
    async with connected(server) as (reader, writer):
        head = head_of(case, server, offer)
        if apart:
            writer.write(head)
            if "expect: 100-continue" in case.headers and version == "HTTP/1.1":
                assert (await read_response(reader, method))[0] == 100
            await asyncio.sleep(0.01)
        writer.write(case.body if apart else head + case.body)
        if case.is_cut:
            writer.write_eof()
        status, headers, body = await read_response(reader, method)
        if status == 100 and version == "HTTP/1.1" and not apart:
            status, headers, body = await read_response(reader, method)
        assert status in case.statuses, body
        if status == 200:
            assert body == case.echo
        if version == "HTTP/1.0" or status == 204:
            assert b"transfer-encoding" not in headers
        if status == 204:
            assert b"content-length" not in headers
        if case.is_cut:
            return
        is_open = case.keeps and status < 400
        assert (b"close" in headers.get(b"connection", b"")) != is_open
        writer.write(head_of(CASES["sized"], server, offer) + b"again")
        status, _, body = await read_response(reader, "POST")
        assert (status, body) == ((200, b"again") if is_open else (None, b""))


@pytest.mark.guarantee("framing")
@pytest.mark.parametrize("name", CASES)
@pytest.mark.parametrize("server", ["gateway", "port", "serving", "admin"])
async def test_server_follows_the_rfcs_with_and_without_an_offer_to_upgrade(servers, server, name, caplog):
    case = CASES[name]
    for offer in OFFERS.values():
        await check(case, servers[server], offer, apart=False)
        if case.statuses[0] < 400:  # a refusal may become a reset if input follows it
            await check(case, servers[server], offer, apart=True)
    assert not caplog.text


@pytest.mark.parametrize("rest", ["", " HTTP/1.0", " HTTP/1.1", " HTTP/1.1\r\nhost: ::1:80"])
async def test_gateway_answers_a_health_check_without_a_valid_host(servers, rest):
    async with connected(servers["gateway"]) as (reader, writer):
        writer.write(f"GET /health{rest}\r\n\r\n".encode())
        assert (await read_response(reader, "GET"))[0] == 200


async def test_stream_that_a_half_close_cuts_never_looks_complete(servers):
    async with connected(servers["gateway"]) as (reader, writer):
        writer.write(head_of(Case(line="POST /endless HTTP/1.0"), servers["gateway"]))
        await reader.readuntil(b"first part")
        writer.write_eof()
        with pytest.raises(ConnectionResetError):
            await reader.read()


@pytest.mark.parametrize("version", ["1.0", "1.1"])
@pytest.mark.parametrize("path", ["/cut", "/short"])
async def test_cut_response_of_a_sandbox_never_looks_complete(servers, path, version):
    async with connected(servers["port"]) as (reader, writer):
        writer.write(head_of(Case((SIZED,), line=f"POST {path} HTTP/{version}"), servers["port"]) + b"hello")
        try:
            status, _, _ = await read_response(reader, "POST")
        except h11.RemoteProtocolError, ConnectionResetError:
            status = None
        assert status is None


@pytest.mark.skipif(not shutil.which("curl"), reason="needs curl")
@pytest.mark.parametrize("server", ["gateway", "port", "serving", "admin"])
async def test_curl_offers_http_2_and_its_body_arrives(servers, server):
    if b"HTTP2" not in await asyncio.to_thread(subprocess.check_output, ["curl", "--version"]):
        pytest.skip("needs curl with HTTP/2")
    port, host, token = servers[server]
    options = "-sS", "--http2", "-d", "hello", "-H", f"host: {host}", "-H", f"x-api-key: {token}"
    url = f"http://127.0.0.1:{port}/echo"
    assert await run_client({}, "curl", *options, url, url) == "hello" * 2


@pytest.mark.skipif(not shutil.which("javac"), reason="needs a JDK")
async def test_default_client_of_java_offers_http_2_and_its_body_arrives(servers, tmp_path):
    (tmp_path / "Post.java").write_text(JAVA_CLIENT)
    (tmp_path / "hosts").write_text(f"127.0.0.1 localhost {servers['port'][1]}\n")
    urls = [f"http://{host}:{port}/echo" for port, host, _ in servers.values()]
    command = "java", "-Djdk.net.hosts.file=hosts", "Post.java", servers["gateway"][2], *urls
    assert (await run_client({}, *command, cwd=tmp_path)).split() == ["hello"] * 2 * len(urls)
