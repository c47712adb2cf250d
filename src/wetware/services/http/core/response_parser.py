"""An incremental parser for one HTTP response.

Invariants:

1. At most `MAX_HEAD_BYTES` are consumed without completing the headers or yielding body data
   (test_header_size_is_limited).
2. A connection is reusable if the response is self-delimiting, is complete, and is not followed by extra data
   (test_parser_reports_whether_the_connection_can_be_reused).
3. A response that is ended by closing the connection is complete only if it declares no length
   (test_eof_completes_a_response_only_if_it_has_no_declared_length).

The named tests are in `tests/services/test_http_responses.py`. This follows RFC 9112, sections 6 and 9;
llhttp parses the syntax.
"""

from __future__ import annotations

from typing import Final

import httptools

__all__ = ["MAX_HEAD_BYTES", "ResponseParser", "ResponseSyntaxError"]

MAX_HEAD_BYTES: Final = 128 << 10
"""The maximum size of the headers (including interim responses), of chunk extensions, or of trailers."""
_CONTROL_TO_SPACE: Final = bytes.maketrans(b"\0\v\f\r\n", b"     ")
"""The characters that a value cannot contain, replaced by spaces (RFC 9110, section 5.5)."""


class ResponseSyntaxError(Exception):
    """The server sent an invalid HTTP response."""


class ResponseParser:
    """Parses one HTTP response.

    Args:
        has_body: False for a response to HEAD, which has no body regardless of its headers.
        may_upgrade: whether status 101 is a complete response.

    Attributes:
        status: the status code; 0 until the headers are complete.
        headers: the names and values of the headers, as received.
        pieces: the body chunks that have not been read yet.
        size: the number of bytes in `pieces`.
        complete: whether the whole response has arrived.
        persistent: whether the connection can be reused after the response.
        after_upgrade: the first bytes of the new protocol; None unless the server has switched to one.
    """

    __slots__ = (
        "_has_body",
        "_may_upgrade",
        "_non_body_bytes",
        "_parser",
        "_until_close",
        "after_upgrade",
        "complete",
        "headers",
        "persistent",
        "pieces",
        "size",
        "status",
    )

    def __init__(self, *, has_body: bool = True, may_upgrade: bool = False) -> None:
        self._parser: httptools.HttpResponseParser | None = httptools.HttpResponseParser(self)
        # Leniency is safe here: this is the connection's only parser, so there is no response smuggling.
        self._parser.set_dangerous_leniencies(
            lenient_headers=True,  # allow obsolete line folding (section 5.2)
            lenient_optional_cr_before_lf=True,
            lenient_spaces_after_chunk_size=True,
        )
        self._has_body = has_body
        self._may_upgrade = may_upgrade
        self.after_upgrade: bytes | None = None
        self._until_close = False
        self._non_body_bytes = 0
        self.status = 0
        self.headers: list[tuple[bytes, bytes]] = []
        self.pieces: list[bytes] = []
        self.size = 0
        self.complete = self.persistent = False

    def feed(self, content: bytes) -> None:
        """Parse bytes received from the connection.

        Raises:
            ResponseSyntaxError: the data is not a valid HTTP response, or the headers are too long.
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
                raise ResponseSyntaxError(_describe_parse_error(problem)) from None
            if self.status == 101 and isinstance(problem, httptools.HttpParserUpgrade):
                self.after_upgrade = content[problem.args[0] :]
            self.persistent = False
        if self.complete:
            self.close()
        elif (self.status, self.size) != before:
            self._non_body_bytes = 0
        else:
            self._non_body_bytes += len(content)
            if self._non_body_bytes > MAX_HEAD_BYTES:
                self.close()
                raise ResponseSyntaxError(f"the headers are larger than {MAX_HEAD_BYTES} bytes")

    def finish(self, *, lost: bool = False) -> bool:
        """Handle the end of the connection, and return whether the response is complete.

        `lost` is true if the connection was lost instead of being closed cleanly.
        """
        self.complete = self.complete or (self.status > 0 and self._until_close and not lost)
        self.persistent = False
        self.close()
        return self.complete

    def take_body(self) -> bytes:
        """Return and discard the body bytes received since the last call."""
        pieces = self.pieces
        content = pieces[0] if len(pieces) == 1 else b"".join(pieces)
        pieces.clear()
        self.size = 0
        return content

    def close(self) -> None:
        """Stop parsing and drop the httptools parser, to break its reference cycle with this object."""
        self._parser = None

    # --- httptools' callbacks ---
    def on_message_begin(self) -> None:
        if self.complete:
            self.persistent = False  # an unsolicited second response

    def on_header(self, name: bytes, value: bytes) -> None:
        if not self.status:
            self.headers.append((name, value.translate(_CONTROL_TO_SPACE).strip(b" \t")))

    def on_headers_complete(self) -> None:
        parser = self._parser
        assert parser is not None, "it is calling"
        status = parser.get_status_code()
        if self.complete or (status < 200 and not (status == 101 and self._may_upgrade)):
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
            self.headers.clear()  # discard the headers of an interim (1xx) response


def _describe_parse_error(problem: Exception) -> str:
    if isinstance(problem, httptools.HttpParserUpgrade):
        return "unexpected protocol upgrade"
    return str(problem) or type(problem).__name__
