"""Logs the membership events of other nodes while `ww start` runs."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

from wetware.cluster.core.load import LOAD_KEY
from wetware.cluster.core.messages import Joined, Left, Recovered, Superseded, Suspected, Updated
from wetware.kv.core.group import VOTER_META_ENTRY

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.cluster.keys.identity import PeerId
    from wetware.cluster_node import Cluster

__all__ = ["log_membership_events"]

_RESTART_WARNING_COUNT = 3
"""The number of quick restarts after which one warning is logged instead of each restart."""
_RESTART_WINDOW_SECONDS = 60.0
"""The restart count is reset after this long without a restart."""
_LEAVE_MESSAGES = {
    "dead": "is dead: no node can reach it",
    "left": "left",
    "expired": "timed out: no heartbeat",
}


async def log_membership_events(
    say: Callable[..., None], cluster: Cluster, clock: Callable[[], float] = time.monotonic
) -> None:
    """Log membership events until the cluster is closed.

    Args:
        say: called with the event's name, a message, and the event's fields as keywords.
        cluster: the source of the events.
        clock: returns the time in seconds.
    """
    known: dict[PeerId, tuple[str, tuple[str, ...]]] = {}
    restarts = _RestartCounter()

    def joined(peer: PeerId) -> None:
        known[peer] = host, _ = _host_and_meta(cluster, peer)
        say("joined", f"{peer} joined ({host})", peer=str(peer), host=host)

    # Nodes can join before this task runs, for example while the metrics server starts.
    for record in cluster.members():
        if record.beat.peer != cluster.me:
            joined(record.beat.peer)
    async for event in cluster.events():
        match event:
            case Joined(peer):
                joined(peer)
            case Updated(peer, restarted):
                before, known[peer] = known.get(peer), _host_and_meta(cluster, peer)
                if restarted and (often := restarts.count(peer, clock())) >= _RESTART_WARNING_COUNT:
                    if often == _RESTART_WARNING_COUNT:
                        words = f"{peer} keeps restarting, or another node uses the same key"
                        hint = "give each node its own --data directory"
                        say("warning", f"{words}: {hint}", message=f"{words}: {hint}", peer=str(peer))
                elif restarted:
                    say("updated", f"{peer} was restarted", peer=str(peer), restarted=True)
                elif known[peer] != before:
                    words = ", ".join(known[peer][1])
                    say("updated", f"{peer} reports: {words}", peer=str(peer), restarted=False)
            case Suspected(peer):
                say("suspected", f"{peer} is silent", peer=str(peer))
            case Recovered(peer):
                say("recovered", f"{peer} is reachable again", peer=str(peer))
            case Left(peer, why):
                known.pop(peer, None)
                say("left", f"{peer} {_LEAVE_MESSAGES[why]}", peer=str(peer), why=why)
            case Superseded(epoch, 1):
                say("superseded", "the clock was ahead when a node last ran with this key", epoch=epoch)


class _RestartCounter:
    """Counts how many times each node has restarted in quick succession."""

    def __init__(self) -> None:
        self._seen: dict[PeerId, tuple[float, int]] = {}

    def count(self, peer: PeerId, now: float) -> int:
        """Record a restart, and return the node's number of consecutive quick restarts."""
        last, times = self._seen.get(peer, (now, 0))
        times = 1 if now - last > _RESTART_WINDOW_SECONDS else times + 1
        self._seen[peer] = (now, times)
        return times


def _host_and_meta(cluster: Cluster, peer: PeerId) -> tuple[str, tuple[str, ...]]:
    """Return a node's host and metadata, without its constantly changing load."""
    record = cluster.membership.record(peer)
    if record is None:
        return "", ()
    beat = record.beat
    return beat.host, tuple(
        entry for entry in beat.meta if entry.partition("=")[0] != LOAD_KEY and entry != VOTER_META_ENTRY
    )
