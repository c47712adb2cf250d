"""HTTP URL parsing. A URL is parsed once, so the host that is checked is the host that is contacted.

Source: RFC 9110, section 4.2; RFC 3986.
"""

from __future__ import annotations

import re
import string
from dataclasses import dataclass
from typing import Final
from urllib.parse import quote, urljoin

from wetware.errors import LocalError
from wetware.services.http.core.values import as_bytes
from wetware.services.outbound.core.hosts import normalize_host, parse_port

__all__ = ["DEFAULT_PORTS", "Url", "parse_url", "resolve_location"]

DEFAULT_PORTS: Final = {"http": 80, "https": 443}
MAX_URL_LENGTH: Final = 16 << 10
_URL_PATTERN: Final = re.compile(r"(https?)://([^/?#]*)([^#]*)(?:#.*)?", re.IGNORECASE | re.DOTALL)
_AUTHORITY_PATTERN: Final = re.compile(r"(\[[^\]]*\]|[^:\[\]]*)(?::([^:]*))?")
_SAFE_CHARACTERS: Final = string.punctuation
"""The characters that are not percent-encoded in a URL's path and query."""


@dataclass(frozen=True, slots=True)
class Url:
    """A URL's parts.

    Attributes:
        scheme: `http` or `https`.
        host: the host, in its normal form (`normalize_host`).
        port: the explicit port, or the scheme's default.
        target: the path and query, in ASCII.
    """

    scheme: str
    host: str
    port: int
    target: str

    @property
    def authority(self) -> str:
        """The host and port, as in a `Host` header."""
        host = f"[{self.host}]" if ":" in self.host else self.host
        return host if self.port == DEFAULT_PORTS[self.scheme] else f"{host}:{self.port}"

    @property
    def origin(self) -> tuple[str, str, int]:
        """The scheme, host and port. Credentials are not forwarded to another origin."""
        return self.scheme, self.host, self.port

    def __str__(self) -> str:
        return f"{self.scheme}://{self.authority}{self.target}"


def parse_url(text: str) -> Url:
    """Parse a URL.

    Raises:
        LocalError: the text is not an HTTP or HTTPS URL, or contains credentials.
    """
    match = _URL_PATTERN.fullmatch(text.strip()) if len(text) <= MAX_URL_LENGTH else None
    if match is None:
        raise LocalError(f"invalid URL {text[:80]!r}: it must start with http:// or https://")
    scheme, authority, target = match[1].lower(), match[2], match[3]
    if any(ord(character) < 32 or character == "\x7f" for character in target):
        raise LocalError(f"invalid URL {text[:80]!r}: it contains control characters")
    if "@" in authority:
        raise LocalError("credentials in a URL are not supported: use an Authorization header")
    parts = _AUTHORITY_PATTERN.fullmatch(authority)
    if parts is None:
        raise LocalError(f"invalid URL {text[:80]!r}: cannot parse the host")
    port = parse_port(parts[2]) if parts[2] else DEFAULT_PORTS[scheme]
    path = quote(as_bytes(target), safe=_SAFE_CHARACTERS)
    return Url(scheme, normalize_host(parts[1]), port, path if path.startswith("/") else f"/{path}")


def resolve_location(base: Url, location: str) -> Url:
    """Resolve a `Location` header against `base`. Raises `LocalError` if the result is invalid."""
    return parse_url(urljoin(str(base), location.strip()))
