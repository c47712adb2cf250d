"""The settings and limits of a gateway."""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from wetware.errors import LocalError

if TYPE_CHECKING:
    from pathlib import Path

__all__ = ["Settings"]

_HOST: Final = r"(?:[\w.-]+|\[[0-9A-Fa-f:.]+\])(?::[0-9]{1,5})?"


@dataclass(frozen=True, slots=True, kw_only=True)
class Settings:
    """The settings of a gateway. One token can use half of `max_requests` and of `max_buffered`.

    Attributes:
        listen: the address to listen on.
        tls_cert, tls_key: the PEM files of the certificate chain and its key.
        behind_proxy: whether a proxy provides TLS.
        domain: the value of the clients' `E2B_DOMAIN`, which may have a port.
        allow_host: further names that the `Host` header may have.
        allow_origin: the origins of other web pages that may send requests.
        max_body: the bytes of a request's body.
        max_upload: the same, for files that are written to a sandbox.
        max_requests: the requests in progress, including streams.
        max_connections: the open connections.
        rate: the requests per second of one token, together with its access tokens.
        queue_timeout: how long `/run_code` waits for capacity before it gets 504; 0 for no queue.
        access_log: the file to which a line is appended for each request.
        head_seconds: the time for a new connection's first headers.
        body_seconds: the time for a request's body.
        page_idle_seconds: the time for which a request to a sandbox's port may pass no byte.
    """

    listen: str = "127.0.0.1:49980"
    tls_cert: Path | None = None
    tls_key: Path | None = None
    behind_proxy: bool = False
    domain: str = ""
    allow_host: tuple[str, ...] = ()
    allow_origin: tuple[str, ...] = ()
    max_body: int = 4 << 20
    max_upload: int = 64 << 20
    max_requests: int = 1024
    max_connections: int = 4096
    rate: float = 2000.0
    queue_timeout: float = 0.0
    access_log: Path | None = None
    head_seconds: float = 10.0
    body_seconds: float = 120.0
    page_idle_seconds: float = 300.0

    def __post_init__(self) -> None:
        """Refuse names that no request could match."""
        for option, values, pattern, example in (
            ("--domain", [self.domain] if self.domain else [], _HOST, "example.net"),
            ("--allow-host", self.allow_host, _HOST, "gateway.example.com"),
            ("--allow-origin", self.allow_origin, f"[a-z-]+://{_HOST}", "https://app.example.com"),
        ):
            for value in values:
                if not re.fullmatch(pattern, value):
                    raise LocalError(f"invalid {option} {value!r:.100}: use the form {example}")

    @property
    def max_run_body(self) -> int:
        """The bytes of a request to `/run_code`. Its input reaches the node in one message."""
        return max(self.max_body, min(self.max_upload, 32 << 20))

    @property
    def max_buffered(self) -> int:
        """The bytes of the bodies of all requests in progress."""
        return 8 * max(self.max_body, self.max_upload)
