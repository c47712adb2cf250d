"""Topics as capabilities: the Go implementation's interface, its defects, and our batching."""

import asyncio
import contextlib
import gc

import pytest
from pubsub_nodes import WAIT_SECONDS, LossCountingConsumer, PubSubNetwork, RecordingConsumer, key_of
from waiting import until

from wetware.base import quota as quota_module
from wetware.capnp.client import release
from wetware.capnp.rpc.exceptions import UnimplementedError
from wetware.errors import ClosedError, LimitError, RemoteError
from wetware.schema.pubsub_capnp import Router, Topic, Topic_Consumer, Topic_Reader_Server
from wetware.services.pubsub.core.topics import MAX_MESSAGE_BYTES
from wetware.services.pubsub.topic import join


@pytest.fixture
async def node():
    async with PubSubNetwork(1) as (post,):
        yield post


async def ready(node, count, name="news"):
    """Wait until a topic has `count` subscribers."""
    await until(lambda: len(getattr(node.pubsub.topics.wanted.get(name), "mailboxes", ())) == count)


async def subscribed(node, topic, consumer, buf=32, count=1):
    call = asyncio.ensure_future(topic.subscribe(consumer=consumer, buf=buf))
    await ready(node, count)
    return call


async def ended(call):
    call.cancel()
    await asyncio.wait([call])


# --- the Go implementation's interface ---
def test_interface_ids_match_the_go_implementation():
    """The ids derive from the Go implementation's file id and names, so its clients are compatible."""
    assert Topic._id == 0x986EA9282F106BB0
    assert Router._id == 0xDE50B3E61B766F3A
    assert (Topic_Consumer._id, 0) in Topic_Consumer.METHODS
    names = [Topic.METHODS[Topic._id, number].name for number in range(3)]
    assert names == ["publish", "subscribe", "name"]
    assert Topic.METHODS[Topic._id, 0].streaming


async def test_consumer_receives_published_messages(node):
    topic = (await node.router().join(name="news")).topic
    assert (await topic.name()).name == "news"
    consumer = RecordingConsumer()
    call = await subscribed(node, topic, consumer)
    for number in range(10):
        await topic.publish(msg=b"%d" % number)
    assert await consumer.has(10) == [b"%d" % number for number in range(10)]
    await ended(call)
    await ready(node, 0)
    assert len(node.pubsub.topics) == 1


async def test_releasing_one_topic_handle_does_not_affect_the_others(node):
    """Releasing the first of 32 handles affects no other, even with calls in flight."""
    router = node.router()
    first, *others = [(await router.join(name="news")).topic for _ in range(32)]
    consumer = RecordingConsumer()
    call = await subscribed(node, first, consumer)
    release(first)
    gc.collect()
    late = (await router.join(name="news")).topic
    await others[5].publish(msg=b"1")
    await late.publish(msg=b"2")
    assert await consumer.has(2) == [b"1", b"2"]
    await ended(call)
    del others, late
    gc.collect()
    await until(lambda: len(node.pubsub.topics) == 0)
    again = (await router.join(name="news")).topic
    assert (await again.name()).name == "news"


async def test_refused_publish_does_not_affect_later_ones(node):
    topic = await join(node.router(), "news")
    raw = topic.capability
    async with topic.subscribe() as messages:
        with pytest.raises(LimitError):
            await topic.publish(b"x" * (MAX_MESSAGE_BYTES + 1))
        await topic.publish(b"1")
        await topic.drain()
        with pytest.raises(LimitError):  # the node enforces the limit for clients that do not check it
            await raw.publish(msg=b"x" * (MAX_MESSAGE_BYTES + 1))
        other = await join(node.router(), "news")
        await other.publish(b"2")
        assert [(await anext(messages)).content for _ in range(2)] == [b"1", b"2"]


async def test_failing_consumer_ends_only_its_subscription(node):
    topic = (await node.router().join(name="news")).topic
    bad, good = RecordingConsumer(fails=True), RecordingConsumer()
    first = await subscribed(node, topic, bad)
    second = await subscribed(node, topic, good, count=2)
    await topic.publish(msg=b"1")
    async with asyncio.timeout(WAIT_SECONDS):
        with pytest.raises(RemoteError, match="ValueError"):
            await first
    await topic.publish(msg=b"2")
    assert await good.has(2) == [b"1", b"2"]
    await ready(node, 1)
    await ended(second)


async def test_stalled_subscriber_loses_messages_without_blocking_others(node):
    """A subscriber that supports loss notifications is told how many messages it missed."""
    topic = (await node.router().join(name="news")).topic
    stuck, counting, good = RecordingConsumer(), LossCountingConsumer(), RecordingConsumer()
    calls = [
        await subscribed(node, topic, stuck, buf=4),
        await subscribed(node, topic, counting, buf=4, count=2),
        await subscribed(node, topic, good, buf=2000, count=3),
    ]
    stuck.open.clear()
    counting.open.clear()
    content = b"x" * 10_000
    for _ in range(200):
        await topic.publish(msg=content)
    await good.has(200)
    stuck.open.set()
    counting.open.set()
    await topic.publish(msg=b"last")
    await until(lambda: stuck.got[-1:] == [b"last"] and counting.got[-1:] == [b"last"])
    lost = sum(item for item in counting.got if isinstance(item, int))
    assert len([item for item in counting.got if isinstance(item, bytes)]) + lost == 201
    assert lost > 100
    assert len(stuck.got) < 100
    for call in calls:
        await ended(call)


async def test_disconnected_client_leaves_no_state(node):
    topic = (await node.router().join(name="news")).topic
    call = await subscribed(node, topic, RecordingConsumer())
    for connection in list(node.net.client.connections):
        connection.kill("the client is gone")
    await asyncio.wait([call])
    assert call.exception() is not None
    await until(lambda: len(node.pubsub.topics) == 0)
    quota = node.pubsub.quotas.node.used
    assert quota == dict.fromkeys(quota, 0)


# --- batches ---
async def test_batched_messages_arrive_in_order(node):
    topic = await join(node.router(), "news")
    async with topic.subscribe(buffer=5000) as messages:
        await topic.publish(*[b"%d" % number for number in range(3000)])
        got = []
        while len(got) < 3000:
            got += await messages.batch()
        assert [message.content for message in got] == [b"%d" % number for number in range(3000)]
        assert {message.node for message in got} == {node.me}
        assert messages.lost == 0
    await ready(node, 0)


async def test_slow_reader_is_told_how_many_messages_it_lost(node):
    topic = await join(node.router(), "news")
    async with topic.subscribe(buffer=10) as messages:
        await topic.publish(b"0")
        assert (await anext(messages)).lost == 0
        await topic.publish(*[b"%d" % number for number in range(1, 500)])
        await topic.drain()
        got = [await anext(messages)]
        while got[-1].content != b"499":
            got.append(await anext(messages))
        assert len(got) + messages.lost == 499
        assert sum(message.lost for message in got) == messages.lost > 0


async def test_subscription_fails_when_its_node_is_lost(node):
    topic = await join(node.router(), "news")
    async with topic.subscribe() as messages:
        waiting = asyncio.ensure_future(anext(messages))
        await ready(node, 1)
        for connection in list(node.net.client.connections):
            connection.kill("the node is gone")
        async with asyncio.timeout(WAIT_SECONDS):
            with pytest.raises((RemoteError, ClosedError)):
                await waiting


# --- limits ---
async def test_number_of_topics_and_subscriptions_is_limited_per_account(node):
    """The limits span all of an account's routers, and do not affect other accounts."""
    most = {"topics": 3, "subscriptions": 1, "waiting bytes": 999}
    node.pubsub.quotas = quota_module.AccountQuotas(dict.fromkeys(most, 9999), most)
    mine = [await join(node.router(7), str(number)) for number in range(3)]
    with pytest.raises(LimitError, match="topics"):
        await join(node.router(7), "one more")
    await join(node.router(8), "one more")
    mine.pop()
    gc.collect()
    await until(lambda: node.pubsub.quotas.accounts[key_of(7).peer].used["topics"] == 2)
    async with mine[0].subscribe():
        with pytest.raises(LimitError, match="subscriptions"):
            async with mine[0].subscribe():
                pass
    async with mine[0].subscribe():
        pass


async def test_subscribing_does_not_count_against_the_topic_quota(node):
    most = {"topics": 3, "subscriptions": 3, "waiting bytes": 999}
    node.pubsub.quotas = quota_module.AccountQuotas(dict.fromkeys(most, 9999), most)
    async with contextlib.AsyncExitStack() as stack:
        for number in range(3):
            topic = await join(node.router(7), str(number))
            await stack.enter_async_context(topic.subscribe())
        assert node.pubsub.quotas.accounts[key_of(7).peer].used == {
            "topics": 3,
            "subscriptions": 3,
            "waiting bytes": 0,
        }


async def test_revoked_account_loses_topics_and_subscriptions(node):
    router = node.router()
    topic = (await router.join(name="news")).topic
    theirs = await subscribed(node, topic, RecordingConsumer())
    mine = await node.topic()
    node.pubsub.revoke(key_of(99).peer, "the account is locked")
    for refused in (theirs, topic.publish(msg=b"more"), router.join(name="other")):
        with pytest.raises(RemoteError, match="the account is locked"):
            await refused
    await mine.publish(b"one")
    await ready(node, 0)


@pytest.mark.slow
@pytest.mark.interpreted  # patches a constant
async def test_quota_records_of_idle_accounts_are_discarded_when_too_many_accounts_are_tracked(
    node, monkeypatch
):
    monkeypatch.setattr(quota_module, "MAX_ACCOUNTS", 4)
    kept = await join(node.router(0), "kept")
    for number in range(1, 20):
        await join(node.router(number), "passing")
        gc.collect()
        await until(lambda: len(node.pubsub.topics) == 1)
    assert len(node.pubsub.quotas.accounts) <= 5
    assert key_of(0).peer in node.pubsub.quotas.accounts
    await kept.publish(b"still")


@pytest.mark.parametrize("name", ["", "x" * 256, "a\0b"])
async def test_invalid_topic_name_is_rejected(node, name):
    with pytest.raises(RemoteError, match="invalid topic name"):
        await node.router().join(name=name)


# --- packed messages ---
class Plain(Topic_Reader_Server):
    """A reader that does not support packed messages, as a guest might implement it."""

    def __init__(self):
        self.got = []

    async def take(self, *, messages, lost, context):
        self.got += [(bytes(message.content), bytes(message.node), lost) for message in messages]

    async def take_row(self, *, node, sizes, contents, lost, context):
        raise UnimplementedError("this reader was written before there were rows")


async def test_reader_without_packed_message_support_still_works(node):
    topic = (await node.router().join(name="news")).topic
    reader = Plain()
    call = asyncio.ensure_future(topic.follow(reader=reader, buffer=100))
    await ready(node, 1)
    for batch in ([b"1", b"2"], [b"3"], [b""]):
        await topic.publish_all(messages=batch)
    await until(lambda: len(reader.got) == 4)
    me = node.pubsub.topics.me.binary
    assert reader.got == [(content, me, 0) for content in (b"1", b"2", b"3", b"")]
    await ended(call)


async def test_batch_with_wrong_message_sizes_causes_an_error_only_on_the_handle_that_sent_it(node):
    topic, bad = await join(node.router(), "news"), await join(node.router(), "news")
    async with topic.subscribe() as messages:
        await bad.capability.publish_row(sizes=[3, 1], contents=b"abc")
        with pytest.raises(RemoteError, match="invalid packed batch: it declares"):
            await bad.drain()
        await topic.publish(b"good")
        assert (await anext(messages)).content == b"good"
