"""Makes referenced blobs durable by putting them into the bucket, and finds them there again.

Invariants:

1. A node holds a blob until it has itself found all of its objects in the bucket. Its copy is a cache then.
2. A referenced blob that is not in the bucket is replicated as usual (`named_blobs.py`), and its holders
   upload it. That moves a running cluster to the bucket, and covers the writes of nodes without one.
3. A node whose bucket is not the store's behaves like a node without one.
4. If the bucket fails a stopping node, and the voters' disks hold the store, they hold the last saves too.
   With etcd, the disks may be disposable, and the record must keep naming the previous save.

Tests: `tests/kv/test_bucket.py`, `tests/kv/test_disposable_nodes.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import random
from functools import partial
from typing import TYPE_CHECKING, Final

from wetware.errors import BrokenError, LimitError, WetwareError
from wetware.kv.bucket.catalog import RENEW_SECONDS, Catalog, ForeignBucketError
from wetware.kv.bucket.collector import Collector
from wetware.kv.bucket.objects import BucketError
from wetware.kv.bucket.parts import divide
from wetware.kv.bucket.quota import BucketQuota
from wetware.kv.bucket.records import CATALOG_PREFIX, BlobRecord
from wetware.kv.bucket.stored_blob import StoredBlob
from wetware.kv.core.transaction import Space
from wetware.kv.named_blobs import NOT_REPLICATED, blobs_held_by_store_values
from wetware.services.blobs.core.access import BlobReadAccess
from wetware.services.blobs.incoming import WrongPieceError, checked_pieces
from wetware.services.blobs.repair import repair
from wetware.services.blobs.store import NoBlobError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping

    from wetware.cluster.keys.identity import PeerId
    from wetware.kv.bucket.objects import Bucket
    from wetware.kv.bucket.parts import Part
    from wetware.kv.cluster_store import ClusterStore
    from wetware.services.blobs.core.access import Hold
    from wetware.services.blobs.core.blob_cid import BlobCid
    from wetware.services.blobs.core.manifest import Manifest
    from wetware.services.blobs.server import NodeBlobs
    from wetware.services.blobs.store import BlobStore

__all__ = ["BucketBlobs"]

MOVE_INTERVAL_SECONDS: Final = 5.0
ROUND_SECONDS: Final = 30.0
"""The pause between the collector's rounds."""
BLOBS_PER_INTERVAL: Final = 3000
"""With more blobs, both intervals grow in proportion, because each step looks at all of them."""
CATALOG_TIMEOUT_SECONDS: Final = 30.0
SILENCE_AT_STOP_SECONDS: Final = 10.0
"""How long the bucket may respond to no request before replicas take its place (invariant 4)."""
_RETRY_SECONDS: Final = 0.5
_CONCURRENT_MOVES: Final = 4
_MAX_OPEN_BLOBS: Final = 4

_log: Final = logging.getLogger("wetware.store")


class BucketBlobs:
    """A `Durability`, and the `BlobBucket` of the node's blobs.

    Attributes:
        problems: why each background task has last failed.
        is_stopping: whether this node is making its last saves.
    """

    def __init__(self, bucket: Bucket, store: ClusterStore, blobs: NodeBlobs[PeerId]) -> None:
        self.bucket, self.catalog = bucket, Catalog(store, bucket)
        self.collector = Collector(
            store, self.catalog, store.identity, lambda each: blobs.rights_of(each).limit
        )
        self.quota = BucketQuota(self.catalog, store.blobs.references)
        self.problems: dict[str, str] = {}
        self.is_stopping = self._has_given_up = False
        self._store, self._blobs = store, blobs
        self._tasks: list[asyncio.Task[None]] = []
        self._is_listed = asyncio.Event()
        self._opened: dict[BlobCid, tuple[StoredBlob, float]] = {}  # with their expiry, oldest first

    # --- background tasks
    def start(self) -> None:
        """Start the tasks, unless they run. Not before the node has joined, or it would use another store."""
        if not self._tasks:
            moving = self._repeat("moving", self._move_held_blobs, MOVE_INTERVAL_SECONDS)
            deleting = self._repeat("deleting", self._collect, ROUND_SECONDS)
            work = self._follow_catalog(), moving, deleting
            self._tasks = [asyncio.create_task(each, name="upkeep of the bucket") for each in work]

    async def close(self) -> None:
        """Stop the tasks."""
        tasks, self._tasks = self._tasks, []
        self.is_stopping = self._has_given_up = False
        self.bucket.close()
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)

    async def wait_for_catalog(self) -> None:
        """Wait until this node has read the catalog. Raises `BrokenError` if that takes long."""
        self.start()
        try:
            async with asyncio.timeout(CATALOG_TIMEOUT_SECONDS):
                await self._is_listed.wait()
        except TimeoutError:
            raise BrokenError("this node cannot read the bucket's catalog: see `ww kv status`") from None

    async def _follow_catalog(self) -> None:
        while True:
            with contextlib.suppress(WetwareError):
                if self._store.exists:  # reading would create one
                    listing, since = await self.catalog.read_listing()
                    self.catalog.listing = listing
                    self._is_listed.set()
                    while True:
                        events, since = await self._store.events(CATALOG_PREFIX, since)
                        for event in events:
                            listing.apply(*event)
            await asyncio.sleep(_RETRY_SECONDS)

    async def _repeat(self, name: str, step: Callable[[], Awaitable[None]], seconds: float) -> None:
        while True:
            await asyncio.sleep(seconds * max(1.0, len(self.catalog.listing.cids) / BLOBS_PER_INTERVAL))
            await self._is_listed.wait()
            try:
                await step()
                self.problems.pop(name, None)
            except (WetwareError, OSError) as error:
                if self.problems.get(name) != str(error):
                    _log.warning("%s blobs has failed, and will be retried: %s", name, error)
                self.problems[name] = str(error)

    async def _report_copy(self) -> None:
        if self._store.own.is_copy:
            await self.collector.report_copy()
            self._store.own.forget_copy()

    async def _collect(self) -> None:
        await self._report_copy()
        await self._store.blobs.references.update()
        await self.collector.run_round(self._store.blobs.references.by_blob())

    async def _move_held_blobs(self) -> None:
        await self._report_copy()  # sooner than any node's first sweep
        store, references = (await self._blobs.ensure_open()).store, self._store.blobs.references
        if not (held := await asyncio.to_thread(blobs_held_by_store_values, store)):
            return
        await references.update()
        named = references.by_blob()
        due = [(cid, hold) for cid, hold in held if hold in named.get(cid, ())]
        random.shuffle(due)  # or all replicas would upload the same blob at the same time
        errors: list[Exception] = []

        async def move() -> None:
            while due and not (errors and self.bucket.failure):
                cid, hold = due.pop()
                try:
                    await self.upload(cid, hold)
                    await self.release(cid, hold)
                except (WetwareError, OSError) as error:  # a damaged blob must not hold up the others
                    errors.append(error)

        if due:
            await self.catalog.folder()
            await asyncio.gather(*(move() for _ in range(_CONCURRENT_MOVES)))
        if errors:
            raise errors[0]

    # --- writing
    async def make_durable(self, cid: BlobCid, hold: Hold, *, limited: bool) -> Mapping[str, int]:
        """See `Durability`."""
        self.start()
        try:
            await self._store.blobs.fetch_and_hold(cid, hold, limited=limited)
            # Only the upload checks a `limited` write against the account's share of the bucket.
            expected = await (
                self.upload(cid, hold, limited=True) if limited else self._try_upload(cid, hold)
            )
        except ForeignBucketError:
            expected = None
        except LimitError:
            if limited and hold not in self._store.blobs.references.by_blob().get(cid, ()):
                await self.release(cid, hold)  # or the refused blob would count towards the local limit
            raise
        except (WetwareError, OSError) as error:  # the hold stays, so that a retry still has the blob
            raise BrokenError(f"cannot store the blob {cid}: {error}").with_code(NOT_REPLICATED) from None
        if expected is None:
            return await self._store.blobs.make_durable(cid, hold, limited=limited)
        await self.release(cid, hold)
        return expected

    async def _try_upload(self, cid: BlobCid, hold: Hold) -> Mapping[str, int] | None:
        """Like `upload`, but return None if replicas must take its place (invariant 4)."""
        upload = asyncio.create_task(self.upload(cid, hold), name="upload of a blob")
        try:
            # The stop may begin during the upload, and a sandbox's last save waits for its previous one.
            while not self._has_given_up:
                if (await asyncio.wait([upload], timeout=_RETRY_SECONDS))[0]:
                    if isinstance(upload.exception(), BucketError) and await self._may_use_replicas():
                        break
                    return upload.result()
                if self.bucket.silent_seconds > SILENCE_AT_STOP_SECONDS and await self._may_use_replicas():
                    self._has_given_up = True  # or each save would wait again, until the stop's time is up
            return None
        finally:
            upload.cancel()
            await asyncio.gather(upload, return_exceptions=True)

    async def _may_use_replicas(self) -> bool:
        return self.is_stopping and bool(await self._store.voters())

    async def keep_for_peer(self, cid: BlobCid, hold: Hold, *, limited: bool) -> None:
        """Upload a replica for a node without the bucket, which does not know that this disk may be replaced.

        That node's write does not expect the epoch, so the hold stays until the value exists.
        """
        if limited or not await self._store.voters():  # the disks of voters last until they have uploaded it
            with contextlib.suppress(ForeignBucketError):
                await self.upload(cid, hold, limited=limited)

    async def release(self, cid: BlobCid, hold: Hold) -> None:
        """Let this node evict a blob that it held for a value."""
        store = (await self._blobs.ensure_open()).store
        await asyncio.to_thread(store.release, cid, hold.__eq__)
        self._store.blobs.compare_soon()

    async def upload(
        self, cid: BlobCid, hold: Hold, *, limited: bool = False, catalog: Catalog | None = None
    ) -> Mapping[str, int]:
        """Upload a blob that this node holds. See `Catalog.upload`; `catalog` is that of a restore."""
        fetcher, admit = await self._blobs.ensure_open(), None
        if (manifest := await asyncio.to_thread(fetcher.store.manifest, cid)) is None:
            raise NoBlobError(f"the blob {cid} is no longer on this node")
        parts = await asyncio.to_thread(divide, manifest, hold.owner)
        if hold.owner and catalog is None and (limit := self._blobs.rights_of(hold.owner).limit) is not None:
            await self.catalog.folder()  # a node follows the catalog only once the store has a key
            await self.wait_for_catalog()
            admit = self.quota.admitting(hold.owner, parts, limit, is_checked=not limited)

        async def read(part: Part) -> bytes:
            reading = partial(_read_part, fetcher.store, cid, manifest, part)
            try:
                return await asyncio.to_thread(reading)
            except WrongPieceError, NoBlobError:
                await repair(fetcher, cid)
            return await asyncio.to_thread(reading)

        record = BlobRecord(cid, hold, manifest.session, [part.id for part in parts])
        space = Space.NEW_DATA if limited else Space.FINISH
        return await (catalog or self.catalog).upload(record, parts, read, space, admit)

    async def check_limit(self, manifest: Manifest, owner: str, limit: int) -> None:
        """See `BlobBucket`."""
        with contextlib.suppress(BrokenError):  # an outage of the store must not cost a job its result
            if self._store.exists:
                await self.wait_for_catalog()
                await self.quota.check(owner, await asyncio.to_thread(divide, manifest, owner), limit)

    # --- accounts
    async def usage(self, owner: str = "") -> dict[str, int]:
        """Return the bytes that count towards the limit of one account, or by default of each."""
        await self.wait_for_catalog()
        await self._store.blobs.references.update()
        return {each: self.quota.used(each) for each in ([owner] if owner else self.catalog.listing.parts)}

    async def usage_above(self, owner: str, threshold: int) -> int:
        """See `BlobBucket`."""
        return (await self.usage(owner))[owner] if self.catalog.listing.sizes[owner] > threshold else 0

    async def purge(self, owner: str) -> None:
        """Delete the objects of an account whose values were deleted, unless another node has done so."""
        await self.wait_for_catalog()
        if self.catalog.listing.has_objects(owner) or self.catalog.listing.trash:
            await self._report_copy()
            await self.collector.collect_now(owner)

    # --- reading
    @property
    def problem(self) -> str:
        """See `BlobBucket`."""
        return self.bucket.problem

    def lists(self, cid: BlobCid) -> bool:
        """See `BlobBucket`."""
        return cid in self.catalog.listing.cids

    async def _records(self, cid: BlobCid) -> list[BlobRecord]:
        return await self.catalog.blob_records(cid) if self._store.exists else []

    async def access(self, cid: BlobCid) -> BlobReadAccess | None:
        """See `BlobBucket`."""
        if not (records := await self._records(cid)):
            return None
        holds = [record.hold for record in records]
        return BlobReadAccess.from_holds(holds, session=any(record.is_session for record in records))

    async def open(self, cid: BlobCid) -> StoredBlob:
        """See `BlobBucket`."""
        failure = NoBlobError(f"the blob {cid} is not in the bucket")
        for record in await self._records(cid):
            await self.bucket.check_available()
            try:
                return await StoredBlob.open(self.catalog, record)
            except NoBlobError as error:  # another account may have a good copy
                failure = error
            except ForeignBucketError:  # its message is for the operator
                raise NoBlobError("this node has the wrong bucket: see `ww doctor`") from None
        raise failure

    async def read(self, cid: BlobCid, first: int, count: int) -> bytes:
        """See `BlobBucket`."""
        now, (blob, expiry) = asyncio.get_running_loop().time(), self._opened.get(cid, (None, 0.0))
        if blob is None or now >= expiry:  # by then, its objects may have been deleted and uploaded again
            blob = await self.open(cid)
            self._opened.pop(cid, None)
            self._opened[cid] = blob, now + RENEW_SECONDS
            if len(self._opened) > _MAX_OPEN_BLOBS:
                del self._opened[next(iter(self._opened))]
        return await blob.read(first, count)


def _read_part(store: BlobStore, cid: BlobCid, manifest: Manifest, part: Part) -> bytes:
    """Read and verify a part. A damaged copy would otherwise spoil every blob that shares the object."""
    if not part.runs:
        return manifest.encode()
    contents = []
    for run in part.runs:
        piece = manifest.piece(run.first)
        try:
            with store.content_path(manifest.key(piece.entry)).open("rb") as file:
                file.seek(piece.offset)
                contents.append(file.read(run.size))
        except FileNotFoundError:
            raise NoBlobError(f"the blob {cid} is no longer on this node") from None
        all(checked_pieces(manifest, run.first, run.pieces, contents[-1]))
    return b"".join(contents)
