"""Blobs: files and directories that each node stores under the hash of their content.

`client` is for programs that hold the capability; `server` is the node's side.
"""

from __future__ import annotations

from wetware.services.blobs.client import Blobs, blobs_of

__all__ = ["Blobs", "blobs_of"]
