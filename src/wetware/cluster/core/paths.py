"""Decides for which nodes UDP is in doubt, so that their datagrams also go through a relay.

Invariants:

1. A path is trusted until there is a reason for doubt, so a cluster without faults relays nothing.
2. Only the direct reply to a direct greeting ends a doubt. Any other datagram proves only one direction.
3. The greetings that test a path back off.
4. The number of remembered paths is bounded, because a key holder can invent senders.

The tests are in `tests/cluster/test_paths.py`.
"""

from __future__ import annotations

from collections import OrderedDict
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from wetware.base.backoff import exponential_delay
from wetware.cluster.core.messages import Probe

if TYPE_CHECKING:
    from wetware.cluster.core.messages import SendMessage
    from wetware.cluster.keys.identity import PeerId

__all__ = ["GREETING_RETRY_SECONDS", "MAX_PATHS", "Paths"]

GREETING_RETRY_SECONDS: Final = 0.3
"""Seconds before the first unanswered greeting is repeated."""
MAX_PATHS: Final = 16_384
_MAX_RETRY_INTERVALS: Final = 10
"""The maximum time between two greetings, in heartbeat intervals."""
_GREETINGS_UNTIL_FAILED: Final = 3


@dataclass(slots=True)
class _Path:
    is_in_doubt: bool
    until: float
    """The time of the next greeting, or for a confirmed path, the time until which doubts are ignored."""
    greetings: int = 0


class Paths:
    """The state of the UDP paths from the node `me`, whose heartbeat interval is `interval` seconds."""

    def __init__(self, me: PeerId, interval: float) -> None:
        self._me = me
        self._interval = interval
        self._paths: OrderedDict[PeerId, _Path] = OrderedDict()

    def is_in_doubt(self, peer: PeerId) -> bool:
        """Return whether datagrams to a node should also be relayed."""
        path = self._paths.get(peer)
        return path is not None and path.is_in_doubt

    def has_failed(self, peer: PeerId) -> bool:
        """Return whether a node has left several greetings unanswered."""
        path = self._paths.get(peer)
        return path is not None and path.greetings >= _GREETINGS_UNTIL_FAILED

    def on_send(self, send: SendMessage, now: float) -> None:
        """Doubt the path to a node that this node probes, since its heartbeats have not arrived."""
        message = send.message
        if isinstance(message, Probe) and message.origin == self._me and message.peer == send.to:
            self.doubt(send.to, now)

    def doubt(self, peer: PeerId, now: float) -> None:
        """Doubt a path, unless it was just confirmed."""
        path = self._paths.get(peer)
        if path is None or (not path.is_in_doubt and now >= path.until):
            self.retest(peer, now)

    def retest(self, peer: PeerId, now: float) -> None:
        """Doubt a path and reset its backoff, because an address has changed."""
        self._store(peer, _Path(is_in_doubt=True, until=now))

    def confirm(self, peer: PeerId, now: float) -> None:
        """Record the direct reply to a greeting."""
        # A relayed datagram makes its receiver doubt too. Without a pause, two nodes could alternate forever.
        self._store(peer, _Path(is_in_doubt=False, until=now + 2 * self._interval))

    def start_greeting_if_due(self, peer: PeerId, now: float) -> int | None:
        """Return the number of unanswered greetings if another one is due, and otherwise None."""
        path = self._paths.get(peer)
        if path is None or not path.is_in_doubt or now < path.until:
            return None
        longest = _MAX_RETRY_INTERVALS * self._interval
        path.until = now + exponential_delay(path.greetings, GREETING_RETRY_SECONDS, longest)
        path.greetings += 1
        return path.greetings - 1

    def _store(self, peer: PeerId, path: _Path) -> None:
        self._paths[peer] = path
        self._paths.move_to_end(peer)
        if len(self._paths) > MAX_PATHS:
            self._paths.popitem(last=False)
