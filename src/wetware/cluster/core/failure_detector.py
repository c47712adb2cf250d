"""The failure detector: a silent node is first suspected, then declared dead.

    alive -- silent for suspect_after --> suspect -- silent for dead_after --> dead (no longer watched)
      ^------------ heard ------------------'

Invariants:

1. Time is passed in, and counts only while this node was able to receive (`local_health.py`).
2. Suspicion is local, and only triggers indirect probes. Death is reported once, and only after suspicion
   (test_silent_node_is_suspected_then_declared_dead).
3. A delayed heartbeat counts from when it was sent, and never moves the last-heard time backwards
   (test_delayed_heartbeat_postpones_removal_but_the_node_stays_suspected).
4. A node that reports lag gets proportionally longer timeouts (test_lagging_node_gets_longer_timeouts).

The named tests are in `tests/cluster/test_failure_detector.py`.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from wetware.errors import LocalError

if TYPE_CHECKING:
    from wetware.cluster.keys.identity import PeerId

__all__ = ["Detector", "TimeoutResults"]


@dataclass(frozen=True, slots=True)
class TimeoutResults:
    """The nodes whose state changed because a timeout expired.

    Attributes:
        suspected: watched nodes that have just fallen silent.
        dead: suspects that stayed silent; they are no longer watched.
    """

    suspected: tuple[PeerId, ...] = ()
    dead: tuple[PeerId, ...] = ()


class Detector:
    """Watches a set of nodes for missed heartbeats.

    Args:
        suspect_after: the seconds of silence after which a node is suspected, if the node does not report
            being overloaded.
        dead_after: the seconds of silence after which such a node is declared dead.
    """

    __slots__ = ("_last_heard", "_multipliers", "_suspects", "dead_after", "suspect_after")

    def __init__(self, suspect_after: float, dead_after: float) -> None:
        if not 0 < suspect_after < dead_after:
            raise LocalError("suspect_after must be greater than 0 and less than dead_after")
        self.suspect_after = suspect_after
        self.dead_after = dead_after
        self._last_heard: dict[PeerId, float] = {}
        self._multipliers: dict[PeerId, int] = {}  # the timeout multiplier of each lagging node
        self._suspects: set[PeerId] = set()

    @property
    def watched(self) -> frozenset[PeerId]:
        """The nodes that are watched."""
        return frozenset(self._last_heard)

    @property
    def suspects(self) -> frozenset[PeerId]:
        """The watched nodes that are suspected."""
        return frozenset(self._suspects)

    @property
    def max_timeout_multiplier(self) -> int:
        """The largest timeout multiplier of any watched node."""
        return max(self._multipliers.values(), default=1)

    def watch(self, peer: PeerId, now: float, lag: int = 0) -> None:
        """Start watching a node, as if its heartbeat had just arrived.

        Does nothing if it is already watched.
        """
        if peer not in self._last_heard:
            self._last_heard[peer] = now
            self._set_lag(peer, lag)

    def _set_lag(self, peer: PeerId, lag: int) -> None:
        if lag:
            self._multipliers[peer] = 1 + lag
        else:
            self._multipliers.pop(peer, None)

    def unwatch(self, peer: PeerId) -> None:
        """Stop watching a node."""
        self._last_heard.pop(peer, None)
        self._multipliers.pop(peer, None)
        self._suspects.discard(peer)

    def record_heartbeat(self, peer: PeerId, at: float, now: float, lag: int = 0) -> bool:
        """Record a heartbeat. Return True if it clears a suspicion.

        Args:
            peer: the node.
            at: the time at which the heartbeat was sent.
            now: the current time.
            lag: the overload level that the node has published. The node's timeouts are multiplied by `1 +
                lag`.
        """
        last = self._last_heard.get(peer)
        if last is None:
            return False
        self._set_lag(peer, lag)
        if at <= last:
            return False
        self._last_heard[peer] = at
        if peer in self._suspects and now - at < self.suspect_after * (1 + lag):
            self._suspects.discard(peer)
            return True
        return False

    def suspect(self, peer: PeerId, now: float) -> bool:
        """Suspect a watched node immediately. Return False if it is unwatched or already suspected."""
        last = self._last_heard.get(peer)
        if last is None or peer in self._suspects:
            return False
        self._last_heard[peer] = min(last, now - self.suspect_after * self._multipliers.get(peer, 1))
        self._suspects.add(peer)
        return True

    def advance(self, now: float) -> TimeoutResults:
        """Advance the clock, and return the newly suspected and newly dead nodes."""
        suspected, dead = [], []
        for peer, last in self._last_heard.items():
            silence = now - last
            if silence >= self.suspect_after:  # skip the lookup in the common case
                silence /= self._multipliers.get(peer, 1)
            if silence < self.suspect_after:
                continue
            if peer not in self._suspects:
                suspected.append(peer)
            elif silence >= self.dead_after:
                dead.append(peer)
        self._suspects.update(suspected)
        for peer in dead:
            self.unwatch(peer)
        return TimeoutResults(tuple(suspected), tuple(dead))
