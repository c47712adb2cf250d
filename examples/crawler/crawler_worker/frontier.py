"""What the workers agree on: which pages there are, who fetches what, and what came of it.

Each worker has a copy, and applies the same reports in the same order (`StateMachine`).

Rules that hold here:

1. A host is one worker's at a time: the first whose claim is committed. So nobody needs to agree on a host's
   delay, its robots.txt, or a single page (test_first_claim_of_a_host_wins).
2. A claim is a lease: it ends when its owner is reported dead, or has said nothing for `LEASE` ticks. What
   it had not reported is then anybody's (test_hosts_of_a_dead_worker_are_released).
3. A page has one result: the first that is committed (test_first_result_for_a_page_wins).
4. A page is fetched if some path of `depth` links leads to it, in whatever order the paths are found
   (test_crawled_pages_are_independent_of_fetch_order).
5. The crawl has ended when no page waits: a report brings a page's result and its links at once
   (test_crawl_ends_when_no_pages_are_left).
6. Time is counted in ticks, which are reports, too: no clock is compared with another one.

The named tests are in `tests/examples/test_crawler_frontier.py`.
"""

import json
from collections.abc import Iterable, Sequence
from dataclasses import asdict, dataclass, field
from itertools import islice
from typing import Any, Final

__all__ = ["FORBIDDEN", "LEASE", "NOBODY", "SILENT", "Frontier", "Limits", "Page", "Report", "Result"]

LEASE: Final = 5
"""Ticks for which a worker may be silent."""
NOBODY: Final = 0
"""Stands where a worker's number can."""

WAITING: Final = -1
TOO_DEEP: Final = -2
FORBIDDEN: Final = -3
"""The result of a page that robots.txt forbids."""
SILENT: Final = 0
"""The result of a page that has given no answer."""


@dataclass(frozen=True)
class Limits:
    """How far a crawl goes. The same for all workers.

    Attributes:
        depth: links from a start page.
        pages: how many are fetched at the most.
    """

    depth: int = 16
    pages: int = 100_000


@dataclass(slots=True)
class Page:
    """A page.

    Attributes:
        url: its canonical URL.
        host: its host, as in the URL.
        depth: links that lead to it from a start page.
        status: that of HTTP, or one of those above.
        worker: who has fetched it.
        at: when, in seconds since 1970, by that worker's clock.
        size: bytes of it that were read.
        links: the numbers of the pages that it leads to.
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
    """The pages of a host that wait, by number, and who has claimed it."""

    owner: int = NOBODY
    waiting: dict[int, None] = field(default_factory=dict)


@dataclass(slots=True)
class Member:
    """A worker, as the others know it."""

    place: str = ""
    heard: int = 0
    fetched: int = 0
    lost_at: float | None = None


@dataclass(frozen=True, slots=True)
class Result:
    """What came of a page.

    Attributes:
        page: its number.
        status: see `Page`.
        at: likewise.
        size: likewise.
        links: the pages that it leads to: numbers of those that the worker knew, URLs of others.
    """

    page: int
    status: int
    at: float = 0.0
    size: int = 0
    links: Sequence[int | str] = ()


@dataclass(slots=True)
class Report:
    """What a worker says to all.

    Attributes:
        worker: its number.
        place: where it runs.
        results: of the pages that it has fetched.
        claims: hosts that it wants.
        lost: workers that have died.
        at: when, by its clock: for the record only.
        tick: whether a tick has passed; the one that leads says it.
    """

    worker: int
    place: str = ""
    results: list[Result] = field(default_factory=list)
    claims: list[str] = field(default_factory=list)
    lost: list[int] = field(default_factory=list)
    at: float = 0.0
    tick: bool = False

    def pack(self) -> bytes:
        """As it stands in the log."""
        results = [(one.page, one.status, one.at, one.size, one.links) for one in self.results]
        row = (self.worker, self.place, results, self.claims, self.lost, self.at, self.tick)
        return json.dumps(row, separators=(",", ":")).encode()

    @classmethod
    def unpack(cls, data: bytes | memoryview) -> "Report":
        """Read one."""
        worker, place, results, *more = json.loads(bytes(data))
        return cls(worker, place, [Result(*result) for result in results], *more)


class Frontier:
    """The state.

    Args:
        starts: canonical URLs of the pages with which the crawl begins.
        limits: how far it goes.
        workers: how many there are; their numbers begin with 1.

    Attributes:
        pages: all known ones, by number.
        numbers: their numbers, by URL.
        hosts: by name.
        queues: names of the hosts with pages that wait, by their owner: the local queue of each worker, and
            the global one, which is `NOBODY`'s.
        members: the workers, by number.
        left: how many pages wait.
        changed: numbers of pages whose result, or depth, has changed since `take_changed` was asked.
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
        self.queues: dict[int, dict[str, None]] = {number: {} for number in (NOBODY, *self.members)}
        self.left = 0
        self.changed: dict[int, None] = {}
        self._accepted = 0
        self._clock = 0
        for url in self._starts:
            self._reach(self._number(url), 0)

    # --- what is asked of it ---
    def claimable(self, worker: int) -> list[str]:
        """The free hosts that a worker may claim, until it has its share of those with work."""
        alive = sum(member.lost_at is None for member in self.members.values())
        share = -(-sum(map(len, self.queues.values())) // max(alive, 1))
        return list(islice(self.queues[NOBODY], max(0, share - len(self.queues[worker]))))

    def least(self) -> int:
        """How many pages wait for the living worker for which the fewest do."""
        return min(
            sum(len(self.hosts[name].waiting) for name in self.queues[number])
            for number, member in self.members.items()
            if member.lost_at is None
        )

    def take_changed(self) -> list[int]:
        """The pages whose results are new, or have changed, since this was last asked."""
        changed = list(self.changed)
        self.changed.clear()
        return changed

    # --- what happens ---
    def report(self, report: Report) -> None:
        """Take a report that was committed."""
        member = self.members[report.worker]
        member.place = report.place or member.place
        member.heard, member.lost_at = self._clock, None
        for result in report.results:
            self._finish(report.worker, member, result)
        for number in report.lost:
            self._lose(number, report.at)
        if report.tick:
            self._clock += 1
            for number, other in self.members.items():
                if self._clock - other.heard > LEASE:
                    self._lose(number, report.at)
        for name in report.claims:
            if name in self.queues[NOBODY]:
                self._give(name, report.worker)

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

    def _lose(self, number: int, at: float) -> None:
        """A worker has died: what it had claimed is free again."""
        member = self.members[number]
        if member.lost_at is None:
            member.lost_at = at
        for name, host in self.hosts.items():
            if host.owner == number:
                self._give(name, NOBODY)

    def _give(self, name: str, owner: int) -> None:
        host = self.hosts[name]
        if host.waiting:
            del self.queues[host.owner][name]
            self.queues[owner][name] = None
        host.owner = owner

    def _number(self, url: str) -> int:
        """The number of a page, which may be new."""
        number = self.numbers.get(url)
        if number is None:
            number = self.numbers[url] = len(self.pages)
            self.pages.append(Page(url, url.split("/", 3)[2], self._limits.depth + 1, TOO_DEEP))
        return number

    def _reach(self, number: int, depth: int) -> None:
        """So many links lead to a page: let it be fetched, and what it leads to, if it was too far before."""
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

    # --- as a whole, for a worker that lags behind ---
    def snapshot(self) -> bytes:
        """All of it."""
        state = {
            "pages": [tuple(asdict(page).values()) for page in self.pages],
            "owners": {name: host.owner for name, host in self.hosts.items()},
            "members": {number: tuple(asdict(one).values()) for number, one in self.members.items()},
            "clock": self._clock,
        }
        return json.dumps(state).encode()

    def restore(self, data: bytes) -> None:
        """Become what `snapshot` has described; b"" is the beginning."""
        self._reset()
        if not data:
            return
        state: dict[str, Any] = json.loads(data)
        self.pages = [Page(*row) for row in state["pages"]]
        self.numbers = {page.url: number for number, page in enumerate(self.pages)}
        self.hosts = {name: Host(owner) for name, owner in state["owners"].items()}
        self.members = {int(number): Member(*row) for number, row in state["members"].items()}
        self.queues = {number: {} for number in (NOBODY, *self.members)}
        self._clock = state["clock"]
        self.left = 0
        self._accepted = sum(page.status != TOO_DEEP for page in self.pages)
        for number, page in enumerate(self.pages):
            if page.status == WAITING:
                self._wait(number, page)
            elif page.status != TOO_DEEP:
                self.changed[number] = None
