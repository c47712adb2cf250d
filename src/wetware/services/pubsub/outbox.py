"""The queue of outgoing batches for one other node, and their wire form.

Invariants:

1. A batch is serialized once, however many nodes it goes to.
2. At most `MAX_BATCHES_IN_FLIGHT` batches per node are unacknowledged. The queue for a slow node is bounded,
   and new batches evict its oldest ones. That node detects the loss from the sequence numbers.

Tested in `tests/services/test_relay.py`.
"""

from __future__ import annotations

from collections import deque
from typing import TYPE_CHECKING, Final, Protocol

from wetware.capnp.client import hook_of
from wetware.capnp.hooks import FLUSH_IMMEDIATELY, NO_PIPELINING
from wetware.schema.relay_capnp import (
    Relay_Receiver,
    Relay_Receiver_DeliverRowParams,
)
from wetware.services.pubsub.packed_messages import pack_messages
from wetware.services.pubsub.signed_batches import MAX_ENCODED_BATCH_BYTES

if TYPE_CHECKING:
    from wetware.capnp.hooks import Answer, Content, Hook
    from wetware.cluster.keys.identity import PeerId
    from wetware.services.pubsub.core.topics import Batch

__all__ = ["Delivery", "Outbox"]

MAX_BATCHES_IN_FLIGHT: Final = 8
"""The maximum number of unacknowledged batches per node."""
BUSY_THRESHOLD_BATCHES: Final = 6
"""With this many batches in flight, a node counts as busy, and the next batch may be delayed."""
MAX_QUEUED_BATCHES: Final = 1024
MAX_QUEUED_BYTES: Final = 8 << 20

_DELIVER_PACKED_METHOD_ID: Final = 1


class Delivery:
    """A batch to be sent to other nodes.

    Attributes:
        topic: the name of the batch's topic.
        size: the approximate size of the batch in bytes.
    """

    __slots__ = ("_batch", "_packed_params", "size", "topic")

    def __init__(self, batch: Batch) -> None:
        self.topic = batch.topic
        self.size = sum(map(len, batch.messages)) + 4 * len(batch.messages) + len(batch.topic)
        self._batch = batch
        self._packed_params: Content | None = None

    def packed_params(self) -> Content:
        """Return the parameters for `deliverRow`, the RPC method that takes a packed batch."""
        if self._packed_params is None:
            batch = self._batch
            sizes, contents = pack_messages(batch.messages)
            made = Relay_Receiver_DeliverRowParams.new(
                topic=batch.topic, stream=batch.stream, first=batch.first, sizes=sizes, contents=contents
            )
            self._packed_params = made._m  # noqa: SLF001 - the root of its message
        return self._packed_params


class OutboxOwner(Protocol):
    """The callbacks through which an outbox reports acknowledgements and failures to its owner."""

    def on_acknowledged(self) -> None:
        """Handle a node's acknowledgement of a batch."""

    def on_receiver_lost(self, outbox: Outbox) -> None:
        """Handle a node that no longer accepts batches."""

    def sequence_number_batch(self, name: str) -> Delivery | None:
        """Return an empty batch that tells another node how many messages this node has sent on a topic.

        The batch carries the next sequence number, from which the receiver detects lost messages. Return None
        if the topic is unknown.
        """


class Outbox:
    """The outgoing batches for one other node.

    Attributes:
        peer: the node's peer id.
    """

    __slots__ = (
        "_bytes",
        "_in_flight",
        "_owner",
        "_receiver",
        "_topics_with_drops",
        "_waiting",
        "peer",
    )

    def __init__(self, owner: OutboxOwner, peer: PeerId) -> None:
        self.peer = peer
        self._owner = owner
        self._receiver: Hook | None = None
        self._waiting: deque[Delivery] = deque()
        self._bytes = 0
        self._topics_with_drops: set[str] = (
            set()
        )  # topics whose batches were dropped, possibly the latest ones
        self._in_flight: set[Answer] = set()

    @property
    def is_busy(self) -> bool:
        """Whether so many batches are unacknowledged that the next batch may be delayed."""
        return len(self._in_flight) >= BUSY_THRESHOLD_BATCHES

    def set_receiver(self, receiver: Relay_Receiver) -> None:
        """Send future batches to `receiver`."""
        hook = hook_of(receiver)
        if hook is not self._receiver:
            self._receiver = hook
            self._in_flight.clear()
            self._send_queued_batches()

    def put(self, delivery: Delivery) -> None:
        """Queue a batch, dropping the oldest ones if the queue is full."""
        self._waiting.append(delivery)
        self._bytes += delivery.size
        while (
            len(self._waiting) > MAX_QUEUED_BATCHES
            or self._bytes > MAX_QUEUED_BYTES + MAX_ENCODED_BATCH_BYTES
        ):
            dropped = self._waiting.popleft()
            self._bytes -= dropped.size
            self._topics_with_drops.add(dropped.topic)
        self._send_queued_batches()

    def _send_queued_batches(self) -> None:
        receiver = self._receiver
        while (
            receiver is not None
            and receiver is self._receiver  # a call that fails immediately may have closed the outbox
            and self._waiting
            and len(self._in_flight) < MAX_BATCHES_IN_FLIGHT
        ):
            delivery = self._waiting.popleft()
            self._bytes -= delivery.size
            method, content = _DELIVER_PACKED_METHOD_ID, delivery.packed_params()
            answer = receiver.send(Relay_Receiver._id, method, content, NO_PIPELINING | FLUSH_IMMEDIATELY)  # noqa: SLF001
            self._in_flight.add(answer)
            answer.listen(self._on_response)

    def _on_response(self, answer: Answer) -> None:
        if answer not in self._in_flight:
            return  # the batch was sent to an earlier receiver
        self._in_flight.remove(answer)
        if answer.failure is not None:
            # The connection is lost, or the node refuses. If it is alive, it will announce its topics again.
            self._owner.on_receiver_lost(self)
            return
        self._send_queued_batches()
        if self._topics_with_drops and not self._in_flight:
            self._report_dropped_batches()
        self._owner.on_acknowledged()

    def _report_dropped_batches(self) -> None:
        """Send the latest sequence numbers of the topics whose last batches were dropped.

        Otherwise the receiving node would detect the loss only when the next message arrives, which may never
        happen.
        """
        behind, self._topics_with_drops = self._topics_with_drops, set()
        for name in behind:
            position = self._owner.sequence_number_batch(name)
            if position is not None:
                self.put(position)

    def close(self) -> None:
        """Stop sending, and cancel the batches in flight."""
        self._receiver = None
        in_flight = list(self._in_flight)
        self._in_flight.clear()
        for answer in in_flight:
            answer.cancel()
