"""The settings of the membership core, and the interface of its signer."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final, Protocol

from wetware.errors import LocalError

if TYPE_CHECKING:
    from wetware.cluster.core.heartbeat import Heartbeat
    from wetware.cluster.core.messages import Obituary
    from wetware.cluster.keys.identity import PeerId

__all__ = ["MAX_TTL_SECONDS", "GossipSigner", "Settings"]

MAX_TTL_SECONDS: Final = 600.0
"""The maximum time to live of a heartbeat, in seconds."""


@dataclass(frozen=True, slots=True)
class Settings:
    """The timing (in seconds) and fan-out of the membership protocol.

    Attributes:
        tick: the longest time between two calls of `Gossip.advance`.
        interval: the time between two heartbeats that a node sends to its observers.
        suspect_after: the time without a heartbeat after which a node is suspected.
        dead_after: the time without a heartbeat after which a suspected node is declared dead. The death
            notice then takes a few ticks to spread.
        observers: the number of nodes that watch a node.
        fanout: the number of nodes to which each gossip update is forwarded.
        helpers: the number of nodes that probe a suspect indirectly.
        sync: the time between two anti-entropy rounds.
        ttl: the time to live of a heartbeat in a small cluster.
        ttl_per_node: in a large cluster, the time to live per member, which keeps each node's traffic
            constant.
        tombstone: the time for which a dead node is remembered, and periodically contacted.
    """

    tick: float = 0.2
    interval: float = 1.0
    suspect_after: float = 2.5
    dead_after: float = 4.0
    observers: int = 8
    fanout: int = 4
    helpers: int = 3
    sync: float = 5.0
    ttl: float = 20.0
    ttl_per_node: float = 0.06
    tombstone: float = 600.0

    def __post_init__(self) -> None:
        if not 0 < self.interval <= self.ttl / 3:
            raise LocalError(
                "the heartbeat interval must be positive and at most a third of the time to live, or nodes "
                "will flap"
            )
        if not 0 < self.tick <= self.interval / 4:
            raise LocalError("`tick` must be positive and at most a quarter of the heartbeat interval")
        if self.suspect_after < 2 * self.interval:
            raise LocalError(
                "suspect_after must be at least two heartbeat intervals, to tolerate one lost heartbeat"
            )


class GossipSigner(Protocol):
    """Signs this node's heartbeats and the death notices (obituaries) that it issues."""

    def sign_heartbeat(self, epoch: int, seq: int, ttl: int, lag: int) -> Heartbeat:
        """Sign a heartbeat. `ttl` is in milliseconds, and `lag` reports how overloaded this node is."""

    def obituary(self, peer: PeerId, epoch: int, seq: int) -> Obituary:
        """Sign a death notice (obituary) for another node, or for this node if it is leaving."""
