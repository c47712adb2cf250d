"""The errors of a Raft member.

A `DroppedError` from the core (`NoLeaderError`, `OverloadedError`, `RefusedError`) means that nothing was
done.
"""

from __future__ import annotations

from wetware.errors import BrokenError, ClosedError, InternalError, LocalError, RemoteError
from wetware.errors import OutcomeUnknownError as AnyOutcomeUnknownError

__all__ = [
    "CannotApplyError",
    "MembershipTimeoutError",
    "NodeFailedError",
    "OutcomeUnknownError",
    "ReadTimeoutError",
    "RefusedByMachineError",
    "RemovedError",
    "SessionExpiredError",
    "StoppedError",
]


class OutcomeUnknownError(AnyOutcomeUnknownError):
    """The deadline passed, or the member stopped, after a command was proposed. It may still take effect.

    To retry safely, use a client session: the same session and sequence number take effect only once
    (`wetware.raft.node.client`).
    """


class CannotApplyError(InternalError):
    """The state machine cannot apply an entry that other members can apply.

    A state machine raises this error to stop its member.
    """


class RefusedByMachineError(LocalError):
    """The state machine refused the command on every member. The error message gives the reason."""


class ReadTimeoutError(BrokenError):
    """The deadline passed before a leader confirmed the read, because the quorum is unreachable or slow."""


class MembershipTimeoutError(BrokenError):
    """The deadline passed before the membership change took effect.

    A new member that failed to catch up is removed again.
    """


class StoppedError(ClosedError):
    """This member has been stopped; ask another one."""


class RemovedError(ClosedError):
    """This member was removed from its group; ask another one."""


class NodeFailedError(BrokenError):
    """This member has failed, for example because of a disk error, and must be restarted.

    The other members are not affected.
    """


class SessionExpiredError(RemoteError):
    """The group does not know the session, so it is unknown whether the command took effect."""
