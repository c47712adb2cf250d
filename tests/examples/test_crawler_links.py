"""How the crawler parses URLs, pages and robots.txt."""

import random
from html.parser import HTMLParser
from urllib.parse import urljoin

import links as code
import pytest
from fetching import Response, Rules
from links import MAX_LINKS, canonical, links_of, resolve
from markup import html
from pages import PARSED, Site
from w3lib.url import canonicalize_url

PAGE = "http://a.test/x/y.html"


async def links(text, url=PAGE, kind="text/html; charset=utf-8"):
    return await links_of(url, kind, text.encode(), lambda host: host.endswith(".test"))


@pytest.mark.parametrize(
    ("written", "form"),
    [
        ("HTTP://A.Test:80", "http://a.test/"),
        ("https://a.test:443/b/../c#d", "https://a.test/c"),
        ("https://a.test:80/", "https://a.test:80/"),
        ("http://a.test/?b=2&a=1", "http://a.test/?a=1&b=2"),
        ("http://a.test/%7eme/caf\u00e9", "http://a.test/~me/caf%C3%A9"),
        ("mailto:me@a.test", None),
        ("http://", None),
        ("http://me:secret@a.test/", None),
        ("http://a.test:99999/", None),
        ("http://[::1", None),
        ("http://a.test/" + "x" * 3000, None),
    ],
)
def test_urls_are_canonicalized(written, form):
    assert canonical(written) == form


async def test_links_in_comments_in_scripts_or_to_other_sites_are_not_extracted():
    text = """<base href="/z/"><a href='b'>1</a><!-- <a href="/no"> --><A HREF=/c#d>2</A><a name=e>
    <script>"<a href='/no'>"</script><area href=" //b.test "><a href="mailto:x@a.test"><a href="http://elsewhere/">
    <a href="/c">again</a><a href="http://"><a href="/x/y.html">this page</a>"""
    assert await links(text) == ["http://a.test/z/b", "http://a.test/c", "http://b.test/"]


async def test_number_of_links_extracted_from_a_page_is_limited():
    assert len(await links("".join(f"<a href={n}>" for n in range(MAX_LINKS + 9)))) == MAX_LINKS


async def test_links_are_extracted_despite_a_wrong_charset():
    body = "<a href='/b'>caf\u00e9</a>".encode("latin-1")
    for kind in ("text/html", "text/html; charset=utf-8", "text/html; charset=no-such"):
        assert await links_of(PAGE, kind, body, lambda host: True) == ["http://a.test/b"]


@pytest.mark.slow
async def test_links_of_every_site_page_are_extracted():
    site = Site(300, 12)
    for url in site.truth(5).successes:
        page = site.page(url)
        if page.kind.value != "picture":
            text = html(page)
            assert set(await links(text, url)) == set(page.links) - {url}, url


class Slow(HTMLParser):
    """Uses only the standard library's parser."""

    def __init__(self):
        super().__init__()
        self.found = []

    def handle_starttag(self, tag, attrs):
        target = next((value for name, value in attrs if name == "href"), None)
        if tag in {"a", "area"} and target is not None and target not in self.found:
            self.found.append(target)


BREAKS = (
    *("<", ">", '"', "'", "&", "/", "=", " ", "\n", "\0", "\xa0", "<!--", "-->", "<script>", "</script>"),
    *("<title>", "</title>", "<a ", "href=", "<a href=x/>", "<textarea>", "<![CDATA[", "]]>", "<p/", "</a"),
)


@pytest.mark.slow
def test_fast_link_scanner_matches_the_html_parser():
    choose = random.Random(1)
    site = Site(60, 4)
    pages = [html(site.page(url)) for url in site.truth(5).successes if site.page(url).kind in PARSED]
    for _ in range(1500):
        text = choose.choice(pages)[choose.randrange(600) :][:600]
        for _ in range(choose.randrange(5)):
            at = choose.randrange(len(text) + 1)
            text = text[:at] + choose.choice(BREAKS) + text[at + choose.choice((0, 1, 5)) :]
        slow, quick, size = Slow(), code._Anchors(), choose.choice((37, 8192))
        for start in range(0, len(text), size):
            try:
                slow.feed(text[start : start + size])
            except AssertionError:  # raised by some Python versions, as in `links_of`
                with pytest.raises(AssertionError):
                    quick.feed(text[start : start + size])
                break
            quick.feed(text[start : start + size])
        assert list(quick.targets) == slow.found, text


PARTS = (
    *(
        "a",
        "b.html",
        "~u",
        "",
        ".",
        "..",
        "..a",
        "a..",
        "x-y_z",
        "B",
        "a:b",
        "%41",
        "caf%C3%A9",
        "x%FFy",
        "-x",
    ),
    *("?b=1&a=2", "i?a=1&b=2", "i?a1=0&a=1", "q?a=", "?a=1", "#f", ";p", "a.test", "a.test:80", "HTTP:"),
)


def test_fast_path_recognizes_ordinary_urls():
    choose = random.Random(1)
    seen = 0
    for _ in range(5000):
        start = choose.choice(("", "", "/", "//", "http://", "https://a.test/"))
        reference = start + "/".join(choose.choices(PARTS, k=choose.randrange(1, 5)))
        base = "http://a.test/" + choose.choice(("", "p/", "p/q.r/"))
        if url := code._resolve_simple_reference(base, reference.partition("#")[0]):
            seen += 1
            assert url == canonicalize_url(urljoin(base, reference)), (base, reference)
    assert seen > 500


@pytest.mark.slow
def test_fast_url_normalization_matches_full_canonicalization():
    choose = random.Random(2)
    seen = 0
    parts = (*PARTS, "%7eme", "%7E", "up", "..", "..", "a?b=2&b=1", "?a=2&a=10&A=1")
    for _ in range(20_000):
        start = choose.choice(
            ("HTTP://A.TEST", "http://a.test:80", "https://a.test:443", "http://b.Test:443")
        )
        url = (
            start
            + "/"
            + "/".join(choose.choices(parts, k=choose.randrange(1, 6)))
            + choose.choice(("", "#x"))
        )
        if code._is_plain(tidied := code._normalize_simple_url(url)):
            seen += 1
            whole = (
                canonicalize_url(url)
                .replace("a.test:80/", "a.test/")
                .replace("https://a.test:443/", "https://a.test/")
            )
            assert tidied == whole, url
    assert seen > 500


def test_robots_rules_and_status_codes_are_honored():
    rules = Rules(
        Response(200, b"User-agent: *\nDisallow: /private/\nAllow: /private/open/\nCrawl-delay: 2\n")
    )
    assert rules.allow("http://a.test/private/open/1")
    assert not rules.allow("http://a.test/private/1")
    assert rules.delay == 2
    assert Rules(Response(404)).allow(PAGE)
    assert not Rules(Response(503)).allow(PAGE)
    assert not Rules(Response(0)).allow(PAGE)


@pytest.mark.parametrize(
    "base", [PAGE, PAGE + "?q=a/b", "http://a.test/", "http://a.test/x/?/", "http://a.test/x"]
)
@pytest.mark.parametrize(
    "reference", ["", " ", "#a", "?b", "c", "../c/d", "/c", "//b.test", "http://b.test/?", ";p"]
)
def test_cached_resolution_of_relative_links_agrees_with_urljoin(base, reference):
    """Pages in one folder share cached results."""
    assert resolve(base, reference) == canonical(urljoin(base, reference.strip()))
