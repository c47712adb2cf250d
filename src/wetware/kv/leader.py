"""The Raft leader's duties: changing the group's membership, and expiring leases.

Invariants:

1. Each step is a log entry, so a deposed leader that does not know it yet changes nothing.
2. Only the leader ends the leases of other nodes (`lease_expiry.py`).

Tests: `tests/kv/test_cluster_store.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from typing import TYPE_CHECKING, Final, Protocol

from wetware.errors import WetwareError
from wetware.kv.core import group
from wetware.kv.core.group import ReplicaState, next_change
from wetware.kv.core.reserve import ReserveSupport, eligible_replicas
from wetware.kv.lease_expiry import Homes, LeaseExpiry

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from wetware.kv.core.history import HistoryByMember
    from wetware.kv.embedded import EmbeddedEngine

__all__ = ["Leader", "Neighbours"]

_POLL_INTERVAL_SECONDS: Final = 0.5
"""The interval between checks of the membership and the leases."""
REPLACE_MEMBER_AFTER_SECONDS: Final = 5.0
"""How long a member must be unreachable before a newly joined node may replace it."""
_FAILURE_DETECTION_SECONDS: Final = 15.0
"""The maximum time that failure detection takes. A replacement node may join during this time."""
_JOIN_BACKOFF_SECONDS: Final = 3.0

log: Final = logging.getLogger("wetware.store")


class Neighbours(Homes, Protocol):
    """The other nodes of the cluster."""

    def replicas(self) -> Mapping[str, ReplicaState]:
        """Return the replicas of all live nodes with a data directory, including this one, by peer id."""

    def supporting_reserve(self) -> set[str]:
        """Return the live nodes that support the store's reserve."""

    def zones(self) -> Mapping[str, str]:
        """Return the zone of each node that has one, by peer id."""

    def record_replica(self, peer: str, copy: ReplicaState) -> None:
        """Record that a node has a new replica, without waiting for the node's heartbeats to report it."""


class Leader:
    """Manages group membership and lease expiry while this member is the Raft leader.

    Args:
        store: the store's id.
        engine: this member.
        neighbours: the other nodes.
        history: returns the recorded incarnations of each member, which identify the member's node.
    """

    def __init__(
        self,
        store: str,
        engine: EmbeddedEngine,
        neighbours: Neighbours,
        history: Callable[[], HistoryByMember],
    ) -> None:
        self._history = history
        self._arrival_times: dict[str, float] = {}
        self._join_refusals: dict[str, float] = {}
        self._reserve = ReserveSupport()
        self._store = store
        self._engine = engine
        self._neighbours = neighbours
        self._silent_since: dict[int, float] = {}
        self._leases = LeaseExpiry(engine, neighbours)

    async def run(self) -> None:
        """Manage membership and leases whenever this member is the leader, until cancelled."""
        async with asyncio.TaskGroup() as tasks:  # a change of membership can wait long for a frozen node
            tasks.create_task(self._manage_leases())
            await self._manage_membership()

    async def _manage_leases(self) -> None:
        try:
            while True:
                if self._engine.node.member.is_leader():
                    self._leases.update()
                else:
                    self._leases.stop()
                await asyncio.sleep(_POLL_INTERVAL_SECONDS)
        finally:
            self._leases.stop()

    async def _manage_membership(self) -> None:
        while True:
            now = asyncio.get_running_loop().time()
            self._arrival_times = {
                peer: self._arrival_times.get(peer, now) for peer in self._neighbours.replicas()
            }
            await self._open_reserve_if_needed()
            if self._engine.node.member.is_leader():
                try:
                    await self._adjust_raft_membership()
                except WetwareError as error:
                    log.info("cannot change the store's membership: %s", error)
            else:
                self._silent_since.clear()
            await asyncio.sleep(_POLL_INTERVAL_SECONDS)

    # --- membership
    def _members(self) -> set[int]:
        status = self._engine.node.status()
        return {*status.voters, *status.learners}

    async def _open_reserve_if_needed(self) -> None:
        engine, members = self._engine, self._members()
        self._reserve.observe(members, self._neighbours.replicas(), self._neighbours.supporting_reserve())
        if engine.node.member.is_leader() and self._reserve.should_open(engine.keyspace, members):
            with contextlib.suppress(WetwareError):  # repeated at the next check
                await engine.node.barrier()  # the previous leader may have added a member
                if self._members() == members:
                    await engine.open_reserve()
                    log.warning("the store is nearly full, and has opened its reserve for accepted work")

    async def _adjust_raft_membership(self) -> None:
        status, copies = self._engine.node.status(), self._neighbours.replicas()
        now = asyncio.get_running_loop().time()
        living = {copy.member for copy in copies.values() if copy.store == self._store}
        members = {*status.voters, *status.learners}
        self._silent_since = {m: self._silent_since.get(m, now) for m in members - living}
        silent = {member: now - since for member, since in self._silent_since.items()}
        free = [peer for peer, copy in copies.items() if copy.member not in status.voters]
        newest = max((self._arrival_times.get(peer, now) for peer in free), default=None)
        for member, since in self._silent_since.items():
            replaceable = newest is not None and newest > since - _FAILURE_DETECTION_SECONDS
            if (
                replaceable and now - since >= REPLACE_MEMBER_AFTER_SECONDS
            ) or await self._rejoined_without_replica(member, copies):
                silent[member] = group.VOTER_LOST_AFTER_SECONDS
                self._silent_since[member] = (
                    now - group.VOTER_LOST_AFTER_SECONDS
                )  # still lost once its replacement votes
        # A node that refuses to join must not block the others.
        self._join_refusals = {
            peer: at for peer, at in self._join_refusals.items() if now - at < _JOIN_BACKOFF_SECONDS
        }
        copies = {peer: copy for peer, copy in copies.items() if peer not in self._join_refusals}
        copies = eligible_replicas(self._engine.keyspace, copies, self._neighbours.supporting_reserve())
        zones = self._neighbours.zones()
        change = next_change(self._store, status.voters, status.learners, copies, silent, zones)
        if change is None:
            return
        if change.goal == "learner":
            self._join_refusals[change.peer] = now
            joining = await self._neighbours.member(change.peer)
            number = (await joining.join(store=self._store)).member
            del self._join_refusals[change.peer]
            self._neighbours.record_replica(
                change.peer, ReplicaState(self._store, number, self._engine.empty)
            )
            await self._engine.node.add(number, voter=False)
        elif change.goal == "voter":
            await self._engine.node.add(change.member)
        else:
            await self._engine.node.remove(change.member)
        log.info("node %s is now a %s of the store", change.peer or f"{change.member:x}", change.goal)

    async def _rejoined_without_replica(self, member: int, copies: Mapping[str, ReplicaState]) -> bool:
        """Return whether an unreachable Raft member's node is back in the cluster, but has lost its data."""
        incarnations = self._history().get(member)
        if incarnations is None or incarnations.peer not in copies:
            return False
        # Its heartbeat may be stale, so ask it.
        return (await (await self._neighbours.member(incarnations.peer)).copy()).member != member
