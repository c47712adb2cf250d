"""Whole crawls in simulated time, with workers that die or are partitioned.

The frontier, the workers and their protocol are the example's own. The replicated log, the connections and
the web are simulated. A seed determines a case.
"""

import asyncio
import random
from collections import Counter

import pytest
import virtual_time
from crawling import CONCURRENCY, Crawling, PolitenessPolicy
from fetching import Response
from frontier import Frontier, Limits, Report
from peer_workers import PeerWorkers

from wetware.errors import BrokenError

pytestmark = [pytest.mark.slow, pytest.mark.search]

ROOT = "http://h0.test/"


@pytest.fixture(autouse=True)
def _small_web(monkeypatch):
    """Make workers slow on a small web, so that their reports lag."""
    monkeypatch.setattr("crawling._PAGES_PER_DELAY_SECOND", 40)


class Worker:
    """One worker, with its replica of the frontier."""

    def __init__(self, world, number):
        self.world = world
        self.number = number
        self.frontier = Frontier([ROOT], Limits(depth=99), world.workers)
        self.colleagues = PeerWorkers(number, self.frontier)
        self.applied = 0
        self.alive = True
        self.offline = False
        self.lost = asyncio.Event()  # shared by the current connections
        self.crawling = Crawling(
            number,
            str(number),
            self.frontier,
            self.agree,
            self.colleagues.entrust if world.workers > 2 else None,
            lambda: world.leader is self,
            self,
            PolitenessPolicy("test", delay=0.0, max_attempts=3),
        )
        self.colleagues.on_disconnected = self.crawling.report_backups
        self.colleagues.on_lost = self.crawling.report_death

    async def run(self):
        for other in self.world.all:
            if other is not self:
                self.colleagues.meet(other.number, Peer(self, other))
        await self.colleagues.wait_for_all()
        await self.crawling.run()
        await self.colleagues.announce_completion()

    def apply(self, until):
        """Apply committed entries up to an index."""
        while self.alive and self.applied < until:
            self.applied += 1
            self.frontier.report(Report.unpack(self.world.log[self.applied - 1]))
            self.crawling.wake()

    # --- dependencies of the worker ---
    async def agree(self, packed):
        world = self.world
        await world.pause(0.03)
        if self.offline:
            raise BrokenError("no network")
        if sum(worker.alive for worker in world.all) * 2 <= world.workers or world.chance(0.05):
            raise BrokenError("no leader")
        world.log.append(packed)
        here = len(world.log)
        for worker in world.all:
            if worker is not self:
                asyncio.get_running_loop().call_later(world.choose.uniform(0, 0.05), worker.apply, here)
        await world.pause(0.01)
        self.apply(here)
        if world.chance(0.05):
            raise BrokenError("it may have been taken or not")

    async def robots(self, _url):
        return Response(0 if self.offline else 404)

    async def get(self, url):
        if self.offline:
            return Response(0)
        world, host = self.world, url.split("/")[2]
        assert world.busy.get(host, self) is self, "two workers ask one host"
        assert host not in world.busy, "a host gets one request at a time"
        world.busy[host] = self
        world.served[url] += 1
        await world.pause(0.04)
        del world.busy[host]
        body = "".join(f"<a href='{link}'>" for link in world.web[url])
        return Response(200, body.encode(), {"content-type": "text/html"})


class Peer:
    """One worker's connection to another."""

    def __init__(self, here, there):
        self.here = here
        self.there = there

    async def _cross(self):
        await self.there.world.pause(0.005)
        if not self.there.alive or self.there.lost.is_set():
            raise BrokenError("the connection was lost")

    async def raft(self):
        await self._cross()

    async def keep(self, *, begun, report):
        await self._cross()
        self.there.colleagues.keep(self.here.number, begun, report)

    async def finished(self):
        await self._cross()
        ways = [
            asyncio.ensure_future(one.wait()) for one in (self.there.colleagues.finished, self.there.lost)
        ]
        try:
            await asyncio.wait(ways, return_when=asyncio.FIRST_COMPLETED)
        finally:
            for way in ways:
                way.cancel()
        if not self.there.colleagues.finished.is_set():
            await self.there.world.pause(0.5)  # the loss is detected with a delay
            await self.there.world.pause(0.005)
            raise BrokenError("the connection was lost")  # even if there is a new connection by now
        await self._cross()


class World:
    """A web, and workers that crawl it."""

    def __init__(self, seed, workers, pages, hosts):
        self.choose = random.Random(seed)
        self.workers = workers
        urls = [ROOT, *(f"http://h{self.choose.randrange(hosts)}.test/{n}" for n in range(1, pages))]
        self.web = {url: self.choose.sample(urls, self.choose.randint(0, 4)) for url in urls}
        for number, url in enumerate(urls[1:]):
            self.web[self.choose.choice(urls[number // 2 : number + 1])].append(url)
        self.log = []
        self.served = Counter()
        self.busy = {}  # which worker is fetching from each host
        self.all = [Worker(self, number) for number in range(1, workers + 1)]

    @property
    def leader(self):
        return next(worker for worker in self.all if worker.alive)

    def chance(self, share):
        return self.choose.random() < share

    async def pause(self, most):
        await asyncio.sleep(self.choose.uniform(0, most))

    async def crawl(self, deaths=0, cuts=0):
        """Crawl the whole web, while workers die and connections break at random times."""
        tasks = {worker: asyncio.create_task(worker.run()) for worker in self.all}
        shares = sorted(self.choose.uniform(0.1, 0.8) for _ in range(deaths + cuts))
        fates = self.choose.sample([True] * deaths + [False] * cuts, deaths + cuts)
        for share, dies in zip(shares, fates, strict=True):
            await self.reach(share, tasks.values())
            victim = self.choose.choice([worker for worker in self.all if worker.alive])
            victim.lost.set()
            if dies:
                victim.alive = False
                tasks.pop(victim).cancel()
                await asyncio.sleep(0.01)
                self.busy = {host: worker for host, worker in self.busy.items() if worker is not victim}
                await asyncio.sleep(3.0)  # two simultaneous deaths can lose more
            else:
                await self.pause(0.6)
                victim.lost.clear()
        await asyncio.gather(*tasks.values())

    async def reach(self, share, tasks):
        """Wait until this share of the pages is fetched, or a worker has failed."""
        while self.served.total() < share * len(self.web) and not any(task.done() for task in tasks):  # noqa: ASYNC110 - it tells nobody
            await asyncio.sleep(0.01)

    def check(self):
        """Assert that the crawl is complete and all replicas agree."""
        for worker in self.all:
            if worker.alive:
                pages = worker.frontier.pages
                found = {page.url: {pages[link].url for link in page.links} for page in pages}
                assert found == {url: set(links) - {url} for url, links in self.web.items()}
                assert {page.status for page in pages} == {200}

    @property
    def refetched_count(self):
        return self.served.total() - len(self.served)


@pytest.mark.parametrize("workers", [1, 2, 3, 5])
def test_every_page_is_fetched_once(workers):
    async def run():
        world = World(workers, workers, 200, 30)
        await world.crawl()
        world.check()
        assert world.refetched_count == 0
        fetched = [member.fetched for member in world.leader.frontier.members.values()]
        assert min(fetched) > 0.4 * len(world.web) / workers, "each has its part"

    virtual_time.run(run())


@pytest.mark.parametrize("share", [0.1, 0.5])
def test_worker_that_is_offline_for_longer_than_its_retries_gives_up_no_page(share):
    async def run():
        world = World(1, 3, 200, 30)
        crawl = asyncio.create_task(world.crawl())
        await world.reach(share, [crawl])
        world.all[1].offline = True
        await asyncio.sleep(5.0)
        world.all[1].offline = False
        await crawl
        world.check()

    virtual_time.run(run())


def survive(seed, pages=200):
    async def run():
        choose = random.Random(seed)
        workers = choose.choice((3, 5))
        deaths = choose.randint(0, workers // 2)
        world = World(seed, workers, pages, 20)
        await world.crawl(deaths, cuts=choose.randint(0, 2))
        world.check()
        assert world.refetched_count <= deaths * CONCURRENCY

    virtual_time.run(run())


@pytest.mark.seeds(range(8), quick=5)
def test_crawl_is_complete_when_workers_die(seed):
    """Only results that were known to a dead worker alone are fetched again."""
    survive(seed)


@pytest.mark.parametrize("seed", [101, 305])
def test_copied_results_of_a_worker_are_committed_if_it_dies_right_after_losing_a_connection(seed):
    """Seed 101 fails if backups sent during the grace period are held, and 305 if earlier ones are."""
    survive(seed, pages=400)


@pytest.mark.nightly
@pytest.mark.seeds(range(0, 1000, 100))
def test_crawl_is_complete_for_many_seeds(first):
    for seed in range(first, first + 100):
        survive(seed, pages=400)
