"""Counts the stored results for a `WorkIndex`, and fills it with the latest ones.

A result's state is in its value, so counting reads every result. The watch then keeps the counts current. A
queue is counted again only if it has lost a result whose state the index does not know.

Tests: `tests/work/test_finished_work.py`.
"""

from __future__ import annotations

import asyncio
import heapq
import math
from collections import Counter
from itertools import batched
from typing import TYPE_CHECKING, Final

from wetware.kv.core.transaction import MAX_PAGE_ITEMS
from wetware.work.core.records import ATTEMPT_HISTORY_PREFIX, DONE_PREFIX, RecordKey
from wetware.work.monitor.index import MAX_LISTED_RESULTS, SPARE_RESULTS, result_state
from wetware.work.pacing import Pacer

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Callable

    from wetware.kv.internal_records import InternalRecords
    from wetware.work.monitor.index import Table, WorkGroup, WorkIndex

__all__ = ["Recount"]

PROMPT_RESULTS: Final = 20_000
"""How many results are counted at full speed. Requests do not wait for further ones."""
REST_FACTOR: Final = 4
"""After each further page, the count rests this many times as long as the page took."""
_RECORDS_PER_READ: Final = 64


class Recount:
    """One count of the results of all tables that need it.

    Args:
        store: the records of work.
        index: the index.
        watching: held while changes are applied to the index.
        on_long: called if the count takes long.

    Attributes:
        seconds: the time that it has taken, without rests.
    """

    def __init__(
        self, store: InternalRecords, index: WorkIndex, watching: asyncio.Lock, on_long: Callable[[], object]
    ) -> None:
        self.seconds = 0.0
        self._store = store
        self._index = index
        self._watching = watching
        self._on_long = on_long
        self._latest: list[tuple[int, str]] = []  # a heap of versions and keys
        self._read = 0
        self._pacer = Pacer()

    async def run(self) -> None:
        """Count, and list the latest results. Tables take turns, so a large one does not delay the others."""
        counts = [self._count(group, table) for group, table in self._index.tables_to_count()]
        while counts:
            unfinished = [count for count in counts if await anext(count, False)]
            if len(unfinished) < len(counts):
                await self._list_latest()
            counts = unfinished

    async def _list_latest(self) -> None:
        latest, self._latest = sorted(self._latest, reverse=True), []
        for batch in batched(latest, _RECORDS_PER_READ, strict=False):
            await self._list({key: version for version, key in batch if self._index.would_list(version)})

    async def _count(self, group: WorkGroup, table: Table) -> AsyncIterator[bool]:
        """Count a table, and yield True between its pages."""
        async with self._watching:  # the watch counts the results after this revision
            until, before = self._index.revision, table.results.copy()
            table.needs_count, table.counted_until = False, math.inf
        prefix, counted, loop = group.prefix + table.result_kind, Counter[str](), asyncio.get_running_loop()
        after, more, revision = "", True, 0
        while more:
            began = loop.time()
            items, more, revision = await self._store.page(prefix, after, MAX_PAGE_ITEMS)
            for position, (key, value, version, *_) in enumerate(items):
                await self._pacer.before(value, position)
                if version <= until:
                    counted[state := result_state(table.result_kind, value)] += 1
                    if group.schedules:
                        group.note_run(key.removeprefix(prefix), state)
                    is_full = len(self._latest) >= MAX_LISTED_RESULTS + SPARE_RESULTS
                    (heapq.heappushpop if is_full else heapq.heappush)(self._latest, (version, key))
            after = items[-1].key if items else after
            self._read += len(items)
            self.seconds += (took := loop.time() - began)
            if self._read > PROMPT_RESULTS:
                self._on_long()
                await asyncio.sleep(REST_FACTOR * took)
            if more:
                yield True
        counted.subtract(before)
        self._index.finish_count(group, table, counted, revision)

    async def _list(self, versions: dict[str, int]) -> None:
        places = [place for key in versions if (place := RecordKey.parse(key)) and not self._index.has(place)]
        if not places:
            return
        runs = [place.sibling(ATTEMPT_HISTORY_PREFIX) for place in places if place.kind == DONE_PREFIX]
        async with self._watching:  # or a deletion could be applied before the result that it deletes
            found = {item.key: item for item in await self._store.get_all([*map(str, places), *runs])}
            for place in places:
                if (item := found.get(str(place))) is not None and item.version == versions[item.key]:
                    await self._pacer.before(item.value, item.version)
                    attempts = found.get(place.sibling(ATTEMPT_HISTORY_PREFIX))
                    self._index.list_result(place, item, attempts)
