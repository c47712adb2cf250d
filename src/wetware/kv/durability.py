"""The interface that makes a blob durable before a stored value names it."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple, Protocol

if TYPE_CHECKING:
    from collections.abc import Mapping

    from wetware.kv.core.transaction import Committed
    from wetware.services.blobs.core.access import Hold
    from wetware.services.blobs.core.blob_cid import BlobCid

__all__ = ["BUCKET_UNAVAILABLE", "Durability", "NamedBlobs", "has_changed"]

BUCKET_UNAVAILABLE: Final = "bucket-unavailable"
"""The code of an error that an outage of the bucket has caused. It does not mean that a blob is lost."""


class Durability(Protocol):
    """Replication on the nodes (`named_blobs.py`), or a bucket (`bucket/blobs.py`)."""

    async def make_durable(self, cid: BlobCid, hold: Hold, *, limited: bool) -> Mapping[str, int]:
        """Store a blob that some node has, with `limited` only within its owner's limit.

        Return the versions that the value's transaction must expect. If one differs, call this again.

        Raises:
            BrokenError: the blob could not be stored; its code is `NOT_REPLICATED`.
            LimitError: it would exceed a limit.
        """


class NamedBlobs(NamedTuple):
    """What a transaction needs to name blobs: further records to write, and further versions to expect."""

    records: Mapping[str, bytes] = {}
    expected: Mapping[str, int] = {}


def has_changed(failed: Committed, expected: Mapping[str, int]) -> bool:
    """Return whether a transaction has failed for one of these expected versions."""
    found = {item.key: item.version for item in failed.found}
    return any(found.get(key, 0) != version for key, version in expected.items())
