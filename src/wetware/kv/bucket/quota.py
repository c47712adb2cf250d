"""Applies an account's limit `blobs` to its objects in the bucket.

Invariants:

1. The objects of referenced blobs, and of uploads in progress, stay within the limit.
2. Replaced blobs do not count, although they are deleted only later. While they exceed the limit by
   themselves, writes wait. `collector.py` bounds those that `delete_after` retains.

Tests: `tests/kv/test_bucket.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
from typing import TYPE_CHECKING
from weakref import WeakValueDictionary

from wetware.base.units import format_size
from wetware.errors import BrokenError, LimitError
from wetware.kv.bucket.records import charged

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Collection, Iterable

    from wetware.kv.blob_references import BlobReferences
    from wetware.kv.bucket.catalog import Catalog
    from wetware.kv.bucket.parts import Part

__all__ = ["BucketQuota"]


class BucketQuota:
    """Measures the accounts' objects, from this node's copies of the catalog and of the references."""

    def __init__(self, catalog: Catalog, references: BlobReferences) -> None:
        self._catalog, self._references = catalog, references
        self._locks = WeakValueDictionary[str, asyncio.Lock]()

    def used(self, owner: str, adding: Iterable[Part] = ()) -> int:
        """Return the bytes that count towards an account's limit, together with further parts."""
        listing, references = self._catalog.listing, self._references
        unreferenced = listing.unreferenced(owner, references.by_blob())
        # A newer record may belong to a value that the references do not show yet.
        replaced = {key for key in unreferenced if listing.versions[key] < references.revision}
        free = listing.unused_parts(owner, replaced) - listing.unused_parts(owner)
        sizes = {key: part.size for key, part in listing.parts.get(owner, {}).items() if key not in free}
        return sum(map(charged, (sizes | {part.id: part.size for part in adding}).values()))

    async def _is_near_limit(self, owner: str, parts: Collection[Part], limit: int) -> bool:
        """Return whether the exact usage matters, which is costly to compute."""
        listing = self._catalog.listing
        new = {part.id: part.size for part in parts if part.id not in listing.parts.get(owner, ())}
        if is_near := listing.sizes[owner] + sum(map(charged, new.values())) > limit:
            await self._references.update()
        return is_near

    def _check_fits(self, owner: str, parts: Collection[Part], limit: int) -> None:
        used, needed = self.used(owner), self.used(owner, parts)
        if needed > max(used, limit):
            raise LimitError(
                f"an account may keep {format_size(limit)} of blobs in the bucket; your account uses "
                f"{format_size(used)}, and this blob would add {format_size(needed - used)}: remove "
                "sandboxes, jobs, functions or keys first",
                limit="blobs",
                used=needed,
                allowed=limit,
            )

    async def check(self, owner: str, parts: Collection[Part], limit: int) -> None:
        """Raise `LimitError` if parts would exceed the limit."""
        if await self._is_near_limit(owner, parts, limit):
            self._check_fits(owner, parts, limit)

    @contextlib.asynccontextmanager
    async def admitting(
        self, owner: str, parts: Collection[Part], limit: int, *, is_checked: bool
    ) -> AsyncIterator[None]:
        """Admit parts, and no others of the account until the block has listed them.

        Raises:
            LimitError: they exceed the limit, unless they were checked when they came to the node.
            BrokenError: too many replaced blobs wait for their deletion.
        """
        async with self._locks.setdefault(owner, asyncio.Lock()):
            if await self._is_near_limit(owner, parts, limit):
                if not is_checked:
                    self._check_fits(owner, parts, limit)
                if self._catalog.listing.sizes[owner] - self.used(owner) > limit:
                    raise BrokenError("the account's replaced blobs are not deleted yet: retry in a minute")
            yield
