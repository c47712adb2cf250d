"""The HTTP proxy behind a guest's socket: what its client and the server receive."""

import asyncio

import h11
import pytest
from stream_server import stream_server

import wetware.capnp.rpc.vat  # noqa: F401 - without RPC, no server becomes a capability
from wetware.capnp.client import hook_of
from wetware.errors import RemoteError
from wetware.schema.http_capnp import Requester, Requester_Server
from wetware.services.http.capability import Http
from wetware.services.http.proxy import serve
from wetware.services.outbound.dialer import Dialer
from wetware.services.tcp.tls_requests import TlsRequests

GET = b"GET / HTTP/1.1\r\nHost: site.test\r\n"
ANSWER = b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"


class Socket:
    """A guest's socket, with its written and received bytes."""

    def __init__(self, content):
        self._content = content
        self.got = b""
        self.body_bytes = 0

    async def read(self, _limit):
        content, self._content = self._content, b""
        return content

    async def write(self, content):
        self.got += content

    def mark_idle(self, _scheme):
        pass


async def ask(http, request):
    """Send a request, and return the status, reason and headers that the guest receives."""
    guest = Socket(request)
    await serve(guest, Requester(hook_of(http)), "site.test", 80, lambda: None, tls_requests=TlsRequests())
    reader = h11.Connection(h11.CLIENT)
    reader.send(h11.Request(method="GET", target="/", headers=[("host", "site.test")]))
    reader.receive_data(guest.got)
    answer = reader.next_event()
    return answer.status_code, answer.reason.decode(), dict(answer.headers)


class Site:
    """A server that records requests and sends a fixed response."""

    def __init__(self, answer):
        self._answer = answer
        self.asked = b""

    async def __aenter__(self):
        self._server = stream_server(self._serve)
        self.at = f"site.test=127.0.0.1:{await self._server.__aenter__()}"
        return self

    async def __aexit__(self, *error):
        await self._server.__aexit__(*error)

    async def _serve(self, reader, writer):
        self.asked += await reader.readuntil(b"\r\n\r\n")
        if self._answer is None:
            await asyncio.Event().wait()
        writer.write(self._answer)


@pytest.mark.parametrize(
    ("answer", "granted", "request_", "status", "reason"),
    [
        (ANSWER, {}, GET + b"\r\n", 200, "OK"),
        (b"HTTP/1.1 200 OK\r\nContent-Length: many\r\n\r\n", {}, GET + b"\r\n", 502, "invalid HTTP response"),
        (b"", {}, GET + b"\r\n", 502, "before the response was complete"),
        (None, {"seconds": 0.05}, GET + b"\r\n", 504, "no complete response"),
        (ANSWER, {"methods": ["POST"]}, GET + b"\r\n", 403, "'GET' was not granted"),
        (ANSWER, {"request_bytes": 1}, GET + b"Content-Length: 2\r\n\r\nok", 413, "is larger"),
        (
            ANSWER,
            {},
            b"GET http://other.test/ HTTP/1.1\r\nHost: a\r\n\r\n",
            403,
            "other.test:80 was not granted",
        ),
        (ANSWER, {}, GET + b"X: " + b"a" * 70_000 + b"\r\n\r\n", 431, "maximum 128 headers"),
    ],
)
async def test_proxy_returns_403_only_for_requests_that_the_grant_does_not_allow(
    answer, granted, request_, status, reason
):
    async with Site(answer) as site:
        http = Http(site.at, **granted)
        told = await ask(http, request_)
        assert told[0] == status
        assert reason in told[1]
        http.released()


async def test_unresolvable_host_gets_502():
    async def resolve(_host, _port):
        raise RemoteError("site.test was not found")

    assert (await ask(Http("site.test", dialer=Dialer(resolve)), GET + b"\r\n"))[0] == 502


async def test_header_bytes_are_preserved():
    async with Site(ANSWER.replace(b"\r\n", b"\r\nX-Back: \xff\xc3\xa9\r\n", 1)) as site:
        http = Http(site.at)
        _, _, headers = await ask(http, GET + b"X-Name: caf\xe9\r\nX-Text: \xc3\xa9\r\n\r\n")
        assert headers[b"x-back"] == b"\xff\xc3\xa9"
        assert b"\r\nx-name: caf\xe9\r\nx-text: \xc3\xa9\r\n" in site.asked
        http.released()


async def test_hop_by_hop_headers_are_removed():
    async with Site(ANSWER.replace(b"\r\n", b"\r\nConnection: x-hop\r\nX-Hop: 1\r\n", 1)) as site:
        http = Http(site.at)
        _, _, headers = await ask(http, GET + b"Connection: x-mine, close\r\nX-Mine: 1\r\n\r\n")
        assert b"x-hop" not in headers
        assert b"x-mine" not in site.asked
        http.released()


async def test_request_target_is_not_rewritten():
    target = b'/a|b{c}^`"<>\\%7e%zz//?q=[1]|&x'
    async with Site(ANSWER) as site:
        http = Http(site.at)
        assert (await ask(http, GET.replace(b" / ", b" %b " % target) + b"\r\n"))[0] == 200
        assert site.asked.split(b" ")[1] == target
        http.released()


@pytest.mark.parametrize(
    ("method", "response", "status"),
    [
        (b"GET", {"status": 0}, 502),
        (b"GET", {"status": 100, "error": "no"}, 502),
        (b"GET", {"status": 200, "headers": [{"key": "a b", "value": "c"}]}, 502),
        (b"GET", {"status": 200, "headers": [{"key": "Content-Length", "value": "1"}], "body": b"ab"}, 200),
        (b"HEAD", {"status": 403, "error": "not granted"}, 403),
    ],
)
async def test_response_that_cannot_be_sent_as_given_only_ends_the_connection(method, response, status):
    class Fixed(Requester_Server):
        get = post = narrowed = None

        async def request(self, *, request, context):
            return {"response": response}

    assert (await ask(Fixed(), GET.replace(b"GET", method) + b"\r\n"))[0] == status
