"""Creates this node's own heartbeats, and chooses the version and time to live of each.

Invariants:

1. No version is used twice: the sequence number only increases, and skips past that of any obituary of this
   node.
2. A newer epoch of the same key comes from an earlier run whose clock was ahead, so this run moves to an even
   newer one (test_restart_with_a_clock_set_back_gets_a_higher_epoch).

The named test is in `tests/cluster/test_cluster_simulation.py`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.cluster.core.settings import MAX_TTL_SECONDS

if TYPE_CHECKING:
    from wetware.cluster.core.heartbeat import Heartbeat
    from wetware.cluster.core.member_list import MemberList
    from wetware.cluster.core.messages import Obituary
    from wetware.cluster.core.settings import GossipSigner, Settings

__all__ = ["OwnHeartbeat"]


class OwnHeartbeat:
    """The heartbeat that this node publishes.

    Attributes:
        epoch: the boot epoch.
        seq: the number of heartbeats made in this epoch.
        last_renewed: the time of the last heartbeat.
        superseded: the number of times that this node has seen a heartbeat with its own key and a newer
            epoch.
    """

    __slots__ = ("_members", "_settings", "_signer", "epoch", "last_renewed", "seq", "superseded")

    def __init__(self, members: MemberList, settings: Settings, voice: GossipSigner, epoch: int) -> None:
        self._members = members
        self._settings = settings
        self._signer = voice
        self.epoch = epoch
        self.seq = 0
        self.last_renewed = float("-inf")
        self.superseded = 0

    def renew(self, now: float, lag: int) -> None:
        """Create a new heartbeat. `lag` reports how overloaded this node is."""
        self.seq += 1
        self.last_renewed = now
        beat = self._signer.sign_heartbeat(self.epoch, self.seq, round(self.ttl(lag) * 1000), lag)
        # cannot fail on a full table: this node's own record was inserted first
        self._members.table.upsert(beat, now)
        self._members.parts.put(self._members.me, self.epoch)

    def current(self, now: float) -> tuple[Heartbeat, float]:
        """Return this node's last heartbeat and its age in seconds."""
        record = self._members.table.get(self._members.me)
        assert record is not None, "a node's own record must not expire while it is running"
        return record.beat, max(now - record.heard, 0.0)

    def ttl(self, lag: int) -> float:
        """Return a heartbeat's time to live in seconds, which grows with `lag` (this node's overload)."""
        settings = self._settings
        usual = max(settings.ttl, settings.ttl_per_node * len(self._members.ring))
        return min(usual * (1 + lag), MAX_TTL_SECONDS)

    def supersede(self, beat: Heartbeat) -> bool:
        """Raise this node's boot epoch above the epoch in `beat`, a heartbeat signed with this node's key.

        Return False, and change nothing, if the heartbeat's epoch is not newer than the current one.
        """
        if beat.epoch <= self.epoch or beat.epoch + 1 >= 1 << 64:
            return False
        self.superseded += 1
        self.epoch = beat.epoch + 1
        return True

    def refute_obituary(self, obituary: Obituary) -> bool:
        """Refute a report of this node's death by advancing the sequence number past the reported one.

        Return True if a new heartbeat must be announced.
        """
        if obituary.by == self._members.me or obituary.seq < self.seq - 1:
            return False
        self.seq = max(self.seq, min(obituary.seq, self.seq + 1000))
        return True
