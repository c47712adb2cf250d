"""Message handling for a follower: replicate the leader's log, and forward requests to the leader.

Invariants:

1. Any message from the leader of this term resets the election timer.
2. An append is answered with the last matching index; a rejected one with a hint that skips whole terms
   (thesis 3.5).
3. Requests that arrive while no leader is known are refused to the caller, or dropped if they were forwarded.

Tested by test_core_replication in tests/raft/.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from wetware.raft.core import election
from wetware.raft.core.config import ReadMode
from wetware.raft.core.errors import NoLeaderError, ProtocolError, RefusedError
from wetware.raft.core.messages import NO_NODE, Message, MessageType, ReadState

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.raft.core.state import RaftState

__all__ = ["MESSAGE_HANDLERS", "append", "heartbeat", "install_snapshot"]


def _record_leader_contact(raft: RaftState, message: Message) -> None:
    raft.election_elapsed = 0
    raft.lead = message.from_


def _handle_append(raft: RaftState, message: Message) -> None:
    _record_leader_contact(raft, message)
    append(raft, message)


def _handle_heartbeat(raft: RaftState, message: Message) -> None:
    _record_leader_contact(raft, message)
    heartbeat(raft, message)


def _handle_snapshot(raft: RaftState, message: Message) -> None:
    _record_leader_contact(raft, message)
    install_snapshot(raft, message)


def append(raft: RaftState, message: Message) -> None:
    """Append the entries in the leader's message, and send a response.

    Raises:
        ProtocolError: the message contradicts entries that this node has committed. Nothing was appended.
    """
    log = raft.log
    answer = Message(MessageType.APP_RESP, to=message.from_)
    if message.index < log.committed:
        answer.index = log.committed  # a stale message: all its entries are already here
    elif log.maybe_append(message.index, message.log_term, message.entries, message.commit):
        answer.index = message.index + len(message.entries)
    else:
        hint = min(message.index, log.last_index)
        answer.index = message.index
        answer.reject = True
        answer.reject_hint, answer.log_term = log.find_conflict_by_term(hint, message.log_term)
    raft.send(answer)


def heartbeat(raft: RaftState, message: Message) -> None:
    """Handle the leader's heartbeat: update the commit index, and echo the context in the response.

    Raises:
        ProtocolError: the leader believes that this follower has acknowledged entries that its log lacks.
    """
    raft.log.commit_to(message.commit)
    raft.send(Message(MessageType.HEARTBEAT_RESP, to=message.from_, context=message.context))


def install_snapshot(raft: RaftState, message: Message) -> None:
    """Install a snapshot unless the log already covers it, and respond with the resulting index.

    Raises:
        ProtocolError: there is no snapshot in the message, or its membership contradicts itself.
    """
    if message.snapshot is None:
        raise ProtocolError("a snapshot message contains no snapshot")
    raft.restore(message.snapshot)
    raft.send(Message(MessageType.APP_RESP, to=message.from_, index=raft.log.committed))


def _handle_proposal(raft: RaftState, message: Message) -> None:
    if raft.lead == NO_NODE:
        raise NoLeaderError("no leader is known, so the proposal was dropped; try again after the election")
    if not raft.config.forward_proposals:
        raise RefusedError(f"this node does not forward proposals; propose to the leader, node {raft.lead}")
    _forward_to_leader(raft, message)


def _forward_to_leader(raft: RaftState, message: Message) -> None:
    raft.send(replace(message, to=raft.lead))


def _handle_read_index(raft: RaftState, message: Message) -> None:
    if raft.lead == NO_NODE:
        raise NoLeaderError("no leader is known, so the read was dropped; try again after the election")
    _forward_to_leader(raft, message)


def _handle_read_index_response(raft: RaftState, message: Message) -> None:
    if len(message.entries) != 1:
        raise ProtocolError(f"a read response answers {len(message.entries)} requests; expected exactly one")
    raft.read_states.append(ReadState(message.index, message.entries[0].data))


def _handle_leadership_transfer(raft: RaftState, message: Message) -> None:
    if raft.lead != NO_NODE:
        _forward_to_leader(raft, message)


def _handle_timeout_now(raft: RaftState, _message: Message) -> None:
    # The leader requested this election, so it disrupts nothing and needs no pre-vote (thesis 3.10).
    election.campaign_if_eligible(raft, transfer=True)


def _handle_forget_leader(raft: RaftState, _message: Message) -> None:
    if raft.config.read_mode is not ReadMode.LEASE:
        raft.lead = NO_NODE


MESSAGE_HANDLERS: dict[MessageType, Callable[[RaftState, Message], None]] = {
    MessageType.APP: _handle_append,
    MessageType.HEARTBEAT: _handle_heartbeat,
    MessageType.SNAP: _handle_snapshot,
    MessageType.PROP: _handle_proposal,
    MessageType.READ_INDEX: _handle_read_index,
    MessageType.READ_INDEX_RESP: _handle_read_index_response,
    MessageType.TRANSFER_LEADER: _handle_leadership_transfer,
    MessageType.TIMEOUT_NOW: _handle_timeout_now,
    MessageType.FORGET_LEADER: _handle_forget_leader,
}
