"""The events of other nodes that `ww start` prints while it runs."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

from wetware.cluster.core.load import LOAD_KEY
from wetware.cluster.core.messages import Joined, Left, Recovered, Superseded, Suspected, Updated
from wetware.kv.core.group import VOTER

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.cluster.keys.identity import PeerId
    from wetware.cluster_node import Cluster

__all__ = ["tell"]

_TOO_OFTEN = 3
"""The number of restarts from which on one warning replaces the lines about each."""
_REST = 60.0
"""Seconds without a restart after which the count begins anew."""
_WHY = {
    "dead": "is dead: no node can reach it",
    "left": "left",
    "expired": "timed out: no heartbeat",
}


async def tell(
    say: Callable[..., None], cluster: Cluster, clock: Callable[[], float] = time.monotonic
) -> None:
    """Report the events of the membership, until it ends.

    Args:
        say: called with the name of an event, a line for people, and the event's facts.
        cluster: the cluster with these events.
        clock: gives the time in seconds.
    """
    said: dict[PeerId, tuple[str, tuple[str, ...]]] = {}
    restarts = _Restarts()
    async for event in cluster.events():
        match event:
            case Joined(peer):
                said[peer] = host, _ = _of_itself(cluster, peer)
                say("joined", f"{peer} joined ({host})", peer=str(peer), host=host)
            case Updated(peer, restarted):
                before, said[peer] = said.get(peer), _of_itself(cluster, peer)
                if restarted and (often := restarts.count(peer, clock())) >= _TOO_OFTEN:
                    if often == _TOO_OFTEN:
                        words = f"{peer} keeps restarting, or another node uses the same key"
                        hint = "give each node its own --data directory"
                        say("warning", f"{words}: {hint}", message=f"{words}: {hint}", peer=str(peer))
                elif restarted:
                    say("updated", f"{peer} was restarted", peer=str(peer), restarted=True)
                elif said[peer] != before:
                    words = ", ".join(said[peer][1])
                    say("updated", f"{peer} reports: {words}", peer=str(peer), restarted=False)
            case Suspected(peer):
                say("suspected", f"{peer} is silent", peer=str(peer))
            case Recovered(peer):
                say("recovered", f"{peer} is reachable again", peer=str(peer))
            case Left(peer, why):
                said.pop(peer, None)
                say("left", f"{peer} {_WHY[why]}", peer=str(peer), why=why)
            case Superseded(epoch, 1):
                say("superseded", "the clock was ahead when a node last ran with this key", epoch=epoch)


class _Restarts:
    """The number of quick restarts of each node."""

    def __init__(self) -> None:
        self._seen: dict[PeerId, tuple[float, int]] = {}

    def count(self, peer: PeerId, now: float) -> int:
        """Count a restart; the number of restarts that came within `_REST` seconds of each other."""
        last, times = self._seen.get(peer, (now, 0))
        times = 1 if now - last > _REST else times + 1
        self._seen[peer] = (now, times)
        return times


def _of_itself(cluster: Cluster, peer: PeerId) -> tuple[str, tuple[str, ...]]:
    """The host and the metadata of a node, without its load, which changes all the time."""
    record = cluster.membership.record(peer)
    if record is None:
        return "", ()
    beat = record.beat
    return beat.host, tuple(
        entry for entry in beat.meta if entry.partition("=")[0] != LOAD_KEY and entry != VOTER
    )
