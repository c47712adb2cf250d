"""Serves a local blob to the nodes that fetch it."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any

from wetware.errors import LocalError
from wetware.schema.blobs_capnp import BlobSource_Server
from wetware.services.blobs.batched_thread import BatchedThreadRunner

if TYPE_CHECKING:
    from wetware.services.blobs.local_files import LocalBlob

__all__ = ["LocalSource"]


class LocalSource(BlobSource_Server):
    """A `BlobSource` for one local blob."""

    __slots__ = ("_blob", "_reads")

    def __init__(self, blob: LocalBlob) -> None:
        self._blob = blob
        self._reads = BatchedThreadRunner()

    async def manifest(self, *, cid: Any, context: Any) -> Any:
        return {"manifest": self._blob.manifest.encode()} if cid == self._blob.cid.binary else {}

    async def held(self, *, cid: Any, context: Any) -> Any:
        return {"all": cid == self._blob.cid.binary}

    async def pieces(self, *, cid: Any, first: int, count: int, context: Any) -> Any:
        if cid != self._blob.cid.binary:
            raise LocalError("this source does not have the requested blob")
        return {"content": await self._reads.run(partial(self._blob.read_pieces, first, count))}
