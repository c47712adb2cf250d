"""Saved sessions that several nodes of a cluster keep, so that they outlive the node that has saved them.

Rules that hold here:

1. Nodes tell each other whose session it is, and trust each other in that. An account that does not own a
   session gets it from no node (test_sessions_of_others_do_not_go_on).
2. A copy stays until it is removed, or expires, as the session itself does.
"""

from __future__ import annotations

import asyncio
import contextlib
from functools import partial
from typing import TYPE_CHECKING, Any, Protocol

from wetware.errors import BrokenError, WetwareError
from wetware.sandbox.snapshots.kept_sessions import KeptSessions, NoSessionError
from wetware.services.blobs.fetch import ask_nodes
from wetware.services.blobs.spreading import order, spread

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.schema.store_capnp import Member
    from wetware.services.blobs.core.blob_cid import BlobCid
    from wetware.services.blobs.server import NodeBlobs
    from wetware.services.blobs.transfer import Holder

__all__ = ["SessionCopies"]


class Neighbours(Protocol):
    """The other nodes of a cluster."""

    def others(self) -> Sequence[str]:
        """Their peer ids."""

    async def member(self, peer: str) -> Member:
        """The part of one that keeps things for others. Raises `WetwareError` for one out of reach."""


class SessionCopies:
    """This node's part in keeping the saved sessions of a cluster.

    Args:
        blobs: the node's blobs.

    Attributes:
        neighbours: the other nodes; None outside a cluster.
    """

    def __init__(self, blobs: NodeBlobs[Any]) -> None:
        self._blobs = blobs
        self.neighbours: Neighbours | None = None

    async def spread(self, cid: BlobCid, owner: str, copies: int, expires: float) -> None:
        """Have so many nodes keep a session, with this one, which has it.

        Raises `BrokenError` where fewer of them can: those that could go on to keep it.
        """
        neighbours = self.neighbours
        places = [] if neighbours is None else neighbours.others()

        async def ask(peer: str) -> None:
            assert neighbours is not None  # it has named the peer
            member = await neighbours.member(peer)
            await member.keep(cid=cid.binary, owner=owner, session=True, until=int(expires))

        had, failure = await spread(order(cid, places), copies - 1, ask)
        if had < copies - 1:
            why = f": {failure}" if failure else ", since the cluster has no more"
            raise BrokenError(f"the session {cid} is kept by {had + 1} nodes, and not by {copies}{why}")

    async def keep(self, cid: BlobCid, owner: str, expires: float) -> None:
        """Keep a session that another node has saved."""
        fetcher = await self._blobs.opened()
        kept = await asyncio.to_thread(KeptSessions, fetcher.store, owner, self._blobs.rights_of(owner).limit)
        await fetcher.fetch(cid, pin=partial(kept.put, expires=expires), private=True)

    async def forget(self, cid: BlobCid, owner: str) -> None:
        """Remove what `keep` has kept."""
        store = (await self._blobs.opened()).store
        with contextlib.suppress(NoSessionError):
            await asyncio.to_thread(KeptSessions(store, owner).remove, str(cid))

    async def forget_copies(self, cid: BlobCid, owner: str) -> None:
        """Have all nodes that can be reached remove a session."""
        neighbours = self.neighbours

        async def ask(peer: str) -> None:
            assert neighbours is not None  # as above
            with contextlib.suppress(WetwareError):  # it goes when it expires, or is removed there
                await (await neighbours.member(peer)).forget(cid=cid.binary, owner=owner)

        await asyncio.gather(*map(ask, [] if neighbours is None else neighbours.others()))

    async def belongs(self, cid: BlobCid, account: str) -> bool:
        """Whether a session is an account's, as this node or another one says."""
        fetcher = await self._blobs.opened()
        if await asyncio.to_thread(fetcher.store.private_to, cid) == account:
            return True
        owners: list[str] = []

        async def ask(holder: Holder) -> None:
            with contextlib.suppress(WetwareError):
                owners.append((await (await holder.source()).held(cid=cid.binary)).owner)

        if fetcher.peers is not None:
            await ask_nodes(fetcher.peers, ask)
        return account in owners
