"""The interface through which the store's members pass saved sessions to the sandbox, which stores them."""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from wetware.kv.store_neighbours import StoreNeighbours
    from wetware.services.blobs.core.blob_cid import BlobCid

__all__ = ["SessionReplicas"]


class SessionReplicas(Protocol):
    """Stores replicas of the sessions that other nodes have saved."""

    def set_neighbours(self, neighbours: StoreNeighbours | None, /) -> None:
        """Set the nodes to which this node's sessions are replicated; None outside a cluster."""

    async def keep(self, cid: BlobCid, owner: str, expires: float) -> None:
        """Store a replica of a session that another node saved."""

    async def forget(self, cid: BlobCid, owner: str) -> None:
        """Remove a replica that `keep` stored."""
