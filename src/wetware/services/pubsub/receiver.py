"""Receives the batches that one other node publishes.

Invariants:

1. A batch is delivered to the subscribers before it is acknowledged. Small batches are acknowledged three at
   a time, or after `ACK_DELAY_SECONDS`, because an acknowledgement costs both nodes as much as a message.
2. An invalid batch is rejected and counted, and affects no other batch.

Tested in `tests/services/test_publishing.py`.
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Any, Final

from wetware.capnp.hooks import LATER
from wetware.capnp.wire.message import MessageBuilder
from wetware.errors import WetwareError
from wetware.schema.relay_capnp import Relay_Receiver_Server
from wetware.services.pubsub.signed_batches import checked_batch, decode_batch

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.capnp.hooks import Context
    from wetware.cluster.keys.identity import PeerId
    from wetware.services.pubsub.core.topics import Batch

__all__ = ["Receiver"]

SMALL_BATCH_MESSAGES: Final = 16
"""A batch with at most this many messages may have its acknowledgement delayed."""
BATCHES_PER_ACK: Final = 3
"""How many small batches are acknowledged together. It must stay below `outbox.BUSY_THRESHOLD_BATCHES`."""
ACK_DELAY_SECONDS: Final = 0.1

_EMPTY_RESULTS: Final = MessageBuilder()
"""Shared empty results, which are never modified."""


class Receiver(Relay_Receiver_Server):
    """The capability through which one other node delivers its batches.

    Args:
        received: called with each batch from the node, or with None for a rejected one.
        peer: the node.
    """

    __slots__ = ("_ack_scheduled", "_ack_timer_running", "_loop", "_peer", "_received", "_unacknowledged")

    def __init__(self, received: Callable[[PeerId, Batch | None], None], peer: PeerId) -> None:
        self._received = received
        self._peer = peer
        self._loop = asyncio.get_running_loop()
        self._unacknowledged: list[Context] = []
        self._ack_scheduled = False
        self._ack_timer_running = False

    async def deliver(self, *, batch: Any, signature: Any, context: Any) -> Any:
        try:
            found = decode_batch(self._peer, bytes(batch), bytes(signature))
        except WetwareError:
            self._received(self._peer, None)
            raise
        self._received(self._peer, found)

    async def deliver_row(
        self, *, topic: str, stream: int, first: int, sizes: Any, contents: Any, context: Any
    ) -> Any:
        try:
            found = checked_batch(topic, stream, first, sizes, bytes(contents))
        except WetwareError:
            self._received(self._peer, None)
            raise
        self._received(self._peer, found)
        self._unacknowledged.append(context)
        if len(self._unacknowledged) >= BATCHES_PER_ACK or len(found.messages) > SMALL_BATCH_MESSAGES:
            if not self._ack_scheduled:
                self._ack_scheduled = True
                self._loop.call_soon(self._acknowledge)
        elif not self._ack_timer_running:
            self._ack_timer_running = True
            self._loop.call_later(ACK_DELAY_SECONDS, self._on_ack_timeout)
        return LATER

    def _on_ack_timeout(self) -> None:
        self._ack_timer_running = False
        self._acknowledge()

    def _acknowledge(self) -> None:
        self._ack_scheduled = False
        unanswered, self._unacknowledged = self._unacknowledged, []
        for context in unanswered:
            context.finish(_EMPTY_RESULTS, None)
