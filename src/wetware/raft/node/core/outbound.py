"""A member's outgoing messages: a bounded queue per peer, with snapshots kept separately.

Invariants:

1. Each peer has its own queue, so a slow peer delays no other.
2. A queue is bounded in messages and in bytes. On overflow the oldest appends are dropped first, then the
   oldest other messages. Raft recovers from losses, and the newest messages are the most useful.
3. After a drop, the caller reports the peer to the core as unreachable, so that it is probed, not flooded.
4. Messages to one peer are sent in order.
5. Only a few nonmembers get a queue, such as a new member's leader or former members. A peer that uses many
   ids cannot create more.
"""

from __future__ import annotations

from collections import deque
from typing import TYPE_CHECKING

from wetware.raft.core import MessageType
from wetware.raft.node.core.codec import message_size
from wetware.raft.node.core.membership import is_member

if TYPE_CHECKING:
    from wetware.raft.core import ConfState, Message
    from wetware.raft.node.options import Options

__all__ = ["Outbound", "Outbox"]

_MAX_NONMEMBERS = 16


class Outbox:
    """The queue for one peer.

    Args:
        max_messages: the maximum number of queued messages.
        max_bytes: the maximum number of queued bytes. A message that exceeds this limit is queued as the only
            message.
    """

    def __init__(self, *, max_messages: int, max_bytes: int) -> None:
        self._max_messages = max_messages
        self._max_bytes = max_bytes
        self._queue: deque[tuple[Message, int]] = deque()
        self._bytes = 0

    def __len__(self) -> int:
        return len(self._queue)

    @property
    def bytes(self) -> int:
        """The size of the waiting messages in bytes."""
        return self._bytes

    def push(self, message: Message) -> bool:
        """Queue a message. Return False if older messages were dropped to make space."""
        size = message_size(message)
        self._queue.append((message, size))
        self._bytes += size
        if self._is_within_limits():
            return True
        newest = self._queue.pop()
        self._drop(appends=True)
        self._drop(appends=False)
        self._queue.append(newest)
        return False

    def _drop(self, *, appends: bool) -> None:
        """Drop the oldest messages until a new message fits.

        If `appends` is true, drop only append messages.
        """
        count = len(self._queue) + 1
        kept: deque[tuple[Message, int]] = deque()
        for message, size in self._queue:
            fits = count <= self._max_messages and self._bytes <= self._max_bytes
            if fits or (appends and message.type is not MessageType.APP):
                kept.append((message, size))
            else:
                self._bytes -= size
                count -= 1
        self._queue = kept

    def _is_within_limits(self) -> bool:
        return len(self._queue) <= self._max_messages and self._bytes <= self._max_bytes

    def take(self, max_bytes: int) -> list[Message]:
        """Dequeue messages of at most `max_bytes` in total, but always at least one if any is queued."""
        taken: list[Message] = []
        size = 0
        queue = self._queue
        while queue and (not taken or size + queue[0][1] <= max_bytes):
            message, one = queue.popleft()
            taken.append(message)
            size += one
        self._bytes -= size
        return taken

    def clear(self) -> int:
        """Drop all messages, and return their number."""
        dropped = len(self._queue)
        self._queue.clear()
        self._bytes = 0
        return dropped


class Outbound:
    """A member's outgoing messages.

    Args:
        options: the member's settings.

    Attributes:
        outboxes: the queue of each peer.
        posted: an ordered set of the peers with new messages since the last `take_peers_with_messages`.
        snapshots: the snapshots to send; see `take_snapshots`.
        lossy: the peers to which messages were lost; see `take_peers_with_losses`.
    """

    def __init__(self, options: Options) -> None:
        self._options = options
        self.outboxes: dict[int, Outbox] = {}
        self.posted: dict[int, None] = {}
        self.snapshots: list[Message] = []
        self.lossy: set[int] = set()

    def post(self, message: Message, members: ConfState) -> None:
        """Queue a message for its peer."""
        if message.type is MessageType.SNAP:
            self.snapshots.append(message)
            return
        to = message.to
        outbox = self.outboxes.get(to)
        if outbox is None:
            if not is_member(members, to) and len(self.nonmembers(members)) >= _MAX_NONMEMBERS:
                return
            options = self._options
            outbox = self.outboxes[to] = Outbox(
                max_messages=options.outbox_messages, max_bytes=options.outbox_bytes
            )
        self.posted[to] = None
        if not outbox.push(message):
            self.lossy.add(to)

    def take_peers_with_messages(self) -> dict[int, None]:
        """Return the peers that have had new messages queued since the last call."""
        posted, self.posted = self.posted, {}
        return posted

    def record_lost_message(self, peer: int) -> None:
        """Record that a message to this peer was lost in transit."""
        self.lossy.add(peer)

    def take_peers_with_losses(self) -> set[int]:
        """Return the peers to which messages were lost since the last call."""
        lossy, self.lossy = self.lossy, set()
        return lossy

    def take_snapshots(self) -> list[Message]:
        """Remove and return the snapshots that are waiting to be sent."""
        snapshots, self.snapshots = self.snapshots, []
        return snapshots

    def nonmembers(self, members: ConfState) -> list[int]:
        """Return the peers that have a queue but are not members."""
        return [peer for peer in self.outboxes if not is_member(members, peer)]

    def forget(self, peer: int) -> None:
        """Drop the queue to a peer, with its messages."""
        self.outboxes.pop(peer, None)
        self.posted.pop(peer, None)
