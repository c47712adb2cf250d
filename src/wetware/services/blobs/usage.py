"""Counts the blobs and bytes that each account retains in a blob store.

Invariants:

1. A content that several of an account's blobs share is counted once.
2. The cost of a call does not grow with the number of blobs: only changed blobs are counted again. All are
   counted again after another process has changed a hold.

Callers must hold the store's lock.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

from wetware.services.blobs.space import DISK_BLOCK_BYTES, size_on_disk

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from wetware.services.blobs.core.access import Hold
    from wetware.services.blobs.store import BlobStore

__all__ = ["AccountUsage", "UsageCounter"]

_MAX_PENDING_BLOBS: Final = 4096


@dataclass(slots=True)
class AccountUsage:
    """The storage that one account retains.

    Attributes:
        blobs: The digests of its blobs.
        contents: The number of those blobs that list a content, by the keys of `charged_sizes`.
        size: The total size of the contents in bytes.
    """

    blobs: set[str] = field(default_factory=set)
    contents: Counter[str] = field(default_factory=Counter)
    size: int = 0

    def add(self, name: str, sizes: Mapping[str, int]) -> None:
        """Add a blob to the account's usage. `name` is its digest, and `sizes` comes from `charged_sizes`."""
        self.blobs.add(name)
        self.size += self.additional_bytes(sizes)
        self.contents.update(sizes.keys())

    def remove(self, name: str, sizes: Mapping[str, int]) -> None:
        """Undo `add`."""
        self.blobs.remove(name)
        for key in sizes:
            self.contents[key] -= 1
            if not self.contents[key]:
                del self.contents[key]
        self.size -= self.additional_bytes(sizes)

    def additional_bytes(self, sizes: Mapping[str, int]) -> int:
        """Return by how many bytes a blob would increase the usage. `sizes` comes from `charged_sizes`."""
        return sum(size for key, size in sizes.items() if key not in self.contents)


class UsageCounter:
    """The usage of all accounts in one blob store."""

    def __init__(self, store: BlobStore) -> None:
        self._store = store
        self._holds: Mapping[str, Sequence[Hold]] | None = (
            None  # `HoldRecordStore` replaces it when it reloads
        )
        self._pending: set[str] = set()
        self._accounts: dict[str, AccountUsage] = {}
        self._pinned = AccountUsage()
        self._counted: dict[str, tuple[set[str], Mapping[str, int]]] = {}  # owners and sizes, by digest

    def note_change(self, name: str) -> None:
        """Record that a blob's `Hold` records or manifest have changed. `name` is the blob's digest."""
        if len(self._pending) >= _MAX_PENDING_BLOBS:
            self._pending.clear()
            self._holds = None
        self._pending.add(name)

    def for_account(self, owner: str) -> AccountUsage:
        """Return an account's usage. The caller must not change it."""
        self._update()
        return self._accounts.get(owner) or AccountUsage()

    def pinned(self) -> AccountUsage:
        """Return the blobs that any holder protects from eviction, with their size on the disk."""
        self._update()
        return self._pinned

    def _update(self) -> None:
        self._store.space.refresh_index()
        if (holds := self._store.holds.all()) is not self._holds:
            self._holds, self._pending, self._accounts, self._counted = holds, set(holds), {}, {}
            self._pinned = AccountUsage()
        while self._pending:
            name = self._pending.pop()
            self._recount_blob(name, {hold.owner for hold in holds.get(name, ()) if hold.kind != "cached"})

    def _recount_blob(self, name: str, owners: set[str]) -> None:
        former, sizes = self._counted.pop(name, (set(), {}))
        if former:
            self._pinned.remove(name, _disk_sizes(name, sizes))
        for owner in former:
            self._accounts[owner].remove(name, sizes)
            if not self._accounts[owner].blobs:
                del self._accounts[owner]
        if owners:
            sizes = self._store.space.content_sizes(name)
            self._counted[name] = owners, sizes
            self._pinned.add(name, _disk_sizes(name, sizes))
            for owner in owners:
                self._accounts.setdefault(owner, AccountUsage()).add(name, sizes)


def _disk_sizes(name: str, sizes: Mapping[str, int]) -> dict[str, int]:
    return {name: DISK_BLOCK_BYTES} | {key: size_on_disk(size) for key, size in sizes.items()}
