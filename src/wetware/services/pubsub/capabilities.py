"""Serves pub/sub routers and topics over RPC, implementing the interfaces of `pubsub.capnp`.

Invariants:

1. A topic stays joined while its capability is held or it has a subscription. Releasing one handle does not
   affect others.
2. A failed publish does not affect the next one.
3. A subscriber that is slow, hangs or fails delays no publisher and no other subscriber. It is told how many
   messages it missed (`core/subscriber_queue.py`).
4. An account's topics and subscriptions are limited across all its routers.
5. A revoked account cannot publish, and its subscriptions end.

Tested in `tests/services/test_pubsub.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import secrets
import weakref
from typing import TYPE_CHECKING, Any, Final

from wetware.base.quota import AccountQuotas
from wetware.capnp.rpc.exceptions import FailedError, UnimplementedError
from wetware.capnp.rpc.stream import drained, set_window
from wetware.errors import LimitError
from wetware.schema.pubsub_capnp import Router_Server, Topic_Server
from wetware.services.pubsub.core.subscriber_queue import Mailbox
from wetware.services.pubsub.core.topics import BATCH_BYTES, MAX_BATCH_MESSAGES, TopicRef, Topics
from wetware.services.pubsub.packed_messages import pack_messages, unpack_messages

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterator, Sequence

    from wetware.base.quota import Quota
    from wetware.cluster.keys.identity import PeerId
    from wetware.schema.pubsub_capnp import Topic_Consumer, Topic_Reader
    from wetware.services.pubsub.core.subscriber_queue import Message

__all__ = ["PUBSUB_GRANT", "PubSub", "RouterServer", "TopicServer"]

PUBSUB_GRANT: Final = "pubsub"
"""The name of the router in a session, and in a policy's grants."""

_NODE_LIMITS: Final = {"topics": 16_384, "subscriptions": 16_384, "waiting bytes": 256 << 20}
_ACCOUNT_LIMITS: Final = {"topics": 1024, "subscriptions": 1024, "waiting bytes": 32 << 20}
MAX_BUFFERED_MESSAGES: Final = 65_535
MAX_DELIVERIES_PER_CALL: Final = 1 << 17
"""The maximum of messages times local subscribers, for a call with more than `MAX_BATCH_MESSAGES`."""
MAX_CONSUMER_CALLS_PER_TURN: Final = 8192
"""The maximum number of calls to all consumers of a topic in one iteration of the event loop."""
CONSUMER_WINDOW_BYTES: Final = 64 << 10
"""The maximum bytes in flight to a consumer. It is small because sent messages can no longer be dropped."""
ANNOUNCE_WAIT_SECONDS: Final = 1.0
"""How long a new subscription waits for the other nodes to learn of it."""


class PubSub:
    """The topics of one node, and the accounts that use them.

    Args:
        me: this node's peer id.

    Attributes:
        topics: the state of the topics.
        spread: waits until the other nodes know this node's subscriptions. Set by `Relays`.
        send: called when messages are ready to be sent to other nodes. Set by `Relays`.
        quotas: the quotas of accounts.
    """

    def __init__(self, me: PeerId) -> None:
        self.topics = Topics(me, lambda: secrets.randbits(64), self._notify_changed)
        self.spread: Callable[[], Awaitable[None]] | None = None
        self.send: Callable[[], None] | None = None
        self.changed: Callable[[], None] | None = None
        self.quotas: AccountQuotas[PeerId] = AccountQuotas(_NODE_LIMITS, _ACCOUNT_LIMITS)
        self._holders: weakref.WeakSet[_AccountState] = weakref.WeakSet()

    def router(self, account: PeerId) -> RouterServer:
        """Return a router for an account."""
        holder = _AccountState(account, self.quotas.for_account(account))
        self._holders.add(holder)
        return RouterServer(self, holder)

    def revoke(self, account: PeerId, why: str) -> None:
        """Reject all calls on an account's routers and topics, and end its subscriptions."""
        for holder in list(self._holders):
            if holder.account == account:
                holder.revoke(why)

    def _notify_changed(self) -> None:
        if self.changed is not None:
            self.changed()

    async def wait_announced(self) -> None:
        """Wait, for at most one second, until the other nodes have learned of this node's subscriptions."""
        if self.spread is not None:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(ANNOUNCE_WAIT_SECONDS):
                    await self.spread()

    def publish(self, hold: TopicRef, messages: Sequence[bytes]) -> None:
        """Publish messages to the local subscribers, and to the nodes that subscribe to the topic."""
        if self.topics.publish(hold.topic, messages) and self.send is not None:
            self.send()

    @contextlib.contextmanager
    def subscription(self, name: str, capacity: int, holder: _AccountState) -> Iterator[Subscription]:
        """Subscribe to a topic for the duration of the block. Raises `LimitError` if a limit is reached."""
        holder.check_not_revoked()
        hold = self.topics.join(name, holder.quota, "subscriptions")
        some = asyncio.Event()
        mailbox = Mailbox(min(max(capacity, 1), MAX_BUFFERED_MESSAGES), holder.quota, some.set)
        self.topics.subscribe(hold.topic, mailbox)
        holder.waiting.add(some)
        try:
            yield Subscription(mailbox, some, holder)
        finally:
            holder.waiting.discard(some)
            self.topics.unsubscribe(hold.topic, mailbox)
            hold.release()


class _AccountState:
    """The state that an account's router, topic handles and subscriptions share.

    Attributes:
        account: the account.
        quota: the account's quota.
        waiting: the events that wake the account's subscriptions.
        revoked: why the account's access was revoked; empty if it was not.
    """

    __slots__ = ("__weakref__", "account", "quota", "revoked", "waiting")

    def __init__(self, account: PeerId, quota: Quota) -> None:
        self.account = account
        self.quota = quota
        self.waiting: set[asyncio.Event] = set()
        self.revoked = ""

    def check_not_revoked(self) -> None:
        """Raise `FailedError` if the account was revoked."""
        if self.revoked:
            raise FailedError(self.revoked)

    def revoke(self, why: str) -> None:
        """Reject all further calls, and end the subscriptions."""
        self.revoked = why
        for some in self.waiting:
            some.set()


class Subscription:
    """A subscriber's message queue, with the event that wakes the subscriber."""

    __slots__ = ("_holder", "_not_empty", "mailbox")

    def __init__(self, mailbox: Mailbox, some: asyncio.Event, holder: _AccountState) -> None:
        self.mailbox = mailbox
        self._not_empty = some
        self._holder = holder

    async def wait_for_message(self) -> None:
        """Wait until the subscriber's queue is not empty. Raises `FailedError` if the account was revoked."""
        if self.mailbox.is_empty and not self._holder.revoked:
            self._not_empty.clear()
            await self._not_empty.wait()
        self._holder.check_not_revoked()


class RouterServer(Router_Server):
    """The capability through which an account joins pub/sub topics."""

    __slots__ = ("_holder", "_pubsub")

    def __init__(self, pubsub: PubSub, holder: _AccountState) -> None:
        self._pubsub = pubsub
        self._holder = holder

    async def join(self, *, name: str, context: Any) -> Any:
        self._holder.check_not_revoked()
        hold = self._pubsub.topics.join(name, self._holder.quota)
        return {"topic": TopicServer(self._pubsub, self._holder, hold)}


class TopicServer(Topic_Server):
    """A handle for a topic."""

    __slots__ = ("_hold", "_holder", "_name", "_pubsub")

    SERIAL_STREAMS = False  # otherwise one rejected message would fail all later ones

    def __init__(self, pubsub: PubSub, holder: _AccountState, hold: TopicRef) -> None:
        self._pubsub = pubsub
        self._holder = holder
        self._hold = hold
        self._name = hold.topic.name

    def released(self) -> None:
        """Leave the topic when this handle is released."""
        self._hold.release()

    # --- for callers in this process ---
    def publish_locally(self, messages: Sequence[bytes]) -> None:
        """Publish without RPC. Raises `LimitError`, or `FailedError` if the account was revoked."""
        self._holder.check_not_revoked()
        self._pubsub.publish(self._hold, messages)

    def subscription(self, buffer: int) -> contextlib.AbstractContextManager[Subscription]:
        """Subscribe with a buffer of `buffer` messages. Raises the same errors as `publish_locally`."""
        return self._pubsub.subscription(self._name, buffer, self._holder)

    async def wait_announced(self) -> None:
        """Wait, for at most one second, until the other nodes have learned of this node's subscription."""
        await self._pubsub.wait_announced()

    # --- pubsub.capnp ---
    async def name(self, *, context: Any) -> Any:
        return {"name": self._name}

    async def publish(self, *, msg: Any, context: Any) -> Any:
        self.publish_locally((bytes(msg),))

    async def publish_all(self, *, messages: Any, context: Any) -> Any:
        allowed = max(MAX_BATCH_MESSAGES, MAX_DELIVERIES_PER_CALL // (len(self._hold.topic.mailboxes) or 1))
        if len(messages) > allowed:
            raise LimitError(
                f"too many messages in one call: {len(messages)}; publish {MAX_BATCH_MESSAGES} at a time",
                limit="messages",
                used=len(messages),
                allowed=allowed,
            )
        self.publish_locally(tuple(map(bytes, messages)))

    async def publish_row(self, *, sizes: Any, contents: Any, context: Any) -> Any:
        self.publish_locally(unpack_messages(sizes, bytes(contents), MAX_BATCH_MESSAGES))

    async def subscribe(self, *, consumer: Topic_Consumer, buf: int, context: Any) -> Any:
        set_window(consumer, CONSUMER_WINDOW_BYTES)
        reports_losses = True
        calls = 0
        with self.subscription(buf) as subscription:
            while True:
                await subscription.wait_for_message()
                lost, messages = subscription.mailbox.take(1)
                if lost and reports_losses:
                    reports_losses = await _report_lost_messages(consumer, lost)
                for message in messages:
                    await consumer.consume(msg=message.content)
                if subscription.mailbox.is_empty:
                    # otherwise a failed delivery would surface only with the next message
                    await drained(consumer)
                    calls = 0
                elif (calls := calls + 1) * len(self._hold.topic.mailboxes) >= MAX_CONSUMER_CALLS_PER_TURN:
                    await asyncio.sleep(0)  # a streaming call does not yield until its window is full
                    calls = 0

    async def follow(self, *, reader: Topic_Reader, buffer: int, context: Any) -> Any:
        with self.subscription(buffer) as subscription:
            await self._pubsub.wait_announced()
            await reader.take(messages=[], lost=0)
            rows = True
            while True:
                await subscription.wait_for_message()
                lost, messages = subscription.mailbox.take(MAX_BATCH_MESSAGES, BATCH_BYTES)
                if rows and len({message.node for message in messages}) == 1:
                    rows = await _send_packed_batch(reader, messages, lost)
                    if rows:
                        continue
                await reader.take(
                    messages=[{"content": m.content, "node": m.node.binary} for m in messages], lost=lost
                )


async def _send_packed_batch(reader: Topic_Reader, messages: Sequence[Message], lost: int) -> bool:
    """Send messages that all come from the same node to a reader, as a packed batch.

    Return False if the reader does not support packed batches.
    """
    sizes, contents = pack_messages([message.content for message in messages])
    try:
        await reader.take_row(node=messages[0].node.binary, sizes=sizes, contents=contents, lost=lost)
    except UnimplementedError:
        return False
    return True


async def _report_lost_messages(consumer: Topic_Consumer, lost: int) -> bool:
    """Tell a consumer how many messages it missed. Return False if it does not support that call."""
    try:
        await consumer.lost(count=lost)
    except UnimplementedError:
        return False
    return True
