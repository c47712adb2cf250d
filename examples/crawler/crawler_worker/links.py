"""URL canonicalisation and link extraction."""

import asyncio
import html
import html.parser
import re
from collections.abc import Callable
from functools import lru_cache
from html.parser import HTMLParser
from typing import Final
from urllib.parse import urljoin, urlsplit

from w3lib.encoding import html_to_unicode
from w3lib.url import canonicalize_url

__all__ = ["MAX_LINKS", "canonical", "host_of", "links_of", "resolve"]

MAX_LINKS: Final = 2000
"""The maximum number of links to follow from one page."""
_MAX_URL_LENGTH: Final = 2000
_PORTS: Final = {"http": ":80", "https": ":443"}
_CHUNK_CHARACTERS: Final = 8 << 10
"""The number of characters to parse before yielding to other tasks."""
_CACHE_SIZE: Final = 1 << 14

_PLAIN: Final = re.compile(
    r"https?://(?:[a-z][a-z0-9]{0,30}\.){1,6}[a-z]{2,30}/"
    r"(?:[A-Za-z0-9_~](?:[A-Za-z0-9_~.-]|%[89A-F][0-9A-F])*+/?)*+"
)
_QUERY: Final = re.compile(r"[A-Za-z0-9_]++=[A-Za-z0-9_.-]++(?:&[A-Za-z0-9_]++=[A-Za-z0-9_.-]++)*+")
_NAMED: Final = re.compile(r"https?://[a-z][a-z0-9.-]*/")
"""Matches URLs with a host name, and without a port or user name."""
_ORIGIN: Final = re.compile(
    r"(?:(http)://([a-z][a-z0-9.-]*+)(?::80)?+|(https)://([a-z][a-z0-9.-]*+)(?::443)?+)(?=/)", re.IGNORECASE
)
_UP: Final = re.compile(r"/[A-Za-z0-9_~][^/]*+/\.\.(?=/)")
_SCHEME: Final = re.compile(r"[A-Za-z][A-Za-z0-9+.-]*:")
_BLANKS: Final = r"[ \t\n\r\f]"
_VALUE: Final = r"""(?:"[^"]*"|'[^']*'|[^\s"'=<>`\x80-\U0010ffff]++)"""
_OTHERS: Final = rf"(?:{_BLANKS}++(?!href\b)[a-z][a-z-]*+(?:={_VALUE})?+)*+"
_ATTRIBUTES: Final = rf"(?:{_BLANKS}++[a-z][a-z-]*+(?:={_VALUE})?+)*+"
_LINK: Final = re.compile(
    rf"""<(?:a|area){_OTHERS}{_BLANKS}++href=(?:"([^"]*)"|'([^']*)'|([^\s"'=<>`\x80-\U0010ffff]++))"""
    rf"{_ATTRIBUTES}{_BLANKS}*+>",
    re.IGNORECASE | re.ASCII,
)
"""A well-formed link."""
_unescape: Final = getattr(html.parser, "_unescape_attrvalue", html.unescape)
"""The parser's function for character references in attributes, which differs between Python versions."""
_OPAQUE: Final = "script|style|title|textarea|xmp|iframe|noembed|noframes|noscript|plaintext"
_SKIPPABLE: Final = re.compile(
    rf"(?:[^<]++|</[a-z][a-z0-9]*+{_BLANKS}*+>|<title>[^<]*+</title>"
    rf"|<(?!(?:a|area|base|{_OPAQUE})\b)[a-z][a-z0-9]*+{_ATTRIBUTES}{_BLANKS}*+/?+>)++",
    re.IGNORECASE | re.ASCII,
)
"""Matches text and well-formed tags that are not links and do not affect how the rest is parsed."""


def _is_plain(url: str) -> bool:
    """Return whether a URL is certainly canonical already, as most are."""
    path, _, query = url.partition("?")
    if len(url) > _MAX_URL_LENGTH or not _PLAIN.fullmatch(path):
        return False
    if len(path) == len(url):
        return True
    pairs = [pair.split("=") for pair in query.split("&")]
    return _QUERY.fullmatch(query) is not None and pairs == sorted(pairs)


def _normalize_simple_url(url: str) -> str:
    """Normalise a common form of URL cheaply. Unusual URLs are left to the library."""
    origin = _ORIGIN.match(url)
    if not origin:
        return url
    path, mark, query = url[origin.end() :].partition("#")[0].partition("?")
    path = path.replace("%7e", "~").replace("%7E", "~")
    while "/../" in path and (shorter := _UP.sub("", path, count=1)) != path:
        path = shorter
    if mark and _QUERY.fullmatch(query):
        query = "&".join("=".join(pair) for pair in sorted(pair.split("=") for pair in query.split("&")))
    return f"{(origin[1] or origin[3]).lower()}://{(origin[2] or origin[4]).lower()}{path}{mark}{query}"


# The pages of a host share most of their links, and parsing a URL is expensive, so results are cached.
@lru_cache(maxsize=_CACHE_SIZE)
def canonical(url: str) -> str | None:
    """Return the canonical form of a URL, or None if it is not HTTP or is too long."""
    if _is_plain(url) or _is_plain(url := _normalize_simple_url(url)):
        return url
    try:
        whole: str = canonicalize_url(url.strip())
        if _NAMED.match(whole) and len(whole) <= _MAX_URL_LENGTH:
            return whole
        parts = urlsplit(whole)
        if parts.scheme not in _PORTS or not parts.hostname or parts.username is not None:
            return None
    except ValueError:
        return None
    host = parts.netloc.removesuffix(_PORTS[parts.scheme])
    form = parts._replace(netloc=host).geturl()
    return form if len(form) <= _MAX_URL_LENGTH else None


def resolve(base: str, reference: str) -> str | None:
    """Resolve a reference on a page to a canonical URL. Return None if the target is not HTTP."""
    reference = reference.strip()
    if _SCHEME.match(reference):
        base = ""  # the target does not depend on the base
    elif reference[:1] not in {"", "?", "#"}:  # for these, all pages of a folder are equivalent bases
        base = base.partition("?")[0].rpartition("/")[0] + "/"
    return _resolve(base, reference)


@lru_cache(maxsize=_CACHE_SIZE)
def _resolve(base: str, reference: str) -> str | None:
    return _resolve_simple_reference(base, reference.partition("#")[0]) or _resolved(base, reference)


def _resolve_simple_reference(folder: str, path: str) -> str | None:
    """Resolve a simple reference. Return None if it needs full parsing."""
    if path[:1] in {"", "?"}:
        return None
    if path.startswith(("http://", "https://")):
        url = path
    elif path.startswith("//"):
        url = folder.partition("//")[0] + path
    elif path.startswith("/"):
        url = "/".join(folder.split("/", 3)[:3]) + path
    else:
        while path.startswith("../"):
            path = path[3:]
            above = folder[:-1].rpartition("/")[0]
            folder = folder if above.endswith("/") else above + "/"
        url = folder + path
    return url if _is_plain(url) else None


def _resolved(base: str, reference: str) -> str | None:
    """Resolve any reference."""
    if not base:
        return canonical(reference)
    try:
        parts = urlsplit(reference)
        if parts.scheme and not parts.netloc:
            return None  # another scheme, such as mailto:, or no host
        return canonical(urljoin(base, parts.geturl()))
    except ValueError:
        return None


@lru_cache(maxsize=_CACHE_SIZE)
def host_of(url: str) -> str:
    """Return the host name of a canonical URL, without the port."""
    netloc = url.split("/", 3)[2]
    return (urlsplit(url).hostname or "") if netloc.startswith("[") else netloc.partition(":")[0]


class _Anchors(HTMLParser):
    """Collects the raw targets of a page's links.

    Regular expressions handle runs of common, well-formed markup, and the parser handles the rest. The parser
    alone would take most of a worker's time.
    """

    def __init__(self) -> None:
        super().__init__()
        self.base = ""
        self.targets: dict[str, None] = {}

    def parse_starttag(self, i: int) -> int:
        """Parse tags from `i`. Return the next position, or -1 if the first tag is incomplete."""
        end, found = i, True
        while found:
            link = _LINK.match(self.rawdata, end)
            if link:
                target = link[link.lastindex or 1]
                self._add(_unescape(target) if "&" in target else target)
                end = link.end()
            run = _SKIPPABLE.match(self.rawdata, end)
            found = bool(link or run)
            end = run.end() if run else end
        return end if end > i else super().parse_starttag(i)

    def updatepos(self, i: int, j: int) -> int:
        """Skip the tracking of lines and columns, which are not needed."""
        return j

    def _add(self, target: str) -> None:
        if len(self.targets) < MAX_LINKS:
            self.targets[target] = None

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        if tag not in {"a", "area", "base"}:
            return
        target = next((value for name, value in attrs if name == "href"), None)
        if target is None:
            return
        if tag == "base":
            self.base = self.base or target
        else:
            self._add(target)


async def links_of(url: str, kind: str, body: bytes, inside: Callable[[str], bool]) -> list[str]:
    """Return the canonical URLs that a page links to.

    Args:
        url: the page's URL.
        kind: its Content-Type.
        body: its content, which may be truncated.
        inside: returns whether a host should be crawled.
    """
    text = html_to_unicode(kind, body, default_encoding="utf-8")[1]
    anchors = _Anchors()
    for start in range(0, len(text), _CHUNK_CHARACTERS):
        try:
            anchors.feed(text[start : start + _CHUNK_CHARACTERS])
        except AssertionError:  # raised for some malformed declarations before Python 3.14
            break
        if start:
            await asyncio.sleep(0)
    found: dict[str, None] = {}
    try:
        base = urljoin(url, anchors.base.strip())
    except ValueError:
        base = url
    for target in anchors.targets:
        link = resolve(base, target)
        if link is not None and link != url and inside(host_of(link)):
            found[link] = None
    return list(found)
