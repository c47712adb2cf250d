"""Parsing of HTTP responses, and connection reuse."""

import asyncio
import collections
import contextlib
import socket
import struct

import pytest
from stream_server import stream_server
from web_server import WebServer, certificate

import wetware.capnp.rpc.vat  # noqa: F401 - without RPC, no server becomes a capability
from wetware.capnp.client import hook_of
from wetware.errors import BrokenError, LimitError, WetwareError
from wetware.schema.http_capnp import Requester
from wetware.schema.tcp_capnp import ByteSource_Server
from wetware.services.http.capability import Http
from wetware.services.http.core import response_parser
from wetware.services.http.core.response_parser import ResponseParser, ResponseSyntaxError

LENGTH = b"HTTP/1.1 200 OK\r\nX-Empty:\r\nX-One:  a b \r\nContent-Length: 5\r\n\r\nhello"
CHUNKED = b"HTTP/1.1 404 No\r\ntransfer-encoding: chunked\r\n\r\n3;a\r\nhel\r\n2\r\nlo\r\n0\r\nX-L: 1\r\n\r\n"


def read(*pieces, has_body=True, ended=False):
    """Parse a response, and return the parser and the body."""
    parser = ResponseParser(has_body=has_body)
    for piece in pieces:
        parser.feed(piece)
    if ended:
        parser.finish()
    return parser, parser.take_body()


@pytest.mark.parametrize("answer", [LENGTH, CHUNKED, LENGTH.replace(b"\r\n", b"\n")])
def test_parsing_is_independent_of_chunking(answer):
    whole, body = read(answer)
    assert body == b"hello"
    for cut in range(1, len(answer)):
        parser, body = read(answer[:cut], answer[cut:])
        assert (parser.status, parser.headers, body) == (whole.status, whole.headers, b"hello")
        assert parser.complete
        assert parser.persistent
        assert not read(answer[:cut])[0].complete


def test_informational_responses_are_skipped_and_headers_parsed():
    parser, _ = read(b"HTTP/1.1 103 Early\r\nLink: x\r\n\r\nHTTP/1.1 100 Go on\r\n\r\n", LENGTH)
    assert parser.status == 200
    assert parser.headers == [(b"X-Empty", b""), (b"X-One", b"a b"), (b"Content-Length", b"5")]


@pytest.mark.parametrize(
    ("lines", "value"),
    [
        (b"one,\r\n two", b"one, two"),
        (b"one,\r\n\t\t two\r\n three", b"one,\t\t two three"),
        (b"\r\n one", b"one"),
        (b"a\x0bb\x0cc", b"a b c"),
        (b"caf\xe9", b"caf\xe9"),
    ],
)
def test_legacy_header_syntax_is_accepted(lines, value):
    parser, body = read(LENGTH.replace(b" a b ", lines))
    assert (parser.headers[1], body) == ((b"X-One", value), b"hello")


def test_chunk_size_may_have_trailing_spaces():
    assert read(CHUNKED.replace(b"2\r\nlo", b"2  \r\nlo"))[1] == b"hello"


@pytest.mark.parametrize(
    ("answer", "persistent"),
    [
        (LENGTH, True),
        (b"HTTP/1.1 304 Not Modified\r\nContent-Length: 5\r\n\r\n", True),
        (LENGTH + b"HTTP/1.1 200 OK\r\n", False),
        (LENGTH + b"more", False),
        (LENGTH.replace(b"X-One", b"Connection: close\r\nX-One"), False),
        (LENGTH.replace(b"HTTP/1.1", b"HTTP/1.0"), False),
    ],
)
def test_parser_reports_whether_the_connection_can_be_reused(answer, persistent):
    for pieces in ((answer,), (answer[:-4], answer[-4:])):
        parser, _ = read(*pieces)
        assert parser.complete
        assert parser.persistent == persistent


def test_head_response_has_no_body():
    parser, body = read(LENGTH[:-5], has_body=False)
    assert (parser.complete, parser.persistent, body) == (True, True, b"")
    parser, body = read(LENGTH, has_body=False)
    assert (parser.complete, parser.persistent, body) == (True, False, b"")


def test_eof_completes_a_response_only_if_it_has_no_declared_length():
    parser, body = read(b"HTTP/1.1 200 OK\r\n\r\nhel", b"lo", ended=True)
    assert (parser.complete, parser.persistent, body) == (True, False, b"hello")
    for cut in range(len(LENGTH)):
        assert not read(LENGTH[:cut], ended=True)[0].complete
    assert not read(CHUNKED[:-1], ended=True)[0].complete


@pytest.mark.parametrize(
    "answer",
    [
        b"220 mail.test ESMTP\r\n",
        b"HTTP/1.1 101 Switching\r\nUpgrade: x\r\nConnection: upgrade\r\n\r\n",
        LENGTH.replace(b"X-One", b"Content-Length: 6\r\nX-One"),
        CHUNKED.replace(b"\r\n\r\n", b"\r\nContent-Length: 9\r\n\r\n", 1),
        CHUNKED.replace(b"3;", b"zz;"),
    ],
)
def test_malformed_response_is_rejected(answer):
    with pytest.raises(ResponseSyntaxError):
        read(answer)


@pytest.mark.parametrize(
    ("begin", "more"),
    [
        (b"HTTP/1.1 200 OK\r\nX: ", b"x" * 100),
        (b"HTTP/1.1 200 OK\r\n", b"X: yes\r\n" * 10),
        (b"", b"HTTP/1.1 100 Go on\r\n\r\n" * 5),
        (CHUNKED[:-4], b"x" * 100),
    ],
)
def test_header_size_is_limited(monkeypatch, begin, more):
    monkeypatch.setattr(response_parser, "MAX_HEAD_BYTES", 2000)
    parser = ResponseParser()
    parser.feed(begin)
    with pytest.raises(ResponseSyntaxError, match="2000 bytes"):
        collections.deque(map(parser.feed, [more] * 50))
    assert sum(len(name) + len(value) for name, value in parser.headers) < 2200


# --- connections
class Talk:
    """A server that sends scripted responses in order. A tuple marks the last on its connection."""

    def __init__(self, *answers, requests=None):
        self._requests = requests
        self.answers = list(answers)
        self.asked = []
        self.connections = 0

    async def __aenter__(self):
        self._server = stream_server(self._serve)
        self.http = Http(f"site.test=127.0.0.1:{await self._server.__aenter__()}", requests=self._requests)
        return self

    async def __aexit__(self, *error):
        self.http.released()
        await self._server.__aexit__(*error)

    async def _serve(self, reader, writer):
        self.connections += 1
        with contextlib.suppress(EOFError, OSError, asyncio.LimitOverrunError):
            while True:
                self.asked.append(await reader.readuntil(b"\r\n\r\n"))
                answer = self.answers.pop(0)
                writer.writelines(answer if isinstance(answer, tuple) else [answer])
                if isinstance(answer, tuple):
                    break

    async def get(self, method="get", **words):
        return (await getattr(self.http, method)(url="http://site.test/", context=None, **words))["response"]


async def test_request_on_a_stale_connection_is_retried_only_if_its_method_is_idempotent():
    async with Talk(LENGTH, (), LENGTH, (), ()) as server:
        for _ in range(2):
            assert (await server.get())["body"] == b"hello"
        assert server.connections == 2
        with pytest.raises(BrokenError, match="before the response was complete"):
            await server.get("post", headers=[], body=b"")
        assert len(server.asked) == 4, "what may have been done is not done again"
        with pytest.raises(BrokenError):
            await server.get()
        assert len(server.asked) == 5, "nor what a new connection was lost with"


async def test_retry_on_a_stale_connection_counts_towards_the_request_limit():
    async with Talk(LENGTH, (), LENGTH, requests=2) as server:
        await server.get()
        with pytest.raises(LimitError, match="all 2 requests"):
            await server.get()
        assert len(server.asked) == 2


async def test_truncated_response_raises():
    async with Talk((LENGTH[:-1],), (b"HTTP/1.1 200 OK\r\n\r\nhello",)) as server:
        with pytest.raises(BrokenError, match="before the response was complete"):
            await server.get()
        assert (await server.get())["body"] == b"hello"


@pytest.mark.parametrize("how", ["reset", "tls"])
async def test_connection_reset_fails_a_response_that_has_no_declared_length(how, tmp_path):
    """A response without a length is complete only if the server closes the connection cleanly."""
    serves, trusts = certificate(tmp_path, "site.test") if how == "tls" else (None, None)

    async def serve(reader, writer):
        whole = b"/whole" in await reader.readuntil(b"\r\n\r\n")
        writer.write(b"HTTP/1.1 200 OK\r\n\r\nthe first half")
        await writer.drain()
        if not whole:
            if how == "reset":
                linger = struct.pack("ii", 1, 0)
                writer.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, linger)
            writer.transport.abort()  # without a TLS close_notify

    async with stream_server(serve, ssl=serves) as port:
        http = Http(f"site.test=127.0.0.1:{port}", tls=trusts)
        base = "https" if how == "tls" else "http"
        whole = await http.get(url=f"{base}://site.test/whole", context=None)
        assert whole["response"]["body"] == b"the first half"
        with pytest.raises(BrokenError, match="was lost"):
            await http.get(url=f"{base}://site.test/cut", context=None)
        http.released()


async def test_trailing_bytes_are_not_parsed_as_the_next_response():
    async with Talk(LENGTH + LENGTH.replace(b"hello", b"wrong"), LENGTH) as server:
        for _ in range(2):
            assert (await server.get())["body"] == b"hello"
        assert server.connections == 2


class Body(ByteSource_Server):
    """A request body that is streamed from the test."""

    def __init__(self, *pieces):
        self.pieces = list(pieces)

    async def pull(self, *, limit, context):
        return {"content": self.pieces.pop(0) if self.pieces else b""}


@pytest.mark.parametrize("promised", ["3", "6", "-5", "5, 5", "0x5"])
async def test_request_body_must_match_content_length(promised):
    """Otherwise the extra bytes would be parsed as the next request."""
    async with WebServer({"/": "hello"}) as web:
        http = Requester(hook_of(Http(f"site.test={web.at}")))
        for length in (promised, "5"):
            headers = [{"key": "Content-Length", "value": length}]
            asked = {
                "method": "PUT",
                "url": "http://site.test/",
                "headers": headers,
                "source": Body(b"12", b"345"),
            }
            if length == "5":
                assert (await http.request(request=asked)).response.status == 200
            else:
                with pytest.raises(WetwareError, match="Content-Length"):
                    await http.request(request=asked)
        assert web.asked[-1].body == b"12345"


async def test_early_response_stops_the_upload():
    async with Talk(LENGTH, LENGTH) as server:
        http = Requester(hook_of(server.http))
        body = Body(*[bytes(65_536)] * 100)
        response = (
            await http.request(request={"method": "PUT", "url": "http://site.test/", "source": body})
        ).response
        assert bytes(response.body) == b"hello"
        assert body.pieces, "it has stopped"
        assert (await server.get())["body"] == b"hello"
        assert server.connections == 2
