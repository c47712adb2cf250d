"""Parsing and validation of HTTP request heads."""

import pytest

from wetware.serving.core.request_head import MAX_HEADER_BYTES, RefusedError, check_size, read_head

HOST = (b"host", b"site.test")


def read(url=b"/", *headers, method="GET", version="1.1", hosts=(HOST,)):
    return read_head(method, url, version, [*hosts, *headers])


@pytest.mark.guarantee("routes")
def test_routed_request_reaches_only_its_service_which_does_not_see_the_header():
    routed = (b"wetware-route", b"ada/web")
    read_head("GET", b"/", "1.1", headers := [routed, HOST], b"ada/web")
    assert headers == [HOST]
    for route in (None, b"bob/web", b"ada/admin"):
        with pytest.raises(RefusedError, match="421"):
            read_head("GET", b"/", "1.1", [HOST, (b"wetware-route", route or b""), routed], route)


def test_request_line_and_headers_are_parsed():
    head = read(b"/caf%C3%A9?a=%20", (b"content-length", b"12"), (b"expect", b"100-Continue"))
    assert head == ("/café", b"/caf%C3%A9", b"a=%20", 12, False, True)


@pytest.mark.parametrize(
    ("url", "path", "query", "host"),
    [
        (b"/", b"/", b"", b"site.test"),
        (b"/a?b?c", b"/a", b"b?c", b"site.test"),
        (b"//a//", b"//a//", b"", b"site.test"),
        (b"http://other.test:80/a?b", b"/a", b"b", b"other.test:80"),
        (b"HTTP://other.test", b"/", b"", b"other.test"),
        (b"http://other.test?q=/admin", b"/", b"q=/admin", b"other.test"),
        (b"https://[::1]:8/?", b"/", b"", b"[::1]:8"),
    ],
)
def test_each_request_target_form_is_parsed_into_path_query_and_host(url, path, query, host):
    headers = [(b"accept", b"*/*"), HOST]
    _, *read_path_and_query, _, _, _ = read_head("GET", url, "1.1", headers)
    assert (*read_path_and_query, dict(headers)[b"host"]) == (path, query, host)
    assert sorted(dict(headers)) == [b"accept", b"host"]


def test_options_request_may_have_an_asterisk_as_its_target():
    assert read(b"*", method="OPTIONS")[1] == b"*"


@pytest.mark.parametrize(
    ("status", "how"),
    [
        (400, {"hosts": ()}),
        (400, {"hosts": (HOST, HOST)}),
        (400, {"hosts": ((b"host", b"a b"),)}),
        (400, {"hosts": ((b"host", b"a/b"),)}),
        (400, {"hosts": ((b"host", b"user@a"),)}),
        (400, {"hosts": ((b"host", b"a:b"),)}),
        (400, {"hosts": (HOST, HOST), "version": "1.0"}),
        (400, {"url": b"*"}),
        (400, {"url": b"http://user:password@a.test/"}),
        (400, {"url": b"/a#b"}),
        (501, {"url": b"a.test:443", "method": "CONNECT"}),
    ],
)
def test_invalid_request_line_is_refused(status, how):
    with pytest.raises(RefusedError) as refused:
        read(**how)
    assert refused.value.status == status


@pytest.mark.parametrize(
    ("status", "headers"),
    [
        (501, [(b"transfer-encoding", b"gzip, chunked")]),
        (501, [(b"transfer-encoding", b"identity")]),
        (431, [(b"x", b"a")] * 128),
    ],
)
def test_invalid_headers_are_refused(status, headers):
    with pytest.raises(RefusedError) as refused:
        read(b"/", *headers)
    assert refused.value.status == status


def test_http_1_0_request_needs_no_host_header_and_its_expect_header_is_ignored():
    assert not read(b"/", (b"expect", b"100-continue"), hosts=(), version="1.0")[-1]


def test_oversized_request_line_or_headers_get_414_or_431():
    check_size(b"/", [(b"x", b"a" * (MAX_HEADER_BYTES - 2))])
    for status, url, value in (
        (431, b"/", b"a" * (MAX_HEADER_BYTES - 1)),
        (414, b"/" * MAX_HEADER_BYTES, b"a"),
    ):
        with pytest.raises(RefusedError) as refused:
            check_size(url, [(b"x", value)])
        assert refused.value.status == status
