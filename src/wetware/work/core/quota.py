"""Counts the bytes that each account's work uses in the key-value store, and enforces its quota. No I/O.

Every node watches all records of work, so it can count them without writing anything. Invariants:

1. A write that would take an account over its quota is rejected. A write that frees space always succeeds.
2. Results are never dropped. If results alone fill the quota, further jobs fail without running, and can be
   retried. So an account uses at most about twice its quota, plus the jobs in progress.
3. Accounts without a quota are not counted.
4. A pause takes no quota, so an account can always stop the queue or schedule that has filled it.

Tests: `tests/work/test_work_quota.py`.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

from wetware.errors import LimitError
from wetware.process.reasons import Limit
from wetware.work.core.functions import RESULT_PREFIX
from wetware.work.core.records import DONE_PREFIX, JOBS_GRANT, PROGRAM_KEY, QUEUE_CONFIG_KEY, RecordKey
from wetware.work.core.timetable import SCHEDULE_PREFIX

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping

__all__ = ["WorkQuota"]

_RESULT_PREFIXES: Final = (DONE_PREFIX, RESULT_PREFIX)
_PAUSED_FIELD: Final = b',"paused":true'


@dataclass(slots=True)
class _Usage:
    """An account's quota and usage: the size of each record, the total size, and the size of all results."""

    quota: int | None
    sizes: dict[str, int] = field(default_factory=dict)
    total: int = 0
    results: int = 0


class WorkQuota:
    """The storage usage of all accounts.

    Args:
        limit: returns an account's quota in bytes, or None if it has none.
    """

    def __init__(self, limit: Callable[[str], int | None] = lambda _: None) -> None:
        self._limit = limit
        self._usage: dict[str, _Usage] = {}

    def _account_usage(self, account: str) -> _Usage:
        usage = self._usage.get(account)
        if usage is None:
            usage = self._usage[account] = _Usage(self._limit(account))
        return usage

    def reset_usage(self) -> None:
        """Reset all counts, before the records are loaded again."""
        self._usage.clear()

    def reload_limits(self) -> list[str]:
        """Reload all quotas, and return the accounts that had no quota before.

        The existing records of these accounts have not been counted yet.
        """
        uncounted = []
        for account, usage in list(self._usage.items()):
            limit = self._limit(account)
            if (limit is None) != (usage.quota is None):
                self._usage[account] = _Usage(limit)
                uncounted += [] if limit is None else [account]
            usage.quota = limit
        return uncounted

    def record_change(self, place: RecordKey, value: bytes | None) -> None:
        """Update an account's usage after a record has changed. `value` is None if it was deleted."""
        usage = self._usage.get(place.account) or self._account_usage(place.account)
        if usage.quota is None:
            return
        key = str(place)
        growth = -usage.sizes.pop(key, 0)
        if value is not None:
            usage.sizes[key] = size = _size(key, value)
            growth += size
        usage.total += growth
        if place.kind in _RESULT_PREFIXES:
            usage.results += growth

    def admit(self, account: str, puts: Mapping[str, bytes], deletes: Iterable[str] = ()) -> None:
        """Raise `LimitError` if a transaction would take an account over its quota."""
        usage = self._account_usage(account)
        if usage.quota is None:
            return
        growth = sum(_size(key, value) for key, value in puts.items())
        growth -= sum(usage.sizes.get(key, 0) for key in (*puts, *deletes))
        if growth > 0 and usage.total + growth > usage.quota:
            raise LimitError(
                f"the work of the account {account} exceeds its quota of {usage.quota} bytes: it would use "
                f"{usage.total + growth} bytes; remove results (`ww job rm`), let them expire (`keep`), or "
                f"ask the node's operator to raise the limit {JOBS_GRANT!r} in its policy",
                limit=JOBS_GRANT,
                used=usage.total + growth,
                allowed=usage.quota,
            )

    def space_for_journals(self, account: str) -> int | None:
        """Return how many more bytes `reserve_for_journal` accepts; None without a quota."""
        usage = self._account_usage(account)
        return None if usage.quota is None else usage.quota * 3 // 4 - usage.total

    def reserve_for_journal(self, place: RecordKey, value: bytes) -> None:
        """Count a journal entry before it is written, or a burst of them would pass before any is seen.

        Raises `LimitError` beyond three quarters of the quota: a function can be saved to free its journal,
        but the account's other writes would fail.
        """
        usage = self._account_usage(place.account)
        if (
            usage.quota is not None
            and (used := usage.total + _size(str(place), value)) > usage.quota * 3 // 4
        ):
            raise LimitError(
                f"the account's work uses over three quarters of its quota of {usage.quota} bytes",
                limit=JOBS_GRANT,
                used=used,
                allowed=usage.quota * 3 // 4,
            )
        self.record_change(place, value)

    def exceeded_results_limit(self, account: str) -> Limit | None:
        """Return the exit reason with which an account's jobs fail if its results have filled its quota.

        Return None if the account still has space.
        """
        usage = self._account_usage(account)
        if usage.quota is None or usage.results < usage.quota:
            return None
        return Limit("results", usage.results, usage.quota)


def _size(key: str, value: bytes) -> int:
    size, rest = len(key) + len(value), key.split("/", 3)[-1]
    if rest == PROGRAM_KEY:  # a pause moves the queue's record to this key
        size -= len(PROGRAM_KEY) - len(QUEUE_CONFIG_KEY)
    if (rest == PROGRAM_KEY or rest.startswith(SCHEDULE_PREFIX)) and _PAUSED_FIELD in value:
        size -= len(_PAUSED_FIELD)
    return size
