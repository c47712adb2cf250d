"""The errors of the consensus core.

Invariants:

1. Every class derives from `wetware.errors`, whose first level identifies the side at fault.
2. A `DroppedError` means that nothing happened: no entry was appended, no message queued. Retrying is always
   safe.
3. A `ProtocolError` is raised before the message's content changes any state.

Tested by test_core_rawnode in tests/raft/.
"""

from __future__ import annotations

from wetware.errors import BrokenError, LimitError, LocalError, RemoteError, WetwareError

__all__ = [
    "CompactedError",
    "ConfChangeError",
    "DroppedError",
    "LostEntriesError",
    "NoLeaderError",
    "OverloadedError",
    "PeerNotFoundError",
    "ProtocolError",
    "RefusedError",
    "SnapshotOutOfDateError",
    "SnapshotUnavailableError",
    "UnavailableError",
]


class DroppedError(WetwareError):
    """A proposal or read was not accepted. It is not in any log or queue, so it is safe to retry."""


class NoLeaderError(DroppedError, BrokenError):
    """No leader is currently known. Retry after the election."""


class RefusedError(DroppedError, LocalError):
    """This node refused the request.

    The node is transferring leadership, was removed from the group, or does not forward requests to the
    leader.
    """


class OverloadedError(DroppedError, LimitError):
    """Too many requests are in flight. Retry once some have been committed or answered."""


class ConfChangeError(LocalError):
    """The change is invalid for the current membership, for example because it would leave no voter."""


class PeerNotFoundError(RemoteError):
    """A response came from a node that is not a member, and was ignored."""


class ProtocolError(RemoteError):
    """A message contradicts the protocol: a peer is faulty, lost its disk, or belongs to another cluster."""


class LostEntriesError(ProtocolError):
    """This node's log has lost entries that the node acknowledged. The node must rejoin under a new id."""


class CompactedError(LocalError):
    """The requested log index was compacted, and is only available through a snapshot."""


class UnavailableError(LocalError):
    """The requested log index does not exist yet."""


class SnapshotOutOfDateError(LocalError):
    """The snapshot is not newer than the stored snapshot."""


class SnapshotUnavailableError(LocalError):
    """No snapshot is available right now. The core will retry."""
