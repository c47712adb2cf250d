"""Renews the leases that were granted through this node, and ends the overdue leases of all nodes.

As in etcd, a lease counts from its last renewal. The clock advances only while some node reaches the
database, so an outage of the database ends no lease.

Tests: `tests/kv/test_postgres.py` and `test_postgres_faults.py`.
"""

from __future__ import annotations

import asyncio
import logging
from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.errors import BrokenError, WetwareError
from wetware.kv.core.lease_times import etcd_renewal_interval, etcd_time_to_live
from wetware.kv.postgres.keys import MAX_NUMBER
from wetware.kv.postgres.setup import TICK_SECONDS
from wetware.kv.postgres.writes import Step

if TYPE_CHECKING:
    from collections.abc import Iterable

    from wetware.kv.postgres.writes import Writer

__all__ = ["Leases"]

RETRY_SECONDS: Final = 0.25

log: Final = logging.getLogger("wetware.store")


class _Renewal(NamedTuple):
    interval: float
    last: float


class Leases:
    """The leases of one node."""

    def __init__(self, writer: Writer) -> None:
        self._writer = writer
        self._renewals: dict[int, _Renewal] = {}

    async def grant(self, seconds: float) -> int:
        """Grant a lease, and return its number."""
        now = asyncio.get_running_loop().time()
        steps = [Step("grant", number=etcd_time_to_live(seconds + TICK_SECONDS))]  # the clock may lag a tick
        number = (await self._writer.write(steps)).number
        self._renewals[number] = _Renewal(etcd_renewal_interval(seconds), now)
        return number

    async def revoke(self, leases: Iterable[int]) -> None:
        """End leases. If that fails, they expire."""
        numbers = list(leases)
        for number in numbers:
            self._renewals.pop(number, None)
        await self._writer.write([Step("revoke", number=min(number, MAX_NUMBER)) for number in numbers])

    async def run(self) -> None:
        """Renew the leases and advance the clock, until cancelled."""
        loop, pause = asyncio.get_running_loop(), TICK_SECONDS
        while True:
            await asyncio.sleep(pause)
            now = loop.time()
            due = [n for n, each in self._renewals.items() if each.last + each.interval < now + TICK_SECONDS]
            try:
                await self._writer.write(
                    [*(Step("renew", number=n) for n in due), Step("tick")], is_urgent=True
                )
            except WetwareError as error:
                log.debug("cannot renew leases: %s", error)
                pause = RETRY_SECONDS if isinstance(error, BrokenError) else TICK_SECONDS
            else:
                for number in self._renewals.keys() & due:
                    self._renewals[number] = self._renewals[number]._replace(last=now)
                pause = now + TICK_SECONDS - loop.time()
