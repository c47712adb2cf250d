"""The progress of one follower, as its leader sees it.

Invariants:

1. `match` < `next`. The follower is known to hold the leader's log up to `match`; the next append begins at
   `next`.
2. Three states::

                   rejected, or reported unreachable
             ┌────────────────────────────────────────┐
             ▼                                        │
           PROBE ──────── acknowledged ─────────► REPLICATE
             │  ▲                                     │
     needs   │  └── snapshot reported (ok or not) ◄─┐ │ needs what was compacted
    what was │                                      │ ▼
   compacted └──────────────────────────────────► SNAPSHOT ── acknowledged, log reaches on ──► REPLICATE

   - PROBE: `next` is a guess. One append with entries at a time, until it is answered.
   - REPLICATE: `next` runs ahead of `match` by what is in flight, as long as the window has room.
   - SNAPSHOT: nothing is sent until the snapshot at `pending_snapshot` is reported or acknowledged.
3. A paused follower gets at most one append per answered heartbeat: this detects that the follower has
   recovered, without flooding it.
4. A response that does not match the most recent append is stale, and is ignored.
5. `sent_commit` is the commit index that the follower will have learned if nothing gets lost. An append
   without entries is sent only if it would advance the follower's commit index.

Source: thesis 3.5 (next and match index, consistency check), 10.2.1 (pipelining).

Tested by test_core_quorum and test_core_flow in tests/raft/.
"""

from __future__ import annotations

import enum
from typing import TYPE_CHECKING, NamedTuple

from wetware.errors import InternalError

if TYPE_CHECKING:
    from wetware.raft.core.tracker.inflights import Inflights

__all__ = ["FlowState", "Progress", "ProgressStatus"]


class FlowState(enum.Enum):
    """The replication state of a follower."""

    PROBE = "probe"
    REPLICATE = "replicate"
    SNAPSHOT = "snapshot"


class ProgressStatus(NamedTuple):
    """A copy of a follower's progress. `inflight` is the number of unacknowledged appends."""

    state: FlowState
    match: int
    next: int
    learner: bool
    paused: bool
    pending_snapshot: int
    active: bool
    inflight: int
    inflight_full: bool


class Progress:
    """The progress of one follower.

    Args:
        match: the last index that the follower is known to hold.
        next: the index at which the next append begins.
        inflights: an empty window for the appends in flight.
        learner: whether the follower is a learner.
        active: whether the follower was heard from since the last check for a quorum.
    """

    __slots__ = (
        "active",
        "flow_paused",
        "inflights",
        "learner",
        "match",
        "next",
        "pending_snapshot",
        "sent_commit",
        "state",
    )

    def __init__(
        self,
        match: int,
        next: int,  # noqa: A002 - the paper's name
        inflights: Inflights,
        *,
        learner: bool,
        active: bool,
    ) -> None:
        self.state = FlowState.PROBE
        self.match = match
        self.next = next
        self.sent_commit = 0
        self.pending_snapshot = 0
        self.flow_paused = False
        self.active = active
        self.learner = learner
        self.inflights = inflights

    @property
    def paused(self) -> bool:
        """Whether sending to the follower is currently blocked."""
        return self.flow_paused or self.state is FlowState.SNAPSHOT

    def status(self) -> ProgressStatus:
        """Return a copy of the progress."""
        return ProgressStatus(
            state=self.state,
            match=self.match,
            next=self.next,
            learner=self.learner,
            paused=self.paused,
            pending_snapshot=self.pending_snapshot,
            active=self.active,
            inflight=len(self.inflights),
            inflight_full=self.inflights.full,
        )

    # --- changes of state ---------------------------------------------------------------------------------

    def _enter_state(self, state: FlowState) -> None:
        self.state = state
        self.flow_paused = False
        self.pending_snapshot = 0
        self.inflights.clear()

    def become_probe(self) -> None:
        """Start probing for the end of the follower's log.

        Probing starts after the snapshot if one was sent, and otherwise after `match`.
        """
        behind = self.pending_snapshot if self.state is FlowState.SNAPSHOT else 0
        self._enter_state(FlowState.PROBE)
        self.next = max(self.match, behind) + 1
        self.sent_commit = min(self.sent_commit, self.next - 1)

    def become_replicate(self) -> None:
        """Start streaming entries to the follower, beginning at `match + 1`."""
        self._enter_state(FlowState.REPLICATE)
        self.next = self.match + 1

    def become_snapshot(self, index: int) -> None:
        """Wait for the snapshot at `index` to arrive."""
        self._enter_state(FlowState.SNAPSHOT)
        self.pending_snapshot = index
        self.next = index + 1
        self.sent_commit = index

    # --- what is sent -------------------------------------------------------------------------------------

    def record_sent_append(self, count: int, size: int, commit: int) -> None:
        """Record a sent append with `count` entries, `size` bytes of data and this commit index."""
        if self.state is FlowState.REPLICATE:
            if count:
                self.next += count
                self.inflights.add(self.next - 1, size)
            # The append that fills the window, or goes out while it is full, is a probe: wait for an answer.
            self.flow_paused = self.inflights.full
        elif self.state is FlowState.PROBE:
            if count:
                self.flow_paused = True
        else:
            raise InternalError("an append was sent to a follower that is waiting for a snapshot")
        self.sent_commit = commit

    def can_bump_commit(self, commit: int) -> bool:
        """Whether an append without entries could advance the follower's commit index.

        See rule 5 in the module docstring.
        """
        return commit > self.sent_commit and self.sent_commit < self.next - 1

    # --- what is answered ---------------------------------------------------------------------------------

    def acknowledged(self, index: int) -> bool:
        """Record that the follower holds the log up to `index`. Return False if the response is stale."""
        if index <= self.match:
            return False
        self.match = index
        self.next = max(self.next, index + 1)
        self.flow_paused = False
        return True

    def record_rejection(self, index: int, hint: int) -> bool:
        """Record that the follower rejected the append that follows `index`.

        Return False if the rejection is stale (rule 4 in the module docstring).

        Args:
            index: the index of the entry that precedes the rejected entries.
            hint: the highest index at which the follower's log may match.
        """
        if self.state is FlowState.REPLICATE:
            if index <= self.match:
                return False
            self.next = self.match + 1
        else:
            if index != self.next - 1:
                return False
            self.next = max(min(index, hint + 1), self.match + 1)
            self.flow_paused = False
        self.sent_commit = min(self.sent_commit, self.next - 1)
        return True
