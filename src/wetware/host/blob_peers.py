"""Connects a node's blob store to those of the other nodes in its cluster."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

from wetware.cluster.keys.key_paths import data_path
from wetware.services.blobs.server import NodeBlobs
from wetware.services.blobs.store import DEFAULT_MAX_BYTES, BlobStore

if TYPE_CHECKING:
    from collections.abc import Iterable

    from wetware.cluster.keys.identity import PeerId
    from wetware.host.cluster_peers import ClusterPeers
    from wetware.schema.blobs_capnp import BlobSource

__all__ = ["PeeringBlobs", "create_blob_service"]


class PeeringBlobs:
    """Provides access to the blobs of other nodes through their `Peering` capabilities."""

    def __init__(self, cluster_peers: ClusterPeers) -> None:
        self._cluster_peers = cluster_peers

    def peer_ids(self) -> Iterable[PeerId]:
        """Return the peer ids of the other nodes."""
        return self._cluster_peers.peer_ids()

    async def blobs(self, peer: PeerId) -> BlobSource:
        """Return the blob source of one node.

        Raises the errors of `ClusterPeers.peering`, and an error if the node's version has no blobs.
        """
        return (await (await self._cluster_peers.peering(peer)).blobs()).source


def create_blob_service(directory: Path | None, max_bytes: int | None) -> NodeBlobs[PeerId]:
    """Create a node's blob service, stored in `directory` or else in the user's data directory."""

    def open_store() -> BlobStore:
        return BlobStore(directory or data_path() / "blobs", max_bytes or DEFAULT_MAX_BYTES)

    return NodeBlobs(open_store)
