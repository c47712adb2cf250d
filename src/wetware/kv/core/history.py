"""Detects replicas that were rolled back or cloned. No I/O.

Raft assumes that a member never loses state. Restoring an old copy of a data directory breaks that
assumption, and the log alone does not reveal it. So each replica generates a random token at every start, and
counts checkpoints while it runs. Replicas exchange their histories of all members before they exchange Raft
messages. If two histories of one member diverge, its directory was restored or copied.
"""

from __future__ import annotations

import json
from typing import Final, NamedTuple

from wetware.errors import RemoteError

__all__ = ["History", "StartupHistory", "decode", "diverged_members", "encode", "merge_histories"]

MAX_RECORDED_STARTS: Final = 100
MAX_MEMBERS: Final = 32


class StartupHistory(NamedTuple):
    """The startup history of one Raft member, used to detect that its data was rolled back or cloned.

    Attributes:
        peer: the peer id that the member's node had at the latest startup.
        name: that node's `name` metadata.
        dropped: the number of earlier startups that are no longer listed in `starts`.
        starts: for each startup, oldest first, its random token and its number of checkpoints.
    """

    peer: str = ""
    name: str = ""
    dropped: int = 0
    starts: tuple[tuple[str, int], ...] = ()

    def started(self, token: str, peer: str, name: str) -> StartupHistory:
        """Return a copy of this startup history with one more startup appended."""
        starts = (*self.starts, (token, 0))
        return StartupHistory(
            peer,
            name,
            self.dropped + max(len(starts) - MAX_RECORDED_STARTS, 0),
            starts[-MAX_RECORDED_STARTS:],
        )

    def with_checkpoint(self) -> StartupHistory:
        """Return a copy of this history in which the latest startup has one more checkpoint.

        A running member counts a checkpoint periodically while its log grows, so that an older copy of its
        data has a lower count.
        """
        token, count = self.starts[-1]
        return self._replace(starts=(*self.starts[:-1], (token, count + 1)))

    def extends(self, other: StartupHistory) -> bool:
        """Return whether this startup history equals `other` or is a continuation of it."""
        if not other.starts:
            return True
        at = other.dropped + len(other.starts) - 1 - self.dropped
        if not 0 <= at < len(self.starts):
            return at < 0
        token, count = other.starts[-1]
        return self.starts[at][0] == token and self.starts[at][1] >= count


History = dict[int, StartupHistory]
"""The lineages that a replica knows, by member id."""


def diverged_members(mine: History, theirs: History) -> set[int]:
    """Return the ids of the Raft members whose entries conflict between two startup histories."""
    shared = mine.keys() & theirs.keys()
    return {
        each for each in shared if not (mine[each].extends(theirs[each]) or theirs[each].extends(mine[each]))
    }


def merge_histories(mine: History, theirs: History, members: set[int]) -> History:
    """Merge two startup histories that do not conflict.

    The result covers at most `MAX_MEMBERS` Raft members, and prefers those listed in `members`.
    """
    both = mine | {each: new for each, new in theirs.items() if new.extends(mine.get(each, StartupHistory()))}
    kept = sorted(both, key=lambda each: (each not in members, each))[:MAX_MEMBERS]
    return {each: both[each] for each in kept}


def encode(history: History) -> bytes:
    """Serialize a startup history, to write it to a file or send it to other nodes."""
    return json.dumps(history).encode()


def decode(data: bytes) -> History:
    """Parse the output of `encode`. Raises `RemoteError` if it is damaged."""
    try:
        return {
            int(member): StartupHistory(
                str(peer), str(name), int(dropped), tuple((str(t), int(n)) for t, n in starts)
            )
            for member, (peer, name, dropped, starts, *_) in json.loads(data).items()
        }
    except (ValueError, TypeError, AttributeError):
        raise RemoteError("the history of the store's replicas is damaged") from None
