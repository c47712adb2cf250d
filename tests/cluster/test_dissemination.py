"""Dissemination: changes are sent at once and repeated, and plain heartbeats are batched and sent once."""

from heartbeats import beat, peer

from wetware.cluster.core.dissemination import CHANGE_FORWARDING_ROUNDS, Dissemination
from wetware.cluster.core.messages import Obituary
from wetware.cluster.core.routing_table import Record, Table
from wetware.cluster.core.tombstones import Tombstones

A, B = peer(1), peer(2)


def heard(*beats):
    table = Table()
    for some in beats:
        table.upsert(some, 0.0)
    return table


def told(messages):
    """Return the heartbeat versions and the obituaries that a round sent."""
    assert all(message.spread for message in messages)
    return (
        [(b.peer, b.seq, age) for m in messages for b, age in m.beats],
        [o.peer for m in messages for o in m.obituaries],
    )


def test_membership_change_is_retransmitted_for_several_gossip_rounds():
    rumours, table, tombstones = Dissemination(0.0), heard(beat(1, 5)), Tombstones(9)
    assert not rumours.is_due(1.0)
    rumours.forward_change(beat(1, 5))
    for _ in range(CHANGE_FORWARDING_ROUNDS):
        assert rumours.is_due(1.0)
        assert told(rumours.round(table, tombstones, 1.0, at=1.0, batch_delay=0.5)) == ([(A, 5, 1.0)], [])
    assert not rumours.is_due(1.0)


def test_membership_change_is_announced_with_the_latest_heartbeat_of_the_node():
    """A node that joined and has since sent a newer heartbeat is announced with the newer one."""
    rumours, table = Dissemination(0.0), heard(beat(1, 5))
    rumours.forward_change(beat(1, 5))
    table.upsert(beat(1, 6), 2.0)
    assert told(rumours.round(table, Tombstones(9), 2.5, at=2.5, batch_delay=0.5)) == ([(A, 6, 0.5)], [])


def test_heartbeats_without_membership_changes_are_forwarded_in_batches():
    rumours, table = Dissemination(0.0), heard(beat(1, 5), beat(2, 7))
    rumours.round(table, Tombstones(9), 1.0, at=1.0, batch_delay=0.5)
    rumours.forward_renewal(Record(beat(1, 5), 1.0))
    assert not rumours.is_due(1.4)
    rumours.forward_renewal(Record(beat(2, 7), 1.25))
    table.upsert(beat(1, 6), 1.4)
    assert rumours.is_due(1.5)
    assert told(rumours.round(table, Tombstones(9), 1.5, at=1.5, batch_delay=0.5)) == (
        [(A, 5, 0.5), (B, 7, 0.25)],
        [],
    )
    assert not rumours.is_due(9.0)


def test_heartbeat_is_not_forwarded_twice():
    rumours = Dissemination(0.0)
    assert not rumours.has_forwarded(beat(1, 1))
    rumours.forward_renewal(Record(beat(1, 5), 0.0))
    assert rumours.has_forwarded(beat(1, 4))
    assert rumours.has_forwarded(beat(1, 5))
    assert not rumours.has_forwarded(beat(1, 6))
    assert not rumours.has_forwarded(beat(1, 1, epoch=2))
    rumours.forward_change(beat(1, 1, epoch=2))
    assert rumours.has_forwarded(beat(1, 6))
    rumours.forget(A)
    assert not rumours.has_forwarded(beat(1, 1))


def test_death_notice_is_repeated_until_refuted():
    rumours, table, tombstones = Dissemination(0.0), heard(beat(2)), Tombstones(9)
    tombstones.add_tombstone(A, (1, 5), 0.0, Obituary(A, 1, 5, B))
    rumours.forward_obituary(A)
    for _ in range(CHANGE_FORWARDING_ROUNDS):
        assert told(rumours.round(table, tombstones, 1.0, at=1.0, batch_delay=0.5)) == ([], [A])
    assert not rumours.is_due(1.0)
    rumours.forward_obituary(A)
    rumours.cancel_obituary(A)
    assert not rumours.is_due(1.0)


def test_forgotten_node_is_not_gossiped():
    rumours, table = Dissemination(0.0), heard(beat(1, 5))
    rumours.forward_change(beat(1, 5))
    rumours.forward_renewal(Record(beat(1, 6), 0.0))
    rumours.forget(A)
    assert not rumours.is_due(9.0)
    assert rumours.round(table, Tombstones(9), 9.0, at=9.0, batch_delay=0.5) == []
