"""Fuzzing of every parser of untrusted input: each returns a value or raises a library error."""

import random

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from wetware.capnp.wire.packing import pack, unpack
from wetware.cluster.core.gossip import Gossip
from wetware.cluster.core.heartbeat import HEARTBEAT_PURPOSE, Reach, read_heartbeat
from wetware.cluster.core.login import LOGIN_PURPOSE, AccountSigner, Channel, Login
from wetware.cluster.core.messages import BucketMembers, Digest, MembershipUpdates, Probe
from wetware.cluster.core.policy import Policy
from wetware.cluster.keys.cluster_key import ClusterKey, KeyRing
from wetware.cluster.keys.envelope import EnvelopePurpose, open_envelope, seal
from wetware.cluster.keys.identity import NodeKey, PeerId
from wetware.cluster.net.gossip_codec import (
    OBITUARY_PURPOSE,
    KeyGossipSigner,
    read_gossip,
    read_obituary,
    write_gossip,
)
from wetware.errors import InternalError, WetwareError

pytestmark = pytest.mark.search

KEY, OTHER, THIRD = (NodeKey(bytes([n]) * 32) for n in (1, 2, 3))
USE = EnvelopePurpose("ww.test", b"\xde\xea")
RING = KeyRing([ClusterKey(bytes(32))])
CHANNEL = Channel(KEY.peer, OTHER.peer, bytes(32), bytes(32))
VOICES = {key.peer: KeyGossipSigner(key, server=1, host="h", meta=["a=b"]) for key in (KEY, OTHER, THIRD)}
VOICES[KEY.peer].reach, VOICES[KEY.peer].relays = Reach.RELAYED, (OTHER.peer, THIRD.peer)


def core():
    made = Gossip(KEY.peer, VOICES[KEY.peer], 1, random.Random(1), 0.0)
    made.advance(0.0)
    beats = [(VOICES[key.peer].sign_heartbeat(1, 1, 10_000), 0.0) for key in (OTHER, THIRD)]
    made.receive(OTHER.peer, MembershipUpdates(tuple(beats)), 0.0)
    return made


MESSAGES = [
    MembershipUpdates(
        ((VOICES[OTHER.peer].sign_heartbeat(2, 5, 9000), 0.5),),
        (VOICES[OTHER.peer].obituary(THIRD.peer, 1, 9),),
        True,
    ),
    Probe(KEY.peer, (1, 1), OTHER.peer),
    Digest(tuple(range(64))),
    BucketMembers((1, 2), ((THIRD.peer, 4),)),
]


def gossip(data):
    made = core()
    incoming = read_gossip(data, made)
    made.receive(incoming.sender, incoming.message, 1.0)
    made.advance(1.1)


def login(data):
    Login(CHANNEL, bytes(16), 0.0).finish(data, 0.0)


PARSERS = {
    "peer id": (PeerId, [KEY.peer.binary]),
    "envelope": (lambda data: open_envelope(data, USE), [seal(KEY, USE, b"payload")]),
    "heartbeat": (
        lambda data: read_heartbeat(data).verify(),
        [VOICES[KEY.peer].sign_heartbeat(1, 1, 1000).signed],
    ),
    "heartbeat inside": (
        lambda data: read_heartbeat(seal(KEY, HEARTBEAT_PURPOSE, data[:2000])).verify(),
        [open_envelope(VOICES[KEY.peer].sign_heartbeat(1, 1, 1000).signed, HEARTBEAT_PURPOSE).payload],
    ),
    "obituary": (read_obituary, [VOICES[KEY.peer].obituary(OTHER.peer, 1, 1).signed]),
    "obituary inside": (
        lambda data: read_obituary(seal(KEY, OBITUARY_PURPOSE, data[:2000])),
        [open_envelope(VOICES[KEY.peer].obituary(OTHER.peer, 1, 1).signed, OBITUARY_PURPOSE).payload],
    ),
    "gossip": (gossip, [write_gossip(OTHER.peer, message) for message in MESSAGES]),
    "gossip unpacked": (
        lambda data: gossip(pack(data[: len(data) & ~7])),
        [unpack(write_gossip(OTHER.peer, message)) for message in MESSAGES],
    ),
    "challenge": (
        lambda data: AccountSigner(OTHER, Channel(OTHER.peer, KEY.peer, bytes(32), bytes(32))).sign(data),
        [Login(CHANNEL, bytes(16), 0.0).challenge],
    ),
    "login": (login, [seal(OTHER, LOGIN_PURPOSE, Login(CHANNEL, bytes(16), 0.0).challenge)]),
    "sealed": (lambda data: RING.open("x", data), [RING.seal("x", b"content", bytes(24))]),
    "policy": (
        lambda data: Policy.parse(data.decode("utf-8", "replace")),
        [f'[login]\npolicy = "only"\n[accounts."{KEY.peer}"]\ngrant = ["view"]'.encode()],
    ),
    "cluster key": (
        lambda data: ClusterKey.parse(data.decode("utf-8", "replace")),
        [ClusterKey(bytes(32)).show().encode()],
    ),
    "peer text": (lambda data: PeerId.parse(data.decode("utf-8", "replace")), [str(KEY.peer).encode()]),
}


def damaged(draw, good):
    """Return a valid input with some bytes changed, removed, duplicated or inserted."""
    data = bytearray(good)
    for _ in range(draw(st.integers(0, 4))):
        at = draw(st.integers(0, len(data)))
        match draw(st.integers(0, 3)):
            case 0 if at < len(data):
                data[at] = draw(st.integers(0, 255))
            case 1:
                del data[at : at + draw(st.integers(1, 16))]
            case 2:
                data[at:at] = data[at : at + 16]
            case _:
                data[at:at] = draw(st.binary(max_size=8))
    return bytes(data)


def fuzz(name, data):
    parse, good = PARSERS[name]
    content = data.draw(st.one_of(st.binary(max_size=200), st.just(None)))
    if content is None:
        content = damaged(data.draw, data.draw(st.sampled_from(good)))
    try:
        parse(content)
    except InternalError:
        raise
    except WetwareError:
        pass


@pytest.mark.parametrize("name", PARSERS)
def test_each_parser_accepts_the_valid_samples_that_fuzzing_starts_from(name):
    parse, good = PARSERS[name]
    for content in good:
        parse(content)


@pytest.mark.slow
@pytest.mark.parametrize("name", PARSERS)
@settings(max_examples=60, deadline=None)
@given(data=st.data())
def test_fuzzed_input_parses_or_raises_a_library_error(name, data):
    fuzz(name, data)


@pytest.mark.soak
@pytest.mark.parametrize("name", PARSERS)
@settings(max_examples=5000, deadline=None)
@given(data=st.data())
def test_long_fuzz_run_parses_or_raises_a_library_error(name, data):
    fuzz(name, data)


# --- the membership's messages ---
@pytest.mark.parametrize("message", MESSAGES, ids=lambda m: type(m).__name__)
def test_messages_round_trip(message):
    incoming = read_gossip(write_gossip(OTHER.peer, message), core())
    assert (incoming.sender, incoming.message, incoming.forged) == (OTHER.peer, message, 0)


def test_forged_entries_are_dropped_and_counted():
    good = VOICES[OTHER.peer].sign_heartbeat(2, 5, 9000)
    forged = type(good)(OTHER.peer, 2, 6, signed=good.signed[:-1] + bytes([good.signed[-1] ^ 1]))
    death = VOICES[OTHER.peer].obituary(THIRD.peer, 1, 9)
    bad_death = type(death)(THIRD.peer, 1, 9, OTHER.peer, death.signed[:-1] + b"\0")
    message = MembershipUpdates(((forged, 0.0), (good, 0.0)), (bad_death, death))
    incoming = read_gossip(write_gossip(OTHER.peer, message), core())
    assert incoming.forged == 2
    assert incoming.message == MembershipUpdates(((good, 0.0),), (death,))


def test_signatures_are_not_checked_for_heartbeats_that_are_already_known(monkeypatch):
    """A flood of known heartbeats costs no signature checks."""
    made = core()
    old = VOICES[OTHER.peer].sign_heartbeat(1, 1, 10_000)
    unknown = VOICES[OTHER.peer].obituary(NodeKey(bytes([9]) * 32).peer, 1, 1)
    checked = []
    monkeypatch.setattr(PeerId, "verify_raw", lambda *_: checked.append(1))
    incoming = read_gossip(
        write_gossip(OTHER.peer, MembershipUpdates(((old, 0.0),) * 40, (unknown,) * 40)), made
    )
    assert incoming.message == MembershipUpdates()
    assert checked == []


@pytest.mark.slow
def test_oversized_messages_are_rejected():
    with pytest.raises(WetwareError, match="too long"):
        read_gossip(bytes(1 << 20), core())
    bomb = pack(bytes(8 << 20))  # compressed by a factor of 16,000
    with pytest.raises(WetwareError):
        read_gossip(bomb[: 64 << 10], core())
    many = BucketMembers((1,), tuple((THIRD.peer, n) for n in range(5000)))
    with pytest.raises(WetwareError):
        read_gossip(write_gossip(OTHER.peer, many), core())
