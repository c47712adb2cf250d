"""Replicates each blob that a value in the key-value store refers to, for as long as that value exists.

    key in the store     .ww/blobs/KEY, written in the same transaction as KEY
    value                one line per blob: its CID, and the account that holds it (`blob_owners.py`)

Invariants:

1. A majority of the store's voters has a blob before the value that names it is written. With etcd, a
   majority of the chosen nodes has it.
2. Every voter stores every blob. If too few voters are alive, the CID selects further nodes. A node that is
   silent for `NODE_LOST_AFTER_SECONDS` is replaced.
3. The node compares its blobs with the references (`blob_references.py`) after either of them, or the
   membership, has changed. It reports a blob only if that is still referenced after a failed fetch.
4. A node releases a blob once no value has referred to it for `UNREFERENCED_RETENTION_SECONDS`. Until then,
   other nodes may still be fetching it for a value that is not written yet. An account's own pins stay.
5. An account can name only blobs that it can read, and each replica counts them against its limit.
6. A blob that is in the node's bucket (`bucket/blobs.py`) needs no replicas.

Tests: `tests/kv/test_named_blobs.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import random
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from wetware.errors import BrokenError, LimitError, WetwareError
from wetware.kv.blob_owners import eviction_hold_for_key
from wetware.kv.blob_references import RECORD_PREFIX, BlobReferences
from wetware.kv.bucket.records import HOME_KEY
from wetware.kv.core.group import (
    DEFAULT_VOTER_COUNT,
    LARGE_CLUSTER_MIN_NODES,
    LARGE_CLUSTER_VOTERS,
    ReplicaState,
)
from wetware.kv.durability import NamedBlobs
from wetware.services.blobs.core.access import LEGACY_HOLD, Hold
from wetware.services.blobs.core.blob_cid import BlobCid
from wetware.services.blobs.replication import rank_nodes, replicate

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping, Sequence

    from wetware.kv.bucket.blobs import BucketBlobs
    from wetware.kv.bucket.catalog import Catalog
    from wetware.kv.cluster_store import ClusterStore
    from wetware.kv.durability import Durability
    from wetware.kv.store_neighbours import StoreNeighbours
    from wetware.schema.blobs_capnp import BlobSource
    from wetware.schema.store_capnp import Member
    from wetware.services.blobs.server import NodeBlobs
    from wetware.services.blobs.store import BlobStore

__all__ = ["NOT_REPLICATED", "ReferencedBlobs", "blobs_held_by_store_values"]

NOT_REPLICATED: Final = "not-replicated"
"""The code of the error after which a value was certainly not written."""
PEER_TIMEOUT_SECONDS: Final = 5.0
NODE_LOST_AFTER_SECONDS: Final = 60.0
"""How long a node must be unreachable before its blobs count as lost."""
UNREFERENCED_RETENTION_SECONDS: Final = 3600.0
"""How long a node retains a blob that no stored value references."""
RELEASE_DELAY_SECONDS: Final = 30.0
"""How long a blob is retained after an account has deleted the value that referenced it.

The delay is short, because the blob still counts against the account's limit.
"""
SCAN_INTERVAL_SECONDS: Final = 5.0
"""The interval between checks for changes."""
SCAN_SECONDS_PER_BLOB: Final = 0.003
"""Stretches that interval, so that scans take a bounded share of a busy node's time."""
MAX_QUIET_SECONDS: Final = 600.0
"""The maximum time between two comparisons, which also find holds whose value was never written."""
MAX_CHECKS_PER_SCAN: Final = 5
"""How many of the blobs that a node holds already are looked up on its disk again in one scan."""
_HANDOVER_BATCH_BLOBS: Final = 32
_MAX_OFFERED: Final = 10_000
"""Bounds what a node remembers for its first scan, which a node without a replica never makes."""

log: Final = logging.getLogger("wetware.store")


class ReferencedBlobs:
    """Performs this node's part in replicating the blobs that values in the key-value store refer to.

    Args:
        blobs: the node's blobs.
        store: the key-value store.

    Attributes:
        bucket: stores new blobs instead of the replicas; None if this node has no bucket.
    """

    def __init__(self, blobs: NodeBlobs[Any], store: ClusterStore) -> None:
        self._blobs = blobs
        self._store = store
        self.bucket: BucketBlobs | None = None
        self._neighbours: StoreNeighbours | None = None
        self._scan_requested = asyncio.Event()
        self._caught_up_replica: ReplicaState | None = None
        self._lacks_some = False  # of the referenced blobs, at the last comparison
        self._last_seen: dict[str, float] = {}
        self._unreferenced_since: dict[tuple[BlobCid, Hold], float] = {}
        self.references = BlobReferences(store)
        self._store_identity: object = None
        self._named: dict[BlobCid, set[Hold]] = {}
        self._replaced: set[BlobCid] = set()  # no longer named, and not yet considered for release
        self._needed: list[BlobCid] = []  # the named blobs that this node must hold
        self._committed: set[tuple[BlobCid, Hold]] = set()  # seen named, with no write under way since
        self._offered: set[BlobCid] | None = set()  # for new values, until the first scan
        self._had_replica = False
        self._scanned_state: object = None
        self._quiet_until = 0.0
        self._failed: set[BlobCid] = set()
        self._following: asyncio.Task[None] | None = None

    # --- before a value is written
    async def reference(self, keys: Iterable[str], cids: Sequence[bytes], writer: str = "") -> NamedBlobs:
        """Make blobs durable, and return what must be added to the transaction of the keys that use them.

        `writer` is the account that writes the keys. It is empty for the node itself, which has no storage
        limit.

        Raises:
            BrokenError: one of the blobs could not be stored.
            LimitError: one of them would exceed the account's limit.
        """
        found = list(dict.fromkeys(map(BlobCid, cids)))
        holds = {key: eviction_hold_for_key(key, writer) for key in keys}
        lines: dict[Hold, bytes] = {}
        durability: Durability = self.bucket or self
        versions: list[Mapping[str, int]] = []
        for hold in set(holds.values()):
            named = [
                each for cid in found if (each := await self._authorize_eviction_hold(cid, hold, writer))
            ]
            versions += await asyncio.gather(
                *(durability.make_durable(*each, limited=bool(writer)) for each in named)
            )
            lines[hold] = "\n".join(f"{cid} {each.owner}".rstrip() for cid, each in named).encode()
        # The oldest version of each key, because it must be valid for all of the blobs.
        expected = dict(sorted((each for found in versions for each in found.items()), reverse=True))
        return NamedBlobs({RECORD_PREFIX + key: lines[hold] for key, hold in holds.items()}, expected)

    async def _authorize_eviction_hold(
        self, cid: BlobCid, hold: Hold, writer: str
    ) -> tuple[BlobCid, Hold] | None:
        """Check that `writer` may protect a blob from eviction, and return the blob's CID and `Hold`.

        Return None if the writer is the node itself and the blob must be skipped.
        """
        fetcher = await self._blobs.ensure_open()
        if not hold.owner:
            owner = await asyncio.to_thread(fetcher.store.session_owner, cid)
            return cid, hold._replace(owner=owner or "")
        readable = await fetcher.is_readable_on_any_node(
            cid, self._blobs.rights_of(writer or hold.owner).viewer
        )
        if readable:
            return cid, hold
        if readable is None or writer:
            raise BrokenError(f"no reachable node has the blob {cid}: send it again")
        return None  # the node copied the CID from a record that the account can forge

    async def make_durable(self, cid: BlobCid, hold: Hold, *, limited: bool) -> Mapping[str, int]:
        """Replicate a blob. See `Durability`."""
        if self._neighbours is None:
            await self.fetch_and_hold(cid, hold, limited=limited)
            return {}
        neighbours = self._neighbours
        refusals: list[LimitError] = []

        holders: set[str] = set()

        async def request(peer: str) -> None:
            member = await neighbours.member(peer)
            try:
                await member.keep(cid=cid.binary, owner=hold.owner, shared=not hold.private, limited=limited)
            except LimitError as error:
                refusals.append(error)
                raise
            holders.add(peer)

        voters = await self._store.voters()
        while True:
            candidates, wanted = _replica_candidates(cid, neighbours.replicas(), voters)
            count, failure = await replicate(candidates, wanted, request)
            if voters:
                count, wanted = len(holders.intersection(voters)), len(voters)
            if count <= wanted // 2:
                await self.on_all_nodes(lambda member: member.withdraw(cid=cid.binary, owner=hold.owner))
                if limited and refusals:
                    raise refusals[0]
                raise BrokenError(
                    f"only {count} of {wanted} nodes could get the blob {cid}: {failure}"
                ).with_code(NOT_REPLICATED)
            voters = await self._store.voters()  # they may have changed during the transfer
            if not voters or len(holders.intersection(voters)) > len(voters) // 2:
                return {}

    async def fetch_and_hold(self, cid: BlobCid, hold: Hold, *, limited: bool = False) -> None:
        """Fetch a blob, and add a hold that protects it from eviction.

        With `limited`, raise `LimitError` if the blob would exceed its owner's storage limit.
        """
        self._unreferenced_since.pop((cid, hold), None)  # a new value is about to name it
        self._committed.discard((cid, hold))
        self._replaced.discard(cid)
        if self._offered is not None and len(self._offered) < _MAX_OFFERED:
            self._offered.add(cid)
        else:
            self._offered = None
        await self._fetch(cid, hold, self._blobs.rights_of(hold.owner).limit if limited else None)
        self.compare_soon()

    def compare_soon(self) -> None:
        """Make the next scan look at this node's holds, because they have changed."""
        self._quiet_until = 0.0

    async def _fetch(self, cid: BlobCid, hold: Hold, limit: int | None = None) -> None:
        fetcher = await self._blobs.ensure_open()
        await fetcher.fetch(
            cid, pin=partial(fetcher.store.add_hold_within_limit, hold=hold, limit=limit), private=True
        )

    async def withdraw(self, cid: BlobCid, owner: str) -> None:
        """Release a saved session soon, unless a value names it."""
        if await _is_saved_session_blob((await self._blobs.ensure_open()).store, cid):
            self._committed.add((cid, Hold(owner, "named", private=True)))
            self._quiet_until = 0.0

    async def on_all_nodes(self, call: Callable[[Member], Awaitable[object]], seconds: float = 0.0) -> None:
        """Make a call to each node of the cluster, and ignore those that fail or are slow."""

        async def request(neighbours: StoreNeighbours, peer: str) -> None:
            with contextlib.suppress(WetwareError, TimeoutError):
                async with asyncio.timeout(seconds or PEER_TIMEOUT_SECONDS):
                    await call(await neighbours.member(peer))

        if (nodes := self._neighbours) is not None:
            await asyncio.gather(*(request(nodes, peer) for peer in (nodes.me, *nodes.others())))

    async def restore(self, cid: BlobCid, hold: Hold, source: BlobSource, catalog: Catalog | None) -> None:
        """Fetch a blob from a backup, and make it durable. With a bucket, it enters it in `catalog`."""
        fetcher = await self._blobs.ensure_open()
        await fetcher.fetch(
            cid, source, pin=partial(fetcher.store.add_hold_within_limit, hold=hold, limit=None), private=True
        )
        if self.bucket is None:
            await self.make_durable(cid, hold, limited=False)
        else:
            await self.bucket.upload(cid, hold, catalog=catalog)
            await self.bucket.release(cid, hold)

    async def forget(self, cid: BlobCid, owner: str) -> None:
        """Stop protecting a blob from eviction on behalf of an account, effective immediately.

        This removes the account's `Hold` records. It does nothing if the blob is a saved session.
        """
        store = (await self._blobs.ensure_open()).store
        if await asyncio.to_thread(store.session_owner, cid) is None:
            await asyncio.to_thread(
                store.discard, cid, lambda hold: hold.owner == owner or hold == LEGACY_HOLD
            )

    async def forget_everywhere(self, cid: BlobCid, owner: str) -> None:
        """Run `forget` on all reachable nodes.

        Unreachable nodes release the blob later, when they find that nothing refers to it.
        """
        neighbours = self._neighbours

        async def request(peer: str) -> None:
            assert neighbours is not None, "it has listed the peer"
            with contextlib.suppress(WetwareError):
                await (await neighbours.member(peer)).forget(cid=cid.binary, owner=owner)

        await asyncio.gather(
            self.forget(cid, owner), *map(request, neighbours.others() if neighbours else ())
        )

    # --- while a value names a blob
    def start_replicating(self, neighbours: StoreNeighbours) -> None:
        """Start replicating the blobs that values in the key-value store refer to."""
        self._neighbours, replica = neighbours, self._store.replica_state
        self._had_replica = replica is not None and bool(replica.member) and not replica.empty
        self._following = asyncio.create_task(
            self._replicate_periodically(), name="blobs that the store names"
        )
        if self.bucket is not None:
            self.bucket.start()

    async def close(self) -> None:
        """Stop replicating."""
        if self._following is not None:
            self._following.cancel()
            await asyncio.wait([self._following])
        self._following = self._neighbours = None

    @property
    def is_catching_up(self) -> bool:
        """Whether this node is a new voter that has not yet tried to fetch every blob that it lacks."""
        # The first comparison can take long: it lists the disk, and waits for the bucket's catalog.
        may_lack = self._scanned_state is None and not self._had_replica and bool(self.references.by_blob())
        return (self._lacks_some or may_lack) and self._is_new_voter

    @property
    def _is_new_voter(self) -> bool:
        return self._store.own.is_voter and self._caught_up_replica != self._store.replica_state

    async def wait_compared(self) -> None:
        """Wait briefly if this node has become a voter before `is_catching_up` could know the references."""
        if self._is_new_voter and not (self._had_replica or self.is_catching_up):
            await self.wait_caught_up()

    async def wait_caught_up(self) -> bool:
        """Wait until this node has tried to fetch every blob that the store's values refer to.

        Return False if that takes more than about a second.
        """
        self._scan_requested.set()
        for _ in range(20):
            if self._caught_up_replica == self._store.replica_state:
                return True
            await asyncio.sleep(0.05)
        return False

    async def hand_over(self, leaving: str, voters: Sequence[str]) -> None:
        """Make `voters` fetch all referenced blobs. Their own scans finish the transfers that take long.

        Raises:
            BrokenError: the voter that is `leaving` has a blob that no majority of them has yet.
        """
        if self._neighbours is None:
            raise BrokenError("this node is starting or stopping: try again")
        source, *targets = [await self._neighbours.member(peer) for peer in (leaving, *voters)]

        async def depends_on_source(cid: BlobCid, hold: Hold) -> bool:
            copies = sum(await asyncio.gather(*(_keeps(target, cid, hold) for target in targets)))
            return copies <= len(targets) // 2 and await _keeps(source, cid, hold)

        await self.references.update(exact=True)
        named = [(cid, hold) for cid, holds in (await self._to_replicate(())).items() for hold in holds]
        for start in range(0, len(named), _HANDOVER_BATCH_BLOBS):
            batch = named[start : start + _HANDOVER_BATCH_BLOBS]
            if any(await asyncio.gather(*(depends_on_source(*each) for each in batch))):
                raise BrokenError(f"{leaving} keeps its vote until the other voters have its blobs")
            await source.copy()  # otherwise a lost connection would pass for blobs that it does not have

    async def _to_replicate(self, held: Collection[tuple[BlobCid, Hold]]) -> dict[BlobCid, set[Hold]]:
        """Return the referenced blobs, without those in the bucket that are not `held` here."""
        if self.bucket is None:
            return self.references.by_blob()
        await self.bucket.wait_for_catalog()
        has = self.bucket.catalog.listing.has
        return {
            cid: needed
            for cid, holds in self.references.by_blob().items()
            if (needed := {hold for hold in holds if (cid, hold) in held or not has(cid, hold)})
        }

    async def _replicate_periodically(self) -> None:
        while True:
            seconds = max(SCAN_INTERVAL_SECONDS, SCAN_SECONDS_PER_BLOB * len(self.references.by_blob()))
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(seconds):
                    await self._scan_requested.wait()
            self._scan_requested.clear()
            try:
                await self._reconcile_blob_replicas()
            except (WetwareError, OSError) as error:
                log.debug("cannot scan the blobs that the store names: %s", error)

    async def _reconcile_blob_replicas(self) -> None:
        assert self._neighbours is not None, "this node is in a cluster"
        copies, now = self._neighbours.replicas(), asyncio.get_running_loop().time()
        if self._neighbours.me not in copies or not any(copy.store for copy in copies.values()):
            return  # this node has no data directory, or there is no store yet
        self._last_seen.update(dict.fromkeys(copies, now))
        self._last_seen = {
            peer: at for peer, at in self._last_seen.items() if now - at < NODE_LOST_AFTER_SECONDS
        }
        me = self._neighbours.me
        identity = copies[me], {copy.store for copy in copies.values()}, self._store.own.divergences
        if identity != self._store_identity:
            self._store_identity = identity
            self.references.invalidate()
        if self._store.own.is_copy and not (await self._store.get([HOME_KEY]))[0]:
            self._store.own.forget_copy()  # or it would stop deletion in a future bucket
        voters = await self._store.voters()
        await self.references.update(exact=me in voters and self._caught_up_replica != copies[me])
        store = (await self._blobs.ensure_open()).store
        state = self.references.generation, identity, voters, set(self._last_seen)
        missing: list[BlobCid] = []
        if state != self._scanned_state or now >= self._quiet_until:
            self._quiet_until = now + MAX_QUIET_SECONDS
            held = await asyncio.to_thread(blobs_held_by_store_values, store)
            await self._adopt_earlier_saves(store, held)
            missing = self._compare(await self._to_replicate(held), held, me, voters, now)
            self._scanned_state = state
        sample = random.sample(self._needed, min(len(self._needed), MAX_CHECKS_PER_SCAN))
        await self._fetch_all(dict.fromkeys([*missing, *self._failed, *sample]))
        if me in voters:
            self._caught_up_replica = copies[me]
        await self._release_unreferenced(store, now)
        await self.references.delete_outdated_records()

    async def _adopt_earlier_saves(self, store: BlobStore, held: set[tuple[BlobCid, Hold]]) -> None:
        """Count the saves from before this node's start as written, so that replaced ones go soon."""
        # An empty store may be a mistake, such as a wrong etcd namespace, which takes time to notice.
        if (offered := self._offered) is not None and (self._had_replica or self.references.by_blob()):
            sessions = await asyncio.to_thread(store.saved_session_digests)
            self._committed |= {
                (cid, hold) for cid, hold in held if cid.hex in sessions and cid not in offered
            }
        self._offered = None

    def _compare(
        self,
        named: dict[BlobCid, set[Hold]],
        held: set[tuple[BlobCid, Hold]],
        me: str,
        voters: Sequence[str | None],
        now: float,
    ) -> list[BlobCid]:
        """Compare this node's holds with the references. Return the blobs that lack a hold."""

        def is_mine(cid: BlobCid) -> bool:
            candidates, wanted = _replica_candidates(cid, self._last_seen, voters)
            return me in candidates[:wanted]

        self._replaced = {cid for cid in (*self._replaced, *self._named) if cid not in named}
        self._named = named
        # A copy that is here already needs all its holds too, or an earlier version's pin stays unclaimed.
        here = {cid for cid, _ in held}
        self._lacks_some = not here.issuperset(named)
        self._needed = [cid for cid in named if cid in here or is_mine(cid)]
        self._failed.intersection_update(self._needed)
        wanted = {(cid, hold) for cid in self._needed for hold in named[cid]}
        self._committed = (self._committed & held) | wanted
        self._unreferenced_since = {each: self._unreferenced_since.get(each, now) for each in held - wanted}
        missing = {cid for cid, _ in wanted - held}
        return [cid for cid in self._needed if cid in missing]

    async def _fetch_all(self, cids: Iterable[BlobCid]) -> None:
        for cid in cids:
            try:
                for hold in self._named[cid]:
                    await self._fetch(cid, hold)
            except (WetwareError, OSError) as error:
                if cid in self._failed:  # otherwise its value may just have been replaced during this scan
                    log.warning("this node could not fetch the referenced blob %s: %s", cid, error)
                self._failed.add(cid)
            else:
                self._failed.discard(cid)

    async def _release_unreferenced(self, store: BlobStore, now: float) -> None:
        due = []
        for (cid, hold), since in list(self._unreferenced_since.items()):
            delay = UNREFERENCED_RETENTION_SECONDS
            if hold.owner and (cid, hold) in self._committed:
                delay = min(delay, RELEASE_DELAY_SECONDS)
            # A replaced state of a function is never read again, and a scan may just have pinned it again.
            if now - since >= delay or (cid in self._replaced and await _is_saved_session_blob(store, cid)):
                due.append((cid, hold))
        if due:
            await self.references.update(exact=True)
            named = self.references.by_blob()
            for cid, hold in due:
                if (cid, hold) in self._unreferenced_since and hold not in named.get(cid, ()):
                    release = store.discard if hold.private and hold.owner else store.release
                    await asyncio.to_thread(release, cid, hold.__eq__)
                    self._unreferenced_since.pop((cid, hold), None)
        self._replaced.clear()


def _replica_candidates(
    cid: BlobCid, peers: Iterable[str], voters: Sequence[str | None]
) -> tuple[list[str], int]:
    """Return the candidate nodes for a blob, voters first, and the desired number of replicas."""
    candidates = sorted(rank_nodes(cid, peers), key=lambda peer: peer not in voters)
    wanted = max(
        len(voters),
        LARGE_CLUSTER_VOTERS if len(candidates) >= LARGE_CLUSTER_MIN_NODES else DEFAULT_VOTER_COUNT,
    )
    return candidates, min(wanted, len(candidates))


async def _keeps(member: Member, cid: BlobCid, hold: Hold) -> bool:
    """Ask a node to hold a blob, and return whether it has the blob shortly afterwards."""
    with contextlib.suppress(WetwareError, TimeoutError):
        async with asyncio.timeout(PEER_TIMEOUT_SECONDS):
            await member.keep(cid=cid.binary, owner=hold.owner, shared=not hold.private)
            return True
    return False


async def _is_saved_session_blob(store: BlobStore, cid: BlobCid) -> bool:
    return await asyncio.to_thread(store.session_owner, cid) is not None


def blobs_held_by_store_values(store: BlobStore) -> set[tuple[BlobCid, Hold]]:
    """Return the holds that protect blobs for stored values. Blocks on disk I/O."""
    return {(cid, hold) for cid, holds in store.all_holds() for hold in holds if hold.kind == "named"}
