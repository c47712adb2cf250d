"""The coordinator: start workers on every node, and give them the URLs to fetch."""

import asyncio
import sys
from urllib.parse import urlsplit

from worker import Worker

from wetware import Actor, BrokenError, connect

MAX_PAGES = 200
WORKERS_PER_NODE = 4


async def crawl(workers: list[Actor], start: str) -> dict[str, list[str]]:
    """Crawl up to `MAX_PAGES` pages in the domain of `start`. Return the links of each page."""
    domain = "." + (urlsplit(start).hostname or "").partition(".")[2]
    pages: dict[str, list[str]] = {start: []}
    idle: asyncio.Queue[Actor] = asyncio.Queue()
    for worker in workers:
        idle.put_nowait(worker)

    async def visit(url: str) -> None:
        worker = await idle.get()
        try:
            pages[url] = await worker.links(url)
        except BrokenError:  # the worker or its node has died
            workers.remove(worker)
            if not workers:
                raise
            tasks.create_task(visit(url))
            return
        idle.put_nowait(worker)
        for link in pages[url]:
            is_wanted = (urlsplit(link).hostname or "").endswith(domain)
            if is_wanted and link not in pages and len(pages) < MAX_PAGES:
                pages[link] = []
                tasks.create_task(visit(link))

    async with asyncio.TaskGroup() as tasks:
        tasks.create_task(visit(start))
    return pages


async def main(start: str) -> None:
    async with connect() as client:
        workers = []
        for record in await client.nodes():
            node = await client.at(record.peer)
            for _ in range(WORKERS_PER_NODE):
                worker = await node.actor(Worker, capabilities={"http": node.capability("http")})
                workers.append(worker)
        pages = await crawl(workers, start)
    print(f"{len(pages)} pages with {sum(map(len, pages.values()))} links; {len(workers)} workers are left")


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1]))
