"""HTTP requests with bounded time and memory, whatever the server sends."""

from dataclasses import dataclass
from typing import Final

from protego import Protego

from wetware.capnp.client import release
from wetware.errors import WetwareError
from wetware.schema.http_capnp import Requester

__all__ = ["AGENT", "Fetcher", "Response", "Rules"]

AGENT: Final = "wetware-example-crawler"
_HEADERS: Final = [{"key": "User-Agent", "value": AGENT}]
_CHUNK_BYTES: Final = 64 << 10
_MAX_WAIT_SECONDS: Final = 30.0
_ROBOTS_BYTES: Final = 500 << 10


@dataclass(frozen=True, slots=True)
class Response:
    """An HTTP response.

    Attributes:
        status: the HTTP status, or 0 if there was no response.
        body: the start of the body.
        headers: the headers, by lower-case name.
        interrupted: whether the transfer of the body failed.
    """

    status: int
    body: bytes = b""
    headers: dict[str, str] | None = None
    interrupted: bool = False

    def header(self, name: str) -> str:
        """Return a header's value, or an empty string if it is missing."""
        return (self.headers or {}).get(name, "")

    @property
    def is_retryable(self) -> bool:
        """Whether a retry might succeed."""
        return self.interrupted or self.status in {0, 429} or self.status >= 500

    @property
    def wait(self) -> float:
        """The retry delay in seconds that the server requests, or -1 if it requests none."""
        text = self.header("retry-after").strip()
        return min(float(text), _MAX_WAIT_SECONDS) if text.isdecimal() else -1.0


class Rules:
    """The rules in a host's robots.txt. Nothing is allowed until they are known."""

    def __init__(self, answer: Response) -> None:
        # RFC 9309: a missing file allows everything, and an unreachable one allows nothing.
        self._all = 400 <= answer.status < 500 and answer.status != 429
        text = answer.body.decode("utf-8", "replace") if answer.status == 200 else ""
        self._rules = Protego.parse(text) if answer.status == 200 else None

    def allow(self, url: str) -> bool:
        """Return whether a page may be fetched."""
        return self._all if self._rules is None else bool(self._rules.can_fetch(url, AGENT))

    @property
    def delay(self) -> float:
        """The crawl delay in seconds."""
        delay = None if self._rules is None else self._rules.crawl_delay(AGENT)
        return min(delay or 0.0, _MAX_WAIT_SECONDS)


class Fetcher:
    """Sends requests.

    Args:
        http: the HTTP capability.
        seconds: the timeout of a request.
        size: the maximum number of bytes to read from a page.
    """

    def __init__(self, http: Requester, seconds: float, size: int) -> None:
        self._http = http
        self._seconds = seconds
        self._size = size

    async def get(self, url: str, redirects: int = 0, size: int = 0) -> Response:
        """Fetch a page. A redirect is returned as the response unless `redirects` allows following it."""
        most = size or self._size
        request = {
            "url": url,
            "headers": _HEADERS,
            "redirects": redirects,
            "seconds": self._seconds,
        }
        try:
            response = (await self._http.request(request=request)).response
        except WetwareError:
            return Response(0)
        headers = {header.key.lower(): header.value for header in response.headers}
        body = bytearray(response.body[:most])
        rest = response.rest
        try:
            while rest and len(body) < most:
                piece = (await rest.pull(limit=min(_CHUNK_BYTES, most - len(body)))).content
                if not piece:
                    break
                body += piece
        except WetwareError:
            return Response(response.status, bytes(body), headers, interrupted=True)
        finally:
            if rest:
                release(rest)  # this cancels the request
        return Response(response.status, bytes(body), headers)

    async def robots(self, url: str) -> Response:
        """Fetch a robots.txt, following redirects."""
        return await self.get(url, redirects=5, size=_ROBOTS_BYTES)
