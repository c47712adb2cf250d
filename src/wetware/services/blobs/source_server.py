"""Serves the manifests and pieces of a node's blobs: `blobs.capnp:BlobSource`."""

from __future__ import annotations

import asyncio
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from wetware.schema.blobs_capnp import BlobSource_Server
from wetware.services.blobs.batched_thread import BatchedThreadRunner
from wetware.services.blobs.core.access import NODE_PRINCIPAL, BlobReadAccess, Principal
from wetware.services.blobs.core.blob_cid import BlobCid
from wetware.services.blobs.store import NoBlobError

if TYPE_CHECKING:
    from wetware.services.blobs.bucket import BlobBucket
    from wetware.services.blobs.core.manifest import Manifest
    from wetware.services.blobs.server import NodeBlobs
    from wetware.services.blobs.store import BlobStore

__all__ = ["SourceServer"]


class SourceServer(BlobSource_Server):
    """Serves blobs to other nodes, which must know their CIDs."""

    __slots__ = ("_blobs", "_reads")

    def __init__(self, blobs: NodeBlobs[Any]) -> None:
        self._blobs = blobs
        self._reads = BatchedThreadRunner(drop_cancelled=True)  # no limit counts cancelled calls

    @property
    def _principal(self) -> Principal:
        return NODE_PRINCIPAL  # nodes trust each other

    def _check_access(self, cid: BlobCid, *, write: bool = False) -> None:
        """Raise `FailedError` if this handle may not read the blob or, with `write`, may not write it."""

    def _bucket_with(self, cid: BlobCid) -> BlobBucket | None:
        """Return the bucket from which to serve a blob to a node that has none. Accounts must fetch it."""
        bucket = self._blobs.bucket
        return bucket if bucket is not None and not self._principal.account and bucket.lists(cid) else None

    async def _check_readable(self, store: BlobStore, cid: BlobCid) -> None:
        """Raise `NoBlobError` unless the blob is complete and the account can read it."""
        if self._principal.account:
            access = await asyncio.to_thread(store.access_rights, cid)
            if access is None or not self._principal.can_read(access):
                raise NoBlobError(f"the blob {cid} is not on this node")

    async def _find_readable_blob(self, cid: Any) -> tuple[Manifest, BlobReadAccess, bytes | None] | None:
        """Look up a blob, and return None if it is absent or the account cannot read it.

        Otherwise return its manifest, its access rights, and flags for the pieces that this node has. The
        flags are None if the blob is complete.
        """
        name = BlobCid(bytes(cid))
        self._check_access(name)
        store = (await self._blobs.ensure_open()).store
        arriving = store.incoming.get(name)
        manifest, access = await asyncio.to_thread(lambda: (store.manifest(name), store.access_rights(name)))
        if manifest is None or access is None:
            if arriving is None or self._principal.account:
                return None
            return arriving.manifest, arriving.access, bytes(arriving.present_pieces)
        if self._principal.can_read(access):
            return manifest, access, None
        if self._principal.can_fetch(access):
            raise NoBlobError(f"the blob {name} is not on this node")
        return None

    async def manifest(self, *, cid: Any, context: Any) -> Any:
        if (found := await self._find_readable_blob(cid)) is not None:
            return {"manifest": await asyncio.to_thread(found[0].encode)}
        if (bucket := self._bucket_with(name := BlobCid(bytes(cid)))) is not None:
            return {"manifest": (await bucket.open(name)).manifest.encode()}
        return {}

    async def held(self, *, cid: Any, context: Any) -> Any:
        if (found := await self._find_readable_blob(cid)) is not None:
            _, access, here = found
        elif (bucket := self._bucket_with(name := BlobCid(bytes(cid)))) and (
            kept := await bucket.access(name)
        ):
            access, here = kept, None
        else:
            return {}
        answer: dict[str, Any] = {"all": True} if here is None else {"pieces": _pack_bitmap(here)}
        if access.session:
            return {**answer, "owner": max(access.holders, default=""), "private": True}
        if self._principal.account:  # it must not learn which other accounts have the same content
            return answer
        return {
            **answer,
            "holders": sorted(access.holders),
            "private": access.private,
            "unclaimed": access.unclaimed,
        }

    async def pieces(self, *, cid: Any, first: int, count: int, context: Any) -> Any:
        name = BlobCid(bytes(cid))
        self._check_access(name)
        store = (await self._blobs.ensure_open()).store
        await self._check_readable(store, name)
        try:
            return {"content": await self._reads.run(partial(store.read_pieces, name, first, count))}
        except NoBlobError:
            if (bucket := self._bucket_with(name)) is None:
                raise
        return {"content": await bucket.read(name, first, count)}


def _pack_bitmap(here: bytes) -> bytes:
    """Pack one-byte flags into a bitmap. The first flag becomes the lowest bit of the first byte."""
    number = int(here[::-1].translate(_FLAG_TO_DIGIT) or b"0", 2)
    return number.to_bytes(-(-len(here) // 8), "little")


_FLAG_TO_DIGIT: Final = bytes((ord("0"), *[ord("1")] * 255))
