"""Blobs: files and directories that each node stores under the hash of their content.

A blob's manifest lists its files and the hashes of their chunks (`core/manifest.py`). `client.py` is for
programs that hold the capability, and `server.py` is the node's side, which checks `rights.py`.

To fetch a blob (`fetch.py`), a node locates the peers that have it, plans the download (`core/download.py`),
verifies each chunk, and writes the manifest last. `store.py` keeps the blobs on disk, `holds.py` records
which accounts use them, and `space.py` evicts them. `replication.py` chooses the nodes for replicas, and
`repair.py` replaces damaged chunks.
"""

from __future__ import annotations

from wetware.services.blobs.client import Blobs, blobs_of

__all__ = ["Blobs", "blobs_of"]
