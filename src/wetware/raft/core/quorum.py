"""Simple and joint majorities. All quorum decisions are made here.

Invariants:

1. A majority of n voters is n // 2 + 1 of them; two majorities of the same voters share one (thesis 3.3).
2. A joint decision needs a majority of each half (thesis 4.3). An absent half is an empty set of voters,
   which agrees to everything: so a simple membership is the joint one with an empty outgoing half.
3. A voter that has not responded counts neither for nor against.

Tested by test_core_quorum (against a naive model) in tests/raft/.
"""

from __future__ import annotations

import enum
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Mapping

__all__ = ["MAX_INDEX", "Vote", "joint_quorum_index", "joint_vote", "majority_index", "majority_vote"]

MAX_INDEX = 2**64 - 1
"""The quorum index of an empty set of voters, which agrees to every index."""


class Vote(enum.Enum):
    """The outcome of a vote so far."""

    PENDING = "pending"
    LOST = "lost"
    WON = "won"


def majority_index(voters: Collection[int], index_of: Callable[[int], int]) -> int:
    """Return the highest index that a majority of `voters` has reached.

    Args:
        voters: the ids of the voters.
        index_of: returns the index that a voter has reached, or zero if that is unknown.
    """
    if not voters:
        return MAX_INDEX
    reached = sorted([index_of(voter) for voter in voters])
    return reached[(len(reached) - 1) // 2]


def joint_quorum_index(
    incoming: Collection[int], outgoing: Collection[int], index_of: Callable[[int], int]
) -> int:
    """Return the highest index that majorities of both the incoming and outgoing voters have reached."""
    index = majority_index(incoming, index_of)
    return min(index, majority_index(outgoing, index_of)) if outgoing else index


def majority_vote(voters: Collection[int], votes: Mapping[int, bool]) -> Vote:
    """Return the outcome of a vote so far. `votes` may be incomplete, and non-voters in it are ignored."""
    granted = refused = 0
    for voter in voters:
        answer = votes.get(voter)
        if answer is True:
            granted += 1
        elif answer is False:
            refused += 1
    majority = len(voters) // 2 + 1
    if granted >= majority or not voters:
        return Vote.WON
    if len(voters) - refused >= majority:
        return Vote.PENDING
    return Vote.LOST


def joint_vote(incoming: Collection[int], outgoing: Collection[int], votes: Mapping[int, bool]) -> Vote:
    """Return the outcome of a joint vote, which must be won among both incoming and outgoing voters."""
    halves = (majority_vote(incoming, votes), majority_vote(outgoing, votes))
    if halves[0] is halves[1]:
        return halves[0]
    return Vote.LOST if Vote.LOST in halves else Vote.PENDING
