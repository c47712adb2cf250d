"""Elections: when a node may campaign, and how votes are requested and granted.

Invariants:

1. A candidate votes for itself, but like any other vote, that counts only once it is persisted (thesis 3.8).
2. A node votes for at most one candidate per term, and only if that candidate's log is at least as up to date
   as its own (3.6.1).
3. A pre-candidate asks whether it would win, without incrementing its term (9.6). Granting a pre-vote is not
   binding: it resets no timer and is not persisted.
4. A node with committed but unapplied membership changes does not campaign: it may no longer be a voter, or
   may need different votes.
5. A learner votes if asked, because the candidate may learn of its promotion first (4.2.1).
6. A former voter that rejects a vote request includes its commit index. Otherwise, after a leader removes
   itself from a group of two, the other node could be stuck: not knowing that the removal is committed, it
   needs the former leader's vote, which is refused because of that node's longer log.

Tested by test_core_election and test_last_voter in tests/raft/.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.raft.core.messages import NO_NODE, EntryType, Message, MessageType, Role

if TYPE_CHECKING:
    from wetware.raft.core.state import RaftState

__all__ = ["TRANSFER_CONTEXT", "campaign", "campaign_if_eligible", "handle_vote_request"]

TRANSFER_CONTEXT = b"transfer"
"""The context of a vote request that is part of a leadership transfer."""


def campaign_if_eligible(raft: RaftState, *, transfer: bool = False) -> None:
    """Start an election, unless this node is already the leader or is not eligible.

    No election starts while the node has membership changes that it has not applied yet.
    """
    if raft.role is Role.LEADER or not raft.promotable() or _has_unapplied_conf_change(raft):
        return
    if raft.config.pre_vote and not transfer:
        _become_pre_candidate(raft)
        _request_votes(raft, MessageType.PRE_VOTE, MessageType.PRE_VOTE_RESP, raft.term + 1, b"")
    else:
        campaign(raft, TRANSFER_CONTEXT if transfer else b"")


def campaign(raft: RaftState, context: bytes = b"") -> None:
    """Increment the term and request votes."""
    raft.reset(raft.term + 1)
    raft.vote = raft.id
    raft.role = Role.CANDIDATE
    _request_votes(raft, MessageType.VOTE, MessageType.VOTE_RESP, raft.term, context)


def _become_pre_candidate(raft: RaftState) -> None:
    # Neither term nor vote nor timer changes.
    raft.tracker.votes = {}
    raft.lead = NO_NODE
    raft.role = Role.PRE_CANDIDATE


def _has_unapplied_conf_change(raft: RaftState) -> bool:
    log = raft.log
    pages = log.scan(log.applied + 1, log.committed + 1, raft.config.max_applying_size)
    return any(entry.type is not EntryType.NORMAL for page in pages for entry in page)


def _request_votes(
    raft: RaftState, request: MessageType, response: MessageType, term: int, context: bytes
) -> None:
    log = raft.log
    for voter in sorted(raft.tracker.membership.all_voters()):
        if voter == raft.id:
            # delivered back to this node once term and vote are persisted
            raft.send(Message(response, to=voter, term=term))
        else:
            raft.send(
                Message(
                    request,
                    to=voter,
                    term=term,
                    index=log.last_index,
                    log_term=log.last_term(),
                    context=context,
                )
            )


def handle_vote_request(raft: RaftState, message: Message) -> None:
    """Respond to a vote request for the current term, or a pre-vote request for this or a later term."""
    pre_vote = message.type is MessageType.PRE_VOTE
    response = MessageType.PRE_VOTE_RESP if pre_vote else MessageType.VOTE_RESP
    free = (
        raft.vote == message.from_  # repeated: the answer may have been lost
        or (raft.vote == NO_NODE and raft.lead == NO_NODE)
        or (pre_vote and message.term > raft.term)
    )
    if free and raft.log.is_up_to_date(message.index, message.log_term):
        # A granted pre-vote carries the requested term. This node's own term may be lower, and the response
        # would be ignored.
        raft.send(Message(response, to=message.from_, term=message.term))
        if not pre_vote:
            raft.election_elapsed = 0
            raft.vote = message.from_
    else:
        refusal = Message(response, to=message.from_, term=raft.term, reject=True)
        if raft.log.committed and raft.id not in raft.tracker.membership.all_voters():
            refusal.commit = raft.log.committed
            refusal.log_term = raft.log.term(refusal.commit)
        raft.send(refusal)
