"""A worker that receives URLs on one channel, fetches them, and sends their links on another."""

import asyncio
import contextlib
import json
from html.parser import HTMLParser
from urllib.parse import urldefrag, urljoin

from wetware.errors import WetwareError
from wetware.guest import connect
from wetware.schema.channel_capnp import Chan
from wetware.schema.http_capnp import Requester
from wetware.services.channels import Channel

CONCURRENCY = 10


class Links(HTMLParser):
    """An HTML parser that collects links."""

    def __init__(self, url: str, text: str) -> None:
        super().__init__()
        self.url = url
        self.found: list[str] = []
        self.feed(text)

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        target = dict(reversed(attrs)).get("href")  # if href is repeated, the first one wins
        if tag == "a" and target:
            with contextlib.suppress(ValueError):  # skip invalid URLs
                self.found.append(urldefrag(urljoin(self.url, target.strip())).url)


async def main() -> None:
    async with connect() as host:
        http = host.capability("http", Requester)
        jobs = Channel(host.capability("jobs", Chan), str)
        results = Channel(host.capability("results", Chan), str)

        async def work() -> None:
            async for url in jobs:
                links: list[str] = []
                try:
                    page = (await http.request(request={"url": url, "seconds": 5})).response
                    if page.status == 200:
                        links = Links(page.url, bytes(page.body).decode("utf-8", "replace")).found
                except WetwareError as error:
                    print(f"{url}: {error}")
                await results.send(json.dumps([url, links]))

        await asyncio.gather(*(work() for _ in range(CONCURRENCY)))


asyncio.run(main())
