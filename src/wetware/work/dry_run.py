"""An `Access` that reads from the cluster, but only collects what would be written.

A call such as `Jobs.use` thus makes all its checks and comparisons, and changes nothing.
"""

from __future__ import annotations

import asyncio
import tempfile
from typing import TYPE_CHECKING, TypeVar

from wetware.base.versions import PREVIOUS_VERSION
from wetware.kv.client import Store
from wetware.kv.core.transaction import Committed
from wetware.services.blobs.client import Blobs
from wetware.services.blobs.local_files import scan
from wetware.work.core.records import needed_version

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterable, Mapping

    from wetware.base.versions import Version
    from wetware.services.blobs.core.blob_cid import BlobCid
    from wetware.work.access import Access

__all__ = ["DryRunAccess"]

T = TypeVar("T")


class DryRunAccess:
    """Wraps an `Access`. Reads do not see the collected writes.

    Attributes:
        writes: the keys and values that would have been written, in order.
    """

    def __init__(self, access: Access) -> None:
        self._access = access
        self.writes: list[tuple[str, bytes]] = []

    async def call_with_record_store(self, request: Callable[[Store], Awaitable[T]], /) -> T:
        first = len(self.writes)
        result = await self._access.call_with_record_store(
            lambda store: request(_DryRunStore(store.narrowed(read_only=True), self.writes))
        )
        for key, value in self.writes[first:]:
            if (needs := needed_version(value)) > PREVIOUS_VERSION:
                await self.require_version(needs, f"an option of this work ({key})")
        return result

    async def blobs(self, request: Callable[[Blobs], Awaitable[T]], /) -> T:
        return await self._access.blobs(lambda blobs: request(_DryRunBlobs(blobs.capability)))

    async def require_version(self, needs: Version, feature: str, /) -> None:
        await self._access.require_version(needs, feature)

    async def refusal_reason(self, spec: Mapping[str, object], /) -> str:
        return await self._access.refusal_reason(spec)


class _DryRunStore(Store):
    """Collects writes. Their keys are relative to the handle through which they were made."""

    def __init__(self, store: Store, writes: list[tuple[str, bytes]]) -> None:
        super().__init__(store.capability, scope=store.scope)
        self._writes = writes

    def narrowed(self, prefix: str = "", *, read_only: bool = False) -> Store:
        return _DryRunStore(super().narrowed(prefix, read_only=read_only), self._writes)

    async def _send_commit(
        self,
        expect: Mapping[str, int],
        values: Mapping[str, bytes],
        delete: object,
        lease: object,
        blobs: object,
    ) -> Committed:
        del expect, delete, lease, blobs
        self._writes.extend(values.items())
        return Committed(True, 0, ())


class _DryRunBlobs(Blobs):
    """Computes CIDs, and uploads nothing."""

    async def send(self, *_: object, **__: object) -> None:
        pass

    async def _upload(self, files: Mapping[str, Iterable[bytes]]) -> BlobCid:
        with tempfile.NamedTemporaryFile() as file:
            file.writelines(files[""])
            file.flush()
            return (await asyncio.to_thread(scan, file.name)).cid
