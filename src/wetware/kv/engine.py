"""The interface of the engines that keep the data of a store: the embedded one, and etcd.

Both pass the same tests: `tests/kv/test_engines.py`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from wetware.kv.core.transaction import Committed, Event, Item, Lease, Transaction

__all__ = ["Engine"]


class Engine(Protocol):
    """The engine of a store. Each answer is the state at some moment during the call (linearizable).

    Every method raises a `BrokenError` where the store cannot be reached in time; an `OutcomeUnknownError`
    from `commit`, `grant` and `end` says that the change may have happened.
    """

    async def get(self, keys: Sequence[str]) -> tuple[list[Item], int]:
        """The items of the keys that exist, and the store's revision."""

    async def page(self, prefix: str, after: str, limit: int) -> tuple[list[Item], bool, int]:
        """A page of the items whose keys begin with `prefix`; whether more follow; the store's revision."""

    async def commit(self, transaction: Transaction) -> Committed:
        """Commit a transaction that has passed `Transaction.check`.

        Raises:
            LimitError: the store is full.
            RemoteError: the transaction's lease has ended.
        """

    async def events(self, prefix: str, since: int) -> tuple[list[Event], int]:
        """Wait for events after a revision; returns them, and the revision up to which they are complete.

        Raises:
            CompactedError: some of the events are not kept any more.
        """

    async def grant(self, lease: Lease) -> int:
        """Grant a lease; returns its number."""

    async def end(self, leases: Iterable[int]) -> None:
        """End leases; those that have ended already are ignored."""
