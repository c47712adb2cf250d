"""The coordinator: start a worker on every node, and send them the URLs to fetch.

python coordinator.py http://www.site.test/
"""

import asyncio
import json
import sys
from pathlib import Path
from urllib.parse import urlsplit

from wetware import Channel, ClusterClient, RemoteProcess, connect

WORKER = Path(__file__).parent / "worker.py"
MAX_PAGES = 200


async def crawl(client: ClusterClient, peers: list[str], start: str) -> dict[str, list[str]]:
    """Crawl up to `MAX_PAGES` pages in the domain of `start`. Return the links of each page."""
    jobs, results = Channel.make(str, MAX_PAGES), Channel.make(str, MAX_PAGES)
    pages: dict[str, list[str]] = {}
    waiting = {start}
    running: set[RemoteProcess] = set()

    async def watch(worker: RemoteProcess) -> None:
        """When a worker ends, resend the pending URLs, because it may have taken some of them."""
        await worker.monitor()
        running.discard(worker)
        if waiting and not running:
            await results.close()  # no worker is left
        for url in tuple(waiting):
            await jobs.send(url)

    for peer in peers:
        node = await client.at(peer)
        given = {"jobs": jobs.capability, "results": results.capability, "http": node.capability("http")}
        running.add(await node.spawn(WORKER, capabilities=given))
    watching = [asyncio.create_task(watch(worker)) for worker in running]

    domain = "." + (urlsplit(start).hostname or "").partition(".")[2]
    await jobs.send(start)
    while waiting:
        url, links = json.loads(await results.receive())
        if url not in waiting:
            continue  # a duplicate result for a resent URL
        waiting.remove(url)
        pages[url] = links
        for link in links:
            is_new = link not in pages and link not in waiting and len(pages) + len(waiting) < MAX_PAGES
            if is_new and (urlsplit(link).hostname or "").endswith(domain):
                waiting.add(link)
                await jobs.send(link)
    await jobs.close()  # this makes the workers exit
    await asyncio.gather(*watching)
    return pages


async def main(start: str) -> None:
    async with connect() as client:
        peers = [record.peer for record in await client.nodes()]
        pages = await crawl(client, peers, start)
    print(f"{len(pages)} pages with {sum(map(len, pages.values()))} links, by {len(peers)} workers")


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1]))
