"""Applies an account's limit `blobs` to its objects in the bucket.

Invariants:

1. The objects of referenced blobs, and of uploads in progress, stay within the limit.
2. Replaced blobs do not count, although they are deleted only later. With them, the objects stay within
   twice the limit; beyond that, writes wait.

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
    from collections.abc import AsyncIterator, Iterable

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

    @contextlib.asynccontextmanager
    async def admitting(self, owner: str, parts: Iterable[Part], limit: int) -> AsyncIterator[None]:
        """Check that parts fit, and let no other check of the account pass until the block has listed them.

        Raises:
            LimitError: they exceed the limit.
            BrokenError: they fit only once replaced blobs are deleted.
        """
        async with self._locks.setdefault(owner, asyncio.Lock()):
            listing, unique = self._catalog.listing, {part.id: part for part in parts}
            new = unique.keys() - listing.parts.get(owner, {}).keys()
            if (total := listing.sizes[owner] + sum(charged(unique[part].size) for part in new)) > limit:
                await self._references.update()
                used, needed = self.used(owner), self.used(owner, unique.values())
                if needed > max(used, limit):
                    raise LimitError(
                        f"an account may keep {format_size(limit)} of blobs in the bucket; your account uses "
                        f"{format_size(used)}, and this blob would add {format_size(needed - used)}: remove "
                        "sandboxes, jobs, functions or keys first",
                        limit="blobs",
                        used=needed,
                        allowed=limit,
                    )
                if new and total > 2 * limit:
                    raise BrokenError(
                        "the account's replaced blobs are not deleted yet: try again in a minute"
                    )
            yield
