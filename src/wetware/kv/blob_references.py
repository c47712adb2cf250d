"""An index of the blobs that stored values refer to, which follows the store's changes.

Invariants:

1. A reference record (`named_blobs.py`) is valid while its key has the version with which both were written.
   Both are read at one revision. An outdated record is deleted, with retries.
2. An update reads only the keys that have changed. It reads all records if the changes are not available, or
   outnumber the records.

Tests: `tests/kv/test_named_blobs.py`.
"""

from __future__ import annotations

import asyncio
from itertools import islice
from typing import TYPE_CHECKING, Final

from wetware.kv.blob_owners import parse_holds
from wetware.kv.core.transaction import MAX_PAGE_ITEMS, MAX_TRANSACTION_KEYS, CompactedError, Transaction

if TYPE_CHECKING:
    from wetware.kv.engine import Engine
    from wetware.services.blobs.core.access import Hold
    from wetware.services.blobs.core.blob_cid import BlobCid

__all__ = ["RECORD_PREFIX", "BlobReferences"]

RECORD_PREFIX: Final = ".ww/blobs/"
EVENT_TIMEOUT_SECONDS: Final = 0.5
"""How long an update waits for events. Some revisions have none, such as the grant of a lease."""
_KEYS_PER_READ: Final = 30
"""Even values of the maximum size then fit into one response."""


class BlobReferences:
    """The valid reference records of a store.

    Attributes:
        generation: increases whenever a reference changes.
    """

    def __init__(self, store: Engine) -> None:
        self._store = store
        self._holds: dict[str, list[tuple[BlobCid, Hold]]] = {}
        self._outdated: dict[str, int] = {}  # the versions of the records to delete
        self._revision: int | None = None
        self.generation = 0
        self._updating = asyncio.Lock()
        self._by_blob: tuple[int, dict[BlobCid, set[Hold]]] = 0, {}

    @property
    def revision(self) -> int:
        """The store's revision up to which the index is complete."""
        return self._revision or 0

    def by_blob(self) -> dict[BlobCid, set[Hold]]:
        """Return the referenced blobs, with their owners' `Hold` records. Do not change the result."""
        if self._by_blob[0] != self.generation:
            named: dict[BlobCid, set[Hold]] = {}
            for holds in self._holds.values():
                for cid, hold in holds:
                    named.setdefault(cid, set()).add(hold)
            self._by_blob = self.generation, named
        return self._by_blob[1]

    def invalidate(self) -> None:
        """Make the next update read all records, because the store may have been replaced."""
        self._revision = None

    async def update(self, *, exact: bool = False) -> None:
        """Catch up with the store. Without `exact`, events that are late are left for the next update."""
        async with self._updating:
            await self._update(exact=exact)

    async def _update(self, *, exact: bool) -> None:
        revision = (await self._store.get(()))[1]
        if self._revision is not None and 0 <= revision - self._revision <= len(self._holds):
            try:
                while self._revision < revision:
                    self._revision = await self._read_changes(self._revision)
            except TimeoutError:
                if not exact:
                    return
            except CompactedError:
                pass
            else:
                return
        await self._read_all()
        self._revision = revision

    async def _read_changes(self, since: int) -> int:
        async with asyncio.timeout(EVENT_TIMEOUT_SECONDS):
            events, revision = await self._store.events("", since, values=False)
        await self._read(
            {
                key.removeprefix(RECORD_PREFIX)
                for key, _, _ in events
                if key in self._holds or key.startswith(RECORD_PREFIX)
            }
        )
        return revision

    async def _read_all(self) -> None:
        keys, after, more = set(self._holds), "", True
        self._outdated.clear()
        while more:
            records, more, _ = await self._store.page(RECORD_PREFIX, after, MAX_PAGE_ITEMS, values=False)
            for record in records:
                after = record.key
                keys.add(after.removeprefix(RECORD_PREFIX))
        await self._read(keys)

    async def _read(self, keys: set[str]) -> None:
        remaining = iter(sorted(keys))
        while some := list(islice(remaining, _KEYS_PER_READ)):
            found, _ = await self._store.get([*some, *(RECORD_PREFIX + key for key in some)])
            items = {item.key: item for item in found}
            for key in some:
                before = self._holds.pop(key, None)
                if (record := items.get(RECORD_PREFIX + key)) is not None:
                    if key in items and items[key].version == record.version:
                        self._holds[key] = parse_holds(key, record.value)
                    else:
                        self._outdated[record.key] = record.version
                if self._holds.get(key) != before:
                    self.generation += 1

    async def delete_outdated_records(self) -> None:
        """Delete the records whose keys were overwritten or deleted."""
        while batch := dict(islice(self._outdated.items(), MAX_TRANSACTION_KEYS // 2)):
            outcome = await self._store.commit(Transaction(batch, {}, tuple(batch)))
            unchanged = {item.key for item in outcome.found if item.version == batch[item.key]}
            for key in batch.keys() - unchanged:
                self._outdated.pop(key, None)
