"""Detects replicas that were rolled back or cloned. No I/O.

Raft assumes that a member never loses state. Restoring an old copy of a data directory breaks that
assumption, and the log alone does not reveal it. So each start of a replica begins a new *incarnation*, for
which the replica generates a random token and counts checkpoints while it runs. Replicas exchange their
histories of all members' incarnations before they exchange Raft messages. If two histories of one member
diverge, its directory was restored or copied.
"""

from __future__ import annotations

import json
from typing import Final, NamedTuple

from wetware.errors import RemoteError

__all__ = ["HistoryByMember", "IncarnationHistory", "decode", "diverged_members", "encode", "merge_histories"]

MAX_RECORDED_INCARNATIONS: Final = 100
MAX_MEMBERS: Final = 32


class IncarnationHistory(NamedTuple):
    """The incarnations of one Raft member: one record for each time that its replica was started.

    Comparing two copies of this history reveals whether the member's data was rolled back or cloned.

    Attributes:
        peer: the peer id that the member's node had in the latest incarnation.
        name: that node's `name` metadata.
        dropped: the number of earlier incarnations that are no longer listed in `starts`.
        starts: for each incarnation, oldest first, its random token and its number of checkpoints.
    """

    peer: str = ""
    name: str = ""
    dropped: int = 0
    starts: tuple[tuple[str, int], ...] = ()

    def with_new_incarnation(self, token: str, peer: str, name: str) -> IncarnationHistory:
        """Return a copy of this history that also records the member's new start, identified by `token`."""
        starts = (*self.starts, (token, 0))
        return IncarnationHistory(
            peer,
            name,
            self.dropped + max(len(starts) - MAX_RECORDED_INCARNATIONS, 0),
            starts[-MAX_RECORDED_INCARNATIONS:],
        )

    def with_checkpoint(self) -> IncarnationHistory:
        """Return a copy of this history in which the latest incarnation has one more checkpoint.

        A running member counts a checkpoint periodically while its log grows, so that an older copy of its
        data has a lower count.
        """
        token, count = self.starts[-1]
        return self._replace(starts=(*self.starts[:-1], (token, count + 1)))

    def equals_or_continues(self, other: IncarnationHistory) -> bool:
        """Return whether this history is the same as `other`, or is `other` followed by later events."""
        if not other.starts:
            return True
        at = other.dropped + len(other.starts) - 1 - self.dropped
        if not 0 <= at < len(self.starts):
            return at < 0
        token, count = other.starts[-1]
        return self.starts[at][0] == token and self.starts[at][1] >= count


HistoryByMember = dict[int, IncarnationHistory]
"""The incarnation histories that a replica knows, by member id."""


def diverged_members(mine: HistoryByMember, theirs: HistoryByMember) -> set[int]:
    """Return the ids of the Raft members for which two replicas have recorded conflicting incarnations."""
    shared = mine.keys() & theirs.keys()
    return {
        each
        for each in shared
        if not (mine[each].equals_or_continues(theirs[each]) or theirs[each].equals_or_continues(mine[each]))
    }


def merge_histories(mine: HistoryByMember, theirs: HistoryByMember, members: set[int]) -> HistoryByMember:
    """Merge two replicas' records of the members' incarnations. The records must not conflict.

    The result covers at most `MAX_MEMBERS` Raft members, and prefers those listed in `members`.
    """
    both = mine | {
        each: new
        for each, new in theirs.items()
        if new.equals_or_continues(mine.get(each, IncarnationHistory()))
    }
    kept = sorted(both, key=lambda each: (each not in members, each))[:MAX_MEMBERS]
    return {each: both[each] for each in kept}


def encode(history: HistoryByMember) -> bytes:
    """Serialize the recorded incarnations of all members, for a file or for other nodes."""
    return json.dumps(history).encode()


def decode(data: bytes) -> HistoryByMember:
    """Parse the output of `encode`. Raises `RemoteError` if it is damaged."""
    try:
        return {
            int(member): IncarnationHistory(
                str(peer), str(name), int(dropped), tuple((str(t), int(n)) for t, n in starts)
            )
            for member, (peer, name, dropped, starts, *_) in json.loads(data).items()
        }
    except ValueError, TypeError, AttributeError:
        raise RemoteError("the history of the store's replicas is damaged") from None
