"""One of several identical workers that crawl the web together.

Its argument is a `Job` as a JSON object. It is granted `http` and a directory for its results, and learns
about the other workers through `meet`. It exits when no pages are left.
"""

import asyncio
import json
import sys
from dataclasses import dataclass
from typing import Any, Final

from crawling import Crawling, PolitenessPolicy
from fetching import Fetcher
from frontier import Frontier, Limits, Report
from links import canonical
from peer_workers import PeerWorkers
from results import Results
from worker_capnp import Peer, Worker

from wetware.errors import BrokenError
from wetware.guest import connect
from wetware.raft.node import Item, Options, RaftNode
from wetware.schema.http_capnp import Requester

DATABASE: Final = "/results/crawl.sqlite"
OPTIONS: Final = Options(tick=0.2, election_tick=8, heartbeat_tick=3)
"""A crawl can tolerate a two-second election, and slow ticks leave more CPU time for crawling."""
_WRITE_INTERVAL_SECONDS: Final = 30.0
"""Seconds between writes to the database."""


@dataclass(frozen=True)
class Job:
    """A worker's configuration.

    Attributes:
        number: this worker's number, starting at 1.
        workers: the number of workers.
        place: the name of its node.
        starts: the start URLs.
        domain, delay, max_attempts: see `PolitenessPolicy`.
        depth, pages: see `Limits`.
        seconds, size: see `Fetcher`.
    """

    number: int
    workers: int
    place: str
    starts: list[str]
    domain: str
    delay: float = 1.0
    max_attempts: int = 3
    depth: int = 16
    pages: int = 100_000
    seconds: float = 10.0
    size: int = 256 << 10


class FrontierMachine:
    """Adapts the frontier to the state machine interface of the workers' Raft group."""

    def __init__(self, frontier: Frontier) -> None:
        self.frontier = frontier
        self.changed = lambda: None

    def apply(self, item: Item) -> None:
        self.frontier.report(Report.unpack(item.value))
        self.changed()

    def get(self, key: bytes) -> None:
        """Return None, because the frontier has no lookup by key."""

    def items(self) -> list[tuple[bytes, bytes]]:
        return []

    def snapshot(self) -> bytes:
        return self.frontier.snapshot()

    def restore(self, data: bytes) -> None:
        self.frontier.restore(data)


class WorkerServer(Worker.Server):
    """The capability that this worker provides."""

    def __init__(self, node: RaftNode, frontier: Frontier, colleagues: PeerWorkers) -> None:
        self.node = node
        self.frontier = frontier
        self.colleagues = colleagues

    async def peer(self, *, number: int, context: Any) -> Any:
        return {"peer": PeerServer(self, number)}

    async def meet(self, *, number: int, peer: Peer, context: Any) -> None:
        self.colleagues.meet(number, peer)

    async def progress(self, *, context: Any) -> Any:
        workers = [
            {"number": number, "place": one.place, "fetched": one.fetched, "lost": one.lost_at is not None}
            for number, one in sorted(self.frontier.members.items())
        ]
        return {"known": len(self.frontier.pages), "left": self.frontier.left, "workers": workers}


class PeerServer(Peer.Server):
    """The capability given to one other worker."""

    def __init__(self, office: WorkerServer, number: int) -> None:
        self.office = office
        self.number = number

    async def raft(self, *, context: Any) -> Any:
        return {"raft": self.office.node.peer(self.number)}

    async def finished(self, *, context: Any) -> None:
        await self.office.colleagues.finished.wait()

    async def keep(self, *, begun: int, report: bytes, context: Any) -> None:
        self.office.colleagues.keep(self.number, begun, bytes(report))


async def main(job: Job) -> None:
    starts = [canonical(url) for url in job.starts]
    frontier = Frontier([url for url in starts if url], Limits(job.depth, job.pages), job.workers)
    agreement = FrontierMachine(frontier)
    colleagues = PeerWorkers(job.number, frontier)
    founders = range(1, job.workers + 1)
    node = RaftNode(job.number, colleagues.raft, machine=agreement, founders=founders, options=OPTIONS)
    async with connect() as host, node:
        crawling = Crawling(
            job.number,
            job.place,
            frontier,
            lambda report: node.put(b"", report),
            colleagues.entrust if job.workers > 2 else None,  # with two workers, the survivor has no quorum
            lambda: node.status().leader == job.number,
            Fetcher(host.capability("http", Requester), job.seconds, job.size),
            PolitenessPolicy(job.domain, job.delay, job.max_attempts),
        )
        agreement.changed = crawling.wake
        colleagues.on_disconnected = crawling.report_backups
        colleagues.on_lost = crawling.report_death
        await host.provide(WorkerServer(node, frontier, colleagues))
        await colleagues.wait_for_all()
        results = Results(DATABASE)
        writing = asyncio.create_task(write(results, frontier))
        await crawling.run()
        writing.cancel()
        results.write(frontier)
        results.close()
        await colleagues.announce_completion()
        await asyncio.sleep(0.1)  # let the last responses be sent


async def write(results: Results, frontier: Frontier) -> None:
    """Write new results periodically."""
    while True:
        await asyncio.sleep(_WRITE_INTERVAL_SECONDS)
        results.write(frontier)


if len(sys.argv) == 2:
    try:
        asyncio.run(main(Job(**json.loads(sys.argv[1]))))
    except BrokenError as error:
        sys.exit(f"crawler: {error}")
else:
    print("a worker of examples/crawler/crawl.py, which starts it")
