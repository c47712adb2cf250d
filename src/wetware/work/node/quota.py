"""Counts the bytes that each account's work uses in the key-value store, and enforces its quota.

The store adds up an account's records when they are first needed. The node then adds each change that its
watch delivers. It knows the previous size only of recently written records, so its total can be too high: the
store adds them up again before anything is refused. Invariants:

1. A write that would take an account over its quota is rejected. A write that frees space always succeeds.
2. Results are never dropped. If results alone fill the quota, further jobs fail without running, and can be
   retried. So an account uses at most about twice its quota, plus the jobs in progress.
3. Accounts without a quota are not counted.
4. A pause takes no quota, so an account can always stop the queue or schedule that has filled it.

Tests: `tests/work/test_work_quota.py`.
"""

from __future__ import annotations

import asyncio
import math
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

from wetware.errors import LimitError
from wetware.process.reasons import Limit
from wetware.work.core.functions import RESULT_PREFIX
from wetware.work.core.records import (
    DONE_PREFIX,
    JOBS_GRANT,
    PROGRAM_KEY,
    QUEUE_CONFIG_KEY,
    WORK_PREFIX,
    RecordKey,
)
from wetware.work.core.timetable import SCHEDULE_PREFIX
from wetware.work.unfinished import records_of_kinds

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping

    from wetware.kv.internal_records import InternalRecords

__all__ = ["WorkQuota"]

MAX_KNOWN_SIZES: Final = 1000
REST_FACTOR: Final = 4
"""After measuring an account, a node waits this many times as long before it measures that account again."""
MAX_REST_SECONDS: Final = 10.0
JOURNAL_MEASURE_SECONDS: Final = 60.0
"""How often journals have an account measured. A total that is too high makes functions save too early."""

_RESULT_PREFIXES: Final = (DONE_PREFIX, RESULT_PREFIX)
_PAUSED_FIELD: Final = b',"paused":true'


@dataclass(slots=True)
class _Usage:
    """An account's quota and usage.

    Attributes:
        quota: the limit, in bytes.
        stored, results: at least the bytes of all its records, and of its results; infinite until measured.
        sizes: the sizes of the latest records, oldest first.
        reserved: the sizes of the journal entries that the watch has not delivered yet.
        written: the latest sizes of the records that were written during the last measurement.
        written_after: the revision at which that began.
        measured_bytes: what it has found.
        waiting_jobs: how many jobs wait for a measurement of the results.
        measurements: how often the account was measured.
        measured: the revisions at which the last measurement began and ended.
        measured_at, rests_until: when it ended, and when the next may begin, on the event loop's clock.
    """

    quota: int
    stored: float = math.inf
    results: float = math.inf
    sizes: dict[str, int] = field(default_factory=dict)
    reserved: dict[str, int] = field(default_factory=dict)
    measured: tuple[int, int] = (0, 0)
    written: dict[RecordKey, int] = field(default_factory=dict)
    written_after: int = 0
    measured_bytes: int = 0
    waiting_jobs: int = 0
    measured_at: float = 0.0
    rests_until: float = 0.0
    measuring: asyncio.Lock = field(default_factory=asyncio.Lock)
    measurements: int = 0

    @property
    def total(self) -> float:
        """The bytes that count against the quota."""
        return self.stored + sum(self.reserved.values())

    @property
    def written_results(self) -> int:
        """The bytes of the results in `written`."""
        return sum(size for place, size in self.written.items() if place.kind in _RESULT_PREFIXES)


class WorkQuota:
    """The storage usage of all accounts. The async methods raise `BrokenError` if the store is unreachable.

    Args:
        store: the records of work.
        limit: returns an account's quota in bytes, or None if it has none.
    """

    def __init__(self, store: InternalRecords, limit: Callable[[str], int | None] = lambda _: None) -> None:
        self._store = store
        self._limit = limit
        self._usage: dict[str, _Usage | None] = {}

    def _account_usage(self, account: str) -> _Usage | None:
        if account not in self._usage:
            self._usage[account] = None if (limit := self._limit(account)) is None else _Usage(limit)
        return self._usage[account]

    def reset_usage(self) -> None:
        """Forget all counts and limits, because changes were missed or the policy has changed."""
        self._usage.clear()

    def record_change(self, place: RecordKey, value: bytes | None, version: int) -> None:
        """Update an account's usage after a record has changed. `value` is None if it was deleted."""
        if (usage := self._usage.get(place.account)) is None:
            return
        key = str(place)
        usage.reserved.pop(key, None)
        size, before = 0 if value is None else _size(key, value), usage.sizes.pop(key, 0)
        if size:
            usage.sizes[key] = size
            if len(usage.sizes) > MAX_KNOWN_SIZES:
                del usage.sizes[next(iter(usage.sizes))]
        if version <= usage.measured[0]:
            return
        counted = usage.written.pop(place, 0)
        if is_late := version <= usage.measured[1]:  # the measurement may have missed its previous size
            before = counted
        if size and version > usage.written_after and (is_late or usage.measuring.locked()):
            usage.written[place] = size
        usage.stored += size - before
        if place.kind in _RESULT_PREFIXES:
            usage.results += size - before

    async def _measure(self, account: str, usage: _Usage) -> None:
        """Make the totals current. Concurrent callers share a measurement that begins after their call."""
        loop, prefix = asyncio.get_running_loop(), f"{WORK_PREFIX}{account}/"
        enough = usage.measurements + (2 if usage.measuring.locked() else 1)
        async with usage.measuring:
            if usage.measurements >= enough:
                return
            await asyncio.sleep(usage.rests_until - loop.time())
            first = await self._store.revision()
            began, usage.written, usage.written_after = loop.time(), {}, first
            try:
                _, stored = await self._store.measure(prefix)
                results, last = stored, await self._store.revision()
                if usage.waiting_jobs and stored + usage.written_results >= usage.quota // 2:
                    results, last = await self._measure_results(prefix), await self._store.revision()
            finally:  # also if the caller has given up
                usage.rests_until = loop.time() + min(REST_FACTOR * (loop.time() - began), MAX_REST_SECONDS)
            usage.stored, usage.measured_bytes = stored + sum(usage.written.values()), stored
            usage.results = results + usage.written_results
            usage.measured, usage.measured_at = (first, last), loop.time()
            usage.measurements += 1

    async def _measure_results(self, prefix: str) -> int:
        total = 0
        async for place, _ in records_of_kinds(self._store, (), prefix):
            if place.kind in _RESULT_PREFIXES:
                total += (await self._store.measure(place.queue + place.kind))[1]
        return total

    async def admit(
        self, account: str, puts: Mapping[str, bytes], deletes: Iterable[str] = (), *, promptly: bool = False
    ) -> None:
        """Raise `LimitError` if a transaction would take an account over its quota.

        With `promptly`, a recent measurement is enough to refuse it, since other accounts wait as well.
        """
        if (usage := self._account_usage(account)) is None or not puts:
            return
        growth = sum(_size(key, value) for key, value in puts.items())
        if usage.total + growth <= usage.quota:
            return
        replaced = await self._store.get_all({*puts, *deletes})
        if (growth := growth - sum(_size(item.key, item.value) for item in replaced)) <= 0:
            return
        is_recent = asyncio.get_running_loop().time() < usage.measured_at + MAX_REST_SECONDS
        was_full = usage.measurements and usage.measured_bytes + growth > usage.quota
        if usage.total + growth > usage.quota and not (promptly and is_recent and was_full):
            await self._measure(account, usage)
        if (used := int(usage.total + growth)) > usage.quota:
            raise LimitError(
                f"the work of the account {account} exceeds its quota of {usage.quota} bytes: it would use "
                f"{used} bytes; remove results (`ww job rm`), let them expire (`keep`), or "
                f"ask the node's operator to raise the limit {JOBS_GRANT!r} in its policy",
                limit=JOBS_GRANT,
                used=used,
                allowed=usage.quota,
            )

    def space_for_journals(self, account: str) -> int | None:
        """Return how many more bytes `reserve_for_journal` accepts; None without a quota or a total."""
        usage = self._account_usage(account)
        return None if usage is None or not usage.measurements else usage.quota * 3 // 4 - int(usage.total)

    async def reserve_for_journal(self, place: RecordKey, value: bytes) -> None:
        """Count a journal entry before it is written, or a burst of them would pass before any is seen.

        Raises `LimitError` beyond three quarters of the quota: a function can be saved to free its journal,
        but the account's other writes would fail.
        """
        if (usage := self._account_usage(place.account)) is None:
            return
        size, allowed = _size(str(place), value), usage.quota * 3 // 4
        is_old = asyncio.get_running_loop().time() > usage.measured_at + JOURNAL_MEASURE_SECONDS
        if usage.total + size > (allowed // 2 if is_old else allowed):
            await self._measure(place.account, usage)
        if (used := int(usage.total + size)) > allowed:
            raise LimitError(
                f"the account's work uses over three quarters of its quota of {usage.quota} bytes",
                limit=JOBS_GRANT,
                used=used,
                allowed=allowed,
            )
        usage.reserved[str(place)] = size

    def cancel_reservation(self, place: RecordKey) -> None:
        """Stop counting a journal entry that was not written."""
        if (usage := self._usage.get(place.account)) is not None:
            usage.reserved.pop(str(place), None)

    async def exceeded_results_limit(self, account: str) -> Limit | None:
        """Return the exit reason with which an account's jobs fail if its results have filled its quota.

        Return None if the account still has space.
        """
        if (usage := self._account_usage(account)) is None or usage.results < usage.quota:
            return None
        usage.waiting_jobs += 1
        try:
            await self._measure(account, usage)
        finally:
            usage.waiting_jobs -= 1
        return None if usage.results < usage.quota else Limit("results", int(usage.results), usage.quota)


def _size(key: str, value: bytes) -> int:
    size, rest = len(key) + len(value), key.split("/", 3)[-1]
    if rest == PROGRAM_KEY:  # a pause moves the queue's record to this key
        size -= len(PROGRAM_KEY) - len(QUEUE_CONFIG_KEY)
    if (rest == PROGRAM_KEY or rest.startswith(SCHEDULE_PREFIX)) and _PAUSED_FIELD in value:
        size -= len(_PAUSED_FIELD)
    return size
