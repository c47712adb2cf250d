"""A subscriber's mailbox: a bounded queue for a reader that may be slow. This module does no I/O.

Invariants:

1. A mailbox is bounded in messages and in bytes. The total bytes of an account's mailboxes, and of the
   node's, are bounded too.
2. A message that does not fit evicts the oldest ones of the same mailbox, never of another. The number of
   dropped messages is recorded on the first message after the gap.
3. `put` never blocks and never fails, so a slow subscriber delays no publisher.

Tested in `tests/services/test_subscriber_queue.py`.
"""

from __future__ import annotations

from collections import deque
from itertools import repeat
from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.base.quota import Quota
from wetware.cluster.keys.identity import PeerId

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

__all__ = ["MAX_MAILBOX_BYTES", "Mailbox", "Message", "Quota"]

MAX_MAILBOX_BYTES: Final = 4 << 20
_MESSAGE_OVERHEAD_BYTES: Final = 64
"""The bytes charged per message in addition to its content, so that empty messages are bounded too."""
_MAX_LOST_MESSAGE_COUNT: Final = 1 << 60


class Message(NamedTuple):
    """A published message.

    Attributes:
        node: the peer id of the publishing node.
        content: the bytes of the message.
    """

    node: PeerId
    content: bytes


class Mailbox:
    """The queued messages of one subscriber.

    Args:
        capacity: the maximum number of queued messages.
        quota: counts the bytes ("waiting bytes") of all the account's mailboxes.
        wake: called when an empty mailbox gets a message, or learns that messages were lost.
        max_bytes: the maximum number of queued bytes.

    Attributes:
        dropped: the total number of messages that were evicted or lost in transit.
    """

    __slots__ = ("_bytes", "_capacity", "_gap", "_max_bytes", "_quota", "_waiting", "_wake", "dropped")

    def __init__(
        self, capacity: int, quota: Quota, wake: Callable[[], None], max_bytes: int = MAX_MAILBOX_BYTES
    ) -> None:
        self._capacity = max(capacity, 1)
        self._quota = quota
        self._wake = wake
        self._max_bytes = max_bytes
        self._waiting: deque[tuple[int, Message]] = deque()  # each with the size of the gap before it
        self._gap = 0  # the size of the gap after the last message
        self._bytes = 0
        self.dropped = 0

    def __len__(self) -> int:
        return len(self._waiting)

    @property
    def is_empty(self) -> bool:
        """Whether the queue has no messages to deliver and no lost messages to report."""
        return not self._waiting and not self._gap

    def put(self, message: Message) -> None:
        """Add a message."""
        self.put_all((message,), len(message.content))

    def put_all(self, messages: Sequence[Message], size: int) -> None:
        """Add messages in order. `size` is the total size of their contents."""
        if not messages:
            return
        was_empty = self.is_empty
        self._waiting.append((self._gap, messages[0]))
        self._waiting.extend(zip(repeat(0), messages[1:], strict=False))
        self._gap = 0
        self._charge_bytes(size + _MESSAGE_OVERHEAD_BYTES * len(messages))
        excess_bytes = max(self._bytes - self._max_bytes, -self._quota.available("waiting bytes"))
        if excess_bytes > 0 or len(self._waiting) > self._capacity:
            self._drop_oldest(len(self._waiting) - self._capacity, excess_bytes)
        if was_empty:
            self._wake()

    def record_lost_messages(self, count: int) -> None:
        """Record that `count` messages were lost in transit."""
        was_empty = self.is_empty
        self._gap = min(
            self._gap + count, _MAX_LOST_MESSAGE_COUNT
        )  # `count` comes from another node, so cap it
        self.dropped += count
        if was_empty:
            self._wake()

    def _drop_oldest(self, min_count: int, min_bytes: int) -> None:
        """Drop messages in one step, because a publish repeats this for every subscriber without yielding."""
        waiting = self._waiting
        count = size = gap = 0
        while waiting and (count < min_count or size < min_bytes):
            before, message = waiting.popleft()
            gap += before
            count += 1
            size += len(message.content) + _MESSAGE_OVERHEAD_BYTES
        self._charge_bytes(-size)
        self.dropped += count
        gap += count
        if self._waiting:
            before, first = self._waiting[0]
            self._waiting[0] = before + gap, first
        else:
            self._gap += gap

    def take(self, count: int, max_bytes: int = MAX_MAILBOX_BYTES) -> tuple[int, list[Message]]:
        """Take consecutive messages, stopping at the next point where messages were lost.

        Return the number of messages that were lost just before the batch, and the batch.

        Args:
            count: the maximum number of messages.
            max_bytes: the maximum total bytes. One message is taken even if it is larger.
        """
        waiting = self._waiting
        if not waiting:
            lost, self._gap = self._gap, 0
            return lost, []
        lost = waiting[0][0]
        taken: list[Message] = []
        size = 0
        while waiting and len(taken) < count:
            gap, message = waiting[0]
            if taken and (gap or size + len(message.content) > max_bytes):
                break
            waiting.popleft()
            taken.append(message)
            size += len(message.content)
        self._charge_bytes(-size - _MESSAGE_OVERHEAD_BYTES * len(taken))
        return lost, taken

    def close(self) -> None:
        """Drop all messages, because the subscriber has stopped reading."""
        self._waiting.clear()
        self._charge_bytes(-self._bytes)

    def _charge_bytes(self, size: int) -> None:
        self._bytes += size
        self._quota.add("waiting bytes", size)
