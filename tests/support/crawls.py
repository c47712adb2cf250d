"""Crawls by node processes that are killed at chosen moments.

The example's modules must be importable (see `tests/examples/conftest.py`).
"""

import asyncio
import contextlib
import os
import signal
import sqlite3
import time
from collections import Counter
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from pages import DOMAIN, Site
from server import Server
from started_nodes import StartedNode
from team import VOLUME, Job

from crawl import attach, begin
from wetware import RemoteNode, connect
from wetware.client.failover import RemoteCluster

DEPTH = 10


@dataclass
class CrawlResult:
    """The result of a crawl.

    Attributes:
        truth: the expected result.
        statuses: the status of each requested page.
        links: pairs of URLs.
        served: how often the site answered each page with 200.
        fetched: the number of pages by node name.
        killed: names of the killed nodes, in order.
        seconds: time from the first worker's start to the results.
    """

    truth: object
    statuses: dict
    links: set
    served: Counter
    fetched: dict
    killed: list
    seconds: float

    @classmethod
    def read(cls, database, truth, server, killed=(), seconds=0.0):
        """Read the result from a crawl's database."""
        with contextlib.closing(sqlite3.connect(database)) as results:
            statuses = dict(results.execute("SELECT url, status FROM pages WHERE status IS NOT NULL"))
            links = set(
                results.execute(
                    "SELECT one.url, other.url FROM links JOIN pages one ON source = one.number "
                    "JOIN pages other ON target = other.number"
                )
            )
            fetched = dict(results.execute("SELECT place, sum(fetched) FROM workers GROUP BY place"))
        return cls(truth, statuses, links, Counter(server.served), fetched, killed, seconds)

    @property
    def refetched_count(self):
        """Return how many pages were fetched more than once."""
        return sum(times > 1 for times in self.served.values())

    def check(self):
        """Assert that the result has no missing or extra pages."""
        reached = {url: status for url, status in self.statuses.items() if url not in self.truth.forbidden}
        assert reached == self.truth.statuses, reached.items() ^ self.truth.statuses.items()
        assert self.links == self.truth.links
        assert self.served.keys() == self.truth.successes


class Size(NamedTuple):
    memory: float
    descriptors: int
    threads: int
    processes: int
    nodes: int


class Crawls:
    """Nodes that crawl sites one after another.

    Args:
        path: the folder for their data.
        names: the node names.

    Attributes:
        nodes: the nodes by name.
    """

    def __init__(self, path, names):
        self.path = path
        self.names = names
        self.nodes = {}
        self._server = Server(Site(10))

    async def __aenter__(self):
        self._environment = dict(os.environ)
        for name in [name for name in os.environ if name[:3] == "WW_" and name != "WW_CACHE"]:
            del os.environ[name]
        os.environ |= {"WW_RUNTIME": str(self.path / "run"), "WW_DATA": str(self.path / "data")}
        await self._server.__aenter__()
        for name in self.names:
            await self.start(name)
        return self

    async def __aexit__(self, *_error):
        for node in self.nodes.values():
            await node.end()
        await self._server.__aexit__()
        os.environ.clear()
        os.environ.update(self._environment)

    async def start(self, name, *words, **how):
        """Start or restart a node. `how` is passed to `StartedNode.start`."""
        volume = self.path / name
        volume.mkdir(exist_ok=True)
        given = ("--meta", f"name={name}", "--http", self._server.grant, "--volume", f"{VOLUME}={volume}")
        self.nodes[name] = await StartedNode.start(self.path, *given, *words, **how)

    async def restart(self, names):
        """Start nodes that were killed, and wait until all nodes see each other."""
        for name in names:
            await self.nodes[name].end()
            await self.start(name)
        async with connect() as client:
            here = RemoteNode(client.session)
            living = {node.peer for node in self.nodes.values()}

            async def sees_all(node):
                while {one.peer for one in await RemoteCluster(node).nodes()} != living:  # noqa: ASYNC110 - nobody tells a client
                    await asyncio.sleep(0.1)

            await sees_all(here)  # it must know the other nodes to reach them
            for node in self.nodes.values():
                await sees_all(await here.dial(node.peer) or here)

    async def size_of(self, name):
        """Return a node's private MiB, descriptors, threads, processes and known nodes."""
        node = self.nodes[name]
        system = Path("/proc", str(node.process.pid))
        status = dict(line.split(":", 1) for line in (system / "status").read_text().splitlines())
        async with connect([node.address]) as client:
            processes = await RemoteNode(client.session).ps()
            known = await client.nodes()
        return Size(
            # excludes mapped code, whose resident part keeps growing
            int(status["RssAnon"].split()[0]) / 1024,
            len(list((system / "fd").iterdir())),
            int(status["Threads"]),
            len(processes),
            len(known),
        )

    def name_of(self, peer):
        """Return the name of the node with this peer id."""
        return next(name for name, node in self.nodes.items() if node.peer == peer)

    async def crawl(self, site, kills=(), workers=None, shown=lambda progress: None, **job):
        """Crawl a site completely.

        Args:
            site: the site.
            kills: pairs of a fraction of the pages and the node to kill at that point: a name, "starter" for
                the node that started the crawl, or "other" for any other node.
            workers: the number of workers; by default one per node.
            shown: called with the progress.
            job: further arguments for `Job`.
        """
        server = self._server
        server.site = site
        server.asked.clear()
        server.served.clear()
        truth = site.truth(DEPTH)
        out = self.path / "out"
        out.mkdir(exist_ok=True)
        began = time.monotonic()
        given = {"delay": 0.0, "max_attempts": 2, "depth": DEPTH, "seconds": 20.0, **job}
        peers = [node.address for node in self.nodes.values()]
        asked = await begin(
            Job([site.root], DOMAIN, **given), workers or len(self.nodes), out, peers, len(self.nodes)
        )
        starter = self.name_of(asked)
        left, killed = list(kills), []

        def see(progress):
            shown(progress)
            if left and progress.known - progress.left >= left[0][0] * len(truth.statuses):
                _, which = left.pop(0)
                others = [name for name in self.nodes if name != starter and name not in killed]
                killed.append({"starter": starter, "other": others[0]}.get(which, which))
                os.kill(self.nodes[killed[-1]].process.pid, signal.SIGKILL)

        database = await attach(out, see, peers)
        seconds = time.monotonic() - began
        assert not left, "it was over before all were killed"
        return CrawlResult.read(database, truth, server, killed, seconds)
