"""Indirect probes: schedules probes of suspects, and tracks probes made on behalf of other nodes.

Invariants:

1. A suspect is probed repeatedly, for as long as it is suspected
   (test_suspects_are_probed_again_after_the_interval).
2. A node that requested an indirect probe is notified once, as soon as the subject is heard
   (test_requester_of_an_indirect_probe_is_notified_only_once).
3. Pending requests are bounded, in total and per subject, and they expire
   (test_number_of_pending_probe_requests_is_limited).

The named tests are in `tests/cluster/test_indirect_probes.py`. Source: Das, Gupta, Motivala: SWIM (2002).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Collection

    from wetware.cluster.keys.identity import PeerId

__all__ = ["MAX_INDIRECTLY_PROBED_NODES", "IndirectProbes"]

MAX_INDIRECTLY_PROBED_NODES: Final = 256
"""The maximum number of nodes that are probed on behalf of others at one time."""


class IndirectProbes:
    """The indirect probes of one node.

    Args:
        max_waiting: the maximum number of nodes that may wait for a heartbeat from the same probed node.
    """

    __slots__ = ("_due", "_waiting", "max_waiting")

    def __init__(self, max_waiting: int) -> None:
        self.max_waiting = max_waiting
        self._due: dict[PeerId, float] = {}
        self._waiting: dict[PeerId, dict[PeerId, float]] = {}  # subject -> requester -> expiry time

    def __len__(self) -> int:
        return sum(map(len, self._waiting.values()))

    def record_probe(self, suspect: PeerId, again: float) -> None:
        """Note that a suspect was probed, and when to probe it again."""
        self._due[suspect] = again

    def due(self, suspects: Collection[PeerId], now: float) -> list[PeerId]:
        """Return the suspects that are due to be probed."""
        if not self._due:
            return []
        self._due = {peer: due for peer, due in self._due.items() if peer in suspects}
        return [peer for peer, due in self._due.items() if now >= due]

    def wait(self, subject: PeerId, origin: PeerId, until: float) -> bool:
        """Record that node `origin` is waiting for a heartbeat of node `subject`.

        Return False if too many nodes are waiting.
        """
        waiting = self._waiting.get(subject)
        if waiting is None:
            if len(self._waiting) >= MAX_INDIRECTLY_PROBED_NODES:
                return False
            waiting = self._waiting[subject] = {}
        if origin not in waiting and len(waiting) >= self.max_waiting:
            return False
        waiting[origin] = until
        return True

    def take_waiters(self, subject: PeerId, now: float) -> list[PeerId]:
        """Remove and return the nodes that were waiting for a heartbeat of node `subject`."""
        waiting = self._waiting.pop(subject, None)
        return [] if waiting is None else [origin for origin, until in waiting.items() if until > now]

    def forget(self, peer: PeerId) -> None:
        """Forget a node that is gone."""
        self._due.pop(peer, None)
        self._waiting.pop(peer, None)

    def expire(self, now: float) -> None:
        """Drop expired requests."""
        for subject, waiting in list(self._waiting.items()):
            left = {origin: until for origin, until in waiting.items() if until > now}
            if left:
                self._waiting[subject] = left
            else:
                del self._waiting[subject]
