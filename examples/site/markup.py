"""Generate the pages' HTML, with links in many real-world styles among markup that only resembles links."""

import posixpath
import random
from html import escape
from typing import Final
from urllib.parse import unquote, urlsplit

from pages import Page

__all__ = ["HEAD_BYTES", "html"]

HEAD_BYTES: Final = 64 << 10
"""All links of a page are within this many bytes of its start, however long it is."""

_BASE: Final = "/no/such/folder/"
_WORDS: Final = (
    "the",
    "web",
    "is",
    "old",
    "and",
    "wide",
    "and",
    "full",
    "of",
    "pages",
    "nobody",
    "has",
    "read",
)
_NOISE: Final = (
    "<a href='mailto:someone@site.test'>write</a>",
    '<a href="javascript:void(0)">open</a>',
    '<a href="http://">nowhere</a>',
    '<a href="http://[::1">broken</a>',
    '<a href="http://www.site.test:99999/">no port</a>',
    '<a name="here">an anchor</a>',
    '<a href="https://example.org/elsewhere">another web</a>',
    '<a href="ftp://www.site.test/file">a file</a>',
    '<!-- <a href="/commented/out">was here</a> -->',
    "<script>document.write('<a href=\"/in/a/script\">x</a>')</script>",
    '<link rel="stylesheet" href="/style.css"><img src="/logo.png" alt="">',
    "<p>5 < 6 && 7 > 2 <b><i>crossed</b></i> </nothing> <td>",
)


def html(page: Page) -> str:
    """Return a page's HTML. The result is deterministic."""
    choose = random.Random(page.url)  # noqa: S311 - it makes a page, and no secret
    based = choose.random() < 0.05
    parts = [f"<!doctype html><title>{escape(page.url)}</title>"]
    if based:
        parts.append(f'<base href="{_BASE}">')
    elif choose.random() < 0.2:
        parts.append("<a href='#top'>up</a> <a href=''>again</a>")
    for link in page.links:
        parts.append(f"<p>{' '.join(choose.choices(_WORDS, k=15))}")
        parts.append(_anchor(choose, urlsplit(page.url).path if not based else _BASE, page.url, link))
        if choose.random() < 0.3:
            parts.append(choose.choice(_NOISE))
    return "\n".join(parts)


def _anchor(choose: random.Random, base: str, page: str, link: str) -> str:
    """Return a link in a randomly chosen style."""
    url = choose.choice(_url_spellings(base, page, link))
    if choose.random() < 0.2:
        url += "#part-2"
    kind = choose.randrange(5)
    if kind == 0:
        return f"<A HREF='{escape(url)}'>{escape(link)}</A>"
    if kind == 1 and not set(url) & set(" \"'=<>`&"):
        return f"<a class=x href={url}>go</a>"
    if kind == 2:
        return f'<a\n  title="a > b"\n  href=" {escape(url)}\n">go'
    if kind == 3:
        return f'<map><area shape="rect" href="{url}"></map>'  # & is not escaped
    return f'<a href="{escape(url)}" href="/the/second/does/not/count">go</a>'


def _url_spellings(base: str, page: str, link: str) -> list[str]:
    """Return equivalent spellings of a URL, for a page whose base path is `base`."""
    to = urlsplit(link)
    rest = link.removeprefix(f"http://{to.netloc}")
    ways = [
        link,
        f"HTTP://{to.netloc.upper()}{rest}",
        f"http://{to.netloc}:80{rest}",
        f"//{to.netloc}{rest}",
        f"http://{to.netloc}/up/and/../..{rest}",
        unquote(link),
        link.replace("~", "%7e"),
    ]
    if to.query:
        first, second = to.query.split("&")
        ways.append(f"http://{to.netloc}{to.path}?{second}&{first}")
    if urlsplit(page).netloc == to.netloc:
        ways += [rest, rest]
        if not rest.endswith("/"):
            relative = posixpath.relpath(to.path, posixpath.dirname(base))
            ways += [f"{relative}?{to.query}" if to.query else relative] * 3
    return ways
