"""Decides which membership updates (rumours) a node forwards by gossip, and for how many rounds.

Invariants:

1. A change (a node joined, changed or died) is forwarded immediately, for `CHANGE_FORWARDING_ROUNDS` rounds.
   A routine heartbeat is batched with others and forwarded once. It is not replaced by a newer one, which
   nodes that already have it would spread again
   (test_heartbeats_without_membership_changes_are_forwarded_in_batches).
2. A heartbeat is never forwarded twice, nor after a newer one of the same node
   (test_heartbeat_is_not_forwarded_twice).
3. The queue is bounded: it has one entry per node in the table or the tombstones.

The named tests are in `tests/cluster/test_dissemination.py`. Source: Demers et al.: Epidemic algorithms for
replicated database maintenance (1987).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.cluster.core.messages import split_into_messages

if TYPE_CHECKING:
    from wetware.cluster.core.heartbeat import Heartbeat
    from wetware.cluster.core.messages import MembershipUpdates
    from wetware.cluster.core.routing_table import Record, Table
    from wetware.cluster.core.tombstones import Tombstones
    from wetware.cluster.keys.identity import PeerId

__all__ = ["CHANGE_FORWARDING_ROUNDS", "Dissemination"]

CHANGE_FORWARDING_ROUNDS: Final = 3
"""The number of rounds for which a change is forwarded."""


class Dissemination:
    """The heartbeats and death notices that this node still has to spread by gossip.

    Attributes:
        next_batch_time: the time of the next round that includes the batched heartbeats.
    """

    __slots__ = ("_batched_heartbeats", "_changes", "_deaths", "_forwarded_versions", "next_batch_time")

    def __init__(self, now: float) -> None:
        self.next_batch_time = now
        self._changes: dict[PeerId, int] = {}  # changed nodes, and their remaining rounds
        self._deaths: dict[PeerId, int] = {}  # dead nodes, and their remaining rounds
        self._batched_heartbeats: dict[PeerId, Record] = {}
        self._forwarded_versions: dict[PeerId, tuple[int, int]] = {}  # the newest version forwarded, by node

    # --- what is to be passed on ---
    def forward_change(self, beat: Heartbeat) -> None:
        """Forward the heartbeat of a node that has joined, or whose metadata has changed."""
        self._forwarded_versions[beat.peer] = beat.version
        self._changes[beat.peer] = CHANGE_FORWARDING_ROUNDS

    def forward_renewal(self, record: Record) -> None:
        """Forward a routine heartbeat in the next batch."""
        self._forwarded_versions[record.beat.peer] = record.beat.version
        self._batched_heartbeats[record.beat.peer] = record

    def forward_obituary(self, peer: PeerId) -> None:
        """Schedule a node's death notice (obituary) for forwarding."""
        self._deaths[peer] = CHANGE_FORWARDING_ROUNDS

    def cancel_obituary(self, peer: PeerId) -> None:
        """Stop forwarding a node's death notice (obituary), because the notice is wrong or outdated."""
        self._deaths.pop(peer, None)

    def forget(self, peer: PeerId) -> None:
        """Stop forwarding the heartbeats of a removed node."""
        self._changes.pop(peer, None)
        self._batched_heartbeats.pop(peer, None)
        self._forwarded_versions.pop(peer, None)

    def has_forwarded(self, beat: Heartbeat) -> bool:
        """Return whether this heartbeat, or a newer one from its node, was already forwarded."""
        return beat.version <= self._forwarded_versions.get(beat.peer, (-1, -1))

    # --- a round ---
    def is_due(self, at: float) -> bool:
        """Return whether anything is due to be forwarded."""
        return bool(
            self._changes or self._deaths or (self._batched_heartbeats and at >= self.next_batch_time)
        )

    def round(
        self, table: Table, tombstones: Tombstones, now: float, *, at: float, batch_delay: float
    ) -> list[MembershipUpdates]:
        """Return the messages for one gossip round.

        Args:
            table: the routing table, from which the heartbeats are taken.
            tombstones: the tombstones, from which the obituaries are taken.
            now: the current time on the node's own clock, on which the ages of heartbeats are measured.
            at: the current time on the machine's clock, as for `is_due`.
            batch_delay: if this round includes the batched heartbeats, the delay in seconds until the next
                round that includes them.
        """
        records = [record for peer in self._changes if (record := table.get(peer)) is not None]
        if at >= self.next_batch_time:
            records += self._batched_heartbeats.values()
            self._batched_heartbeats.clear()
            self.next_batch_time = at + batch_delay
        beats = [(record.beat, max(now - record.heard, 0.0)) for record in records]
        deaths = [obituary for peer in self._deaths if (obituary := tombstones.obituary(peer)) is not None]
        self._changes = {peer: left - 1 for peer, left in self._changes.items() if left > 1}
        self._deaths = {peer: left - 1 for peer, left in self._deaths.items() if left > 1}
        return split_into_messages(beats, deaths, spread=True)
