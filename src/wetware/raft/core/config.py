"""The settings of one Raft node: timeouts in ticks, limits in bytes, and safety options.

Invariants:

1. The core counts ticks and reads no clock: the caller of `RawNode.tick` decides how long a tick is.
2. Everything that a client or a peer can make grow has a limit here.
3. The defaults suit a production cluster. Each option documents when to change it.

Tested by test_core_rawnode in tests/raft/.
"""

from __future__ import annotations

import enum
from dataclasses import dataclass

from wetware.errors import LocalError
from wetware.raft.core.messages import APPLY_THREAD

__all__ = ["NO_LIMIT", "Config", "ReadMode"]

NO_LIMIT = 2**63
"""The value of a size setting that disables the limit."""


class ReadMode(enum.Enum):
    """The method by which a leader confirms its leadership before serving a read (Raft thesis 6.4)."""

    SAFE = "safe"
    """One round of heartbeats per batch of reads. Correct regardless of clock drift."""
    LEASE = "lease"
    """No messages if a quorum responded within `Config.lease_tick`.

    With the default lease, this is correct as long as no clock runs twice as fast as another. Requires
    `check_quorum`. Without a valid lease, a read falls back to a round of heartbeats.
    """


@dataclass(frozen=True, slots=True, kw_only=True)
class Config:
    """The settings of one node, validated on construction.

    Attributes:
        id: this node's id: positive, below 2**64 - 2, and never used by another current or former member.
        election_tick: the ticks without a message from the leader before a follower campaigns. Each node
            picks a random timeout in [election_tick, 2 * election_tick - 1] for every term (thesis 3.4).
        heartbeat_tick: the ticks between a leader's heartbeats.
        applied: on restart, the last index that the state machine has already applied; zero for the index of
            the storage's snapshot.
        async_storage_writes: if true, `Ready` carries messages for an append thread and an apply thread
            instead of being persisted synchronously, and `advance` is not called.
        max_size_per_message: the maximum bytes of entries in one append. A single entry always fits.
        max_committed_size_per_ready: the maximum bytes of committed entries that are handed out but not yet
            acknowledged as applied; zero for `max_size_per_message`. A single entry always fits.
        max_uncommitted_size: the maximum bytes of uncommitted data that a leader accepts. An empty queue
            always accepts one proposal.
        max_inflight_messages: the maximum number of in-flight appends per follower.
        max_inflight_bytes: the maximum bytes of in-flight data per follower; zero for no limit.
        max_pending_reads: the maximum number of reads waiting for the leader's confirmation.
        pre_vote: poll the voters before incrementing the term, so that a rejoining node does not disrupt the
            group (thesis 9.6).
        check_quorum: a leader steps down if it hears from no quorum for an election timeout, and followers do
            not vote while they receive messages from a leader (thesis 6.2, 4.2.3).
        read_mode: see `ReadMode`.
        lease_tick: the lease duration, counted from when the acknowledged heartbeat was sent (thesis 6.4.1);
            zero for half of `election_tick`. At most `election_tick - 2`.
        announce_commits: if true, the leader sends a new commit index immediately. Otherwise followers learn
            the index from the next append or heartbeat, or when `RawNode.announce_commit` is called.
        forward_proposals: if true, a follower forwards proposals to the leader instead of refusing them.
        validate_conf_changes: if true, the leader refuses invalid membership changes. Disable this only if
            the application rejects them identically on every node.
        step_down_on_removal: if true, a leader that applies its own removal or demotion becomes a follower.
    """

    id: int
    election_tick: int = 10
    heartbeat_tick: int = 1
    applied: int = 0
    async_storage_writes: bool = False
    max_size_per_message: int = 1 << 20
    max_committed_size_per_ready: int = 0
    max_uncommitted_size: int = 64 << 20
    max_inflight_messages: int = 256
    max_inflight_bytes: int = 0
    max_pending_reads: int = 4096
    pre_vote: bool = True
    check_quorum: bool = True
    read_mode: ReadMode = ReadMode.SAFE
    lease_tick: int = 0
    announce_commits: bool = True
    forward_proposals: bool = True
    validate_conf_changes: bool = True
    step_down_on_removal: bool = True

    def __post_init__(self) -> None:
        if not 0 < self.id < APPLY_THREAD:
            raise LocalError(f"invalid node id {self.id}: it must be positive and below 2**64 - 2")
        if self.heartbeat_tick < 1:
            raise LocalError(f"heartbeat_tick must be at least 1, not {self.heartbeat_tick}")
        if self.election_tick <= self.heartbeat_tick:
            raise LocalError(
                f"election_tick ({self.election_tick}) must be greater than"
                f" heartbeat_tick ({self.heartbeat_tick})"
            )
        for name in ("applied", "max_size_per_message", "max_committed_size_per_ready", "max_inflight_bytes"):
            if getattr(self, name) < 0:
                raise LocalError(f"{name} must not be negative")
        for name in ("max_uncommitted_size", "max_inflight_messages", "max_pending_reads"):
            if getattr(self, name) < 1:
                raise LocalError(f"{name} must be at least 1")
        if 0 < self.max_inflight_bytes < self.max_size_per_message:
            raise LocalError(
                f"max_inflight_bytes ({self.max_inflight_bytes}) must not be below"
                f" max_size_per_message ({self.max_size_per_message})"
            )
        if self.read_mode is ReadMode.LEASE:
            if not self.check_quorum:
                raise LocalError(
                    "lease reads require check_quorum: without it, voters could elect a new leader "
                    "before the current leader's lease expires"
                )
            if not 0 <= self.lease_tick <= max(self.election_tick - 2, 0):
                raise LocalError(f"lease_tick must be between 0 and election_tick - 2, not {self.lease_tick}")

    @property
    def lease(self) -> int:
        """The lease duration in ticks."""
        return self.lease_tick or min(self.election_tick // 2, self.election_tick - 2)

    @property
    def max_applying_size(self) -> int:
        """The maximum bytes of committed entries that are handed out but not yet acknowledged as applied."""
        return self.max_committed_size_per_ready or self.max_size_per_message
