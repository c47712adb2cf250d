"""Starts an election before the election timeout if this member knows that the leader is gone.

Invariants:

1. Followers that lost their connection to the leader campaign within `MAX_CAMPAIGN_DELAY_TICKS`, each after a
   random delay, so that two rarely campaign at the same time.
2. A voter gives way only to a candidate that can win its vote: one whose log is at least as up to date as its
   own. It campaigns itself when the candidate's log is older: the candidate cannot win, and has shown that
   there is no leader. After thrifty replication (`thrifty`) such candidates are common.
3. Where several voters may find a candidate's log too old, the one whose id follows the candidate's campaigns
   at once, and the others at their next tick, so that they do not split the votes.
4. All of this goes through the pre-vote, so it cannot depose a leader that other members can still reach.

Tests: `tests/raft/test_node_early_election.py`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.raft.core import NO_NODE, Role

if TYPE_CHECKING:
    from collections.abc import Callable, Collection

    from wetware.raft.core import Message, RawNode

__all__ = ["MAX_CAMPAIGN_DELAY_TICKS", "EarlyElection"]

MAX_CAMPAIGN_DELAY_TICKS: Final = 6
"""Ticks within which the followers of a lost leader campaign."""


class EarlyElection:
    """Decides when a member starts an election before its election timeout has expired.

    Args:
        core: the consensus core.
        randbelow: gives a random integer in [0, n).
    """

    def __init__(self, core: RawNode, randbelow: Callable[[int], int]) -> None:
        self._core = core
        self._randbelow = randbelow
        self._ticks = 0  # until the campaign; zero: there will be none
        self._lost = NO_NODE  # the leader whose connection was most recently lost

    def leader_lost(self, leader: int) -> None:
        """Start an election soon if the peer that became unreachable is the leader.

        Members that still hear from the leader refuse the pre-vote. The leader's next message then makes this
        member a follower again.
        """
        core = self._core
        if core.lead == leader and core.role is Role.FOLLOWER and core.id in core.conf_state.voters:
            self._lost = leader
            core.forget_leader()
            if core.lead == NO_NODE:
                self._ticks = 1 + self._randbelow(MAX_CAMPAIGN_DELAY_TICKS)

    def tick(self) -> None:
        """Advance by one tick."""
        if self._ticks:
            self._ticks -= 1
            if not self._ticks:
                self._campaign()

    def on_pre_vote_request(self, message: Message) -> None:
        """Decide whether to campaign after the core has answered another member's pre-vote request.

        This member campaigns if the candidate's log is older than its own (invariants 2 and 3 in the module
        docstring).
        """
        core = self._core
        if core.role is Role.LEADER or core.has_recent_leader_contact:
            return
        voters = core.conf_state.voters
        if core.id not in voters or message.from_ not in voters:
            return
        if core.is_up_to_date(message.index, message.log_term):
            if self._ticks:
                self._ticks = MAX_CAMPAIGN_DELAY_TICKS
        elif self._is_next_voter_after(message.from_, voters):
            self._campaign()
        else:
            self._ticks = 1

    def _is_next_voter_after(self, candidate: int, voters: Collection[int]) -> bool:
        """Return whether this member follows the candidate in id order, skipping the lost leader."""
        gone = self._core.lead or self._lost
        others = sorted(one for one in voters if one not in {candidate, gone})
        return self._core.id == next((one for one in others if one > candidate), others[0])

    def _campaign(self) -> None:
        self._ticks = 0
        core = self._core
        if core.role is Role.FOLLOWER and not core.has_recent_leader_contact:
            core.campaign()
