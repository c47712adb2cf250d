"""The workers' replicated state: the known pages, their assignment to workers, and their results.

Each worker has a replica, and applies the same reports in the same order (`StateMachine`).

Invariants:

1. A host has one owner at a time: the first worker whose claim is committed. Crawl delays, robots.txt and
   single pages therefore need no consensus (test_first_claim_of_a_host_wins).
2. A claim is a lease. It ends when its owner is reported dead or is silent for `LEASE_TICKS` ticks. Any
   worker can then fetch the unreported pages (test_web_hosts_claimed_by_a_dead_worker_are_released).
3. A page has one result: the first that is committed (test_first_result_for_a_page_wins).
4. A page is fetched if a path of at most `depth` links leads to it, in whatever order the paths are found
   (test_same_pages_are_crawled_regardless_of_the_order_of_fetching).
5. The crawl ends when no page is pending, because a page's result and its links are reported atomically
   (test_crawl_ends_when_no_pages_are_left).
6. Time is counted in ticks, which are also reports, so clocks are never compared.

The named tests are in `tests/examples/test_crawler_frontier.py`.
"""

import json
from collections.abc import Iterable, Sequence
from dataclasses import asdict, dataclass, field
from itertools import islice
from typing import Any, Final

__all__ = [
    "FORBIDDEN",
    "LEASE_TICKS",
    "NO_RESPONSE",
    "NO_WORKER",
    "Frontier",
    "Limits",
    "Page",
    "Report",
    "Result",
]

LEASE_TICKS: Final = 5
"""Ticks for which a worker may be silent."""
NO_WORKER: Final = 0
"""The worker number that means "no worker"."""

WAITING: Final = -1
TOO_DEEP: Final = -2
FORBIDDEN: Final = -3
"""The result of a page that robots.txt forbids."""
NO_RESPONSE: Final = 0
"""The result of a page that did not respond."""


@dataclass(frozen=True)
class Limits:
    """The limits of a crawl, which are the same for all workers.

    Attributes:
        depth: the maximum number of links from a start page.
        pages: the maximum number of pages to fetch.
    """

    depth: int = 16
    pages: int = 100_000


@dataclass(slots=True)
class Page:
    """A page.

    Attributes:
        url: its canonical URL.
        host: its host, as in the URL.
        depth: its distance in links from a start page.
        status: the HTTP status, or one of the constants above.
        worker: the worker that fetched it.
        at: the fetch time in seconds since the epoch, by that worker's clock.
        size: the number of bytes read.
        links: the numbers of the pages that it links to.
    """

    url: str
    host: str
    depth: int
    status: int = WAITING
    worker: int = 0
    at: float = 0.0
    size: int = 0
    links: list[int] = field(default_factory=list)


@dataclass(slots=True)
class Host:
    """A host's pending page numbers, and its owner."""

    owner: int = NO_WORKER
    waiting: dict[int, None] = field(default_factory=dict)


@dataclass(slots=True)
class Member:
    """The replicated record of a worker."""

    place: str = ""
    heard: int = 0
    fetched: int = 0
    lost_at: float | None = None


@dataclass(frozen=True, slots=True)
class Result:
    """The result of fetching a page.

    Attributes:
        page: its number.
        status: see `Page`.
        at: see `Page`.
        size: see `Page`.
        links: the linked pages, as numbers if the worker knew them and as URLs otherwise.
    """

    page: int
    status: int
    at: float = 0.0
    size: int = 0
    links: Sequence[int | str] = ()


@dataclass(slots=True)
class Report:
    """A worker's entry in the Raft log.

    Attributes:
        worker: its number.
        place: the name of its node.
        results: the results of the pages that it fetched.
        claims: the hosts that it claims.
        lost: the workers that have died.
        at: the time by its clock, for information only.
        tick: whether a tick has passed. Only the leader sets this.
    """

    worker: int
    place: str = ""
    results: list[Result] = field(default_factory=list)
    claims: list[str] = field(default_factory=list)
    lost: list[int] = field(default_factory=list)
    at: float = 0.0
    tick: bool = False

    def pack(self) -> bytes:
        """Serialise the report for the log."""
        results = [(one.page, one.status, one.at, one.size, one.links) for one in self.results]
        row = (self.worker, self.place, results, self.claims, self.lost, self.at, self.tick)
        return json.dumps(row, separators=(",", ":")).encode()

    @classmethod
    def unpack(cls, data: bytes | memoryview) -> "Report":
        """Deserialise a report."""
        worker, place, results, *more = json.loads(bytes(data))
        return cls(worker, place, [Result(*result) for result in results], *more)


class Frontier:
    """The replicated state of a crawl.

    Args:
        starts: the canonical start URLs.
        limits: the limits of the crawl.
        workers: the number of workers, which are numbered from 1.

    Attributes:
        pages: all known pages, by number.
        numbers: the page numbers, by URL.
        hosts: the hosts, by name.
        queues: the names of hosts with pending pages, by owner. Each worker has a local queue, and
            `NO_WORKER` owns the global one.
        members: the workers, by number.
        left: the number of pending pages.
        changed: the pages whose result or depth has changed since the last `take_changed`.
    """

    def __init__(self, starts: Iterable[str], limits: Limits, workers: int) -> None:
        self._starts = tuple(starts)
        self._limits = limits
        self._workers = workers
        self._reset()

    def _reset(self) -> None:
        self.pages: list[Page] = []
        self.numbers: dict[str, int] = {}
        self.hosts: dict[str, Host] = {}
        self.members = {number: Member() for number in range(1, self._workers + 1)}
        self.queues: dict[int, dict[str, None]] = {number: {} for number in (NO_WORKER, *self.members)}
        self.left = 0
        self.changed: dict[int, None] = {}
        self._accepted = 0
        self._clock = 0
        for url in self._starts:
            self._reach(self._number(url), 0)

    # --- queries ---
    def claimable(self, worker: int) -> list[str]:
        """Return the unowned hosts that a worker may claim, up to its share of the hosts with work."""
        alive = sum(member.lost_at is None for member in self.members.values())
        share = -(-sum(map(len, self.queues.values())) // max(alive, 1))
        return list(islice(self.queues[NO_WORKER], max(0, share - len(self.queues[worker]))))

    def least(self) -> int:
        """The smallest number of pending pages of any live worker."""
        return min(
            sum(len(self.hosts[name].waiting) for name in self.queues[number])
            for number, member in self.members.items()
            if member.lost_at is None
        )

    def take_changed(self) -> list[int]:
        """Return the pages whose results are new or have changed since the previous call."""
        changed = list(self.changed)
        self.changed.clear()
        return changed

    # --- updates ---
    def report(self, report: Report) -> None:
        """Apply a committed report."""
        member = self.members[report.worker]
        member.place = report.place or member.place
        member.heard, member.lost_at = self._clock, None
        for result in report.results:
            self._finish(report.worker, member, result)
        for number in report.lost:
            self._mark_dead(number, report.at)
        if report.tick:
            self._clock += 1
            for number, other in self.members.items():
                if self._clock - other.heard > LEASE_TICKS:
                    self._mark_dead(number, report.at)
        for name in report.claims:
            if name in self.queues[NO_WORKER]:
                self._assign_host(name, report.worker)

    def _finish(self, worker: int, member: Member, result: Result) -> None:
        page = self.pages[result.page]
        if page.status != WAITING:
            return
        page.status, page.worker, page.at, page.size = result.status, worker, result.at, result.size
        host = self.hosts[page.host]
        del host.waiting[result.page]
        if not host.waiting:
            del self.queues[host.owner][page.host]
        self.left -= 1
        member.fetched += 1
        self.changed[result.page] = None
        links = {self._number(link) if isinstance(link, str) else link: None for link in result.links}
        links.pop(result.page, None)
        page.links = list(links)
        depth = page.depth + 1
        for link in page.links:
            if depth < self.pages[link].depth:
                self._reach(link, depth)

    def _mark_dead(self, number: int, at: float) -> None:
        """Mark a worker as dead and release its hosts."""
        member = self.members[number]
        if member.lost_at is None:
            member.lost_at = at
        for name, host in self.hosts.items():
            if host.owner == number:
                self._assign_host(name, NO_WORKER)

    def _assign_host(self, name: str, owner: int) -> None:
        host = self.hosts[name]
        if host.waiting:
            del self.queues[host.owner][name]
            self.queues[owner][name] = None
        host.owner = owner

    def _number(self, url: str) -> int:
        """Return a page's number, adding the page if it is new."""
        number = self.numbers.get(url)
        if number is None:
            number = self.numbers[url] = len(self.pages)
            self.pages.append(Page(url, url.split("/", 3)[2], self._limits.depth + 1, TOO_DEEP))
        return number

    def _reach(self, number: int, depth: int) -> None:
        """Record a path of `depth` links to a page, and queue any pages that are now within range."""
        found = [(number, depth)]
        while found:
            number, depth = found.pop()
            page = self.pages[number]
            if depth >= page.depth or depth > self._limits.depth:
                continue
            page.depth = depth
            if page.status == TOO_DEEP:
                if self._accepted >= self._limits.pages:
                    continue
                self._accepted += 1
                self._wait(number, page)
            elif page.status != WAITING:
                self.changed[number] = None
            found += [(link, depth + 1) for link in page.links]

    def _wait(self, number: int, page: Page) -> None:
        page.status = WAITING
        self.left += 1
        host = self.hosts.setdefault(page.host, Host())
        host.waiting[number] = None
        self.queues[host.owner][page.host] = None

    # --- snapshots, for a lagging worker ---
    def snapshot(self) -> bytes:
        """Serialise the whole state."""
        state = {
            "pages": [tuple(asdict(page).values()) for page in self.pages],
            "owners": {name: host.owner for name, host in self.hosts.items()},
            "members": {number: tuple(asdict(one).values()) for number, one in self.members.items()},
            "clock": self._clock,
        }
        return json.dumps(state).encode()

    def restore(self, data: bytes) -> None:
        """Restore the state from a snapshot; b"" restores the initial state."""
        self._reset()
        if not data:
            return
        state: dict[str, Any] = json.loads(data)
        self.pages = [Page(*row) for row in state["pages"]]
        self.numbers = {page.url: number for number, page in enumerate(self.pages)}
        self.hosts = {name: Host(owner) for name, owner in state["owners"].items()}
        self.members = {int(number): Member(*row) for number, row in state["members"].items()}
        self.queues = {number: {} for number in (NO_WORKER, *self.members)}
        self._clock = state["clock"]
        self.left = 0
        self._accepted = sum(page.status != TOO_DEEP for page in self.pages)
        for number, page in enumerate(self.pages):
            if page.status == WAITING:
                self._wait(number, page)
            elif page.status != TOO_DEEP:
                self.changed[number] = None
