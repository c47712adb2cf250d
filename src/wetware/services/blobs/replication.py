"""Chooses the nodes that store the replicas of a blob."""

from __future__ import annotations

import asyncio
from hashlib import sha256
from typing import TYPE_CHECKING

from wetware.errors import WetwareError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterable, Sequence

    from wetware.services.blobs.core.blob_cid import BlobCid

__all__ = ["rank_nodes", "replicate"]


def rank_nodes(cid: BlobCid, peers: Iterable[str]) -> list[str]:
    """Rank the nodes for a blob by rendezvous hashing, so that each blob gets a different order."""
    return sorted(peers, key=lambda peer: sha256(cid.binary + peer.encode()).digest())


async def replicate(
    nodes: Sequence[str], wanted: int, store_on: Callable[[str], Awaitable[None]]
) -> tuple[int, str]:
    """Call `store_on` for one node after another until `wanted` calls have succeeded.

    Return the number of successful calls and the last error message.
    """
    rest, had, failure = list(nodes), 0, ""
    while rest and had < wanted:
        asked, rest = rest[: wanted - had], rest[wanted - had :]
        for answer in await asyncio.gather(*map(store_on, asked), return_exceptions=True):
            if answer is None:
                had += 1
            elif isinstance(answer, WetwareError):
                failure = str(answer)
            else:
                raise answer
    return had, failure
