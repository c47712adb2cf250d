"""Tombstones: records of the nodes that were removed from the membership.

A tombstone prevents outdated gossip from adding its node again, and lets this node try to reconnect to it.

Invariants:

1. Their number is bounded; the oldest is evicted first
   (`tests/cluster/test_gossip.py::test_number_of_routing_table_entries_and_tombstones_is_limited`).
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterator

    from wetware.cluster.core.messages import Obituary
    from wetware.cluster.keys.identity import PeerId

__all__ = ["Tombstone", "Tombstones"]


@dataclass(frozen=True, slots=True)
class Tombstone:
    """The tombstone of one node.

    Attributes:
        version: the version of the node's last known heartbeat.
        since: the time at which the node was removed.
        obituary: the obituary, for other nodes; None if none was signed.
    """

    version: tuple[int, int]
    since: float
    obituary: Obituary | None


class Tombstones:
    """The tombstones of the nodes that were removed from the table, oldest first."""

    __slots__ = ("_tombstones", "max_entries")

    def __init__(self, max_entries: int) -> None:
        self.max_entries = max_entries
        self._tombstones: dict[PeerId, Tombstone] = {}

    def __len__(self) -> int:
        return len(self._tombstones)

    def __iter__(self) -> Iterator[PeerId]:
        return iter(self._tombstones)

    def get(self, peer: PeerId) -> Tombstone | None:
        """Return a node's tombstone, or None if it has none."""
        return self._tombstones.get(peer)

    def obituary(self, peer: PeerId) -> Obituary | None:
        """Return the signed death notice (obituary) of a removed node, or None if there is none."""
        tombstone = self._tombstones.get(peer)
        return None if tombstone is None else tombstone.obituary

    def lost_nodes(self) -> Iterator[tuple[PeerId, Tombstone]]:
        """Yield the nodes that were removed without announcing their departure, most recent first."""
        for peer, tombstone in reversed(self._tombstones.items()):
            if tombstone.obituary is None or tombstone.obituary.by != peer:
                yield peer, tombstone

    def add_tombstone(
        self, peer: PeerId, version: tuple[int, int], now: float, obituary: Obituary | None
    ) -> None:
        """Add a tombstone, replacing any older one for the same node."""
        self._tombstones.pop(peer, None)
        self._tombstones[peer] = Tombstone(version, now, obituary)
        while len(self._tombstones) > self.max_entries:
            del self._tombstones[next(iter(self._tombstones))]

    def discard(self, peer: PeerId) -> None:
        """Remove the tombstone of a node that has rejoined."""
        self._tombstones.pop(peer, None)

    def forget(self, before: float) -> None:
        """Remove the tombstones that are older than a given time."""
        self._tombstones = {
            peer: tombstone for peer, tombstone in self._tombstones.items() if tombstone.since >= before
        }
