"""Keeps a part of etcd's quota for finishing accepted work.

At its quota, etcd rejects every write until an operator intervenes. So each node rejects new data earlier, by
the size that etcd last reported plus what the node has written since. etcd does not report its quota over
gRPC before version 3.6, so the address states it.

Tests: `tests/kv/test_reserve.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import math
from typing import TYPE_CHECKING, Final

from wetware.errors import BrokenError, LimitError, WetwareError
from wetware.kv.core.reserve import size_warnings
from wetware.kv.core.transaction import Space

if TYPE_CHECKING:
    from wetware.kv.core.transaction import Transaction
    from wetware.kv.etcd.keyspace import EtcdKeyspace
    from wetware.kv.etcd.member import Member

__all__ = ["EtcdQuota"]

MEASURE_INTERVAL_SECONDS: Final = 1.0
REPORT_TIMEOUT_SECONDS: Final = 0.5
_QUOTA_FRACTIONS: Final[dict[int, float]] = {Space.NEW_DATA: 0.7, Space.SIGNAL: 0.75, Space.START: 0.85}


class EtcdQuota:
    """Rejects writes as etcd's database approaches `quota` bytes.

    Attributes:
        quota: etcd's.
        size: the estimated bytes in use, including etcd's history and the keys of other applications.
        limit: the size at which new data is rejected.
        failure: why the size is unknown; empty if it is known.
    """

    def __init__(self, keyspace: EtcdKeyspace, quota: int) -> None:
        self._keyspace = keyspace
        self.quota = quota
        self._measured_at = -math.inf
        self.failure = ""
        self.size = 0
        self.limit = int(quota * _QUOTA_FRACTIONS[Space.NEW_DATA])

    async def admit(self, transaction: Transaction) -> None:
        """Raise `LimitError` if a transaction's writes do not fit. In etcd, overwriting takes space too."""
        if not transaction.puts:
            return
        growth = sum(len(key) + len(value) for key, value in transaction.puts.items())
        if fraction := _QUOTA_FRACTIONS.get(transaction.space):
            await self._measure()
            if self.size + growth > (allowed := int(self.quota * fraction)) and not self.failure:
                raise LimitError(
                    f"the store is full (limit: {allowed} bytes of etcd's quota of {self.quota}): delete "
                    "keys or results",
                    limit="store",
                    used=self.size,
                    allowed=allowed,
                )
        self.size += growth

    async def problems(self) -> list[str]:
        """Return a warning if etcd is nearly full."""
        await self.refresh()
        return [] if self.failure else size_warnings(self.size, self.limit)

    async def measure_now(self) -> None:
        """Update `size`, even if it was measured a moment ago."""
        self._measured_at = -math.inf
        await self._measure()

    async def refresh(self) -> None:
        """Update `size` if etcd responds promptly. Reports must not wait for an etcd that is down."""
        with contextlib.suppress(BrokenError, TimeoutError):
            async with asyncio.timeout(REPORT_TIMEOUT_SECONDS):
                await self._measure()

    async def _measure(self) -> None:
        now = asyncio.get_running_loop().time()
        if now < self._measured_at + MEASURE_INTERVAL_SECONDS:
            return
        self._measured_at = now
        try:
            self.size, self.failure = await self._keyspace.connection.call(self._read_size), ""
        except BrokenError:
            raise
        except WetwareError as error:
            self.failure = (
                f"cannot read etcd's size ({error}), so the store keeps no reserve, and its history "
                "can fill etcd: allow this user to run `etcdctl endpoint status`"
            )

    async def _read_size(self, member: Member) -> int:
        rpc = self._keyspace.rpc
        status = await rpc.MaintenanceStub(member.channel).Status(
            rpc.StatusRequest(), metadata=member.metadata
        )
        return int(status.dbSizeInUse or status.dbSize)
