"""The routing table: heartbeat precedence, expiry, snapshots and limits."""

import pytest
from heartbeats import beat, peer

from wetware.cluster.core.routing_table import Table, TableFullError, UpsertOutcome
from wetware.errors import LimitError


@pytest.mark.parametrize(
    ("old", "new", "outcome"),
    [
        ((5, 5), (5, 6), UpsertOutcome.RENEWED),
        ((5, 5), (5, 5), UpsertOutcome.DUPLICATE),
        ((5, 5), (5, 4), UpsertOutcome.STALE),
        ((5, 5), (6, 1), UpsertOutcome.RESTARTED),
        ((5, 5), (4, 9), UpsertOutcome.STALE),
        ((5, 5), (6, 0), UpsertOutcome.RESTARTED),
    ],
)
def test_upsert_keeps_the_newest_version(old, new, outcome):
    table = Table()
    assert table.upsert(beat(1, old[1], epoch=old[0]), 0) is UpsertOutcome.ADDED
    assert table.upsert(beat(1, new[1], epoch=new[0]), 1) is outcome
    assert table.get(peer(1)).beat.version == (new if outcome.was_stored else old)


def test_newer_epoch_replaces_the_record_immediately():
    """The Go implementation rejects a rebooted host with the same key until its old record expires."""
    table = Table()
    table.upsert(beat(1, 10**18, epoch=1, server=7), 0)
    assert table.upsert(beat(1, 1, epoch=2, server=8), 0.1) is UpsertOutcome.RESTARTED
    assert table.get(peer(1)).beat.server == 8


def test_changed_metadata_updates_the_index():
    table = Table()
    table.upsert(beat(1, 1, meta=["a=1"]), 0)
    assert table.upsert(beat(1, 2, meta=["a=2"]), 0) is UpsertOutcome.CHANGED
    assert [key for key, _ in table.snapshot().entries("meta")] == ["a=2"]


def test_records_expire_after_their_ttl():
    table = Table()
    for number, ttl in ((1, 1000), (2, 2000), (3, 3000)):
        table.upsert(beat(number, ttl=ttl), 100)
    assert table.advance(101) == []  # not yet expired at the deadline itself
    assert [r.beat.peer for r in table.advance(101.001)] == [peer(1)]
    assert [r.beat.peer for r in table.advance(110)] == [peer(2), peer(3)]
    assert len(table) == 0
    assert table.advance(200) == []


def test_record_does_not_expire_while_it_is_refreshed_within_its_ttl():
    """The record has a TTL of 100 ms, and is refreshed every 50 ms."""
    table = Table()
    for step in range(400):
        now = step * 0.05
        assert table.advance(now) == []
        assert table.upsert(beat(1, step, ttl=100), now).was_stored
        assert table.advance(now + 0.049) == []


def test_shorter_ttl_takes_effect_immediately():
    table = Table()
    table.upsert(beat(1, 1, ttl=600_000), 0)
    table.upsert(beat(1, 2, ttl=1000), 1)
    assert len(table.advance(2.5)) == 1


def test_expiry_is_counted_from_when_the_heartbeat_was_first_received():
    table = Table()
    assert table.upsert(beat(1, ttl=10_000), 100, heard=95) is UpsertOutcome.ADDED
    assert table.get(peer(1)).deadline == 105
    assert table.upsert(beat(2, ttl=1000), 100, heard=95) is UpsertOutcome.EXPIRED
    assert peer(2) not in table
    assert table.upsert(beat(3, ttl=1000), 100, heard=200) is UpsertOutcome.ADDED
    assert table.get(peer(3)).heard == 100  # future times are clamped to now


def test_routing_table_ignores_timestamps_earlier_than_its_current_time():
    table = Table()
    table.upsert(beat(1, 1, ttl=1000), 100)
    table.advance(-1e9)
    table.upsert(beat(2, 1, ttl=1000), 50)
    assert table.get(peer(2)).heard == 100
    assert table.now == 100
    assert len(table.advance(101.5)) == 2


def test_full_table_rejects_new_records():
    table = Table(max_records=2)
    table.upsert(beat(1), 0)
    table.upsert(beat(2), 0)
    with pytest.raises(TableFullError) as caught:
        table.upsert(beat(3), 0)
    assert isinstance(caught.value, LimitError)
    assert (caught.value.limit, caught.value.used, caught.value.allowed) == ("max_records", 3, 2)
    assert table.upsert(beat(1, 2), 0).was_stored
    table.remove(peer(2))
    assert table.upsert(beat(3), 0) is UpsertOutcome.ADDED


def test_expiry_queue_stays_bounded_under_churn():
    table = Table(max_records=10)
    for number in range(5000):
        table.upsert(beat(number), 0)
        table.remove(peer(number))
    assert len(table._due) < 100
    for seq in range(5000):
        table.upsert(beat(1, seq, ttl=600_000 - seq), 0)
    assert len(table._due) < 100


def test_snapshots_are_immutable():
    table = Table()
    for number in (1, 2, 3):
        table.upsert(beat(number, host="a"), 0)
    before = table.snapshot()
    table.upsert(beat(1, 2, host="b"), 0)
    table.upsert(beat(4), 0)
    table.remove(peer(2))
    after = table.snapshot()
    table.advance(1e6)
    assert {r.beat.peer: r.beat.host for r in before} == {peer(1): "a", peer(2): "a", peer(3): "a"}
    assert {r.beat.peer: r.beat.host for r in after} == {peer(1): "b", peer(3): "a", peer(4): ""}
    assert [key for key, _ in before.entries("host")] == ["a", "a", "a"]
    assert [key for key, _ in after.entries("host")] == ["", "a", "b"]
    assert (len(before), len(after), len(table)) == (3, 3, 0)


def test_index_is_reused_while_members_are_unchanged():
    table = Table()
    for number in (1, 2, 3):
        table.upsert(beat(number), 0)
    entries = table.snapshot().entries("id")
    table.upsert(beat(1, 2), 0)
    assert table.snapshot().entries("id") is entries
    table.upsert(beat(4), 0)
    assert table.snapshot().entries("id") is not entries


def test_two_nodes_may_have_the_same_server_id():
    """In the Go implementation, the second overwrites the first."""
    table = Table()
    table.upsert(beat(1, server=9), 0)
    table.upsert(beat(2, server=9), 0)
    assert [p for _, p in table.snapshot().entries("server")] == [peer(1), peer(2)]
