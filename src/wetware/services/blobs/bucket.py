"""The interface through which a node reads the blobs that are stored outside the cluster (`kv/bucket/`)."""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.services.blobs.core.access import BlobReadAccess
    from wetware.services.blobs.core.blob_cid import BlobCid
    from wetware.services.blobs.core.manifest import Manifest
    from wetware.services.blobs.transfer import Destination

__all__ = ["BlobBucket", "BlobInBucket"]


class BlobInBucket(Protocol):
    """A blob whose manifest is verified."""

    manifest: Manifest

    async def download(self, destination: Destination, on_progress: Callable[[int, int], None]) -> None:
        """Write the pieces that a destination lacks."""


class BlobBucket(Protocol):
    """The bucket of a node. It checks no rights. Its methods raise `NoBlobError` or `BrokenError`."""

    is_stopping: bool
    """Set this before a node's last saves, which cannot wait for the end of an outage."""

    @property
    def problem(self) -> str:
        """Why requests fail or are slow; usually empty."""

    def lists(self, cid: BlobCid) -> bool:
        """Return whether a blob was in the bucket a moment ago, without any request."""

    async def access(self, cid: BlobCid) -> BlobReadAccess | None:
        """Return who can read a blob, or None if it is not in the bucket."""

    async def open(self, cid: BlobCid) -> BlobInBucket:
        """Read a blob's manifest."""

    async def read(self, cid: BlobCid, first: int, count: int) -> bytes:
        """Return verified consecutive pieces of a blob."""

    async def check_limit(self, manifest: Manifest, owner: str, limit: int) -> None:
        """Raise `LimitError` if a blob would raise an account's objects above `limit` bytes."""

    async def usage_above(self, owner: str, threshold: int) -> int:
        """Return the bytes that count towards an account's limit, or 0 if they are clearly below a size."""
