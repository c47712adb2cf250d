"""The members of a group, their progress, and their votes.

Invariants:

1. `progress` has exactly the members of `membership`, in the order of their ids: iteration is therefore
   deterministic.
2. Only a member's first response to a vote request counts; a node cannot change its vote within a term.
3. Learners have progress but no vote (thesis 4.2.1).

Tested by test_core_quorum in tests/raft/.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.raft.core.confchange import EMPTY_MEMBERSHIP, Membership
from wetware.raft.core.quorum import Vote, joint_quorum_index, joint_vote
from wetware.raft.core.tracker.inflights import Inflights
from wetware.raft.core.tracker.progress import Progress

if TYPE_CHECKING:
    from wetware.raft.core.messages import ConfState

__all__ = ["Tracker"]


class Tracker:
    """Tracks a group's members, their replication progress, and their votes.

    Args:
        max_inflight_messages: the maximum number of in-flight appends per follower.
        max_inflight_bytes: the maximum in-flight bytes per follower, or zero for no limit.
    """

    __slots__ = ("_max_inflight_bytes", "_max_inflight_messages", "membership", "progress", "votes")

    def __init__(self, max_inflight_messages: int, max_inflight_bytes: int) -> None:
        self._max_inflight_messages = max_inflight_messages
        self._max_inflight_bytes = max_inflight_bytes
        self.membership: Membership = EMPTY_MEMBERSHIP
        self.progress: dict[int, Progress] = {}
        self.votes: dict[int, bool] = {}

    def _new_progress(self, match: int, next_index: int, *, learner: bool, active: bool) -> Progress:
        inflights = Inflights(self._max_inflight_messages, self._max_inflight_bytes)
        return Progress(match, next_index, inflights, learner=learner, active=active)

    def switch_membership(self, membership: Membership, last_index: int) -> None:
        """Switch to a new membership.

        The leader probes each new member starting at the end of the log. New members count as active at
        first, because the leader could otherwise fail its next quorum check before they can respond.
        """
        before = self.progress
        self.membership = membership
        self.progress = {}
        for node_id in sorted(membership.ids()):
            learner = node_id in membership.learners
            progress = before.get(node_id)
            if progress is None:
                progress = self._new_progress(0, max(last_index, 1), learner=learner, active=True)
            progress.learner = learner
            self.progress[node_id] = progress

    def reset(self, self_id: int, last_index: int) -> None:
        """Reset votes and progress for a new term."""
        self.votes = {}
        for node_id, progress in self.progress.items():
            match = last_index if node_id == self_id else 0
            self.progress[node_id] = self._new_progress(
                match, last_index + 1, learner=progress.learner, active=False
            )

    def conf_state(self) -> ConfState:
        """Return the membership in the form in which it is stored and sent."""
        return self.membership.conf_state()

    def is_only_voter(self, node_id: int) -> bool:
        """Return whether this node is the only voter."""
        membership = self.membership
        return not membership.joint and membership.voters == {node_id}

    def committed(self) -> int:
        """Return the highest index that a quorum holds."""
        progress = self.progress
        membership = self.membership
        return joint_quorum_index(membership.voters, membership.outgoing, lambda voter: progress[voter].match)

    def record_vote(self, node_id: int, *, granted: bool) -> None:
        """Record a vote, unless that node has already voted."""
        self.votes.setdefault(node_id, granted)

    def tally(self) -> Vote:
        """Return the outcome of the vote so far."""
        return joint_vote(self.membership.voters, self.membership.outgoing, self.votes)

    def quorum_active(self) -> bool:
        """Return whether a quorum was heard from since the last `mark_followers_inactive`."""
        active = {node_id: progress.active for node_id, progress in self.progress.items()}
        return joint_vote(self.membership.voters, self.membership.outgoing, active) is Vote.WON

    def mark_followers_inactive(self, self_id: int) -> None:
        """Mark all followers as inactive, to start a new quorum check. This node always stays active."""
        for node_id, progress in self.progress.items():
            progress.active = node_id == self_id
