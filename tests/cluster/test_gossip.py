"""The membership core, message by message. `test_cluster_simulation.py` tests whole clusters."""

import random

import pytest
from cluster_simulation import FakeGossipSigner
from heartbeats import beat, peer

from wetware.cluster.core.anti_entropy import BUCKET_COUNT, MAX_MEMBERS_PER_MESSAGE
from wetware.cluster.core.gossip import MAX_LOST_NODE_PROBES, Gossip
from wetware.cluster.core.indirect_probes import MAX_INDIRECTLY_PROBED_NODES
from wetware.cluster.core.messages import (
    MAX_HEARTBEATS_PER_MESSAGE,
    BucketMembers,
    Digest,
    Joined,
    Left,
    MembershipUpdates,
    Obituary,
    Probe,
    SendMessage,
    Superseded,
    Suspected,
)
from wetware.cluster.core.routing_table import Table
from wetware.cluster.core.settings import Settings
from wetware.errors import LocalError

ME = peer(50)


def core(*others, epoch=1, **options):
    made = Gossip(ME, FakeGossipSigner(ME), epoch, random.Random(1), 0.0, **options)
    made.advance(0.0)
    for other in others:
        made.receive(peer(other), MembershipUpdates(((beat(other, 5), 0.0),)), 0.0)
    return made


def wait(made, seconds, start=0.0):
    """Advance time in ticks, and return the resulting instructions."""
    out = []
    for tick in range(1, round(seconds * 10) + 1):
        out += made.advance(start + tick / 10)
    return out


def events(out, kind):
    return [event for event in out if isinstance(event, kind)]


def sent(out, kind):
    return [(s.to, s.message) for s in out if isinstance(s, SendMessage) and isinstance(s.message, kind)]


def test_node_is_always_in_its_own_table():
    made = core()
    assert [record.beat.peer for record in made.table] == [ME]
    wait(made, 60)
    assert ME in made.table


def test_stale_heartbeat_does_not_revive_a_dead_node():
    made = core(1, 2, 3)
    for second in range(1, 6):
        for other in (2, 3):
            made.receive(peer(other), MembershipUpdates(((beat(other, 5 + second), 0.0),)), second)
        out = wait(made, 1, second)
    assert peer(1) not in made.table
    # Its last heartbeat is still circulating, as is a later one that another node heard long ago.
    for seq, age in [(5, 0.0), (4, 0.0), (6, 3.0)]:
        out = made.receive(peer(2), MembershipUpdates(((beat(1, seq), age),), spread=True), 6.1)
        assert events(out, Joined) == []
        assert peer(1) not in made.table
    # A node that forwards the old heartbeat gets the obituary.
    out = made.receive(peer(2), MembershipUpdates(((beat(1, 5), 0.0),)), 6.1)
    assert [to for to, m in sent(out, MembershipUpdates) if m.obituaries] == [peer(2)]
    # A recent heartbeat, or one from a newer epoch, revives the node.
    assert events(made.receive(peer(2), MembershipUpdates(((beat(1, 7), 0.5),)), 6.1), Joined)
    made.table.remove(peer(1))
    made._remove_member(peer(1), (1, 7), 6.2, None)
    assert events(made.receive(peer(2), MembershipUpdates(((beat(1, 1, epoch=2), 5.0),)), 6.2), Joined)


def test_death_notice_about_a_live_node_is_refuted():
    made = core(1, 2)
    before = made.table.get(ME).beat.seq
    out = made.receive(peer(1), MembershipUpdates(obituaries=(Obituary(ME, 1, before, peer(1)),)), 0.5)
    ((to, answer),) = sent(out, MembershipUpdates)
    assert to == peer(1)
    assert answer.beats[0][0].seq > before
    # An obituary older than a known heartbeat is answered with that heartbeat.
    out = made.receive(peer(1), MembershipUpdates(obituaries=(Obituary(peer(2), 1, 4, peer(1)),)), 0.5)
    assert peer(2) in made.table
    assert [m.beats[0][0].version for _, m in sent(out, MembershipUpdates)] == [(1, 5)]


def test_death_notice_is_accepted_only_from_an_observer_of_the_node_or_from_the_departing_node():
    made = core(*range(1, 40))
    for by, counts in [(peer(39), False), (peer(99), False), (peer(3), True)]:
        out = made.receive(
            peer(3), MembershipUpdates(obituaries=(Obituary(peer(2), 1, 5, by),), spread=True), 0.5
        )
        assert (peer(2) not in made.table) == counts
        assert bool(events(out, Left)) == counts
    out = made.receive(peer(9), MembershipUpdates(obituaries=(Obituary(peer(8), 1, 5, peer(8)),)), 0.5)
    assert [event.why for event in events(out, Left)] == ["left"]


def test_death_notice_with_a_newer_version_is_forwarded_once():
    """Observers may miss different last heartbeats, so later death notices must spread too."""
    made = core(1, 2, 3)
    made.receive(peer(2), MembershipUpdates(obituaries=(Obituary(peer(1), 1, 5, peer(2)),), spread=True), 0.5)
    wait(made, 2, 0.5)
    made.receive(peer(3), MembershipUpdates(obituaries=(Obituary(peer(1), 1, 6, peer(3)),), spread=True), 2.6)
    passed_on = sent(made.advance(2.7), MembershipUpdates)
    assert {o.version for _, m in passed_on for o in m.obituaries} == {(1, 6)}
    again = made.receive(
        peer(2), MembershipUpdates(obituaries=(Obituary(peer(1), 1, 6, peer(2)),), spread=True), 2.8
    )
    assert again == []


def test_death_notice_older_than_the_last_heartbeat_triggers_a_direct_probe():
    """A non-observer has a heartbeat that is newer than the observers', but already old."""
    made = core(*range(1, 40))
    for tick in range(30):
        for other in made.detector.watched:
            made.receive(other, MembershipUpdates(((beat(other.public_key[-1], 6 + tick), 0.0),)), tick / 10)
        made.advance(tick / 10)
    assert peer(2) not in made.detector.watched
    out = made.receive(peer(3), MembershipUpdates(obituaries=(Obituary(peer(2), 1, 4, peer(3)),)), 3.0)
    assert events(out, Suspected) == [Suspected(peer(2))]
    assert peer(2) in [to for to, _ in sent(out, Probe)]
    made.receive(peer(2), MembershipUpdates(((beat(2, 6), 0.0),)), 3.1)
    assert peer(2) not in made.detector.watched
    assert peer(2) in made.table


def test_observer_forwards_an_outdated_death_notice_only_once():
    """Otherwise rumors would end at the observers, which are most of a small cluster."""
    made = core(1, 2, 3)
    wait(made, 1)
    old = beat(1, 4)
    assert made.is_new_heartbeat(old, spread=True)
    assert not made.is_new_heartbeat(old)
    made.receive(peer(2), MembershipUpdates(((old, 0.1),), spread=True), 1.1)
    passed_on = [m.beats for _, m in sent(wait(made, 1, 1.1), MembershipUpdates) if m.spread]
    assert old in [b for beats in passed_on for b, _ in beats]
    assert made.table.get(peer(1)).beat.version == (1, 5)
    assert not made.is_new_heartbeat(old, spread=True)
    made.receive(peer(3), MembershipUpdates(((old, 0.1),), spread=True), 2.2)
    passed_on = [m.beats for _, m in sent(wait(made, 1, 2.2), MembershipUpdates) if m.spread]
    assert old not in [b for beats in passed_on for b, _ in beats]


def test_node_reports_it_when_another_node_with_the_same_key_has_a_newer_epoch():
    made = core(1)
    told = []
    for epoch in (5, 10, 20):
        told += events(
            made.receive(peer(1), MembershipUpdates(((beat(50, 1, epoch=epoch), 0.0),)), 1.0), Superseded
        )
    assert [(event.epoch, event.times) for event in told] == [(6, 1), (11, 2), (21, 3)]
    old = made.receive(peer(1), MembershipUpdates(((beat(50, 1, epoch=3), 0.0),)), 1.0)
    assert events(old, Superseded) == []


def test_lost_connection_triggers_probes_immediately():
    made = core(1, 2, 3, 4, 5)
    out = made.connection_lost(peer(1), 0.2)
    assert events(out, Suspected) == [Suspected(peer(1))]
    asked = [to for to, m in sent(out, Probe) if m.peer == peer(1)]
    assert asked[0] == peer(1)
    assert len(asked) == 4
    assert made.connection_lost(peer(9), 0.2) == []
    # A node that responds is alive.
    made.receive(peer(1), MembershipUpdates(((beat(1, 6), 0.0),)), 0.3)
    assert made.detector.suspects == frozenset()


def test_probe_is_answered_if_a_newer_heartbeat_is_known_and_is_relayed_otherwise():
    made = core(1, 2)
    # A probe about this node: a heartbeat goes to the sender and to the original requester.
    out = made.receive(peer(1), Probe(ME, (1, 1), peer(2)), 1.0)
    assert {to for to, _ in sent(out, MembershipUpdates)} == {peer(1), peer(2)}
    # A probe about a node with a newer known heartbeat is answered directly.
    out = made.receive(peer(1), Probe(peer(2), (1, 4), peer(1)), 1.0)
    assert [(to, m.beats[0][0].version) for to, m in sent(out, MembershipUpdates)] == [(peer(1), (1, 5))]
    # Otherwise the node is probed once, and its response is forwarded.
    out = made.receive(peer(1), Probe(peer(2), (1, 5), peer(1)), 1.0)
    assert sent(out, Probe) == [(peer(2), Probe(peer(2), (1, 5), peer(1)))]
    out = made.receive(peer(2), MembershipUpdates(((beat(2, 6), 0.0),)), 1.1)
    assert [to for to, _ in sent(out, MembershipUpdates)] == [peer(1)]
    # A probe on behalf of another node is not relayed again.
    assert made.receive(peer(1), Probe(peer(2), (1, 9), peer(7)), 1.1) == []


@pytest.mark.slow
def test_work_caused_by_probe_requests_is_bounded():
    made = core(*range(1, 40))
    seqs = made._own.seq
    for n in range(1000):
        made.receive(peer(1), Probe(ME, (0, 0), peer(1)), 1.0 + n / 10000)
    assert made._own.seq - seqs <= 2
    for n in range(1000):
        for about in range(1, 40):
            made.receive(peer(n + 100), Probe(peer(about), (1, 5), peer(n + 100)), 1.1)
    assert len(made._indirect_probes) <= MAX_INDIRECTLY_PROBED_NODES * 16


def test_lost_node_is_probed_every_interval_until_its_tombstone_expires():
    made = core(1, settings=Settings(tombstone=30))
    wait(made, 5)
    assert peer(1) not in made.table
    assert sent(wait(made, 10, 5), Probe) == [(peer(1), Probe(peer(1), (1, 5), ME))] * 10
    wait(made, 25, 15)
    assert sent(wait(made, 10, 40), Probe) == []


def test_node_that_left_gracefully_is_not_probed():
    made = core(1)
    made.receive(peer(1), MembershipUpdates(obituaries=(Obituary(peer(1), 1, 5, peer(1)),)), 0.0)
    assert sent(wait(made, 10), Probe) == []


def test_number_of_lost_nodes_probed_per_interval_is_limited():
    made = core(*range(1, 40))
    wait(made, 5)
    assert made.members == []
    assert len(sent(wait(made, 10, 5), Probe)) == 10 * MAX_LOST_NODE_PROBES


def test_number_of_routing_table_entries_and_tombstones_is_limited():
    made = core(table=Table(max_records=10))
    for n in range(100, 300):
        made.receive(peer(n), MembershipUpdates(((beat(n), 0.0),), spread=True), 0.1)
        made.receive(
            peer(n), MembershipUpdates(obituaries=(Obituary(peer(n), 1, 1, peer(n)),), spread=True), 0.1
        )
    assert len(made._tombstones) <= 10
    for n in range(300, 500):
        made.receive(peer(n), MembershipUpdates(((beat(n), 0.0),), spread=True), 0.1)
    assert len(made.table) == 10
    assert ME in made.table


def test_number_of_members_and_heartbeats_in_one_gossip_message_is_limited():
    made = core(*range(100, 900))
    out = made.receive(peer(100), Digest((0,) * BUCKET_COUNT), 0.1)
    ((_, known),) = sent(out, BucketMembers)
    assert len(known.members) <= MAX_MEMBERS_PER_MESSAGE
    out = made.receive(peer(100), BucketMembers(tuple(range(BUCKET_COUNT)), ()), 0.2)
    news = sent(out, MembershipUpdates)
    assert sum(len(m.beats) for _, m in news) == 801
    assert all(len(m.beats) <= MAX_HEARTBEATS_PER_MESSAGE for _, m in news)


@pytest.mark.parametrize(
    "message",
    [
        Digest(()),
        Digest((1,) * 65),
        BucketMembers((64,), ()),
        BucketMembers((1, 1), ()),
        BucketMembers((), ((peer(9), 1),)),
        Probe(peer(9), (0, 0), ME),
        MembershipUpdates(((beat(7, ttl=100), 1e9),)),
        MembershipUpdates(((beat(50, 1, epoch=2**64 - 1), 0.0),)),
        MembershipUpdates(obituaries=(Obituary(peer(9), 1, 1, peer(8)), Obituary(ME, 9, 9, ME))),
    ],
)
def test_nonsensical_messages_do_not_change_membership(message):
    made = core(1)
    made.receive(peer(1), message, 0.1)
    wait(made, 1)
    assert set(made.members) == {peer(1)}
    assert made.epoch == 1


def test_duplicate_heartbeats_are_not_gossiped_again():
    made = core(1)
    assert made.is_new_heartbeat(beat(1, 6))
    assert made.is_new_heartbeat(beat(2, 1))
    assert made.is_new_heartbeat(beat(1, 9, epoch=0))  # an earlier epoch: that node may need to be notified
    assert not made.is_new_heartbeat(beat(1, 5))
    assert not made.is_new_heartbeat(beat(1, 4))
    assert not made.is_new_heartbeat(beat(50, 1, epoch=1))
    assert made.is_new_heartbeat(beat(50, 1, epoch=2))


def test_settings_that_would_make_membership_flap_are_rejected():
    for wrong in ({"interval": 4.0}, {"interval": 0}, {"ttl": 2.0}, {"suspect_after": 1.5}, {"tick": 0.3}):
        with pytest.raises(LocalError):
            Settings(**wrong)
    with pytest.raises(LocalError):
        core(settings=Settings(dead_after=2.0))
    assert Settings().interval <= Settings().ttl / 3
