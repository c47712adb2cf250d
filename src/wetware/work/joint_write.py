"""An `Access` that adds records to a transaction of a call such as `Jobs.use`, so that both are atomic."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, TypeVar

from wetware.kv.client import Store

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Collection, Mapping

    from wetware.base.versions import Version
    from wetware.kv.client import HeldLease
    from wetware.kv.core.transaction import Committed
    from wetware.services.blobs.client import Blobs
    from wetware.services.blobs.core.blob_cid import BlobCid
    from wetware.work.access import Access

__all__ = ["JointWriteAccess"]

T = TypeVar("T")


@dataclass(frozen=True, slots=True)
class JointWriteAccess:
    """Wraps `access`, and writes `records` in each transaction that writes one of `keys`."""

    access: Access
    keys: Collection[str]
    records: Mapping[str, bytes]

    async def call_with_record_store(self, request: Callable[[Store], Awaitable[T]], /) -> T:
        return await self.access.call_with_record_store(lambda root: request(_Store(root, root, "", self)))

    async def blobs(self, request: Callable[[Blobs], Awaitable[T]], /) -> T:
        return await self.access.blobs(request)

    async def require_version(self, needs: Version, feature: str, /) -> None:
        await self.access.require_version(needs, feature)

    async def refusal_reason(self, spec: Mapping[str, object], /) -> str:
        return await self.access.refusal_reason(spec)


class _Store(Store):
    """The part of `root` under `prefix`. Writes go through `root`, which reaches all keys."""

    def __init__(self, store: Store, root: Store, prefix: str, joint: JointWriteAccess) -> None:
        super().__init__(store.capability, scope=store.scope)
        self._root, self._prefix, self._joint = root, prefix, joint

    def narrowed(self, prefix: str = "", *, read_only: bool = False) -> Store:
        store = super().narrowed(prefix, read_only=read_only)
        return store if read_only else _Store(store, self._root, self._prefix + prefix, self._joint)

    async def _send_commit(
        self,
        expect: Mapping[str, int],
        values: Mapping[str, bytes],
        delete: Collection[str],
        lease: HeldLease | None,
        blobs: Collection[BlobCid | str],
    ) -> Committed:
        prefix = self._prefix
        put = {prefix + key: value for key, value in values.items()}
        if not put.keys().isdisjoint(self._joint.keys):
            put.update(self._joint.records)
        outcome = await self._root.commit(
            expect={prefix + key: version for key, version in expect.items()},
            put=put,
            delete=[prefix + key for key in delete],
            lease=lease,
            blobs=blobs,
        )
        found = (item._replace(key=item.key.removeprefix(prefix)) for item in outcome.found)
        return outcome._replace(found=tuple(found))
