"""The leader's queue of requested membership changes, and the choice of the next step.

Invariants:

1. A request is a goal ("this node is a voter", "this node is gone"), and the next step is derived from the
   current membership alone. So lost steps are retried, requests are idempotent, and a new leader needs no
   state.
2. Only one step is in progress at a time (thesis 4.1), but several new members can catch up concurrently.
3. A new member starts as a learner, and becomes a voter only when it has nearly caught up. A voter without
   the log would count toward quorums without being able to help (thesis 4.2.1).
4. A new member that misses its deadline is removed again, unless it was a member before the request.
5. The last voter is never removed. A request with a different goal for the same node overrides the earlier
   one.
6. A member that has been silent for the configured time is removed, provided that the responsive voters are a
   majority and at least `min_voters` remain.
7. A change is acknowledged only when a later entry is committed, since a majority of the new members then
   knows that it is in effect. Otherwise losing the leader could leave the others with the old membership, in
   which they may not be a majority.

Tests: `tests/raft/test_node_membership.py`.
"""

from __future__ import annotations

import enum
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

from wetware.raft.core import ConfChange
from wetware.raft.core.errors import ConfChangeError
from wetware.raft.node.errors import MembershipTimeoutError

if TYPE_CHECKING:
    from collections.abc import Mapping

    from wetware.errors import WetwareError
    from wetware.raft.core import ConfState
    from wetware.raft.core.tracker.progress import ProgressStatus

__all__ = ["DeadMembers", "Goal", "MembershipQueue", "UnacknowledgedChanges", "is_member"]


class Goal(enum.Enum):
    """The role that a node should have in the group."""

    VOTER = "voter"
    LEARNER = "learner"
    GONE = "gone"


def is_member(state: ConfState, node_id: int) -> bool:
    """Return whether a node is a voter or a learner."""
    return node_id in state.voters or node_id in state.voters_outgoing or node_id in state.learners


@dataclass(slots=True)
class _MembershipRequest:
    goal: Goal
    tokens: list[tuple[Any, float]] = field(default_factory=list)
    is_new_member: bool = False
    undo: bool = False


class MembershipQueue:
    """The membership changes that were requested from a leader.

    Args:
        catch_up_gap: how many entries a new member may be behind when it becomes a voter.
    """

    def __init__(self, *, catch_up_gap: int) -> None:
        self._catch_up_gap = catch_up_gap
        self._requests: dict[int, _MembershipRequest] = {}

    def __len__(self) -> int:
        return len(self._requests)

    def request_change(
        self, token: Any, node_id: int, goal: Goal, deadline: float, state: ConfState
    ) -> list[tuple[Any, WetwareError]]:
        """Queue a request for a membership change.

        If the new request overrides a conflicting one, return that request's tokens, each with an error.
        """
        known = self._requests.get(node_id)
        overridden: list[tuple[Any, WetwareError]] = []
        if known is not None and known.goal is goal and not known.undo:
            known.tokens.append((token, deadline))
            return []
        is_new_member = not is_member(state, node_id)
        if known is not None:
            is_new_member = known.is_new_member and not known.undo
            reason = ConfChangeError(f"a later request makes node {node_id} {goal.value} instead")
            overridden = [(old, reason) for old, _ in known.tokens]
        self._requests[node_id] = _MembershipRequest(goal, [(token, deadline)], is_new_member)
        return overridden

    def take_fulfilled_requests(self, state: ConfState) -> list[Any]:
        """Remove and return the tokens of the requests that this membership fulfils."""
        done: list[Any] = []
        if state.voters_outgoing:
            return done
        for node_id, request in list(self._requests.items()):
            if request.goal is Goal.GONE:
                fulfilled = not is_member(state, node_id)
            elif request.goal is Goal.VOTER:
                fulfilled = node_id in state.voters
            else:
                fulfilled = node_id in state.learners
            if fulfilled:
                done += [token for token, _ in request.tokens]
                del self._requests[node_id]
        return done

    def next_change(
        self, state: ConfState, progress: Mapping[int, ProgressStatus], last_index: int
    ) -> tuple[ConfChange | None, list[tuple[Any, WetwareError]]]:
        """Return the next membership change to propose, and the requests that were found to be invalid.

        The change is None if there is nothing to propose. Each failed request is returned as its token and an
        error.
        """
        failed: list[tuple[Any, WetwareError]] = []
        if state.voters_outgoing:
            return None, failed  # leave the joint configuration first
        for node_id, request in list(self._requests.items()):
            if request.goal is Goal.GONE:
                if state.voters == (node_id,):
                    reason = ConfChangeError(f"node {node_id} is the last voter and cannot be removed")
                    failed += [(token, reason) for token, _ in request.tokens]
                    del self._requests[node_id]
                    continue
                return ConfChange.remove(node_id), failed
            if request.goal is Goal.LEARNER or not is_member(state, node_id):
                return ConfChange.add_learner(node_id), failed
            one = progress.get(node_id)
            if one is not None and one.match + self._catch_up_gap >= last_index and one.match:
                return ConfChange.add_voter(node_id), failed
        return None, failed

    def tick(self, now: float) -> list[tuple[Any, WetwareError]]:
        """Expire overdue requests, and return their tokens with errors."""
        late: list[tuple[Any, WetwareError]] = []
        for node_id, request in list(self._requests.items()):
            for one in [one for one in request.tokens if now >= one[1]]:
                request.tokens.remove(one)
                late.append((one[0], _timeout_error(node_id, request)))
            if not request.tokens and not request.undo:
                if request.is_new_member and request.goal is not Goal.GONE:
                    self._requests[node_id] = _MembershipRequest(Goal.GONE, undo=True)
                else:
                    del self._requests[node_id]
        return late

    def take_all_requests(self) -> list[Any]:
        """Remove all requests and return their tokens. The callers must retry with the new leader."""
        tokens = [token for request in self._requests.values() for token, _ in request.tokens]
        self._requests.clear()
        return tokens


def _timeout_error(node_id: int, request: _MembershipRequest) -> MembershipTimeoutError:
    what = f"node {node_id} is not {request.goal.value} yet"
    if request.is_new_member and request.goal is not Goal.GONE:
        what += "; it is being removed again: check that it is running and reachable"
    return MembershipTimeoutError(f"the deadline passed, and {what}")


class UnacknowledgedChanges:
    """The requests whose membership changes are in effect, but cannot be acknowledged yet.

    A request is acknowledged once a majority of the new members knows about the change (invariant 7 in the
    module docstring).
    """

    def __init__(self) -> None:
        self._new: list[Any] = []
        self._waiting: list[tuple[int, list[Any]]] = []

    def __bool__(self) -> bool:
        return bool(self._new or self._waiting)

    def add(self, tokens: list[Any]) -> None:
        """Start tracking the requests (`tokens`) whose membership changes have just taken effect."""
        self._new += tokens

    @property
    def needs_followup_entry(self) -> bool:
        """Whether the leader must propose a further entry before the latest changes can be acknowledged."""
        return bool(self._new)

    def set_entry_index(self, index: int) -> None:
        """Record that the newly added changes can be acknowledged once the entry at `index` is applied."""
        self._waiting.append((index, self._new))
        self._new = []

    def take_acknowledged(self, applied: int) -> list[Any]:
        """Remove and return the tokens of the changes that have reached a majority of the new membership."""
        known = [token for index, tokens in self._waiting if index <= applied for token in tokens]
        self._waiting = [one for one in self._waiting if one[0] > applied]
        return known

    def take_all(self) -> list[Any]:
        """Remove and return all tokens, because this member has lost leadership.

        The requested changes are already in effect.
        """
        tokens = [token for _, waiting in self._waiting for token in waiting] + self._new
        self._waiting, self._new = [], []
        return tokens


class DeadMembers:
    """Detects members that have been silent for too many ticks. Used by the leader.

    Args:
        after: the number of ticks of silence; 0 disables removal.
        min_voters: the minimum number of voters that must remain.
    """

    def __init__(self, *, after: int, min_voters: int) -> None:
        self._max_silent_ticks = after
        self._min_voters = min_voters
        self._silent: dict[int, int] = {}

    def record_contact(self, node_id: int) -> None:
        """Record a message from a member."""
        self._silent[node_id] = 0

    def reset(self) -> None:
        """Reset all silence counters, because this member has become the leader."""
        self._silent.clear()

    def tick(self, state: ConfState, self_id: int) -> list[int]:
        """Advance by one tick, and return the members to remove, learners first."""
        if not self._max_silent_ticks or state.voters_outgoing:
            return []
        members = [node_id for node_id in (*state.learners, *state.voters) if node_id != self_id]
        self._silent = {node_id: self._silent.get(node_id, 0) + 1 for node_id in members}
        dead = [node_id for node_id in members if self._silent[node_id] >= self._max_silent_ticks]
        dead_voters = [node_id for node_id in dead if node_id in state.voters]
        spare = len(state.voters) - self._min_voters
        if 2 * (len(state.voters) - len(dead_voters)) <= len(state.voters) or spare < 1:
            return [node_id for node_id in dead if node_id not in dead_voters]
        kept = dead_voters[spare:]
        return [node_id for node_id in dead if node_id not in kept]
