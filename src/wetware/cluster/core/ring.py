"""Arranges the cluster's nodes in a ring, ordered by peer id, which determines who monitors whom.

Invariants:

1. The order depends only on the members, so nodes that know the same members agree on who watches whom
   (`tests/cluster/test_ring.py`).
"""

from __future__ import annotations

from bisect import bisect_left, insort
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from random import Random

    from wetware.cluster.keys.identity import PeerId

__all__ = ["Ring"]


class Ring:
    """The cluster's members, including this node, ordered by peer id.

    Attributes:
        me: this node.
        peers: all members, sorted.
    """

    __slots__ = ("me", "peers")

    def __init__(self, me: PeerId) -> None:
        self.me = me
        self.peers = [me]

    def __len__(self) -> int:
        return len(self.peers)

    def add(self, peer: PeerId) -> None:
        """Add a node that is not yet a member."""
        insort(self.peers, peer)

    def discard(self, peer: PeerId) -> None:
        """Remove a node if it is a member."""
        at = bisect_left(self.peers, peer)
        if at < len(self.peers) and self.peers[at] == peer:
            del self.peers[at]

    def other_members(self) -> list[PeerId]:
        """Return all members except this node."""
        return [peer for peer in self.peers if peer != self.me]

    def successors(self, count: int) -> list[PeerId]:
        """Return up to `count` successors of this node on the ring, nearest first."""
        return self._neighbours(count, 1)

    def predecessors(self, count: int) -> list[PeerId]:
        """Return up to `count` predecessors of this node on the ring, nearest first."""
        return self._neighbours(count, -1)

    def _neighbours(self, count: int, step: int) -> list[PeerId]:
        at, size = bisect_left(self.peers, self.me), len(self.peers)
        return [self.peers[(at + step * (i + 1)) % size] for i in range(min(count, size - 1))]

    def is_among_successors(self, peer: PeerId, reach: int, other: PeerId) -> bool:
        """Return whether `other` is one of the first `reach` successors of `peer` on the ring.

        `peer` does not have to be a member.
        """
        size = len(self.peers)
        at = bisect_left(self.peers, peer)
        skip = int(at < size and self.peers[at] == peer)
        return any(self.peers[(at + i) % size] == other for i in range(skip, min(reach + skip, size)))

    def sample(self, random: Random, count: int, without: PeerId | None = None) -> list[PeerId]:
        """Return up to `count` randomly chosen members, excluding this node and `without`."""
        chosen = random.sample(self.peers, min(count + 2, len(self.peers)))
        return [peer for peer in chosen if peer not in (self.me, without)][:count]
