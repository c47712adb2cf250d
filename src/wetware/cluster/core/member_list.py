"""The member list: keeps the data structures for members, watched nodes and dead nodes consistent.

The table holds the heartbeats, the ring the order, `parts` the anti-entropy hashes, the tombstones the
removed nodes, and the detector the nodes that this one watches.

Invariants:

1. A member is in the table, the ring and `parts`. A removed node is in none of them, and is not watched. Only
   this module adds or removes members (`tests/cluster/test_member_list.py`).
2. This node watches its predecessors on the ring, and any node that another node has declared dead, until its
   next heartbeat arrives.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.cluster.core.anti_entropy import MemberBuckets
from wetware.cluster.core.failure_detector import Detector
from wetware.cluster.core.ring import Ring
from wetware.cluster.core.routing_table import Table, UpsertOutcome
from wetware.cluster.core.tombstones import Tombstones

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from wetware.cluster.core.heartbeat import Heartbeat
    from wetware.cluster.core.messages import Obituary
    from wetware.cluster.core.routing_table import Record
    from wetware.cluster.core.settings import Settings
    from wetware.cluster.keys.identity import PeerId

__all__ = ["MemberList"]


class MemberList:
    """The members of the cluster that this node knows about.

    Attributes:
        me: this node.
        table: the heartbeats of the members.
        ring: the order of the members.
        parts: the hashes of the members, for anti-entropy.
        tombstones: the nodes that are gone.
        detector: the failure detector, with the nodes that this one watches.
    """

    __slots__ = ("_reported_dead", "_settings", "detector", "me", "parts", "ring", "table", "tombstones")

    def __init__(self, me: PeerId, settings: Settings, table: Table | None = None) -> None:
        self.me = me
        self.table = Table() if table is None else table
        self.ring = Ring(me)
        self.parts = MemberBuckets()
        self.tombstones = Tombstones(self.table.max_records)
        self.detector = Detector(settings.suspect_after, settings.dead_after)
        self._reported_dead: set[PeerId] = set()
        self._settings = settings

    # --- coming and going ---
    def apply_heartbeat(self, beat: Heartbeat, now: float, heard: float) -> UpsertOutcome:
        """Insert a heartbeat into the routing table, and return how the table changed.

        Raises:
            TableFullError: the node is new and the table is full.
        """
        outcome = self.table.upsert(beat, now, heard)
        if outcome is UpsertOutcome.ADDED:
            self.tombstones.discard(beat.peer)
            self.ring.add(beat.peer)
            self._update_monitored_nodes(now)
        if outcome.was_stored:
            self.parts.put(beat.peer, beat.epoch)
        return outcome

    def remove_with_tombstone(
        self, peer: PeerId, version: tuple[int, int], now: float, obituary: Obituary | None
    ) -> None:
        """Remove a node that is gone, and leave a tombstone."""
        self.table.remove(peer)
        self.ring.discard(peer)
        self.parts.discard(peer)
        self._reported_dead.discard(peer)
        self.detector.unwatch(peer)
        self.tombstones.add_tombstone(peer, version, now, obituary)
        self._update_monitored_nodes(now)

    # --- watching ---
    def _update_monitored_nodes(self, now: float) -> None:
        wanted = [*self.ring.predecessors(self._settings.observers), *self._reported_dead]
        for peer in self.detector.watched.difference(wanted):
            self.detector.unwatch(peer)
        for peer in wanted:
            self.detector.watch(peer, now, self._reported_lag_of(peer))

    def record_heartbeat(self, beat: Heartbeat, at: float, now: float) -> bool:
        """Record a member's heartbeat. Return True if the member was suspected and no longer is."""
        if not self.detector.record_heartbeat(beat.peer, at, now, beat.lag):
            return False
        if beat.peer in self._reported_dead:
            self._reported_dead.discard(beat.peer)
            self._update_monitored_nodes(now)
        return True

    def suspect(self, peer: PeerId, now: float) -> bool:
        """Mark a member as suspected, because another node has declared the member dead.

        Return False if the member is already suspected.
        """
        self._reported_dead.add(peer)
        self.detector.watch(peer, now, self._reported_lag_of(peer))
        return self.detector.suspect(peer, now)

    def _reported_lag_of(self, peer: PeerId) -> int:
        record = self.table.get(peer)
        return 0 if record is None else record.beat.lag

    # --- what is known ---
    def version(self, peer: PeerId) -> tuple[int, int] | None:
        """Return the version of a node's newest known heartbeat, even if the node was removed."""
        record, tombstone = self.table.get(peer), self.tombstones.get(peer)
        return record.beat.version if record else tombstone.version if tombstone else None

    def is_recent_heartbeat_age(self, age: float, lag: int) -> bool:
        """Return whether a heartbeat that is `age` seconds old is still recent, given the sender's `lag`.

        An overloaded node reports a higher lag, which extends its timeouts.
        """
        return age < self._settings.suspect_after * (1 + lag)

    def has_recent_heartbeat(self, record: Record, now: float) -> bool:
        """Return whether a member's last heartbeat is recent."""
        return self.is_recent_heartbeat_age(now - record.heard, record.beat.lag)

    def heartbeats(self, peers: Iterable[PeerId], now: float) -> list[tuple[Heartbeat, float]]:
        """Return (newest heartbeat, age) for each of the given nodes.

        Nodes that are not members are skipped.
        """
        records = [self.table.get(peer) for peer in peers]
        return [(record.beat, max(now - record.heard, 0.0)) for record in records if record is not None]

    def obituaries(self, members: Mapping[PeerId, int]) -> list[Obituary]:
        """Return the death notices of nodes that this node has removed but another node still lists.

        `members` is the other node's member list, which maps peer ids to epochs.
        """
        found = [self.tombstones.obituary(peer) for peer in members if peer not in self.table]
        return [death for death in found if death is not None and death.epoch >= members[death.peer]]
