"""The limits on the rate, number and size of requests. A request beyond one is refused, never queued."""

from __future__ import annotations

import time
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from wetware.base.quota import Quota
from wetware.cluster.core.datagrams import TokenBucket
from wetware.gateway.errors import HttpError

if TYPE_CHECKING:
    from wetware.gateway.settings import Settings

__all__ = ["Admission", "Charge"]

_REQUESTS: Final = "requests"
_BYTES: Final = "bytes of requests"


@dataclass(slots=True)
class Charge:
    """What one request holds of its token's quota and of the gateway's."""

    own: Quota
    total: Quota
    size: int = 0

    def acquire(self, kind: str, amount: int) -> None:
        """Take from both quotas. Raises `HttpError`."""
        if not self.total.fits(kind, amount):
            raise HttpError(503, f"the gateway has too many {kind} in progress: retry later")
        if not self.own.fits(kind, amount):
            raise HttpError(429, f"this token has too many {kind} in progress: wait for their responses")
        self.own.acquire(kind, amount)

    def add_bytes(self, size: int) -> None:
        """Count a part of the body. Raises `HttpError`."""
        self.acquire(_BYTES, size)
        self.size += size

    def release(self) -> None:
        """Give everything back."""
        self.own.add(_REQUESTS, -1)
        self.own.add(_BYTES, -self.size)


class Admission:
    """The usage of each token. Only valid tokens get an entry, and only operators can create those."""

    def __init__(self, settings: Settings) -> None:
        limits = {_REQUESTS: settings.max_requests, _BYTES: settings.max_buffered}
        self._rate = settings.rate
        self._total = Quota(limits)
        self._share = {kind: (limit + 1) // 2 for kind, limit in limits.items()}
        self._tokens: dict[str, tuple[TokenBucket, Quota]] = {}

    @property
    def active(self) -> int:
        """The number of requests in progress."""
        return self._total.used[_REQUESTS]

    def admit(self, token: str) -> Charge:
        """Count a request of a token, until the result is released. Raises `HttpError`."""
        if token not in self._tokens:
            self._tokens[token] = TokenBucket(self._rate, max(self._rate, 1)), Quota(self._share, self._total)
        bucket, quota = self._tokens[token]
        if not bucket.try_acquire(time.monotonic()):
            raise HttpError(429, f"this token may send {self._rate:g} requests per second: slow down")
        charge = Charge(quota, self._total)
        charge.acquire(_REQUESTS, 1)
        return charge
