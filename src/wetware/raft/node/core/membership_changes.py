"""Tracks the membership changes that a member handles, from request to acknowledgement.

Invariants:

1. Only the leader accepts and proposes changes. Any other member, or a leader that steps down, returns
   `LOST_LEADERSHIP`.
2. A change is acknowledged once a later entry is applied (`membership`, invariant 7). The leader proposes an
   empty entry for that purpose.
3. The leader itself requests the removal of members that have been silent for too long.

Tests: `tests/raft/test_node_membership.py`, `tests/raft/test_simulation.py`.
"""

from __future__ import annotations

import contextlib
from typing import TYPE_CHECKING, Any

from wetware.raft.core import Role
from wetware.raft.core.errors import ConfChangeError, DroppedError
from wetware.raft.node.core.membership import DeadMembers, Goal, MembershipQueue, UnacknowledgedChanges

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.errors import WetwareError
    from wetware.raft.core import ConfState, RawNode
    from wetware.raft.node.options import Options

__all__ = ["LOST_LEADERSHIP", "MembershipChanges"]

LOST_LEADERSHIP = object()
"""The outcome of a membership change on a member that is not the leader. Retry with the new leader."""

_NO_DEADLINE = float("inf")


class MembershipChanges:
    """Queues, proposes and acknowledges the membership changes that are requested from this member.

    Args:
        core: the consensus core.
        options: the member's settings.
        finish: called with each finished token and its outcome.
        report: called with background problems, for the operator.
    """

    def __init__(
        self,
        core: RawNode,
        options: Options,
        finish: Callable[[Any, Any], None],
        report: Callable[[str, BaseException | None], None],
    ) -> None:
        self._core = core
        self._finish = finish
        self._report = report
        self._queue = MembershipQueue(catch_up_gap=options.catch_up_gap)
        self._unacknowledged = UnacknowledgedChanges()
        silent = round(options.remove_dead_after / options.tick)
        self._dead = DeadMembers(after=silent, min_voters=options.min_voters)

    def __len__(self) -> int:
        return len(self._queue)

    def _is_leader(self) -> bool:
        return self._core.role is Role.LEADER

    def request_change(self, token: Any, node_id: int, goal: Goal, deadline: float) -> None:
        """Queue a request for a membership change. Only the leader accepts such requests.

        The request's outcome is None on success, an error, or `LOST_LEADERSHIP`.
        """
        if not self._is_leader():
            self._finish(token, LOST_LEADERSHIP)
            return
        state = self._core.conf_state
        for overridden, reason in self._queue.request_change(token, node_id, goal, deadline, state):
            self._finish(overridden, reason)
        self._unacknowledged.add(self._queue.take_fulfilled_requests(state))

    def record_contact(self, node_id: int) -> None:
        """Record a message from a member."""
        self._dead.record_contact(node_id)

    def tick_dead_members(self, state: ConfState) -> None:
        """Advance by one tick of the Raft core, and request the removal of dead members.

        `state` is the current membership.
        """
        if self._is_leader():
            for silent in self._dead.tick(state, self._core.id):
                self.request_change(None, silent, Goal.GONE, _NO_DEADLINE)

    def tick(self, now: float) -> None:
        """Fail the requests whose deadline has passed."""
        for token, error in self._queue.tick(now):
            self._finish(token, error)

    def advance(self, applied: int) -> None:
        """Propose the next change, and acknowledge the requests whose changes are known to be in effect."""
        if len(self._queue) and self._is_leader():
            self._propose()
        if self._unacknowledged:
            self._acknowledge(applied)

    def _propose(self) -> None:
        core = self._core
        status = core.status()
        change, failed = self._queue.next_change(core.conf_state, status.progress, status.last_index)
        for token, reason in failed:
            self._finish(token, reason)
        if change is None or core.conf_change_problem(change) is not None:
            return
        try:
            core.propose_conf_change(change)
        except (DroppedError, ConfChangeError) as error:
            self._report("a membership change has to wait", error)

    def _acknowledge(self, applied: int) -> None:
        if not self._is_leader():
            self._finish_requests(self._unacknowledged.take_all())
            return
        self._finish_requests(self._unacknowledged.take_acknowledged(applied))
        if self._unacknowledged.needs_followup_entry:
            with contextlib.suppress(DroppedError):
                proposed = self._core.propose(b"")
                assert proposed is not None, "a leader knows where it puts an entry"
                self._unacknowledged.set_entry_index(proposed.index)

    def _finish_requests(self, tokens: list[Any], result: WetwareError | object = None) -> None:
        for token in tokens:
            self._finish(token, result)

    def on_membership_applied(self, state: ConfState) -> None:
        """Record that a new membership has taken effect on this member."""
        self._unacknowledged.add(self._queue.take_fulfilled_requests(state))

    def on_became_leader(self) -> None:
        """Record that this member has become the leader."""
        self._dead.reset()

    def on_stepped_down(self) -> None:
        """Finish all requests, because this member is no longer the leader."""
        self._unacknowledged.add(self._queue.take_fulfilled_requests(self._core.conf_state))
        self._finish_requests(self._unacknowledged.take_all())
        self._finish_requests(self._queue.take_all_requests(), LOST_LEADERSHIP)

    def fail(self, error: WetwareError) -> None:
        """Finish all requests with an error, since this member has failed."""
        self._finish_requests(self._unacknowledged.take_all())
        self._finish_requests(self._queue.take_all_requests(), error)
