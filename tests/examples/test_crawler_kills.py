"""Slow tests that crawl a large site while nodes are killed."""

import pytest
from crawling import CONCURRENCY
from crawls import Crawls
from guests_fixtures import PYTHON_GUESTS
from pages import Site
from team import build, ensure_interpreter

from crawl import ROOT

pytestmark = [*PYTHON_GUESTS, pytest.mark.nightly]
THREE = ("anna", "bert", "cleo")
FIVE = (*THREE, "dora", "emil")
SMALL, LARGE = 800, 2400
"""Site sizes, in pages."""


@pytest.fixture(scope="module", autouse=True)
def _interpreter():
    ensure_interpreter(build(ROOT / "build" / "crawler.pyz"))


@pytest.mark.parametrize("pages", [SMALL, pytest.param(LARGE, marks=pytest.mark.soak)])
async def test_every_page_of_a_large_site_is_fetched_once(tmp_path, pages):
    async with Crawls(tmp_path, THREE) as nodes:
        crawled = await nodes.crawl(Site(pages, silent=1))
    crawled.check()
    assert len(crawled.truth.successes) > pages * 5 / 6
    assert set(crawled.served.values()) == {1}
    assert min(crawled.fetched.values()) > 0.2 * len(crawled.statuses), "each node has its part"


@pytest.mark.parametrize(
    ("names", "kills"),
    [
        pytest.param(THREE, [(0.3, "other")], marks=pytest.mark.nightly),  # `test_crawler.py` has this kill
        (THREE, [(0.3, "starter")]),
        # with three workers, one survivor would not be a majority
        (FIVE, [(0.3, "other"), (0.5, "starter")]),
    ],
)
@pytest.mark.parametrize(
    ("pages", "seed"),
    [(SMALL, 1), *(pytest.param(LARGE, seed, marks=pytest.mark.soak) for seed in (1, 2, 3))],
)
async def test_crawl_is_complete_when_nodes_are_killed(tmp_path, names, kills, pages, seed):
    async with Crawls(tmp_path, names) as nodes:
        crawled = await nodes.crawl(Site(pages, seed=seed, silent=1), kills)
    crawled.check()
    assert len(crawled.killed) == len(kills)
    # A killed worker loses its requests in flight. Only on a large site is that under one percent.
    limit = 0.01 * len(crawled.truth.successes) if pages == LARGE else CONCURRENCY * len(kills)
    assert crawled.refetched_count <= limit
