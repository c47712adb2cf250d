"""Serialization of HTTP responses, and rejection of invalid ones from a program."""

import pytest

from wetware.serving.core.response import InvalidResponseError, ResponseEncoder, error_response

DATE = b"date: Tue, 22 Dec 2026 04:00:00 GMT\r\n"
TEXT = b"content-type: text/plain\r\n"


def answer(*, head=False, old=False, keep=True):
    return ResponseEncoder(head=head, old=old, keep=keep)


def test_small_response_has_a_content_length():
    assert answer().encode_head(200, TEXT, b"hello", DATE, whole=True) == (
        b"HTTP/1.1 200 OK\r\ncontent-type: text/plain\r\n" + DATE + b"content-length: 5\r\n\r\nhello"
    )


def test_streamed_response_is_chunked():
    streamed = answer()
    head = streamed.encode_head(200, TEXT, b"", DATE, whole=False)
    assert head.endswith(b"transfer-encoding: chunked\r\n\r\n")
    assert streamed.encode_chunk(b"0123456789abcdef", last=False) == b"10\r\n0123456789abcdef\r\n"
    assert streamed.encode_chunk(b"", last=False) == b""
    assert streamed.encode_chunk(b"x", last=True) == b"1\r\nx\r\n0\r\n\r\n"


def test_http_1_0_response_is_not_chunked():
    old = answer(old=True)
    assert b"chunked" not in old.encode_head(200, b"", b"", DATE, whole=False)
    assert old.encode_chunk(b"x", last=True) == b"x"
    assert not old.keep, "the end of the connection is the end of the body"
    assert b"connection: keep-alive\r\n" in answer(old=True).encode_head(200, b"", b"x", DATE, whole=True)


def test_head_response_omits_the_body():
    asked = answer(head=True)
    content = asked.encode_head(200, b"content-length: 100\r\n", b"", DATE, whole=True)
    assert content.endswith(b"content-length: 100\r\n" + DATE + b"\r\n")
    assert asked.encode_chunk(b"x" * 100, last=True) == b""


@pytest.mark.parametrize("status", [204, 304])
def test_bodyless_status_drops_the_body(status):
    content = answer().encode_head(status, b"", b"dropped", DATE, whole=True)
    assert content.endswith(DATE + b"\r\n")
    assert b"length" not in content


def test_node_replaces_the_hop_by_hop_headers_that_the_application_sets():
    closing = answer()
    content = closing.encode_head(
        200, b"Connection: close\r\nTransfer-Encoding: gzip\r\nx: y\r\n", b"a", DATE, whole=True
    )
    assert not closing.keep
    assert content == (
        b"HTTP/1.1 200 OK\r\nx: y\r\n" + DATE + b"content-length: 1\r\nconnection: close\r\n\r\na"
    )


@pytest.mark.parametrize(
    "lines",
    [
        b"x: a\r\n\r\nHTTP/1.1 200 OK\r\n",
        b"x: a\nset-cookie: b\r\n",
        b"x y: a\r\n",
        b": a\r\n",
        b"x: a",
        b"x: \0\r\n",
        b"content-length: 1\r\ncontent-length: 2\r\n",
        b"content-length: -1\r\n",
        b"content-length: 1, 1\r\n",
    ],
)
def test_invalid_header_is_rejected(lines):
    with pytest.raises(InvalidResponseError):
        answer().encode_head(200, lines, b"a", DATE, whole=True)


@pytest.mark.parametrize("status", [0, 100, 101, 199, 600, 65535])
def test_invalid_status_is_rejected(status):
    with pytest.raises(InvalidResponseError):
        answer().encode_head(status, b"", b"", DATE, whole=True)


def test_body_must_match_content_length():
    with pytest.raises(InvalidResponseError):
        answer().encode_head(200, b"content-length: 2\r\n", b"abc", DATE, whole=False)
    with pytest.raises(InvalidResponseError):
        answer().encode_head(200, b"content-length: 2\r\n", b"a", DATE, whole=True)
    streamed = answer()
    streamed.encode_head(200, b"content-length: 4\r\n", b"a", DATE, whole=False)
    assert streamed.encode_chunk(b"b", last=False) == b"b"
    with pytest.raises(InvalidResponseError):
        streamed.encode_chunk(b"c", last=True)
    with pytest.raises(InvalidResponseError):
        streamed.encode_chunk(b"cde", last=False)


def test_error_response_from_the_node_is_plain_text_and_closes_the_connection():
    assert error_response(504, "the program takes too long", DATE) == (
        b"HTTP/1.1 504 Gateway Timeout\r\ncontent-type: text/plain; charset=utf-8\r\n"
        + DATE
        + b"content-length: 48\r\nconnection: close\r\n\r\n504 Gateway Timeout: the program takes too long\n"
    )
