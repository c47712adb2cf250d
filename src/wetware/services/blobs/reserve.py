"""Keeps a part of a node's blob space, and of each account's quota, for the saves of existing sandboxes."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Final

from wetware.base.units import format_size
from wetware.errors import LimitError

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.services.blobs.bucket import BlobBucket
    from wetware.services.blobs.store import BlobStore

__all__ = ["check_reserve"]

_SMALL_RESERVE_BYTES: Final = 64 << 20
_BYTES_PER_AWAKE_SANDBOX: Final = 1 << 20


def _usable_bytes(capacity: int, awake: int) -> int:
    reserve = max(capacity // 10, min(capacity // 4, _SMALL_RESERVE_BYTES))
    return capacity - max(reserve, (awake + 1) * _BYTES_PER_AWAKE_SANDBOX)


async def check_reserve(
    store: BlobStore, bucket: BlobBucket | None, account: str, quota: int | None, awake: Sequence[str]
) -> None:
    """Raise `LimitError` if only the reserve is left. `awake` has the account of each awake sandbox."""

    def measure() -> tuple[int, int, int]:
        with store.locked():
            own = store.accounts.for_account(account).size
            return own, store.accounts.pinned().size, store.space.capacity()

    own, pinned, capacity = await asyncio.to_thread(measure)
    if quota is not None:
        usable = _usable_bytes(quota, awake.count(account))
        if (own := max(own, await bucket.usage_above(account, usable) if bucket else 0)) > usable:
            raise _refusal("account", "blobs", own, quota, "raise `limits = { blobs = … }` in the policy")
    if pinned > _usable_bytes(capacity, len(awake)):
        remedy = "free space on its disk" if capacity < store.space.max_bytes else "raise `--blob-space`"
        raise _refusal("node", "blob-space", pinned, capacity, remedy)


def _refusal(holder: str, limit: str, used: int, allowed: int, remedy: str) -> LimitError:
    return LimitError(
        f"no space to save another sandbox: this {holder} uses {format_size(used)} of its "
        f"{format_size(allowed)} for blobs, and the rest is reserved; kill sandboxes, or {remedy}",
        limit=limit,
        used=used,
        allowed=allowed,
    )
