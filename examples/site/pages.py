"""A small generated web: its pages, and the results that a polite crawler must get.

Invariants:

1. The same seed gives the same web.
2. `Site.truth` follows the intended links and never parses the served HTML, so a crawler that misreads a link
   cannot match it by accident.
3. A page has one canonical URL, which `markup` spells in many ways.
"""

from __future__ import annotations

import random
from collections import deque
from dataclasses import dataclass, field
from enum import Enum
from typing import Final

__all__ = ["CALENDAR", "DOMAIN", "ExpectedResults", "Kind", "Page", "Site"]

DOMAIN: Final = "site.test"
ROOT: Final = f"http://www.{DOMAIN}/"
CALENDAR: Final = f"http://calendar.{DOMAIN}/"
CLOSED: Final = f"http://closed.{DOMAIN}/"
_PRIVATE: Final = "/private/"
_SYLLABLES: Final = ("ba", "co", "di", "fe", "gu", "ka", "lo", "mi", "ne", "pu", "ra", "so", "ti", "ve", "zu")


class Kind(Enum):
    """How a page responds."""

    PAGE = "page"
    SLOW = "slow"  # half a second late
    ENDLESS = "endless"  # its body never ends
    BOMB = "bomb"  # a few hundred KB that decompress to a gigabyte
    CHARSET = "charset"  # declares the wrong encoding
    PICTURE = "picture"  # bytes that look like a link
    FLAKY = "flaky"  # 503 first, then a page
    REDIRECT = "redirect"
    MISSING = "missing"
    FAILING = "failing"  # always 500
    SILENT = "silent"  # never responds


PARSED: Final = {Kind.PAGE, Kind.SLOW, Kind.ENDLESS, Kind.BOMB, Kind.CHARSET, Kind.FLAKY}
STATUS: Final = {Kind.REDIRECT: 301, Kind.MISSING: 404, Kind.FAILING: 500, Kind.SILENT: 0}


@dataclass(slots=True)
class Page:
    """A page.

    Attributes:
        url: its canonical URL.
        kind: how it responds.
        links: the canonical URLs that it links to, or the target of a redirect.
    """

    url: str
    kind: Kind = Kind.PAGE
    links: list[str] = field(default_factory=list)

    @property
    def status(self) -> int:
        """The final HTTP status, or 0 if the page does not respond."""
        return STATUS.get(self.kind, 200)


@dataclass(frozen=True, slots=True)
class ExpectedResults:
    """The results that a polite crawler must get.

    Attributes:
        statuses: the status of each page that it may request; 0 for no response.
        forbidden: the pages that it discovers but robots.txt disallows.
        links: pairs of distinct pages. The target may be too deep to be requested.
    """

    statuses: dict[str, int]
    forbidden: set[str]
    links: set[tuple[str, str]]

    @property
    def successes(self) -> set[str]:
        """The pages with status 200."""
        return {url for url, status in self.statuses.items() if status == 200}


class Site:
    """Pages spread over many host names.

    Args:
        pages: the number of pages, excluding an infinite calendar.
        hosts: the number of host names.
        seed: the random seed.
        silent: the number of pages that never respond. Each costs a crawler one request timeout.
    """

    def __init__(self, pages: int = 2400, hosts: int = 80, seed: int = 1, *, silent: int = 3) -> None:
        self.root = ROOT
        self._pages: dict[str, Page] = {}
        self._random = random.Random(seed)  # noqa: S311 - it makes a web, and no secret
        names = {"www"}
        while len(names) < hosts:
            names.add("".join(self._random.choices(_SYLLABLES, k=3)))
        self.hosts = sorted(names - {"www"})
        self._grow(pages)
        self._add_problem_pages(silent)

    # --- generation ---
    def _grow(self, count: int) -> None:
        """Add pages, each linked from an earlier one, and then cross-links."""
        choose = self._random
        by_host = {"www": [self._add(ROOT)]}
        every = [by_host["www"][0]]
        for host in self.hosts:
            front = self._add(f"http://{host}.{DOMAIN}/")
            choose.choice(every[: 1 + len(every) // 4]).links.append(front.url)
            by_host[host] = [front]
            every.append(front)
        names = list(by_host)
        while len(every) < count:
            host = choose.choice(names)
            page = self._add(self._address(host, len(every)))
            parent = choose.choice(by_host[host] if choose.random() < 0.7 else every)
            parent.links.append(page.url)
            by_host[host].append(page)
            every.append(page)
        for page in every:
            for _ in range(choose.randint(2, 12)):
                near = by_host[page.url.split("/")[2].partition(".")[0]]
                other = choose.choice(near if choose.random() < 0.7 else every)
                if other is not page:
                    page.links.append(other.url)

    def _address(self, host: str, number: int) -> str:
        choose = self._random
        section = choose.choice(("news", "shop/tools", "people", "caf%C3%A9", "a/b/c"))
        path = choose.choice(
            (
                f"{section}/{number}.html",
                f"{section}/{number}/",
                f"item?copy=2&id={number}",
                f"~user/{number}",
            )
        )
        return f"http://{host}.{DOMAIN}/{path}"

    def _add(self, url: str, kind: Kind = Kind.PAGE, links: list[str] | None = None) -> Page:
        page = self._pages[url] = Page(url, kind, links or [])
        return page

    def _add_problem_pages(self, silent: int) -> None:
        """Add the pages that cause trouble for crawlers, each linked from some other page."""
        choose = self._random
        good = list(self._pages.values())
        each = max(3, len(good) // 100)

        def add(path: str, kind: Kind = Kind.PAGE, links: list[str] | None = None) -> Page:
            host = choose.choice(self.hosts)
            page = self._add(f"http://{host}.{DOMAIN}/{path}", kind, links)
            choose.choice(good).links.append(page.url)
            return page

        def some() -> list[str]:
            return [choose.choice(good).url for _ in range(3)]

        for number in range(each):
            add(f"old/{number}", Kind.REDIRECT, [choose.choice(good).url])
            add(f"lost/{number}", Kind.MISSING)
            add(f"pictures/{number}.png", Kind.PICTURE)
            add(f"charset/{number}", Kind.CHARSET, some())
            add(f"private/{number}", Kind.PAGE, some())
            add(f"private/open/{number}", Kind.PAGE, some())
            add(f"busy/{number}", Kind.FLAKY, some())
        for number in range(3):
            add(f"broken/{number}", Kind.FAILING)
            add(f"slow/{number}", Kind.SLOW, some())
            add(f"endless/{number}", Kind.ENDLESS, some())
            add(f"bomb/{number}", Kind.BOMB, some())
            one, other = add(f"loop/a{number}", Kind.REDIRECT), add(f"loop/b{number}", Kind.REDIRECT)
            one.links, other.links = [other.url], [one.url]
        for number in range(silent):
            add(f"silent/{number}", Kind.SILENT)
        choose.choice(good).links += [f"{CALENDAR}2024/1", f"{CLOSED}any"]

    # --- served content ---
    def page(self, url: str) -> Page | None:
        """Return the page with this URL, or None if it does not exist."""
        if url.startswith(CALENDAR):
            return _month(url.removeprefix(CALENDAR))
        return self._pages.get(url)

    def robots(self, host: str) -> str | None:
        """Return a host's robots.txt, or None if it has none."""
        if host == f"closed.{DOMAIN}":
            return "User-agent: *\nDisallow: /\n"
        if host == f"www.{DOMAIN}":
            return None
        return f"User-agent: *\nDisallow: {_PRIVATE}\nAllow: {_PRIVATE}open/\n"

    # --- expected results ---
    def truth(self, depth: int) -> ExpectedResults:
        """Return what a crawler finds within `depth` links of the root."""
        truth = ExpectedResults({}, set(), set())
        distance = {ROOT: 0}
        waiting = deque([ROOT])
        while waiting:
            url = waiting.popleft()
            if url.startswith(CLOSED) or (_PRIVATE in url and f"{_PRIVATE}open/" not in url):
                truth.forbidden.add(url)
                continue
            page = self.page(url)
            truth.statuses[url] = 404 if page is None else page.status
            for link in page.links if page is not None else ():
                if link != url:
                    truth.links.add((url, link))
                if link not in distance and distance[url] < depth:
                    distance[link] = distance[url] + 1
                    waiting.append(link)
        return truth


def _month(path: str) -> Page | None:
    """Return a page of the infinite calendar, which links to the next and the previous month."""
    year, _, month = path.partition("/")
    if not (year.isdecimal() and month.isdecimal()):
        return None
    now = int(year) * 12 + int(month) - 1
    links = [f"{CALENDAR}{other // 12}/{other % 12 + 1}" for other in (now - 1, now + 1)]
    return Page(f"{CALENDAR}{path}", Kind.PAGE, links)
