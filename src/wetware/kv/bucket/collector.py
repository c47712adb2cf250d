"""Deletes the bucket's objects that no value refers to. `catalog.py` explains why that is safe.

Invariants:

1. A round *marks* the accounts that have garbage, by advancing their epochs, and the next one *sweeps* them.
   The pause lets readers of a replaced blob, and slow uploads, renew their records.
2. A sweep reads the references and the catalog afresh, and removes nothing while a backup is in progress.
3. The store and the bucket both count the sweeps, and the bucket also names the store. If the store's count
   is behind, or it has another identity, it is an earlier state or a copy, and nothing is deleted. A copy of
   the data directories has the same identity, so it writes a third one, which stops the original too.
4. Without garbage, only a node's first round makes a request.
5. A clock decides only how long `delete_after` retains the objects that are already safe to delete.

Tests: `tests/kv/test_bucket_simulation.py`.
"""

from __future__ import annotations

import logging
import time
from collections import Counter
from functools import cache
from itertools import batched
from typing import TYPE_CHECKING, Final

from wetware.errors import LocalError
from wetware.kv.blob_references import BlobReferences
from wetware.kv.bucket.catalog import KEYS_PER_BATCH
from wetware.kv.bucket.records import COLLECTOR_KEY, EPOCH_PREFIX, HOME_KEY, PART_PREFIX
from wetware.kv.core.transaction import Space, Transaction
from wetware.services.blobs.core.blob_cid import digest_of

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping, Sequence

    from wetware.kv.bucket.catalog import Catalog
    from wetware.kv.bucket.records import Listing
    from wetware.kv.engine import Engine
    from wetware.services.blobs.core.access import Hold
    from wetware.services.blobs.core.blob_cid import BlobCid

__all__ = ["Collector"]

_IDENTITY_BYTES: Final = 32
_SWEEPS_BYTES: Final = 52
_COPIED: Final = b"copy".ljust(_SWEEPS_BYTES)
_TRASH_RECORDS_PER_REQUEST: Final = 15
"""S3 deletes at most 1,000 objects in one request."""
MAX_RETAINED_OBJECTS: Final = 500_000
"""For each account. Their names take 16 MiB of the store."""
MAX_RETAINED_QUOTAS: Final = 10
"""An account's retained bytes, as a multiple of its limit `blobs`."""

_log: Final = logging.getLogger("wetware.store")


class Collector:
    """One node's part in deleting objects. Any number of nodes can take part at the same time.

    `identity` returns what distinguishes the store from its copies, as far as anything does.
    `limit_of` returns an account's limit `blobs`.
    """

    def __init__(
        self,
        store: Engine,
        catalog: Catalog,
        identity: Callable[[], Awaitable[str]],
        limit_of: Callable[[str], int | None],
    ) -> None:
        self._store, self._catalog, self._identity, self._limit_of = store, catalog, identity, limit_of
        self._named_folder = ""
        self._marks: dict[str, int] = {}  # the epochs that this node has started
        self._unreferenced: set[str] = set()  # the blob records that were garbage by then
        self._turn: int | None = None

    async def run_round(self, references: Mapping[BlobCid, Collection[Hold]]) -> None:
        """Sweep what the last round has marked, and mark again. `references` may be slightly outdated."""
        if self._marks:  # they stay after a failure, so that each round reports it
            await self._sweep(self._marks, self._unreferenced)
        self._marks, listing = {}, self._catalog.listing
        if HOME_KEY in listing.versions and (folder := await self._catalog.folder()) != self._named_folder:
            if await self._catalog.bucket.size(f"{folder}/sweeps") is None:  # before a copy can be made
                await self._count_sweep()
            self._named_folder = folder
        garbage = {owner: listing.unreferenced(owner, references) for owner in list(listing.parts)}
        owners = [owner for owner, keys in garbage.items() if keys or listing.unused_parts(owner)]
        if (owners or listing.trash or self._due(listing)) and await self._take_turn():
            self._unreferenced = set().union(*garbage.values())
            self._marks = await self._mark(owners or [""])

    def _due(self, listing: Listing, purged: Collection[str] = ()) -> dict[str, Sequence[str]]:
        """Return the retained objects to delete now, by the key of their record."""
        delay, counts, due = self._catalog.bucket.delete_after, Counter[str](), {}
        sizes, over, limit_of = Counter[str](), set[str](), cache(self._limit_of)
        for key, each in sorted(listing.retained.items(), key=lambda item: -listing.versions[item[0]]):
            has_ended = each.owner in purged or (delay is not None and each.since + delay <= time.time())
            counts[each.owner] += 0 if has_ended else len(each.names)
            sizes[each.owner] += 0 if has_ended else each.size
            limit = limit_of(each.owner) if each.owner else None
            is_too_large = limit is not None and sizes[each.owner] > MAX_RETAINED_QUOTAS * limit
            if is_too_large or counts[each.owner] > MAX_RETAINED_OBJECTS:
                over.add(each.owner)
            if has_ended or each.owner in over:
                due[key] = each.names
        for owner in over:
            _log.warning("%s retains too much, so its oldest objects go early: lower delete_after", owner)
        return due

    async def _take_turn(self) -> bool:
        """Return whether to collect. Another node takes over if this one has skipped a round."""
        version, last = self._catalog.listing.versions.get(COLLECTOR_KEY, 0), self._turn
        self._turn = version
        if last not in (None, version):
            return False
        taking = Transaction({COLLECTOR_KEY: version}, {COLLECTOR_KEY: b""}, space=Space.FINISH)
        if taken := await self._catalog.commit(taking):
            self._turn = taken.revision
        return bool(taken)

    async def collect_now(self, owner: str) -> None:
        """Delete an account's unreferenced objects without any delay, unless a backup needs them."""
        await self._sweep(await self._mark([owner]), None)

    async def _mark(self, owners: Iterable[str]) -> dict[str, int]:
        marks: dict[str, int] = {}
        for batch in batched(owners, KEYS_PER_BATCH, strict=False):
            epochs = {EPOCH_PREFIX + owner: b"" for owner in batch}
            done = await self._catalog.commit(Transaction({}, epochs, space=Space.FINISH))
            marks |= dict.fromkeys(batch, done.revision)
        return marks

    async def check_history(self) -> None:
        """Raise `LocalError` if this store must not delete objects (invariant 3)."""
        folder, bucket = await self._catalog.folder(), self._catalog.bucket
        # The bucket first: another node may be counting, and it does so in the store first.
        stated = bytes(await bucket.read(f"{folder}/sweeps", 0, _SWEEPS_BYTES) or b"")
        if stated == _COPIED:
            raise LocalError(
                "no objects are deleted, because a node's data directory was copied or moved: if only one "
                f"cluster will run from it and its copies, delete {bucket.url}/{folder}/sweeps"
            )
        found = await self._catalog.home()
        own = b"" if found is None else await self._sweeps_object(found[0].sweeps)
        if stated and (stated[:_IDENTITY_BYTES] != own[:_IDENTITY_BYTES] or stated > own):
            raise LocalError(
                "no objects are deleted, because a later state or another copy of this store has used the "
                f"bucket: if that store is gone for good, delete {bucket.url}/{folder}/sweeps"
            )

    async def report_copy(self) -> None:
        """Stop this store and the one that it is a copy of from deleting each other's objects."""
        if await self._catalog.home() is not None:
            await self._catalog.bucket.put(f"{await self._catalog.folder()}/sweeps", _COPIED, overwrites=True)

    async def _sweeps_object(self, count: int) -> bytes:
        identity = digest_of((await self._identity()).encode()).hex()[:_IDENTITY_BYTES]
        return f"{identity}{count:0{_SWEEPS_BYTES - _IDENTITY_BYTES}}".encode()

    async def _count_sweep(self) -> str:
        """Count a sweep in the store and in the bucket, and return the store's folder."""
        catalog = self._catalog
        while True:
            found = await catalog.home()
            await self.check_history()
            if found is not None:
                home = found[0]._replace(sweeps=found[0].sweeps + 1)
                counting = Transaction({HOME_KEY: found[1]}, {HOME_KEY: home.encode()}, space=Space.FINISH)
                if await catalog.commit(counting):
                    content = await self._sweeps_object(home.sweeps)
                    await catalog.bucket.put(f"{home.folder}/sweeps", content, overwrites=True)
                    return home.folder

    async def _sweep(self, marks: Mapping[str, int], candidates: Collection[str] | None) -> None:
        index = BlobReferences(self._store)
        await index.update(exact=True)
        # After the references: a backup that is not listed here shows a later state than they do.
        (listing, _), references = await self._catalog.read_listing(), index.by_blob()
        if listing.has_backup or HOME_KEY not in listing.versions:
            return
        if listing.damaged:  # its parts would look unused
            raise LocalError(f"no objects are deleted, because {min(listing.damaged.values())}")
        folder = await self._count_sweep()
        for owner, mark in marks.items():
            # If the store has gone back to an earlier state, the mark's epoch never began in it.
            epoch = min(mark, listing.versions.get(EPOCH_PREFIX + owner, 0))
            blobs = listing.unreferenced(owner, references)
            blobs = blobs if candidates is None else blobs.intersection(candidates)
            await self._remove(listing, owner, blobs, epoch)
            parts = [PART_PREFIX + part for part in listing.unused_parts(owner)]
            await self._remove(listing, owner, parts, epoch)
        if candidates is None:  # another node's sweep may just have retained some of the objects
            listing, _ = await self._catalog.read_listing()
        trash = [*listing.trash.items(), *self._due(listing, marks if candidates is None else ()).items()]
        for start in range(0, len(trash), _TRASH_RECORDS_PER_REQUEST):
            some = dict(trash[start : start + _TRASH_RECORDS_PER_REQUEST])
            await self._catalog.bucket.delete([f"{folder}/{name}" for each in some.values() for name in each])
            await self._catalog.commit(Transaction({}, {}, tuple(some), space=Space.FINISH))

    async def _remove(self, listing: Listing, owner: str, keys: Iterable[str], epoch: int) -> None:
        """Remove the records that are unchanged since before an epoch, from the store and from `listing`."""
        for batch in batched(
            sorted(key for key in keys if listing.versions[key] < epoch), KEYS_PER_BATCH, strict=False
        ):
            expected = {key: listing.versions[key] for key in batch}
            while expected:
                # In the same transaction, or a crash would leave objects that no record lists.
                sizes = listing.objects(expected)
                trash = self._catalog.trash_record(owner, sizes) if sizes else {}
                done = await self._catalog.commit(
                    Transaction(expected, trash, tuple(expected), space=Space.FINISH)
                )
                if done:
                    for key, value in (*trash.items(), *dict.fromkeys(expected).items()):
                        listing.apply(key, value, done.revision)
                    break
                expected = {
                    item.key: item.version for item in done.found if item.version == expected[item.key]
                }
