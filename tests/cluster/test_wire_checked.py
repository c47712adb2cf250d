"""The cache of verified heartbeats skips repeated checks and matches only identical bytes."""

import random

from listeners import key

from wetware.cluster.core.gossip import Gossip
from wetware.cluster.core.heartbeat import Heartbeat
from wetware.cluster.core.messages import MembershipUpdates
from wetware.cluster.net.gossip_codec import (
    KeyGossipSigner,
    VerifiedHeartbeatCache,
    read_gossip,
    write_gossip,
)

ME, OTHER, THIRD = key(1), key(2), key(3)


def core():
    return Gossip(ME.peer, KeyGossipSigner(ME, server=1, host="h"), 1, random.Random(1), 0.0)


def said(beat, *, spread=True):
    return write_gossip(THIRD.peer, MembershipUpdates(((beat, 0.0),), spread=spread))


def test_signature_of_a_repeated_heartbeat_is_verified_only_once(monkeypatch):
    made, checked, verified = core(), VerifiedHeartbeatCache(), []
    verify = type(OTHER.peer).verify_raw
    monkeypatch.setattr(
        "wetware.cluster.keys.identity.PeerId.verify_raw",
        lambda self, signature, content: verified.append(self) or verify(self, signature, content),
    )
    beat = KeyGossipSigner(OTHER, server=2, host="h").sign_heartbeat(5, 1, 10_000)
    for _ in range(4):
        incoming = read_gossip(said(beat), made, checked)
        assert incoming.forged == 0
        made.receive(THIRD.peer, incoming.message, 1.0)
    assert len(verified) == 1
    assert made.table.get(OTHER.peer).beat == beat


def test_modified_copy_of_a_cached_heartbeat_is_rejected_as_forged():
    made, checked = core(), VerifiedHeartbeatCache()
    beat = KeyGossipSigner(OTHER, server=2, host="h").sign_heartbeat(5, 1, 10_000)
    read_gossip(said(beat), made, checked)
    for at in (0, 20, 60, len(beat.signed) - 1):
        forged = bytearray(beat.signed)
        forged[at] ^= 1
        changed = Heartbeat(OTHER.peer, 5, 1, signed=bytes(forged))
        incoming = read_gossip(said(changed), made, checked)
        assert incoming.forged == 1
        assert incoming.message.beats == ()


def test_cache_evicts_the_oldest_entries():
    checked = VerifiedHeartbeatCache(max_entries=3)
    voice = KeyGossipSigner(OTHER, server=2, host="h")
    beats = [voice.sign_heartbeat(5, seq, 10_000) for seq in range(6)]
    for beat in beats:
        checked.put(beat)
    assert [checked.get(beat.signed) for beat in beats] == [None] * 3 + beats[3:]


def test_heartbeat_cache_shrinks_to_fit_a_small_cluster():
    """Otherwise a node in a cluster of three would keep growing until it held 4096 heartbeats."""
    checked = VerifiedHeartbeatCache()
    voice = KeyGossipSigner(OTHER, server=2, host="h")
    beats = [voice.sign_heartbeat(5, seq, 10_000) for seq in range(200)]
    for beat in beats:
        checked.put(beat)
    checked.resize_for(3)
    checked.put(beats[-1])
    kept = [beat for beat in beats if checked.get(beat.signed)]
    assert kept == beats[-56:]
