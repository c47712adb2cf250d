"""A component's wasi:http requests go through its HTTP grant, and fail with the standard's error codes."""

import asyncio
import socket
from unittest.mock import Mock

import pytest
from http_components import FILLER, ISOLATIONS, Code, error_of
from isolated_node import ON_BOTH_NODES
from stream_server import stream_server
from web_server import WebServer, certificate

from wetware import Http, Limits
from wetware.capnp.client import hook_of
from wetware.errors import RemoteError
from wetware.process.reasons import Limit
from wetware.schema.http_capnp import Requester
from wetware.services.http import component_requests
from wetware.services.http.component_requests import serve_exchange
from wetware.services.outbound.dialer import Dialer
from wetware.services.tcp.channel_stream import ChannelStream
from wetware.wasm.streams.channel import Channel
from wetware.wasm.wasi2.http import exchange_records as records
from wetware.wasm.wasi2.http.bodies import HttpError, OutgoingBody
from wetware.wasm.wasi2.http.outgoing import Exchange

POST = 2


@pytest.fixture
async def node(shared_node, node_class):
    async with shared_node(node_class, runners=1, features=False) as node:
        yield node


def fetching(*, https=False, headers=(), **timeouts):
    """Return a command that prints the body of a response."""
    code = Code()
    response = code.response(code.send(code.request(https=https, headers=headers), **timeouts))
    code.copy(response, "response", code("get-stdout"))
    return code.command()


def posting(count, size=60_000, *, first=False, headers=(), finishes=True):
    """Return a command that posts `count` pieces, with `first` before it sends the request."""
    code = Code()
    request = code.request(headers=headers)
    code("outgoing-request.set-method", request, POST)
    body = code("outgoing-request.body", request).handle
    stream = code("outgoing-body.write", body).handle
    future = None if first else code.send(request)
    with code.repeat(count):
        code.write(stream, FILLER, size)
    if finishes:
        code.finish(body, stream)
    else:
        code.drop("output-stream", stream)
        code.drop("outgoing-body", body)
    code.copy(code.response(future or code.send(request)), "response", code("get-stdout"))
    return code.command()


async def run(node, program, **spec):
    process = await node.spawn(program, stdout="capture", **spec)
    return error_of(await process.wait()), await process.stdout.read()


@pytest.mark.slow
@pytest.mark.parametrize("isolation", ISOLATIONS)
async def test_request_gets_the_secret_headers_of_its_grant_and_a_long_response(node, isolation):
    async with WebServer({"/": b"u" * 700_000}) as server:
        http = Http(f"api.test={server.at}", secrets={"api.test": {"Authorization": "key"}})
        program = fetching(headers=[(b"authorization", b"mine"), (b"X-Own", b"1")])
        assert await run(node, program, http=http, isolation=isolation) == (0, b"u" * 700_000)
    (asked,) = server.asked
    assert (asked.method, asked.headers["authorization"], asked.headers["x-own"]) == ("GET", "key", "1")
    assert not {"transfer-encoding", "content-length"} & asked.headers.keys()


@pytest.mark.slow
async def test_get_with_a_connect_timeout_declares_no_body(node):
    async with WebServer({"/": "hello"}) as server:
        assert await run(node, fetching(connect=600), http=f"api.test={server.at}") == (0, b"hello")
    assert not {"transfer-encoding", "content-length"} & server.asked[0].headers.keys()


@pytest.mark.guarantee("wasi-http")
@pytest.mark.parametrize("isolation", ISOLATIONS)
async def test_wasi_http_reaches_only_the_hosts_of_the_http_grant(node, isolation):
    async with WebServer({"/": "hello"}) as server:
        tcp, other = f"api.test:80={server.at}", f"other.test={server.at}"
        only_posts = Http(f"api.test={server.at}", methods=["POST"])
        for grants in ({}, {"tcp": tcp}, {"tcp": tcp, "http": other}, {"http": only_posts}):
            assert await run(node, fetching(), isolation=isolation, **grants) == ("HTTP-request-denied", b"")
        assert server.connections == 0


@pytest.mark.parametrize("isolation", ISOLATIONS)
async def test_plugin_sends_requests_during_its_calls(node, isolation):
    code = Code()
    code.copy(code.response(code.send(code.request())), "response", code("get-stdout"))
    async with WebServer({"/": "hello"}) as server:
        spec = {"http": f"api.test={server.at}", "isolation": isolation, "stdout": "pipe"}
        process = await node.spawn(code.plugin(), **spec)
        tasks = await process.capability()
        assert [await tasks.run(), await tasks.run()] == [None, None]
        process.kill()
        assert await process.stdout.read() == b"hellohello"


@pytest.mark.guarantee("wasi-http")
@ON_BOTH_NODES
@pytest.mark.slow
async def test_https_request_is_encrypted_although_a_tcp_grant_has_the_host(node, tmp_path):
    serving, trusting = certificate(tmp_path, "api.test")
    async with WebServer({"/": "secret"}, serving) as server:
        grants = {"http": Http(f"api.test={server.at}", tls=trusting), "tcp": f"api.test:443={server.at}"}
        assert await run(node, fetching(https=True), **grants) == (0, b"secret")
        _, doubting = certificate(tmp_path, "api.test")
        http = Http(f"api.test={server.at}", tls=doubting)
        assert await run(node, fetching(https=True), http=http) == ("TLS-certificate-error", b"")


@pytest.mark.slow
@pytest.mark.parametrize("isolation", ISOLATIONS)
@pytest.mark.parametrize("first", [False, True])
async def test_long_body_is_sent_also_if_it_is_written_before_its_request(node, first, isolation):
    async with WebServer({"/": "thanks"}) as server:
        spec = {"http": f"api.test={server.at}", "isolation": isolation}
        assert await run(node, posting(12, first=first), **spec) == (0, b"thanks")
    assert server.asked[0].body == b"x" * 720_000


@pytest.mark.guarantee("wasi-http")
@ON_BOTH_NODES
@pytest.mark.slow
@pytest.mark.parametrize(
    "options", [{"finishes": False}, {"headers": [(b"content-length", b"11")]}], ids=["dropped", "short"]
)
async def test_incomplete_body_never_reaches_the_server_as_complete(node, options):
    completed = []

    async def answer(asked):
        completed.append(asked)
        return "thanks"

    async with WebServer({"/": answer}) as server:
        outcome = await run(node, posting(1, 10, **options), http=f"api.test={server.at}")
    assert (outcome, completed) == (("HTTP-request-body-size", b""), [])


@pytest.mark.parametrize("is_flushed", [False, True])
def test_body_finishes_only_if_its_stream_has_passed_on_all_bytes(is_flushed):
    caller, sink = Mock(), Mock()
    body = OutgoingBody(caller, "response", None)
    body.attach(sink)
    _, stream = body.open_stream(caller)
    sink.has_space.return_value = False
    stream.write_all(caller, b"last")
    sink.has_space.return_value = True
    if is_flushed:
        stream.flush(caller)
    stream.drop()
    assert (body.finish(caller, None)[0], sink.abort.called) == (is_flushed, not is_flushed)


def test_error_that_a_poll_finds_is_reported_by_the_next_write():
    caller, body = Mock(), OutgoingBody(Mock(), "request", None)
    body.attach(Mock(has_space=Mock(side_effect=HttpError(("HTTP-request-denied", None)))))
    _, stream = body.open_stream(caller)
    assert stream.ready(caller)
    with pytest.raises(HttpError, match="denied"):
        stream.writable_byte_count(caller)


@pytest.mark.slow
async def test_body_that_is_too_long_to_wait_for_its_request_fails(node, monkeypatch):
    monkeypatch.setattr("wetware.wasm.wasi2.http.bodies.MAX_UNSENT_BYTES", 100_000)
    async with WebServer({"/": "thanks"}) as server:
        outcome = await run(node, posting(5, first=True), http=f"api.test={server.at}")
    assert outcome == ("HTTP-request-body-size", b"")


async def test_upload_does_not_wait_for_a_node_that_has_the_response():
    channel = Channel()
    exchange = Exchange(Mock(), Mock(), channel, Mock(method=("post", None)), b"")
    while exchange.has_space():
        exchange.send(bytes(60_000), last=False)
    channel.feed(records.encode_record(records.HEAD, records.RESPONSE_HEAD.pack(413)))
    assert exchange.has_space()


def sending(content, *, closes=True):
    """Return a server that answers with these bytes."""

    async def serve(reader, writer):
        await reader.readuntil(b"\r\n\r\n")
        writer.write(content)
        if not closes:
            await reader.read()
        writer.close()

    return stream_server(serve)


HALF = b"HTTP/1.1 200 OK\r\ncontent-length: 8\r\n\r\nhalf"


@pytest.mark.guarantee("wasi-http")
@ON_BOTH_NODES
@pytest.mark.slow
@pytest.mark.parametrize(
    ("content", "limits", "expected"),
    [
        (HALF, {}, ("HTTP-response-incomplete", b"half")),
        (b"", {}, ("connection-terminated", b"")),
        (b"nonsense\r\n\r\n", {}, ("HTTP-protocol-error", b"")),
        (HALF + b"more", {"response_bytes": 5}, ("HTTP-response-body-size", b"")),
        (b"HTTP/1.1 403 Forbidden\r\ncontent-length: 2\r\n\r\nno", {}, (0, b"no")),
    ],
)
async def test_failed_response_has_its_error_code(node, content, limits, expected):
    async with sending(content) as port:
        assert await run(node, fetching(), http=Http(f"api.test=127.0.0.1:{port}", **limits)) == expected


@pytest.mark.slow
async def test_failed_connection_has_its_error_code(node):
    async def resolve(_host, _port):
        raise RemoteError("no such host").with_code("host-not-found")

    async def hang(_address, _port):
        await asyncio.Event().wait()

    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        granted = f"api.test=127.0.0.1:{closed.getsockname()[1]}"
        assert await run(node, fetching(), http=granted) == ("connection-refused", b"")
    unknown, silent = Http("api.test", dialer=Dialer(resolve)), Http(granted, dialer=Dialer(connect=hang))
    assert await run(node, fetching(), http=unknown) == ("destination-not-found", b"")
    assert await run(node, fetching(connect=0.01), http=silent) == ("connection-timeout", b"")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("content", "timeouts", "expected"),
    [
        (b"", {"first_byte": 0.01}, ("connection-read-timeout", b"")),
        (HALF, {"between_bytes": 0.01}, ("connection-read-timeout", b"half")),
        (HALF + b"more", {"connect": 200, "first_byte": 200, "between_bytes": 200}, (0, b"halfmore")),
    ],
)
async def test_timeouts_of_a_request_apply(node, content, timeouts, expected):
    async with sending(content, closes=False) as port:
        assert await run(node, fetching(**timeouts), http=f"api.test=127.0.0.1:{port}") == expected


@pytest.mark.slow
async def test_request_whose_body_never_begins_is_still_checked_and_timed(node, monkeypatch):
    monkeypatch.setattr(component_requests, "_GATHER_SECONDS", 0)
    code = Code()
    code("outgoing-request.set-method", request := code.request(), POST)
    code("outgoing-request.body", request)
    code.response(code.send(request))
    async with WebServer({"/": "thanks"}) as server:
        assert await run(node, code.command(), http=f"other.test={server.at}") == ("HTTP-request-denied", b"")
        http = Http(f"api.test={server.at}", seconds=0.05)
        assert await run(node, code.command(), http=http) == ("HTTP-response-timeout", b"")
        assert await run(node, posting(3), http=f"api.test={server.at}") == (0, b"thanks")


@pytest.mark.parametrize("isolation", ISOLATIONS)
@pytest.mark.parametrize("how", ["kill", "revoke"])
async def test_kill_or_revocation_ends_a_request_in_progress(node, how, isolation):
    closed = asyncio.Event()

    async def serve(reader, writer):
        await reader.readuntil(b"\r\n\r\n")
        writer.write(HALF)
        await reader.read()
        closed.set()
        writer.close()

    async with stream_server(serve) as port:
        http = Http(f"api.test=127.0.0.1:{port}")
        process = await node.spawn(fetching(), http=http, stdout="pipe", isolation=isolation)
        assert await process.stdout.read(4) == b"half"
        if how == "kill":
            process.kill()
        else:
            http.revoke()
            assert error_of(await process.wait()) == "HTTP-response-incomplete"
        await closed.wait()


@pytest.mark.guarantee("wasi-http")
@ON_BOTH_NODES
@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "value", "case"),
    [(b"a", b"b\r\nc: d", 0), (b"a: b\r\nc", b"d", 0), (b"Host", b"a", 1), (b"transfer-encoding", b"a", 1)],
)
async def test_header_that_could_split_or_redirect_a_message_is_refused(node, name, value, case):
    code = Code()
    refusal = code("fields.append", code("fields"), name, value)
    code("exit-with-code", f"(i32.add {refusal.byte()} (i32.shl {refusal.byte(1)} (i32.const 1)))")
    assert await run(node, code.command()) == (1 + 2 * case, b"")


@pytest.mark.guarantee("wasi-http")
@ON_BOTH_NODES
async def test_headers_are_bounded(node):
    code = Code()
    fields = code("fields")
    with code.repeat():
        code("fields.append", fields, b"a", FILLER, 1000)
    assert "too many HTTP headers" in str(await (await node.spawn(code.command())).monitor())


@pytest.mark.guarantee("wasi-http")
@ON_BOTH_NODES
@pytest.mark.parametrize("what", ["headers", "bodies", "requests"])
async def test_headers_and_bodies_count_towards_the_memory_limit(node, what):
    code = Code()
    code("fields.append", fields := code("fields"), b"a", FILLER, 60_000)
    with code.repeat(200):
        if what == "headers":
            code("fields.clone", fields)
        else:
            request = code.request()
            code("outgoing-request.set-method", request, POST)
            body = code("outgoing-request.body", request).handle
            if what == "bodies":
                code.write(code("outgoing-body.write", body).handle, FILLER, 60_000)
            else:
                code.send(request)  # it waits for its body
    grants = {"http": "api.test=127.0.0.1:1"} if what == "requests" else {}
    process = await node.spawn(code.command(), limits=Limits(memory=2 << 20), **grants)
    reason = await process.monitor()
    assert isinstance(reason, Limit)
    assert f"HTTP {what}" in str(reason)


@pytest.mark.slow
async def test_dropped_headers_and_bodies_are_no_longer_charged(node):
    code = Code()
    code("fields.append", fields := code("fields"), b"a", FILLER, 60_000)
    with code.repeat(60):
        request = code("outgoing-request", code("fields.clone", fields))
        body = code("outgoing-request.body", request).handle
        code.write(stream := code("outgoing-body.write", body).handle, FILLER, 60_000)
        for resource in (("output-stream", stream), ("outgoing-body", body), ("outgoing-request", request)):
            code.drop(*resource)
    assert await run(node, code.command(), limits=Limits(memory=2 << 20)) == (0, b"")


class Guest:
    def call_on_loop(self, callback):
        asyncio.get_running_loop().call_soon(callback)


async def test_closed_stream_keeps_nothing_of_an_aborted_upload():
    channel = Channel()
    stream = ChannelStream(channel, lambda: None, lambda _count: None)
    channel.writer.write(Guest(), bytes(200_000))
    await stream.read(1)
    stream.close()
    assert stream.held_bytes == 0


def head(*words):
    timeouts = records.REQUEST_HEAD.pack(*[records.NO_TIMEOUT] * 3)
    payload = timeouts + records.encode_words(words)
    return records.encode_record(records.HEAD, payload) + records.encode_record(records.END, b"")


@pytest.mark.guarantee("wasi-http")
@pytest.mark.parametrize(
    ("content", "case"),
    [
        (records.RECORD_HEADER.pack(records.HEAD, 1 << 31), "HTTP-protocol-error"),
        (records.encode_record(records.HEAD, b"short"), "HTTP-protocol-error"),
        (head(b"GET"), "HTTP-protocol-error"),
        (head(b"GET", b"file:///a"), "HTTP-request-URI-invalid"),
        (head(b"GET", b"http://api.test/\xff\r\n\0"), "HTTP-request-URI-invalid"),
        (head(b"GET / HTTP/1.1\r\n", b"http://api.test/"), "HTTP-request-denied"),
        (head(b"GET", b"http://api.test/", b"a", b"b\r\nc: d"), "HTTP-request-denied"),
        (head(b"GET", b"http://api.test/", *[b"a"] * 1000), "HTTP-request-header-section-size"),
    ],
    ids=range(8),
)
async def test_invalid_records_from_a_worker_send_nothing(content, case):
    channel = Channel()
    channel.writer.write(Guest(), content)
    channel.writer.close()
    async with WebServer({}) as server:
        stream = ChannelStream(channel, lambda: None, lambda _count: None)
        await serve_exchange(stream, Requester(hook_of(Http(f"api.test={server.at}"))))
        assert server.connections == 0
    assert channel.reader.read(Guest(), 1000) == records.encode_record(records.ERROR, case.encode())
