"""Keeps old, cloned and diverged replicas out of the Raft group (see `core/history.py`).

Invariants:

1. Replicas with conflicting histories exchange no Raft messages.
2. A conflicting replica is set aside only in favor of one that has a quorum. If both have one, the one with
   more voters stays, then the one with more writes. The node then rejoins as a new member.
3. A replica is closed before the final check of its rival, so two replicas never yield to each other.

Tests: `tests/kv/test_operator_actions.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.base.uninterrupted import shield
from wetware.errors import BrokenError, WetwareError
from wetware.kv.core.history import IncarnationHistory, decode, diverged_members, encode, merge_histories
from wetware.kv.replica_directory import new_incarnation_token

if TYPE_CHECKING:
    from wetware.kv.core.history import HistoryByMember
    from wetware.kv.embedded import EmbeddedEngine
    from wetware.kv.replica_directory import Identity, ReplicaDirectory
    from wetware.kv.store_neighbours import StoreNeighbours
    from wetware.schema.raft_capnp import Raft

__all__ = ["Quorum", "ReplicaGuard", "RetirementDecision"]

CHECKPOINT_INTERVAL_SECONDS: Final = 5.0
PROBE_TIMEOUT_SECONDS: Final = 1.0
NO_QUORUM_GRACE_SECONDS: Final = 2.0
"""How long a replica must lack a quorum before it is set aside. This is longer than an election."""

log: Final = logging.getLogger("wetware.store")


class Quorum(NamedTuple):
    """The state of the Raft group, as reported by a replica that has just confirmed its quorum."""

    voters: int
    applied: int
    members: set[int]
    leadership: tuple[int, int]


class RetirementDecision(NamedTuple):
    """A decision to stop using this node's replica and move it to a backup directory.

    Attributes:
        reason: the report for the operator; empty if discarding the replica loses no data.
        rival: the node that must still have a quorum after the replica is closed; empty for none.
    """

    reason: str
    rival: str = ""


class ReplicaGuard:
    """Detects rolled-back or cloned replicas, by comparing the replicas' records of every member's restarts.

    Attributes:
        history: the recorded incarnations (starts) of each Raft member.
        conflicts: the members whose incarnation histories conflict, keyed by the peer that disagrees.
    """

    def __init__(
        self,
        identity: Identity,
        engine: EmbeddedEngine,
        directory: ReplicaDirectory,
        neighbours: StoreNeighbours,
    ) -> None:
        self._identity, self._engine = identity, engine
        self._directory, self._neighbours = directory, neighbours
        self.history = directory.history()
        self.conflicts: dict[str, set[int]] = {}
        self._synced_replicas: set[tuple[str, int]] = set()  # replicas that know this history
        self._linked_peers: set[str] = set()
        self._history_lock = asyncio.Lock()
        self._checkpoint = asyncio.get_running_loop().time(), engine.node.status().last_index
        self._no_quorum_since: float | None = None
        mine = self.history.get(identity.member, IncarnationHistory())
        started = mine.with_new_incarnation(
            new_incarnation_token(), neighbours.me, neighbours.name(neighbours.me)
        )
        with contextlib.suppress(WetwareError):  # the disk is full: never announce an unsaved start
            directory.save_history(self.history | {identity.member: started})
            self.history[identity.member] = started

    async def _save_history(self, history: HistoryByMember) -> None:
        with contextlib.suppress(WetwareError):
            await asyncio.to_thread(self._directory.save_history, history)
            self.history = history

    async def receive(self, peer: str, member: int, data: bytes) -> bool:
        """Merge another replica's record of restarts into the local one. Return False if they conflict."""
        theirs = decode(data)
        async with self._history_lock:
            if forked := diverged_members(self.history, theirs) | ({member} & {self._identity.member}):
                if peer not in self.conflicts:
                    log.warning("%s", self.describe(peer))
                self.conflicts[peer] = forked
                return False
            self.conflicts.pop(peer, None)
            known = self.history.get(member, IncarnationHistory()).peer or peer
            if known != peer and self._neighbours.is_store_member(known, self._identity.store, member):
                return False  # a clone: recording its start would make the original look like an old copy
            # `member` may come from a stale heartbeat, so a clone can also respond under another member id.
            cloned = {each for each, incarnations in theirs.items() if self._is_clone(each, incarnations)}
            if any(theirs[each].peer == peer for each in cloned):
                return False
            theirs = {each: theirs[each] for each in theirs.keys() - (cloned - {self._identity.member})}
            status = self._engine.node.status()
            history = merge_histories(
                self.history, theirs, {status.id, member, *status.voters, *status.learners}
            )
            if history != self.history:
                await self._save_history(history)
            return True

    def _is_clone(self, member: int, incarnations: IncarnationHistory) -> bool:
        """Return whether a node was cloned from another node, and that original is still running.

        Args:
            member: the member ID that the node claims.
            incarnations: the node's record of the times that its replica was started.
        """
        known = self.history.get(member)
        if known is None or known.peer == incarnations.peer or not incarnations.equals_or_continues(known):
            return False
        return self._neighbours.is_store_member(known.peer, self._identity.store, member)

    def describe(self, peer: str) -> str:
        """Explain to the operator how this replica's record of restarts conflicts with that of `peer`."""
        return (
            f"this node's replica of the store conflicts with that of {peer}: a data directory was restored "
            "from an old copy, or cloned. If no side regains a quorum, run `ww kv recover` on the newest"
        )

    async def _exchange_and_compare_histories(self, peer: str, member: int) -> bool:
        remote, (store, me, *_) = await self._neighbours.member(peer), self._identity
        answer = await remote.compare(
            store=store, member=me, peer=self._neighbours.me, history=encode(self.history)
        )
        return await self.receive(peer, member, bytes(answer.history)) and answer.accepted

    async def link(self, member: int) -> Raft | None:
        """Open a Raft connection to another member.

        Raises `BrokenError` if the incarnation histories conflict.
        """
        store, neighbours = self._identity.store, self._neighbours
        peers = [peer for peer, copy in neighbours.replicas().items() if copy[:2] == (store, member)]
        if not peers:
            return None
        known = self.history.get(member, IncarnationHistory()).peer
        peer = min(peers, key=lambda each: (each in self.conflicts, each != known))
        if not await self._exchange_and_compare_histories(peer, member):
            raise BrokenError(self.describe(peer))
        self._linked_peers.add(peer)
        return (await (await neighbours.member(peer)).raft(store=store, member=self._identity.member)).raft

    @property
    def is_connected_to_revoked_node(self) -> bool:
        """Whether this Raft member is connected to a node that the policy no longer admits."""
        return not self._linked_peers.isdisjoint(self._neighbours.unadmitted_peers())

    async def quorum_seen_by(self, peer: str) -> Quorum | None:
        """Return the Raft group's state at a node, or None if that node cannot confirm a quorum."""
        with contextlib.suppress(WetwareError, TimeoutError):
            async with asyncio.timeout(PROBE_TIMEOUT_SECONDS):
                raft = await self._neighbours.replica_connector(peer).raft()
                await raft.get(key=b"")
                now = (await raft.status()).status
                return Quorum(
                    len(now.voters), now.applied, {*now.voters, *now.learners}, (now.leader, now.term)
                )
        return None

    async def _exchange_histories_with_timeout(self, peer: str, member: int) -> None:
        with contextlib.suppress(WetwareError, TimeoutError):
            async with asyncio.timeout(PROBE_TIMEOUT_SECONDS):
                if await shield(self._compare_ignoring_errors(peer, member)):
                    self._synced_replicas.add((peer, member))

    async def _compare_ignoring_errors(self, peer: str, member: int) -> bool:
        try:
            return await self._exchange_and_compare_histories(peer, member)
        except WetwareError:
            return False

    async def check(self) -> RetirementDecision | None:
        """Compare the recorded restarts with the other replicas, and decide whether to discard this one."""
        node, neighbours, now = self._engine.node, self._neighbours, asyncio.get_running_loop().time()
        copies = neighbours.replicas().items()
        others = {p: c.member for p, c in copies if c.store == self._identity.store and p != neighbours.me}
        last = node.status().last_index
        at, index = self._checkpoint
        if others and last != index and now - at >= CHECKPOINT_INTERVAL_SECONDS and node.id in self.history:
            async with self._history_lock:  # exposes copies that were taken while the node ran
                await self._save_history(self.history | {node.id: self.history[node.id].with_checkpoint()})
            self._checkpoint, self._synced_replicas = (now, last), set()
        self._synced_replicas = {
            each for each in self._synced_replicas & others.items() if each[0] not in self.conflicts
        }
        await asyncio.gather(
            *(
                self._exchange_histories_with_timeout(*each)
                for each in others.items()
                if each not in self._synced_replicas
            )
        )
        self.conflicts = {peer: forked for peer, forked in self.conflicts.items() if peer in others}
        if node.lost_entries:
            return RetirementDecision("it is an old copy: it lacks entries that it had acknowledged")
        if node.member.removed:
            return RetirementDecision("")
        # A learner never times out on its leader, so `has_leader` does not show that it was removed.
        if not others or (self._engine.has_leader and not self.conflicts and node.id in node.status().voters):
            self._no_quorum_since = None
            return None
        return await self._decide_retirement(others, now)

    async def _decide_retirement(self, others: dict[str, int], now: float) -> RetirementDecision | None:
        """Decide whether to discard this replica.

        There are two reasons to discard it: its record of restarts conflicts with another replica's, or it
        was removed from the Raft group.

        If the records conflict, this replica is discarded only if the other replica has a quorum.
        """
        me, member = self._neighbours.me, self._identity.member
        mine = await self.quorum_seen_by(me)
        self._no_quorum_since = None if mine else self._no_quorum_since or now
        if mine is None and now - (self._no_quorum_since or now) < NO_QUORUM_GRACE_SECONDS:
            return None
        for peer in list(others if mine is None else self.conflicts):
            if (theirs := await self.quorum_seen_by(peer)) is None:
                continue
            status = self._engine.node.status()
            if peer not in self.conflicts:
                if (
                    member not in theirs.members
                    and status.last_index
                    and (peer, others[peer]) in self._synced_replicas
                ):
                    return RetirementDecision("", peer)
                continue
            if mine is None:
                # An old copy from the time when it was the only voter has a quorum by itself.
                yields = theirs.voters > 1 or len(status.voters) <= 1
            elif mine.leadership == theirs.leadership and others[peer] != member:
                yields = member in self.conflicts[peer]
            else:
                yields = (mine.voters, mine.applied, me) < (theirs.voters, theirs.applied, peer)
            if yields:
                return RetirementDecision(
                    f"its history conflicts with that of {peer}, because a data directory was restored from "
                    "an old copy or cloned; it may hold acknowledged writes that the store lacks",
                    peer,
                )
        return None
