"""The bytes that the work of accounts holds in the store, and their limits. No I/O.

Every node follows all records of work, and so counts them without a write of its own.

Rules that hold here:

1. An account adds nothing that would take its records beyond its limit; what frees room is always done
   (test_nothing_is_added_beyond_the_limit).
2. Results come of what was added, and are never dropped. Where they alone fill the limit, further jobs fail
   without being run, and can be retried (test_results_stop_further_jobs). So an account holds about twice
   its limit at most, besides what is under way.
3. Accounts without a limit are not counted.

The named tests are in `tests/work/test_work_quota.py`.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

from wetware.errors import LimitError
from wetware.process.reasons import Limit
from wetware.work.core.functions import ENDED
from wetware.work.core.records import DONE, JOBS, Place

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping

__all__ = ["WorkQuota"]

_RESULTS: Final = (DONE, ENDED)


@dataclass(slots=True)
class _Held:
    """The records of an account: its limit, their sizes by key, the sum of all, and that of the results."""

    most: int | None
    sizes: dict[str, int] = field(default_factory=dict)
    total: int = 0
    results: int = 0


class WorkQuota:
    """The bytes of all accounts.

    Args:
        limit: gives the most bytes of an account; None for no limit.
    """

    def __init__(self, limit: Callable[[str], int | None] = lambda _: None) -> None:
        self._limit = limit
        self._held: dict[str, _Held] = {}

    def _of(self, account: str) -> _Held:
        held = self._held.get(account)
        if held is None:
            held = self._held[account] = _Held(self._limit(account))
        return held

    def forget(self) -> None:
        """Forget all records: they are told anew."""
        self._held.clear()

    def reload_limits(self) -> list[str]:
        """Look up all limits again. Return the accounts that gained one, whose records need counting."""
        uncounted = []
        for account, held in list(self._held.items()):
            limit = self._limit(account)
            if (limit is None) != (held.most is None):
                self._held[account] = _Held(limit)
                uncounted += [] if limit is None else [account]
            held.most = limit
        return uncounted

    def take(self, place: Place, value: bytes | None) -> None:
        """A record has changed; None: it was removed."""
        held = self._of(place.account)
        if held.most is None:
            return
        key = str(place)
        growth = -held.sizes.pop(key, 0)
        if value is not None:
            held.sizes[key] = size = _size(key, value)
            growth += size
        held.total += growth
        if place.kind in _RESULTS:
            held.results += growth

    def admit(self, account: str, puts: Mapping[str, bytes], deletes: Iterable[str] = ()) -> None:
        """Raise `LimitError` where a transaction would take an account beyond its limit (rule 1)."""
        held = self._of(account)
        if held.most is None:
            return
        growth = sum(_size(key, value) for key, value in puts.items())
        growth -= sum(held.sizes.get(key, 0) for key in (*puts, *deletes))
        if growth > 0 and held.total + growth > held.most:
            raise LimitError(
                f"the work of the account {account} may hold {held.most} bytes of the store, and would hold "
                f"{held.total + growth}: remove results (`ww work rm`), have them expire (`keep`), or have "
                f"who runs this node raise the limit {JOBS!r} in its policy",
                limit=JOBS,
                used=held.total + growth,
                allowed=held.most,
            )

    def exceeded(self, account: str) -> Limit | None:
        """The reason why no further job of an account is run (rule 2); None while there is room."""
        held = self._of(account)
        if held.most is None or held.results < held.most:
            return None
        return Limit("results", held.results, held.most)


def _size(key: str, value: bytes) -> int:
    return len(key) + len(value)
