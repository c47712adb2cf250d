"""The crawler's limits on hostile pages. A loopback server counts the bytes that it can send."""

import asyncio
import gzip
import tracemalloc

import pytest
from fetching import Fetcher
from web_server import WebServer

import wetware.capnp.rpc.vat  # noqa: F401 - which makes capabilities of servers
from wetware.capnp.client import hook_of
from wetware.schema.http_capnp import Requester
from wetware.services.http.capability import Http

MAX_BODY_BYTES = 256 << 10
MIB = 1 << 20
BUFFERS = 16 * MIB
"""The amount that loopback sockets and the HTTP connection may buffer."""


class Nothing:
    """A page of spaces that counts the bytes sent."""

    def __init__(self, size, pause=None):
        self.left = size
        self.sent = 0
        self.pause = pause

    async def __aiter__(self):
        while self.left > 0:
            if self.pause:
                await self.pause()
            piece = min(self.left, 1 if self.pause else 64 << 10)
            yield b" " * piece
            self.sent += piece
            self.left -= piece


@pytest.fixture
async def web():
    async with WebServer({}) as server:
        yield server


@pytest.fixture
async def fetcher(web):
    made = Http(f"site.test={web.at}")
    yield Fetcher(Requester(hook_of(made)), seconds=30.0, size=MAX_BODY_BYTES)
    made.revoke()
    made.released()


async def closed(web):
    """Wait until the server has lost all connections."""
    while web.open:  # noqa: ASYNC110 - it tells nobody
        await asyncio.sleep(0.001)


async def test_huge_body_is_truncated_without_reading_it_all(web, fetcher):
    page = Nothing(100 * MIB)
    web.answers["/"] = 200, {}, page
    answer = await fetcher.get("http://site.test/")
    assert (answer.status, len(answer.body)) == (200, MAX_BODY_BYTES)
    await closed(web)
    assert page.sent < BUFFERS


@pytest.mark.slow
async def test_compression_bomb_uses_bounded_memory(web, fetcher):
    web.answers["/"] = 200, {"Content-Encoding": "gzip"}, gzip.compress(bytes(256 * MIB), 1)
    tracemalloc.start()
    try:
        answer = await fetcher.get("http://site.test/")
        most = tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()
    assert (answer.status, len(answer.body)) == (200, MAX_BODY_BYTES)
    assert most < BUFFERS


async def test_redirects_are_not_followed_for_pages_and_are_limited_in_number_for_robots_txt(web, fetcher):
    async def further(asked):
        return 302, {"Location": asked.target + "x"}, b""

    web.answers = dict.fromkeys([f"/{'x' * n}" for n in range(50)], further)
    assert (await fetcher.get("http://site.test/")).status == 302
    assert len(web.asked) == 1
    web.answers["/robots.txt"] = 302, {"Location": "/"}, b""
    assert (await fetcher.robots("http://site.test/robots.txt")).status == 302
    assert len(web.asked) == 1 + 6


async def test_page_that_arrives_too_slowly_is_abandoned(web):
    page = Nothing(MIB, pause=lambda: asyncio.sleep(0.01))
    web.answers["/"] = 200, {}, page
    made = Http(f"site.test={web.at}")
    answer = await Fetcher(Requester(hook_of(made)), seconds=0.3, size=MAX_BODY_BYTES).get(
        "http://site.test/"
    )
    assert len(answer.body) < MAX_BODY_BYTES
    assert answer.is_retryable
    await closed(web)
    assert page.left
    made.revoke()
    made.released()


async def test_oversized_headers_fail_the_fetch(web, fetcher):
    web.answers["/"] = 200, {f"X-{n}": "x" * 1000 for n in range(2000)}, b"hello"
    assert (await fetcher.get("http://site.test/")).status == 0
