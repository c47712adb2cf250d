"""Relays published messages between nodes: announces this node's subscriptions, and sends its messages.

Invariants:

1. Each node announces the topics that it wants to all others, on every change and every
   `RENEW_INTERVAL_SECONDS`. A node that has never had a subscriber announces nothing, and opens no connection
   for it.
2. The first message of an event loop iteration is sent immediately, and the rest together in the next one. If
   all receivers are busy, messages are batched for a few milliseconds (`outbox`).
3. A node accepts a batch only from the node that published it; batches are never forwarded. Each receiver is
   given to one node, over a connection that authenticates it. A signed batch must also be signed by that
   node.
4. Announcements are accepted only from members of the cluster.
5. A node is forgotten as soon as its connection is lost or the membership removes it.

Tested in `tests/services/test_relay.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
from typing import TYPE_CHECKING, Any, Final, Protocol

from wetware.base.backoff import ExponentialBackoff
from wetware.capnp.rpc.exceptions import FailedError
from wetware.errors import LimitError, WetwareError
from wetware.schema.relay_capnp import Relay_Server
from wetware.services.pubsub.outbox import Delivery, Outbox
from wetware.services.pubsub.receiver import Receiver
from wetware.services.pubsub.signed_batches import BatchError

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.cluster.keys.identity import PeerId
    from wetware.schema.relay_capnp import Relay, Relay_Receiver
    from wetware.services.pubsub.capabilities import PubSub
    from wetware.services.pubsub.core.topics import Batch

__all__ = ["RELAY_GRANT", "RelayPeers", "RelayServer", "Relays"]

RELAY_GRANT: Final = "relay"
"""The name of the relay in a session, and in a policy's grants."""
RENEW_INTERVAL_SECONDS: Final = 10.0
"""How often subscriptions are announced again. It is one third of `SUBSCRIPTION_TTL_SECONDS`."""
MIN_RETRY_SECONDS: Final = 0.25
MAX_RETRY_SECONDS: Final = 10.0
ANNOUNCE_TIMEOUT_SECONDS: Final = 15.0
BATCH_DELAY_SECONDS: Final = 0.005
"""How long messages are batched while all receivers are busy."""


class RelayPeers(Protocol):
    """The cluster operations that a relay needs."""

    def peer_ids(self) -> Sequence[PeerId]:
        """Return the peer ids of the other nodes."""

    async def relay(self, peer: PeerId) -> Relay:
        """Return another node's relay. Raises a `WetwareError` if it is unreachable or has none."""


class Relays:
    """Exchanges pub/sub messages and subscriptions with the other nodes, between `start` and `close`.

    Args:
        pubsub: the topics of this node.
        key: the key that signs this node's batches.
        cluster_peers: the other nodes.

    Attributes:
        refused: the number of invalid batches that were received.
    """

    def __init__(self, pubsub: PubSub, cluster_peers: RelayPeers) -> None:
        self.refused = 0
        self._pubsub = pubsub
        self._topics = pubsub.topics
        self._cluster_peers = cluster_peers
        self._loop = asyncio.get_running_loop()
        self._announcers: dict[PeerId, _Announcer] = {}
        self._outboxes: dict[PeerId, Outbox] = {}
        self._flush: asyncio.Handle | None = None
        self._flush_delayed = False  # whether the next flush is being delayed to batch more messages
        self._expiry_task: asyncio.Task[None] | None = None
        self._closed = False

    def start(self) -> None:
        """Attach the relay to this node's topics, and announce those topics to the other nodes."""
        self._pubsub.changed = self._on_subscriptions_changed
        self._pubsub.send = self._send
        self._pubsub.spread = self._wait_announced
        self._expiry_task = self._loop.create_task(self._expire_subscriptions(), name="relay upkeep")
        self._on_subscriptions_changed()

    async def close(self) -> None:
        """Detach the relay and cancel all its tasks."""
        self._closed = True
        self._pubsub.changed = self._pubsub.send = self._pubsub.spread = None
        if self._flush is not None:
            self._flush.cancel()
        for outbox in self._outboxes.values():
            outbox.close()
        tasks = [announcer.task for announcer in self._announcers.values()]
        tasks += [self._expiry_task] if self._expiry_task is not None else []
        for task in tasks:
            task.cancel()
        if tasks:
            await asyncio.wait(tasks)

    # --- announcing subscriptions ---
    def _on_subscriptions_changed(self) -> None:
        if self._closed:
            return
        if self._topics.wanted:
            self._start_announcers()
        for announcer in self._announcers.values():
            announcer.request_announcement()

    def _start_announcers(self) -> None:
        for peer in self._cluster_peers.peer_ids():
            if peer not in self._announcers:
                self._announcers[peer] = _Announcer(self, peer)

    async def _wait_announced(self) -> None:
        """Wait until the other nodes have learned of this node's current subscriptions."""
        self._start_announcers()
        await asyncio.gather(*(announcer.announced.wait() for announcer in list(self._announcers.values())))

    def on_peer_joined(self, peer: PeerId) -> None:
        """Start announcing this node's topics to a node that has joined the cluster."""
        if self._topics.wanted and peer not in self._announcers and not self._closed:
            self._announcers[peer] = _Announcer(self, peer)

    def on_peer_left(self, peer: PeerId) -> None:
        """Forget a node that has left the cluster."""
        announcer = self._announcers.pop(peer, None)
        if announcer is not None:
            announcer.task.cancel()
        self._topics.forget_sequence_numbers(peer)
        self._forget_peer(peer)

    def connection_lost(self, peer: PeerId) -> None:
        """Announce this node's topics to `peer` again after losing the connection to it.

        The peer may still be alive.
        """
        announcer = self._announcers.get(peer)
        if announcer is not None:
            announcer.request_announcement()

    async def _expire_subscriptions(self) -> None:
        while True:
            await asyncio.sleep(RENEW_INTERVAL_SECONDS / 4)
            for peer in self._topics.expire_peer_subscriptions(self._loop.time()):
                self._forget_peer(peer)

    # --- other nodes' subscriptions ---
    def on_peer_subscriptions(self, peer: PeerId, names: Sequence[str], receiver: Relay_Receiver) -> None:
        """Record the topics that another node subscribes to, and the receiver for their messages."""
        if peer not in self._cluster_peers.peer_ids():
            raise FailedError("only nodes of this cluster can subscribe through the relay")
        if not receiver:
            raise BatchError("cannot subscribe through the relay: the receiver capability is null")
        self._topics.set_peer_subscriptions(peer, names, self._loop.time())
        outbox = self._outboxes.get(peer)
        if not names:
            return
        if outbox is None:
            outbox = self._outboxes[peer] = Outbox(self, peer)
        outbox.set_receiver(receiver)

    def _forget_peer(self, peer: PeerId) -> None:
        self._topics.remove_peer_subscriptions(peer)
        outbox = self._outboxes.pop(peer, None)
        if outbox is not None:
            outbox.close()

    # --- sending ---
    def _send(self) -> None:
        if self._flush is not None:
            return  # the scheduled flush will send this message too
        self._flush = self._loop.call_soon(self._flush_now)
        if not self._are_all_outboxes_busy():
            self._move_batches_to_outboxes()

    def _are_all_outboxes_busy(self) -> bool:
        outboxes = self._outboxes.values()
        return bool(outboxes) and all(outbox.is_busy for outbox in outboxes)

    def _flush_now(self) -> None:
        self._flush = None
        if not self._topics.has_pending:
            return
        if not self._flush_delayed and self._are_all_outboxes_busy():
            # No receiver would take the batch now, so wait a moment and include more messages.
            self._flush_delayed = True
            self._flush = self._loop.call_later(BATCH_DELAY_SECONDS, self._flush_now)
            return
        self._flush_delayed = False
        self._move_batches_to_outboxes()

    def _move_batches_to_outboxes(self) -> None:
        for batch, peers in self._topics.flush():
            delivery = Delivery(batch)
            for peer in peers:
                outbox = self._outboxes.get(peer)
                if outbox is not None:
                    outbox.put(delivery)

    def on_acknowledged(self) -> None:
        """Send the pending messages now, because a node has acknowledged a batch and can accept more."""
        if self._flush_delayed and self._flush is not None:
            self._flush.cancel()
            self._flush = self._loop.call_soon(self._flush_now)

    def on_receiver_lost(self, outbox: Outbox) -> None:
        """Remove the outbox of a node that no longer accepts batches."""
        outbox.close()
        if self._outboxes.get(outbox.peer) is outbox:
            del self._outboxes[outbox.peer]
            self._topics.remove_peer_subscriptions(outbox.peer)

    def sequence_number_batch(self, name: str) -> Delivery | None:
        """Return an empty batch that tells another node how many messages this node has sent on a topic.

        The batch carries the next sequence number, from which the receiver detects lost messages. Return None
        if the topic is unknown.
        """
        position = self._topics.sequence_number_batch(name)
        return None if position is None else Delivery(position)

    # --- receiving ---
    def on_batch_received(self, peer: PeerId, batch: Batch | None) -> None:
        """Deliver another node's batch to the local subscribers.

        `batch` is None if the received data was invalid. In that case, only the `refused` counter changes.
        """
        if batch is None:
            self.refused += 1
        else:
            self._topics.on_batch_received(peer, batch)


class _Announcer:
    """The task that announces this node's subscriptions to one other node."""

    __slots__ = ("_relays", "_topics_changed", "announced", "peer", "task")

    def __init__(self, relays: Relays, peer: PeerId) -> None:
        self.peer = peer
        self._relays = relays
        self._topics_changed = asyncio.Event()
        self.announced = asyncio.Event()
        self.task = relays._loop.create_task(self._run(), name=f"wants of {peer}")  # noqa: SLF001 - a part of it

    def request_announcement(self) -> None:
        """Announce this node's topics again, because they changed or the peer may have forgotten them."""
        self.announced.clear()
        self._topics_changed.set()

    async def _run(self) -> None:
        relays = self._relays
        backoff = ExponentialBackoff(MIN_RETRY_SECONDS, MAX_RETRY_SECONDS)
        while True:
            self._topics_changed.clear()
            names = list(relays._topics.wanted)  # noqa: SLF001 - a part of it
            try:
                async with asyncio.timeout(ANNOUNCE_TIMEOUT_SECONDS):
                    relay = await relays._cluster_peers.relay(self.peer)  # noqa: SLF001
                    await relay.wants(
                        topics=names, receiver=Receiver(relays.on_batch_received, self.peer), rows=True
                    )
            except WetwareError, TimeoutError:
                # Either the node is dead, which the membership will report, or it has no relay for us yet.
                await asyncio.sleep(backoff.wait())
                continue
            backoff.reset()
            if not self._topics_changed.is_set():
                self.announced.set()
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(RENEW_INTERVAL_SECONDS if names else None):
                    await self._topics_changed.wait()


class RelayServer(Relay_Server):
    """This node's relay, as a capability for one other node."""

    __slots__ = ("_peer", "_relays")

    def __init__(self, relays: Relays, peer: PeerId) -> None:
        self._relays = relays
        self._peer = peer

    async def wants(
        self, *, topics: Sequence[str], receiver: Relay_Receiver, rows: bool, context: Any
    ) -> Any:
        if len(topics) > 1 << 16:
            raise LimitError("too many topics in one announcement", limit="topics")
        self._relays.on_peer_subscriptions(self._peer, list(topics), receiver)
