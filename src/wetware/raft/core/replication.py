"""Replication: how a leader sends its log to followers, and when an entry is committed.

Invariants:

1. A leader only appends to its log. It commits only entries of its own term by counting replicas; older
   entries are committed along with them (thesis 3.6.2, figure 3.7).
2. Each follower is sent its missing entries as fast as its `Progress` allows. If its next entry was compacted
   and it was recently active, it gets a snapshot.
3. The leader acknowledges its own entries through storage, so it counts itself only for what is on its disk
   (10.2.1).
4. A new commit index is sent immediately, which saves a follower's clients from waiting for a heartbeat. With
   `announce_commits` off, it is piggybacked on other messages or sent by `announce_commit`, which halves the
   number of messages for back-to-back entries.
5. A paused follower (`RawNode.pause_followers`) gets no new entries until it is resumed, is notified of a
   commit, or answers a heartbeat, so it lags by at most one heartbeat.
6. Uncommitted data is bounded by `max_uncommitted_size`. Empty entries are always accepted, because a leader
   must be able to start its term and to leave a joint membership.

Tested by test_core_replication, test_core_flow and test_core_snapshot in tests/raft/.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from wetware.raft.core.errors import (
    CompactedError,
    OverloadedError,
    ProtocolError,
    SnapshotUnavailableError,
    UnavailableError,
)
from wetware.raft.core.messages import Entry, Message, MessageType, Role, payload_size
from wetware.raft.core.tracker.progress import FlowState, Progress

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence

    from wetware.raft.core.state import RaftState

__all__ = [
    "AppendResult",
    "announce_commit",
    "append",
    "broadcast_append",
    "handle_append_response",
    "handle_heartbeat_response",
    "handle_snapshot_status",
    "handle_unreachable",
    "maybe_commit",
    "pause_followers",
    "send_append",
]


def append(raft: RaftState, entries: Sequence[Entry]) -> None:
    """Append entries to the leader's log, in its term.

    Raises:
        OverloadedError: too many bytes are uncommitted; nothing was appended.
    """
    size = payload_size(entries)
    used, allowed = raft.uncommitted_size, raft.config.max_uncommitted_size
    if used > 0 and size > 0 and used + size > allowed:
        raise OverloadedError(
            f"{used} bytes are uncommitted and {size} more would exceed {allowed}; wait for a commit",
            limit="max_uncommitted_size",
            used=used + size,
            allowed=allowed,
        )
    raft.uncommitted_size = used + size
    log, term = raft.log, raft.term
    index = log.last_index + 1
    log.append(
        [tuple.__new__(Entry, (term, index + i, entry.type, entry.data)) for i, entry in enumerate(entries)]
    )
    raft.send(Message(MessageType.APP_RESP, to=raft.id, index=log.last_index))


def maybe_commit(raft: RaftState) -> bool:
    """Commit the highest entry that a quorum has stored, if that entry is from the current term.

    Return whether the commit index advanced.
    """
    return raft.log.maybe_commit(raft.tracker.committed(), raft.term)


def broadcast_append(raft: RaftState) -> None:
    """Send each follower its missing entries, or at least the commit index."""
    for node_id in raft.tracker.progress:
        if node_id != raft.id and node_id not in raft.paused_followers:
            send_append(raft, node_id)


def pause_followers(raft: RaftState, node_ids: Collection[int]) -> None:
    """Stop sending new entries to the given followers, and resume sending to all other followers.

    A resumed follower is sent its missing entries (rule 5 in the module docstring).
    """
    before = raft.paused_followers
    raft.paused_followers = frozenset(node_ids) - {raft.transferee}
    for node_id in before - raft.paused_followers:
        if node_id in raft.tracker.progress:
            send_append(raft, node_id, if_empty=False)


def send_append(raft: RaftState, to: int, *, if_empty: bool = True) -> bool:
    """Send a follower its missing entries, or a snapshot. Return whether anything was sent.

    Args:
        raft: the leader.
        to: the follower.
        if_empty: send even without entries, to convey the commit index.
    """
    progress = raft.tracker.progress[to]
    log = raft.log
    if progress.paused or (not if_empty and progress.next > log.last_index):
        return False
    before = progress.next - 1
    entries: Sequence[Entry] = ()
    try:
        term = log.term(before)
        # Even with a full window, a heartbeat response triggers an empty append. If all in-flight appends
        # were lost, only its response can reopen the window.
        if progress.state is not FlowState.REPLICATE or not progress.inflights.full:
            entries = log.entries(progress.next, raft.config.max_size_per_message)
    except CompactedError, UnavailableError:
        return _send_snapshot(raft, to, progress)
    if not entries and not if_empty:
        return False
    raft.send(
        Message(MessageType.APP, to=to, index=before, log_term=term, entries=entries, commit=log.committed)
    )
    progress.record_sent_append(len(entries), payload_size(entries), log.committed)
    return True


def _send_snapshot(raft: RaftState, to: int, progress: Progress) -> bool:
    if not progress.active:
        return False
    try:
        snapshot = raft.log.snapshot()
    except SnapshotUnavailableError:
        return False
    state = snapshot.conf_state
    if to not in state.voters + state.voters_outgoing + state.learners:
        # it predates the follower joining and would be ignored; retried after the next heartbeat
        return False
    progress.become_snapshot(snapshot.index)
    raft.send(Message(MessageType.SNAP, to=to, snapshot=snapshot))
    return True


class AppendResult(NamedTuple):
    """The effect of an append response: whether the follower's log and the commit index advanced."""

    progressed: bool = False
    committed: bool = False


def handle_append_response(raft: RaftState, message: Message) -> AppendResult:
    """Handle the answer to an append or a snapshot.

    Raises:
        ProtocolError: the answer acknowledges an entry that was never sent.
    """
    progress = raft.tracker.progress[message.from_]
    progress.active = True
    if message.reject:
        _handle_rejection(raft, message, progress)
        return AppendResult()
    index = message.index
    if index > raft.log.last_index:
        raise ProtocolError(
            f"node {message.from_} acknowledged entry {index}, but the log ends at {raft.log.last_index}"
        )
    # Even without progress, a response shows that a probed follower can accept appends.
    if not progress.acknowledged(index) and not (
        progress.match == index and progress.state is FlowState.PROBE
    ):
        return AppendResult()
    if progress.state is FlowState.REPLICATE:
        progress.inflights.free_to(index)
    elif progress.state is FlowState.PROBE or progress.match + 1 >= raft.log.first_index():
        # After a snapshot it does not matter which one arrived, as long as the log can take over from there.
        progress.become_replicate()
    # what is committed already needs no counting again
    committed = index > raft.log.committed and maybe_commit(raft)
    if raft.config.announce_commits:
        if committed:
            broadcast_append(raft)
        elif message.from_ != raft.id and progress.can_bump_commit(raft.log.committed):
            send_append(raft, message.from_)
    if message.from_ != raft.id and message.from_ not in raft.paused_followers:
        # There may be room for several appends now.
        while send_append(raft, message.from_, if_empty=False):
            pass
    return AppendResult(progressed=True, committed=committed)


def announce_commit(raft: RaftState, index: int, node_ids: Collection[int] | None) -> None:
    """Send the commit index to followers that do not know that `index` is committed.

    If `node_ids` is None, all followers are considered.
    """
    if raft.role is not Role.LEADER:
        return
    for node_id, progress in raft.tracker.progress.items():
        asked = node_id != raft.id and (node_ids is None or node_id in node_ids)
        # not `can_bump_commit`: a paused follower may lack the entries, too, and gets all of them
        if asked and index > progress.sent_commit and send_append(raft, node_id):
            while send_append(raft, node_id, if_empty=False):
                pass


def _handle_rejection(raft: RaftState, message: Message, progress: Progress) -> None:
    """Handle a rejected append by moving the follower's `next` index back (Raft thesis 3.5).

    The follower reports that its term at `reject_hint` is `log_term`, and that its later entries conflict.
    The logs can therefore only match at an index where the leader's term is at most `log_term`.
    """
    probe = message.reject_hint
    if message.log_term:
        probe, _ = raft.log.find_conflict_by_term(message.reject_hint, message.log_term)
    if progress.record_rejection(message.index, probe):
        if progress.state is FlowState.REPLICATE:
            progress.become_probe()
        send_append(raft, message.from_)


def handle_heartbeat_response(raft: RaftState, message: Message) -> None:
    """Handle a heartbeat response: the follower is alive, so retry sending its missing entries."""
    progress = raft.tracker.progress[message.from_]
    progress.active = True
    progress.flow_paused = False
    # Probe even a follower that lacks nothing: only its response resumes replication.
    if progress.match < raft.log.last_index or progress.state is FlowState.PROBE:
        send_append(raft, message.from_)


def handle_snapshot_status(raft: RaftState, message: Message) -> None:
    """Handle the transport's snapshot report, and wait for the follower's response before sending more."""
    progress = raft.tracker.progress[message.from_]
    if progress.state is not FlowState.SNAPSHOT:
        return
    if message.reject:
        progress.pending_snapshot = 0  # it never arrived: probe from what is known
    progress.become_probe()
    progress.flow_paused = True


def handle_unreachable(raft: RaftState, message: Message) -> None:
    """Switch a follower from streaming to probing after a message to it was lost.

    The messages that were sent afterwards were probably lost too.
    """
    progress = raft.tracker.progress[message.from_]
    if progress.state is FlowState.REPLICATE:
        progress.become_probe()
