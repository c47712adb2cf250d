"""This node's replica of the cluster's store, if the node has a data directory.

Invariants:

1. `core/group.py` decides when a replica must yield to another store. This module carries that out.
2. A node that has used a store with data never creates another one while it is partitioned from it. Otherwise
   neither store would accept writes once the partition heals.
3. A replica whose disk has failed is reopened after `REOPEN_AFTER_SECONDS`, which shows what was really
   written. Until then, the node uses the replicas of other nodes, if there are any.

Tests: `tests/kv/test_nodes_of_a_store.py` and `test_failing_disks.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import time
from typing import TYPE_CHECKING, Any, Final

from wetware.base.versions import describe_outdated
from wetware.errors import STORE_STOPPED, BrokenError, LocalError, RemoteError, WetwareError
from wetware.kv.copy_fence import CopyFence, FencedClientServer
from wetware.kv.core.group import EXTERNAL_STORES, ReplicaState, must_drop_replica
from wetware.kv.core.keyspace import State
from wetware.kv.core.revision_skips import revision_after_gap
from wetware.kv.embedded import EmbeddedEngine, describe_failure, encode_initial_snapshot
from wetware.kv.leader import Leader
from wetware.kv.replica_directory import Identity, ReplicaDirectory, new_member_id, new_store_id
from wetware.kv.replica_guard import ReplicaGuard, RetirementDecision

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Mapping
    from pathlib import Path

    from wetware.kv.leader import BlobHandover
    from wetware.kv.store_neighbours import StoreNeighbours
    from wetware.schema.raft_capnp import Raft

__all__ = ["LocalReplica"]

REOPEN_AFTER_SECONDS: Final = 5.0
"""The minimum time between attempts to open a failed replica."""

log: Final = logging.getLogger("wetware.store")


class LocalReplica:
    """This node's replica of the store.

    Args:
        data: the node's data directory; None if this node holds no replica.
        hand_over: see `ReferencedBlobs.hand_over`.

    Attributes:
        engine: the replica's Raft member; None while there is no replica.
        guard: detects whether the replica was rolled back or cloned; None without a replica, or outside a
            cluster.
        leader: performs the leader's duties; None if `guard` is.
        fence: delays requests if the replica is a copy; None if `engine` is.
        divergences: the number of replicas that were moved to a backup directory because their history may
            have diverged from the store's history.
        abandoned_revision: the highest revision that such a replica may have issued; see `fencing.py`.
        known_store_id: the id of the last store with data that this node has used; empty if there is none.
        is_stopped: whether the replica must stay closed; see `stop`.
    """

    def __init__(self, data: Path | None, hand_over: BlobHandover) -> None:
        self._hand_over = hand_over
        self.engine: EmbeddedEngine | None = None
        self.guard: ReplicaGuard | None = None
        self.leader: Leader | None = None
        self.fence: CopyFence | None = None
        self.divergences = 0
        self.abandoned_revision = 0
        self.is_stopped = False
        self._closed_state = ReplicaState()
        self._directory = None if data is None else ReplicaDirectory(data)
        self._identity: Identity | None = None
        self.known_store_id = "" if self._directory is None else self._directory.last_store_id()
        self._open_lock = asyncio.Lock()  # without it, two concurrent calls would create two stores
        self._neighbours: StoreNeighbours | None = None
        self._leader_task: asyncio.Task[None] | None = None
        self._opened_at = 0.0  # limits how often a failing replica is reopened

    # --- lifecycle
    async def open(self) -> None:
        """Open the replica, if there is one."""
        if self._directory is not None and self._directory.identity() is not None:
            await self.open_or_create()

    def join(self, neighbours: StoreNeighbours) -> None:
        """Join a cluster."""
        self._neighbours = neighbours
        self._start_cluster_tasks()

    async def stop(self) -> None:
        """Close the replica, and refuse to open it again until `is_stopped` is reset.

        Otherwise a late request would find the log still locked, or reopen it with nobody left to close it.
        """
        self.is_stopped = True
        async with self._open_lock:
            await self.close()
            self._neighbours = None

    def check_not_stopped(self) -> None:
        """Raise `BrokenError` if `stop` was called."""
        if self.is_stopped:
            problem = "this node is stopping: use another node, or start this one again"
            raise BrokenError(problem).with_code(STORE_STOPPED)

    @contextlib.asynccontextmanager
    async def _opening(self) -> AsyncIterator[None]:
        """Hold the right to open, replace or reopen the replica."""
        async with self._open_lock:
            self.check_not_stopped()
            yield

    async def close(self) -> None:
        """Close the replica. The next request opens it again."""
        # While it is reopened, the node still claims its replica: else the leader would replace it.
        self._closed_state = self.state or ReplicaState()
        engine, self.engine, self.guard, self.leader = self.engine, None, None, None
        self.fence = None
        leading, self._leader_task = self._leader_task, None
        if leading is not None:
            leading.cancel()
            await asyncio.wait([leading])
        if engine is not None:
            await engine.stop()

    async def _close_and_discard(self) -> None:
        """Close the replica and free its data. Otherwise each reopening would add a copy of the store."""
        engine = self.engine
        await self.close()
        if engine is not None:
            engine.discard()

    # --- state
    @property
    def is_enabled(self) -> bool:
        """Whether this node can hold a replica."""
        return self._directory is not None

    @property
    def is_copy(self) -> bool:
        """See `ReplicaDirectory.is_copy`."""
        return self._directory is not None and self._directory.is_copy

    def forget_copy(self) -> None:
        """See `ReplicaDirectory.forget_copy`."""
        if self._directory is not None:
            self._directory.forget_copy()

    @property
    def state(self) -> ReplicaState | None:
        """The state to report to other nodes; None if this node cannot hold a replica."""
        if self._directory is None:
            return None
        if self._identity is None:
            return ReplicaState()
        if self.engine is None:
            return self._closed_state
        return ReplicaState(self._identity.store, self._identity.member, self.engine.empty)

    @property
    def is_voter(self) -> bool:
        """Whether this node is a Raft voter, according to the membership in its own log."""
        return self.engine is not None and self.engine.node.id in self.engine.node.member.conf_state.voters

    @property
    def abstains(self) -> bool:
        """Whether this node must not become a voter."""
        return self._neighbours is not None and self._neighbours.me in self._neighbours.abstaining()

    @property
    def replaced_store_ids(self) -> tuple[str, ...]:
        """The ids of the stores that this node's store has replaced."""
        return () if self._identity is None else self._identity.replaced

    @property
    def failure(self) -> str:
        """Why the replica has failed, such as a full disk; empty if it works."""
        failure = None if self.engine is None else self.engine.node.failure
        return "" if failure is None else describe_failure(failure)

    def problems(self) -> list[str]:
        """Return the replica's problems that need an operator's attention."""
        aside = {} if self._directory is None else self._directory.replica_backups()
        found = [_replica_backup_message(path, reason) for path, reason in aside.items()]
        if self.guard is not None:
            found += map(self.guard.describe, self.guard.conflicts)
        if self.leader is not None:
            found += self.leader.paths.warnings()
        if self.is_voter and self._neighbours is not None and self._neighbours.vote is False:
            found.append(
                "this node has --no-vote, but votes until the store is safe without it: if that takes more "
                "than a minute, start all other voters, or another node with --data"
            )
        return [self.failure, *found] if self.failure else found

    def raft(self, store: str, member: int) -> Any:
        """Return the Raft capability for a remote member to call, or for a client if `member` is 0."""
        if self._identity is None or self.engine is None or self._identity.store != store:
            raise BrokenError(f"this node has no replica of the store {store[:8]}")
        if not member and self.fence is not None and self.fence.is_pending:
            return FencedClientServer(self.engine, self.fence)
        return self.engine.node.peer(member) if member else self.engine.node.client

    def record_cluster_store_id(self, copies: Mapping[str, ReplicaState]) -> None:
        """Record the id of the cluster's store, so that this node never creates a second store.

        Without the record, that could happen during a network partition.
        """
        stores = {copy.store for copy in copies.values() if copy.store and not copy.empty}
        if stores and self.known_store_id not in stores:
            self.known_store_id = min(stores)
            if self._directory is not None:
                self._directory.save_store_id(self.known_store_id)

    def _record_store_of_outdated_nodes(self) -> None:
        """Remember their store, so that this node creates none while they are stopped for their upgrade."""
        has_data = self.state is not None and not self.state.empty
        if self._neighbours is not None and not self.known_store_id and not has_data:
            copies = self._neighbours.outdated_replicas().items()
            self.record_cluster_store_id(
                {peer: copy for peer, copy in copies if copy.store not in EXTERNAL_STORES}
            )

    def check_no_replica_is_outdated(self) -> None:
        """Raise `BrokenError` if outdated nodes have a replica of a store, or could create one."""
        if self._neighbours is not None and (outdated := self._neighbours.outdated_replicas()):
            self._record_store_of_outdated_nodes()
            raise BrokenError(describe_outdated(outdated))

    def check_known_store_is_reachable(self, copies: Mapping[str, ReplicaState]) -> None:
        """Raise `BrokenError` if the cluster has or may have a store, and `copies` has no replica of it."""
        if all(copy.empty for copy in copies.values()):
            self.check_no_replica_is_outdated()
        known = self.known_store_id
        # Empty replicas count too: after a start, a replica reports data until it has applied its log.
        if known and all(copy.empty and copy.store != known for copy in copies.values()):
            raise BrokenError(
                f"no node with a replica of the store {known[:8]} is reachable: restart them, or check the "
                "network; only if they are lost for good, create an empty store with `ww kv recover`"
            )

    # --- opening and replacing
    async def open_or_create(self) -> EmbeddedEngine:
        """Return the running engine. If the node has no replica, create a new store.

        Raises:
            BrokenError: the replica has failed, or the store that this node used before is unreachable.
        """
        assert self._directory is not None, "only nodes with a data directory open a replica"
        had_replica = self._identity is not None
        async with self._opening():
            if self.failure and asyncio.get_running_loop().time() - self._opened_at >= REOPEN_AFTER_SECONDS:
                log.warning("%s", self.failure)
                await self._close_and_discard()
            if self.failure:
                raise BrokenError(self.failure)
            if self.engine is None:
                identity = self._directory.identity()
                if identity is None:
                    if had_replica:  # it was set aside while this call waited: do not create a second store
                        raise BrokenError("this node is rejoining the store: try again")
                    self.check_known_store_is_reachable({})
                    identity = Identity(new_store_id(), new_member_id(), founder=True)
                    self._directory.create(identity)
                await self._open(identity)
            assert self.engine is not None, "it was opened"
            return self.engine

    async def _open(self, identity: Identity, content: bytes = b"") -> None:
        assert self._directory is not None, "a replica has a directory"

        async def lookup(member: int) -> Raft | None:
            return None if self.guard is None else await self.guard.link(member)

        engine = EmbeddedEngine(
            identity.member, lookup, log=self._directory.log(), founder=identity.founder, content=content
        )
        with contextlib.suppress(WetwareError, OSError):  # a replica on a full disk must still open
            if self._directory.record_place():
                log.warning(
                    "this node's data directory was copied or moved. If all replicas of the store are old "
                    "copies, later writes are lost. The store skips versions to keep fencing tokens "
                    "increasing"
                )
        await engine.start()
        self._identity, self.engine = identity, engine
        self.fence = CopyFence(engine, self._directory, self.check_no_replica_is_outdated)
        self._opened_at = asyncio.get_running_loop().time()
        self._start_cluster_tasks()

    def _start_cluster_tasks(self) -> None:
        """Start the `ReplicaGuard` and `Leader` tasks, which run while the replica is open."""
        if self._neighbours is not None and self.engine is not None and self._identity is not None:
            assert self._directory is not None, "a replica has a directory"
            guard = self.guard = ReplicaGuard(self._identity, self.engine, self._directory, self._neighbours)
            self.leader = Leader(
                self._identity.store, self.engine, self._neighbours, lambda: guard.history, self._hand_over
            )
            self._leader_task = asyncio.create_task(self.leader.run(), name="duties of the store's leader")
            self._neighbours.announce()

    async def recover(self, content: bytes = b"") -> str:
        """Start a new store with the data of this node's replica, and return the new store's id.

        A restore passes the `content` of its backup instead.

        Raises:
            LocalError: this node has no replica, and other nodes may have one.
        """
        self.check_no_replica_is_outdated()
        async with self._opening():
            engine, old = self.engine, self._identity
            if self._directory is None or (old is None and not self.known_store_id):
                raise LocalError("no reachable node has a replica of the store: start a node with a replica")
            await self.close()
            previous = self.known_store_id if old is None else old.store
            # An empty store replaces no other. Otherwise a recovery on a partitioned spare would make the
            # healthy replicas set their data aside once the partition heals.
            is_successor = old is not None or bool(content)
            replaced = (*self.replaced_store_ids, previous) if is_successor else ()
            if not content and engine is not None:
                # Only now: the old group must never see these revisions.
                last = engine.keyspace.revision
                engine.keyspace.skip_revisions(revision_after_gap(last, time.time()) - last)
                content = await engine.snapshot_bytes()
            if not content:
                revision = revision_after_gap(0, time.time())
                content = encode_initial_snapshot(State(revision, 0, {}, {}, (revision, [])))
            identity = Identity(new_store_id(), new_member_id(), founder=True, replaced=replaced)
            self._directory.create(identity)
            self._directory.save_store_id("")
            self.known_store_id = ""
            await self._open(identity, content)
        log.warning("the store %s was replaced by the new store %s", previous[:8], identity.store[:8])
        return identity.store

    async def create_replica(self, store: str) -> int:
        """Create an empty replica of a store, and return its new member id.

        Raises:
            RemoteError: this node has no data directory, abstains, or already has a replica with data.
        """
        if self._directory is None:
            raise RemoteError("this node has no data directory, so it cannot hold a replica")
        if self.abstains:
            raise RemoteError("this node has --no-vote or cannot be dialled, so it takes no replica")
        async with self._opening():
            copy = self.state
            # Also for the same store: the caller may be an old copy. `check` decides what is set aside.
            if copy is not None and not copy.empty:
                raise RemoteError(f"this node already has a non-empty replica of the store {copy.store[:8]}")
            await self.close()
            identity = Identity(store, new_member_id(), founder=False)
            self._directory.create(identity)
            await self._open(identity)
        return identity.member

    async def check(self) -> None:
        """Move this replica to a backup directory if another store or replica takes precedence over it."""
        self._record_store_of_outdated_nodes()
        mine, neighbours, guard = self.state, self._neighbours, self.guard
        if mine is None or guard is None or neighbours is None:
            return
        if guard.is_connected_to_revoked_node:
            await self._retire_replica(guard, None)
            return
        for peer, other in neighbours.replicas().items():
            if other.store and other.store != mine.store:
                with contextlib.suppress(WetwareError):
                    theirs = await neighbours.query_replica(peer)
                    mine = self.state or mine  # a write may have arrived meanwhile
                    if must_drop_replica(mine, *theirs, known_store=self.known_store_id):
                        log.warning("this node's store is being replaced by the store of node %s", peer)
                        reason = f"the store was replaced by that of {peer}, which may lack its last writes"
                        await self._retire_replica(guard, RetirementDecision("" if mine.empty else reason))
                        return
        if (verdict := await guard.check()) is not None:
            await self._retire_replica(guard, verdict)

    async def _retire_replica(self, guard: ReplicaGuard, verdict: RetirementDecision | None) -> None:
        """Close the replica, and move it to a backup directory as the guard has decided in `verdict`.

        If there is no such decision, or the rival store has lost its quorum, the replica is reopened instead.
        """
        async with self._opening():
            engine, identity = self.engine, self._identity
            if self.guard is not guard or engine is None or identity is None:
                return
            assert self._directory is not None, "a replica has a directory"
            assert self._neighbours is not None, "a guard exists only in a cluster"
            await self.close()
            if verdict is None or (verdict.rival and await guard.quorum_seen_by(verdict.rival) is None):
                await self._open(identity)
                return
            if verdict.reason:
                space = engine.keyspace
                reason = f"{verdict.reason} (version {space.revision}, {len(space)} keys)"
                log.warning("%s", _replica_backup_message(self._directory.move_to_backup(reason), reason))
                self.divergences += 1
                status = engine.node.status()  # each entry that it has not applied may be one more revision
                self.abandoned_revision = space.revision + max(status.last_index - status.applied, 0)
            else:
                self._directory.move_to_backup()
            self._identity = None
            self._neighbours.announce()


def _replica_backup_message(path: str, reason: str) -> str:
    return f"a replica of the store was set aside in {path}: {reason}. Delete it once you have checked it"
