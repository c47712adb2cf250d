"""Linearizable reads without log writes (ReadIndex and leases): the leader confirms that it still leads.

Invariants:

1. A read is served at the leader's commit index from when the request arrived, once a quorum has confirmed
   its leadership *after* that time (thesis 6.4). The leader must first commit an entry of its own term, or
   its commit index may be too low.
2. Leadership is confirmed by a round: numbered heartbeats that a quorum acknowledges. A read joins a round
   whose heartbeats have not been sent yet, and is confirmed by that round or any later one.
3. A lease caches that confirmation. A follower that acknowledges a heartbeat sent at tick t votes for no
   other node for an election timeout after t. So if a quorum acknowledges it, the leader remains leader until
   then, provided that clocks run at similar rates (thesis 6.4.1).
4. A leader that started a leadership transfer holds no lease for the rest of its term, because that election
   is exempt from rule 3.
5. Pending reads are bounded by `Config.max_pending_reads`.

A heartbeat carries (round, tick) as an opaque context, which the response echoes.

Tested by test_core_reads in tests/raft/.
"""

from __future__ import annotations

import struct
from collections import deque
from typing import TYPE_CHECKING, NamedTuple

from wetware.raft.core.errors import OverloadedError
from wetware.raft.core.quorum import joint_quorum_index

if TYPE_CHECKING:
    from wetware.raft.core.confchange import Membership

__all__ = ["PendingRead", "Reads"]

_CONTEXT_FORMAT = struct.Struct(">QQ")


class PendingRead(NamedTuple):
    """A read that is waiting for a round of heartbeats to confirm the leadership.

    Attributes:
        round: the round that will confirm the read.
        index: the commit index to read at.
        requester: the node that requested the read.
        context: the bytes that identify the request.
    """

    round: int
    index: int  # type: ignore[assignment]  # the field's word matters more than tuple.index
    requester: int
    context: bytes


class Reads:
    """The pending linearizable reads of one leader in one term.

    Args:
        self_id: the id of the leader.
        max_pending: the maximum number of pending reads.
    """

    __slots__ = (
        "_max_pending",
        "_open",
        "_pending",
        "_postponed",
        "_rounds",
        "_self_id",
        "_ticks",
        "lease_void",
        "round",
    )

    def __init__(self, self_id: int, max_pending: int) -> None:
        self._self_id = self_id
        self._max_pending = max_pending
        self._pending: deque[PendingRead] = deque()
        self._postponed: list[tuple[int, bytes]] = []
        self._rounds: dict[int, int] = {}
        self._ticks: dict[int, int] = {}
        self._open = False
        self.round = 0
        self.lease_void = False

    def __len__(self) -> int:
        return len(self._pending) + len(self._postponed)

    def _check_capacity(self) -> None:
        if len(self) >= self._max_pending:
            raise OverloadedError(
                f"too many reads are waiting for confirmation ({len(self)}); retry later",
                limit="max_pending_reads",
                used=len(self),
                allowed=self._max_pending,
            )

    def postpone(self, requester: int, context: bytes) -> None:
        """Hold back a read request until the leader has committed an entry in its current term.

        Raises:
            OverloadedError: too many reads are pending.
        """
        self._check_capacity()
        self._postponed.append((requester, context))

    def release(self) -> list[tuple[int, bytes]]:
        """Remove and return the postponed requests."""
        postponed, self._postponed = self._postponed, []
        return postponed

    def add(self, index: int, requester: int, context: bytes) -> bool:
        """Queue a read for confirmation. Return whether a new round of heartbeats must be sent.

        Raises:
            OverloadedError: too many reads are pending.
        """
        self._check_capacity()
        new = not self._open
        if new:
            self.round += 1
            self._open = True
        self._pending.append(PendingRead(self.round, index, requester, context))
        return new

    def on_heartbeats_sent(self) -> None:
        """Record that this round's heartbeats were sent, so that later reads need a new round."""
        self._open = False

    @property
    def has_unconfirmed_reads(self) -> bool:
        """Whether any reads are waiting for confirmation.

        While reads are waiting, every heartbeat asks the followers for confirmation again.
        """
        return bool(self._pending)

    def heartbeat_context(self, tick: int) -> bytes:
        """Return the `context` field for heartbeats sent at `tick`. Followers echo this field."""
        return _CONTEXT_FORMAT.pack(self.round, tick)

    def record_ack(self, node_id: int, context: bytes, now: int) -> None:
        """Record the context of a heartbeat response. A context that was never sent is ignored."""
        if len(context) != _CONTEXT_FORMAT.size:
            return
        number, tick = _CONTEXT_FORMAT.unpack(context)
        if number > self.round or tick > now:
            return
        self._rounds[node_id] = max(number, self._rounds.get(node_id, 0))
        self._ticks[node_id] = max(tick, self._ticks.get(node_id, 0))

    def take_confirmed(self, membership: Membership) -> list[PendingRead]:
        """Remove and return the reads that a quorum has confirmed, oldest first."""
        rounds = self._rounds

        def answered(voter: int) -> int:
            return self.round if voter == self._self_id else rounds.get(voter, 0)

        reached = joint_quorum_index(membership.voters, membership.outgoing, answered)
        done = []
        while self._pending and self._pending[0].round <= reached:
            done.append(self._pending.popleft())
        return done

    def has_lease(self, membership: Membership, now: int, lease: int) -> bool:
        """Return whether a quorum answered heartbeats sent within the last `lease` ticks."""
        if self.lease_void or lease < 1:
            return False
        never = -1 - lease

        def answered(voter: int) -> int:
            return now if voter == self._self_id else self._ticks.get(voter, never)

        return now - joint_quorum_index(membership.voters, membership.outgoing, answered) <= lease
