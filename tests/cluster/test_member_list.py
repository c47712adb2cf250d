"""The member list's table, ring, buckets, tombstones and detector stay consistent in any order of events."""

import random

import pytest
from heartbeats import beat, peer

from wetware.cluster.core.anti_entropy import MemberBuckets
from wetware.cluster.core.member_list import MemberList
from wetware.cluster.core.messages import Obituary
from wetware.cluster.core.settings import Settings

ME = peer(50)


def member_list(*others):
    made = MemberList(ME, Settings(observers=3))
    made.table.upsert(beat(50), 0.0)
    for other in others:
        made.apply_heartbeat(beat(other, 5), 0.0, 0.0)
    return made


def agrees(made):
    members = {record.beat.peer for record in made.table}
    others = members - {ME}
    assert set(made.ring.peers) == members
    parts = MemberBuckets()
    for record in made.table:
        if record.beat.peer != ME:  # the caller maintains the node's own record
            parts.put(record.beat.peer, record.beat.epoch)
    assert made.parts.hashes == parts.hashes
    assert not others & set(made.tombstones)
    assert made.detector.watched == set(made.ring.predecessors(3)) | made._reported_dead
    assert made._reported_dead <= others


@pytest.mark.search
@pytest.mark.slow
def test_member_list_stays_internally_consistent_under_random_events():
    chance = random.Random(3)
    made = member_list()
    for step in range(3000):
        now, other = step / 10, chance.randrange(1, 20)
        match chance.randrange(6):
            case 0:
                made.remove_with_tombstone(
                    peer(other), (1, step), now, chance.choice([None, Obituary(peer(other), 1, 1, ME)])
                )
            case 1 if peer(other) in made.table:
                made.suspect(peer(other), now)
            case 2:
                made.apply_heartbeat(beat(other, step, epoch=chance.choice([1, 2])), now, now)
            case 3:
                made.record_heartbeat(beat(other, step), now, now)
            case _:
                made.apply_heartbeat(beat(other, step, lag=chance.randrange(4)), now, now - chance.random())
        agrees(made)
    assert len(made.table) > 1
    assert len(made.tombstones) > 1


def test_member_that_reports_lag_gets_a_longer_failure_detector_timeout():
    made = member_list()
    made.apply_heartbeat(beat(40, 1, lag=3), 0.0, 0.0)
    assert made.detector.max_timeout_multiplier == 4
    assert made.has_recent_heartbeat(made.table.get(peer(40)), 9.9)
    assert not made.has_recent_heartbeat(made.table.get(peer(40)), 10.0)
    made.record_heartbeat(beat(40, 2), 1.0, 1.0)
    assert made.detector.max_timeout_multiplier == 1


def test_death_notice_is_not_returned_for_a_node_that_has_since_restarted():
    made = member_list(1, 2)
    made.remove_with_tombstone(peer(1), (1, 5), 0.0, Obituary(peer(1), 1, 5, ME))
    made.remove_with_tombstone(peer(2), (1, 5), 0.0, None)  # without an obituary
    assert [o.peer for o in made.obituaries({peer(1): 1, peer(2): 1, peer(3): 1})] == [peer(1)]
    assert made.obituaries({peer(1): 2}) == []  # it has restarted
    assert made.version(peer(1)) == (1, 5)
    assert made.version(peer(9)) is None
