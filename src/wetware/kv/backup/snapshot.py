"""Serves the items and blobs of one backup: `backup.capnp:Snapshot`.

Invariants:

1. A snapshot shows the store at one revision. Keys with a lease are left out: their holders do not exist in
   the restored store.
2. A damaged copy of a blob is repaired before it is served.
3. The catalog of a bucket is not backed up.

Tests: `tests/kv/test_backup.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Final

from wetware.errors import LocalError, RemoteError, WetwareError
from wetware.kv.backup.chunks import encode_chunks
from wetware.kv.backup.transfer import Transfer
from wetware.kv.bucket.records import CATALOG_PREFIX
from wetware.kv.core.transaction import MAX_PAGE_ITEMS
from wetware.schema.backup_capnp import Snapshot_Server
from wetware.schema.blobs_capnp import BlobSource_Server
from wetware.services.blobs.core.blob_cid import BlobCid
from wetware.services.blobs.fetch import fetch_manifest
from wetware.services.blobs.repair import RemoteCopies, repair
from wetware.services.blobs.source_server import SourceServer
from wetware.services.blobs.store import NoBlobError

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Iterator, Sequence

    from wetware.kv.core.transaction import Item
    from wetware.schema.blobs_capnp import (
        BlobSource_HeldResults_Fields,
        BlobSource_ManifestResults_Fields,
        BlobSource_PiecesResults_Fields,
    )
    from wetware.services.blobs.core.manifest import Manifest
    from wetware.services.blobs.server import NodeBlobs

__all__ = ["PEER_TIMEOUT_SECONDS", "LocalBlobs", "SnapshotServer"]

PEER_TIMEOUT_SECONDS: Final = 15.0


@dataclass(frozen=True, slots=True)
class LocalBlobs:
    """The CIDs of the blobs that the nodes keep independently of the key-value store."""

    pins: set[bytes] = field(default_factory=set)
    sessions: set[bytes] = field(default_factory=set)


class _RemoteSource(BlobSource_Server):
    """Serves one blob from the bucket, or from those other nodes that have it intact."""

    def __init__(self, manifest: Manifest, copies: RemoteCopies) -> None:
        self._manifest, self._copies = manifest, copies

    async def manifest(self, *, cid: memoryview, context: object) -> BlobSource_ManifestResults_Fields:
        return {"manifest": await asyncio.to_thread(self._manifest.encode)}

    async def held(self, *, cid: memoryview, context: object) -> BlobSource_HeldResults_Fields:
        return {"all": True}

    async def pieces(
        self, *, cid: memoryview, first: int, count: int, context: object
    ) -> BlobSource_PiecesResults_Fields:
        return {"content": await self._copies.read(first, count)}


class SnapshotServer(Snapshot_Server):
    """Serves a snapshot to the client that writes the backup file."""

    __slots__ = (
        "_blobs",
        "_chunks",
        "_cids",
        "_intact",
        "_local",
        "_missing",
        "_pages",
        "_retained",
        "transfer",
    )

    def __init__(
        self,
        pages: AsyncIterator[Sequence[Item]],
        blobs: NodeBlobs[Any],
        missing: set[BlobCid],
        local: LocalBlobs,
        retained: contextlib.ExitStack,
    ) -> None:
        self._missing, self._local, self._retained = missing, local, retained
        self._intact: set[str] = set()
        self.transfer = Transfer()
        self._pages = pages
        self._blobs = blobs
        self._chunks: Iterator[bytes] = iter(())
        self._cids: list[bytes] | None = None

    def released(self) -> None:
        """Stop counting this transfer toward the limit on concurrent transfers."""
        self.transfer.active = False
        self._retained.close()

    async def read(self, *, context: Any) -> Any:
        async with self.transfer.lock:
            while (chunk := next(self._chunks, None)) is None:
                page = await anext(self._pages, None)
                if page is None:
                    self._cids = [cid.binary for cid in self.transfer.named_blobs().keys() | self._missing]
                    self._local.pins.difference_update(self._cids)
                    self._local.sessions.difference_update(self._cids)
                    return {}
                items = [item for item in page if not (item.lease or item.key.startswith(CATALOG_PREFIX))]
                self.transfer.track_blobs(items)
                self._chunks = encode_chunks(items)
            return {"chunk": chunk}

    async def blobs(self, *, start: int, context: Any) -> Any:
        if self._cids is None:
            raise LocalError("the snapshot's blobs are not known yet: read all of the snapshot's items first")
        return {
            "cids": self._cids[start : start + MAX_PAGE_ITEMS],
            "omitted_pins": len(self._local.pins),
            "omitted_sessions": len(self._local.sessions),
        }

    async def source(self, *, cid: Any, context: Any) -> Any:
        fetcher, blob = await self._blobs.ensure_open(), BlobCid(bytes(cid))
        if blob in self._missing:
            raise RemoteError("a template grants it, but it could not be replicated")
        if (manifest := await asyncio.to_thread(fetcher.store.manifest, blob)) is not None:
            await repair(fetcher, blob, self._intact)
            self._intact.update(manifest.contents())
            return {"source": SourceServer(self._blobs)}
        if fetcher.bucket is not None:
            with contextlib.suppress(NoBlobError):  # an outage of the bucket must not pass for a lost blob
                manifest = (await fetcher.bucket.open(blob)).manifest
                return {"source": _RemoteSource(manifest, RemoteCopies(fetcher, blob, manifest))}
        if (peers := fetcher.peers) is not None:
            for peer in list(peers.peer_ids()):
                with contextlib.suppress(WetwareError, TimeoutError):
                    async with asyncio.timeout(PEER_TIMEOUT_SECONDS):
                        manifest = await fetch_manifest(await peers.blobs(peer), blob)
                        return {"source": _RemoteSource(manifest, RemoteCopies(fetcher, blob, manifest))}
        return {}
