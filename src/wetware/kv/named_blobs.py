"""Blobs that the store names: several nodes keep them, as long as a value of the store says so.

    key of the store     .ww/blobs/KEY, written together with KEY
    value                a line for each blob: its CID, and the account that alone may read it, if one does

Rules that hold here:

1. A blob is on as many nodes with data directories as vote on the store, or on all if there are fewer, before
   the value that names it is written (test_a_named_blob_is_kept_by_several_nodes).
2. The blob's CID and the living nodes decide which ones: each node sees by itself what it has to keep. Where
   one is lost for `PATIENCE` seconds, another one takes its place (test_a_lost_copy_is_replaced).
3. A record holds as long as its key has the version with which both were written.
4. A node lets go of what no value has named for `UNNAMED` seconds: until then, other nodes may still fetch
   it, and the value is not written yet. What an account has pinned itself stays
   (test_what_an_account_has_pinned_stays_its_own).

The named tests are in `tests/kv/test_named_blobs.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from wetware.errors import BrokenError, WetwareError
from wetware.kv.core.group import MANY, MORE_VOTERS, VOTERS
from wetware.kv.core.transaction import Transaction
from wetware.services.blobs.core.blob_cid import BlobCid
from wetware.services.blobs.spreading import order, spread
from wetware.services.blobs.store import NAMED

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from wetware.kv.cluster_store import ClusterStore
    from wetware.kv.store_neighbours import StoreNeighbours
    from wetware.services.blobs.server import NodeBlobs
    from wetware.services.blobs.store import BlobStore

__all__ = ["NamedBlobs"]

RECORDS: Final = ".ww/blobs/"
PATIENCE: Final = 60.0
"""Seconds after which a silent node's copies count as lost."""
UNNAMED: Final = 3600.0
"""Seconds for which a node keeps a blob that no value names."""
LOOK: Final = 5.0
"""Seconds between two looks at the records."""

log: Final = logging.getLogger("wetware.store")


class NamedBlobs:
    """This node's part in keeping the blobs that the store names.

    Args:
        blobs: the node's blobs.
        store: the store.
    """

    def __init__(self, blobs: NodeBlobs[Any], store: ClusterStore) -> None:
        self._blobs = blobs
        self._store = store
        self._neighbours: StoreNeighbours | None = None
        self._seen: dict[str, float] = {}
        self._unnamed: dict[BlobCid, float] = {}
        self._following: asyncio.Task[None] | None = None

    # --- before a value is written
    async def reference(self, keys: Iterable[str], cids: Sequence[bytes]) -> dict[str, bytes]:
        """Have nodes keep blobs; returns the records that say so, to be written with the keys that name them.

        Raises:
            BrokenError: too few nodes could get one of the blobs.
        """
        found = [BlobCid(cid) for cid in cids]
        store = (await self._blobs.opened()).store
        private = [await asyncio.to_thread(store.private_to, cid) for cid in found]
        owners = [owner or "" for owner in private]
        await asyncio.gather(*(self._copy(*each) for each in zip(found, owners, strict=True)))
        lines = (f"{cid} {owner}".rstrip() for cid, owner in zip(found, owners, strict=True))
        return dict.fromkeys((RECORDS + key for key in keys), "\n".join(lines).encode())

    async def _copy(self, cid: BlobCid, owner: str) -> None:
        if self._neighbours is None:
            await self.keep(cid, owner)
            return
        neighbours = self._neighbours
        places = order(cid, neighbours.copies())
        wanted = min(_copies(len(places)), len(places))

        async def ask(peer: str) -> None:
            await (await neighbours.member(peer)).keep(cid=cid.binary, owner=owner)

        had, failure = await spread(places, wanted, ask)
        if had <= wanted // 2:
            raise BrokenError(f"only {had} of {wanted} nodes could get the blob {cid}: {failure}")

    async def keep(self, cid: BlobCid, owner: str) -> None:
        """Fetch a blob, and pin it, unless somebody has pinned it here."""
        fetcher = await self._blobs.opened()

        def pin(store: BlobStore, cid: BlobCid) -> None:
            if store.pin_name(cid) is None or (owner and store.private_to(cid) == ""):
                store.pin(cid, NAMED, owner=owner, private=bool(owner))

        await fetcher.fetch(cid, pin=partial(pin, fetcher.store), private=True)

    # --- as long as a value names it
    def follow(self, neighbours: StoreNeighbours) -> None:
        """Begin to keep what the store of a cluster names."""
        self._neighbours = neighbours
        self._following = asyncio.create_task(self._follow(), name="blobs that the store names")

    async def close(self) -> None:
        """End that."""
        if self._following is not None:
            self._following.cancel()
            await asyncio.wait([self._following])
        self._following = self._neighbours = None

    async def _follow(self) -> None:
        while True:
            await asyncio.sleep(LOOK)
            try:
                await self._look()
            except (WetwareError, OSError) as error:
                log.debug("the blobs that the store names could not be looked at: %s", error)

    async def _look(self) -> None:
        assert self._neighbours is not None, "this node is in a cluster"
        copies, now = self._neighbours.copies(), asyncio.get_running_loop().time()
        if self._neighbours.me not in copies or not any(copy.store for copy in copies.values()):
            return  # this node keeps nothing, or there is no store yet
        self._seen.update(dict.fromkeys(copies, now))
        self._seen = {peer: at for peer, at in self._seen.items() if now - at < PATIENCE}
        named = await self._named()
        mine = {
            cid for cid in named if self._neighbours.me in order(cid, self._seen)[: _copies(len(self._seen))]
        }
        fetcher = await self._blobs.opened()
        for cid in mine:
            try:
                await self.keep(cid, named[cid])
            except (WetwareError, OSError) as error:
                log.warning("this node could not get the blob %s, which the store names: %s", cid, error)
        unnamed = [cid for cid in await asyncio.to_thread(_pinned, fetcher.store) if cid not in named]
        self._unnamed = {cid: self._unnamed.get(cid, now) for cid in unnamed}
        for cid, since in self._unnamed.items():
            if now - since >= UNNAMED:
                await asyncio.to_thread(fetcher.store.unpin, cid)

    async def _named(self) -> dict[BlobCid, str]:
        """The blobs that values name, with their owners; records that do not hold any more are deleted."""
        named: dict[BlobCid, str] = {}
        after, more = "", True
        while more:
            records, more, _ = await self._store.page(RECORDS, after, 100)
            keys = [record.key.removeprefix(RECORDS) for record in records]
            versions = {item.key: item.version for item in (await self._store.get(keys))[0]}
            for record, key in zip(records, keys, strict=True):
                after = record.key
                if versions.get(key) == record.version:
                    for line in record.value.decode(errors="replace").splitlines():
                        cid, _, owner = line.partition(" ")
                        with contextlib.suppress(WetwareError):
                            named[BlobCid.parse(cid)] = owner
                else:
                    gone = Transaction({record.key: record.version}, {}, (record.key,))
                    await self._store.commit(gone)
        return named


def _copies(nodes: int) -> int:
    """The number of nodes that keep a blob."""
    return MORE_VOTERS if nodes >= MANY else VOTERS


def _pinned(store: BlobStore) -> list[BlobCid]:
    return [cid for cid in store.cids() if store.pin_name(cid) == NAMED]
