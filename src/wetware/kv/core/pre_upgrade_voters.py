"""Decides which voters from before an upgrade keep their vote without the `peering` grant. No I/O.

Earlier versions let any node vote, and their logs name voters by member id only. Dropping such a voter at
the upgrade could cost the quorum. So, for a short time after its first start with this version, a replica
records which node has each voter's member id.

Invariants:

1. Only a current voter is recorded, and only if exactly one node claims its member id: heartbeats are not
   proof, and any node can read a member id and repeat it.
2. A recorded member id never passes to another node.
3. A node's record is dropped once the policy grants it `peering`, so revoking the grant later takes effect.

Tests: `tests/kv/test_pre_upgrade_voters.py`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping

__all__ = [
    "MAX_UPTIME_TO_RECORD_VOTERS_SECONDS",
    "MIN_UPTIME_TO_RECORD_VOTERS_SECONDS",
    "select_pre_upgrade_voters",
]

MIN_UPTIME_TO_RECORD_VOTERS_SECONDS: Final = 2.0
"""The delay before voters are recorded, so that all heartbeats can arrive.

Without the delay, an impostor could be recorded before the real voter is seen.
"""
MAX_UPTIME_TO_RECORD_VOTERS_SECONDS: Final = 60.0
"""The uptime at which recording stops. It leaves time for voters that restart along with this node."""


def select_pre_upgrade_voters(
    recorded: Mapping[int, str], voters: Collection[int], claims: Mapping[str, int], granted: Collection[str]
) -> dict[int, str]:
    """Return the Raft voters that lack the `peering` grant, but keep their vote after an upgrade.

    The result maps Raft member ids to peer ids.

    Args:
        recorded: the previous result.
        voters: the member ids that may be added; empty outside the recording period.
        claims: the member id that each live node claims in this store, by peer id.
        granted: the live nodes that the policy grants `peering`.
    """
    claimed = list(claims.values())
    new = {member: peer for peer, member in claims.items() if member in voters and claimed.count(member) == 1}
    return {member: peer for member, peer in (new | dict(recorded)).items() if peer not in granted}
