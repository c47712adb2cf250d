"""One crawler worker, run natively against scripted responses."""

import asyncio
from collections import OrderedDict

import pytest
from crawling import CONCURRENCY, Crawling, PolitenessPolicy
from fetching import Response
from frontier import Frontier, Limits, Report

HTML = {"content-type": "text/html"}
LINKS = b"".join(b"<a href='http://h%d.test/%d'>" % (n % 40, n) for n in range(200))
ROBOTS = Response(404)


class Web:
    """Responses by URL. The last response for a URL is repeated."""

    def __init__(self, **hosts):
        self.answers = {f"http://{name}.test/": list(answers) for name, answers in hosts.items()}
        self.asked = []
        self.now = self.most = 0
        self.busy = set()

    async def robots(self, url):
        return await self.get(url)

    async def get(self, url):
        host = url.split("/")[2]
        assert host not in self.busy, "a host gets one request at a time"
        self.busy.add(host)
        self.asked.append(url)
        self.now += 1
        self.most = max(self.most, self.now)
        await asyncio.sleep(0.001)
        self.now -= 1
        self.busy.remove(host)
        answers = self.answers.get(url, [ROBOTS])
        return answers.pop(0) if len(answers) > 1 else answers[0]


async def crawl(web, start="http://a.test/", agree=None):
    """Crawl a web with one worker, and return the results."""
    frontier = Frontier([start], Limits(), workers=1)

    async def committed(packed):
        await asyncio.sleep(0)
        frontier.report(Report.unpack(packed))
        crawling.wake()

    manners = PolitenessPolicy("test", delay=0.0, max_attempts=3)
    crawling = Crawling(1, "here", frontier, agree or committed, None, lambda: True, web, manners)
    await crawling.run()
    return {page.url: page.status for page in frontier.pages}


async def test_all_pages_are_fetched_once_within_the_concurrency_limit():
    web = Web(a=[Response(200, LINKS, HTML)])
    found = await crawl(web)
    assert len(found) == 201
    assert len(web.asked) == len(set(web.asked)) == 201 + 41
    assert 10 <= web.most <= CONCURRENCY


async def test_worker_fetches_pages_of_one_host_together_so_that_connections_are_reused():
    web = Web(a=[Response(200, LINKS, HTML)])
    await crawl(web)
    pool, opened = OrderedDict(), 0
    for url in web.asked:
        host = url.split("/")[2]
        opened += host not in pool
        pool[host] = None
        pool.move_to_end(host)
        if len(pool) > 2 * CONCURRENCY:
            pool.popitem(last=False)
    assert opened < 1.5 * 41, "hosts"


async def test_transient_failures_are_retried():
    busy = Response(503, b"", {"retry-after": "0"})
    web = Web(a=[busy, Response(200, b"<a href='http://b.test/'>", HTML)], b=[busy])
    assert await crawl(web) == {"http://a.test/": 200, "http://b.test/": 503}
    assert web.asked.count("http://a.test/") == 2
    assert web.asked.count("http://b.test/") == 3


@pytest.mark.parametrize(
    "answer",
    [
        Response(302, b"", {"location": "http://[::1"}),
        Response(302, b"", {}),
        Response(302, b"", {"location": "/"}),
        Response(200, b"<![x[ <!x <a href=\xff\xfe\x00> <a href='http://[' <!-- ", HTML),
        Response(200, b"<a href='/'>" + b"<" * 50_000, HTML),
        Response(200, b"\x00\xff" * 999, {"content-type": "text/html; charset=\x00utf-99"}),
        Response(200, b"<base href='http://[::1'><a href='mailto:x'>", HTML),
    ],
)
async def test_hostile_page_does_not_stop_the_crawl(answer):
    assert (await crawl(Web(a=[answer])))["http://a.test/"] == answer.status


async def test_hostile_robots_txt_does_not_stop_the_crawl():
    web = Web(a=[Response(200, b"", HTML)])
    web.answers["http://a.test/robots.txt"] = [
        Response(200, b"\xff\x00:*\nDisallow\nDisallow: %zz*$$\nCrawl-delay: -x")
    ]
    assert (await crawl(web))["http://a.test/"] in {200, -3}


async def test_programming_error_stops_the_worker():
    """Retrying would only repeat the error."""
    with pytest.raises(AttributeError):
        await crawl(Web(a=[None]))
