"""Keeps a `WorkIndex` up to date. It starts at the first use, so an unmonitored node pays nothing."""

from __future__ import annotations

import asyncio
import contextlib
import logging
import time
from itertools import batched, groupby
from typing import TYPE_CHECKING, Final

from wetware.errors import BrokenError, WetwareError
from wetware.kv.internal_records import InternalRecords
from wetware.work.core.records import ATTEMPT_HISTORY_PREFIX, RecordKey
from wetware.work.monitor.index import LOADED_KINDS, Counters, WorkIndex
from wetware.work.monitor.recount import Recount
from wetware.work.pacing import Pacer
from wetware.work.unfinished import changes_of_work, unfinished_work

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from wetware.kv.cluster_store import ClusterStore
    from wetware.kv.core.transaction import Event

__all__ = ["IndexFollower"]

RETRY_INTERVAL_SECONDS: Final = 0.5
LOAD_TIMEOUT_SECONDS: Final = 8.0
"""How long a request waits for the first load. It is below the default scrape timeout of Prometheus."""
RECORDS_PER_LOOP_ITERATION: Final = 200
RECOUNT_INTERVAL_SECONDS: Final = 5.0
RECOUNT_REST_FACTOR: Final = 50
"""After a count, the next one waits at least this many times as long as it took."""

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
        index, watching = await _load(records), asyncio.Lock()
        index.finish_loading(self._counters)

        def publish() -> None:
            self._index, self._loaded = index, True
            self._attempted.set()

        try:
            async with asyncio.TaskGroup() as tasks:
                tasks.create_task(_watch(records, index, watching))
                while True:
                    await (count := Recount(records, index, watching, publish)).run()
                    publish()
                    await asyncio.sleep(max(RECOUNT_INTERVAL_SECONDS, RECOUNT_REST_FACTOR * count.seconds))
        except BaseExceptionGroup as group:
            raise group.exceptions[0] from None


async def _load(records: InternalRecords) -> WorkIndex:
    """Return an index of the unfinished work."""
    index, count, pacer = WorkIndex(), 0, Pacer()
    index.revision = await records.revision()
    async for item in unfinished_work(records, LOADED_KINDS, index.on_unread):
        await pacer.before(item.value, item.version)
        if item.version <= index.revision:  # the watch delivers later changes, in order
            index.apply(item.key, item.value, item.version, time.time())
        if (count := count + 1) % RECORDS_PER_LOOP_ITERATION == 0:
            await asyncio.sleep(0)  # a large load must not delay heartbeats
    attempts = [
        f"{group.prefix}{ATTEMPT_HISTORY_PREFIX}{key}"
        for group in index.groups(None)
        for key, entry in group.jobs.entries.items()
        if entry.attempts
    ]
    for batch in batched(attempts, RECORDS_PER_LOOP_ITERATION, strict=False):
        for item in await records.get_all(batch):
            index.apply(item.key, item.value, item.version, time.time())
    return index


def _attempts_last(events: Iterable[Event]) -> Iterator[Event]:
    """Move each transaction's attempts behind its other changes.

    The index keeps only the attempts of listed jobs, and lacks a job that has ended during the load.
    """

    def is_attempts(event: Event) -> bool:
        return (place := RecordKey.parse(event.key)) is not None and place.kind == ATTEMPT_HISTORY_PREFIX

    for _, transaction in groupby(events, lambda event: event.version):
        yield from sorted(transaction, key=is_attempts)


async def _watch(records: InternalRecords, index: WorkIndex, watching: asyncio.Lock) -> None:
    pacer = Pacer()
    while True:
        events, revision = await changes_of_work(records, LOADED_KINDS, index.revision)
        async with watching:
            for key, value, version in _attempts_last(events):
                await pacer.before(value, version)
                index.apply(key, value, version, time.time())
            index.revision = revision
