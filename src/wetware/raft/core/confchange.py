"""Immutable group memberships, and the functions that derive a new membership from an old one.

Invariants:

1. A change returns a new membership or raises an error, and never modifies the old one.
2. A single step changes at most one voter, so that the majorities before and after it share a node (thesis
   4.1).
3. Several voters change through a joint membership, whose decisions need a majority of both halves (thesis
   4.3). It is entered from a simple one only, and left before the next change begins.
4. A voter of the outgoing half that is to be a learner stays a voter there (`learners_next`) until the joint
   membership is left: it cannot be a voter and a learner at once.
5. There is always a voter in the incoming half: a membership without one could never change again.
6. Within one change later parts override earlier ones; duplicates, and changes to absent nodes, are harmless.

Tested by test_core_quorum and test_core_membership in tests/raft/.
"""

from __future__ import annotations

import enum
from dataclasses import dataclass, fields, replace
from typing import TYPE_CHECKING

from wetware.base.native import mypyc_attr
from wetware.raft.core.errors import ConfChangeError, ProtocolError
from wetware.raft.core.messages import NO_NODE, Change, ChangeType, ConfChange, ConfState

if TYPE_CHECKING:
    from collections.abc import Iterable

__all__ = [
    "EMPTY_MEMBERSHIP",
    "ConfChangeProblem",
    "InapplicableChangeError",
    "Membership",
    "apply",
    "apply_simple_change",
    "check",
    "enter_joint",
    "leave_joint",
]


class ConfChangeProblem(enum.Enum):
    """The reason why a membership change is invalid."""

    NO_VOTER = "it would leave no voter"
    MULTIPLE_VOTER_CHANGES = "it changes more than one voter in a single step; use a joint transition"
    JOINT = "the membership is joint; leave the joint state first"
    NOT_JOINT = "the membership is not joint, so there is nothing to leave"
    JOINT_WITHOUT_VOTERS = "a membership without voters cannot be changed through a joint one"
    PENDING = "an earlier membership change is not applied yet"


class InapplicableChangeError(ConfChangeError):
    """A membership change cannot be applied to the current membership.

    Attributes:
        misfit: the reason.
    """

    def __init__(self, misfit: ConfChangeProblem) -> None:
        super().__init__(f"the membership change was refused: {misfit.value}")
        self.misfit = misfit


@mypyc_attr(native_class=False)
@dataclass(frozen=True)  # with slots, Python 3.14 fails on the compiled property
class Membership:
    """The members of a group, as sets of ids. The fields are described in `ConfState`.

    In a joint membership, `voters` is the incoming configuration.
    """

    voters: frozenset[int] = frozenset()
    outgoing: frozenset[int] = frozenset()
    learners: frozenset[int] = frozenset()
    learners_next: frozenset[int] = frozenset()
    auto_leave: bool = False

    def __setstate__(self, state: list[object] | dict[str, object]) -> None:
        """Load a pickle. One of 0.4.0 or earlier, in which the class had slots, has only the values."""
        names = [each.name for each in fields(self)]
        vars(self).update(state if isinstance(state, dict) else zip(names, state, strict=True))

    @property
    def joint(self) -> bool:
        """Whether this is a joint membership, in which both the old and the new voters must agree."""
        return bool(self.outgoing)

    def all_voters(self) -> frozenset[int]:
        """Return the incoming and outgoing voters."""
        return self.voters | self.outgoing

    def ids(self) -> frozenset[int]:
        """Return all members."""
        return self.voters | self.outgoing | self.learners

    def conf_state(self) -> ConfState:
        """Return the membership in the form in which it is stored and sent."""
        return ConfState(
            voters=tuple(sorted(self.voters)),
            voters_outgoing=tuple(sorted(self.outgoing)),
            learners=tuple(sorted(self.learners)),
            learners_next=tuple(sorted(self.learners_next)),
            auto_leave=self.auto_leave,
        )

    @classmethod
    def from_conf_state(cls, state: ConfState) -> Membership:
        """Read a membership from the form in which it is stored and sent.

        Raises:
            ProtocolError: the parts of the membership contradict each other.
        """
        made = cls(
            voters=frozenset(state.voters),
            outgoing=frozenset(state.voters_outgoing),
            learners=frozenset(state.learners),
            learners_next=frozenset(state.learners_next),
            auto_leave=state.auto_leave,
        )
        if made.learners & made.all_voters():
            raise ProtocolError(f"the membership {state} lists the same node as both a voter and a learner")
        if not made.learners_next <= made.outgoing - made.voters:
            raise ProtocolError(
                f"the membership {state} is invalid: a node that is waiting to become a learner "
                "must be a voter in the old configuration and not in the new one"
            )
        if made.auto_leave and not made.joint:
            raise ProtocolError(f"the membership {state} has auto_leave set, but is not a joint membership")
        if NO_NODE in made.ids():
            raise ProtocolError(f"the membership {state} names a node with the id zero")
        return made


EMPTY_MEMBERSHIP = Membership()


def apply(membership: Membership, change: ConfChange) -> Membership:
    """Return the membership after a change, which may be simple or may enter or leave a joint state.

    Raises:
        InapplicableChangeError: the change is invalid for the membership.
    """
    if change.leaves_joint:
        return leave_joint(membership)
    if change.enters_joint:
        return enter_joint(membership, change.changes, auto_leave=change.auto_leave)
    return apply_simple_change(membership, change.changes)


def check(membership: Membership, change: ConfChange, *, pending: bool) -> ConfChangeProblem | None:
    """Return the reason why a leader must not append a membership change, or None if there is none.

    The leader allows only one unapplied change in its log, and checks each change against the membership that
    it has applied. This guarantees that a committed change never fails.

    Args:
        membership: the membership that is in effect.
        change: the change.
        pending: whether the log may hold another change that is not applied yet.
    """
    if pending:
        return ConfChangeProblem.PENDING
    try:
        apply(membership, change)
    except InapplicableChangeError as error:
        return error.misfit
    return None


def apply_simple_change(membership: Membership, changes: Iterable[Change]) -> Membership:
    """Change at most one voter, and any number of learners, in one step.

    Raises:
        InapplicableChangeError: the membership is joint, more than one voter would change, or none would be
            left.
    """
    if membership.joint:
        raise InapplicableChangeError(ConfChangeProblem.JOINT)
    changed = _apply_membership_changes(membership, changes)
    if len(membership.voters ^ changed.voters) > 1:
        raise InapplicableChangeError(ConfChangeProblem.MULTIPLE_VOTER_CHANGES)
    return changed


def enter_joint(membership: Membership, changes: Iterable[Change], *, auto_leave: bool) -> Membership:
    """Enter a joint membership of the current voters (outgoing) and the changed voters (incoming).

    Raises:
        InapplicableChangeError: the membership is already joint or has no voters, or no voter would be left.
    """
    if membership.joint:
        raise InapplicableChangeError(ConfChangeProblem.JOINT)
    if not membership.voters:
        raise InapplicableChangeError(ConfChangeProblem.JOINT_WITHOUT_VOTERS)
    return replace(
        _apply_membership_changes(replace(membership, outgoing=membership.voters), changes),
        auto_leave=auto_leave,
    )


def leave_joint(membership: Membership) -> Membership:
    """Leave a joint membership: drop the outgoing voters, and turn `learners_next` into learners.

    Raises:
        InapplicableChangeError: the membership is not joint.
    """
    if not membership.joint:
        raise InapplicableChangeError(ConfChangeProblem.NOT_JOINT)
    return Membership(voters=membership.voters, learners=membership.learners | membership.learners_next)


def _apply_membership_changes(membership: Membership, changes: Iterable[Change]) -> Membership:
    voters, learners, learners_next = (
        set(membership.voters),
        set(membership.learners),
        set(membership.learners_next),
    )
    for kind, node_id in changes:
        if node_id == NO_NODE or kind is ChangeType.UPDATE:
            continue
        for role in (voters, learners, learners_next):
            role.discard(node_id)
        if kind is ChangeType.ADD_VOTER:
            voters.add(node_id)
        elif kind is ChangeType.ADD_LEARNER:
            (learners_next if node_id in membership.outgoing else learners).add(node_id)
    if not voters:
        raise InapplicableChangeError(ConfChangeProblem.NO_VOTER)
    return replace(
        membership,
        voters=frozenset(voters),
        learners=frozenset(learners),
        learners_next=frozenset(learners_next),
    )
