"""Fetch a page and print its links."""

import asyncio
import sys
from html.parser import HTMLParser
from urllib.parse import urljoin

from wetware.guest import connect
from wetware.schema.http_capnp import Requester


class Links(HTMLParser):
    """An HTML parser that prints each link."""

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        target = dict(reversed(attrs)).get("href")  # if href is repeated, the first one wins
        if tag == "a" and target:
            print(urljoin(sys.argv[1], target))


async def main() -> None:
    async with connect() as host:
        http = host.capability("http", Requester)
        page = (await http.get(url=sys.argv[1])).response
        print(page.status, len(page.body), "bytes")
        Links().feed(bytes(page.body).decode())


asyncio.run(main())
