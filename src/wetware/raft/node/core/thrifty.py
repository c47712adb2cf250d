"""Thrifty replication: a leader sends new entries only to as many followers as a majority needs.

Of three members, the leader and the faster follower commit an entry. The acknowledgement of the other one
comes later and changes nothing, but costs as much to send, write and answer.

Invariants:

1. The slowest voters, which a majority does not need, are *paused*: they get new entries in batches,
   with the commit notifications (`commit_notifications`), hundredths of a second later.
2. Every `PROBE_INTERVAL_SECONDS`, `ENTRIES_PER_PROBE` entries are sent to all followers, to find the fastest.
   The same happens when an entry is not committed in time, so a follower that hangs or dies delays one write,
   by at most `MAX_COMMIT_TIMEOUT_SECONDS`. The timeout is computed like TCP's (RFC 6298): the mean commit
   time plus four times its deviation.
3. Learners, and followers that have recently forwarded a request, are never paused. No follower is paused
   during a membership change, or while the leader's own disk is the slowest.

The name is from Moraru et al., "There Is More Consensus in Egalitarian
Parliaments", SOSP 2013.

Tests: `tests/raft/test_node_thrifty.py`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.raft.core import Role

if TYPE_CHECKING:
    from collections.abc import Collection

    from wetware.raft.core import ConfState, RawNode

__all__ = [
    "ENTRIES_PER_PROBE",
    "MAX_COMMIT_TIMEOUT_SECONDS",
    "MIN_COMMIT_TIMEOUT_SECONDS",
    "PROBE_INTERVAL_SECONDS",
    "ThriftyReplication",
]

MIN_COMMIT_TIMEOUT_SECONDS: Final = 0.005
"""The lower bound, in seconds, of the timeout after which an entry is late."""
MAX_COMMIT_TIMEOUT_SECONDS: Final = 0.05
"""The upper bound of that timeout, in seconds."""
ENTRIES_PER_PROBE: Final = 8
PROBE_INTERVAL_SECONDS: Final = 1.0
"""The seconds for which the same followers stay paused."""


class ThriftyReplication:
    """Chooses the followers whose new entries the leader delays, because the others already form a majority.

    Args:
        core: the consensus core.

    Attributes:
        due: the time in seconds at which to check again, or None if no check is needed.
        late: the timeout in seconds for committing an entry.
    """

    def __init__(self, core: RawNode) -> None:
        self._core = core
        self._probe_entries_left = ENTRIES_PER_PROBE  # how many more entries are sent to all followers
        self._next_probe_at = 0.0
        self._committed = 0
        self._timed_index = 0  # the uncommitted entry being timed since `_timed_since`, or 0
        self._timed_since = 0.0
        self._mean = self._deviation = 0.0
        self.late = MIN_COMMIT_TIMEOUT_SECONDS
        self.due: float | None = None

    def choose_followers_to_pause(self, now: float, members: ConfState, requesters: Collection[int]) -> None:
        """Choose the followers to pause.

        Args:
            now: the time, in seconds.
            members: the current membership.
            requesters: the followers that have recently forwarded a request.
        """
        core = self._core
        if core.role is not Role.LEADER:
            self.due, self._probe_entries_left, self._timed_index = None, ENTRIES_PER_PROBE, 0
            return
        committed, last, paused = core.committed, core.last_index, core.paused_followers
        if self._timed_index and committed >= self._timed_index:
            self._timed_index = 0
            self._record_commit_time(now - self._timed_since)
        if not self._timed_index and last > committed:
            self._timed_index, self._timed_since = last, now
        if paused and (
            now >= self._next_probe_at or (self._timed_index and now >= self._timed_since + self.late)
        ):
            paused = self._pause(())
            self._probe_entries_left = ENTRIES_PER_PROBE
        if committed > self._committed:
            self._committed = committed
            if not paused:
                self._probe_entries_left -= 1
                if self._probe_entries_left <= 0:
                    paused = self._pause(self._voters_beyond_quorum(committed, members))
                    self._probe_entries_left, self._next_probe_at = (
                        ENTRIES_PER_PROBE,
                        now + PROBE_INTERVAL_SECONDS,
                    )
        if requesters and not paused.isdisjoint(requesters):
            paused = self._pause(paused.difference(requesters))
        self.due = self._timed_since + self.late if paused and last > committed else None

    def _pause(self, node_ids: Collection[int]) -> frozenset[int]:
        self._core.pause_followers(node_ids)
        return self._core.paused_followers

    def _record_commit_time(self, seconds: float) -> None:
        """Record how long an entry took to commit, and update the commit timeout.

        See invariant 2 in the module docstring.
        """
        off = seconds - self._mean
        self._mean += off / 8
        self._deviation += (abs(off) - self._deviation) / 4
        self.late = min(
            max(self._mean + 4 * self._deviation, MIN_COMMIT_TIMEOUT_SECONDS), MAX_COMMIT_TIMEOUT_SECONDS
        )

    def _voters_beyond_quorum(self, committed: int, members: ConfState) -> list[int]:
        """Return the slowest voters, whose acknowledgements are not needed for a majority.

        See invariants 1 and 3 in the module docstring.
        """
        core, voters = self._core, members.voters
        beyond = (len(voters) - 1) // 2
        progress = core.status().progress
        if members.voters_outgoing or not beyond or progress[core.id].match < committed:
            return []
        others = sorted((one for one in voters if one != core.id), key=lambda one: progress[one].match)
        return others[:beyond]
