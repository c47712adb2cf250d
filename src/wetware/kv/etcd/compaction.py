"""Compaction of etcd's history.

etcd retains every revision until a client or its own `--auto-compaction-retention` compacts it, and rejects
writes once it reaches its quota. A compaction affects all keys, including those of other applications. So a
node compacts only if its address says `compact=DURATION`; otherwise it warns if nothing compacts.

Nodes need no coordination: each compacts only up to a revision that it saw at least DURATION ago.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections import deque
from typing import TYPE_CHECKING, Final

from wetware.errors import BrokenError, WetwareError
from wetware.kv.core.transaction import CompactedError
from wetware.kv.etcd.numbering import NUMBERING_KEY

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.kv.etcd.keyspace import EtcdKeyspace

__all__ = ["Compactor"]

WARN_AT_REVISIONS: Final = 100_000
CHECK_INTERVAL_SECONDS: Final = 600.0
SAMPLES_PER_RETENTION: Final = 10

log: Final = logging.getLogger("wetware.store")


class Compactor:
    """Compacts etcd's history, or warns if compaction is not configured anywhere.

    Args:
        keyspace: the store's keys in etcd.
        retention: the seconds of history to retain; None to leave compaction to etcd.
    """

    def __init__(self, keyspace: EtcdKeyspace, retention: float | None) -> None:
        self._keyspace = keyspace
        self._retention = retention
        self._samples: deque[tuple[float, int]] = deque()
        self._failure = ""

    async def run(self) -> None:
        """Periodically compact etcd's history or check for problems, until cancelled.

        Each problem is logged once.
        """
        interval, reported = CHECK_INTERVAL_SECONDS, False
        if self._retention is not None:
            interval = min(interval, self._retention / SAMPLES_PER_RETENTION)
        while True:
            await asyncio.sleep(interval)
            with contextlib.suppress(WetwareError):  # calls report an outage or a rejected login
                await self.compact(asyncio.get_running_loop().time)
                problem = await self.history_growth_warning()
                if problem and not reported:
                    log.warning("%s", problem)
                reported = bool(problem)

    async def _read_current_revision(self) -> int:
        return int((await self._keyspace.txn(success=[self._keyspace.read(NUMBERING_KEY)])).header.revision)

    async def compact(self, clock: Callable[[], float]) -> None:
        """Record the current revision, and compact the history that is older than the retention period."""
        if self._retention is None:
            return
        current, revision = await self._read_current_revision(), 0
        now = clock()  # after the read: a slow response must not make the revision look older than it is
        if self._samples and current < self._samples[-1][1]:  # etcd was restored from its own snapshot
            self._samples.clear()
        self._samples.append((now, current))
        while now - self._samples[0][0] >= self._retention:
            revision = self._samples.popleft()[1]
        if not revision:
            return
        request = self._keyspace.rpc.CompactionRequest(revision=revision)
        try:
            with contextlib.suppress(CompactedError):  # another node was first
                await self._keyspace.connection.call(
                    lambda member: member.kv.Compact(request, metadata=member.metadata)
                )
        except BrokenError:
            raise
        except WetwareError as error:
            self._failure = (
                f"cannot compact etcd ({error}): remove compact= from --store, and start etcd with "
                "--auto-compaction-retention=1h"
            )
        else:
            self._failure = ""

    async def history_growth_warning(self) -> str:
        """Return a warning if etcd's history grows without limit; otherwise an empty string."""
        if self._retention is not None:
            return self._failure
        try:
            response = await self._keyspace.txn(success=[self._keyspace.read(NUMBERING_KEY, revision=1)])
        except CompactedError:
            return ""
        if response.header.revision < WARN_AT_REVISIONS:
            return ""
        return (
            f"etcd has never compacted its {response.header.revision} revisions, and will reject writes at "
            "its quota: start it with --auto-compaction-retention=1h or, if only wetware uses it, add "
            "compact=1h to the query of --store"
        )
