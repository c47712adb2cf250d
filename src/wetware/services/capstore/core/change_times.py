"""Remembers when the providers of each name last changed, also after its entries are gone. It does no I/O.

Invariants:

1. The number of names is bounded: the oldest changes are forgotten.
2. A tenant's changes displace only its own names, or it could end another account's wait for a worker.
"""

from __future__ import annotations

from typing import Final

__all__ = ["ChangeTimes"]

MAX_NAMES_PER_TENANT: Final = 1024
MAX_OTHER_NAMES: Final = 16_384
MAX_TENANTS: Final = 256
"""Beyond this, the tenant that has changed nothing for the longest time is forgotten."""


def _tenant_of(name: str) -> str:
    return name.split("/", 2)[1] if name.startswith("tenants/") else ""


class ChangeTimes:
    """The time of the latest change of each name."""

    def __init__(self) -> None:
        self._others: dict[str, float] = {}  # oldest first
        self._tenants: dict[str, dict[str, float]] = {}  # the same

    def record(self, name: str, now: float) -> None:
        """Note that a name's providers have changed."""
        times = self._others
        if tenant := _tenant_of(name):
            times = self._tenants.pop(tenant, {})
            self._tenants[tenant] = times
            if len(self._tenants) > MAX_TENANTS:
                del self._tenants[next(iter(self._tenants))]
        times.pop(name, None)
        times[name] = now
        if len(times) > (MAX_NAMES_PER_TENANT if tenant else MAX_OTHER_NAMES):
            del times[next(iter(times))]

    def get(self, name: str, default: float) -> float:
        """Return the time of a name's latest change, or `default` if none is known."""
        tenant = _tenant_of(name)
        return (self._tenants.get(tenant, {}) if tenant else self._others).get(name, default)
