"""Serve a `Site` on loopback under all its host names, and count the requests for each URL.

    python examples/site/server.py --pages 2400 --port 8080

A grant maps the names to this server without DNS: `ww run --http '*.site.test=127.0.0.1:8080' …`.
"""

from __future__ import annotations

import argparse
import asyncio
import contextlib
import zlib
from collections import Counter
from typing import Final, Self

from markup import HEAD_BYTES, html
from pages import DOMAIN, PARSED, Kind, Page, Site

__all__ = ["Server"]

_MIB: Final = 1 << 20
_MAX_HEAD_BYTES: Final = 32 << 10
_REASONS: Final = {200: "OK", 301: "Moved Permanently", 404: "Not Found", 500: "Error", 503: "Busy"}


class Server:
    """The site's server.

    Args:
        site: the site to serve.
        port: the port to listen on; 0 selects a free one.
        latency: the delay before each response, in seconds.
        host: the IPv4 address to listen on.

    Attributes:
        asked: the number of requests for each URL.
        served: the number of responses with status 200 for each URL.
        port: the port that it listens on.
    """

    def __init__(self, site: Site, port: int = 0, latency: float = 0.0, host: str = "127.0.0.1") -> None:
        self.site = site
        self.port = port
        self.asked: Counter[str] = Counter()
        self.served: Counter[str] = Counter()
        self._latency = latency
        self._host = host
        self._server: asyncio.Server | None = None
        self._open: dict[asyncio.StreamWriter, asyncio.Task[None] | None] = {}

    @property
    def grant(self) -> str:
        """The `--http` value that lets a program reach this server."""
        return f"*.{DOMAIN}={self._host}:{self.port}"

    async def __aenter__(self) -> Self:
        self._server = await asyncio.start_server(self._serve, self._host, self.port, limit=_MAX_HEAD_BYTES)
        self.port = self._server.sockets[0].getsockname()[1]
        return self

    async def __aexit__(self, *_error: object) -> None:
        assert self._server is not None, "it was entered"
        self._server.close()
        for writer, task in list(self._open.items()):
            writer.transport.abort()
            if task is not None:
                task.cancel()  # it may be serving a page that never responds

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._open[writer] = asyncio.current_task()
        gone = (OSError, EOFError, asyncio.LimitOverrunError, asyncio.CancelledError)
        with contextlib.suppress(*gone):
            while True:
                first, *rest = (await reader.readuntil(b"\r\n\r\n")).decode("latin-1").split("\r\n")
                target = first.split(" ")[1]
                host = next(
                    line.split(":", 1)[1].strip() for line in rest if line.lower().startswith("host:")
                )
                await self._answer(writer, host.lower().removesuffix(":80"), target)
                await writer.drain()
        del self._open[writer]
        writer.close()

    async def _answer(self, writer: asyncio.StreamWriter, host: str, target: str) -> None:
        url = f"http://{host}{target}"
        self.asked[url] += 1
        if self._latency:
            await asyncio.sleep(self._latency)
        if target == "/robots.txt":
            rules = self.site.robots(host)
            _send(writer, 404 if rules is None else 200, (rules or "").encode(), "text/plain")
            return
        page = self.site.page(url) or Page(url, Kind.MISSING)
        if page.kind is Kind.FLAKY and self.asked[url] == 1:
            _send(writer, 503, b"come again", more="Retry-After: 0\r\n")
            return
        if page.kind is Kind.SILENT:
            await asyncio.Event().wait()
        if page.kind is Kind.SLOW:
            await asyncio.sleep(0.5)
        if page.status == 200:
            self.served[url] += 1
        await _send_page(writer, page)


async def _send_page(writer: asyncio.StreamWriter, page: Page) -> None:
    text = html(page).encode() if page.kind in PARSED else b""
    assert len(text) < HEAD_BYTES, "a crawler that reads so much of a page has all its links"
    match page.kind:
        case Kind.REDIRECT:
            _send(writer, 301, b"", more=f"Location: {page.links[0]}\r\n")
        case Kind.PICTURE:
            _send(writer, 200, b"\x89PNG <a href='/in/a/picture'>", "image/png")
        case Kind.CHARSET:
            _send(writer, 200, text + b" caf\xe9 \xff\xfe", "text/html; charset=utf-8")
        case Kind.BOMB:
            _send(writer, 200, _bomb(text), more="Content-Encoding: gzip\r\n")
        case Kind.ENDLESS:
            writer.write(b"HTTP/1.1 200 OK\r\nContent-Type: text/html\r\n\r\n" + text)
            while True:  # until the client disconnects
                writer.write(b"<p>and so on " * 4096)
                await writer.drain()
        case _:
            _send(writer, page.status, text)


def _send(
    writer: asyncio.StreamWriter, status: int, body: bytes, kind: str = "text/html", more: str = ""
) -> None:
    head = f"HTTP/1.1 {status} {_REASONS[status]}\r\nContent-Type: {kind}\r\n{more}"
    writer.write(f"{head}Content-Length: {len(body)}\r\n\r\n".encode() + body)


def _bomb(text: bytes) -> bytes:
    """Return a compressed page followed by a gigabyte of spaces."""
    packer = zlib.compressobj(9, zlib.DEFLATED, 31)
    start = packer.compress(text) + packer.flush(zlib.Z_FULL_FLUSH)
    blanks = packer.compress(b" " * _MIB) + packer.flush(zlib.Z_FULL_FLUSH)
    return start + blanks * 1024  # after a full flush, a block can be repeated


async def main(pages: int, seed: int, port: int) -> None:
    async with Server(Site(pages, seed=seed), port) as server:
        print(f"serving {server.site.root} to programs that are granted {server.grant}", flush=True)
        await asyncio.Event().wait()


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--pages", type=int, default=2400)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--port", type=int, default=8080)
    chosen = parser.parse_args()
    with contextlib.suppress(KeyboardInterrupt):
        asyncio.run(main(chosen.pages, chosen.seed, chosen.port))
