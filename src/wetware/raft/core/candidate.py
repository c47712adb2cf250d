"""Message handling for a candidate or pre-candidate: count votes, and yield to a leader.

Invariants:

1. Only responses to the current campaign count: a late pre-vote response says nothing about the vote.
2. Winning the pre-vote starts the election, and winning the election makes the node leader. Losing either
   makes it a follower in the same term (thesis 3.4, 9.6).
3. A candidate becomes leader only once its own vote is persisted, even if the other votes suffice. Otherwise
   it could lead, crash, forget its vote, win the same votes again, and lead twice in one term with different
   logs (`tests/raft/test_own_vote.py`).
4. A rejection may carry a commit index (`election`, rule 6), which is adopted if the logs match there.
5. A candidate that hears from a leader of its term becomes its follower.

Tested by test_core_election in tests/raft/.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.raft.core import election, follower, leader
from wetware.raft.core.errors import NoLeaderError
from wetware.raft.core.messages import NO_NODE, Message, MessageType, Role
from wetware.raft.core.quorum import Vote

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.raft.core.state import RaftState

__all__ = ["MESSAGE_HANDLERS"]


def _handle_proposal(_raft: RaftState, _message: Message) -> None:
    raise NoLeaderError("an election is under way, so the proposal was dropped; try again when it is over")


def _handle_read_index(_raft: RaftState, _message: Message) -> None:
    raise NoLeaderError("an election is under way, so the read was dropped; try again when it is over")


def _handle_append(raft: RaftState, message: Message) -> None:
    raft.become_follower(message.term, message.from_)
    follower.append(raft, message)


def _handle_heartbeat(raft: RaftState, message: Message) -> None:
    raft.become_follower(message.term, message.from_)
    follower.heartbeat(raft, message)


def _handle_snapshot(raft: RaftState, message: Message) -> None:
    raft.become_follower(message.term, message.from_)
    follower.install_snapshot(raft, message)


def _handle_vote_response(raft: RaftState, message: Message) -> None:
    if raft.role is Role.CANDIDATE:
        _count_vote(raft, message)


def _handle_pre_vote_response(raft: RaftState, message: Message) -> None:
    if raft.role is Role.PRE_CANDIDATE:
        _count_vote(raft, message)


def _count_vote(raft: RaftState, message: Message) -> None:
    log = raft.log
    if message.reject and message.commit > log.committed and log.matches(message.commit, message.log_term):
        # The newly committed entries may change the voters: apply them first, then campaign again.
        log.commit_to(message.commit)
        raft.become_follower(raft.term, NO_NODE)
        return
    raft.tracker.record_vote(message.from_, granted=not message.reject)
    result = raft.tracker.tally()
    if result is Vote.WON:
        if raft.role is Role.PRE_CANDIDATE:
            election.campaign(raft)
        elif raft.id in raft.tracker.votes:
            leader.become_leader(raft)
    elif result is Vote.LOST:
        raft.become_follower(raft.term, NO_NODE)


MESSAGE_HANDLERS: dict[MessageType, Callable[[RaftState, Message], None]] = {
    MessageType.APP: _handle_append,
    MessageType.HEARTBEAT: _handle_heartbeat,
    MessageType.SNAP: _handle_snapshot,
    MessageType.PROP: _handle_proposal,
    MessageType.READ_INDEX: _handle_read_index,
    MessageType.VOTE_RESP: _handle_vote_response,
    MessageType.PRE_VOTE_RESP: _handle_pre_vote_response,
}
