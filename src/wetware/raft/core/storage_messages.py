"""The messages between a node and its storage threads: append and apply requests, and their responses.

With synchronous storage writes, the node delivers the responses to itself after each `Ready` is handled.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.errors import InternalError
from wetware.raft.core.messages import (
    APPEND_THREAD,
    APPLY_THREAD,
    EMPTY_HARD_STATE,
    Entry,
    HardState,
    Message,
    MessageType,
    Snapshot,
)

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.raft.core.state import RaftState

__all__ = [
    "storage_append_message",
    "storage_append_response",
    "storage_apply_message",
    "storage_apply_response",
]


def storage_append_response(raft: RaftState, snapshot: Snapshot | None) -> Message | None:
    """Build the acknowledgement that the log is stored up to its current end.

    The acknowledgement always carries the current term and the last entry, even if that entry was passed to
    storage earlier. The term guards against a stale acknowledgement: if the log was overwritten and now ends
    with the same entry again, the older acknowledgement has a lower term and is dropped.
    """
    stored = not raft.log.has_unstable_entries()
    if stored and snapshot is None:
        return None
    message = Message(
        MessageType.STORAGE_APPEND_RESP,
        to=raft.id,
        from_=APPEND_THREAD,
        term=raft.term,
        snapshot=snapshot,
    )
    if not stored:
        message.index = raft.log.last_index
        message.log_term = raft.log.last_term()
    return message


def storage_append_message(
    node_id: int,
    entries: Sequence[Entry],
    hard_state: HardState | None,
    snapshot: Snapshot | None,
    responses: Sequence[Message],
) -> Message:
    """Build the message that asks the append thread to store entries, hard state and a snapshot.

    The thread delivers `responses` after the write.
    """
    term, vote, commit = hard_state or EMPTY_HARD_STATE
    return Message(
        MessageType.STORAGE_APPEND,
        to=APPEND_THREAD,
        from_=node_id,
        term=term,
        vote=vote,
        commit=commit,
        entries=entries,
        snapshot=snapshot,
        responses=responses,
    )


def storage_apply_message(node_id: int, committed: Sequence[Entry]) -> Message:
    """Build the request to apply committed entries."""
    return Message(
        MessageType.STORAGE_APPLY,
        to=APPLY_THREAD,
        from_=node_id,
        entries=committed,
        responses=[storage_apply_response(node_id, committed)],
    )


def storage_apply_response(node_id: int, committed: Sequence[Entry]) -> Message:
    """Build the acknowledgement that committed entries were applied."""
    if not committed:
        raise InternalError("nothing was applied, so there is nothing to acknowledge")
    return Message(MessageType.STORAGE_APPLY_RESP, to=node_id, from_=APPLY_THREAD, entries=committed)
