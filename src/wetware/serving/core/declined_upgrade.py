"""Reads on after a request that offers another protocol, such as `Upgrade: h2c`, if the server declines.

Such a request is an ordinary one (RFC 9110, 7.8). But httptools reports it as complete after its head, raises
`HttpParserUpgrade`, and would take the body for the next request. So a new parser is given a synthetic head
that describes only the body. The gateway uses this module too.

Tests: `tests/gateway/test_http_conformance.py`.
"""

from __future__ import annotations

import httptools

__all__ = ["DeclinedUpgrade"]


class DeclinedUpgrade:
    """A request whose body the parser has skipped. Its owner ignores `on_message_complete` until `resume`.

    Args:
        length: the length of the body, from `read_head`. No text of the client enters the synthetic head.
        chunked: whether the body is chunked, from `read_head`.
        keep: whether another request may follow.
    """

    def __init__(self, *, length: int, chunked: bool, keep: bool) -> None:
        framing = b"transfer-encoding: chunked" if chunked else b"content-length: %d" % length
        connection = b"keep-alive" if keep else b"close"
        self._head = b"POST / HTTP/1.1\r\n%b\r\nconnection: %b\r\n\r\n" % (framing, connection)

    def resume(self, callbacks: object) -> httptools.HttpRequestParser:
        """Return the parser for the body and later requests. `callbacks` must ignore the synthetic head."""
        parser = httptools.HttpRequestParser(callbacks)
        parser.feed_data(self._head)
        return parser
