"""Sealed datagrams: sessions, replay protection and rejection of foreign traffic."""

import random
from itertools import count

import pytest

from wetware.cluster.core.datagrams import (
    HEADER_BYTES,
    MAX_DATAGRAM_BYTES,
    Datagrams,
    ReceivedDatagram,
    ReplayWindow,
    TokenBucket,
)
from wetware.cluster.keys.cluster_key import ClusterKey, KeyRing
from wetware.cluster.keys.identity import NodeKey

RING = KeyRing([ClusterKey(b"k" * 32)])
ANNA, BERT, CARL = (NodeKey(bytes([n]) * 32).peer for n in (1, 2, 3))
_nonces = count()


def nonce():
    return next(_nonces).to_bytes(24, "big")


def end(peer, session=1, ring=RING, ns="ww"):
    return Datagrams(peer, ring, ns, session.to_bytes(8, "big"))


def meet(one, other):
    """Establish a session between two ends."""
    heard = other.receive(one.greeting(nonce()))
    assert heard == ReceivedDatagram(one.me, reply=True, session=heard.session)
    is_greeting_reply = one.receive(other.reply(heard, nonce()))
    assert is_greeting_reply == ReceivedDatagram(other.me, is_greeting_reply=True)


@pytest.fixture
def pair():
    anna, bert = end(ANNA, 11), end(BERT, 22)
    meet(anna, bert)
    return anna, bert


def test_hello_datagram_creates_no_state_and_its_reply_establishes_a_session():
    """The receiver stores nothing for a greeting, and its reply is no longer than the greeting."""
    anna, bert = end(ANNA, 11), end(BERT, 22)
    greeting = anna.greeting(nonce())
    heard = bert.receive(greeting)
    assert heard.reply
    assert not bert.has_session(ANNA)
    reply = bert.reply(heard, nonce())
    assert len(reply) == len(greeting) == HEADER_BYTES
    assert anna.receive(reply).is_greeting_reply
    assert bert.receive(anna.message(BERT, b"hello", nonce())) == ReceivedDatagram(ANNA, b"hello")
    assert anna.receive(bert.message(ANNA, b"hello too", nonce())) == ReceivedDatagram(BERT, b"hello too")


@pytest.mark.guarantee("replay")
def test_replayed_datagram_is_dropped_but_reordering_is_allowed(pair):
    anna, bert = pair
    first, second = (anna.message(BERT, text, nonce()) for text in (b"one", b"two"))
    assert bert.receive(second).message == b"two"
    assert bert.receive(first).message == b"one"  # the network may reorder datagrams
    assert bert.receive(first) is None
    assert bert.receive(second) is None
    assert bert.replayed == 2


def test_datagram_for_an_earlier_incarnation_is_not_delivered(pair):
    """The same holds for a datagram that was addressed to another node."""
    anna = pair[0]
    recorded = anna.message(BERT, b"BERT, listen", nonce())
    again, carl = end(BERT, 33), end(CARL, 44)
    for other in (again, carl):
        heard = other.receive(recorded)
        assert heard.reply
        assert not heard.message
        assert not other.has_session(ANNA)
    # The reply gives the sender the current session, and its messages are accepted again.
    assert anna.receive(
        again.reply(again.receive(anna.message(BERT, b"x", nonce())), nonce())
    ).is_greeting_reply
    assert again.receive(anna.message(BERT, b"now", nonce())).message == b"now"


def test_replayed_greeting_does_not_restore_an_old_session(pair):
    anna, bert = pair
    asked = bert.receive(anna.greeting(nonce()))
    old = bert.reply(asked, nonce())
    assert anna.receive(old).is_greeting_reply
    again = end(BERT, 33)
    meet(anna, again)
    assert anna.receive(old) is None
    assert again.receive(anna.message(BERT, b"still there", nonce())).message == b"still there"


def test_other_key_or_namespace_cannot_open_a_datagram(pair):
    anna, _ = pair
    sealed = anna.message(BERT, b"secret", nonce())
    for stranger in (
        end(BERT, 22, KeyRing([ClusterKey(b"o" * 32)])),
        end(BERT, 22, ns="another"),
    ):
        assert stranger.receive(sealed) is None
        assert stranger.foreign == 1
    assert b"secret" not in sealed


def test_own_datagrams_are_ignored(pair):
    anna, _ = pair
    assert anna.receive(anna.greeting(nonce())) is None


def test_messages_are_delivered_throughout_a_key_rotation(pair):
    anna, bert = pair
    old, new = RING.keys[0], ClusterKey(b"n" * 32)
    for ring in (KeyRing([old, new]), KeyRing([new, old]), KeyRing([new])):
        for one in (anna, bert):
            one.ring = ring
            for sender, receiver in ((anna, bert), (bert, anna)):
                assert receiver.receive(sender.message(receiver.me, b"x", nonce())).message == b"x"


@pytest.mark.parametrize("size", [0, 1, HEADER_BYTES - 1, MAX_DATAGRAM_BYTES + 1])
def test_zero_filled_datagram_of_any_size_is_dropped(pair, size):
    assert pair[1].receive(bytes(size)) is None


@pytest.mark.search
def test_corrupted_datagrams_are_dropped(pair):
    anna, bert = pair
    chance = random.Random(3)
    for _ in range(3000):
        datagram = bytearray(anna.message(BERT, chance.randbytes(chance.randrange(40)), nonce()))
        if chance.random() < 0.3:
            datagram = bytearray(chance.randbytes(chance.randrange(200)))
        for _ in range(chance.randrange(1, 5)):
            if datagram:
                datagram[chance.randrange(len(datagram))] ^= 1 << chance.randrange(8)
        assert bert.receive(bytes(datagram)) is None


def test_replay_window_accepts_each_counter_once_and_rejects_counters_that_are_too_old():
    chance = random.Random(9)
    for _ in range(200):
        window, seen, highest, counter = ReplayWindow(), set(), 0, 0
        for _ in range(200):
            counter = max(0, counter + chance.choice([1, 1, 1, 2, 50, -1, -3, -40, 2000, -1500]))
            highest = max(highest, counter)
            fresh = window.accept(counter)
            if counter in seen or counter <= highest - 1024:
                assert not fresh
            else:
                assert fresh
                seen.add(counter)


def test_replay_window_handles_the_maximum_counter():
    window = ReplayWindow()
    assert window.accept((1 << 64) - 1)
    assert not window.accept(0)
    assert not window.accept((1 << 64) - 1)


def test_number_of_tracked_sessions_and_replay_windows_is_limited(monkeypatch):
    monkeypatch.setattr("wetware.cluster.core.datagrams._MAX_REPLAY_WINDOWS", 10)
    bert = end(BERT, 22)
    for session in range(1, 50):
        meet(end(NodeKey(bytes([session + 100]) * 32).peer, session), bert)
    assert len(bert._windows) <= 10
    assert len(bert._sessions) <= 10


def test_rate_limiter_enforces_rate_and_burst():
    budget = TokenBucket(rate=2, burst=3)
    assert [budget.try_acquire(0.0) for _ in range(4)] == [True, True, True, False]
    assert budget.try_acquire(0.5)
    assert not budget.try_acquire(0.6)
    assert not budget.try_acquire(0.2)  # a clock that goes back adds no tokens
    assert [budget.try_acquire(100.0) for _ in range(4)] == [True, True, True, False]
