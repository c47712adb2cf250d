"""A baseline crawler: one asyncio program with the politeness rules and link code of `examples/crawler`.

Like a worker, it obeys robots.txt, sends one request per host at a time, canonicalises URLs, uses the same
link parser, and finally writes the same database tables. It uses httpcore or aiohttp.
"""

import asyncio
import contextlib
import sqlite3
import tempfile
import time
from collections import deque
from pathlib import Path
from urllib.parse import urljoin

from fetching import AGENT, Response, Rules
from links import links_of, resolve
from pages import DOMAIN
from results import _RESULT, _TABLES

DEPTH = 8
CONCURRENCY = 12
MOST_BYTES = 256 << 10


@contextlib.asynccontextmanager
async def httpcore_requests(port):
    """Provide a request function that uses httpcore."""
    import httpcore

    async def ask(url):
        where = httpcore.URL(
            scheme=b"http", host=b"127.0.0.1", port=port, target=url[url.index("/", 7) :].encode()
        )
        headers = [("Host", url.split("/")[2]), ("User-Agent", AGENT)]
        async with pool.stream("GET", where, headers=headers) as response:
            body = await _body(response.aiter_stream())
        found = {name.decode().lower(): value.decode() for name, value in response.headers}
        return Response(response.status, body, found)

    async with httpcore.AsyncConnectionPool(max_connections=CONCURRENCY) as pool:
        yield ask


@contextlib.asynccontextmanager
async def aiohttp_requests(port):
    """Provide a request function that uses aiohttp."""
    import aiohttp

    class Here(aiohttp.abc.AbstractResolver):
        """Resolves every name to the local site."""

        async def resolve(self, host, port_of_url=0, family=0):
            place = {"hostname": host, "host": "127.0.0.1", "port": port}
            return [{**place, "family": 2, "proto": 0, "flags": 0}]

        async def close(self):
            """Do nothing, because the resolver holds no resources."""

    async def ask(url):
        async with session.get(url, allow_redirects=False) as response:
            body = await _body(response.content.iter_any())
        return Response(
            response.status, body, {name.lower(): value for name, value in response.headers.items()}
        )

    connector = aiohttp.TCPConnector(limit=CONCURRENCY, resolver=Here())
    async with aiohttp.ClientSession(connector=connector, headers={"User-Agent": AGENT}) as session:
        yield ask


LIBRARIES = {"httpcore": httpcore_requests, "aiohttp": aiohttp_requests}


async def _body(pieces):
    body = bytearray()
    async for piece in pieces:
        body += piece
        if len(body) >= MOST_BYTES:
            break
    return bytes(body[:MOST_BYTES])


class Page:
    """A discovered URL.

    Attributes:
        number: its number.
        depth: the length of the shortest known path of links to it.
        links: the pages that it links to, once it has been fetched.
        taken: whether it has been queued or fetched.
    """

    __slots__ = ("depth", "links", "number", "taken")

    def __init__(self, number):
        self.number = number
        self.depth = DEPTH + 2
        self.links = ()
        self.taken = False


class Crawler:
    """The state of a crawl.

    Args:
        ask: sends a request.
    """

    def __init__(self, ask):
        self._ask = ask
        self._known = {}  # by URL
        self._pages = []  # rows of the results
        self._links = []
        self._waiting = {}  # by host
        self._tasks = {}
        self._left = 0
        self._slots = asyncio.Semaphore(CONCURRENCY)
        self._done = asyncio.Event()

    async def run(self, start):
        """Crawl until no pages are left, and return the number with status 200."""
        self._add(start, 0)
        await self._done.wait()
        return sum(row[0] == 200 for row in self._pages)

    def write(self, path):
        """Write the results to a database."""
        with contextlib.closing(sqlite3.connect(path)) as database, database:
            database.executescript(_TABLES)
            urls = [(page.number, url) for url, page in self._known.items()]
            database.executemany("INSERT INTO pages (number, url) VALUES (?, ?)", urls)
            database.executemany(_RESULT, self._pages)
            database.executemany("INSERT OR IGNORE INTO links VALUES (?, ?)", self._links)

    def _add(self, url, depth):
        """Record a path to a page, which may also reduce the depth of the pages that it links to."""
        page = self._known.get(url)
        if page is None:
            page = self._known[url] = Page(len(self._known))
        if depth >= page.depth:
            return
        page.depth = depth
        for link in page.links:
            self._add(link, depth + 1)
        if depth > DEPTH or page.taken:
            return
        page.taken = True
        self._left += 1
        host = url.split("/")[2]
        self._waiting.setdefault(host, deque()).append((page, url))
        if host not in self._tasks:
            self._tasks[host] = asyncio.create_task(self._crawl(host))

    async def _crawl(self, host):
        rules = None
        while waiting := self._waiting[host]:
            page, url = waiting.popleft()
            async with self._slots:
                rules = rules or Rules(await self._get(urljoin(url, "/robots.txt")))
                answer = await self._get(url) if rules.allow(url) else Response(-3)
                page.links = await self._links_of(url, answer)
            for link in page.links:
                self._add(link, page.depth + 1)
                self._links.append((page.number, self._known[link].number))
            self._pages.append((answer.status, page.depth, 1, time.time(), len(answer.body), page.number))
            self._left -= 1
        del self._tasks[host]
        if not self._left:
            self._done.set()

    async def _get(self, url):
        for _ in range(3):
            answer = await self._ask(url)
            if not answer.is_retryable:
                break
        return answer

    async def _links_of(self, url, answer):
        if 300 <= answer.status < 400:
            return [resolve(url, answer.header("location"))]
        kind = answer.header("content-type")
        if answer.status != 200 or "html" not in kind:
            return []
        return await links_of(url, kind, answer.body, lambda host: host.endswith(DOMAIN))


async def crawl(port, library):
    """Crawl the site on a local port, and return the number of pages with status 200."""
    async with LIBRARIES[library](port) as ask:
        crawler = Crawler(ask)
        successes = await crawler.run(f"http://www.{DOMAIN}/")
    with tempfile.TemporaryDirectory() as folder:
        crawler.write(Path(folder) / "crawl.sqlite")
    return successes
