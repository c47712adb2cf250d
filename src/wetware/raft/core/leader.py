"""Message handling for a leader: accept proposals, maintain leadership, and transfer it on request.

Invariants:

1. A new leader starts its term by appending an empty entry. Only once that commits does it know the commit
   index (thesis 3.6.2, 6.4).
2. The log contains at most one unapplied membership change (4.3). A new leader does not know whether its
   log's tail contains one, so it accepts none until that tail is applied.
3. A leader that hears from no quorum for an election timeout steps down (6.2).
4. During a leadership transfer it accepts no proposals. It aborts the transfer after an election timeout
   (3.10).
5. A joint membership with `auto_leave` is left as soon as it is applied. The proposal is retried after every
   applied entry until it is in the log.

Tested by test_core_replication, test_core_reads, test_core_transfer and test_core_membership in tests/raft/.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.errors import LocalError
from wetware.raft.core import replication
from wetware.raft.core.confchange import ConfChangeProblem, InapplicableChangeError
from wetware.raft.core.config import ReadMode
from wetware.raft.core.errors import ProtocolError, RefusedError
from wetware.raft.core.messages import (
    NO_NODE,
    ConfChange,
    Entry,
    EntryType,
    Message,
    MessageType,
    ReadState,
    Role,
)

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.raft.core.state import RaftState

__all__ = ["MESSAGE_HANDLERS", "become_leader", "leave_joint_if_due", "tick"]


def become_leader(raft: RaftState) -> None:
    """Become the leader of this term, and send an append to every follower."""
    raft.reset(raft.term)
    raft.lead = raft.id
    raft.role = Role.LEADER
    mine = raft.tracker.progress[raft.id]
    mine.become_replicate()
    mine.active = True
    raft.pending_conf_index = raft.log.last_index
    replication.append(raft, [Entry()])
    replication.broadcast_append(raft)


# --- time -------------------------------------------------------------------------------------------------


def tick(raft: RaftState) -> None:
    """Run the leader's timers for one tick. `Raft.tick` has already advanced the counters."""
    raft.heartbeat_elapsed += 1
    if raft.election_elapsed >= raft.config.election_tick:
        raft.election_elapsed = 0
        if raft.config.check_quorum:
            _check_quorum(raft)
            if raft.role is not Role.LEADER:
                return
        raft.transferee = NO_NODE
    if raft.heartbeat_elapsed >= raft.config.heartbeat_tick:
        raft.heartbeat_elapsed = 0
        _broadcast_heartbeat(raft)


def _check_quorum(raft: RaftState) -> None:
    if not raft.tracker.quorum_active():
        raft.become_follower(raft.term, NO_NODE)
        return
    raft.tracker.mark_followers_inactive(raft.id)


def _broadcast_heartbeat(raft: RaftState) -> None:
    """Send a heartbeat to every follower.

    The heartbeat carries the current round number, so that the responses can confirm pending reads.
    """
    context = b""
    if raft.reads.has_unconfirmed_reads or raft.config.read_mode is ReadMode.LEASE:
        context = raft.reads.heartbeat_context(raft.now)
    for node_id, progress in raft.tracker.progress.items():
        if node_id == raft.id:
            continue
        # Cap the commit index at the follower's match index. Beyond that its log may differ, and it would
        # commit the wrong entries.
        commit = min(progress.match, raft.log.committed)
        raft.send(Message(MessageType.HEARTBEAT, to=node_id, commit=commit, context=context))
        progress.sent_commit = commit


# --- proposals --------------------------------------------------------------------------------------------


def _handle_proposal(raft: RaftState, message: Message) -> None:
    if not message.entries:
        raise LocalError("the proposal is empty: it needs at least one entry")
    if raft.id not in raft.tracker.progress:
        raise RefusedError("this node was removed from the membership; propose to another node")
    if raft.transferee != NO_NODE:
        raise RefusedError(
            f"leadership is being transferred to node {raft.transferee}; try again in a moment"
        )
    entries = list(message.entries)
    pending_index = raft.pending_conf_index
    for position, entry in enumerate(entries):
        if entry.type is EntryType.NORMAL:
            continue
        if _accepts_conf_change(
            raft, ConfChange.decode(entry.data), pending_index, local=message.from_ == raft.id
        ):
            pending_index = raft.log.last_index + position + 1
        else:
            entries[position] = Entry()
    replication.append(raft, entries)
    raft.pending_conf_index = pending_index
    replication.broadcast_append(raft)


def _accepts_conf_change(raft: RaftState, change: ConfChange, pending_index: int, *, local: bool) -> bool:
    """Return whether a membership change may be appended to the log.

    Raises:
        InapplicableChangeError: the change would leave no voter, and was proposed on this node.
    """
    if not raft.config.validate_conf_changes:
        return True
    misfit = raft.conf_change_problem(change, pending_index)
    if misfit is ConfChangeProblem.NO_VOTER and local:
        raise InapplicableChangeError(misfit)
    return misfit is None


def leave_joint_if_due(raft: RaftState) -> None:
    """Propose the end of a joint membership, if that membership is applied and has `auto_leave` set."""
    membership = raft.tracker.membership
    if not membership.auto_leave or raft.log.applied < raft.pending_conf_index:
        return
    leave = Entry(type=EntryType.CONF_CHANGE_V2)
    try:
        _handle_proposal(raft, Message(MessageType.PROP, from_=raft.id, entries=[leave]))
    except RefusedError:
        return  # during a transfer: the next leader does it, or this one after aborting


# --- answers ----------------------------------------------------------------------------------------------


def _handle_append_response(raft: RaftState, message: Message) -> None:
    progress = raft.tracker.progress.get(message.from_)
    if progress is None:
        return
    result = replication.handle_append_response(raft, message)
    if result.committed:
        for requester, context in raft.reads.release():
            _begin_read(raft, requester, context)
    if result.progressed and message.from_ == raft.transferee and progress.match == raft.log.last_index:
        _send_timeout_now(raft, raft.transferee)


def _handle_heartbeat_response(raft: RaftState, message: Message) -> None:
    if message.from_ not in raft.tracker.progress:
        return
    replication.handle_heartbeat_response(raft, message)
    if message.context:
        raft.reads.record_ack(message.from_, message.context, raft.now)
        for read in raft.reads.take_confirmed(raft.tracker.membership):
            _respond_to_read(raft, read.requester, read.context, read.index)


def _handle_snapshot_status(raft: RaftState, message: Message) -> None:
    if message.from_ in raft.tracker.progress:
        replication.handle_snapshot_status(raft, message)


def _handle_unreachable(raft: RaftState, message: Message) -> None:
    if message.from_ in raft.tracker.progress:
        replication.handle_unreachable(raft, message)


# --- reads ------------------------------------------------------------------------------------------------


def _handle_read_index(raft: RaftState, message: Message) -> None:
    if len(message.entries) != 1:
        raise ProtocolError(f"a read message has {len(message.entries)} requests; expected exactly one")
    requester, context = message.from_, message.entries[0].data
    if raft.log.matches(raft.log.committed, raft.term):
        _begin_read(raft, requester, context)
    else:
        # The commit index is not reliable until this leader's first entry commits.
        raft.reads.postpone(requester, context)


def _begin_read(raft: RaftState, requester: int, context: bytes) -> None:
    membership = raft.tracker.membership
    index = raft.log.committed
    by_lease = raft.config.read_mode is ReadMode.LEASE and raft.reads.has_lease(
        membership, raft.now, raft.config.lease
    )
    if by_lease or raft.tracker.is_only_voter(raft.id):
        _respond_to_read(raft, requester, context, index)
    elif raft.reads.add(index, requester, context):
        _broadcast_heartbeat(raft)


def _respond_to_read(raft: RaftState, requester: int, context: bytes, index: int) -> None:
    if requester in (NO_NODE, raft.id):
        raft.read_states.append(ReadState(index, context))
    else:
        request = Entry(data=context)
        raft.send(Message(MessageType.READ_INDEX_RESP, to=requester, index=index, entries=[request]))


# --- handing over -----------------------------------------------------------------------------------------


def _transfer_leadership(raft: RaftState, message: Message) -> None:
    transferee = message.from_
    progress = raft.tracker.progress.get(transferee)
    if progress is None or progress.learner or transferee in (raft.id, raft.transferee):
        if transferee == raft.id:
            raft.transferee = NO_NODE  # transfer to itself: abort the pending transfer
        return
    raft.election_elapsed = 0  # the attempt has one election timeout
    raft.transferee = transferee
    raft.paused_followers -= {transferee}
    if progress.match == raft.log.last_index:
        _send_timeout_now(raft, transferee)
    else:
        replication.send_append(raft, transferee)


def _send_timeout_now(raft: RaftState, to: int) -> None:
    raft.reads.lease_void = True
    raft.send(Message(MessageType.TIMEOUT_NOW, to=to))


MESSAGE_HANDLERS: dict[MessageType, Callable[[RaftState, Message], None]] = {
    MessageType.PROP: _handle_proposal,
    MessageType.READ_INDEX: _handle_read_index,
    MessageType.APP_RESP: _handle_append_response,
    MessageType.HEARTBEAT_RESP: _handle_heartbeat_response,
    MessageType.SNAP_STATUS: _handle_snapshot_status,
    MessageType.UNREACHABLE: _handle_unreachable,
    MessageType.TRANSFER_LEADER: _transfer_leadership,
}
