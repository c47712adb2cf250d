"""Compaction of etcd's history.

etcd retains every revision until it is compacted, and rejects all writes once it reaches its quota. So nodes
compact by size, and with `compact=DURATION` also by age. That affects other applications' keys too.

1. Above half of the quota, each growth by a twentieth of it discards all but the last few seconds. Compacting
   more often would gain little, and a reader that takes longer would have to start again for ever.
2. Before new data is refused, all history goes. If that has not helped, it is not repeated for a while.
3. A backup reads one revision, so compaction waits for it until writes would fail.

Nodes need no coordination: each compacts only up to a revision that it has seen long enough ago.

Tests: `tests/kv/test_etcd_compaction.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections import deque
from functools import partial
from typing import TYPE_CHECKING, Final

from wetware.errors import BrokenError, WetwareError
from wetware.kv.core.transaction import CompactedError
from wetware.kv.etcd.numbering import LEASE_COUNTER_KEY, NUMBERING_KEY

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.kv.etcd.keyspace import EtcdKeyspace
    from wetware.kv.etcd.quota import EtcdQuota

__all__ = ["Compactor"]

CHECK_INTERVAL_SECONDS: Final = 5.0
"""It is also how much history stays above half of the quota."""
SAMPLES_PER_RETENTION: Final = 10
PAUSE_WHEN_FULL_SECONDS: Final = 60.0
_COMPACTIONS_TO_FREE_PAGES: Final = 3
_GROWTH_FRACTION: Final = 0.05
_NEARLY_FULL_FRACTION: Final = 0.9

log: Final = logging.getLogger("wetware.store")


class Compactor:
    """Compacts etcd's history.

    Args:
        keyspace: the store's keys in etcd.
        retention: the seconds of history to retain at most; None for as much as fits.
        space: etcd's size and quota.
    """

    def __init__(self, keyspace: EtcdKeyspace, retention: float | None, space: EtcdQuota) -> None:
        self._keyspace = keyspace
        self._retention = retention
        self._space = space
        self._samples: deque[tuple[float, int]] = deque()  # times and revisions
        self._previous = 0  # the revision at the last check
        self._compacted = 0
        self._smallest = 0  # the size after the last compaction
        self._futile_until: float | None = None  # set while etcd is full without any history
        self._backups: set[object] = set()
        self._making_room = asyncio.Lock()
        self._failure = ""

    def hold(self) -> Callable[[], None]:
        """Keep the history for a backup, until the result is called."""
        self._backups.add(backup := object())
        return partial(self._backups.discard, backup)

    async def run(self) -> None:
        """Compact regularly, until cancelled. Each problem is logged once."""
        reported = ""
        while True:
            await asyncio.sleep(CHECK_INTERVAL_SECONDS)
            with contextlib.suppress(WetwareError):  # calls report an outage or a rejected login
                await self.compact(asyncio.get_running_loop().time)
                problem = await self.history_growth_warning()
                if problem and problem != reported:
                    log.warning("%s", problem)
                reported = problem

    async def compact(self, clock: Callable[[], float]) -> None:
        """Record the current revision, and compact the history that is too old or too large."""
        current = await self._read_current_revision()
        previous, self._previous = self._previous, current
        # The time is read afterwards: a slow response must not make the revision look older than it is.
        expired = self._expired_revision(current, clock())
        await self._space.measure_now()
        size, quota = self._space.size, self._space.quota
        self._smallest = min(self._smallest, size)
        # A size beyond the quota shows that the real one is higher.
        if self._backups and not _NEARLY_FULL_FRACTION * quota < size <= quota:
            return
        has_grown = size > max(quota / 2, self._smallest + _GROWTH_FRACTION * quota)
        await self._compact_to(previous if has_grown else expired)

    async def make_room(self) -> None:
        """Discard all history, because a write would be refused."""
        async with self._making_room:
            now = asyncio.get_running_loop().time()
            if self._futile_until is None or (now >= self._futile_until and not self._backups):
                # etcd counts freed pages only after further writes to its disk, which a compaction forces.
                for _ in range(_COMPACTIONS_TO_FREE_PAGES):
                    response, _ = await self._keyspace.run([self._keyspace.put(LEASE_COUNTER_KEY, b"")])
                    await self._compact_to(response.header.revision)
                is_futile = self._space.size > self._space.limit - _GROWTH_FRACTION * self._space.quota
                self._futile_until = now + PAUSE_WHEN_FULL_SECONDS if is_futile else None

    def on_deletion(self) -> None:
        """Note that a compaction may free space again."""
        self._futile_until = None

    async def history_growth_warning(self) -> str:
        """Return a warning if this node cannot limit etcd's history; otherwise an empty string."""
        await self._space.refresh()
        return self._failure or self._space.failure

    def _expired_revision(self, current: int, now: float) -> int:
        """Return the latest revision that has left the retention period since the last call, or 0."""
        if self._retention is None:
            return 0
        if not self._samples or now - self._samples[-1][0] >= self._retention / SAMPLES_PER_RETENTION:
            self._samples.append((now, current))
        revision = 0
        while self._samples and now - self._samples[0][0] >= self._retention:
            revision = self._samples.popleft()[1]
        return revision

    async def _read_current_revision(self) -> int:
        known = max(self._previous, self._compacted)
        response = await self._keyspace.txn(success=[self._keyspace.read(NUMBERING_KEY)])
        if response.header.revision < known:  # etcd was restored from its own snapshot
            self._samples.clear()
            self._previous = self._compacted = 0
        return int(response.header.revision)

    async def _compact_to(self, revision: int) -> None:
        if revision <= self._compacted:
            return
        request = self._keyspace.rpc.CompactionRequest(revision=revision, physical=True)
        try:
            with contextlib.suppress(CompactedError):  # another node was first
                await self._keyspace.connection.call(
                    lambda member: member.kv.Compact(request, metadata=member.metadata)
                )
        except BrokenError:
            raise
        except WetwareError as error:
            self._failure = (
                f"cannot compact etcd ({error}), so its history can fill it: allow this user to run "
                "`etcdctl compact`"
            )
        else:
            self._compacted, self._failure = revision, ""
            await self._space.measure_now()
            self._smallest = self._space.size
