"""Published messages reach the node in order, batched per loop iteration, and are always flushed."""

import array
import asyncio

import pytest
from pubsub_nodes import WAIT_SECONDS, PubSubNetwork
from waiting import until

from wetware.errors import LocalError, RemoteError
from wetware.services.pubsub import capabilities, receiver
from wetware.services.pubsub.capabilities import TopicServer
from wetware.services.pubsub.core.topics import MAX_BATCH_MESSAGES
from wetware.services.pubsub.topic import join


@pytest.fixture(autouse=True)
def _patience(monkeypatch):
    """Wait longer than the default second for subscriptions to propagate, in case the machine is busy."""
    monkeypatch.setattr(capabilities, "ANNOUNCE_WAIT_SECONDS", WAIT_SECONDS)


async def contents(messages, count):
    async with asyncio.timeout(WAIT_SECONDS):
        return [(await anext(messages)).content for _ in range(count)]


async def test_order_is_kept_across_handles_of_a_topic():
    async with PubSubNetwork(1) as (node,):
        router = node.router()
        handles = [await join(router, "news") for _ in range(2)]
        async with (await node.topic()).subscribe() as messages:
            for number in range(50):
                await handles[number % 2].publish(b"%d" % number)
            assert await contents(messages, 50) == [b"%d" % number for number in range(50)]


async def test_message_that_is_not_bytes_is_refused_and_costs_no_other():
    async with PubSubNetwork(1) as (node,):
        for topic in (await join(node.router(), "news"), await node.topic()):
            async with (await node.topic()).subscribe() as messages:
                buffer = bytearray(b"kept")
                await topic.publish(buffer)
                buffer.clear()
                for wrong in ("text", [1], 5, None, array.array("i", [1])):
                    with pytest.raises(LocalError, match="must be bytes"):
                        await topic.publish(b"with it", wrong)
                await topic.publish(array.array("B", b"last"))
                assert await contents(messages, 2) == [b"kept", b"last"]


async def test_publishes_are_batched_per_loop_iteration(monkeypatch):
    calls = []
    publish = TopicServer.publish_locally
    monkeypatch.setattr(
        TopicServer,
        "publish_locally",
        lambda self, messages: calls.append(len(messages)) or publish(self, messages),
    )
    async with PubSubNetwork(1) as (node,):
        topic = await join(node.router(), "news")
        for _ in range(MAX_BATCH_MESSAGES + 100):
            await topic.publish(b"x")
        await topic.drain()
        assert calls == [MAX_BATCH_MESSAGES, 100]


async def test_messages_are_flushed_before_the_client_closes():
    async with PubSubNetwork(1) as (node,):
        topic = await join(node.router(), "news")
        async with (await node.topic()).subscribe() as messages:
            for number in range(10):
                await topic.publish(b"%d" % number)
            for connection in list(node.net.client.connections):
                await connection.close()
            assert await contents(messages, 10) == [b"%d" % number for number in range(10)]


async def test_endless_publisher_does_not_starve_other_tasks():
    """The publisher runs in the same process as its node."""
    async with PubSubNetwork(1) as (node,):
        topic = await node.topic()
        turns = []

        async def other():
            while len(turns) < 3:
                turns.append(published)
                await asyncio.sleep(0)

        published = 0
        task = asyncio.ensure_future(other())
        async with asyncio.timeout(WAIT_SECONDS):
            while not task.done():
                await topic.publish(b"x" * 1000)
                published += 1
        assert turns == sorted(set(turns))


async def test_publish_by_a_revoked_account_reports_the_reason():
    async with PubSubNetwork(1) as (node,):
        topic = await node.topic()
        await topic.publish(b"one")
        await topic.drain()
        node.pubsub.revoke(node.me, "the account is locked")
        told = []
        try:
            await topic.publish(b"two")
        except RemoteError as error:
            told.append(str(error))
        assert told == ["the account is locked"]


async def test_receiver_sends_one_acknowledgement_for_every_three_small_batches(monkeypatch):
    """Messages are delivered before the publisher gets its acknowledgement."""
    monkeypatch.setattr(receiver, "ACK_DELAY_SECONDS", WAIT_SECONDS)
    async with PubSubNetwork(2) as (here, there), (await here.topic()).subscribe() as messages:
        topic = await there.topic()
        outbox = there.relays._outboxes[here.me]
        for number in (1, 2, 3):
            assert len(outbox._in_flight) == number - 1
            await topic.publish(b"%d" % number)
            assert await contents(messages, 1) == [b"%d" % number]
        await until(lambda: not outbox._in_flight)


@pytest.mark.search
async def test_single_batch_is_acknowledged_after_a_delay():
    async with PubSubNetwork(2) as (here, there), (await here.topic()).subscribe() as messages:
        await (await there.topic()).publish(b"one")
        assert await contents(messages, 1) == [b"one"]
        await until(lambda: not there.relays._outboxes[here.me]._in_flight)
