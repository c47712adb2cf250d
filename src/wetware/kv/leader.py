"""The Raft leader's duties: changing the group's membership, and expiring leases.

Invariants:

1. Each step is a log entry, so a deposed leader that does not know it yet changes nothing.
2. Only the leader ends the leases of other nodes (`lease_expiry.py`).
3. A live voter is removed only after every other voter has completed a read, so the quorum survives,
   and after a majority of them has its blobs.

Tests: `tests/kv/test_cluster_store.py` and `test_voter_choice.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from functools import partial
from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.errors import BrokenError, WetwareError
from wetware.kv.core import group
from wetware.kv.core.group import Change, ReplicaState, next_change, unfit_candidates
from wetware.kv.core.reserve import needs_reserve
from wetware.kv.lease_expiry import LeaseExpiry
from wetware.kv.voter_paths import VoterPaths

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping, Sequence

    from wetware.kv.core.history import HistoryByMember
    from wetware.kv.embedded import EmbeddedEngine
    from wetware.kv.store_neighbours import StoreNeighbours

    BlobHandover = Callable[[str, Sequence[str]], Awaitable[None]]

__all__ = ["Leader"]

_POLL_INTERVAL_SECONDS: Final = 0.5
"""The interval between checks of the membership and the leases."""
REPLACE_MEMBER_AFTER_SECONDS: Final = 5.0
"""How long a member must be unreachable before a newly joined node may replace it."""
_FAILURE_DETECTION_SECONDS: Final = 15.0
"""The maximum time that failure detection takes. A replacement node may join during this time."""
_JOIN_BACKOFF_SECONDS: Final = 3.0
_JOIN_BACKOFF_FACTOR: Final = 10
"""Extends the backoff by a multiple of the failed attempt's time, or two slow nodes would take all turns."""
RESIGN_AFTER_SECONDS: Final = 10.0
"""How long a voter must abstain before it loses its vote. A short network fault changes nothing."""

log: Final = logging.getLogger("wetware.store")


class _RetryTimes(NamedTuple):
    """When a node that has failed to join is tried again: if the store needs it as a voter, and otherwise."""

    if_needed: float
    usual: float


class Leader:
    """Manages group membership and lease expiry while this member is the Raft leader.

    Args:
        store: the store's id.
        engine: this member.
        neighbours: the other nodes.
        history: returns the recorded incarnations of each member, which identify the member's node.
        hand_over: see `ReferencedBlobs.hand_over`.

    Attributes:
        paths: the network faults that keep nodes from voting.
        passed_over: the nodes that those faults exclude.
    """

    def __init__(
        self,
        store: str,
        engine: EmbeddedEngine,
        neighbours: StoreNeighbours,
        history: Callable[[], HistoryByMember],
        hand_over: BlobHandover,
    ) -> None:
        self._history = history
        self._hand_over = hand_over
        self._next_handover = 0.0
        self._arrival_times: dict[str, float] = {}
        self._retry_times: dict[str, _RetryTimes] = {}
        self._abstaining_since: dict[str, float] = {}
        self.paths = VoterPaths(neighbours)
        self.passed_over: set[str] = set()
        self._store = store
        self._engine = engine
        self._neighbours = neighbours
        self._silent_since: dict[int, float] = {}
        self._leases = LeaseExpiry(engine, neighbours)

    async def run(self) -> None:
        """Manage membership and leases whenever this member is the leader, until cancelled."""
        async with asyncio.TaskGroup() as tasks:  # a change of membership can wait long for a frozen node
            tasks.create_task(self._manage_leases())
            tasks.create_task(self.paths.retest_periodically())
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
            self._abstaining_since = {
                peer: self._abstaining_since.get(peer, now) for peer in self._neighbours.abstaining()
            }
            await self._open_reserve_if_needed()
            try:
                if self._engine.node.member.is_leader():
                    await self._adjust_raft_membership()
                else:
                    self._silent_since.clear()
                    self.paths.retain(())
                await self._resign_if_ordered()
            except WetwareError as error:
                log.info("cannot change the store's membership: %s", error)
            await asyncio.sleep(_POLL_INTERVAL_SECONDS)

    # --- membership

    async def _open_reserve_if_needed(self) -> None:
        if self._engine.node.member.is_leader() and needs_reserve(self._engine.keyspace):
            with contextlib.suppress(WetwareError):  # repeated at the next check
                await self._engine.open_reserve()
                log.warning("the store is nearly full, and has opened its reserve for accepted work")

    async def _adjust_raft_membership(self) -> None:
        status, copies = self._engine.node.status(), self._neighbours.replicas()
        now = asyncio.get_running_loop().time()
        living = {copy.member for copy in copies.values() if copy.store == self._store}
        members = {*status.voters, *status.learners}
        self._silent_since = {m: self._silent_since.get(m, now) for m in members - living}
        silent = {member: now - since for member, since in self._silent_since.items()}
        free = [peer for peer, copy in copies.items() if copy.member not in status.voters]
        free = [peer for peer in free if peer not in self._abstaining_since and peer not in self.passed_over]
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
        if (change := await self._choose_change(copies, silent)) is None:
            return
        started = asyncio.get_running_loop().time()
        try:
            await self._apply(change)
        except WetwareError:  # a node that fails to join must not block the others
            now = asyncio.get_running_loop().time()
            soon = now + _JOIN_BACKOFF_SECONDS
            self._retry_times[change.peer] = _RetryTimes(soon, soon + _JOIN_BACKOFF_FACTOR * (now - started))
            raise

    async def _choose_change(
        self, copies: Mapping[str, ReplicaState], silent: Mapping[int, float]
    ) -> Change | None:
        """Return the next change; None if there is none, or if its node fails the test of its paths."""
        status, now = self._engine.node.status(), asyncio.get_running_loop().time()
        abstaining, zones = set(self._abstaining_since), self._neighbours.zones()
        leaving = {peer for peer, at in self._abstaining_since.items() if now - at >= RESIGN_AFTER_SECONDS}
        choose = partial(
            next_change,
            self._store,
            status.voters,
            status.learners,
            copies,
            silent,
            zones,
            abstaining=leaving,
        )
        change = choose(passed_over=abstaining)
        if change is not None and leaving:
            # Without this, three voters behind one router would leave the only replica to an outside node.
            live = {peer for peer, copy in copies.items() if copy.member in status.voters}
            hidden = {peer for peer, vote in self._neighbours.votes().items() if vote == "undialable"}
            staying = await self.paths.dialled_by_all(leaving & live & hidden, live)
            self._abstaining_since |= dict.fromkeys(staying, asyncio.get_running_loop().time())
            if staying or self._engine.node.status().voters != status.voters:
                return None
        if change is None or change.goal == "gone":
            self.paths.retain(())
            self.passed_over = set()
            return change
        willing = copies.keys() - abstaining
        voters = {peer for peer in willing if copies[peer].member in status.voters}
        learners = {peer for peer in willing if copies[peer].member in status.learners}
        self.paths.retain({self._neighbours.me, *willing})
        self.passed_over = unfit_candidates(self.paths.broken, self._neighbours.me, voters, learners)
        self._retry_times = {p: at for p, at in self._retry_times.items() if now < at.usual and p in copies}
        excluded = {*abstaining, *self.passed_over, *self._retry_times}
        change = choose(passed_over=excluded)
        kept = group.kept_voters(status.voters, silent, {copies[p].member for p in leaving if p in copies})
        # No other node wants the turn: without this, one timeout would cost the store a voter for minutes.
        # With enough voters, counting the failed nodes could add a learner that the next turn removes.
        if change is None and len(kept) < group.DEFAULT_VOTER_COUNT:
            waiting = (peer for peer, at in self._retry_times.items() if now < at.if_needed)
            excluded = {*abstaining, *self.passed_over, *waiting}
            change = choose(passed_over=excluded)
        if change is None or change.goal == "gone":
            return change
        is_fit = await self.paths.test_candidate(change.peer, voters | (learners - excluded))
        return change if is_fit and self._engine.node.member.is_leader() else None

    async def _apply(self, change: Change) -> None:
        if change.goal == "learner":
            joining = await self._neighbours.member(change.peer)
            number = (await joining.join(store=self._store)).member
            self._neighbours.record_replica(
                change.peer, ReplicaState(self._store, number, self._engine.empty)
            )
            await self._engine.node.add(number, voter=False)
        elif change.goal == "voter":
            await self._engine.node.add(change.member)
        else:
            if change.peer:
                await self._check_dispensable(change.peer, change.member)
            await self._engine.node.remove(change.member)
        log.info("node %s is now a %s of the store", change.peer or f"{change.member:x}", change.goal)

    async def _check_dispensable(self, leaving: str, member: int) -> None:
        """Raise `BrokenError` unless the other voters work, and have the blobs of a voter that leaves."""
        voters = self._engine.node.status().voters
        if member in voters:
            peers = {copy.member: peer for peer, copy in self._neighbours.replicas().items()}
            others = [peers.get(each, "") for each in voters if each != member]
            if all(others):
                await self._hand_over_blobs(leaving, others)
            reads = map(self._neighbours.has_quorum, others)  # heartbeats still list one that has just died
            if not all(await asyncio.gather(*reads)) or self._engine.node.status().voters != voters:
                raise BrokenError(f"member {member:x} keeps its vote until all other voters respond")

    async def _hand_over_blobs(self, leaving: str, others: Sequence[str]) -> None:
        clock = asyncio.get_running_loop().time
        if (started := clock()) < self._next_handover:
            raise BrokenError(f"{leaving} keeps its vote until the other voters have its blobs")
        try:
            await self._hand_over(leaving, others)
        except WetwareError:  # an attempt may ask about every blob, so it must not run all the time
            self._next_handover = clock() + max(_JOIN_BACKOFF_SECONDS, clock() - started)
            raise

    async def _resign_if_ordered(self) -> None:
        """Leave the group if this node must never vote, also without a replacement."""
        if self._neighbours.vote is not False:
            return
        status = self._engine.node.status()
        # The leader gets time to add a replacement first.
        is_due = len(status.voters) > 1 and self._neighbours.uptime >= 2 * RESIGN_AFTER_SECONDS
        if status.id in status.learners or (is_due and status.id in status.voters):
            await self._apply(Change("gone", self._neighbours.me, status.id))

    async def _rejoined_without_replica(self, member: int, copies: Mapping[str, ReplicaState]) -> bool:
        """Return whether an unreachable Raft member's node is back in the cluster, but has lost its data."""
        incarnations = self._history().get(member)
        if incarnations is None or incarnations.peer not in copies:
            return False
        # Its heartbeat may be stale, so ask it.
        return (await (await self._neighbours.member(incarnations.peer)).copy()).member != member
