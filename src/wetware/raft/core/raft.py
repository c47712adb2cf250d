"""The parts of a Raft node that all roles share: handling of ticks, messages and membership changes.

Invariants:

1. A message with a higher term moves this node to that term as a follower. A message with a lower term
   changes nothing, but may be answered so that its sender learns the current term (thesis 3.3).
2. Pre-votes do not change terms. A granted pre-vote carries the term that was requested (9.6).
3. With `check_quorum`, a follower that hears a leader does not vote, whatever the term (4.2.3, 6.4.1), unless
   the election is a leadership transfer (3.10).
4. Acknowledgements and votes are sent only after the state that they promise is persisted (3.8). With lease
   reads, this also applies to heartbeat responses: a node must remember its term, so that it knows after a
   restart that it may have promised not to vote.
5. A node votes for at most one candidate per term, and persists the vote with the term.
6. The election timeout is randomized at each change of term or role, in [election_tick, 2 * election_tick -
   1] (3.4).

The state is in `state`. The modules `leader`, `candidate` and `follower` contain each role's message
handlers, as functions on that state.

Tested by test_core_election and test_core_membership in tests/raft/.
"""

from __future__ import annotations

from wetware.raft.core import candidate, election, follower, leader, replication
from wetware.raft.core.confchange import Membership, apply
from wetware.raft.core.config import ReadMode
from wetware.raft.core.messages import (
    NO_NODE,
    ConfChange,
    ConfState,
    Message,
    MessageType,
    Role,
    Snapshot,
    entries_size,
    payload_size,
)
from wetware.raft.core.state import RaftState

__all__ = ["Raft"]

_VOTE_REQUESTS = frozenset({MessageType.VOTE, MessageType.PRE_VOTE})
_LEADER_MESSAGE_TYPES = frozenset({MessageType.APP, MessageType.HEARTBEAT, MessageType.SNAP})

_HANDLERS_BY_ROLE = {
    Role.FOLLOWER: follower.MESSAGE_HANDLERS,
    Role.PRE_CANDIDATE: candidate.MESSAGE_HANDLERS,
    Role.CANDIDATE: candidate.MESSAGE_HANDLERS,
    Role.LEADER: leader.MESSAGE_HANDLERS,
}


class Raft(RaftState):
    """The consensus algorithm of one Raft node. See `RawNode` for the arguments and the interface."""

    __slots__ = ()

    def tick(self) -> None:
        """Advance the logical clock by one tick."""
        self.now += 1
        self.election_elapsed += 1
        if self.role is Role.LEADER:
            leader.tick(self)
        elif self.promotable() and self.election_elapsed >= self.election_timeout:
            self.election_elapsed = 0
            election.campaign_if_eligible(self)

    # --- messages -----------------------------------------------------------------------------------------

    def step(self, message: Message) -> None:
        """Process a message; see `RawNode.step`."""
        kind = message.type
        if message.term != self.term and message.term:
            if message.term < self.term:
                self._step_lower_term(message)
                return
            if not self._step_higher_term(message):
                return
        handler = _HANDLERS_BY_ROLE[self.role].get(kind)
        if handler is not None:
            handler(self, message)
        elif kind in _VOTE_REQUESTS:
            election.handle_vote_request(self, message)
        elif kind is MessageType.STORAGE_APPEND_RESP:
            self._on_stored(message)
        elif kind is MessageType.STORAGE_APPLY_RESP:
            if message.entries:
                self._on_applied(message.entries[-1].index, entries_size(message.entries))
                self.uncommitted_size = max(self.uncommitted_size - payload_size(message.entries), 0)
        elif kind is MessageType.HUP and not (
            self.config.read_mode is ReadMode.LEASE and self.has_recent_leader_contact()
        ):
            election.campaign_if_eligible(self)

    def _step_higher_term(self, message: Message) -> bool:
        """Handle a message from a higher term, adopting that term if required.

        Return whether the message should be processed further.
        """
        kind = message.type
        if (
            kind in _VOTE_REQUESTS
            and message.context != election.TRANSFER_CONTEXT
            and self.has_recent_leader_contact()
        ):
            return False
        granted_pre_vote = kind is MessageType.PRE_VOTE_RESP and not message.reject
        if kind is not MessageType.PRE_VOTE and not granted_pre_vote:
            self.become_follower(message.term, message.from_ if kind in _LEADER_MESSAGE_TYPES else NO_NODE)
        return True

    def _step_lower_term(self, message: Message) -> None:
        """Drop a message from a lower term.

        Send a response if the sender would otherwise never learn the current term.
        """
        kind = message.type
        if kind is MessageType.APP or kind is MessageType.HEARTBEAT:
            # This node has incremented its term, but voters that still hear the old leader ignore it. The
            # response makes that leader step down, so one election reunites them. Without `check_quorum` or
            # `pre_vote`, a vote request already has that effect.
            if self.config.check_quorum or self.config.pre_vote:
                self.send(Message(MessageType.APP_RESP, to=message.from_))
        elif kind is MessageType.PRE_VOTE:
            # Terms may have advanced while pre-candidates wait. Without a response, two of them could wait
            # forever.
            self.send(Message(MessageType.PRE_VOTE_RESP, to=message.from_, term=self.term, reject=True))
        elif kind is MessageType.STORAGE_APPEND_RESP and message.snapshot is not None:
            # Entries acknowledged under a lower term may have been replaced since; a snapshot holds
            # committed state and cannot.
            self._on_snapshot_applied(message.snapshot)

    # --- storage ------------------------------------------------------------------------------------------

    def _on_stored(self, message: Message) -> None:
        if message.index:
            self.log.stored_to(message.index, message.log_term)
        if message.snapshot is not None:
            self._on_snapshot_applied(message.snapshot)

    def _on_snapshot_applied(self, snapshot: Snapshot) -> None:
        self.log.record_snapshot_applied(snapshot)
        self._on_applied(snapshot.index)

    def _on_applied(self, index: int, size: int = 0) -> None:
        self.log.applied_to(max(index, self.log.applied), size)
        if self.role is Role.LEADER:
            leader.leave_joint_if_due(self)

    # --- membership ---------------------------------------------------------------------------------------

    def apply_conf_change(self, change: ConfChange) -> ConfState:
        """Apply a committed membership change; see `RawNode.apply_conf_change`."""
        self.paused_followers = frozenset()
        if not self.config.announce_commits:
            # a node that this change removes would never learn of it otherwise
            replication.announce_commit(self, self.log.committed, None)
        self.switch_membership(apply(self.tracker.membership, change))
        return self.tracker.conf_state()

    def switch_membership(self, membership: Membership) -> None:
        """Switch to a membership, and send new followers their missing entries."""
        self.tracker.switch_membership(membership, self.log.last_index)
        if self.role is not Role.LEADER:
            return
        progress = self.tracker.progress.get(self.id)
        if progress is None or progress.learner:
            if self.config.step_down_on_removal:
                self.become_follower(self.term, NO_NODE)
            return
        if replication.maybe_commit(self):
            # A smaller quorum may have committed more.
            replication.broadcast_append(self)
        else:
            # Newcomers need not wait for the next proposal or heartbeat.
            for node_id in self.tracker.progress:
                if node_id != self.id:
                    replication.send_append(self, node_id, if_empty=False)
        if self.transferee not in membership.all_voters():
            self.transferee = NO_NODE
