"""Decides when a leader notifies its followers of the commit index.

Invariants:

1. A follower that has recently forwarded a request is notified immediately, since the request waits for that.
2. The others need the commit index only to apply entries, so it is piggybacked on the next append, which
   saves messages under steady writes. If no append follows within `MAX_DELAY_SECONDS`, it is sent alone.

Tests: `tests/raft/test_node_commit_notifications.py`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.raft.core import Role

if TYPE_CHECKING:
    from collections.abc import Collection

    from wetware.raft.core import RawNode

__all__ = ["MAX_DELAY_SECONDS", "CommitNotifications"]

MAX_DELAY_SECONDS = 0.02
"""The seconds that a commit notification waits for an append to piggyback on."""
_REQUESTER_EXPIRY_TICKS = 20


class CommitNotifications:
    """Tells followers about new commit indexes while this member is the leader.

    Args:
        core: the consensus core, with `announce_commits` turned off.

    Attributes:
        due: the time in seconds at which to call `send` again, or None if no notification is pending.
    """

    def __init__(self, core: RawNode) -> None:
        self._core = core
        self._requesters: dict[int, int] = {}
        self._index = core.committed
        self.due: float | None = None

    def record_request(self, peer: int) -> None:
        """Record that a peer has forwarded a request, and is therefore waiting to hear about a commit."""
        self._requesters[peer] = _REQUESTER_EXPIRY_TICKS

    @property
    def requesters(self) -> Collection[int]:
        """The peers that have recently forwarded a request."""
        return self._requesters.keys()

    def tick(self) -> None:
        """Advance by one tick."""
        if self._requesters:
            self._requesters = {peer: left - 1 for peer, left in self._requesters.items() if left > 1}

    def send(self, now: float) -> None:
        """Have the core send the notifications that are due."""
        core = self._core
        committed = core.committed
        if self.due is None and committed <= self._index:
            return
        if core.role is not Role.LEADER:
            self.due, self._index = None, committed
            return
        if self._requesters:
            core.announce_commit(committed, self._requesters)
        if self.due is not None and now >= self.due:
            self.due = None
            core.announce_commit(self._index)
        if self.due is None and committed > self._index:
            self.due, self._index = now + MAX_DELAY_SECONDS, committed
