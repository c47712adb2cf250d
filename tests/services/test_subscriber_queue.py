"""Subscriber queues are bounded, count lost messages, and isolate slow subscribers."""

import pytest
from heartbeats import peer
from hypothesis import given
from hypothesis import strategies as st

from wetware.errors import LimitError
from wetware.services.pubsub.core.subscriber_queue import Mailbox, Message, Quota

NODE = peer(1)


def quota(most=1 << 30, within=None):
    return Quota({"waiting bytes": most, "topics": 3}, within)


def mailbox(capacity=4, **options):
    woken = []
    box = Mailbox(capacity, options.pop("quota", quota()), lambda: woken.append(True), **options)
    return box, woken


def put(box, *contents):
    for content in contents:
        box.put(Message(NODE, content))


def read(box, count=100):
    lost, messages = box.take(count)
    return lost, [message.content for message in messages]


def test_messages_are_read_in_order():
    box, woken = mailbox()
    put(box, b"1", b"2", b"3")
    assert woken == [True]
    assert read(box, 2) == (0, [b"1", b"2"])
    assert read(box) == (0, [b"3"])
    assert box.is_empty
    put(box, b"4")
    assert woken == [True, True]


def test_lost_messages_are_reported_at_their_position_in_the_queue():
    box, _ = mailbox(2)
    put(box, b"1", b"2", b"3", b"4")
    assert read(box, 1) == (2, [b"3"])
    put(box, b"5")
    assert read(box) == (0, [b"4", b"5"])
    assert box.dropped == 2
    put(box, b"6")
    box.record_lost_messages(7)
    put(box, b"7")
    assert read(box) == (0, [b"6"])
    assert read(box) == (7, [b"7"])


def test_adding_a_batch_is_equivalent_to_adding_each_message():
    box, woken = mailbox(4)
    box.put_all([], 0)
    assert not woken
    box.record_lost_messages(2)
    box.put_all([Message(NODE, b"1"), Message(NODE, b"2")], 2)
    assert woken == [True]
    box.put_all([Message(NODE, b"3"), Message(NODE, b"4"), Message(NODE, b"5")], 3)
    assert read(box) == (3, [b"2", b"3", b"4", b"5"])
    assert box.dropped == 3


def test_lost_messages_are_reported_even_if_no_message_follows_them():
    box, woken = mailbox()
    box.record_lost_messages(3)
    assert woken
    assert read(box) == (3, [])
    assert box.is_empty


def test_queue_is_bounded_in_bytes():
    box, _ = mailbox(1000, max_bytes=1000)
    put(box, *[b"x" * 100] * 50)
    assert len(box) == 6  # each message also counts its overhead
    put(box, b"y" * 1000)
    assert len(box) == 0
    assert read(box) == (51, [])


def test_queue_that_exceeds_the_account_quota_drops_only_its_own_messages():
    """An account's queues share one quota, but a queue evicts only its own messages."""
    shared = quota(1000)
    one, _ = mailbox(1000, quota=shared)
    other, _ = mailbox(1000, quota=shared)
    put(one, *[b"x" * 100] * 5)
    put(other, *[b"y" * 100] * 5)
    assert (len(one), len(other)) == (5, 1)
    assert read(other) == (4, [b"y" * 100])
    one.close()
    assert shared.used["waiting bytes"] == 0
    put(other, *[b"y" * 100] * 5)
    assert len(other) == 5


def test_nested_quota_counts_against_its_parent():
    node = quota()
    one, other = quota(within=node), quota(within=node)
    one.acquire("topics", 2)
    with pytest.raises(LimitError):
        other.acquire("topics", 2)
    assert (other.used["topics"], node.used["topics"]) == (0, 2)
    one.add("topics", -2)
    other.acquire("topics", 2)


@pytest.mark.slow
@given(
    st.lists(
        st.one_of(
            st.binary(max_size=40),
            st.lists(st.binary(max_size=40), max_size=4),
            st.integers(1, 9),
            st.tuples(st.integers(1, 5), st.integers(1, 99)),
        ),
        max_size=80,
    ),
    st.integers(1, 6),
)
def test_every_message_is_delivered_or_counted_as_lost(steps, capacity):
    """This holds for any order of messages, gaps and reads."""
    account = quota()
    box, _ = mailbox(capacity, quota=account, max_bytes=300)
    given_in, out, lost = 0, [], 0
    for step in [*steps, (1000, 1000)]:
        if isinstance(step, bytes):
            box.put(Message(NODE, step))
            given_in += 1
        elif isinstance(step, list):
            box.put_all([Message(NODE, content) for content in step], sum(map(len, step)))
            given_in += len(step)
        elif isinstance(step, int):
            box.record_lost_messages(step)
            given_in += step
        else:
            gap, messages = box.take(*step)
            lost += gap
            out += messages
        assert len(box) <= capacity
    while not box.is_empty:
        gap, messages = box.take(1000)
        lost += gap
        out += messages
    assert len(out) + lost == given_in
    assert lost == box.dropped
    assert account.used["waiting bytes"] == 0
