"""The crawler with its workers in three homes, which reach each other only through a server."""

import pytest
from crawls import DEPTH, CrawlResult
from guests_fixtures import PYTHON_GUESTS
from internet_cluster import HOMES, internet_cluster
from pages import DOMAIN, Site
from server import Server
from team import VOLUME, Job, build, ensure_interpreter

from crawl import ROOT, attach, begin

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    ensure_interpreter(build(ROOT / "build" / "crawler.pyz"))  # the test internet has no package index
    with internet_cluster(tmp_path) as cluster:
        for name in ("WW_RUNTIME", "WW_DATA", "WW_TIMEOUT"):
            monkeypatch.setenv(name, cluster.fleet.env[name])
        yield cluster


@pytest.mark.nightly
@pytest.mark.parametrize("mover", HOMES)
async def test_every_page_is_found_although_a_worker_changes_its_address(cluster, tmp_path, mover):
    site, elsewhere = Site(400, silent=0), cluster.internet.home(**HOMES[mover])
    truth = site.truth(DEPTH)

    def move_once(_progress):
        if not elsewhere.hosts and len(web.served) > len(truth.successes) / 4:
            assert len(web.served) < len(truth.successes), "the crawl has ended before the move"
            cluster.hosts[mover].move(elsewhere)

    async with Server(site, latency=0.2, host=cluster.desk.address) as web:
        cluster.server("server")
        for name in HOMES:
            (volume := tmp_path / f"{name}.volume").mkdir()
            cluster.laptop(name, "--meta", "at=home", "--http", web.grant, "--volume", f"{VOLUME}={volume}")
        cluster.meet()
        job = Job([site.root], DOMAIN, delay=0.0, depth=DEPTH)
        await begin(job, len(HOMES), tmp_path, [cluster.seed], where=["at=home"])
        crawled = CrawlResult.read(await attach(tmp_path, move_once, [cluster.seed]), truth, web)
    crawled.check()
    assert elsewhere.hosts
    assert {name for name, pages in crawled.fetched.items() if pages} == HOMES.keys()
