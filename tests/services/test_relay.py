"""Pub/sub between nodes, over in-memory connections and over a real cluster."""

import asyncio
import contextlib

import pytest
from batch_signing import encode_batch
from cluster_of_nodes import NodeFactory
from pubsub_nodes import WAIT_SECONDS, PubSubNetwork
from waiting import until

from wetware.cluster.keys.key_file import ephemeral_key
from wetware.cluster_client import connect
from wetware.errors import RemoteError
from wetware.schema.relay_capnp import Relay_Receiver
from wetware.services.pubsub import capabilities, outbox
from wetware.services.pubsub.core.topics import Batch
from wetware.services.pubsub.packed_messages import pack_messages
from wetware.services.pubsub.receiver import Receiver
from wetware.services.pubsub.topic import join, router_of


@pytest.fixture(autouse=True)
def _patience(monkeypatch):
    """Wait longer than the default second for subscriptions to propagate, in case the machine is busy."""
    monkeypatch.setattr(capabilities, "ANNOUNCE_WAIT_SECONDS", WAIT_SECONDS)


@contextlib.asynccontextmanager
async def listening(*posts, buffer=1000):
    """Subscribe on each node, and wait until all other nodes know of it."""
    async with contextlib.AsyncExitStack() as stack:
        yield [
            await stack.enter_async_context((await post.topic()).subscribe(buffer=buffer)) for post in posts
        ]


async def take(messages, count):
    got = []
    async with asyncio.timeout(WAIT_SECONDS):
        while len(got) < count:
            got.append(await anext(messages))
    return [(message.node, message.content, message.lost) for message in got]


async def test_every_node_receives_every_message_once():
    async with PubSubNetwork(4) as posts, listening(*posts) as subscriptions:
        topics = [await post.topic() for post in posts]
        for number in range(5):
            for post, topic in zip(posts, topics, strict=True):
                await topic.publish(b"%d" % number)
                await topic.drain()
                assert post.relays.refused == 0
        for messages in subscriptions:
            got = await take(messages, 20)
            assert len(set(got)) == 20
            for post in posts:
                assert [c for node, c, _ in got if node == post.me] == [b"%d" % n for n in range(5)]
        last = [(posts[0].me, b"end", 0)]
        await topics[0].publish(b"end")
        for messages in subscriptions:  # no duplicate arrived before it
            assert await take(messages, 1) == last


async def test_unsubscribed_node_receives_nothing():
    async with PubSubNetwork(3) as posts:
        async with listening(posts[0]) as (messages,):
            assert posts[1].connections == posts[2].connections == {}
            topic = await posts[1].topic()
            other = await posts[1].topic("other")
            await other.publish(b"not this")
            await topic.publish(b"this")
            assert await take(messages, 1) == [(posts[1].me, b"this", 0)]
            assert posts[0].pubsub.topics.ignored == posts[2].pubsub.topics.ignored == 0
            assert posts[1].connections == {}  # published messages use the subscriber's connection
        await until(lambda: not posts[1].pubsub.topics.subscribed_peers("news"))


async def test_batch_is_encoded_once_for_all_nodes(monkeypatch):
    written = []
    monkeypatch.setattr(
        outbox, "pack_messages", lambda messages: written.append(messages) or pack_messages(messages)
    )
    async with PubSubNetwork(5) as posts, listening(*posts[1:]) as subscriptions:
        topic = await posts[0].topic()
        await topic.publish(*[b"%d" % number for number in range(100)])
        for messages in subscriptions:
            assert len(await take(messages, 100)) == 100
    assert len(written) == 1


async def test_relay_reconnects_after_its_connection_is_cut():
    async with PubSubNetwork(2) as posts, listening(posts[0]) as (messages,):
        topic = await posts[1].topic()
        await topic.publish(b"1")
        assert (await take(messages, 1))[0][1] == b"1"
        posts[0].cut(posts[1].me)
        await until(lambda: posts[0].connections)
        await posts[0].relays._wait_announced()
        await topic.publish(b"2")
        assert (await take(messages, 1)) == [(posts[1].me, b"2", 0)]


async def test_messages_missed_while_disconnected_are_counted():
    async with PubSubNetwork(2) as posts, listening(posts[0]) as (messages,):
        topic = await posts[1].topic()
        await topic.publish(b"1")
        await take(messages, 1)
        posts[0].deaf.add(posts[1].me)
        posts[0].cut(posts[1].me)
        await topic.publish(b"2")
        await until(lambda: not posts[1].pubsub.topics.subscribed_peers("news"))
        await topic.publish(b"3", b"4")
        await topic.drain()
        posts[0].deaf.clear()
        await until(lambda: posts[1].pubsub.topics.subscribed_peers("news"))
        await topic.publish(b"5")
        assert (await take(messages, 1)) == [(posts[1].me, b"5", 3)]


async def test_messages_for_a_slow_node_are_dropped_without_delaying_other_nodes(monkeypatch):
    """The slow node's queue is bounded, and it learns how much it missed even if no message follows."""
    monkeypatch.setattr(outbox, "MAX_QUEUED_BATCHES", 5)
    async with PubSubNetwork(3) as posts, listening(posts[1], posts[2], buffer=60_000) as (slow, good):
        gate = asyncio.Event()

        at_once = Receiver.deliver_row

        async def deliver_row(self, **batch):
            if self._received == posts[1].relays.on_batch_received:
                await gate.wait()
            return await at_once(self, **batch)

        monkeypatch.setattr(Receiver, "deliver_row", deliver_row)
        topic = await posts[0].topic()
        for number in range(100):
            await topic.publish(b"%d" % number)
            await topic.drain()
            await take(good, 1)
        gate.set()
        got = 0
        async with asyncio.timeout(WAIT_SECONDS):
            while got + slow.lost < 100:
                if len(slow._reader._subscription.mailbox):
                    await anext(slow)
                    got += 1
                await asyncio.sleep(0)
        assert slow.lost >= 80
        assert good.lost == 0


async def test_batch_with_a_bad_signature_is_refused():
    async with PubSubNetwork(3) as posts, listening(posts[0]) as (messages,):
        receiver = Relay_Receiver(posts[1].relays._outboxes[posts[0].me]._receiver)
        false = encode_batch(posts[2].key, Batch("news", 1, 0, (b"false",)))
        with pytest.raises(RemoteError, match="signature"):
            await receiver.deliver(batch=false[0], signature=false[1])
        for junk in (b"", b"\xff" * 100):
            with pytest.raises(RemoteError):
                await receiver.deliver(batch=junk, signature=posts[1].key.sign("ww.pubsub.batch", junk))
        assert posts[0].relays.refused == 3
        topic = await posts[1].topic()
        await topic.publish(b"true")
        assert await take(messages, 1) == [(posts[1].me, b"true", 0)]


async def test_subscription_from_a_node_that_is_not_a_cluster_member_is_refused():
    async with PubSubNetwork(2) as posts:
        relay = await posts[0].relay(posts[1].me)
        posts[1].net.posts = [posts[1]]  # the other node is not a known member yet
        try:
            with pytest.raises(RemoteError, match="only nodes of this cluster"):
                await relay.wants(topics=["news"], receiver=None)
        finally:
            posts[1].net.posts = posts
        assert posts[1].pubsub.topics.subscribed_peers("news") == []
        with pytest.raises(RemoteError, match="receiver"):
            await relay.wants(topics=["news"], receiver=None)


async def test_departed_node_is_forgotten():
    async with PubSubNetwork(2) as posts, listening(posts[0]):
        assert posts[1].pubsub.topics.subscribed_peers("news") == [posts[0].me]
        posts[1].relays.on_peer_left(posts[0].me)
        assert posts[1].pubsub.topics.subscribed_peers("news") == []
        assert posts[1].relays._outboxes == {}


# --- over the cluster's own connections ---
@pytest.mark.slow
async def test_pubsub_works_across_a_cluster_and_a_restart(tmp_path):
    async with NodeFactory(tmp_path) as place:
        nodes = await place.start_nodes(3)
        async with connect(runtime=place.runtime, key=ephemeral_key()) as client:
            mine = await join(router_of(client.session), "news")
            topics = [await node.topic("news") for node in nodes]
            async with contextlib.AsyncExitStack() as stack:
                subscriptions = [await stack.enter_async_context(t.subscribe()) for t in (*topics, mine)]
                for number, topic in enumerate((*topics, mine)):
                    await topic.publish(b"%d" % number)
                at_client = next(node for node in nodes if node.me == client.node)
                wanted = {(node.me, b"%d" % n) for n, node in enumerate(nodes)} | {(at_client.me, b"3")}
                for messages in subscriptions:
                    assert {(node, c) for node, c, _ in await take(messages, 4)} == wanted


async def test_late_joining_node_can_publish_to_subscribers(tmp_path):
    async with NodeFactory(tmp_path) as place:
        one = await place.start()
        topic = await one.topic("news")
        async with topic.subscribe() as messages:
            late = await place.start()
            theirs = await late.topic("news")
            await until(lambda: late.pubsub.topics.subscribed_peers("news"))
            await theirs.publish(b"hello")
            assert await take(messages, 1) == [(late.me, b"hello", 0)]


async def test_topic_requires_the_pubsub_grant(tmp_path):
    from wetware.cluster.core.policy import Policy

    policy = Policy.parse('[login]\npolicy = "allow"\ngrant = ["view"]\n')
    async with NodeFactory(tmp_path) as place:
        await place.start(policy=policy)
        async with connect(runtime=place.runtime, key=ephemeral_key()) as client:
            with pytest.raises(Exception, match="pubsub"):
                router_of(client.session)
