"""Keeps a `WorkIndex` up to date. It starts at the first use, so an unmonitored node pays nothing."""

from __future__ import annotations

import asyncio
import contextlib
import logging
import time
from typing import TYPE_CHECKING, Final

from wetware.errors import BrokenError, WetwareError
from wetware.kv.internal_records import InternalRecords
from wetware.work.core.records import LEASE_HOLDER_PREFIX, WORK_PREFIX
from wetware.work.monitor.index import Counters, WorkIndex
from wetware.work.pacing import Pacer

if TYPE_CHECKING:
    from wetware.kv.cluster_store import ClusterStore

__all__ = ["IndexFollower"]

RETRY_INTERVAL_SECONDS: Final = 0.5
LOAD_TIMEOUT_SECONDS: Final = 8.0
"""How long a request waits for the first load. It is below the default scrape timeout of Prometheus."""
RECORDS_PER_LOOP_ITERATION: Final = 200

_log: Final = logging.getLogger("wetware.jobs")


class IndexFollower:
    """Keeps a `WorkIndex` up to date by watching the work records in the key-value store."""

    def __init__(self, store: ClusterStore) -> None:
        self._store = store
        self._counters = Counters()
        self._index = WorkIndex()
        self._index.finish_loading(self._counters)
        self._loaded = False
        self._attempted = asyncio.Event()
        self._error = "this node is still loading the records of work"
        self._task: asyncio.Task[None] | None = None

    async def index(self) -> WorkIndex:
        """Return the `WorkIndex`. While the store is unavailable, the index shows the last known state.

        Raises:
            BrokenError: the records have not been loaded yet.
        """
        if self._task is None:
            self._task = asyncio.create_task(self._run(), name="index of work")
        if not self._store.exists:
            return self._index
        if not self._attempted.is_set():  # without a quorum, later requests would all wait for the timeout
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(self._attempted.wait(), LOAD_TIMEOUT_SECONDS)
        if not self._loaded:
            raise BrokenError(self._error)
        return self._index

    async def close(self) -> None:
        """Stop watching the key-value store."""
        if self._task is not None:
            self._task.cancel()
            await asyncio.wait([self._task])

    async def _run(self) -> None:
        while True:
            try:
                if self._store.exists:  # a read would create a store
                    await self._follow(InternalRecords(self._store.service))
            except WetwareError as error:
                self._error = f"cannot load the records of work: {error}"
                self._attempted.set()
            except Exception:  # noqa: BLE001 - or the metrics would freeze without a message
                _log.exception("the index of work failed and is reloaded; please report this")
            await asyncio.sleep(RETRY_INTERVAL_SECONDS)

    async def _follow(self, records: InternalRecords) -> None:
        since, index, count, pacer = await records.revision(), WorkIndex(), 0, Pacer()
        for prefix in (LEASE_HOLDER_PREFIX, WORK_PREFIX):
            async for item in records.items(prefix):
                await pacer.before(item.value, item.version)
                if item.version <= since:  # the watch delivers later changes, in order
                    index.apply(item.key, item.value, item.version, time.time())
                if (count := count + 1) % RECORDS_PER_LOOP_ITERATION == 0:
                    await asyncio.sleep(0)  # a large load must not delay heartbeats
        index.finish_loading(self._counters)
        self._index, self._loaded = index, True
        self._attempted.set()
        async for key, value, version in records.watch(since=since):
            await pacer.before(value, version)
            index.apply(key, value, version, time.time())
