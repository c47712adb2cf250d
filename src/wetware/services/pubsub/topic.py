"""The pub/sub client for host programs: topics on the router of a session or of this node.

    topic = await join(router, "news")
    await topic.publish(b"hello")
    async with topic.subscribe() as messages:
        async for message in messages:
            print(message.node, message.content, message.lost)

Invariants:

1. An invalid message raises in the `publish` call, and affects no other message.
2. When a subscription's block is entered, the other nodes know of the subscription, except any that did not
   respond within a second.
3. A slow reader loses its oldest messages, and each message says how many were lost before it. Other readers
   are unaffected.

Tested in `tests/services/test_pubsub.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
from typing import TYPE_CHECKING

from wetware.capnp.client import Client, hook_of
from wetware.errors import LocalError
from wetware.schema.pubsub_capnp import Router
from wetware.services.pubsub.core.topics import check_name
from wetware.services.pubsub.publishing import Publisher, local_topic_server
from wetware.services.pubsub.reading import MailboxReader, ReceivedMessage, RemoteReader

if TYPE_CHECKING:
    from collections.abc import AsyncIterator

    from wetware.schema.core_capnp import Session
    from wetware.schema.pubsub_capnp import Topic as TopicClient

__all__ = ["ReceivedMessage", "Subscription", "Topic", "join", "router_of"]


def router_of(session: Session) -> Router:
    """Return the router of a session. Raises `LocalError` if none was granted."""
    for extra in session.extra:
        if extra.name == "pubsub":
            return Router(hook_of(extra.client))
    raise LocalError("this session has no pub/sub router: the node's policy must grant 'pubsub'")


async def join(router: Router | Client, name: str) -> Topic:
    """Join a topic. Raises `LimitError` if there are too many topics."""
    check_name(name)
    return Topic(name, (await Router(hook_of(router)).join(name=name)).topic)


class Topic:
    """A topic that can be published and subscribed to.

    Attributes:
        name: the name of the topic.
        capability: the underlying capability. Anyone that it is passed to can publish and subscribe.
    """

    def __init__(self, name: str, capability: TopicClient) -> None:
        self.name = name
        self.capability = capability
        self._publisher = Publisher(capability)

    async def publish(self, *messages: bytes) -> None:
        """Publish messages. Applies backpressure: waits while too much data is in flight to the node.

        Raises:
            LocalError: a message is not bytes. None of the messages was published.
            LimitError: a message is too large. None of the messages was published.
            BrokenError: the node is lost.
        """
        if messages:
            await self._publisher.publish(messages)

    async def drain(self) -> None:
        """Wait until the node has accepted all published messages."""
        await self._publisher.drain()

    @contextlib.asynccontextmanager
    async def subscribe(self, buffer: int = 1024) -> AsyncIterator[Subscription]:
        """Receive the messages that are published while the block runs.

        Args:
            buffer: how many messages the node buffers for a slow reader, up to 65,535.

        Raises:
            LimitError: there are too many subscriptions.
            BrokenError: the node is lost.
        """
        if (here := local_topic_server(self.capability)) is not None:
            with here.subscription(buffer) as subscription:
                await here.wait_announced()
                yield Subscription(MailboxReader(subscription))
            return
        reader = RemoteReader()
        call = asyncio.ensure_future(self.capability.follow(reader=reader, buffer=buffer))
        call.add_done_callback(reader.on_stream_ended)
        try:
            await reader.started
            yield Subscription(reader)
        finally:
            call.cancel()
            reader.close()
            await asyncio.wait([call])


class Subscription:
    """The messages of a topic, as an asynchronous iterator of `ReceivedMessage`."""

    __slots__ = ("_reader",)

    def __init__(self, reader: MailboxReader | RemoteReader) -> None:
        self._reader = reader

    @property
    def lost(self) -> int:
        """The total number of lost messages."""
        return self._reader.lost

    def __aiter__(self) -> Subscription:
        return self

    async def __anext__(self) -> ReceivedMessage:
        return await self._reader.next()

    async def batch(self) -> list[ReceivedMessage]:
        """Wait for at least one message, and return a batch of the available messages."""
        return await self._reader.batch()
