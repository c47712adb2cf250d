"""Requests through the HTTP capability: grant checks, requests and responses. The server is on loopback."""

import asyncio
import gc
import gzip
import threading
import weakref

import pytest
from stream_server import stream_server
from waiting import until
from web_server import WebServer, certificate

from wetware.capnp.client import Client, hook_of
from wetware.capnp.rpc.vat import Vat
from wetware.errors import BrokenError, LimitError, LocalError, RemoteError, WetwareError
from wetware.schema.http_capnp import LoopbackGrants, Requester
from wetware.schema.tcp_capnp import ByteSource_Server
from wetware.services.capstore.liveness import PING_INTERFACE_ID, is_alive
from wetware.services.http import connections, exchange, sender
from wetware.services.http.capability import Http
from wetware.services.outbound import scope
from wetware.services.outbound.core.destinations import NotPermittedError
from wetware.services.outbound.dialer import Dialer
from wetware.services.outbound.grants import AccountNetwork
from wetware.wasm.memory import node_memory

NOBODY = Dialer(None, None, None)
"""A dialer that cannot resolve or connect."""


def client(server):
    """Return a local client for a server."""
    return Requester(hook_of(server))


class Body(ByteSource_Server):
    """A request body that is streamed from the test."""

    def __init__(self, *pieces):
        self.pieces = list(pieces)
        self.limits = []

    async def pull(self, *, limit, context):
        self.limits.append(limit)
        return {"content": self.pieces.pop(0) if self.pieces else b""}


async def read(response):
    """Read a response's whole body."""
    pieces = [bytes(response.body)]
    if response.rest:
        while piece := bytes((await response.rest.pull(limit=1 << 20)).content):
            pieces.append(piece)
    return b"".join(pieces)


@pytest.fixture
async def web():
    async with WebServer({"/": "hello"}) as server:
        yield server


@pytest.fixture
async def http(web):
    made = Http(f"site.test={web.at}")
    yield client(made)
    made.revoke()
    made.released()


# --- features of the Go implementation
async def test_get_and_post_share_one_connection(web, http):
    web.answers["/missing"] = 404, {}, b"nothing here"
    response = (await http.get(url="http://site.test/")).response
    assert (response.status, bytes(response.body), response.error) == (200, b"hello", "")
    assert not response.rest
    response = (await http.get(url="http://site.test/missing")).response
    assert (response.status, bytes(response.body)) == (404, b"nothing here")
    response = (
        await http.post(url="http://site.test/", headers=[{"key": "X-One", "value": "é"}], body=b"content")
    ).response
    assert response.status == 200
    posted = web.asked[-1]
    assert (posted.method, posted.body, posted.headers["x-one"]) == ("POST", b"content", "é")
    assert posted.headers["host"] == "site.test"
    assert web.connections == 1  # it is reused


async def test_idle_connections_are_pooled_up_to_the_limit(web):
    http = client(Http(f"*.site.test={web.at}", connections=12))
    for _ in range(2):
        for number in range(12):
            await http.get(url=f"http://host{number}.site.test/")
    assert web.connections == 12


async def test_invalid_url_raises(http):
    with pytest.raises(WetwareError, match="invalid URL"):
        await http.get(url="site.test")


# --- the guard
@pytest.mark.guarantee("environment-and-network")
async def test_ungranted_host_or_method_is_refused():
    made = Http("example.org", methods=["GET"], dialer=NOBODY)
    for url in ("http://other.org/", "http://127.0.0.1/", "http://example.org:8080/", "http://localhost/"):
        with pytest.raises(NotPermittedError, match="was not granted"):
            await made.get(url=url, context=None)
    with pytest.raises(NotPermittedError, match="'POST' was not granted; granted: GET"):
        await made.post(url="http://example.org/", headers=[], body=b"", context=None)


@pytest.mark.guarantee("environment-and-network")
async def test_request_is_refused_if_a_granted_host_name_resolves_to_a_private_address():
    async def resolve(host, port):
        return ["10.0.0.1"]

    made = Http("example.org", dialer=Dialer(resolve, None, lambda _: False))
    with pytest.raises(NotPermittedError, match=r"10\.0\.0\.1 is private"):
        await made.get(url="https://example.org/", context=None)


async def test_redirect_is_followed_only_to_a_granted_destination_and_at_most_ten_times(web, http):
    web.answers |= {
        "/near": (302, {"Location": "/"}, b""),
        "/far": (302, {"Location": f"http://{web.at}/"}, b""),
        "/round": (302, {"Location": "/round"}, b""),
        "/file": (302, {"Location": "file:///etc/passwd"}, b""),
    }
    response = (await http.get(url="http://site.test/near")).response
    assert (bytes(response.body), response.url) == (b"hello", "http://site.test/")
    with pytest.raises(WetwareError, match=f"{web.at} was not granted"):
        await http.get(url="http://site.test/far")
    with pytest.raises(WetwareError, match="invalid URL"):
        await http.get(url="http://site.test/file")
    web.asked.clear()
    assert (await http.get(url="http://site.test/round")).response.status == 302
    assert len(web.asked) == 11
    response = (await http.request(request={"url": "http://site.test/near", "redirects": 0})).response
    assert {h.key.lower(): h.value for h in response.headers}["location"] == "/"


async def test_secret_header_reaches_the_server_but_is_hidden_from_the_caller(web):
    made = Http(f"site.test={web.at}", secrets={"site.test:80": {"Authorization": "Bearer s"}})
    response = (await client(made).get(url="http://site.test/")).response
    assert web.asked[-1].headers["authorization"] == "Bearer s"
    assert "Bearer" not in str(response)
    made.released()


# --- bodies
async def test_large_response_body_is_streamed(web, http):
    sent = 0

    async def large(asked):
        async def pieces():
            nonlocal sent
            for at in range(256):
                yield bytes([at]) * 65_536
                sent += 65_536

        return 200, {"Transfer-Encoding": "chunked"}, pieces()

    web.answers["/large"] = large
    response = (await http.request(request={"url": "http://site.test/large"})).response
    assert response.rest
    await until(
        lambda: sent >= 1 << 20
    )  # until backpressure applies, which happens later for the socket's buffers than for ours
    assert await read(response) == b"".join(bytes([at]) * 65_536 for at in range(256))


async def test_request_body_is_streamed_from_a_capability(web, http):
    body = Body(b"one ", b"two ", b"three")
    asked = {"method": "PUT", "url": "http://site.test/", "source": body}
    assert (await http.request(request=asked)).response.status == 200
    assert (web.asked[-1].method, web.asked[-1].body) == ("PUT", b"one two three")
    assert len(body.limits) == 4
    with pytest.raises(WetwareError, match="not both"):
        await http.request(request=asked | {"body": b"x"})


@pytest.mark.slow
async def test_decompression_bomb_hits_the_limit(web):
    bomb = gzip.compress(bytes(50 << 20))
    assert len(bomb) < 100_000
    web.answers["/bomb"] = 200, {"Content-Encoding": "gzip"}, bomb
    web.answers["/page"] = 200, {"Content-Encoding": "gzip"}, gzip.compress(b"page" * 1000)
    made = Http(f"site.test={web.at}", response_bytes=1 << 20)
    with pytest.raises(LimitError, match="1048576 bytes"):
        await made.get(url="http://site.test/bomb", context=None)
    response = (await client(made).get(url="http://site.test/page")).response
    assert bytes(response.body) == b"page" * 1000
    assert "content-encoding" not in {header.key.lower() for header in response.headers}
    asked = {"url": "http://site.test/page", "headers": [{"key": "Accept-Encoding", "value": "gzip"}]}
    response = (await client(made).request(request=asked)).response
    assert gzip.decompress(await read(response)) == b"page" * 1000
    made.released()


async def test_request_size_is_limited(web):
    made = Http(f"site.test={web.at}", request_bytes=10)
    with pytest.raises(LimitError, match="10 bytes"):
        await made.post(url="http://site.test/", headers=[], body=b"x" * 11, context=None)
    with pytest.raises(WetwareError, match="10 bytes"):
        await client(made).request(
            request={"method": "PUT", "url": "http://site.test/", "source": Body(b"12345", b"678901")}
        )
    made.released()


# --- timeouts and limits
async def test_request_fails_if_the_server_does_not_respond_within_the_timeout(web):
    async def never(asked):
        await asyncio.Event().wait()

    web.answers["/never"] = never
    made = Http(f"site.test={web.at}")
    with pytest.raises(WetwareError, match=r"within 0\.01 s"):
        await client(made).request(request={"url": "http://site.test/never", "seconds": 0.01})
    made.released()


async def test_request_limit_is_shared_by_all_capabilities_derived_from_a_grant(web):
    web.answers["/moved"] = 302, {"Location": "/"}, b""
    made = Http(f"site.test={web.at}", requests=4)  # the redirect counts too
    lesser = (await client(made).narrowed(hosts=["site.test"], methods=[])).requester
    for holder, path in ((client(made), "moved"), (lesser, ""), (client(made.lent()), "")):
        assert (await holder.get(url=f"http://site.test/{path}")).response.status == 200
    with pytest.raises(LimitError, match="all 4 requests that were granted are used up"):
        await lesser.get(url="http://site.test/")
    told = (await client(made).request(request={"url": "http://site.test/", "reports": True})).response
    assert (told.status, told.error) == (403, "all 4 requests that were granted are used up")
    assert len(web.asked) == 4
    made.released()


@pytest.mark.guarantee("environment-and-network")
async def test_redirects_count_towards_the_request_limit(web):
    web.answers["/round"] = 302, {"Location": "/round"}, b""
    made = Http(f"site.test={web.at}", requests=2)
    with pytest.raises(LimitError, match="all 2 requests"):
        await client(made).get(url="http://site.test/round")
    assert len(web.asked) == 2
    made.released()


async def test_buffered_responses_count_towards_the_nodes_memory(web, monkeypatch):
    monkeypatch.setattr(node_memory, "FREE_SHARED_BYTES", 0)
    web.answers["/large"] = 200, {}, bytes(2 << 20)
    memory = node_memory.NodeMemory(2 << 20)
    made = AccountNetwork(f"site.test={web.at}", None, lambda: memory).factories()["http"]("account")
    with pytest.raises(LimitError, match="no memory"):
        await client(made).get(url="http://site.test/large")
    await until(lambda: not memory.committed)
    made.released()


async def test_buffered_responses_are_limited_per_holder_and_released(web, monkeypatch):
    monkeypatch.setattr(scope, "MAX_HELD_BYTES", 1 << 20)
    web.answers["/large"] = 200, {}, bytes(2 << 20)
    made = Http(f"site.test={web.at}")
    with pytest.raises(LimitError, match="unread responses"):
        await client(made).get(url="http://site.test/large")
    await until(lambda: not any(made._permission.scope.quota.used.values()))
    streamed = (await client(made).request(request={"url": "http://site.test/large"})).response
    assert len(await read(streamed)) == 2 << 20
    made.released()


async def test_narrowing_is_limited_in_depth_length_and_total_size(monkeypatch):
    monkeypatch.setattr(scope, "MAX_HELD_BYTES", 64 << 10)
    made = Http("*.test", dialer=NOBODY)
    derived = client(made)
    for _ in range(scope.MAX_NARROWING_DEPTH):
        derived = (await derived.narrowed()).requester
    with pytest.raises(LimitError, match="already narrowed"):
        await derived.narrowed()
    with pytest.raises(LimitError, match="too long"):
        await client(made).narrowed(hosts=["a.test"] * (scope.MAX_NARROWED_HOSTS + 1))
    with pytest.raises(LimitError, match="narrowed capabilities"):
        await client(made).narrowed(hosts=["a.test"] * 40)
    assert (await client(made.lent()).narrowed(hosts=["a.test"] * 40)).requester


async def test_request_that_is_revoked_before_it_starts_fails():
    made = Http("site.test", dialer=NOBODY)
    asyncio.get_running_loop().call_soon(made.revoke)
    with pytest.raises(BrokenError, match="cancelled"):
        await made.get(url="http://site.test/", context=None)


async def test_number_of_concurrent_requests_is_limited(web, monkeypatch):
    monkeypatch.setattr(sender, "MAX_PENDING_REQUESTS", 2)
    gate = asyncio.Event()

    async def later(asked):
        await gate.wait()
        return "late"

    web.answers["/later"] = later
    made = Http(f"site.test={web.at}", connections=1)
    holder = client(made)
    waiting = [asyncio.ensure_future(holder.get(url="http://site.test/later")) for _ in range(2)]
    await until(lambda: web.asked)
    with pytest.raises(LimitError, match="too many requests in progress"):
        await made.get(url="http://site.test/", context=None)
    gate.set()
    assert [bytes(got.response.body) for got in await asyncio.gather(*waiting)] == [b"late", b"late"]
    assert web.connections == 1
    made.released()


async def test_releasing_the_body_closes_the_connection(web, http):
    async def endless(asked):
        async def pieces():
            while True:
                yield bytes(65_536)

        return 200, {"Transfer-Encoding": "chunked"}, pieces()

    web.answers["/endless"] = endless
    results = await http.request(request={"url": "http://site.test/endless"})
    assert results.response.rest
    assert web.open == 1
    del results
    await until(lambda: not web.open)


async def test_aborted_response_buffers_are_freed_without_gc(web, http):
    """The garbage collector counts objects, not bytes, so hundreds of large buffers could pile up."""

    async def endless(asked):
        async def pieces():
            while True:
                yield bytes(65_536)

        return 200, {"Transfer-Encoding": "chunked"}, pieces()

    web.answers["/endless"] = endless
    buffers = weakref.WeakSet()
    made = exchange.ByteBuffer

    class Buffer(made):
        __slots__ = ("__weakref__",)

        def __init__(self, quota):
            super().__init__(quota)
            buffers.add(self)

    exchange.ByteBuffer = Buffer
    gc.collect()
    gc.disable()
    try:
        for _ in range(3):
            results = await http.request(request={"url": "http://site.test/endless"})
            await results.response.rest.pull(limit=1)
            del results
            await until(lambda: not web.open)
        small = Http(f"site.test={web.at}", response_bytes=100_000)
        with pytest.raises(LimitError):
            await small.get(url="http://site.test/endless", context=None)
        small.released()
        assert len(buffers) <= 4
        await until(lambda: not buffers)
    finally:
        exchange.ByteBuffer = made
        gc.enable()


# --- attenuated and revoked
async def test_narrowed_capability_refuses_other_hosts_and_methods(web):
    web.answers["/away"] = 302, {"Location": "http://b.site.test/"}, b""
    made = Http(f"*.site.test={web.at}")
    lesser = await client(made).narrowed(hosts=["a.site.test", "other.org"], methods=["GET"])
    assert (await lesser.requester.get(url="http://a.site.test/")).response.status == 200
    for url in ("http://b.site.test/", "http://other.org/", "http://a.site.test/away"):
        with pytest.raises(WetwareError, match="was not granted"):
            await lesser.requester.get(url=url)
    with pytest.raises(WetwareError, match="'POST' was not granted"):
        await lesser.requester.post(url="http://a.site.test/", headers=[], body=b"")
    with pytest.raises(WetwareError, match="without =ADDRESS"):
        await client(made).narrowed(hosts=["a.site.test=127.0.0.2"], methods=[])
    made.released()


async def test_revocation_cancels_and_refuses_requests(web, http):
    async def never(asked):
        await asyncio.Event().wait()

    web.answers["/never"] = never
    lesser = await http.narrowed(hosts=[], methods=[])
    least = await lesser.requester.narrowed(hosts=[], methods=["GET"])
    waiting = asyncio.ensure_future(least.requester.get(url="http://site.test/never"))
    await until(lambda: web.asked)
    await lesser.revoker.revoke()
    with pytest.raises(WetwareError, match="cancelled"):
        await waiting
    for holder in (lesser.requester, least.requester):
        with pytest.raises(WetwareError, match="revoked"):
            await holder.get(url="http://site.test/")
    assert (await http.get(url="http://site.test/")).response.status == 200


# --- TLS
async def test_tls_verifies_host_name_and_certificate(tmp_path):
    serves, trusts = certificate(tmp_path, "site.test")
    async with WebServer({"/": "secure"}, tls=serves) as web:
        made = Http(f"site.test={web.at}", f"other.test={web.at}", tls=trusts)
        response = (await client(made).get(url="https://site.test/")).response
        assert bytes(response.body) == b"secure"
        with pytest.raises(BrokenError, match=r"TLS handshake with other\.test failed"):
            await made.get(url="https://other.test/", context=None)
        made.released()
        distrusts = Http(f"site.test={web.at}")
        with pytest.raises(BrokenError, match=r"self.signed"):
            await distrusts.get(url="https://site.test/", context=None)


async def test_certificates_load_lazily_off_the_loop_thread(tmp_path, monkeypatch):
    serves, trusts = certificate(tmp_path, "site.test")
    readers = []

    def read_certificates():
        readers.append(threading.current_thread())
        return trusts

    monkeypatch.setattr(connections, "_default_tls_context", read_certificates)
    async with WebServer({"/": "plain"}) as plain, WebServer({"/": "secure"}, tls=serves) as secure:
        made = Http(f"plain.test={plain.at}", f"site.test={secure.at}")
        await made.get(url="http://plain.test/", context=None)
        assert not readers
        for _ in range(2):
            await made.get(url="https://site.test/", context=None)
        made.released()
    [reader] = readers
    assert reader is not threading.main_thread(), "the loop's own"


# --- between nodes
async def test_http_requests_can_be_made_through_an_rpc_connection(web):
    made = Http(f"site.test={web.at}")
    async with Vat(lambda _: made) as near, Vat() as far:
        connection, _ = far.connect_memory(near)
        holder = connection.bootstrap(Requester)
        assert bytes((await holder.get(url="http://site.test/")).response.body) == b"hello"
        asked = {"method": "POST", "url": "http://site.test/", "source": Body(b"x" * 65_536)}
        assert (await holder.request(request=asked)).response.status == 200
        assert len(web.asked[-1].body) == 65_536


@pytest.mark.parametrize(
    "options", [{"seconds": 0}, {"connections": 0}, {"request_bytes": -1}, {"methods": ["TRACE"]}]
)
def test_invalid_grant_options_are_rejected(options):
    with pytest.raises(LocalError):
        Http("example.org", **options)


async def test_non_http_response_raises():
    async def talk(reader, writer):
        await reader.readline()
        writer.write(b"220 mail.test ESMTP\r\n")

    async with stream_server(talk) as port:
        with pytest.raises(RemoteError, match="invalid HTTP response"):
            await Http(f"localhost:{port}").get(url=f"http://localhost:{port}/", context=None)


def test_interface_ids_match_the_go_implementation():
    assert {(0xCA2CF5B44093C972, number) for number in (0, 1)} <= set(Requester.METHODS)
    assert issubclass(Requester, Client)


async def test_loopback_query_is_a_ping_and_reveals_only_the_holders_own_loopback_ports():
    async def granted(requester):
        ask = LoopbackGrants(hook_of(requester)).grants_loopback
        targets = ("localhost", 1), ("localhost", 2), ("site.test", 80), ("not a name", 1)
        return [port for host, port in targets if (await ask(host=host, port=port)).granted]

    # An older leash would count any other call, or request approval for it.
    assert list(LoopbackGrants.METHODS) == [(PING_INTERFACE_ID, 0)]
    whole = client(Http("localhost:1", "localhost:2", "site.test", dialer=NOBODY))
    part = await whole.narrowed(hosts=["localhost:2"])
    assert await is_alive(whole)
    assert (await granted(whole), await granted(part.requester)) == ([1, 2], [2])
    await part.revoker.revoke()
    assert await granted(part.requester) == []
