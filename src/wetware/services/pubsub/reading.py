"""Reads a subscription's messages, either from an in-process queue or from batches that a node sends.

A node sends the next batch only after the last one has been read. This backpressure means that excess
messages are dropped, and counted, on the node.
"""

from __future__ import annotations

import asyncio
from collections import deque
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from wetware.cluster.keys.identity import PeerId
from wetware.errors import ClosedError
from wetware.schema.pubsub_capnp import Topic_Reader_Server
from wetware.services.pubsub.core.topics import BATCH_BYTES, MAX_BATCH_MESSAGES
from wetware.services.pubsub.packed_messages import unpack_messages

if TYPE_CHECKING:
    from wetware.services.pubsub.capabilities import Subscription

__all__ = ["MailboxReader", "ReceivedMessage", "RemoteReader"]


@dataclass(frozen=True, slots=True)
class ReceivedMessage:
    """A published message, as a subscriber receives it.

    Attributes:
        content: the bytes of the message.
        node: the peer id of the node that published it.
        lost: the number of messages that were lost just before this one.
    """

    content: bytes
    node: PeerId
    lost: int = 0


class MailboxReader:
    """Reads a subscription whose message queue is in this process."""

    __slots__ = ("_gap", "_subscription")

    def __init__(self, subscription: Subscription) -> None:
        self._subscription = subscription
        self._gap = 0  # messages known to be lost before the next one

    @property
    def lost(self) -> int:
        """The total number of lost messages."""
        return self._subscription.mailbox.dropped

    async def next(self) -> ReceivedMessage:
        """Wait for the next message and return it."""
        return (await self._wait_for_messages(1))[0]

    async def batch(self) -> list[ReceivedMessage]:
        """Wait for at least one message, and return a batch of the available messages."""
        return await self._wait_for_messages(MAX_BATCH_MESSAGES)

    async def _wait_for_messages(self, count: int) -> list[ReceivedMessage]:
        while True:
            await self._subscription.wait_for_message()
            lost, messages = self._subscription.mailbox.take(count, BATCH_BYTES)
            self._gap += lost
            if messages:
                received = [ReceivedMessage(content, node) for node, content in messages]
                if self._gap:
                    received[0] = ReceivedMessage(messages[0].content, messages[0].node, self._gap)
                    self._gap = 0
                return received


class RemoteReader(Topic_Reader_Server):
    """Reads a subscription on another node. A batch is acknowledged only after the subscriber has read it."""

    def __init__(self) -> None:
        self.started: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self.lost = 0
        self._buffered: deque[ReceivedMessage] = deque()
        self._gap = 0
        self._has_messages = asyncio.Event()
        self._drained = asyncio.Event()
        self._error: BaseException | None = None

    async def take(self, *, messages: Any, lost: int, context: Any) -> Any:
        if not self.started.done():
            self.started.set_result(None)
        await self._take([(PeerId(bytes(m.node)), bytes(m.content)) for m in messages], lost)

    async def take_row(self, *, node: Any, sizes: Any, contents: Any, lost: int, context: Any) -> Any:
        publisher = PeerId(bytes(node))
        row = unpack_messages(sizes, bytes(contents), MAX_BATCH_MESSAGES)
        await self._take([(publisher, content) for content in row], lost)

    async def _take(self, messages: list[tuple[PeerId, bytes]], lost: int) -> None:
        self.lost += lost
        self._gap += lost
        for node, content in messages:
            self._buffered.append(ReceivedMessage(content, node, self._gap))
            self._gap = 0
        if self._buffered:
            self._has_messages.set()
            self._drained.clear()
            await self._drained.wait()

    async def next(self) -> ReceivedMessage:
        while not self._buffered:
            await self._wait()
        message = self._buffered.popleft()
        if not self._buffered:
            self._drained.set()
        return message

    async def batch(self) -> list[ReceivedMessage]:
        while not self._buffered:
            await self._wait()
        messages = list(self._buffered)
        self._buffered.clear()
        self._drained.set()
        return messages

    async def _wait(self) -> None:
        if self._error is not None:
            raise self._error
        self._has_messages.clear()
        await self._has_messages.wait()

    def on_stream_ended(self, call: asyncio.Future[Any]) -> None:
        """Record the error that ended the `follow` RPC call, so that later reads raise that error."""
        error = None if call.cancelled() else call.exception()
        self._error = error or ClosedError("this subscription has ended")
        self._has_messages.set()
        if not self.started.done():
            self.started.set_exception(self._error)

    def close(self) -> None:
        """Let the node's pending delivery call return, because the subscriber has stopped reading."""
        self._drained.set()
        if self.started.done() and not self.started.cancelled():
            self.started.exception()
