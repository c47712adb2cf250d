"""Decides when the leases of an unreachable node end. That node is called their *home*.

Invariants:

1. A lease survives every outage of its home that is shorter than its `seconds`. The time counts from the
   first ping without a response, since the home may have been reachable until then.
2. A home needs time to rejoin the cluster after an outage. So an overdue lease ends only after a direct probe
   has failed too, or after `REJOIN_SECONDS` if the home accepts probes but never responds to a ping.
3. etcd counts from the last renewal, so the time to live there includes one renewal interval.

No I/O. Tests: `tests/kv/test_lease_times.py`.
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Mapping

__all__ = ["REJOIN_SECONDS", "LeaseTimers", "etcd_renewal_interval", "etcd_time_to_live"]

REJOIN_SECONDS: Final = 10.0


class LeaseTimers:
    """The timers of one home's leases."""

    def __init__(self) -> None:
        self._leases: dict[int, tuple[float, float]] = {}  # when each was first seen, and its seconds
        self._silent_since = math.inf

    def set_leases(self, seconds: Mapping[int, float], now: float) -> None:
        """Replace the leases, given the duration of each by its number."""
        self._leases = {number: self._leases.get(number, (now, each)) for number, each in seconds.items()}

    def on_ping(self, now: float) -> None:
        """Record an attempt to reach the home."""
        self._silent_since = min(self._silent_since, now)

    def on_response(self) -> None:
        """Record that the home has responded to a ping."""
        self._silent_since = math.inf

    def on_death(self) -> None:
        """Record that the home's process has ended, which makes its current leases overdue."""
        self._silent_since = -math.inf
        self._leases = dict.fromkeys(self._leases, (-math.inf, 0.0))

    def overdue(self, at: float, *, is_rejoining: bool = False) -> list[int]:
        """Return the leases whose time had passed at the time `at`."""
        if is_rejoining:
            at -= REJOIN_SECONDS
        if at < self._silent_since:
            return []
        return [
            number
            for number, (seen, seconds) in self._leases.items()
            if max(seen, self._silent_since) + seconds <= at
        ]


def etcd_renewal_interval(seconds: float) -> float:
    """Return the seconds between two renewals of a lease in etcd."""
    return min(max(seconds // 5, 1.0), 5.0)


def etcd_time_to_live(seconds: float) -> int:
    """Return the time to live that makes a lease in etcd survive an outage of `seconds`."""
    return math.ceil(seconds + etcd_renewal_interval(seconds))
