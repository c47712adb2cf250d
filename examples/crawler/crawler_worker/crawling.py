"""A worker's main loop: claim hosts, fetch their pages, and report the results.

Invariants:

1. A host gets one request at a time, with its crawl delay between requests.
2. At most `CONCURRENCY` pages are in flight or known only to this worker. If it dies, only those are fetched
   twice.
3. A Raft commit costs every worker more than a page does, so results are batched: the longer the shortest
   queue of any worker, the later a report is sent. Meanwhile, results that occupy slots are backed up with
   one other worker, which reports them if this one dies.
4. A report whose outcome is unknown is retried. Reports are idempotent.
5. While this worker is offline, a page or a robots.txt loses at most one of its attempts.
"""

import asyncio
import contextlib
import time
from collections import Counter, defaultdict, deque
from collections.abc import Awaitable, Callable, Iterable
from dataclasses import dataclass
from typing import Final
from urllib.parse import urljoin

from fetching import Fetcher, Response, Rules
from frontier import FORBIDDEN, Frontier, Report, Result
from links import host_of, links_of, resolve

from wetware.errors import BrokenError, WetwareError

__all__ = ["CONCURRENCY", "Crawling", "PolitenessPolicy"]

CONCURRENCY: Final = 12
_MAX_RESULTS_WITHOUT_BACKUP: Final = 3
"""The number of results that may occupy slots before they are backed up."""
PAGES_PER_VISIT: Final = 16
"""The number of pages fetched from a host, over one connection, before other hosts get a turn."""
_MAX_ACTIVE_HOSTS: Final = 48
"""A worker with this many hosts that have pending pages claims no more."""
_MIN_REPORT_INTERVAL_SECONDS: Final = 0.02
_MAX_REPORT_INTERVAL_SECONDS: Final = 0.15
"""The minimum and maximum seconds between reports with results."""
_PAGES_PER_DELAY_SECOND: Final = 4000
"""Pending pages per second of report delay. This exceeds the fetch rate, as many are already fetched."""
TICK: Final = 2.0
"""Seconds between heartbeats."""
_REPORT_RETRY_SECONDS: Final = 0.1
"""Seconds before a report is retried."""
_COMMIT_TIMEOUT_SECONDS: Final = 120.0
"""A worker gives up if it cannot commit a report for this long."""
_PAGE_RETRY_SECONDS: Final = 0.5
"""Seconds before the first retry of a page. The delay grows by this much with each further retry."""


@dataclass(frozen=True, slots=True)
class PolitenessPolicy:
    """A worker's politeness policy.

    Attributes:
        domain: only pages of this domain and its subdomains are fetched.
        delay: the minimum seconds between requests to a host; its robots.txt can increase this.
        max_attempts: the maximum attempts for a page that does not respond or returns a server error.
    """

    domain: str
    delay: float
    max_attempts: int

    def inside(self, host: str) -> bool:
        """Return whether a host is within the crawled domain."""
        return host == self.domain or host.endswith("." + self.domain)


class Crawling:
    """A running worker.

    Args:
        number: the worker's number.
        place: the name of its node.
        frontier: this worker's replica of the shared state.
        agree: commits a packed report.
        entrust: backs up a packed report with another worker, which commits it if this one dies. It also gets
            the number of reports that this worker has started, all but the last of which are committed. None
            if the crawl cannot continue without this worker.
        leads: returns whether this worker is the Raft leader.
        fetcher: sends the requests.
        manners: the politeness policy.
    """

    def __init__(
        self,
        number: int,
        place: str,
        frontier: Frontier,
        agree: Callable[[bytes], Awaitable[object]],
        entrust: Callable[[int, bytes], Awaitable[object]] | None,
        leads: Callable[[], bool],
        fetcher: Fetcher,
        manners: PolitenessPolicy,
    ) -> None:
        self._number = number
        self._place = place
        self._frontier = frontier
        self._agree = agree
        self._entrust = entrust
        self._leads = leads
        self._fetcher = fetcher
        self._manners = manners
        self._news = asyncio.Event()
        self._alone: dict[int, Result] = {}  # results known only to this worker, by page
        self._many_alone = asyncio.Event()
        self._results: list[Result] = []  # for the next report
        self._has_new_links = False
        self._begun = 0  # the number of reports started
        self._reported = 0.0  # when the last report was started
        self._done: defaultdict[str, set[int]] = defaultdict(set)  # fetched but not committed, by host
        self._backups: list[Report] = []  # the results of disconnected workers, to be committed for them
        self._dead: list[int] = []  # for the next report
        self._tried: Counter[int] = Counter()
        self._later: dict[int, float] = {}  # the retry time of each failed page
        self._rules: dict[str, Rules] = {}
        self._hosts: dict[str, asyncio.Task[None]] = {}
        self._slots = asyncio.Semaphore(CONCURRENCY)
        self._visits = asyncio.Semaphore(CONCURRENCY)
        self._clock = asyncio.get_running_loop().time
        self._began = time.time() - self._clock()
        self._failure: BaseException | None = None  # a bug in this worker; the others continue without it

    def _now(self) -> float:
        """Return seconds since the epoch, using the loop's clock, which is cheaper in a guest."""
        return self._began + self._clock()

    async def run(self) -> None:
        """Crawl until no pages are left."""
        helpers = [asyncio.create_task(self._back_up_results(self._entrust))] if self._entrust else []
        for task in helpers:
            task.add_done_callback(self._end)
        next_tick = 0.0
        try:
            while self._frontier.left:
                if self._failure:
                    raise self._failure
                self._news.clear()
                claims = self._frontier.claimable(self._number)[: _MAX_ACTIVE_HOSTS - len(self._hosts)]
                now = self._clock()
                is_tick = now >= next_tick
                if is_tick or claims or self._backups or self._dead or (self._results and self._is_late(now)):
                    self._reported = now
                    next_tick = now + TICK if is_tick else next_tick
                    await self._report(claims, tick=is_tick and self._leads())
                await asyncio.sleep(
                    min(
                        _MAX_REPORT_INTERVAL_SECONDS,
                        max(_MIN_REPORT_INTERVAL_SECONDS, self._frontier.least() / _PAGES_PER_DELAY_SECOND),
                    )
                )
                with contextlib.suppress(TimeoutError):
                    await asyncio.wait_for(self._news.wait(), max(0.0, next_tick - self._clock()))
        finally:
            for task in (*helpers, *self._hosts.values()):
                task.cancel()

    # --- reporting ---
    def _is_late(self, now: float) -> bool:
        """Return whether to report now, because others need links or this worker is idle."""
        return self._has_new_links or not self._hosts or now >= self._reported + _MAX_REPORT_INTERVAL_SECONDS

    def report_backups(self, number: int, backups: Iterable[bytes]) -> None:
        """Commit the reports that a disconnected worker backed up here, on its behalf."""
        results = [result for packed in backups for result in Report.unpack(packed).results]
        if results:
            self._backups.append(Report(number, results=results))
            self._news.set()

    def report_death(self, number: int) -> None:
        """Report that a worker has died, which releases its hosts."""
        self._dead.append(number)
        self._news.set()

    async def _report(self, claims: list[str], *, tick: bool) -> None:
        results, self._results, self._has_new_links = self._results, [], False
        backups, dead, self._backups, self._dead = self._backups, self._dead, [], []
        self._begun += 1
        for backup in backups:
            await self._commit(backup)
        await self._commit(Report(self._number, self._place, results, claims, dead, self._now(), tick))
        for result in results:
            self._done[self._frontier.pages[result.page].host].discard(result.page)
            if self._alone.pop(result.page, None):
                self._slots.release()
        self.wake()

    async def _commit(self, report: Report) -> None:
        packed = report.pack()
        deadline = self._clock() + _COMMIT_TIMEOUT_SECONDS
        while self._frontier.left:
            try:
                await self._agree(packed)
            except WetwareError as error:  # there is no leader yet, or it has changed
                if self._clock() > deadline:
                    raise BrokenError(f"no majority of the workers is there: {error}") from None
                await asyncio.sleep(_REPORT_RETRY_SECONDS)
            else:
                return

    async def _back_up_results(self, entrust: Callable[[int, bytes], Awaitable[object]]) -> None:
        """Back up results with another worker before they occupy all slots."""
        while True:
            await self._many_alone.wait()
            self._many_alone.clear()
            results, self._alone = self._alone, {}
            await entrust(self._begun, Report(self._number, results=list(results.values())).pack())
            for _ in results:
                self._slots.release()

    # --- hosts ---
    def wake(self) -> None:
        """Start crawling the hosts that have pending pages. Called after each commit."""
        self._news.set()
        for name in self._frontier.queues[self._number]:
            if name not in self._hosts and len(self._frontier.hosts[name].waiting) > len(self._done[name]):
                task = self._hosts[name] = asyncio.create_task(self._crawl(name))
                task.add_done_callback(lambda task, name=name: self._rest(name, task))

    def _rest(self, name: str, task: asyncio.Task[None]) -> None:
        del self._hosts[name]
        self._end(task)
        if not task.cancelled():
            self.wake()

    def _end(self, task: asyncio.Task[None]) -> None:
        if not task.cancelled() and (error := task.exception()):
            self._failure = error

    async def _crawl(self, name: str) -> None:
        """Fetch a host's pending pages sequentially, as long as this worker owns the host."""
        waiting: deque[int] = deque()
        while self._has_pending_pages(name, waiting):
            async with self._visits:
                pause = await self._visit(name, waiting)
            await asyncio.sleep(pause)

    def _has_pending_pages(self, name: str, waiting: deque[int]) -> bool:
        """Return whether this worker has pages of a host to fetch, and put the next ones in `waiting`."""
        host = self._frontier.hosts[name]  # restoring a snapshot replaces this object
        if host.owner != self._number:
            return False
        if not waiting:
            waiting.extend(number for number in host.waiting if number not in self._done[name])
        return bool(waiting)

    async def _visit(self, name: str, waiting: deque[int]) -> float:
        """Fetch pages of a host, and return the seconds to wait before its next request."""
        for _ in range(PAGES_PER_VISIT):
            if not self._has_pending_pages(name, waiting):
                break
            number = waiting[0]
            if (pause := self._later.get(number, 0.0) - self._clock()) > 0:
                return pause
            waiting.popleft()
            self._later.pop(number, None)
            if number not in self._frontier.hosts[name].waiting:
                continue
            url = self._frontier.pages[number].url
            await self._slots.acquire()
            rules = await self._rules_of(name, url)
            result = await self._fetch(number, url, rules)
            if result is not None:
                self._done[name].add(number)
                self._results.append(result)
                self._news.set()
            if result is None or self._entrust is None:
                self._slots.release()
            else:  # the slot is freed once another worker has the result
                self._alone[number] = result
                if len(self._alone) >= _MAX_RESULTS_WITHOUT_BACKUP:
                    self._many_alone.set()
            if (pause := max(self._manners.delay, rules.delay)) > 0:
                return pause
        return 0.0

    async def _rules_of(self, name: str, url: str) -> Rules:
        """Return a host's robots.txt rules. The file is fetched once, and retried only if that fails."""
        for _ in range(self._manners.max_attempts):
            if name in self._rules:
                break
            answer = await self._fetcher.robots(urljoin(url, "/robots.txt"))
            if not answer.is_retryable:
                self._rules[name] = Rules(answer)
            await self._wait_if_offline(answer)
        return self._rules.setdefault(name, Rules(Response(0)))

    async def _wait_if_offline(self, answer: Response) -> None:
        """After a request without a response, wait for a commit, which shows that the network works."""
        if not answer.status:
            await self._commit(Report(self._number))

    async def _fetch(self, number: int, url: str, rules: Rules) -> Result | None:
        """Fetch a page and return its result, or None if it should be retried."""
        if not rules.allow(url):
            return Result(number, FORBIDDEN, self._now())
        answer = await self._fetcher.get(url)
        await self._wait_if_offline(answer)
        self._tried[number] += 1
        if answer.is_retryable and self._tried[number] < self._manners.max_attempts:
            wait = answer.wait if answer.wait >= 0 else _PAGE_RETRY_SECONDS * self._tried[number]
            self._later[number] = self._clock() + wait
            return None
        del self._tried[number]
        links = await self._links(url, answer)
        known = self._frontier.numbers
        self._has_new_links = self._has_new_links or not known.keys() >= set(links)
        links = [known.get(link, link) for link in links]
        return Result(number, answer.status, self._now(), len(answer.body), links)

    async def _links(self, url: str, answer: Response) -> list[str]:
        if 300 <= answer.status < 400:
            target = resolve(url, answer.header("location"))
            return [target] if target and self._manners.inside(host_of(target)) else []
        kind = answer.header("content-type")
        if answer.status != 200 or "html" not in kind.lower():
            return []
        return await links_of(url, kind, answer.body, self._manners.inside)
