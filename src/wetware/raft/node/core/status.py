"""The status of a member."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from wetware.raft.core import Role

__all__ = ["MemberStatus"]


@dataclass(frozen=True, slots=True)
class MemberStatus:
    """The state of a group as one member knows it.

    Attributes:
        id: the member's id.
        role: the member's role in the current term.
        term: the current term.
        leader: the leader's id; 0 if none is known.
        committed: the last index known to be committed.
        applied: the last index that the state machine has applied.
        last_index: the last index of the log.
        first_index: the first index that the log still has.
        snapshot_index: the last index that the log's snapshot covers.
        voters: the voters' ids.
        learners: the ids of non-voting members.
        sessions: the number of client sessions that are retained.
        waiting: the number of pending requests on this member.
    """

    id: int
    role: Role
    term: int
    leader: int
    committed: int
    applied: int
    last_index: int
    first_index: int
    snapshot_index: int
    voters: tuple[int, ...]
    learners: tuple[int, ...]
    sessions: int
    waiting: int
