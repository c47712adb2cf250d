"""The parser of one answer of a web server, fed with the bytes of a connection as they come.

Rules that hold here:

1. At most `HEAD_BYTES` are read without a head that is complete, or more of the body
   (test_heads_are_bounded).
2. A connection can be used again if the answer marks its own end, the end was reached, and no bytes follow
   (test_when_a_connection_can_be_used_again).
3. An answer that ends with its connection is complete only if it names no length
   (test_answers_that_end_with_the_connection).

The named tests are in `tests/services/test_http_responses.py`. Source: RFC 9112, sections 6 and 9; the syntax
is llhttp's business.
"""

from __future__ import annotations

from typing import Final

import httptools

__all__ = ["HEAD_BYTES", "ResponseParser", "ResponseSyntaxError"]

HEAD_BYTES: Final = 128 << 10
"""The most bytes of a head with the interim answers before it, of a chunk's extensions, or of trailers."""
_AS_SPACES: Final = bytes.maketrans(b"\0\v\f\r\n", b"     ")
"""The characters that a value cannot contain, replaced by spaces (RFC 9110, section 5.5)."""


class ResponseSyntaxError(Exception):
    """A server does not speak HTTP as it should; the text says how."""


class ResponseParser:
    """The parser of one answer.

    Args:
        has_body: whether the answer can have a body; one to HEAD has none, whatever its head says.

    Attributes:
        status: the answer's status; 0 until the head is complete.
        headers: the names and values of the headers, as they have come.
        pieces: the pieces of the body that the reader has not taken yet.
        size: the number of bytes in `pieces`.
        complete: whether the whole answer has come.
        persistent: whether the connection can be used again after the answer.
    """

    __slots__ = (
        "_has_body",
        "_other_bytes",
        "_parser",
        "_until_close",
        "complete",
        "headers",
        "persistent",
        "pieces",
        "size",
        "status",
    )

    def __init__(self, *, has_body: bool = True) -> None:
        self._parser: httptools.HttpResponseParser | None = httptools.HttpResponseParser(self)
        # safe here: one reader alone reads the connection, so no second one can understand it otherwise
        self._parser.set_dangerous_leniencies(
            lenient_headers=True,  # a header may go on in further lines (section 5.2)
            lenient_optional_cr_before_lf=True,
            lenient_spaces_after_chunk_size=True,
        )
        self._has_body = has_body
        self._until_close = False
        self._other_bytes = 0
        self.status = 0
        self.headers: list[tuple[bytes, bytes]] = []
        self.pieces: list[bytes] = []
        self.size = 0
        self.complete = self.persistent = False

    def feed(self, content: bytes) -> None:
        """Parse bytes of the connection.

        Raises:
            ResponseSyntaxError: the bytes are no HTTP answer, or its head is too long.
        """
        if self._parser is None:
            self.persistent = False
            return
        before = self.status, self.size
        try:
            self._parser.feed_data(content)
        except (httptools.HttpParserError, httptools.HttpParserUpgrade) as problem:
            if not self.complete:
                self.close()
                raise ResponseSyntaxError(_said(problem)) from None
            self.persistent = False
        if self.complete:
            self.close()
        elif (self.status, self.size) != before:
            self._other_bytes = 0
        else:
            self._other_bytes += len(content)
            if self._other_bytes > HEAD_BYTES:
                self.close()
                raise ResponseSyntaxError(f"the headers are larger than {HEAD_BYTES} bytes")

    def finish(self, *, lost: bool = False) -> bool:
        """Note that the connection has ended, or was `lost`; returns whether the answer is complete."""
        self.complete = self.complete or (self.status > 0 and self._until_close and not lost)
        self.persistent = False
        self.close()
        return self.complete

    def take(self) -> bytes:
        """Take the bytes of the body that have come since the last call."""
        pieces = self.pieces
        content = pieces[0] if len(pieces) == 1 else b"".join(pieces)
        pieces.clear()
        self.size = 0
        return content

    def close(self) -> None:
        """Stop parsing, and drop httptools' parser: it refers to this object, which makes a cycle."""
        self._parser = None

    # --- httptools' callbacks ---
    def on_message_begin(self) -> None:
        if self.complete:
            self.persistent = False  # a second answer, without a request

    def on_header(self, name: bytes, value: bytes) -> None:
        if not self.status:
            self.headers.append((name, value.translate(_AS_SPACES).strip(b" \t")))

    def on_headers_complete(self) -> None:
        parser = self._parser
        assert parser is not None, "it is calling"
        status = parser.get_status_code()
        if self.complete or status < 200:
            return
        names = {name.lower(): value.lower() for name, value in self.headers}
        chunked = names.get(b"transfer-encoding", b"").endswith(b"chunked")
        self._until_close = not chunked and b"content-length" not in names
        self.status = status
        self.persistent = parser.should_keep_alive()
        self.complete = not self._has_body

    def on_body(self, content: bytes) -> None:
        if self.complete:
            self.persistent = False
        else:
            self.pieces.append(content)
            self.size += len(content)

    def on_message_complete(self) -> None:
        if self.status:
            self.complete = True
        else:
            self.headers.clear()  # the headers of an interim answer


def _said(problem: Exception) -> str:
    if isinstance(problem, httptools.HttpParserUpgrade):
        return "unexpected protocol upgrade"
    return str(problem) or type(problem).__name__
