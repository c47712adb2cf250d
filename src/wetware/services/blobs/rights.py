"""An account's access rights and storage limit for a node's blobs, and the unpinning and removal of blobs."""

from __future__ import annotations

import weakref
from collections import Counter
from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.base.units import format_size
from wetware.errors import LimitError, LocalError
from wetware.services.blobs.core.access import Hold, Principal
from wetware.services.blobs.store import NoBlobError

if TYPE_CHECKING:
    from wetware.cluster.core.policy import Grant
    from wetware.services.blobs.core.blob_cid import BlobCid
    from wetware.services.blobs.store import BlobStore

__all__ = ["BLOBS_GRANT", "BlobRights", "InFlightBytes", "release_blob"]

BLOBS_GRANT: Final = "blobs"
"""The name of the capability in sessions and in policies. `blobs:read` grants read-only access."""


class BlobRights(NamedTuple):
    """An account's access rights to blobs, its storage limit in bytes, and whether it may write."""

    viewer: Principal
    limit: int | None = None
    write: bool = True

    @classmethod
    def for_shared_blobs(cls, account: str) -> BlobRights:
        """Return the rights of an account that was granted `blobs` and has no storage limit."""
        return cls(Principal(account, shared=True, private=False))

    @classmethod
    def from_grant(cls, account: str, grant: Grant) -> BlobRights:
        """Return the blob access rights that an account's policy grant allows."""
        publishes = BLOBS_GRANT in grant
        reads_shared = publishes or f"{BLOBS_GRANT}:read" in grant or not grant.tenant
        viewer = Principal(account, reads_shared, grant.tenant and not publishes, grant.everything)
        return cls(viewer, grant.limits.blobs, publishes or grant.tenant)


class InFlightBytes:
    """Counts the bytes of an account's unpinned blobs that cannot be evicted because they are in use.

    A blob is in use while it is being transferred, or while it is open as a directory.
    """

    __slots__ = ("__weakref__", "_open", "_size")

    def __init__(self) -> None:
        self._size = 0
        self._open: Counter[BlobCid] = Counter()

    def add(self, size: int, limit: int | None, *, strict: bool = False) -> None:
        """Add `size` bytes to the account's total.

        If the total is zero and `strict` is not set, the limit is not checked. This lets an account that is
        over its storage limit still use its data.

        Raises:
            LimitError: the total would exceed the limit.
        """
        if limit is not None and size and (strict or self._size) and self._size + size > limit:
            raise LimitError(
                "the account's blobs that are being transferred, or are in use but not pinned, would exceed "
                f"its limit of {format_size(limit)} on this node: send less at a time, or ask the operator "
                "to raise the limit 'blobs'",
                limit=BLOBS_GRANT,
                used=self._size + size,
                allowed=limit,
            )
        self._size += size

    def remove(self, size: int) -> None:
        """Subtract `size` bytes from the account's total."""
        self._size -= size

    def add_for_lifetime_of(self, user: object, cid: BlobCid, size: int, limit: int) -> None:
        """Count a blob's size toward the account's total for as long as the object `user` is alive.

        The size is subtracted once all objects that use the blob have been garbage-collected.

        A blob with several users is counted once. Raises the same errors as `add`.
        """
        if not self._open[cid]:
            self.add(size, limit)
        self._open[cid] += 1
        weakref.finalize(user, self._release_blob_reference, cid, size).atexit = False

    def _release_blob_reference(self, cid: BlobCid, size: int) -> None:
        self._open[cid] -= 1
        if not self._open[cid]:
            del self._open[cid]
            self.remove(size)


def release_blob(store: BlobStore, cid: BlobCid, viewer: Principal, *, remove: bool) -> bool:
    """Unpin or remove a blob for an account. Return False if there was nothing to do. Blocks on disk I/O.

    The content is kept while another account or a value in the key-value store still refers to it.

    Raises:
        LocalError: the account may not remove any of the blob's `Hold` records, or a program is using the
            blob.
    """
    access, holds = store.access_rights(cid), store.holds.read(cid.hex)
    if access is None:
        return False
    if access.session and not viewer.account:
        return store.remove(cid) if remove else store.unpin(cid)
    kinds = ("pin", "cached") if remove else ("pin",)
    chosen: list[Hold] = [hold for hold in holds if hold.owner == viewer.account and hold.kind in kinds]
    if not viewer.can_read(access):
        if chosen:  # its pin on another account's saved session
            store.release(cid, chosen.__contains__)
        if viewer.can_fetch(access):
            raise NoBlobError(f"the blob {cid} is not on this node")
        return False
    if viewer.operator and not any(hold.kind == "pin" for hold in chosen):
        chosen += [hold for hold in holds if hold.kind in kinds and not (hold.private and viewer.account)]
    if chosen or (viewer.operator and remove and not holds):
        store.release(cid, chosen.__contains__, remove=remove)
        return True
    if not remove:
        return False
    if any(hold.owner == viewer.account or not viewer.account for hold in holds):
        raise LocalError(
            f"cannot remove the blob {cid}: a job, function, secret, saved session or key needs it; remove "
            "the item that needs the blob instead"
        )
    raise LocalError(f"cannot remove the blob {cid}: it belongs to another account")
