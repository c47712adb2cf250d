"""The topic core: holds, remote interest and sequence numbers, also checked against a naive cluster model."""

import random

import pytest
from batch_signing import encode_batch

from wetware.cluster.keys.identity import NodeKey, SignatureError
from wetware.errors import LimitError, LocalError
from wetware.services.pubsub.core.subscriber_queue import Mailbox, Quota
from wetware.services.pubsub.core.topics import (
    BATCH_BYTES,
    MAX_BATCH_MESSAGES,
    MAX_MESSAGE_BYTES,
    MAX_TOPICS,
    SUBSCRIPTION_TTL_SECONDS,
    Batch,
    Topics,
)
from wetware.services.pubsub.signed_batches import (
    MAX_ENCODED_BATCH_BYTES,
    BatchError,
    decode_batch,
)


def key(number):
    return NodeKey(number.to_bytes(32, "big"))


ME, OTHER, THIRD = (key(number).peer for number in (1, 2, 3))


def plenty():
    return Quota({"topics": 1 << 20, "waiting bytes": 1 << 30})


class Core:
    """The topics of one node, with a record of the core's notifications."""

    def __init__(self, me=ME, seed=1):
        draw = random.Random(seed)
        self.changes = 0
        self.quota = plenty()
        self.topics = Topics(me, lambda: draw.getrandbits(64), self._changed)

    def _changed(self):
        self.changes += 1

    def join(self, name="news"):
        return self.topics.join(name, self.quota)

    def listen(self, hold, capacity=1000):
        box = Mailbox(capacity, self.quota, lambda: None)
        self.topics.subscribe(hold.topic, box)
        return box

    def sent(self):
        return [(batch.first, batch.messages, peers) for batch, peers in self.topics.flush()]


def contents(box):
    lost, messages = box.take(1000)
    return lost, [message.content for message in messages]


# --- local ---
def test_topic_exists_until_its_last_reference_is_released():
    """Releasing the first hold, even twice, does not affect the others."""
    core = Core()
    first, *others = [core.join() for _ in range(32)]
    box = core.listen(others[0])
    first.release()
    first.release()
    core.topics.publish(others[1].topic, [b"1"])
    assert contents(box) == (0, [b"1"])
    core.topics.unsubscribe(others[0].topic, box)
    core.topics.unsubscribe(others[0].topic, box)
    for hold in others:
        assert len(core.topics) == 1
        hold.release()
    assert len(core.topics) == 0
    assert core.quota.used["topics"] == 0
    assert core.join().topic is not first.topic


def test_subscriber_receives_only_later_messages():
    core = Core()
    hold = core.join()
    core.topics.publish(hold.topic, [b"before"])
    one = core.listen(hold)
    core.topics.publish(hold.topic, [b"1"])
    other = core.listen(hold)
    core.topics.publish(hold.topic, [b"2"])
    assert contents(one) == (0, [b"1", b"2"])
    assert contents(other) == (0, [b"2"])
    assert core.changes == 1  # the second subscriber adds no new interest


def test_oversized_message_fails_the_whole_publish():
    core = Core()
    hold = core.join()
    box = core.listen(hold)
    with pytest.raises(LimitError):
        core.topics.publish(hold.topic, [b"small", b"x" * (MAX_MESSAGE_BYTES + 1)])
    assert box.is_empty
    core.topics.publish(hold.topic, [b"x" * MAX_MESSAGE_BYTES])
    assert len(box) == 1


@pytest.mark.parametrize("name", ["", "x" * 256, "ü" * 128, "a\nb", "\ud800"])
def test_invalid_topic_name_is_rejected(name):
    core = Core()
    with pytest.raises(LocalError):
        core.join(name)
    with pytest.raises(LocalError):
        core.topics.set_peer_subscriptions(OTHER, [name], 0.0)


def test_number_of_topics_is_limited():
    core = Core()
    for number in range(MAX_TOPICS):
        core.join(str(number))
    with pytest.raises(LimitError):
        core.join("one more")
    core.join("7")  # existing topics can still be joined
    assert core.quota.used["topics"] == MAX_TOPICS + 1


# --- other nodes ---
def test_batches_go_only_to_subscribed_nodes():
    core = Core()
    hold = core.join()
    assert not core.topics.publish(hold.topic, [b"1"])
    core.topics.set_peer_subscriptions(OTHER, ["news", "else"], 0.0)
    assert core.topics.publish(hold.topic, [b"2", b"3"])
    core.topics.set_peer_subscriptions(THIRD, ["news"], 0.0)
    assert core.topics.publish(hold.topic, [b"4"])
    assert core.sent() == [(1, (b"2", b"3", b"4"), [OTHER, THIRD])]
    core.topics.set_peer_subscriptions(OTHER, ["else"], 1.0)  # replaces the previous interest
    core.topics.publish(hold.topic, [b"5"])
    assert core.sent() == [(4, (b"5",), [THIRD])]
    core.topics.remove_peer_subscriptions(THIRD)
    core.topics.publish(hold.topic, [b"6"])
    assert core.sent() == []


def test_subscription_of_another_node_expires_unless_it_is_renewed():
    core = Core()
    core.topics.set_peer_subscriptions(OTHER, ["news"], 0.0)
    core.topics.set_peer_subscriptions(THIRD, ["news"], 1.0)
    assert core.topics.expire_peer_subscriptions(SUBSCRIPTION_TTL_SECONDS - 0.1) == []
    core.topics.set_peer_subscriptions(THIRD, ["news"], 20.0)
    assert core.topics.expire_peer_subscriptions(SUBSCRIPTION_TTL_SECONDS) == [OTHER]
    assert core.topics.subscribed_peers("news") == [THIRD]
    core.topics.set_peer_subscriptions(THIRD, [], 21.0)
    assert core.topics.expire_peer_subscriptions(1000.0) == []


def test_number_of_remote_subscriptions_is_limited():
    core = Core()
    core.topics.set_peer_subscriptions(OTHER, ["news"], 0.0)
    with pytest.raises(LimitError):
        core.topics.set_peer_subscriptions(OTHER, [str(number) for number in range(MAX_TOPICS + 1)], 0.0)
    assert core.topics.subscribed_peers("news") == [OTHER]


def test_published_messages_are_split_into_batches_of_limited_count_and_size():
    core = Core()
    hold = core.join()
    core.topics.set_peer_subscriptions(OTHER, ["news"], 0.0)
    core.topics.publish(hold.topic, [b""] * (MAX_BATCH_MESSAGES + 1))
    core.topics.publish(
        hold.topic, [b"x" * MAX_MESSAGE_BYTES, b"y" * (BATCH_BYTES // 2), b"z" * (BATCH_BYTES // 2)]
    )
    sizes = [(first, len(messages)) for first, messages, _ in core.sent()]
    assert sizes == [(0, 512), (512, 1), (513, 1), (514, 2)]


def test_missing_messages_are_counted_as_lost_and_duplicate_messages_are_dropped():
    core = Core()
    box = core.listen(core.join())

    def come(first, *messages, stream=5):
        core.topics.on_batch_received(OTHER, Batch("news", stream, first, messages))
        return contents(box)

    # messages from before the subscription are not counted as lost
    assert come(10, b"10", b"11") == (0, [b"10", b"11"])
    assert come(12, b"12") == (0, [b"12"])
    assert come(11, b"11", b"12", b"13") == (0, [b"13"])
    assert come(12, b"12") == (0, [])
    assert come(20, b"20") == (6, [b"20"])
    assert come(25) == (4, [])  # only a position update
    assert come(0, b"a", stream=6) == (0, [b"a"])  # it has rejoined
    assert core.topics.ignored == 3
    core.topics.on_batch_received(OTHER, Batch("other", 5, 0, (b"x",)))
    assert core.topics.ignored == 4


def test_topic_position_does_not_count_messages_that_are_not_yet_sent():
    core = Core()
    hold = core.join()
    core.topics.set_peer_subscriptions(OTHER, ["news"], 0.0)
    core.topics.publish(hold.topic, [b"1", b"2"])
    assert core.topics.sequence_number_batch("news").first == 0  # these two are still to be sent
    core.topics.flush()
    assert core.topics.sequence_number_batch("news").first == 2
    assert core.topics.sequence_number_batch("unknown") is None


@pytest.mark.seeds(range(20))
def test_every_message_is_delivered_once_or_counted_as_lost(seed):
    """Nodes publish and subscribe while batches are lost and duplicated."""
    random_ = random.Random(seed)
    peers = [key(number).peer for number in range(1, 5)]
    cores = {peer: Core(peer, seed * 10 + number) for number, peer in enumerate(peers)}
    holds = {peer: core.join() for peer, core in cores.items()}
    boxes = {peer: core.listen(holds[peer], random_.choice([3, 1000])) for peer, core in cores.items()}
    for one in peers:
        for other in peers:
            if one != other:
                cores[one].topics.set_peer_subscriptions(other, ["news"], 0.0)
    published = dict.fromkeys(peers, 0)
    heard = {peer: [] for peer in peers}
    lost = dict.fromkeys(peers, 0)

    def deliver(origin, *, reliable=False):
        for batch, wanting in cores[origin].topics.flush():
            for peer in wanting:
                for _ in range(1 if reliable else random_.choice([0, 1, 1, 2])):
                    cores[peer].topics.on_batch_received(origin, batch)

    def read(peer):
        while not boxes[peer].is_empty:
            gap, messages = boxes[peer].take(2)
            lost[peer] += gap
            heard[peer] += [(m.node, m.content) for m in messages]

    for peer in peers:  # deliver each node's first batch, because earlier losses would not be counted
        cores[peer].topics.publish(holds[peer].topic, [b"0"])
        published[peer] += 1
        deliver(peer, reliable=True)
    for _ in range(200):
        peer = random_.choice(peers)
        if random_.random() < 0.6:
            count = random_.randrange(1, 4)
            numbers = range(published[peer], published[peer] + count)
            cores[peer].topics.publish(holds[peer].topic, [b"%d" % number for number in numbers])
            published[peer] += count
        else:
            deliver(peer)
            read(random_.choice(peers))
    for peer in peers:
        deliver(peer)
        position = cores[peer].topics.sequence_number_batch("news")
        for other in peers:
            if other != peer:
                cores[other].topics.on_batch_received(peer, position)
    for peer in peers:
        read(peer)
        assert len(heard[peer]) + lost[peer] == sum(published.values())
        assert len(set(heard[peer])) == len(heard[peer])
        for origin in peers:
            numbers = [int(content) for node, content in heard[peer] if node == origin]
            assert numbers == sorted(numbers)


# --- on the wire ---
def test_batch_is_rejected_if_it_was_modified_or_signed_by_another_key_or_for_another_purpose():
    batch = Batch("news", 2**64 - 1, 7, (b"", b"x" * 1000))
    payload, signature = encode_batch(key(1), batch)
    assert decode_batch(ME, payload, signature) == batch
    with pytest.raises(SignatureError):
        decode_batch(OTHER, payload, signature)
    with pytest.raises(SignatureError):
        decode_batch(ME, payload[:-1] + b"?", signature)
    with pytest.raises(SignatureError):
        decode_batch(ME, payload, key(1).sign("ww.other", payload))


def test_batches_of_the_maximum_size_can_be_encoded_and_decoded():
    for messages in (
        (b"x" * MAX_MESSAGE_BYTES,),
        (b"x" * (BATCH_BYTES // MAX_BATCH_MESSAGES),) * MAX_BATCH_MESSAGES,
    ):
        batch = Batch("n" * 255, 0, 0, messages)
        payload, signature = encode_batch(key(1), batch)
        assert decode_batch(ME, payload, signature) == batch


@pytest.mark.parametrize(
    "payload",
    [
        b"",
        b"\xff" * 64,
        bytes(8),
        b"x" * (MAX_ENCODED_BATCH_BYTES + 1),
        encode_batch(key(1), Batch("", 0, 0, ()))[0],
        encode_batch(key(1), Batch("news", 0, 2**64 - 1, (b"a",)))[0],
        encode_batch(key(1), Batch("news", 0, 0, (b"",) * (MAX_BATCH_MESSAGES + 1)))[0],
    ],
    ids=["empty", "noise", "null", "huge", "nameless", "numbers", "many"],
)
def test_malformed_batch_is_rejected(payload):
    with pytest.raises(BatchError):
        decode_batch(ME, payload, key(1).sign("ww.pubsub.batch", payload))
