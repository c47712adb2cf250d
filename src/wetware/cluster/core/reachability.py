"""Decides whether this node can be dialled, and which members it asks for help.

A *helper* is a member that dials back or relays. Distant helpers come first, because a neighbour behind the
same router can dial a node that the rest of the cluster cannot.

Tests: `tests/cluster/test_relaying.py`.
"""

from __future__ import annotations

import heapq
import ipaddress
from typing import TYPE_CHECKING, Final

from wetware.cluster.core.heartbeat import Reach

if TYPE_CHECKING:
    from collections.abc import Callable, Container, Iterable, Sequence

    from wetware.cluster.core.heartbeat import Heartbeat
    from wetware.cluster.keys.identity import PeerId

__all__ = ["MAX_DISTANCE", "can_help", "distance", "rank_helpers", "verdict"]

MAX_DISTANCE: Final = 2
_MAX_RANKED_HELPERS: Final = 32


def can_help(beat: Heartbeat) -> bool:
    """Return whether a member may accept a relay link over a new connection."""
    return beat.reach in (Reach.DIRECT, Reach.CHECKING)


def distance(host: str, own_hosts: Sequence[str]) -> int:
    """Return 0 for an IP address of this machine, 1 for one in its subnets, and otherwise `MAX_DISTANCE`."""
    address = ipaddress.ip_address(host)
    if address.is_loopback or host in own_hosts:
        return 0
    subnet = ipaddress.ip_network((address.packed, 24 if address.version == 4 else 64), strict=False)
    is_near = address.is_link_local or any(ipaddress.ip_address(own) in subnet for own in own_hosts)
    return 1 if is_near else MAX_DISTANCE


def rank_helpers(
    me: PeerId,
    others: Sequence[Heartbeat],
    seeds: Iterable[PeerId],
    failing: Container[PeerId],
    distance_to: Callable[[PeerId], int],
) -> list[PeerId]:
    """Return possible helpers, the best first. `failing` has the members that this node could not dial."""
    preferred = {relay for beat in others for relay in beat.relays}
    # A large cluster spares its seeds, unless there is a sign that other members are out of reach.
    if len(others) <= _MAX_RANKED_HELPERS or any(beat.peer in failing for beat in others):
        preferred.update(seeds)
    mine = int.from_bytes(me.binary)

    def order(beat: Heartbeat) -> tuple[int, ...]:
        spread = int.from_bytes(beat.peer.binary) ^ mine
        return beat.peer in failing, beat.peer not in preferred, beat.reach is not Reach.DIRECT, spread

    best = heapq.nsmallest(_MAX_RANKED_HELPERS, filter(can_help, others), key=order)
    return sorted((beat.peer for beat in best), key=lambda peer: (peer in failing, -distance_to(peer)))


def verdict(reports: Iterable[tuple[int, bool]]) -> Reach:
    """Return the result of dial-backs, each given as the helper's distance and whether it got through.

    One success among the most distant helpers is enough: the others may be unable to dial any node.
    """
    return Reach.DIRECT if max(reports)[1] else Reach.RELAYED
