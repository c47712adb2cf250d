"""Receives the items and blobs of one restore: `backup.capnp:Restore`.

Invariants:

1. A restore preserves every key's version, and never replaces a store that has data.
2. A restore commits only after the blobs that the items name are replicated.
3. The catalog of a bucket is not restored: a restore uploads the blobs again.

Tests: `tests/kv/test_backup.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from typing import TYPE_CHECKING, Any, Final

from wetware.base.uninterrupted import shield
from wetware.errors import LocalError, RemoteError, WetwareError
from wetware.kv.backup.chunks import decode_chunk
from wetware.kv.backup.transfer import Transfer
from wetware.kv.blob_references import RECORD_PREFIX
from wetware.kv.bucket.backups import RestoredCatalog
from wetware.kv.bucket.records import CATALOG_PREFIX
from wetware.kv.core.group import TwoStoresError
from wetware.kv.server import RESERVED_PREFIX
from wetware.schema.backup_capnp import Restore_Server
from wetware.services.blobs.core.blob_cid import BlobCid

if TYPE_CHECKING:
    from collections.abc import AsyncIterator

    from wetware.kv.backup.targets import RestoreTarget
    from wetware.kv.cluster_store import ClusterStore
    from wetware.schema.blobs_capnp import (
        BlobSource,
    )
    from wetware.schema.store_capnp import Member
    from wetware.services.blobs.core.access import Hold

__all__ = ["RestoreServer"]

MAX_POLLS_FOR_RESTORED_STORE: Final = 300
RESTORED_STORE_POLL_SECONDS: Final = 0.1

log: Final = logging.getLogger("wetware.store")


class RestoreServer(Restore_Server):
    """Writes a backup to `target`, and commits it at a revision of at least `floor`."""

    __slots__ = (
        "_abort_task",
        "_catalog",
        "_last_key",
        "_min_revision",
        "_referenced_blobs",
        "_store",
        "_target",
        "transfer",
    )

    def __init__(self, store: ClusterStore, target: RestoreTarget, floor: int) -> None:
        self.transfer = Transfer()
        self._store = store
        self._target = target
        self._min_revision = floor
        self._last_key = ""
        self._catalog = None if store.blobs.bucket is None else RestoredCatalog(store.blobs.bucket.bucket)
        self._referenced_blobs: dict[BlobCid, set[Hold]] | None = None

    async def check_empty(self) -> None:
        """Raise `RemoteError` if the store has data. The internal records of idle nodes are ignored."""
        after, more = "", True
        while more:
            items, more, revision = await self._store.page("", after, 100)
            self._min_revision = max(
                self._min_revision, revision + 1
            )  # running watches must not be ahead of the new store
            for item in items:
                after = item.key
                if not (
                    after.startswith((RECORD_PREFIX, CATALOG_PREFIX))
                    or (item.lease and after.startswith(RESERVED_PREFIX))
                ):
                    found = (
                        "jobs, services, secrets or tokens"
                        if after.startswith(RESERVED_PREFIX)
                        else f"the key {after!r}"
                    )
                    raise RemoteError(
                        f"cannot restore into a store that has data ({found}): start the nodes with empty "
                        "--data directories, or with a namespace that is unused in their --store, and a "
                        "gateway with --no-token"
                    )

    @contextlib.asynccontextmanager
    async def _lock_and_abort_on_error(self) -> AsyncIterator[None]:
        async with self.transfer.lock:
            if not self.transfer.active:
                raise RemoteError("this restore has ended: start a new one")
            try:
                yield
            except BaseException:
                self.released()  # otherwise a later `commit` would serve an incomplete store
                raise

    def released(self) -> None:
        """Abandon the restore unless it has been committed."""
        if self.transfer.active:
            self.transfer.active = False
            self._abort_task = asyncio.ensure_future(self._abort())

    async def _abort(self) -> None:
        async with self.transfer.lock:
            try:
                await self._target.abort()
            except WetwareError as error:
                log.warning("cannot remove an incomplete restore (%s): run `ww kv restore` again", error)

    async def write(self, *, chunk: Any, context: Any) -> None:
        async with self._lock_and_abort_on_error():
            items = decode_chunk(bytes(chunk))
            for item in items:
                if item.key <= self._last_key or self._referenced_blobs is not None:
                    raise LocalError(f"the backup is invalid: the key {item.key!r} is out of order")
                self._last_key, self._min_revision = item.key, max(self._min_revision, item.version + 1)
            self.transfer.track_blobs(items)
            await self._target.add([item for item in items if not item.key.startswith(CATALOG_PREFIX)])

    async def add_blob(self, *, cid: Any, source: BlobSource, context: Any) -> None:
        async with self._lock_and_abort_on_error():
            if self._referenced_blobs is None:
                self._referenced_blobs = self.transfer.named_blobs()
            blob = BlobCid(bytes(cid))
            for hold in self._referenced_blobs.get(blob, ()):
                await self._store.blobs.restore(
                    blob, hold, source, self._catalog.catalog if self._catalog else None
                )

    async def commit(self, *, context: Any) -> Any:
        async with self._lock_and_abort_on_error():
            if self._catalog is not None:
                await self._target.add(self._catalog.items())
            # Shielded: a client that disconnects now must not leave the store half replaced.
            await shield(self._target.commit(self._min_revision))
            self.transfer.active = False
        for _ in range(MAX_POLLS_FOR_RESTORED_STORE):  # other nodes take a moment to drop the empty store
            with contextlib.suppress(TwoStoresError):
                revision = (await self._store.get(()))[1]
                warnings = await self._run_after_restore_hooks() + await self._wait_for_all_nodes(revision)
                return {"revision": revision, "warnings": warnings}
            await asyncio.sleep(RESTORED_STORE_POLL_SECONDS)
        raise RemoteError(
            "the backup is restored, but some nodes still use a different store: see `ww doctor`"
        )

    async def _wait_for_all_nodes(self, revision: int) -> list[str]:
        """Wait until each reachable node serves the restored store. Return a warning if one does not.

        The others still have a quorum of the empty store: they would find nothing, and lose their writes.
        """
        pending = 0

        async def check(member: Member) -> None:
            nonlocal pending
            pending += 1
            if (await member.store().store.get(keys=())).revision >= revision:
                pending -= 1

        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(MAX_POLLS_FOR_RESTORED_STORE * RESTORED_STORE_POLL_SECONDS):
                while True:
                    await self._store.blobs.on_all_nodes(check)
                    if not pending:
                        return []
                    pending = 0
                    await asyncio.sleep(RESTORED_STORE_POLL_SECONDS)
        return ["some nodes do not serve the restored store yet: run `ww doctor` before clients write"]

    async def _run_after_restore_hooks(self) -> list[str]:
        warnings = []
        for name, hook in self._store.backups.after_restore.items():
            try:
                warnings += await hook()
            except WetwareError as error:  # the restore is committed, and must not be reported as failed
                warnings.append(f"cannot check the restored {name}: {error}")
        return warnings
