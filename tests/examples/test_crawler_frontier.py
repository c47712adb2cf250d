"""The frontier: the state that the crawler's workers replicate."""

import random

import pytest
from frontier import FORBIDDEN, LEASE_TICKS, NO_WORKER, Frontier, Limits, Report, Result

ROOT = "http://a.test/"


def known(frontier, status=None):
    return {page.url for page in frontier.pages if status is None or page.status == status}


def frontier(**limits):
    return Frontier([ROOT], Limits(**limits), workers=2)


def test_first_worker_to_claim_a_host_gets_it():
    state = frontier()
    state.report(Report(2, claims=["a.test"]))
    state.report(Report(1, claims=["a.test"]))
    assert [list(state.queues[number]) for number in (NO_WORKER, 1, 2)] == [[], [], ["a.test"]]


def test_first_result_for_a_page_wins():
    state = frontier()
    state.report(Report(1, results=[Result(0, 200, links=["http://b.test/"])]))
    state.report(Report(2, results=[Result(0, 404, links=["http://c.test/"])]))
    assert (state.pages[0].status, state.pages[0].worker) == (200, 1)
    assert known(state) == {ROOT, "http://b.test/"}
    assert [state.members[number].fetched for number in (1, 2)] == [1, 0]


def test_web_hosts_claimed_by_a_dead_worker_are_released():
    state = frontier()
    state.report(Report(1, claims=["a.test"]))
    state.report(Report(2, lost=[1], at=5.0))
    assert list(state.queues[NO_WORKER]) == ["a.test"]
    assert state.members[1].lost_at == 5.0
    state.report(Report(2, claims=["a.test"]))
    assert list(state.queues[2]) == ["a.test"]
    state.report(Report(1))  # it was only partitioned, and returns without its hosts
    assert state.members[1].lost_at is None
    assert list(state.queues[1]) == []


def test_a_silent_worker_loses_its_lease():
    state = frontier()
    state.report(Report(1, claims=["a.test"]))
    for _ in range(LEASE_TICKS):
        state.report(Report(2, tick=True))
    assert list(state.queues[1]) == ["a.test"]
    state.report(Report(1))  # renews the lease
    for _ in range(LEASE_TICKS):
        state.report(Report(2, tick=True))
    assert list(state.queues[1]) == ["a.test"]
    state.report(Report(2, tick=True))
    assert list(state.queues[NO_WORKER]) == ["a.test"]


def test_each_worker_can_claim_only_its_fair_share_of_the_web_hosts():
    state = frontier()
    state.report(Report(1, results=[Result(0, 200, links=[f"http://{name}.test/" for name in "bcdef"])]))
    assert len(state.claimable(1)) == len(state.claimable(2)) == 3
    state.report(Report(1, claims=state.claimable(1)))
    assert state.claimable(1) == []
    assert len(state.claimable(2)) == 2
    state.report(Report(1, lost=[2]))
    assert len(state.claimable(1)) == 2


def test_crawl_ends_when_no_pages_are_left():
    state = frontier()
    state.report(Report(1, results=[Result(0, 200, links=["http://b.test/"])]))
    assert state.left == 1
    state.report(Report(1, results=[Result(1, FORBIDDEN)]))
    assert state.left == 0


def test_page_limit_caps_the_queue():
    state = frontier(pages=3)
    state.report(Report(1, results=[Result(0, 200, links=[f"http://b.test/{n}" for n in range(9)])]))
    assert state.left == 2
    assert len(state.pages) == 10


def web(choose, pages=60):
    """Return random pages by URL, with their links."""
    urls = [ROOT, *(f"http://{choose.choice('abc')}.test/{number}" for number in range(1, pages))]
    return {url: choose.sample(urls, choose.randint(0, 3)) for url in urls}


def within(links, depth):
    found = now = {ROOT}
    for _ in range(depth):
        now = {link for url in now for link in links[url]} - found
        found |= now
    return found


@pytest.mark.seeds(range(20))
def test_same_pages_are_crawled_regardless_of_the_order_of_fetching(seed):
    """Exactly the pages within the depth limit are fetched."""
    choose = random.Random(seed)
    links, depth = web(choose), 4
    state = frontier(depth=depth)
    while state.left:
        number = choose.choice([n for host in state.hosts.values() for n in host.waiting])
        to = [state.numbers.get(link, link) for link in links[state.pages[number].url]]
        state.report(Report.unpack(Report(1, results=[Result(number, 200, links=to)]).pack()))
        if choose.random() < 0.1:
            other = frontier(depth=depth)
            other.restore(state.snapshot())
            assert other.snapshot() == state.snapshot()
            state = other
    assert known(state, 200) == within(links, depth)
    assert all(
        page.depth == next(d for d in range(depth + 1) if page.url in within(links, d))
        for page in state.pages
        if page.status == 200
    )
