"""Remembers the nodes that have gone without stopping, until they return or are dismissed. No I/O.

Tombstones cannot serve for that: they expire, and have no name.

Tests: `tests/cluster/test_remembered_losses.py`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

if TYPE_CHECKING:
    from wetware.cluster.core.heartbeat import Heartbeat
    from wetware.cluster.core.messages import Left

__all__ = ["LostNode", "LostNodes"]

MAX_LOST_NODES: Final = 1000


class LostNode(NamedTuple):
    """A node's peer id, `name` metadata and host name, and when it was lost, in seconds since the epoch."""

    peer: str
    name: str
    host: str
    since: float = 0.0


class LostNodes:
    """The lost nodes that this node has known, oldest first."""

    def __init__(self) -> None:
        self._members: dict[str, LostNode] = {}
        self._lost: dict[str, LostNode] = {}

    def list(self) -> list[LostNode]:
        """Return the lost nodes."""
        return [*self._lost.values()]

    def on_heartbeat(self, beat: Heartbeat) -> None:
        """Note a member that has joined or changed."""
        name = next((each.removeprefix("name=") for each in beat.meta if each.startswith("name=")), "")
        node = LostNode(beat.peer.text, name, beat.host)
        if name and node.peer not in self._members:  # without a data directory, it returns with a new id
            self._lost = {
                peer: each for peer, each in self._lost.items() if (each.name, each.host) != (name, node.host)
            }
        self._members[node.peer] = node
        self.dismiss(node.peer)

    def on_left(self, event: Left, now: float) -> None:
        """Note that a member is gone."""
        node = self._members.pop(event.peer.text, None)
        if node is not None and event.why != "left" and not self._has_returned(node):
            self._lost[node.peer] = node._replace(since=now)
            if len(self._lost) > MAX_LOST_NODES:
                self.dismiss(next(iter(self._lost)))

    def _has_returned(self, node: LostNode) -> bool:
        """Return whether it has joined with a new id before its old one was declared dead."""
        return bool(node.name) and any(
            (each.name, each.host) == (node.name, node.host) for each in self._members.values()
        )

    def dismiss(self, peer: str) -> None:
        """Forget a node, if it is lost."""
        self._lost.pop(peer, None)
