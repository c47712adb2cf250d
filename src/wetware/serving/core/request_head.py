"""The head of a request, parsed and checked before a program gets it.

Rules that hold here:

1. A request names its host once. Where its target is a whole URL, the URL's host counts (RFC 9112, 3.2).
2. The length of a body is unambiguous: `chunked` is the only transfer coding (RFC 9112, 6).
3. A program gets headers as they were sent, without the spaces around them; only the host may be replaced, by
   rule 1.

Source: RFC 9110 and 9112. The tests are in `tests/serving/test_request_heads.py`.
"""

from __future__ import annotations

import re
from functools import lru_cache
from typing import Final
from urllib.parse import unquote

__all__ = ["HEAD", "HEADERS", "RefusedError", "check_size", "read_head", "too_long"]

HEAD: Final = 64 * 1024
"""The most bytes of a request's first line and headers."""
HEADERS: Final = 128

_HOST: Final = re.compile(rb"(?:\[[0-9A-Fa-fv:.]+\]|[\w.~!$&'()*+,;=%-]*)(?::[0-9]*)?", re.ASCII)
_WHOLE_URL: Final = re.compile(rb"[A-Za-z][A-Za-z0-9+.-]*://([^/?]+)(.*)", re.DOTALL)
_READ_HERE: Final = frozenset({b"host", b"content-length", b"transfer-encoding", b"expect"})


class RefusedError(Exception):
    """A refused request, with the status and the words of its answer."""

    def __init__(self, status: int, words: str) -> None:
        super().__init__(status, words)
        self.status = status
        self.words = words


Head = tuple[str, bytes, bytes, int, bool, bool]
"""The path, decoded and as it was sent; the query; the length of the body, 0 where the head names none;
whether the body comes in chunks; whether the client waits for `100 Continue` before it sends the body."""


def read_head(method: str, url: bytes, version: str, headers: list[tuple[bytes, bytes]]) -> Head:
    """Parse the head of a request.

    Args:
        method: the method, in capitals.
        url: the target, as it was sent.
        version: the version of HTTP, `1.0` or `1.1`.
        headers: the headers' names in small letters, and values; a host in the target replaces theirs.

    Raises:
        RefusedError: the head breaks a rule of HTTP, or has too many headers.
    """
    hosts = length = 0
    chunked = expects = False
    for name, value in headers:
        if name in _READ_HERE:
            if name == b"host":
                hosts += 1
                if not _is_host(value):
                    raise RefusedError(400, "invalid Host header")
            elif name == b"content-length":
                length = int(value)
            elif name == b"expect":
                expects = value.lower() == b"100-continue" and version != "1.0"
            elif value.lower() != b"chunked":
                raise RefusedError(501, "unsupported Transfer-Encoding: only chunked is supported")
            else:
                chunked = True
    if len(headers) > HEADERS:
        raise RefusedError(431, f"too many request headers (maximum {HEADERS})")
    if hosts != 1 and (hosts or version != "1.0"):
        raise RefusedError(400, "a request must have exactly one Host header")
    if b"#" in url:
        raise RefusedError(400, "the request target must not contain a fragment")
    raw_path, _, query = (url if url.startswith(b"/") else _target(method, url, headers)).partition(b"?")
    path = raw_path.decode("ascii")  # the parser lets nothing else pass
    return unquote(path) if "%" in path else path, raw_path, query, length, chunked, expects


@lru_cache(maxsize=1024)
def _is_host(text: bytes) -> bool:
    return _HOST.fullmatch(text) is not None


def check_size(url: bytes, headers: list[tuple[bytes, bytes]]) -> None:
    """Raise `RefusedError` where a head is too long."""
    if len(url) + sum(len(name) + len(value) for name, value in headers) > HEAD:
        raise too_long(len(url))


def too_long(target: int) -> RefusedError:
    """The refusal of a head that is too long; `target` is the length of its URL."""
    if 2 * target > HEAD:
        return RefusedError(
            414, f"the URL is too long (maximum {HEAD} bytes for the request line and headers)"
        )
    return RefusedError(431, f"the request headers are too large (maximum {HEAD} bytes)")


def _target(method: str, url: bytes, headers: list[tuple[bytes, bytes]]) -> bytes:
    """The path and query of a target that does not begin with `/`: a whole URL, or `*`."""
    if method == "CONNECT":
        raise RefusedError(501, "CONNECT is not supported: this server is not a proxy")
    if url == b"*" and method == "OPTIONS":
        return url
    whole = _WHOLE_URL.fullmatch(url)
    if whole is None or not _is_host(whole[1]):
        raise RefusedError(400, "invalid request target")
    headers[:] = [(b"host", whole[1]), *(pair for pair in headers if pair[0] != b"host")]
    return whole[2] if whole[2].startswith(b"/") else b"/" + whole[2]
