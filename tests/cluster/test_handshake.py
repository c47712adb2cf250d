"""The cluster-key handshake: which peers are admitted, and what other peers can learn."""

import random

import pytest

from wetware.cluster.core.handshake import (
    CHALLENGE_BYTES,
    HELLO_BYTES,
    REPLY_BYTES,
    HandshakeError,
    PeerIdentity,
    open_hello,
    open_reply,
    seal_hello,
    seal_reply,
)
from wetware.cluster.keys.cluster_key import ClusterKey, KeyRing
from wetware.cluster.keys.identity import NodeKey

RING = KeyRing([ClusterKey(b"k" * 32)])
OTHER_RING = KeyRing([ClusterKey(b"o" * 32)])
ANNA, BERT, ROGUE = (NodeKey(bytes([n]) * 32).peer for n in (1, 2, 3))
CHALLENGE, MINE = b"c" * CHALLENGE_BYTES, b"m" * CHALLENGE_BYTES
NONCE = b"n" * 24


def said_hello(ring=RING, ns="ww", challenge=CHALLENGE, me=ANNA):
    return seal_hello(ring, ns, challenge, MINE, PeerIdentity(me, 7), NONCE)


def answered(ring=RING, ns="ww", challenge=MINE, me=BERT, peer=ANNA):
    return seal_reply(ring, ns, challenge, PeerIdentity(me, 8), peer, NONCE)


@pytest.mark.guarantee("encryption")
def test_handshake_identifies_both_ends():
    said = said_hello()
    assert len(said) == HELLO_BYTES
    assert open_hello(RING, "ww", CHALLENGE, said) == (PeerIdentity(ANNA, 7), MINE)
    reply = answered()
    assert len(reply) == REPLY_BYTES
    assert open_reply(RING, "ww", MINE, ANNA, reply) == PeerIdentity(BERT, 8)


@pytest.mark.guarantee("unauthenticated-peers")
def test_an_unauthenticated_peer_learns_nothing():
    """A hello cannot be opened without the key, and reveals only its length."""
    for said in (said_hello(OTHER_RING), said_hello(ns="other"), bytes(HELLO_BYTES), b""):
        with pytest.raises(HandshakeError):
            open_hello(RING, "ww", CHALLENGE, said)
    assert ANNA.public_key not in said_hello()
    assert CHALLENGE not in said_hello()


def test_replayed_hello_is_rejected():
    with pytest.raises(HandshakeError, match="does not match the challenge"):
        open_hello(RING, "ww", b"d" * CHALLENGE_BYTES, said_hello())


def test_attacker_that_relays_the_hello_cannot_authenticate():
    """An attacker can relay the messages, but each end then expects the other's key in TLS."""
    who, challenge = open_hello(RING, "ww", CHALLENGE, said_hello())
    assert who.peer == ANNA  # not the attacker that relayed it
    reply = answered(challenge=challenge, peer=who.peer)
    assert open_reply(RING, "ww", MINE, ANNA, reply).peer == BERT
    with pytest.raises(HandshakeError, match="does not match the hello"):
        open_reply(RING, "ww", MINE, ROGUE, reply)


def test_handshake_message_is_rejected_if_it_is_sent_back_to_its_sender():
    """One side's message cannot be sent back to it as the other side's."""
    with pytest.raises(HandshakeError):
        open_hello(RING, "ww", MINE, answered())
    with pytest.raises(HandshakeError):
        open_reply(RING, "ww", CHALLENGE, ANNA, said_hello())


def test_replayed_answer_is_rejected():
    with pytest.raises(HandshakeError, match="does not match the hello"):
        open_reply(RING, "ww", b"d" * CHALLENGE_BYTES, ANNA, answered())


@pytest.mark.search
def test_random_bytes_raise_handshake_error():
    chance = random.Random(5)
    whole, reply = said_hello(), answered()
    for _ in range(2000):
        said = bytearray(chance.choice([whole, reply, chance.randbytes(chance.randrange(200))]))
        for _ in range(chance.randrange(1, 4)):
            if said:
                said[chance.randrange(len(said))] ^= 1 << chance.randrange(8)
        with pytest.raises(HandshakeError):
            open_hello(RING, "ww", CHALLENGE, bytes(said))
        with pytest.raises(HandshakeError):
            open_reply(RING, "ww", MINE, ANNA, bytes(said))
