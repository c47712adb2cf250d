"""Batching and ordering of log writes and snapshots."""

import random

from wetware.raft.core import (
    ConfChange,
    ConfState,
    Entry,
    EntryType,
    HardState,
    Message,
    MessageType,
    Snapshot,
)
from wetware.raft.log import DurableLog
from wetware.raft.node.core.snapshots import LogWrites
from wetware.raft.node.core.writes import ActivateOwnSnapshot, LoadSnapshot, PersistRequest, WriteQueue
from wetware.raft.node.options import Options
from wetware.raft.node.store import MemoryLog
from wetware.raft.testing import SimulatedDisk

MEMBERS = ConfState((1, 2, 3))


def append(*entries, term=0, commit=0, snapshot=None, answer=""):
    return Message(
        MessageType.STORAGE_APPEND,
        term=term,
        vote=1 if term else 0,
        commit=commit,
        entries=[Entry(entry_term, index, data=b"x" * 10) for entry_term, index in entries],
        snapshot=snapshot,
        responses=[answer] if answer else [],
    )


def queue(*messages, max_bytes=10**6):
    made = WriteQueue(max_bytes=max_bytes)
    for message in messages:
        made.append(message)
    return made


def places(save):
    return [(entry.term, entry.index) for entry in save.entries]


def test_queued_appends_are_merged_and_later_entries_replace_earlier_ones():
    waiting = queue(
        append((1, 5), (1, 6), (1, 7), term=1, answer="a"),
        append(answer="b"),
        append((2, 6), term=2, commit=4, answer="c"),
        append((2, 7), (2, 8), answer="d"),
    )
    save = waiting.take_next_write()
    assert places(save) == [(1, 5), (2, 6), (2, 7), (2, 8)]
    assert save.hard_state == HardState(2, 1, 4)
    assert save.responses == ["a", "b", "c", "d"]
    assert (waiting.take_next_write(), waiting.bytes) == (None, 0)


def test_append_at_an_earlier_index_replaces_all_queued_entries():
    save = queue(append((1, 5), (1, 6)), append((2, 3))).take_next_write()
    assert places(save) == [(2, 3)]


def test_write_stays_within_the_size_limit_unless_a_single_append_exceeds_it():
    waiting = queue(*(append((1, index), answer=str(index)) for index in range(1, 8)), max_bytes=30)
    assert [len(waiting.take_next_write().entries) for _ in range(3)] == [3, 3, 1]
    assert len(queue(append((1, 1), (1, 2)), max_bytes=5).take_next_write().entries) == 2


def test_snapshot_is_not_merged_with_other_appends_into_one_write():
    snapshot = Snapshot(9, 2, MEMBERS, b"state")
    waiting = queue(append((1, 5)), append(snapshot=snapshot, term=2, answer="s"), append((2, 10)))
    assert places(waiting.take_next_write()) == [(1, 5)]
    save = waiting.take_next_write()
    assert (save.snapshot, save.responses, places(save)) == (snapshot, ["s"], [])
    assert places(waiting.take_next_write()) == [(2, 10)]


def test_snapshot_operations_and_appends_leave_the_write_queue_in_the_order_they_were_added():
    waiting = queue(append((1, 5)))
    waiting.add(ActivateOwnSnapshot(file=None))
    waiting.append(append((1, 6)))
    waiting.add(LoadSnapshot())
    assert [type(waiting.take_next_write()) for _ in range(4)] == [
        PersistRequest,
        ActivateOwnSnapshot,
        PersistRequest,
        LoadSnapshot,
    ]


def writes(**options):
    store = MemoryLog(Snapshot.for_new_cluster((1, 2, 3)))
    return LogWrites(store, Options(**options), lambda *_: None)


def do(log):
    while (job := log.take_next_write()) is not None:
        job.run()
        log.on_write_done(job)


def fill(log, *, upto, first=2):
    log.append(append(*((1, index) for index in range(first, upto + 1)), term=1, commit=upto))
    do(log)
    for _ in range(first, upto + 1):
        log.record_applied_bytes(34)


def test_log_growth_triggers_a_snapshot_and_compaction():
    log = writes(snapshot_bytes=340, keep_entries=3)
    fill(log, upto=10)
    assert not log.is_snapshot_due(MEMBERS)
    fill(log, first=11, upto=11)
    assert log.is_snapshot_due(MEMBERS)
    assert not log.is_snapshot_due(MEMBERS), "one at a time"
    log.start_snapshot(11, MEMBERS, iter([b"s" * 600, b"s" * 400]))
    do(log)
    assert (log.store.snapshot_index, log.store.first_index()) == (11, 9)
    fill(log, first=12, upto=30)
    assert not log.is_snapshot_due(MEMBERS), "in proportion to the last one's size"
    fill(log, first=31, upto=50)
    assert log.is_snapshot_due(MEMBERS)
    log.on_snapshot_failed()
    assert not log.is_snapshot_due(MEMBERS)


def test_stored_snapshot_is_reused_only_if_it_is_recent_and_has_the_current_membership():
    log = writes()
    fill(log, upto=10)
    assert log.recent_snapshot(MEMBERS) is None
    assert not log.is_snapshot_due(MEMBERS), "the founding one will do"
    do(log)
    assert log.recent_snapshot(MEMBERS).index == 1
    more = ConfState((1, 2, 3), learners=(4,))
    assert log.recent_snapshot(more) is None
    assert log.is_snapshot_due(more)
    log.start_snapshot(10, more, iter([b"sta", b"te"]))
    do(log)
    assert log.recent_snapshot(more) == Snapshot(10, 1, more, b"state")
    for _ in range(201):
        log.tick()
    assert log.recent_snapshot(more) is None


def test_local_snapshot_is_dropped_if_a_newer_one_arrives_from_the_leader():
    log = writes()
    fill(log, upto=10)
    log.recent_snapshot(ConfState((1, 2, 3, 4)))
    assert log.is_snapshot_due(ConfState((1, 2, 3, 4)))
    log.append(append(snapshot=Snapshot(20, 2, MEMBERS, b"leader's"), term=2, commit=20))
    log.start_snapshot(10, MEMBERS, iter([b"own"]))
    do(log)
    assert log.store.snapshot().data == b"leader's"
    assert log.is_snapshot_due(ConfState((1, 2, 3, 4)))


def test_snapshot_chunks_interleave_with_writes():
    log = writes(snapshot_bytes=1)
    fill(log, upto=10)
    assert log.is_snapshot_due(MEMBERS)
    log.start_snapshot(10, MEMBERS, iter([b"a", b"b", b"c"]))
    order, index = [], 11
    while log.store.snapshot_index != 10:
        log.append(append((1, index), term=1, commit=index))
        index += 1
        job = log.take_next_write()
        job.run()
        log.on_write_done(job)
        order.append(type(job.work).__name__)
    # the last chunk makes the whole snapshot durable
    assert order == ["PersistRequest", "SnapshotChunk"] * 4 + ["PersistRequest", "ActivateOwnSnapshot"]
    assert log.store.snapshot() == Snapshot(10, 1, MEMBERS, b"abc")


def test_a_snapshot_that_fails_is_tried_again():
    reports = []
    disk = SimulatedDisk(random.Random(1))
    store = DurableLog.open(disk)
    store.save(snapshot=Snapshot.for_new_cluster((1, 2, 3)))
    log = LogWrites(store, Options(snapshot_bytes=340), lambda what, error: reports.append(str(error)))

    def broken():
        yield b"a"
        raise ValueError("no more")

    for pieces, failure in ((broken(), "no more"), (iter([b"a", b"b"]), "no space")):
        fill(log, first=store.last_index() + 1, upto=store.last_index() + 10)
        assert log.is_snapshot_due(MEMBERS)
        log.start_snapshot(store.last_index(), MEMBERS, pieces)
        disk.capacity = disk.used if failure == "no space" else None
        do(log)
        disk.capacity = None
        assert failure in reports.pop()
        assert not log.is_snapshot_due(MEMBERS)
        assert not [name for name in disk.names() if name.endswith(".new")]
    fill(log, first=22, upto=31)
    assert log.is_snapshot_due(MEMBERS)
    log.start_snapshot(31, MEMBERS, iter([b"whole"]))
    do(log)
    assert (store.snapshot().data, reports) == (b"whole", [])


def test_commit_index_update_is_deferred_until_the_next_write():
    log = writes()
    fill(log, upto=10)
    log.append(append(term=1, commit=8))
    log.append(append(term=1, commit=9))
    assert log.take_next_write() is None
    log.append(append((1, 11)))
    job = log.take_next_write()
    assert (job.light, job.work.hard_state, places(job.work)) == (False, HardState(1, 1, 9), [(1, 11)])
    log.on_write_done(job)
    assert log.store.initial_state()[0] == HardState(1, 1, 9)
    log.append(append(term=2, commit=9))
    job = log.take_next_write()
    assert (job.light, job.work.hard_state) == (False, HardState(2, 1, 9))


def test_commit_index_is_never_written_before_its_entries():
    store = MemoryLog(Snapshot.for_new_cluster((1, 2, 3)))
    log = LogWrites(store, Options(), lambda *_: None)
    log._queue._max_bytes = 10
    log.append(append((1, 2), (1, 3), term=1))
    log.append(append((1, 4)))
    log.append(append(term=1, commit=4))
    assert log.take_next_write().work.hard_state.commit == 0
    log.prepare_shutdown()
    assert store.initial_state()[0].commit == 0, "its entries were never written"


def test_pending_commit_index_is_saved_at_close():
    log = writes()
    fill(log, upto=10)
    log.append(append(term=1, commit=11))
    log.prepare_shutdown()
    assert log.store.initial_state()[0].commit == 10
    log.append(append((1, 11)))
    job = log.take_next_write()
    log.append(append(term=1, commit=11))
    log.on_write_done(job)
    log.prepare_shutdown()
    assert log.store.initial_state()[0].commit == 11


def test_append_without_entries_needs_no_disk_write_unless_the_term_changes():
    log = writes()
    fill(log, upto=10)
    log.append(append(answer="a"))
    assert log.take_next_write().light
    log.append(append(term=1, commit=10, answer="b"))
    assert log.take_next_write().light
    log.append(append(term=2, commit=10, answer="c"))
    assert not log.take_next_write().light


def test_the_commit_of_a_membership_change_is_written_without_waiting_for_entries(tmp_path):
    with DurableLog.open(tmp_path) as store:
        store.save(HardState(1, 1, 1), snapshot=Snapshot.for_new_cluster((1, 2, 3)))
        log = LogWrites(store, Options(), lambda *_: None)
        change = ConfChange.add_voter(4)
        log.append(
            Message(
                MessageType.STORAGE_APPEND,
                term=1,
                vote=1,
                commit=1,
                entries=[Entry(1, 2, data=b"x"), Entry(1, 3, EntryType.CONF_CHANGE_V2, change.encode())],
            )
        )
        job = log.take_next_write()
        log.append(append(term=1, commit=3))  # not yet known to commit a membership change
        job.run()
        log.on_write_done(job)
        assert log.take_next_write() is None
        log.tick()
        job = log.take_next_write()
        assert not job.light
        job.run()
        log.on_write_done(job)
        assert store.stored_commit == 3


def test_commit_of_an_already_stored_membership_change_is_written_immediately(tmp_path):
    with DurableLog.open(tmp_path) as store:
        store.save(snapshot=Snapshot.for_new_cluster((1, 2, 3)))
        change = ConfChange.add_voter(4)
        store.save(
            HardState(1, 1, 1),
            [Entry(1, 2, EntryType.CONF_CHANGE_V2, change.encode()), Entry(1, 3, data=b"x")],
        )
        log = LogWrites(store, Options(), lambda *_: None)
        log.append(append(term=1, commit=2))
        assert not log.take_next_write().light
