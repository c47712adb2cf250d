"""The interface of the store's engines: the embedded one, etcd and PostgreSQL.

All pass the same tests: `tests/kv/test_engines.py`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol

from wetware.kv.core.transaction import MAX_PAGE_ITEMS, key_size

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from wetware.kv.core.transaction import Committed, Event, Item, Lease, Transaction

__all__ = ["Engine", "measure_by_listing"]


class Engine(Protocol):
    """A storage engine. All operations are linearizable.

    Every method raises `BrokenError` if the store cannot be reached in time. An `OutcomeUnknownError` from
    `commit`, `grant_lease` or `revoke_leases` means that the change may have been applied.
    """

    async def get(self, keys: Sequence[str]) -> tuple[list[Item], int]:
        """Return the items for the given keys, omitting missing keys, and the store's revision."""

    async def page(
        self, prefix: str, after: str, limit: int, since: int = 0, *, values: bool = True
    ) -> tuple[list[Item], bool, int]:
        """Return a page of the items with `prefix`, whether more follow, and the store's revision.

        The engine may omit the items whose version is at most `since`. Without `values`, it may return empty
        values.
        """

    async def measure(self, prefix: str) -> tuple[int, int]:
        """Return the number of keys with `prefix`, and the bytes of those keys and their values.

        The result need not be from one moment. The store may have to visit each key.
        """

    async def commit(self, transaction: Transaction) -> Committed:
        """Commit a transaction that has passed `Transaction.check`.

        Raises:
            LimitError: the store is full.
            RemoteError: the transaction's lease has ended.
        """

    async def events(
        self, prefix: str | tuple[str, ...], since: int, *, values: bool = True
    ) -> tuple[list[Event], int]:
        """Wait for events after the revision `since`, of keys with the prefix, or with one of several.

        Return the list of events, and the revision up to which that list is complete. Without `values`, the
        event of a write may have an empty value.

        Raises:
            CompactedError: some of the events were compacted.
        """

    async def grant_lease(self, lease: Lease) -> int:
        """Grant a lease, and return its number."""

    async def revoke_leases(self, leases: Iterable[int]) -> None:
        """End leases. Those that have already ended are ignored."""


async def measure_by_listing(engine: Engine, prefix: str) -> tuple[int, int]:
    """Implement `Engine.measure` for a store that cannot add up sizes itself."""
    count, size, after, more = 0, 0, "", True
    while more:
        items, more, _ = await engine.page(prefix, after, MAX_PAGE_ITEMS)
        for item in items:
            count, size, after = count + 1, size + key_size(item.key) + len(item.value), item.key
    return count, size
