"""A node's topics, with their local subscribers and the other nodes that subscribe to them.

    publish ──► mailboxes of this node's subscribers
            └─► batch, numbered ──► each node that wants the topic ──► mailboxes there

Invariants:

1. A topic is reference-counted by its holds. Releasing a hold is idempotent, and affects no other hold.
2. A message is sent once from its publisher's node to each node that wants it, and is never forwarded. So
   there are no loops and no duplicates.
3. Each node gives its messages sequence numbers per topic. Missing numbers are counted as lost for each
   subscriber, and repeated numbers are ignored.
4. A node's list of wanted topics replaces its earlier list, and expires after `SUBSCRIPTION_TTL_SECONDS`
   seconds.
5. A subscriber gets only the messages that are published after it subscribes.
6. Everything that accounts and other nodes can grow is bounded: topics, names, batches and wanted topics.

This module does no I/O, and the caller supplies the time and the random numbers. Tested in
`tests/services/test_topics.py`.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from wetware.base.native import mypyc_attr
from wetware.errors import LimitError, LocalError
from wetware.services.pubsub.core.subscriber_queue import Mailbox, Message, Quota

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence

    from wetware.cluster.keys.identity import PeerId

__all__ = [
    "BATCH_BYTES",
    "MAX_BATCH_MESSAGES",
    "MAX_MESSAGE_BYTES",
    "MAX_TOPICS",
    "SUBSCRIPTION_TTL_SECONDS",
    "Batch",
    "Topic",
    "TopicRef",
    "Topics",
    "check_message_sizes",
    "check_name",
]

MAX_MESSAGE_BYTES: Final = 1 << 20
"""The maximum size of a message in bytes."""
MAX_NAME_BYTES: Final = 255
"""The maximum size of a topic's name in bytes."""
MAX_TOPICS: Final = 4096
"""The maximum number of topics on a node. It also limits the topics that another node may subscribe to."""
MAX_BATCH_MESSAGES: Final = 512
BATCH_BYTES: Final = 256 << 10
SUBSCRIPTION_TTL_SECONDS: Final = 30.0


@mypyc_attr(native_class=False)
@dataclass(frozen=True, slots=True)
class Batch:
    """Consecutive messages from one node in one topic.

    Attributes:
        topic: the topic's name.
        stream: a random number that the publishing node chose when it joined the topic.
        first: the sequence number of the first message.
        messages: the messages; empty if the batch is sent only so that the receiver can detect lost messages.
    """

    topic: str
    stream: int
    first: int
    messages: tuple[bytes, ...]


class Topic:
    """The state of a topic on this node.

    Attributes:
        name: the name of the topic.
        stream: a random number, chosen when this node joined the topic.
        number: the sequence number of the next message that this node publishes.
        holds: the reference count.
        mailboxes: the mailboxes of this node's subscribers.
    """

    __slots__ = ("holds", "mailboxes", "name", "number", "pending", "seen", "stream")

    def __init__(self, name: str, stream: int) -> None:
        self.name = name
        self.stream = stream
        self.number = 0
        self.holds = 0
        self.mailboxes: dict[Mailbox, None] = {}  # in subscription order
        self.pending: list[bytes] = []
        self.seen: dict[PeerId, tuple[int, int]] = {}  # publishing node -> (stream, next sequence number)


class TopicRef:
    """A reference to a topic, which keeps it alive.

    Attributes:
        topic: the topic.
    """

    __slots__ = ("_kind", "_quota", "_topics", "topic")

    def __init__(self, topics: Topics, topic: Topic, quota: Quota, kind: str) -> None:
        self._topics: Topics | None = topics
        self._quota = quota
        self._kind = kind
        self.topic = topic

    def release(self) -> None:
        """Release this reference to the topic. Idempotent."""
        topics, self._topics = self._topics, None
        if topics is not None:
            self._quota.add(self._kind, -1)
            topics._on_ref_released(self.topic)  # noqa: SLF001 - a part of it


class Topics:
    """The topics of one node.

    Args:
        me: this node's peer id.
        random_id: returns a random 64-bit number.
        changed: called when the set of topics with local subscribers has changed.

    Attributes:
        wanted: the topics that have local subscribers, by name.
        ignored: the number of unsolicited or duplicate messages received.
    """

    def __init__(self, me: PeerId, random_id: Callable[[], int], changed: Callable[[], None]) -> None:
        self.me = me
        self.wanted: dict[str, Topic] = {}
        self.ignored = 0
        self._random_id = random_id
        self._changed = changed
        self._topics: dict[str, Topic] = {}
        self._pending: dict[Topic, None] = {}
        self._peers_by_topic: dict[str, dict[PeerId, None]] = {}  # topic -> the nodes that want it
        self._peer_subscriptions: dict[
            PeerId, tuple[float, frozenset[str]]
        ] = {}  # node -> (expiry time, wanted topics)

    def __len__(self) -> int:
        return len(self._topics)

    # --- local use ---
    def join(self, name: str, quota: Quota, kind: str = "topics") -> TopicRef:
        """Join a topic, creating it if necessary, and return a reference that keeps the topic alive.

        Args:
            name: the name of the topic.
            quota: the caller's quota.
            kind: which limit of the quota the reference counts toward: "topics" or "subscriptions".

        Raises:
            LocalError: the name is invalid.
            LimitError: there are too many topics.
        """
        check_name(name)
        quota.acquire(kind)
        topic = self._topics.get(name)
        if topic is None:
            if len(self._topics) >= MAX_TOPICS:
                quota.add(kind, -1)
                raise LimitError(
                    f"this node has too many topics (maximum {MAX_TOPICS})",
                    limit="topics",
                    used=len(self._topics),
                    allowed=MAX_TOPICS,
                )
            topic = self._topics[name] = Topic(name, self._random_id())
        topic.holds += 1
        return TopicRef(self, topic, quota, kind)

    def _on_ref_released(self, topic: Topic) -> None:
        topic.holds -= 1
        if not topic.holds and topic.name in self._topics:
            # Unsent messages still go out with the next flush, since `_pending` refers to the topic.
            del self._topics[topic.name]

    def subscribe(self, topic: Topic, mailbox: Mailbox) -> None:
        """Deliver future messages to a subscriber's queue. The caller must hold a reference to the topic."""
        topic.mailboxes[mailbox] = None
        if topic.name not in self.wanted:
            self.wanted[topic.name] = topic
            self._changed()

    def unsubscribe(self, topic: Topic, mailbox: Mailbox) -> None:
        """Remove a subscriber's message queue from its topic, and close the queue."""
        if topic.mailboxes.pop(mailbox, self) is self:
            return
        mailbox.close()
        if not topic.mailboxes:
            topic.seen.clear()
            del self.wanted[topic.name]
            self._changed()

    def publish(self, topic: Topic, messages: Sequence[bytes]) -> bool:
        """Publish local messages. Return whether there are messages to flush.

        Raises:
            LimitError: a message is too large. None of the messages was published.
        """
        check_message_sizes(messages)
        _deliver_to_subscribers(topic, self.me, messages)
        if (
            topic.pending or topic.name in self._peers_by_topic
        ):  # pending messages must have consecutive numbers
            topic.pending += messages
            self._pending[topic] = None
        topic.number += len(messages)
        return bool(self._pending)

    @property
    def has_pending(self) -> bool:
        """Whether there are messages to flush."""
        return bool(self._pending)

    def flush(self) -> list[tuple[Batch, list[PeerId]]]:
        """Return the batches to send, each with its receiving nodes, in publishing order."""
        out = []
        for topic in self._pending:
            peers = list(self._peers_by_topic.get(topic.name, ()))
            messages, topic.pending = topic.pending, []
            number = topic.number - len(messages)
            if peers:
                out += [(batch, peers) for batch in _batches(topic, number, messages)]
        self._pending.clear()
        return out

    def sequence_number_batch(self, name: str) -> Batch | None:
        """Return an empty batch that tells another node how many messages this node has sent on a topic.

        The batch carries the next sequence number, from which the receiver detects lost messages. Return None
        if the topic is unknown.
        """
        topic = self._topics.get(name)
        if topic is None:
            return None
        return Batch(name, topic.stream, topic.number - len(topic.pending), ())

    # --- other nodes ---
    def set_peer_subscriptions(self, peer: PeerId, names: Iterable[str], now: float) -> None:
        """Replace the list of topics that another node subscribes to.

        Raises:
            LimitError: the list is too long. The earlier list stays in effect.
            LocalError: a name is invalid.
        """
        wanted = frozenset(names)
        if len(wanted) > MAX_TOPICS:
            raise LimitError(
                f"too many topics: {len(wanted)} (maximum {MAX_TOPICS})",
                limit="topics",
                used=len(wanted),
                allowed=MAX_TOPICS,
            )
        for name in wanted:
            check_name(name)
        self._replace_peer_subscriptions(peer, wanted)
        if wanted:
            self._peer_subscriptions[peer] = now + SUBSCRIPTION_TTL_SECONDS, wanted

    def remove_peer_subscriptions(self, peer: PeerId) -> None:
        """Remove the subscriptions of a node that is gone."""
        self._replace_peer_subscriptions(peer, frozenset())

    def expire_peer_subscriptions(self, now: float) -> list[PeerId]:
        """Remove the subscriptions that other nodes did not renew in time, and return those nodes."""
        late = [peer for peer, (until, _) in self._peer_subscriptions.items() if until <= now]
        for peer in late:
            self.remove_peer_subscriptions(peer)
        return late

    def subscribed_peers(self, name: str) -> list[PeerId]:
        """Return the other nodes that subscribe to a topic."""
        return list(self._peers_by_topic.get(name, ()))

    def _replace_peer_subscriptions(self, peer: PeerId, wanted: frozenset[str]) -> None:
        _, before = self._peer_subscriptions.pop(peer, (0.0, frozenset[str]()))
        for name in before - wanted:
            peers = self._peers_by_topic[name]
            del peers[peer]
            if not peers:
                del self._peers_by_topic[name]
        for name in wanted - before:
            self._peers_by_topic.setdefault(name, {})[peer] = None

    def on_batch_received(self, peer: PeerId, batch: Batch) -> None:
        """Deliver another node's batch to the local subscribers, and count any missed messages."""
        topic = self.wanted.get(batch.topic)
        messages = batch.messages
        if topic is None:
            self.ignored += len(messages)
            return
        stream, expected = topic.seen.get(peer, (None, 0))
        if stream != batch.stream:
            expected = batch.first  # the earlier messages of a new stream do not count as lost
        behind = expected - batch.first
        if behind > 0:
            self.ignored += min(behind, len(messages))
            messages = messages[behind:]
        for mailbox in topic.mailboxes:
            if behind < 0:
                mailbox.record_lost_messages(-behind)
        _deliver_to_subscribers(topic, peer, messages)
        topic.seen[peer] = batch.stream, max(expected, batch.first + len(batch.messages))

    def forget_sequence_numbers(self, peer: PeerId) -> None:
        """Forget the sequence numbers of a node that has left for good."""
        for topic in self.wanted.values():
            topic.seen.pop(peer, None)


def _deliver_to_subscribers(topic: Topic, node: PeerId, contents: Sequence[bytes]) -> None:
    """Add messages from one node to the queue of every local subscriber of a topic."""
    if topic.mailboxes:
        messages = [Message(node, content) for content in contents]
        size = sum(map(len, contents))
        for mailbox in topic.mailboxes:
            mailbox.put_all(messages, size)


def check_name(name: str) -> None:
    """Raise `LocalError` if a topic name is invalid."""
    if not 0 < len(name.encode("utf-8", "surrogatepass")) <= MAX_NAME_BYTES or not name.isprintable():
        raise LocalError(f"invalid topic name: use 1 to {MAX_NAME_BYTES} bytes of printable characters")


def check_message_sizes(messages: Iterable[bytes]) -> None:
    """Check the sizes of messages.

    Raises:
        LimitError: a message is too large.
    """
    for content in messages:
        if len(content) > MAX_MESSAGE_BYTES:
            raise LimitError(
                f"a message of {len(content)} bytes is too large (maximum {MAX_MESSAGE_BYTES} bytes)",
                limit="message",
                used=len(content),
                allowed=MAX_MESSAGE_BYTES,
            )


def _batches(topic: Topic, number: int, messages: list[bytes]) -> Iterable[Batch]:
    """Split messages into batches of limited size."""
    at = 0
    while at < len(messages):
        end, size = at, 0
        while end < len(messages) and end - at < MAX_BATCH_MESSAGES:
            size += len(messages[end])
            if size > BATCH_BYTES and end > at:
                break
            end += 1
        yield Batch(topic.name, topic.stream, number + at, tuple(messages[at:end]))
        at = end
