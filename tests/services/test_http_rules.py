"""Building outgoing HTTP requests, and following redirects."""

import gzip

import pytest

from wetware.errors import LimitError, LocalError, RemoteError
from wetware.services.http.capability import Http
from wetware.services.http.core.decompression import CHUNK_BYTES, Gunzip
from wetware.services.http.core.requests import (
    Request,
    Secrets,
    checked_methods,
    outgoing_headers,
    redirect_request,
)
from wetware.services.http.core.urls import parse_url, resolve_location
from wetware.services.outbound.core.destinations import Destination, NotPermittedError


def request(method="GET", url="http://example.org/a", **others):
    return Request(method, parse_url(url), **others)


# --- URLs ---
@pytest.mark.parametrize(
    ("text", "parts"),
    [
        ("http://Example.org", ("http", "example.org", 80, "/")),
        ("HTTPS://example.org?q=1#part", ("https", "example.org", 443, "/?q=1")),
        ("http://example.org:8080/a b/ü?x=%20", ("http", "example.org", 8080, "/a%20b/%C3%BC?x=%20")),
        ("http://[::1]:80/", ("http", "::1", 80, "/")),
        (" http://example.org./\n", ("http", "example.org", 80, "/")),
        ("http://example.org/@user:x", ("http", "example.org", 80, "/@user:x")),
    ],
)
def test_url_is_split_into_scheme_host_port_and_request_target(text, parts):
    url = parse_url(text)
    assert (url.scheme, url.host, url.port, url.target) == parts


@pytest.mark.parametrize(
    "text",
    [
        *(
            "",
            "example.org",
            "ftp://example.org",
            "file:///etc/passwd",
            "//example.org/",
            "http:/example.org",
        ),
        *("http://", "http://example.org\\@other.org/", "http://user:word@example.org/", "http://a b/"),
        *("http://example.org:x/", "http://example.org:80:81/", "http://[::1/", "http://0x7f.1/"),
        *("http://exa\nmple.org/", "http://example.org/a\r\nHost: b", "http://example.org%2f@other.org/"),
    ],
)
def test_invalid_url_is_rejected(text):
    with pytest.raises(LocalError):
        parse_url(text)


def test_relative_redirect_location_is_resolved_against_the_request_url():
    base = parse_url("https://example.org/a/b?c")
    assert str(resolve_location(base, "d")) == "https://example.org/a/d"
    assert str(resolve_location(base, "/d?e#f")) == "https://example.org/d?e"
    assert str(resolve_location(base, "//other.org/")) == "https://other.org/"
    with pytest.raises(LocalError):
        resolve_location(base, "javascript:alert(1)")


# --- headers ---
def test_host_and_hop_by_hop_headers_from_the_caller_are_not_sent():
    given = (("Host", "other.org"), ("Connection", "close"), ("Transfer-Encoding", "x"), ("X-One", "1"))
    headers, unpacks = outgoing_headers(request(headers=given), ())
    assert headers == (
        ("Host", "example.org"),
        ("X-One", "1"),
        ("User-Agent", "wetware"),
        ("Accept-Encoding", "gzip"),
    )
    assert unpacks


def test_content_length_header_is_derived_from_the_body():
    def length(asked):
        headers = dict(outgoing_headers(asked, ())[0])
        return headers.get("Content-Length"), headers.get("Transfer-Encoding")

    wrong = (("Content-Length", "9"),)
    assert length(request("POST", headers=wrong, body=b"four")) == ("4", None)
    assert length(request("POST")) == ("0", None)
    assert length(request()) == (None, None)
    assert length(request("PUT", streamed=True)) == (None, "chunked")
    assert length(request("PUT", streamed=True, headers=wrong)) == ("9", None)


def test_explicit_accept_encoding_disables_decompression():
    headers, unpacks = outgoing_headers(request(headers=(("accept-encoding", "br"),)), ())
    assert ("accept-encoding", "br") in headers
    assert not unpacks
    assert not outgoing_headers(request(headers=(("Range", "bytes=0-1"),)), ())[1]


@pytest.mark.parametrize(
    "pair",
    [("A b", "c"), ("", "c"), ("A:", "c"), ("A", "b\r\nC: d"), ("A", "b\nc"), ("A\n", "b"), ("A", "\0")],
)
def test_invalid_headers_are_rejected(pair):
    with pytest.raises(LocalError):
        outgoing_headers(request(headers=(pair,)), ())


def test_header_count_and_size_are_limited():
    for headers in ((("A", "b"),) * 129, (("A", "b" * 70_000),)):
        with pytest.raises(LimitError):
            outgoing_headers(request(headers=headers), ())


def test_methods_are_normalized_and_unsafe_ones_refused():
    assert checked_methods(["get", "POST"]) == {"GET", "POST"}
    for method in ("CONNECT", "TRACE", "", "GET /"):
        with pytest.raises(LocalError, match="cannot grant the HTTP method"):
            checked_methods([method])


# --- secrets ---
def test_secrets_are_sent_only_to_their_origin():
    secrets = Secrets({"api.example.org": {"Authorization": "Bearer s"}, "site.test:*": {"X-Key": "k"}})
    named = Destination.parse("site.test=127.0.0.1:80", (80,)).route("site.test", 80)
    public = Destination.parse("*", (80, 443)).route("site.test", 80)

    def of(url, route=public):
        return secrets.headers_for(parse_url(url), route)

    assert of("https://api.example.org/") == (("Authorization", "Bearer s"),)
    assert of("http://api.example.org/") == ()
    assert of("https://www.example.org/") == ()
    assert of("http://site.test/", named) == (("X-Key", "k"),)
    assert of("http://api.example.org/", named) == (("Authorization", "Bearer s"),)
    with pytest.raises(NotPermittedError, match="must use https"):
        of("http://site.test/")
    headers, _ = outgoing_headers(
        request(headers=(("authorization", "mine"),)), (("Authorization", "Bearer s"),)
    )
    assert [value for name, value in headers if name.lower() == "authorization"] == ["Bearer s"]
    assert "Bearer" not in repr(secrets)


@pytest.mark.parametrize(
    ("granted", "secret", "meets"),
    [
        ("a.test=127.0.0.1:9", "a.test", True),
        ("*.a.test", "b.a.test", True),
        ("b.a.test:8443", "*.a.test:8443", True),
        ("*", "a.test:443", True),
        ("*.a.test", "a.test", False),
        ("a.test:8443", "a.test", False),
        ("a.test", "b.test", False),
    ],
)
def test_secret_for_an_ungranted_host_is_rejected(granted, secret, meets):
    if meets:
        Http(granted, secrets={secret: {"X-Key": "k"}})
    else:
        with pytest.raises(LocalError, match="a secret header is configured for"):
            Http(granted, secrets={secret: {"X-Key": "k"}})


# --- redirects ---
@pytest.mark.parametrize(
    ("method", "status", "becomes", "keeps"),
    [
        *(("GET", 301, "GET", True), ("POST", 301, "GET", False), ("PUT", 301, "PUT", True)),
        *(("POST", 302, "GET", False), ("PUT", 303, "GET", False), ("HEAD", 303, "HEAD", True)),
        *(("POST", 307, "POST", True), ("POST", 308, "POST", True), ("DELETE", 302, "DELETE", True)),
    ],
)
def test_redirect_status_determines_method_and_body(method, status, becomes, keeps):
    asked = request(method, headers=(("Content-Type", "text/plain"), ("X", "y")), body=b"body")
    following = redirect_request(asked, status, "/b")
    assert (following.method, str(following.url)) == (becomes, "http://example.org/b")
    assert following.body == (b"body" if keeps else b"")
    assert (("Content-Type", "text/plain") in following.headers) == keeps
    assert ("X", "y") in following.headers


def test_redirect_is_not_followed_without_a_location_or_a_resendable_body():
    asked = request("POST", streamed=True)
    assert redirect_request(asked, 200, "/b") is None
    assert redirect_request(asked, 304, "/b") is None
    assert redirect_request(asked, 301, None) is None
    assert redirect_request(asked, 307, "/b") is None  # its streamed body cannot be resent
    assert redirect_request(asked, 302, "/b").streamed is False


def test_cross_origin_redirect_drops_credentials():
    told = (("Authorization", "a"), ("Cookie", "b"), ("X", "y"))
    asked = request(url="https://example.org/", headers=told)
    assert redirect_request(asked, 302, "/b").headers == told
    for location in ("http://example.org/", "https://example.org:444/", "//www.example.org/"):
        assert redirect_request(asked, 302, location).headers == (("X", "y"),)


# --- compressed bodies ---
def unpacked(packed, size):
    gunzip, pieces = Gunzip(), []
    for at in range(0, len(packed), size):
        pieces += gunzip.feed(packed[at : at + size])
    gunzip.finish()
    assert all(0 < len(piece) <= CHUNK_BYTES for piece in pieces)
    return b"".join(pieces)


@pytest.mark.parametrize("size", [1, 7, 100_000])
def test_gzip_body_is_decompressed(size):
    content = bytes(range(256)) * 1000
    assert unpacked(gzip.compress(content), size) == content
    assert unpacked(gzip.compress(content) + gzip.compress(b"more"), size) == content + b"more"
    assert unpacked(gzip.compress(b"a") + bytes(9), size) == b"a"
    assert unpacked(b"", 1) == b""


def test_invalid_gzip_raises():
    for packed in (b"plain text", gzip.compress(b"a" * 100)[:-9]):
        with pytest.raises(RemoteError, match="gzip"):
            unpacked(packed, 100)
